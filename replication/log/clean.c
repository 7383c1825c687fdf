/* Old segments go: retention, a raised start offset, files renamed .deleted. */
#include "replication/log/clean.h"

#include <inttypes.h>
#include <stdlib.h>

#include "proto/base/log.h"
#include "proto/base/mutant.h"
#include "replication/log/compact/compact.h"
#include "replication/log/impl.h"
#include "replication/log/ranges.h"
#include "replication/log/recover.h"

enum { CLEAN_SEGMENTS_MAX = 16 }; /* per pass: the lane is not held up for long */
enum { REMOVAL_RETRY_MS = 10000 };

static const char *const clean_suffixes[] = {".log", ".index", ".timeindex", ".txnindex",
                                             ".snapshot"};
#define CLEAN_SUFFIX_COUNT (sizeof(clean_suffixes) / sizeof(clean_suffixes[0]))

/* ---- renamed files go for good ---- */

struct doom_job {
    struct log_job j;
    char *dir;
    int64_t base_offset;
    uint32_t token;
    bool failed_before;
};

static void doom_release(struct log_work *work)
{
    struct doom_job *d = (struct doom_job *)work;
    free(d->dir);
    free(d);
}

static int unlink_renamed(struct kb_fs *fs, const char *dir, int64_t base_offset, bool with_log)
{
    int r = 0;
    for (size_t i = with_log ? 0 : 1; i < CLEAN_SUFFIX_COUNT && (r == 0 || r == -KB_ENOENT); i++) {
        char *plain = log_segment_path(dir, base_offset, clean_suffixes[i]);
        char *path = kb_asprintf("%s.deleted", plain);
        r = kb_fs_unlink(fs, path);
        free(path);
        free(plain);
    }
    return r;
}

static int doom_run(struct kb_job *job, struct kb_fs *fs)
{
    struct doom_job *d = (struct doom_job *)LOG_JOB_OF(job);
    if (d->token != 0)
        return log_compact_discard(fs, d->dir, d->base_offset, d->token);
    return unlink_renamed(fs, d->dir, d->base_offset, true);
}

static void doom_in(struct log *log, struct log_doomed what, uint64_t delay_ms);

static void doom_finish(struct log *log, struct log_job *j, int result)
{
    const struct doom_job *d = (struct doom_job *)j;
    log_removed(log, result); /* recovery removes what stays */
    if (result == 0 || result == -KB_ENOENT) {
        log->removal_error = d->failed_before ? 0 : log->removal_error;
    } else if (log_is_open(log) && log->failure == 0) {
        log->removal_error = result;
        doom_in(
            log,
            (struct log_doomed){.base_offset = d->base_offset, .token = d->token, .failed = true},
            REMOVAL_RETRY_MS);
    }
}

int log_removal_error(const struct log *log)
{
    return log->removal_error;
}

static void doom_due(void *arg)
{
    struct log *log = arg;
    uint64_t now_ms = kb_env_now_ms(log->env);
    struct log_doomed *d = NULL;
    while ((d = STAILQ_FIRST(&log->doomed)) != NULL && d->due_ms <= now_ms) {
        STAILQ_REMOVE_HEAD(&log->doomed, link);
        struct doom_job *job = kb_new(struct doom_job);
        job->dir = kb_strdup(log->dir);
        job->base_offset = d->base_offset;
        job->token = d->token;
        job->failed_before = d->failed;
        job->j.job.housekeeping = true;
        free(d);
        /* In lane order: the same name may be renamed to .deleted again later. */
        log_job_lane(log, &job->j, doom_run, doom_finish, doom_release);
    }
    if (d != NULL)
        kb_timer_arm(log->doom_timer, d->due_ms - now_ms);
}

