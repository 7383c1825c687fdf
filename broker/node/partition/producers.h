#ifndef NODE_PARTITION_PRODUCERS_H
#define NODE_PARTITION_PRODUCERS_H

/* Keeps the producer state of all replicas within one share of the memory limit, and expires it.
 *
 * A partition that forgets a producer id accepts its next batch, but no longer recognizes a retry
 * of an earlier one. So the steps are, in this order:
 *
 * 1. Above a quarter of the share, every replica evicts ids that have been idle for longer than
 *    retries last. The partitions with the most state give way first.
 * 2. Near the limit, a leader refuses new ids from the clients that add the most. They retry.
 * 3. Above the limit, which a replay or the leaders of other brokers can cause, a replica evicts
 *    younger ids as well and reports it.
 *
 * An id with an open transaction is never evicted. */

#include "broker/node/base/fairness.h"

struct node;
struct node_partition;

/* As of the last check, which is at most a few seconds old. An id counts once per partition. */
struct node_producer_stats {
    uint64_t ids;
    uint64_t bytes;
    uint64_t limit_bytes;
    uint64_t aborted_bytes; /* of the indexes of aborted transactions, which cannot be evicted */
    uint64_t evicted;       /* since the start */
    uint64_t evicted_early; /* of those, in step 3 */
};

void node_producers_init(struct node *n);
void node_producers_free(struct node *n);
/* coordinator_bytes: what the coordinators use, with which the share shrinks. */
void node_producers_tick(struct node *n, uint64_t now_ms, size_t coordinator_bytes);
/* p's log has been recovered or created. */
void node_producers_opened(struct node_partition *p);
/* Frees p's spare memory and updates its part of the totals. */
void node_producers_visit(struct node_partition *p);
void node_producers_remove(struct node_partition *p);
/* May a client's batch add a producer id to p? If so, it is counted. */
bool node_producers_admit(struct node_partition *p, const struct node_sender *sender);
const struct node_producer_stats *node_producers_stats(const struct node *n);

#endif
