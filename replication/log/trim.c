/* Replaces the first segment by a copy of its tail (rule 9.8). For a moment both are on disk, and
 * the marker BASE.trim tells recovery that the segments below BASE are to be removed. */
#include "replication/log/trim.h"

#include <stdlib.h>

#include "proto/base/log.h"
#include "proto/base/mutant.h"
#include "proto/cluster/space.h"
#include "replication/log/format/text.h"
#include "replication/log/impl.h"
#include "replication/log/ranges.h"
#include "replication/log/recover.h"

enum {
    SMALL_DIVISOR = 8192,     /* a segment below this part of segment.bytes waits for a full disk */
    BYTES_PER_MS = 100 << 10, /* the assumed speed of a trim */
    WRITE_BYTES = 256 << 10,
    TRIM_WHOLE = LOG_TRIM_NO_ROOM + 1, /* of the copy job: nothing of the segment stays */
};
#define TRIM_MARKER ".trim"
#define TRIM_COPY ".log.tmp"

/* One job struct serves all steps; each hands this part on to the next. */
struct trim {
    struct log_trim request;
    char *dir;
    uint32_t generation;
    uint32_t serial; /* of the old segment */
    struct log_config config;
    struct log_volume_limits limits;
    struct log_epochs epochs;
    int64_t gaps_below;
    int64_t start;
    uint64_t log_bytes;
    int64_t old_base, end_offset;
    uint64_t old_bytes;
    int64_t old_newest_ms;
    /* Found by the copy job. */
    struct log_producers *producers; /* as of the new base; may be NULL */
    struct log_segment_facts facts;  /* of the new segment */
    struct log_index index;
    struct log_trim_point point; /* if too little would be freed */
};

struct trim_job {
    struct log_job j;
    struct trim *trim;
};

static void trim_free(struct trim *t)
{
    if (t == NULL)
        return;
    (void)log_producers_free(t->producers);
    log_epochs_release(&t->epochs);
    log_index_release(&t->index);
    free(t->dir);
    free(t);
}

static void job_release(struct log_work *work)
{
    trim_free(((struct trim_job *)work)->trim);
    free(work);
}

static struct trim *trim_of(struct kb_job *job)
{
    return ((struct trim_job *)LOG_JOB_OF(job))->trim;
}

/* A trim frees at least this much, or each pass would copy for little. */
static uint64_t least_gain(enum log_trim_reason reason, uint64_t segment_bytes)
{
    uint64_t divisor = reason == LOG_TRIM_ROUTINE ? 2 : 4;
    return (segment_bytes + divisor - 1) / divisor;
}

static bool is_expired(const struct log_config *c, int64_t timestamp, int64_t wall_ms)
{
    return c->cleanup_delete && c->retention_ms >= 0 && wall_ms > timestamp &&
           wall_ms - timestamp > c->retention_ms;
}

static bool is_surplus(const struct log_config *c, uint64_t bytes_after)
{
    return c->cleanup_delete && c->retention_bytes >= 0 &&
           bytes_after >= (uint64_t)c->retention_bytes;
}

/* ---- finding and copying the tail ---- */

struct copy {
    struct kb_fs *fs;
    struct trim *trim;
    struct kb_fd *fd;
    struct kb_buf pending;
    int write_error;
};

static int64_t timestamp_of(const struct trim *t, const struct log_head *h)
{
    return h->max_timestamp >= 0 ? h->max_timestamp : t->old_newest_ms;
}

static int skip_batch(void *arg, const struct log_head *h, const uint8_t *batch, uint64_t position)
{
    struct copy *c = arg;
    struct trim *t = c->trim;
    struct log_producer_batch b;
    bool goes = h->last_offset < t->start ||
                is_expired(&t->config, timestamp_of(t, h), t->request.wall_ms) ||
                is_surplus(&t->config, t->log_bytes - position - h->size);
    if (!goes && !KB_MUTANT("trim-ignores-retention"))
        return 1;
    if (t->producers != NULL) {
        if (log_producer_batch_parse(batch, h->size, &b) == 0)
            (void)log_producers_update(t->producers, &b, kb_fs_now_ms(c->fs), NULL);
        log_producers_advance(t->producers, h->last_offset + 1);
    }
    return 0;
}

/* If not even the first batch goes, that one is reason enough to wait. */
static int extend_point(void *arg, const struct log_head *h, const uint8_t *batch,
                        uint64_t position)
{
    struct trim *t = arg;
    t->point.end_position = position + h->size;
    t->point.last_offset = h->last_offset;
    if (h->last_offset >= t->start && timestamp_of(t, h) > t->point.newest_ms)
        t->point.newest_ms = timestamp_of(t, h);
    return position == 0 || t->point.end_position >= least_gain(t->request.reason, t->old_bytes);
}

