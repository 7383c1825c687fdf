#include "replication/log/dir/staging.h"

#include <inttypes.h>
#include <string.h>

#include "proto/base/assert.h"
#include "proto/base/err.h"
#include "proto/base/log.h"
#include "proto/base/mem.h"
#include "replication/log/dir/trash_private.h"

static char *path_aside(const char *parent, const char *log_name, uint64_t random,
                        const char *suffix)
{
    char *name = dir_log_name_aside(log_name, random, suffix);
    char *path = dir_join(parent, name);
    (void)kb_free(name);
    return path;
}

void log_staging_init(struct log_staging *s, const char *log_path, uint64_t random)
{
    const char *slash = strrchr(log_path, '/');
    KB_ASSERT(slash != NULL);
    s->parent = kb_strndup(log_path, (size_t)(slash - log_path));
    s->path = path_aside(s->parent, slash + 1, random, DIR_SUFFIX_DELETE);
    s->stray = path_aside(s->parent, slash + 1, random, DIR_SUFFIX_STRAY);
}

void log_staging_release(struct log_staging *s)
{
    s->parent = kb_free(s->parent);
    s->path = kb_free(s->path);
    s->stray = kb_free(s->stray);
}

static int commit(struct kb_fs *fs, const struct log_staging *s)
{
    int r = kb_fs_sync_dir(fs, s->path);
    if (r == 0)
        r = kb_fs_rename(fs, s->path, s->stray);
    return r == 0 ? kb_fs_sync_dir(fs, s->parent) : r;
}

int log_staging_commit(struct kb_fs *fs, const struct log_staging *s)
{
    int r = commit(fs, s);
    if (r == 0)
        kb_log_warn("dir", "event=set_aside dir=%s bytes=%" PRIu64 " hint=\"%s\"", s->stray,
                    dir_log_bytes(fs, s->stray), DIR_STRAY_HINT);
    return r;
}

void log_staging_discard(struct kb_fs *fs, const struct log_staging *s)
{
    (void)dir_log_remove(fs, s->path);
}

void log_staging_for_trash(struct log_staging *s, const char *topic, int32_t partition,
                           const struct kb_uuid *topic_id)
{
    char *name = dir_trash_name(topic, partition, topic_id);
    (void)kb_free(s->stray);
    s->stray = dir_join(s->parent, name);
    (void)kb_free(name);
}

int log_staging_commit_trash(struct kb_fs *fs, const struct log_staging *s, int32_t partition,
                             int64_t end_offset)
{
    struct dir_aside aside = {.partition = partition};
    struct kb_buf text = {0};
    for (int mark = 0; mark < LOG_DIR_MARK_COUNT_; mark++)
        aside.marks[mark] = mark == LOG_DIR_DURABLE ? end_offset : -1;
    dir_aside_format(&aside, &text);
    int r = dir_aside_save(fs, s->path, &text);
    kb_buf_release(&text);
    if (r == 0)
        r = commit(fs, s);
    if (r != -KB_EEXIST)
        return r;
    log_staging_discard(fs, s); /* an attempt whose log was closed meanwhile has saved it */
    return kb_fs_sync_dir(fs, s->parent);
}

void log_staging_list_trash(struct log_dir *dir, const struct log_staging *s, uint64_t size_bytes)
{
    dir_trash_add(dir, strrchr(s->stray, '/') + 1, size_bytes, -1);
}

/* The journal knows logs by name, and may still hold entries of one that had this name before. */
static int rename_run(struct dir_op *op, struct kb_fs *fs)
{
    struct log_journal_debt debt = {.segment = op->spare};
    memcpy(&debt.fence, op->data.data, sizeof(debt.fence));
    int r = debt.segment != NULL ? log_journal_debt_fence(fs, &debt, op->path) : 0;
    if (r == 0)
        r = kb_fs_rename(fs, op->path, op->to);
    if (r == -KB_EEXIST || r == -KB_ENOENT) { /* an operator's doing, and no fault of the disk */
        op->verdict = r;
        return 0;
    }
    return r < 0 ? r : kb_fs_sync_dir(fs, op->parent);
}

void log_staging_install(struct log_dir *dir, const struct log_staging *s, struct log_dir_log *log,
                         log_dir_done_fn *fn, void *arg)
{
    struct log_journal_debt debt = log_journal_debt(dir->journal, log->path);
    struct dir_op *op = dir_op_new(dir, "moving of a log", rename_run, fn, arg);
    op->path = kb_strdup(s->path);
    op->to = kb_strdup(log->path);
    op->parent = kb_strdup(s->parent);
    op->spare = debt.segment;
    kb_buf_append(&op->data, &debt.fence, sizeof(debt.fence));
    dir_op_submit_unordered(op);
}

static int remove_run(struct dir_op *op, struct kb_fs *fs)
{
    int r = dir_log_remove(fs, op->path);
    return r == -KB_ENOENT ? 0 : r;
}

void log_staging_remove(struct log_dir *dir, const struct log_staging *s)
{
    struct dir_op *op = dir_op_new(dir, "removal of a log", remove_run, NULL, NULL);
    op->path = kb_strdup(s->path);
    dir_op_submit_unordered(op);
}
