/* Client telemetry (KIP-714). The test takes the place of the collector's thread. */
#include "broker/api/otlp.h"
#include "broker/api/telemetry.h"
#include "proto/kafka/compress.h"
#include "tests/unit/api/direct.h"

enum { METRICS = META_RESOURCE_CLIENT_METRICS, INTERVAL_MS = 1000, MEMORY_BYTES = 16 << 20 };
#define SET(...) ck_assert_int_eq(direct_set(c, METRICS, __VA_ARGS__), KW_NONE)
#define BYTES(text) kb_view_of(text, sizeof(text) - 1)
/* One ResourceMetrics, whose scope_metrics are "data". */
#define PAYLOAD                                                                                    \
    BYTES("\x0a\x06\x12\x04"                                                                       \
          "data")

static struct node *node;
static struct direct_conn *c;

static void small_memory(struct node_config *config)
{
    config->memory_max_bytes = MEMORY_BYTES;
    config->telemetry_bytes_max = 100000;
}

static void begin(void)
{
    node = direct_begin(small_memory);
    api_telemetry_enable(node);
    c = direct_open("a", SIM_SOLO_PORT);
    ck_assert(direct_advertises(c, KW_API_PUSH_TELEMETRY));
    SET("all", "metrics", "p.one");
    SET("all", "interval.ms", "1000");
}

static const struct kw_get_telemetry_subscriptions_response *ask(struct kb_uuid id)
{
    return direct_call(c, KW_API_GET_TELEMETRY_SUBSCRIPTIONS,
                       &(struct kw_get_telemetry_subscriptions_request){id});
}

static struct kw_push_telemetry_request new_client(struct kb_view payload)
{
    const struct kw_get_telemetry_subscriptions_response *r = ask((struct kb_uuid){0});
    ck_assert_int_eq(r->error_code, KW_NONE);
    return (struct kw_push_telemetry_request){.client_instance_id = r->client_instance_id,
                                              .subscription_id = r->subscription_id,
                                              .metrics = kw_bytes_of(payload.data, payload.size)};
}

static int push(struct kw_push_telemetry_request request)
{
    return ((const struct kw_push_telemetry_response *)direct_call(c, KW_API_PUSH_TELEMETRY,
                                                                   &request))
        ->error_code;
}

static size_t drain(void)
{
    struct api_pushes pushes = api_telemetry_take(node);
    size_t count = pushes.count;
    api_telemetry_release(node, &pushes);
    return count;
}

static void expect_metrics(const char *expected)
{
    const struct kw_get_telemetry_subscriptions_response *r = ask((struct kb_uuid){0});
    struct kb_buf text = {0};
    kb_buf_printf(&text, "%d", r->push_interval_ms);
    for (int32_t i = 0; i < r->requested_metrics_count; i++)
        kb_buf_printf(&text, " %.*s", r->requested_metrics[i].size, r->requested_metrics[i].data);
    ck_assert_str_eq((const char *)text.data, expected);
    kb_buf_release(&text);
}

START_TEST(without_a_collector__nothing_is_advertised_or_asked_for)
{
    node = direct_begin(NULL);
    c = direct_open("a", SIM_SOLO_PORT);
    SET("all", "metrics", "*");
    ck_assert(!direct_advertises(c, KW_API_GET_TELEMETRY_SUBSCRIPTIONS));
    ck_assert(!direct_advertises(c, KW_API_PUSH_TELEMETRY));
    expect_metrics("300000");
    ck_assert_int_eq(push(new_client(PAYLOAD)), KW_UNKNOWN_SUBSCRIPTION_ID);
    direct_end();
}
END_TEST

START_TEST(subscriptions__are_matched_and_merged)
{
    begin();
    SET("some", "match", "client_id=te.*, client_software_name = tester,client_source_address=a");
    SET("some", "metrics", "p.two, p.one");
    SET("some", "interval.ms", "500");
    expect_metrics("500 p.one p.two");
    SET("some", "metrics", "p.two,*");
    expect_metrics("500 *");
    SET("some", "match", "client_id=te");
    expect_metrics("1000 p.one");
    ck_assert_int_eq(direct_describe(c, METRICS, "some", "match")->config_source, 7);
    ck_assert(kw_str_is(direct_describe(c, METRICS, "none", "interval.ms")->value, "300000"));
    ck_assert_int_eq(direct_set(c, METRICS, "some", "match", "planet=x"), KW_INVALID_CONFIG);
    ck_assert_int_eq(direct_set(c, METRICS, "some", "match", "client_id=("), KW_INVALID_CONFIG);
    ck_assert_int_eq(direct_set(c, METRICS, "some", "interval.ms", "99"), KW_INVALID_REQUEST);
    ck_assert_int_eq(direct_set(c, METRICS, "some", "colour", "red"), KW_INVALID_REQUEST);
    ck_assert_int_eq(direct_set(c, METRICS, "", "metrics", "*"), KW_INVALID_REQUEST);
    expect_metrics("1000 p.one");
    direct_end();
}
END_TEST

