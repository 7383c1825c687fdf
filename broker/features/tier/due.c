/* What is due for upload, and what total retention deletes. Nothing here changes anything. */
#include "broker/features/tier/task_private.h"

#include "broker/node/partition/copies.h"
#include "broker/node/partition/deletable.h"
#include "broker/features/import/append.h"
#include "broker/node/partition/partition.h"
#include "broker/features/tier/copy.h"
#include "coordinator/metadata/mirror/mirror.h"
#include "proto/base/mutant.h"
#include "replication/log/clean.h"

static bool has_age(int64_t wall_ms, int64_t newest_ms, int64_t age_ms)
{
    return age_ms >= 0 && wall_ms >= newest_ms && wall_ms - newest_ms >= age_ms;
}

static bool is_copying(const struct node_partition *p)
{
    return meta_topic_is_copying(
        meta_image_topic_by_id(node_partition_node(p)->image, node_partition_topic_id(p)));
}

/* An estimate, unless the offset is outside the segment. */
static uint64_t bytes_from(const struct log_segment_info *s, int64_t offset)
{
    if (offset <= s->base_offset)
        return s->size_bytes;
    if (offset >= s->next_offset)
        return 0;
    return (uint64_t)((double)s->size_bytes * (double)(s->next_offset - offset) /
                      (double)(s->next_offset - s->base_offset));
}

/* Only an append rolls a segment for its age, so a quiet partition's active one counts as closed.
 */
static bool is_due(const struct node_partition *p, const struct log_segment_info *s,
                   uint64_t newer_bytes, int64_t wall_ms)
{
    const struct meta_log_config *c = node_partition_settings(p);
    int64_t since_ms = s->newest_ms < s->written_ms ? s->newest_ms : s->written_ms;
    if (s->active &&
        log_tiered_age_ms(wall_ms - s->newest_ms, wall_ms - s->written_ms) < c->segment_ms)
        return false;
    return c->copy_lag_ms == 0 || has_age(wall_ms, since_ms, c->copy_lag_ms) ||
           (c->copy_lag_bytes >= 0 && newer_bytes >= (uint64_t)c->copy_lag_bytes);
}

/* How long the segment has been due for upload. The result is an upper bound, since the log does
 * not record when a segment was closed. */
static uint64_t due_age_ms(const struct node_partition *p, const struct log_segment_info *s,
                           int64_t wall_ms)
{
    const struct meta_log_config *c = node_partition_settings(p);
    int64_t age_ms = wall_ms - s->written_ms;
    int64_t records_age_ms = s->newest_ms < s->written_ms ? wall_ms - s->newest_ms : age_ms;
    if (s->active && age_ms >= c->segment_ms)
        age_ms -= c->segment_ms;
    if (c->copy_lag_ms > 0 && c->copy_lag_bytes < 0 && records_age_ms >= c->copy_lag_ms &&
        records_age_ms - c->copy_lag_ms < age_ms)
        age_ms = records_age_ms - c->copy_lag_ms;
    return age_ms > 0 ? (uint64_t)age_ms : 0;
}

/* While the bucket holds nothing, the log's own retention closes and deletes a segment each second
 * if records have expired when they arrive. Those segments are not worth an object each. */
static bool is_being_deleted(const struct node_partition *p, const struct meta_tier *record)
{
    const struct log_retention own = log_own_retention(node_partition_log(p), 0);
    int64_t wall_ms = node_partition_expiry_ms(p, NODE_DELETE_EXPIRED);
    return record->manifest == NULL && node_partition_segment_count(p) == 2 &&
           has_age(wall_ms - 1, node_partition_segment(p, 0).newest_ms, own.ms);
}

int64_t tier_start_offset(const struct node_partition *p, const struct meta_tier *record)
{
    int64_t start = node_partition_log_start(p);
    return start > record->start_offset ? start : record->start_offset;
}

/* Rule 15.23. Local retention closes a crowded log's segments, and so sets the pace of these
 * uploads. A full log does not grow and may be unable to roll, so all of it is due. */
