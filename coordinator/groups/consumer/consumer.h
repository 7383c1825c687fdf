#ifndef GROUP_CONSUMER_H
#define GROUP_CONSUMER_H

/* The APIs of consumer groups (KIP-848). The rules of shard.h apply. */

#include "coordinator/groups/shard.h"

struct consumer_caller {
    int16_t version;
    struct kw_str client_id;
    struct kw_str client_host;
    bool read_only; /* the log takes no records now: keep the session alive and change nothing */
    /* Filters the matches of a pattern. NULL allows every topic. */
    bool (*may_describe)(const void *arg, struct kw_str topic);
    const void *arg;
    uint32_t roles_hash; /* when it changes, may_describe may have other results */
};

/* Fills *ret from the arena. If the arena refuses, *ret has COORDINATOR_NOT_AVAILABLE. The caller
 * must submit fx whatever the result. */
void consumer_heartbeat(struct group_shard *s, struct coord_now now,
                        const struct consumer_caller *caller,
                        const struct kw_consumer_group_heartbeat_request *req,
                        struct kb_arena *arena, struct kw_consumer_group_heartbeat_response *ret,
                        struct coord_effects *fx);
/* The checks that need no group, which consumer_heartbeat repeats. *ret_why may be in the arena. */
enum kw_error consumer_heartbeat_check(const struct consumer_options *o, int16_t version,
                                       const struct kw_consumer_group_heartbeat_request *req,
                                       struct kb_arena *arena, const char **ret_why);
/* One group of ConsumerGroupDescribe. 0 or -KB_ENOMEM. */
int consumer_describe(struct group_shard *s, struct kw_str group_id, struct kb_arena *arena,
                      struct kw_consumer_group_describe_response_group *ret);

#endif
