#include "broker/tls/context.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <sys/stat.h>
#include <unistd.h>

#include "broker/tls/certificate.h"
#include "broker/tls/chain.h"
#include "broker/tls/trust.h"

/* All have forward secrecy and authenticated encryption. The fastest comes first. */
#define SUITES_12 "ECDHE+AESGCM+AES128:ECDHE+AESGCM:ECDHE+CHACHA20"
#define SUITES_13 "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256"
#define SEPARATORS ", \t\r\n"

/* Static functions that return a char * return NULL or a new error message. They append sentences
 * to `warnings`, each after a space. */

static const char *value_of(const char *setting)
{
    return setting != NULL && *setting != '\0' ? setting : NULL;
}

static const char *openssl_reason(void)
{
    const char *reason = ERR_reason_error_string(ERR_peek_last_error());
    return reason != NULL ? reason : "unknown error";
}

struct tls_settings tls_settings_of(const char *(*lookup)(const void *arg, const char *key),
                                    const void *arg)
{
    return (struct tls_settings){
        .keystore_location = lookup(arg, "ssl.keystore.location"),
        .keystore_password = lookup(arg, "ssl.keystore.password"),
        .key_password = lookup(arg, "ssl.key.password"),
        .keystore_key = lookup(arg, "ssl.keystore.key"),
        .keystore_chain = lookup(arg, "ssl.keystore.certificate.chain"),
        .key_location = lookup(arg, "ssl.key.location"),
        .truststore_location = lookup(arg, "ssl.truststore.location"),
        .truststore_password = lookup(arg, "ssl.truststore.password"),
        .truststore_certificates = lookup(arg, "ssl.truststore.certificates"),
        .enabled_protocols = lookup(arg, "ssl.enabled.protocols"),
        .cipher_suites = lookup(arg, "ssl.cipher.suites"),
        .client_auth = lookup(arg, "ssl.client.auth"),
    };
}

bool tls_settings_have_key(const struct tls_settings *s)
{
    return value_of(s->keystore_location) != NULL || value_of(s->key_location) != NULL ||
           value_of(s->keystore_key) != NULL || value_of(s->keystore_chain) != NULL;
}

bool tls_settings_have_trust(const struct tls_settings *s)
{
    return value_of(s->truststore_location) != NULL || value_of(s->truststore_certificates) != NULL;
}

struct tls_digests tls_settings_digests(const struct tls_settings *s)
{
    const char *const paths[TLS_FILES] = {s->keystore_location, s->key_location,
                                          s->truststore_location};
    struct tls_digests digests = {0};
    for (size_t i = 0; i < TLS_FILES; i++) {
        struct kb_buf file = {0};
        uint8_t digest[EVP_MAX_MD_SIZE] = {0};
        if (value_of(paths[i]) != NULL && tls_read_file(paths[i], &file) == NULL)
            (void)EVP_Digest(file.data, file.size, digest, NULL, EVP_sha256(), NULL);
        digests.of[i] = kb_get_be64(digest);
        tls_wipe(&file);
    }
    return digests;
}

uint64_t tls_settings_fingerprint(const struct tls_settings *s)
{
    const struct tls_digests digests = tls_settings_digests(s);
    uint64_t sum = 0;
    for (size_t i = 0; i < TLS_FILES; i++)
        sum = sum * 31 + digests.of[i];
    return sum;
}

/* ---- stores ---- */

static char *add_text(struct tls_store *store, const char *key, const char *text)
{
    const char *why = value_of(text) != NULL ? tls_store_add(store, kb_view_str(text)) : NULL;
    return why != NULL ? kb_asprintf("%s: %s", key, why) : NULL;
}

static char *add_file(struct tls_store *store, const char *key, const char *path)
{
    struct kb_buf file = {0};
    char directory[PATH_MAX];
    if (value_of(path) == NULL)
        return NULL;
    if (strstr(path, "-----BEGIN") != NULL) /* a private key must not reach the message below */
        return kb_asprintf("%s must be the path of a file, not PEM text", key);
    const char *why = tls_read_file(path, &file);
    bool relative = why != NULL && path[0] != '/' && getcwd(directory, sizeof(directory)) != NULL;
    if (why == NULL)
        why = tls_store_add(store, kb_view_of(file.data, file.size));
    tls_wipe(&file);
    if (relative)
        return kb_asprintf("%s: cannot load %s: %s. A relative path starts in %s", key, path, why,
                           directory);
    return why != NULL ? kb_asprintf("%s: cannot load %s: %s", key, path, why) : NULL;
}

