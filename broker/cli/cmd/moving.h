#ifndef CLI_MOVING_H
#define CLI_MOVING_H

#include "broker/admin/client/client.h"

/* Metadata lists the old and the new replicas of a moving partition as one set. This tells them
 * apart, for commands that show partitions. */
struct cli_moving {
    const struct kw_list_partition_reassignments_response *response; /* NULL: not known */
};

/* For c->metadata, in the arena. A failure is not reported, and then nothing appears to move. */
struct cli_moving cli_moving_load(struct cli_client *c, struct kb_arena *arena);
/* Never NULL: a partition that does not move has empty lists. */
const struct kw_list_partition_reassignments_response_partition *
cli_moving_find(struct cli_moving moving, struct kw_str topic, int32_t index);
/* The number of replicas without those that are being added. */
int32_t cli_moving_factor(struct cli_moving moving, struct kw_str topic,
                          const struct kw_metadata_response_partition *p);

#endif
