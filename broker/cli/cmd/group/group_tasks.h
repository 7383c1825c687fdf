#ifndef CLI_GROUP_TASKS_H
#define CLI_GROUP_TASKS_H

/* The tasks of a streams group's members. A task is named as in Kafka Streams:
 * SUBTOPOLOGY_PARTITION. */

#include "broker/cli/cmd/group/group.h"

void cli_streams_print_members(const struct cli_args *args,
                               const struct kw_streams_group_describe_response_group *g);
/* Add process_id, endpoint, active_tasks and standby_tasks to the member's object. */
void cli_streams_member_json(json_t *object,
                             const struct kw_streams_group_describe_response_member *m);

#endif
