#ifndef GROUP_CONSUMER_HOOKS_H
#define GROUP_CONSUMER_HOOKS_H

/* What the shard's classic and offset APIs call for a group of consumer_group_type. */

#include "coordinator/groups/group.h"

extern const struct group_type consumer_group_type;

static inline bool consumer_owns(const struct group *g)
{
    return g != NULL && g->type == &consumer_group_type;
}

bool consumer_is_key_type(int16_t type);
/* As group_shard_replay. */
int consumer_replay(struct group_shard *s, struct kb_view key, struct kb_view value);

bool consumer_is_empty(const struct group *g);
/* Wall time at which the last member left. */
int64_t consumer_empty_since_ms(const struct group *g);
bool consumer_subscribes_to(const struct group *g, struct kw_str topic);
/* Delete the group's records, but not its offsets. It is a classic group on return. */
void consumer_delete(struct group *g, struct coord_effects *fx);

enum kw_error consumer_check_commit(const struct group *g, int16_t version, bool transactional,
                                    const struct kw_offset_commit_request *req);
enum kw_error consumer_check_fetch(const struct group *g, struct kw_str member_id, int32_t epoch);
/* NULL for an unknown member. */
struct group_committer *consumer_committer(const struct group *g, struct kw_str member_id);

/* Members that use the classic protocol. new_id is for a request without a member id. */
void consumer_classic_join(struct group *g, struct coord_now now, const struct group_caller *caller,
                           const struct kw_join_group_request *req, struct kw_str new_id,
                           struct coord_effects *fx);
void consumer_classic_sync(struct group *g, struct coord_now now, uint64_t token,
                           const struct kw_sync_group_request *req, struct coord_effects *fx);
enum kw_error consumer_classic_heartbeat(struct group *g, struct coord_now now,
                                         const struct kw_heartbeat_request *req);
/* For members of either protocol. ret has room for the members of req. */
void consumer_classic_leave(struct group *g, struct coord_now now, int16_t version,
                            const struct kw_leave_group_request *req,
                            struct kw_leave_group_response *ret, struct coord_effects *fx);

#endif
