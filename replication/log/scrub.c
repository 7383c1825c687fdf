/* Looking for damage before anybody needs what is damaged: closed segments and the active one up to
 * its savepoint, a piece at a time, read from the disk and judged as a start would judge them
 * (rule 8.2). */
#include <stdlib.h>

#include "replication/log/ranges_impl.h"
#include "replication/log/save.h"

struct log_scrub_op {
    struct log_job j;
    struct log_scrub *s; /* NULL: cancelled */
    struct log_view view;
    struct log_scan scan;
    struct log_crossing crossing;
    uint64_t begin, max_bytes;
};

static void scrub_release(struct log_work *work)
{
    struct log_scrub_op *op = (struct log_scrub_op *)work;
    if (op->s != NULL)
        op->s->op_ = NULL;
    log_view_release(&op->view);
    free(op);
}

static int stop_when_read(void *arg, const struct log_head *h, const uint8_t *batch,
                          uint64_t position)
{
    const struct log_scrub_op *op = arg;
    (void)h;
    (void)batch;
    return position > op->begin && position - op->begin >= op->max_bytes;
}

static int scrub_run(struct kb_job *job, struct kb_fs *fs)
{
    struct log_scrub_op *op = (struct log_scrub_op *)LOG_JOB_OF(job);
    struct kb_fd *fd = NULL;
    int r = kb_fs_open(fs, op->view.segments[0].path, KB_FS_READ, &fd);
    if (r < 0)
        return r;
    if (op->begin == 0) /* what memory holds says nothing about the disk */
        kb_fs_drop_cache(fs, fd);
    r = log_scan_across(fs, fd, &op->scan, &op->crossing);
    (void)kb_fs_close(fs, fd);
    if (r == 0 && log_scan_is_damaged(&op->scan, op->view.segments[0].size_bytes))
        r = -KB_ECORRUPT;
    return r;
}

/* Is the file that was read still a segment of this log, and what it says a fact about it? */
static bool is_present(const struct log *log, const struct log_scrub_op *op, int result)
{
    size_t at = 0;
    if (result < 0 && op->view.layout != log->layout) /* another file may have had its name */
        return false;
    return log_is_open(log) && log_view_is_current(log, &op->view, 0, &at);
}

static void scrub_finish(struct log *log, struct log_job *j, int result)
{
    struct log_scrub_op *op = (struct log_scrub_op *)j;
    struct log_scrub *s = op->s;
    if (s == NULL)
        return;
    op->s = NULL;
    s->op_ = NULL;
    s->bytes_read = op->scan.position - op->begin;
    if (!is_present(log, op, result)) {
        result = LOG_SCRUB_STALE;
    } else if (result < 0) {
        s->damaged_from = op->scan.next_offset;
        s->offset = op->scan.segment_base;
        s->position_ = 0;
    } else {
        s->offset = op->scan.next_offset;
        s->position_ = op->scan.position;
        s->epoch_ = op->scan.epoch;
        s->segment_ = op->view.segments[0].serial;
        s->generation_ = op->view.generation;
    }
    s->done(s, result);
}

int log_scrub(struct log *log, struct log_scrub *s)
{
    KB_ASSERT(s->op_ == NULL);
    if (!log_is_open(log) || log->damaged || log->failure != 0)
        return LOG_SCRUB_END;
    if (log->cutting || log->replacing)
        return LOG_SCRUB_STALE;
    size_t i = log_segment_find(log, s->offset);
    bool active = i + 1 == log->segment_count;
    if (active && (log_saved_bytes(log) == 0 || s->offset >= log->saves.last.offset))
        return LOG_SCRUB_END;
    const struct log_segment *segment = log->segments[i];
    bool goes_on = s->segment_ == segment->serial && s->generation_ == log->generation;
    struct log_scrub_op *op = kb_new(struct log_scrub_op);
    op->s = s;
    s->op_ = op;
    op->begin = goes_on ? s->position_ : 0;
    op->max_bytes = s->max_bytes;
    op->scan = (struct log_scan){.fn = stop_when_read, .arg = op};
    log_view_take(log, i, 1, &op->view);
    if (active) {
        op->view.segments[0].size_bytes = log->saves.last.position;
        op->view.segments[0].end_offset = log->saves.last.offset;
    }
    log_view_prepare(&op->view, 0, &op->scan, &op->crossing);
    if (op->begin != 0) {
        op->scan.position = op->begin;
        op->scan.next_offset = s->offset;
        op->scan.epoch = s->epoch_;
    }
    log_job_background(log, &op->j, scrub_run, scrub_finish, scrub_release);
    return LOG_SCRUB_PENDING;
}

void log_scrub_cancel(struct log_scrub *s)
{
    if (s->op_ != NULL) {
        s->op_->s = NULL;
        s->op_ = NULL;
    }
}

/* ---- what was found is known to the next start ---- */

struct suspect_job {
    struct log_job j;
    char *dir;
};

static void suspect_release(struct log_work *work)
{
    struct suspect_job *s = (struct suspect_job *)work;
    free(s->dir);
    free(s);
}

static int suspect_run(struct kb_job *job, struct kb_fs *fs)
{
    struct suspect_job *s = (struct suspect_job *)LOG_JOB_OF(job);
    return log_suspect_save(fs, s->dir);
}

static void suspect_finish(struct log *log, struct log_job *j, int result)
{
    log_removed(log, result);
    log_step_done(log, result);
}

static void suspect_begin(struct log *log, struct log_step *step)
{
    struct suspect_job *s = kb_new(struct suspect_job);
    s->dir = kb_strdup(log->dir);
    log_job_lane(log, &s->j, suspect_run, suspect_finish, suspect_release);
}

void log_suspect(struct log *log)
{
    if (log->failure == 0 && log_is_open(log))
        log_step_queue(log, log_step_new(suspect_begin, false, NULL, NULL));
}
