#include "replication/log/journal/journal.h"

#include <stdlib.h>
#include <uthash.h>

#include "proto/base/assert.h"
#include "proto/base/err.h"
#include "proto/base/mutant.h"
#include "replication/log/format/names.h"
#include "replication/log/format/scan.h"
#include "replication/log/journal/files.h"
#include "replication/log/journal/saturation.h"

enum {
    ENTRY_BYTES_MAX = 128 << 10, /* above it, a second copy costs more than a sync */
    LOGS_PER_FILE = 16, /* each log costs a checkpoint one sync, so more logs wait longer */
    GROUP_MIN = 8,  /* a checkpoint syncs this many segments together, or more if they are due */
    GROUP_MAX = 32, /* segments per job, so that rolls and truncations get their turn in between */
    /* If the logs fill slowly, the disk has time for more and smaller syncs. */
    SLOW_LOGS_PER_FILE = 64,
    SLOW_MS = 2000,
    PAUSE_MS_MAX = 100,    /* between two syncs of a checkpoint */
    SLOW_QUARTER_MS = 200, /* if a file fills this slowly, the next is not needed at once */
    USUAL_FILES = 2,       /* a light load uses no others, because the first free one is next */
    LARGE_ROUNDS_PER_FILE = 32,
    NO_SPACE_MS = 2000,
    /* A segment sync writes about 10 KB besides its data. 32 KiB with files of the full size. */
    BACKLOGS_PER_FILE = 256,
    BACKLOG_US = 1000000, /* deciding by single appends would write most of a round twice */
    /* Producers wait for the slowest disk, so of equally loaded ones only one at a time shows long
     * waits. Its verdict holds for the broker's others too, for this long after its last append. */
    SHARED_VERDICT_US = 1000000,
};

/* A log with entries that a start would replay. It outlives the log, whose name may be reused. */
struct member {
    char *dir;
    int64_t base_offset;
    uint64_t end; /* after its last entry */
    UT_hash_handle hh;
};

struct file {
    struct kb_file *file;
    uint64_t end; /* after its last entry */
};

struct task {
    struct kb_job job;
    struct log_journal *journal;
    bool running;
};

struct checkpoint {
    struct task task;
    uint64_t sequence; /* the next start point */
    bool last;
    char **segments; /* still to be synced */
    size_t count;
    size_t written; /* how many of `segments`, counted from the end, are written back */
    size_t due;     /* how many will be written back after the running job */
    size_t total;
    uint64_t began_ms;  /* or when an empty journal got its first entry */
    uint64_t spread_ms; /* the time over which the syncs are due */
    uint64_t covered_bytes;
    uint64_t added_bytes; /* to the journal, since it began */
    struct kb_timer *pause;
};

struct log_journal {
    struct kb_env *env;
    struct log_journal_options options;
    uint64_t id;                     /* 0 until enabled */
    uint64_t start, committed, next; /* sequence numbers, in this order */
    bool frozen, closing;
    bool copies_fences, overlaps_rolls;
    struct member *members;
    struct file files[LOG_JOURNAL_FILES_MAX];
    size_t file_count;
    size_t current, position; /* of the next entry */
    struct log_saturation saturation;
    struct log_append_totals totals;
    struct task grow;
    uint64_t file_began_ms;     /* when the current file was begun */
    enum log_journal_fill fill; /* for the file that is being created */
    uint64_t waiting_bytes;     /* of the appends that are not durable yet */
    struct checkpoint checkpoint;
    struct kb_timer *interval;
    struct kb_timer *no_growth, *paused; /* in force while armed */
    /* Only for jobs on KB_LANE_FILES. Linux reports a write error to one sync, so the next job's
     * sync of that segment would succeed before the loop hears of the failure. */
    int sync_error;
};

static struct log_journal *journal_of(struct kb_job *job)
{
    return ((struct task *)job)->journal;
}