static void doom_in(struct log *log, struct log_doomed what, uint64_t delay_ms)
{
    struct log_doomed *d = kb_new(struct log_doomed);
    *d = what;
    d->due_ms = kb_env_now_ms(log->env) + delay_ms;
    STAILQ_INSERT_TAIL(&log->doomed, d, link);
    if (log->doom_timer == NULL)
        log->doom_timer = kb_timer_new(log->env, doom_due, log);
    if (!kb_timer_armed(log->doom_timer))
        kb_timer_arm(log->doom_timer, delay_ms);
}

void log_doom(struct log *log, int64_t base_offset, uint32_t token)
{
    int64_t delay = log->config.file_delete_delay_ms;
    doom_in(log, (struct log_doomed){.base_offset = base_offset, .token = token},
            delay > 0 ? (uint64_t)delay : 0);
}

void log_purge_deleted(struct log *log)
{
    struct log_doomed *d = NULL;
    if (!log_is_open(log) || STAILQ_EMPTY(&log->doomed))
        return;
    STAILQ_FOREACH(d, &log->doomed, link)
    {
        d->due_ms = 0;
    }
    doom_due(log);
}

/* ---- renaming the oldest segments ---- */

struct clean_job {
    struct log_job j;
    char *dir;
    size_t count;
    int64_t bases[CLEAN_SEGMENTS_MAX];
    struct kb_file *files[CLEAN_SEGMENTS_MAX]; /* readers may still hold ranges of them */
    int64_t new_base;
    struct kb_buf producers; /* below new_base */
};

static void clean_release(struct log_work *work)
{
    struct clean_job *c = (struct clean_job *)work;
    for (size_t i = 0; i < c->count; i++)
        (void)kb_file_unref(c->files[i]);
    kb_buf_release(&c->producers);
    free(c->dir);
    free(c);
}

/* A roll saves no snapshot while producer state is incomplete or the disk is full, and now nothing
 * below new_base can be replayed. This one lacks the aborted transactions of the old segments, so
 * it follows them. */
static int save_missing_snapshot(struct kb_fs *fs, const struct clean_job *c)
{
    struct kb_fs_stat st = {0};
    if (c->producers.size == 0)
        return 0;
    char *path = log_segment_path(c->dir, c->new_base, ".snapshot");
    int r = kb_fs_stat(fs, path, &st);
    free(path);
    if (r < 0 || st.type == KB_FS_FILE)
        return r;
    struct kb_view bytes = kb_view_of(c->producers.data, c->producers.size);
    r = log_snapshot_save(fs, c->dir, c->new_base, bytes);
    if (r != -KB_ENOSPC)
        return r;
    /* Renaming has freed nothing. Readers still hold the segments, but not their other files. */
    for (size_t i = 0; i < c->count; i++)
        (void)unlink_renamed(fs, c->dir, c->bases[i], false);
    r = log_snapshot_save(fs, c->dir, c->new_base, bytes);
    if (r != -KB_ENOSPC)
        return r;
    /* Failing here would stop the deletion that frees the disk. */
    kb_log_warn("log", "event=producers_unsaved dir=%s offset=%" PRId64, c->dir, c->new_base);
    return 0;
}

/* Oldest first, each durable before the next: a crash never leaves a hole. */
static int clean_run(struct kb_job *job, struct kb_fs *fs)
{
    struct clean_job *c = (struct clean_job *)LOG_JOB_OF(job);
    /* First, or recovery would take these segments for lost. */
    int noted = KB_MUTANT("deletion-not-recorded") ? 0
                                                   : log_offsets_raise(fs, c->dir, c->new_base, 0);
    if (noted < 0)
        return noted;
    for (size_t i = 0; i < c->count; i++) {
        for (size_t k = 0; k < CLEAN_SUFFIX_COUNT; k++) {
            char *from = log_segment_path(c->dir, c->bases[i], clean_suffixes[k]);
            char *to = kb_asprintf("%s.deleted", from);
            int r = kb_fs_rename(fs, from, to);
            if (r == -KB_ENOSPC) /* for the longer name: it goes at once, readers or not */
                r = kb_fs_unlink(fs, from);
            free(from);
            free(to);
            if (r < 0 && r != -KB_ENOENT)
                return r;
        }
        int r = kb_fs_sync_dir(fs, c->dir);
        if (r < 0)
            return r;
    }
    return save_missing_snapshot(fs, c);
}

