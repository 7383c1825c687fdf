/* What logs need from time to time: retention, and compaction one log at a time. */
#include "coordinator/metadata/survey.h"
#include "replication/log/format/head.h"
#include "proto/base/mutant.h"
#include "replication/log/clean.h"
#include "replication/log/compact/compact.h"
#include "replication/log/format/index.h"
#include "replication/log/ranges.h"
#include "broker/node/partition/local_retention.h"
#include "broker/node/partition/log_start.h"
#include "broker/node/partition/compaction.h"
#include "broker/node/partition/private.h"
#include "broker/node/partition/tiered.h"
#include "broker/node/partition/trash.h"
#include "broker/node/quorum/staleness.h"
#include "broker/node/base/image.h"
#include "broker/node/base/shares.h"

enum {
    ROUND_TICKS_MS = 100,      /* two ticks: a round is through in half its time */
    RETENTION_PAUSE_MS = 1000, /* between two passes over a log that has more to remove */
    FULL_PAUSE_MS = 250,       /* between two passes over all logs of a full disk */
    TIERED_PAUSE_MS = 200,     /* between two passes over the tiered logs */
    BUSY_LOGS_PER_TICK = 64,   /* that start to remove segments outside a round */
    WALL_JUMP_MS = 60000,      /* a larger difference to the wall clock is worth a word */
};

/* One compaction under way. The job owns everything but `partition`. */
struct cleaner {
    struct kb_job job;
    struct node *node;
    struct node_dir *owner;
    struct kb_uuid topic_id;
    int32_t index;
    uint32_t generation; /* 0, which no log has: its log is gone */
    char *dir;
    struct log_compact_segment *segments;
    struct log_producer_last *producers;
    struct log_epochs epochs;
    struct log_compact_input input;
    struct log_compact_result result;
    size_t group; /* being swapped in */
    int64_t *bases;
    bool purging; /* rep_purge_begin has agreed */
};

struct node_retention {
    uint64_t retention_ms; /* the next round */
    uint32_t round;
    size_t share;       /* logs looked at in one tick; 0: the round is over */
    uint64_t go_on_ms;  /* with logs that have more to remove; 0: none */
    uint64_t full_ms;   /* the next pass over all logs, if the disk is full */
    uint64_t tiered_ms; /* the next pass over the tiered logs */
    uint64_t compact_ms;
    bool image_is_current;             /* in this tick */
    struct node_partition_key *paused; /* compaction.h */
    size_t paused_count, paused_capacity;
    struct kb_log_rate rate;
};

static struct node_retention *retention_of(struct node *n)
{
    if (n->replicas->retention == NULL) {
        uint64_t now_ms = node_now(n);
        n->replicas->retention = kb_new(struct node_retention);
        n->replicas->retention->retention_ms = now_ms + n->config.retention_check_ms;
        n->replicas->retention->compact_ms = now_ms + n->config.cleaner_backoff_ms;
    }
    return n->replicas->retention;
}

/* A jump ahead is followed by a thousandth of the time that passes, small or large; one back is
 * followed at once: nothing goes too early for it. */
static int64_t old_wall_ms(struct node *n)
{
    struct node_retention *t = retention_of(n);
    int64_t ahead_ms = kb_env_wall_ms(n->env) - node_wall_ms(n);
    if (ahead_ms > WALL_JUMP_MS)
        kb_log_rate_warn(
            &t->rate, node_now(n), "retention",
            "event=clock_jump wall_ahead_ms=%lld action=\"retention follows it slowly\" "
            "hint=\"if the clock is right now, restart the broker\"",
            (long long)ahead_ms);
    return node_due_ms(n);
}

/* After a recovery of the quorum the settings may be stale, and the operator checks them before the
 * election. An emptied log would also lose that election to a shorter one. */
static bool awaits_election(const struct node_partition *p)
{
    const struct meta_partition *m = meta_image_partition(p->node->image, &p->topic_id, p->index);
    return m != NULL && meta_partition_awaits_request(m) && !p->dir->full &&
           !KB_MUTANT("retention-before-election");
}

