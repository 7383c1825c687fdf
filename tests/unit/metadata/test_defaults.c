/* Defaults for all topics: from a node's settings, set at run time, and recorded at bootstrap by
 * the first release, before and after its cluster is finalized. */
#include "coordinator/metadata/admin_private.h"
#include "coordinator/metadata/v1_ignored.h"
#include "proto/cluster/unpack.h"
#include "tests/unit/metadata/toy.h"
#include "tests/unit/unit.h"

#define UNCLEAN "unclean.leader.election.enable"

static void replay(struct meta_image *image, struct meta_records *records)
{
    for (size_t i = 0; i < records->count; i++)
        ck_assert_int_eq(
            meta_image_apply(image, image->last_index + 1, 1, meta_records_at(records, i), NULL),
            0);
    meta_records_release(records);
}

static struct meta_image *first_release_image(enum meta_topic_key key, const char *value)
{
    struct meta_image *image = meta_image_new();
    struct meta_records records = {0};
    Kc__ConfigEntry entry = KC__CONFIG_ENTRY__INIT;
    Kc__ConfigEntry *entries[] = {&entry};
    Kc__DefaultsRecord defaults = KC__DEFAULTS_RECORD__INIT;
    Kc__Record record = KC__RECORD__INIT;
    entry.name = kc_str(meta_topic_key_info(key)->name);
    entry.value = kc_str(value);
    defaults.has_voter_count = 1;
    defaults.voter_count = 1;
    defaults.n_topic_configs = 1;
    defaults.topic_configs = entries;
    record.kind_case = KC__RECORD__KIND_DEFAULTS;
    record.defaults = &defaults;
    meta_records_add(&records, &record);
    replay(image, &records);
    return image;
}

START_TEST(bootstrap__a_removed_default_stops_applying)
{
    struct meta_image *image = meta_image_new();
    struct meta_records records = {0};
    struct meta_config_entry entries[] = {{kc_str("retention.ms"), kc_str("-1")},
                                          {kc_str("flush.messages"), kc_str("9")}};
    struct meta_voter voter = {.id = 1, .host = kc_str("h"), .port = 1};
    struct meta_founding founding = {.cluster_id = "c",
                                     .voters = &voter,
                                     .voters_count = 1,
                                     .topic_configs = entries,
                                     .topic_configs_count = 2};
    meta_records_add_founding(&records, &founding);
    replay(image, &records);
    ck_assert_str_eq(meta_topic_value(image, NULL, NULL, META_RETENTION_MS, NULL), "604800000");
    ck_assert_str_eq(meta_topic_value(image, NULL, NULL, META_FLUSH_MESSAGES, NULL), "9");
    (void)meta_image_free(image);
}
END_TEST

START_TEST(upgrade__never_shortens_a_retention)
{
    static const struct {
        const char *recorded;
        enum meta_topic_key key;
        bool applies;
    } cases[] = {
        {"0", META_RETENTION_MS, false},
        {"3000", META_RETENTION_MS, false},
        {"-1", META_RETENTION_MS, true},
        {"604800001", META_RETENTION_MS, true},
        {"1000", META_RETENTION_BYTES, false},
        {"1", META_DELETE_RETENTION_MS, false},
        {"86400001", META_DELETE_RETENTION_MS, true},
        {"1", META_MIN_COMPACTION_LAG_MS, true},
        {"compact", META_CLEANUP_POLICY, true},
        {"compact,delete", META_CLEANUP_POLICY, false},
        {"1000", META_SEGMENT_MS, false},
        {"604800001", META_SEGMENT_MS, true},
        {"LogAppendTime", META_TIMESTAMP_TYPE, true},
        {"5000000", META_MAX_MESSAGE_BYTES, false},
        {"3", META_MIN_INSYNC_REPLICAS, true},
        {"true", META_UNCLEAN_LEADER_ELECTION, false},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        enum meta_topic_key key = cases[i].key;
        struct meta_image *image = first_release_image(key, cases[i].recorded);
        ck_assert_str_eq(meta_topic_value(image, NULL, NULL, key, NULL),
                         cases[i].applies ? cases[i].recorded
                                          : meta_topic_key_info(key)->default_value);
        (void)meta_image_free(image);
    }
}
END_TEST

START_TEST(upgrade__a_setting_overrides_the_recorded_value)
{
    struct meta_image *image = first_release_image(META_RETENTION_MS, "-1");
    struct meta_config_entry entry = {kc_str("retention.ms"), kc_str("5")};
    struct meta_static_configs statics = {.entries = &entry, .count = 1};
    ck_assert_str_eq(meta_topic_value(image, NULL, &statics, META_RETENTION_MS, NULL), "5");
    (void)meta_image_free(image);
}
END_TEST

START_TEST(upgrade__an_ignored_setting_only_lengthens_a_retention)
{
    static const struct {
        enum meta_topic_key key;
        const char *recorded, *setting, *expected;
    } cases[] = {
        {META_RETENTION_MS, "2592000000", "1209600000", "2592000000"},
        {META_RETENTION_MS, "1209600000", "2592000000", "2592000000"},
        {META_RETENTION_MS, "-1", "1209600000", "-1"},
        {META_RETENTION_MS, "2592000000", "-1", "-1"},
        {META_DELETE_RETENTION_MS, "99000000", "88000000", "99000000"},
        {META_MIN_COMPACTION_LAG_MS, "9", "5", "9"},
        {META_CLEANUP_POLICY, "compact", "delete", "compact"},
        {META_TIMESTAMP_TYPE, "LogAppendTime", "CreateTime", "LogAppendTime"},
        {META_MAX_MESSAGE_BYTES, "5000000", "2000000", "2000000"},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct meta_image *image = first_release_image(cases[i].key, cases[i].recorded);
        char *name = kc_str(meta_topic_key_info(cases[i].key)->name);
        struct meta_config_entry entries[] = {{name, kc_str(cases[i].setting)},
                                              {kc_str(META_STATIC_V1_IGNORED), name}};
        struct meta_static_configs statics = {.entries = entries, .count = 2};
        ck_assert_str_eq(meta_topic_value(image, NULL, &statics, cases[i].key, NULL),
                         cases[i].expected);
        (void)meta_image_free(image);
    }
}
END_TEST

