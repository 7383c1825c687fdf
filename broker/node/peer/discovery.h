#ifndef NODE_DISCOVERY_H
#define NODE_DISCOVERY_H

/* controller.quorum.bootstrap.servers gives addresses without node ids (KIP-853). This module asks
 * each address who listens there and fills in the ids of node_config.voters. With
 * controller.quorum.voters,  these functions do nothing. */

#include "broker/node/base/state.h"

/* Call after the controller listener is open. resolved runs once, in an event of its own, when the
 * last id is known; not at all if all are known on return. */
void node_discovery_start(struct node *n, void (*resolved)(struct node *));
void node_discovery_tick(struct node *n, uint64_t now_ms);
void node_discovery_stop(struct node *n);
void node_discovery_free(struct node *n);

/* Every configured address has its id, and none leads to further nodes (service_name.h). */
bool node_discovery_complete(const struct node *n);
/* This node is one of the configured voters or bootstrap servers. */
bool node_discovery_lists_self(const struct node *n);
/* Why the id of node_config.voters[index] is still unknown, or NULL. Valid until the next event. */
const char *node_discovery_obstacle(const struct node *n, size_t index);
/* Why the node at node_config.voters[index] was refused in the last few seconds, or NULL. Valid
 * until the next event. */
const char *node_discovery_refusal(struct node *n, size_t index);
/* A cluster exists: link to each node as soon as its id is known. Until then links wait for the
 * whole list, because the hellos that decide a bootstrap must carry it. */
void node_discovery_connect(struct node *n);
/* Link to the voters that an accepted hello names: the configured list may lack the leader. */
void node_discovery_hello(struct node *n, const Kvorum__PeerHello *h);

/* The voters are configured by address only. */
bool node_discovery_enabled(const struct node *n);

#endif
