#include "replication/log/copy.h"

#include <stdlib.h>
#include <string.h>

#include "proto/base/mutant.h"
#include "replication/log/dir/case.h"
#include "replication/log/dir/copies.h"
#include "replication/log/dir/staging.h"
#include "replication/log/format/names.h"
#include "replication/log/impl.h"

enum {
    PIECE_BYTES = 4 << 20,
    COMPARE_BYTES = 256 << 10,
    /* A pass within one of these limits has caught up. */
    SHORT_PASS_BYTES = 1 << 20,
    SHORT_PASS_MS = 200,
};

struct file {
    char *name;
    struct kb_fs_stat stat; /* of the original, when the pass began */
    uint64_t version;       /* of its segment; 0: it may change unnoticed while the log is open */
    uint64_t copied_bytes;
    bool is_segment;
    bool created;
};
struct files {
    struct file *items; /* by name */
    size_t count, capacity;
};

/* While it is busy, the job owns all but `status`. */
struct log_copy {
    struct kb_job job;
    struct kb_env *env;
    struct log_dir *target;
    struct log_volume_limits limits;
    enum kc_space_class class;
    bool yielded; /* set by the job if the target has no space for a copy */
    unsigned source_disk, target_disk;
    char *topic;
    int32_t partition;
    char *from; /* the directory of the log */
    struct log_staging to;
    void (*wake)(void *arg);
    void *arg;
    struct log_copy_status status;
    struct log_dir_log *handle; /* from the start of the installation */
    int marks_flushed;
    struct files files, listed;
    struct {
        enum { PASS_NONE, PASS_LISTED, PASS_COPYING } stage;
        bool last; /* the log is closed */
        size_t position;
        uint64_t began_ms, began_bytes;
    } pass;
    uint8_t *piece; /* read, and not yet written */
    size_t piece_bytes;
};

static void files_release(struct files *list)
{
    for (size_t i = 0; i < list->count; i++)
        (void)kb_free(list->items[i].name);
    (void)kb_free(list->items);
    *list = (struct files){0};
}

static int compare_name(const void *name, const void *file)
{
    return strcmp(name, ((const struct file *)file)->name);
}

static const struct file *files_find(const struct files *list, const char *name)
{
    return list->count > 0
               ? bsearch(name, list->items, list->count, sizeof(struct file), compare_name)
               : NULL;
}

static void submit(struct log_copy *c, unsigned disk, int (*run)(struct kb_job *, struct kb_fs *),
                   void (*done)(struct kb_job *, int))
{
    c->status.busy = true;
    c->job = (struct kb_job){.run = run, .done = done};
    kb_disk_job(c->env, disk, &c->job);
}

static void finish(struct log_copy *c, int result, bool in_target)
{
    c->status.busy = false;
    c->status.error = result;
    c->status.error_in_target = in_target;
    c->status.yielded = c->yielded;
    c->wake(c->arg);
}

/* ---- the start of a pass ---- */

/* Not unfinished work, and not what refers to the data directory. */
static bool is_copied(const char *name)
{
    static const char *const left[] = {
        ".tmp",          ".cleaned", ".deleted", LOG_FILE_JOURNAL_FENCE, LOG_FILE_SET_ASIDE,
        LOG_FILE_OFFSETS};
    for (size_t i = 0; i < sizeof(left) / sizeof(left[0]); i++) {
        if (strstr(name, left[i]) != NULL)
            return false;
    }
    return log_file_is_ours(name) && strcmp(name, LOG_FILE_ORIGIN) != 0;
}

struct walk {
    struct log_copy *copy;
    struct kb_fs *fs;
};

static int list_file(void *arg, const char *name, enum kb_fs_type type)
{
    const struct walk *w = arg;
    struct files *list = &w->copy->listed;
    struct kb_fs_stat st;
    if (type != KB_FS_FILE || !is_copied(name))
        return 0;
    char *path = kb_asprintf("%s/%s", w->copy->from, name);
    int r = kb_fs_stat(w->fs, path, &st);
    (void)kb_free(path);
    if (r < 0 || st.type != KB_FS_FILE)
        return r;
    kb_array_reserve(list->items, list->count, list->capacity);
    list->items[list->count++] = (struct file){.name = kb_strdup(name), .stat = st};
    return 0;
}

static int list_run(struct kb_job *job, struct kb_fs *fs)
{
    struct walk w = {(struct log_copy *)job, fs};
    return kb_fs_list(fs, w.copy->from, list_file, &w);
}

static void list_done(struct kb_job *job, int result)
{
    struct log_copy *c = (struct log_copy *)job;
    c->pass.stage = PASS_LISTED;
    finish(c, result, false);
}

