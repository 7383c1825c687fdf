#ifndef NODE_PARTITION_TICK_H
#define NODE_PARTITION_TICK_H

/* Decides which partitions a tick visits, so that idle ones cost nothing (rule 7.7).
 *
 * A partition is due once after each event, and then at its next deadline. It stays due while a
 * request waits on it or it lacks space. Besides, 1,000 idle partitions are due each second. */

#include <stdbool.h>
#include <stdint.h>

struct node;
struct node_partition;

void node_tick_add(struct node_partition *p);
void node_tick_remove(struct node_partition *p);
/* After the last partition is removed. */
void node_tick_free(struct node *n);
/* Makes it due. Call this when it may have a new deadline, a waiting request or other producers. */
void node_partition_touch(struct node_partition *p);
/* Iterates over the partitions that were touched or stay due. Begin with NULL; NULL is the end. */
struct node_partition *node_partition_next_busy(const struct node *n,
                                                const struct node_partition *after);

/* For tests. */
struct node_tick_stats {
    uint64_t visits;
    uint64_t late; /* visits that found an earlier deadline, which means that a touch is missing */
};
struct node_tick_stats node_tick_stats(const struct node *n);

#endif
