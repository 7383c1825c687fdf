/* Removes the records of a tiered partition from the disk once they are in the bucket. */
#include "broker/node/partition/local_retention.h"

#include "broker/node/partition/copies.h"
#include "broker/node/partition/deletable.h"
#include "broker/node/partition/log_start.h"
#include "broker/node/partition/private.h"
#include "broker/node/partition/remote.h"
#include "coordinator/metadata/remote.h"
#include "proto/base/mutant.h"
#include "replication/log/clean.h"
#include "replication/log/ranges.h"

enum {
    CROWDED_ROLL_MS = 10000, /* between two objects that a crowded disk causes */
    /* Two passes of local retention, in which a crowded follower closes its segment first. The
     * leader's object then covers all of that segment, so the follower can remove it. */
    FOLLOWER_ROLL_MS = 400,
};

/* A local start above the remote end leaves a gap. So only the leader, whose image has every tier
 * record, may pass that end, and only after the bucket's records are gone. */
bool node_total_retention_applies(const struct node_partition *p)
{
    return !node_partition_is_tiered(p) ||
           (rep_is_leader(p->rep) && node_log_start_limit(p) == INT64_MAX);
}

/* Below this offset, the bucket holds the same records as this log. -1: not known. */
static int64_t uploaded_end(const struct node_partition *p)
{
    int64_t remote_end = node_partition_remote_end(p);
    int64_t stable = node_partition_last_stable(p);
    if (remote_end < 0 || rep_state(p->rep) == REP_TRUNCATING ||
        meta_tier_is_stale(meta_image_partition(p->node->image, &p->topic_id, p->index)) ||
        (rep_may_hold_lost_records(p->rep) && !KB_MUTANT("tier-retention-of-diverged-log")))
        return -1;
    if (KB_MUTANT("tier-retention-past-remote-end"))
        return stable;
    return remote_end < stable ? remote_end : stable;
}

/* Only closed segments are uploaded and removed. A roll waits until the earlier ones are uploaded,
 * so that a small limit does not make a segment of each batch. */
static bool may_roll(const struct node_partition *p, const struct log_segment_info *active)
{
    bool is_next = active->base_offset <= node_partition_remote_end(p) ||
                   active->base_offset <= log_start_offset(p->log);
    bool serves = rep_is_leader(p->rep) || rep_state(p->rep) == REP_FOLLOWER;
    return is_next && serves && active->size_bytes > 0 && !log_is_rolling(p->log);
}

static void roll_if_due(struct node_partition *p, int64_t wall_ms, struct log_retention limits)
{
    struct log_segment_info active = log_segment_info(p->log, log_segment_count(p->log) - 1);
    bool too_old = limits.ms >= 0 && log_tiered_age_ms(wall_ms - active.newest_ms,
                                                       wall_ms - active.written_ms) > limits.ms;
    bool too_large = limits.bytes >= 0 && active.size_bytes > (uint64_t)limits.bytes;
    bool deleted = log_start_offset(p->log) == log_end_offset(p->log);
    if ((too_old || too_large || deleted) && may_roll(p, &active))
        log_roll(p->log, NULL, NULL);
}

/* A replica that has just become crowded need not wait for the pause that another has caused. */
static void note_crowding(struct node_partition *p, uint64_t crowded)
{
    if ((crowded & ~p->crowding.replicas) != 0)
        p->crowding.roll_ms = node_now(p->node) + (rep_is_leader(p->rep) ? FOLLOWER_ROLL_MS : 0);
    p->crowding.replicas = crowded;
}

/* Other data may keep a disk crowded, and each append must not become an object. */
void node_roll_if_crowded(struct node_partition *p)
{
    if (p->crowding.replicas == 0 || node_now(p->node) < p->crowding.roll_ms)
        return;
    struct log_segment_info active = log_segment_info(p->log, log_segment_count(p->log) - 1);
    if (!may_roll(p, &active))
        return;
    p->crowding.roll_ms = node_now(p->node) + CROWDED_ROLL_MS;
    log_roll(p->log, NULL, NULL);
}

bool node_local_retention_covers_range(struct node_partition *p, int64_t offset)
{
    struct log_range range;
    return node_partition_is_tiered(p) && !node_partition_config(p)->copy_disabled &&
           log_range_at(p->log, offset, &range) && range.to <= uploaded_end(p);
}

/* Uploaded records below the result go whatever the limits are. */
static int64_t forced_start(const struct node_partition *p, int64_t uploaded)
{
    struct log_range range;
    /* A trim then frees a part of a segment, too (9.8). */
    if (p->dir->full && uploaded <= rep_durable_end(p->rep))
        return uploaded;
    /* No replica can repair it, but the bucket has those records. */
    if (log_range_next(p->log, 0, &range) && range.to <= uploaded &&
        node_partition_read_error(p, range.from) == KW_CORRUPT_MESSAGE)
        return range.to;
    return -1;
}

/* A full broker gives up its leaderships, and only leaders upload. So the uploaded records go as
 * soon as any replica's disk is crowded, and the followers adopt the leader's local start. */
static int64_t crowded_start(const struct node_partition *p, int64_t uploaded, uint64_t crowded)
{
    return crowded != 0 && rep_is_leader(p->rep) && uploaded <= rep_durable_end(p->rep) ? uploaded
                                                                                        : -1;
}

static int64_t removable_end(struct node_partition *p, int64_t wanted, bool urgent)
{
    if (wanted <= log_start_offset(p->log))
        return wanted;
    int64_t end = p->node->replicas->remote->removable_end(p, wanted, urgent);
    KB_ASSERT(end <= wanted);
    return end;
}

static void raise_start(struct node_partition *p, int64_t offset)
{
    if (offset > log_start_offset(p->log))
        log_set_start_offset(p->log, offset);
}

int node_local_retention(struct node_partition *p)
{
    const struct meta_log_config *config = node_partition_config(p);
    int64_t wall_ms = node_due_or_own_ms(p->node, config->local_retention_ms);
    struct log_retention limits = {.ms = config->local_retention_ms,
                                   .bytes = config->local_retention_bytes,
                                   .bound = config->copy_disabled ? -1 : uploaded_end(p),
                                   .uploaded = true};
    uint64_t crowded = config->copy_disabled || KB_MUTANT("tier-ignores-crowded-disk")
                           ? 0
                           : node_crowded_replicas(p);
    int64_t start = log_start_offset(p->log);
    if (rep_is_leader(p->rep))
        raise_start(p, node_partition_log_start(p));
    int64_t deleted = log_start_offset(p->log);
    raise_start(p, removable_end(p, forced_start(p, limits.bound), true));
    raise_start(p, removable_end(p, crowded_start(p, limits.bound, crowded), false));
    roll_if_due(p, wall_ms, limits);
    note_crowding(p, crowded);
    int64_t wanted = log_retention_end(p->log, wall_ms, limits);
    int64_t removable = removable_end(p, wanted, false);
    if (removable < wanted)
        limits.bound = removable;
    if (limits.bound < log_start_offset(p->log))
        limits = (struct log_retention){.ms = -1, .bytes = -1, .bound = log_start_offset(p->log)};
    int removed = log_clean_by_limits(p->log, wall_ms, limits);
    node_assert_deletable(p, NODE_DELETE_LOCAL, deleted, log_start_offset(p->log));
    if (log_start_offset(p->log) != start)
        node_partition_start_moved(p);
    return removed;
}
