#ifndef TLS_PRIVATE_H
#define TLS_PRIVATE_H

#include <openssl/pkcs12.h>

#include "broker/tls/store.h"

/* The readers behind tls_store_add. Each returns NULL or an error. */

#define TLS_PEM_BEGIN "-----BEGIN "

const char *tls_store_add_pem(struct tls_store *s, struct kb_view text);
const char *tls_store_add_jks(struct tls_store *s, struct kb_view bytes);
const char *tls_store_add_pkcs12(struct tls_store *s, PKCS12 *p12);

/* Moves the certificate to *list. NULL stands for one that could not be parsed. */
const char *tls_store_add_certificate(struct tls_store *s, STACK_OF(X509) * *list,
                                      X509 *certificate);
/* Whether to decrypt the next key, which this call counts. */
bool tls_store_tries_key(struct tls_store *s);
/* Takes the key. Returns its place, or NULL if the store has no use for it. */
struct tls_key *tls_store_add_key(struct tls_store *s, EVP_PKEY *key);
/* Enables old ciphers such as RC2, RC4 and DES. True if a failed decryption is worth repeating. */
bool tls_store_enable_old_ciphers(struct tls_store *s);

/* None returns NULL. */
const char *tls_store_key_password(const struct tls_store *s);
const char *tls_store_wrong_password(const struct tls_store *s);
const char *tls_store_undecryptable_key(const struct tls_store *s);

#define TLS_WRONG_KEY_PASSWORD "the private key cannot be decrypted. Check ssl.key.password"

#endif
