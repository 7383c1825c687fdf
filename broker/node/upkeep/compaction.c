/* Compacts one log at a time: chooses it, and starts its pass. */
#include "broker/node/base/image.h"
#include "broker/node/base/shares.h"
#include "broker/node/partition/deletable.h"
#include "broker/node/partition/move.h"
#include "broker/node/partition/trash.h"
#include "broker/node/upkeep/cleaner_private.h"
#include "coordinator/metadata/copy.h"
#include "proto/base/mutant.h"
#include "replication/log/format/head.h"
#include "replication/log/format/index.h"

enum { BLOCKED_RETRY_MS = 600000 };

struct node_compaction {
    struct node_task task;
    uint64_t due_ms;
    /* Running passes. All but the first are stuck in failed directories. */
    LIST_HEAD(, node_cleaner) cleaners;
    struct node_partition_key *paused;
    size_t paused_count, paused_capacity;
};

static void cleaner_free(struct node_cleaner *c)
{
    LIST_REMOVE(c, entries);
    node_cleaner_free(c);
}

static uint64_t wanted_map_bytes(const struct node *n)
{
    return node_dynamic_config(n, "log.cleaner.dedupe.buffer.size", n->config.cleaner_dedupe_bytes);
}

static uint64_t map_bytes(const struct node *n)
{
    uint64_t share = node_share_bytes(&n->config, NODE_SHARE_COMPACTION, 0);
    return wanted_map_bytes(n) < share ? wanted_map_bytes(n) : share;
}

static void log_map_limit(const struct node_cleaner *c, const struct node_partition *p)
{
    uint64_t bytes = c->input.config.map_bytes;
    bool capped = bytes < wanted_map_bytes(c->node);
    node_limit_hit(c->node, capped ? NODE_LIMIT_COMPACTION_MEMORY : NODE_LIMIT_COMPACTION_BUFFER,
                   bytes, node_partition_topic(p));
}

static void cleaner_end(struct node_cleaner *c, const char *failure)
{
    bool complete = failure == NULL;
    struct node_partition *p = node_cleaner_partition(c);
    const struct log_compact_result *r = &c->result;
    /* A transaction whose marker is in the active segment can stop all progress. */
    bool failed = !complete || r->first_dirty == c->input.first_dirty;
    if (p != NULL) {
        node_partition_upkeep(p)->compaction.failed_ms = failed ? node_now(c->node) : 0;
        node_partition_upkeep(p)->compaction.blocked_end = complete && failed ? c->input.end_offset
                                                                              : 0;
        node_partition_compacted(p, complete ? r : NULL);
        node_upkeep_report(p, UPKEEP_COMPACTION, failure);
    }
    if (complete) {
        if (r->first_dirty > c->input.first_dirty)
            c->node->upkeep->compaction->due_ms = 0; /* another log may wait for its turn */
        node_partition_upkeep(p)->compaction.unfinished = r->map_full;
        if (r->map_full)
            log_map_limit(c, p);
        kb_log_info("cleaner",
                    "event=compacted tp=%s read=%llu kept=%llu bytes_read=%llu bytes_written=%llu "
                    "bytes_spilled=%llu",
                    node_partition_name(p), (unsigned long long)r->records_read,
                    (unsigned long long)r->records_kept, (unsigned long long)r->bytes_read,
                    (unsigned long long)r->bytes_written, (unsigned long long)r->bytes_spilled);
    }
    cleaner_free(c);
}

/* Segments are merged only as far as their indexes stay within segment.index.bytes. */
static uint64_t merged_bytes_max(const struct meta_log_config *m)
{
    int64_t entries = m->segment_index_bytes / LOG_INDEX_TIME_SIZE;
    int64_t bytes = entries * (m->index_interval_bytes > KW_BATCH_HEAD_BYTES
                                   ? m->index_interval_bytes
                                   : KW_BATCH_HEAD_BYTES);
    return (uint64_t)(entries > LOG_INDEX_ENTRIES_MAX || bytes > m->segment_bytes ? m->segment_bytes
                                                                                  : bytes);
}