static void clean_finish(struct log *log, struct log_job *j, int result)
{
    struct clean_job *c = (struct clean_job *)j;
    if (result < 0)
        kb_log_debug("log", "event=clean_failed dir=%s error=%s", log->dir, kb_err_name(result));
    for (size_t i = 0; i < c->count && result == 0; i++) {
        char *path = kb_asprintf("%s.deleted", kb_file_path(c->files[i]));
        kb_file_set_path(c->files[i], path);
        free(path);
        log_doom(log, c->bases[i], 0);
    }
    /* What stays is there again after the next start: no later pass may take what follows it. */
    if (result < 0)
        log_fail(log, result);
}

void log_front_moved(struct log *log)
{
    int64_t base = log->segments[0]->base_offset;
    log->layout++;
    if (log->start < base)
        log->start = base;
    log_epochs_truncate_start(&log->epochs, base);
    log_aborted_trim(log, base);
    log_cache_trim(log, base);
}

/* Take the first `count` segments out. They are out of reach at once. */
static void clean_front(struct log *log, size_t count)
{
    KB_ASSERT(count < log->segment_count && count <= CLEAN_SEGMENTS_MAX);
    struct clean_job *c = kb_new(struct clean_job);
    c->dir = kb_strdup(log->dir);
    c->count = count;
    c->j.job.housekeeping = true;
    for (size_t i = 0; i < count; i++) {
        struct log_segment *s = log->segments[i];
        c->bases[i] = s->base_offset;
        c->files[i] = s->file;
        s->file = NULL;
        (void)log_segment_free(s);
    }
    log_segments_splice(log, 0, count);
    log_front_moved(log);
    c->new_base = log->segments[0]->base_offset;
    if (log->producers != NULL)
        (void)log_producers_serialize_below(log->producers, c->new_base, SIZE_MAX, &c->producers);
    log_job_lane(log, &c->j, clean_run, clean_finish, clean_release);
}

/* A cut or a swap rewrites the list of files; whoever cleans comes again. */
bool log_clean_allowed(const struct log *log)
{
    return log_is_open(log) && log->failure == 0 && !log->cutting && !log->replacing &&
           !log->saving_tail && !log->damaged;
}

bool log_delete_allowed(const struct log *log)
{
    return log_clean_allowed(log) && !log->held;
}

void log_hold_segments(struct log *log, bool held)
{
    log->held = held;
    (void)log_clean_below_start(log);
}

size_t log_clean_below_start(struct log *log)
{
    if (!log_delete_allowed(log))
        return 0;
    size_t count = 0;
    while (count + 1 < log->segment_count && count < CLEAN_SEGMENTS_MAX &&
           log->segments[count + 1]->base_offset <= log->start)
        count++;
    if (count != 0)
        clean_front(log, count);
    return count;
}

void log_set_start_offset(struct log *log, int64_t offset)
{
    if (offset > log->end)
        offset = log->end;
    if (offset <= log->start && !KB_MUTANT("delete-lowers-start"))
        return;
    log->start = offset;
    log_cache_trim(log, offset); /* nobody can read these batches any more */
    (void)log_clean_below_start(log);
}

/* ---- retention ---- */

static bool is_expired(const struct log_segment *s, struct log_retention limits, int64_t wall_ms)
{
    int64_t newest = log_segment_newest_ms(s);
    if (limits.uploaded && newest > s->written_wall_ms)
        newest = s->written_wall_ms;
    return limits.ms >= 0 && wall_ms > newest && wall_ms - newest > limits.ms;
}

/* Could the segment have records from this time on that its max_timestamp does not cover? The other
 * replicas would delete them too. A corrupt range is as old as the file's last write. An empty one
 * at the end may stand for missing segments, which are only known to be older than the next file.
 */
