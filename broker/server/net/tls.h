#ifndef SRV_NET_TLS_H
#define SRV_NET_TLS_H

#include <openssl/bio.h>

#include "broker/server/net/transport.h"
#include "broker/tls/principal.h"
#include "proto/base/env.h"

/* The TLS transport of one listener, and of outgoing connections with its settings. */
struct srv_tls {
    struct srv_transport transport;
    /* Owned. The loop may replace it at any time: open connections keep the one they have. */
    SSL_CTX *context;
    const struct tls_rules *rules; /* borrowed; NULL = certificates yield no principal */
    bool between_nodes;
    bool accepts_plaintext;
    bool verifies_host; /* the certificate must name the host that was dialled */

    /* Private. */
    BIO_METHOD *socket_method;
};

/* Call it after setting the public fields of a zeroed struct. name is borrowed. */
void srv_tls_init(struct srv_tls *t, const char *name);
/* After its listeners and connections have been freed. */
void srv_tls_release(struct srv_tls *t);
bool srv_tls_carries(const struct srv_tls *t, const struct kb_conn *conn);
/* The session of a connection, borrowed. NULL if it is closed or does not use this transport. A
 * network thread may be using it, so read only its own certificate and the verified chain. */
const SSL *srv_tls_session(const struct srv_tls *t, const struct kb_conn *conn);
/* Of a connection that has a session. Borrowed; NULL if the other side showed none. */
X509 *srv_tls_peer_certificate(const struct kb_conn *conn);

#endif
