/* The list of a log's corrupt ranges, the queue of operations on them, and the search for them. */
#include <stdlib.h>

#include "replication/log/ranges_impl.h"

/* ---- the list ---- */

bool log_range_next(const struct log *log, int64_t offset, struct log_range *ret)
{
    const struct log_range *range = log_ranges_above(&log->corrupt.ranges,
                                                     offset > log->start ? offset : log->start);
    if (range == NULL)
        return false;
    *ret = *range;
    if (ret->from < log->start)
        ret->from = log->start;
    return true;
}

bool log_range_at(const struct log *log, int64_t offset, struct log_range *ret)
{
    struct log_range range;
    if (!log_range_next(log, offset, &range) || range.from > offset)
        return false;
    if (ret != NULL)
        *ret = range;
    return true;
}

/* Retention leaves the ranges of deleted segments in the list. */
bool log_front_in_doubt(const struct log *log, struct log_range *ret)
{
    return log_range_next(log, 0, ret) && ret->to <= log->corrupt.unrecorded_below;
}

bool log_has_ranges(const struct log *log)
{
    return log->corrupt.ranges.count != 0 &&
           log_ranges_above(&log->corrupt.ranges, log->segments[0]->base_offset) != NULL;
}

bool log_producers_are_incomplete(const struct log *log)
{
    return log->corrupt.gaps.end_offset > log->start;
}

/* The first offset of the old ranges of this segment that no new one holds; -1: none. */
static int64_t first_readable_again(const struct log_ranges *old, int64_t segment_base,
                                    const struct log_ranges *found)
{
    for (size_t i = 0; i < old->count; i++) {
        const struct log_range *was = &old->items[i];
        int64_t offset = was->from;
        const struct log_range *is = NULL;
        while ((is = log_ranges_above(found, offset)) != NULL && is->from <= offset)
            offset = is->to;
        if (was->segment_base == segment_base && offset < was->to)
            return offset;
    }
    return -1;
}

void log_ranges_adopt(struct log *log, int64_t segment_base, const struct log_ranges *found)
{
    struct log_ranges *ranges = &log->corrupt.ranges;
    int64_t readable = first_readable_again(ranges, segment_base, found);
    const struct log_range *first = log_ranges_above(found, segment_base);
    if (readable < 0 && (first == NULL || first->segment_base != segment_base))
        return;
    log_ranges_replace(ranges, segment_base, found);
    log_ranges_truncate(ranges, log->end); /* a truncation may be waiting */
    log->layout++;                         /* reads that fail now try again */
    log_hints_clear(log);
    if (readable >= 0)
        log_producers_catch_up(log, readable);
}

void log_corruption_release(struct log *log)
{
    struct log_range_op *op = NULL;
    while ((op = STAILQ_FIRST(&log->corrupt.ops)) != NULL) {
        STAILQ_REMOVE_HEAD(&log->corrupt.ops, link);
        op->release(op);
    }
    log_ranges_release(&log->corrupt.ranges);
}

/* ---- operations ---- */

/* The first operation always has a job or a step under way, so log_close waits for all of them. */

struct op_job {
    struct log_job j;
    struct log_range_op *op;
    log_range_run_fn *run; /* NULL: nothing to do */
    log_range_done_fn *done;
};

static int op_job_run(struct kb_job *job, struct kb_fs *fs)
{
    const struct op_job *o = (struct op_job *)LOG_JOB_OF(job);
    return o->run != NULL ? o->run(o->op, fs) : 0;
}

static void op_job_finish(struct log *log, struct log_job *j, int result)
{
    const struct op_job *o = (struct op_job *)j;
    o->done(o->op, result);
}

static void op_job_release(struct log_work *work)
{
    free(work);
}

static struct log_job *op_job_new(struct log_range_op *op, log_range_run_fn *run,
                                  log_range_done_fn *done)
{
    struct op_job *o = kb_new(struct op_job);
    *o = (struct op_job){.op = op, .run = run, .done = done};
    return &o->j;
}

void log_range_op_background(struct log_range_op *op, log_range_run_fn *run,
                             log_range_done_fn *done)
{
    log_job_background(op->log, op_job_new(op, run, done), op_job_run, op_job_finish,
                       op_job_release);
}

void log_range_op_lane(struct log_range_op *op, log_range_run_fn *run, log_range_done_fn *done)
{
    log_job_lane(op->log, op_job_new(op, run, done), op_job_run, op_job_finish, op_job_release);
}

static void op_resume(struct log_range_op *op, int result)
{
    if (result < 0)
        log_range_op_end(op, result);
    else
        log_range_op_continue(op);
}

static void op_step_ended(struct log *log, void *user, int result)
{
    op_resume(user, result);
}

static void wait_over(struct log_range_op *op, int result)
{
    log_step_done(op->log, result);
}

static void wait_begin(struct log *log, struct log_step *step)
{
    log_range_op_background(step->user, NULL, wait_over);
}

void log_range_op_wait(struct log_range_op *op)
{
    log_step_queue(op->log, log_step_new(wait_begin, false, op_step_ended, op));
}

void log_range_op_continue(struct log_range_op *op)
{
    const struct log *log = op->log;
    if (!log_is_open(log) || log->damaged)
        log_range_op_end(op, -KB_ECLOSED);
    else if (log->failure != 0)
        log_range_op_end(op, -KB_EIO);
    else if (log->cutting || log->replacing)
        log_range_op_wait(op);
    else
        op->start(op);
}