/* Continues the scan, so that later passes need not read the segment to learn that it is too early.
 */
static void find_point(struct kb_fs *fs, struct kb_fd *fd, struct log_scan *scan, struct trim *t)
{
    scan->fn = extend_point;
    scan->arg = t;
    scan->stop_offset = INT64_MAX;
    if (log_scan_run(fs, fd, scan) < 0)
        t->point = (struct log_trim_point){0};
}

static int write_pending(struct copy *c)
{
    uint64_t position = c->trim->facts.size_bytes - c->pending.size;
    if (c->pending.size != 0)
        c->write_error = kb_fs_pwrite(c->fs, c->fd, c->pending.data, c->pending.size, position);
    c->pending.size = 0;
    return c->write_error;
}

static int copy_batch(void *arg, const struct log_head *h, const uint8_t *batch, uint64_t position)
{
    struct copy *c = arg;
    struct log_segment_facts *f = &c->trim->facts;
    if (f->size_bytes == 0)
        f->first_timestamp = h->max_timestamp;
    log_index_add(&c->trim->index, (uint32_t)(h->last_offset - f->base_offset),
                  (uint32_t)f->size_bytes, h->size, h->max_timestamp);
    kb_buf_append(&c->pending, batch, h->size);
    f->size_bytes += h->size;
    return c->pending.size >= WRITE_BYTES ? write_pending(c) : 0;
}

/* Producers go on writing, and must not find the disk full because of the copy. */
static int admit_early(struct kb_fs *fs, const struct trim *t, uint64_t bytes)
{
    uint64_t free_bytes = 0;
    uint64_t room = t->request.reason == LOG_TRIM_ORDERED ? kc_rewrite_room(bytes) : 2 * bytes;
    int r = kb_fs_free_bytes(fs, t->dir, &free_bytes);
    if (r == 0 && free_bytes < room) /* also without a reserve */
        r = -KB_ENOSPC;
    return r < 0 ? r : log_volume_admit(fs, &t->limits, KC_SPACE_RECORD, room);
}

/* Continues the scan. A read error is for the scrub to judge, but a write error is final (9.3). */
static int copy_tail(struct copy *c, struct kb_fd *from, struct log_scan *scan)
{
    struct trim *t = c->trim;
    char *path = log_segment_path(t->dir, t->facts.base_offset, TRIM_COPY);
    bool intact = false;
    scan->fn = copy_batch;
    scan->stop_offset = INT64_MAX;
    uint64_t bytes = t->old_bytes - scan->position;
    int r = t->request.reason == LOG_TRIM_FULL ? log_volume_borrow(c->fs, &t->limits, bytes)
                                               : admit_early(c->fs, t, bytes);
    if (r == 0)
        r = kb_fs_open(c->fs, path, KB_FS_WRITE | KB_FS_CREATE | KB_FS_TRUNCATE, &c->fd);
    if (r == 0) {
        intact = log_scan_run(c->fs, from, scan) == 0 && !log_scan_is_damaged(scan, t->old_bytes);
        r = c->write_error != 0 ? c->write_error : write_pending(c);
    }
    if (r == 0 && intact && !KB_MUTANT("trim-not-synced"))
        r = kb_fs_sync(c->fs, c->fd);
    c->fd = kb_fs_close(c->fs, c->fd);
    if ((r < 0 || !intact) && kb_fs_unlink(c->fs, path) == -KB_EIO)
        r = -KB_EIO;
    free(path);
    if (r == -KB_ENOSPC)
        return LOG_TRIM_NO_ROOM;
    return r == -KB_EIO ? r : r == 0 && intact ? LOG_TRIM_DONE : LOG_TRIM_SKIPPED;
}

