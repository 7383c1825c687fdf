#ifndef NODE_QUORUM_PEERS_H
#define NODE_QUORUM_PEERS_H

/* Keeps the nodes that this one dials in step with the metadata (rule 11.6). */

#include "broker/node/base/state.h"

/* Link to the voters and brokers of the image, as far as addresses.h allows. */
void node_peers_update(struct node *n);
/* Called when a peer's hello has been accepted, which may prove that its registered address belongs
 * to this cluster. */
void node_peers_met(struct node *n);
/* Stop dialling nodes that have lost their vote or left, if the image is known to be current. */
void node_peers_prune(struct node *n);
/* The other voters that this node cannot exchange Raft messages with. Returns their number. */
size_t node_peers_unreachable_voters(struct node *n, int32_t ret[NODE_VOTERS_MAX]);

#endif