void log_range_op_roll(struct log_range_op *op)
{
    if (op->log->rolling)
        log_range_op_wait(op);
    else
        log_roll_start(op->log, op_step_ended, op);
}

void log_range_op_queue(struct log *log, struct log_range_op *op)
{
    KB_ASSERT(log_is_open(log));
    bool first = STAILQ_EMPTY(&log->corrupt.ops);
    op->log = log;
    STAILQ_INSERT_TAIL(&log->corrupt.ops, op, link);
    if (first)
        log_range_op_background(op, NULL, op_resume);
}

void log_range_op_end(struct log_range_op *op, int result)
{
    struct log *log = op->log;
    log_done_fn *fn = op->fn;
    void *user = op->user;
    KB_ASSERT(op == STAILQ_FIRST(&log->corrupt.ops));
    STAILQ_REMOVE_HEAD(&log->corrupt.ops, link);
    op->release(op);
    if (!STAILQ_EMPTY(&log->corrupt.ops))
        log_range_op_background(STAILQ_FIRST(&log->corrupt.ops), NULL, op_resume);
    if (fn != NULL)
        fn(log, user, result);
}

/* ---- finding ranges, one segment per job ---- */

struct find {
    struct log_range_op op;
    int64_t offset, to; /* what is left to read */
    bool salvage;
    bool active;    /* the segment was active when its job began */
    bool must_roll; /* the active segment holds corruption */
    struct log_view view;
    struct log_ranges found;
    uint64_t size_bytes; /* up to the segment's end offset */
};

static void find_release(struct log_range_op *op)
{
    struct find *f = (struct find *)op;
    log_view_release(&f->view);
    log_ranges_release(&f->found);
    free(f);
}

static int find_run(struct log_range_op *op, struct kb_fs *fs)
{
    struct find *f = (struct find *)op;
    const struct log_segment_view *segment = &f->view.segments[0];
    struct log_scan scan = {0};
    struct log_crossing crossing;
    struct log_index index;
    struct kb_fd *fd = NULL;
    log_view_prepare(&f->view, 0, &scan, &crossing);
    log_index_init(&index, 0);
    scan.fills_unreadable = true;
    crossing.known = NULL;
    crossing.bound = true;
    crossing.salvage = f->salvage;
    crossing.met = &f->found;
    if (!f->active &&
        log_index_load(fs, f->view.dir, segment->base_offset, segment->size_bytes, &index) == 0)
        crossing.index = &index;
    int r = kb_fs_open(fs, segment->path, KB_FS_READ, &fd);
    if (r == 0) {
        kb_fs_drop_cache(fs, fd);
        r = log_scan_across(fs, fd, &scan, &crossing);
    }
    (void)kb_fs_close(fs, fd);
    log_index_release(&index);
    f->size_bytes = scan.position;
    return r == 0 && scan.next_offset != segment->end_offset ? -KB_ECORRUPT : r;
}

/* A range in the active segment is recorded after a roll. That saves the producer state while it is
 * complete, and fixes the range's end for every later start. */
static void find_done(struct log_range_op *op, int result)
{
    struct find *f = (struct find *)op;
    struct log *log = op->log;
    size_t at = 0;
    bool current = log_is_open(log) && log_view_is_current(log, &f->view, 0, &at) &&
                   !log->replacing;
    if (current && result < 0) {
        log_range_op_end(op, result);
        return;
    }
    const struct log_range *known = log_ranges_above(&log->corrupt.ranges,
                                                     f->view.segments[0].base_offset);
    f->must_roll = current && f->active && (f->found.count != 0 || known != NULL);
    if (current && !f->active) {
        struct log_segment *s = log->segments[at];
        s->size_bytes = f->size_bytes;
        if (f->found.count != 0) { /* the corrupt bytes are resident, and may be read again */
            s->sound_to = 0;
            s->sound_from = s->size_bytes;
            log_suspect(log);
        }
        log_ranges_adopt(log, s->base_offset, &f->found);
    }
    if (current && !f->must_roll)
        f->offset = f->active ? INT64_MAX : f->view.segments[0].end_offset;
    log_range_op_continue(op);
}

static void find_start(struct log_range_op *op)
{
    struct find *f = (struct find *)op;
    struct log *log = op->log;
    if (f->offset < log->segments[0]->base_offset)
        f->offset = log->segments[0]->base_offset;
    if (f->offset >= f->to || f->offset >= log->written) {
        log_range_op_end(op, 0);
        return;
    }
    size_t i = log_segment_find(log, f->offset);
    f->active = i + 1 == log->segment_count;
    if (f->active && f->must_roll) {
        log_range_op_roll(op);
        return;
    }
    f->found.count = 0;
    log_view_take(log, i, 1, &f->view);
    log_range_op_background(op, find_run, find_done);
}

void log_ranges_find(struct log *log, int64_t from, int64_t to, uint32_t flags, log_done_fn *fn,
                     void *user)
{
    struct log_range first;
    if (!log_front_in_doubt(log, &first)) /* what is found from now on is plain corruption */
        log->corrupt.unrecorded_below = 0;
    struct find *f = kb_new(struct find);
    f->op =
        (struct log_range_op){.start = find_start, .release = find_release, .fn = fn, .user = user};
    f->offset = from;
    f->to = to < log->end ? to : log->end; /* appends must not keep it going */
    f->salvage = (flags & LOG_FIND_SALVAGE) != 0;
    log_range_op_queue(log, &f->op);
}
