/* Signs requests. libcurl's own signing is not used, because older versions cannot sign a given
 * payload hash, and its versions differ in how they encode paths and queries. */
#include <openssl/hmac.h>
#include <openssl/sha.h>
#include <stdio.h>

#include "broker/server/bucket/s3_private.h"
#include "proto/base/address.h"
#include "proto/base/assert.h"

enum { HEX_BYTES = 2 * SHA256_DIGEST_LENGTH + 1 };

static void to_hex(const uint8_t digest[SHA256_DIGEST_LENGTH], char ret[HEX_BYTES])
{
    for (size_t i = 0; i < SHA256_DIGEST_LENGTH; i++)
        (void)snprintf(ret + 2 * i, 3, "%02x", digest[i]);
}

void srv_s3_hash(struct kb_view bytes, char ret[SRV_S3_HASH_BYTES])
{
    uint8_t digest[SHA256_DIGEST_LENGTH];
    to_hex(SHA256(bytes.data, bytes.size, digest), ret);
}

char *srv_s3_host(const struct srv_url *server)
{
    char *address = kb_address_format(server->host, server->port);
    if (server->port == (server->tls ? 443 : 80))
        *strrchr(address, ':') = '\0';
    return address;
}

/* Each part is signed with the result of the one before. */
static void signature(const char *secret, const char *const *parts, size_t count,
                      char ret[HEX_BYTES])
{
    uint8_t digests[2][SHA256_DIGEST_LENGTH] = {{0}};
    char *first = kb_asprintf("AWS4%s", secret);
    struct kb_view key = kb_view_str(first);
    for (size_t i = 0; i < count; i++) {
        key.data = HMAC(EVP_sha256(), key.data, (int)key.size, (const uint8_t *)parts[i],
                        strlen(parts[i]), digests[i % 2], NULL);
        key.size = SHA256_DIGEST_LENGTH;
        KB_ASSERT(key.data != NULL);
    }
    to_hex(digests[(count - 1) % 2], ret);
    (void)kb_free(first);
}

size_t srv_s3_sign(const struct srv_s3_request *rq, const struct srv_aws_keys *keys,
                   char *ret[SRV_S3_HEADERS_MAX])
{
    struct tm utc;
    char moment[32], day[16], hash[HEX_BYTES], result[HEX_BYTES];
    (void)strftime(moment, sizeof(moment), "%Y%m%dT%H%M%SZ", gmtime_r(&rq->now, &utc));
    (void)strftime(day, sizeof(day), "%Y%m%d", &utc);
    const char *const sorted[][2] = {
        {"content-md5", rq->content_md5},
        {"host", rq->host},
        {"range", rq->range},
        {"x-amz-content-sha256", rq->payload_hash},
        {"x-amz-date", moment},
        {"x-amz-security-token", keys->session_token},
        {"x-amz-server-side-encryption", rq->sse},
        {"x-amz-server-side-encryption-aws-kms-key-id", rq->kms_key_id},
        {"x-amz-storage-class", rq->storage_class},
    };
    struct kb_buf request = {0};
    struct kb_buf names = {0};
    size_t count = 0;
    kb_buf_printf(&request, "%s\n%s\n%s\n", rq->method, rq->path, rq->query);
    for (size_t i = 0; i < sizeof(sorted) / sizeof(sorted[0]); i++) {
        if (sorted[i][1] == NULL)
            continue;
        kb_buf_printf(&names, "%s%s", count > 0 ? ";" : "", sorted[i][0]);
        ret[count] = kb_asprintf("%s:%s", sorted[i][0], sorted[i][1]);
        kb_buf_printf(&request, "%s\n", ret[count++]);
    }
    kb_buf_printf(&request, "\n%s\n%s", (const char *)names.data, rq->payload_hash);
    srv_s3_hash(kb_view_of(request.data, request.size), hash);

    char *scope = kb_asprintf("%s/%s/%s/aws4_request", day, rq->region, rq->service);
    char *text = kb_asprintf("AWS4-HMAC-SHA256\n%s\n%s\n%s", moment, scope, hash);
    const char *const parts[] = {day, rq->region, rq->service, "aws4_request", text};
    signature(keys->secret, parts, sizeof(parts) / sizeof(parts[0]), result);
    ret[count++] = kb_asprintf(
        "Authorization: AWS4-HMAC-SHA256 Credential=%s/%s,SignedHeaders=%s,Signature=%s", keys->id,
        scope, (const char *)names.data, result);
    (void)kb_free(text);
    (void)kb_free(scope);
    kb_buf_release(&names);
    kb_buf_release(&request);
    return count;
}
