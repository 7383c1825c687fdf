#include "broker/node/partition/producers.h"

#include <stdlib.h>

#include "broker/node/base/notices.h"
#include "broker/node/base/shares.h"
#include "broker/node/partition/private.h"

/* Sixteenths of the share, or of LOG_PRODUCERS_MAX. */
enum {
    EVICT_IDLE_ABOVE = 4,
    EVICT_IDLE_IN_LOG_ABOVE = 12,
    EVICT_EARLY_DOWN_TO = 13,
    REFUSE_APPLICATION_ABOVE = 14,
    REFUSE_ADDRESS_ABOVE = 15,
};

enum {
    CLEAN_INTERVAL_MS = 1000,
    PARTITIONS_PER_MS = 40, /* limits the time that eviction takes on a large broker */
    ABORTED_WARNING_PERCENT = 10,
};

struct node_producers {
    struct node_producer_stats stats;
    size_t coordinator_bytes;
    int crowded_logs;
    uint64_t count_ms, clean_ms, expired_ms;
    uint64_t replayed_ms; /* Until this time, no log is searched again for replayed ids to evict. */
    struct node_fairness fairness;
};

void node_producers_init(struct node *n)
{
    n->replicas->producers = kb_new(struct node_producers);
}

void node_producers_free(struct node *n)
{
    n->replicas->producers = kb_free(n->replicas->producers);
}

const struct node_producer_stats *node_producers_stats(const struct node *n)
{
    return &n->replicas->producers->stats;
}

static uint64_t sixteenths(uint64_t whole, unsigned count)
{
    return whole / 16 * count;
}

/* NULL unless the log is open. */
static struct log_producers *state_of(const struct node_partition *p)
{
    return p->state == NODE_PARTITION_OPEN && p->log != NULL ? log_producers(p->log) : NULL;
}

static bool is_crowded(size_t ids)
{
    return ids > sixteenths(LOG_PRODUCERS_MAX, EVICT_IDLE_IN_LOG_ABOVE);
}

static void set_count(struct node_partition *p, struct node_producer_count c)
{
    struct node_producers *t = p->node->replicas->producers;
    t->stats.ids += c.ids - p->counted.ids;
    t->stats.bytes += c.bytes - p->counted.bytes;
    t->stats.aborted_bytes += c.aborted_bytes - p->counted.aborted_bytes;
    t->crowded_logs += is_crowded(c.ids) - is_crowded(p->counted.ids);
    p->counted = c;
}

void node_producers_remove(struct node_partition *p)
{
    set_count(p, (struct node_producer_count){0});
}

/* Whether the log needs producer state only for open transactions. That holds for a mirror's copy,
 * which checks no sequences, and whose seal clears the producer ids. The epochs are compared
 * because an image that is older than the log may not show yet that the copy is sealed, and that
 * the ids belong to local producers. */
static bool needs_only_transactions(const struct node_partition *p)
{
    const struct meta_partition *m = node_partition_is_copying(p) ? node_partition_metadata(p)
                                                                  : NULL;
    return m != NULL && log_last_epoch(p->log) <= m->leader_epoch;
}

void node_producers_visit(struct node_partition *p)
{
    struct log_producers *state = state_of(p);
    if (state == NULL) {
        node_producers_remove(p);
        return;
    }
    if (log_producers_count(state) > 0 && needs_only_transactions(p))
        (void)log_producers_evict(state, UINT64_MAX, 0, 0, 0);
    log_producers_shrink(state);
    set_count(p, (struct node_producer_count){
                     log_producers_count(state), log_producers_bytes(state),
                     log_producers_aborted(state)->capacity * sizeof(struct log_aborted_txn)});
}

static void update_limit(struct node *n)
{
    struct node_producers *t = n->replicas->producers;
    t->stats.limit_bytes = node_producers_share_bytes(
        &n->config, t->coordinator_bytes + (size_t)t->stats.aborted_bytes);
}

/* ---- eviction ---- */

static int compare_sizes(const void *a, const void *b)
{
    size_t x = *(const size_t *)a;
    size_t y = *(const size_t *)b;
    return (x > y) - (x < y);
}

/* The most that each partition may keep so that all together keep total_bytes. */
static size_t fair_bytes(struct node *n, size_t total_bytes)
{
    size_t *sizes = kb_new_array(size_t, node_partitions_count(n));
    size_t count = 0;
    size_t i = 0;
    for (struct node_partition *p = node_partition_first(n); p; p = node_partition_next(p)) {
        if (state_of(p) != NULL && log_producers_count(state_of(p)) > 0)
            sizes[count++] = log_producers_bytes(state_of(p));
    }
    qsort(sizes, count, sizeof(*sizes), compare_sizes);
    for (; i < count && sizes[i] <= total_bytes / (count - i); i++)
        total_bytes -= sizes[i];
    (void)kb_free(sizes);
    return i < count ? total_bytes / (count - i) : SIZE_MAX;
}

