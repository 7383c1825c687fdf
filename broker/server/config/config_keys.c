#include "broker/server/config/config_keys.h"

#include <ctype.h>
#include <string.h>

#include "proto/base/assert.h"

/* name, type, our default, Kafka's default, min, max, choices, meaning */
static const struct srv_key keys[] = {
    {"process.roles", SRV_KEY_LIST, NULL, NULL, 0, 0, "broker|controller",
     "A broker holds partitions, and a controller may be a voter. If unset, the node is a broker, "
     "and also a controller unless the list of voters omits it."},
    {"node.id", SRV_KEY_INT, NULL, NULL, 0, INT32_MAX, NULL,
     "The id of this node, unique in the cluster. A single broker defaults to 1."},
    {"broker.id", SRV_KEY_INT, NULL, "-1", -1, INT32_MAX, NULL, "Older name of node.id."},
    {"broker.rack", SRV_KEY_STRING, NULL, NULL, 0, 0, NULL,
     "The rack of this broker. Replicas of new partitions are spread over racks."},
    {"replica.selector.class", SRV_KEY_STRING, NULL, NULL, 0, 0, NULL,
     "org.apache.kafka.common.replica.RackAwareReplicaSelector sends consumers to an in-sync "
     "replica in their client.rack. With any other value they fetch from the leader."},
    {"controller.quorum.voters", SRV_KEY_LIST, NULL, "", 0, 0, NULL,
     "The voters of a new cluster as id@host:port, an odd number up to 15. A node that is not "
     "listed joins through them. Without voters or bootstrap servers, the node is a cluster of its "
     "own."},
    {"controller.quorum.bootstrap.servers", SRV_KEY_LIST, NULL, "", 0, 0, NULL,
     "The controllers as host:port, used if no voters are listed. They become the voters of a new "
     "cluster, so its controllers must list all of them. A node that joins later needs one."},
    {"kvorum.initial.controllers", SRV_KEY_LIST, NULL, NULL, 0, 0, NULL,
     "The voters as id@host:port:directory-id (KAFKA_INITIAL_CONTROLLERS), used if "
     "controller.quorum.voters is not set. The directory ids are not used."},
    {"kvorum.bootstrap.delay.ms", SRV_KEY_INT, "500", NULL, 0, INT32_MAX, NULL,
     "An empty node that lists no other node and has a fixed controller port waits this long for "
     "an "
     "existing cluster to contact it, before it forms a new one."},
    {"controller.quorum.fetch.timeout.ms", SRV_KEY_INT, "1000", "2000", 300, INT32_MAX, NULL,
     "A voter starts an election after this time without a message from the Raft leader."},
    {"controller.listener.names", SRV_KEY_LIST, "CONTROLLER", NULL, 0, 0, NULL,
     "The listener for all traffic between nodes: Raft, heartbeats and replication. Only the first "
     "name is used."},
    {"broker.heartbeat.interval.ms", SRV_KEY_INT, "300", "2000", 50, INT32_MAX, NULL,
     "Time between a broker's heartbeats to the controller. If unset and too long for "
     "broker.session.timeout.ms, it is a fifth of that."},
    {"broker.session.timeout.ms", SRV_KEY_INT, "1500", "9000", 300, INT32_MAX, NULL,
     "The controller fences a broker after this time without a heartbeat. It must cover two "
     "heartbeat intervals; if unset and too short, it is 4.5 intervals."},
    {"metadata.log.max.record.bytes.between.snapshots", SRV_KEY_LONG, "20971520", "20971520", 1,
     INT64_MAX, NULL, "Bytes of new metadata records that trigger a snapshot."},
    {"listeners", SRV_KEY_LIST, "PLAINTEXT://:9092", "PLAINTEXT://:9092", 0, 0, NULL,
     "The addresses to bind, as NAME://host:port, up to 16. If unset, the ports of "
     "advertised.listeners are bound on all addresses. Outside a container, a broker with no "
     "settings binds only localhost."},
    {"advertised.listeners", SRV_KEY_LIST, NULL, NULL, 0, 0, NULL,
     "The addresses given to clients, as NAME://host:port. Defaults to listeners. An empty host "
     "means this machine's fully qualified name."},
    {"host.name", SRV_KEY_STRING, NULL, NULL, 0, 0, NULL,
     "The host to bind if neither listeners nor advertised.listeners is set, as before Kafka 3.0."},
    {"port", SRV_KEY_INT, NULL, NULL, 0, 65535, NULL,
     "The port to bind if neither listeners nor advertised.listeners is set, as before Kafka 3.0."},
    {"advertised.host.name", SRV_KEY_STRING, NULL, NULL, 0, 0, NULL,
     "The advertised host of the first client listener if advertised.listeners is not set."},
    {"advertised.port", SRV_KEY_INT, NULL, NULL, 0, 65535, NULL,
     "The advertised port of the first client listener if advertised.listeners is not set."},
    {"listener.security.protocol.map", SRV_KEY_STRING,
     "PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL",
     "PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL", 0, 0, NULL,
     "The protocol of each listener, as NAME:PROTOCOL. Plaintext listeners may be "
     "left out if no listener is secured and the map has no secured entries beyond the default "
     "ones."},
    {"socket.request.max.bytes", SRV_KEY_INT, "104857600", "104857600", 1, INT32_MAX, NULL,
     "The largest request accepted. If unset, it shrinks to fit a smaller "
     "kvorum.memory.max.bytes."},
    {"max.connections", SRV_KEY_INT, "2147483647", "2147483647", 1, INT32_MAX, NULL,
     "The most client connections that this broker accepts."},
    {"connections.max.idle.ms", SRV_KEY_LONG, "600000", "600000", -1, INT64_MAX, NULL,
     "Client connections are closed after this idle time. -1 keeps them open."},
    {"sasl.enabled.mechanisms", SRV_KEY_LIST, NULL, "GSSAPI", 0, 0, NULL,
     "The mechanisms of SASL listeners: PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER. With "
     "kvorum.initial.user, the default is both SCRAM mechanisms."},
    {"sasl.jaas.config", SRV_KEY_PASSWORD, NULL, NULL, 0, 0, NULL,
     "A JAAS entry with the users of PLAIN, usually set with the prefix listener.name.NAME.plain."},
    {"kvorum.sasl.jaas.file", SRV_KEY_STRING, NULL, NULL, 0, 0, NULL,
     "A JAAS file with the section KafkaServer. KAFKA_OPTS sets it by "
     "-Djava.security.auth.login.config."},
    {"kvorum.initial.user", SRV_KEY_STRING, NULL, NULL, 0, 0, NULL,
     "A SCRAM user to create if the cluster has never had one. Set it on every node."},
    {"kvorum.initial.password.file", SRV_KEY_STRING, NULL, NULL, 0, 0, NULL,
     "A file whose only line is the first password of kvorum.initial.user."},
    {"client.users", SRV_KEY_LIST, NULL, NULL, 0, 0, NULL,
     "The Bitnami image's users (KAFKA_CLIENT_USERS). They become the first SCRAM users, and the "
     "users of PLAIN unless JAAS names any."},
    {"client.passwords", SRV_KEY_PASSWORD, NULL, NULL, 0, 0, NULL,
     "The passwords of client.users, separated by commas."},
    {"sasl.oauthbearer.jwks.endpoint.url", SRV_KEY_STRING, NULL, NULL, 0, 0, NULL,
     "The https, http or file URL of the keys that sign OAUTHBEARER tokens."},
    {"sasl.oauthbearer.jwks.endpoint.refresh.ms", SRV_KEY_LONG, "3600000", "3600000", 1, INT64_MAX,
     NULL,
     "How often the signing keys are reloaded. A token with an unknown key also reloads them."},
    {"sasl.oauthbearer.expected.issuer", SRV_KEY_STRING, NULL, NULL, 0, 0, NULL,
     "If set, the issuer that a token must name."},
    {"sasl.oauthbearer.expected.audience", SRV_KEY_LIST, NULL, NULL, 0, 0, NULL,
     "A token must name one of these audiences. If unset, it must name none."},
    {"sasl.oauthbearer.sub.claim.name", SRV_KEY_STRING, "sub", "sub", 0, 0, NULL,
     "The claim that holds the user name."},
    {"sasl.oauthbearer.clock.skew.seconds", SRV_KEY_INT, "30", "30", 0, INT32_MAX, NULL,
     "The tolerance for a token's start and expiry."},
    {"kvorum.sasl.oauthbearer.allow.unsigned", SRV_KEY_BOOL, "false", NULL, 0, 0, NULL,
     "Accept unsigned tokens if there are no signing keys. Anyone can then log in as any user."},
    {"sasl.server.max.receive.size", SRV_KEY_INT, "65536", "524288", 0, INT32_MAX, NULL,
     "The largest request with an OAUTHBEARER token. Other requests before login may have 8 KiB."},
    {"connections.max.reauth.ms", SRV_KEY_LONG, "0", "0", 0, INT64_MAX, NULL,
     "Clients must log in again within this time. With 0, only a token's expiry ends a session."},
    {"connection.failed.authentication.delay.ms", SRV_KEY_INT, "100", "100", 0, INT32_MAX, NULL,
     "The delay before a failed SASL login is reported."},
    {"kvorum.sasl.login.timeout.ms", SRV_KEY_INT, "10000", NULL, 1, INT32_MAX, NULL,
     "A connection that has not logged in after this time is closed."},
    {"kvorum.sasl.max.logins.per.address", SRV_KEY_INT, "1000", NULL, 1, INT32_MAX, NULL,
     "How many connections from one address may be logging in at once."},
    {"num.partitions", SRV_KEY_INT, "1", "1", 1, INT32_MAX, NULL,
     "Partitions of a topic that is created without a partition count."},
    {"default.replication.factor", SRV_KEY_INT, "3", "1", 1, INT16_MAX, NULL,
     "Replicas of a topic that is created without a replication factor. If unset, a cluster of "
     "fewer than three brokers uses fewer."},
    {"auto.create.topics.enable", SRV_KEY_BOOL, "true", "true", 0, 0, NULL,
     "Create a missing topic when a client asks for its metadata."},
    {"delete.topic.enable", SRV_KEY_BOOL, "true", "true", 0, 0, NULL,
     "Allow topics to be deleted."},
    {"log.dir", SRV_KEY_LIST, NULL, "/tmp/kafka-logs", 0, 0, NULL,
     "The data directory, if log.dirs is not set."},
    {"log.dirs", SRV_KEY_LIST, "kvorum-data", NULL, 0, 0, NULL,
     "The data directory. Only one is supported. In a container, the default is a mounted Kafka "
     "volume or /var/lib/kvorum."},
    {"log.segment.bytes", SRV_KEY_INT, "1073741824", "1073741824", 1048576, INT32_MAX, NULL,
     "Default of the topic key segment.bytes."},
    {"log.roll.ms", SRV_KEY_LONG, NULL, NULL, 1, INT64_MAX, NULL,
     "Default of the topic key segment.ms."},
    {"log.roll.hours", SRV_KEY_INT, "168", "168", 1, INT32_MAX, NULL,
     "log.roll.ms in hours, used if that key is not set."},
    {"log.roll.jitter.ms", SRV_KEY_LONG, NULL, NULL, 0, INT64_MAX, NULL,
     "Default of the topic key segment.jitter.ms."},
    {"log.roll.jitter.hours", SRV_KEY_INT, "0", "0", 0, INT32_MAX, NULL,
     "log.roll.jitter.ms in hours, used if that key is not set."},
    {"log.retention.ms", SRV_KEY_LONG, NULL, NULL, INT64_MIN, INT64_MAX, NULL,
     "Default of the topic key retention.ms. -1 means no limit; 0 is refused."},
    {"log.retention.minutes", SRV_KEY_INT, NULL, NULL, INT32_MIN, INT32_MAX, NULL,
     "log.retention.ms in minutes, used if that key is not set."},
    {"log.retention.hours", SRV_KEY_INT, "168", "168", INT32_MIN, INT32_MAX, NULL,
     "log.retention.ms in hours, used if neither that key nor log.retention.minutes is set."},
    {"log.retention.bytes", SRV_KEY_LONG, "-1", "-1", INT64_MIN, INT64_MAX, NULL,
     "Default of the topic key retention.bytes."},
    {"log.retention.check.interval.ms", SRV_KEY_LONG, "300000", "300000", 1, INT64_MAX, NULL,
     "Time between checks for segments to delete."},
    {"log.cleanup.policy", SRV_KEY_LIST, "delete", "delete", 0, 0, "compact|delete",
     "Default of the topic key cleanup.policy."},
    {"log.index.size.max.bytes", SRV_KEY_INT, "10485760", "10485760", 4, INT32_MAX, NULL,
     "Default of the topic key segment.index.bytes."},
    {"log.index.interval.bytes", SRV_KEY_INT, "4096", "4096", 0, INT32_MAX, NULL,
     "Default of the topic key index.interval.bytes."},
    {"log.flush.interval.messages", SRV_KEY_LONG, "1", "9223372036854775807", 1, INT64_MAX, NULL,
     "Default of the topic key flush.messages. With 1, a record is on disk before it is "
     "acknowledged."},
    {"log.flush.interval.ms", SRV_KEY_LONG, NULL, NULL, 0, INT64_MAX, NULL,
     "Default of the topic key flush.ms."},
    {"log.flush.scheduler.interval.ms", SRV_KEY_LONG, NULL, NULL, 0, INT64_MAX, NULL,
     "Used as log.flush.interval.ms if that key is not set."},
    {"log.segment.delete.delay.ms", SRV_KEY_LONG, "60000", "60000", 0, INT64_MAX, NULL,
     "Default of the topic key file.delete.delay.ms."},
    {"log.preallocate", SRV_KEY_BOOL, "false", "false", 0, 0, NULL,
     "Default of the topic key preallocate."},
    {"log.message.timestamp.type", SRV_KEY_STRING, "CreateTime", "CreateTime", 0, 0,
     "CreateTime|LogAppendTime", "Default of the topic key message.timestamp.type."},
    {"log.message.timestamp.before.max.ms", SRV_KEY_LONG, "9223372036854775807",
     "9223372036854775807", 0, INT64_MAX, NULL,
     "Default of the topic key message.timestamp.before.max.ms."},
    {"log.message.timestamp.after.max.ms", SRV_KEY_LONG, "3600000", "3600000", 0, INT64_MAX, NULL,
     "Default of the topic key message.timestamp.after.max.ms."},
    {"log.message.timestamp.difference.max.ms", SRV_KEY_LONG, NULL, NULL, 0, INT64_MAX, NULL,
     "Used as log.message.timestamp.before.max.ms and log.message.timestamp.after.max.ms if they "
     "are not set, as before Kafka 4.0."},
    {"message.max.bytes", SRV_KEY_INT, "1048588", "1048588", 0, INT32_MAX, NULL,
     "Default of the topic key max.message.bytes."},
    {"max.decompressed.message.bytes", SRV_KEY_INT, "2147483639", "2147483639", 1, 2147483639, NULL,
     "Default of the topic key max.decompressed.message.bytes."},
    {"compression.type", SRV_KEY_STRING, "producer", "producer", 0, 0,
     "uncompressed|zstd|lz4|snappy|gzip|producer", "Default of the topic key compression.type."},
    {"compression.gzip.level", SRV_KEY_INT, "-1", "-1", -1, 9, NULL,
     "Default of the topic key compression.gzip.level."},
    {"compression.lz4.level", SRV_KEY_INT, "9", "9", 1, 17, NULL,
     "Default of the topic key compression.lz4.level."},
    {"compression.zstd.level", SRV_KEY_INT, "3", "3", -131072, 22, NULL,
     "Default of the topic key compression.zstd.level."},
    {"log.cleaner.enable", SRV_KEY_BOOL, "true", "true", 0, 0, NULL, "Run log compaction."},
    {"log.cleaner.threads", SRV_KEY_INT, "1", "1", 0, INT32_MAX, NULL,
     "0 turns compaction off. Other values make no difference: compaction runs on "
     "kvorum.job.threads."},
    {"log.cleaner.backoff.ms", SRV_KEY_LONG, "15000", "15000", 0, INT64_MAX, NULL,
     "Time that compaction pauses when it finds no work."},
    {"log.cleaner.dedupe.buffer.size", SRV_KEY_LONG, "134217728", "134217728", 1048576, INT64_MAX,
     NULL, "Bytes for the key map of compaction, capped at a share of kvorum.memory.max.bytes."},
    {"log.cleaner.min.cleanable.ratio", SRV_KEY_DOUBLE, "0.5", "0.5", 0, 0, NULL,
     "Default of the topic key min.cleanable.dirty.ratio."},
    {"log.cleaner.delete.retention.ms", SRV_KEY_LONG, "86400000", "86400000", 0, INT64_MAX, NULL,
     "Default of the topic key delete.retention.ms."},
    {"log.cleaner.min.compaction.lag.ms", SRV_KEY_LONG, "0", "0", 0, INT64_MAX, NULL,
     "Default of the topic key min.compaction.lag.ms."},
    {"log.cleaner.max.compaction.lag.ms", SRV_KEY_LONG, "9223372036854775807",
     "9223372036854775807", 1, INT64_MAX, NULL, "Default of the topic key max.compaction.lag.ms."},
    {"min.insync.replicas", SRV_KEY_INT, "2", "1", 1, INT32_MAX, NULL,
     "Default of the topic key min.insync.replicas. If set nowhere, it is 1 for topics with fewer "
     "than three replicas."},
    {"unclean.leader.election.enable", SRV_KEY_BOOL, "false", "false", 0, 0, NULL,
     "Default of the topic key unclean.leader.election.enable."},
    {"replica.lag.time.max.ms", SRV_KEY_LONG, "30000", "30000", 1, INT64_MAX, NULL,
     "A follower leaves the ISR when it has not caught up for this long."},
    {"auto.leader.rebalance.enable", SRV_KEY_BOOL, "true", "true", 0, 0, NULL,
     "Move leadership back to preferred replicas automatically."},
    {"controlled.shutdown.enable", SRV_KEY_BOOL, "true", "true", 0, 0, NULL,
     "Move leadership to other brokers before stopping."},
    {"max.incremental.fetch.session.cache.slots", SRV_KEY_INT, "1000", "1000", 0, INT32_MAX, NULL,
     "The most fetch sessions kept. Together they take at most 4% of kvorum.memory.max.bytes."},
    {"fetch.max.bytes", SRV_KEY_INT, "57671680", "57671680", 1024, INT32_MAX, NULL,
     "The most record bytes in one fetch response. A larger first batch is still returned."},
    {"group.min.session.timeout.ms", SRV_KEY_INT, "6000", "6000", 0, INT32_MAX, NULL,
     "The shortest session timeout that a consumer may request."},
    {"group.max.session.timeout.ms", SRV_KEY_INT, "1800000", "1800000", 1, INT32_MAX, NULL,
     "The longest session timeout that a consumer may request."},
    {"group.initial.rebalance.delay.ms", SRV_KEY_INT, "100", "3000", 0, INT32_MAX, NULL,
     "Time that an empty group waits for more members before its first rebalance."},
    {"group.max.size", SRV_KEY_INT, "2147483647", "2147483647", 1, INT32_MAX, NULL,
     "The most members in a classic group."},
    {"group.consumer.session.timeout.ms", SRV_KEY_INT, "45000", "45000", 1, INT32_MAX, NULL,
     "A member with group.protocol=consumer is removed after this long without a heartbeat."},
    {"group.consumer.min.session.timeout.ms", SRV_KEY_INT, "45000", "45000", 1, INT32_MAX, NULL,
     "The lowest consumer.session.timeout.ms that a group may set."},
    {"group.consumer.max.session.timeout.ms", SRV_KEY_INT, "60000", "60000", 1, INT32_MAX, NULL,
     "The highest consumer.session.timeout.ms that a group may set."},
    {"group.consumer.heartbeat.interval.ms", SRV_KEY_INT, "5000", "5000", 1, INT32_MAX, NULL,
     "Time between heartbeats in a stable consumer group. It is shorter during a rebalance."},
    {"group.consumer.min.heartbeat.interval.ms", SRV_KEY_INT, "5000", "5000", 1, INT32_MAX, NULL,
     "The lowest consumer.heartbeat.interval.ms that a group may set."},
    {"group.consumer.max.heartbeat.interval.ms", SRV_KEY_INT, "15000", "15000", 1, INT32_MAX, NULL,
     "The highest consumer.heartbeat.interval.ms that a group may set."},
    {"group.consumer.assignment.interval.ms", SRV_KEY_INT, "0", "1000", 0, INT32_MAX, NULL,
     "The least time between two assignments of a consumer group."},
    {"group.consumer.min.assignment.interval.ms", SRV_KEY_INT, "0", "0", 0, INT32_MAX, NULL,
     "The lowest consumer.assignment.interval.ms that a group may set."},
    {"group.consumer.max.assignment.interval.ms", SRV_KEY_INT, "15000", "15000", 0, INT32_MAX, NULL,
     "The highest consumer.assignment.interval.ms that a group may set."},
    {"group.consumer.max.size", SRV_KEY_INT, "2147483647", "2147483647", 1, INT32_MAX, NULL,
     "The most members in a group that uses the consumer protocol."},
    {"group.consumer.assignors", SRV_KEY_LIST, "uniform,range", "uniform,range", 0, 0, NULL,
     "The assignors that consumers may choose; the first is the default. Kafka's class names for "
     "these two also work. Other entries are skipped with a warning."},
    {"group.consumer.migration.policy", SRV_KEY_STRING, "bidirectional", "bidirectional", 0, 0,
     "bidirectional|upgrade|downgrade|disabled|BIDIRECTIONAL|UPGRADE|DOWNGRADE|DISABLED",
     "Whether a group with members may change from the classic protocol, and back to it."},
    {"offsets.topic.num.partitions", SRV_KEY_INT, "50", "50", 1, INT32_MAX, NULL,
     "Partitions of __consumer_offsets, used when that topic is created."},
    {"offsets.topic.replication.factor", SRV_KEY_INT, "3", "3", 1, INT16_MAX, NULL,
     "Replicas of __consumer_offsets. If set, groups are unavailable until that many brokers run. "
     "If unset, a cluster with one voter uses 1."},
    {"offsets.retention.minutes", SRV_KEY_INT, "10080", "10080", 1, INT32_MAX, NULL,
     "Committed offsets expire after their group has been empty for this long."},
    {"offsets.retention.check.interval.ms", SRV_KEY_LONG, "600000", "600000", 1, INT64_MAX, NULL,
     "Time between checks for expired offsets."},
    {"offsets.commit.timeout.ms", SRV_KEY_INT, "5000", "5000", 1, INT32_MAX, NULL,
     "The longest wait for an offset commit or a group change to be replicated."},
    {"offset.metadata.max.bytes", SRV_KEY_INT, "4096", "4096", 0, INT32_MAX, NULL,
     "The largest metadata string in an offset commit."},
    {"group.share.session.timeout.ms", SRV_KEY_INT, "45000", "45000", 1, INT32_MAX, NULL,
     "A member of a share group is removed after this long without a heartbeat."},
    {"group.share.min.session.timeout.ms", SRV_KEY_INT, "45000", "45000", 1, INT32_MAX, NULL,
     "The lowest share.session.timeout.ms that a group may set."},
    {"group.share.max.session.timeout.ms", SRV_KEY_INT, "60000", "60000", 1, INT32_MAX, NULL,
     "The highest share.session.timeout.ms that a group may set."},
    {"group.share.heartbeat.interval.ms", SRV_KEY_INT, "5000", "5000", 1, INT32_MAX, NULL,
     "Time between the heartbeats of a share consumer."},
    {"group.share.min.heartbeat.interval.ms", SRV_KEY_INT, "5000", "5000", 1, INT32_MAX, NULL,
     "The lowest share.heartbeat.interval.ms that a group may set."},
    {"group.share.max.heartbeat.interval.ms", SRV_KEY_INT, "15000", "15000", 1, INT32_MAX, NULL,
     "The highest share.heartbeat.interval.ms that a group may set."},
    {"group.share.max.size", SRV_KEY_INT, "200", "200", 1, 1000, NULL,
     "The most members in a share group."},
    {"group.share.delivery.count.limit", SRV_KEY_INT, "5", "5", 2, 25, NULL,
     "Delivery attempts before a share group archives a record."},
    {"group.share.min.delivery.count.limit", SRV_KEY_INT, "2", "2", 2, 25, NULL,
     "The lowest share.delivery.count.limit that a group may set."},
    {"group.share.max.delivery.count.limit", SRV_KEY_INT, "10", "10", 2, 25, NULL,
     "The highest share.delivery.count.limit that a group may set."},
    {"group.share.record.lock.duration.ms", SRV_KEY_INT, "30000", "30000", 1000, 3600000, NULL,
     "How long a share consumer holds a record unless it renews the lock."},
    {"group.share.min.record.lock.duration.ms", SRV_KEY_INT, "15000", "15000", 1000, 3600000, NULL,
     "The lowest share.record.lock.duration.ms that a group may set."},
    {"group.share.max.record.lock.duration.ms", SRV_KEY_INT, "60000", "60000", 1000, 3600000, NULL,
     "The highest share.record.lock.duration.ms that a group may set."},
    {"group.share.partition.max.record.locks", SRV_KEY_INT, "2000", "2000", 100, 10000, NULL,
     "The most delivered but unfinished records per partition and share group."},
    {"group.share.min.partition.max.record.locks", SRV_KEY_INT, "100", "100", 100, 10000, NULL,
     "The lowest share.partition.max.record.locks that a group may set."},
    {"group.share.max.partition.max.record.locks", SRV_KEY_INT, "4000", "4000", 100, 10000, NULL,
     "The highest share.partition.max.record.locks that a group may set."},
    {"group.share.max.share.sessions", SRV_KEY_INT, "2000", "2000", 1, INT32_MAX, NULL,
     "The most share consumers that fetch from this broker."},
    {"share.coordinator.state.topic.num.partitions", SRV_KEY_INT, "50", "50", 1, INT32_MAX, NULL,
     "Partitions of __share_group_state, used when that topic is created."},
    {"share.coordinator.state.topic.replication.factor", SRV_KEY_INT, "3", "3", 1, INT16_MAX, NULL,
     "Replicas of __share_group_state. If set, share groups get no records until that many brokers "
     "run. If unset, as for __consumer_offsets."},
    {"share.coordinator.state.topic.min.isr", SRV_KEY_INT, "2", "2", 1, INT32_MAX, NULL,
     "min.insync.replicas of __share_group_state, used when that topic is created. If unset, as "
     "for other topics."},
    {"share.coordinator.state.topic.segment.bytes", SRV_KEY_INT, "16777216", "104857600", 1,
     INT32_MAX, NULL,
     "segment.bytes of __share_group_state, used when that topic is created. Values below 1 MiB "
     "count as 1 MiB."},
    {"share.coordinator.write.timeout.ms", SRV_KEY_INT, "5000", "5000", 1, INT32_MAX, NULL,
     "The longest wait for a share group's acknowledgements and deliveries to be replicated."},
    {"errors.deadletterqueue.auto.create.topics.enable", SRV_KEY_BOOL, "false", "false", 0, 0, NULL,
     "Create the dead-letter topic of a share group if it does not exist."},
    {"errors.deadletterqueue.topic.name.prefix", SRV_KEY_STRING, "dlq.", "dlq.", 0, 0, NULL,
     "Names of dead-letter topics must start with this. Empty allows any name."},
    {"transaction.state.log.num.partitions", SRV_KEY_INT, "50", "50", 1, INT32_MAX, NULL,
     "Partitions of __transaction_state, used when that topic is created."},
    {"transaction.state.log.replication.factor", SRV_KEY_INT, "3", "3", 1, INT16_MAX, NULL,
     "Replicas of __transaction_state. If set, transactions are unavailable until that many "
     "brokers run. If unset, as for __consumer_offsets."},
    {"transaction.state.log.min.isr", SRV_KEY_INT, "2", "2", 1, INT32_MAX, NULL,
     "min.insync.replicas of __transaction_state, used when that topic is created. If unset, as "
     "for other topics."},
    {"transaction.max.timeout.ms", SRV_KEY_INT, "900000", "900000", 1, INT32_MAX, NULL,
     "The longest transaction.timeout.ms that a producer may ask for."},
    {"transactional.id.expiration.ms", SRV_KEY_INT, "604800000", "604800000", 1, INT32_MAX, NULL,
     "A transactional id expires after this time without a transaction."},
    {"transaction.remove.expired.transaction.cleanup.interval.ms", SRV_KEY_INT, "3600000",
     "3600000", 1, INT32_MAX, NULL, "Time between checks for expired transactional ids."},
    {"producer.id.expiration.ms", SRV_KEY_INT, "86400000", "86400000", 1, INT32_MAX, NULL,
     "A partition forgets an idempotent producer that has not written for this long."},
    {"authorizer.class.name", SRV_KEY_STRING, "", "", 0, 0, NULL,
     "org.apache.kafka.metadata.authorizer.StandardAuthorizer turns on access control lists. So "
     "does the name of Kafka's older AclAuthorizer. Empty allows everything."},
    {"super.users", SRV_KEY_STRING, NULL, NULL, 0, 0, NULL,
     "Principals to which no ACL applies, separated by semicolons: User:admin;User:ops."},
    {"allow.everyone.if.no.acl.found", SRV_KEY_BOOL, "false", "false", 0, 0, NULL,
     "Whether the authorizer allows everything on a resource that no ACL covers."},
    {"security.inter.broker.protocol", SRV_KEY_STRING, "PLAINTEXT", "PLAINTEXT", 0, 0, NULL,
     "With SSL or SASL_SSL, the controller listener uses mutual TLS, if need be with the stores of "
     "the listener that has this protocol."},
    {"inter.broker.listener.name", SRV_KEY_STRING, NULL, NULL, 0, 0, NULL,
     "If this listener has TLS, the controller listener uses mutual TLS too. Replication always "
     "uses the controller listener."},
    {"ssl.keystore.location", SRV_KEY_STRING, NULL, NULL, 0, 0, NULL,
     "A PEM, PKCS12 or JKS file with the certificate chain and the private key, up to 4 MiB. It is "
     "reloaded when it changes."},
    {"ssl.keystore.password", SRV_KEY_PASSWORD, NULL, NULL, 0, 0, NULL,
     "The password of a PKCS12 or JKS key store."},
    {"ssl.key.password", SRV_KEY_PASSWORD, NULL, NULL, 0, 0, NULL,
     "The password of a PEM or JKS private key. Defaults to ssl.keystore.password."},
    {"ssl.key.location", SRV_KEY_STRING, NULL, NULL, 0, 0, NULL,
     "A PEM file with the private key, if ssl.keystore.location holds only certificates. Not a "
     "Kafka key."},
    {"ssl.keystore.key", SRV_KEY_PASSWORD, NULL, NULL, 0, 0, NULL, "The private key as PEM text."},
    {"ssl.keystore.certificate.chain", SRV_KEY_PASSWORD, NULL, NULL, 0, 0, NULL,
     "The certificate chain as PEM text, in place of ssl.keystore.location."},
    {"ssl.truststore.location", SRV_KEY_STRING, NULL, NULL, 0, 0, NULL,
     "A PEM, PKCS12 or JKS file with the CAs of clients and other nodes. It is reloaded when it "
     "changes."},
    {"ssl.truststore.password", SRV_KEY_PASSWORD, NULL, NULL, 0, 0, NULL,
     "The password of a PKCS12 or JKS trust store."},
    {"ssl.truststore.certificates", SRV_KEY_PASSWORD, NULL, NULL, 0, 0, NULL,
     "The trusted CAs as PEM text, in place of ssl.truststore.location."},
    {"ssl.keystore.filename", SRV_KEY_STRING, NULL, NULL, 0, 0, NULL,
     "ssl.keystore.location as a file in /etc/kafka/secrets, as in the Apache and Confluent "
     "images."},
    {"ssl.truststore.filename", SRV_KEY_STRING, NULL, NULL, 0, 0, NULL,
     "ssl.truststore.location as a file in /etc/kafka/secrets."},
    {"ssl.keystore.credentials", SRV_KEY_STRING, NULL, NULL, 0, 0, NULL,
     "A file that holds ssl.keystore.password: an absolute path, or a name in /etc/kafka/secrets."},
    {"ssl.key.credentials", SRV_KEY_STRING, NULL, NULL, 0, 0, NULL,
     "A file that holds ssl.key.password: an absolute path, or a name in /etc/kafka/secrets."},
    {"ssl.truststore.credentials", SRV_KEY_STRING, NULL, NULL, 0, 0, NULL,
     "A file that holds ssl.truststore.password: an absolute path, or a name in "
     "/etc/kafka/secrets."},
    {"certificate.password", SRV_KEY_PASSWORD, NULL, NULL, 0, 0, NULL,
     "The default password of both stores, as in the Bitnami image."},
    {"ssl.client.auth", SRV_KEY_STRING, "none", "none", 0, 0, NULL,
     "Whether clients show a certificate: none, requested or required. A SASL_SSL listener uses "
     "only listener.name.NAME.ssl.client.auth. Nodes always show one."},
    {"ssl.principal.mapping.rules", SRV_KEY_STRING, "DEFAULT", "DEFAULT", 0, 0, NULL,
     "Rules that turn a client certificate's subject into a user name: "
     "RULE:pattern/replacement/[LU] or DEFAULT. The first match applies."},
    {"ssl.enabled.protocols", SRV_KEY_LIST, "TLSv1.2,TLSv1.3", "TLSv1.2,TLSv1.3", 0, 0, NULL,
     "The TLS versions to accept. Versions before 1.2 are never accepted."},
    {"ssl.cipher.suites", SRV_KEY_LIST, NULL, NULL, 0, 0, NULL,
     "The cipher suites to accept, by their IANA names. The default is AES-GCM and "
     "ChaCha20-Poly1305 with forward secrecy."},
    {"kvorum.peer.certificate.names", SRV_KEY_LIST, NULL, NULL, 0, 0, NULL,
     "The name that each node's certificate must have, as id@name or *@name. The default is a "
     "voter's host. Not used for certificates with a kvorum:node:ID URI."},
    {"kvorum.peer.tls.mode", SRV_KEY_STRING, NULL, NULL, 0, 0, "accept|connect|require",
     "The step of a rolling move to TLS between nodes. accept admits both and connects in "
     "plaintext; connect admits both and connects with TLS; require, the default with TLS, admits "
     "only TLS."},
    {"kvorum.ssl.reload.interval.ms", SRV_KEY_INT, "5000", NULL, 50, INT32_MAX, NULL,
     "Time between checks for changed key stores and trust stores."},
    {"kvorum.ssl.handshake.timeout.ms", SRV_KEY_INT, "10000", NULL, 100, INT32_MAX, NULL,
     "A connection is closed if its TLS handshake takes longer."},
    {"kvorum.ssl.handshakes.per.ip.max", SRV_KEY_INT, "1024", NULL, 1, INT32_MAX, NULL,
     "The most unfinished TLS handshakes of one client address. Further connections are closed."},
    {"cluster.id", SRV_KEY_STRING, NULL, NULL, 0, 0, NULL,
     "The id of the cluster to create or join, up to 63 characters (CLUSTER_ID). If unset, a new "
     "cluster generates one."},
    {"kvorum.create.topics", SRV_KEY_STRING, NULL, NULL, 0, 0, NULL,
     "Topics to create at start if they are missing, each as "
     "name:partitions:replicas[:cleanup.policy] (KAFKA_CREATE_TOPICS)."},
    {"kvorum.create.topics.separator", SRV_KEY_STRING, ",", NULL, 0, 0, NULL,
     "Characters that separate the entries of kvorum.create.topics, in addition to white space "
     "(KAFKA_CREATE_TOPICS_SEPARATOR)."},
    {"kvorum.memory.max.bytes", SRV_KEY_LONG, "268435456", NULL, 16777216, INT64_MAX, NULL,
     "Memory budget for requests, responses, caches and groups. When it is used up, the broker "
     "pauses reading from clients. If unset, it grows with socket.request.max.bytes and shrinks to "
     "fit the container's memory limit."},
    {"kvorum.found.without.absent.voters", SRV_KEY_BOOL, "false", NULL, 0, 0, NULL,
     "Create a new cluster once a majority of the voters has met, without waiting for all. Use it "
     "for the first start only."},
    {"kvorum.stop.timeout.ms", SRV_KEY_LONG, "30000", NULL, 0, 3600000, NULL,
     "The longest time that a controlled shutdown may take."},
    {"kvorum.reserve.bytes", SRV_KEY_LONG, "67108864", NULL, 0, 4294967295, NULL,
     "Disk space reserved so that the metadata log can still be written on a full disk."},
    {"kvorum.scrub.interval.ms", SRV_KEY_LONG, "604800000", NULL, 0, INT64_MAX, NULL,
     "Time between scans of all closed segments for corruption. 0 turns them off."},
    {"kvorum.http.listener", SRV_KEY_STRING, NULL, NULL, 0, 0, NULL,
     "Serve the web console, metrics and probes at HOST:PORT or https://HOST:PORT. Off if unset."},
    {"kvorum.http.advertised.urls", SRV_KEY_LIST, NULL, NULL, 0, 0, NULL,
     "The URLs at which browsers and Prometheus reach this node, if they differ from the listener. "
     "An open page moves to the first when its own node fails."},
    {"kvorum.http.client.listener", SRV_KEY_STRING, NULL, NULL, 0, 0, NULL,
     "The listener through which the console reads the cluster. If unset, a secured cluster uses "
     "one with SASL. Without SASL, every visitor is User:ANONYMOUS."},
    {"kvorum.log.level", SRV_KEY_STRING, "info", NULL, 0, 0, "debug|info|warn|error",
     "The lowest level that is logged."},
    {"kvorum.log.format", SRV_KEY_STRING, "text", NULL, 0, 0, "text|json",
     "The format of log lines on standard error."},
    {"kvorum.job.threads", SRV_KEY_INT, "4", NULL, 1, 16, NULL,
     "Threads for recovery, compaction, snapshots, and validating or recompressing large batches."},
    {"kvorum.reader.threads", SRV_KEY_INT, "2", NULL, 1, 16, NULL,
     "Threads that read records that are not in the page cache."},
};

