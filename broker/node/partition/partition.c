/* A local replica: its allocation, the recovery of its log at a start, and the report of that. */
#include <stdlib.h>

#include "broker/node/base/hold.h"
#include "broker/node/base/timeouts.h"
#include "broker/node/partition/gate.h"
#include "broker/node/partition/log_start.h"
#include "broker/node/partition/writer.h"
#include "broker/node/partition/move.h"
#include "broker/node/partition/origin.h"
#include "broker/node/partition/private.h"
#include "broker/node/partition/producers.h"
#include "broker/node/partition/throttle.h"
#include "broker/node/partition/remote.h"
#include "replication/log/dir/copies.h"
#include "replication/log/ranges.h"
#include "broker/node/partition/truncation.h"

/* ---- finding, making, freeing
 * ------------------------------------------------------------------------ */

static struct rep_epoch_offset view_end_offset(void *arg, int32_t epoch)
{
    struct node_partition *p = arg;
    struct log_epoch_end e = log_epoch_end_offset(p->log, epoch);
    return (struct rep_epoch_offset){.epoch = e.epoch, .end_offset = e.end_offset};
}

static struct rep_epoch_offset view_consumer_end_offset(void *arg, int32_t epoch)
{
    struct log_epoch_end e = node_partition_epoch_end(arg, epoch);
    return (struct rep_epoch_offset){.epoch = e.epoch, .end_offset = e.end_offset};
}

static int64_t view_consumer_start(void *arg)
{
    return node_partition_log_start(arg);
}

static int32_t view_epoch_before(void *arg, int64_t offset)
{
    struct node_partition *p = arg;
    if (offset <= log_start_offset(p->log))
        return -1;
    return log_epoch_at(p->log, offset - 1);
}

static int64_t view_first_base(void *arg)
{
    const struct node_partition *p = arg;
    return log_segment_info(p->log, 0).base_offset;
}

/* Any gap counts, because nothing records which later record replaced the missing one. The cleaner
 * offset rises only after a pass has swapped all its segments, so it is too low during a pass and
 * after an interrupted one. A log that was copied from a compacted one has none. */
bool node_partition_may_be_compacted(const struct node_partition *p)
{
    int64_t gaps_below = log_gaps_below(p->log);
    int64_t start = log_start_offset(p->log);
    return node_upkeep_hooks(p)->is_compacting(p) ||
           log_dir_mark_get(p->dir_log, LOG_DIR_CLEANER) > start ||
           (gaps_below != INT64_MAX && gaps_below > start);
}

static bool view_compacted_beyond(void *arg, int64_t offset)
{
    return node_partition_may_be_compacted(arg);
}

static uint64_t view_controller_heard(void *arg)
{
    struct node_partition *p = arg;
    return p->node->heartbeat_ms;
}

static bool view_looks_dead(void *arg)
{
    const struct node_partition *p = arg;
    return node_looks_dead(p->node);
}

static uint64_t view_resumed(void *arg, uint64_t now_ms)
{
    struct node_partition *p = arg;
    return node_resumed_ms(p->node, now_ms);
}

static uint64_t view_link_heard(void *arg, int32_t follower, uint64_t link)
{
    return node_replicate_heard_ms(arg, follower, link);
}

struct node_partition *node_partition_new(struct node_dir *d, const char *topic,
                                          const struct kb_uuid *topic_id, int32_t index)
{
    struct node *n = d->node;
    struct node_partition *p = kb_new(struct node_partition);
    struct rep_config config = {
        .node_id = n->config.node_id,
        .lag_max_ms = n->config.times.replica_lag_max,
        .session_timeout_ms = n->config.times.broker_session,
        .silence_ms = node_silence_ms(n),
        .proposal_retry_ms = 200,
        .skips_tiered = n->config.tier.follower_skips_tiered,
    };
    struct rep_view view = {
        .arg = p,
        .end_offset_for_epoch = view_end_offset,
        .first_base = view_first_base,
        .epoch_before = view_epoch_before,
        .compacted_beyond = view_compacted_beyond,
        .consumer_start = view_consumer_start,
        .consumer_end_offset_for_epoch = view_consumer_end_offset,
        .controller_heard_ms = view_controller_heard,
        .looks_dead = view_looks_dead,
        .resumed_ms = view_resumed,
        .link_heard_ms = view_link_heard,
        .link_receiving_ms = node_replicate_receiving_ms,
        .hands_over = node_partition_hands_over,
    };
    p->node = n;
    p->dir = d;
    p->topic = kb_strdup(topic);
    p->name = kb_asprintf("%s-%d", topic, index);
    p->topic_id = *topic_id;
    p->index = index;
    p->rep = rep_new(&config, &view);
    if (n->broker_epoch != 0)
        rep_set_broker_epoch(p->rep, (int64_t)n->broker_epoch);
    TAILQ_INIT(&p->produce_waits);
    TAILQ_INIT(&p->retry_waits);
    TAILQ_INIT(&p->delete_waits);
    TAILQ_INIT(&p->fetch_waits);
    TAILQ_INIT(&p->pending_fx);
    p->unstable_offset = -1;
    node_partition_insert(p);
    p->upkeep = node_upkeep_hooks(p)->added(p);
    return p;
}

