#ifndef NODE_SHARED_PORT_H
#define NODE_SHARED_PORT_H

/* A broker without a controller listener takes data links on its inter-broker listener, which
 * clients may use too. Both sides of such a link show that they are nodes by their incarnations:
 * random numbers that they have registered with the controller, and that only nodes learn. In the
 * incarnation's place, a hello carries a MAC that is keyed with both. */

#include "broker/node/base/state.h"
#include "proto/cluster/peer.pb-c.h"

/* The listener that this node shares between clients and brokers, or NULL. */
const struct node_listener_config *node_shared_port_listener(const struct node *n);
/* This node's inter-broker listener, shared or not. NULL if it has no client listener. */
const struct node_listener_config *node_inter_broker_listener(const struct node *n);

/* Whether the first frame of a connection is a hello. No Kafka request is one. */
bool node_shared_port_is_hello(struct kb_view frame);
/* Whether that hello opens a data link of a registered broker. Logs why not. host is the
 * connection's remote address. */
bool node_shared_port_admits(struct node *n, struct kb_view frame, const char *host);
/* False for releases before 0.3, which send their incarnation as it is and show it in `status`. */
bool node_incarnation_is_secret(const struct meta_broker *b);
/* Replace the incarnation in this node's hello to that peer by the MAC. Call it last. */
void node_shared_port_sign(const struct node *n, int32_t peer_id, Kvorum__PeerHello *h);
/* Whether h comes from the process that the committed image has registered under its node id. If
 * so, h gets that incarnation in place of the MAC. */
bool node_shared_port_verify(const struct node *n, Kvorum__PeerHello *h);

/* The broker's registered endpoint if it is a shared port, else NULL. Borrowed from the image. */
const struct meta_endpoint *node_shared_port_of(const struct node *n, int32_t id);
/* Whether a shared port would admit this node now. */
bool node_shared_port_may_dial(const struct node *n);
/* The kb_conn_options.listener for a connection to that endpoint. */
const char *node_shared_port_dial_listener(const struct node *n, const struct meta_endpoint *e);

#endif