static void compact_config(struct node *n, const struct meta_log_config *m,
                           struct log_compact_config *ret)
{
    *ret = (struct log_compact_config){
        .delete_retention_ms = (uint64_t)m->delete_retention_ms,
        .min_compaction_lag_ms = (uint64_t)m->min_compaction_lag_ms,
        .max_compaction_lag_ms =
            m->max_compaction_lag_ms == INT64_MAX ? UINT64_MAX : (uint64_t)m->max_compaction_lag_ms,
        .min_cleanable_ratio = m->min_cleanable_dirty_ratio,
        .segment_bytes = merged_bytes_max(m),
        .index_interval_bytes = (uint32_t)m->index_interval_bytes,
        .map_bytes = map_bytes(n),
        .batch_bytes_max = n->config.request_bytes_max < LOG_BATCH_BYTES_MAX
                               ? n->config.request_bytes_max
                               : LOG_BATCH_BYTES_MAX,
        .codec = (int)m->compression,
        .compression_level = m->compression_level,
    };
}

static bool is_from_mirror(const struct node_partition *p)
{
    const struct meta_partition *m = node_partition_metadata(p);
    return m != NULL && m->topic->mirrored != NULL && !meta_topic_is_from_backup(m->topic);
}

static size_t closed_segments(struct node_partition *p, struct log_compact_segment **ret,
                              int64_t *ret_end)
{
    size_t total = log_segment_count(log_of(p));
    struct log_compact_segment *s = kb_new_array(struct log_compact_segment, total);
    size_t count = 0;
    int64_t stable = node_partition_deletable_end(p, NODE_DELETE_COMPACTED);
    *ret_end = log_start_offset(log_of(p));
    for (size_t i = 0; i < total; i++) {
        struct log_segment_info info = log_segment_info(log_of(p), i);
        if (info.active || (info.next_offset > stable && !KB_MUTANT("compaction-past-hw")))
            break;
        s[count].base_offset = info.base_offset;
        s[count].size_bytes = info.size_bytes;
        s[count].first_timestamp = info.first_timestamp;
        s[count].max_timestamp = info.newest_ms;
        count++;
        *ret_end = info.next_offset;
    }
    *ret = s;
    return count;
}

struct candidate {
    struct node_partition *partition;
    struct log_compact_plan plan;
    struct log_compact_config config;
    struct log_compact_segment *segments;
};

/* What cannot be cleaned stays dirty, and would always come first. So logs whose last attempt
 * failed come last, and take turns among themselves. */
static bool comes_before(const struct node_partition *p, const struct log_compact_plan *plan,
                         const struct candidate *best)
{
    if (best->partition == NULL)
        return true;
    uint64_t failed_ms = node_partition_upkeep(p)->compaction.failed_ms;
    uint64_t best_ms = node_partition_upkeep(best->partition)->compaction.failed_ms;
    return failed_ms != best_ms ? failed_ms < best_ms : plan->ratio > best->plan.ratio;
}

/* paused_count if it is not paused. */
static size_t find_pause(const struct node_compaction *t, const struct node_partition_key *key)
{
    size_t i = 0;
    while (i < t->paused_count && memcmp(&t->paused[i], key, sizeof(*key)) != 0)
        i++;
    return i;
}

void node_compaction_pause(struct node *n, const struct node_partition_key *key)
{
    struct node_compaction *t = n->upkeep->compaction;
    kb_array_reserve(t->paused, t->paused_count, t->paused_capacity);
    t->paused[t->paused_count++] = *key;
}

void node_compaction_resume(struct node *n, const struct node_partition_key *key)
{
    struct node_compaction *t = n->upkeep->compaction;
    size_t i = find_pause(t, key);
    KB_ASSERT(i < t->paused_count);
    t->paused[i] = t->paused[--t->paused_count];
}

bool node_compaction_is_running(const struct node_partition *p)
{
    const struct node_cleaner *c =
        LIST_FIRST(&node_partition_node(p)->upkeep->compaction->cleaners);
    return c != NULL && node_cleaner_partition(c) == p;
}

