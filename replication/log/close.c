/* The clean close of logs (DURABILITY.md). Each step is done for all logs of a batch, and then one
 * call syncs what they have changed. A file that already has the right bytes is left alone. */
#include "replication/log/close.h"

#include <string.h>

#include "replication/log/seal.h"

enum {
    FILES_MAX = 6,
    BLOCK_BYTES = 4096,
};

struct staged_file {
    char *path; /* the file's new bytes are in path.tmp */
    bool first; /* must be durable before the other files are renamed */
};

struct log_closing {
    struct log_job j;
    struct log_seal seal; /* if seal.dir is NULL, nothing is written */
    int failure;          /* the log's failure from before the close, or 0 */
    bool has_reservation;
    bool directory_dirty;
    struct staged_file files[FILES_MAX];
    size_t files_count;
    int result;
    STAILQ_ENTRY(log_closing) link;
};

/* ---- in the job ---- */

/* The paths that the next sync covers. The struct owns the strings. */
struct dirty {
    struct kb_fs_path *paths;
    size_t count, capacity;
};

static void dirty_add(struct dirty *d, char *path, enum kb_fs_type type)
{
    kb_array_reserve(d->paths, d->count, d->capacity);
    d->paths[d->count].path = path;
    d->paths[d->count++].type = type;
}

/* Syncs all paths in d, and empties it. */
static int dirty_sync(struct kb_fs *fs, struct dirty *d)
{
    int r = d->count > 0 ? kb_fs_sync_all(fs, d->paths, d->count) : 0;
    while (d->count > 0)
        (void)kb_free(d->paths[--d->count].path);
    (void)kb_free(d->paths);
    *d = (struct dirty){0};
    return r;
}

/* Frees the space that was preallocated behind the segment's end, also if a process that has since
 * crashed allocated it. */
static int end_segment(struct kb_fs *fs, const struct log_closing *c, const char *path)
{
    struct kb_fs_stat st;
    struct kb_fd *fd = NULL;
    int r = kb_fs_stat(fs, path, &st);
    if (r == 0 && st.type != KB_FS_FILE)
        r = -KB_ENOENT;
    if (r == 0 && st.size != c->seal.size_bytes)
        r = -KB_EIO; /* another process has written here, or the disk has lost data */
    if (r < 0 || (!c->has_reservation && st.allocated_bytes < st.size + BLOCK_BYTES))
        return r;
    r = kb_fs_open(fs, path, KB_FS_WRITE, &fd);
    if (r == 0)
        r = kb_fs_truncate(fs, fd, st.size);
    (void)kb_fs_close(fs, fd);
    return r;
}

static int prepare_segment(struct kb_fs *fs, struct log_closing *c, struct dirty *segments)
{
    const struct log_seal *s = &c->seal;
    char *path = s->dir != NULL ? log_segment_path(s->dir, s->base_offset, ".log") : NULL;
    int r = path != NULL ? end_segment(fs, c, path) : c->failure;
    bool is_owed = r == 0 && path != NULL && s->debt.segment != NULL &&
                   strcmp(s->debt.segment, path) == 0;
    /* The segment that relies on the journal is synced even if the log is corrupt, because no
     * replay finds a log that has been renamed as stray. */
    int synced = is_owed ? 0 : log_journal_debt_sync(fs, &s->debt);
    if (r == 0 && (is_owed || s->sync))
        dirty_add(segments, path, KB_FS_FILE);
    else
        (void)kb_free(path);
    return synced < 0 ? synced : r;
}

static bool has_bytes(struct kb_fs *fs, const char *path, const struct kb_buf *bytes)
{
    struct kb_buf found = {0};
    bool equal = kb_fs_read_all(fs, path, bytes->size, &found) == 0 && found.size == bytes->size &&
                 (found.size == 0 || memcmp(found.data, bytes->data, found.size) == 0);
    kb_buf_release(&found);
    return equal;
}

/* Writes the bytes to path.tmp, unless the file has them already. Takes ownership of the path. */
static void stage(struct kb_fs *fs, struct log_closing *c, char *path, const struct kb_buf *bytes,
                  bool first)
{
    struct kb_fd *fd = NULL;
    if (c->result < 0 || has_bytes(fs, path, bytes)) {
        (void)kb_free(path);
        return;
    }
    KB_ASSERT(c->files_count < FILES_MAX);
    c->files[c->files_count++] = (struct staged_file){path, first};
    char *tmp = kb_asprintf("%s.tmp", path);
    c->result = kb_fs_open(fs, tmp, KB_FS_WRITE | KB_FS_CREATE | KB_FS_TRUNCATE, &fd);
    if (c->result == 0 && bytes->size != 0)
        c->result = kb_fs_pwrite(fs, fd, bytes->data, bytes->size, 0);
    (void)kb_fs_close(fs, fd);
    (void)kb_free(tmp);
}

