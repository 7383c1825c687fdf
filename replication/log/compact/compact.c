#include "replication/log/compact/compact.h"

#include <stdlib.h>

#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "replication/log/compact/compact_internal.h"

/* ---- is it worth it? ---- */

/* A dirty segment whose newest record is younger than min.compaction.lag.ms ends what may be
 * cleaned. Segments without timestamps hold nothing back. */
static size_t segments_past_lag(const struct log_compact_segment *segments, size_t count,
                                size_t first_dirty, const struct log_compact_config *config,
                                int64_t now_ms)
{
    if (config->min_compaction_lag_ms == 0)
        return count;
    for (size_t i = first_dirty; i < count; i++) {
        int64_t newest = segments[i].max_timestamp;
        if (newest >= 0 &&
            (newest > now_ms || (uint64_t)(now_ms - newest) < config->min_compaction_lag_ms))
            return i;
    }
    return count;
}

void log_compact_plan(const struct log_compact_segment *segments, size_t count, int64_t end_offset,
                      int64_t first_dirty, const struct log_compact_config *config,
                      int64_t now_wall_ms, struct log_compact_plan *ret)
{
    struct log_compact_plan plan = {.first_dirty = first_dirty, .end_offset = end_offset};
    bool overdue = false;
    if (count == 0) {
        plan.first_dirty = plan.end_offset = end_offset;
        *ret = plan;
        return;
    }
    /* A checkpoint outside the log comes from before a truncation or a new start: begin anew. */
    if (first_dirty < segments[0].base_offset || first_dirty > end_offset)
        plan.first_dirty = segments[0].base_offset;
    size_t dirty = 0;
    while (dirty < count &&
           (dirty + 1 < count ? segments[dirty + 1].base_offset : end_offset) <= plan.first_dirty)
        dirty++;
    plan.segment_count = segments_past_lag(segments, count, dirty, config, now_wall_ms);
    if (plan.segment_count < count)
        plan.end_offset = segments[plan.segment_count].base_offset;
    for (size_t i = 0; i < plan.segment_count; i++) {
        const struct log_compact_segment *s = &segments[i];
        bool clean = i < dirty;
        *(clean ? &plan.clean_bytes : &plan.dirty_bytes) += s->size_bytes;
        int64_t oldest = s->first_timestamp >= 0 ? s->first_timestamp : s->max_timestamp;
        overdue = overdue || (!clean && oldest >= 0 && oldest <= now_wall_ms &&
                              (uint64_t)(now_wall_ms - oldest) > config->max_compaction_lag_ms);
    }
    if (plan.dirty_bytes != 0)
        plan.ratio = (double)plan.dirty_bytes / (double)(plan.clean_bytes + plan.dirty_bytes);
    plan.due = plan.dirty_bytes != 0 && (overdue || plan.ratio >= config->min_cleanable_ratio);
    *ret = plan;
}

/* ---- transactions ---- */

struct compact_open *compact_open_find(struct compact_open_list *list, int64_t producer_id)
{
    for (size_t i = 0; i < list->count; i++)
        if (list->all[i].producer_id == producer_id)
            return &list->all[i];
    return NULL;
}

void compact_open_add(struct compact_open_list *list, int64_t producer_id, int64_t first_offset)
{
    kb_array_reserve(list->all, list->count, list->capacity);
    list->all[list->count++] = (struct compact_open){producer_id, first_offset};
}

void compact_open_remove(struct compact_open_list *list, struct compact_open *open)
{
    *open = list->all[--list->count];
}

/* By producer, then by marker. Transactions of one producer do not overlap. */
static int compare_aborted(const void *a, const void *b)
{
    const struct compact_aborted *x = a;
    const struct compact_aborted *y = b;
    if (x->producer_id != y->producer_id)
        return x->producer_id < y->producer_id ? -1 : 1;
    return (x->last_offset > y->last_offset) - (x->last_offset < y->last_offset);
}

