#include "broker/tls/authority.h"

#include <openssl/pem.h>
#include <openssl/rand.h>
#include <openssl/x509v3.h>

#include "broker/tls/certificate.h"
#include "proto/base/assert.h"
#include "proto/base/bytes.h"
#include "proto/base/mem.h"

enum { BACKDATE_SECONDS = 3600, SERIAL_BITS = 127 };

static void must(bool done)
{
    KB_ASSERT(done);
}

void tls_identity_release(struct tls_identity *identity)
{
    EVP_PKEY_free(identity->key);
    X509_free(identity->certificate);
    *identity = (struct tls_identity){0};
}

void tls_key_append_pem(const EVP_PKEY *key, struct kb_buf *to)
{
    BIO *memory = BIO_new(BIO_s_secmem());
    char *text = NULL;
    must(memory != NULL && PEM_write_bio_PrivateKey(memory, key, NULL, NULL, 0, NULL, NULL) == 1);
    long size = BIO_get_mem_data(memory, &text);
    kb_buf_append(to, text, (size_t)size);
    BIO_free(memory);
}

static X509 *certificate_new(EVP_PKEY *key, int days)
{
    X509 *certificate = X509_new();
    BIGNUM *serial = BN_new();
    must(certificate != NULL && serial != NULL && key != NULL);
    must(X509_set_version(certificate, X509_VERSION_3) == 1);
    must(BN_rand(serial, SERIAL_BITS, BN_RAND_TOP_ONE, BN_RAND_BOTTOM_ANY) == 1);
    must(BN_to_ASN1_INTEGER(serial, X509_get_serialNumber(certificate)) != NULL);
    must(X509_gmtime_adj(X509_getm_notBefore(certificate), -BACKDATE_SECONDS) != NULL);
    must(X509_time_adj_ex(X509_getm_notAfter(certificate), days, 0, NULL) != NULL);
    must(X509_set_pubkey(certificate, key) == 1);
    BN_free(serial);
    return certificate;
}

static struct tls_identity identity_new(const char *common_name, int days)
{
    struct tls_identity identity = {.key = EVP_EC_gen("P-256")};
    identity.certificate = certificate_new(identity.key, days);
    must(X509_NAME_add_entry_by_NID(X509_get_subject_name(identity.certificate), NID_commonName,
                                    MBSTRING_UTF8, (const unsigned char *)common_name, -1, -1,
                                    0) == 1);
    return identity;
}

static void add_extension(X509 *certificate, X509 *issuer, int nid, const char *value)
{
    X509V3_CTX context = {0};
    X509V3_set_ctx(&context, issuer, certificate, NULL, NULL, 0);
    X509_EXTENSION *extension = X509V3_EXT_conf_nid(NULL, &context, nid, value);
    must(extension != NULL && X509_add_ext(certificate, extension, -1) == 1);
    X509_EXTENSION_free(extension);
}

/* Strict verifiers, such as Python's, demand both key identifiers. */
static void sign(X509 *certificate, const struct tls_identity *ca)
{
    must(X509_set_issuer_name(certificate, X509_get_subject_name(ca->certificate)) == 1);
    add_extension(certificate, ca->certificate, NID_subject_key_identifier, "hash");
    if (certificate != ca->certificate && X509_get0_subject_key_id(ca->certificate) != NULL)
        add_extension(certificate, ca->certificate, NID_authority_key_identifier, "keyid");
    /* Without a digest, OpenSSL takes the key's default. An adopted CA may have any type of key. */
    must(X509_sign(certificate, ca->key, NULL) > 0);
}

static void sign_as_ca(X509 *certificate, const struct tls_identity *ca)
{
    add_extension(certificate, NULL, NID_basic_constraints, "critical,CA:TRUE");
    add_extension(certificate, NULL, NID_key_usage, "critical,keyCertSign");
    sign(certificate, ca);
}

struct tls_identity tls_authority_new(int days)
{
    uint8_t random[4];
    must(RAND_bytes(random, sizeof(random)) == 1);
    char *name = kb_asprintf(TLS_CA_NAME " %08x", kb_get_be32(random));
    struct tls_identity ca = identity_new(name, days);
    sign_as_ca(ca.certificate, &ca);
    (void)kb_free(name);
    return ca;
}

X509 *tls_authority_cross_sign(const struct tls_identity *ca, X509 *successor)
{
    X509 *certificate = certificate_new(X509_get0_pubkey(successor), 0);
    must(X509_set_subject_name(certificate, X509_get_subject_name(successor)) == 1);
    /* An earlier end would count as the expiry of every chain that carries it. */
    must(X509_set1_notAfter(certificate, X509_get0_notAfter(successor)) == 1);
    sign_as_ca(certificate, ca);
    return certificate;
}

static void add_name(GENERAL_NAMES *names, int type, const char *value)
{
    GENERAL_NAME *name = a2i_GENERAL_NAME(NULL, NULL, NULL, type, value, 0);
    must(name != NULL && sk_GENERAL_NAME_push(names, name) > 0);
}

static void add_node_names(X509 *certificate, const struct tls_request *request)
{
    GENERAL_NAMES *names = GENERAL_NAMES_new();
    char *uri = kb_asprintf(TLS_NODE_URI "%d", request->node_id);
    must(names != NULL);
    for (size_t i = 0; i < request->hosts_count; i++)
        add_name(names, tls_is_ip_address(request->hosts[i]) ? GEN_IPADD : GEN_DNS,
                 request->hosts[i]);
    add_name(names, GEN_URI, uri);
    must(X509_add1_ext_i2d(certificate, NID_subject_alt_name, names, 0, X509V3_ADD_DEFAULT) == 1);
    GENERAL_NAMES_free(names);
    (void)kb_free(uri);
}

struct tls_identity tls_authority_issue(const struct tls_identity *ca,
                                        const struct tls_request *request)
{
    struct tls_identity issued = identity_new(request->common_name, request->days);
    X509 *certificate = issued.certificate;
    const ASN1_TIME *ca_end = X509_get0_notAfter(ca->certificate);
    if (ASN1_TIME_compare(ca_end, X509_get0_notAfter(certificate)) < 0)
        must(X509_set1_notAfter(certificate, ca_end) == 1);
    add_extension(certificate, NULL, NID_basic_constraints, "critical,CA:FALSE");
    add_extension(certificate, NULL, NID_key_usage, "critical,digitalSignature");
    add_extension(certificate, NULL, NID_ext_key_usage,
                  request->node_id >= 0 ? "serverAuth,clientAuth" : "clientAuth");
    if (request->node_id >= 0)
        add_node_names(certificate, request);
    sign(certificate, ca);
    return issued;
}
