/* Watches the directory's volume, and releases and restores the reserve (rule 9.7). */
#include <inttypes.h>

#include "proto/base/log.h"
#include "proto/base/mutant.h"
#include "replication/log/dir/dir_private.h"

enum {
    CHECK_MS = 1000,
    FULL_CHECK_MS = 200,
    RECLAIM_MS = 1000,
    RESTORE_PAUSE_MS = 2000, /* whoever asked for the reserve retries within a second */
};

void dir_space_adopt(struct log_dir *dir, const struct log_volume_check *check)
{
    struct dir_space *s = &dir->space;
    s->volume.total_bytes = check->total_bytes;
    s->volume.free_bytes = check->free_bytes;
    s->volume.missing_inodes = check->missing_inodes;
    s->volume.full = check->full;
    /* A copy may have been refused space since the measurement began, so a flag that was set
     * meanwhile stays. */
    s->volume.crowded = check->crowded || (s->volume.crowded && !check->was_crowded);
    s->volume.stale = s->volume.stale && !check->was_stale;
    s->reserve_present = check->reserve_present;
    s->checked_ms = kb_env_now_ms(dir->env);
    if (check->restore_failed)
        s->restore_ms = s->checked_ms + RESTORE_PAUSE_MS;
}

static int check_run(struct dir_op *op, struct kb_fs *fs)
{
    struct dir_space *s = &op->dir->space;
    if (s->job.reclaim)
        kb_fs_reclaim(fs, s->volume.limits.root);
    uint64_t former_bytes = s->job.check.total_bytes;
    int r = log_volume_check(fs, &s->volume.limits, &s->job.check);
    /* The volume's size caps the reserve, so an enlarged volume may need a larger one. */
    return r == 0 && s->job.check.total_bytes > former_bytes
               ? log_volume_refill(fs, &s->volume.limits)
               : r;
}

static void log_reserve(const struct log_dir *dir, const char *event, uint64_t free_bytes)
{
    kb_log_info("dir", "event=%s dir=%s free_bytes=%" PRIu64, event, dir->path, free_bytes);
}

static void check_settle(struct dir_op *op, int result)
{
    struct dir_space *s = &op->dir->space;
    const struct log_volume_check *check = &s->job.check;
    s->checking = false;
    /* A release or a refused append may be newer than this measurement. The next tick repeats it.
     */
    if (result < 0 || s->releases != s->job.releases || (s->volume.full && !check->was_full))
        return;
    if (check->reserve_present != s->reserve_present)
        log_reserve(op->dir, check->reserve_present ? "reserve_restored" : "reserve_released",
                    check->free_bytes);
    dir_space_adopt(op->dir, check);
}

void log_dir_space_tick(struct log_dir *dir, uint64_t now_ms)
{
    struct dir_space *s = &dir->space;
    if (dir->opening != NULL || dir->failed != 0 || dir->closing || s->checking ||
        (!s->volume.stale && now_ms < s->checked_ms + (s->volume.full ? FULL_CHECK_MS : CHECK_MS)))
        return;
    s->checking = true;
    s->job.check = (struct log_volume_check){.was_full = s->volume.full,
                                             .was_crowded = s->volume.crowded,
                                             .was_stale = s->volume.stale,
                                             .total_bytes = s->volume.total_bytes,
                                             .may_restore = now_ms >= s->restore_ms &&
                                                            !KB_MUTANT("reserve-not-restored")};
    s->job.releases = s->releases;
    s->job.reclaim = s->volume.full && now_ms >= s->reclaim_ms;
    if (s->job.reclaim)
        s->reclaim_ms = now_ms + RECLAIM_MS;
    struct dir_op *op = dir_op_new(dir, LOG_FILE_RESERVE, check_run, NULL, NULL);
    op->settle = check_settle;
    dir_op_submit_background(op);
}

static int release_run(struct dir_op *op, struct kb_fs *fs)
{
    return log_volume_release(fs, &op->dir->space.volume.limits);
}

static void note_release(struct log_dir *dir)
{
    struct dir_space *s = &dir->space;
    s->releases++;
    s->reserve_present = false;
    s->volume.full = s->volume.limits.reserve_bytes != 0;
    s->restore_ms = kb_env_now_ms(dir->env) + RESTORE_PAUSE_MS;
}

/* Again, because a check may have found the file in the meantime. */
static void release_settle(struct dir_op *op, int result)
{
    note_release(op->dir);
}

void log_dir_reserve_release(struct log_dir *dir, log_dir_done_fn *fn, void *arg)
{
    struct dir_op *op = dir_op_new(dir, LOG_FILE_RESERVE, release_run, fn, arg);
    note_release(dir);
    op->settle = release_settle;
    dir_op_submit(op);
}

bool log_dir_reserve_present(const struct log_dir *dir)
{
    return dir->space.reserve_present;
}

struct log_volume *log_dir_volume(struct log_dir *dir)
{
    return &dir->space.volume;
}