void node_partition_set_shard(struct node_partition *p, struct coord_shard *shard)
{
    KB_ASSERT(p->shard == NULL || shard == NULL);
    p->shard = shard;
    node_partition_touch(p);
}

void node_partition_free(struct node_partition *p)
{
    KB_ASSERT(p->shard == NULL);
    node_upkeep_hooks(p)->removed(p);
    node_partition_remove(p);
    node_partition_dequeue(p);
    if (p->dir->store != NULL)
        log_dir_forget(p->dir->store, p); /* a flush of its marks may be on its way */
    node_pending_fx_free(p);
    p->leaving = true; /* also when the node is freed as it stands: links must not point here */
    node_partition_wake(p);
    node_replicate_forget(p);
    node_fetcher_forget(p);
    node_verify_fail_all(p);
    node_writer_fail(p);
    node_gate_free(p);
    (void)rep_free(p->rep);
    (void)log_free(p->log);
    node_truncation_free(p);
    node_log_start_free(p);
    node_producers_remove(p);
    node_tick_remove(p);
    (void)kb_free(p->topic);
    (void)kb_free(p->name);
    (void)kb_free(p);
}

void node_partitions_free(struct node *n)
{
    struct node_partition *p = NULL;
    struct node_partition *next = NULL;
    node_moves_free(n);
    node_directory_wishes_free(n);
    HASH_ITER(hh, n->replicas->partitions, p, next)
    {
        node_partition_free(p);
    }
    node_refused_expire(n, UINT64_MAX);
    node_tick_free(n);
    node_producers_free(n);
    node_proposals_free(n);
    (void)node_throttle_free(n->replicas->leader_throttle);
    (void)node_throttle_free(n->replicas->follower_throttle);
    for (size_t i = 0; i < n->dirs_count; i++) {
        log_origins_release(&n->dirs[i].replicas->origins.writing);
        n->dirs[i].replicas = kb_free(n->dirs[i].replicas);
    }
    kb_buf_release(&n->replicas->blocked_topics);
    n->replicas = kb_free(n->replicas);
}

/* ---- opening what the directory holds
 * ------------------------------------------------------------------- */

struct log_options node_partition_log_options(struct node_partition *p,
                                              const struct log_config *config)
{
    struct node *n = p->node;
    return (struct log_options){
        .dir = log_dir_log_path(p->dir_log),
        .lane = node_dir_lane(p->dir, KB_LANE_DATA),
        .journal = log_dir_journal(p->dir->store),
        .volume = log_dir_volume(p->dir->store),
        .config = *config,
        .handler = &node_partition_log_handler,
        .user = p,
        .cache = n->cache,
        .read_pool = n->read_pool,
        .creator = &p->dir->replicas->creator,
        .epoch_saves = &p->dir->replicas->epoch_saves,
        .queue = p->dir->replicas->queue.divisor > 1 ? &p->dir->replicas->queue : NULL,
        .producers = true,
        .clean = p->dir->clean_start,
        .remember_cut = true,
        .keep_ranges = true,
        .durable_mark = log_dir_mark_get(p->dir_log, LOG_DIR_DURABLE),
        .start_offset = log_dir_mark_get(p->dir_log, LOG_DIR_START),
        .topic_id = p->topic_id,
    };
}

static enum log_state log_state_of(enum rep_log_state s)
{
    switch (s) {
    case REP_LOG_WHOLE:
        return LOG_WHOLE;
    case REP_LOG_CUT:
        return LOG_CUT;
    case REP_LOG_MISSING:
        return LOG_MISSING;
    case REP_LOG_DAMAGED:
        break;
    }
    return LOG_DAMAGED;
}

static enum rep_log_state rep_state_of(enum log_state s)
{
    switch (s) {
    case LOG_WHOLE:
        return REP_LOG_WHOLE;
    case LOG_CUT:
        return REP_LOG_CUT;
    case LOG_DAMAGED:
        return REP_LOG_DAMAGED;
    case LOG_MISSING:
        return REP_LOG_MISSING;
    }
    return REP_LOG_DAMAGED;
}