/* A segment only grows, until a truncation changes the generation or a rewrite the serial. */
static void identify(const struct log *log, struct file *f)
{
    const char *suffix = strchr(f->name, '.');
    int64_t base = 0;
    if (suffix == NULL || !log_segment_name_parse(f->name, suffix, &base))
        return;
    const struct log_segment *s = log->segments[log_segment_find(log, base)];
    uint64_t generation = KB_MUTANT("copy-ignores-truncation") ? 0 : log->generation;
    f->is_segment = s->base_offset == base && strcmp(suffix, ".log") == 0;
    if (f->is_segment || (s->base_offset == base && s != log_active(log)))
        f->version = generation << 32 | s->serial;
}

static bool continues(const struct file *f, const struct file *before)
{
    if (before == NULL || f->version == 0 || f->version != before->version)
        return false;
    return f->is_segment ? f->stat.size >= before->copied_bytes
                         : f->stat.size == before->stat.size &&
                               f->stat.modified_wall_ms == before->stat.modified_wall_ms;
}

static int remove_if_outdated(void *arg, const char *name, enum kb_fs_type type)
{
    const struct walk *w = arg;
    const struct file *f = files_find(&w->copy->files, name);
    if (f != NULL && f->created)
        return 0;
    char *path = kb_asprintf("%s/%s", w->copy->to.path, name);
    int r = kb_fs_unlink(w->fs, path);
    (void)kb_free(path);
    return r;
}

static int admit(struct log_copy *c, struct kb_fs *fs, uint64_t bytes)
{
    int r = log_volume_admit(fs, &c->limits, c->class, bytes);
    c->yielded = r == -KB_ENOSPC && c->class == KC_SPACE_COPY;
    return r;
}

static int prepare_run(struct kb_job *job, struct kb_fs *fs)
{
    struct walk w = {(struct log_copy *)job, fs};
    const struct files *list = &w.copy->files;
    uint64_t missing_bytes = 0;
    for (size_t i = 0; i < list->count; i++)
        missing_bytes += list->items[i].stat.size - list->items[i].copied_bytes;
    int r = kb_fs_mkdir(fs, w.copy->to.path);
    if (r == -KB_EEXIST)
        r = kb_fs_list(fs, w.copy->to.path, remove_if_outdated, &w);
    return r < 0 ? r : admit(w.copy, fs, missing_bytes);
}

static void prepare_done(struct kb_job *job, int result)
{
    finish((struct log_copy *)job, result, true);
}

/* The versions are taken before anything is read, so the next pass sees every later change. */
static void plan_pass(struct log_copy *c, const struct log *log)
{
    c->status.size_bytes = 0;
    for (size_t i = 0; i < c->listed.count; i++) {
        struct file *f = &c->listed.items[i];
        const struct file *before = files_find(&c->files, f->name);
        identify(log, f);
        if (!continues(f, before))
            continue;
        f->created = before->created;
        f->copied_bytes = before->copied_bytes;
        c->status.size_bytes += f->is_segment ? f->copied_bytes : 0;
    }
    files_release(&c->files);
    c->files = c->listed;
    c->listed = (struct files){0};
    c->pass.stage = PASS_COPYING;
    submit(c, c->target_disk, prepare_run, prepare_done);
}

/* ---- one piece ---- */

static struct file *current_file(struct log_copy *c)
{
    return &c->files.items[c->pass.position];
}

static int read_back(struct log_copy *c, struct kb_fs *fs, struct kb_fd *fd, uint64_t position)
{
    uint8_t *stored = kb_new_array(uint8_t, c->piece_bytes < COMPARE_BYTES ? c->piece_bytes + 1
                                                                           : COMPARE_BYTES);
    int r = 0;
    kb_fs_drop_cache(fs, fd);
    for (size_t at = 0; r == 0 && at < c->piece_bytes; at += COMPARE_BYTES) {
        size_t size = c->piece_bytes - at < COMPARE_BYTES ? c->piece_bytes - at : COMPARE_BYTES;
        int64_t got = kb_fs_pread(fs, fd, stored, size, position + at);
        if (got != (int64_t)size || memcmp(stored, c->piece + at, size) != 0)
            r = got < 0 ? (int)got : -KB_ECORRUPT;
    }
    (void)kb_free(stored);
    return r;
}

