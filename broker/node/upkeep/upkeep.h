#ifndef NODE_UPKEEP_UPKEEP_H
#define NODE_UPKEEP_UPKEEP_H

/* The background work on local logs: retention, compaction, the scrub and repairs (repair.h). */

#include "broker/node/partition/partition.h"

extern const struct node_upkeep_handler node_upkeep_handler;
/* Before the first partition exists, and after the last one is freed. */
void node_upkeep_init(struct node *n);
void node_upkeep_free(struct node *n);

/* Report the result of each read of p's log, so that corruption and lasting errors are repaired.
 * p may no longer lead when this returns. */
void node_upkeep_read_ended(struct node_partition *p, const struct log_read *r, int result);

/* No compaction of the partition begins until each pause is resumed. It need not exist. */
void node_compaction_pause(struct node *n, const struct node_partition_key *key);
void node_compaction_resume(struct node *n, const struct node_partition_key *key);
/* One that began before a pause continues. */
bool node_compaction_is_running(const struct node_partition *p);

/* The fewest new bytes for which a log writes a savepoint. Simulated logs need a lower value. */
void node_savepoints_set_unit(struct node *n, uint64_t bytes);

/* Updates the notice about topics that have left the trash with too few replicas. It visits every
 * topic, so it is for the status request. */
void node_check_restored_replicas(struct node *n);

#endif
