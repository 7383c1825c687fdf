#ifndef FEATURES_TIER_SHARE_H
#define FEATURES_TIER_SHARE_H

/* How topics share a limit on work that waits for the bucket. A topic may take more only while it
 * holds less than is free. So one whose requests crawl gets half, a second one a quarter, and so
 * on. Set the first two members, count all work in progress, and then ask. */

#include <string.h>

#include "broker/node/partition/query.h"

struct tier_share {
    const struct node_partition_key *asking;
    size_t limit;
    size_t own, all;
};

static inline void tier_share_count(struct tier_share *s, const struct node_partition_key *holder,
                                    size_t amount)
{
    s->all += amount;
    if (memcmp(holder->topic_id, s->asking->topic_id, sizeof(holder->topic_id)) == 0)
        s->own += amount;
}

static inline bool tier_share_has_room(const struct tier_share *s)
{
    return s->own + s->all < s->limit;
}

/* Eight jobs of one kind at a time, so four of one topic. Zero-initialize. */
enum { TIER_TURNS = 8 };
struct tier_turns {
    const struct node_partition_key *holders[TIER_TURNS];
};

static inline bool tier_turns_admit(const struct tier_turns *t,
                                    const struct node_partition_key *key)
{
    struct tier_share share = {key, TIER_TURNS};
    for (size_t i = 0; i < TIER_TURNS; i++) {
        if (t->holders[i] != NULL)
            tier_share_count(&share, t->holders[i], 1);
    }
    return tier_share_has_room(&share);
}

/* From NULL: an admitted job begins, and its key is borrowed. To NULL: it ends, if it has begun. */
static inline void tier_turns_pass(struct tier_turns *t, const struct node_partition_key *from,
                                   const struct node_partition_key *to)
{
    for (size_t i = 0; i < TIER_TURNS; i++) {
        if (t->holders[i] == from) {
            t->holders[i] = to;
            return;
        }
    }
}

#endif
