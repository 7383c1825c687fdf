/* Chooses the log whose first segment a full directory trims next (rule 9.8). */
#include "broker/node/partition/deletable.h"
#include "broker/node/partition/local_retention.h"
#include "broker/node/partition/log_start.h"
#include "replication/log/trim.h"
#include "broker/node/base/notices.h"
#include "broker/node/upkeep/private.h"
#include "broker/node/partition/remote.h"

enum {
    PAUSE_FACTOR = 4, /* a trim that freed nothing may have read a whole segment */
    PAUSE_MS = 1000,  /* in addition, while its bound stays the same */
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

/* Full brokers may free their space in turn, when each one's return advances the high watermark of
 * the next. A pause at each of them would add up. */
static bool is_paused(const struct node_partition *p, uint64_t now_ms)
{
    const struct upkeep_trim *t = &node_partition_upkeep(p)->trim;
    return t->next_ms != 0 && now_ms < t->next_ms + (bound_of(p) > t->bound ? 0 : PAUSE_MS);
}

/* One at a time, because they share the free space; the largest gain first. */
void node_trim_next(struct node_dir *d)
{
    struct node *n = d->node;
    struct node_partition *best = NULL;
    uint64_t best_bytes = 0;
    uint64_t now_ms = node_now(n);
    if (!meta_kvorum_at_least(n->image, META_KVORUM_V6))
        return;
    for (struct node_partition *p = node_partition_first(n); p != NULL;
         p = node_partition_next(p)) {
        if (node_partition_dir(p) != d)
            continue;
        if (node_partition_upkeep(p)->trim.running)
            return;
        if (!may_trim(p) || is_paused(p, now_ms))
            continue;
        uint64_t bytes = log_trim_estimate(log_of(p), node_retention_wall_ms(p), bound_of(p));
        if (bytes > best_bytes) {
            best = p;
            best_bytes = bytes;
        }
    }
    if (best == NULL)
        return;
    struct upkeep_trim *t = &node_partition_upkeep(best)->trim;
    *t = (struct upkeep_trim){.running = true, .began_ms = now_ms, .bound = bound_of(best)};
    log_trim(log_of(best), &(struct log_trim){.wall_ms = node_retention_wall_ms(best),
                                              .bound = t->bound,
                                              .on_expired = on_expired,
                                              .done = on_done,
                                              .user = best});
}

void node_trim_clear_notice(struct node *n)
{
    (void)node_notice_clear(n, NOTICE_KEY);
}
