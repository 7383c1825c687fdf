#ifndef TLS_PRIVATE_H
#define TLS_PRIVATE_H

#include "broker/tls/store.h"

/* The readers behind tls_store_add. Each returns NULL or an error. */

#define TLS_PEM_BEGIN "-----BEGIN "
#define TLS_WRONG_KEY_PASSWORD "the private key cannot be decrypted. Check ssl.key.password"

const char *tls_store_add_pem(struct tls_store *s, struct kb_view text);
const char *tls_store_add_jks(struct tls_store *s, struct kb_view bytes);
/* Takes the certificate. NULL stands for one that could not be parsed. */
const char *tls_store_add_certificate(struct tls_store *s, X509 *certificate);
/* Never NULL. */
const char *tls_store_key_password(const struct tls_store *s);
const char *tls_store_wrong_password(const struct tls_store *s);

#endif
