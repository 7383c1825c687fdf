/* Deletes logs, or renames them as stray. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "proto/base/err.h"
#include "proto/base/log.h"
#include "proto/base/mem.h"
#include "replication/log/dir/trash_private.h"
#include "replication/log/format/names.h"

enum { SWEEP_PATHS_BYTES = 1024 }; /* about ten logs share the wait for a worker */

static int move_run(struct dir_op *op, struct kb_fs *fs)
{
    int r = kb_fs_rename(fs, op->path, op->to);
    if (r == -KB_ENOENT)
        return 0; /* the log never was on this disk */
    return r < 0 ? r : kb_fs_sync_dir(fs, op->parent);
}

static struct dir_op *move_new(struct log_dir *dir, struct log_dir_log *log, const char *suffix,
                               log_dir_done_fn *fn, void *arg)
{
    struct dir_op *op = dir_op_new(dir, "renaming of a log", move_run, fn, arg);
    op->moves = true;
    char *name = dir_log_name_aside(log->name, kb_env_random_u64(dir->env), suffix);
    op->path = kb_strdup(log->path);
    op->parent = kb_strdup(dir->path);
    op->to = dir_join(dir->path, name);
    (void)kb_free(name);
    return op;
}

/* The log can do without its saved offsets, but not with those of an earlier attempt. */
static int save_marks(struct dir_op *op, struct kb_fs *fs)
{
    int r = op->data.size > 0 ? dir_aside_save(fs, op->path, &op->data) : 0;
    if (r == -KB_ENOSPC) {
        char *file = dir_join(op->path, LOG_FILE_SET_ASIDE);
        r = kb_fs_unlink(fs, file);
        (void)kb_free(file);
    }
    return r == -KB_ENOENT ? 0 : r;
}

static int aside_run(struct dir_op *op, struct kb_fs *fs)
{
    int r = save_marks(op, fs);
    if (r == 0)
        r = move_run(op, fs);
    uint64_t size_bytes = r == 0 ? dir_log_bytes(fs, op->to) : 0;
    if (size_bytes != 0)
        kb_log_warn("dir", "event=set_aside dir=%s bytes=%" PRIu64 " hint=\"%s\"", op->to,
                    size_bytes, DIR_STRAY_HINT);
    return r;
}

/* The log's checkpoints stay for as long as its directory has its name, because without them a
 * start would take corruption for a torn tail. */
static void aside_settle(struct dir_op *op, int result)
{
    if (result != -KB_ENOSPC)
        (void)log_dir_log_remove(op->dir, op->log);
}

void log_dir_set_aside(struct log_dir *dir, struct log_dir_log *log, log_dir_done_fn *fn, void *arg)
{
    struct dir_op *op = move_new(dir, log, DIR_SUFFIX_STRAY, fn, arg);
    op->work = aside_run;
    op->log = log;
    op->settle = aside_settle;
    if (dir_trash_is_enabled(dir))
        dir_aside_of(log, &op->data);
    dir_op_submit(op);
}

bool log_dir_is_leaving(const struct log_dir *dir, const char *topic, int32_t partition)
{
    const struct dir_op *op = NULL;
    char *name = kb_asprintf("%s-%" PRId32, topic, partition);
    char *path = dir_join(dir->path, name);
    bool leaving = false;
    TAILQ_FOREACH(op, &dir->ops, link)
    {
        leaving = leaving ||
                  (op->moves && (dir->ignores_case ? strcasecmp : strcmp)(op->path, path) == 0);
    }
    (void)kb_free(name);
    (void)kb_free(path);
    return leaving;
}

/* The operation's data holds the paths, each with its NUL. */
static int remove_run(struct dir_op *op, struct kb_fs *fs)
{
    for (size_t at = 0; at < op->data.size;) {
        const char *path = (const char *)op->data.data + at;
        int r = dir_log_remove(fs, path);
        if (r < 0 && r != -KB_ENOENT)
            return r;
        at += strlen(path) + 1;
    }
    return 0;
}

/* The rename found no space. */
static int remove_in_place_run(struct dir_op *op, struct kb_fs *fs)
{
    int r = dir_log_remove_in_place(fs, op->path);
    return r < 0 && r != -KB_ENOENT ? r : kb_fs_sync_dir(fs, op->parent);
}

/* One at a time: thousands would occupy every worker, and requests need those too. */
static void sweep_next(struct log_dir *dir)
{
    struct dir_op *op = TAILQ_FIRST(&dir->sweeps);
    dir->sweeping = op != NULL;
    if (op == NULL)
        return;
    TAILQ_REMOVE(&dir->sweeps, op, link);
    dir_op_submit_background(op);
}

static void sweep_settle(struct dir_op *op, int result)
{
    sweep_next(op->dir);
}

static void sweep_add(struct log_dir *dir, const char *path)
{
    struct dir_op *sweep = TAILQ_LAST(&dir->sweeps, dir_op_list);
    if (sweep == NULL || sweep->data.size >= SWEEP_PATHS_BYTES) {
        sweep = dir_op_new(dir, "removal of a log", remove_run, NULL, NULL);
        sweep->path = kb_strdup(dir->path);
        sweep->job.housekeeping = true;
        sweep->settle = sweep_settle;
        TAILQ_INSERT_TAIL(&dir->sweeps, sweep, link);
    }
    kb_buf_append(&sweep->data, path, strlen(path) + 1);
    if (!dir->sweeping)
        sweep_next(dir);
}

/* The rename is durable: the bytes may go in their own time, off the Raft lane. Without space for
 * it they go where they are, and the log is leaving until then. */
static void delete_settle(struct dir_op *op, int result)
{
    if (result == 0)
        sweep_add(op->dir, op->to);
    if (result != -KB_ENOSPC)
        return;
    struct dir_op *sweep = dir_op_new(op->dir, "removal of a log", remove_in_place_run, op->fn,
                                      op->arg);
    sweep->path = kb_strdup(op->path);
    sweep->moves = true;
    sweep->parent = kb_strdup(op->parent);
    op->fn = NULL;
    dir_op_submit_background(sweep);
}

/* Also renames the logs of the deletions that wait directly behind it, so that all share one sync.
 * Those operations exist until their own turn on this lane. */
static int delete_run(struct dir_op *op, struct kb_fs *fs)
{
    bool renamed = false;
    size_t count = 0;
    if (op->ran_early)
        return op->result;
    for (struct dir_op *o = op; o != NULL; o = o->result == 0 ? o->next_deletion : NULL) {
        int r = kb_fs_rename(fs, o->path, o->to);
        o->result = r == -KB_ENOENT ? 0 : r; /* ENOENT: the log never was on this disk */
        o->ran_early = true;
        renamed |= r == 0;
        count++;
    }
    int synced = renamed ? kb_fs_sync_dir(fs, op->parent) : 0;
    for (struct dir_op *o = op; count > 0; o = o->next_deletion, count--)
        o->result = o->result < 0 ? o->result : synced;
    return op->result;
}

void log_dir_delete(struct log_dir *dir, struct log_dir_log *log, log_dir_done_fn *fn, void *arg)
{
    struct dir_op *op = move_new(dir, log, DIR_SUFFIX_DELETE, fn, arg);
    struct dir_op *previous = TAILQ_LAST(&dir->ops, dir_op_list);
    op->work = delete_run;
    op->settle = delete_settle;
    dir_op_submit(op);
    if (dir->failed == 0 && previous != NULL && previous->settle == delete_settle)
        previous->next_deletion = op;
    (void)log_dir_log_remove(dir, log);
}
