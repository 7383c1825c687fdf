/* Replaces a segment with its repaired copy. A background job writes the copy, and a step then
 * renames it over the segment. That one rename decides what a crash leaves. */
#include <stdlib.h>
#include <string.h>

#include "replication/log/compact/compact.h"
#include "replication/log/format/savepoint.h"
#include "replication/log/ranges_impl.h"

void log_install_release(struct log_install *in)
{
    free(in->stray_dir);
    log_staging_release(&in->staging);
    (void)kb_block_unref(in->block);
    (void)kb_file_unref(in->old_file);
    log_view_release(&in->view);
    log_bases_release(&in->abort_markers);
    log_index_release(&in->index);
    log_ranges_release(&in->ranges);
}

/* ---- in jobs ---- */

static int unlink_file(struct kb_fs *fs, const struct log_install *in, const char *suffix)
{
    char *path = log_segment_path(in->view.dir, in->facts.base_offset, suffix);
    int r = kb_fs_unlink(fs, path);
    free(path);
    return r == -KB_ENOENT ? 0 : r;
}

static int copy_segment(struct kb_fs *fs, struct log_install *in, const char *to_path)
{
    struct kb_fd *from = NULL;
    struct kb_fd *to = NULL;
    int r = log_volume_admit(fs, &in->limits, KC_SPACE_RECORD, in->view.segments[0].size_bytes);
    if (r == 0)
        r = kb_fs_open(fs, in->view.segments[0].path, KB_FS_READ, &from);
    int64_t size = r == 0 ? kb_fs_size(fs, from) : r;
    r = size < 0 ? (int)size : kb_fs_open(fs, to_path, KB_FS_WRITE | KB_FS_CREATE, &to);
    if (r == 0)
        r = log_copy_bytes(fs, in, from, 0, to, 0, (uint64_t)size);
    if (r == 0)
        r = log_install_wrote(in, kb_fs_sync(fs, to));
    (void)kb_fs_close(fs, from);
    (void)kb_fs_close(fs, to);
    return r;
}

static int keep_as_stray(struct kb_fs *fs, struct log_install *in)
{
    const char *dir = in->staging.path;
    char *path = log_segment_path(dir, in->facts.base_offset, ".log");
    int r = kb_fs_mkdir(fs, dir);
    if (r == 0)
        r = log_install_wrote(in, log_metadata_save(fs, dir, &in->topic_id, in->view.gaps_below));
    if (r == 0)
        r = log_install_wrote(in, log_epochs_save(fs, dir, &in->view.epochs));
    /* A linked partition may be on another volume, and some file systems have no links. */
    if (r == 0 && kb_fs_link(fs, in->view.segments[0].path, path) < 0)
        r = copy_segment(fs, in, path);
    if (r == 0)
        r = log_install_wrote(in, log_staging_commit(fs, &in->staging));
    if (r < 0)
        log_staging_discard(fs, &in->staging);
    free(path);
    return r;
}

static int build_run(struct log_range_op *op, struct kb_fs *fs)
{
    struct log_install *in = (struct log_install *)op;
    int r = log_rewrite_run(fs, in);
    return r == 0 && in->stray_dir != NULL ? keep_as_stray(fs, in) : r;
}

static int discard_run(struct log_range_op *op, struct kb_fs *fs)
{
    return unlink_file(fs, (struct log_install *)op, ".log.tmp");
}

/* All of this is harmless if the old segment stays. */
static int prepare_run(struct log_range_op *op, struct kb_fs *fs)
{
    struct log_install *in = (struct log_install *)op;
    const char *dir = in->view.dir;
    int r = in->gaps_below >= 0 ? log_epochs_copy_save(fs, dir, &in->view.epochs) : 0;
    if (r == 0 && in->gaps_below >= 0)
        r = log_metadata_save(fs, dir, &in->topic_id, in->gaps_below);
    if (r == 0)
        r = log_journal_debt_fence(fs, &in->debt, dir);
    if (r == 0 && in->voids_snapshots)
        r = log_savepoint_remove(fs, dir);
    if (r == 0 && in->voids_snapshots)
        r = log_snapshots_unlink_above(fs, dir, in->range.from);
    if (r < 0)
        return r;
    char *second = log_compact_old_path(dir, in->facts.base_offset, in->token);
    r = kb_fs_link(fs, in->view.segments[0].path, second);
    free(second);
    in->linked = r == 0;
    return r == -KB_EUNSUPPORTED ? 0 : r;
}

