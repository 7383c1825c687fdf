#ifndef KB_HISTOGRAM_H
#define KB_HISTOGRAM_H

#include <stddef.h>
#include <stdint.h>

/* Durations in buckets whose upper bounds double from 125 µs to 32.768 s. The last bucket has no
 * bound. Status responses carry the counts, so the bounds must not change. Zero-initialise. */
enum { KB_HISTOGRAM_BUCKETS = 20, KB_HISTOGRAM_FIRST_US = 125 };

struct kb_histogram {
    uint64_t counts[KB_HISTOGRAM_BUCKETS]; /* not cumulative */
    uint64_t count;
    uint64_t sum_us;
};

/* Inclusive. */
static inline uint64_t kb_histogram_bound_us(size_t bucket)
{
    return (uint64_t)KB_HISTOGRAM_FIRST_US << bucket;
}

static inline void kb_histogram_add(struct kb_histogram *h, uint64_t us)
{
    int bucket = 0;
    if (us > KB_HISTOGRAM_FIRST_US)
        bucket = 64 - __builtin_clzll((us - 1) / KB_HISTOGRAM_FIRST_US);
    h->counts[bucket < KB_HISTOGRAM_BUCKETS ? bucket : KB_HISTOGRAM_BUCKETS - 1]++;
    h->count++;
    h->sum_us += us;
}

#endif
