#ifndef COORD_GROUP_H
#define COORD_GROUP_H

#include "broker/node/coord/runtime.h"
#include "coordinator/groups/shard.h"

/* Consumer groups and their offsets. coord_machine returns a struct group_shard. */
extern const struct coord_type coord_groups;

/* Both take over rq. The response follows when the rebalance gets that far. */
void coord_group_join(struct coord_shard *s, struct node_request *rq,
                      const struct kw_join_group_request *req);
void coord_group_sync(struct coord_shard *s, struct node_request *rq,
                      const struct kw_sync_group_request *req);

#endif
