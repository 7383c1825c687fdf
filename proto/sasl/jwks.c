#include "proto/sasl/jwks.h"

#include <jansson.h>
#include <openssl/core_names.h>
#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/param_build.h>
#include <openssl/rsa.h>

#include "proto/base/assert.h"
#include "proto/sasl/text.h"

enum {
    KEYS_MAX = 256,
    KEYS_TRIED_MAX = 4, /* for a token that names no key */
    RSA_BITS_MIN = 2048,
    RSA_BITS_MAX = 8192,
};

static const struct algorithm {
    const char *name;
    const char *family; /* "RSA" or a curve */
    const char *digest;
    size_t ecdsa_bytes; /* of a coordinate, and of each half of a signature */
    bool pss;
} algorithms[] = {
    {"RS256", "RSA", "SHA256"},          {"RS384", "RSA", "SHA384"},
    {"RS512", "RSA", "SHA512"},          {"PS256", "RSA", "SHA256", 0, true},
    {"PS384", "RSA", "SHA384", 0, true}, {"PS512", "RSA", "SHA512", 0, true},
    {"ES256", "P-256", "SHA256", 32},    {"ES384", "P-384", "SHA384", 48},
    {"ES512", "P-521", "SHA512", 66},    {"EdDSA", "Ed25519", NULL},
};
#define ALGORITHMS (sizeof(algorithms) / sizeof(algorithms[0]))

struct ks_jwks {
    json_t *document;
    size_t count;
    struct {
        const json_t *jwk;
        EVP_PKEY *key;
    } keys[KEYS_MAX];
};

static const char *member(const json_t *jwk, const char *name)
{
    const char *text = json_string_value(json_object_get(jwk, name));
    return text != NULL ? text : "";
}

static bool is_absent_or(const json_t *jwk, const char *name, const char *value)
{
    return *member(jwk, name) == '\0' || strcmp(member(jwk, name), value) == 0;
}

static bool suits(const json_t *jwk, const struct algorithm *a)
{
    return strcmp(member(jwk, strcmp(member(jwk, "kty"), "RSA") == 0 ? "kty" : "crv"), a->family) ==
               0 &&
           is_absent_or(jwk, "alg", a->name) && is_absent_or(jwk, "use", "sig");
}

/* NULL if it is malformed. */
static BIGNUM *number(const json_t *jwk, const char *name)
{
    struct kb_buf bytes = {0};
    BIGNUM *n = NULL;
    if (ks_base64_decode(KS_BASE64_URL, kb_view_str(member(jwk, name)), &bytes))
        n = BN_bin2bn(bytes.data, (int)bytes.size, NULL);
    kb_buf_release(&bytes);
    return n;
}

static EVP_PKEY *key_from(const char *type, OSSL_PARAM_BLD *builder)
{
    EVP_PKEY *key = NULL;
    OSSL_PARAM *params = OSSL_PARAM_BLD_to_param(builder);
    EVP_PKEY_CTX *ctx = EVP_PKEY_CTX_new_from_name(NULL, type, NULL);
    if (params != NULL && ctx != NULL && EVP_PKEY_fromdata_init(ctx) == 1)
        (void)EVP_PKEY_fromdata(ctx, &key, EVP_PKEY_PUBLIC_KEY, params);
    EVP_PKEY_CTX_free(ctx);
    OSSL_PARAM_free(params);
    return key;
}

static EVP_PKEY *rsa_key(const json_t *jwk, OSSL_PARAM_BLD *builder)
{
    EVP_PKEY *key = NULL;
    BIGNUM *n = number(jwk, "n");
    BIGNUM *e = number(jwk, "e");
    if (n != NULL && e != NULL && BN_num_bits(n) >= RSA_BITS_MIN &&
        BN_num_bits(n) <= RSA_BITS_MAX && BN_num_bits(e) > 1 && BN_num_bits(e) <= 64 &&
        OSSL_PARAM_BLD_push_BN(builder, OSSL_PKEY_PARAM_RSA_N, n) == 1 &&
        OSSL_PARAM_BLD_push_BN(builder, OSSL_PKEY_PARAM_RSA_E, e) == 1)
        key = key_from("RSA", builder);
    BN_free(n);
    BN_free(e);
    return key;
}

static EVP_PKEY *ec_key(const json_t *jwk, const struct algorithm *a, OSSL_PARAM_BLD *builder)
{
    EVP_PKEY *key = NULL;
    uint8_t point[1 + 2 * 66] = {POINT_CONVERSION_UNCOMPRESSED};
    size_t size = a->ecdsa_bytes;
    BIGNUM *x = number(jwk, "x");
    BIGNUM *y = number(jwk, "y");
    if (x != NULL && y != NULL && BN_bn2binpad(x, point + 1, (int)size) > 0 &&
        BN_bn2binpad(y, point + 1 + size, (int)size) > 0 &&
        OSSL_PARAM_BLD_push_utf8_string(builder, OSSL_PKEY_PARAM_GROUP_NAME, a->family, 0) == 1 &&
        OSSL_PARAM_BLD_push_octet_string(builder, OSSL_PKEY_PARAM_PUB_KEY, point, 1 + 2 * size) ==
            1)
        key = key_from("EC", builder);
    BN_free(x);
    BN_free(y);
    return key;
}

