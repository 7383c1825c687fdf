/* The list of trash entries, and the ways in and out of it except adoption. */
#include <inttypes.h>
#include <string.h>

#include "proto/base/assert.h"
#include "proto/base/err.h"
#include "proto/base/log.h"
#include "proto/base/mem.h"
#include "proto/base/mutant.h"
#include "replication/log/dir/trash_private.h"
#include "replication/log/format/names.h"

enum { JOBS_MAX = 2 }; /* requests need the workers too */

enum { KEY_BYTES = offsetof(struct log_trash_entry, partition) + sizeof(int32_t) };
_Static_assert(KEY_BYTES == sizeof(struct kb_uuid) + sizeof(int32_t), "the key has no padding");

struct item {
    struct log_trash_entry entry; /* first, and it starts with the key */
    TAILQ_ENTRY(item) waiting;
    UT_hash_handle hh;
};

struct dir_trash {
    struct item *items;         /* uthash */
    TAILQ_HEAD(, item) waiting; /* for their job */
    size_t jobs;
    struct log_trash_totals totals;
    bool enabled;
};

/* ---- the list ---- */

struct log_trash_entry *log_trash_find(struct log_dir *dir, const struct kb_uuid *topic_id,
                                       int32_t partition)
{
    const struct log_trash_entry key = {.topic_id = *topic_id, .partition = partition};
    struct item *item = NULL;
    HASH_FIND(hh, dir->trash->items, &key, KEY_BYTES, item);
    return (struct log_trash_entry *)item;
}

struct log_trash_entry *dir_trash_find_named(struct log_dir *dir, const char *name)
{
    struct kb_uuid id;
    int32_t partition = -1;
    return dir_trash_name_parse(name, &id, &partition) ? log_trash_find(dir, &id, partition) : NULL;
}

struct log_trash_entry *log_trash_next(struct log_dir *dir, const struct log_trash_entry *after)
{
    return after == NULL ? (struct log_trash_entry *)dir->trash->items
                         : ((const struct item *)after)->hh.next;
}

struct log_trash_totals log_trash_totals(const struct log_dir *dir)
{
    return dir->trash != NULL ? dir->trash->totals : (struct log_trash_totals){0};
}

/* An operator's copy of an entry under another topic name is left alone. */
void dir_trash_add(struct log_dir *dir, const char *name, uint64_t size_bytes, int32_t found_epoch)
{
    struct dir_trash *t = dir->trash;
    if (dir_trash_find_named(dir, name) != NULL)
        return;
    struct item *item = kb_new(struct item);
    bool valid = dir_trash_name_parse(name, &item->entry.topic_id, &item->entry.partition);
    KB_ASSERT(valid);
    item->entry.name = kb_strdup(name);
    item->entry.size_bytes = size_bytes;
    item->entry.found_epoch = found_epoch;
    HASH_ADD_KEYPTR(hh, t->items, &item->entry, KEY_BYTES, item);
    t->totals.count++;
    t->totals.size_bytes += size_bytes;
    t->totals.changes++;
}

void dir_trash_set_state(struct log_dir *dir, struct log_trash_entry *e, enum log_trash_state next)
{
    struct log_trash_totals *totals = &dir->trash->totals;
    KB_ASSERT((e->state == LOG_TRASH_KEPT) != (next == LOG_TRASH_KEPT));
    totals->leaving = next == LOG_TRASH_KEPT ? totals->leaving - 1 : totals->leaving + 1;
    totals->changes++;
    e->state = next;
}

void dir_trash_remove(struct log_dir *dir, struct log_trash_entry *e)
{
    struct dir_trash *t = dir->trash;
    struct item *item = (struct item *)e;
    KB_ASSERT(t->totals.size_bytes >= e->size_bytes);
    t->totals.count--;
    t->totals.leaving -= e->state != LOG_TRASH_KEPT;
    t->totals.size_bytes -= e->size_bytes;
    t->totals.changes++;
    HASH_DEL(t->items, item);
    (void)kb_free(e->name);
    (void)kb_free(item);
}

void dir_trash_start(struct log_dir *dir, const struct dir_start *s)
{
    dir->trash = kb_new(struct dir_trash);
    TAILQ_INIT(&dir->trash->waiting);
    for (size_t i = 0; i < s->trash_count; i++)
        dir_trash_add(dir, s->trash[i].name, s->trash[i].size_bytes, s->trash[i].last_epoch);
}

void dir_trash_free(struct log_dir *dir)
{
    while (dir->trash != NULL && dir->trash->items != NULL)
        dir_trash_remove(dir, &dir->trash->items->entry);
    dir->trash = kb_free(dir->trash);
}

void log_trash_enable(struct log_dir *dir)
{
    dir->trash->enabled = true;
}

bool dir_trash_is_enabled(const struct log_dir *dir)
{
    return dir->trash->enabled;
}

/* ---- the way in ---- */

void dir_aside_of(const struct log_dir_log *log, struct kb_buf *ret)
{
    struct dir_aside aside = {.partition = log->partition};
    memcpy(aside.marks, log->marks, sizeof(aside.marks));
    dir_aside_format(&aside, ret);
}

int dir_aside_save(struct kb_fs *fs, const char *path, const struct kb_buf *text)
{
    char *file = dir_join(path, LOG_FILE_SET_ASIDE);
    int r = kb_fs_replace(fs, file, text->data, text->size);
    (void)kb_free(file);
    return r;
}