static bool use_key(SSL_CTX *context, EVP_PKEY *key, STACK_OF(X509) * chain)
{
    bool ok = SSL_CTX_use_certificate(context, sk_X509_value(chain, 0)) == 1 &&
              SSL_CTX_use_PrivateKey(context, key) == 1;
    for (int i = 1; ok && i < sk_X509_num(chain); i++)
        ok = SSL_CTX_add1_chain_cert(context, sk_X509_value(chain, i)) == 1;
    return ok;
}

/* OpenSSL chooses among keys of different types by what the client supports. */
static void use_further_keys(SSL_CTX *context, const struct tls_store *store)
{
    X509 *first = SSL_CTX_get0_certificate(context);
    for (size_t i = 1; i < store->keys_count; i++) {
        STACK_OF(X509) *chain = tls_chain_of(store, &store->keys[i]);
        X509 *own = sk_X509_value(chain, 0);
        if (own != NULL && tls_is_current(own) &&
            X509_check_purpose(own, X509_PURPOSE_SSL_SERVER, 0) == 1)
            (void)use_key(context, store->keys[i].key, chain);
        sk_X509_free(chain);
    }
    (void)SSL_CTX_select_current_cert(context, first);
}

static char *use_first_key(SSL_CTX *context, const struct tls_store *store, const char *key)
{
    char *why = NULL;
    if (store->keys_count == 0)
        return kb_asprintf(
            "%s holds no private key. Add it, or name its PEM file in ssl.key.location", key);
    if (EVP_PKEY_is_a(store->keys[0].key, "DSA"))
        return kb_asprintf("%s holds a DSA key. Create an RSA or EC key (keytool -keyalg RSA)",
                           key);
    STACK_OF(X509) *chain = tls_chain_of(store, &store->keys[0]);
    if (chain == NULL)
        why = kb_asprintf("%s holds no certificate that matches the private key", key);
    else if (!use_key(context, store->keys[0].key, chain))
        why = kb_asprintf("%s: OpenSSL rejects the certificate (%s). Issue one with SHA-256 and "
                          "an EC key, or RSA with 2048 bits or more",
                          key, openssl_reason());
    sk_X509_free(chain);
    return why;
}

static char *set_identity(SSL_CTX *context, const struct tls_settings *s, enum tls_role role)
{
    struct tls_store store = {.password = value_of(s->keystore_password),
                              .key_password = value_of(s->key_password),
                              .wants_key = true};
    bool has_file = value_of(s->keystore_location) != NULL;
    if (!tls_settings_have_key(s))
        return role == TLS_CLIENT ? NULL
                                  : kb_strdup("TLS needs a certificate and its key. Set "
                                              "ssl.keystore.location to a PEM, PKCS12 or JKS file");
    if (has_file && value_of(s->keystore_chain) != NULL)
        return kb_strdup(
            "both ssl.keystore.location and ssl.keystore.certificate.chain are set. Remove one");
    char *why = add_file(&store, "ssl.keystore.location", s->keystore_location);
    if (why == NULL)
        why = add_text(&store, "ssl.keystore.certificate.chain", s->keystore_chain);
    if (why == NULL)
        why = add_text(&store, "ssl.keystore.key", s->keystore_key);
    if (why == NULL)
        why = add_file(&store, "ssl.key.location", s->key_location);
    if (why == NULL)
        why = use_first_key(context, &store,
                            has_file ? "ssl.keystore.location" : "ssl.keystore.certificate.chain");
    if (why == NULL && role == TLS_SERVER) /* a node or a client has one identity */
        use_further_keys(context, &store);
    tls_store_release(&store);
    return why;
}

