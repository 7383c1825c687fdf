#ifndef TLS_CHAIN_H
#define TLS_CHAIN_H

/* The certificate chain of a key in a store. */

#include "broker/tls/store.h"

/* What to send with the key, beginning with its own certificate. NULL if the store has none for it.
 * The certificates are borrowed from the store, so free the result with sk_X509_free. */
STACK_OF(X509) * tls_chain_of(const struct tls_store *store, const struct tls_key *key);

/* Whether the issuer's name and key match the certificate's issuer name and signature. Names alone
 * do not tell a CA from its successor, or from a certificate with the same subject. */
bool tls_has_signed(X509 *issuer, X509 *certificate);
/* Whether the present time lies within its validity. */
bool tls_is_current(const X509 *certificate);

#endif
