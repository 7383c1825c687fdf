/* Writes the log-offsets files. They are queued after their checkpoints, and written a batch at a
 * time on the files lane, which orders them with the log's own changes of that file. */
#include "replication/log/dir/copies.h"

#include <stdio.h>
#include <string.h>

#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/base/mutant.h"
#include "replication/log/dir/dir_private.h"
#include "replication/log/format/cut_limit.h"
#include "replication/log/format/front.h"
#include "replication/log/format/names.h"
#include "replication/log/format/scan.h"

enum {
    BATCH_MAX = 32,
    /* The checkpoint is durable already. So when many logs change, their files are not synced. */
    SYNCED_BATCH_MAX = 8,
    NAME_SIZE = 256 + sizeof("-2147483647"),
};

_Static_assert((int)LOG_OFFSETS_CHECKPOINTS == (int)LOG_DIR_MARK_COUNT_, "a sequence for each");

/* An operation's data is an array of these. */
struct item {
    char name[NAME_SIZE];
    struct log_offsets offsets;
    uint64_t reserve_bytes;
    bool durable; /* the job may set it */
    bool written;
};

static struct item *items_of(struct dir_op *op, size_t *ret_count)
{
    *ret_count = op->data.size / sizeof(struct item);
    return (struct item *)(void *)op->data.data;
}

/* ---- in the job ---- */

struct front {
    int64_t base;
    bool closed;
};

/* Names come in order. A trim in progress is about to remove the segments below its marker.
 * Without hard links, a compaction leaves only the .swap file for a moment. */
static int note_first(void *arg, const char *name, enum kb_fs_type type)
{
    struct front *first = arg;
    int64_t base = 0;
    bool swapped = first->base < 0 && log_segment_name_parse(name, ".log.swap", &base);
    if (type == KB_FS_FILE &&
        (swapped || log_segment_name_parse(name, first->base < 0 ? ".log" : ".trim", &base)))
        *first = (struct front){base, false};
    else if (log_segment_name_parse(name, ".log", &base))
        first->closed = true;
    return 0;
}

/* For a new file. -KB_ENOENT: the log is not in a state to have one. While segments may be missing,
 * the file would claim to know whether the broker has deleted them. */
static int find_first_segment(struct kb_fs *fs, const char *path, struct log_offsets *o)
{
    struct log_cut_limit limit = {0};
    struct front first = {.base = -1};
    int r = log_cut_limit_load(fs, path, &limit);
    if (r == -KB_ECORRUPT || (r == 0 && limit.kind != LOG_CUT_RESET))
        r = kb_fs_list(fs, path, note_first, &first);
    if (r != 0 || first.base < 0)
        return -KB_ENOENT;
    o->first_segment = first.base;
    if (KB_MUTANT("removal-hidden-by-new-file"))
        return 0;
    bool in_doubt = log_front_expected(fs, path, o->start, first.base) < first.base ||
                    (first.closed && log_front_is_empty(fs, path, first.base));
    return in_doubt ? -KB_ENOENT : 0;
}

/* Would records be deleted, or deleted keys return, if the old file came back? */
static bool must_not_return(const struct log_offsets *old, const struct log_offsets *o)
{
    return old->start > o->start || old->cleaner > o->cleaner || old->purged < o->purged ||
           !kb_uuid_equal(&old->directory_id, &o->directory_id);
}

static int write_item(struct kb_fs *fs, const char *root, const char *path, struct item *item)
{
    const struct log_volume_limits limits = {root, item->reserve_bytes};
    struct log_offsets *o = &item->offsets;
    struct log_offsets old = {0};
    struct log_metadata metadata;
    (void)log_metadata_load(fs, path, &metadata);
    o->topic_id = metadata.topic_id;
    o->gaps_below = metadata.gaps_below;
    int r = log_offsets_load(fs, path, &old);
    if (r == 0 && old.partition == o->partition) {
        o->topic_id = old.topic_id;
        o->first_segment = old.first_segment;
        item->durable = item->durable || must_not_return(&old, o);
        return log_offsets_save(fs, path, o, item->durable);
    }
    r = r == -KB_ENOENT ? 0 : log_offsets_remove(fs, path);
    if (r == 0)
        r = kb_uuid_is_zero(&o->topic_id) ? -KB_ENOENT : find_first_segment(fs, path, o);
    if (r == 0) /* thousands of new files must not use up the margin (rule 9.7) */
        r = log_volume_admit(fs, &limits, KC_SPACE_RECORD, DIR_SMALL_FILE_MAX);
    return r < 0 ? r : log_offsets_save(fs, path, o, item->durable);
}

