#ifndef NODE_PARTITION_LOCAL_RETENTION_H
#define NODE_PARTITION_LOCAL_RETENTION_H

/* What a replica of a tiered partition may remove from its disk. The partition must be open. */

#include "broker/node/partition/partition.h"

/* Whether retention.ms and retention.bytes apply to this log, as they do without tiering. */
bool node_total_retention_applies(const struct node_partition *p);
/* Remove what is uploaded or deleted, and roll the active segment if it is due. Returns the number
 * of segments that the limits have removed. The topic must be tiered. */
int node_local_retention(struct node_partition *p);
/* Closes the active segment if a crowded replica needs that now (rule 15.23). Call it right after
 * node_local_retention. */
void node_roll_if_crowded(struct node_partition *p);
/* Whether the bucket has the corrupt range at this offset, so that local retention removes the
 * range if no replica can repair it. */
bool node_local_retention_covers_range(struct node_partition *p, int64_t offset);

#endif