START_TEST(push__keeps_its_interval_and_follows_a_change)
{
    begin();
    struct kw_push_telemetry_request p = new_client(PAYLOAD);
    ck_assert_int_eq(ask(p.client_instance_id)->error_code, KW_THROTTLING_QUOTA_EXCEEDED);
    ck_assert_int_eq(push(p), KW_NONE);
    ck_assert_int_eq(push(p), KW_THROTTLING_QUOTA_EXCEEDED);
    direct_run_for(INTERVAL_MS);
    ck_assert_int_eq(push(p), KW_NONE);
    SET("all", "metrics", "*");
    ck_assert_int_eq(push(p), KW_UNKNOWN_SUBSCRIPTION_ID);
    p.subscription_id = ask(p.client_instance_id)->subscription_id;
    ck_assert_int_eq(push(p), KW_NONE);
    p.terminating = true;
    ck_assert_int_eq(push(p), KW_NONE);
    ck_assert_int_eq(push(p), KW_INVALID_REQUEST);
    ck_assert_uint_eq(drain(), 4);
    direct_end();
}
END_TEST

static int push_compressed(int codec, struct kb_view payload)
{
    struct kb_buf packed = {0};
    ck_assert_int_eq(kw_compress(codec, payload.data, payload.size, &packed), 0);
    struct kw_push_telemetry_request p = new_client(kb_view_of(packed.data, packed.size));
    p.compression_type = (int8_t)codec;
    int error = push(p);
    kb_buf_release(&packed);
    return error;
}

START_TEST(push__bad_input_gets_kafkas_errors)
{
    static const uint8_t large[100001];
    begin();
    for (int codec = KW_CODEC_NONE; codec < KW_CODEC_COUNT; codec++) {
        ck_assert_int_eq(push_compressed(codec, PAYLOAD), KW_NONE);
        ck_assert_int_eq(push_compressed(codec, kb_view_of(large, sizeof(large))),
                         KW_TELEMETRY_TOO_LARGE);
    }
    ck_assert_int_eq(push(new_client(BYTES("\x0a\x06"
                                           "cut"))),
                     KW_INVALID_RECORD);
    struct kw_push_telemetry_request p = new_client(PAYLOAD);
    p.compression_type = 5;
    ck_assert_int_eq(push(p), KW_UNSUPPORTED_COMPRESSION_TYPE);
    ck_assert_int_eq(ask(p.client_instance_id)->error_code, KW_NONE);
    p.compression_type = KW_CODEC_GZIP;
    ck_assert_int_eq(push(p), KW_INVALID_RECORD);
    p.client_instance_id = (struct kb_uuid){0};
    ck_assert_int_eq(push(p), KW_INVALID_REQUEST);
    ck_assert_uint_eq(drain(), KW_CODEC_COUNT);
    direct_end();
}
END_TEST

START_TEST(queue__is_bounded_and_charged)
{
    /* A ResourceMetrics with one field of 65,536 bytes. */
    static const uint8_t payload[65544] = {0x0a, 0x84, 0x80, 0x04, 0x12, 0x80, 0x80, 0x04};
    begin();
    for (int i = 0; i < 5; i++)
        ck_assert_int_eq(push(new_client(kb_view_of(payload, sizeof(payload)))), KW_NONE);
    ck_assert(direct_logged("telemetry_queue"));
    ck_assert_str_ne(node->limits[NODE_LIMIT_TELEMETRY_QUEUE].client, "");
    size_t used = node->flow.requests.used_bytes;
    ck_assert_uint_eq(drain(), 3);
    ck_assert_uint_gt(used - node->flow.requests.used_bytes, 3 * sizeof(payload));
    ck_assert_int_eq(push(new_client(PAYLOAD)), KW_NONE); /* is still queued at the end */
    direct_end();
}
END_TEST

START_TEST(label__replaces_only_the_attributes_of_its_names)
{
    const struct api_label labels[] = {{"id", KW_STR("me")}, {"unset", {0}}};
    struct kb_buf out = {0};
    const struct kb_view forged = BYTES("\x0a\x1a\x0a\x15"
                                        "\x0a\x09\x0a\x02"
                                        "id"
                                        "\x12\x03\x0a\x01"
                                        "x"
                                        "\x0a\x08\x0a\x01"
                                        "k"
                                        "\x12\x03\x0a\x01"
                                        "v"
                                        "\x12\x01"
                                        "m");
    const struct kb_view expected = BYTES("\x0a\x1b\x12\x01"
                                          "m"
                                          "\x0a\x16"
                                          "\x0a\x08\x0a\x01"
                                          "k"
                                          "\x12\x03\x0a\x01"
                                          "v"
                                          "\x0a\x0a\x0a\x02"
                                          "id"
                                          "\x12\x04\x0a\x02"
                                          "me");
    ck_assert_int_eq(api_otlp_label(forged, labels, 2, expected.size - 1, &out), -KB_ETOOBIG);
    ck_assert_int_eq(api_otlp_label(forged, labels, 2, expected.size, &out), 0);
    ck_assert(kb_view_equal(kb_view_of(out.data, out.size), expected));
    kb_buf_release(&out);
}
END_TEST

UNIT_MAIN("telemetry", without_a_collector__nothing_is_advertised_or_asked_for,
          subscriptions__are_matched_and_merged, push__keeps_its_interval_and_follows_a_change,
          push__bad_input_gets_kafkas_errors, queue__is_bounded_and_charged,
          label__replaces_only_the_attributes_of_its_names)