static char *set_trust(SSL_CTX *context, const struct tls_settings *s, enum tls_role role,
                       struct kb_buf *warnings)
{
    struct tls_store store = {.password = value_of(s->truststore_password)};
    bool has_file = value_of(s->truststore_location) != NULL;
    const char *key = has_file ? "ssl.truststore.location" : "ssl.truststore.certificates";
    if (has_file && value_of(s->truststore_certificates) != NULL)
        return kb_strdup(
            "both ssl.truststore.location and ssl.truststore.certificates are set. Remove one");
    char *why = has_file ? add_file(&store, key, s->truststore_location)
                         : add_text(&store, key, s->truststore_certificates);
    if (store.needs_password && SSL_CTX_get_verify_mode(context) == SSL_VERIFY_NONE) {
        /* Kafka starts with such a store, too. */
        kb_buf_printf(warnings,
                      " The trust store is encrypted and is not read, because no client is asked "
                      "for a certificate. Set ssl.truststore.password before you use it.");
        why = kb_free(why);
    } else if (why == NULL && !tls_trust_store(context, &store, role, warnings)) {
        why = kb_asprintf("%s holds no certificate", key);
    }
    tls_store_release(&store);
    return why;
}

static char *set_verification(SSL_CTX *context, const struct tls_settings *s, enum tls_role role,
                              struct kb_buf *warnings)
{
    const char *auth = role == TLS_SERVER ? value_of(s->client_auth) : "required";
    int mode = SSL_VERIFY_PEER;
    if (auth == NULL || strcasecmp(auth, "none") == 0)
        mode = SSL_VERIFY_NONE;
    else if (strcasecmp(auth, "required") == 0)
        mode |= SSL_VERIFY_FAIL_IF_NO_PEER_CERT;
    else if (strcasecmp(auth, "requested") != 0)
        return kb_asprintf("ssl.client.auth must be none, requested or required, not %s", auth);
    if (mode == SSL_VERIFY_PEER && !tls_settings_have_trust(s)) {
        /* Kafka would trust every public CA to name its users. */
        kb_buf_printf(warnings, " ssl.client.auth is requested, but there is no trust store, so no "
                                "client is asked for a certificate. Set ssl.truststore.location.");
        mode = SSL_VERIFY_NONE;
    }
    SSL_CTX_set_verify(context, mode, NULL);
    if (role == TLS_PEER)
        (void)SSL_CTX_set_purpose(context, X509_PURPOSE_SSL_SERVER);
    if (tls_settings_have_trust(s))
        return set_trust(context, s, role, warnings);
    if (mode == SSL_VERIFY_NONE ||
        (role == TLS_CLIENT && SSL_CTX_set_default_verify_paths(context) == 1))
        return NULL;
    return kb_strdup("certificates of the other side cannot be verified. Set "
                     "ssl.truststore.location to a file with their CA");
}

/* ---- versions and cipher suites ---- */

/* The next item of a list in a new string, or NULL at its end. */
static char *next_item(const char **at)
{
    const char *start = *at + strspn(*at, SEPARATORS);
    *at = start + strcspn(start, SEPARATORS);
    return *at > start ? kb_strndup(start, (size_t)(*at - start)) : NULL;
}

static bool is_enabled(const struct tls_settings *s, const char *version)
{
    return value_of(s->enabled_protocols) == NULL ||
           strcasestr(s->enabled_protocols, version) != NULL;
}

/* OpenSSL takes one list per TLS version, with names of its own. Java knows suites that OpenSSL has
 * dropped, and lists in the wild still name them. */
static void translate_suites(const char *list, struct kb_buf *v12, struct kb_buf *v13,
                             struct kb_buf *unsupported)
{
    char *item = NULL;
    while ((item = next_item(&list)) != NULL) {
        const char *name = OPENSSL_cipher_name(item);
        struct kb_buf *to = strstr(item, "_WITH_") != NULL ? v12 : v13;
        if (strcmp(name, "(NONE)") == 0 || strstr(item, "_NULL") != NULL ||
            strstr(item, "_anon_") != NULL)
            kb_buf_printf(unsupported, "%s%s", unsupported->size > 0 ? ", " : "", item);
        else if (strstr(item, "_SCSV") == NULL)
            kb_buf_printf(to, "%s%s", to->size > 0 ? ":" : "", name);
        (void)kb_free(item);
    }
}