bool compact_is_aborted(const struct compact *c, const struct kw_batch *b)
{
    if (!kw_batch_is(b, KW_BATCH_TRANSACTIONAL))
        return false;
    const struct compact_aborted wanted = {.producer_id = b->producer_id,
                                           .last_offset = b->base_offset};
    size_t low = 0; /* its producer's first one whose marker lies behind the batch */
    size_t high = c->aborted_count;
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (compare_aborted(&c->aborted[middle], &wanted) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low < c->aborted_count && c->aborted[low].producer_id == b->producer_id &&
           c->aborted[low].first_offset <= b->base_offset;
}

int64_t compact_segment_end(const struct log_compact_input *in, size_t i)
{
    return i + 1 < in->segment_count ? in->segments[i + 1].base_offset : in->end_offset;
}

int compact_scan(struct compact *c, const struct log_compact_segment *segment, bool check_crc,
                 log_scan_fn *fn, void *arg)
{
    struct kb_fd *fd = NULL;
    struct log_scan scan = {
        .segment_base = segment->base_offset,
        .limit = segment->size_bytes,
        .next_offset = segment->base_offset,
        .stop_offset = INT64_MAX,
        .epoch = -1,
        .check_crc = check_crc,
        .fn = fn,
        .arg = arg,
    };
    log_scan_trust(&scan);
    if (c->in->epochs != NULL) {
        size_t i = (size_t)(segment - c->in->segments);
        scan.gaps_below = c->in->gaps_below;
        scan.end_offset = compact_segment_end(c->in, i);
        scan.known = c->in->epochs;
        scan.known_below = INT64_MAX;
    }
    char *path = log_segment_path(c->in->dir, segment->base_offset, ".log");
    int r = kb_fs_open(c->fs, path, KB_FS_READ, &fd);
    (void)kb_free(path);
    if (r < 0)
        return r;
    r = log_scan_run(c->fs, fd, &scan);
    (void)kb_fs_close(c->fs, fd);
    if (r == 0 && log_scan_is_damaged(&scan, segment->size_bytes)) {
        c->result->damaged_from = scan.next_offset;
        r = -KB_ECORRUPT;
    }
    return r < 0 ? r : scan.stopped;
}

int compact_scan_from(struct compact *c, int64_t offset, bool check_crc, log_scan_fn *fn, void *arg)
{
    int r = 0;
    for (size_t i = 0; i < c->in->segment_count && r == 0; i++)
        if (compact_segment_end(c->in, i) > offset)
            r = compact_scan(c, &c->in->segments[i], check_crc, fn, arg);
    return r < 0 ? r : 0;
}

struct txn_scan {
    struct compact *compact;
    struct compact_open_list open;
};

static int note_txn(void *arg, const struct log_head *h, const uint8_t *data, uint64_t position)
{
    struct txn_scan *t = arg;
    struct compact *c = t->compact;
    struct log_producer_batch b;
    (void)position;
    if ((h->attributes & (KW_BATCH_TRANSACTIONAL | KW_BATCH_CONTROL)) == 0)
        return 0;
    /* A marker beyond what is cleaned is not read again, and one bit turns a commit into an abort.
     */
    if (!log_head_crc_holds(h, data)) {
        c->result->damaged_from = h->base_offset;
        return -KB_ECORRUPT;
    }
    int r = log_producer_batch_parse(data, h->size, &b);
    if (r < 0)
        return r;
    struct compact_open *open = compact_open_find(&t->open, b.producer_id);
    if (!b.control && b.transactional && open == NULL)
        compact_open_add(&t->open, b.producer_id, b.base_offset);
    if (b.marker == LOG_MARKER_NONE || open == NULL)
        return 0;
    if (b.marker == LOG_MARKER_ABORT) {
        kb_array_reserve(c->aborted, c->aborted_count, c->aborted_capacity);
        c->aborted[c->aborted_count++] = (struct compact_aborted){
            .producer_id = b.producer_id,
            .first_offset = open->first_offset,
            .last_offset = h->last_offset,
        };
    }
    compact_open_remove(&t->open, open);
    return 0;
}

int compact_find_txns(struct compact *c, int64_t from)
{
    struct txn_scan t = {.compact = c};
    if (c->txns_found)
        return 0;
    c->txns_found = true;
    int r = compact_scan_from(c, from, false, note_txn, &t);
    for (size_t i = 0; i < t.open.count; i++)
        if (t.open.all[i].first_offset < c->map_end)
            c->map_end = t.open.all[i].first_offset;
    (void)kb_free(t.open.all);
    if (c->aborted_count != 0)
        qsort(c->aborted, c->aborted_count, sizeof(*c->aborted), compare_aborted);
    return r;
}

/* ---- results ---- */

int compact_wrote(struct compact *c, int result)
{
    if (result == -KB_EIO)
        c->result->disk_failed = true;
    return result;
}

void log_compact_result_release(struct log_compact_result *r)
{
    (void)kb_free(r->groups);
    (void)kb_free(r->purged_aborts);
    *r = (struct log_compact_result){0};
}
