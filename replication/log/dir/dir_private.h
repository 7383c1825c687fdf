#ifndef LOG_DIR_PRIVATE_H
#define LOG_DIR_PRIVATE_H

/* An open data directory, shared by dir.c, dir_marks.c and dir_leave.c. */

#include "proto/base/map.h"
#include "replication/log/dir/dir.h"
#include "replication/log/dir/dir_internal.h"

/* A change of the disk on its way through the Raft lane. */
struct dir_op {
    struct kb_job job;
    TAILQ_ENTRY(dir_op) link;
    struct log_dir *dir;
    const char *what; /* for on_failed */
    int (*work)(struct dir_op *op, struct kb_fs *fs);
    void (*settle)(struct dir_op *op, int result); /* before fn; may be NULL */
    char *path, *to;
    char *spare;  /* a third path or name */
    char *parent; /* directory to sync after a rename */
    struct kb_buf data;
    int result; /* what refuse_run answers; farewell_run: the error that forbids the marker */
    bool sole;  /* the end of log_dir_close: runs though the directory has failed */
    bool moves; /* renames the directory of a log */
    struct log_dir_log *log;                /* being set aside */
    _Atomic(struct dir_op *) next_deletion; /* queued directly behind this deletion */
    bool ran_early; /* an earlier deletion has done its work, and set its result */
    uint64_t moved_bytes;
    int verdict; /* settle may set it: fn gets this error, which is no failure of the disk */
    enum log_dir_mark mark;
    uint64_t version; /* of the mark */
    log_dir_done_fn *fn;
    void *arg;
};
TAILQ_HEAD(dir_op_list, dir_op);

/* Somebody waits until this version of a mark is durable. */
struct dir_waiter {
    TAILQ_ENTRY(dir_waiter) link;
    uint64_t version;
    log_dir_done_fn *fn;
    void *arg;
};
TAILQ_HEAD(dir_waiter_list, dir_waiter);

struct dir_checkpoint {
    uint64_t changed;      /* counts changes */
    uint64_t saved;        /* as of this change */
    uint64_t gone;         /* the last change that took out a mark of an unknown log */
    struct kb_map removed; /* hash of a log's name -> the unsaved change that took its mark out */
    int64_t sequence;      /* of the last durable file */
    bool writing;
    struct dir_waiter_list waiters;
    struct dir_waiter_list ready; /* being told */
};

struct dir_copies {
    struct dir_checkpoint file; /* all of them as one: only its changes and waiters are used */
    TAILQ_HEAD(, log_dir_log) queue;
    uint64_t writing; /* the change that the running batch completes; 0: none */
    uint64_t urgent;  /* appends may wait for the changes up to this one */
    bool paced;       /* the running batch is housekeeping */
    bool enabled;
};

struct dir_space {
    struct log_volume volume;
    bool reserve_present;
    bool checking;
    uint64_t releases;   /* how many were asked for or completed */
    uint64_t checked_ms; /* the last measurement */
    uint64_t restore_ms; /* the reserve is not restored before then */
    uint64_t reclaim_ms;
    struct {
        struct log_volume_check check;
        uint64_t releases;
        bool reclaim;
    } job; /* belongs to the worker while `checking` */
};

struct log_dir {
    struct kb_env *env;
    unsigned disk;
    char *path;
    char *boot_id;
    bool ignores_case; /* in file names */
    struct dir_space space;
    uint64_t interval_ms;
    void (*on_failed)(void *arg, int result, const char *what);
    void *on_failed_arg;
    log_dir_open_fn *open_fn;
    void *open_arg;
    struct dir_open *opening;
    struct dir_meta meta;
    struct dir_state state;
    struct log_journal *journal;
    /* The version that kvorum.state and meta.properties both have. */
    enum log_dir_version durable_version;
    uint64_t raise_retry_ms;  /* no attempt to raise the version before then */
    int failed;               /* first final error */
    struct log_dir_log *logs; /* uthash by name */
    struct dir_checkpoint checkpoints[LOG_DIR_MARK_COUNT_];
    struct dir_copies copies;
    uint64_t last_checkpoint_ms;
    struct dir_op_list ops;    /* in flight, in order */
    struct dir_op_list sweeps; /* removals that wait for their turn */
    bool sweeping;
    struct dir_trash *trash; /* NULL until it is open */
    bool closing;
    uint64_t close_tried[LOG_DIR_MARK_COUNT_]; /* version the close has tried to save */
    int64_t close_epoch;
    log_dir_done_fn *close_fn;
    void *close_arg;
};

/* Once submitted, an operation belongs to the directory, which frees it with its strings. */
struct dir_op *dir_op_new(struct log_dir *dir, const char *what,
                          int (*work)(struct dir_op *, struct kb_fs *), log_dir_done_fn *fn,
                          void *arg);
/* In order, on the Raft lane. */
void dir_op_submit(struct dir_op *op);
void dir_op_submit_to(struct dir_op *op, enum kb_lane_kind lane);
/* In no order, on a worker. */
void dir_op_submit_background(struct dir_op *op);
/* The same, but refused after a failure like an operation of the lane. */
void dir_op_submit_unordered(struct dir_op *op);
/* The work of an operation that replaces the file at its path by its data. */
int dir_op_replace(struct dir_op *op, struct kb_fs *fs);

void dir_space_adopt(struct log_dir *dir, const struct log_volume_check *check);

void dir_checkpoint_start(struct log_dir *dir, enum log_dir_mark mark);
/* Notes that the checkpoint file has a line that is no longer valid. */
void dir_mark_gone(struct log_dir *dir, int mark);
/* Forgets the removals up to this change. */
void dir_checkpoint_prune(struct dir_checkpoint *c, uint64_t version);
/* Calls those who wait for this change or an earlier one. */
void dir_waiters_tell(struct dir_checkpoint *c, uint64_t version, int result);
/* Gives the logs that the start has found their offsets. */
void dir_take_marks(struct log_dir *dir, const struct dir_start *s);

/* ---- copies.c ---- */

/* The mark has just changed from this value. */
void dir_copy_note(struct log_dir *dir, struct log_dir_log *log, enum log_dir_mark mark,
                   int64_t before);
void dir_copy_enqueue(struct log_dir *dir, struct log_dir_log *log);
/* The log is gone, and another one may take its path. */
void dir_copy_forget(struct log_dir *dir, struct log_dir_log *log);
/* This checkpoint has become durable. */
void dir_copies_follow(struct log_dir *dir, enum log_dir_mark mark);
bool dir_copies_pending(const struct log_dir *dir);
void dir_copies_start(struct log_dir *dir);
/* Starts what is left to write or sync, if anything. No other operation may be under way. */
void dir_copies_close(struct log_dir *dir);

#endif
