#include "replication/log/dir/dir.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "proto/base/assert.h"
#include "proto/base/err.h"
#include "proto/base/log.h"
#include "proto/base/mem.h"
#include "replication/log/dir/dir_state.h"
#include "replication/log/dir/trash_private.h"

struct dir_open {
    struct kb_job job;
    struct log_dir *dir;
    struct dir_start start;
};

static void close_step(struct log_dir *dir);

/* ---- operations ---- */

struct dir_op *dir_op_new(struct log_dir *dir, const char *what,
                          int (*work)(struct dir_op *, struct kb_fs *), log_dir_done_fn *fn,
                          void *arg)
{
    struct dir_op *op = kb_new(struct dir_op);
    op->dir = dir;
    op->what = what;
    op->work = work;
    op->fn = fn;
    op->arg = arg;
    return op;
}

static void op_free(struct dir_op *op)
{
    (void)kb_free(op->path);
    (void)kb_free(op->to);
    (void)kb_free(op->spare);
    (void)kb_free(op->parent);
    kb_buf_release(&op->data);
    (void)kb_free(op);
}

static int op_run(struct kb_job *job, struct kb_fs *fs)
{
    struct dir_op *op = (struct dir_op *)job;
    return op->work(op, fs);
}

static void note_result(struct log_dir *dir, int result, const char *what)
{
    if (result >= 0 || result == -KB_ENOSPC || dir->failed != 0)
        return;
    dir->failed = result;
    if (dir->journal != NULL)
        log_journal_freeze(dir->journal);
    if (dir->on_failed != NULL)
        dir->on_failed(dir->on_failed_arg, result, what);
}

bool log_dir_has_failed(const struct log_dir *dir)
{
    return dir->failed != 0;
}

void log_dir_abandon(struct log_dir *dir)
{
    dir->on_failed = NULL;
    note_result(dir, -KB_EIO, NULL);
}

static void op_done(struct kb_job *job, int result)
{
    struct dir_op *op = (struct dir_op *)job;
    struct log_dir *dir = op->dir;
    TAILQ_REMOVE(&dir->ops, op, link);
    note_result(dir, result, op->what);
    if (op->settle != NULL)
        op->settle(op, result);
    if (result == 0)
        result = op->verdict;
    log_dir_done_fn *fn = op->fn;
    void *arg = op->arg;
    bool last = op->sole; /* the end of log_dir_close: fn may free the directory */
    op_free(op);
    if (fn != NULL)
        fn(arg, result);
    if (!last)
        close_step(dir);
}

static int refuse_run(struct dir_op *op, struct kb_fs *fs)
{
    (void)fs;
    return op->result;
}

/* After a failure nothing more is written: what the disk holds is not known (9.3). */
void dir_op_submit_to(struct dir_op *op, enum kb_lane_kind lane)
{
    struct log_dir *dir = op->dir;
    KB_ASSERT(dir->opening == NULL);
    if (dir->failed != 0 && !op->sole) {
        op->work = refuse_run;
        op->result = dir->failed;
    }
    op->job.run = op_run;
    op->job.done = op_done;
    TAILQ_INSERT_TAIL(&dir->ops, op, link);
    kb_lane_job(dir->env, kb_lane_of(dir->disk, lane), &op->job);
}

void dir_op_submit(struct dir_op *op)
{
    dir_op_submit_to(op, KB_LANE_RAFT);
}

void dir_op_submit_background(struct dir_op *op)
{
    op->job.run = op_run;
    op->job.done = op_done;
    TAILQ_INSERT_TAIL(&op->dir->ops, op, link);
    kb_disk_job(op->dir->env, op->dir->disk, &op->job);
}

void dir_op_submit_unordered(struct dir_op *op)
{
    if (op->dir->failed != 0) {
        op->work = refuse_run;
        op->result = op->dir->failed;
    }
    dir_op_submit_background(op);
}

int dir_op_replace(struct dir_op *op, struct kb_fs *fs)
{
    return kb_fs_replace(fs, op->path, op->data.data, op->data.size);
}

void log_dir_write_file(struct log_dir *dir, const char *name, const void *data, size_t size,
                        log_dir_done_fn *fn, void *arg)
{
    struct dir_op *op = dir_op_new(dir, name, dir_op_replace, fn, arg);
    op->what = "a file of the data directory";
    op->path = dir_join(dir->path, name);
    kb_buf_append(&op->data, data, size);
    dir_op_submit(op);
}

static int unlink_run(struct dir_op *op, struct kb_fs *fs)
{
    int r = kb_fs_unlink(fs, op->path);
    return r == -KB_ENOENT ? 0 : r;
}

