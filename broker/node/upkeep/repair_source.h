#ifndef NODE_UPKEEP_REPAIR_SOURCE_H
#define NODE_UPKEEP_REPAIR_SOURCE_H

/* Where a repair turns for offsets that no other replica has: a mirror's source. */

#include "broker/node/partition/partition.h"
#include "broker/node/task/task.h"

/* batches has every record from the first offset up to `to`, in this log's leader epochs. If it is
 * empty, `why` is the cause. Both are borrowed. */
typedef void node_refetched_fn(void *arg, struct kb_view batches, int64_t to, const char *why);
/* Fetches the beginning of the corrupt offsets [from, to). Returns a child task that ends with its
 * callback, in a later event; or NULL if this replica has no source to ask. */
typedef void *node_refetch_fn(struct node_task *parent, struct node_partition *p, int64_t from,
                              int64_t to, node_refetched_fn *fn, void *arg);
/* NULL, when the node is freed, cancels the fetch in progress. */
void node_repair_set_source(struct node *n, node_refetch_fn *fn);

#endif
