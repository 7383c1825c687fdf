#ifndef CLI_DELETIONS_H
#define CLI_DELETIONS_H

/* How many of the present records a config change deletes. */

#include "broker/cli/cmd/cleanup_change.h"

/* Whether anybody would read the plan: in a dry run, or on a terminal without --yes. */
bool cli_deletions_are_shown(const struct cli_args *args);
/* A new array with an object for each topic that loses records or may lose some: topic,
 * deleted_records (null: unknown), the members of cli_freed_json, and text. The topic null stands
 * for those that cannot be listed. The keys of `topics` name the topics to change; it is NULL for a
 * change of broker defaults. Refreshes the metadata and restarts the client's deadline. */
json_t *cli_deletions_plan(struct cli_client *c, struct kb_arena *arena,
                           const struct cli_config_change *change, json_t *topics);
void cli_deletions_print(const json_t *plan, FILE *out);

#define CLI_DELETIONS_WARNING "Deleted records do not go to the trash."

#endif
