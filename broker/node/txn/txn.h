#ifndef NODE_TXN_H
#define NODE_TXN_H

/* Runs coordinator/transactions, and connects it with the leaders of partitions. */

#include "broker/node/base/fairness.h"
#include "broker/node/coord/runtime.h"
#include "coordinator/transactions/shard.h"

#define NODE_TRANSACTIONS_TOPIC "__transaction_state"

extern const struct coord_type coord_transactions;
/* NULL unless the shard is active. */
const struct txn_shard *node_txn_state(const struct coord_shard *s);

/* One command for the shard of its transactional id. */
struct node_txn_op {
    struct txn_command command; /* what it points to is borrowed until done or the cancellation */
    const char *client_host;    /* for the log; may be NULL */
    struct node_sender sender;  /* required for TXN_INIT; borrowed like the command */
    /* Runs once, within 2 s or for a client 25 s, possibly before node_txn_run returns. It may free
     * op. It must not run or cancel another operation. */
    void (*done)(struct node_txn_op *op);
    void *user;
    struct txn_result result; /* never TXN_BLOCKED; the error may be one of coord_find */
    int32_t coordinator_epoch;
    /* Private. */
    struct node_txn_driver *driver_;
    uint64_t started_ms_;
    TAILQ_ENTRY(node_txn_op) entries_;
};
void node_txn_run(struct node *n, struct node_txn_op *op);
/* done will not run, but the command may take effect. Does nothing to a zeroed or finished op. */
void node_txn_cancel(struct node_txn_op *op);

/* ---- for node.c and wiring.c ---- */

void node_txn_init(struct node *n);
/* After the links' calls have failed, and before the shards and partitions are freed. */
void node_txn_free(struct node *n);
void node_txn_verify(struct node_verification *v);
/* Serve a TxnVerifyRequest or TxnMarkersRequest. */
void node_txn_serve(struct node *n, const struct node_message *msg);

#endif