/* Out of touch, the image may miss that records are to be kept longer. But a full disk cannot wait,
 * for without space there may never be a quorum again. */
static bool must_wait(const struct node_partition *p)
{
    return awaits_election(p) || !(p->node->replicas->retention->image_is_current || p->dir->full);
}

static void log_removal(const struct node_partition *p, int removed)
{
    if (removed > 0)
        kb_log_info("retention", "event=segments_removed tp=%s-%d count=%d start=%lld", p->topic,
                    p->index, removed, (long long)log_start_offset(p->log));
}

static void retain(struct node_partition *p, int64_t wall_ms)
{
    if (must_wait(p)) {
        p->retention_goes_on = false;
        return;
    }
    if (!node_total_retention_applies(p)) {
        p->retention_goes_on = false;
        log_removal(p, node_local_retention(p, wall_ms));
        return;
    }
    int64_t start = log_start_offset(p->log);
    /* Nothing of a copy expires, so no roll would free records that its source has deleted. */
    if (start == log_end_offset(p->log) && log_size_bytes(p->log) > 0 &&
        node_partition_is_copying(p) && !log_is_rolling(p->log))
        log_roll(p->log, NULL, NULL);
    int removed = log_clean_by_retention(p->log, wall_ms, node_partition_last_stable(p));
    p->retention_goes_on = removed > 0 || log_is_rolling(p->log) || log_is_checking_age(p->log);
    if (p->retention_goes_on && p->node->replicas->retention->go_on_ms == 0)
        p->node->replicas->retention->go_on_ms = node_now(p->node) + RETENTION_PAUSE_MS;
    log_removal(p, removed);
    if (log_start_offset(p->log) != start)
        node_log_start_delete(p, log_start_offset(p->log));
}

/* The disk may be far smaller than what is produced between two rounds. */
static void retain_tiered(struct node *n, int64_t wall_ms)
{
    size_t busy = 0;
    for (struct node_partition *p = node_partition_first(n); p != NULL;
         p = node_partition_next(p)) {
        if (p->state != NODE_PARTITION_OPEN || p->leaving || !node_partition_is_tiered(p) ||
            must_wait(p))
            continue;
        bool was_rolling = log_is_rolling(p->log);
        int removed = node_local_retention(p, wall_ms);
        log_removal(p, removed);
        busy += removed > 0 || (log_is_rolling(p->log) && !was_rolling);
        if (busy == BUSY_LOGS_PER_TICK)
            return;
    }
    n->replicas->retention->tiered_ms = node_now(n) + TIERED_PAUSE_MS;
}

/* Each log that has something to remove holds up the lane that carries what clients write. Of many
 * that are made together the last records grow old together, too. */
static void retain_share(struct node *n, int64_t wall_ms)
{
    struct node_retention *t = n->replicas->retention;
    struct node_partition *p = NULL;
    size_t left = t->share;
    for (p = node_partition_first(n); p != NULL; p = node_partition_next(p)) {
        if (p->state != NODE_PARTITION_OPEN || p->leaving || p->retention_round == t->round)
            continue;
        if (left-- == 0)
            return;
        p->retention_round = t->round;
        retain(p, wall_ms);
    }
    t->share = 0;
}

/* A pass over a log takes some segments; what lies behind them need not wait for the next round. */
static void retain_more(struct node *n, int64_t wall_ms)
{
    struct node_partition *p = NULL;
    size_t busy = 0;
    n->replicas->retention->go_on_ms = 0;
    for (p = node_partition_first(n); p != NULL; p = node_partition_next(p)) {
        if (!p->retention_goes_on || p->state != NODE_PARTITION_OPEN || p->leaving)
            continue;
        if (busy == BUSY_LOGS_PER_TICK) {
            n->replicas->retention->go_on_ms = node_now(n);
            return;
        }
        retain(p, wall_ms);
        busy += p->retention_goes_on && !log_is_checking_age(p->log);
    }
}

static bool is_lower(int64_t limit, int64_t before)
{
    return limit >= 0 && (before < 0 || limit < before);
}

/* Not at a start, when each log exchanges the defaults for its topic's settings: the first round
 * waits, so that a wrong clock can be corrected. */
