#ifndef COORD_MARKER_H
#define COORD_MARKER_H

#include "broker/node/partition/partition.h"

/* Ends a transaction on a partition that this broker leads. If a coordinator keeps transactional
 * records there, its state machine applies the marker too. The caller owns the operation. */
struct coord_marker_op {
    struct node_partition *partition;
    int64_t producer_id;
    int16_t producer_epoch;
    int32_t coordinator_epoch;
    bool commit;
    bool epoch_bumped; /* transaction protocol 2: the epoch is above that of the records */
    /* Runs once, possibly before coord_marker_append returns. It may free the operation. */
    void (*done)(struct coord_marker_op *op);
    /* KW_NONE: every ISR member has synced the marker. INVALID_PRODUCER_EPOCH and
     * TRANSACTION_COORDINATOR_FENCED are final. After any other error, try again. */
    enum kw_error error;
    /* Private. */
    struct node_append_op append_;
    struct coord_batch *batch_;
};
void coord_marker_append(struct coord_marker_op *op);
/* Only before done, which will not run. The marker may still be committed. */
void coord_marker_cancel(struct coord_marker_op *op);

#endif
