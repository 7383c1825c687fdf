#ifndef NODE_UPKEEP_REPAIR_PRIVATE_H
#define NODE_UPKEEP_REPAIR_PRIVATE_H

/* repair.c tracks the replicas with corrupt ranges and decides what to do about them,
 * repair_fetch.c asks the other replicas, and repair_serve.c responds to them. */

#include "broker/node/upkeep/private.h"
#include "broker/node/upkeep/repair.h"
#include "broker/node/upkeep/repair_source.h"
#include "replication/log/ranges.h"

/* Offsets [from, to); empty if they are equal. */
struct node_offset_span {
    int64_t from, to;
};

/* A replica that has corrupt ranges, is being searched for them, or was a moment ago. */
struct node_repair {
    struct node *node;
    struct node_partition *partition;
    struct node_offset_span suspect;   /* waits to be searched */
    struct node_offset_span searching; /* the log is reading it */
    struct node_retry search;
    uint64_t scrubbed_ms; /* when a search of the whole log last ended; 0: never */

    uint64_t ranges, offsets;            /* as last counted */
    struct node_retry recheck;           /* since it last went from no range to some */
    struct node_retry retry;             /* of attempts, since the ranges last changed */
    struct node_repair_attempt *attempt; /* a task, or NULL */
    enum node_repair_obstacle obstacle;
    bool handed_over;      /* because the log's front is in doubt */
    bool outdated;         /* the running attempt began before the last change */
    int32_t forced_source; /* -1: none */
    char *refetch_error;   /* why a mirror's source last failed to supply a range, or NULL */
    TAILQ_ENTRY(node_repair) entries;
};

struct node_repairs {
    struct node_task task;
    TAILQ_HEAD(, node_repair) replicas; /* the next to be attempted first */
    LIST_HEAD(, node_range_read) reads;
    size_t reads_count;
    LIST_HEAD(, node_repair_command) commands;
    node_refetch_fn *refetch;
    uint64_t repairs, repaired_bytes;
};

/* The log is not about to be truncated or discarded. */
static inline bool node_repair_is_stable(const struct node_partition *p)
{
    return node_partition_in_service(p) && node_partition_role(p) != REP_TRUNCATING &&
           node_partition_role(p) != REP_FAILED;
}

struct node_repair_outcome {
    enum node_repair_obstacle obstacle; /* NONE: interrupted, so try again */
    bool offered;                       /* some replica has sent batches, whether or not they fit */
    bool intact_copy; /* a live ISR member that holds the offsets has just scrubbed its log */
};
/* The attempt for r is over and freed. */
void node_repair_attempt_ended(struct node_repair *r, struct node_repair_outcome outcome);
/* Whether a recent search of the whole log found no range. Starts one if there was none. */
bool node_repair_scrub(struct node_partition *p);

/* Ask each other replica for each range. No other attempt may be running. */
void node_repair_attempt_start(struct node_repair *r);
/* Attempts have found no copy, or have failed for long (2.16). */
bool node_repair_is_hopeless(const struct node_partition *p);
/* Only when its log and its checkpoints call back no more. */
void node_repair_forget(struct node_partition *p);

/* A command waits for the other replicas' confirmation of a loss, or is writing it. */
bool node_repair_is_accepting_loss(const struct node_partition *p);

/* Stop reading this replica's log for other brokers. */
void node_repair_cancel_reads(struct node_partition *p);

#endif
