/* Which of a source topic's configs its copy gets. */
#include "broker/features/mirror/sync_configs.h"
#include "proto/kafka/error.h"
#include "tests/unit/unit.h"

#define FOREVER "9223372036854775807"

static struct kb_arena arena;
static struct kb_buf remarks;
static struct kw_describe_configs_response_config configs[16];
static struct kw_describe_configs_response_result source;

static void add(const char *name, const char *value, enum meta_config_source from)
{
    configs[source.configs_count++] = (struct kw_describe_configs_response_config){
        .name = kw_str_of(name), .value = kw_str_of(value), .config_source = (int8_t)from};
}

static void begin(void)
{
    kb_arena_init(&arena, 1 << 20);
    kb_buf_printf(&remarks, "\n");
    source = (struct kw_describe_configs_response_result){.configs = configs};
    add("cleanup.policy", "delete", META_SOURCE_DEFAULT);
    add("retention.ms", "604800000", META_SOURCE_DEFAULT);
    add("retention.bytes", "-1", META_SOURCE_DEFAULT);
}

static void end(void)
{
    kb_arena_release(&arena);
    kb_buf_release(&remarks);
}

static void on_remark(void *arg, const char *kind, const char *text)
{
    kb_buf_printf(&remarks, "%s: %s\n", kind, text);
}

static bool remarked(const char *text)
{
    return strstr((const char *)remarks.data, text) != NULL;
}

static struct sync_configs map(void)
{
    struct meta_image *image = meta_image_new();
    const struct sync_configs_context c = {.image = image, .arena = &arena, .remark = on_remark};
    struct sync_configs result = sync_configs_of(&c, &source);
    (void)meta_image_free(image);
    return result;
}

START_TEST(configs__are_those_of_the_topic_and_the_defaults_that_differ)
{
    begin();
    add("segment.ms", "604800000", META_SOURCE_TOPIC);
    add("max.message.bytes", "5000000", META_SOURCE_STATIC);
    add("segment.bytes", "1073741824", META_SOURCE_STATIC);
    struct sync_configs c = map();
    ck_assert_ptr_null(c.problem);
    ck_assert_str_eq(c.values[META_SEGMENT_MS], "604800000");
    ck_assert_str_eq(c.values[META_MAX_MESSAGE_BYTES], "5000000");
    ck_assert_str_eq(c.values[META_RETENTION_MS], "604800000");
    ck_assert_ptr_null(c.values[META_SEGMENT_BYTES]);
    ck_assert_uint_eq(remarks.size, 1);
    end();
}
END_TEST

START_TEST(configs__leave_out_durability_throttles_and_unknown_keys)
{
    begin();
    add("flush.messages", FOREVER, META_SOURCE_DEFAULT);
    add("min.insync.replicas", "3", META_SOURCE_TOPIC);
    add("leader.replication.throttled.replicas", "*", META_SOURCE_TOPIC);
    add("remote.storage.enable", "true", META_SOURCE_TOPIC);
    add("local.retention.ms", "1000", META_SOURCE_TOPIC);
    add("vendor.\033key", "1", META_SOURCE_TOPIC);
    add("message.format.version", "0.10.2-IV0", META_SOURCE_STATIC);
    add("segment.ms", NULL, META_SOURCE_TOPIC);
    struct sync_configs c = map();
    size_t count = 0;
    for (size_t i = 0; i < META_TOPIC_KEY_COUNT_; i++)
        count += c.values[i] != NULL;
    ck_assert_uint_eq(count, 5);
    ck_assert(remarked("min.insync.replicas=\"3\" is not copied"));
    ck_assert_str_eq(c.values[META_LOCAL_RETENTION_MS], "1000");
    ck_assert(remarked("\"vendor.\\x1bkey\"") || remarked("\"vendor.\\x1Bkey\""));
    ck_assert(remarked("record_format:"));
    ck_assert(!remarked("flush"));
    end();
}
END_TEST

START_TEST(configs__take_the_nearest_accepted_value)
{
    begin();
    add("segment.bytes", "1024", META_SOURCE_TOPIC);
    add("compression.type", "brotli", META_SOURCE_TOPIC);
    add("message.timestamp.difference.max.ms", "500", META_SOURCE_TOPIC);
    add("message.timestamp.after.max.ms", "70", META_SOURCE_TOPIC);
    struct sync_configs c = map();
    ck_assert_ptr_null(c.problem);
    ck_assert_str_eq(c.values[META_SEGMENT_BYTES], "1048576");
    ck_assert_ptr_null(c.values[META_COMPRESSION_TYPE]);
    ck_assert_str_eq(c.values[META_TIMESTAMP_BEFORE_MAX_MS], "500");
    ck_assert_str_eq(c.values[META_TIMESTAMP_AFTER_MAX_MS], "70");
    ck_assert(remarked("segment.bytes=\"1024\", so the copy gets 1048576"));
    ck_assert(remarked("brotli"));
    end();
}
END_TEST

START_TEST(configs__are_refused_if_the_retention_is_not_known)
{
    begin();
    configs[0].value = KW_STR("archive");
    ck_assert_ptr_nonnull(strstr(map().problem, "cleanup.policy"));
    configs[0].value = KW_STR("compact");
    source.configs_count = 2;
    ck_assert_ptr_nonnull(strstr(map().problem, "retention.bytes"));
    source.error_code = KW_TOPIC_AUTHORIZATION_FAILED;
    ck_assert(map().denied);
    end();
}
END_TEST

UNIT_MAIN("mirror_configs", configs__are_those_of_the_topic_and_the_defaults_that_differ,
          configs__leave_out_durability_throttles_and_unknown_keys,
          configs__take_the_nearest_accepted_value,
          configs__are_refused_if_the_retention_is_not_known)