static int copy_run(struct kb_job *job, struct kb_fs *fs)
{
    struct trim *t = trim_of(job);
    struct copy c = {.fs = fs, .trim = t};
    struct log_scan scan = {.segment_base = t->old_base,
                            .limit = t->old_bytes,
                            .next_offset = t->old_base,
                            .stop_offset = t->request.bound,
                            .epoch = -1,
                            .check_crc = true,
                            .gaps_below = t->gaps_below,
                            .end_offset = t->end_offset,
                            .known = &t->epochs,
                            .known_below = INT64_MAX,
                            .fn = skip_batch,
                            .arg = &c};
    struct kb_fd *fd = NULL;
    int64_t from = 0;
    char *path = log_segment_path(t->dir, t->old_base, ".log");
    int r = kb_fs_open(fs, path, KB_FS_READ, &fd);
    if (r == 0 && t->producers != NULL)
        r = log_snapshot_load(fs, t->dir, t->old_base, t->old_base, t->gaps_below, t->producers,
                              &from);
    if (r == 0)
        r = log_scan_run(fs, fd, &scan);
    t->facts.base_offset = scan.next_offset;
    if (r < 0 || scan.bad) {
        r = LOG_TRIM_SKIPPED;
    } else if (scan.position < least_gain(t->request.reason, t->old_bytes)) {
        if (t->request.reason != LOG_TRIM_FULL)
            find_point(fs, fd, &scan, t);
        r = LOG_TRIM_SKIPPED;
    } else {
        r = scan.position == t->old_bytes ? TRIM_WHOLE : copy_tail(&c, fd, &scan);
    }
    t->facts.max_timestamp = t->index.max_timestamp;
    t->facts.max_timestamp_offset = t->facts.base_offset + t->index.max_timestamp_relative;
    (void)kb_fs_close(fs, fd);
    kb_buf_release(&c.pending);
    free(path);
    return r;
}

/* ---- swapping the segments on disk ---- */

static int save_producers(struct kb_fs *fs, const struct trim *t)
{
    struct kb_buf bytes = {0};
    if (t->producers == NULL || KB_MUTANT("trim-forgets-producers"))
        return 0;
    log_producers_settle(t->producers, t->facts.base_offset);
    log_producers_serialize(t->producers, &bytes);
    int r = log_snapshot_save(fs, t->dir, t->facts.base_offset, kb_view_of(bytes.data, bytes.size));
    kb_buf_release(&bytes);
    return r;
}

static int save_indexes(struct kb_fs *fs, const struct trim *t)
{
    struct kb_buf offsets = {0};
    struct kb_buf times = {0};
    log_index_format(&t->index, &offsets, &times);
    int r = log_index_save(fs, t->dir, t->facts.base_offset, &offsets, &times);
    kb_buf_release(&offsets);
    kb_buf_release(&times);
    return r == -KB_ENOSPC ? 0 : r; /* recovery rebuilds them */
}

/* -KB_ENOSPC: the new segment has not got its name. */
static int commit_run(struct kb_job *job, struct kb_fs *fs)
{
    const struct trim *t = trim_of(job);
    struct kb_fd *fd = NULL;
    char *marker = log_segment_path(t->dir, t->facts.base_offset, TRIM_MARKER);
    char *copy = log_segment_path(t->dir, t->facts.base_offset, TRIM_COPY);
    char *segment = log_segment_path(t->dir, t->facts.base_offset, ".log");
    int r = save_producers(fs, t);
    if (r == 0)
        r = log_offsets_raise(fs, t->dir, t->facts.base_offset, 0);
    if (r == 0)
        r = kb_fs_open(fs, marker, KB_FS_WRITE | KB_FS_CREATE, &fd);
    (void)kb_fs_close(fs, fd);
    if (r == 0)
        r = kb_fs_sync_dir(fs, t->dir);
    if (r == 0)
        r = kb_fs_rename(fs, copy, segment);
    if (r == 0)
        r = kb_fs_sync_dir(fs, t->dir);
    if (r == 0)
        r = save_indexes(fs, t);
    free(segment);
    free(copy);
    free(marker);
    return r;
}

/* The segment goes last: a repeated attempt finds the other files by it. */
static int remove_segment(struct kb_fs *fs, const char *dir, int64_t base)
{
    static const char *const suffixes[] = {".index", ".timeindex", ".txnindex", ".snapshot",
                                           ".log"};
    int r = 0;
    for (size_t i = 0; i < sizeof(suffixes) / sizeof(suffixes[0]) && r == 0; i++)
        r = log_segment_unlink_file(fs, dir, base, suffixes[i]);
    return r < 0 ? r : kb_fs_sync_dir(fs, dir);
}

/* A marker is only a name, so log-offsets has to agree before it deletes anything. */
static bool is_confirmed(struct kb_fs *fs, const char *dir, int64_t base)
{
    struct log_offsets offsets;
    if (log_offsets_load(fs, dir, &offsets) < 0 || offsets.first_segment >= base)
        return true;
    char *name = kb_asprintf("%020lld" TRIM_MARKER, (long long)base);
    log_text_ignored(dir, name, "it contradicts " LOG_FILE_OFFSETS, "keeping the segments");
    free(name);
    return false;
}

