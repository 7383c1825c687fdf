/* Chooses the log whose first segment a full or almost full directory trims next (rule 9.8). */
#include "broker/node/partition/deletable.h"
#include "broker/node/partition/local_retention.h"
#include "broker/node/partition/log_start.h"
#include "proto/cluster/space.h"
#include "replication/log/dir/dir.h"
#include "replication/log/trim.h"
#include "broker/node/base/notices.h"
#include "broker/node/upkeep/private.h"
#include "broker/node/partition/remote.h"

enum {
    PAUSE_FACTOR = 4,      /* a trim that freed nothing may have read a whole segment */
    PAUSE_MS = 1000,       /* in addition, while its bound stays the same */
    EARLY_PAUSE_MS = 1000, /* between two passes over the logs of a directory that is not full */
};
#define NOTICE_KEY "retention:no_room"

static bool may_trim(const struct node_partition *p)
{
    return node_partition_in_service(p) && node_partition_role(p) != REP_TRUNCATING;
}

/* A trim applies the log's own retention. Where that does not hold, it stops at the start. */
static int64_t bound_of(const struct node_partition *p)
{
    int64_t end = node_partition_deletable_end(p, NODE_DELETE_EXPIRED);
    return end >= 0 && node_total_retention_applies(p) ? end : log_start_offset(log_of(p));
}

/* An unclean election may have lowered the high watermark since the trim began. */
static void on_expired(struct log *log, void *user, int64_t offset)
{
    struct node_partition *p = user;
    if (!may_trim(p) || offset > bound_of(p) || offset <= log_start_offset(log))
        return;
    node_assert_deletable(p, NODE_DELETE_EXPIRED, log_start_offset(log), offset);
    node_log_start_delete(p, offset);
}

static void report_no_room(const struct node_partition *p)
{
    if (!node_notice_clear(node_partition_node(p), NOTICE_KEY))
        kb_log_warn("retention", "event=trim_no_room tp=%s", node_partition_name(p));
    (void)node_notice_set(node_partition_node(p), NOTICE_KEY, NODE_NOTICE_WARNING,
                          "retention cannot free the oldest segment of %s, because there is no "
                          "space to copy the records that must stay. Enlarge the volume%s.",
                          node_partition_name(p),
                          node_partition_is_tiered(p)
                              ? ", or wait for their upload to the bucket"
                              : ", or delete those records too with a shorter retention");
}

static void on_done(struct log *log, void *user, int result)
{
    struct node_partition *p = user;
    uint64_t now_ms = node_now(node_partition_node(p));
    struct upkeep_trim *t = &node_partition_upkeep(p)->trim;
    KB_ASSERT(t->running);
    t->running = false;
    t->next_ms = result == LOG_TRIM_DONE ? 0 : now_ms + PAUSE_FACTOR * (now_ms - t->began_ms);
    if (result == LOG_TRIM_NO_ROOM)
        report_no_room(p);
}

/* Clients still use the disk, so these trims get at most half of the time. */
static void on_early_done(struct log *log, void *user, int result)
{
    struct node_partition *p = user;
    struct node *n = node_partition_node(p);
    struct upkeep_trim *t = &node_partition_upkeep(p)->trim;
    KB_ASSERT(t->running);
    t->running = false;
    n->upkeep->early_trim_ms[node_partition_dir(p)->disk] = 2 * node_now(n) - t->began_ms;
    if (result == LOG_TRIM_NO_ROOM)
        report_no_room(p);
}

/* The pause is skipped once more records may be deleted. Full brokers free their space one after
 * another, as each one's return advances the next one's high watermark, and pauses would add up. */
static bool is_paused(const struct node_partition *p, uint64_t now_ms)
{
    const struct upkeep_trim *t = &node_partition_upkeep(p)->trim;
    return t->next_ms != 0 && now_ms < t->next_ms + (bound_of(p) > t->bound ? 0 : PAUSE_MS);
}

struct candidate {
    struct log_trim trim; /* trim.user is the partition; NULL if there is no candidate */
    uint64_t bytes;
};

/* Keeps the one with the largest gain. False if p has nothing to free. */
static bool consider(struct node_partition *p, enum log_trim_reason reason, int64_t bound,
                     struct candidate *best)
{
    const struct log_trim trim = {.reason = reason,
                                  .wall_ms = node_partition_expiry_ms(p, NODE_DELETE_EXPIRED),
                                  .bound = bound,
                                  .on_expired = on_expired,
                                  .done = reason == LOG_TRIM_FULL ? on_done : on_early_done,
                                  .user = p};
    uint64_t bytes = log_trim_estimate(log_of(p), &trim);
    if (bytes > best->bytes)
        *best = (struct candidate){trim, bytes};
    return bytes > 0;
}

