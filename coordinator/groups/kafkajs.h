#ifndef GROUP_KAFKAJS_H
#define GROUP_KAFKAJS_H

/* kafkajs looks for its coordinator only when it joins, and joins again after any Fetch that finds
 * a leader moved. The broker uses that to end a failover (rule 10.11). Nothing here changes state.
 */

#include "coordinator/groups/shard.h"
#include "proto/kafka/workarounds.h"

struct group;

/* Whether the members of this group get the workaround, by the name of its protocol. */
bool group_needs(const struct group *g, enum kw_workaround which);

/* A partition that is assigned to a kafkajs member. */
struct group_reader {
    struct kw_str client_host;
    struct kw_str client_id;
    struct kw_str topic;
    int32_t partition;
    bool is_stranded; /* the member was loaded with its group, and has sent nothing since */
};
/* The strings are borrowed for the call. */
typedef void group_reader_fn(void *arg, const struct group_reader *reader);
void group_shard_list_kafkajs(const struct group_shard *s, group_reader_fn *fn, void *arg);

#endif
