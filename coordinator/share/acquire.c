/* Chooses the records that a fetch gets, and locks them. */
#include "coordinator/share/internal.h"
#include "proto/base/assert.h"
#include "proto/base/mutant.h"

struct walk {
    const struct share_acquisition *request;
    const struct share_rules *rules;
    struct share_ranges list;
    struct share_ranges *result;
    size_t batch;
    int64_t acquired;
    int64_t acquired_max; /* applies inside batches too */
    int64_t unfinished;
    bool changed;
    bool stopped;
};

/* One record that crashes its consumer must not use up the attempts of its neighbours. So, as in
 * Kafka, later attempts get ever smaller parts of a batch, and the last one a single record. */
static int64_t retry_size_max(const struct share_rules *rules, const struct share_batch *b,
                              int16_t deliveries)
{
    int halvings = deliveries - (rules->delivery_limit + 1) / 2 + 1;
    if (rules->delivery_limit <= 2 || halvings <= 0)
        return INT64_MAX;
    if (deliveries >= rules->delivery_limit - 1)
        return 1;
    int64_t size = (b->last - b->first + 1) >> share_min(halvings, 31);
    return size > 0 ? size : 1;
}

/* How many more offsets of this batch may be locked; 0 or less ends the acquisition. */
static int64_t allowance(struct walk *w, const struct share_batch *b, int16_t deliveries,
                         bool is_new)
{
    if (!b->acquired && w->acquired >= w->request->records_max)
        return 0;
    w->acquired_max = share_min(w->acquired_max, retry_size_max(w->rules, b, deliveries));
    int64_t count = w->acquired_max - w->acquired;
    if (!is_new)
        return count;
    int64_t locks_left = (int64_t)w->rules->locks_max - w->unfinished;
    if (w->request->strict || locks_left <= 0)
        count = share_min(count, locks_left);
    return share_min(count, SHARE_UNFINISHED_MAX - w->unfinished);
}

static void lock(struct walk *w, struct share_range r)
{
    struct share_ranges *result = w->result;
    r.state = SHARE_ACQUIRED;
    r.owner = w->request->owner;
    r.deadline_ms = w->request->now_ms + w->rules->lock_ms;
    if (r.deliveries < INT16_MAX)
        r.deliveries++;
    w->acquired += share_range_size(&r);
    share_ranges_add(&w->list, r);
    if (result->count == 0 || w->request->strict ||
        share_range_size(&result->items[result->count - 1]) < w->request->batch_size) {
        share_ranges_add(result, r);
        return;
    }
    kb_array_reserve(result->items, result->count, result->capacity);
    result->items[result->count++] = r;
}

/* Lock or finish offsets from the front of *rest, which lies at or above the offset of the read. */
static void consume(struct walk *w, struct share_range *rest, bool is_new)
{
    while (!w->stopped && rest->first <= rest->last && w->batch < w->request->batches_count) {
        struct share_batch *b = &w->request->batches[w->batch];
        if (b->last < rest->first) {
            w->batch++;
            continue;
        }
        if (b->skip || rest->first < b->first) {
            (void)share_range_take(rest, b->skip ? b->last : b->first - 1);
            w->changed = true;
            continue;
        }
        int64_t count = share_min(allowance(w, b, rest->deliveries, is_new),
                                  b->last - rest->first + 1);
        if (count <= 0) {
            w->stopped = true;
            return;
        }
        lock(w, share_range_take(rest, rest->first + count - 1));
        w->unfinished += is_new ? count : 0;
        w->changed = true;
        b->acquired = true;
    }
}

int32_t share_partition_acquire(struct share_partition *p, const struct share_rules *rules,
                                const struct share_acquisition *a, struct share_ranges *ret)
{
    struct walk w = {.request = a,
                     .rules = rules,
                     .result = ret,
                     .acquired_max = a->strict ? a->records_max : INT64_MAX,
                     .unfinished = p->unfinished};
    KB_ASSERT(a->owner != 0);
    KB_ASSERT(a->offset <= p->end_offset);
    for (size_t i = 0; i < p->ranges.count; i++) {
        struct share_range rest = p->ranges.items[i];
        share_ranges_add(&w.list, share_range_take(&rest, a->offset - 1));
        if (rest.state == SHARE_AVAILABLE || KB_MUTANT("share-acquires-locked"))
            consume(&w, &rest, false);
        share_ranges_add(&w.list, rest);
    }
    struct share_range unread = {.first = p->end_offset, .last = INT64_MAX - 1};
    consume(&w, &unread, true);
    p->end_offset = unread.first;
    if (w.changed)
        share_partition_install(p, w.list);
    else
        (void)kb_free(w.list.items);
    return (int32_t)w.acquired;
}
