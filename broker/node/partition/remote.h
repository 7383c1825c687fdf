#ifndef NODE_PARTITION_REMOTE_H
#define NODE_PARTITION_REMOTE_H

/* How the partition layer reads what only the bucket has. broker/features/tier implements it. */

#include "broker/node/partition/partition.h"

/* A search by timestamp. done runs exactly once, maybe before `search` returns. */
struct node_remote_search {
    int64_t from_offset, to_offset; /* only records in this range count */
    int64_t timestamp;              /* the first record with at least this one is wanted, ... */
    bool maximum;                   /* ... or, of those, the first with the largest */
    uint32_t timeout_ms;
    /* The partition may be gone by then. */
    void (*done)(struct node_remote_search *s);
    /* Results. */
    enum kw_error error; /* KW_NONE, or a retriable one */
    struct log_time_offset found;
    /* Private; NULL unless it is running. */
    struct tier_search *running_;
};

struct node_remote_reader {
    /* Never waits. Adds the cached batches from op->offset on and below bound to op, with their
     * aborted transactions, or sets op->downloading, op->no_memory or op->error. Returns the offset
     * up to which op has all batches. */
    int64_t (*read)(struct node_read_op *op, int64_t bound);
    void (*search)(struct node_partition *p, struct node_remote_search *s);
    /* done will not run. The search must be running. */
    void (*cancel_search)(struct node_remote_search *s);
    /* Local retention wants to remove the uploaded records below `wanted`. Returns how far it may
     * do so now, and has the rest verified (15.15). urgent: the disk is full or corrupt. */
    int64_t (*removable_end)(struct node_partition *p, int64_t wanted, bool urgent);
};

/* Call all of the partition's fetch waits. */
void node_partition_wake(struct node_partition *p);

#endif