static void stage_files(struct kb_fs *fs, struct log_closing *c, struct dirty *files)
{
    const struct log_seal *s = &c->seal;
    struct kb_buf epochs = {0};
    struct kb_fs_stat st = {0};
    char *copy = kb_asprintf("%s/" LOG_FILE_EPOCHS_COPY, s->dir);
    log_epochs_format(&s->epochs, &epochs);
    c->result = kb_fs_stat(fs, copy, &st);
    if (st.type == KB_FS_FILE) /* the copy must never be older than the epochs file */
        stage(fs, c, copy, &epochs, true);
    else
        (void)kb_free(copy);
    /* The producer snapshot refers to the index of aborted transactions. */
    if (s->aborted.size != 0)
        stage(fs, c, kb_asprintf("%s/" LOG_FILE_ABORTED, s->dir), &s->aborted, true);
    stage(fs, c, log_segment_path(s->dir, s->base_offset, ".index"), &s->offsets, false);
    stage(fs, c, log_segment_path(s->dir, s->base_offset, ".timeindex"), &s->times, false);
    stage(fs, c, kb_asprintf("%s/" LOG_FILE_EPOCHS, s->dir), &epochs, false);
    if (s->has_snapshot)
        stage(fs, c, log_segment_path(s->dir, s->end_offset, ".snapshot"), &s->snapshot, false);
    kb_buf_release(&epochs);
    for (size_t i = 0; c->result == 0 && i < c->files_count; i++)
        dirty_add(files, kb_asprintf("%s.tmp", c->files[i].path), KB_FS_FILE);
}

/* Renames the staged files whose `first` matches, or removes them after a failure. Returns whether
 * any file was renamed. */
static bool install(struct kb_fs *fs, struct log_closing *c, bool first)
{
    bool moved = false;
    for (struct staged_file *f = c->files; f < c->files + c->files_count; f++) {
        if (f->first != first)
            continue;
        char *tmp = kb_asprintf("%s.tmp", f->path);
        if (c->result == 0)
            c->result = kb_fs_rename(fs, tmp, f->path);
        if (c->result < 0)
            (void)kb_fs_unlink(fs, tmp);
        (void)kb_free(tmp);
        moved = true;
    }
    return moved && c->result == 0;
}

/* Removes the producer snapshots that are neither at the start of a segment nor at the end of the
 * log. Earlier clean stops have left those behind. */
static int remove_old_snapshots(struct kb_fs *fs, struct log_closing *c)
{
    const struct log_seal *s = &c->seal;
    struct log_bases snapshots = {0};
    struct log_bases segments = {0};
    int r = log_bases_list(fs, s->dir, ".snapshot", &snapshots);
    if (r == 0)
        r = log_bases_list(fs, s->dir, ".log", &segments);
    size_t k = 0;
    for (size_t i = 0; r == 0 && i < snapshots.count; i++) {
        int64_t offset = snapshots.bases[i];
        while (k < segments.count && segments.bases[k] < offset)
            k++;
        if (offset == s->end_offset || (k < segments.count && segments.bases[k] == offset))
            continue;
        char *path = log_segment_path(s->dir, offset, ".snapshot");
        r = kb_fs_unlink(fs, path);
        (void)kb_free(path);
        c->directory_dirty = true;
    }
    log_bases_release(&snapshots);
    log_bases_release(&segments);
    return r;
}

static void forget_files(struct log_closing *c)
{
    while (c->files_count > 0)
        (void)kb_free(c->files[--c->files_count].path);
}

static void fail_all(struct log_closing **batch, size_t count, int result)
{
    for (size_t i = 0; i < count; i++) {
        if (batch[i]->result == 0)
            batch[i]->result = result;
    }
}

/* A failed sync is final (rule 9.3). Linux reports a write error only once, so the journal and
 * these syncs must share their errors. */
static void sync_segments(struct kb_fs *fs, struct log_closing **batch, size_t count,
                          struct dirty *segments)
{
    int r = dirty_sync(fs, segments);
    r = r == -KB_ENOSPC ? -KB_EIO : r;
    for (size_t i = 0; i < count; i++) {
        int *journal_error = batch[i]->seal.debt.sync_error;
        if (journal_error != NULL && *journal_error == 0)
            *journal_error = r;
        int error = journal_error != NULL ? *journal_error : r;
        if (error < 0)
            batch[i]->result = error;
    }
}

static void close_batch(struct kb_fs *fs, struct log_closing **batch, size_t count)
{
    struct dirty segments = {0};
    struct dirty dirty = {0};
    for (size_t i = 0; i < count; i++) {
        struct log_closing *c = batch[i];
        c->result = prepare_segment(fs, c, &segments);
        if (c->result == 0 && c->seal.dir != NULL)
            stage_files(fs, c, &dirty);
    }
    sync_segments(fs, batch, count, &segments);
    fail_all(batch, count, dirty_sync(fs, &dirty));
    for (size_t i = 0; i < count; i++) {
        if (install(fs, batch[i], true))
            dirty_add(&dirty, kb_strdup(batch[i]->seal.dir), KB_FS_DIR);
    }
    fail_all(batch, count, dirty_sync(fs, &dirty));
    for (size_t i = 0; i < count; i++) {
        struct log_closing *c = batch[i];
        c->directory_dirty |= install(fs, c, false);
        forget_files(c);
        if (c->result == 0 && c->seal.dir != NULL)
            c->result = remove_old_snapshots(fs, c);
        if (c->result == 0 && c->seal.dir != NULL && c->directory_dirty)
            dirty_add(&dirty, kb_strdup(c->seal.dir), KB_FS_DIR);
    }
    fail_all(batch, count, dirty_sync(fs, &dirty));
}