void log_dir_remove_file(struct log_dir *dir, const char *name)
{
    struct dir_op *op = dir_op_new(dir, "a file of the data directory", unlink_run, NULL, NULL);
    op->path = dir_join(dir->path, name);
    dir_op_submit(op);
}

/* Nobody reads the lock file, and both kinds of lock outlast the closing of another descriptor. */
int log_dir_probe(struct kb_fs *fs, const char *root)
{
    struct kb_fd *fd = NULL;
    char *path = dir_join(root, DIR_FILE_LOCK);
    int r = kb_fs_open(fs, path, KB_FS_WRITE, &fd);
    (void)kb_free(path);
    if (r == 0)
        r = kb_fs_pwrite(fs, fd, "\n", 1, 0);
    if (r == 0)
        r = kb_fs_sync(fs, fd);
    (void)kb_fs_close(fs, fd);
    return r;
}

/* ---- identity ---- */

static struct dir_op *state_op(struct log_dir *dir, log_dir_done_fn *fn, void *arg)
{
    struct dir_op *op = dir_op_new(dir, DIR_FILE_STATE, dir_op_replace, fn, arg);
    op->path = dir_join(dir->path, DIR_FILE_STATE);
    dir->state.meta = dir->meta;
    dir_state_format(&dir->state, &op->data);
    return op;
}

static void write_state(struct log_dir *dir, log_dir_done_fn *fn, void *arg)
{
    dir_op_submit(state_op(dir, fn, arg));
}

/* The copy is never the newer one. It may lag, so a full disk does not wait for it. */
static int replace_with_copy(struct dir_op *op, struct kb_fs *fs)
{
    int r = dir_op_replace(op, fs);
    if (r < 0)
        return r;
    r = kb_fs_replace(fs, op->to, op->data.data, op->data.size);
    return r == -KB_ENOSPC ? 0 : r;
}

static void write_meta(struct log_dir *dir, log_dir_done_fn *fn, void *arg)
{
    struct dir_op *op = dir_op_new(dir, DIR_FILE_META, dir_op_replace, fn, arg);
    op->path = dir_join(dir->path, DIR_FILE_META);
    dir_meta_format(&dir->meta, &op->data);
    dir_op_submit(op);
}

void log_dir_set_cluster_id(struct log_dir *dir, const char *cluster_id, log_dir_done_fn *fn,
                            void *arg)
{
    KB_ASSERT(strlen(cluster_id) < sizeof(dir->meta.cluster_id));
    (void)snprintf(dir->meta.cluster_id, sizeof(dir->meta.cluster_id), "%s", cluster_id);
    write_state(dir, NULL, NULL); /* the copy first: a start takes the id from whichever has it */
    write_meta(dir, fn, arg);
}

void log_dir_set_broker_epoch(struct log_dir *dir, int64_t epoch, log_dir_done_fn *fn, void *arg)
{
    dir->state.broker_epoch = epoch;
    (void)snprintf(dir->state.boot_id, sizeof(dir->state.boot_id), "%s", dir->boot_id);
    struct dir_op *op = state_op(dir, fn, arg);
    op->work = replace_with_copy;
    op->to = dir_join(dir->path, DIR_FILE_STATE_COPY);
    dir_op_submit(op);
}

void log_dir_set_creations(struct log_dir *dir, uint64_t raft_index, log_dir_done_fn *fn, void *arg)
{
    dir->state.creations_index = raft_index;
    write_state(dir, fn, arg);
}

/* ---- the journal ---- */

static void journal_failed(void *arg, int result)
{
    note_result(arg, result, LOG_JOURNAL_FILE);
}

static void journal_closed(void *arg)
{
    close_step(arg);
}

static void allow_formats(struct log_dir *dir)
{
    if (dir->journal != NULL && dir->durable_version >= LOG_DIR_V2)
        log_journal_enable(dir->journal);
    if (dir->durable_version >= LOG_DIR_V3)
        log_journal_overlap_rolls(dir->journal);
}

static void meta_raised(void *arg, int result)
{
    struct log_dir *dir = arg;
    dir->raise_retry_ms = result == 0 ? 0 : kb_env_now_ms(dir->env) + dir->interval_ms;
    if (result == 0)
        dir->durable_version = dir->meta.version;
    allow_formats(dir);
}

/* The version is raised in both kvorum.state and meta.properties. The first release repairs or
 * ignores either file alone, and the offline commands of later releases take a kvorum.state that
 * they cannot parse for a lost one. */
static void state_raised(void *arg, int result)
{
    if (result == 0)
        write_meta(arg, meta_raised, arg);
    else
        meta_raised(arg, result);
}

