/* Scenario: in a cluster that is not finalized yet, an operator sets every dynamic key that has
 * been released. A key that the previous release lacks must not be accepted unnoticed. */
#include "coordinator/metadata/config/client_metrics.h"
#include "coordinator/metadata/config/settings.h"
#include "coordinator/metadata/config/store_configs.h"
#include "tests/unit/metadata/toy.h"
#include "tests/unit/unit.h"

#include <stdio.h>
#include <string.h>

#define STORE_PREFIX "listener.name.client."

enum { NAME_SIZE = 128 };

/* The keys of the previous release. Its nodes would ignore any other key, and could not remove it
 * after a rollback. */
static const struct released {
    enum meta_resource type;
    const char *names; /* each ends with a space */
} released[] = {
    {META_RESOURCE_TOPIC,
     "cleanup.policy compression.gzip.level compression.lz4.level compression.type "
     "compression.zstd.level delete.retention.ms errors.deadletterqueue.group.enable "
     "file.delete.delay.ms flush.messages flush.ms follower.replication.throttled.replicas "
     "index.interval.bytes leader.replication.throttled.replicas local.retention.bytes "
     "local.retention.ms max.compaction.lag.ms max.decompressed.message.bytes max.message.bytes "
     "message.timestamp.after.max.ms message.timestamp.before.max.ms message.timestamp.type "
     "min.cleanable.dirty.ratio min.compaction.lag.ms min.insync.replicas preallocate "
     "remote.copy.lag.bytes remote.copy.lag.ms remote.log.copy.disable "
     "remote.log.delete.on.disable remote.storage.enable retention.bytes retention.ms "
     "segment.bytes segment.index.bytes segment.jitter.ms segment.ms "
     "unclean.leader.election.enable "
     "internal.segment.bytes "
     "kvorum.delivery.delay.ms "},
    {META_RESOURCE_BROKER,
     "compression.gzip.level compression.lz4.level compression.type compression.zstd.level "
     "log.cleaner.delete.retention.ms log.cleaner.max.compaction.lag.ms "
     "log.cleaner.min.cleanable.ratio log.cleaner.min.compaction.lag.ms log.cleanup.policy "
     "log.flush.interval.messages log.flush.interval.ms log.index.interval.bytes "
     "log.index.size.max.bytes log.local.retention.bytes log.local.retention.ms "
     "log.message.timestamp.after.max.ms log.message.timestamp.before.max.ms "
     "log.message.timestamp.type log.preallocate log.remote.copy.lag.bytes "
     "log.remote.copy.lag.ms log.retention.bytes log.retention.ms log.roll.jitter.ms log.roll.ms "
     "log.segment.bytes log.segment.delete.delay.ms max.decompressed.message.bytes "
     "message.max.bytes min.insync.replicas unclean.leader.election.enable "

     "background.threads cordoned.log.dirs follower.replication.throttled.rate "
     "group.consumer.assignment.interval.ms group.consumer.assignor.offload.enable "
     "group.share.assignment.interval.ms group.share.assignor.offload.enable "
     "kvorum.trash.retention.ms leader.replication.throttled.rate log.cleaner.backoff.ms "
     "log.cleaner.dedupe.buffer.size log.cleaner.io.buffer.load.factor "
     "log.cleaner.io.buffer.size log.cleaner.threads max.connections num.io.threads "
     "num.network.threads num.recovery.threads.per.data.dir num.replica.fetchers "
     "producer.id.expiration.ms remote.log.manager.copy.max.bytes.per.second "
     "replica.alter.log.dirs.io.max.bytes.per.second "

     "group.streams.assignment.interval.ms group.streams.assignor.offload.enable "
     "listener.name.client.ssl.key.location listener.name.client.ssl.key.password "
     "listener.name.client.ssl.keystore.certificate.chain listener.name.client.ssl.keystore.key "
     "listener.name.client.ssl.keystore.location listener.name.client.ssl.keystore.password "
     "listener.name.client.ssl.keystore.type listener.name.client.ssl.truststore.certificates "
     "listener.name.client.ssl.truststore.location listener.name.client.ssl.truststore.password "
     "listener.name.client.ssl.truststore.type max.connections.per.ip "
     "max.connections.per.ip.overrides "

     "kvorum.backup.keep offsets.retention.minutes transactional.id.expiration.ms "},
    {META_RESOURCE_GROUP,
     "consumer.assignment.interval.ms consumer.assignor.offload.enable "
     "consumer.heartbeat.interval.ms consumer.session.timeout.ms "
     "errors.deadletterqueue.copy.record.enable errors.deadletterqueue.topic.name "
     "share.assignment.interval.ms share.assignor.offload.enable share.auto.offset.reset "
     "share.delivery.count.limit share.heartbeat.interval.ms share.isolation.level "
     "share.partition.max.record.locks share.record.lock.duration.ms "
     "share.renew.acknowledge.enable share.session.timeout.ms "

     "streams.acceptable.recovery.lag streams.assignment.interval.ms streams.assignor.name "
     "streams.assignor.offload.enable streams.heartbeat.interval.ms "
     "streams.initial.rebalance.delay.ms streams.num.standby.replicas "
     "streams.num.warmup.replicas streams.rack.aware.assignment.tags streams.session.timeout.ms "
     "streams.task.offset.interval.ms "
     "kvorum.share.retry.backoff.ms "
     "kvorum.stuck.after.ms "},
    {META_RESOURCE_CLIENT_METRICS, "interval.ms match metrics "},
};
static const struct released *const released_end = released + sizeof(released) / sizeof(*released);