static int resolve_marker(struct kb_fs *fs, const char *dir, int64_t base)
{
    struct log_bases segments = {0};
    size_t below = 0;
    int r = log_bases_list(fs, dir, ".log", &segments);
    while (below < segments.count && segments.bases[below] < base)
        below++;
    bool committed = below < segments.count && segments.bases[below] == base &&
                     is_confirmed(fs, dir, base);
    for (size_t i = 0; committed && i < below && r == 0; i++)
        r = remove_segment(fs, dir, segments.bases[i]);
    log_bases_release(&segments);
    if (r == 0)
        r = log_segment_unlink_file(fs, dir, base, TRIM_MARKER);
    /* A marker that came back could meet a later segment with this base offset. */
    return r < 0 ? r : kb_fs_sync_dir(fs, dir);
}

int log_trim_recover(struct kb_fs *fs, const char *dir)
{
    struct log_bases markers = {0};
    int r = log_bases_list(fs, dir, TRIM_MARKER, &markers);
    for (size_t i = 0; i < markers.count && r == 0; i++)
        r = resolve_marker(fs, dir, markers.bases[i]);
    log_bases_release(&markers);
    return r;
}

/* Ends a trim, whether it was committed or not. */
static int finish_run(struct kb_job *job, struct kb_fs *fs)
{
    const struct trim *t = trim_of(job);
    int r = log_segment_unlink_file(fs, t->dir, t->facts.base_offset, TRIM_COPY);
    return r < 0 ? r : log_trim_recover(fs, t->dir);
}

/* ---- the steps on the loop ---- */

static void go_on(struct log *log, struct log_job *j, int (*run)(struct kb_job *, struct kb_fs *),
                  void (*finish)(struct log *, struct log_job *, int))
{
    struct trim_job *next = kb_new(struct trim_job);
    next->trim = ((struct trim_job *)j)->trim;
    ((struct trim_job *)j)->trim = NULL;
    log_job_lane(log, &next->j, run, finish, job_release);
}

/* Even a removal that finds no space is final: only recovery can resolve the marker now. */
static void installed(struct log *log, struct log_job *j, int result)
{
    const struct trim *t = ((struct trim_job *)j)->trim;
    if (result == 0)
        kb_log_info("retention", "event=segment_trimmed dir=%s start=%lld freed_bytes=%llu",
                    log->dir, (long long)t->facts.base_offset,
                    (unsigned long long)(t->old_bytes - t->facts.size_bytes));
    log_replace_end(log, result == -KB_ENOSPC ? -KB_EIO : result);
}

static void abandoned(struct log *log, struct log_job *j, int result)
{
    log_replace_end(log, result == 0 ? LOG_TRIM_SKIPPED : -KB_EIO);
}

static void committed(struct log *log, struct log_job *j, int result)
{
    const struct trim *t = ((struct trim_job *)j)->trim;
    if (result == -KB_ENOSPC) {
        go_on(log, j, finish_run, abandoned);
        return;
    }
    if (result < 0) {
        log_replace_end(log, result);
        return;
    }
    if (log->segments[0]->serial == t->serial) { /* otherwise a reset follows */
        KB_ASSERT(log->end >= t->facts.base_offset);
        (void)log_segment_free(log->segments[0]);
        log->segments[0] = log_segment_new(log, &t->facts);
        log->segments[0]->sound_from = t->facts.size_bytes;
        log_hints_clear(log);
        log_front_moved(log);
    }
    go_on(log, j, finish_run, installed);
}

static void copied(struct log *log, struct log_job *j, int result)
{
    const struct trim *t = ((struct trim_job *)j)->trim;
    bool fresh = log_is_open(log) && log->failure == 0 && !log->damaged &&
                 log->generation == t->generation;
    if (fresh && t->point.end_position != 0) {
        KB_ASSERT(log->segments[0]->serial == t->serial);
        log->segments[0]->trim_points[t->request.reason] = t->point;
    }
    if (fresh && (result == LOG_TRIM_DONE || result == TRIM_WHOLE)) {
        KB_ASSERT(log->segments[0]->serial == t->serial);
        KB_ASSERT(t->facts.base_offset <= t->request.bound);
        t->request.on_expired(log, t->request.user, t->facts.base_offset);
    }
    if (result != LOG_TRIM_DONE)
        log_replace_end(log, result == TRIM_WHOLE ? LOG_TRIM_DONE : result);
    else if (fresh && log->generation == t->generation && log->start >= t->facts.base_offset)
        go_on(log, j, commit_run, committed);
    else
        go_on(log, j, finish_run, abandoned);
}

static int skip_run(struct kb_job *job, struct kb_fs *fs)
{
    return LOG_TRIM_SKIPPED;
}

