#ifndef TLS_CERTIFICATE_H
#define TLS_CERTIFICATE_H

#include <openssl/types.h>
#include <stdbool.h>
#include <stdint.h>

/* What a certificate says. None of these functions verifies it. */

struct kb_buf;

void tls_certificate_append_pem(const X509 *certificate, struct kb_buf *to);

/* The subject as Java prints it (RFC 2253), so that Kafka's ACLs and mapping rules still match.
 * Control characters are escaped as \XX. The caller frees the result. */
char *tls_certificate_subject(const X509 *certificate);
/* In ms since 1970. */
int64_t tls_certificate_expiry_ms(const X509 *certificate);
#define TLS_EXPIRY_WARNING_DAYS 21
/* With a listener's name, the key of the notice that it has not taken its changed stores. */
#define TLS_REFUSAL_NOTICE "reload:"
/* Whether it is valid for a host name or an IP address. The common name counts only if there is no
 * DNS name, or with always_common_name. */
bool tls_certificate_has_name(X509 *certificate, const char *name, bool always_common_name);
bool tls_is_ip_address(const char *host);
/* Whether the subjects are equal, and the issuers' names are equal too. */
bool tls_certificate_same_subject(const X509 *a, const X509 *b);
/* In any order. True also if neither has any. */
bool tls_certificate_same_alternative_names(const X509 *a, const X509 *b);

/* A subject alternative name of type URI that binds a certificate to the node id that follows. */
#define TLS_NODE_URI "kvorum:node:"
enum tls_binding { TLS_UNBOUND, TLS_THIS_NODE, TLS_OTHER_NODE };
enum tls_binding tls_certificate_binding(const X509 *certificate, int32_t node_id);

#endif