static char *set_protocols(SSL_CTX *context, const struct tls_settings *s, struct kb_buf *warnings)
{
    struct kb_buf v12 = {0};
    struct kb_buf v13 = {0};
    struct kb_buf unsupported = {0};
    char *why = NULL;
    if (value_of(s->cipher_suites) != NULL) {
        translate_suites(s->cipher_suites, &v12, &v13, &unsupported);
    } else {
        kb_buf_printf(&v12, SUITES_12);
        kb_buf_printf(&v13, SUITES_13);
    }
    bool has_12 = is_enabled(s, "TLSv1.2") && v12.size > 0 &&
                  SSL_CTX_set_cipher_list(context, (const char *)v12.data) == 1;
    bool has_13 = is_enabled(s, "TLSv1.3") && v13.size > 0 &&
                  SSL_CTX_set_ciphersuites(context, (const char *)v13.data) == 1;
    if (unsupported.size > 0 && (has_12 || has_13))
        kb_buf_printf(warnings, " These ssl.cipher.suites are not supported and are left out: %s.",
                      (const char *)unsupported.data);
    else if (unsupported.size > 0)
        why = kb_asprintf("ssl.cipher.suites: %s is not supported. Use IANA names such as "
                          "TLS_AES_128_GCM_SHA256",
                          (const char *)unsupported.data);
    else if (!has_12 && !has_13)
        why = kb_strdup("ssl.enabled.protocols must include TLSv1.2 or TLSv1.3, and "
                        "ssl.cipher.suites, if set, a suite of that version");
    (void)SSL_CTX_set_min_proto_version(context, has_12 ? TLS1_2_VERSION : TLS1_3_VERSION);
    (void)SSL_CTX_set_max_proto_version(context, has_13 ? TLS1_3_VERSION : TLS1_2_VERSION);
    (void)SSL_CTX_set_dh_auto(context, 1);
    kb_buf_release(&v12);
    kb_buf_release(&v13);
    kb_buf_release(&unsupported);
    return why;
}

/* ---- contexts ---- */

char *tls_context_configure(SSL_CTX *context, const struct tls_settings *s, enum tls_role role,
                            struct kb_buf *warnings)
{
    char *why = set_protocols(context, s, warnings);
    if (why == NULL)
        why = set_identity(context, s, role);
    if (why == NULL)
        why = set_verification(context, s, role, warnings);
    ERR_clear_error();
    return why;
}

SSL_CTX *tls_context_load(const struct tls_settings *s, enum tls_role role, struct kb_buf *warnings,
                          char **ret_why)
{
    SSL_CTX *context = SSL_CTX_new(TLS_method());
    if (context == NULL) {
        *ret_why = kb_asprintf("OpenSSL cannot start: %s", openssl_reason());
        return NULL;
    }
    /* Without resumption, every connection is checked against the current trust store. The
     * protocols on top carry their own sizes, so they notice truncation without close_notify. */
    (void)SSL_CTX_set_options(context, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_TICKET |
                                           SSL_OP_CIPHER_SERVER_PREFERENCE |
                                           SSL_OP_PRIORITIZE_CHACHA | SSL_OP_IGNORE_UNEXPECTED_EOF);
    (void)SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
    (void)SSL_CTX_set_num_tickets(context, 0);
    (void)SSL_CTX_set_mode(context, SSL_MODE_RELEASE_BUFFERS);
    char *why = tls_context_configure(context, s, role, warnings);
    if (why == NULL)
        return context;
    SSL_CTX_free(context);
    *ret_why = why;
    return NULL;
}

SSL_CTX *tls_context_new(const struct tls_settings *s, enum tls_role role, char **ret_why)
{
    struct kb_buf warnings = {0};
    SSL_CTX *context = tls_context_load(s, role, &warnings, ret_why);
    kb_buf_release(&warnings);
    return context;
}

SSL_CTX *tls_client_context_new(const char *(*lookup)(const void *arg, const char *key),
                                const void *arg, bool *ret_verifies_host, char **ret_why)
{
    struct tls_settings s = tls_settings_of(lookup, arg);
    struct stat st;
    const char *host_check = lookup(arg, "ssl.endpoint.identification.algorithm");
    *ret_verifies_host = host_check == NULL ||
                         (host_check[0] != '\0' && strcasecmp(host_check, "none") != 0);
    /* librdkafka's name for the trust store also takes a directory, or "probe" for the system's. */
    const char *ca = value_of(lookup(arg, "ssl.ca.location"));
    bool uses_ca = ca != NULL && s.truststore_location != NULL &&
                   strcmp(ca, s.truststore_location) == 0;
    bool directory = uses_ca && stat(ca, &st) == 0 && S_ISDIR(st.st_mode);
    if (directory || (uses_ca && strcmp(ca, "probe") == 0))
        s.truststore_location = NULL;
    SSL_CTX *context = tls_context_new(&s, TLS_CLIENT, ret_why);
    if (context != NULL && directory) {
        if (!tls_settings_have_trust(&s))
            SSL_CTX_set_cert_store(context, X509_STORE_new()); /* drops the system's CAs */
        (void)SSL_CTX_load_verify_dir(context, ca);
    }
    return context;
}

