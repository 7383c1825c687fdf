#ifndef TLS_TRIAL_H
#define TLS_TRIAL_H

/* Whether a context would work, by its certificate and by handshakes in memory. This takes
 * milliseconds, on any thread. All functions return NULL or a new sentence without a period. */

#include <openssl/types.h>

/* Why clients that accept the current certificate would refuse the next: it is not valid now, or
 * not for host, which may be NULL. Anything may replace a certificate that is itself not valid. */
char *tls_trial_certificate(SSL_CTX *current, SSL_CTX *next, const char *host);
/* Between two nodes that both have this context. */
char *tls_trial_alone(SSL_CTX *context);
/* Between two nodes with the next context, and between one of them and a node that still has the
 * current one. If the current context does not work either, nothing speaks against the next. */
char *tls_trial_replacement(SSL_CTX *current, SSL_CTX *next);

#endif
