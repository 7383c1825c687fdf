/* Offsets by time. Always a job: an exact answer needs the records of a batch. */
#include <stdlib.h>

#include "proto/kafka/batch.h"
#include "replication/log/format/index_file.h"
#include "replication/log/ranges_impl.h"

enum { TIME_TRIES_MAX = 5 };

struct time_segment {
    char *path;
    char *dir;
    int64_t base_offset;
    int64_t max_timestamp;
    bool active;
    struct log_index_time entry; /* active: from whose batch on to look for the timestamp */
    uint64_t position;           /* active: where to look for that batch */
    uint64_t from_position;      /* active: where to look for from_offset */
};

struct log_time_op {
    struct log_job j;
    struct log_time_query *q; /* NULL: cancelled */
    struct time_segment *segments;
    size_t segment_count;
    int64_t timestamp; /* LOG_TIME_MAX as in the query */
    int64_t bound;
    int64_t start_offset;
    int64_t from_offset;
    bool append_times;
    struct log_ranges ranges;
    uint32_t generation, layout;
    unsigned tries;
    struct log_time_offset found;
    int64_t corrupt_offset; /* where the search met a corrupt batch, or -1 */
};

static void time_release(struct log_work *work)
{
    struct log_time_op *op = (struct log_time_op *)work;
    if (op->q != NULL)
        op->q->op_ = NULL;
    for (size_t i = 0; i < op->segment_count; i++) {
        free(op->segments[i].path);
        free(op->segments[i].dir);
    }
    free(op->segments);
    log_ranges_release(&op->ranges);
    free(op);
}

/* ---- in the job ---- */

struct time_search {
    const struct log_time_op *op;
    int64_t at_least; /* timestamps below do not count */
    bool maximum;     /* go on for a larger one */
    struct log_time_offset found;
    int64_t *corrupt_offset; /* the op's */
    int error;
    /* The time index's entry that let the scan skip batches, until its own batch confirms it. */
    int64_t entry_offset, entry_timestamp;
};

/* No later record could be a better answer. */
static bool is_over(const struct time_search *s)
{
    return s->maximum ? s->found.timestamp == INT64_MAX : s->found.offset >= 0;
}

/* The first record of the batch that counts. */
static int search_batch(struct time_search *s, const struct log_head *h, const uint8_t *bytes)
{
    struct kw_batch b;
    struct kw_records *records = NULL;
    struct kw_record record;
    int r = kw_batch_parse(bytes, h->size, &b);
    if (r == 0)
        r = kw_records_open(&b, KW_BATCH_BYTES_MAX, &records);
    if (r != 0)
        return r < 0 ? r : -KB_ECORRUPT;
    while ((r = kw_records_next_key(records, &record)) == 1) {
        if (record.offset < s->op->start_offset || record.timestamp < s->at_least)
            continue;
        if (record.offset >= s->op->bound)
            break;
        s->found = (struct log_time_offset){record.timestamp, record.offset, h->epoch};
        if (is_over(s))
            break;
        s->at_least = record.timestamp + 1;
    }
    (void)kw_records_close(records);
    return r < 0 ? r : 0;
}

enum { SEARCH_STOP = 1 };

static int search_step(void *arg, const struct log_head *h, const uint8_t *bytes, uint64_t position)
{
    struct time_search *s = arg;
    if (s->entry_offset >= 0) {
        if (h->last_offset < s->entry_offset && h->max_timestamp < s->entry_timestamp)
            return 0;
        if (h->last_offset != s->entry_offset || h->max_timestamp != s->entry_timestamp)
            return SEARCH_STOP;
        s->entry_offset = -1;
    }
    if (h->base_offset >= s->op->bound)
        return SEARCH_STOP;
    if (h->max_timestamp < s->at_least || h->last_offset < s->op->start_offset ||
        h->record_count == 0 ||
        (s->op->append_times && (h->attributes & KW_BATCH_APPEND_TIME) == 0))
        return 0;
    s->error = search_batch(s, h, bytes);
    return s->error < 0 || is_over(s) ? SEARCH_STOP : 0;
}

static uint64_t position_of(const struct log_index *ix, const struct time_segment *g,
                            int64_t offset)
{
    return offset > g->base_offset ? log_index_lookup(ix, (uint32_t)(offset - g->base_offset)) : 0;
}

/* An index may be corrupt, and must not make the search skip the offset. */
static bool is_batch_up_to(struct kb_fs *fs, struct kb_fd *fd, uint64_t position, int64_t offset)
{
    uint8_t bytes[LOG_HEAD_SIZE];
    struct log_head h;
    return kb_fs_pread(fs, fd, bytes, sizeof(bytes), position) == (int64_t)sizeof(bytes) &&
           log_head_parse(bytes, sizeof(bytes), &h) && h.base_offset <= offset;
}