void node_retention_configure(struct node_partition *p, const struct log_config *config)
{
    const struct log_config *old = log_get_config(p->log);
    bool shorter = !old->cleanup_delete || is_lower(config->retention_ms, old->retention_ms) ||
                   is_lower(config->retention_bytes, old->retention_bytes);
    if (!shorter || !config->cleanup_delete || !p->node->caught_up)
        return;
    p->retention_goes_on = true;
    p->trim.next_ms = 0;
    retention_of(p->node)->go_on_ms = node_now(p->node);
}

/* Rule 9.8: a full directory does not wait for the round or for file.delete.delay.ms. */
static void make_room(struct node *n, uint64_t now_ms)
{
    struct node_retention *t = n->replicas->retention;
    if (now_ms < t->full_ms || KB_MUTANT("full-disk-waits-for-round"))
        return;
    t->full_ms = now_ms + FULL_PAUSE_MS;
    for (struct node_partition *p = node_partition_first(n); p != NULL;
         p = node_partition_next(p)) {
        if (!p->dir->full)
            continue;
        p->retention_goes_on = true;
        if (p->state == NODE_PARTITION_OPEN)
            log_purge_deleted(p->log);
    }
    retain_more(n, old_wall_ms(n));
    for (size_t i = 0; i < n->dirs_count; i++) {
        if (n->dirs[i].full && !KB_MUTANT("full-disk-keeps-segment"))
            node_trim_next(&n->dirs[i], old_wall_ms(n));
    }
}

/* ---- compaction
 * ---------------------------------------------------------------------------------------- */

static void cleaner_free(struct cleaner *c)
{
    if (c == NULL)
        return;
    log_compact_result_release(&c->result);
    log_epochs_release(&c->epochs);
    (void)kb_free(c->dir);
    (void)kb_free(c->segments);
    (void)kb_free(c->producers);
    (void)kb_free(c->bases);
    (void)kb_free(c);
}

/* NULL if the replica has left its directory. */
static struct node_partition *partition_of(const struct cleaner *c)
{
    struct node_partition *p = node_partition_find(c->node, &c->topic_id, c->index);
    return p != NULL && p->dir == c->owner ? p : NULL;
}

static int cleaner_run(struct kb_job *job, struct kb_fs *fs)
{
    struct cleaner *c = (struct cleaner *)job;
    return log_compact_run(fs, &c->input, &c->result);
}

static void cleaner_next_group(struct cleaner *c);

static uint64_t wanted_map_bytes(const struct node *n)
{
    return node_dynamic_config(n, "log.cleaner.dedupe.buffer.size", n->config.cleaner_dedupe_bytes);
}

static uint64_t map_bytes(const struct node *n)
{
    uint64_t share = node_share_bytes(&n->config, NODE_SHARE_COMPACTION, 0);
    return wanted_map_bytes(n) < share ? wanted_map_bytes(n) : share;
}

static void log_map_limit(const struct cleaner *c, const struct node_partition *p)
{
    uint64_t bytes = c->input.config.map_bytes;
    bool capped = bytes < wanted_map_bytes(c->node);
    node_limit_hit(c->node, capped ? NODE_LIMIT_COMPACTION_MEMORY : NODE_LIMIT_COMPACTION_BUFFER,
                   bytes, p->topic);
}