START_TEST(dynamic__retention_of_zero_is_refused_but_replays)
{
    struct toy *t = toy_up(1);
    (void)toy_topic(t, "a", "1", NULL);
    ck_assert_int_eq(toy_set_config(t, NULL, "log.retention.ms", "0"), KW_INVALID_REQUEST);
    ck_assert_int_eq(toy_set_config(t, NULL, "log.retention.ms", " -00"), KW_INVALID_REQUEST);
    ck_assert_int_eq(toy_set_config(t, "a", "retention.ms", "0"), KW_NONE);
    meta_emit_config(&t->result, META_RESOURCE_BROKER, "", "log.retention.ms", "0");
    (void)toy_commit(t);
    ck_assert_int_eq(toy_set_config(t, NULL, "log.roll.ms", "5"), KW_NONE);
    ck_assert_str_eq(meta_topic_value(t->committed, NULL, NULL, META_RETENTION_MS, NULL), "0");
    ck_assert_int_eq(toy_set_config(t, NULL, "log.retention.ms", "-5"), KW_NONE);
    ck_assert_str_eq(meta_topic_value(t->committed, NULL, NULL, META_RETENTION_MS, NULL), "-1");
    (void)toy_free(t);
}
END_TEST

/* A conflict would make every CreateTopics fail. */
START_TEST(dynamic__compaction_lags_must_agree)
{
    struct toy *t = toy_up(1);
    ck_assert_int_eq(toy_set_config(t, NULL, "log.cleaner.min.compaction.lag.ms", "9"), KW_NONE);
    ck_assert_int_eq(toy_set_config(t, NULL, "log.cleaner.max.compaction.lag.ms", "8"),
                     KW_INVALID_CONFIG);
    ck_assert_int_eq(toy_set_config(t, NULL, "log.cleaner.max.compaction.lag.ms", "9"), KW_NONE);
    (void)toy_free(t);
}
END_TEST

/* Only broker 2 runs, and it fell out of the ISR first. */
static void lose_eligible_replicas(struct toy *t)
{
    (void)toy_topic(t, "inherits", "2,3", NULL);
    (void)toy_topic(t, "safe", "2,3", UNCLEAN "=false");
    for (int32_t id = 2; id <= 3; id++) {
        toy_kill(t, id);
        toy_tick(t);
    }
    toy_join(t, 2);
    toy_tick(t);
    ck_assert_int_eq(toy_partition(t, "inherits", 0)->leader, -1);
}

static void expect_unclean_election(struct toy *t)
{
    t->allow_any = true;
    toy_tick(t);
    toy_respond(t, 2, 100);
    toy_assert_state(t, "inherits", 0, "leader 2 isr 2 elr - known -");
    toy_assert_state(t, "safe", 0, "leader -1 isr - elr 3 known -");
}

START_TEST(unclean__a_dynamic_default_elects)
{
    struct toy *t = toy_up(3);
    lose_eligible_replicas(t);
    toy_tick(t);
    ck_assert_int_eq(toy_set_config(t, NULL, UNCLEAN, "true"), KW_NONE);
    expect_unclean_election(t);
    (void)toy_free(t);
}
END_TEST

START_TEST(unclean__a_static_default_elects)
{
    struct toy *t = toy_up(3);
    struct meta_config_entry entry = {kc_str(UNCLEAN), kc_str("true")};
    t->config.statics = (struct meta_static_configs){.entries = &entry, .count = 1};
    toy_take_over(t, (int32_t[]){2, 3}, 2);
    toy_tick(t);
    lose_eligible_replicas(t);
    expect_unclean_election(t);
    (void)toy_free(t);
}
END_TEST

START_TEST(describe__lists_a_default_synonym_only_where_kafka_does)
{
    struct toy *t = toy_up(1);
    struct meta_query q = {.image = t->committed, .arena = &t->arena};
    struct kw_describe_configs_request_resource resource = {.resource_type = META_RESOURCE_TOPIC,
                                                            .resource_name = KW_STR("a")};
    struct kw_describe_configs_response_result r;
    (void)toy_topic(t, "a", "1", NULL);
    ck_assert_int_eq(meta_query_describe_topic_configs(&q, NULL, &resource, true, false, &r), 0);
    ck_assert(kw_str_is(r.configs[META_RETENTION_MS].value, "604800000"));
    ck_assert_int_eq(r.configs[META_RETENTION_MS].synonyms_count, 0);
    ck_assert_int_eq(r.configs[META_FLUSH_MS].synonyms_count, 0);
    ck_assert_int_eq(r.configs[META_LEADER_THROTTLED].synonyms_count, 0);
    ck_assert_int_eq(r.configs[META_RETENTION_BYTES].synonyms_count, 1);
    (void)toy_free(t);
}
END_TEST

UNIT_MAIN("defaults", bootstrap__a_removed_default_stops_applying,
          upgrade__never_shortens_a_retention,
          upgrade__an_ignored_setting_only_lengthens_a_retention,
          upgrade__a_setting_overrides_the_recorded_value,
          dynamic__retention_of_zero_is_refused_but_replays, dynamic__compaction_lags_must_agree,
          unclean__a_dynamic_default_elects, unclean__a_static_default_elects,
          describe__lists_a_default_synonym_only_where_kafka_does)
