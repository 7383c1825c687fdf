/* Java's JKS format, which OpenSSL does not read. Integers are big-endian.
 *
 *   store        magic:4  version:4  count:4  entry...  SHA-1(password, DIGEST_SALT, all before)
 *   entry        1:4  alias  date:8  size:4  EncryptedPrivateKeyInfo  count:4  certificate...
 *              | 2:4  alias  date:8  certificate
 *   certificate  type (version 2 only)  size:4  DER
 *   alias, type  size:2  bytes
 *   key data     seed:20  PKCS8 xor key stream  SHA-1(password, PKCS8)
 *
 * Each block of the key stream is SHA-1(password, previous block), starting from the seed.
 * Passwords are hashed as UTF-16BE. */
#include <openssl/sha.h>

#include "broker/tls/private.h"

#define DIGEST_SALT "Mighty Aphrodite"
#define DIGEST_SIZE ((size_t)SHA_DIGEST_LENGTH)
#define CORRUPT "the JKS store is truncated or corrupt"

enum { ENTRY_KEY = 1, ENTRY_CERTIFICATE = 2 };

struct reader {
    struct kb_view rest;
    uint32_t version;
    const char *error; /* the first one; reads return nothing after it */
};

static struct kb_view take(struct reader *r, size_t size)
{
    if (r->error == NULL && size > r->rest.size)
        r->error = CORRUPT;
    struct kb_view taken = kb_view_of(r->rest.data, r->error == NULL ? size : 0);
    r->rest = kb_view_of(r->rest.data + taken.size, r->rest.size - taken.size);
    return taken;
}

static uint32_t take_uint(struct reader *r, size_t size)
{
    struct kb_view bytes = take(r, size);
    uint32_t value = 0;
    for (size_t i = 0; i < bytes.size; i++)
        value = value << 8 | bytes.data[i];
    return value;
}

static bool digest(const char *password, const char *salt, struct kb_view data, uint8_t *ret)
{
    int size = 0;
    uint8_t *utf16 = OPENSSL_utf82uni(password, -1, NULL, &size); /* ends with two zero bytes */
    EVP_MD_CTX *md = EVP_MD_CTX_new();
    bool done = utf16 != NULL && md != NULL && EVP_DigestInit_ex(md, EVP_sha1(), NULL) == 1 &&
                EVP_DigestUpdate(md, utf16, (size_t)size - 2) == 1 &&
                EVP_DigestUpdate(md, salt, strlen(salt)) == 1 &&
                EVP_DigestUpdate(md, data.data, data.size) == 1 &&
                EVP_DigestFinal_ex(md, ret, NULL) == 1;
    EVP_MD_CTX_free(md);
    OPENSSL_clear_free(utf16, (size_t)size);
    return done;
}

/* The expected digest follows data in memory. */
static bool digest_matches(const char *password, const char *salt, struct kb_view data)
{
    uint8_t actual[DIGEST_SIZE];
    return digest(password, salt, data, actual) &&
           CRYPTO_memcmp(actual, data.data + data.size, DIGEST_SIZE) == 0;
}

/* Decrypts the key data in place. */
static const char *decrypt_key(const struct tls_store *s, uint8_t *data, size_t size,
                               EVP_PKEY **ret)
{
    const char *password = tls_store_key_password(s);
    if (size <= 2 * DIGEST_SIZE)
        return CORRUPT;
    uint8_t *stream = data;
    struct kb_view key = kb_view_of(data + DIGEST_SIZE, size - 2 * DIGEST_SIZE);
    for (size_t i = 0; i < key.size; i++) {
        if (i % DIGEST_SIZE == 0 && !digest(password, "", kb_view_of(stream, DIGEST_SIZE), stream))
            return TLS_WRONG_KEY_PASSWORD;
        data[DIGEST_SIZE + i] ^= stream[i % DIGEST_SIZE];
    }
    if (!digest_matches(password, "", key))
        return TLS_WRONG_KEY_PASSWORD;
    *ret = d2i_AutoPrivateKey(NULL, &key.data, (long)key.size);
    return *ret != NULL ? NULL : "the private key is corrupt";
}

/* NULL if the store has no use for the key. Only the first key must be readable. */
static struct tls_key *read_key(struct reader *r, struct tls_store *s)
{
    struct kb_view der = take(r, take_uint(r, 4));
    ASN1_OCTET_STRING *data = NULL;
    EVP_PKEY *key = NULL;
    if (r->error != NULL || !tls_store_tries_key(s))
        return NULL;
    X509_SIG *info = d2i_X509_SIG(NULL, &der.data, (long)der.size);
    if (info == NULL) {
        r->error = CORRUPT;
        return NULL;
    }
    X509_SIG_getm(info, NULL, &data);
    const char *why = decrypt_key(s, data->data, (size_t)data->length, &key);
    OPENSSL_cleanse(data->data, (size_t)data->length);
    X509_SIG_free(info);
    if (s->keys_count == 0)
        r->error = why;
    return key != NULL ? tls_store_add_key(s, key) : NULL;
}

/* Without a list, the certificate is skipped. */
static void read_certificate(struct reader *r, struct tls_store *s, STACK_OF(X509) * *list)
{
    if (r->version == 2)
        (void)take(r, take_uint(r, 2));
    struct kb_view der = take(r, take_uint(r, 4));
    if (r->error == NULL && list != NULL)
        r->error = tls_store_add_certificate(s, list, d2i_X509(NULL, &der.data, (long)der.size));
}

static void read_entry(struct reader *r, struct tls_store *s)
{
    uint32_t kind = take_uint(r, 4);
    (void)take(r, take_uint(r, 2));
    (void)take(r, 8);
    if (kind == ENTRY_CERTIFICATE) {
        read_certificate(r, s, &s->trusted);
    } else if (kind == ENTRY_KEY) {
        struct tls_key *key = read_key(r, s);
        uint32_t count = take_uint(r, 4);
        for (uint32_t i = 0; i < count && r->error == NULL; i++)
            read_certificate(r, s, key != NULL ? &key->chain : i == 0 ? &s->own : NULL);
    } else {
        r->error = CORRUPT;
    }
}

const char *tls_store_add_jks(struct tls_store *s, struct kb_view bytes)
{
    if (bytes.size < DIGEST_SIZE)
        return CORRUPT;
    struct reader r = {.rest = kb_view_of(bytes.data, bytes.size - DIGEST_SIZE)};
    if (s->password != NULL && !digest_matches(s->password, DIGEST_SALT, r.rest))
        return tls_store_wrong_password(s);
    (void)take(&r, 4);
    r.version = take_uint(&r, 4);
    if (r.version != 1 && r.version != 2)
        return CORRUPT;
    for (uint32_t left = take_uint(&r, 4); left > 0 && r.error == NULL; left--)
        read_entry(&r, s);
    return r.error == NULL && r.rest.size > 0 ? CORRUPT : r.error;
}
