#ifndef NODE_PEER_CERTIFICATES_H
#define NODE_PEER_CERTIFICATES_H

/* Whether a certificate that the trust store accepts is a node's, and not a client's. */

#include "broker/node/peer/hello.h"

enum node_certificate_verdict {
    NODE_CERTIFICATE_ABSENT,    /* no TLS */
    NODE_CERTIFICATE_BOUND,     /* to this node id; that counts in place of a login */
    NODE_CERTIFICATE_PLAUSIBLE, /* enough on a link without SASL */
    NODE_CERTIFICATE_IF_SERVED, /* plausible if the voter's address serves it */
    NODE_CERTIFICATE_IF_ORIGIN, /* plausible if the link comes from the advertised host */
    NODE_CERTIFICATE_IF_LOGIN,  /* enough after a login */
    NODE_CERTIFICATE_WRONG,
};

/* For the certificate on l, whose other side claims to be node_id. advertised_host is from the
 * hello on an accepted link, and may be NULL. */
enum node_certificate_verdict node_certificate_judge(const struct node_link *l, int32_t node_id,
                                                     const char *advertised_host);
/* The reason and the remedy for refusing that certificate, in text. */
const char *node_certificate_refusal(const struct node_link *l, int32_t node_id,
                                     char text[NODE_HELLO_REFUSAL_SIZE]);

#endif
