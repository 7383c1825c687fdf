#ifndef TLS_TRIAL_H
#define TLS_TRIAL_H

/* Handshakes in memory, which show whether nodes with these contexts could connect. They
 * take milliseconds, on any thread. Both functions return NULL or a new sentence without a period.
 */

#include <openssl/types.h>

/* Between two nodes that both have this context. */
char *tls_trial_alone(SSL_CTX *context);
/* Between two nodes with the next context, and between one of them and a node that still has the
 * current one. If the current context does not work either, nothing speaks against the next. */
char *tls_trial_replacement(SSL_CTX *current, SSL_CTX *next);

#endif