/* Each log counts its generations from 1. */
void node_compaction_forget(struct node_partition *p)
{
    if (node_compaction_is_running(p))
        LIST_FIRST(&node_partition_node(p)->upkeep->compaction->cleaners)->generation = 0;
    node_partition_upkeep(p)->retention_held = false;
}

static bool is_paused(const struct node_partition *p)
{
    const struct node_compaction *t = node_partition_node(p)->upkeep->compaction;
    if (KB_MUTANT("backup-races-compaction"))
        return false;
    return find_pause(t, node_partition_key(p)) < t->paused_count || node_move_is_running(p);
}

/* Another pass would read the same segments in vain, unless a truncation has replaced them. */
static bool is_blocked(const struct node_partition *p, const struct log_compact_plan *plan)
{
    return plan->end_offset == node_partition_upkeep(p)->compaction.blocked_end &&
           node_now(node_partition_node(p)) <
               node_partition_upkeep(p)->compaction.failed_ms + BLOCKED_RETRY_MS;
}

/* Makes p the best candidate if it needs compaction most. With `urgent`, its dirty ratio may be
 * below the minimum. Returns the dirty bytes that a pass could clean. */
static uint64_t consider(struct node_partition *p, bool urgent, struct candidate *best)
{
    const struct meta_log_config m = *node_partition_settings(p);
    struct log_compact_config config;
    struct log_compact_segment *segments = NULL;
    struct log_compact_plan plan;
    int64_t end = 0;
    if (!m.cleanup_compact || log_has_ranges(log_of(p)) ||
        node_partition_deletable_end(p, NODE_DELETE_COMPACTED) < 0 || is_paused(p))
        return 0;
    compact_config(node_partition_node(p), &m, &config);
    /* A pass that ended because its key map was full is continued whatever the dirty ratio is, so
     * that the result does not depend on the size of the map. */
    if (node_partition_upkeep(p)->compaction.unfinished || urgent)
        config.min_cleanable_ratio = 0;
    size_t count = closed_segments(p, &segments, &end);
    int64_t wall_ms = node_due_ms(node_partition_node(p), m.min_compaction_lag_ms);
    log_compact_plan(segments, count, end, node_partition_cleaner_offset(p), &config, wall_ms,
                     &plan);
    if (plan.dirty_bytes == 0)
        node_upkeep_report(p, UPKEEP_COMPACTION, NULL);
    bool blocked = is_blocked(p, &plan);
    if (plan.due && plan.segment_count > 0 && !blocked && comes_before(p, &plan, best)) {
        (void)kb_free(best->segments);
        *best = (struct candidate){
            .partition = p, .plan = plan, .config = config, .segments = segments};
    } else {
        (void)kb_free(segments);
    }
    return blocked ? 0 : plan.dirty_bytes;
}

static bool is_compacted(const struct node_partition *p)
{
    return node_partition_in_service(p) && !node_partition_dir(p)->hung &&
           log_get_config(log_of(p))->cleanup_compact;
}

/* Chooses the log to compact next. If the live keys take half of a disk, the disk is full before
 * half of the log is dirty. So a directory that has more dirty bytes than free space is compacted
 * whatever the ratios are (9.18). */
static void choose(struct node *n, struct candidate *best)
{
    uint64_t dirty_bytes[KB_DISKS_MAX] = {0};
    struct node_partition *p = NULL;
    for (p = node_partition_first(n); p != NULL; p = node_partition_next(p)) {
        if (is_compacted(p))
            dirty_bytes[node_partition_dir(p)->disk] += consider(p, false, best);
        else if (node_partition_in_service(p) && !node_partition_dir(p)->hung)
            node_upkeep_report(p, UPKEEP_COMPACTION, NULL);
    }
    for (struct node_dir *d = n->dirs; d < n->dirs + n->dirs_count; d++) {
        if (dirty_bytes[d->disk] == 0 ||
            dirty_bytes[d->disk] < log_volume_room(log_dir_volume(d->store), KC_SPACE_RECORD))
            continue;
        for (p = node_partition_first(n); p != NULL; p = node_partition_next(p)) {
            if (node_partition_dir(p) == d && is_compacted(p))
                (void)consider(p, true, best);
        }
    }
}