static int write_run(struct dir_op *op, struct kb_fs *fs)
{
    size_t count = 0;
    struct item *items = items_of(op, &count);
    for (size_t i = 0; i < count; i++) {
        char *path = dir_join(op->path, items[i].name);
        items[i].durable = count <= SYNCED_BATCH_MAX;
        int r = write_item(fs, op->path, path, &items[i]);
        (void)kb_free(path);
        items[i].written = r == 0;
        if (r < 0 && r != -KB_ENOENT && r != -KB_ENOSPC)
            return r;
    }
    return 0;
}

static int sync_run(struct dir_op *op, struct kb_fs *fs)
{
    size_t count = 0;
    size_t used = 0;
    const struct item *items = items_of(op, &count);
    struct kb_fs_path *paths = kb_new_array(struct kb_fs_path, 2 * count);
    for (size_t i = 0; i < count; i++) {
        struct kb_fs_stat st = {0};
        char *file = kb_asprintf("%s/%s/" LOG_FILE_OFFSETS, op->path, items[i].name);
        if (kb_fs_stat(fs, file, &st) < 0 || st.type != KB_FS_FILE) {
            (void)kb_free(file);
            continue;
        }
        paths[used++] = (struct kb_fs_path){file, KB_FS_FILE};
        paths[used++] = (struct kb_fs_path){dir_join(op->path, items[i].name), KB_FS_DIR};
    }
    int r = kb_fs_sync_all(fs, paths, used);
    while (used > 0)
        (void)kb_free(paths[--used].path);
    (void)kb_free(paths);
    return r;
}

/* ---- batches ---- */

static struct dir_op *op_new(struct log_dir *dir, int (*work)(struct dir_op *, struct kb_fs *))
{
    struct dir_op *op = dir_op_new(dir, LOG_FILE_OFFSETS, work, NULL, NULL);
    op->path = kb_strdup(dir->path);
    return op;
}

static void add_item(struct dir_op *op, const struct log_dir_log *log)
{
    struct item item = {.offsets = {.partition = log->partition,
                                    .start = log->marks[LOG_DIR_START],
                                    .cleaner = log->marks[LOG_DIR_CLEANER],
                                    .purged = log->marks[LOG_DIR_PURGED],
                                    .directory_id = op->dir->meta.directory_id},
                        .reserve_bytes = op->dir->space.volume.limits.reserve_bytes};
    (void)snprintf(item.name, sizeof(item.name), "%s", log->name);
    for (int m = 0; m < LOG_DIR_MARK_COUNT_; m++)
        item.offsets.sequences[m] = op->dir->checkpoints[m].sequence;
    kb_buf_append(&op->data, &item, sizeof(item));
}

static void dequeue(struct log_dir *dir, struct log_dir_log *log)
{
    if (log->copy.queued != 0)
        TAILQ_REMOVE(&dir->copies.queue, log, copy.link);
    log->copy.queued = 0;
}

static void write_settle(struct dir_op *op, int result)
{
    struct log_dir *dir = op->dir;
    size_t count = 0;
    const struct item *items = items_of(op, &count);
    for (size_t i = 0; i < count; i++) {
        struct log_dir_log *log = NULL;
        HASH_FIND_STR(dir->logs, items[i].name, log);
        if (log == NULL || log->copy.gone >= op->version) /* the item was its predecessor's */
            continue;
        log->copy.exists = items[i].written;
        log->copy.unsynced = items[i].written && !items[i].durable;
    }
    dir->copies.file.saved = op->version; /* an error is final, so nothing is repeated */
    dir->copies.writing = 0;
    dir_copies_start(dir);
    dir_waiters_tell(&dir->copies.file, op->version, result);
}

