#include "broker/node/request/bucket.h"

#include "proto/base/mem.h"

struct node_bucket {
    uint64_t key;
    double missing; /* tokens, at used_us */
    double per_second;
    uint64_t used_us;
    TAILQ_ENTRY(node_bucket) entries;
};

void node_buckets_init(struct node_buckets *t)
{
    t->by_key = (struct kb_map){0};
    TAILQ_INIT(&t->by_use);
}

void node_buckets_release(struct node_buckets *t)
{
    struct node_bucket *b = NULL;
    for (size_t cursor = 0; (b = kb_map_next(&t->by_key, &cursor, &(uint64_t){0})) != NULL;)
        (void)kb_free(b);
    kb_map_release(&t->by_key);
}

static double missing_at(const struct node_bucket *b, uint64_t now_us)
{
    double refill = b->per_second * ((double)(now_us - b->used_us) / 1e6);
    return b->missing > refill ? b->missing - refill : 0;
}

/* Returns it unlinked from by_use. The oldest bucket is reused if it has filled up again. */
static struct node_bucket *add(struct node_buckets *t, uint64_t key, uint64_t now_us)
{
    struct node_bucket *b = TAILQ_FIRST(&t->by_use);
    if (b != NULL && (t->by_key.count >= NODE_BUCKETS_MAX || missing_at(b, now_us) == 0)) {
        TAILQ_REMOVE(&t->by_use, b, entries);
        (void)kb_map_remove(&t->by_key, b->key);
    } else {
        b = kb_new(struct node_bucket);
    }
    *b = (struct node_bucket){.key = key, .used_us = now_us};
    (void)kb_map_put(&t->by_key, key, b);
    return b;
}

double node_buckets_take(struct node_buckets *t, const struct node_rate *rate, double amount,
                         uint64_t now_us)
{
    struct node_bucket *b = kb_map_get(&t->by_key, rate->key);
    if (b != NULL)
        TAILQ_REMOVE(&t->by_use, b, entries);
    else
        b = add(t, rate->key, now_us);
    TAILQ_INSERT_TAIL(&t->by_use, b, entries);
    /* What a high quota allowed would take very long to repay at a much lower one. */
    if (rate->per_second != b->per_second)
        b->missing = 0;
    b->missing = missing_at(b, now_us) + amount;
    if (b->missing - rate->burst > rate->debt_max)
        b->missing = rate->burst + rate->debt_max;
    b->per_second = rate->per_second;
    b->used_us = now_us;
    return rate->burst - b->missing;
}