/* The position where the search begins, as the indexes say (a closed segment's own files). */
static uint64_t begin_at(struct kb_fs *fs, struct kb_fd *fd, const struct time_segment *g,
                         struct time_search *s)
{
    const int64_t from_offset = s->op->from_offset;
    struct log_index_time entry = g->entry;
    uint64_t position = g->position;
    uint64_t from_position = g->from_position;
    if (!g->active) {
        char *times = log_segment_path(g->dir, g->base_offset, ".timeindex");
        char *offsets = log_segment_path(g->dir, g->base_offset, ".index");
        entry = log_index_file_lookup_time(fs, times, s->at_least);
        position = log_index_file_lookup(fs, offsets, entry.relative_offset);
        if (from_offset > g->base_offset)
            from_position = log_index_file_lookup(fs, offsets,
                                                  (uint32_t)(from_offset - g->base_offset));
        (void)kb_free(times);
        (void)kb_free(offsets);
    }
    /* After one timestamp from the future, the time index always leads back to that batch. */
    if (from_position > position && is_batch_up_to(fs, fd, from_position, from_offset))
        return from_position;
    if (entry.timestamp < 0 || position == 0)
        return 0;
    s->entry_offset = g->base_offset + entry.relative_offset;
    s->entry_timestamp = entry.timestamp;
    return position;
}

static int search_segment(struct kb_fs *fs, struct time_search *s, const struct time_segment *g,
                          bool indexed)
{
    struct kb_fd *fd = NULL;
    int r = kb_fs_open(fs, g->path, KB_FS_READ, &fd);
    if (r < 0)
        return r;
    uint64_t position = indexed ? begin_at(fs, fd, g, s) : 0;
    for (;;) {
        struct log_scan scan = {.segment_base = g->base_offset,
                                .position = position,
                                .limit = UINT64_MAX,
                                .stop_offset = INT64_MAX,
                                .epoch = -1,
                                .check_crc = true, /* a corrupt timestamp would skip records */
                                .window_bytes = LOG_SCAN_LOOKUP_BYTES,
                                .fn = search_step,
                                .arg = s};
        log_scan_trust(&scan);
        r = log_scan_across(fs, fd, &scan, &(struct log_crossing){.known = &s->op->ranges});
        bool misled = r == 0 && position != 0 &&
                      (s->entry_offset >= 0 || (scan.bad && scan.position == position));
        s->entry_offset = -1;
        if (r == 0 && scan.bad && !misled && scan.next_offset < s->op->bound) {
            r = -KB_ECORRUPT;
            *s->corrupt_offset = scan.next_offset > g->base_offset ? scan.next_offset
                                                                   : g->base_offset;
        }
        if (!misled)
            break;
        position = 0; /* a garbled index file */
    }
    (void)kb_fs_close(fs, fd);
    return r == 0 ? s->error : r;
}

/* Raise s to the segment's largest record, if that is larger. The segment's own largest timestamp
 * finds it at once, unless that lies above the bound. */
static int search_maximum(struct kb_fs *fs, struct time_search *s, const struct time_segment *g)
{
    struct time_search exact = *s;
    exact.maximum = false;
    exact.at_least = g->max_timestamp;
    exact.found.offset = -1;
    int r = search_segment(fs, &exact, g, true);
    if (r == 0 && exact.found.offset >= 0) {
        s->found = exact.found;
        s->at_least = exact.found.timestamp + (exact.found.timestamp < INT64_MAX);
    } else if (r == 0) {
        r = search_segment(fs, s, g, false);
    }
    return r;
}

/* Largest timestamp first, of equals the older segment. */
static int compare_newest(const void *a, const void *b)
{
    const struct time_segment *x = a;
    const struct time_segment *y = b;
    if (x->max_timestamp != y->max_timestamp)
        return x->max_timestamp > y->max_timestamp ? -1 : 1;
    return x->base_offset < y->base_offset ? -1 : 1;
}

static int time_run(struct kb_job *job, struct kb_fs *fs)
{
    struct log_time_op *op = (struct log_time_op *)LOG_JOB_OF(job);
    struct time_search s = {.op = op,
                            .maximum = op->timestamp == LOG_TIME_MAX,
                            .at_least = op->timestamp == LOG_TIME_MAX ? 0 : op->timestamp,
                            .found = {-1, -1, -1},
                            .corrupt_offset = &op->corrupt_offset,
                            .entry_offset = -1};
    if (s.maximum)
        qsort(op->segments, op->segment_count, sizeof(op->segments[0]), compare_newest);
    int r = 0;
    for (size_t i = 0; r == 0 && i < op->segment_count; i++) {
        const struct time_segment *g = &op->segments[i];
        if (g->max_timestamp < s.at_least)
            continue;
        r = s.maximum ? search_maximum(fs, &s, g) : search_segment(fs, &s, g, true);
        if (is_over(&s))
            break;
    }
    op->found = s.found;
    return r;
}

