#ifndef NODE_PARTITION_DELAY_H
#define NODE_PARTITION_DELAY_H

/* kvorum.delivery.delay.ms (rule 10.8). Each open replica of such a topic tracks the first offset
 * that is not due, and wakes its fetch waits when that rises. Nothing is stored. */

#include <stdint.h>

struct node_partition;

/* Call when the config, the role or the high watermark may have changed. */
void node_delay_update(struct node_partition *p);
/* All offsets below the result are due. INT64_MAX without a delay. p must be open. */
int64_t node_delay_due_end(struct node_partition *p);
/* Retention stops here: at the last stable offset, or at an earlier record that may be waiting. */
int64_t node_delay_retention_end(const struct node_partition *p);
/* Call before the log closes. Accepts a partition without a delay. */
void node_delay_free(struct node_partition *p);

#endif
