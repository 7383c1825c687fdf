#ifndef LOG_RANGES_IMPL_H
#define LOG_RANGES_IMPL_H

/* Shared by the files that act on corrupt ranges. */

#include "replication/log/empty_batch.h"
#include "replication/log/dir/staging.h"
#include "replication/log/format/crossing.h"
#include "replication/log/impl.h"
#include "replication/log/ranges.h"

/* ---- view.c: what a job needs to scan segments ---- */

struct log_segment_view {
    char *path;
    int64_t base_offset, end_offset; /* the active segment ends at the written offset */
    uint64_t size_bytes;
    uint32_t serial;
};
struct log_view {
    char *dir;
    struct log_segment_view *segments;
    size_t segment_count;
    struct log_epochs epochs;
    struct log_ranges ranges;
    int64_t gaps_below;
    uint64_t index_interval_bytes;
    uint32_t generation, layout;
};
/* A copy of the facts of segments [first, first + count). ret is zeroed or an earlier view. */
void log_view_take(const struct log *log, size_t first, size_t count, struct log_view *ret);
void log_view_release(struct log_view *v);
/* Is segment i of the view still in the log, with no truncation since? *ret_index: where. */
bool log_view_is_current(const struct log *log, const struct log_view *v, size_t i,
                         size_t *ret_index);
/* Prepare a scan that verifies all of segment i and passes over its known ranges. The scan's
 * callback stays. */
void log_view_prepare(const struct log_view *v, size_t i, struct log_scan *s,
                      struct log_crossing *c);
/* Open segment i, and run log_scan_across. */
int log_view_scan(struct kb_fs *fs, const struct log_view *v, size_t i, struct log_scan *s,
                  struct log_crossing *c);

/* ---- ranges.c ---- */

/* One call of ranges.h; the first member of its own struct. */
struct log_range_op {
    STAILQ_ENTRY(log_range_op) link;
    struct log *log;
    /* Runs while the log is open and no truncation or swap is under way. */
    void (*start)(struct log_range_op *op);
    void (*release)(struct log_range_op *op);
    log_done_fn *fn;
    void *user;
};
typedef int log_range_run_fn(struct log_range_op *op, struct kb_fs *fs);
typedef void log_range_done_fn(struct log_range_op *op, int result);

void log_range_op_queue(struct log *log, struct log_range_op *op);
/* Call op->start again if the log permits, now or later; otherwise end the operation. */
void log_range_op_continue(struct log_range_op *op);
/* Continue after the steps that are queued now. */
void log_range_op_wait(struct log_range_op *op);
/* Roll the active segment, then continue. */
void log_range_op_roll(struct log_range_op *op);
void log_range_op_background(struct log_range_op *op, log_range_run_fn *run,
                             log_range_done_fn *done);
void log_range_op_lane(struct log_range_op *op, log_range_run_fn *run, log_range_done_fn *done);
/* Frees op and calls its callback. */
void log_range_op_end(struct log_range_op *op, int result);

/* The ranges of this segment are now those of `found` that lie in it. */
void log_ranges_adopt(struct log *log, int64_t segment_base, const struct log_ranges *found);

/* ---- producer_replay.c ---- */

struct log_replay {
    int64_t end_offset; /* batches below it are replayed */
    bool bound;         /* new corruption becomes a range, and not -KB_ECORRUPT */
    bool saves;         /* a snapshot after each closed segment, while the state is complete */
    bool keeps_open;    /* transactions stay open across ranges, and gaps stays empty */
    struct log_producers *producers;
    struct log_replay_gaps gaps;
    struct log_ranges met;
    int64_t corrupt_from; /* with -KB_ECORRUPT */
};
/* In a job: load the newest usable snapshot and replay the batches. The view has all segments. */
int log_replay_run(struct kb_fs *fs, const struct log_view *v, struct log_replay *p);
void log_replay_release(struct log_replay *p);
/* Offsets from `from` on have become readable: rebuild producer state if it lacks them. */
void log_producers_catch_up(struct log *log, int64_t from);

/* ---- install.c ---- */

/* Replaces a range or a part of it. The first member of the struct of an accepted loss. */
struct log_install {
    struct log_range_op op;
    int64_t from, to;
    struct kb_view batches; /* with a spool, only the header of its first batch */
    uint64_t spool_bytes;   /* 0: the batches are in memory */
    char *stray_dir;        /* owned; the old segment is kept there. NULL: it is not kept */
    bool voids_snapshots;   /* later producer snapshots may contradict the batches */
    struct log_range range; /* the rest is private to install.c and rewrite.c */
    bool has_head;          /* offsets before `from` stay in the range */
    struct kb_block *block;
    struct log_view view;
    struct kb_uuid topic_id;
    struct log_volume_limits limits;
    struct log_staging staging; /* with stray_dir */
    struct log_journal_debt debt;
    struct kb_file *old_file;
    uint32_t token;
    bool linked;
    bool disk_failed; /* a write or sync of the copy failed (9.3), not a read */
    int error;
    /* The new segment. */
    bool has_gaps;
    struct log_bases abort_markers;
    struct log_segment_facts facts;
    struct log_index index;
    struct log_ranges ranges;
    int64_t gaps_below; /* to be saved first; -1: it is high enough */
};
/* A start function of the operation. */
void log_install_start(struct log_range_op *op);
/* Releases the members. */
void log_install_release(struct log_install *in);

/* ---- spool.c ---- */

/* The caller frees it. */
char *log_spool_path(const char *dir);

/* ---- rewrite.c ---- */

/* In a job: verify the batches, and write and sync NNN.log.tmp. It is removed on failure. */
int log_rewrite_run(struct kb_fs *fs, struct log_install *in);
/* Returns the result of a write or sync, and notes whether the disk has failed. */
int log_install_wrote(struct log_install *in, int result);
/* Copy bytes between files; unreadable sectors become filler. */
int log_copy_bytes(struct kb_fs *fs, struct log_install *in, struct kb_fd *from,
                   uint64_t from_position, struct kb_fd *to, uint64_t to_position, uint64_t size);

#endif
