#ifndef NODE_SHARE_LEADER_H
#define NODE_SHARE_LEADER_H

/* Share partitions at the partition leader. A change applies in memory at once and is then written
 * to the coordinator. A client may learn of it only after that write is committed. Renewals are the
 * exception, because locks are not stored. */

#include "broker/node/partition/partition.h"
#include "coordinator/share/partition.h"
#include "coordinator/share/shard.h"

/* Reference-counted. It may exist for any key, but has state only while this broker leads. */
struct node_share_partition;

struct node_share_config {
    struct share_rules rules;
    bool read_committed;
    bool copy_dead_letters;
    const char *dead_letter_topic; /* NULL = none; belongs to the image */
};
struct node_share_config node_share_config_of(const struct node *n, struct kw_str group);
/* Whether the broker's settings allow this name for a dead-letter topic. */
bool node_share_is_dead_letter_name(const struct node *n, const char *topic);

/* Returns a new reference, or NULL if the memory is used up. */
struct node_share_partition *node_share_partition_get(struct node *n, struct kw_str group,
                                                      const struct share_key *key);
struct node_share_partition *node_share_partition_ref(struct node_share_partition *sp);
void node_share_partition_unref(struct node_share_partition *sp);
const struct share_key *node_share_partition_key(const struct node_share_partition *sp);

/* One request's use of a share partition. Set partition, owner and fn, and zero the rest. */
struct node_share_op {
    struct node_share_partition *partition; /* the caller holds a reference */
    uint64_t owner;                         /* of the locks */
    /* A commit has ended, or with may_acquire, a read is worth repeating. It must only schedule
     * work, not call this module. */
    void (*fn)(struct node_share_op *op, bool may_acquire);

    enum kw_error ack_error;
    const char *ack_error_text; /* static or NULL */
    /* Emptied again if the acquisition does not commit. */
    struct share_ranges acquired;
    struct kb_chain records;

    /* Private. */
    int64_t ack_version_, acquire_version_; /* 0 unless uncommitted */
    /* generation_ and leader_epoch_ are those at which the read was planned. */
    uint64_t generation_;
    int32_t leader_epoch_;
    TAILQ_ENTRY(node_share_op) entries_;
};
void node_share_op_begin(struct node_share_op *op);
/* Frees acquired and records. Unless they were delivered, their locks are taken back. */
void node_share_op_end(struct node_share_op *op, bool delivered);
/* Whether the operation's results must still be withheld, because its state is not committed
 * yet. */
bool node_share_op_is_pending(const struct node_share_op *op);
/* Fail whatever is uncommitted. The acknowledgements may still take effect. */
void node_share_op_time_out(struct node_share_op *op);

/* Sets ack_error, now or when the commit fails. The batches are valid; owner and now_ms of acks are
 * ignored. */
void node_share_acknowledge(struct node_share_op *op, struct share_acks acks);

struct node_share_demand {
    int32_t records_max; /* 0 only loads the state */
    int32_t batch_size;
    bool strict;
    size_t bytes_min, bytes_max;
};
/* Load the state if necessary. If records may be available, returns true and fills in all of *ret
 * that node_read needs except min_one and done. */
bool node_share_plan_read(struct node_share_op *op, const struct node_share_demand *demand,
                          struct node_read_op *ret);
/* Acquire from the result of that read; op has acquired nothing yet. Returns the number of
 * offsets. */
int32_t node_share_acquire(struct node_share_op *op, const struct node_share_demand *demand,
                           const struct node_read_op *read);

#endif
