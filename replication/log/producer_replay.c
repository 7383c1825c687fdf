/* Rebuilds the producer state of an open log from a snapshot and the batches after it. A truncation
 * needs that when the undo journal is too short, and a repair when the state lacks its batches. */
#include <stdlib.h>

#include "proto/base/log.h"
#include "replication/log/ranges_impl.h"

void log_replay_release(struct log_replay *p)
{
    p->producers = log_producers_free(p->producers);
    log_ranges_release(&p->met);
}

static int replay_segment(struct kb_fs *fs, const struct log_view *v, size_t i,
                          struct log_replay *p)
{
    const struct log_segment_view *segment = &v->segments[i];
    struct kb_fd *fd = NULL;
    struct log_crossing crossing;
    struct log_rebuild b;
    log_rebuild_init(&b, segment->base_offset, v->index_interval_bytes);
    log_view_prepare(v, i, &b.scan, &crossing);
    if (!p->bound) /* a wrong epoch does not change producer state */
        b.scan.known = NULL;
    if (crossing.end_offset > p->end_offset)
        crossing.end_offset = p->end_offset;
    b.scan.stop_offset = p->end_offset;
    b.producers = p->producers;
    b.now_ms = kb_fs_now_ms(fs);
    crossing.bound = p->bound;
    crossing.met = &p->met;
    crossing.gaps = p->keeps_open ? NULL : &p->gaps;
    int r = kb_fs_open(fs, segment->path, KB_FS_READ, &fd);
    if (r == 0)
        r = log_rebuild_across(fs, fd, &b, &crossing);
    if (r == 0 && b.scan.next_offset < crossing.end_offset) {
        p->corrupt_from = b.scan.next_offset;
        r = -KB_ECORRUPT;
    }
    (void)kb_fs_close(fs, fd);
    log_rebuild_release(&b);
    return r;
}

/* The roll at this offset saved no snapshot, because the state was incomplete. Without one, a start
 * would forget the producers once the segments before it are deleted. */
static int save_snapshot(struct kb_fs *fs, const char *dir, int64_t offset,
                         struct log_producers *producers)
{
    struct kb_buf aborted = {0};
    struct kb_buf snapshot = {0};
    log_producers_advance(producers, offset);
    if (log_producers_aborted(producers)->has_file)
        log_aborted_format(log_producers_aborted(producers), offset, &aborted);
    log_producers_serialize(producers, &snapshot);
    int r = log_aborted_save(fs, dir, &aborted);
    if (r == 0)
        r = log_snapshot_save(fs, dir, offset, kb_view_of(snapshot.data, snapshot.size));
    kb_buf_release(&aborted);
    kb_buf_release(&snapshot);
    return r == -KB_ENOSPC ? 0 : r;
}

int log_replay_run(struct kb_fs *fs, const struct log_view *v, struct log_replay *p)
{
    int64_t from = 0;
    int r = log_snapshot_load(fs, v->dir, p->end_offset, v->segments[0].base_offset, v->gaps_below,
                              p->producers, &from);
    for (size_t i = 0; r == 0 && i < v->segment_count; i++) {
        int64_t end = v->segments[i].end_offset;
        if (end <= from || v->segments[i].base_offset >= p->end_offset)
            continue;
        r = replay_segment(fs, v, i, p);
        if (r == 0 && p->saves && i + 1 < v->segment_count && p->gaps.end_offset == 0)
            r = save_snapshot(fs, v->dir, end, p->producers);
    }
    return r;
}

/* ---- on the loop ---- */

struct replay_job {
    struct log_job j;
    struct log_view view;
    struct log_replay replay;
    void (*done)(struct log *log, int result);
};

static void replay_release(struct log_work *work)
{
    struct replay_job *p = (struct replay_job *)work;
    log_view_release(&p->view);
    log_replay_release(&p->replay);
    free(p);
}

static int replay_run(struct kb_job *job, struct kb_fs *fs)
{
    struct replay_job *p = (struct replay_job *)LOG_JOB_OF(job);
    int r = log_replay_run(fs, &p->view, &p->replay);
    if (r == -KB_ECORRUPT)
        return log_cut_meets_damage(fs, p->view.dir, p->replay.corrupt_from);
    return r == 0 && p->replay.met.count != 0 ? log_suspect_save(fs, p->view.dir) : r;
}

static void replay_finish(struct log *log, struct log_job *j, int result)
{
    struct replay_job *p = (struct replay_job *)j;
    const struct log_ranges *met = &p->replay.met;
    /* The log was truncated meanwhile, and the truncation starts its own replay. */
    if (p->view.generation != log->generation) {
        p->done(log, 0);
        return;
    }
    if (result == 0) {
        for (size_t i = 0; i < met->count; i++)
            if (i == 0 || met->items[i].segment_base != met->items[i - 1].segment_base)
                log_ranges_adopt(log, met->items[i].segment_base, met);
        (void)log_producers_free(log->producers);
        log->producers = p->replay.producers;
        p->replay.producers = NULL;
        log->corrupt.gaps = p->replay.gaps;
        log->aborted_removals++;
        log_producers_advance(log->producers, log->end);
    }
    p->done(log, result);
}

void log_producers_replay(struct log *log, void (*done)(struct log *log, int result))
{
    struct replay_job *p = kb_new(struct replay_job);
    log_view_take(log, 0, log->segment_count, &p->view);
    p->view.segments[log->segment_count - 1].end_offset = log->end;
    p->replay.end_offset = log->end;
    p->replay.bound = log->corrupt.keep;
    p->replay.saves = !log->cutting;
    p->replay.producers = log_producers_make(log);
    p->done = done;
    log_job_background(log, &p->j, replay_run, replay_finish, replay_release);
}

static void catch_up_end(struct log *log, int result)
{
    log->corrupt.replays--;
    log->replacing = false;
    if (result < 0)
        log_fail(log, result);
    (void)log_clean_below_start(log); /* what had to wait */
    log_space_offer(log);
    log_step_done(log, result);
}

static void catch_up_begin(struct log *log, struct log_step *step)
{
    if (log->cutting || log->failure != 0 || !log_producers_are_incomplete(log)) {
        catch_up_end(log, 0);
        return;
    }
    log->replacing = true; /* retention must not remove what the job reads */
    log_producers_replay(log, catch_up_end);
}

void log_producers_catch_up(struct log *log, int64_t from)
{
    if (!log_producers_are_incomplete(log) || from >= log->corrupt.gaps.end_offset)
        return;
    /* The index of aborted transactions may lack those of the new batches until then. */
    log_replay_gaps_add(&log->corrupt.gaps, log->corrupt.gaps.end_offset, from);
    log->aborted_removals++;
    if (!log_is_open(log))
        return;
    log->corrupt.replays++;
    log_step_queue(log, log_step_new(catch_up_begin, true, NULL, NULL));
}
