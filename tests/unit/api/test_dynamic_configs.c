/* Configs of brokers, loggers and groups are changed on a running cluster. */
#include "broker/node/base/defaults.h"
#include "coordinator/metadata/config/dynamic_config.h"
#include "tests/unit/api/calls.h"

enum { BROKER = META_RESOURCE_BROKER, LOGGER = META_RESOURCE_LOGGER, GROUP = META_RESOURCE_GROUP };

static void read_error(void *error, const void *response)
{
    const struct kw_incremental_alter_configs_response *r = response;
    *(int *)error = r->responses[0].error_code;
}

/* Through broker 1. A NULL value deletes. */
static int alter(struct scenario *s, int8_t type, const char *name, const char *key,
                 const char *value)
{
    struct kw_incremental_alter_configs_request_config config = {
        .name = kw_str_of(key),
        .config_operation = value == NULL ? 1 : 0,
        .value = kw_str_of(value)};
    struct kw_incremental_alter_configs_request_resource resource = {type, kw_str_of(name), &config,
                                                                     1};
    const struct kw_incremental_alter_configs_request rq = {&resource, 1};
    int error = -1;
    ck_assert(scenario_call(s, 1, KW_API_INCREMENTAL_ALTER_CONFIGS, &rq, read_error, &error));
    scenario_run_for(s, 200);
    return error;
}
#define SET(...) ck_assert_int_eq(alter(__VA_ARGS__), KW_NONE)

static void read_configs(void *text, const void *response)
{
    const struct kw_describe_configs_response *r = response;
    ck_assert_int_eq(r->results[0].error_code, KW_NONE);
    for (int32_t i = 0; i < r->results[0].configs_count; i++) {
        const struct kw_describe_configs_response_config *c = &r->results[0].configs[i];
        ck_assert(!c->read_only);
        kb_buf_printf(text, "%.*s", c->value.size, c->value.data);
        for (int32_t k = 0; k < c->synonyms_count; k++)
            kb_buf_printf(text, " %d:%.*s", c->synonyms[k].source, c->synonyms[k].value.size,
                          c->synonyms[k].value.data);
    }
}

static void expect_text(struct kb_buf *text, const char *expected)
{
    kb_buf_append(text, "", 1);
    ck_assert_str_eq((const char *)text->data, expected);
    kb_buf_release(text);
}

/* expected: the value at broker 1, followed by SOURCE:VALUE for each synonym. NULL is all keys. */
static void expect(struct scenario *s, int8_t type, const char *name, const char *key,
                   const char *expected)
{
    struct kw_str keys = kw_str_of(key);
    struct kw_describe_configs_request_resource resource = {type, kw_str_of(name), &keys,
                                                            key != NULL};
    const struct kw_describe_configs_request rq = {&resource, 1, .include_synonyms = true};
    struct kb_buf text = {0};
    ck_assert(scenario_call(s, 1, KW_API_DESCRIBE_CONFIGS, &rq, read_configs, &text));
    expect_text(&text, expected);
}

static void read_resources(void *text, const void *response)
{
    const struct kw_list_config_resources_response *r = response;
    kb_buf_printf(text, "%d", r->error_code);
    for (int32_t i = 0; i < r->config_resources_count; i++) {
        struct kw_str name = r->config_resources[i].resource_name;
        kb_buf_printf(text, " %d:%.*s", r->config_resources[i].resource_type, name.size, name.data);
    }
}

static void expect_resources(struct scenario *s, int8_t type, const char *expected)
{
    const struct kw_list_config_resources_request rq = {&type, type != 0};
    struct kb_buf text = {0};
    sim_client_set_version(s->client, KW_API_LIST_CONFIG_RESOURCES, 1);
    ck_assert(scenario_call(s, 1, KW_API_LIST_CONFIG_RESOURCES, &rq, read_resources, &text));
    expect_text(&text, expected);
}

START_TEST(broker__its_own_value_precedes_the_clusters)
{
    struct scenario s;
    scenario_start(&s, 1);
    expect(&s, BROKER, "", NULL, "");
    SET(&s, BROKER, "", "log.cleaner.backoff.ms", "100");
    SET(&s, BROKER, "1", "log.cleaner.backoff.ms", " 15001");
    expect(&s, BROKER, "", NULL, "100 3:100");
    expect(&s, BROKER, "1", "log.cleaner.backoff.ms", "15001 2:15001 3:100 5:15000");
    SET(&s, BROKER, "1", "log.retention.ms", "999999");
    expect(&s, META_RESOURCE_TOPIC, "orders", "retention.ms", "999999 2:999999 5:168");

    const char *ids[] = {"1", "2", "3"};
    int32_t leader = scenario_leader(&s);
    ck_assert_int_gt(leader, 0);
    SET(&s, BROKER, ids[leader % 3], "message.max.bytes", "10");
    ck_assert_int_eq(scenario_produce(&s, "v"), KW_NONE);
    SET(&s, BROKER, ids[leader - 1], "message.max.bytes", "10");
    ck_assert_int_eq(scenario_produce(&s, "v"), KW_MESSAGE_TOO_LARGE);
    SET(&s, BROKER, ids[leader - 1], "message.max.bytes", NULL);
    ck_assert_int_eq(scenario_produce(&s, "v"), KW_NONE);
    scenario_end(&s);
}
END_TEST

