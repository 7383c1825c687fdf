#ifndef NODE_PARTITION_DELAY_H
#define NODE_PARTITION_DELAY_H

/* kvorum.delivery.delay.ms (rule 10.8). Each open replica of such a topic tracks the first offset
 * that is not due, and wakes its fetch waits when that rises. Nothing is stored. */

#include <stdint.h>

struct node_list_offset_op;
struct node_partition;

/* Call when the config, the role or the high watermark may have changed. */
void node_delay_update(struct node_partition *p);
/* All offsets below the result are due. INT64_MAX without a delay. p must be open. */
int64_t node_delay_due_end(struct node_partition *p);
/* Where the log ends for a consumer at this position: at the due end, but not before the position.
 * INT64_MAX without a delay, and until a search has found the due end, because a reader that stops
 * at the end must not stop early. Fetch waits are woken then. p must be open. */
int64_t node_delay_visible_end(struct node_partition *p, int64_t position);
/* Fills in a search for the first record that is not due, except for its callback. Returns the due
 * end in case it finds nothing earlier. node_delay_due_end must have shown a delay. */
int64_t node_delay_plan_search(struct node_partition *p, struct node_list_offset_op *ret);
/* Retention stops here: at the last stable offset, or at an earlier record that may be waiting. */
int64_t node_delay_retention_end(const struct node_partition *p);
/* Call before the log closes. Accepts a partition without a delay. */
void node_delay_free(struct node_partition *p);

#endif
