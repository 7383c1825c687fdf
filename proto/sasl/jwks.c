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

struct key {
    const json_t *jwk;
    EVP_PKEY *key;
};

struct ks_jwks {
    json_t *document;
    struct key *keys;
    size_t count;
    size_t capacity;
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

static bool may_verify(const json_t *jwk)
{
    const json_t *operations = json_object_get(jwk, "key_ops");
    bool listed = !json_is_array(operations);
    for (size_t i = 0; i < json_array_size(operations); i++) {
        const char *name = json_string_value(json_array_get(operations, i));
        listed = listed || (name != NULL && strcmp(name, "verify") == 0);
    }
    return listed && is_absent_or(jwk, "use", "sig");
}

static bool suits(const json_t *jwk, const struct algorithm *a)
{
    return strcmp(member(jwk, strcmp(member(jwk, "kty"), "RSA") == 0 ? "kty" : "crv"), a->family) ==
               0 &&
           is_absent_or(jwk, "alg", a->name) && may_verify(jwk);
}

/* RFC 7518 asks for the URL alphabet, but providers also use the standard one, with line breaks. */
static bool decode(const char *text, struct kb_buf *to)
{
    struct kb_buf plain = {0};
    for (; *text != '\0'; text++) {
        if (strchr(" \t\r\n", *text) == NULL)
            kb_buf_append(&plain, *text == '+' ? "-" : *text == '/' ? "_" : text, 1);
    }
    bool valid = kb_base64_decode(KB_BASE64_URL, ks_view(&plain), to);
    kb_buf_release(&plain);
    return valid;
}

/* NULL if it is malformed. */
static BIGNUM *number(const json_t *jwk, const char *name)
{
    struct kb_buf bytes = {0};
    BIGNUM *n = NULL;
    if (decode(member(jwk, name), &bytes))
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
    if (decode(member(jwk, "x"), &x))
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

/* A token may name a key by the thumbprint of a certificate that the set only gives in full. */
static void add_thumbprint(json_t *jwk, const char *name, const EVP_MD *digest)
{
    const char *certificate = json_string_value(json_array_get(json_object_get(jwk, "x5c"), 0));
    struct kb_buf der = {0};
    struct kb_buf text = {0};
    uint8_t hash[EVP_MAX_MD_SIZE];
    unsigned size = 0;
    if (*member(jwk, name) == '\0' && certificate != NULL && decode(certificate, &der) &&
        EVP_Digest(der.data, der.size, hash, &size, digest, NULL) == 1) {
        kb_base64_encode(KB_BASE64_URL, kb_view_of(hash, size), &text);
        (void)json_object_set_new(jwk, name, json_stringn((const char *)text.data, text.size));
    }
    kb_buf_release(&der);
    kb_buf_release(&text);
}

struct ks_jwks *ks_jwks_parse(struct kb_view json, const char **ret_why)
{
    struct ks_jwks *set = kb_new(struct ks_jwks);
    (void)ks_skip_prefix(&json, "\xef\xbb\xbf");
    set->document = json_loadb((const char *)json.data, json.size, 0, NULL);
    const json_t *list = json_object_get(set->document, "keys");
    if (!json_is_array(list)) {
        *ret_why = "it is not a JSON object with an array 'keys'";
        return ks_jwks_free(set);
    }
    for (size_t i = 0; i < json_array_size(list); i++) {
        json_t *jwk = json_array_get(list, i);
        EVP_PKEY *key = public_key(jwk);
        if (key == NULL)
            continue;
        add_thumbprint(jwk, "x5t", EVP_sha1());
        add_thumbprint(jwk, "x5t#S256", EVP_sha256());
        kb_array_reserve(set->keys, set->count, set->capacity);
        set->keys[set->count++] = (struct key){jwk, key};
    }
    ERR_clear_error();
    return set;
}

bool ks_jwks_is_empty(const struct ks_jwks *set)
{
    return set == NULL || set->count == 0;
}

struct ks_jwks *ks_jwks_free(struct ks_jwks *set)
{
    if (set == NULL)
        return NULL;
    for (size_t i = 0; i < set->count; i++)
        EVP_PKEY_free(set->keys[i].key);
    (void)kb_free(set->keys);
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

static bool has(const json_t *jwk, const char *name, const char *value)
{
    return value != NULL && *value != '\0' && strcmp(member(jwk, name), value) == 0;
}

static bool is_named(const json_t *jwk, const struct ks_key_names *names)
{
    if (names->sha1 == NULL && names->sha256 == NULL)
        return has(jwk, "kid", names->id);
    return has(jwk, "x5t", names->sha1) || has(jwk, "x5t#S256", names->sha256);
}

enum ks_signature ks_jwks_verify(const struct ks_jwks *set, const char *algorithm,
                                 const struct ks_key_names *names, struct kb_view content,
                                 struct kb_view signature)
{
    const struct algorithm *a = algorithms;
    size_t tried = 0;
    bool identified = false;
    while (strcmp(a->name, algorithm) != 0) {
        if (++a == algorithms + ALGORITHMS)
            return KS_BAD_ALGORITHM;
    }
    /* The keys that the token names come first. */
    for (size_t i = 0; set != NULL && i < 2 * set->count && tried < KEYS_TRIED_MAX; i++) {
        bool named = i < set->count;
        const struct key *k = &set->keys[named ? i : i - set->count];
        if (is_named(k->jwk, names) != named || !suits(k->jwk, a) ||
            (names->id != NULL && !is_absent_or(k->jwk, "kid", names->id)))
            continue;
        if (verify(k->key, a, content, signature))
            return KS_SIGNATURE_VALID;
        identified = identified || named || names->id != NULL;
        tried++;
    }
    return identified ? KS_SIGNATURE_INVALID : KS_NO_KEY;
}
