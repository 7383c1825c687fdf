#include <string.h>

#include "broker/server/config/config_keys.h"

/* Keys that are accepted without effect, grouped by the reason. None may bear on safety, topology
 * or data location: such a key belongs in the table of settings or in config_keys_refused.c. */
static const char peer_listener[] =
    "Brokers exchange control messages with the controllers at the controller listener.";
static const char delegation[] = "Delegation tokens are not supported.";
static const char java_sasl[] = "Applies only to Java's SASL clients, or to the renewal of "
                                "tickets, which a broker does not need.";
static const char per_listener[] =
    "The ssl.* and sasl.* keys apply to a single listener with this prefix. Other keys do not.";
static const char store_type[] = "The format of a store is recognized by its content.";
static const char java_tls[] = "Applies only to Java's implementation of TLS.";
static const char bitnami_tls[] = "Of these Bitnami variables, only KAFKA_TLS_CLIENT_AUTH and "
                                  "KAFKA_TLS_NAME_CLIENT_AUTH apply, to TLS listeners.";
static const char raft[] = "The metadata log and its Raft quorum use built-in timings and sizes.";
static const char threads[] =
    "See num.network.threads, num.io.threads, kvorum.job.threads and kvorum.reader.threads.";
static const char memory[] = "Queues, buffers and caches are bounded by kvorum.memory.max.bytes.";
static const char quotas[] =
    "Quotas and throttles use built-in windows, and do not limit connection rates or compaction.";
static const char dynamic_only[] = "Set it at run time, with kvorum config set broker.";
static const char sockets[] = "Sockets use the buffer sizes of the system and built-in timeouts.";
static const char replication[] = "Replication uses built-in sizes and timings.";
static const char built_in[] = "Kvorum uses a built-in value.";
static const char groups[] = "Feature levels enable group protocols.";
static const char streams_groups[] =
    "Streams groups always use the sticky assignor, without warm-up tasks or plug-ins.";
static const char transactions[] = "Transactions use built-in sizes and timings, always verify "
                                   "writes and have no two-phase commit with other systems.";
static const char share_groups[] = "Share groups always use the simple assignor, without delay.";
static const char share_state[] = "Share state is written without delay, as whole snapshots. Keys "
                                  "with this prefix that are not listed above have no effect.";
static const char metrics[] = "Metrics are served at kvorum.http.listener.";
static const char tiers[] = "Tiered storage is built in and needs no plug-in. Keys with these "
                            "prefixes that are not listed above have no effect.";
static const char providers[] = "The class, param.allowed.paths and param.allowlist.pattern of a "
                                "listed provider apply. Other keys do not.";
static const char confluent[] = "Extensions of Confluent Platform are not supported.";
static const char zookeeper[] = "ZooKeeper is not used.";
static const char removed[] = "Removed in Apache Kafka 4.0.";

