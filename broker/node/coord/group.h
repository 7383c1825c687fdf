#ifndef COORD_GROUP_H
#define COORD_GROUP_H

#include "broker/node/coord/runtime.h"
#include "coordinator/groups/shard.h"

/* Consumer groups and their offsets. coord_machine returns a struct group_shard. */
extern const struct coord_type coord_groups;

/* The machine, for one command of rq that may create or enlarge this group. */
struct group_shard *coord_group_for(const struct coord_shard *s, const struct node_request *rq,
                                    struct kw_str group_id);

/* Both take over rq. The response follows when the rebalance gets that far. */
void coord_group_join(struct coord_shard *s, struct node_request *rq,
                      const struct kw_join_group_request *req);
void coord_group_sync(struct coord_shard *s, struct node_request *rq,
                      const struct kw_sync_group_request *req);

#endif
