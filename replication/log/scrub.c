/* Looking for damage before anybody needs what is damaged: closed segments, a piece at a time, read
 * from the disk and judged as a start would judge them (rule 8.2). */
#include <stdlib.h>

#include "replication/log/impl.h"
#include "replication/log/recover.h"
#include "replication/log/format/scan.h"

struct log_scrub_op {
    struct log_job j;
    struct log_scrub *s; /* NULL: cancelled */
    char *path;
    struct log_scan scan;
    struct log_epochs epochs;
    uint64_t segment_bytes;
    uint64_t begin, max_bytes;
    uint32_t segment, generation, layout;
};

static void scrub_release(struct log_work *work)
{
    struct log_scrub_op *op = (struct log_scrub_op *)work;
    if (op->s != NULL)
        op->s->op_ = NULL;
    log_epochs_release(&op->epochs);
    free(op->path);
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
    int r = kb_fs_open(fs, op->path, KB_FS_READ, &fd);
    if (r < 0)
        return r;
    if (op->begin == 0) /* what memory holds says nothing about the disk */
        kb_fs_drop_cache(fs, fd);
    r = log_scan_run(fs, fd, &op->scan);
    (void)kb_fs_close(fs, fd);
    if (r == 0 && log_scan_is_damaged(&op->scan, op->segment_bytes))
        r = -KB_ECORRUPT;
    return r;
}

/* Is the file that was read still a segment of this log, and what it says a fact about it? */
static bool is_present(const struct log *log, const struct log_scrub_op *op, int result)
{
    if (!log_is_open(log) || op->generation != log->generation ||
        (result < 0 && op->layout != log->layout)) /* another file may have had its name */
        return false;
    for (size_t i = 0; i < log->segment_count; i++)
        if (log->segments[i]->serial == op->segment)
            return true;
    return false;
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
        s->segment_ = op->segment;
        s->generation_ = op->generation;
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
    if (i + 1 == log->segment_count)
        return LOG_SCRUB_END;
    const struct log_segment *segment = log->segments[i];
    bool goes_on = s->segment_ == segment->serial && s->generation_ == log->generation;
    struct log_scrub_op *op = kb_new(struct log_scrub_op);
    op->s = s;
    s->op_ = op;
    op->path = kb_strdup(kb_file_path(segment->file));
    op->segment = segment->serial;
    op->segment_bytes = segment->size_bytes;
    op->begin = goes_on ? s->position_ : 0;
    op->max_bytes = s->max_bytes;
    op->generation = log->generation;
    op->layout = log->layout;
    log_epochs_copy(&op->epochs, &log->epochs);
    op->scan = (struct log_scan){
        .segment_base = segment->base_offset,
        .position = op->begin,
        .limit = segment->size_bytes,
        .next_offset = op->begin != 0 ? s->offset : segment->base_offset,
        .stop_offset = INT64_MAX,
        .epoch = op->begin != 0 ? s->epoch_ : -1,
        .check_crc = true,
        .gaps_below = log->gaps_below,
        .end_offset = log->segments[i + 1]->base_offset,
        .known = &op->epochs,
        .known_below = INT64_MAX,
        .fn = stop_when_read,
        .arg = op,
    };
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
