#ifndef CLI_SELECTION_H
#define CLI_SELECTION_H

#include "broker/admin/report/group.h"

/* Adds a row to *ret for each partition that the texts TOPIC[:P,…] name in c->metadata, and sorts
 * the rows. Their topic names are C strings in the arena. CLI_OK, or the exit code after
 * printing why. */
int cli_select_partitions(struct cli_client *c, struct kb_arena *arena, const char *const *texts,
                          size_t count, struct cli_group *ret);
/* The same for one text, in its own order. CLI_USAGE, without a message, if it is malformed. */
int cli_select_text(struct cli_client *c, struct kb_arena *arena, const char *text,
                    struct cli_group *ret);

#endif
