#ifndef TLS_AUTHORITY_H
#define TLS_AUTHORITY_H

/* Creates keys and certificates. Keys are ECDSA on P-256. A certificate's validity begins an hour
 * ago, for hosts whose clocks are behind. A failure of OpenSSL ends the process. */

#include <openssl/types.h>
#include <stddef.h>
#include <stdint.h>

struct kb_buf;

/* Owns both. */
struct tls_identity {
    EVP_PKEY *key;
    X509 *certificate;
};
/* Accepts a zeroed struct, and leaves one. */
void tls_identity_release(struct tls_identity *identity);
/* Unencrypted PKCS8 in PEM. Erase the buffer with tls_wipe. */
void tls_key_append_pem(const EVP_PKEY *key, struct kb_buf *to);

/* A CA's common name is this text and a random suffix, so that two CAs never have the same
 * subject. */
#define TLS_CA_NAME "Kvorum CA"
struct tls_identity tls_authority_new(int days);
/* The successor's subject and key, signed by the CA. A server that sends it with its own
 * certificate is accepted by those who trust only the CA, and by those who trust only the
 * successor. */
X509 *tls_authority_cross_sign(const struct tls_identity *ca, X509 *successor);

struct tls_request {
    const char *common_name;  /* at most 64 bytes */
    int32_t node_id;          /* -1: a client, whose certificate no server can use */
    const char *const *hosts; /* names and IP addresses */
    size_t hosts_count;
    int days; /* the validity, which is cut short where the CA's ends */
};
struct tls_identity tls_authority_issue(const struct tls_identity *ca,
                                        const struct tls_request *request);

#endif
