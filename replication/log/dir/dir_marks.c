/* The directory's logs and their checkpointed offsets. */
#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "proto/base/mem.h"
#include "replication/log/dir/case.h"
#include "replication/log/dir/dir_private.h"

void dir_waiters_tell(struct dir_checkpoint *c, uint64_t version, int result)
{
    struct dir_waiter *w = NULL;
    while ((w = TAILQ_FIRST(&c->waiters)) != NULL && w->version <= version) {
        TAILQ_REMOVE(&c->waiters, w, link);
        TAILQ_INSERT_TAIL(&c->ready, w, link);
    }
    while ((w = TAILQ_FIRST(&c->ready)) != NULL) {
        TAILQ_REMOVE(&c->ready, w, link);
        w->fn(w->arg, result); /* may forget others of them */
        (void)kb_free(w);
    }
}

static void wait_for(struct dir_checkpoint *c, log_dir_done_fn *fn, void *arg)
{
    struct dir_waiter *w = kb_new(struct dir_waiter);
    *w = (struct dir_waiter){.version = c->changed, .fn = fn, .arg = arg};
    TAILQ_INSERT_TAIL(&c->waiters, w, link);
}

static int nothing_run(struct dir_op *op, struct kb_fs *fs)
{
    (void)op;
    (void)fs;
    return 0;
}

/* Housekeeping does not pause while an ordinary job is queued behind it. */
static void hurry_copies(struct log_dir *dir)
{
    dir->copies.urgent = dir->copies.file.changed;
    if (dir->copies.writing != 0 && dir->copies.paced)
        dir_op_submit_to(dir_op_new(dir, "flush", nothing_run, NULL, NULL), KB_LANE_FILES);
    dir->copies.paced = false;
}

static void pass_on_to_copies(struct log_dir *dir, struct dir_checkpoint *c)
{
    struct dir_waiter *w = NULL;
    while ((w = TAILQ_FIRST(&c->waiters)) != NULL && w->version <= c->saved) {
        TAILQ_REMOVE(&c->waiters, w, link);
        w->version = dir->copies.file.changed;
        TAILQ_INSERT_TAIL(&dir->copies.file.waiters, w, link);
        if (c != &dir->checkpoints[LOG_DIR_START])
            hurry_copies(dir);
    }
}

void dir_checkpoint_prune(struct dir_checkpoint *c, uint64_t version)
{
    struct kb_map kept = {0};
    uint64_t *change = NULL;
    uint64_t key = 0;
    for (size_t cursor = 0; (change = kb_map_next(&c->removed, &cursor, &key)) != NULL;)
        (void)kb_free(*change > version ? kb_map_put(&kept, key, change) : change);
    kb_map_release(&c->removed);
    c->removed = kept;
}

static void checkpoint_settle(struct dir_op *op, int result)
{
    struct log_dir *dir = op->dir;
    struct dir_checkpoint *c = &dir->checkpoints[op->mark];
    c->writing = false;
    if (result == 0) {
        c->saved = op->version;
        c->sequence++;
        dir_checkpoint_prune(c, c->saved);
        dir_copies_follow(dir, op->mark);
        if (dir_copies_pending(dir))
            pass_on_to_copies(dir, c);
    }
    if (!TAILQ_EMPTY(&c->waiters) &&
        TAILQ_LAST(&c->waiters, dir_waiter_list)->version > op->version)
        dir_checkpoint_start(dir, op->mark);
    dir_waiters_tell(c, op->version, result);
}

