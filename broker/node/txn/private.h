#ifndef NODE_TXN_PRIVATE_H
#define NODE_TXN_PRIVATE_H

#include "broker/node/base/state.h"
#include "broker/node/peer/rpc.h"
#include "broker/node/txn/txn.h"

enum {
    NODE_TXN_RETRY_MS = 25,
    NODE_TXN_CLIENT_WAIT_MS = 25000,
    NODE_TXN_VERIFY_WAIT_MS = 9000, /* for so long, Kafka keeps a silent coordinator */
    NODE_TXN_WAIT_MS = 2000,        /* less than the silence that closes a link */
    NODE_TXN_ITEMS_MAX = 1000,      /* partitions in one peer message */
};

TAILQ_HEAD(verify_calls, verify_call);

struct node_transactions {
    struct node_fairness fairness; /* of new transactional ids */
    struct kb_log_rate marker_rate;
    /* verify.c: requests to send in the next event, and after NODE_TXN_RETRY_MS. */
    struct verify_calls unsent, failed;
    struct kb_timer *send_timer, *retry_timer;
    /* serve.c */
    LIST_HEAD(, marker_service) markers;
};

/* The machine of coord_transactions. */
struct node_txn_driver {
    struct node *node;
    struct coord_shard *shard;
    struct txn_shard *state;
    int32_t epoch;          /* the coordinator epoch: the leader epoch of the shard's partition */
    struct kb_timer *timer; /* armed at 0 when an operation or a sender may proceed */
    TAILQ_HEAD(, node_txn_op) ops; /* in order of arrival */
    TAILQ_HEAD(, marker_sender) senders;
};

/* ---- serve.c ---- */

void node_txn_serve_stop(struct node *n);

/* A TxnPartition with the storage for its topic id. */
struct node_txn_item {
    Kvorum__TxnPartition message;
    struct kb_uuid topic_id;
};
Kvorum__TxnPartition *node_txn_item_fill(struct node_txn_item *item, const struct kb_uuid *topic_id,
                                         int32_t index);

/* ---- markers.c ---- */

/* Send the markers that are due. Returns whether a transaction was completed. */
bool node_txn_markers_poll(struct node_txn_driver *d);
void node_txn_markers_stop(struct node_txn_driver *d);

/* ---- verify.c ---- */

void node_txn_verify_start(struct node *n);
void node_txn_verify_stop(struct node *n);

#endif
