#ifndef LOG_IMPL_H
#define LOG_IMPL_H

/* Insides of struct log, shared by the files of this room that act on it. */

#include <sys/queue.h>

#include "proto/base/assert.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "replication/log/format/range.h"
#include "replication/log/journal/journal.h"
#include "replication/log/log.h"
#include "replication/log/queue.h"
#include "replication/log/recover.h"
#include "replication/log/trim.h"
#include "replication/log/format/volume.h"

/* A batch that must go before a trim of its segment is worthwhile. */
struct log_trim_point {
    uint64_t end_position; /* 0: not known */
    int64_t last_offset;
    int64_t newest_ms; /* of the batches up to it that were above the log's start */
};

struct log_segment {
    int64_t base_offset;
    uint32_t serial;     /* another one for each file that this life has met */
    uint64_t size_bytes; /* given to the lane; readers stay below by offsets */
    struct kb_file *file;
    int64_t max_timestamp;
    int64_t max_timestamp_offset;
    int64_t first_timestamp; /* of the first batch; -1: none */
    int64_t made_wall_ms;    /* when this life first saw it */
    int64_t written_wall_ms; /* the last append */
    struct log_age_check age_check;
    struct log_trim_point trim_points[LOG_TRIM_FULL]; /* by reason */
    /* Bytes below sound_to and from sound_from on were written or checked in this life. All others
     * are checked before they are given out, resident or not (rule 10.4): a read that found damage
     * further on, and readahead, make pages resident that nobody has looked at. A read that meets
     * a wrong CRC makes such others of all bytes from there on. */
    uint64_t sound_to, sound_from;
    bool may_have_empty; /* those bytes may include a batch without records */
};

/* read_skip.c: the offset index of the closed segment in which a consumer catches up. */
struct log_skip {
    struct log_index index;
    uint32_t serial;
    uint64_t used_ms; /* 0: there is none */
    bool loading;
    bool passed; /* the last read has reached the segment's end */
};

/* Something of ours that the world holds: a write, a job, a read. Linked while it does, so that
 * log_free finds it after a crash. */
struct log_work {
    LIST_ENTRY(log_work) link;
    struct log *log;
    void (*release)(struct log_work *work); /* frees it in any state */
};

/* A job; first member of the structs that carry inputs and results. */
struct log_job {
    struct log_work work;
    struct kb_job job;
    bool with_writes;
    bool may_hurry; /* it is in log->unhurried */
    STAILQ_ENTRY(log_job) unhurried_link;
    void (*finish)(struct log *log, struct log_job *job, int result); /* then it is released */
};

/* A change of the log's files. One runs at a time, in the order asked for. */
struct log_step {
    STAILQ_ENTRY(log_step) link;
    bool quiet; /* starts when no append is under way; whoever queues it keeps new ones out */
    void (*start)(struct log *log, struct log_step *step); /* ends with log_step_done */
    log_done_fn *fn;
    void *user;
    int64_t offset;
    int64_t *bases;
    size_t count;
    const struct log_tail_target *target;
};

enum log_phase { LOG_OPENING, LOG_OPEN, LOG_CLOSING, LOG_CLOSED };
enum log_space { LOG_SPACE_IDLE, LOG_SPACE_ALLOCATING, LOG_SPACE_FULL };

enum { LOG_HINT_COUNT = 4 };
/* A batch begins there: where a sequential reader goes on. */
struct log_hint {
    int64_t segment_base;
    int64_t offset;
    uint64_t position;
};

struct log_cached;
/* Renamed files that wait for file.delete.delay.ms. */
struct log_doomed {
    STAILQ_ENTRY(log_doomed) link;
    int64_t base_offset;
    uint32_t token; /* of a replaced segment's second name; 0: it was renamed */
    uint64_t due_ms;
    bool failed; /* an earlier attempt has */
};

/* See ranges.h. */
struct log_corruption {
    bool keep; /* log_options.keep_ranges */
    struct log_ranges ranges;
    int64_t unrecorded_below;    /* see log_front_in_doubt; 0: nothing is */
    struct log_replay_gaps gaps; /* of the producer state; no snapshot is saved while it has any */
    unsigned replays;            /* of the producer state, queued or under way; appends wait */
    STAILQ_HEAD(, log_range_op) ops;
};

/* Where a savepoint ends. It counts while that segment is active in that generation. */
struct log_saved {
    uint32_t serial, generation;
    uint64_t position;
    int64_t offset;
};
/* See save.h. */
struct log_saves {
    struct log_saved last;
    uint64_t duration_ms;
    int error;
    bool running;
};

