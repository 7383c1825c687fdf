#ifndef SIM_TXN_PROBE_H
#define SIM_TXN_PROBE_H

#include "broker/node/node.h"
#include "tests/sim/txn/sim_txn_check.h"

/* Like sim_probe.h, for a node's transaction state. */

struct node_partition;

/* Changes when a high watermark, log start offset or leader epoch of the node does. Cheap enough
 * for every event. */
int64_t sim_txn_probe_progress(const struct node *n);
/* Given rs->high_watermark, fills in what a read_committed fetch of the whole open replica would
 * get, except the records. False if it cannot tell now. */
bool sim_txn_probe_partition(const struct node_partition *p, struct kb_arena *arena,
                             struct kw_fetch_response_partition *rs);
/* Given rs->high_watermark and replica->topic, fills in the rest except the records. Arrays are in
 * the arena. False if the replica is absent or truncating. */
bool sim_txn_probe_replica(const struct node *n, struct kb_arena *arena,
                           struct kw_fetch_response_partition *rs, struct sim_txn_replica *replica);

#endif
