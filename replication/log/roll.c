/* Ending the active segment: roll to a new one. */
#include <stdlib.h>

#include "proto/base/log.h"
#include "proto/base/mutant.h"
#include "replication/log/impl.h"
#include "replication/log/ranges.h"
#include "replication/log/seal.h"

void log_seal_take(struct log *log, struct log_seal *s, bool sync)
{
    const struct log_segment *a = log_active(log);
    s->dir = kb_strdup(log->dir);
    s->base_offset = a->base_offset;
    s->size_bytes = a->size_bytes;
    s->end_offset = log->end;
    s->sync = sync;
    log_index_format(&log->index, &s->offsets, &s->times);
    log_epochs_copy(&s->epochs, &log->epochs);
    log_aborted_take(log, &s->aborted);
    /* Every snapshot is complete, so a start that lacks a range's batches notices it again. */
    if (log->producers != NULL && !log_producers_are_incomplete(log)) {
        s->has_snapshot = true;
        log_producers_serialize(log->producers, &s->snapshot);
    }
}

void log_seal_release(struct log_seal *s)
{
    free(s->dir);
    free(s->debt.segment);
    kb_buf_release(&s->offsets);
    kb_buf_release(&s->times);
    log_epochs_release(&s->epochs);
    kb_buf_release(&s->aborted);
    kb_buf_release(&s->snapshot);
}

static int seal_segment(struct kb_fs *fs, const struct log_seal *s)
{
    char *path = log_segment_path(s->dir, s->base_offset, ".log");
    struct kb_fd *fd = NULL;
    int r = kb_fs_open(fs, path, KB_FS_WRITE, &fd);
    free(path);
    if (r < 0)
        return r;
    int64_t size = kb_fs_size(fs, fd);
    if (size < 0)
        r = (int)size;
    else if ((uint64_t)size != s->size_bytes)
        r = -KB_EIO; /* somebody else wrote here, or the disk lies */
    if (r == 0)
        r = kb_fs_truncate(fs, fd, s->size_bytes); /* gives back what was reserved behind it */
    if (r == 0 && s->sync)
        r = log_segment_sync(fs, fd);
    (void)kb_fs_close(fs, fd);
    return r;
}

static int seal_state(struct kb_fs *fs, const struct log_seal *s)
{
    int r = log_epochs_save(fs, s->dir, &s->epochs);
    if (r == 0) /* before the snapshot that refers to it */
        r = log_aborted_save(fs, s->dir, &s->aborted);
    if (r == 0 && s->has_snapshot)
        r = log_snapshot_save(fs, s->dir, s->end_offset,
                              kb_view_of(s->snapshot.data, s->snapshot.size));
    return r;
}

static int seal_write(struct kb_fs *fs, const struct log_seal *s)
{
    int r = seal_segment(fs, s);
    if (r == 0)
        r = log_index_save(fs, s->dir, s->base_offset, &s->offsets, &s->times);
    return r == 0 ? seal_state(fs, s) : r;
}

/* ---- roll ---- */

struct roll_job {
    struct log_job j;
    struct log_seal seal;
    uint64_t allocate_bytes;
    struct log_volume_limits limits;
    enum kc_space_class class;
    uint32_t generation;
    struct log_journal *journal;
};

static void roll_release(struct log_work *work)
{
    struct roll_job *r = (struct roll_job *)work;
    log_seal_release(&r->seal);
    free(r);
}

static int create_next(struct kb_fs *fs, struct roll_job *j, bool sync)
{
    const struct log_seal *s = &j->seal;
    /* Retention must be able to roll on a full disk. */
    if (log_space_admit(fs, &j->limits, j->class, 0, &j->allocate_bytes) < 0)
        j->allocate_bytes = 0;
    int r = sync ? log_segment_create(fs, s->dir, s->end_offset, j->allocate_bytes)
                 : log_segment_create_unsynced(fs, s->dir, s->end_offset, j->allocate_bytes);
    if (r == 0 && sync)
        r = kb_fs_sync_dir(fs, s->dir);
    if (r == -KB_ENOSPC) {
        /* The old segment goes on, so no file may claim its continuation. */
        char *path = log_segment_path(s->dir, s->end_offset, ".log");
        int undone = kb_fs_unlink(fs, path);
        free(path);
        if (undone == 0 || undone == -KB_ENOENT)
            undone = kb_fs_sync_dir(fs, s->dir);
        if (undone < 0)
            r = undone == -KB_ENOSPC ? -KB_EIO : undone;
    }
    return r;
}

static int roll_run(struct kb_job *job, struct kb_fs *fs)
{
    struct roll_job *j = (struct roll_job *)LOG_JOB_OF(job);
    int r = KB_MUTANT("journal-roll-not-synced") ? 0 : log_journal_debt_sync(fs, &j->seal.debt);
    if (r == 0)
        r = seal_write(fs, &j->seal);
    return r == 0 ? create_next(fs, j, true) : r;
}