static int write_run(struct kb_job *job, struct kb_fs *fs)
{
    struct log_copy *c = (struct log_copy *)job;
    const struct file *f = current_file(c);
    struct kb_fd *fd = NULL;
    char *path = kb_asprintf("%s/%s", c->to.path, f->name);
    int r = admit(c, fs, c->piece_bytes);
    if (r == 0)
        r = kb_fs_open(fs, path, f->created ? KB_FS_WRITE : KB_FS_WRITE | KB_FS_CREATE, &fd);
    if (r == 0 && c->piece_bytes > 0)
        r = kb_fs_pwrite(fs, fd, c->piece, c->piece_bytes, f->copied_bytes);
    if (r == 0 && !KB_MUTANT("moved-copy-not-synced"))
        r = kb_fs_sync(fs, fd);
    if (r == 0)
        r = read_back(c, fs, fd, f->copied_bytes);
    (void)kb_fs_close(fs, fd);
    (void)kb_free(path);
    return r;
}

static void write_done(struct kb_job *job, int result)
{
    struct log_copy *c = (struct log_copy *)job;
    struct file *f = current_file(c);
    c->piece = kb_free(c->piece);
    f->created = true;
    f->copied_bytes += c->piece_bytes;
    c->status.io_bytes += c->piece_bytes;
    c->status.size_bytes += f->is_segment ? c->piece_bytes : 0;
    finish(c, result, true);
}

static int read_run(struct kb_job *job, struct kb_fs *fs)
{
    struct log_copy *c = (struct log_copy *)job;
    const struct file *f = current_file(c);
    struct kb_fd *fd = NULL;
    char *path = kb_asprintf("%s/%s", c->from, f->name);
    c->piece = kb_new_array(uint8_t, c->piece_bytes + 1);
    int64_t got = kb_fs_open(fs, path, KB_FS_READ, &fd);
    if (got == 0)
        got = kb_fs_pread(fs, fd, c->piece, c->piece_bytes, f->copied_bytes);
    (void)kb_fs_close(fs, fd);
    (void)kb_free(path);
    return got < 0 ? (int)got : got < (int64_t)c->piece_bytes ? -KB_ENOENT : 0;
}

static void read_done(struct kb_job *job, int result)
{
    struct log_copy *c = (struct log_copy *)job;
    if (result == -KB_ENOENT && !c->pass.last) { /* the file was removed or truncated meanwhile */
        c->pass.position++;
        c->piece = kb_free(c->piece);
        result = 0;
    }
    finish(c, result, false);
}

/* ---- the end of a pass ---- */

/* Somebody may have removed files of the copy, which looks like a deleted log. */
static int check_run(struct kb_job *job, struct kb_fs *fs)
{
    const struct log_copy *c = (struct log_copy *)job;
    int r = 0;
    for (size_t i = 0; r == 0 && i < c->files.count; i++) {
        struct kb_fs_stat st;
        char *path = kb_asprintf("%s/%s", c->to.path, c->files.items[i].name);
        r = kb_fs_stat(fs, path, &st);
        if (r == 0 && (st.type != KB_FS_FILE || st.size != c->files.items[i].stat.size))
            r = -KB_ECORRUPT;
        (void)kb_free(path);
    }
    return r < 0 ? r : kb_fs_sync_dir(fs, c->to.path);
}

static void check_done(struct kb_job *job, int result)
{
    struct log_copy *c = (struct log_copy *)job;
    if (result == 0)
        c->status.state = LOG_COPY_COMPLETE;
    finish(c, result, true);
}

static void end_pass(struct log_copy *c, const struct log *log)
{
    c->pass.stage = PASS_NONE;
    if (!c->pass.last) {
        if (c->status.io_bytes - c->pass.began_bytes <= SHORT_PASS_BYTES ||
            kb_env_now_ms(c->env) - c->pass.began_ms <= SHORT_PASS_MS)
            c->status.state = LOG_COPY_CAUGHT_UP;
        finish(c, 0, false);
    } else if (c->status.size_bytes < log_size_bytes(log)) {
        finish(c, -KB_ECORRUPT, false);
    } else {
        submit(c, c->target_disk, check_run, check_done);
    }
}

static void continue_pass(struct log_copy *c, const struct log *log, size_t max_bytes)
{
    for (; c->pass.position < c->files.count; c->pass.position++) {
        const struct file *f = current_file(c);
        uint64_t left = f->stat.size - f->copied_bytes;
        if ((f->created && left == 0) || (f->version == 0 && !c->pass.last))
            continue;
        c->piece_bytes = left < max_bytes ? (size_t)left : max_bytes;
        submit(c, c->source_disk, read_run, read_done);
        return;
    }
    end_pass(c, log);
}

