/* The node's configuration: which key sets which member, and deep copies. */
#include <stdlib.h>
#include <string.h>

#include "broker/node/base/sasl.h"
#include "broker/node/base/shares.h"
#include "broker/node/base/state.h"
#include "coordinator/metadata/config/settings.h"
#include "coordinator/metadata/floor.h"
#include "proto/base/assert.h"
#include "proto/base/mem.h"
#include "replication/log/journal/entry.h"

enum member_type { MEMBER_BOOL, MEMBER_I32, MEMBER_U32, MEMBER_U64, MEMBER_TEXT };

/* Connects a key with the member of node_config that holds its value. */
struct binding {
    const char *name;
    size_t offset;
    enum member_type type;
    bool zero_if_unset; /* the node then chooses a value that suits the cluster */
    uint32_t factor;    /* from the key's unit to the member's; 0 = 1 */
    uint32_t at_least;
};
/* clang-format off */
#define BIND(key, member)                                                                          \
    .name = (key), .offset = offsetof(struct node_config, member),                                 \
    .type = _Generic(((struct node_config *)NULL)->member, bool: MEMBER_BOOL, int32_t: MEMBER_I32, \
                     uint32_t: MEMBER_U32, uint64_t: MEMBER_U64, char *: MEMBER_TEXT)
/* clang-format on */