struct log {
    struct kb_env *env;
    char *dir;
    struct log_config config;
    const struct log_handler *handler;
    void *user;
    struct kb_pool *read_pool;
    struct kb_budget *read_budget;
    log_open_fn *open_fn;
    void *open_user;
    struct kb_lane lane;
    struct log_journal *journal;
    struct log_volume *volume;            /* may be NULL */
    struct log_queue *queue;              /* may be NULL */
    struct log_queue_account *queue_wait; /* where it waits; NULL: nowhere */
    TAILQ_ENTRY(log) queue_link;
    struct log_backlog backlog;
    uint64_t closed_entries_end; /* journal entries below it may name closed segments */
    struct log_epoch_saves *epoch_saves;

    enum log_phase phase;
    int failure;
    bool deleting;     /* closed without being sealed */
    bool damaged;      /* appends wait for a cut */
    bool rolling;      /* a roll is queued or under way */
    bool cutting;      /* a cut or reset is */
    bool replacing;    /* closed segments are being swapped */
    bool held;         /* see log_hold_segments */
    int removal_error; /* see log_removal_error */
    bool saving_tail;  /* a job reads the segment files (tail.c) */
    bool index_valid;  /* false while a cut rebuilds the index */
    bool checking_age;
    bool files_changed; /* by a job in one of its lanes, since it was opened */
    bool name_unsynced; /* of the active segment, during an overlapped roll */

    int64_t start, end, written, durable;
    struct kb_uuid topic_id;
    int64_t gaps_below;     /* see recover.h */
    bool ends_with_digit;   /* the last batch is known to have a check digit (head.h) */
    bool widening;          /* partition.metadata is being written: gaps reach further */
    int64_t epochs_unsaved; /* where the first epoch begins that is not in the epoch file */
    bool epochs_guessed;    /* the file is from the creation, and the table is still empty */
    int32_t guessed_epoch;  /* -1: unknown */
    bool epochs_saving;
    bool epochs_waiting; /* in epoch_saves */
    TAILQ_ENTRY(log) epochs_link;
    bool epochs_stale; /* the file may tell of epochs that were dropped */
    bool led;          /* the table's last epoch is our own, and may have no record */
    struct kb_timer *epochs_timer;
    int64_t cut_limit;   /* of the cut-limit file; -1: none */
    bool cut_noted;      /* there is a cut-tail file */
    int64_t cut_ceiling; /* no mark persisted before the cut is above it */
    uint32_t generation;
    uint32_t layout; /* changes whenever files are cut, replaced or removed */

    struct log_segment **segments;
    size_t segment_count, segment_capacity;
    uint32_t segment_serial;
    struct log_index index; /* of the last segment */
    struct log_epochs epochs;
    struct log_producers *producers;
    uint32_t aborted_removals;
    struct log_corruption corrupt;
    struct log_saves saves;
    struct log_skip skip;
    bool lacks_segment; /* presence.c */
    int64_t lacking_base_offset;
    struct kb_buf producers_below; /* of a reset under way: what its files get */

    LIST_HEAD(, log_work) works;
    struct kb_timer *close_timer; /* closed but for works that readers still hold */
    struct log_closer *closer;    /* NULL: it is closed by itself */
    int close_result;
    size_t writes_pending; /* with the jobs of log_job_with_writes */
    STAILQ_HEAD(log_step_list, log_step) steps;
    STAILQ_HEAD(, log_job) unhurried; /* its jobs in KB_LANE_FILES, in order */
    struct log_step *step;            /* under way */

    /* Space ahead of the last segment's end. */
    struct kb_timer *space_timer;
    uint64_t allocated_bytes;
    uint64_t chunk_bytes;
    enum log_space space;
    bool preallocated; /* the whole segment was requested */
    bool space_wanted; /* an append was refused */
    bool copying;      /* see space.h */
    bool took_as_copy; /* the last append did; a roll reserves like it */

    struct log_trim trim;       /* the one that is queued */
    struct kb_timer *cut_timer; /* a cut that met a full disk */

    /* Weak logs. */
    bool unsynced; /* the last append asked for no sync */
    bool flushing;
    bool flush_again; /* asked for meanwhile */
    int64_t unflushed_records;
    size_t markers_unsynced; /* finished writes with a marker; they hold `written` back */
    int64_t write_end;       /* of the last finished write */
    struct kb_timer *flush_timer;

    STAILQ_HEAD(, log_doomed) doomed;
    struct kb_timer *doom_timer;

    struct log_cache *cache;
    struct log_cached **cached; /* a ring: the last batches, gapless up to the end */
    size_t cached_head, cached_count, cached_capacity;
    struct log_hint hints[LOG_HINT_COUNT];
    unsigned hint_next;
};

