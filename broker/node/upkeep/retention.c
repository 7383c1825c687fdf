/* Decides when each log applies its retention, and spreads that work over time. */
#include "broker/node/partition/deletable.h"
#include "broker/node/partition/local_retention.h"
#include "broker/node/partition/log_start.h"
#include "broker/node/partition/remote.h"
#include "broker/node/quorum/freshness.h"
#include "broker/node/upkeep/private.h"
#include "proto/base/mutant.h"
#include "replication/log/clean.h"

enum {
    ROUND_TICKS_MS = 100,      /* two ticks: a round is through in half its time */
    RETENTION_PAUSE_MS = 1000, /* between two passes over a log that has more to remove */
    FULL_PAUSE_MS = 250,       /* between two passes over all logs of a full disk */
    FULL_LINGER_MS = 5000,     /* how long such passes go on after the disk takes writes again */
    PURGE_PAUSE_MS = 500,      /* between two purges of a crowded disk */
    TIERED_PAUSE_MS = 200,     /* between two passes over the tiered logs */
    BUSY_LOGS_PER_TICK = 64,   /* logs that may start to remove segments outside a round */
    CROWDED_ROLLS_MAX = 8,     /* at a time, because writes wait behind their syncs */
};

struct node_retention {
    struct node_task task;
    uint64_t round_ms;           /* the next round */
    struct node_partition *next; /* in this round; NULL: it is over */
    size_t share;                /* logs looked at in one tick */
    uint64_t go_on_ms;           /* with logs that have more to remove; 0: none */
    uint64_t full_ms;            /* the next pass over all logs, if the disk is full */
    /* The next purge of deleted files in the crowded directories. */
    uint64_t purge_ms;
    uint64_t tiered_ms;  /* the next pass over the tiered logs */
    size_t crowded_turn; /* the place among the tiered logs at which their rolls go on */
    uint64_t short_until_ms[KB_DISKS_MAX]; /* by disk */
};

static void log_removal(const struct node_partition *p, int removed)
{
    if (removed > 0)
        kb_log_info("retention", "event=segments_removed tp=%s count=%d start=%lld",
                    node_partition_name(p), removed, (long long)log_start_offset(log_of(p)));
}

static bool is_short_of_space(const struct node_dir *d, uint64_t now_ms);

static void retain(struct node_partition *p)
{
    struct node *n = node_partition_node(p);
    struct upkeep_replica *u = node_partition_upkeep(p);
    int removal_error = log_removal_error(log_of(p));
    node_upkeep_report(p, UPKEEP_RETENTION, removal_error < 0 ? kb_err_text(removal_error) : NULL);
    u->retention_has_more = false;
    u->retention_postponed = u->retention_held &&
                             !is_short_of_space(node_partition_dir(p), node_now(n));
    if (u->retention_postponed)
        return;
    if (u->retention_held) {
        u->retention_held = false;
        log_hold_segments(log_of(p), false);
    }
    if (node_partition_deletable_end(p, NODE_DELETE_LOCAL) < 0)
        return;
    if (!node_total_retention_applies(p)) {
        log_removal(p, node_local_retention(p));
        return;
    }
    int64_t start = log_start_offset(log_of(p));
    /* Nothing of a copy expires, so no roll would free records that its source has deleted. */
    if (start == log_end_offset(log_of(p)) && log_size_bytes(log_of(p)) > 0 &&
        node_partition_is_copying(p) && !log_is_rolling(log_of(p)))
        log_roll(log_of(p), NULL, NULL);
    int64_t bound = node_partition_deletable_end(p, NODE_DELETE_EXPIRED);
    if (bound < 0) /* segments below the start still go */
        bound = start;
    int removed = log_clean_by_retention(log_of(p),
                                         node_partition_expiry_ms(p, NODE_DELETE_EXPIRED), bound);
    node_assert_deletable(p, NODE_DELETE_EXPIRED, start, log_start_offset(log_of(p)));
    u->retention_has_more = removed > 0 || log_is_rolling(log_of(p)) ||
                            log_is_checking_age(log_of(p));
    if (u->retention_has_more && n->upkeep->retention->go_on_ms == 0)
        n->upkeep->retention->go_on_ms = node_now(n) + RETENTION_PAUSE_MS;
    log_removal(p, removed);
    node_trim_after_retention(p);
    if (log_start_offset(log_of(p)) != start)
        node_log_start_delete(p, log_start_offset(log_of(p)));
}