/* Copies the name at *cursor and moves past it. False at the end of the names. */
static bool next_name(const char **cursor, char name[NAME_SIZE])
{
    size_t size = strcspn(*cursor, " ");
    (void)snprintf(name, NAME_SIZE, "%.*s", (int)size, *cursor);
    *cursor += size + (size > 0);
    return size > 0;
}

static const char *valid_value(enum meta_resource type, const char *name)
{
    const struct meta_key *k = meta_key_find(type, name);
    ck_assert_msg(k != NULL, "%s is no longer dynamic", name);
    return k->info.default_value != NULL ? k->info.default_value : "4096";
}

static const char *resource_name(enum meta_resource type, const char *key)
{
    if (type != META_RESOURCE_BROKER)
        return "a";
    bool of_one_broker = strcmp(key, "cordoned.log.dirs") == 0 ||
                         meta_store_key_find(key, NULL) >= 0;
    return of_one_broker ? "1" : "";
}

static int16_t try_alter(struct toy *t, enum meta_resource type, const char *key)
{
    struct kw_incremental_alter_configs_request_config config = {
        .name = kw_str_of(key), .value = kw_str_of(valid_value(type, key))};
    struct kw_incremental_alter_configs_request_resource resource = {
        (int8_t)type, kw_str_of(resource_name(type, key)), &config, 1};
    const struct kw_incremental_alter_configs_request request = {
        .resources = &resource, .resources_count = 1, .validate_only = true};
    struct kw_incremental_alter_configs_response response;
    ck_assert_int_eq(
        meta_controller_incremental_alter_configs(t->c, &request, &t->arena, &t->result, &response),
        0);
    return response.responses[0].error_code;
}

static int16_t try_create(struct toy *t, const char *key)
{
    struct kw_create_topics_request_config config = {
        .name = kw_str_of(key), .value = kw_str_of(valid_value(META_RESOURCE_TOPIC, key))};
    struct kw_create_topics_request_topic topic = {.name = KW_STR("b"),
                                                   .num_partitions = 1,
                                                   .replication_factor = 3,
                                                   .configs = &config,
                                                   .configs_count = 1};
    const struct kw_create_topics_request request = {
        .topics = &topic, .topics_count = 1, .validate_only = true};
    struct kw_create_topics_response response;
    ck_assert_int_eq(
        meta_controller_create_topics(t->c, &request, &t->arena, &t->result, &response), 0);
    return response.topics[0].error_code;
}

static void try_keys(struct toy *t, const struct released *row)
{
    char name[NAME_SIZE];
    for (const char *cursor = row->names; next_name(&cursor, name);) {
        int16_t error = try_alter(t, row->type, name);
        ck_assert_msg(error == KW_NONE, "%s: error %d", name, error);
        if (row->type != META_RESOURCE_TOPIC)
            continue;
        error = try_create(t, name);
        ck_assert_msg(error == KW_NONE, "a new topic with %s: error %d", name, error);
    }
}

START_TEST(released_keys__are_accepted_at_the_floor)
{
    struct toy *t = toy_up(3);
    (void)toy_topic(t, "a", "1,2,3", NULL);
    toy_finalize(t, META_KVORUM_FLOOR);
    for (const struct released *row = released; row < released_end; row++)
        try_keys(t, row);
    (void)toy_free(t);
}
END_TEST

static bool is_listed(enum meta_resource type, const char *key)
{
    char name[NAME_SIZE];
    for (const struct released *row = released; row < released_end; row++) {
        for (const char *cursor = row->names; row->type == type && next_name(&cursor, name);) {
            if (strcmp(name, key) == 0)
                return true;
        }
    }
    return false;
}

static void expect_listed(enum meta_resource type, const char *name)
{
    const struct meta_key *k = meta_key_find(type, name);
    if (k == NULL)
        return; /* a setting that needs a restart */
    ck_assert_msg(is_listed(type, name),
                  "%s is new. See \"Adding a dynamic config\" in coordinator/metadata/README.md",
                  name);
}

static void expect_table_listed(enum meta_resource type, const struct meta_key *(*table)(size_t *))
{
    size_t count = 0;
    const struct meta_key *keys = table(&count);
    for (size_t i = 0; i < count; i++)
        expect_listed(type, keys[i].info.name);
}

START_TEST(dynamic_keys__are_all_listed)
{
    for (size_t i = 0; i < meta_settings_count(); i++)
        expect_listed(META_RESOURCE_BROKER, meta_setting_at(i).info.name);
    for (enum meta_topic_key key = 0; key < META_TOPIC_KEY_COUNT_; key++)
        expect_listed(META_RESOURCE_TOPIC, meta_topic_key_info(key)->name);
    expect_listed(META_RESOURCE_TOPIC, META_INTERNAL_SEGMENT_BYTES);
    for (int i = 0; i < META_STORE_KEYS; i++) {
        char name[NAME_SIZE];
        (void)snprintf(name, sizeof(name), STORE_PREFIX "%s", meta_store_key(i)->info.name);
        expect_listed(META_RESOURCE_BROKER, name);
    }
    expect_table_listed(META_RESOURCE_BROKER, meta_runtime_keys);
    expect_table_listed(META_RESOURCE_GROUP, meta_group_keys);
    expect_table_listed(META_RESOURCE_CLIENT_METRICS, meta_subscription_keys);
}
END_TEST

UNIT_MAIN("config_levels", released_keys__are_accepted_at_the_floor, dynamic_keys__are_all_listed)
