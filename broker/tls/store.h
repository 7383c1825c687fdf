#ifndef TLS_STORE_H
#define TLS_STORE_H

#include <openssl/x509.h>

#include "proto/base/bytes.h"

#define TLS_STORE_BYTES_MAX ((size_t)4 << 20)
#define TLS_STORE_CERTIFICATES_MAX 2000
#define TLS_STORE_KEYS_MAX 4

struct tls_key {
    EVP_PKEY *key;
    STACK_OF(X509) * chain; /* of its entry in a JKS store; other formats record none */
};

/* The contents of a key store or trust store. Set the inputs, zero the rest, add any number of
 * sources, and release it, also after an error. Errors are static phrases without secrets. */
struct tls_store {
    /* Inputs, borrowed. */
    const char *password;     /* NULL: the integrity of the store is not checked, as in Java */
    const char *key_password; /* NULL = password */
    bool wants_key;           /* false for a trust store */

    struct tls_key keys[TLS_STORE_KEYS_MAX]; /* the first key of each type, in the store's order */
    size_t keys_count;
    /* Each certificate is in one of these lists, which are NULL while empty. */
    STACK_OF(X509) * trusted;  /* Java's trusted entries */
    STACK_OF(X509) * own;      /* the first certificate of each key entry */
    STACK_OF(X509) * unmarked; /* in PEM, all; in PKCS12, also the issuers of key entries */

    bool needs_password; /* reading failed only because none is set */

    /* Private. */
    size_t certificates_count_;
    size_t keys_tried_;
    OSSL_PROVIDER *legacy_;
};

/* Adds PEM, JKS, PKCS12 or one DER certificate, recognized by content. Returns NULL or an error. */
const char *tls_store_add(struct tls_store *s, struct kb_view bytes);
void tls_store_release(struct tls_store *s);

/* Reads a regular file of at most TLS_STORE_BYTES_MAX into an empty buffer. Returns NULL or an
 * error. In both cases, tls_wipe erases and releases the buffer. */
const char *tls_read_file(const char *path, struct kb_buf *to);
void tls_wipe(struct kb_buf *b);

#endif
