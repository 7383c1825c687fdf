/* Saves the end of a log as a stray log, before an unclean election truncates it.
 *
 * The first segment is about to be truncated and the last
 * may be appended to again after a crash, so both are copied. The others are hard links. */
#include "replication/log/tail.h"

#include <inttypes.h>
#include <string.h>

#include "proto/base/log.h"
#include "proto/base/mutant.h"
#include "replication/log/dir/staging.h"
#include "replication/log/ranges_impl.h"

enum {
    COPY_BYTES = 1 << 20,
    PAGE_BYTES = 4096,
    SMALL_FILES_BYTES = 64 << 10, /* free space that is needed besides the copies */
    EPOCH_FILE_BYTES_MAX = 64 << 20,
};

struct tail_job {
    struct log_job j;
    char *dir;
    struct log_staging staging;
    struct log_volume_limits limits;
    int64_t offset;
    bool damaged; /* the files may reach beyond the log's end and its epochs */
    int64_t gaps_below;
    struct kb_uuid topic_id;
    struct log_tail_target target; /* without a dir: a stray log */
    int64_t end_offset;
    struct log_epochs epochs;
    struct log_ranges ranges; /* the corrupt ones that end at or below offset */
    /* Found by the job. */
    struct log_bases bases;
    size_t first;         /* index of the segment that holds offset */
    uint64_t position;    /* of the tail in that segment */
    int64_t first_offset; /* of the tail */
    uint64_t bytes, bytes_to_copy;
};

static void tail_release(struct log_work *work)
{
    struct tail_job *t = (struct tail_job *)work;
    log_bases_release(&t->bases);
    log_epochs_release(&t->epochs);
    log_ranges_release(&t->ranges);
    (void)kb_free(t->dir);
    log_staging_release(&t->staging);
    (void)kb_free(t);
}

static int open_segment(struct kb_fs *fs, const char *dir, int64_t base, const char *suffix,
                        int flags, struct kb_fd **ret)
{
    char *path = log_segment_path(dir, base, suffix);
    int r = kb_fs_open(fs, path, flags, ret);
    (void)kb_free(path);
    return r;
}

/* ---- finding the tail ---- */

/* Corruption that is not known yet ends the scan early, so the tail only gets longer. */
static int find_position(struct kb_fs *fs, struct tail_job *t)
{
    struct kb_fd *fd = NULL;
    int64_t base = t->bases.bases[t->first];
    struct log_scan scan = {.segment_base = base,
                            .limit = UINT64_MAX,
                            .next_offset = base,
                            .stop_offset = t->offset,
                            .epoch = -1,
                            .check_crc = true};
    log_scan_trust(&scan);
    scan.gaps_below = t->gaps_below;
    int r = open_segment(fs, t->dir, base, ".log", KB_FS_READ, &fd);
    bool scanned = r == 0 &&
                   log_scan_across(fs, fd, &scan, &(struct log_crossing){.known = &t->ranges}) == 0;
    t->position = scanned ? scan.position : 0;
    t->first_offset = scanned ? scan.next_offset : base;
    (void)kb_fs_close(fs, fd);
    return r;
}

static bool may_link(const struct tail_job *t, size_t index)
{
    if (KB_MUTANT("tail-links-truncated-segment") && index == t->first)
        return true;
    return index > t->first && index + 1 < t->bases.count;
}

static int measure(struct kb_fs *fs, struct tail_job *t)
{
    int r = log_bases_list(fs, t->dir, ".log", &t->bases);
    while (t->first + 1 < t->bases.count && t->bases.bases[t->first + 1] <= t->offset)
        t->first++;
    if (r == 0 && t->bases.count > 0)
        r = find_position(fs, t);
    for (size_t i = t->first; r == 0 && i < t->bases.count; i++) {
        struct kb_fs_stat st = {0};
        char *path = log_segment_path(t->dir, t->bases.bases[i], ".log");
        r = kb_fs_stat(fs, path, &st);
        uint64_t size = i == t->first && st.size >= t->position ? st.size - t->position : st.size;
        t->bytes += size;
        t->bytes_to_copy += may_link(t, i) ? 0 : size;
        (void)kb_free(path);
    }
    return r;
}

/* ---- writing the stray log ---- */