static void roll_adopt(struct log *log, uint64_t allocate_bytes)
{
    log_segments_push(log,
                      log_segment_new(log, &(struct log_segment_facts){.base_offset = log->end,
                                                                       .max_timestamp = -1,
                                                                       .first_timestamp = -1}));
    log_index_release(&log->index);
    log_index_init(&log->index, log->config.index_interval_bytes);
    log_space_reset(log, allocate_bytes);
    if (log->durable < log->end) { /* a weak log: the roll has synced */
        log->durable = log->end;
        log->unflushed_records = 0;
        if (log->handler->on_durable != NULL)
            log->handler->on_durable(log, log->user, log->generation, log->end);
    }
}

static void resume_appends(struct log *log, const struct roll_job *r, int result)
{
    log->rolling = false;
    if (log->generation != r->generation) {
        /* A cut was asked for meanwhile; it follows and begins from what is on disk. */
        if (result < 0 && result != -KB_ENOSPC)
            log_fail(log, result);
    } else if (result == 0) {
        log->space = log->space == LOG_SPACE_FULL ? LOG_SPACE_IDLE : log->space;
        log->closed_entries_end = r->seal.debt.fence.sequence;
        roll_adopt(log, r->allocate_bytes);
    } else if (result == -KB_ENOSPC) {
        log->write_end = 0; /* its snapshot may remain: see may_overlap */
        log->allocated_bytes = log_active(log)->size_bytes;
        log_space_full(log);
    } else {
        log_fail(log, result);
    }
    if (log->flush_again)
        log_flush(log);
    log_space_offer(log);
}

static void roll_finish(struct log *log, struct log_job *j, int result)
{
    resume_appends(log, (struct roll_job *)j, result);
    log_step_done(log, result);
}

/* ---- an overlapped roll: appends wait only until the files exist (DURABILITY.md) ---- */

static bool may_overlap(const struct log *log)
{
    /* Without a write since the start, a truncation or a failed roll, the snapshot that ends the
     * roll may be there already. A replay would then skip the roll's entries. */
    bool appended = log->write_end == log->end;
    bool epochs_saved = log->gaps_below != INT64_MAX && log->epochs_unsaved == INT64_MAX;
    return log_journal_overlaps_rolls(log->journal) && log_is_strong(log) &&
           log->durable == log->end && appended && epochs_saved && log->producers != NULL &&
           !log_producers_are_incomplete(log) && !log_has_ranges(log) && !log->damaged &&
           !log_is_full(log) && !log_volume_is_full(log);
}

static int write_index(struct kb_fs *fs, const struct log_seal *s, const char *suffix,
                       const struct kb_buf *bytes)
{
    struct kb_fd *fd = NULL;
    char *path = log_segment_path(s->dir, s->base_offset, suffix);
    int r = kb_fs_open(fs, path, KB_FS_WRITE | KB_FS_CREATE | KB_FS_TRUNCATE, &fd);
    if (r == 0 && bytes->size != 0)
        r = kb_fs_pwrite(fs, fd, bytes->data, bytes->size, 0);
    (void)kb_fs_close(fs, fd);
    free(path);
    return r;
}

/* Readers of a closed segment need its indexes at once. */
static int switch_run(struct kb_job *job, struct kb_fs *fs)
{
    struct roll_job *j = (struct roll_job *)LOG_JOB_OF(job);
    int r = write_index(fs, &j->seal, ".index", &j->seal.offsets);
    if (r == 0)
        r = write_index(fs, &j->seal, ".timeindex", &j->seal.times);
    return r == 0 ? create_next(fs, j, false) : r;
}

static int sync_index(struct kb_fs *fs, const struct log_seal *s, const char *suffix)
{
    struct kb_fs_path index = {log_segment_path(s->dir, s->base_offset, suffix), KB_FS_FILE};
    int r = kb_fs_sync_all(fs, &index, 1);
    if (r == -KB_ENOSPC)
        r = kb_fs_unlink(fs, index.path);
    free(index.path);
    return r == -KB_ENOENT ? 0 : r; /* the next start rebuilds it */
}

