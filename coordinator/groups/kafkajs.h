#ifndef GROUP_KAFKAJS_H
#define GROUP_KAFKAJS_H

/* kafkajs looks for its coordinator only when it joins, and joins again after any Fetch that finds
 * a leader moved. The broker uses that to end a failover (rule 10.11). Nothing here changes state.
 */

#include "coordinator/groups/shard.h"

struct group;

/* Whether the members of this classic group are kafkajs consumers, by the name of its protocol. */
bool group_is_kafkajs(const struct group *g);

/* A partition of a kafkajs member that was loaded with its group, and has sent nothing since. */
struct group_stranded {
    struct kw_str client_host;
    struct kw_str client_id;
    struct kw_str topic;
    int32_t partition;
};
/* The strings are borrowed for the call. */
typedef void group_stranded_fn(void *arg, const struct group_stranded *stranded);
void group_shard_list_stranded(const struct group_shard *s, group_stranded_fn *fn, void *arg);

#endif
