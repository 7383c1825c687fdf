#ifndef NODE_QUORUM_HISTORY_H
#define NODE_QUORUM_HISTORY_H

/* What a running node does about quorum recoveries: it stays in the history that its directory
 * belongs to, stops if a recovery has replaced that one, and reports nodes that are still in a
 * replaced one (rule 11.9). */

#include "broker/node/base/state.h"
#include "broker/node/quorum/recovery_file.h"

/* Before node_identity_start, with a record whose state allows a start. */
void node_history_start(struct node *n, const struct quorum_recovery_record *record);
/* Adds the replaced bootstrap ids and the state of this node's metadata log. h borrows them. */
void node_history_describe(struct node *n, Kvorum__PeerHello *h);
/* From a peer that was admitted to a link, unless this node is bootstrapping a cluster. */
void node_history_hello(struct node *n, const Kvorum__PeerHello *h);
/* Handles the hello of an authenticated node when a quorum recovery has replaced either its
 * metadata history or this node's. */
void node_history_crossed(struct node *n, const Kvorum__PeerHello *h);
/* How many nodes were lately refused because they have not rejoined. */
size_t node_history_unrejoined_count(const struct node *n);

#endif
