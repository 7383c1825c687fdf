/* Any bytes as an S3 listing, an S3 error, an STS response and an AWS profile. A listing yields
 * only valid keys with the prefix that was asked for. */
#include "broker/server/bucket/s3_private.h"
#include "proto/base/assert.h"
#include "tests/fuzz/input.h"

static void check_listing(struct kb_view body, bool folders)
{
    struct srv_transfer t = {0};
    const struct kb_bucket_call call = {
        .op = KB_BUCKET_LIST, .key = kb_strdup("t"), .folders = folders};
    srv_transfer_init(&t, &call, "p/");
    bool valid = srv_s3_parse_list(body, &t);
    KB_ASSERT(valid == (t.result.status == KB_BUCKET_OK));
    for (size_t i = 0; i < t.result.entries_count; i++) {
        const char *key = t.result.entries[i].key;
        KB_ASSERT(key[0] == 't');
        KB_ASSERT(strstr(key, "/.") == NULL);
        KB_ASSERT(folders || kb_bucket_key_valid(key));
    }
    srv_transfer_release(&t);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    KB_ASSERT(srv_s3_xml_unavailable() == NULL);
    check_listing(kb_view_of(data, size), false);
    check_listing(kb_view_of(data, size), true);
    struct srv_s3_error e = srv_s3_parse_error(kb_view_of(data, size));
    KB_ASSERT(strpbrk(e.code, " \"\n") == NULL);
    char *text = kb_strndup((const char *)data, size);
    for (enum srv_aws_file file = 0; file < SRV_AWS_FILES; file++) {
        char *value = srv_aws_profile_value(text, file, "work", "region");
        KB_ASSERT(value == NULL || strpbrk(value, "\r\n") == NULL);
        (void)kb_free(value);
    }
    (void)kb_free(srv_aws_services_value(text, "store", "s3.endpoint_url"));
    (void)kb_free(srv_aws_services_value(text, "store", NULL));
    (void)kb_free(text);
    struct srv_grant g = srv_s3_parse_grant(kb_view_of(data, size));
    srv_aws_keys_release(&g.keys);
    return 0;
}
