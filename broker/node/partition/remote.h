#ifndef NODE_PARTITION_REMOTE_H
#define NODE_PARTITION_REMOTE_H

/* A partition whose older records are in the bucket has two starts.
 *
 * The *local start* is the first offset on this disk. It is what log_start_offset and rep_log_start
 * return, and all rules about a log's start apply to it: followers adopt their leader's, and a new
 * replica begins there. The *log start* is the first offset that clients may read. It follows from
 * the local start and the committed tier record. Without a record, the two are equal.
 *
 * A leader's log reaches the record's end: one that does not is reset to it before it serves. So an
 * empty partition begins at a given offset, above a lower log start, once a record says so.
 *
 * Only the leader serves offsets below its local start. Each function needs a partition with a log.
 */

#include "broker/node/partition/partition.h"

/* NULL unless the bucket holds records. */
const struct meta_tier *node_partition_remote(const struct node_partition *p);
bool node_partition_is_tiered(const struct node_partition *p);
/* The bucket holds the records from the log start up to this offset. -1 if it holds none of them.
 * A leader's local start is above it only if the records between are lost, for example because
 * somebody has removed segment files. They are a gap then. */
int64_t node_partition_remote_end(const struct node_partition *p);
/* Offsets below this are read from the bucket: the lower of the remote end and the local start. */
int64_t node_partition_remote_only_end(const struct node_partition *p);
/* The lowest start that a tier record has or may still get. INT64_MAX if none can come. */
int64_t node_partition_committed_start(const struct node_partition *p);
/* DeleteRecords waits for a tier record with the log start, or for one without a manifest. */
bool node_partition_awaits_start(const struct node_partition *p);

/* Like log_epoch_at and log_epoch_end_offset, but back to the log start. */
int32_t node_partition_epoch_at(const struct node_partition *p, int64_t offset);
struct log_epoch_end node_partition_epoch_end(const struct node_partition *p, int32_t epoch);
/* The tier record has the epoch of the log's last batch at the same offset. So the whole log is a
 * part of the partition's history (rule 1.1). */
bool node_partition_is_within_tier(const struct node_partition *p);
/* The leader epochs of [from, to), for a tier record: the newest `max` of them. The caller releases
 * ret, which must be initialized. */
void node_partition_epochs(const struct node_partition *p, int64_t from, int64_t to, size_t max,
                           struct log_epochs *ret);

/* ---- a feature reads what only the bucket has ---- */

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