static char *aside_path(struct log_dir *dir, const char *trash_name, const char *suffix)
{
    char *log = kb_strndup(trash_name, (size_t)(strrchr(trash_name, '.') - trash_name));
    char *name = dir_log_name_aside(log, kb_env_random_u64(dir->env), suffix);
    char *path = dir_join(dir->path, name);
    (void)kb_free(log);
    (void)kb_free(name);
    return path;
}

static const char *base_name(const char *path)
{
    return strrchr(path, '/') + 1;
}

/* The name is taken if an erased entry held files of others, or an operator has copied one. */
static int put_run(struct dir_op *op, struct kb_fs *fs)
{
    int r = dir_aside_save(fs, op->path, &op->data);
    if (r < 0)
        return r == -KB_ENOENT ? 0 : r; /* ENOENT: the log never was on this disk */
    r = kb_fs_rename(fs, op->to, op->spare);
    if (r == 0 || r == -KB_ENOENT)
        r = kb_fs_rename(fs, op->path, op->to);
    if (r == 0)
        r = kb_fs_sync_dir(fs, op->parent);
    op->moved_bytes = r == 0 ? dir_log_bytes(fs, op->to) : 0;
    return r;
}

/* The log's entries stay in the checkpoints for as long as its directory has its name. */
static void put_settle(struct dir_op *op, int result)
{
    if (result == -KB_ENOSPC)
        return;
    (void)log_dir_log_remove(op->dir, op->log);
    if (result < 0 || op->moved_bytes == 0)
        return;
    struct log_trash_entry *earlier = dir_trash_find_named(op->dir, base_name(op->to));
    if (earlier != NULL) {
        KB_ASSERT(earlier->state == LOG_TRASH_KEPT);
        dir_trash_remove(op->dir, earlier);
    }
    dir_trash_add(op->dir, base_name(op->to), op->moved_bytes, -1);
}

void log_trash_put(struct log_dir *dir, struct log_dir_log *log, const struct kb_uuid *topic_id,
                   log_dir_done_fn *fn, void *arg)
{
    struct dir_op *op = dir_op_new(dir, "moving of a log to the trash", put_run, fn, arg);
    char *name = dir_trash_name(log->topic, log->partition, topic_id);
    op->moves = true;
    op->log = log;
    op->path = kb_strdup(log->path);
    op->to = dir_join(dir->path, name);
    op->spare = aside_path(dir, name, DIR_SUFFIX_STRAY);
    op->parent = kb_strdup(dir->path);
    op->settle = put_settle;
    dir_aside_of(log, &op->data);
    (void)kb_free(name);
    dir_op_submit_unordered(op);
}

/* ---- the ways out ---- */

/* The new name lets a start remove what a crash leaves. Without space for it, that becomes stray.
 */
static int erase_run(struct dir_op *op, struct kb_fs *fs)
{
    int r = kb_fs_rename(fs, op->path, op->to);
    if (r == 0)
        r = kb_fs_sync_dir(fs, op->parent);
    if (r == 0)
        r = dir_log_remove(fs, op->to);
    else if (r == -KB_ENOSPC)
        r = dir_log_remove_in_place(fs, op->path);
    return r == -KB_ENOENT ? 0 : r;
}

static int release_run(struct dir_op *op, struct kb_fs *fs)
{
    int r = kb_fs_rename(fs, op->path, op->to);
    if (r < 0)
        return r == -KB_ENOENT ? 0 : r;
    kb_log_warn("dir", "event=set_aside dir=%s bytes=%" PRIu64 " hint=\"%s\"", op->to,
                dir_log_bytes(fs, op->to), DIR_STRAY_HINT);
    return kb_fs_sync_dir(fs, op->parent);
}

static void start_jobs(struct log_dir *dir);

static void leave_settle(struct dir_op *op, int result)
{
    struct log_dir *dir = op->dir;
    struct log_trash_entry *e = dir_trash_find_named(dir, base_name(op->path));
    KB_ASSERT(e != NULL);
    KB_ASSERT(dir->trash->jobs > 0);
    dir->trash->jobs--;
    if (result == -KB_ENOSPC)
        dir_trash_set_state(dir, e, LOG_TRASH_KEPT);
    else
        dir_trash_remove(dir, e);
    start_jobs(dir);
}

/* A shutdown does not wait for the rest: the next incarnation decides again. */
static void start_jobs(struct log_dir *dir)
{
    struct dir_trash *t = dir->trash;
    while (t->jobs < JOBS_MAX && !TAILQ_EMPTY(&t->waiting) && !dir->closing) {
        struct item *item = TAILQ_FIRST(&t->waiting);
        bool erase = item->entry.state == LOG_TRASH_ERASING;
        struct dir_op *op = dir_op_new(dir, "removal of a log from the trash",
                                       erase ? erase_run : release_run, NULL, NULL);
        TAILQ_REMOVE(&t->waiting, item, waiting);
        op->path = dir_join(dir->path, item->entry.name);
        op->to = aside_path(dir, item->entry.name, erase ? DIR_SUFFIX_DELETE : DIR_SUFFIX_STRAY);
        op->parent = kb_strdup(dir->path);
        op->settle = leave_settle;
        t->jobs++;
        dir_op_submit_unordered(op);
    }
}

static void leave(struct log_dir *dir, struct log_trash_entry *e, enum log_trash_state how)
{
    dir_trash_set_state(dir, e, how);
    TAILQ_INSERT_TAIL(&dir->trash->waiting, (struct item *)e, waiting);
    start_jobs(dir);
}

void log_trash_erase(struct log_dir *dir, struct log_trash_entry *e)
{
    leave(dir, e, LOG_TRASH_ERASING);
}

void log_trash_release(struct log_dir *dir, struct log_trash_entry *e)
{
    leave(dir, e, LOG_TRASH_RELEASING);
}