void log_dir_raise_version(struct log_dir *dir, enum log_dir_version version)
{
    if (dir->opening != NULL || dir->closing)
        return;
    allow_formats(dir);
    if (dir->durable_version >= version || kb_env_now_ms(dir->env) < dir->raise_retry_ms)
        return;
    dir->raise_retry_ms = UINT64_MAX;
    if (dir->meta.version < version)
        dir->meta.version = version;
    write_state(dir, state_raised, dir);
}

struct log_journal *log_dir_journal(struct log_dir *dir)
{
    return dir->journal;
}

/* ---- stop ---- */

/* The marker is the very last write (8.5); the lock goes even if there may be no marker. */
static int farewell_run(struct dir_op *op, struct kb_fs *fs)
{
    int r = op->result;
    if (r == 0 && op->data.size > 0)
        r = kb_fs_replace(fs, op->path, op->data.data, op->data.size);
    if (r != -KB_ECRASHED)
        kb_fs_unlock(fs, op->to);
    return r;
}

static void close_step(struct log_dir *dir)
{
    if (!dir->closing || !TAILQ_EMPTY(&dir->ops))
        return;
    for (int m = 0; m < LOG_DIR_MARK_COUNT_ && dir->failed == 0; m++)
        if (dir->checkpoints[m].saved != dir->checkpoints[m].changed &&
            dir->checkpoints[m].changed != dir->close_tried[m]) {
            dir->close_tried[m] = dir->checkpoints[m].changed;
            dir_checkpoint_start(dir, (enum log_dir_mark)m);
        }
    if (TAILQ_EMPTY(&dir->ops) && dir->failed == 0)
        dir_copies_close(dir);
    if (!TAILQ_EMPTY(&dir->ops) || (dir->journal != NULL && !log_journal_close(dir->journal)))
        return;
    struct dir_op *op = dir_op_new(dir, DIR_FILE_MARKER, farewell_run, dir->close_fn,
                                   dir->close_arg);
    op->path = dir_join(dir->path, DIR_FILE_MARKER);
    op->to = dir_join(dir->path, DIR_FILE_LOCK);
    if (dir->close_epoch >= 0)
        dir_marker_format(dir->close_epoch, &op->data);
    op->result = dir->failed;
    op->sole = true;
    dir_op_submit(op);
}

void log_dir_close(struct log_dir *dir, int64_t broker_epoch, log_dir_done_fn *fn, void *arg)
{
    KB_ASSERT(!dir->closing);
    dir->closing = true;
    dir->close_epoch = broker_epoch;
    dir->close_fn = fn;
    dir->close_arg = arg;
    close_step(dir);
}

/* ---- start ---- */

static int open_run(struct kb_job *job, struct kb_fs *fs)
{
    return dir_start_run(&((struct dir_open *)job)->start, fs);
}

static void open_free(struct dir_open *o)
{
    dir_start_release(&o->start);
    (void)kb_free(o);
}

static void take_found(struct log_dir *dir, const struct dir_start *s, struct log_dir_found *found,
                       struct log_dir_found_log *logs)
{
    dir->meta = s->meta;
    dir->state = s->state;
    /* The lower version counts. A lost kvorum.state has version 0, so the next raise writes that
     * file again. */
    dir->durable_version = s->meta.version < s->state.meta.version ? s->meta.version
                                                                   : s->state.meta.version;
    dir->ignores_case = s->ignores_case;
    dir_space_adopt(dir, &s->space);
    dir_trash_start(dir, s);
    for (size_t i = 0; i < s->log_count; i++)
        logs[i] = (struct log_dir_found_log){
            .topic = s->logs[i].topic,
            .partition = s->logs[i].partition,
            .topic_id = s->logs[i].topic_id,
            .log = log_dir_log_add(dir, s->logs[i].topic, s->logs[i].partition),
        };
    dir_take_marks(dir, s);
    *found = (struct log_dir_found){
        .directory_id = s->meta.directory_id,
        .fresh = s->fresh,
        .cluster_id = s->meta.cluster_id[0] == '\0' ? NULL : dir->meta.cluster_id,
        .clean = s->clean,
        .clean_broker_epoch = s->clean_broker_epoch,
        .broker_epoch = s->state.broker_epoch,
        .same_boot = dir->boot_id[0] != '\0' && strcmp(dir->boot_id, s->state.boot_id) == 0,
        .creations_index = s->state.creations_index,
        .logs = logs,
        .log_count = s->log_count,
        .reserve_missing = s->reserve_bytes != 0 && !s->space.reserve_present,
    };
}

