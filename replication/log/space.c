/* Space is reserved before an offset is given (rule 9.3). A small log grows in small steps, so many
 * are asked for: they must not part the writes of other logs. */
#include "replication/log/space.h"

#include <stdlib.h>

#include "proto/base/log.h"
#include "replication/log/impl.h"

/* A whole segment, or a step ahead of the appends, is reserved only while this many would fit:
 * reservations must not fill a disk. */
enum { PREALLOCATE_FREE_FACTOR = 8 };
/* Many copies run at once, and no estimate includes what each has reserved beyond its end. */
enum { COPY_FREE_FACTOR = 256 };

struct space_job {
    struct log_job j;
    char *path;
    char *dir;
    uint64_t position;
    uint64_t size;
    uint64_t needed_size; /* the part of size that an append waits for */
    bool reduced;         /* the volume had no space for the size that was asked for */
    uint64_t wanted_size; /* instead of size, if the disk has plenty of space; or 0 */
    uint32_t layout;
    struct log_volume_limits limits;
    enum kc_space_class class;
    bool yielded; /* a copy has reached its floor */
};

static void space_release(struct log_work *work)
{
    struct space_job *s = (struct space_job *)work;
    free(s->path);
    free(s->dir);
    free(s);
}

int log_space_admit(struct kb_fs *fs, const struct log_volume_limits *limits,
                    enum kc_space_class class, uint64_t needed_bytes, uint64_t *bytes)
{
    uint64_t least = needed_bytes > LOG_CHUNK_MIN ? needed_bytes : LOG_CHUNK_MIN;
    uint64_t factor = class == KC_SPACE_COPY ? COPY_FREE_FACTOR : PREALLOCATE_FREE_FACTOR;
    KB_ASSERT(needed_bytes <= *bytes);
    while (*bytes > least) {
        int r = log_volume_admit(fs, limits, class, *bytes * factor);
        if (r != -KB_ENOSPC)
            return r;
        *bytes = *bytes / 2 > least ? *bytes / 2 : least;
    }
    return log_volume_admit(fs, limits, class, *bytes);
}

static int space_run(struct kb_job *job, struct kb_fs *fs)
{
    struct space_job *s = (struct space_job *)LOG_JOB_OF(job);
    struct kb_fd *fd = NULL;
    uint64_t free_bytes = 0;
    if (s->wanted_size > s->size && kb_fs_free_bytes(fs, s->dir, &free_bytes) == 0 &&
        free_bytes / PREALLOCATE_FREE_FACTOR >= s->wanted_size)
        s->size = s->wanted_size;
    uint64_t asked = s->size;
    int r = log_space_admit(fs, &s->limits, s->class, s->needed_size, &s->size);
    s->yielded = r == -KB_ENOSPC && s->class == KC_SPACE_COPY;
    s->reduced = s->size < asked;
    if (r == 0)
        r = kb_fs_open(fs, s->path, KB_FS_WRITE, &fd);
    if (r == 0)
        r = kb_fs_allocate(fs, fd, s->position, s->size);
    (void)kb_fs_close(fs, fd);
    if (r == -KB_EUNSUPPORTED) {
        /* No promise, but the best such a file system gives. */
        r = kb_fs_free_bytes(fs, s->dir, &free_bytes);
        if (r == 0 && free_bytes < s->size)
            r = -KB_ENOSPC;
    }
    return r;
}

static void space_start(struct log *log, uint64_t size, uint64_t needed);

struct log_volume_limits log_space_limits(const struct log *log)
{
    return log->volume != NULL ? log->volume->limits : (struct log_volume_limits){0};
}

void log_space_set_copying(struct log *log, bool copying)
{
    log->copying = copying;
}

enum kc_space_class log_space_class(const struct log *log)
{
    return log->took_as_copy && log->space != LOG_SPACE_FULL ? KC_SPACE_COPY : KC_SPACE_RECORD;
}

bool log_volume_is_full(const struct log *log)
{
    return log->volume != NULL && log->volume->full;
}

static void space_retry(void *arg)
{
    struct log *log = arg;
    if (log->space != LOG_SPACE_FULL || !log_is_open(log) || log->failure != 0)
        return;
    if (log_volume_is_full(log)) {
        kb_timer_arm(log->space_timer, LOG_SPACE_RETRY_MS);
        return;
    }
    /* A roll or cut under way looks for space by itself. */
    if (log->rolling || log->cutting) {
        log->space = LOG_SPACE_IDLE;
        return;
    }
    space_start(log, log->chunk_bytes, 0);
}