START_TEST(max_connections__applies_to_new_connections)
{
    struct scenario s;
    scenario_start_nodes(&s, 1, 1);
    const struct sim_client_options options = {.topics = &s.topics,
                                               .bootstrap = s.bootstrap,
                                               .bootstrap_count = 1,
                                               .port = SIM_CLUSTER_PORT,
                                               .request_timeout_ms = 1000};
    for (int limited = 1; limited >= 0; limited--) {
        SET(&s, BROKER, "", "max.connections", limited ? "1" : NULL);
        struct sim_client *client = sim_client_new(sim_client_env(s.client), &options);
        sim_client_refresh(client);
        scenario_run_for(&s, 500);
        ck_assert_int_eq(sim_client_partition(client, 0)->leader, limited ? -1 : 1);
        (void)sim_client_free(client);
    }
    scenario_end(&s);
}
END_TEST

START_TEST(expiry__follows_dynamic_configs)
{
    struct scenario s;
    scenario_start(&s, 1);
    SET(&s, BROKER, "", "offsets.retention.minutes", "2");
    SET(&s, BROKER, "", "transactional.id.expiration.ms", "5000");
    SET(&s, BROKER, "", "kvorum.backup.keep", "0");
    const struct node *n = sim_cluster_node(s.cluster, 0);
    ck_assert_int_eq(node_default(n, META_DELETION_OFFSETS_MS), 120000);
    ck_assert_int_eq(node_default(n, META_DELETION_TRANSACTIONAL_ID_MS), 5000);
    ck_assert_int_eq(node_default(n, META_DELETION_BACKUPS), META_KEEP_ALL);
    scenario_end(&s);
}
END_TEST

START_TEST(alter__refuses_bad_input_and_changes_nothing)
{
    static const struct {
        const char *name, *key, *value;
        int8_t type;
        int error;
    } cases[] = {
        {"1", "node.id", "5", BROKER, KW_INVALID_REQUEST},
        {"1", "max.connections", "0", BROKER, KW_INVALID_REQUEST},
        {"1", "min.insync.replicas", "1", BROKER, KW_INVALID_CONFIG},
        {"1", "log.flush.interval.messages", "5", BROKER, KW_INVALID_CONFIG},
        {"1", META_LEADER_THROTTLED_RATE, "-1", BROKER, KW_INVALID_REQUEST},
        {"1", META_CORDONED_LOG_DIRS, "/elsewhere", BROKER, KW_INVALID_REQUEST},
        {"", META_CORDONED_LOG_DIRS, "*", BROKER, KW_INVALID_REQUEST},
        {"01", "max.connections", "5", BROKER, KW_INVALID_REQUEST},
        {"9", "max.connections", "5", BROKER, KW_BROKER_ID_NOT_REGISTERED},
        {"", "share.auto.offset.reset", "latest", GROUP, KW_INVALID_REQUEST},
        {"g", "retention.ms", "5", GROUP, KW_INVALID_CONFIG},
        {"g", "consumer.session.timeout.ms", "44999", GROUP, KW_INVALID_CONFIG},
        {"g", "streams.num.standby.replicas", "3", GROUP, KW_INVALID_CONFIG},
        {"g", "streams.assignor.name", "range", GROUP, KW_INVALID_CONFIG},
        {"g", "share.delivery.count.limit", "11", GROUP, KW_INVALID_CONFIG},
        {"g", "share.isolation.level", "all", GROUP, KW_INVALID_CONFIG},
        {"g", "share.auto.offset.reset", "none", GROUP, KW_INVALID_CONFIG},
        {"g", "errors.deadletterqueue.topic.name", "__x", GROUP, KW_INVALID_CONFIG},
        {"2", "root", "INFO", LOGGER, KW_INVALID_REQUEST},
        {"1", "root", NULL, LOGGER, KW_INVALID_REQUEST},
        {"1", "root", "LOUD", LOGGER, KW_INVALID_CONFIG},
        {"1", "nobody", "INFO", LOGGER, KW_INVALID_CONFIG},
    };
    struct scenario s;
    scenario_start_nodes(&s, 1, 1);
    uint64_t before = meta_image_content_hash(call_node(&s, 1)->image);
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        int error = alter(&s, cases[i].type, cases[i].name, cases[i].key, cases[i].value);
        ck_assert_msg(error == cases[i].error, "case %zu: error %d", i, error);
    }
    ck_assert_uint_eq(meta_image_content_hash(call_node(&s, 1)->image), before);
    scenario_end(&s);
}
END_TEST