static void cleaner_end(struct cleaner *c, bool complete)
{
    struct node *n = c->node;
    struct node_partition *p = partition_of(c);
    /* A cut under way has lowered the mark: what was cleaned above it is fetched anew. */
    complete = complete && (p == NULL || rep_state(p->rep) != REP_TRUNCATING);
    if (p != NULL) {
        /* A transaction whose marker is in the active segment can stop all progress. */
        bool failed = !complete || c->result.first_dirty == c->input.first_dirty;
        p->compaction_failed_ms = failed ? node_now(n) : 0;
        rep_purge_end(p->rep);
    }
    if (complete && c->result.first_dirty > c->input.first_dirty)
        n->replicas->retention->compact_ms = 0; /* another log may wait for its turn */
    if (complete && p != NULL && p->dir_log != NULL) {
        log_dir_mark_set(p->dir->store, p->dir_log, LOG_DIR_CLEANER, c->result.first_dirty);
        p->compaction_unfinished = c->result.map_full;
        if (c->result.map_full || c->result.passes > 1)
            log_map_limit(c, p);
        kb_log_info(
            "cleaner",
            "event=compacted tp=%s-%d read=%llu kept=%llu bytes_read=%llu bytes_written=%llu",
            p->topic, p->index, (unsigned long long)c->result.records_read,
            (unsigned long long)c->result.records_kept, (unsigned long long)c->result.bytes_read,
            (unsigned long long)c->result.bytes_written);
    }
    c->owner->replicas->cleaner = NULL;
    cleaner_free(c);
}

static void on_replaced(struct log *log, void *user, int result)
{
    struct cleaner *c = user;
    (void)log;
    if (result != LOG_REPLACE_OK) {
        cleaner_end(c, false);
        return;
    }
    c->group++;
    cleaner_next_group(c);
}

static void on_purge_recorded(void *arg, int result)
{
    if (result < 0)
        cleaner_end(arg, false);
    else
        cleaner_next_group(arg);
}

/* The offset is durable before the first tombstone goes: after a restart it tells which followers
 * must fetch the log again. */
static void record_purge(struct cleaner *c, struct node_partition *p)
{
    /* A truncation in progress could reload the aborted transactions that are forgotten below. */
    KB_ASSERT(rep_state(p->rep) != REP_TRUNCATING);
    c->purging = rep_purge_begin(p->rep, c->result.purged_below);
    if (!c->purging) {
        cleaner_end(c, false);
        return;
    }
    log_forget_aborted(p->log, c->result.purged_aborts, c->result.purged_aborts_count);
    log_dir_mark_set(p->dir->store, p->dir_log, LOG_DIR_PURGED, rep_purged_below(p->rep));
    log_dir_mark_flush(p->dir->store, LOG_DIR_PURGED, on_purge_recorded, c);
}

static void cleaner_next_group(struct cleaner *c)
{
    struct node_partition *p = partition_of(c);
    /* The generation stays the same while a tail is saved, but the pass may rely on that tail. */
    if (p == NULL || p->state != NODE_PARTITION_OPEN || p->log == NULL ||
        log_generation(p->log) != c->generation || log_has_ranges(p->log) ||
        rep_state(p->rep) == REP_TRUNCATING) {
        cleaner_end(c, false);
        return;
    }
    if (c->group == c->result.group_count) {
        cleaner_end(c, true);
        return;
    }
    if (c->result.purged_below > 0 && !c->purging) {
        record_purge(c, p);
        return;
    }
    const struct log_compact_group *g = &c->result.groups[c->group];
    for (size_t i = 0; i < g->count; i++)
        c->bases[i] = c->segments[g->first + i].base_offset;
    log_replace_segments(p->log, c->bases, g->count, on_replaced, c);
}