void log_copy_step(struct log_copy *c, const struct log *log, size_t max_bytes)
{
    KB_ASSERT(!c->status.busy);
    KB_ASSERT(c->status.error == 0);
    KB_ASSERT(c->status.state < LOG_COPY_COMPLETE);
    KB_ASSERT(max_bytes > 0);
    /* The copy of a closed log may take the space of records, because that log serves nobody until
     * its copy is complete. */
    c->class = log->phase == LOG_CLOSED ? KC_SPACE_RECORD : KC_SPACE_COPY;
    if (c->piece != NULL) {
        submit(c, c->target_disk, write_run, write_done);
    } else if (c->pass.stage == PASS_COPYING) {
        continue_pass(c, log, max_bytes < PIECE_BYTES ? max_bytes : PIECE_BYTES);
    } else if (c->pass.stage == PASS_NONE) {
        c->status.state = LOG_COPY_BEHIND;
        c->pass.last = log->phase == LOG_CLOSED;
        c->pass.position = 0;
        c->pass.began_ms = kb_env_now_ms(c->env);
        c->pass.began_bytes = c->status.io_bytes;
        submit(c, c->source_disk, list_run, list_done);
    } else if (log->phase == LOG_CLOSED || (log->step == NULL && !log->cutting)) {
        plan_pass(c, log);
    }
}

/* ---- installing ---- */

static void on_renamed(void *arg, int result)
{
    struct log_copy *c = arg;
    if (result == 0)
        c->status.state = LOG_COPY_INSTALLED;
    finish(c, result, true);
}

/* The checkpoints come first, because a start ignores those of a log that is not there. */
static void continue_install(void *arg, int result)
{
    struct log_copy *c = arg;
    if (result < 0) {
        finish(c, result, true);
        return;
    }
    if (c->marks_flushed < LOG_DIR_MARK_COUNT_) {
        log_dir_mark_flush(c->target, (enum log_dir_mark)c->marks_flushed++, continue_install, c);
        return;
    }
    log_staging_install(c->target, &c->to, c->handle, on_renamed, c);
}

bool log_copy_can_install(const struct log_copy *c)
{
    return log_dir_log_find(c->target, c->topic, c->partition) == NULL &&
           log_dir_case_rival(c->target, c->topic, c->partition) == NULL &&
           !log_dir_is_leaving(c->target, c->topic, c->partition);
}

void log_copy_install(struct log_copy *c, const struct log_dir_log *original)
{
    KB_ASSERT(c->status.state == LOG_COPY_COMPLETE);
    if (!log_copy_can_install(c)) {
        finish(c, -KB_EEXIST, true);
        return;
    }
    c->status.busy = true;
    c->handle = log_dir_log_add(c->target, c->topic, c->partition);
    log_dir_log_renew(c->target, c->handle);
    for (enum log_dir_mark m = 0; m < LOG_DIR_MARK_COUNT_; m++)
        log_dir_mark_set(c->target, c->handle, m, log_dir_mark_get(original, m));
    continue_install(c, 0);
}

/* ---- life cycle ---- */

struct log_copy *log_copy_new(const struct log *log, struct log_dir *target, unsigned target_disk,
                              const char *topic, int32_t partition, void (*wake)(void *arg),
                              void *arg)
{
    struct log_copy *c = kb_new(struct log_copy);
    char *path = kb_asprintf("%s/%s-%d", log_dir_volume(target)->limits.root, topic, partition);
    *c = (struct log_copy){.env = log->env,
                           .target = target,
                           .limits = log_dir_volume(target)->limits,
                           .source_disk = log->lane.disk,
                           .topic = kb_strdup(topic),
                           .partition = partition,
                           .from = kb_strdup(log->dir),
                           .target_disk = target_disk,
                           .wake = wake,
                           .arg = arg};
    log_staging_init(&c->to, path, kb_env_random_u64(log->env));
    (void)kb_free(path);
    return c;
}

struct log_copy_status log_copy_status(const struct log_copy *c)
{
    return c->status;
}

struct log_dir_log *log_copy_take(struct log_copy *c)
{
    struct log_dir_log *handle = c->handle;
    KB_ASSERT(c->status.state == LOG_COPY_INSTALLED);
    KB_ASSERT(handle != NULL);
    c->handle = NULL;
    log_dir_copy_again(c->target, handle);
    return handle;
}

void log_copy_discard(struct log_copy *c, log_dir_done_fn *fn, void *arg)
{
    KB_ASSERT(!c->status.busy);
    if (c->status.state != LOG_COPY_INSTALLED) {
        log_staging_remove(c->target, &c->to);
        c->handle = log_dir_log_remove(c->target, c->handle);
    } else if (c->handle != NULL) {
        log_dir_delete(c->target, c->handle, fn, arg);
        c->handle = NULL;
    }
}

struct log_copy *log_copy_free(struct log_copy *c)
{
    if (c == NULL)
        return NULL;
    files_release(&c->files);
    files_release(&c->listed);
    (void)kb_free(c->piece);
    (void)kb_free(c->topic);
    (void)kb_free(c->from);
    log_staging_release(&c->to);
    return kb_free(c);
}
