#ifndef NODE_PEER_OPINIONS_H
#define NODE_PEER_OPINIONS_H

/* Asks the other nodes for their clocks and defaults (base/agreement.h). This needs neither a
 * controller nor a disk, so that a full cluster can still free space. */

#include "broker/node/peer/link.h"

void node_opinions_tick(struct node *n);
void node_opinions_link_open(struct node *n, struct node_peer *p);
void node_opinions_serve(struct node *n, const struct node_message *msg);

#endif