static inline struct log_segment *log_active(const struct log *log)
{
    KB_ASSERT(log->segment_count > 0);
    return log->segments[log->segment_count - 1];
}
/* The time from which a segment's age counts. */
static inline int64_t log_segment_newest_ms(const struct log_segment *s)
{
    return s->max_timestamp >= 0 ? s->max_timestamp : s->written_wall_ms;
}
static inline bool log_is_strong(const struct log *log)
{
    return log->config.flush_messages <= 1;
}
static inline struct kb_lane log_files_lane(const struct log *log)
{
    return kb_lane_of(log->lane.disk,
                      log->lane.kind == KB_LANE_DATA ? KB_LANE_FILES : log->lane.kind);
}
/* Only the roll and cut steps and failures keep appends out. */
static inline bool log_is_open(const struct log *log)
{
    return log->phase == LOG_OPEN;
}

/* ---- log.c ---- */

struct log_segment *log_segment_new(struct log *log, const struct log_segment_facts *facts);
struct log_segment *log_segment_free(struct log_segment *s); /* the file stays */
void log_segments_push(struct log *log, struct log_segment *s);
/* Drop [first, first + count) of the list; the segments are the caller's. */
void log_segments_splice(struct log *log, size_t first, size_t count);
/* Index of the segment that holds offset (the last one with base <= offset; 0 at least). */
size_t log_segment_find(const struct log *log, int64_t offset);
void log_fail(struct log *log, int error);
/* The result of a job that removes files or writes temporary ones. It may find nothing or no space,
 * but a disk that failed is not trusted (9.3). */
void log_removed(struct log *log, int result);

void log_work_add(struct log *log, struct log_work *work);
void log_work_remove(struct log_work *work);
/* The job struct is the caller's heap block whose first member is j; release frees it.
 * These jobs run in order with each other, but not with writes: that takes a quiet step. */
void log_job_lane(struct log *log, struct log_job *j,
                  int (*run)(struct kb_job *job, struct kb_fs *fs),
                  void (*finish)(struct log *, struct log_job *, int),
                  void (*release)(struct log_work *));
/* The same for a job that the append which is waiting now does not need. */
void log_job_lane_unawaited(struct log *log, struct log_job *j,
                            int (*run)(struct kb_job *job, struct kb_fs *fs),
                            void (*finish)(struct log *, struct log_job *, int),
                            void (*release)(struct log_work *));
/* If an append waits for a step, those jobs pass the ones of other logs and of the journal. */
void log_hurry(struct log *log);
/* In the lane of the writes, and counted as one. Not during a roll or truncation. */
void log_job_with_writes(struct log *log, struct log_job *j,
                         int (*run)(struct kb_job *job, struct kb_fs *fs),
                         void (*finish)(struct log *, struct log_job *, int),
                         void (*release)(struct log_work *));
void log_job_background(struct log *log, struct log_job *j,
                        int (*run)(struct kb_job *job, struct kb_fs *fs),
                        void (*finish)(struct log *, struct log_job *, int),
                        void (*release)(struct log_work *));
/* For a job that the caller submits itself, or whose job.done it calls. */
void log_job_prepare(struct log *log, struct log_job *j,
                     int (*run)(struct kb_job *job, struct kb_fs *fs),
                     void (*finish)(struct log *, struct log_job *, int),
                     void (*release)(struct log_work *));
#define LOG_JOB_OF(job_ptr) ((struct log_job *)((char *)(job_ptr)-offsetof(struct log_job, job)))

struct log_step *log_step_new(void (*start)(struct log *, struct log_step *), bool quiet,
                              log_done_fn *fn, void *user);
void log_step_queue(struct log *log, struct log_step *step);
/* The step under way ended: its fn is called, the next may start. */
void log_step_done(struct log *log, int result);
/* Ends a replacement or a trim. Each is one step, so truncations and the close wait for it. */
void log_replace_end(struct log *log, int result);
void log_steps_run(struct log *log);

/* ---- cut.c ---- */

/* The durable mark moved: has it passed all marks of before the last cut? */
void log_cut_limit_check(struct log *log);
/* In a job: the next start reads all of the log. -KB_ECORRUPT, or an error of the file calls. */
int log_cut_meets_damage(struct kb_fs *fs, const char *dir, int64_t from);

/* ---- ranges.c, producer_replay.c ---- */

void log_corruption_release(struct log *log);
/* Within a step, while no append is under way: rebuild the producer state. done comes later. */
void log_producers_replay(struct log *log, void (*done)(struct log *log, int result));

/* ---- space.c ---- */

/* May size more bytes be written to the last segment? A log_append_result. */
enum log_append_result log_space_take(struct log *log, uint64_t size);
/* The last segment changed: nothing is reserved but what is said. */
void log_space_reset(struct log *log, uint64_t allocated_bytes);
/* For a job that reserves space. */
struct log_volume_limits log_space_limits(const struct log *log);
/* In a job. As log_volume_admit, but if space is short it first lowers *bytes, down to needed_bytes
 * or the smallest step. */
