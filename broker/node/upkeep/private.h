#ifndef NODE_UPKEEP_PRIVATE_H
#define NODE_UPKEEP_PRIVATE_H

#include "broker/node/partition/maintenance.h"
#include "broker/node/task/task.h"
#include "broker/node/upkeep/upkeep.h"

enum upkeep_work {
    UPKEEP_COMPACTION,
    UPKEEP_RETENTION,
    UPKEEP_SAVEPOINT,
    UPKEEP_SCRUB,
    UPKEEP_PRESENCE,
    UPKEEP_WORKS_
};

/* The upkeep's state for one replica, which lives as long as the partition. Each member belongs to
 * the source file of the same name. */
struct upkeep_replica {
    bool retention_has_more; /* the last pass may have left segments to remove */
    /* Retention is suspended for a compaction, and was due meanwhile (node_retention_hold). */
    bool retention_held, retention_postponed;
    struct upkeep_trim {
        bool running;
        uint64_t began_ms, next_ms;
        int64_t bound; /* of the last one */
        /* In an almost full directory: */
        bool wanted, ordered; /* a trim is to be tried; for LOG_TRIM_ORDERED */
        bool expires;         /* retention has run, so it may pass the log's start */
        int64_t start;        /* of the log, when a deletion last made it wanted */
    } trim;
    struct {
        int64_t blocked_end; /* where the segments of a pass without progress ended; else 0 */
        bool unfinished;     /* the last run ended because its map was full */
        uint64_t failed_ms;  /* when the last run ended without progress, or 0 */
    } compaction;
    struct upkeep_read_errors {
        int64_t offset; /* where the leader's reads fail */
        int32_t leader_epoch;
        uint64_t first_ms, last_ms; /* last_ms 0: nowhere */
    } read_errors;
    struct upkeep_savepoints {
        int64_t end_offset;           /* at the last visit */
        bool tried;                   /* a save began at that offset */
        bool unreported;              /* the outcome of the last save has not been reported */
        uint64_t idle_ms, overdue_ms; /* from when the log counts as such */
    } savepoints;
    int64_t presence_end_offset;                    /* at the last check */
    struct upkeep_failure *failures[UPKEEP_WORKS_]; /* NULL after a success */
    /* The last scrub round that has read this replica. */
    uint32_t scrub_round;
    struct node_repair *repair; /* NULL unless corruption is known or suspected */
};

/* All tasks of this folder are children of `task`. They end with it, the youngest first. */
struct node_upkeep {
    struct node_task task;
    struct node_retention *retention;
    struct node_compaction *compaction;
    struct node_savepoints *savepoints;
    struct node_scrub *scrub;
    struct node_repairs *repairs;
    /* failures.c: the failures that persist, by kind of work. */
    LIST_HEAD(, upkeep_failure) lasting[UPKEEP_WORKS_];
    uint64_t early_trim_ms[KB_DISKS_MAX]; /* by disk: when node_trim_early looks again */
    bool trim_wanted[KB_DISKS_MAX];       /* by disk: one of its logs may have trim.wanted */
};
void node_retention_start(struct node_upkeep *u);
void node_compaction_start(struct node_upkeep *u);
void node_savepoints_start(struct node_upkeep *u);
void node_presence_start(struct node_upkeep *u);
void node_scrub_start(struct node_upkeep *u);
void node_repairs_start(struct node_upkeep *u);

static inline struct log *log_of(const struct node_partition *p)
{
    return node_partition_mutable_log(p);
}

/* False if the settings may be stale, so that no replica may remove records. */
bool node_retention_may_run(struct node *n);
void node_retention_begin_round(struct node *n);
void node_retention_configure(struct node_partition *p, const struct log_config *config);
/* While a compaction reads p's segments (`held`), retention deletes none of them unless the disk is
 * full. A call with held=false applies the retention that was due meanwhile. */
void node_retention_hold(struct node_partition *p, bool held);
/* Removes now the files of d that wait for file.delete.delay.ms. The removal runs in the disk's
 * lane for files. */
void node_retention_purge_deleted(struct node_dir *d);
/* Reports the outcome of one attempt at background work. failure is NULL after a success, or else a
 * static text. Failures that persist become a notice. */
void node_upkeep_report(struct node_partition *p, enum upkeep_work work, const char *failure);
void node_trim_next(struct node_dir *d);
/* p has applied its retention to whole segments. An almost full directory goes on inside one. */
void node_trim_after_retention(struct node_partition *p);
/* Starts at most one of those trims, or one for deleted records, in a directory that is not full.
 */
void node_trim_early(struct node_dir *d);
/* The retention of p has become shorter. */
void node_trim_order(struct node_partition *p);
/* Unless a directory is still almost full. */
void node_trim_clear_notice(struct node *n);
void node_scrub_progress(const struct node *n, uint64_t *ret_bytes, uint64_t *ret_percent);

/* The work in progress on p's log no longer counts. */
void node_retention_forget(const struct node_partition *p);
void node_compaction_forget(struct node_partition *p);
void node_savepoints_forget(const struct node_partition *p);
void node_scrub_forget(const struct node_partition *p);

enum { UPKEEP_UNREADABLE_MS = 5000 }; /* read errors that last this long count as corruption */
/* A checksum failed at this offset, in this generation of the log. p may be NULL. */
void node_upkeep_corrupt(struct node_partition *p, uint32_t generation, int64_t offset);
/* Reads keep failing there, and no range can be fetched instead. */
void node_upkeep_unreadable(struct node_partition *p, int64_t from);

#endif