static EVP_PKEY *ed25519_key(const json_t *jwk)
{
    EVP_PKEY *key = NULL;
    struct kb_buf x = {0};
    if (ks_base64_decode(KS_BASE64_URL, kb_view_str(member(jwk, "x")), &x))
        key = EVP_PKEY_new_raw_public_key(EVP_PKEY_ED25519, NULL, x.data, x.size);
    kb_buf_release(&x);
    return key;
}

static EVP_PKEY *public_key(const json_t *jwk)
{
    for (const struct algorithm *a = algorithms; a < algorithms + ALGORITHMS; a++) {
        if (!suits(jwk, a))
            continue;
        if (a->digest == NULL)
            return ed25519_key(jwk);
        OSSL_PARAM_BLD *builder = OSSL_PARAM_BLD_new();
        KB_ASSERT(builder != NULL);
        EVP_PKEY *key = a->ecdsa_bytes > 0 ? ec_key(jwk, a, builder) : rsa_key(jwk, builder);
        OSSL_PARAM_BLD_free(builder);
        return key;
    }
    return NULL;
}

struct ks_jwks *ks_jwks_parse(struct kb_view json, const char **ret_why)
{
    struct ks_jwks *set = kb_new(struct ks_jwks);
    (void)ks_skip_prefix(&json, "\xef\xbb\xbf");
    set->document = json_loadb((const char *)json.data, json.size, 0, NULL);
    const json_t *list = json_object_get(set->document, "keys");
    if (!json_is_array(list) || json_array_size(list) > KEYS_MAX) {
        *ret_why = "it is not a JSON object with an array 'keys' of up to 256 keys";
        return ks_jwks_free(set);
    }
    for (size_t i = 0; i < json_array_size(list); i++) {
        set->keys[set->count].jwk = json_array_get(list, i);
        set->keys[set->count].key = public_key(json_array_get(list, i));
        set->count += set->keys[set->count].key != NULL;
    }
    ERR_clear_error();
    if (set->count > 0)
        return set;
    *ret_why = "it has no signing key of type RSA (2048 to 8192 bits), P-256, P-384, P-521 or "
               "Ed25519";
    return ks_jwks_free(set);
}

struct ks_jwks *ks_jwks_free(struct ks_jwks *set)
{
    if (set == NULL)
        return NULL;
    for (size_t i = 0; i < set->count; i++)
        EVP_PKEY_free(set->keys[i].key);
    json_decref(set->document);
    return kb_free(set);
}

/* A token has r and s side by side, and OpenSSL wants DER. *ret is for OPENSSL_free. */
static size_t ecdsa_to_der(struct kb_view signature, uint8_t **ret)
{
    int half = (int)signature.size / 2;
    ECDSA_SIG *pair = ECDSA_SIG_new();
    KB_ASSERT(pair != NULL);
    int done = ECDSA_SIG_set0(pair, BN_bin2bn(signature.data, half, NULL),
                              BN_bin2bn(signature.data + half, half, NULL));
    KB_ASSERT(done == 1);
    int size = i2d_ECDSA_SIG(pair, ret);
    ECDSA_SIG_free(pair);
    return size > 0 ? (size_t)size : 0;
}

static bool verify(EVP_PKEY *key, const struct algorithm *a, struct kb_view content,
                   struct kb_view signature)
{
    uint8_t *der = NULL;
    EVP_PKEY_CTX *key_ctx = NULL;
    if (a->ecdsa_bytes > 0) {
        if (signature.size != 2 * a->ecdsa_bytes)
            return false;
        signature.size = ecdsa_to_der(signature, &der);
        signature.data = der;
    }
    EVP_MD_CTX *ctx = EVP_MD_CTX_new();
    bool valid = ctx != NULL &&
                 EVP_DigestVerifyInit_ex(ctx, &key_ctx, a->digest, NULL, NULL, key, NULL) == 1 &&
                 (!a->pss || EVP_PKEY_CTX_set_rsa_padding(key_ctx, RSA_PKCS1_PSS_PADDING) > 0) &&
                 EVP_DigestVerify(ctx, signature.data, signature.size, content.data,
                                  content.size) == 1;
    EVP_MD_CTX_free(ctx);
    OPENSSL_free(der);
    ERR_clear_error(); /* TLS connections on this thread would take the errors for their own */
    return valid;
}

enum ks_signature ks_jwks_verify(const struct ks_jwks *set, const char *algorithm,
                                 const char *key_id, struct kb_view content,
                                 struct kb_view signature)
{
    const struct algorithm *a = algorithms;
    size_t tried = 0;
    while (strcmp(a->name, algorithm) != 0) {
        if (++a == algorithms + ALGORITHMS)
            return KS_BAD_ALGORITHM;
    }
    for (size_t i = 0; set != NULL && i < set->count && tried < KEYS_TRIED_MAX; i++) {
        const json_t *jwk = set->keys[i].jwk;
        if (!suits(jwk, a) || (key_id != NULL && !is_absent_or(jwk, "kid", key_id)))
            continue;
        if (verify(set->keys[i].key, a, content, signature))
            return KS_SIGNATURE_VALID;
        tried++;
    }
    return tried > 0 && key_id != NULL ? KS_SIGNATURE_INVALID : KS_NO_KEY;
}