int log_space_admit(struct kb_fs *fs, const struct log_volume_limits *limits,
                    enum kc_space_class class, uint64_t needed_bytes, uint64_t *bytes);
enum kc_space_class log_space_class(const struct log *log);
bool log_volume_is_full(const struct log *log);
/* A job met a full disk: appends are refused until it looks better. */
void log_space_full(struct log *log);
/* Appends are possible again, or it is known that the disk is full: tell who was refused. */
void log_space_offer(struct log *log);
enum { LOG_CHUNK_MIN = 16 << 10, LOG_CHUNK_MAX = 4 << 20, LOG_SPACE_RETRY_MS = 1000 };

/* ---- roll.c ---- */

void log_roll_start(struct log *log, log_done_fn *fn, void *user);
/* Call before a write without a journal entry: no replay would create its segment again. */
void log_roll_sync_name(struct log *log);
/* Without producers yet; with the log's settings. */
struct log_producers *log_producers_make(const struct log *log);
/* The producers of a log that begins at offset; below: a snapshot of them, or empty. *ret: the same
 * again, or nothing when it is malformed. */
void log_producers_begin(const struct log *log, struct log_producers *p, int64_t offset,
                         struct kb_view below, struct kb_buf *ret);

/* ---- transactions.c ---- */

/* The segments below offset are gone. */
void log_aborted_trim(struct log *log, int64_t offset);
/* The bytes for log_aborted_save; none for a log that never had an abort. */
void log_aborted_take(const struct log *log, struct kb_buf *ret);

/* ---- cache.c ---- */

/* A batch was appended at the end. */
void log_cache_add(struct log *log, struct kb_block *block, size_t position,
                   const struct log_head *h);
/* Batches that hold offset or lie behind it go. */
void log_cache_cut(struct log *log, int64_t offset);
/* Batches that begin below offset go. */
void log_cache_trim(struct log *log, int64_t offset);
/* Fill r from memory: true when its offset is cached (the answer may be empty). bound and r as in
 * log_read, bound being at most the written offset. */
bool log_cache_read(struct log *log, struct log_read *r, int64_t bound);
/* How many cached batches end at this offset or later. */
size_t log_cache_batches_from(struct log *log, int64_t offset);
void log_cache_drop(struct log *log);

/* ---- read.c ---- */

void log_hint_add(struct log *log, int64_t segment_base, int64_t offset, uint64_t position);
void log_hints_clear(struct log *log);

/* ---- proof.c ---- */

/* The log is open; saved: what its epoch file says. */
void log_proof_begin(struct log *log, const struct log_epochs *saved);
/* The log is freed. */
void log_proof_end(struct log *log);
/* From offset on the epochs are others than they were: the file follows in a while. */
void log_proof_epoch(struct log *log, int64_t offset);
/* Epochs that begin at the log's end have no record, and another's batch follows: they go. */
void log_proof_drop(struct log *log);
/* A cut has saved the epochs. */
void log_proof_cut(struct log *log);
/* A batch that leaves a gap is to be appended. True: it may be; else LOG_APPEND_BUSY until the disk
 * says that gaps reach to `below`. */
bool log_proof_gap(struct log *log, int64_t base_offset, int64_t below);
struct range;
/* Base offsets and epochs of the sound batches at p, which are the range; `available` bytes are
 * there. segment NULL: its files were replaced meanwhile. offset: what was asked for. Ends the
 * range before the first batch that cannot be what was written; -KB_ECORRUPT when that is its
 * first. */
int log_proof_range(const struct log *log, const struct log_segment *segment, const uint8_t *p,
                    size_t available, int64_t offset, struct range *g);
/* An empty range: can the batch that reaches the bound be what was written there? */
bool log_proof_blocked(const struct log *log, const struct log_segment *segment, int64_t offset,
                       const struct range *g);

/* ---- age.c ---- */

/* Starts the age check of a closed segment, unless one is under way in this log. */
void log_check_age(struct log *log, const struct log_segment *s);

/* ---- clean.c ---- */

/* These files carry .deleted now; unlink them later. token: see struct log_doomed. */
void log_doom(struct log *log, int64_t base_offset, uint32_t token);
/* segments[0] begins later than it did: forget what lies below. */
void log_front_moved(struct log *log);
/* The log's size, without what may not have been written yet. */
uint64_t log_written_bytes(const struct log *log);
bool log_clean_allowed(const struct log *log);
/* The same, and nobody holds the segments. */
bool log_delete_allowed(const struct log *log);
/* Remove whole segments below the start offset. Returns how many. */
size_t log_clean_below_start(struct log *log);

#endif