void dir_checkpoint_start(struct log_dir *dir, enum log_dir_mark mark)
{
    struct dir_checkpoint *c = &dir->checkpoints[mark];
    struct dir_op *op = dir_op_new(dir, dir_mark_file(mark), dir_op_replace, NULL, NULL);
    size_t count = 0;
    const struct log_dir_log *log = NULL;
    for (log = dir->logs; log != NULL; log = log->hh.next)
        count += log->marks[mark] >= 0;
    dir_checkpoint_begin(&op->data, count);
    for (log = dir->logs; log != NULL; log = log->hh.next)
        if (log->marks[mark] >= 0)
            dir_checkpoint_line(&op->data, log->topic, log->partition, log->marks[mark]);
    const struct dir_checkpoint_label label = {kb_view_str(dir_mark_file(mark)),
                                               dir->meta.directory_id, c->sequence + 1};
    dir_checkpoint_end(&op->data, &label);
    op->path = dir_join(dir->path, dir_mark_file(mark));
    op->settle = checkpoint_settle;
    op->mark = mark;
    op->version = c->changed;
    c->writing = true;
    dir_op_submit(op);
}

void log_dir_mark_flush(struct log_dir *dir, enum log_dir_mark mark, log_dir_done_fn *fn, void *arg)
{
    struct dir_checkpoint *c = &dir->checkpoints[mark];
    if (c->saved != c->changed) {
        wait_for(c, fn, arg);
        if (!c->writing)
            dir_checkpoint_start(dir, mark);
    } else if (dir_copies_pending(dir)) {
        wait_for(&dir->copies.file, fn, arg);
        if (mark != LOG_DIR_START)
            hurry_copies(dir);
        dir_copies_start(dir);
    } else {
        dir_op_submit(dir_op_new(dir, "flush", nothing_run, fn, arg));
    }
}

static void forget_waiters(struct dir_waiter_list *list, const void *arg)
{
    struct dir_waiter *w = NULL;
    struct dir_waiter *next = NULL;
    TAILQ_FOREACH_SAFE(w, list, link, next)
    {
        if (w->arg != arg)
            continue;
        TAILQ_REMOVE(list, w, link);
        (void)kb_free(w);
    }
}

void log_dir_forget(struct log_dir *dir, const void *arg)
{
    struct dir_op *op = NULL;
    for (int m = 0; m < LOG_DIR_MARK_COUNT_; m++) {
        forget_waiters(&dir->checkpoints[m].waiters, arg);
        forget_waiters(&dir->checkpoints[m].ready, arg);
    }
    forget_waiters(&dir->copies.file.waiters, arg);
    forget_waiters(&dir->copies.file.ready, arg);
    TAILQ_FOREACH(op, &dir->ops, link)
    {
        if (op->arg == arg)
            op->fn = NULL;
    }
}

uint64_t log_dir_due(struct log_dir *dir, uint64_t now_ms)
{
    bool dirty = false;
    if (dir->opening != NULL || dir->failed != 0 || dir->closing)
        return UINT64_MAX;
    for (int m = 0; m < LOG_DIR_MARK_COUNT_; m++)
        dirty = dirty || dir->checkpoints[m].saved != dir->checkpoints[m].changed;
    if (!dirty)
        return UINT64_MAX;
    uint64_t due = dir->last_checkpoint_ms + dir->interval_ms;
    if (now_ms < due)
        return due;
    dir->last_checkpoint_ms = now_ms;
    for (int m = 0; m < LOG_DIR_MARK_COUNT_; m++) {
        const struct dir_checkpoint *c = &dir->checkpoints[m];
        if (c->saved != c->changed && !c->writing)
            dir_checkpoint_start(dir, (enum log_dir_mark)m);
    }
    return now_ms + dir->interval_ms;
}

struct log_dir_log *log_dir_log_find(struct log_dir *dir, const char *topic, int32_t partition)
{
    char name[300];
    struct log_dir_log *log = NULL;
    (void)snprintf(name, sizeof(name), "%s-%" PRId32, topic, partition);
    HASH_FIND_STR(dir->logs, name, log);
    return log;
}

const char *log_dir_case_rival(const struct log_dir *dir, const char *topic, int32_t partition)
{
    if (!dir->ignores_case)
        return NULL;
    for (const struct log_dir_log *log = dir->logs; log != NULL; log = log->hh.next) {
        if (log->partition == partition && strcasecmp(log->topic, topic) == 0 &&
            strcmp(log->topic, topic) != 0)
            return log->topic;
    }
    return NULL;
}