/* A bad sector must not keep the rest from being saved. Its page becomes zeros. */
static int64_t read_what_is_readable(struct kb_fs *fs, struct kb_fd *fd, const char *dir,
                                     uint8_t *ret, size_t size, uint64_t position)
{
    int64_t n = kb_fs_pread(fs, fd, ret, size, position);
    if (n != -KB_EIO)
        return n;
    for (size_t done = 0; done < size; done += (size_t)n) {
        size_t piece = PAGE_BYTES - (position + done) % PAGE_BYTES;
        n = (int64_t)(piece < size - done ? piece : size - done);
        if (kb_fs_pread(fs, fd, ret + done, (size_t)n, position + done) == n)
            continue;
        memset(ret + done, 0, (size_t)n);
        kb_log_error("log", "event=tail_unreadable dir=%s position=%" PRIu64 " bytes=%" PRId64, dir,
                     position + done, n);
    }
    return (int64_t)size;
}

static int copy_bytes(struct kb_fs *fs, const struct tail_job *t, struct kb_fd *from,
                      uint64_t position, struct kb_fd *to)
{
    int64_t size = kb_fs_size(fs, from);
    int r = size < 0 ? (int)size : 0;
    uint8_t *bytes = kb_realloc(NULL, COPY_BYTES);
    for (uint64_t at = position; r == 0 && at < (uint64_t)size; at += COPY_BYTES) {
        size_t wanted = (uint64_t)size - at < COPY_BYTES ? (size_t)((uint64_t)size - at)
                                                         : COPY_BYTES;
        int64_t n = read_what_is_readable(fs, from, t->dir, bytes, wanted, at);
        r = n < 0 ? (int)n : kb_fs_pwrite(fs, to, bytes, (size_t)n, at - position);
    }
    (void)kb_free(bytes);
    return r == 0 && !KB_MUTANT("tail-not-synced") ? kb_fs_sync(fs, to) : r;
}

/* The segment `base` from position on, as the segment `new_base` of the stray log. */
static int keep_segment(struct kb_fs *fs, const struct tail_job *t, int64_t base,
                        const char *suffix, uint64_t position, int64_t new_base, bool link)
{
    struct kb_fd *from = NULL;
    struct kb_fd *to = NULL;
    char *source = log_segment_path(t->dir, base, suffix);
    char *target = log_segment_path(t->staging.path, new_base, suffix);
    int r = link ? kb_fs_link(fs, source, target) : -KB_EUNSUPPORTED;
    if (r == -KB_EUNSUPPORTED) {
        r = kb_fs_open(fs, source, KB_FS_READ, &from);
        if (r == 0)
            r = kb_fs_open(fs, target, KB_FS_WRITE | KB_FS_CREATE | KB_FS_TRUNCATE, &to);
        if (r == 0)
            r = copy_bytes(fs, t, from, position, to);
    }
    (void)kb_fs_close(fs, from);
    (void)kb_fs_close(fs, to);
    (void)kb_free(source);
    (void)kb_free(target);
    return r;
}

/* A corrupt result of compaction may be all that is left of its segments. */
static int keep_swaps(struct kb_fs *fs, const struct tail_job *t, const struct log_bases *swaps)
{
    int r = 0;
    for (size_t i = 0; r == 0 && i < swaps->count; i++)
        r = keep_segment(fs, t, swaps->bases[i], ".log.swap", 0, swaps->bases[i], true);
    return r;
}

/* Without the file, recovery takes the epochs from the batches. */
static int read_epoch_file(struct kb_fs *fs, struct tail_job *t)
{
    struct kb_buf text = {0};
    char *path = kb_asprintf("%s/%s", t->dir, LOG_FILE_EPOCHS);
    int r = kb_fs_read_all(fs, path, EPOCH_FILE_BYTES_MAX, &text);
    if (r < 0 || log_epochs_parse(text.data, text.size, &t->epochs) < 0)
        log_epochs_truncate_end(&t->epochs, 0);
    kb_buf_release(&text);
    (void)kb_free(path);
    return r == -KB_ENOENT || r == -KB_ETOOBIG || r == -KB_EIO ? 0 : r;
}

