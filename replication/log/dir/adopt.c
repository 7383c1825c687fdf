/* Puts a trash entry or a stray log back into service. The checkpoints get its offsets before it
 * gets its name, because a start ignores the offsets of a log that is not there. */
#include <string.h>

#include "proto/base/assert.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/base/mutant.h"
#include "replication/log/dir/stray.h"
#include "replication/log/dir/trash_private.h"
#include "replication/log/format/names.h"

/* What the jobs work on; kept in op->data. */
struct adoption {
    struct dir_aside aside;
    struct kb_uuid topic_id;
    struct log_journal_point fence;
    int32_t epoch_limit;
    bool from_trash;
    bool has_fence;
    int verdict; /* no failure of the disk, so it is not the job's result */
};

static struct adoption *adoption_of(struct dir_op *op)
{
    return (struct adoption *)(void *)op->data.data;
}

static struct dir_op *op_new(struct log_dir *dir, struct log_dir_log *log, const char *name,
                             int (*work)(struct dir_op *, struct kb_fs *), log_dir_done_fn *fn,
                             void *arg)
{
    const struct adoption a = {.from_trash = dir_trash_find_named(dir, name) != NULL};
    struct dir_op *op = dir_op_new(dir, "restoring of a log", work, fn, arg);
    kb_buf_append(&op->data, &a, sizeof(a));
    op->log = log;
    op->path = dir_join(dir->path, name);
    op->spare = kb_strdup(name);
    op->parent = kb_strdup(dir->path);
    return op;
}

/* ---- the marks ---- */

static int marks_run(struct dir_op *op, struct kb_fs *fs)
{
    struct adoption *a = adoption_of(op);
    struct log_stray_facts facts;
    int saved = dir_aside_load(fs, op->path, &a->aside);
    if (saved < 0 && saved != -KB_ENOENT && saved != -KB_ECORRUPT)
        return saved;
    if (saved == 0 && a->from_trash)
        return 0;
    int r = a->from_trash || log_stray_name_is_valid(op->spare)
                ? log_stray_inspect(fs, op->parent, op->spare, &facts)
                : -KB_ENOENT;
    if (r == -KB_ENOENT || (r == 0 && !a->from_trash && facts.last_epoch >= a->epoch_limit)) {
        a->verdict = r < 0 ? r : -KB_ELIMIT;
        r = a->from_trash ? dir_log_remove_in_place(fs, op->path) : 0;
        return r == -KB_ENOENT ? 0 : r;
    }
    if (r < 0)
        return r;
    for (int m = 0; saved < 0 && m < LOG_DIR_MARK_COUNT_; m++)
        a->aside.marks[m] = -1;
    /* It was synced when it was closed. Recovery must not take corruption for a torn tail and
     * truncate the records behind it. */
    a->aside.marks[LOG_DIR_DURABLE] = facts.end_offset;
    return 0;
}

static void marks_settle(struct dir_op *op, int result)
{
    const struct adoption *a = adoption_of(op);
    struct log_dir *dir = op->dir;
    struct log_trash_entry *e = a->from_trash ? dir_trash_find_named(dir, op->spare) : NULL;
    op->verdict = a->verdict;
    if (a->verdict < 0 && e != NULL)
        dir_trash_remove(dir, e);
    for (int m = 0; result == 0 && a->verdict == 0 && m < LOG_DIR_MARK_COUNT_; m++) {
        log_dir_mark_set(dir, op->log, (enum log_dir_mark)m, a->aside.marks[m]);
        if (!KB_MUTANT("restore-before-checkpoints"))
            op->log->gone[m] = dir->checkpoints[m].changed;
    }
}

void log_adopt_marks(struct log_dir *dir, struct log_dir_log *log, const char *name,
                     int32_t epoch_limit, log_dir_done_fn *fn, void *arg)
{
    struct dir_op *op = op_new(dir, log, name, marks_run, fn, arg);
    adoption_of(op)->epoch_limit = epoch_limit;
    op->settle = marks_settle;
    dir_op_submit_unordered(op);
}

/* ---- the files ---- */

static int replace_file(struct kb_fs *fs, const char *dir, const char *name, struct kb_view text)
{
    char *path = dir_join(dir, name);
    int r = kb_fs_replace(fs, path, text.data, text.size);
    (void)kb_free(path);
    return r;
}

