#ifndef NODE_UPKEEP_CLEANER_PRIVATE_H
#define NODE_UPKEEP_CLEANER_PRIVATE_H

#include "broker/node/upkeep/private.h"

/* One pass of compaction over one log. A disk job cannot be cancelled, so the pass may outlive its
 * replica. The struct owns its pointers. */
struct node_cleaner {
    struct kb_job job;
    struct node *node;
    struct node_dir *owner;
    struct kb_uuid topic_id;
    int32_t index;
    uint32_t generation; /* the log's generation; 0, which no log has, if the log is gone */
    char *dir;
    struct log_compact_segment *segments;
    struct log_producer_last *producers;
    struct log_epochs epochs;
    struct log_compact_input input;
    /* Runs once, and may free the cleaner. failure is NULL if the pass is complete, or else says
     * why not. */
    void (*ended)(struct node_cleaner *c, const char *failure);
    LIST_ENTRY(node_cleaner) entries;

    /* The remaining members are private to cleaner.c. */
    struct log_compact_result result;
    struct log_compact_pass *pass;
    enum kc_space_class class; /* the class of disk space that the next group must fit into */
    uint64_t tight_ms;         /* since when the next group has not fitted */
    uint64_t resume_ms;        /* 0 unless the pass waits for node_cleaner_poll */
    int64_t *bases;
    /* purged_below and purged_aborts_count say how much of `result` the replica has been told. */
    int64_t purged_below;
    size_t purged_aborts_count;
    const char *failure; /* why the pass is being cancelled; static */
};

/* Starts the pass. The caller must have set the members before `entries`. */
void node_cleaner_start(struct node_cleaner *c);
/* Call on each tick to resume a waiting pass. The pass may end during the call. */
void node_cleaner_poll(struct node_cleaner *c);
void node_cleaner_free(struct node_cleaner *c);
/* Returns the replica that is being compacted, or NULL if it has left its directory. */
struct node_partition *node_cleaner_partition(const struct node_cleaner *c);

#endif