struct log_dir_log *log_dir_log_add(struct log_dir *dir, const char *topic, int32_t partition)
{
    struct log_dir_log *log = log_dir_log_find(dir, topic, partition);
    if (log != NULL)
        return log;
    log = kb_new(struct log_dir_log);
    log->name = kb_asprintf("%s-%" PRId32, topic, partition);
    log->topic = kb_strdup(topic);
    log->path = dir_join(dir->path, log->name);
    log->partition = partition;
    for (int m = 0; m < LOG_DIR_MARK_COUNT_; m++)
        log->marks[m] = -1;
    HASH_ADD_KEYPTR(hh, dir->logs, log->name, strlen(log->name), log);
    return log;
}

void dir_mark_gone(struct log_dir *dir, int mark)
{
    dir->checkpoints[mark].gone = ++dir->checkpoints[mark].changed;
}

/* FNV-1a. A collision only costs a checkpoint. Some file systems ignore letter case. */
static uint64_t name_hash(const char *name)
{
    uint64_t hash = UINT64_C(0xcbf29ce484222325);
    for (; *name != '\0'; name++)
        hash = (hash ^ (uint64_t)tolower((unsigned char)*name)) * UINT64_C(0x100000001b3);
    return hash;
}

static void note_removal(struct dir_checkpoint *c, uint64_t key)
{
    (void)kb_free(kb_map_put(&c->removed, key, kb_memdup(&c->changed, sizeof(c->changed))));
}

void log_dir_log_renew(struct log_dir *dir, struct log_dir_log *log)
{
    uint64_t key = name_hash(log->name);
    for (int m = 0; m < LOG_DIR_MARK_COUNT_; m++) {
        struct dir_checkpoint *c = &dir->checkpoints[m];
        if (log->marks[m] >= 0) {
            c->changed++;
            note_removal(c, key);
        }
        const uint64_t *removed = kb_map_get(&c->removed, key);
        log->marks[m] = -1;
        log->gone[m] = removed != NULL && *removed > c->gone ? *removed : c->gone;
    }
    dir_copy_forget(dir, log);
}

bool log_dir_marks_gone(struct log_dir *dir, const struct log_dir_log *log, log_dir_done_fn *fn,
                        void *arg)
{
    for (int m = 0; m < LOG_DIR_MARK_COUNT_; m++) {
        if (dir->checkpoints[m].saved < log->gone[m]) {
            log_dir_mark_flush(dir, (enum log_dir_mark)m, fn, arg);
            return false;
        }
    }
    if (dir->copies.file.saved >= log->copy.gone)
        return true;
    wait_for(&dir->copies.file, fn, arg);
    hurry_copies(dir);
    return false;
}

struct log_dir_log *log_dir_log_remove(struct log_dir *dir, struct log_dir_log *log)
{
    if (log == NULL)
        return NULL;
    log_dir_log_renew(dir, log);
    HASH_DEL(dir->logs, log);
    (void)kb_free(log->name);
    (void)kb_free(log->topic);
    (void)kb_free(log->path);
    return kb_free(log);
}

bool dir_is_metadata_log(const char *topic)
{
    return strcmp(topic, "__cluster_metadata") == 0;
}

const char *log_dir_log_path(const struct log_dir_log *log)
{
    return log->path;
}

int64_t log_dir_mark_get(const struct log_dir_log *log, enum log_dir_mark mark)
{
    return log->marks[mark];
}

void log_dir_mark_set(struct log_dir *dir, struct log_dir_log *log, enum log_dir_mark mark,
                      int64_t offset)
{
    int64_t before = log->marks[mark];
    if (before == offset)
        return;
    log->marks[mark] = offset;
    dir->checkpoints[mark].changed++;
    if (offset < 0)
        note_removal(&dir->checkpoints[mark], name_hash(log->name));
    dir_copy_note(dir, log, mark, before);
}