static bool may_be_newer(const struct log *log, const struct log_segment *s, int64_t wall_ms)
{
    const struct log_range *range = log_ranges_above(&log->corrupt.ranges, s->base_offset);
    bool corrupt = range != NULL && range->segment_base == s->base_offset;
    const struct log_segment *next = log->segments[log_segment_find(log, s->base_offset) + 1];
    int64_t written_ms = s->written_wall_ms;
    struct log_range last;
    if (log_range_at(log, next->base_offset - 1, &last) && last.size_bytes == 0 &&
        next->written_wall_ms > written_ms)
        written_ms = next->written_wall_ms;
    return (s->age_check.needed || (corrupt && written_ms >= wall_ms)) &&
           !KB_MUTANT("unverified-age-expires");
}

/* What is written, or a little less: what waits for the disk may never come to be, and makes
 * nothing old superfluous. */
uint64_t log_written_bytes(const struct log *log)
{
    const struct log_segment *last = log_active(log);
    uint64_t size = log_size_bytes(log);
    uint64_t position = 0;
    if (log->written == log->end)
        return size;
    if (log->index_valid && log->written > last->base_offset)
        position = log_index_lookup(&log->index, (uint32_t)(log->written - last->base_offset));
    return size - last->size_bytes + (position < last->size_bytes ? position : last->size_bytes);
}

struct log_retention log_own_retention(const struct log *log, int64_t bound)
{
    if (!log->config.cleanup_delete)
        return (struct log_retention){.ms = -1, .bytes = -1, .bound = bound};
    return (struct log_retention){
        .ms = log->config.retention_ms, .bytes = log->config.retention_bytes, .bound = bound};
}

int log_clean_by_retention(struct log *log, int64_t wall_ms, int64_t bound)
{
    return log_clean_by_limits(log, wall_ms, log_own_retention(log, bound));
}

static size_t surplus_segments(const struct log *log, int64_t wall_ms, struct log_retention limits)
{
    uint64_t size = log_written_bytes(log);
    size_t count = 0;
    for (; count + 1 < log->segment_count && count < CLEAN_SEGMENTS_MAX; count++) {
        const struct log_segment *s = log->segments[count];
        int64_t next = log->segments[count + 1]->base_offset;
        bool below_start = next <= log->start;
        bool too_many = limits.bytes >= 0 && size - s->size_bytes >= (uint64_t)limits.bytes;
        bool too_old = is_expired(s, limits, wall_ms) &&
                       (limits.uploaded || !may_be_newer(log, s, wall_ms - limits.ms));
        if ((next > limits.bound && !KB_MUTANT("retention-past-hw")) ||
            !(below_start || too_many || too_old))
            break;
        size -= s->size_bytes;
    }
    return count;
}

int64_t log_retention_end(const struct log *log, int64_t wall_ms, struct log_retention limits)
{
    return log->segments[surplus_segments(log, wall_ms, limits)]->base_offset;
}

int log_clean_by_limits(struct log *log, int64_t wall_ms, struct log_retention limits)
{
    if (!log_delete_allowed(log))
        return 0;
    if (log->producers != NULL)
        (void)log_producers_expire(log->producers, kb_env_now_ms(log->env));
    size_t count = surplus_segments(log, wall_ms, limits);
    const struct log_segment *kept = log->segments[count];
    const struct log_segment *last = log_active(log);
    if (count + 1 == log->segment_count && last->size_bytes != 0 && log->end <= limits.bound &&
        (is_expired(last, limits, wall_ms) || limits.bytes == 0) && !log->rolling)
        log_roll_start(log, NULL, NULL); /* its records go with a later pass */
    if (count != 0)
        clean_front(log, count);
    if (kept != last && kept->age_check.needed && !limits.uploaded &&
        is_expired(kept, limits, wall_ms))
        log_check_age(log, kept);
    return (int)count;
}
