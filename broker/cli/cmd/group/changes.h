#ifndef CLI_GROUP_CHANGES_H
#define CLI_GROUP_CHANGES_H

#include "broker/admin/report/group.h"

/* 0, a Kafka error, or a negative errno with the request in *r. Prints nothing. */
int cli_group_delete(struct cli_client *c, struct kb_arena *arena, const char *name,
                     struct cli_request *r);

/* What a reset does to one partition. */
enum cli_reset_kind {
    CLI_RESET_EARLIEST,
    CLI_RESET_LATEST,
    CLI_RESET_OFFSET,
    CLI_RESET_DATETIME,
    CLI_RESET_SHIFT,
};
/* The offset to commit, within start and end. argument: the offset, or how far to shift; found: the
 * first offset of the time, -1 = none is that young. -1: cannot be told (nothing to shift from, or
 * bounds unknown). */
int64_t cli_reset_target(enum cli_reset_kind kind, int64_t argument, int64_t found,
                         const struct cli_group_row *row);

#endif