/* ---- on the loop ---- */

static void time_start(struct log *log, struct log_time_query *q, unsigned tries);

/* A corrupt range may hold the answer. Its first offset then stands in for it, so that a consumer
 * meets the range instead of skipping it. The largest timestamp has no such substitute. */
static int mind_ranges(const struct log *log, struct log_time_op *op)
{
    bool maximum = op->timestamp == LOG_TIME_MAX;
    int64_t end = maximum || op->found.offset < 0 ? op->bound : op->found.offset;
    struct log_range range = {.to = op->from_offset};
    while (log_range_next(log, range.to, &range) && range.from < end) {
        if (maximum && range.max_timestamp > op->found.timestamp)
            return -KB_ECORRUPT;
        if (!maximum && range.max_timestamp >= op->timestamp) {
            op->found = (struct log_time_offset){op->timestamp, range.from,
                                                 log_epoch_at(log, range.from)};
            break;
        }
    }
    return 0;
}

static void time_finish(struct log *log, struct log_job *j, int result)
{
    struct log_time_op *op = (struct log_time_op *)j;
    struct log_time_query *q = op->q;
    if (q == NULL)
        return;
    op->q = NULL;
    q->op_ = NULL;
    bool unsure = result < 0 || op->ranges.count != 0; /* a range may have been repaired */
    if (op->generation != log->generation || (unsure && op->layout != log->layout)) {
        if (op->tries < TIME_TRIES_MAX && log->phase == LOG_OPEN) {
            time_start(log, q, op->tries + 1);
            return;
        }
        result = -KB_EIO;
    }
    if (result == 0)
        result = mind_ranges(log, op);
    if (result == 0)
        q->found = op->found;
    else if (result == -KB_ECORRUPT)
        q->found.offset = op->corrupt_offset;
    q->done(q, result);
}

static void note_segment(struct log *log, struct log_time_op *op, size_t i)
{
    const struct log_segment *s = log->segments[i];
    struct time_segment *g = &op->segments[op->segment_count++];
    g->path = kb_strdup(kb_file_path(s->file));
    g->dir = kb_strdup(log->dir);
    g->base_offset = s->base_offset;
    g->max_timestamp = s->max_timestamp;
    g->active = i + 1 == log->segment_count;
    int64_t timestamp = op->timestamp == LOG_TIME_MAX ? s->max_timestamp : op->timestamp;
    g->entry.timestamp = -1;
    if (g->active && log->index_valid) {
        g->entry = log_index_lookup_time(&log->index, timestamp);
        g->position = log_index_lookup(&log->index, g->entry.relative_offset);
        g->from_position = position_of(&log->index, g, op->from_offset);
    }
}

static void time_start(struct log *log, struct log_time_query *q, unsigned tries)
{
    struct log_time_op *op = kb_new(struct log_time_op);
    op->q = q;
    op->timestamp = q->timestamp;
    op->bound = q->bound_offset < log->written ? q->bound_offset : log->written;
    op->start_offset = q->from_offset > log->start ? q->from_offset : log->start;
    op->from_offset = q->from_offset;
    op->append_times = q->append_times;
    op->generation = log->generation;
    op->layout = log->layout;
    op->tries = tries;
    op->corrupt_offset = -1;
    if (log_has_ranges(log))
        log_ranges_copy(&op->ranges, &log->corrupt.ranges);
    op->segments = kb_new_array(struct time_segment, log->segment_count);
    for (size_t i = 0; i < log->segment_count; i++) {
        const struct log_segment *g = log->segments[i];
        bool passed = i + 1 < log->segment_count &&
                      log->segments[i + 1]->base_offset <= q->from_offset;
        if (!passed && g->max_timestamp >= q->timestamp && g->base_offset < op->bound)
            note_segment(log, op, i);
    }
    q->op_ = op;
    log_job_background(log, &op->j, time_run, time_finish, time_release);
}

void log_offset_for_time(struct log *log, struct log_time_query *q)
{
    KB_ASSERT(log->phase == LOG_OPEN || log->phase == LOG_CLOSING);
    q->found = (struct log_time_offset){-1, -1, -1};
    time_start(log, q, 0);
}

void log_time_cancel(struct log_time_query *q)
{
    if (q->op_ != NULL) {
        q->op_->q = NULL;
        q->op_ = NULL;
    }
}