static const struct binding bindings[] = {
    {BIND("broker.rack", rack)},
    {BIND("cluster.id", cluster_id)},
    {BIND("super.users", super_users)},
    {BIND("kvorum.found.without.absent.voters", found_without_absent_voters)},
    {BIND("controller.quorum.fetch.timeout.ms", times.raft_silence)},
    {BIND("broker.heartbeat.interval.ms", times.broker_heartbeat)},
    {BIND("broker.session.timeout.ms", times.broker_session)},
    {BIND("replica.lag.time.max.ms", times.replica_lag_max)},
    {BIND("kvorum.memory.max.bytes", memory_max_bytes)},
    {BIND("socket.request.max.bytes", request_bytes_max)},
    {BIND("max.incremental.fetch.session.cache.slots", fetch_sessions_max)},
    {BIND("fetch.max.bytes", fetch_bytes_max)},
    {BIND("max.connections", connections_max)},
    {BIND("max.connections.per.ip", connections_per_address_max)},
    {BIND("max.connections.per.ip.overrides", connections_overrides)},
    {BIND("kvorum.connections.memory.max.bytes", connection_memory_bytes)},
    {BIND("connections.max.idle.ms", connections_idle_ms)},
    {BIND("telemetry.max.bytes", telemetry_bytes_max)},
    {BIND("log.dir.failure.timeout.ms", log_dir_failure_timeout_ms)},
    {BIND("kvorum.reserve.bytes", reserve_bytes)},
    {BIND("metadata.log.max.record.bytes.between.snapshots", snapshot_bytes)},
    {BIND("num.partitions", num_partitions)},
    {BIND("default.replication.factor", default_replication_factor), .zero_if_unset = true},
    {BIND("min.insync.replicas", min_insync_replicas), .zero_if_unset = true},
    {BIND("auto.create.topics.enable", auto_create_topics)},
    {BIND("delete.topic.enable", delete_topic_enable)},
    {BIND("kvorum.trash.retention.ms", trash_retention_ms)},
    {BIND("auto.leader.rebalance.enable", auto_leader_rebalance)},
    {BIND("leader.imbalance.check.interval.seconds", leader_rebalance_delay_s)},
    {BIND("offsets.topic.num.partitions", offsets_topic_partitions)},
    {BIND("offsets.topic.replication.factor", offsets_topic_replication_factor),
     .zero_if_unset = true},
    {BIND("offsets.retention.minutes", offsets_retention_ms), .factor = 60000},
    {BIND("offsets.retention.check.interval.ms", offsets_retention_check_ms)},
    {BIND("offsets.commit.timeout.ms", group_commit_timeout_ms)},
    {BIND("offset.metadata.max.bytes", offset_metadata_bytes_max)},
    {BIND("group.initial.rebalance.delay.ms", group_initial_delay_ms)},
    {BIND("group.min.session.timeout.ms", group_session_min_ms)},
    {BIND("group.max.session.timeout.ms", group_session_max_ms)},
    {BIND("group.max.size", group_members_max)},
    {BIND("group.consumer.session.timeout.ms", consumer_groups.session_ms)},
    {BIND("group.consumer.heartbeat.interval.ms", consumer_groups.heartbeat_ms)},
    {BIND("group.consumer.assignment.interval.ms", consumer_groups.assignment_interval_ms)},
    {BIND("group.consumer.max.size", consumer_groups.members_max)},
    {BIND("group.streams.session.timeout.ms", streams_groups.session_ms)},
    {BIND("group.streams.heartbeat.interval.ms", streams_groups.heartbeat_ms)},
    {BIND("group.streams.initial.rebalance.delay.ms", streams_groups.initial_delay_ms)},
    {BIND("group.streams.assignment.interval.ms", streams_groups.assignment_interval_ms)},
    {BIND("group.streams.num.standby.replicas", streams_groups.standby_replicas)},
    {BIND("group.streams.max.size", streams_groups.members_max)},
    {BIND("group.streams.task.offset.interval.ms", streams_groups.task_offset_interval_ms)},
    {BIND("group.streams.acceptable.recovery.lag", streams_groups.acceptable_recovery_lag)},
    {BIND("group.streams.rack.aware.assignment.tags", streams_groups.required_tags)},
    {BIND("producer.id.expiration.ms", producer_id_expiration_ms)},
    {BIND("producer.id.expiration.check.interval.ms", producer_id_check_ms)},
    {BIND("kvorum.producer.id.min.idle.ms", producer_id_min_idle_ms)},
    {BIND("kvorum.transactional.id.min.idle.ms", transactional_id_min_idle_ms)},
    {BIND("transaction.state.log.num.partitions", transaction_topic_partitions)},
    {BIND("transaction.state.log.replication.factor", transaction_topic_replication_factor),
     .zero_if_unset = true},
    {BIND("transaction.state.log.min.isr", transaction_topic_min_isr), .zero_if_unset = true},
    {BIND("transaction.max.timeout.ms", transaction_timeout_max_ms)},
    {BIND("transactional.id.expiration.ms", transactional_id_expiration_ms)},
    {BIND("transaction.remove.expired.transaction.cleanup.interval.ms", transactional_id_check_ms)},
    {BIND("group.share.session.timeout.ms", share_session_ms)},
    {BIND("group.share.heartbeat.interval.ms", share_heartbeat_ms)},
    {BIND("group.share.max.size", share_members_max)},
    {BIND("group.share.delivery.count.limit", share_delivery_limit)},
    {BIND("group.share.record.lock.duration.ms", share_lock_ms)},
    {BIND("group.share.partition.max.record.locks", share_locks_max)},
    {BIND("group.share.max.share.sessions", share_sessions_max)},
    {BIND("share.coordinator.state.topic.num.partitions", share_state_partitions)},
    {BIND("share.coordinator.state.topic.replication.factor", share_state_replication),
     .zero_if_unset = true},
    {BIND("share.coordinator.state.topic.min.isr", share_state_min_isr), .zero_if_unset = true},
    {BIND("share.coordinator.state.topic.segment.bytes", share_state_segment_bytes),
     .at_least = 1 << 20},
    {BIND("share.coordinator.write.timeout.ms", share_write_timeout_ms)},
    {BIND("errors.deadletterqueue.auto.create.topics.enable", dead_letter_auto_create)},
    {BIND("errors.deadletterqueue.topic.name.prefix", dead_letter_prefix)},
    {BIND("log.retention.check.interval.ms", retention_check_ms)},
    {BIND("log.cleaner.dedupe.buffer.size", cleaner_dedupe_bytes)},
    {BIND("log.cleaner.backoff.ms", cleaner_backoff_ms)},
    {BIND("log.cleaner.enable", cleaner_enable)},
    {BIND("kvorum.slow.disk.wait.ms", slow_disk.wait_ms)},
    {BIND("kvorum.slow.disk.recovery.ms", slow_disk.recovery_ms)},
    {BIND("kvorum.scrub.interval.ms", scrub_interval_ms)},
    {BIND("kvorum.mirror.config.dir", mirror_config_dir)},
    {BIND("kvorum.mirror.sync.interval.ms", mirror_sync_interval_ms)},
    {BIND("kvorum.registry.listener", registry_listener)},
    {BIND("kvorum.registry.max.bytes", registry_bytes_max)},
    {BIND("remote.log.storage.system.enable", tier.enabled)},
    {BIND("remote.log.manager.task.interval.ms", tier.task_interval_ms)},
    {BIND("remote.fetch.max.wait.ms", tier.fetch_max_wait_ms)},
    {BIND("remote.list.offsets.request.timeout.ms", tier.list_offsets_timeout_ms)},
    {BIND("remote.log.manager.copy.max.bytes.per.second", tier.copy_bytes_per_s)},
    {BIND("remote.log.manager.fetch.max.bytes.per.second", tier.fetch_bytes_per_s)},
    {BIND("follower.fetch.last.tiered.offset.enable", tier.follower_skips_tiered)},
    {BIND("kvorum.tier.object.bytes", tier.object_bytes)},
    {BIND("kvorum.tier.cache.bytes", tier.cache_bytes)},
    {BIND("kvorum.backup.interval.ms", backup.interval_ms)},
    {BIND("kvorum.backup.keep", backup.keep)},
    {BIND("kvorum.backup.check.bytes", backup.check_bytes)},
    {BIND("kvorum.bucket.scrub.requests.per.hour", tier.scrub_requests_per_hour)},
    {BIND("kvorum.bucket.scrub.interval.ms", tier.scrub_interval_ms)},
    {BIND("kvorum.tier.read.back.enable", tier.reads_back)},
};
enum { BINDINGS_COUNT = sizeof(bindings) / sizeof(bindings[0]) };