bool dir_copies_pending(const struct log_dir *dir)
{
    return dir->copies.enabled && dir->copies.file.saved != dir->copies.file.changed;
}

void dir_copies_start(struct log_dir *dir)
{
    struct dir_copies *c = &dir->copies;
    if (c->writing != 0 || !dir_copies_pending(dir))
        return;
    struct dir_op *op = op_new(dir, write_run);
    for (int i = 0; i < BATCH_MAX && !TAILQ_EMPTY(&c->queue); i++) {
        add_item(op, TAILQ_FIRST(&c->queue));
        dequeue(dir, TAILQ_FIRST(&c->queue));
    }
    op->version = TAILQ_EMPTY(&c->queue) ? c->file.changed
                                         : TAILQ_FIRST(&c->queue)->copy.queued - 1;
    op->settle = write_settle;
    c->writing = op->version;
    /* Any other job would end the pauses of the retention that caused this one. */
    c->paced = op->job.housekeeping = c->urgent <= c->file.saved;
    dir_op_submit_to(op, KB_LANE_FILES);
}

void dir_copies_close(struct log_dir *dir)
{
    struct dir_op *op = NULL;
    dir_copies_start(dir);
    if (dir->copies.writing != 0)
        return;
    for (struct log_dir_log *log = dir->logs; log != NULL; log = log->hh.next) {
        if (!log->copy.unsynced)
            continue;
        op = op != NULL ? op : op_new(dir, sync_run);
        add_item(op, log);
        log->copy.unsynced = false;
    }
    if (op != NULL)
        dir_op_submit_to(op, KB_LANE_FILES);
}

/* ---- which logs ---- */

void dir_copy_enqueue(struct log_dir *dir, struct log_dir_log *log)
{
    /* The metadata log uses another lane, and its snapshot says where it starts. */
    if (log->copy.queued != 0 || dir_is_metadata_log(log->topic))
        return;
    log->copy.queued = ++dir->copies.file.changed;
    TAILQ_INSERT_TAIL(&dir->copies.queue, log, copy.link);
}

/* High watermarks and recovery points are not copied. But once one has fallen, the file's sequence
 * numbers must expose the earlier checkpoints. */
void dir_copy_note(struct log_dir *dir, struct log_dir_log *log, enum log_dir_mark mark,
                   int64_t before)
{
    bool is_copied = mark != LOG_DIR_HIGH_WATERMARK && mark != LOG_DIR_DURABLE;
    bool is_first = mark == LOG_DIR_DURABLE && !log->copy.exists && log->marks[mark] > 0;
    if (is_copied || is_first || log->marks[mark] < before)
        log->copy.due[mark] = dir->checkpoints[mark].changed;
}

void dir_copies_follow(struct log_dir *dir, enum log_dir_mark mark)
{
    for (struct log_dir_log *log = dir->logs; log != NULL; log = log->hh.next) {
        if (log->copy.due[mark] == 0)
            continue;
        dir_copy_enqueue(dir, log);
        if (log->copy.due[mark] <= dir->checkpoints[mark].saved)
            log->copy.due[mark] = 0;
    }
    dir_copies_start(dir);
}

void dir_copy_forget(struct log_dir *dir, struct log_dir_log *log)
{
    dequeue(dir, log);
    log->copy = (struct dir_copy){.gone = dir->copies.writing};
}

void log_dir_copy_again(struct log_dir *dir, struct log_dir_log *log)
{
    dir_copy_enqueue(dir, log);
    if (!dir->closing)
        dir_copies_start(dir);
}

void log_dir_enable_copies(struct log_dir *dir)
{
    log_journal_copy_fences(dir->journal);
    if (dir->opening != NULL || dir->closing)
        return;
    dir->copies.enabled = true;
    dir_copies_start(dir);
}
