#ifndef FEATURES_TIER_SWEEP_PRIVATE_H
#define FEATURES_TIER_SWEEP_PRIVATE_H

/* A sweep lists one folder of this cluster's tier area, and deletes its garbage (rule 15.6). */

#include "broker/node/base/state.h"
#include "replication/tier/name.h"

/* A committed record, taken while its leader had no upload in progress. */
struct tier_sweep_scope {
    struct kb_uuid topic_id;
    int32_t partition; /* -1: all of a topic that is gone for good */
    int32_t leader_epoch;
    uint64_t sequence;
    char manifest[TIER_NAME_SIZE]; /* "": none */
};

/* When a folder is swept. Listing costs money, so a folder that does not change is swept ever more
 * rarely; those sweeps find what late puts have left. */
struct tier_sweep_schedule {
    uint64_t last_ms;                /* when the last sweep ended, or the schedule began */
    uint64_t sequence, pins_version; /* as the last sweep saw them */
    bool complete;                   /* the last sweep succeeded */
    uint64_t listed, held;           /* objects that it saw, and garbage that backups kept */
    unsigned unchanged;              /* sweeps in a row that followed no change */
};
/* When the next sweep is due, if the record has this sequence number. */
uint64_t tier_sweep_due_ms(const struct node *n, const struct tier_sweep_schedule *s,
                           uint64_t sequence);
/* The shortest time between two sweeps of a folder. */
uint64_t tier_sweep_pause_ms(const struct node *n);

struct tier_sweep;
/* Starts a sweep. It begins after one task interval, which gives readers of the garbage time to
 * finish. When the sweep ends, it updates *schedule and clears *owner, which points to it until
 * then. node_task_free cancels it. */
void tier_sweep_start(struct node *n, const struct tier_sweep_scope *scope,
                      struct tier_sweep_schedule *schedule, struct tier_sweep **owner);
void tier_sweeps_tick(struct node *n, uint64_t now_ms);
/* After all sweeps were cancelled. */
void tier_sweeps_free(struct node *n);

#endif