static void *member_of(struct node_config *c, const struct binding *b)
{
    return (char *)c + b->offset;
}

static char *copy_text(const char *s)
{
    return s != NULL ? kb_strdup(s) : NULL;
}

/* An empty text becomes NULL. A negative number becomes 0, and a large one saturates. */
static void assign(struct node_config *c, const struct binding *b, const char *value)
{
    void *member = member_of(c, b);
    int64_t parsed = strtoll(value, NULL, 10);
    uint64_t number = parsed > b->at_least ? (uint64_t)parsed : b->at_least;
    number *= b->factor != 0 ? b->factor : 1;
    switch (b->type) {
    case MEMBER_BOOL:
        *(bool *)member = strcasecmp(value, "true") == 0;
        break;
    case MEMBER_I32:
        *(int32_t *)member = number < INT32_MAX ? (int32_t)number : INT32_MAX;
        break;
    case MEMBER_U32:
        *(uint32_t *)member = number < UINT32_MAX ? (uint32_t)number : UINT32_MAX;
        break;
    case MEMBER_U64:
        *(uint64_t *)member = number;
        break;
    case MEMBER_TEXT:
        free(*(char **)member);
        *(char **)member = value[0] != '\0' ? kb_strdup(value) : NULL;
        break;
    }
}

void node_config_set(struct node_config *c, const char *name, const char *value)
{
    int index = meta_setting_index(name);
    KB_ASSERT(index >= 0);
    for (size_t i = 0; i < BINDINGS_COUNT; i++) {
        if (strcmp(bindings[i].name, name) == 0)
            assign(c, &bindings[i], value);
    }
    if (meta_setting_at((size_t)index).info.type == META_TYPE_PASSWORD)
        return;
    free(c->settings[index].value);
    c->settings[index].value = kb_strdup(value);
}

void node_config_init(struct node_config *c)
{
    *c = (struct node_config){
        .node_id = 1,
        .times = {.raft_heartbeat = 150, /* replication rule 12 */
                  .raft_silence_spread = 300,
                  .check_quorum = 1500,
                  .link_grace = 150,
                  .disk_stall_raft = 1000,
                  .sequence_skip = 40000,
                  .disk_stall_data = 3000,
                  .disk_stall_exit = 30000},
        .slow_disk.busy_bytes = 5000000,
        .journal_file_bytes = LOG_JOURNAL_FILE_BYTES,
        .journal_interval_ms = 30000,
        .snapshot_bytes_max = 256U << 20,
        .consumer_groups = consumer_options_default(),
        .settings = kb_new_array(struct node_setting, meta_settings_count()),
    };
    for (size_t i = 0; i < BINDINGS_COUNT; i++) {
        const char *value = meta_setting(bindings[i].name).info.default_value;
        if (value != NULL && !bindings[i].zero_if_unset)
            assign(c, &bindings[i], value);
    }
}

void node_config_release(struct node_config *c)
{
    for (size_t i = 0; i < c->listeners_count; i++) {
        free(c->listeners[i].name);
        free(c->listeners[i].host);
        free(c->listeners[i].advertised_host);
    }
    for (size_t i = 0; i < c->voters_count; i++)
        free(c->voters[i].host);
    for (size_t i = 0; i < c->witnesses_count; i++)
        free(c->witnesses[i].host);
    for (size_t i = 0; i < c->topic_defaults_count; i++) {
        free(c->topic_defaults[i].name);
        free(c->topic_defaults[i].value);
    }
    free(c->listeners);
    (void)node_sasl_unref(c->sasl);
    free(c->voters);
    free(c->witnesses);
    free(c->topic_defaults);
    for (size_t i = 0; c->settings != NULL && i < meta_settings_count(); i++)
        free(c->settings[i].value);
    free(c->settings);
    for (size_t i = 0; i < BINDINGS_COUNT; i++) {
        if (bindings[i].type == MEMBER_TEXT)
            free(*(char **)member_of(c, &bindings[i]));
    }
    free(c->log_dir);
    for (size_t i = 0; i < c->log_dirs_count; i++)
        free(c->log_dirs[i]);
    free(c->log_dirs);
    free(c->working_dir);
    free(c->version);
    free(c->boot_id);
    *c = (struct node_config){0};
}