void node_retention_hold(struct node_partition *p, bool held)
{
    struct upkeep_replica *u = node_partition_upkeep(p);
    if (u->retention_held == held || !node_partition_is_open(p))
        return;
    u->retention_held = held;
    log_hold_segments(log_of(p), held);
    if (!held && u->retention_postponed && node_partition_in_service(p) &&
        node_retention_may_run(node_partition_node(p)))
        retain(p);
}

void node_retention_purge_deleted(struct node_dir *d)
{
    for (struct node_partition *p = node_partition_first(d->node); p != NULL;
         p = node_partition_next(p)) {
        if (node_partition_dir(p) == d && node_partition_is_open(p))
            log_purge_deleted(log_of(p));
    }
}

/* The disk may be far smaller than what is produced between two rounds. */
static void retain_tiered(struct node *n)
{
    struct node_retention *t = n->upkeep->retention;
    size_t busy = 0, rolling = 0, place = 0;
    for (struct node_partition *p = node_partition_first(n); p != NULL;
         p = node_partition_next(p)) {
        if (!node_partition_in_service(p) || !node_partition_is_tiered(p) ||
            node_partition_deletable_end(p, NODE_DELETE_LOCAL) < 0)
            continue;
        bool was_rolling = log_is_rolling(log_of(p));
        int removed = node_local_retention(p);
        log_removal(p, removed);
        if (place++ == t->crowded_turn && rolling < CROWDED_ROLLS_MAX) {
            node_roll_if_crowded(p);
            t->crowded_turn++;
        }
        rolling += log_is_rolling(log_of(p));
        busy += removed > 0 || (log_is_rolling(log_of(p)) && !was_rolling);
        if (busy == BUSY_LOGS_PER_TICK)
            return;
    }
    if (t->crowded_turn >= place)
        t->crowded_turn = 0;
    t->tiered_ms = node_now(n) + TIERED_PAUSE_MS;
}

/* Each log that has something to remove holds up the lane that carries what clients write. Of many
 * that are made together the last records grow old together, too. */
static void retain_share(struct node *n)
{
    struct node_retention *t = n->upkeep->retention;
    for (size_t i = 0; i < t->share && t->next != NULL; i++) {
        struct node_partition *p = t->next;
        t->next = node_partition_next(p);
        if (node_partition_in_service(p))
            retain(p);
    }
}

void node_retention_forget(const struct node_partition *p)
{
    struct node_retention *t = node_partition_node(p)->upkeep->retention;
    if (t->next == p)
        t->next = node_partition_next(p);
}