static int rename_run(struct log_range_op *op, struct kb_fs *fs)
{
    struct log_install *in = (struct log_install *)op;
    const char *dir = in->view.dir;
    char *from = log_segment_path(dir, in->facts.base_offset, ".log.tmp");
    char *to = log_segment_path(dir, in->facts.base_offset, ".log");
    struct kb_buf offsets = {0};
    struct kb_buf times = {0};
    int r = unlink_file(fs, in, ".index");
    if (r == 0)
        r = unlink_file(fs, in, ".timeindex");
    if (r == 0)
        r = kb_fs_sync_dir(fs, dir);
    if (r == 0)
        r = kb_fs_rename(fs, from, to);
    if (r == 0)
        r = kb_fs_sync_dir(fs, dir);
    if (r == 0) {
        log_index_format(&in->index, &offsets, &times);
        r = log_index_save(fs, dir, in->facts.base_offset, &offsets, &times);
        r = r == -KB_ENOSPC ? 0 : r; /* the next start rebuilds them */
    }
    kb_buf_release(&offsets);
    kb_buf_release(&times);
    free(from);
    free(to);
    return r;
}

/* ---- the step ---- */

static void step_end(struct log *log, int result)
{
    log->replacing = false;
    (void)log_clean_below_start(log); /* what had to wait */
    log_step_done(log, result);
}

static void step_fail(struct log *log, int result)
{
    if (result != -KB_ENOSPC)
        log_fail(log, result);
    step_end(log, result);
}

/* A truncation that was requested meanwhile may have taken the segment out of the list. */
static void swap_listed(struct log_install *in)
{
    struct log *log = in->op.log;
    size_t at = log_segment_find(log, in->facts.base_offset);
    if (log->segments[at]->file != in->old_file)
        return;
    (void)log_segment_free(log->segments[at]);
    log->segments[at] = log_segment_new(log, &in->facts);
    log->segments[at]->sound_from = in->facts.size_bytes;
    log_cache_trim(log, in->view.segments[0].end_offset);
    if (in->voids_snapshots)
        log->saves.last.position = 0;
    if (in->voids_snapshots && log->producers != NULL)
        log_replay_gaps_add(&log->corrupt.gaps, in->to, INT64_MAX);
    log_ranges_adopt(log, in->facts.base_offset, &in->ranges);
    KB_ASSERT(!log_range_at(log, in->to - 1, NULL));
}

static void rename_done(struct log_range_op *op, int result)
{
    struct log_install *in = (struct log_install *)op;
    struct log *log = op->log;
    if (result == -KB_ENOSPC) /* before the rename */
        kb_file_set_path(in->old_file, in->view.segments[0].path);
    if (in->linked)
        log_doom(log, in->facts.base_offset, in->token);
    else
        kb_file_bump(in->old_file);
    log->layout++;
    if (result < 0) {
        step_fail(log, result);
        return;
    }
    swap_listed(in);
    step_end(log, 0);
}

static void prepare_done(struct log_range_op *op, int result)
{
    struct log_install *in = (struct log_install *)op;
    struct log *log = op->log;
    if (result < 0) {
        step_fail(log, result);
        return;
    }
    if (in->gaps_below > log->gaps_below)
        log->gaps_below = in->gaps_below;
    if (in->linked) { /* current readers keep the old bytes */
        char *path = log_compact_old_path(log->dir, in->facts.base_offset, in->token);
        kb_file_set_path(in->old_file, path);
        free(path);
    } else {
        kb_file_bump(in->old_file);
    }
    log->layout++;
    log_range_op_lane(op, rename_run, rename_done);
}

/* An entry of the index of aborted transactions must not outlive its marker. */
static bool lacks_abort_marker(const struct log *log, const struct log_install *in)
{
    const struct log_aborted *aborted = log->producers != NULL ? log_aborted(log) : NULL;
    const struct log_bases *markers = &in->abort_markers;
    size_t k = 0;
    for (size_t i = 0; aborted != NULL && i < aborted->count; i++) {
        int64_t offset = aborted->entries[i].marker_offset;
        while (k < markers->count && markers->bases[k] < offset)
            k++;
        if (offset >= in->from && offset < in->to &&
            (k == markers->count || markers->bases[k] != offset))
            return true;
    }
    return false;
}