static void cleaner_done(struct kb_job *job, int result)
{
    struct cleaner *c = (struct cleaner *)job;
    struct node *n = c->node;
    if (result < 0) {
        struct node_dir *d = c->owner;
        bool disk_failed = c->result.disk_failed;
        kb_log_warn("cleaner", "event=compaction_failed dir=%s error=%s", c->dir,
                    kb_err_name(result));
        if (result == -KB_ECORRUPT && c->result.damaged_from >= 0)
            node_partition_corrupt(partition_of(c), c->generation, c->result.damaged_from);
        cleaner_end(c, false);
        if (disk_failed) /* what a failed sync says of one file it says of the disk (9.3) */
            n->disk_failed(d, -KB_EIO);
        return;
    }
    cleaner_next_group(c);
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

static size_t closed_segments(struct node_partition *p, struct log_compact_segment **ret,
                              int64_t *ret_end)
{
    size_t total = log_segment_count(p->log);
    struct log_compact_segment *s = kb_new_array(struct log_compact_segment, total);
    size_t count = 0;
    int64_t stable = node_partition_last_stable(p);
    *ret_end = log_start_offset(p->log);
    for (size_t i = 0; i < total; i++) {
        struct log_segment_info info = log_segment_info(p->log, i);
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
    if (best->partition == NULL || p->compaction_failed_ms != best->partition->compaction_failed_ms)
        return best->partition == NULL ||
               p->compaction_failed_ms < best->partition->compaction_failed_ms;
    return plan->ratio > best->plan.ratio;
}

/* paused_count if it is not paused. */
static size_t find_pause(const struct node_retention *t, const struct node_partition_key *key)
{
    size_t i = 0;
    while (i < t->paused_count && memcmp(&t->paused[i], key, sizeof(*key)) != 0)
        i++;
    return i;
}

void node_compaction_pause(struct node *n, const struct node_partition_key *key)
{
    struct node_retention *t = retention_of(n);
    kb_array_reserve(t->paused, t->paused_count, t->paused_capacity);
    t->paused[t->paused_count++] = *key;
}

void node_compaction_resume(struct node *n, const struct node_partition_key *key)
{
    struct node_retention *t = n->replicas->retention;
    size_t i = find_pause(t, key);
    KB_ASSERT(i < t->paused_count);
    t->paused[i] = t->paused[--t->paused_count];
}

bool node_compaction_is_running(const struct node_partition *p)
{
    return node_retention_is_compacting(p);
}

static bool is_paused(const struct node_partition *p)
{
    const struct node_retention *t = p->node->replicas->retention;
    if (KB_MUTANT("backup-races-compaction"))
        return false;
    return find_pause(t, &p->key) < t->paused_count;
}

static void consider(struct node_partition *p, int64_t wall_ms, struct candidate *best)
{
    struct meta_log_config m;
    struct log_compact_config config;
    struct log_compact_segment *segments = NULL;
    struct log_compact_plan plan;
    int64_t end = 0;
    node_topic_log_config(p->node, &p->topic_id, &m);
    if (!m.cleanup_compact || log_has_ranges(p->log) || must_wait(p) || is_paused(p))
        return;
    compact_config(p->node, &m, &config);
    if (p->compaction_unfinished) /* the result must not depend on the size of the map */
        config.min_cleanable_ratio = 0;
    size_t count = closed_segments(p, &segments, &end);
    log_compact_plan(segments, count, end, log_dir_mark_get(p->dir_log, LOG_DIR_CLEANER), &config,
                     wall_ms, &plan);
    if (plan.due && plan.segment_count > 0 && comes_before(p, &plan, best)) {
        (void)kb_free(best->segments);
        *best = (struct candidate){
            .partition = p, .plan = plan, .config = config, .segments = segments};
        return;
    }
    (void)kb_free(segments);
}

static void compact_start(struct node *n, struct candidate *best, int64_t wall_ms)
{
    struct node_partition *p = best->partition;
    struct cleaner *c = kb_new(struct cleaner);
    size_t producers = 0;
    c->job.run = cleaner_run;
    c->job.done = cleaner_done;
    c->job.housekeeping = true;
    c->node = n;
    c->owner = p->dir;
    c->topic_id = p->topic_id;
    c->index = p->index;
    c->generation = log_generation(p->log);
    c->dir = kb_strdup(log_dir_path(p->log));
    c->segments = best->segments;
    c->bases = kb_new_array(int64_t, best->plan.segment_count);
    c->producers = log_producers_last(log_producers(p->log), &producers);
    log_epochs_take(p->log, &c->epochs);
    c->input = (struct log_compact_input){
        .dir = c->dir,
        .segments = c->segments,
        .segment_count = best->plan.segment_count,
        .first_dirty = best->plan.first_dirty,
        .end_offset = best->plan.end_offset,
        .replicated_offset = rep_replicated_offset(p->rep),
        .keeps_expired = node_restore_keeps_tombstones(p, best->config.delete_retention_ms,
                                                       wall_ms),
        .config = best->config,
        .now_wall_ms = wall_ms,
        .horizon_from_ms = node_latest_ms(n),
        .producers = c->producers,
        .producer_count = producers,
        .hash_seed = {kb_env_random_u64(n->env), kb_env_random_u64(n->env)},
        .epochs = &c->epochs,
        .gaps_below = log_gaps_below(p->log),
        .limits = log_dir_volume(p->dir->store)->limits,
    };
    p->dir->replicas->cleaner = c;
    kb_disk_job(n->env, p->dir->disk, &c->job);
}

/* One at a time, because the map takes the whole share of memory. One in a failed directory may
 * never end.
 */
static bool is_compacting(const struct node *n)
{
    for (const struct node_dir *d = n->dirs; d < n->dirs + n->dirs_count; d++) {
        if (d->replicas->cleaner != NULL && d->state == NODE_DIR_ONLINE)
            return true;
    }
    return false;
}

static void compact_if_due(struct node *n, int64_t wall_ms)
{
    struct candidate best = {0};
    struct node_partition *p = NULL;
    if (!n->config.cleaner_enable || is_compacting(n))
        return;
    for (p = node_partition_first(n); p != NULL; p = node_partition_next(p)) {
        if (p->state == NODE_PARTITION_OPEN && !p->leaving && !p->dir->hung &&
            log_get_config(p->log)->cleanup_compact)
            consider(p, wall_ms, &best);
    }
    if (best.partition != NULL)
        compact_start(n, &best, wall_ms);
}

/* ---- the clock
 * -------------------------------------------------------------------------------------------- */

static bool has_full_dir(const struct node *n)
{
    for (size_t i = 0; i < n->dirs_count; i++) {
        if (n->dirs[i].full)
            return true;
    }
    return false;
}

static void clean_if_due(struct node *n, uint64_t now_ms)
{
    struct node_retention *t = n->replicas->retention;
    if (now_ms >= t->retention_ms) {
        uint64_t ticks = n->config.retention_check_ms / ROUND_TICKS_MS + 1;
        t->retention_ms = now_ms + n->config.retention_check_ms;
        t->round++;
        t->share = node_partitions_count(n) / ticks + 1;
    }
    if (has_full_dir(n))
        make_room(n, now_ms);
    else
        node_trim_clear_notice(n);
    if (n->config.tier.enabled && now_ms >= t->tiered_ms)
        retain_tiered(n, old_wall_ms(n));
    if (t->share > 0)
        retain_share(n, old_wall_ms(n));
    if (t->go_on_ms != 0 && now_ms >= t->go_on_ms)
        retain_more(n, old_wall_ms(n));
    uint64_t next_ms = now_ms + node_dynamic_config(n, "log.cleaner.backoff.ms",
                                                    n->config.cleaner_backoff_ms);
    if (t->compact_ms > next_ms) /* the backoff was lowered */
        t->compact_ms = next_ms;
    if (now_ms >= t->compact_ms) {
        t->compact_ms = next_ms;
        compact_if_due(n, old_wall_ms(n));
    }
}

/* Before the registration logs have the defaults, and the image is of a former life, of any age. */
void node_retention_tick(struct node *n, uint64_t now_ms)
{
    struct node_retention *t = retention_of(n);
    if (n->broker_epoch == 0)
        return;
    t->image_is_current = node_image_is_current(n, now_ms);
    if (t->image_is_current || has_full_dir(n))
        clean_if_due(n, now_ms);
}

bool node_retention_is_compacting(const struct node_partition *p)
{
    const struct cleaner *c = p->dir->replicas->cleaner;
    return c != NULL && partition_of(c) == p;
}

/* Each log counts its generations from 1. */
void node_retention_forget(struct node_partition *p)
{
    if (node_retention_is_compacting(p))
        p->dir->replicas->cleaner->generation = 0;
}

void node_retention_free(struct node *n)
{
    if (n->replicas->retention == NULL)
        return;
    for (size_t i = 0; i < n->dirs_count; i++) {
        cleaner_free(n->dirs[i].replicas->cleaner);
        n->dirs[i].replicas->cleaner = NULL;
    }
    (void)kb_free(n->replicas->retention->paused);
    n->replicas->retention = kb_free(n->replicas->retention);
}