static void add_for_space(const struct node_partition *p, int64_t stable, struct tier_due *due)
{
    const struct log_segment_info active =
        node_partition_segment(p, node_partition_segment_count(p) - 1);
    bool full = node_partition_dir(p)->full;
    int64_t to = full || stable < active.base_offset ? stable : active.base_offset;
    if (to <= due->to || (!full && node_crowded_replicas(p) == 0))
        return;
    due->to = to;
    due->bytes = due->pending_bytes - (full ? 0 : active.size_bytes);
}

struct tier_due tier_due_upload(const struct node_partition *p, const struct meta_tier *record)
{
    int64_t start = node_partition_log_start(p);
    int64_t from = record->manifest != NULL && record->end_offset > start ? record->end_offset
                                                                          : start;
    int64_t stable = KB_MUTANT("tier-upload-past-lso") ? node_partition_high_watermark(p)
                                                       : node_partition_last_stable(p);
    int64_t wall_ms = node_due_or_own_ms(node_partition_node(p), 0);
    size_t first = node_partition_segment_at(p, from);
    struct tier_due due = {.from = from, .to = from};
    for (size_t i = first; i < node_partition_segment_count(p); i++) {
        struct log_segment_info s = node_partition_segment(p, i);
        due.pending_bytes += bytes_from(&s, from);
    }
    /* With a filler in the bucket, a new copy could no longer move to its source's start. */
    if (is_copying(p) && !node_mirror_holds_records(p))
        return due;
    bool uploads = !node_partition_settings(p)->copy_disabled && !is_being_deleted(p, record);
    for (size_t i = first; i < node_partition_segment_count(p) && uploads; i++) {
        struct log_segment_info s = node_partition_segment(p, i);
        uint64_t bytes = due.bytes + bytes_from(&s, from);
        if (s.next_offset > stable || !is_due(p, &s, due.pending_bytes - bytes, wall_ms))
            break;
        due.to = s.next_offset > from ? s.next_offset : from;
        due.bytes = bytes;
    }
    if (!node_partition_settings(p)->copy_disabled)
        add_for_space(p, stable, &due);
    if (due.to > from) {
        const struct log_segment_info oldest = node_partition_segment(p, first);
        due.age_ms = due_age_ms(p, &oldest, wall_ms);
    }
    return due;
}

struct tier_oldest tier_oldest_of(const struct tier_entry *e)
{
    return (struct tier_oldest){.end_offset = e->end_offset,
                                .newest_ms = e->max_timestamp >= 0 ? e->max_timestamp
                                                                   : e->created_ms,
                                .data_bytes = e->data_bytes};
}

/* A lower bound, so that no byte counts in both tiers. What is not written yet may never be. */
static uint64_t local_only_bytes(const struct log *log, int64_t remote_end)
{
    uint64_t bytes = 0;
    for (size_t i = log_segment_count(log); i > 0; i--) {
        struct log_segment_info s = log_segment_info(log, i - 1);
        if (s.base_offset < remote_end && !KB_MUTANT("tier-retention-counts-twice"))
            break;
        if (s.next_offset <= log_written_offset(log))
            bytes += s.size_bytes;
    }
    return bytes;
}

bool tier_is_expired(const struct node_partition *p, const struct meta_tier *record,
                     uint64_t remote_bytes, struct tier_oldest oldest)
{
    const struct meta_log_config *c = node_partition_settings(p);
    if (!c->cleanup_delete ||
        oldest.end_offset > node_partition_deletable_end(p, NODE_DELETE_TIERED))
        return false;
    if (c->retention_ms >= 0 && has_age(node_partition_expiry_ms(p, NODE_DELETE_TIERED) - 1,
                                        oldest.newest_ms, c->retention_ms))
        return true;
    return c->retention_bytes >= 0 &&
           remote_bytes + local_only_bytes(node_partition_log(p), record->end_offset) >=
               (uint64_t)c->retention_bytes + oldest.data_bytes;
}