static int64_t earliest_expiry_ms(int64_t earliest_ms, const X509 *certificate)
{
    int64_t expiry_ms = tls_certificate_expiry_ms(certificate);
    return expiry_ms < earliest_ms ? expiry_ms : earliest_ms;
}

/* Of the chain that the context has selected. */
static int64_t chain_expiry_ms(SSL_CTX *context, int64_t earliest_ms)
{
    STACK_OF(X509) *sent = NULL;
    X509 *own = SSL_CTX_get0_certificate(context);
    (void)SSL_CTX_get0_chain_certs(context, &sent);
    /* The root is usually only in the trust store, which may also hold an expired copy of a
     * certificate that is sent. */
    X509 *last = sk_X509_num(sent) > 0 ? sk_X509_value(sent, sk_X509_num(sent) - 1) : own;
    STACK_OF(X509) *rest = X509_build_chain(last, NULL, SSL_CTX_get_cert_store(context), 1, NULL,
                                            NULL);
    earliest_ms = earliest_expiry_ms(earliest_ms, own);
    for (int i = 0; i < sk_X509_num(sent); i++)
        earliest_ms = earliest_expiry_ms(earliest_ms, sk_X509_value(sent, i));
    for (int i = 0; i < sk_X509_num(rest); i++)
        earliest_ms = earliest_expiry_ms(earliest_ms, sk_X509_value(rest, i));
    sk_X509_pop_free(rest, X509_free);
    return earliest_ms;
}

int64_t tls_context_expiry_ms(SSL_CTX *context)
{
    X509 *first = SSL_CTX_get0_certificate(context);
    int64_t earliest_ms = INT64_MAX;
    if (first == NULL)
        return 0;
    for (long step = SSL_CERT_SET_FIRST; SSL_CTX_set_current_cert(context, step) == 1;
         step = SSL_CERT_SET_NEXT)
        earliest_ms = chain_expiry_ms(context, earliest_ms);
    (void)SSL_CTX_select_current_cert(context, first);
    ERR_clear_error();
    return earliest_ms;
}

char *tls_context_trusted_pem(SSL_CTX *context, int count_max)
{
    STACK_OF(X509) *cas = X509_STORE_get1_all_certs(SSL_CTX_get_cert_store(context));
    struct kb_buf text = {0};
    for (int i = 0; sk_X509_num(cas) <= count_max && i < sk_X509_num(cas); i++)
        tls_certificate_append_pem(sk_X509_value(cas, i), &text);
    char *pem = text.size > 0 ? kb_strndup((const char *)text.data, text.size) : NULL;
    kb_buf_release(&text);
    sk_X509_pop_free(cas, X509_free);
    return pem;
}

bool tls_expect_host(SSL *ssl, const char *host, bool verify)
{
    if (tls_is_ip_address(host))
        return !verify || X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(ssl), host) == 1;
    return SSL_set_tlsext_host_name(ssl, host) == 1 && (!verify || SSL_set1_host(ssl, host) == 1);
}

char *tls_failure(const SSL *ssl)
{
    long verdict = SSL_get_verify_result(ssl);
    char *why = NULL;
    if (verdict == TLS_SUBJECT_IS_ISSUER)
        why = kb_strdup("its certificate was rejected: it has the same subject as its CA, and the "
                        "trust store does not hold that CA");
    else if (verdict != X509_V_OK)
        why = kb_asprintf("its certificate was rejected: %s",
                          X509_verify_cert_error_string(verdict));
    else
        why = kb_strdup(ERR_peek_last_error() != 0 ? openssl_reason() : "it closed the connection");
    ERR_clear_error();
    return why;
}
