#ifndef SRV_S3_PRIVATE_H
#define SRV_S3_PRIVATE_H

#include <time.h>

#include "broker/server/bucket/transfer_private.h"

/* The parts of the S3 back end. */

/* Credentials as a source has supplied them. It owns the keys. */
struct srv_grant {
    struct srv_aws_keys keys;
    int64_t expires_wall_ms; /* 0 or less: unknown */
};

/* ---- s3_sign.c: AWS Signature Version 4 ---- */

enum { SRV_S3_HEADERS_MAX = 12, SRV_S3_HASH_BYTES = 65 };

struct srv_s3_request {
    const char *method;
    const char *host;        /* with the port, unless that is the default */
    const char *path;        /* encoded */
    const char *query;       /* encoded and sorted; may be empty */
    const char *content_md5; /* may be NULL */
    const char *range;       /* may be NULL */
    const char *payload_hash;
    const char *region;
    const char *service;
    const char *sse, *kms_key_id, *storage_class; /* each may be NULL */
    time_t now;
};
/* The Host header for a server, as a new string. */
char *srv_s3_host(const struct srv_url *server);
void srv_s3_hash(struct kb_view bytes, char ret[SRV_S3_HASH_BYTES]);
/* Fills ret with the request's headers, each a new string "name:value" and Authorization last.
 * Returns their number. */
size_t srv_s3_sign(const struct srv_s3_request *rq, const struct srv_aws_keys *keys,
                   char *ret[SRV_S3_HEADERS_MAX]);

/* ---- s3_xml.c: responses, through libexpat, which is loaded at its first use ---- */

/* NULL, or a static sentence with the remedy. The functions below need it to be NULL. */
const char *srv_s3_xml_unavailable(void);
struct srv_s3_error {
    char code[64];
    char region[64];
};
/* What the body does not say stays empty. */
struct srv_s3_error srv_s3_parse_error(struct kb_view body);
/* Adds the entries and the token of a ListObjectsV2 response. False with the result set. */
bool srv_s3_parse_list(struct kb_view body, struct srv_transfer *t);
/* Of an STS response. What it lacks stays NULL. */
struct srv_grant srv_s3_parse_grant(struct kb_view body);
/* Such as 2026-01-31T12:00:00.250Z. -1 if it is not. */
int64_t srv_s3_parse_time_ms(const char *text);

/* ---- credential_sources.c ---- */

struct srv_aws_keys srv_aws_keys_copy(const struct srv_aws_keys *k);
void srv_aws_keys_release(struct srv_aws_keys *k);
/* Reads the identity's source, and assumes its roles. False with the result set; the status
 * KB_BUCKET_UNREACHABLE is worth a retry. */
bool srv_credentials_fetch(const struct srv_bucket_setting *s, struct srv_transfer *t,
                           struct srv_grant *ret);

/* ---- credentials.c: shared by the threads of a bucket ---- */

/* Borrows the setting. */
struct srv_credentials *srv_credentials_new(const struct srv_bucket_setting *s);
struct srv_credentials *srv_credentials_free(struct srv_credentials *c);
/* A copy of the current keys, which the caller releases. Fails as srv_credentials_fetch does. */
bool srv_credentials_get(struct srv_credentials *c, struct srv_transfer *t,
                         struct srv_aws_keys *ret);
/* See srv_bucket_renewal. */
struct kb_bucket_outcome srv_credentials_renewal(struct srv_credentials *c);
/* The server has rejected these keys, so they are fetched again unless that has happened. */
void srv_credentials_reject(struct srv_credentials *c, const struct srv_aws_keys *keys);

#endif