static const char *const type_names[] = {
    [SRV_KEY_INT] = "int",           [SRV_KEY_LONG] = "long",     [SRV_KEY_BOOL] = "boolean",
    [SRV_KEY_DOUBLE] = "double",     [SRV_KEY_STRING] = "string", [SRV_KEY_LIST] = "list",
    [SRV_KEY_PASSWORD] = "password",
};

const struct srv_key *srv_keys(size_t *ret_count)
{
    *ret_count = sizeof(keys) / sizeof(keys[0]);
    return keys;
}

int srv_key_find(const char *name)
{
    for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++) {
        if (strcmp(keys[i].name, name) == 0)
            return (int)i;
    }
    return -1;
}

const char *srv_key_default(const char *name)
{
    int index = srv_key_find(name);
    KB_ASSERT(index >= 0);
    return keys[index].default_value;
}

const char *srv_key_type_name(enum srv_key_type type)
{
    return (unsigned)type <= SRV_KEY_LIST ? type_names[type] : "?";
}

/* ---- the nearest name ---- */

#define NAME_MAX_ 96 /* longer ones are not compared */

static size_t min3(size_t a, size_t b, size_t c)
{
    size_t m = a < b ? a : b;
    return m < c ? m : c;
}

/* Levenshtein distance. */
static size_t distance(const char *a, const char *b)
{
    size_t row[NAME_MAX_ + 1];
    size_t size_a = strlen(a);
    size_t size_b = strlen(b);
    if (size_a > NAME_MAX_ || size_b > NAME_MAX_)
        return SIZE_MAX;
    for (size_t j = 0; j <= size_b; j++)
        row[j] = j;
    for (size_t i = 1; i <= size_a; i++) {
        size_t diagonal = row[0];
        row[0] = i;
        for (size_t j = 1; j <= size_b; j++) {
            size_t above = row[j];
            row[j] = min3(above + 1, row[j - 1] + 1,
                          diagonal + (tolower((unsigned char)a[i - 1]) != b[j - 1]));
            diagonal = above;
        }
    }
    return row[size_b];
}