void log_space_full(struct log *log)
{
    log->space = LOG_SPACE_FULL;
    /* The other logs stop too: on a copy-on-write file system their reservations are no promise. */
    if (log_space_limits(log).reserve_bytes != 0)
        log->volume->full = true;
    if (log->journal != NULL)
        log_journal_pause(log->journal);
    log->chunk_bytes = LOG_CHUNK_MIN;
    if (log->space_timer == NULL)
        log->space_timer = kb_timer_new(log->env, space_retry, log);
    kb_timer_arm(log->space_timer, LOG_SPACE_RETRY_MS);
}

void log_space_offer(struct log *log)
{
    if (!log->space_wanted || log->rolling || log->cutting)
        return;
    log->space_wanted = false;
    if (log->handler->on_space != NULL)
        log->handler->on_space(log, log->user);
}

static void space_finish(struct log *log, struct log_job *j, int result)
{
    struct space_job *s = (struct space_job *)j;
    bool stale = s->layout != log->layout;
    bool was_full = log->space == LOG_SPACE_FULL;
    if (log->space == LOG_SPACE_FULL && result == 0)
        kb_log_debug("log", "event=space_back dir=%s", log->dir);
    log->space = LOG_SPACE_IDLE;
    if (s->yielded) {
        log->volume->crowded = true;
    } else if (result == -KB_ENOSPC && !stale && !was_full && log->chunk_bytes > LOG_CHUNK_MIN) {
        log->chunk_bytes = LOG_CHUNK_MIN; /* less may still be had */
    } else if (result == -KB_ENOSPC && !stale) {
        log_space_full(log);
    } else if (result < 0 && !stale) {
        log_fail(log, result);
        return;
    } else if (!stale) {
        uint64_t end = s->position + s->size;
        if (end > log->allocated_bytes)
            log->allocated_bytes = end;
        while (s->reduced && log->chunk_bytes > s->size && log->chunk_bytes > LOG_CHUNK_MIN)
            log->chunk_bytes /= 2;
        if (log->chunk_bytes < LOG_CHUNK_MAX)
            log->chunk_bytes *= 2;
    }
    log_space_offer(log);
}

static bool must_preallocate(const struct log *log)
{
    return log->config.preallocate && !log->preallocated &&
           log->allocated_bytes < log->config.segment_bytes;
}

static void space_start(struct log *log, uint64_t size, uint64_t needed)
{
    struct space_job *s = kb_new(struct space_job);
    s->path = kb_strdup(kb_file_path(log_active(log)->file));
    s->dir = kb_strdup(log->dir);
    s->position = log->allocated_bytes;
    s->size = size;
    s->needed_size = needed;
    if (must_preallocate(log)) {
        s->wanted_size = log->config.segment_bytes - log->allocated_bytes;
        log->preallocated = true;
    }
    s->layout = log->layout;
    s->limits = log_space_limits(log);
    s->class = log_space_class(log);
    s->j.job.any_order = true; /* it reserves behind all that is written; a cut makes it stale */
    s->j.job.awaited = true;
    if (log->space != LOG_SPACE_FULL)
        log->space = LOG_SPACE_ALLOCATING;
    log_job_with_writes(log, &s->j, space_run, space_finish, space_release);
}

/* How far ahead to reserve: small steps for small logs. Not beyond what the segment may hold. */
static uint64_t space_step(const struct log *log, uint64_t needed)
{
    uint64_t size = log->chunk_bytes > needed ? log->chunk_bytes : needed;
    uint64_t room = log->config.segment_bytes > log->allocated_bytes
                        ? log->config.segment_bytes - log->allocated_bytes
                        : 0;
    if (size > room)
        size = room > needed ? room : needed;
    return size;
}

enum log_append_result log_space_take(struct log *log, uint64_t size)
{
    uint64_t used = log_active(log)->size_bytes;
    uint64_t left = log->allocated_bytes > used ? log->allocated_bytes - used : 0;
    log->took_as_copy = log->copying;
    if (left < size) {
        log->space_wanted = true;
        if (log->space == LOG_SPACE_FULL)
            return LOG_APPEND_NO_SPACE;
        if (log->space == LOG_SPACE_IDLE)
            space_start(log, space_step(log, size - left), size - left);
        return LOG_APPEND_BUSY;
    }
    left -= size;
    if (log->space == LOG_SPACE_IDLE && (left < log->chunk_bytes / 4 || must_preallocate(log))) {
        uint64_t step = space_step(log, 0);
        if (step != 0)
            space_start(log, step, 0);
    }
    return LOG_APPEND_OK;
}

void log_space_reset(struct log *log, uint64_t allocated_bytes)
{
    log->allocated_bytes = allocated_bytes;
    log->preallocated = false;
    if (log->chunk_bytes < LOG_CHUNK_MIN)
        log->chunk_bytes = LOG_CHUNK_MIN;
    log->layout++;
    if (log->space == LOG_SPACE_ALLOCATING)
        log->space = LOG_SPACE_IDLE; /* what is under way is void */
}