static void task_end(struct task *t, int result)
{
    struct log_journal *j = t->journal;
    t->running = false;
    if (result < 0 && result != -KB_ENOSPC) {
        j->frozen = true;
        j->options.on_failed(j->options.arg, result);
    }
    if (j->closing && log_journal_close(j))
        j->options.on_closed(j->options.arg);
}

static int sync_segment(struct kb_fs *fs, const char *path, int *error)
{
    if (*error == 0)
        *error = log_journal_sync_path(fs, path);
    return *error;
}

/* ---- checkpoints ---- */

static uint64_t smaller(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

static void forget_members(struct log_journal *j, uint64_t below)
{
    struct member *m = NULL;
    struct member *next = NULL;
    HASH_ITER(hh, j->members, m, next)
    {
        if (m->end > below)
            continue;
        HASH_DEL(j->members, m); /* NOLINT(clang-analyzer-unix.Malloc): uthash unlinks it */
        (void)kb_free(m->dir);
        (void)kb_free(m);
    }
}

static void checkpoint_release(struct checkpoint *c)
{
    while (c->count > 0)
        (void)kb_free(c->segments[--c->count]);
    c->segments = kb_free(c->segments);
}

static void checkpoint_step(struct log_journal *j, enum kb_lane_kind kind,
                            int (*run)(struct kb_job *, struct kb_fs *),
                            void (*done)(struct kb_job *, int))
{
    struct kb_job *job = &j->checkpoint.task.job;
    *job = (struct kb_job){.run = run, .done = done};
    kb_lane_job(j->env, kb_lane_of(j->options.disk, kind), job);
}

static int save_start(const struct log_journal *j, struct kb_fs *fs, uint64_t sequence)
{
    const struct log_journal_point point = {j->id, sequence};
    int r = log_journal_start_save(fs, j->options.root, point);
    return r < 0 ? r : log_journal_start_copy_save(fs, j->options.root, point);
}

static int advance_run(struct kb_job *job, struct kb_fs *fs)
{
    const struct log_journal *j = journal_of(job);
    if (j->checkpoint.last)
        return log_journal_remove(fs, j->options.root);
    return save_start(j, fs, j->checkpoint.sequence);
}

static bool is_filled(const struct log_journal *j)
{
    size_t filled = 0;
    for (size_t i = 0; i < j->file_count; i++)
        filled += (i != j->current || j->position == j->options.file_bytes) &&
                  j->files[i].end > j->start && j->files[i].end <= j->committed;
    size_t limit = kb_timer_armed(j->no_growth) ? j->file_count : LOG_JOURNAL_FILES_MAX;
    size_t logs = HASH_COUNT(j->members);
    return filled > logs / LOGS_PER_FILE || 2 * filled >= limit ||
           (filled > logs / SLOW_LOGS_PER_FILE &&
            kb_env_now_ms(j->env) >= j->checkpoint.began_ms + SLOW_MS);
}

static void advance_done(struct kb_job *job, int result)
{
    struct log_journal *j = journal_of(job);
    if (result == 0) {
        j->start = j->checkpoint.sequence;
        forget_members(j, j->start);
        log_saturation_checkpointed(&j->saturation);
    } else {
        log_journal_pause(j);
    }
    /* A burst may have ended meanwhile, and a start would have to replay all of it. */
    if (j->members != NULL)
        kb_timer_arm(j->interval, result == 0 && is_filled(j) ? 0 : j->options.interval_ms);
    task_end(&j->checkpoint.task, result);
}

static int barrier_run(struct kb_job *job, struct kb_fs *fs)
{
    return 0;
}

static void barrier_done(struct kb_job *job, int result)
{
    struct log_journal *j = journal_of(job);
    if (j->frozen)
        task_end(&j->checkpoint.task, 0);
    else
        checkpoint_step(j, KB_LANE_FILES, advance_run, advance_done);
}

/* Syncs all of the checkpoint's segments with one call. That is only done during a shutdown, when
 * no append waits behind the syncs. */
static void sync_together(struct log_journal *j, struct kb_fs *fs)
{
    struct checkpoint *c = &j->checkpoint;
    struct kb_fs_path *paths = kb_new_array(struct kb_fs_path, c->count);
    for (size_t i = 0; i < c->count; i++)
        paths[i] = (struct kb_fs_path){c->segments[i], KB_FS_FILE};
    int r = kb_fs_sync_all(fs, paths, c->count);
    (void)kb_free(paths);
    if (r == -KB_ENOENT) /* a log has been deleted, so the others are synced one by one */
        return;
    j->sync_error = r == -KB_ENOSPC ? -KB_EIO : r;
    while (c->count > 0)
        (void)kb_free(c->segments[--c->count]);
}

/* A sync commits the file system's own journal, which occupies the disk for several round trips. So
 * segments are only written back as they fall due. Once a group of them is due, the group is
 * written back again and synced, and the first commit covers all of it. */
static int sync_run(struct kb_job *job, struct kb_fs *fs)
{
    struct log_journal *j = journal_of(job);
    struct checkpoint *c = &j->checkpoint;
    if (c->last && c->count == c->total && c->count > GROUP_MAX && j->sync_error == 0)
        sync_together(j, fs);
    size_t due = smaller(smaller(c->due, c->count), GROUP_MAX);
    bool syncs = due >= smaller(c->count, GROUP_MIN);
    for (size_t i = syncs ? 0 : c->written; i < due && j->sync_error == 0; i++)
        j->sync_error = log_journal_write_back_path(fs, c->segments[c->count - 1 - i]);
    c->written = syncs ? 0 : due;
    for (size_t i = 0; i < due && syncs; i++) {
        char *path = c->segments[--c->count];
        if (!KB_MUTANT("journal-checkpoint-not-synced"))
            (void)sync_segment(fs, path, &j->sync_error);
        (void)kb_free(path);
    }
    return j->sync_error;
}

/* Whether the checkpoint spreads its syncs over time, because acknowledgements would wait behind a
 * burst of them. A checkpoint then writes the bytes only a little faster than they came. That ends
 * if the journal is idle or now fills more quickly. */
static bool is_spread(const struct log_journal *j)
{
    const struct checkpoint *c = &j->checkpoint;
    return !j->closing && !log_saturation_is_idle(&j->saturation, kb_env_now_us(j->env)) &&
           c->spread_ms > 0 && j->position < j->options.file_bytes &&
           (c->added_bytes < c->covered_bytes || c->added_bytes < j->options.file_bytes / 2);
}

static void sync_done(struct kb_job *job, int result);

static void sync_next(void *arg)
{
    struct log_journal *j = arg;
    struct checkpoint *c = &j->checkpoint;
    c->due = c->count;
    if (is_spread(j)) {
        size_t synced = c->total - c->count;
        size_t due = (kb_env_now_ms(j->env) - c->began_ms) * c->total / c->spread_ms + 1;
        if (due <= synced + c->written) {
            kb_timer_arm(c->pause, c->spread_ms / c->total / 2 + 1);
            return;
        }
        c->due = due - synced;
    }
    checkpoint_step(j, KB_LANE_FILES, sync_run, sync_done);
}

static void sync_done(struct kb_job *job, int result)
{
    struct log_journal *j = journal_of(job);
    if (result == 0 && j->checkpoint.count > 0) {
        sync_next(j);
        return;
    }
    checkpoint_release(&j->checkpoint);
    if (result < 0)
        task_end(&j->checkpoint.task, result);
    else /* a segment's error may have gone to a sync of the data lane, so wait for its reports */
        checkpoint_step(j, KB_LANE_DATA, barrier_run, barrier_done);
}

static void checkpoint_start(struct log_journal *j)
{
    struct checkpoint *c = &j->checkpoint;
    c->task.running = true;
    c->sequence = j->committed; /* the segment writes of later entries may still be queued */
    c->last = j->closing;
    c->segments = kb_new_array(char *, HASH_COUNT(j->members));
    for (const struct member *m = j->members; m != NULL; m = m->hh.next)
        c->segments[c->count++] = log_segment_path(m->dir, m->base_offset, ".log");
    kb_timer_cancel(j->interval);
    uint64_t now_ms = kb_env_now_ms(j->env);
    uint64_t longest_ms = smaller(c->count * PAUSE_MS_MAX, j->options.interval_ms / 3);
    c->spread_ms = smaller((now_ms - c->began_ms) * 3 / 4, longest_ms);
    c->began_ms = now_ms;
    c->total = c->count;
    c->written = 0;
    c->covered_bytes = c->added_bytes;
    c->added_bytes = 0;
    sync_next(j);
}

static bool may_checkpoint(const struct log_journal *j)
{
    return !j->checkpoint.task.running && !j->frozen && !j->closing && j->members != NULL;
}

static void interval_due(void *arg)
{
    if (may_checkpoint(arg))
        checkpoint_start(arg);
}

static void checkpoint_if_filled(struct log_journal *j)
{
    if (may_checkpoint(j) && is_filled(j))
        checkpoint_start(j);
}

/* ---- files ---- */

static int grow_run(struct kb_job *job, struct kb_fs *fs)
{
    const struct log_journal *j = journal_of(job);
    int r = log_journal_file_create(fs, j->options.root, j->file_count, j->options.file_bytes,
                                    j->fill);
    if (r == 0 && j->file_count == 0)
        r = save_start(j, fs, 0);
    return r;
}

static void grow_done(struct kb_job *job, int result)
{
    struct log_journal *j = journal_of(job);
    if (result == 0) {
        char *path = log_journal_file_path(j->options.root, j->file_count);
        j->files[j->file_count++].file = kb_file_new(j->env, j->options.disk, path);
        (void)kb_free(path);
    } else {
        kb_timer_arm(j->no_growth, NO_SPACE_MS);
    }
    task_end(&j->grow, result);
}

/* A sync of blocks that are only allocated also commits the file system, which costs about 20 KB
 * and two more disk latencies. While rounds are large, that is far less than a file of zeros. */
static enum log_journal_fill choose_fill(const struct log_journal *j)
{
    if (j->file_count >= USUAL_FILES &&
        j->waiting_bytes >= j->options.file_bytes / LARGE_ROUNDS_PER_FILE)
        return LOG_JOURNAL_ALLOCATED;
    return j->position < j->options.file_bytes / 2 &&
                   kb_env_now_ms(j->env) >= j->file_began_ms + SLOW_QUARTER_MS
               ? LOG_JOURNAL_ZEROS_GENTLY
               : LOG_JOURNAL_ZEROS;
}

static void grow(struct log_journal *j)
{
    if (j->grow.running || j->file_count == LOG_JOURNAL_FILES_MAX || kb_timer_armed(j->no_growth))
        return;
    j->grow.running = true;
    j->fill = choose_fill(j);
    j->grow.job = (struct kb_job){.run = grow_run, .done = grow_done};
    kb_disk_job(j->env, j->options.disk, &j->grow.job);
}

static bool make_room(struct log_journal *j, size_t size)
{
    size_t file_bytes = j->options.file_bytes;
    if (j->position + size <= file_bytes / 4)
        return true;
    size_t spare = 0;
    while (spare < j->file_count && j->files[spare].end > j->start)
        spare++;
    if (spare == j->file_count)
        grow(j);
    if (j->position + size <= file_bytes)
        return true;
    if (spare == j->file_count) {
        j->position = file_bytes;
        checkpoint_if_filled(j);
        return false;
    }
    j->current = spare;
    j->file_began_ms = kb_env_now_ms(j->env);
    j->position = 0;
    return true;
}

/* ---- entries ---- */

static void note_member(struct log_journal *j, const char *dir, int64_t base_offset)
{
    struct member *m = NULL;
    if (j->members == NULL) {
        kb_timer_arm(j->interval, j->options.interval_ms);
        j->checkpoint.began_ms = kb_env_now_ms(j->env);
    }
    HASH_FIND_STR(j->members, dir, m);
    if (m == NULL) {
        m = kb_new(struct member);
        m->dir = kb_strdup(dir);
        HASH_ADD_KEYPTR(hh, j->members, m->dir, strlen(m->dir), m);
    }
    m->base_offset = base_offset;
    m->end = j->next;
}

bool log_journal_queued(struct log_journal *j, struct log_backlog *b, uint64_t size,
                        uint64_t now_us)
{
    b->bytes += size;
    j->waiting_bytes += size;
    j->totals.waiting++;
    if (b->bytes > j->options.file_bytes / BACKLOGS_PER_FILE)
        b->large_us = now_us;
    bool busy = b->large_us != 0 && now_us < b->large_us + BACKLOG_US;
    bool shared = j->options.group != NULL && now_us < j->options.group->until_us;
    return !busy || !(shared || log_saturation_holds(&j->saturation, now_us));
}

void log_journal_synced(struct log_journal *j, struct log_backlog *b, uint64_t size,
                        uint64_t queued_us)
{
    uint64_t now_us = kb_env_now_us(j->env);
    KB_ASSERT(b->bytes >= size);
    b->bytes -= size;
    j->waiting_bytes -= size;
    log_saturation_note(&j->saturation, now_us, now_us - queued_us, size);
    if (j->options.group != NULL && log_saturation_holds(&j->saturation, now_us))
        j->options.group->until_us = now_us + SHARED_VERDICT_US;
    j->totals.waiting--;
    j->totals.appends++;
    j->totals.bytes += size;
    j->totals.wait_us += now_us - queued_us;
}

struct log_append_totals log_journal_totals(const struct log_journal *j)
{
    return j != NULL ? j->totals : (struct log_append_totals){0};
}

bool log_journal_add(struct log_journal *j, const char *dir, int64_t base_offset,
                     const struct kb_write *write, struct kb_write *ret)
{
    KB_ASSERT(write->chain.count == 1 && ret->chain.count == 0);
    const struct kb_slice *s = &write->chain.slices[0];
    struct log_journal_entry e = {
        .point = {j->id, j->next},
        .name = kb_view_str(strrchr(dir, '/') + 1),
        .base_offset = base_offset,
        .position = (uint32_t)write->position,
        .data = kb_view_of(s->block->data + s->position, s->size),
    };
    size_t header = log_journal_header_size(e.name.size);
    size_t size = 2 * header + s->size;
    if (j->id == 0 || j->frozen || j->closing || kb_timer_armed(j->paused) ||
        size > ENTRY_BYTES_MAX || size > j->options.file_bytes / 2 || !make_room(j, size))
        return false;
    struct kb_block *frame = kb_block_new(2 * header);
    log_journal_entry_format(&e, frame->data);
    frame->size = (uint32_t)(2 * header);
    ret->file = kb_file_ref(j->files[j->current].file);
    ret->position = j->position;
    ret->sync = ret->direct = true;
    kb_chain_add_block(&ret->chain, frame, 0, header);
    kb_chain_add_block(&ret->chain, s->block, s->position, s->size);
    kb_chain_add_block(&ret->chain, frame, header, header);
    (void)kb_block_unref(frame);
    j->position += size;
    j->checkpoint.added_bytes += size;
    j->files[j->current].end = ++j->next;
    note_member(j, dir, base_offset);
    return true;
}

void log_journal_committed(struct log_journal *j, int result)
{
    KB_ASSERT(j->committed < j->next);
    j->committed++;
    j->frozen = j->frozen || result < 0;
    checkpoint_if_filled(j);
}

void log_journal_freeze(struct log_journal *j)
{
    j->frozen = KB_MUTANT("journal-dropped-after-failure") ? j->frozen : true;
}

void log_journal_pause(struct log_journal *j)
{
    kb_timer_arm(j->paused, NO_SPACE_MS);
}

struct log_journal_debt log_journal_debt(struct log_journal *j, const char *dir)
{
    struct member *m = NULL;
    if (j != NULL)
        HASH_FIND_STR(j->members, dir, m);
    if (m == NULL)
        return (struct log_journal_debt){0};
    return (struct log_journal_debt){.segment = log_segment_path(dir, m->base_offset, ".log"),
                                     .fence = {j->id, m->end},
                                     .with_copy = j->copies_fences,
                                     .sync_error = &j->sync_error};
}

struct log_journal_debt log_journal_debt_below(const struct log_journal *j, uint64_t sequence)
{
    if (j == NULL || sequence <= j->start || KB_MUTANT("journal-outlives-rewrite"))
        return (struct log_journal_debt){0};
    return (struct log_journal_debt){.fence = {j->id, sequence}, .with_copy = j->copies_fences};
}

int log_journal_segment_sync(struct kb_fs *fs, struct log_journal *j, const char *path)
{
    return sync_segment(fs, path, &j->sync_error);
}

int log_journal_debt_sync(struct kb_fs *fs, const struct log_journal_debt *debt)
{
    return debt->segment == NULL ? 0 : sync_segment(fs, debt->segment, debt->sync_error);
}

int log_journal_debt_fence(struct kb_fs *fs, const struct log_journal_debt *debt, const char *dir)
{
    if (debt->fence.id == 0)
        return 0;
    int r = log_journal_point_save(fs, dir, LOG_FILE_JOURNAL_FENCE, debt->fence);
    if (r == 0 && debt->with_copy)
        r = log_journal_point_save(fs, dir, LOG_FILE_JOURNAL_FENCE_COPY, debt->fence);
    return r;
}

/* ---- start and stop ---- */

static void expire(void *arg)
{
}

struct log_journal *log_journal_new(struct kb_env *env, const struct log_journal_options *options)
{
    KB_ASSERT(options->file_bytes <= LOG_JOURNAL_FILE_BYTES);
    struct log_journal *j = kb_new(struct log_journal);
    j->env = env;
    j->options = *options;
    j->position = options->file_bytes; /* the first append asks for the first file */
    j->grow.journal = j->checkpoint.task.journal = j;
    j->interval = kb_timer_new(env, interval_due, j);
    j->checkpoint.pause = kb_timer_new(env, sync_next, j);
    j->no_growth = kb_timer_new(env, expire, NULL);
    j->paused = kb_timer_new(env, expire, NULL);
    return j;
}

void log_journal_copy_fences(struct log_journal *j)
{
    if (j != NULL)
        j->copies_fences = true;
}

void log_journal_overlap_rolls(struct log_journal *j)
{
    if (j != NULL)
        j->overlaps_rolls = true;
}

bool log_journal_overlaps_rolls(const struct log_journal *j)
{
    return j != NULL && j->overlaps_rolls && !j->frozen;
}

void log_journal_enable(struct log_journal *j)
{
    while (j->id == 0)
        j->id = kb_env_random_u64(j->env);
}

bool log_journal_close(struct log_journal *j)
{
    j->closing = true;
    if (j->grow.running || j->checkpoint.task.running)
        return false;
    if (j->frozen || j->file_count == 0 || j->committed != j->next || j->checkpoint.last)
        return true;
    checkpoint_start(j);
    return false;
}

struct log_journal *log_journal_free(struct log_journal *j)
{
    if (j == NULL)
        return NULL;
    forget_members(j, UINT64_MAX);
    checkpoint_release(&j->checkpoint);
    for (size_t i = 0; i < j->file_count; i++)
        (void)kb_file_unref(j->files[i].file);
    (void)kb_timer_free(j->interval);
    (void)kb_timer_free(j->checkpoint.pause);
    (void)kb_timer_free(j->no_growth);
    (void)kb_timer_free(j->paused);
    return kb_free(j);
}