/* Returns how many ids went. */
static size_t evict(struct node *n, uint64_t idle_ms, size_t total_bytes, size_t ids_per_log)
{
    struct node_producer_stats *s = &n->replicas->producers->stats;
    size_t log_bytes = s->bytes > total_bytes ? fair_bytes(n, total_bytes) : SIZE_MAX;
    uint64_t now_ms = node_now(n);
    size_t gone = 0;
    for (struct node_partition *p = node_partition_first(n); p; p = node_partition_next(p)) {
        if (state_of(p) == NULL)
            continue;
        size_t count = log_producers_evict(state_of(p), now_ms, idle_ms, log_bytes, ids_per_log);
        if (count > 0)
            node_producers_visit(p);
        gone += count;
    }
    s->evicted += gone;
    return gone;
}

static void evict_idle(struct node *n)
{
    uint64_t limit = n->config.evicts_eagerly ? 0 : node_producers_stats(n)->limit_bytes;
    size_t keep_bytes = (size_t)sixteenths(limit, EVICT_IDLE_ABOVE);
    if (node_producers_stats(n)->bytes <= keep_bytes && n->replicas->producers->crowded_logs == 0)
        return;
    if (evict(n, n->config.producer_id_min_idle_ms, keep_bytes,
              (size_t)sixteenths(LOG_PRODUCERS_MAX, EVICT_IDLE_IN_LOG_ABOVE)) > 0)
        node_limit_hit(n, NODE_LIMIT_IDLE_PRODUCERS, keep_bytes, NULL);
}

static void evict_replayed_from(struct node_partition *p, size_t keep_bytes, size_t keep_count)
{
    size_t gone = log_producers_evict_replayed(state_of(p), keep_bytes, keep_count);
    p->node->replicas->producers->stats.evicted += gone;
    if (gone > 0)
        node_producers_visit(p);
}

/* Evicts producer ids that came from replaying a log, until keep_bytes remain. A recovery or a
 * catch-up brings back ids that were evicted long ago, and makes them look new. But live producers
 * are among them, and retry at just that time. So only the largest logs lose their oldest ids, step
 * by step, and no log loses more than the eviction of idle ids could take from it. */
static void evict_replayed(struct node *n, uint64_t keep_bytes)
{
    const struct node_producer_stats *s = node_producers_stats(n);
    const uint64_t step_bytes = sixteenths(s->limit_bytes, 1);
    const uint64_t floor_bytes = sixteenths(s->limit_bytes, EVICT_IDLE_ABOVE);
    KB_ASSERT(step_bytes > 0);
    for (uint64_t total = keep_bytes; s->bytes > keep_bytes && total > floor_bytes;
         total -= step_bytes) {
        size_t log_bytes = fair_bytes(n, (size_t)total);
        for (struct node_partition *p = node_partition_first(n); p; p = node_partition_next(p)) {
            if (state_of(p) != NULL)
                evict_replayed_from(p, log_bytes, SIZE_MAX);
        }
    }
}

static void enforce_limit(struct node *n)
{
    struct node_producer_stats *s = &n->replicas->producers->stats;
    uint64_t keep_bytes = sixteenths(s->limit_bytes, EVICT_EARLY_DOWN_TO);
    if (s->bytes > s->limit_bytes)
        evict_idle(n);
    if (s->bytes > s->limit_bytes)
        evict_replayed(n, keep_bytes);
    if (s->bytes <= s->limit_bytes)
        return;
    size_t gone = evict(n, 0, (size_t)keep_bytes, SIZE_MAX);
    s->evicted_early += gone;
    if (gone > 0)
        node_limit_hit(n, NODE_LIMIT_RECENT_PRODUCERS, s->limit_bytes, NULL);
}

/* ---- periodic work ---- */

static void expire(struct node *n, uint64_t now_ms)
{
    struct node_producers *t = n->replicas->producers;
    if (now_ms - t->expired_ms < n->config.producer_id_check_ms)
        return;
    t->expired_ms = now_ms;
    for (struct node_partition *p = node_partition_first(n); p; p = node_partition_next(p)) {
        if (state_of(p) != NULL && log_producers_expire(state_of(p), now_ms) > 0)
            node_producers_visit(p);
    }
}