START_TEST(group__is_bounded_by_broker_settings_and_listed)
{
    struct scenario s;
    scenario_start_nodes(&s, 1, 1);
    struct node *n = call_node(&s, 1);
    node_config_set(&n->config, "group.share.min.session.timeout.ms", "1000");
    /* Not above the heartbeat interval. */
    ck_assert_int_eq(alter(&s, GROUP, "g", "share.session.timeout.ms", "5000"), KW_INVALID_CONFIG);
    SET(&s, GROUP, "g", "share.session.timeout.ms", "6000");
    SET(&s, GROUP, "h", "share.renew.acknowledge.enable", "FALSE");
    expect(&s, GROUP, "g", "share.session.timeout.ms", "6000 8:6000 5:45000");
    ck_assert_int_eq(meta_group_config_long(n->image, "gh", 1, "share.session.timeout.ms", 0),
                     6000);
    ck_assert(!meta_group_config_bool(n->image, "h", 1, "share.renew.acknowledge.enable", true));
    expect_resources(&s, 0, "0 32:g 32:h 8:1 4:1 2:orders");
    SET(&s, GROUP, "g", "share.session.timeout.ms", NULL);
    expect_resources(&s, GROUP, "0 32:h");
    expect_resources(&s, 6, "35");
    scenario_end(&s);
}
END_TEST

START_TEST(offset_reset__parses_durations)
{
    static const char *const invalid[] = {"",      "P",   "PT",     "P1DT",
                                          "PT-1H", "P1H", "PT1S1M", "P99999999999D"};
    struct meta_offset_reset reset;
    ck_assert(meta_offset_reset_parse("by_duration:P1DT2h3M4.5678S", &reset));
    ck_assert(reset.kind == META_RESET_BY_DURATION && reset.duration_ms == 93784567);
    for (size_t i = 0; i < sizeof(invalid) / sizeof(invalid[0]); i++) {
        char *text = kb_asprintf("by_duration:%s", invalid[i]);
        ck_assert_msg(!meta_offset_reset_parse(text, &reset), "%s", text);
        (void)kb_free(text);
    }
}
END_TEST

static void read_created(void *error, const void *response)
{
    *(int *)error = ((const struct kw_create_topics_response *)response)->topics[0].error_code;
}

static int create(struct scenario *s, const char *name, int16_t replicas)
{
    struct kw_create_topics_request_topic topic = {kw_str_of(name), 6, replicas};
    const struct kw_create_topics_request rq = {&topic, 1, 10000};
    int error = -1;
    ck_assert(scenario_call(s, 1, KW_API_CREATE_TOPICS, &rq, read_created, &error));
    return error;
}

START_TEST(cordon__keeps_new_replicas_off_a_broker)
{
    const struct call assigned = {
        .api = KW_API_CREATE_TOPICS, .broker = 1, .topic = "given", .leader = 1};
    struct scenario s;
    scenario_start(&s, 1);
    SET(&s, BROKER, "2", META_CORDONED_LOG_DIRS, "*");
    ck_assert_int_eq(create(&s, "two", 2), KW_NONE);
    const struct meta_topic *t = meta_image_topic(call_node(&s, 1)->image, "two");
    for (size_t i = 0; i < t->partitions_count; i++)
        ck_assert_int_eq(meta_partition_replica(t->partitions[i], 2), -1);
    ck_assert_int_eq(create(&s, "three", 3), KW_INVALID_REPLICATION_FACTOR);
    ck_assert_int_eq(call_run(&s, assigned), KW_INVALID_REPLICA_ASSIGNMENT);
    SET(&s, BROKER, "2", META_CORDONED_LOG_DIRS, NULL);
    ck_assert_int_eq(create(&s, "three", 3), KW_NONE);
    scenario_end(&s);
}
END_TEST

static void collect(void *text, enum kb_log_level level, const char *component, const char *line)
{
    if (strcmp(line, "probe") == 0)
        kb_buf_printf(text, "%s ", component);
}

START_TEST(logger__changes_without_a_quorum)
{
    struct kb_buf text = {0};
    struct scenario s;
    scenario_start(&s, 1);
    scenario_isolate(&s, 0, true);
    scenario_run_for(&s, 3000);
    kb_log_set_sink(collect, &text, KB_LOG_INFO);
    SET(&s, LOGGER, "1", "root", "WARN");
    SET(&s, LOGGER, "1", "raft", "TRACE");
    expect(&s, LOGGER, "1", "raft", "TRACE");
    kb_log_debug("raft", "probe");
    kb_log_info("link", "probe");
    kb_log_warn("node", "probe");
    SET(&s, LOGGER, "1", "raft", NULL);
    expect(&s, LOGGER, "1", "raft", "WARN");
    kb_log_info("raft", "probe");
    expect_text(&text, "raft node ");
    scenario_end(&s);
}
END_TEST

UNIT_MAIN("dynamic_configs", broker__its_own_value_precedes_the_clusters,
          expiry__follows_dynamic_configs, max_connections__applies_to_new_connections,
          alter__refuses_bad_input_and_changes_nothing,
          group__is_bounded_by_broker_settings_and_listed, offset_reset__parses_durations,
          cordon__keeps_new_replicas_off_a_broker, logger__changes_without_a_quorum)
