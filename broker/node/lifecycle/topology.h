#ifndef NODE_TOPOLOGY_H
#define NODE_TOPOLOGY_H

/* Notices about addresses and voters: what keeps the cluster from being the one that its settings
 * describe. */

#include "broker/node/base/state.h"

struct node_topology;

struct node_topology *node_topology_new(struct node *n);
struct node_topology *node_topology_free(struct node_topology *t);
void node_topology_tick(struct node_topology *t, uint64_t now_ms);
/* Call as soon as the voters or the registrations change: during a replacement the quorum survives
 * fewer failures, so no status response may call it healthy. */
void node_topology_check_replacements(struct node *n);

#endif