uint64_t node_config_cleaner_bytes(const struct node_config *c)
{
    uint64_t share = node_share_bytes(c, NODE_SHARE_COMPACTION, 0);
    return c->cleaner_dedupe_bytes < share ? c->cleaner_dedupe_bytes : share;
}

static struct node_voter_config *copy_addresses(const struct node_voter_config *from, size_t count)
{
    struct node_voter_config *to = kb_memdup(from, count * sizeof(*from));
    for (size_t i = 0; i < count; i++)
        to[i].host = copy_text(from[i].host);
    return to;
}

void node_config_copy(struct node_config *to, const struct node_config *from)
{
    *to = *from;
    to->sasl = node_sasl_ref(from->sasl);
    for (size_t i = 0; i < BINDINGS_COUNT; i++) {
        char **text = member_of(to, &bindings[i]);
        if (bindings[i].type == MEMBER_TEXT)
            *text = copy_text(*text);
    }
    to->log_dir = copy_text(from->log_dir);
    to->log_dirs = kb_new_array(char *, from->log_dirs_count);
    for (size_t i = 0; i < from->log_dirs_count; i++)
        to->log_dirs[i] = kb_strdup(from->log_dirs[i]);
    to->working_dir = copy_text(from->working_dir);
    to->version = copy_text(from->version);
    to->boot_id = copy_text(from->boot_id);
    to->listeners = kb_memdup(from->listeners, from->listeners_count * sizeof(*from->listeners));
    for (size_t i = 0; i < to->listeners_count; i++) {
        to->listeners[i].name = copy_text(from->listeners[i].name);
        to->listeners[i].host = copy_text(from->listeners[i].host);
        to->listeners[i].advertised_host = copy_text(from->listeners[i].advertised_host);
    }
    to->voters = copy_addresses(from->voters, from->voters_count);
    to->witnesses = copy_addresses(from->witnesses, from->witnesses_count);
    to->topic_defaults = kb_memdup(from->topic_defaults,
                                   from->topic_defaults_count * sizeof(*from->topic_defaults));
    for (size_t i = 0; i < to->topic_defaults_count; i++) {
        to->topic_defaults[i].name = copy_text(from->topic_defaults[i].name);
        to->topic_defaults[i].value = copy_text(from->topic_defaults[i].value);
    }
    to->settings = kb_memdup(from->settings, meta_settings_count() * sizeof(*from->settings));
    for (size_t i = 0; i < meta_settings_count(); i++)
        to->settings[i].value = copy_text(from->settings[i].value);
}

struct meta_supported node_config_supported(const struct node_config *c)
{
    struct meta_supported s = meta_supported_of(NULL, 0);
    for (size_t i = 0; i < META_FEATURE_COUNT; i++)
        s.range[i].max = meta_feature_table[i].level_max;
    s.range[META_FEATURE_KVORUM].min = META_KVORUM_FLOOR;
    KB_ASSERT(c->kvorum_version_max == 0 || c->kvorum_version_max >= META_KVORUM_FLOOR);
    if (c->kvorum_version_max != 0)
        s.range[META_FEATURE_KVORUM].max = c->kvorum_version_max;
    for (size_t i = 0; i < META_FEATURE_COUNT; i++) {
        if ((c->features_withheld >> i & 1) != 0)
            s.range[i].max = s.range[i].min;
    }
    return s;
}

static const char *const state_names[NODE_STATE_MAX_] = {
    [NODE_STARTING] = "starting", [NODE_JOINING] = "joining",   [NODE_FENCED] = "fenced",
    [NODE_RUNNING] = "running",   [NODE_STOPPING] = "stopping", [NODE_STOPPED] = "stopped",
    [NODE_FAILED] = "failed",
};

const char *node_state_name(enum node_state s)
{
    return (unsigned)s < NODE_STATE_MAX_ ? state_names[s] : "?";
}

const char *node_protocol_name(enum node_protocol p)
{
    static const char *const names[] = {"PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"};
    return (unsigned)p <= NODE_SASL_SSL ? names[p] : "?";
}