static int settle_run(struct kb_job *job, struct kb_fs *fs)
{
    struct roll_job *j = (struct roll_job *)LOG_JOB_OF(job);
    const struct log_seal *s = &j->seal;
    char *next = log_segment_path(s->dir, s->end_offset, ".log");
    int r = KB_MUTANT("journal-roll-not-synced") ? 0 : log_journal_debt_sync(fs, &s->debt);
    if (r == 0)
        r = log_journal_segment_sync(fs, j->journal, next);
    free(next);
    if (r == 0)
        r = kb_fs_sync_dir(fs, s->dir);
    if (r < 0)
        return r;
    r = sync_index(fs, s, ".index");
    if (r == 0)
        r = sync_index(fs, s, ".timeindex");
    if (r == 0)
        r = seal_segment(fs, s);
    if (r == 0)
        r = seal_state(fs, s);
    return r == -KB_ENOSPC ? 0 : r; /* the batches can replace what is missing */
}

static void settle_finish(struct log *log, struct log_job *j, int result)
{
    log->name_unsynced = false;
    if (result < 0)
        log_fail(log, result);
    log_step_done(log, result);
}

static void switch_finish(struct log *log, struct log_job *j, int result)
{
    struct roll_job *r = (struct roll_job *)j;
    if (result < 0) {
        roll_finish(log, j, result);
        return;
    }
    struct roll_job *next = kb_new(struct roll_job);
    *next = *r;
    next->j = (struct log_job){.job.awaited = true}; /* by the next roll */
    r->seal = (struct log_seal){.debt.fence = r->seal.debt.fence};
    /* Before the first append: the journal then forgets the old segment, so this job must precede
     * those of its next checkpoint. */
    log_job_lane_unawaited(log, &next->j, settle_run, settle_finish, roll_release);
    log->name_unsynced = true;
    resume_appends(log, r, 0);
}

static int name_run(struct kb_job *job, struct kb_fs *fs)
{
    return kb_fs_sync_dir(fs, ((struct roll_job *)LOG_JOB_OF(job))->seal.dir);
}

static void name_finish(struct log *log, struct log_job *j, int result)
{
    if (result < 0)
        log_fail(log, result);
}

void log_roll_sync_name(struct log *log)
{
    struct roll_job *r = kb_new(struct roll_job);
    r->seal.dir = kb_strdup(log->dir);
    r->j.job.awaited = true;
    log->name_unsynced = false;
    log_job_with_writes(log, &r->j, name_run, name_finish, roll_release);
}

/* ---- starting a roll ---- */

/* Nothing to do, but answers come later. */
static int nothing_run(struct kb_job *job, struct kb_fs *fs)
{
    return 0;
}

static void nothing_finish(struct log *log, struct log_job *j, int result)
{
    log->rolling = false;
    log_space_offer(log);
    log_step_done(log, log->failure);
}

static void nothing_release(struct log_work *work)
{
    free(work);
}

static void roll_begin(struct log *log, struct log_step *step)
{
    if (log->failure != 0 || log->cutting || log_active(log)->size_bytes == 0) {
        log_job_background(log, kb_new(struct log_job), nothing_run, nothing_finish,
                           nothing_release);
        return;
    }
    struct roll_job *r = kb_new(struct roll_job);
    log_seal_take(log, &r->seal, !log_is_strong(log) || log->durable < log->end);
    r->seal.debt = log_journal_debt(log->journal, log->dir);
    r->generation = log->generation;
    r->limits = log_space_limits(log);
    r->class = log_space_class(log);
    /* This roll is to free a crowded disk (rule 15.23). The former step may be as large as the old
     * segment, and many small logs would reserve all that their uploads free. */
    if (log->config.tiered && log->volume != NULL && log->volume->crowded)
        log->chunk_bytes = LOG_CHUNK_MIN;
    r->allocate_bytes = log_is_full(log) ? 0 : log->chunk_bytes;
    if (r->allocate_bytes > log->config.segment_bytes)
        r->allocate_bytes = log->config.segment_bytes;
    r->j.job.awaited = true;
    r->journal = log->journal;
    if (log->space_wanted && may_overlap(log)) {
        r->j.job.any_order = true;
        log_job_with_writes(log, &r->j, switch_run, switch_finish, roll_release);
    } else {
        log_job_lane(log, &r->j, roll_run, roll_finish, roll_release);
    }
}

void log_roll_start(struct log *log, log_done_fn *fn, void *user)
{
    KB_ASSERT(!log->rolling);
    log->rolling = true;
    log_step_queue(log, log_step_new(roll_begin, true, fn, user));
}

static void again_finish(struct log *log, struct log_job *j, int result)
{
    log_step_done(log, log->failure);
}

/* Another roll is queued already: wait for it. */
static void roll_again(struct log *log, struct log_step *step)
{
    log_job_background(log, kb_new(struct log_job), nothing_run, again_finish, nothing_release);
}

void log_roll(struct log *log, log_done_fn *fn, void *user)
{
    KB_ASSERT(log_is_open(log));
    if (log->rolling)
        log_step_queue(log, log_step_new(roll_again, false, fn, user));
    else
        log_roll_start(log, fn, user);
}