static const struct srv_ignored_key keys[] = {
    {"control.plane.listener.name", peer_listener},
    {"early.start.listeners", built_in},
    {"delegation.token.max.lifetime.ms", delegation},
    {"delegation.token.expiry.time.ms", delegation},
    {"delegation.token.expiry.check.interval.ms", delegation},
    {"ssl.protocol", java_tls},
    {"ssl.keystore.type", store_type},
    {"ssl.truststore.type", store_type},
    {"password.encoder.secret", removed},
    {"ssl.*", java_tls},
    {"sasl.*", java_sasl},
    {"security.providers", java_tls},
    {"client.listener.name", built_in},
    {"tls.*", bitnami_tls},
    {"listener.name.*", per_listener},
    {"controller.quorum.election.timeout.ms", raft},
    {"controller.quorum.election.backoff.max.ms", raft},
    {"controller.quorum.request.timeout.ms", raft},
    {"controller.quorum.retry.backoff.ms", raft},
    {"controller.quorum.append.linger.ms", raft},
    {"controller.quorum.fetch.max.bytes", raft},
    {"controller.quorum.fetch.snapshot.max.bytes", raft},
    {"initial.broker.registration.timeout.ms", raft},
    {"metadata.log.segment.bytes", raft},
    {"metadata.log.segment.ms", raft},
    {"metadata.max.retention.bytes", raft},
    {"metadata.max.retention.ms", raft},
    {"metadata.log.max.snapshot.interval.ms", raft},
    {"metadata.max.idle.interval.ms", raft},
    {"background.threads", threads},
    {"num.recovery.threads.per.data.dir", threads},
    {"num.replica.alter.log.dirs.threads", threads},
    {"group.coordinator.threads", threads},
    {"queued.max.requests", memory},
    {"queued.max.request.bytes", memory},
    {"log.cleaner.io.buffer.size", memory},
    {"log.cleaner.io.buffer.load.factor", memory},
    {"fetch.purgatory.purge.interval.requests", memory},
    {"producer.purgatory.purge.interval.requests", memory},
    {"offsets.load.buffer.size", memory},
    {"delete.records.purgatory.purge.interval.requests", memory},
    {"max.connection.creation.rate", quotas},
    {"log.cleaner.io.max.bytes.per.second", quotas},
    {"quota.window.num", quotas},
    {"quota.window.size.seconds", quotas},
    {"replication.quota.window.num", quotas},
    {"replication.quota.window.size.seconds", quotas},
    {"controller.quota.window.num", quotas},
    {"controller.quota.window.size.seconds", quotas},
    {"client.quota.callback.class", quotas},
    {"replica.alter.log.dirs.io.max.bytes.per.second", dynamic_only},
    {"leader.replication.throttled.rate", dynamic_only},
    {"follower.replication.throttled.rate", dynamic_only},
    {"socket.send.buffer.bytes", sockets},
    {"socket.receive.buffer.bytes", sockets},
    {"socket.listen.backlog.size", sockets},
    {"socket.connection.setup.timeout.ms", sockets},
    {"socket.connection.setup.timeout.max.ms", sockets},
    {"request.timeout.ms", sockets},
    {"replica.fetch.max.bytes", replication},
    {"replica.fetch.min.bytes", replication},
    {"replica.fetch.wait.max.ms", replication},
    {"replica.fetch.response.max.bytes", replication},
    {"replica.fetch.backoff.ms", replication},
    {"replica.socket.timeout.ms", replication},
    {"replica.socket.receive.buffer.bytes", replication},
    {"replica.high.watermark.checkpoint.interval.ms", replication},
    {"num.replica.fetchers", replication},
    {"log.flush.offset.checkpoint.interval.ms", built_in},
    {"log.flush.start.offset.checkpoint.interval.ms", built_in},
    {"max.request.partition.size.limit", built_in},
    {"group.coordinator.append.linger.ms", built_in},
    {"offsets.topic.segment.bytes", built_in},
    {"offsets.topic.compression.codec", built_in},
    {"group.coordinator.rebalance.protocols", groups},
    {"group.share.*", share_groups},
    {"group.streams.*", streams_groups},
    {"share.*", share_state},
    {"transaction.state.log.segment.bytes", transactions},
    {"transaction.state.log.load.buffer.size", transactions},
    {"transaction.abort.timed.out.transaction.cleanup.interval.ms", transactions},
    {"transaction.partition.verification.enable", transactions},
    {"transaction.two.phase.commit.enable", transactions},
    {"add.partitions.to.txn.retry.backoff.ms", transactions},
    {"add.partitions.to.txn.retry.backoff.max.ms", transactions},
    {"metric.reporters", metrics},
    {"metrics.num.samples", metrics},
    {"metrics.sample.window.ms", metrics},
    {"metrics.recording.level", metrics},
    {"kafka.metrics.*", metrics},
    {"remote.*", tiers},
    {"rsm.config.*", tiers},
    {"rlmm.config.*", tiers},
    {"config.providers.*", providers},
    {"confluent.*", confluent},
    {"zookeeper.connection.timeout.ms", zookeeper},
    {"zookeeper.session.timeout.ms", zookeeper},
    {"broker.id.generation.enable", zookeeper},
    {"reserved.broker.max.id", zookeeper},
    {"zookeeper.*", zookeeper},
    {"inter.broker.protocol.version", removed},
    {"log.message.format.version", removed},
    {"log.message.downconversion.enable", removed},
    {"controlled.shutdown.max.retries", removed},
    {"controlled.shutdown.retry.backoff.ms", removed},
    {"leader.imbalance.per.broker.percentage", removed},
    {"offsets.commit.required.acks", removed},
    {"auto.include.jmx.reporter", removed},
};

const struct srv_ignored_key *srv_ignored_keys(size_t *ret_count)
{
    *ret_count = sizeof(keys) / sizeof(keys[0]);
    return keys;
}

const struct srv_ignored_key *srv_ignored_key_find(const char *name)
{
    if (meta_setting_index(name) >= 0 || srv_refused_key_find(name) != NULL) /* despite a prefix */
        return NULL;
    for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++) {
        size_t size = strcspn(keys[i].name, "*");
        if (strncmp(keys[i].name, name, size) == 0 &&
            (keys[i].name[size] == '*' || name[size] == '\0'))
            return &keys[i];
    }
    return NULL;
}