static void skipped(struct log *log, struct log_job *j, int result)
{
    log_step_done(log, result);
}

static void describe(const struct log *log, struct trim *t)
{
    const struct log_segment *s = log->segments[0];
    t->dir = kb_strdup(log->dir);
    t->serial = s->serial;
    t->config = log->config;
    t->limits = log_space_limits(log);
    log_epochs_copy(&t->epochs, &log->epochs);
    t->gaps_below = log->gaps_below;
    t->start = log->start;
    t->log_bytes = log_written_bytes(log);
    t->old_base = s->base_offset;
    t->end_offset = log->segments[1]->base_offset;
    t->old_bytes = s->size_bytes;
    t->old_newest_ms = log_segment_newest_ms(s);
    t->producers = log->producers != NULL ? log_producers_make(log) : NULL;
    t->facts.written_wall_ms = s->written_wall_ms;
    log_index_init(&t->index, log->config.index_interval_bytes);
    KB_ASSERT(t->log_bytes >= t->old_bytes);
}

/* A corrupt segment waits for its repair, or until all of it has expired. */
static bool is_intact(const struct log *log)
{
    struct log_range range;
    return !log_producers_are_incomplete(log) &&
           !(log_range_next(log, 0, &range) && range.segment_base == log->segments[0]->base_offset);
}

static void begin(struct log *log, struct log_step *step)
{
    struct trim_job *job = kb_new(struct trim_job);
    struct trim *t = job->trim = kb_new(struct trim);
    t->request = log->trim;
    t->generation = (uint32_t)step->offset;
    if (!log_delete_allowed(log) || log->generation != t->generation || log->segment_count < 2 ||
        !is_intact(log)) {
        log_job_background(log, &job->j, skip_run, skipped, job_release);
        return;
    }
    describe(log, t);
    log->replacing = true;
    log_job_background(log, &job->j, copy_run, copied, job_release);
}

bool log_trim_should_wait(const struct log *log)
{
    if (!log_delete_allowed(log) || log->rolling)
        return true;
    const struct log_segment *active = log_active(log);
    int64_t age_ms = kb_env_wall_ms(log->env) - active->made_wall_ms;
    uint64_t bytes_per_ms = active->size_bytes / (uint64_t)(age_ms > 0 ? age_ms : 1);
    uint64_t appended = bytes_per_ms * (log->segments[0]->size_bytes / BYTES_PER_MS);
    return log->segment_count > 1 && appended > 0 &&
           active->size_bytes + appended > log->config.segment_bytes;
}

static bool point_goes(const struct log *log, const struct log_trim_point *point,
                       const struct log_trim *trim)
{
    return point->last_offset < trim->bound &&
           (point->last_offset < log->start ||
            is_expired(&log->config, point->newest_ms, trim->wall_ms) ||
            is_surplus(&log->config, log_written_bytes(log) - point->end_position));
}

uint64_t log_trim_estimate(const struct log *log, const struct log_trim *trim)
{
    const struct log_config *c = &log->config;
    const struct log_segment *s = log->segments[0];
    int64_t wall_ms = trim->wall_ms;
    if (!log_delete_allowed(log) || log->rolling || s->size_bytes == 0 ||
        trim->bound <= s->base_offset)
        return 0;
    if (trim->reason != LOG_TRIM_FULL) {
        const struct log_trim_point *point = &s->trim_points[trim->reason];
        if (s->size_bytes < c->segment_bytes / SMALL_DIVISOR)
            return 0;
        if (point->end_position != 0 && point->end_position <= s->size_bytes)
            return point_goes(log, point, trim) ? s->size_bytes : 0;
    }
    uint64_t size = log_written_bytes(log);
    uint64_t gain = least_gain(trim->reason, s->size_bytes);
    int64_t oldest_ms = s->first_timestamp >= 0 ? s->first_timestamp : log_segment_newest_ms(s);
    if (log->start > s->base_offset || is_expired(c, oldest_ms, wall_ms) ||
        (size >= gain && is_surplus(c, size - gain)))
        return s->size_bytes;
    /* Recovery does not read the first batch of a closed segment. */
    return s->first_timestamp < 0 && log->segment_count > 1 && is_expired(c, 0, wall_ms);
}

void log_trim(struct log *log, const struct log_trim *trim)
{
    KB_ASSERT(log_clean_allowed(log));
    KB_ASSERT(!log->rolling);
    struct log_step *step = log_step_new(begin, false, trim->done, trim->user);
    step->offset = log->generation;
    log->trim = *trim;
    if (log->segment_count == 1)
        log_roll_start(log, NULL, NULL);
    log_step_queue(log, step);
}