static int close_alone(struct kb_job *job, struct kb_fs *fs)
{
    struct log_closing *c = (struct log_closing *)LOG_JOB_OF(job);
    close_batch(fs, &c, 1);
    return c->result;
}

static int batch_run(struct kb_job *job, struct kb_fs *fs)
{
    struct log_closer *closer = (struct log_closer *)job;
    close_batch(fs, closer->batch, closer->count);
    /* A batch needs space for the old and the new files of all its logs, so a log that found no
     * space is tried again alone. */
    for (size_t i = 0; closer->count > 1 && i < closer->count; i++) {
        if (closer->batch[i]->result == -KB_ENOSPC)
            close_batch(fs, &closer->batch[i], 1);
    }
    return 0;
}

/* ---- on the state loop ---- */

static void batch_start(struct log_closer *closer)
{
    while (closer->count < LOG_CLOSER_BATCH_MAX && !STAILQ_EMPTY(&closer->waiting)) {
        closer->batch[closer->count++] = STAILQ_FIRST(&closer->waiting);
        STAILQ_REMOVE_HEAD(&closer->waiting, link);
    }
    if (closer->count > 0)
        kb_lane_job(closer->env, closer->lane, &closer->job);
}

static void batch_done(struct kb_job *job, int result)
{
    struct log_closer *closer = (struct log_closer *)job;
    for (size_t i = 0; i < closer->count; i++) {
        struct log_closing *c = closer->batch[i];
        c->j.job.done(&c->j.job, result < 0 ? result : c->result);
    }
    closer->count = 0;
    batch_start(closer);
}

static void closer_add(struct log_closer *closer, struct log *log, struct log_closing *c)
{
    if (closer->env == NULL) {
        closer->job = (struct kb_job){.run = batch_run, .done = batch_done};
        closer->env = log->env;
        closer->lane = log_files_lane(log);
        STAILQ_INIT(&closer->waiting);
    }
    KB_ASSERT(closer->lane.disk == log->lane.disk);
    STAILQ_INSERT_TAIL(&closer->waiting, c, link);
    if (closer->count == 0)
        batch_start(closer);
}

static void close_release(struct log_work *work)
{
    struct log_closing *c = (struct log_closing *)work;
    log_seal_release(&c->seal);
    forget_files(c);
    (void)kb_free(c);
}

static void close_end(void *arg)
{
    struct log *log = arg;
    if (LIST_EMPTY(&log->works))
        log_step_done(log, log->close_result);
}

/* The caller of the close frees the log, so its callback waits until the reads on other threads
 * have returned. No new read begins. */
static void close_finish(struct log *log, struct log_job *j, int result)
{
    log->phase = LOG_CLOSED;
    log->close_result = result;
    log->doom_timer = kb_timer_free(log->doom_timer);
    log->space_timer = kb_timer_free(log->space_timer);
    log->close_timer = kb_timer_new(log->env, close_end, log);
    close_end(log);
}

static void close_begin(struct log *log, struct log_step *step)
{
    struct log_closing *c = kb_new(struct log_closing);
    c->failure = log->failure != 0 ? log->failure : log->damaged ? -KB_ECORRUPT : 0;
    if (log->failure == 0 && !log->deleting)
        c->seal.debt = log_journal_debt(log->journal, log->dir);
    if (c->failure == 0 && !log->deleting) {
        log_seal_take(log, &c->seal, log->durable < log->end);
        c->has_reservation = log->allocated_bytes > c->seal.size_bytes;
    }
    /* The directory must be synced now, because a start after a clean close syncs none. */
    c->directory_dirty = log->files_changed;
    if (log->closer == NULL) {
        log_job_lane(log, &c->j, close_alone, close_finish, close_release);
        return;
    }
    log_job_prepare(log, &c->j, NULL, close_finish, close_release);
    closer_add(log->closer, log, c);
}

void log_close_with(struct log *log, struct log_closer *closer, log_done_fn *fn, void *user)
{
    KB_ASSERT(log_is_open(log));
    log->phase = LOG_CLOSING;
    log->closer = closer;
    log_step_queue(log, log_step_new(close_begin, true, fn, user));
}

void log_close(struct log *log, log_done_fn *fn, void *user)
{
    log_close_with(log, NULL, fn, user);
}

void log_close_to_delete(struct log *log, log_done_fn *fn, void *user)
{
    log->deleting = true;
    log_close(log, fn, user);
}