static void stale_done(struct log_range_op *op, int result)
{
    log_step_done(op->log, -KB_EAGAIN);
}

static void step_begin(struct log *log, struct log_step *step)
{
    struct log_install *in = step->user;
    size_t at = 0;
    if (log->failure != 0 || !log_view_is_current(log, &in->view, 0, &at)) {
        log_range_op_background(&in->op, NULL, stale_done);
        return;
    }
    log->replacing = true;
    in->token = ++log->layout;
    in->debt = log_journal_debt_below(log->journal, log->closed_entries_end);
    in->old_file = kb_file_ref(log->segments[at]->file);
    in->facts.written_wall_ms = log->segments[at]->written_wall_ms;
    in->gaps_below = in->has_gaps && in->to >= log->gaps_below ? in->to + 1 : -1;
    in->voids_snapshots = in->voids_snapshots || lacks_abort_marker(log, in);
    log_epochs_copy(&in->view.epochs, &log->epochs);
    log_range_op_lane(&in->op, prepare_run, prepare_done);
}

/* ---- the operation ---- */

static void discard_done(struct log_range_op *op, int result)
{
    log_removed(op->log, result);
    log_range_op_end(op, ((struct log_install *)op)->error);
}

static void install_end(struct log *log, void *user, int result)
{
    struct log_install *in = user;
    in->error = result;
    if (result < 0)
        log_range_op_background(&in->op, discard_run, discard_done);
    else
        log_range_op_end(&in->op, 0);
}

static void build_done(struct log_range_op *op, int result)
{
    struct log_install *in = (struct log_install *)op;
    struct log *log = op->log;
    size_t at = 0;
    if (in->disk_failed)
        log_fail(log, -KB_EIO);
    if (!log_is_open(log))
        result = -KB_ECLOSED;
    else if (!log_view_is_current(log, &in->view, 0, &at))
        result = -KB_EAGAIN;
    if (result < 0)
        install_end(log, in, result);
    else
        log_step_queue(log, log_step_new(step_begin, false, install_end, in));
}

void log_install_start(struct log_range_op *op)
{
    struct log_install *in = (struct log_install *)op;
    struct log *log = op->log;
    struct log_range listed;
    struct log_head first;
    if (!log_range_at(log, in->from, &listed) || listed.to < in->to) {
        log_range_op_end(op, -KB_EAGAIN);
        return;
    }
    size_t at = log_segment_find(log, listed.segment_base);
    if (at + 1 == log->segment_count) {
        log_range_op_roll(op);
        return;
    }
    /* The source's log may start inside its first batch. */
    if (log_head_parse(in->batches.data, in->batches.size, &first) &&
        first.base_offset < in->from && in->from <= first.last_offset)
        in->from = first.base_offset > listed.from ? first.base_offset : listed.from;
    in->has_head = in->from > listed.from;
    in->range = *log_ranges_above(&log->corrupt.ranges, in->from);
    in->topic_id = log->topic_id;
    in->limits = log_space_limits(log);
    if (in->stray_dir != NULL) {
        log_staging_init(&in->staging, log->dir, kb_env_random_u64(log->env));
        free(in->staging.stray);
        in->staging.stray = kb_strdup(in->stray_dir);
    }
    in->facts = (struct log_segment_facts){.base_offset = listed.segment_base,
                                           .first_timestamp = -1};
    log_index_init(&in->index, log->config.index_interval_bytes);
    log_view_take(log, at, 1, &in->view);
    log_range_op_background(op, build_run, build_done);
}

static void install_free(struct log_range_op *op)
{
    log_install_release((struct log_install *)op);
    free(op);
}

void log_range_install(struct log *log, int64_t from, int64_t to, struct kb_block *block,
                       size_t position, size_t size, log_done_fn *fn, void *user)
{
    KB_ASSERT(from < to);
    struct log_install *in = kb_new(struct log_install);
    in->op = (struct log_range_op){
        .start = log_install_start, .release = install_free, .fn = fn, .user = user};
    in->from = from;
    in->to = to;
    if (size != 0) {
        KB_ASSERT(position + size <= block->size);
        in->block = kb_block_ref(block);
        in->batches = kb_view_of(block->data + position, size);
    }
    log_range_op_queue(log, &in->op);
}