static void compact_start(struct node *n, struct candidate *best)
{
    struct node_partition *p = best->partition;
    struct node_cleaner *c = kb_new(struct node_cleaner);
    size_t producers = 0;
    int64_t wall_ms = node_due_ms(n, (int64_t)best->config.delete_retention_ms);
    node_assert_deletable(p, NODE_DELETE_COMPACTED, log_start_offset(log_of(p)),
                          best->plan.end_offset);
    c->ended = cleaner_end;
    c->node = n;
    c->owner = node_partition_dir(p);
    c->topic_id = *node_partition_topic_id(p);
    c->index = node_partition_index(p);
    c->generation = log_generation(log_of(p));
    c->dir = kb_strdup(log_dir_path(log_of(p)));
    c->segments = best->segments;
    c->producers = log_producers_last(log_producers(log_of(p)), &producers);
    log_epochs_take(log_of(p), &c->epochs);
    c->input = (struct log_compact_input){
        .dir = c->dir,
        .segments = c->segments,
        .segment_count = best->plan.segment_count,
        .first_dirty = best->plan.first_dirty,
        .end_offset = best->plan.end_offset,
        .replicated_offset = node_partition_replicated_offset(p),
        .keeps_expired = node_restore_keeps_tombstones(p, best->config.delete_retention_ms,
                                                       wall_ms),
        .renews_horizons = is_from_mirror(p),
        .config = best->config,
        .now_wall_ms = wall_ms,
        .horizon_from_ms = node_latest_ms(n),
        .producers = c->producers,
        .producer_count = producers,
        .hash_seed = {kb_env_random_u64(n->env), kb_env_random_u64(n->env)},
        .epochs = &c->epochs,
        .gaps_below = log_gaps_below(log_of(p)),
        .limits = log_dir_volume(node_partition_dir(p)->store)->limits,
    };
    LIST_INSERT_HEAD(&n->upkeep->compaction->cleaners, c, entries);
    node_cleaner_start(c);
}

static void compact_if_due(struct node_task *task)
{
    struct node_compaction *t = (struct node_compaction *)task;
    struct node *n = task->node;
    struct candidate best = {0};
    if (!LIST_EMPTY(&t->cleaners))
        node_cleaner_poll(LIST_FIRST(&t->cleaners));
    const struct node_cleaner *running = LIST_FIRST(&t->cleaners);
    if (!n->config.cleaner_enable || !node_retention_may_run(n))
        return;
    uint64_t now_ms = node_now(n);
    uint64_t next_ms = now_ms + node_dynamic_config(n, "log.cleaner.backoff.ms",
                                                    n->config.cleaner_backoff_ms);
    if (t->due_ms > next_ms) /* the backoff was lowered */
        t->due_ms = next_ms;
    if (now_ms < t->due_ms)
        return;
    t->due_ms = next_ms;
    /* One map takes the whole share of memory. But a job in a failed directory may never end. */
    if (running != NULL && running->owner->state == NODE_DIR_ONLINE)
        return;
    choose(n, &best);
    if (best.partition != NULL)
        compact_start(n, &best);
}

static void release(struct node_task *task)
{
    struct node_compaction *t = (struct node_compaction *)task;
    struct node_cleaner *next = NULL;
    for (struct node_cleaner *c = LIST_FIRST(&t->cleaners); c != NULL; c = next) {
        next = LIST_NEXT(c, entries);
        cleaner_free(c);
    }
    (void)kb_free(t->paused);
}

void node_compaction_start(struct node_upkeep *u)
{
    u->compaction = kb_new(struct node_compaction);
    u->compaction->due_ms = node_now(u->task.node) + u->task.node->config.cleaner_backoff_ms;
    node_task_start(&u->compaction->task, &u->task, release);
    node_task_poll(&u->compaction->task, compact_if_due);
}