/* If the offset is lost, tombstones may be missing wherever the log may have gaps. */
static int64_t settle_purge_offset(struct node_partition *p)
{
    int64_t purged = log_dir_mark_get(p->dir_log, LOG_DIR_PURGED);
    if (purged != LOG_DIR_PURGED_UNKNOWN)
        return purged;
    int64_t end = log_end_offset(p->log);
    purged = log_gaps_below(p->log) < end ? log_gaps_below(p->log) : end;
    log_dir_mark_set(p->dir->store, p->dir_log, LOG_DIR_PURGED, purged > 0 ? purged : -1);
    return purged;
}

/* Tell the replica about its log and hand it the newest image. */
void node_partition_opened(struct node_partition *p)
{
    struct node *n = p->node;
    struct rep_effects fx;
    int64_t hw = log_dir_mark_get(p->dir_log, LOG_DIR_HIGH_WATERMARK);
    struct rep_log_facts facts = {
        .state = rep_state_of(p->log_state),
        .generation = log_generation(p->log),
        .log_start = log_start_offset(p->log),
        .log_end = log_end_offset(p->log),
        .durable = log_durable_offset(p->log),
        .high_watermark = hw < 0 ? 0 : hw,
        .last_epoch = log_last_epoch(p->log),
        .lone_from = p->lone ? p->lone_from : -1,
        .purged_below = settle_purge_offset(p),
        .end_hidden = p->log_state == LOG_CUT &&
                      log_range_at(p->log, log_end_offset(p->log) - 1, NULL),
    };
    node_partition_set_state(p, NODE_PARTITION_OPEN);
    node_producers_opened(p);
    /* What a start has cut off was not cleaned where it comes again. */
    if (log_dir_mark_get(p->dir_log, LOG_DIR_CLEANER) > facts.log_end)
        log_dir_mark_set(p->dir->store, p->dir_log, LOG_DIR_CLEANER, facts.log_end);
    node_upkeep_hooks(p)->ranges_changed(p);
    rep_log_opened(p->rep, &facts, node_now(n), &fx);
    node_partition_run(p, &fx);
    node_holds_run(n); /* requests may be waiting for this log */
    node_partition_settle(p);
}

void node_partitions_check_recovered(struct node *n)
{
    for (size_t i = 0; i < n->dirs_count; i++) {
        if (n->dirs[i].state != NODE_DIR_FAILED && n->dirs[i].replicas->partitions_opening > 0)
            return;
    }
    if (!n->replicas->recovered) {
        n->replicas->recovered = true;
        n->replicas->handler->recovered(n);
    }
}

static void recovery_done(struct node_dir *d)
{
    KB_ASSERT(d->replicas->partitions_opening > 0);
    d->replicas->partitions_opening--;
    node_partitions_check_recovered(d->node);
}

static void on_recovered(struct log *log, void *user, int result, const struct log_found *found)
{
    struct node_partition *p = user;
    struct node *n = p->node;
    struct node_dir *d = p->dir;
    if (p->state == NODE_PARTITION_CLOSING)
        return; /* the broker stops, or the directory has failed */
    bool again = p->no_space;
    p->no_space = result == -KB_ENOSPC;
    if (result < 0) {
        if (!again)
            kb_log_error("partition", "event=recovery_failed tp=%s-%d error=%s", p->topic, p->index,
                         kb_err_name(result));
        p->log = log_free(log);
        node_partition_set_state(p, NODE_PARTITION_FAILED);
        p->log_state = LOG_DAMAGED;
        if (result == -KB_ENOSPC) /* a reset that a crash cut short: the rest needs space */
            p->retry_ms = node_now(n) + NODE_DISK_RETRY_MS;
        else /* a sync that failed once may succeed and mean nothing (9.3) */
            n->disk_failed(d, result);
        recovery_done(d);
        return;
    }
    p->log_state = found->state;
    p->reported_end = found->end_offset;
    p->reported_epoch = found->last_epoch;
    p->lone = found->lone;
    p->lone_from = found->lone_from;
    if (found->state == LOG_MISSING) {
        p->log = log_free(log);
        node_partition_set_state(p, NODE_PARTITION_MISSING);
        /* The replica left the trash without segments, and the election waits for it to have a
         * log. */
        if (p->assigned)
            p->retry_ms = node_now(p->node);
    } else {
        kb_log_at_(found->state == LOG_WHOLE ? KB_LOG_DEBUG : KB_LOG_WARN, "partition",
                   "event=recovered tp=%s-%d state=%s start=%lld end=%lld epoch=%d", p->topic,
                   p->index, log_state_name(found->state), (long long)found->start_offset,
                   (long long)found->end_offset, found->last_epoch);
        node_partition_opened(p);
    }
    recovery_done(d);
}