static void warn_of_aborted(struct node *n)
{
    static const char key[] = "aborted_transactions";
    uint64_t bytes = node_producers_stats(n)->aborted_bytes;
    if (bytes <= n->config.memory_max_bytes / 100 * ABORTED_WARNING_PERCENT) {
        (void)node_notice_clear(n, key);
    } else if (node_notice_set(n, key, NODE_NOTICE_WARNING,
                               "The aborted transactions of the retained records take more than "
                               "%d%% of kvorum.memory.max.bytes. Find the application that aborts "
                               "them, shorten the retention of its topics, or raise the setting.",
                               ABORTED_WARNING_PERCENT)) {
        kb_log_warn("node",
                    "event=many_aborted_transactions bytes=%llu key=kvorum.memory.max.bytes",
                    (unsigned long long)bytes);
    }
}

void node_producers_tick(struct node *n, uint64_t now_ms, size_t coordinator_bytes)
{
    struct node_producers *t = n->replicas->producers;
    if (now_ms < t->count_ms)
        return;
    bool cleans = now_ms >= t->clean_ms;
    t->coordinator_bytes = coordinator_bytes;
    t->count_ms = now_ms + node_partitions_count(n) / PARTITIONS_PER_MS;
    if (cleans)
        expire(n, now_ms);
    update_limit(n);
    if (cleans) {
        uint32_t check_ms = n->config.producer_id_check_ms;
        t->clean_ms = now_ms + (check_ms < CLEAN_INTERVAL_MS ? check_ms : CLEAN_INTERVAL_MS);
        evict_idle(n);
        warn_of_aborted(n);
    }
    enforce_limit(n);
}

/* Recovery replays ids that were evicted before, and may open many logs between two ticks. */
void node_producers_opened(struct node_partition *p)
{
    if (state_of(p) == NULL || log_producers_count(state_of(p)) == 0)
        return;
    node_producers_visit(p);
    update_limit(p->node);
    enforce_limit(p->node);
}

/* ---- admission ---- */

static bool is_refused(struct node *n, const struct node_sender *sender, uint64_t used,
                       uint64_t limit)
{
    if (used <= sixteenths(limit, REFUSE_APPLICATION_ABOVE))
        return false;
    enum node_demand demand = node_fairness_demand(&n->replicas->producers->fairness, sender,
                                                   node_now(n));
    return demand == NODE_DEMAND_HIGH || (demand == NODE_DEMAND_HIGH_AT_ADDRESS &&
                                          used > sixteenths(limit, REFUSE_ADDRESS_ABOVE));
}

/* Evicts replayed producer ids if they would keep out a new producer, because the previous leader
 * would have admitted it. */
static void make_room(struct node_partition *p, const struct node_sender *sender)
{
    /* Evicting 1/64 more than needed means that few admissions have to visit all logs. */
    enum { SLACK_PARTS = 64 };
    struct node *n = p->node;
    struct node_producers *t = n->replicas->producers;
    uint64_t bytes_max = sixteenths(t->stats.limit_bytes, REFUSE_APPLICATION_ABOVE);
    if (is_refused(n, sender, log_producers_count(state_of(p)), LOG_PRODUCERS_MAX))
        evict_replayed_from(p, SIZE_MAX,
                            (size_t)sixteenths(LOG_PRODUCERS_MAX, REFUSE_APPLICATION_ABOVE));
    if (node_now(n) < t->replayed_ms ||
        !is_refused(n, sender, t->stats.bytes, t->stats.limit_bytes))
        return;
    evict_replayed(n, bytes_max - bytes_max / SLACK_PARTS);
    if (t->stats.bytes > bytes_max)
        t->replayed_ms = node_now(n) + CLEAN_INTERVAL_MS;
}

bool node_producers_admit(struct node_partition *p, const struct node_sender *sender)
{
    struct node *n = p->node;
    struct node_producers *t = n->replicas->producers;
    update_limit(n);
    make_room(p, sender);
    if (is_refused(n, sender, t->stats.bytes, t->stats.limit_bytes)) {
        node_limit_hit_by(n, NODE_LIMIT_PRODUCER_MEMORY, t->stats.limit_bytes, sender);
        return false;
    }
    if (is_refused(n, sender, log_producers_count(state_of(p)), LOG_PRODUCERS_MAX)) {
        node_limit_hit_by(n, NODE_LIMIT_PRODUCERS, LOG_PRODUCERS_MAX, sender);
        return false;
    }
    node_fairness_add(&t->fairness, sender, node_now(n));
    t->stats.bytes += LOG_PRODUCER_BYTES_MIN; /* until the next visit */
    p->counted.bytes += LOG_PRODUCER_BYTES_MIN;
    return true;
}
