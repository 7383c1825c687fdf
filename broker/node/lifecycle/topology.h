#ifndef NODE_TOPOLOGY_H
#define NODE_TOPOLOGY_H

/* Notices about addresses, voters and defaults: what keeps the cluster from being the one that its
 * settings describe. */

#include "broker/node/base/state.h"

struct node_topology;

struct node_topology *node_topology_new(struct node *n);
struct node_topology *node_topology_free(struct node_topology *t);
void node_topology_tick(struct node_topology *t, uint64_t now_ms);
/* Call as soon as the voters or the registrations change: during a replacement the quorum survives
 * fewer failures, so no status response may call it healthy. */
void node_topology_check_replacements(struct node *n);
/* Sets or clears the notices that a default which the cluster recorded when it formed is less
 * durable than this broker's setting (warnings.c). */
void node_check_recorded_durability(struct node *n);

#endif
