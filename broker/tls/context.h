#ifndef TLS_CONTEXT_H
#define TLS_CONTEXT_H

#include <openssl/types.h>
#include <stdbool.h>
#include <stdint.h>

/* OpenSSL contexts from Kafka's ssl.* settings. Any thread may call these functions. Those that
 * take settings read files and may block. */

struct kb_buf;

/* Borrowed strings. NULL and "" mean not set. */
struct tls_settings {
    const char *keystore_location;
    const char *keystore_password;
    const char *key_password;
    const char *keystore_key;   /* PEM text */
    const char *keystore_chain; /* PEM text */
    const char *key_location;   /* a PEM key file, for a key store that holds only certificates */
    const char *truststore_location;
    const char *truststore_password;
    const char *truststore_certificates; /* PEM text */
    const char *enabled_protocols;
    const char *cipher_suites; /* IANA names */
    const char *client_auth;   /* none, requested or required; only for TLS_SERVER */
};
/* lookup returns the value of a key such as "ssl.keystore.location", or NULL. */
struct tls_settings tls_settings_of(const char *(*lookup)(const void *arg, const char *key),
                                    const void *arg);
bool tls_settings_have_key(const struct tls_settings *s);
bool tls_settings_have_trust(const struct tls_settings *s);
/* A digest of the contents of each file that the settings name. 0 if unset or unreadable. */
enum { TLS_FILES = 3 };
struct tls_digests {
    uint64_t of[TLS_FILES];
};
struct tls_digests tls_settings_digests(const struct tls_settings *s);
/* Changes when the contents of one of the files do. */
uint64_t tls_settings_fingerprint(const struct tls_settings *s);

enum tls_role {
    TLS_SERVER,
    TLS_CLIENT, /* without a trust store, it trusts the system's CAs */
    TLS_PEER,   /* accepts and connects; both sides must show a server certificate */
};
/* On failure, returns NULL and a sentence that names the key. The caller frees either result. */
SSL_CTX *tls_context_new(const struct tls_settings *s, enum tls_role role, char **ret_why);
/* The same, and appends a space and a sentence for each thing that the operator should change. */
SSL_CTX *tls_context_load(const struct tls_settings *s, enum tls_role role, struct kb_buf *warnings,
                          char **ret_why);
/* tls_context_new for the properties of a Kafka client. */
SSL_CTX *tls_client_context_new(const char *(*lookup)(const void *arg, const char *key),
                                const void *arg, bool *ret_verifies_host, char **ret_why);
/* Applies the settings to a new context that another library made. NULL, or a new error. */
char *tls_context_configure(SSL_CTX *context, const struct tls_settings *s, enum tls_role role,
                            struct kb_buf *warnings);
/* The earliest expiry in the context's own chains, in ms since 1970. 0 without a certificate.
 * No other thread may be using the context. */
int64_t tls_context_expiry_ms(SSL_CTX *context);
/* The CAs that it has from its trust store, as PEM in a new string. NULL if it has none, or more
 * than count_max. No other thread may be using the context. */
char *tls_context_trusted_pem(SSL_CTX *context, int count_max);

/* Sends host as the server name and, with verify, requires a certificate for it. False if it is
 * not a valid name or IP address. */
bool tls_expect_host(SSL *ssl, const char *host, bool verify);
/* Why this thread's last call on ssl failed, in a new string. Clears OpenSSL's error queue. */
char *tls_failure(const SSL *ssl);

#endif
