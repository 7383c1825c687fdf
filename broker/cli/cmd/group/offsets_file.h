#ifndef CLI_OFFSETS_FILE_H
#define CLI_OFFSETS_FILE_H

#include "broker/admin/report/group.h"

/* Reads the JSON of `group describe` for one group, or lines of topic, partition and offset, into
 * the committed offsets of *ret. It overwrites the text. Returns NULL or the reason for a refusal,
 * which is in the arena like the topic names. Release *ret in both cases. */
const char *cli_offsets_parse(char *text, struct kb_arena *arena, struct cli_group *ret);

#endif
