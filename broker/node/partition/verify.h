#ifndef NODE_VERIFY_H
#define NODE_VERIFY_H

/* A transactional batch may be appended only while the coordinator has its partition in the
 * producer's open transaction. Otherwise no marker would ever follow it (rules 13.3 and 13.4). */

#include "proto/base/queue.h"
#include "proto/kafka/codec.h"
#include "proto/kafka/error.h"

struct node_partition;
struct node_verification;

struct node_verify_op {
    struct node_partition *partition;
    struct kw_str transactional_id; /* borrowed until done or the cancellation */
    int64_t producer_id;
    int16_t producer_epoch;
    bool add; /* protocol 2: add the partition to the transaction */
    /* Runs once, possibly before node_verify returns, and in order for each producer. A success is
     * valid only for a node_append within this call. The errors:
     *   NOT_LEADER_OR_FOLLOWER     the leadership ended, or the node is being freed
     *   COORDINATOR_NOT_AVAILABLE  any other retriable cause
     *   TRANSACTION_ABORTABLE      the partition is not in an open transaction
     *   INVALID_PRODUCER_EPOCH, INVALID_PRODUCER_ID_MAPPING */
    void (*done)(struct node_verify_op *op, enum kw_error error);
    void *user;
    /* Private. */
    struct node_verification *waits_for_;
    bool asked_; /* the request in waits_for_ was made for this operation */
    TAILQ_ENTRY(node_verify_op) entries_;
};
void node_verify(struct node_verify_op *op);
/* done will not run. Does nothing to an operation that is zeroed or finished. */
void node_verify_cancel(struct node_verify_op *op);

/* A request to the coordinator, which node_partition_handler.verify takes over. */
struct node_verification {
    struct node_partition *partition; /* becomes NULL when the leadership ends */
    struct kw_str transactional_id;
    int64_t producer_id;
    int16_t producer_epoch;
    bool add;
    /* Private. */
    bool outdated_; /* a marker has arrived since the request */
    TAILQ_HEAD(, node_verify_op) ops_;
};
/* Return v with the result, in a later event. error is one of those above. */
void node_verification_done(struct node_verification *v, enum kw_error error,
                            int32_t coordinator_epoch);

#endif
