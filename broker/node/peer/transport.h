#ifndef NODE_PEER_TRANSPORT_H
#define NODE_PEER_TRANSPORT_H

/* Whether a connection to a controller listener uses TLS.
 *
 * Usually this node's own controller listener decides. The exception is a broker that maps it to a
 * protocol without TLS, while its inter-broker listener has TLS. Dedicated controllers then speak
 * plaintext. Voters that are also brokers replicate through their controller listener, so they have
 * given it their inter-broker listener's TLS. Such a broker tries both in turn, and keeps what its
 * first link used. */

#include "broker/node/base/state.h"

enum {
    NODE_HELLO_TIMEOUT_MS = 2000,
    /* On a busy machine, giving up early would only queue more handshakes behind the first. */
    NODE_SECURED_HELLO_TIMEOUT_MS = 10000,
};

/* The kb_conn_options.listener for the next connection. Borrowed from the configuration. */
const char *node_transport_listener(const struct node *n);
/* How long to wait for a hello on a connection with that listener's settings (may be NULL). */
uint64_t node_transport_hello_timeout_ms(const struct node *n, const char *listener);
/* Whether that listener says plaintext, although replication must be encrypted. */
bool node_transport_is_for_controllers_only(const struct node *n, const char *listener);
/* A connection with that listener's settings ended before the other side had sent a frame. */
void node_transport_failed(struct node *n, const char *listener, enum kb_close_reason reason);
/* A link with that listener's settings has opened. */
void node_transport_works(struct node *n, const char *listener);

#endif
