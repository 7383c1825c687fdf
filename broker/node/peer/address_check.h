#ifndef NODE_PEER_ADDRESS_CHECK_H
#define NODE_PEER_ADDRESS_CHECK_H

/* Where no setting tells a node's certificate from a client's, its address does. */

#include "broker/node/peer/link.h"

struct node_address_check;
/* Called once, in a later event, unless the check is freed first. It may free the check. */
typedef void node_address_checked_fn(struct node_link *l, bool passed);

/* Whether the voter's known address serves the certificate that the accepted link l has shown. */
struct node_address_check *node_address_check_voter(struct node_link *l,
                                                    const struct node_peer *voter,
                                                    node_address_checked_fn *fn);
/* Whether l comes from an address of this host. */
struct node_address_check *node_address_check_origin(struct node_link *l, const char *host,
                                                     node_address_checked_fn *fn);
/* Accepts NULL; returns NULL. */
struct node_address_check *node_address_check_free(struct node_address_check *c);

bool node_address_is_loopback(const char *address); /* a numeric one */

#endif
