#ifndef NODE_MIRROR_SYNC_SERVE_H
#define NODE_MIRROR_SYNC_SERVE_H

#include "broker/node/peer/link.h"

enum { SYNC_DECODED_BYTES_MAX = 32 << 20 }; /* of a message between brokers */

/* Serve a MirrorPeerRequest. */
void node_mirror_serve(struct node *n, const struct node_message *msg);

#endif
