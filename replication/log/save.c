/* A save is one step: it copies the state, waits for the appends under way, and writes the file. */
#include "replication/log/save.h"

#include <string.h>

#include "replication/log/format/savepoint.h"
#include "replication/log/impl.h"
#include "replication/log/ranges.h"

enum { PRODUCER_BYTES = 150, SKIPPED = 1 };

struct save {
    char *dir;
    struct log_volume_limits limits;
    int obstacle; /* with SKIPPED: the error that prevented the save */
    struct log_saved end;
    struct log_savepoint point;
    struct kb_buf aborted;
    uint64_t began_ms;
};

struct save_job {
    struct log_job j;
    struct save save;
};

static void save_release(struct log_work *work)
{
    struct save *s = &((struct save_job *)work)->save;
    log_savepoint_release(&s->point);
    kb_buf_release(&s->aborted);
    (void)kb_free(s->dir);
    (void)kb_free(work);
}

static bool is_steady(const struct log *log)
{
    return log_is_open(log) && log->failure == 0 && !log->damaged && !log->rolling &&
           !log->cutting && !log_has_ranges(log) && !log_producers_are_incomplete(log);
}

uint64_t log_saved_bytes(const struct log *log)
{
    const struct log_saved *last = &log->saves.last;
    bool current = last->serial == log_active(log)->serial && last->generation == log->generation;
    return current ? last->position : 0;
}

struct log_save_status log_save_status(const struct log *log)
{
    const struct log_segment *active = log_active(log);
    uint64_t saved = log_saved_bytes(log);
    return (struct log_save_status){
        .unsaved_bytes = active->size_bytes - saved,
        .cost_bytes = log->index.offset_count * (LOG_INDEX_ENTRY_SIZE + LOG_INDEX_TIME_SIZE) +
                      log_producers_count(log->producers) * PRODUCER_BYTES +
                      log_aborted(log)->count * sizeof(struct log_aborted_txn),
        .duration_ms = log->saves.duration_ms,
        .error = log->saves.error,
        .running = log->saves.running,
        .possible = active->size_bytes > saved && is_steady(log) && log->step == NULL &&
                    STAILQ_EMPTY(&log->steps) && !log_volume_is_full(log) &&
                    log->epochs_unsaved >= log->end && (!log->unsynced || log->durable == log->end),
    };
}

static int note_last(void *arg, const struct log_head *h, const uint8_t *batch, uint64_t position)
{
    struct log_savepoint *point = arg;
    point->last_position = position;
    memcpy(point->last_head, batch, LOG_HEAD_SIZE);
    return 0;
}

/* Moves last_position from the last index entry to the last batch. */
static int find_last_batch(struct kb_fs *fs, struct save *s)
{
    struct kb_fd *fd = NULL;
    struct log_scan scan = {.segment_base = s->point.segment_base,
                            .position = s->point.last_position,
                            .limit = s->end.position,
                            .stop_offset = INT64_MAX,
                            .epoch = -1,
                            .check_crc = true,
                            .fn = note_last,
                            .arg = &s->point};
    log_scan_trust(&scan);
    char *path = log_segment_path(s->dir, scan.segment_base, ".log");
    int r = kb_fs_open(fs, path, KB_FS_READ, &fd);
    if (r == 0)
        r = log_scan_run(fs, fd, &scan);
    (void)kb_fs_close(fs, fd);
    (void)kb_free(path);
    bool found = scan.position == s->end.position && scan.next_offset == s->end.offset;
    return r == 0 && !found ? -KB_ECORRUPT : r;
}

static int write_run(struct kb_job *job, struct kb_fs *fs)
{
    struct save *s = &((struct save_job *)LOG_JOB_OF(job))->save;
    const struct log_savepoint *p = &s->point;
    uint64_t bytes = s->aborted.size + p->offsets.size + p->times.size + p->producers.size;
    s->obstacle = log_volume_admit(fs, &s->limits, KC_SPACE_RECORD, bytes);
    if (s->obstacle == 0)
        s->obstacle = find_last_batch(fs, s);
    if (s->obstacle < 0)
        return SKIPPED;
    int r = log_aborted_save(fs, s->dir, &s->aborted); /* before the state that refers to it */
    return r < 0 ? r : log_savepoint_write(fs, s->dir, p);
}

static void save_end(struct log *log)
{
    log->saves.running = false;
    log_step_done(log, 0);
}

static void write_finish(struct log *log, struct log_job *j, int result)
{
    const struct save *s = &((struct save_job *)j)->save;
    log->saves.duration_ms = kb_env_now_ms(log->env) - s->began_ms;
    log->saves.error = result == SKIPPED ? s->obstacle : result;
    if (result == 0)
        log->saves.last = s->end;
    else if (result == -KB_EIO)
        log_fail(log, result);
    save_end(log);
}

static int barrier_run(struct kb_job *job, struct kb_fs *fs)
{
    return 0;
}

static void barrier_finish(struct log *log, struct log_job *j, int result)
{
    struct save *s = &((struct save_job *)j)->save;
    if (!is_steady(log) || log_durable_mark(log) < s->end.offset) {
        save_end(log);
        return;
    }
    struct save_job *next = kb_new(struct save_job);
    next->save = *s;
    next->save.began_ms = kb_env_now_ms(log->env);
    *s = (struct save){0};
    log_job_lane(log, &next->j, write_run, write_finish, save_release);
}

static void save_begin(struct log *log, struct log_step *step)
{
    const struct log_segment *a = log_active(log);
    struct save_job *job = kb_new(struct save_job);
    struct save *s = &job->save;
    s->dir = kb_strdup(log->dir);
    s->limits = log_space_limits(log);
    s->end = (struct log_saved){a->serial, log->generation, a->size_bytes, log->end};
    s->point.segment_base = a->base_offset;
    s->point.last_position = log_index_lookup(&log->index, UINT32_MAX);
    s->point.age_position = a->age_check.needed ? (int64_t)a->age_check.position : -1;
    log_index_format(&log->index, &s->point.offsets, &s->point.times);
    log_producers_serialize(log->producers, &s->point.producers);
    log_aborted_take(log, &s->aborted);
    log_job_with_writes(log, &job->j, barrier_run, barrier_finish, save_release);
}

void log_save(struct log *log)
{
    KB_ASSERT(log_save_status(log).possible);
    log->saves.running = true;
    log_step_queue(log, log_step_new(save_begin, false, NULL, NULL));
}