/* Without `gaps_below`, gaps may be anywhere. A stray log may be corrupt, so all of it is read. */
static int prepare_stray(struct kb_fs *fs, const char *dir, const struct kb_uuid *topic_id)
{
    struct kb_buf old = {0};
    struct kb_buf text = {0};
    char id[KB_UUID_TEXT_SIZE];
    char *path = dir_join(dir, LOG_FILE_METADATA);
    int r = kb_fs_read_all(fs, path, DIR_SMALL_FILE_MAX, &old);
    const uint8_t *gaps = r == 0 && old.size > 0 ? memmem(old.data, old.size, "\ngaps_below: ", 13)
                                                 : NULL;
    kb_uuid_format(topic_id, id);
    kb_buf_printf(&text, "version: 0\ntopic_id: %s", id);
    if (gaps != NULL)
        kb_buf_append(&text, gaps, old.size - (size_t)(gaps - old.data));
    if (r == 0 || r == -KB_ENOENT || r == -KB_ETOOBIG)
        r = replace_file(fs, dir, LOG_FILE_SUSPECT, kb_view_str("0\n"));
    if (r == 0)
        r = replace_file(fs, dir, LOG_FILE_METADATA, kb_view_of(text.data, text.size));
    kb_buf_release(&old);
    kb_buf_release(&text);
    (void)kb_free(path);
    return r;
}

/* The journal knows logs by name, and may still hold entries of one that had this name before. */
static int move_run(struct dir_op *op, struct kb_fs *fs)
{
    struct adoption *a = adoption_of(op);
    const struct log_journal_debt debt = {.segment = op->to, .fence = a->fence};
    int r = a->from_trash ? 0 : prepare_stray(fs, op->path, &a->topic_id);
    if (r == 0 && a->has_fence && !KB_MUTANT("restore-without-journal-fence"))
        r = log_journal_debt_fence(fs, &debt, op->path);
    if (r == 0)
        r = kb_fs_rename(fs, op->path, op->to);
    if (r == -KB_ENOENT) { /* an operator has removed it */
        a->verdict = r;
        return 0;
    }
    if (r == 0)
        r = kb_fs_sync_dir(fs, op->parent);
    if (r < 0)
        return r;
    char *file = dir_join(op->to, LOG_FILE_SET_ASIDE);
    r = kb_fs_unlink(fs, file);
    (void)kb_free(file);
    return r == -KB_ENOENT || r == -KB_ENOSPC ? 0 : r; /* it is written again before it is read */
}

static void move_settle(struct dir_op *op, int result)
{
    const struct adoption *a = adoption_of(op);
    op->verdict = a->verdict;
    if (!a->from_trash)
        return;
    struct log_trash_entry *e = dir_trash_find_named(op->dir, op->spare);
    KB_ASSERT(e != NULL);
    KB_ASSERT(e->state == LOG_TRASH_ADOPTING);
    if (result < 0)
        dir_trash_set_state(op->dir, e, LOG_TRASH_KEPT);
    else
        dir_trash_remove(op->dir, e);
}

void log_adopt(struct log_dir *dir, struct log_dir_log *log, const char *name,
               const struct kb_uuid *topic_id, log_dir_done_fn *fn, void *arg)
{
    struct dir_op *op = op_new(dir, log, name, move_run, fn, arg);
    struct adoption *a = adoption_of(op);
    struct log_journal_debt debt = log_journal_debt(dir->journal, log->path);
    for (int m = 0; m < LOG_DIR_MARK_COUNT_; m++)
        KB_ASSERT(dir->checkpoints[m].saved >= log->gone[m]);
    if (a->from_trash)
        dir_trash_set_state(dir, dir_trash_find_named(dir, name), LOG_TRASH_ADOPTING);
    else
        KB_ASSERT(log_stray_name_is_valid(name));
    a->topic_id = *topic_id;
    a->has_fence = debt.segment != NULL;
    a->fence = debt.fence;
    (void)kb_free(debt.segment);
    op->to = kb_strdup(log->path);
    op->settle = move_settle;
    dir_op_submit_unordered(op);
}
