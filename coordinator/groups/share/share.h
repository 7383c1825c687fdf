#ifndef GROUP_SHARE_H
#define GROUP_SHARE_H

/* Membership of share groups (KIP-932). These are commands of a group shard, and shard.h states
 * their rules. Responses live in the arena and may point into the request. A function that returns
 * int gives 0, or -KB_ENOMEM if the arena refused; it has then added no records. */

#include "coordinator/groups/type.h"

/* Sorts the request's topic names and removes duplicates. caller->token is not used. */
int group_share_heartbeat(struct group_shard *s, struct coord_now now,
                          const struct group_caller *caller,
                          struct kw_share_group_heartbeat_request *req, struct kb_arena *arena,
                          struct kw_share_group_heartbeat_response *ret, struct coord_effects *fx);
int group_share_describe(struct group_shard *s, struct kw_str group_id, struct kb_arena *arena,
                         struct kw_share_group_describe_response_group *ret);
bool group_share_exists(struct group_shard *s, struct kw_str group_id);

enum group_share_change {
    GROUP_SHARE_ALTER_OFFSETS, /* creates the group if needed */
    GROUP_SHARE_DELETE_OFFSETS,
    GROUP_SHARE_DELETE_GROUP, /* keeps members out until group_shard_delete, or for 10 s */
};
/* Call before changing a group's delivery state. With KW_NONE the group is empty, and fx has a
 * record whose commit confirms that this is still its coordinator. */
enum kw_error group_share_prepare(struct group_shard *s, struct coord_now now,
                                  struct kw_str group_id, enum group_share_change change,
                                  struct coord_effects *fx);
/* Whether a mirror may set the group's start offsets: KW_NONE if it has never had a member, and
 * otherwise NON_EMPTY_GROUP. Creates the group if needed. Part of group_shard_mirror. */
enum kw_error group_share_mirror(struct group_shard *s, struct kw_str group_id,
                                 struct coord_effects *fx);
/* Whether the group is a share group that has never had a member. */
bool group_share_is_unused(struct group_shard *s, struct kw_str group_id);
/* Takes any group. True if it is an unused share group that no mirror's source has listed for the
 * retention of offsets. That then begins again. Part of group_shard_follow_listing. */
bool group_share_follow_listing(struct group *g, struct coord_now now, bool listed);

extern const struct group_type group_share_type;

#endif
