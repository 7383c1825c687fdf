/* Puts a trash entry or a stray log back into service. The checkpoints get its offsets before it
 * gets its name, because a start ignores the offsets of a log that is not there. */
#include <string.h>

#include "proto/base/assert.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/base/mutant.h"
#include "replication/log/dir/copies.h"
#include "replication/log/dir/origin.h"
#include "replication/log/dir/stray.h"
#include "replication/log/dir/trash_private.h"
#include "replication/log/format/names.h"
#include "replication/log/format/text.h"

/* What the jobs work on; kept in op->data. */
struct adoption {
    struct dir_aside aside;
    struct kb_uuid topic_id;
    bool copies_fence;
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

/* Without set-aside and log-offsets, only the log's gaps tell what compaction may have purged. */
static int load_marks(struct kb_fs *fs, const char *path, struct adoption *a)
{
    struct log_offsets copy;
    int saved = dir_aside_load(fs, path, &a->aside);
    if (saved == -KB_ECORRUPT || (saved == -KB_ENOENT && a->from_trash))
        log_text_ignored(path, LOG_FILE_SET_ASIDE, "it is missing or corrupt",
                         "using " LOG_FILE_OFFSETS " and the segments");
    for (int m = 0; saved < 0 && m < LOG_DIR_MARK_COUNT_; m++)
        a->aside.marks[m] = -1;
    if (log_offsets_load(fs, path, &copy) == 0)
        dir_marks_merge(a->aside.marks, &copy);
    else if (saved < 0)
        a->aside.marks[LOG_DIR_PURGED] = LOG_DIR_PURGED_UNKNOWN;
    if (KB_MUTANT("trash-forgets-log-start"))
        a->aside.marks[LOG_DIR_START] = -1;
    return saved;
}

static int marks_run(struct dir_op *op, struct kb_fs *fs)
{
    struct adoption *a = adoption_of(op);
    struct log_stray_facts facts;
    int saved = load_marks(fs, op->path, a);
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
    /* The log was synced when it was closed, so all of it is marked as durable. Recovery must not
     * take corruption for a torn tail and truncate the records behind it. */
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

/* A stray log may be corrupt, so all of it is read. Its log-offsets has the former topic id. */
static int prepare_stray(struct kb_fs *fs, const char *dir)
{
    struct kb_buf text = {0};
    kb_buf_append_str(&text, "0\n");
    int r = log_text_replace(fs, dir, LOG_FILE_SUSPECT, &text);
    return r < 0 ? r : log_offsets_remove(fs, dir);
}

static int set_topic_id(struct kb_fs *fs, const char *dir, const struct adoption *a)
{
    struct log_metadata m;
    struct log_offsets copy;
    int r = log_metadata_load(fs, dir, &m);
    if (r < 0 && r != -KB_ENOENT && r != -KB_ECORRUPT)
        return r;
    bool bad = r < 0 ||
               (log_offsets_load(fs, dir, &copy) == 0 && dir_metadata_contradicts(&m, &copy));
    if (!bad && kb_uuid_equal(&m.topic_id, &a->topic_id))
        return 0;
    if (bad)
        log_text_ignored(dir, LOG_FILE_METADATA, "it is missing, corrupt or an older version",
                         "writing it again");
    return log_metadata_save(fs, dir, &a->topic_id, bad ? INT64_MAX : m.gaps_below);
}

/* The journal knows logs by name, and may still hold entries of one that had this name before. */
static int move_run(struct dir_op *op, struct kb_fs *fs)
{
    struct adoption *a = adoption_of(op);
    const struct log_journal_debt debt = {
        .segment = op->to, .fence = a->fence, .with_copy = a->copies_fence};
    int r = a->from_trash ? 0 : prepare_stray(fs, op->path);
    if (r == 0)
        r = set_topic_id(fs, op->path, a);
    if (r == 0) /* the log may have been brought from another directory */
        r = log_origin_remove(fs, op->path);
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
    /* A file that remains is harmless, because it is written again before it is next read. */
    return r == -KB_ENOENT || r == -KB_ENOSPC ? 0 : r;
}

static void move_settle(struct dir_op *op, int result)
{
    const struct adoption *a = adoption_of(op);
    op->verdict = a->verdict;
    if (result == 0 && a->verdict == 0)
        log_dir_copy_again(op->dir, op->log);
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
    a->copies_fence = debt.with_copy;
    (void)kb_free(debt.segment);
    op->to = kb_strdup(log->path);
    op->settle = move_settle;
    dir_op_submit_unordered(op);
}