/* A pass over a log takes some segments; what lies behind them need not wait for the next round. */
static void retain_more(struct node *n)
{
    struct node_partition *p = NULL;
    size_t busy = 0;
    n->upkeep->retention->go_on_ms = 0;
    for (p = node_partition_first(n); p != NULL; p = node_partition_next(p)) {
        if (!node_partition_upkeep(p)->retention_has_more || !node_partition_in_service(p))
            continue;
        if (busy == BUSY_LOGS_PER_TICK) {
            n->upkeep->retention->go_on_ms = node_now(n);
            return;
        }
        retain(p);
        busy += node_partition_upkeep(p)->retention_has_more && !log_is_checking_age(log_of(p));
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
    const struct log_config *old = log_get_config(log_of(p));
    bool shorter = !old->cleanup_delete || is_lower(config->retention_ms, old->retention_ms) ||
                   is_lower(config->retention_bytes, old->retention_bytes);
    if (!shorter || !config->cleanup_delete ||
        !node_image_is(node_partition_node(p), NODE_IMAGE_CAUGHT_UP))
        return;
    node_partition_upkeep(p)->retention_has_more = true;
    node_trim_order(p);
    node_partition_node(p)->upkeep->retention->go_on_ms = node_now(node_partition_node(p));
}

/* A leader can stop being full before it has freed anything. Its records expire only once the
 * returning followers have copied them, and its next write would find the disk full again. */
static bool is_short_of_space(const struct node_dir *d, uint64_t now_ms)
{
    return now_ms < d->node->upkeep->retention->short_until_ms[d->disk];
}

/* Returns whether any directory is short of space. */
static bool note_full_dirs(struct node *n, uint64_t now_ms)
{
    bool any = false;
    for (const struct node_dir *d = n->dirs; d < n->dirs + n->dirs_count; d++) {
        if (d->full)
            n->upkeep->retention->short_until_ms[d->disk] = now_ms + FULL_LINGER_MS;
        any |= is_short_of_space(d, now_ms);
    }
    return any;
}

/* Rule 9.8: a full directory does not wait for the round or for file.delete.delay.ms. */
static void make_room(struct node *n, uint64_t now_ms)
{
    struct node_retention *t = n->upkeep->retention;
    if (now_ms < t->full_ms || KB_MUTANT("full-disk-waits-for-round"))
        return;
    t->full_ms = now_ms + FULL_PAUSE_MS;
    for (struct node_partition *p = node_partition_first(n); p != NULL;
         p = node_partition_next(p)) {
        if (!is_short_of_space(node_partition_dir(p), now_ms))
            continue;
        node_partition_upkeep(p)->retention_has_more = true;
        if (node_partition_is_open(p))
            log_purge_deleted(log_of(p));
    }
    retain_more(n);
    for (size_t i = 0; i < n->dirs_count; i++) {
        if (is_short_of_space(&n->dirs[i], now_ms) && !KB_MUTANT("full-disk-keeps-segment"))
            node_trim_next(&n->dirs[i]);
    }
}

/* Removes deleted files early from almost full directories, so that copies do not wait and the
 * trash is not erased for space that those files hold. */
static void purge_crowded_dirs(struct node *n, uint64_t now_ms)
{
    n->upkeep->retention->purge_ms = now_ms + PURGE_PAUSE_MS;
    for (struct node_dir *d = n->dirs; d < n->dirs + n->dirs_count; d++) {
        if (d->crowded && !d->full && !d->hung)
            node_retention_purge_deleted(d);
    }
}

static bool has_full_dir(const struct node *n)
{
    for (size_t i = 0; i < n->dirs_count; i++) {
        if (n->dirs[i].full)
            return true;
    }
    return false;
}

/* Before the registration logs have the defaults, and the image may be of any age. */
bool node_retention_may_run(struct node *n)
{
    return n->broker_epoch != 0 && (node_image_is(n, NODE_IMAGE_CURRENT) || has_full_dir(n));
}

void node_retention_begin_round(struct node *n)
{
    struct node_retention *t = n->upkeep->retention;
    t->round_ms = node_now(n) + n->config.retention_check_ms;
    t->next = node_partition_first(n);
    t->share = node_partitions_count(n) / (n->config.retention_check_ms / ROUND_TICKS_MS + 1) + 1;
}

static void retain_if_due(struct node_task *task)
{
    struct node_retention *t = (struct node_retention *)task;
    struct node *n = task->node;
    uint64_t now_ms = node_now(n);
    if (t->round_ms == 0)
        t->round_ms = now_ms + n->config.retention_check_ms;
    if (!node_retention_may_run(n))
        return;
    if (now_ms >= t->round_ms)
        node_retention_begin_round(n);
    if (note_full_dirs(n, now_ms))
        make_room(n, now_ms);
    if (now_ms >= t->purge_ms)
        purge_crowded_dirs(n, now_ms);
    if (!has_full_dir(n))
        node_trim_clear_notice(n);
    if (n->config.tier.enabled && now_ms >= t->tiered_ms)
        retain_tiered(n);
    if (t->next != NULL)
        retain_share(n);
    if (t->go_on_ms != 0 && now_ms >= t->go_on_ms)
        retain_more(n);
    for (struct node_dir *d = n->dirs; d < n->dirs + n->dirs_count; d++) {
        if (!is_short_of_space(d, now_ms) && !KB_MUTANT("almost-full-keeps-segment"))
            node_trim_early(d);
    }
}

void node_retention_start(struct node_upkeep *u)
{
    u->retention = kb_new(struct node_retention);
    node_task_start(&u->retention->task, &u->task, NULL);
    node_task_poll(&u->retention->task, retain_if_due);
}