static void open_done(struct kb_job *job, int result)
{
    struct dir_open *o = (struct dir_open *)job;
    struct log_dir *dir = o->dir;
    struct log_dir_found found = {0};
    struct log_dir_found_log *logs = NULL;
    dir->opening = NULL;
    if (result == 0) {
        logs = kb_new_array(struct log_dir_found_log, o->start.log_count);
        take_found(dir, &o->start, &found, logs);
        if (o->start.repaired)
            kb_log_error("dir", "event=meta_repaired dir=%s why=\"meta.properties was corrupt\"",
                         dir->path);
        dir->last_checkpoint_ms = kb_env_now_ms(dir->env);
        dir->open_fn(dir->open_arg, dir, 0, NULL, &found);
    } else {
        const char *reason = o->start.reason;
        dir->open_fn(dir->open_arg, dir, result, reason != NULL ? reason : kb_err_text(result),
                     NULL);
    }
    (void)kb_free(logs);
    open_free(o);
}

struct log_dir *log_dir_open(struct kb_env *env, const struct log_dir_options *options,
                             log_dir_open_fn *fn, void *arg)
{
    struct log_dir *dir = kb_new(struct log_dir);
    struct dir_open *o = kb_new(struct dir_open);
    uint8_t random[16];
    dir->env = env;
    dir->disk = options->disk;
    dir->path = kb_strdup(options->path);
    dir->boot_id = kb_strdup(options->boot_id != NULL ? options->boot_id : "");
    dir->space.volume.limits = (struct log_volume_limits){dir->path, options->reserve_bytes};
    dir->interval_ms = options->checkpoint_interval_ms;
    dir->on_failed = options->on_failed;
    dir->on_failed_arg = options->arg;
    dir->open_fn = fn;
    dir->open_arg = arg;
    dir->opening = o;
    TAILQ_INIT(&dir->ops);
    TAILQ_INIT(&dir->sweeps);
    TAILQ_INIT(&dir->copies.queue);
    TAILQ_INIT(&dir->copies.file.waiters);
    TAILQ_INIT(&dir->copies.file.ready);
    for (int m = 0; m < LOG_DIR_MARK_COUNT_; m++) {
        TAILQ_INIT(&dir->checkpoints[m].waiters);
        TAILQ_INIT(&dir->checkpoints[m].ready);
    }
    struct log_journal_options journal = {.root = dir->path,
                                          .disk = dir->disk,
                                          .file_bytes = options->journal_file_bytes,
                                          .interval_ms = options->journal_interval_ms,
                                          .group = options->saturation_group,
                                          .on_failed = journal_failed,
                                          .on_closed = journal_closed,
                                          .arg = dir};
    if (journal.file_bytes != 0)
        dir->journal = log_journal_new(env, &journal);
    o->dir = dir;
    o->start.path = kb_strdup(options->path);
    o->start.cluster_id = options->cluster_id != NULL ? kb_strdup(options->cluster_id) : NULL;
    o->start.node_id = options->node_id;
    o->start.journal_file_bytes = options->journal_file_bytes;
    o->start.reserve_bytes = options->reserve_bytes;
    kb_env_random(env, random, sizeof(random));
    kb_uuid_from_random(&o->start.new_directory_id, random);
    o->job.run = open_run;
    o->job.done = open_done;
    kb_lane_job(env, kb_lane_of(dir->disk, KB_LANE_RAFT), &o->job);
    return dir;
}

struct log_dir *log_dir_free(struct log_dir *dir)
{
    struct dir_op *op = NULL;
    struct dir_waiter *w = NULL;
    if (dir == NULL)
        return NULL;
    if (dir->opening != NULL)
        open_free(dir->opening);
    TAILQ_CONCAT(&dir->ops, &dir->sweeps, link);
    while ((op = TAILQ_FIRST(&dir->ops)) != NULL) {
        TAILQ_REMOVE(&dir->ops, op, link);
        op_free(op);
    }
    TAILQ_CONCAT(&dir->checkpoints[0].waiters, &dir->copies.file.waiters, link);
    for (int m = 0; m < LOG_DIR_MARK_COUNT_; m++)
        while ((w = TAILQ_FIRST(&dir->checkpoints[m].waiters)) != NULL) {
            TAILQ_REMOVE(&dir->checkpoints[m].waiters, w, link);
            (void)kb_free(w);
        }
    while (dir->logs != NULL)
        (void)log_dir_log_remove(dir, dir->logs);
    for (int m = 0; m < LOG_DIR_MARK_COUNT_; m++)
        dir_checkpoint_prune(&dir->checkpoints[m], UINT64_MAX);
    dir_trash_free(dir);
    (void)log_journal_free(dir->journal);
    (void)kb_free(dir->path);
    (void)kb_free(dir->boot_id);
    return kb_free(dir);
}
