#ifndef NODE_PARTITION_INSPECT_H
#define NODE_PARTITION_INSPECT_H

/* What tests and the simulator need to check a replica and to inject faults. Lint keeps the other
 * layers from including it. */

#include "broker/node/base/state.h"
#include "broker/node/partition/maintenance.h"

struct node_partition_parts {
    struct log *log; /* NULL while it has none */
    struct rep *rep;
    enum log_state log_state;                 /* what recovery found */
    const struct node_append_op *oldest_wait; /* for its acknowledgement; NULL: none */
};
struct node_partition_parts node_partition_inspect(const struct node_partition *p);

struct node_partitions_backlog {
    size_t creating; /* logs of the metadata directory */
    size_t leaving;
    bool refresh_soon;
};
struct node_partitions_backlog node_partitions_inspect(const struct node *n);

/* Run replica effects (role changes, HW moves, proposals, truncations, wake-ups). */
void node_partition_run(struct node_partition *p, const struct rep_effects *fx);
/* Fill ret and replicas[REP_REPLICAS_MAX] from the image; false when it has no such partition. */
bool node_image_partition(struct node *n, const struct kb_uuid *topic_id, int32_t index,
                          struct rep_image *ret, struct rep_image_replica *replicas);
/* When the node polled last, if its newest word on this partition is that it follows us in the
 * present epoch; 0: it is not. */
uint64_t node_replicate_polled_ms(const struct node_partition *p, int32_t node_id);
/* When it last said so: each poll repeats what its link remembers. 0: not on this link (a number),
 * not in the present epoch, or in another life than the image's (3.7). */
uint64_t node_replicate_heard_ms(const struct node_partition *p, int32_t node_id, uint64_t link);
void node_partition_start_moved(struct node_partition *p);
/* The producer state lacks what a range holds, and a repair may still bring it (2.16). */
bool node_partition_awaits_producers(const struct node_partition *p);

#endif
