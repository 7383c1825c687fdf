#ifndef NODE_UPKEEP_CLEANER_PRIVATE_H
#define NODE_UPKEEP_CLEANER_PRIVATE_H

#include "broker/node/upkeep/private.h"

/* One pass of compaction over one log. A disk job cannot be cancelled, so it may outlive its
 * replica. It owns its pointers. */
struct node_cleaner {
    struct kb_job job;
    struct node *node;
    struct node_dir *owner;
    struct kb_uuid topic_id;
    int32_t index;
    uint32_t generation; /* 0, which no log has: its log is gone */
    char *dir;
    struct log_compact_segment *segments;
    struct log_producer_last *producers;
    struct log_epochs epochs;
    struct log_compact_input input;
    /* Runs once, and may free the cleaner. failure is NULL if the pass is complete, or else says
     * why not. */
    void (*ended)(struct node_cleaner *c, const char *failure);
    LIST_ENTRY(node_cleaner) entries;

    /* cleaner.c */
    struct log_compact_result result;
    struct log_compact_pass *pass;
    enum kc_space_class class; /* as which the next group must fit */
    uint64_t tight_ms;         /* since when it has not */
    uint64_t resume_ms;        /* 0 unless it waits for node_cleaner_poll */
    int64_t *bases;
    int64_t purged_below; /* these two: how much of the result the replica knows */
    size_t purged_aborts_count;
    const char *failure; /* static; while it is cancelled */
};

/* The members before `entries` are set. */
void node_cleaner_start(struct node_cleaner *c);
/* On each tick. It may end the pass. */
void node_cleaner_poll(struct node_cleaner *c);
void node_cleaner_free(struct node_cleaner *c);
/* NULL if the replica has left its directory. */
struct node_partition *node_cleaner_partition(const struct node_cleaner *c);

#endif