static void keep_if_nearer(const char *name, const char *candidate, const char **best,
                           size_t *best_size)
{
    size_t a = strlen(name);
    size_t b = strlen(candidate);
    if ((a > b ? a - b : b - a) >= *best_size)
        return; /* so many insertions alone */
    size_t d = distance(name, candidate);
    if (d < *best_size) {
        *best = candidate;
        *best_size = d;
    }
}

/* A topic's name of a config that brokers know with "log." before it; NULL if it is none. */
static const char *topic_key(const char *name)
{
    for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++) {
        if (strncmp(keys[i].name, "log.", 4) == 0 && strcmp(keys[i].name + 4, name) == 0)
            return keys[i].name;
    }
    return NULL;
}

const char *srv_key_nearest(const char *name)
{
    const char *best = topic_key(name);
    if (best != NULL)
        return best;
    size_t limit = strlen(name) / 4 > 2 ? strlen(name) / 4 : 2;
    size_t best_size = limit + 1;
    size_t n_ignored = 0;
    const struct srv_ignored_key *ignored = srv_ignored_keys(&n_ignored);
    for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++)
        keep_if_nearer(name, keys[i].name, &best, &best_size);
    for (size_t i = 0; i < n_ignored; i++)
        keep_if_nearer(name, ignored[i].name, &best, &best_size);
    size_t n_refused = 0;
    const struct srv_refused_key *refused = srv_refused_keys(&n_refused);
    for (size_t i = 0; i < n_refused; i++)
        keep_if_nearer(name, refused[i].name, &best, &best_size);
    return best;
}