static int write_small_files(struct kb_fs *fs, struct tail_job *t)
{
    int r = t->damaged ? read_epoch_file(fs, t) : 0;
    log_epochs_truncate_start(&t->epochs, t->first_offset);
    if (r == 0)
        r = log_epochs_save(fs, t->staging.path, &t->epochs);
    return r == 0 ? log_metadata_save(fs, t->staging.path, &t->topic_id, t->gaps_below) : r;
}

static int write_stray(struct kb_fs *fs, struct tail_job *t, const struct log_bases *swaps)
{
    int r = kb_fs_mkdir(fs, t->staging.path);
    for (size_t i = t->first; r == 0 && i < t->bases.count; i++) {
        int64_t base = t->bases.bases[i];
        r = keep_segment(fs, t, base, ".log", i == t->first ? t->position : 0,
                         i == t->first ? t->first_offset : base, may_link(t, i));
    }
    if (r == 0)
        r = keep_swaps(fs, t, swaps);
    if (r == 0)
        r = write_small_files(fs, t);
    if (r == 0)
        r = t->target.dir != NULL
                ? log_staging_commit_trash(fs, &t->staging, t->target.partition, t->end_offset)
                : log_staging_commit(fs, &t->staging);
    if (r == -KB_ENOSPC)
        log_staging_discard(fs, &t->staging);
    return r;
}

static int tail_run(struct kb_job *job, struct kb_fs *fs)
{
    struct tail_job *t = (struct tail_job *)LOG_JOB_OF(job);
    struct log_bases swaps = {0};
    int r = measure(fs, t);
    if (r == 0 && t->damaged)
        r = log_bases_list(fs, t->dir, ".log.swap", &swaps);
    bool any = t->bytes > 0 || swaps.count > 0;
    if (r == 0 && any) /* each attempt would otherwise fill the disk, and stop the other logs */
        r = log_volume_admit(fs, &t->limits, KC_SPACE_RECORD, t->bytes_to_copy + SMALL_FILES_BYTES);
    if (r == 0 && any)
        r = write_stray(fs, t, &swaps);
    log_bases_release(&swaps);
    return r;
}

/* ---- on the loop ---- */

static void tail_finish(struct log *log, struct log_job *j, int result)
{
    const struct tail_job *t = (const struct tail_job *)j;
    log->saving_tail = false;
    if (result == 0 && t->target.dir != NULL && t->bytes > 0)
        log_staging_list_trash(t->target.dir, &t->staging, t->bytes);
    if (result < 0 && result != -KB_ENOSPC)
        log_fail(log, result);
    log_step_done(log, result);
}

static void tail_begin(struct log *log, struct log_step *step)
{
    KB_ASSERT(!log->cutting);
    struct tail_job *t = kb_new(struct tail_job);
    t->dir = kb_strdup(log->dir);
    log_staging_init(&t->staging, log->dir, kb_env_random_u64(log->env));
    t->limits = log_space_limits(log);
    t->offset = step->offset;
    t->damaged = log->damaged;
    t->gaps_below = log->gaps_below;
    t->topic_id = log->topic_id;
    t->end_offset = log->end;
    if (step->target != NULL) {
        t->target = *step->target;
        t->topic_id = t->target.topic_id;
        log_staging_for_trash(&t->staging, t->target.topic, t->target.partition, &t->topic_id);
    }
    log_epochs_copy(&t->epochs, &log->epochs);
    for (size_t i = 0; i < log->corrupt.ranges.count; i++) {
        if (log->corrupt.ranges.items[i].to <= t->offset)
            log_ranges_add(&t->ranges, &log->corrupt.ranges.items[i]);
    }
    log_job_background(log, &t->j, tail_run, tail_finish, tail_release);
}

void log_save_tail(struct log *log, int64_t offset, log_done_fn *fn, void *user)
{
    log_trash_tail(log, offset, NULL, fn, user);
}

void log_trash_tail(struct log *log, int64_t offset, const struct log_tail_target *to,
                    log_done_fn *fn, void *user)
{
    KB_ASSERT(log_is_open(log));
    KB_ASSERT(!log->saving_tail);
    KB_ASSERT(offset >= 0);
    struct log_step *step = log_step_new(tail_begin, true, fn, user);
    step->offset = offset;
    step->target = to;
    log->saving_tail = true;
    log_step_queue(log, step);
}
