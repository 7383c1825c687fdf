/* How far a copy is behind its source, in offsets and in time. */
#include "broker/features/mirror/fetch_private.h"

enum {
    FRESH_MS = 2000,   /* an idle partition is confirmed more often than this */
    STALLED_MS = 5000, /* a lag that is worth recording */
    RECORD_INTERVAL_MS = 30000,
    COMPLETE_INTERVAL_MS = 6 * 3600 * 1000,
    COMPLETE_INTERVAL_MIN_MS = 2000,
};

static int64_t later(int64_t a_ms, int64_t b_ms)
{
    return a_ms > b_ms ? a_ms : b_ms;
}

/* How old the source's last response may be and still count as current. On a slow link, a response
 * is as old as its fetch took, and the next one takes as long again. */
static int64_t fresh_ms(const struct mirror_copy *c)
{
    return FRESH_MS + (c->member != NULL ? 2 * (int64_t)c->member->link->took_ms : 0);
}

/* Offsets below the source's start need no copying. */
static int64_t committed_end(const struct mirror_copy *c)
{
    return later(c->state == COPY_SEALING ? c->final_end
                                          : node_partition_high_watermark(c->partition),
                 c->source.start);
}

void mirror_lag_update(struct mirror_copy *c)
{
    if (c->source.end < 0 || !c->proof.done || !node_partition_is_open(c->partition) ||
        c->node->freeing)
        return;
    if (c->member != NULL && c->member->confirmed)
        c->source.heard_ms = later(c->source.heard_ms, c->member->link->heard_ms);
    /* A copy that has not begun misses nothing. */
    if (committed_end(c) >= c->source.end || node_partition_log_end(c->partition) == 0)
        c->complete_ms = later(c->complete_ms, c->source.heard_ms);
    c->caught_up |= committed_end(c) >= c->source.end;
    if (committed_end(c) < c->goal_end)
        return;
    /* A busy source is always a little ahead, so reaching a recent end offset counts as caught
     * up. */
    c->caught_up |= c->goal_ms > 0 && c->source.heard_ms - c->goal_ms < fresh_ms(c);
    c->complete_ms = later(c->complete_ms, c->goal_ms);
    c->goal_end = c->source.end;
    c->goal_ms = c->source.heard_ms;
}

/* A new leader knows only an old complete_ms. Producers set timestamps, so nothing but the display
 * relies on them. */
static int64_t lag_since_ms(const struct mirror_copy *c, int64_t now_ms)
{
    const struct meta_partition *m = mirror_copy_metadata(c);
    const struct meta_mirrored_partition *recorded = m != NULL ? meta_mirrored_partition(m) : NULL;
    size_t active = node_partition_segment_count(c->partition) - 1;
    if (recorded == NULL || c->complete_ms > recorded->complete_as_of_ms)
        return c->complete_ms;
    int64_t newest_ms = node_partition_segment(c->partition, active).max_timestamp;
    return newest_ms <= now_ms ? later(c->complete_ms, newest_ms) : c->complete_ms;
}

struct mirror_progress mirror_lag_progress(struct mirror_copy *c)
{
    int64_t now_ms = node_wall_ms(c->node);
    bool known = c->source.end >= 0;
    mirror_lag_update(c);
    struct mirror_progress p = {
        .unproved = !c->proof.done,
        .source_start = c->source.start,
        .source_last_stable = c->source.last_stable,
        .source_end = c->source.end,
        .source_age_ms = known ? later(now_ms - c->source.heard_ms, 0) : -1,
        .lag_records = known ? later(c->source.end - committed_end(c), 0) : -1,
        .error = c->error,
    };
    bool caught_up = !p.unproved && p.lag_records == 0 && p.source_age_ms < fresh_ms(c);
    p.lag_ms = caught_up ? 0 : later(now_ms - lag_since_ms(c, now_ms), 0);
    if (c->state == COPY_STOPPED || c->state == COPY_SEALING)
        p.activity = MIRROR_STOPPED;
    else if (c->error != NULL)
        p.activity = MIRROR_RETRYING;
    else
        p.activity = caught_up ? MIRROR_CAUGHT_UP : MIRROR_COPYING;
    return p;
}

/* The next leader checks gaps against the recorded time, which must be well within the limit. */
static bool complete_time_is_due(const struct mirror_copy *c, const struct meta_partition *m)
{
    int64_t recorded_ms = meta_mirrored_partition(m)->complete_as_of_ms;
    int64_t raised_ms = m->topic->mirrored->former_until_ms;
    int64_t gain_ms = c->complete_ms - recorded_ms;
    const struct meta_log_config *config = node_partition_settings(c->partition);
    return gain_ms >= COMPLETE_INTERVAL_MS ||
           (recorded_ms < raised_ms && raised_ms <= c->complete_ms) ||
           (config->cleanup_compact &&
            config->delete_retention_ms / 4 >= COMPLETE_INTERVAL_MIN_MS &&
            gain_ms >= config->delete_retention_ms / 4);
}

bool mirror_lag_is_news(struct mirror_copy *c)
{
    const struct meta_partition *m = mirror_copy_metadata(c);
    const struct meta_mirrored_partition *recorded = m != NULL ? meta_mirrored_partition(m) : NULL;
    if (recorded == NULL || c->source.end < 0)
        return false;
    struct mirror_progress p = mirror_lag_progress(c);
    if (recorded->source_ms < 0 || complete_time_is_due(c, m) ||
        (c->caught_up && !recorded->caught_up))
        return true;
    if (p.source_end == recorded->source_end && p.lag_records == recorded->lag_records)
        return false;
    if (p.source_age_ms >= STALLED_MS && c->source.heard_ms > recorded->source_ms)
        return true;
    return (p.lag_ms >= STALLED_MS || recorded->lag_records > 0) &&
           node_now(c->node) - c->report.progress_ms >= RECORD_INTERVAL_MS;
}
