#ifndef NODE_REQUEST_BUCKET_H
#define NODE_REQUEST_BUCKET_H

/* Token buckets that may go into debt, found by a hash. A bucket that is not stored is full, so
 * only recently active clients take memory: about 80 bytes each, however long their names are. */

#include "proto/base/map.h"
#include "proto/base/queue.h"

enum { NODE_BUCKETS_MAX = 65536 }; /* beyond it, the least recently used one is forgotten */

struct node_buckets {
    struct kb_map by_key;
    TAILQ_HEAD(, node_bucket) by_use; /* least recent first */
};
void node_buckets_init(struct node_buckets *t);
void node_buckets_release(struct node_buckets *t);

struct node_rate {
    uint64_t key;
    double per_second; /* 0: there is no limit, and no bucket */
    double burst;      /* tokens in a full bucket */
    double debt_max;
};
/* Takes `amount` tokens, which may be 0, and returns those that are left. Negative is a debt. */
double node_buckets_take(struct node_buckets *t, const struct node_rate *rate, double amount,
                         uint64_t now_us);

#endif
