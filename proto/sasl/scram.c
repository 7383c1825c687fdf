#include "proto/sasl/scram.h"

#include <openssl/crypto.h>
#include <openssl/hmac.h>

#include "proto/base/assert.h"

static const EVP_MD *digest_of(const struct ks_credential *c)
{
    KB_ASSERT(ks_is_scram(c->mechanism));
    return c->mechanism == KS_SCRAM_SHA_256 ? EVP_sha256() : EVP_sha512();
}

size_t ks_scram_size(enum ks_mechanism m)
{
    return m == KS_SCRAM_SHA_256 ? 32 : 64;
}

static void hmac(const struct ks_credential *c, const uint8_t *key, struct kb_view data,
                 uint8_t *ret)
{
    const uint8_t *done = HMAC(digest_of(c), key, (int)ks_scram_size(c->mechanism), data.data,
                               data.size, ret, NULL);
    KB_ASSERT(done != NULL);
}

static void hash(const struct ks_credential *c, const uint8_t *key, uint8_t *ret)
{
    int done = EVP_Digest(key, ks_scram_size(c->mechanism), ret, NULL, digest_of(c), NULL);
    KB_ASSERT(done == 1);
}

/* Turns a client key into its proof, and back. */
static void xor_signature(const struct ks_credential *c, struct kb_view transcript,
                          const uint8_t *in, uint8_t *ret)
{
    hmac(c, c->stored_key, transcript, ret);
    for (size_t i = 0; i < ks_scram_size(c->mechanism); i++)
        ret[i] ^= in[i];
}

void ks_scram_set_salt(struct ks_credential *c, const uint8_t random[KS_RANDOM_BYTES])
{
    static const uint8_t digits[] = "0123456789abcdefghijklmnopqrstuvwxyz";
    /* Like a 130-bit number in base 36: 25 digits, after a leading 1 in two cases of five. */
    c->salt_size = 0;
    if (random[0] % 5 < 2)
        c->salt[c->salt_size++] = '1';
    for (size_t i = 1; i < KS_RANDOM_BYTES; i++)
        c->salt[c->salt_size++] = digits[random[i] % 36];
}

void ks_scram_salt_password(const struct ks_credential *c, const char *password, uint8_t *ret)
{
    int done = PKCS5_PBKDF2_HMAC(password, -1, c->salt, (int)c->salt_size, c->iterations,
                                 digest_of(c), (int)ks_scram_size(c->mechanism), ret);
    KB_ASSERT(done == 1);
}

void ks_scram_set_keys(struct ks_credential *c, const uint8_t *salted_password)
{
    uint8_t client_key[KS_KEY_BYTES_MAX];
    hmac(c, salted_password, kb_view_str("Client Key"), client_key);
    hash(c, client_key, c->stored_key);
    hmac(c, salted_password, kb_view_str("Server Key"), c->server_key);
}

void ks_scram_make_decoy(struct ks_credential *c, uint64_t secret)
{
    uint8_t key[KS_KEY_BYTES_MAX] = {0};
    uint8_t random[KS_KEY_BYTES_MAX];
    kb_put_be64(key, secret);
    hmac(c, key, kb_view_str(c->user), random);
    ks_scram_set_salt(c, random);
    memset(c->stored_key, 0, sizeof(c->stored_key));
    memset(c->server_key, 0, sizeof(c->server_key));
}

void ks_scram_client_proof(const struct ks_credential *c, const uint8_t *salted_password,
                           struct kb_view transcript, uint8_t *ret)
{
    uint8_t client_key[KS_KEY_BYTES_MAX];
    hmac(c, salted_password, kb_view_str("Client Key"), client_key);
    xor_signature(c, transcript, client_key, ret);
}

bool ks_scram_proof_matches(const struct ks_credential *c, struct kb_view transcript,
                            struct kb_view proof)
{
    uint8_t client_key[KS_KEY_BYTES_MAX];
    uint8_t stored_key[KS_KEY_BYTES_MAX];
    if (proof.size != ks_scram_size(c->mechanism))
        return false;
    xor_signature(c, transcript, proof.data, client_key);
    hash(c, client_key, stored_key);
    return CRYPTO_memcmp(stored_key, c->stored_key, proof.size) == 0;
}

void ks_scram_server_final(const struct ks_credential *c, struct kb_view transcript,
                           struct kb_buf *to)
{
    uint8_t signature[KS_KEY_BYTES_MAX];
    hmac(c, c->server_key, transcript, signature);
    kb_buf_append_str(to, "v=");
    kb_base64_encode(KB_BASE64, kb_view_of(signature, ks_scram_size(c->mechanism)), to);
}
