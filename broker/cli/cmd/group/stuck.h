#ifndef CLI_GROUP_STUCK_H
#define CLI_GROUP_STUCK_H

/* How `group ls` and `group describe` show the results of cli_groups_ages. */

#include "broker/admin/report/group.h"

/* Whether a row has an unread record of a known age. */
bool cli_group_has_age(const struct cli_group *g);
/* The following functions add members to the JSON object of a partition or of a group. */
void cli_stuck_describe_row(const struct cli_group_row *row, json_t *object);
void cli_stuck_describe_group(const struct cli_group *g, json_t *object);
/* The first few stuck partitions, with their members, and the command that prints the records. */
void cli_stuck_print_partitions(FILE *out, const struct cli_group *g);
/* The same for the longest of each group. */
void cli_stuck_print_groups(FILE *out, const struct cli_group *groups, size_t count);
/* Says so if a stuck partition may have been missed. */
void cli_stuck_print_unknown(FILE *out, struct cli_ages ages);

#endif
