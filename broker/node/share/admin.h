#ifndef NODE_SHARE_ADMIN_H
#define NODE_SHARE_ADMIN_H

/* Reads and changes the durable delivery state of a share group. Works on any broker. The state of
 * a partition is created by its first ShareFetch or by a reset, and is deleted with its topic. */

#include "proto/base/uuid.h"
#include "proto/kafka/codec.h"
#include "proto/kafka/error.h"

struct node;

enum node_share_admin_kind {
    NODE_SHARE_SUMMARIZE,    /* every partition that has state or was added; takes no items */
    NODE_SHARE_RESET,        /* start again at start_offset, with no delivery counts */
    NODE_SHARE_DELETE,       /* all partitions of each item's topic */
    NODE_SHARE_DELETE_GROUP, /* takes no items */
};

struct node_share_offset {
    struct kb_uuid topic_id;
    int32_t partition;
    int64_t start_offset; /* -1: share.auto.offset.reset has not been applied yet */
    /* Only in a summary. */
    int32_t leader_epoch;
    int64_t lag; /* -1: unknown, because the partition's leader did not respond */
    /* The time since the group last worked on the partition; -1 if unknown. A lock and a retry
     * backoff count as work, and so does a renewal in another partition, unless this one waits to
     * write dead letters. */
    int64_t idle_ms;
};

/* The caller owns the operation. */
struct node_share_admin_op {
    enum node_share_admin_kind kind;
    struct kw_str group;                   /* copied */
    const struct node_share_offset *items; /* copied */
    size_t items_count;
    /* Runs once, in a later event or while the node is freed, and may free the operation. error is
     * KW_NONE once the change is committed, or COORDINATOR_NOT_AVAILABLE after a few seconds of
     * retries; the change may then still happen. A summary is sorted by topic id and partition, may
     * name deleted topics, and is borrowed for the call. */
    void (*done)(struct node_share_admin_op *op, enum kw_error error,
                 const struct node_share_offset *summary, size_t summary_count);
    struct node_share_admin_call *call_;
};
void node_share_admin_run(struct node *n, struct node_share_admin_op *op);
/* Only before done, which will not run. */
void node_share_admin_cancel(struct node_share_admin_op *op);

#endif
