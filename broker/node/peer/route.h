#ifndef NODE_ROUTE_H
#define NODE_ROUTE_H

/* Whether this node's connections to a peer succeed, and why not. */

#include "broker/node/peer/link.h"

enum { NODE_UNREACHABLE_MS = 3000 }; /* nodes that start or restart together need no warning */

/* "host:port: reason" if all attempts have failed for NODE_UNREACHABLE_MS, else NULL. Valid until
 * the next event. */
const char *node_route_failure(const struct node_peer *p, enum node_purpose purpose);
/* Why a connection attempt ended, for an operator. Static text. */
const char *node_close_reason_text(enum kb_close_reason reason);

#endif