static void recover(struct node_partition *p, const struct log_config *config, bool clean)
{
    struct log_options options = node_partition_log_options(p, config);
    options.clean = clean;
    node_partition_set_state(p, NODE_PARTITION_OPENING);
    p->dir->replicas->partitions_opening++;
    p->log = log_open(p->node->env, &options, on_recovered, p);
}

void node_partition_reopen(struct node_partition *p, bool clean)
{
    struct log_config config;
    node_default_log_config(p->node, &config);
    recover(p, &config, clean);
}

void node_partition_try_again(struct node_partition *p)
{
    if (node_partitions_closing(p->node) || node_partition_is_offline(p))
        return;
    if (p->leaving) {
        node_partition_enqueue(p);
    } else if (p->resetting) {
        node_partition_set_state(p, NODE_PARTITION_OPENING);
        node_partition_set_aside(p);
    } else {
        node_partition_reopen(p, p->dir->clean_start);
    }
}

void node_partitions_start(struct node_dir *d, const struct log_dir_found *found,
                           const struct log_origins *origins)
{
    struct node *n = d->node;
    struct log_config config;
    node_default_log_config(n, &config);
    d->replicas->creations_recorded = found->creations_index;
    for (size_t i = 0; i < found->log_count && d->holds_replicas; i++) {
        const struct log_dir_found_log *f = &found->logs[i];
        if (strcmp(f->topic, META_LOG_TOPIC) == 0 && f->partition == 0)
            continue;
        const struct node_partition *other = node_partition_find(n, &f->topic_id, f->partition);
        n->replicas->has_copies |= other != NULL && other->dir != d;
        struct node_partition *p = node_partition_new(d, f->topic, &f->topic_id, f->partition);
        p->dir_log = f->log;
        node_origin_found(p, origins);
        recover(p, &config, d->clean_start);
    }
    recovery_done(d);
}

/* No log of a failed directory. Returns their number. */
static size_t list_reported(struct node *n, struct node_partition **ret)
{
    size_t count = 0;
    for (struct node_partition *p = node_partition_first(n); p != NULL;
         p = node_partition_next(p)) {
        const struct node_partition *switching = node_move_switching(n, &p->topic_id, p->index);
        if (switching != NULL ? p == switching : !p->hidden)
            ret[count++] = p;
    }
    return count;
}

static Kvorum__PeerLogReport *report_of(struct node_partition *p, const struct node_dir *d,
                                        struct kb_arena *arena)
{
    Kvorum__PeerLogReport *r = kb_arena_new(arena, Kvorum__PeerLogReport);
    KB_ASSERT(r != NULL);
    kvorum__peer_log_report__init(r);
    r->has_state = r->has_last_epoch = r->has_durable_end = 1;
    KC_SET(r, topic_id, kc_uuid_field(&p->topic_id));
    KC_SET(r, partition, p->index);
    if (p->log != NULL && (p->state == NODE_PARTITION_OPEN || p->move != NULL)) {
        r->state = (uint32_t)log_state_of(rep_log_state(p->rep));
        r->last_epoch = log_last_epoch(p->log);
        r->durable_end = log_durable_offset(p->log);
    } else {
        r->state = p->state == NODE_PARTITION_FAILED ? (uint32_t)LOG_DAMAGED
                                                     : (uint32_t)LOG_MISSING;
        r->last_epoch = -1;
    }
    r->directory = (uint32_t)node_dir_position(d);
    r->has_directory = r->directory != 0;
    node_origin_report(p, r);
    return r;
}

void node_partitions_report(struct node *n, struct kb_arena *arena,
                            Kvorum__PeerLogReport ***ret_items, size_t *ret_count)
{
    size_t total = node_partitions_count(n);
    struct node_partition **listed = kb_arena_new_array(arena, struct node_partition *, total);
    Kvorum__PeerLogReport **items = kb_arena_new_array(arena, Kvorum__PeerLogReport *, total + 1);
    KB_ASSERT(!arena->failed);
    size_t listed_count = list_reported(n, listed);
    size_t count = 0;
    for (size_t i = 0; i < listed_count; i++) {
        struct node_partition *p = listed[i];
        struct node_move_progress move;
        items[count++] = report_of(p, p->dir, arena);
        /* In the one switch that is under way, the controller may have assigned either. */
        if (p->hidden && node_move_progress(n, &p->topic_id, p->index, &move))
            items[count++] = report_of(p, move.to, arena);
    }
    *ret_items = items;
    *ret_count = count;
}