static void start(const struct log_trim *trim)
{
    struct node_partition *p = trim->user;
    struct upkeep_trim *t = &node_partition_upkeep(p)->trim;
    KB_ASSERT(!t->running);
    t->running = true;
    t->wanted = t->ordered = false;
    t->began_ms = node_now(node_partition_node(p));
    t->bound = trim->bound;
    log_trim(log_of(p), trim);
}

/* One at a time, because they share the free space. */
void node_trim_next(struct node_dir *d)
{
    struct node *n = d->node;
    struct candidate best = {0};
    uint64_t now_ms = node_now(n);
    for (struct node_partition *p = node_partition_first(n); p != NULL;
         p = node_partition_next(p)) {
        if (node_partition_dir(p) != d)
            continue;
        if (node_partition_upkeep(p)->trim.running)
            return;
        if (may_trim(p) && !is_paused(p, now_ms))
            (void)consider(p, LOG_TRIM_FULL, bound_of(p), &best);
    }
    if (best.bytes > 0)
        start(&best.trim);
}

/* ---- before the directory is full ---- */

static bool is_almost_full(const struct node_dir *d)
{
    const struct log_volume *v = d->state == NODE_DIR_ONLINE ? log_dir_volume(d->store) : NULL;
    return v != NULL && kc_volume_is_almost_full(v->free_bytes, v->total_bytes);
}

void node_trim_after_retention(struct node_partition *p)
{
    struct upkeep_trim *t = &node_partition_upkeep(p)->trim;
    t->expires = true;
    if (is_almost_full(node_partition_dir(p))) {
        t->wanted = true;
        node_partition_node(p)->upkeep->trim_wanted[node_partition_dir(p)->disk] = true;
    }
}

/* Asks for a trim after a shorter retention or a deletion. The volume is measured only once a
 * second, so the change can come first even if the operator's plan saw an almost full disk. */
static void note_changes(struct node_partition *p)
{
    struct upkeep_trim *t = &node_partition_upkeep(p)->trim;
    int64_t start = log_start_offset(log_of(p));
    t->wanted |= t->ordered && t->expires;
    if (start == t->start || start <= log_segment_info(log_of(p), 0).base_offset)
        return;
    (void)node_notice_clear(node_partition_node(p), NOTICE_KEY); /* the trim sets it again */
    t->start = start;
    t->wanted = t->ordered = true;
}

/* Returns whether p still wants a trim. Whole segments go first, because that needs no reading. */
static bool consider_early(struct node_partition *p, struct candidate *best)
{
    const struct upkeep_replica *u = node_partition_upkeep(p);
    if (u->retention_has_more || log_trim_should_wait(log_of(p)) ||
        node_partition_deletable_end(p, NODE_DELETE_LOCAL) < 0)
        return true;
    int64_t bound = bound_of(p);
    if (!u->trim.expires && bound > log_start_offset(log_of(p)))
        bound = log_start_offset(log_of(p));
    return consider(p, u->trim.ordered ? LOG_TRIM_ORDERED : LOG_TRIM_ROUTINE, bound, best);
}

/* A log that wants a trim gets it even if another one has ended the warning. So an operator's
 * change frees what its plan said. */
void node_trim_early(struct node_dir *d)
{
    struct node *n = d->node;
    struct candidate best = {0};
    if (node_now(n) < n->upkeep->early_trim_ms[d->disk])
        return;
    n->upkeep->early_trim_ms[d->disk] = node_now(n) + EARLY_PAUSE_MS;
    bool almost_full = is_almost_full(d);
    /* With many idle partitions, this pass would take a quarter of the broker's CPU time. */
    if (!almost_full && !n->upkeep->trim_wanted[d->disk])
        return;
    bool running = false, wanted = false;
    for (struct node_partition *p = node_partition_first(n); p != NULL;
         p = node_partition_next(p)) {
        struct upkeep_trim *t = &node_partition_upkeep(p)->trim;
        if (node_partition_dir(p) != d)
            continue;
        if (!t->running && may_trim(p)) {
            if (almost_full)
                note_changes(p);
            if (t->wanted && !consider_early(p, &best))
                t->wanted = t->ordered = false;
        }
        running |= t->running;
        wanted |= t->wanted;
    }
    n->upkeep->trim_wanted[d->disk] = wanted;
    if (!running && best.bytes > 0)
        start(&best.trim);
}

void node_trim_order(struct node_partition *p)
{
    node_partition_upkeep(p)->trim.next_ms = 0;
    node_partition_upkeep(p)->trim.ordered = true;
    (void)node_notice_clear(node_partition_node(p), NOTICE_KEY);
}

void node_trim_clear_notice(struct node *n)
{
    for (size_t i = 0; i < n->dirs_count; i++) {
        if (is_almost_full(&n->dirs[i]))
            return;
    }
    (void)node_notice_clear(n, NOTICE_KEY);
}
