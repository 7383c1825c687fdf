/* Responses of the registry that later requests can reuse. */
#include <openssl/evp.h>
#include <openssl/sha.h>

#include "broker/http/listener/private.h"
#include "proto/base/assert.h"

enum { BYTES_MAX = 16 << 20, ENTRY_BYTES = 200 };

struct http_digest http_digest_of(struct kb_view first, struct kb_view second)
{
    uint8_t hash[SHA256_DIGEST_LENGTH];
    struct http_digest digest;
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    bool done = context != NULL && EVP_DigestInit(context, EVP_sha256()) == 1 &&
                EVP_DigestUpdate(context, &first.size, sizeof(first.size)) == 1 &&
                EVP_DigestUpdate(context, first.data, first.size) == 1 &&
                EVP_DigestUpdate(context, second.data, second.size) == 1 &&
                EVP_DigestFinal(context, hash, NULL) == 1;
    KB_ASSERT(done);
    EVP_MD_CTX_free(context);
    (void)EVP_EncodeBlock((uint8_t *)digest.text, hash, sizeof(hash));
    return digest;
}

struct kb_view http_responses_get(const struct http_responses *all, const struct http_digest *key)
{
    const json_t *body = json_object_get(all->bodies, key->text);
    return kb_view_of(json_string_value(body), json_string_length(body));
}

void http_responses_put(struct http_responses *all, const struct http_digest *key,
                        struct kb_view body)
{
    if (body.size > BYTES_MAX / 2 || json_object_get(all->bodies, key->text) != NULL)
        return;
    while (all->bytes + ENTRY_BYTES + body.size > BYTES_MAX) {
        void *oldest = json_object_iter(all->bodies);
        all->bytes -= ENTRY_BYTES + json_string_length(json_object_iter_value(oldest));
        (void)json_object_del(all->bodies, json_object_iter_key(oldest));
    }
    if (json_object_set_new(all->bodies, key->text,
                            json_stringn_nocheck((const char *)body.data, body.size)) == 0)
        all->bytes += ENTRY_BYTES + body.size;
}
