#ifndef NODE_ADDRESS_HINT_H
#define NODE_ADDRESS_HINT_H

/* Finds a peer whose host name leads to its former address, or does not resolve (rule 7.8).
 * A hint is the address from which that peer connects to this node or to another. It only says
 * where to try: the handshake checks the peer as it does at any address. */

#include "broker/node/base/state.h"
#include "broker/node/peer/link.h"

enum { NODE_HINTS_MAX = 16 }; /* per ping */

/* The memory for the lists of one ping. */
struct node_ping_hints {
    int32_t unreachable[NODE_BROKERS_MAX];
    Kvorum__AddressHint items[NODE_HINTS_MAX];
    Kvorum__AddressHint *list[NODE_HINTS_MAX];
};

/* List the peers that this node cannot connect to. */
void node_hints_request(struct node *n, struct node_ping_hints *memory, Kvorum__Ping *ping);
/* Add hints for the peers that request lists. They are valid until the next event. */
void node_hints_respond(struct node *n, const Kvorum__Ping *request, struct node_ping_hints *memory,
                        Kvorum__Ping *ping);
void node_hints_take(struct node *n, const Kvorum__Ping *ping);
/* Take the hint that the peer's own connection to this node gives. */
void node_hint_refresh(struct node_peer *p);
/* The peer has just returned, and its hint may yet work. A refused connection may then come from
 * whoever has its former address. */
bool node_hint_is_pending(const struct node_peer *p);

#endif
