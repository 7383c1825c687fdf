/* The table of the keys of server.properties. */
#include "coordinator/metadata/config/settings.h"

#include <string.h>

#include "coordinator/metadata/address.h"
#include "proto/base/assert.h"

#define ONCE_ALL_HAVE_IT "A shorter value applies only when all brokers have it."
#define KEY(name, type, default_value, doc)                                                        \
    .info = {(name), META_TYPE_##type, (default_value), NULL, (doc)}
#define NUMBER(name, type, default_value, low, high, doc)                                          \
    KEY(name, type, default_value, doc), .min = (low), .max = (high)
/* The type, range and default are those of the topic key that has this broker_name. */
#define TOPIC_DEFAULT(name_) .info.name = (name_), .topic_default = true

static const struct meta_key settings[] = {
    {KEY("process.roles", LIST, NULL,
         "A broker holds partitions, and a controller may be a voter. If unset, the node is a "
         "broker, and also a controller unless the list of voters omits it."),
     .choices = "broker|controller"},
    {NUMBER("node.id", INT, NULL, 0, INT32_MAX,
            "The id of this node, unique in the cluster. A single broker defaults to 1.")},
    {NUMBER("broker.id", INT, NULL, -1, INT32_MAX, "Older name of node.id.")},
    {KEY("broker.rack", STRING, NULL,
         "The rack of this broker. Replicas of new partitions are spread over racks.")},
    {KEY("replica.selector.class", STRING, NULL,
         "org.apache.kafka.common.replica.RackAwareReplicaSelector sends consumers to an in-sync "
         "replica in their client.rack. With any other value they fetch from the leader.")},
    {KEY("controller.quorum.voters", LIST, NULL,
         "The voters of a new cluster as id@host:port, an odd number up to 15. A node that is not "
         "listed joins through them. Without voters or bootstrap servers, the node is a cluster of "
         "its own.")},
    {KEY("controller.quorum.bootstrap.servers", LIST, NULL,
         "The controllers as host:port, used if no voters are listed. They become the voters of a "
         "new cluster, so its controllers must list all of them. A node that joins later needs "
         "one.")},
    {KEY("kvorum.initial.controllers", LIST, NULL,
         "The voters as id@host:port:directory-id (KAFKA_INITIAL_CONTROLLERS), used if "
         "controller.quorum.voters is not set. The directory ids are not used.")},
    {NUMBER("kvorum.bootstrap.delay.ms", INT, "500", 0, INT32_MAX,
            "An empty node that lists no other node and has a fixed controller port waits this "
            "long for an existing cluster to contact it, before it forms a new one.")},
    {KEY("kvorum.bootstrap.wait.for", LIST, "",
         "The controller listeners of the nodes that are not listed as voters, as host:port. "
         "Empty voters form a new cluster only after all of these have responded without one.")},
    {NUMBER("controller.quorum.fetch.timeout.ms", INT, "1000", 300, INT32_MAX,
            "A voter starts an election after this time without a message from the Raft leader."),
     .kafka_default = "2000"},
    {KEY("controller.listener.names", LIST, "CONTROLLER",
         "The listener for Raft and heartbeats, and for replication from a node that has one. Only "
         "the first name is used.")},
    {NUMBER("broker.heartbeat.interval.ms", INT, "300", 50, INT32_MAX,
            "Time between a broker's heartbeats to the controller. If unset and too long for "
            "broker.session.timeout.ms, it is a fifth of that."),
     .kafka_default = "2000"},
    {NUMBER("broker.session.timeout.ms", INT, "8000", 300, INT32_MAX,
            "The controller replaces a silent broker's leaders after this time. A silent follower "
            "leaves its ISRs after 3/16 of it, but no less than 1.5 s. It must cover two heartbeat "
            "intervals; if unset, it is at least 4.5 intervals."),
     .kafka_default = "9000"},
    {NUMBER("metadata.log.max.record.bytes.between.snapshots", LONG, "20971520", 1, INT64_MAX,
            "Bytes of new metadata records that trigger a snapshot.")},
    {KEY("listeners", LIST, "PLAINTEXT://:9092",
         "The addresses to bind, as NAME://host:port, up to 16. If unset, the ports of "
         "advertised.listeners are bound on all addresses. Outside a container, a broker with no "
         "settings binds only localhost.")},
    {KEY("advertised.listeners", LIST, NULL,
         "The addresses given to clients, as NAME://host:port. Defaults to listeners. An empty "
         "host means this machine's fully qualified name.")},
    {KEY("host.name", STRING, NULL,
         "The host to bind if neither listeners nor advertised.listeners is set, as before Kafka "
         "3.0.")},
    {NUMBER("port", INT, NULL, 0, 65535,
            "The port to bind if neither listeners nor advertised.listeners is set, as before "
            "Kafka 3.0.")},
    {KEY("advertised.host.name", STRING, NULL,
         "The advertised host of the first client listener if advertised.listeners is not set.")},
    {NUMBER(
        "advertised.port", INT, NULL, 0, 65535,
        "The advertised port of the first client listener if advertised.listeners is not set.")},
    {KEY("listener.security.protocol.map", STRING,
         "PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL",
         "The protocol of each listener, as NAME:PROTOCOL. Plaintext listeners may be left out if "
         "no listener is secured and the map has no secured entries beyond the default ones.")},
    {NUMBER("socket.request.max.bytes", INT, "104857600", 1, INT32_MAX,
            "The largest request accepted. If unset, it shrinks to fit a smaller "
            "kvorum.memory.max.bytes.")},
    {NUMBER("max.connections", INT, "2147483647", 1, INT32_MAX,
            "The most client connections that this broker accepts."),
     .dynamic = true},
    {NUMBER("max.connections.per.ip", INT, "2147483647", 0, INT32_MAX,
            "The most client connections from one address. With 0, only the addresses in "
            "max.connections.per.ip.overrides may connect."),
     .dynamic = true},
    {KEY("max.connections.per.ip.overrides", STRING, "",
         "Other limits for some addresses or host names, as in app-1:100,10.0.0.7:0."),
     .check = meta_address_limits_check, .dynamic = true},
    {NUMBER("connections.max.idle.ms", LONG, "600000", -1, INT64_MAX,
            "Client connections are closed after this idle time. -1 keeps them open.")},
    {KEY("sasl.enabled.mechanisms", LIST, NULL,
         "The mechanisms of SASL listeners: PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER, "
         "GSSAPI. The default is GSSAPI or, with kvorum.initial.user or kvorum.initial.users.file, "
         "both SCRAM mechanisms.")},
    {KEY("sasl.jaas.config", PASSWORD, NULL,
         "A JAAS entry with the users of PLAIN or the keytab of GSSAPI, usually set with the "
         "prefix listener.name.NAME.MECHANISM.")},
    {KEY("kvorum.sasl.jaas.file", STRING, NULL,
         "A JAAS file with the section KafkaServer. KAFKA_OPTS sets it by "
         "-Djava.security.auth.login.config.")},
    {KEY("kvorum.initial.user", STRING, NULL,
         "A SCRAM user to create if the cluster has never had one. Set it on every node.")},
    {KEY("kvorum.initial.password.file", STRING, NULL,
         "A file whose only line is the first password of kvorum.initial.user.")},
    {KEY("kvorum.initial.users.file", STRING, NULL,
         "A file with SCRAM users to create if the cluster has never had one. Each line has the "
         "syntax of kvorum format --add-scram. kvorum init writes one without passwords.")},
    {KEY("client.users", LIST, NULL,
         "The Bitnami image's users (KAFKA_CLIENT_USERS). They become the first SCRAM users, and "
         "the users of PLAIN unless JAAS names any.")},
    {KEY("client.passwords", PASSWORD, NULL,
         "The passwords of client.users, separated by commas.")},
    {KEY("sasl.mechanism.controller.protocol", STRING, NULL,
         "PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512: whose JAAS entry has this node's user name and "
         "password for a controller listener with SASL. The default is the first that has them.")},
    {KEY("sasl.mechanism.inter.broker.protocol", STRING, NULL,
         "The same for an inter-broker listener with SASL.")},
    {KEY("controller.user", STRING, "controller_user",
         "The Bitnami image's user for the controller listener, unless JAAS names one.")},
    {KEY("controller.password", PASSWORD, NULL, "The password of controller.user.")},
    {KEY("inter.broker.user", STRING, "inter_broker_user",
         "The Bitnami image's user for the inter-broker listener, unless JAAS names one.")},
    {KEY("inter.broker.password", PASSWORD, NULL, "The password of inter.broker.user.")},
    {KEY("kvorum.peer.users", STRING, NULL,
         "The principals that may act as nodes besides this node's own, separated by semicolons. "
         "With an authorizer, the default is super.users.")},
    {KEY("kvorum.peer.sasl.mode", STRING, NULL,
         "accept also admits nodes without a login, for a rolling move to SASL. require admits "
         "none. By default, only a certificate that is bound to the node replaces the login."),
     .choices = "accept|require"},
    {KEY("sasl.kerberos.service.name", STRING, NULL,
         "The first part of the broker's Kerberos principal. If the JAAS entry names no principal, "
         "every key of this service in the keytab is used. If unset, it is the entry's "
         "serviceName, or kafka.")},
    {KEY("sasl.kerberos.principal.to.local.rules", LIST, "DEFAULT",
         "Rules that turn a Kerberos principal into a user name. The first match applies. DEFAULT "
         "takes the first part of a principal in the default realm.")},
    {KEY("sasl.oauthbearer.jwks.endpoint.url", STRING, NULL,
         "The https, http or file URL of the keys that sign OAUTHBEARER tokens.")},
    {NUMBER(
        "sasl.oauthbearer.jwks.endpoint.refresh.ms", LONG, "3600000", 1, INT64_MAX,
        "How often the signing keys are reloaded. A token with an unknown key also reloads them.")},
    {KEY("sasl.oauthbearer.expected.issuer", STRING, NULL,
         "The issuer that a token must name. It is required, unless any issuer is allowed.")},
    {KEY("sasl.oauthbearer.expected.audience", LIST, NULL,
         "A token must name one of these audiences. If unset, it must name none.")},
    {KEY("sasl.oauthbearer.allow.unverified.issuer", BOOLEAN, "false",
         "Without an expected issuer, accept any issuer. Otherwise the node does not start.")},
    {KEY("sasl.oauthbearer.allow.unverified.audience", BOOLEAN, "false",
         "Without an expected audience, accept any audience.")},
    {KEY("sasl.oauthbearer.sub.claim.name", STRING, "sub", "The claim that holds the user name.")},
    {KEY("kvorum.sasl.oauthbearer.fallback.claim", STRING, NULL,
         "The claim that holds the user name in tokens that lack the first, such as a service's.")},
    {KEY("kvorum.sasl.oauthbearer.allow.id.tokens", BOOLEAN, "false",
         "With kvorum.http.oidc.token=id, accept the console's ID tokens from Kafka clients and in "
         "the schema registry too.")},
    {KEY("kvorum.sasl.oauthbearer.allow.unverified.email", BOOLEAN, "false",
         "Accept an e-mail address as the user name even if the provider has not verified it.")},
    {KEY("kvorum.sasl.oauthbearer.roles.claim", STRING, NULL,
         "The claim that lists the user's roles, such as groups or realm_access.roles. Each gives "
         "the principal Role:NAME, for ACLs and super.users.")},
    {NUMBER("sasl.oauthbearer.clock.skew.seconds", INT, "30", 0, INT32_MAX,
            "The tolerance for a token's start and expiry.")},
    {KEY("kvorum.sasl.oauthbearer.allow.unsigned", BOOLEAN, "false",
         "Accept unsigned tokens if there are no signing keys. Anyone can then log in as any "
         "user.")},
    {NUMBER("sasl.server.max.receive.size", INT, "65536", 0, INT32_MAX,
            "The largest request with an OAUTHBEARER or Kerberos token. Other requests before "
            "login may have 8 KiB."),
     .kafka_default = "524288"},
    {NUMBER("connections.max.reauth.ms", LONG, "0", 0, INT64_MAX,
            "Clients must log in again within this time. With 0, only a token's expiry ends a "
            "session.")},
    {NUMBER("connection.failed.authentication.delay.ms", INT, "100", 0, INT32_MAX,
            "The delay before a failed SASL login is reported.")},
    {NUMBER("kvorum.sasl.login.timeout.ms", INT, "10000", 1, INT32_MAX,
            "A connection that has not logged in after this time is closed.")},
    {NUMBER("kvorum.sasl.max.logins.per.address", INT, "1000", 1, INT32_MAX,
            "How many connections from one address may be logging in at once.")},
    {NUMBER("num.partitions", INT, "1", 1, INT32_MAX,
            "Partitions of a topic that is created without a partition count.")},
    {NUMBER("default.replication.factor", INT, "3", 1, INT16_MAX,
            "Replicas of a topic that is created without a replication factor. If unset, a cluster "
            "of fewer than three brokers uses fewer."),
     .kafka_default = "1"},
    {KEY("auto.create.topics.enable", BOOLEAN, "true",
         "Create a missing topic when a client asks for its metadata.")},
    {KEY("delete.topic.enable", BOOLEAN, "true", "Allow topics to be deleted.")},
    {KEY("log.dir", LIST, NULL, "The log directories, if log.dirs is not set.")},
    {KEY("log.dirs", LIST, "kvorum-data",
         "The directories for partitions, one for each disk and at most 32. In a container, the "
         "default is a mounted Kafka volume or /var/lib/kvorum.")},
    {KEY("metadata.log.dir", STRING, NULL,
         "The directory for the metadata log. The default is the first of log.dirs. The node stops "
         "if this directory fails.")},
    {NUMBER("log.dir.failure.timeout.ms", LONG, "30000", 1, INT64_MAX,
            "A broker that leads partitions in a failed log directory exits if the controller has "
            "not recorded the failure within this time.")},
    {TOPIC_DEFAULT("log.segment.bytes")},
    {TOPIC_DEFAULT("log.roll.ms")},
    {NUMBER("log.roll.hours", INT, "168", 1, INT32_MAX,
            "log.roll.ms in hours, used if that key is not set.")},
    {TOPIC_DEFAULT("log.roll.jitter.ms")},
    {NUMBER("log.roll.jitter.hours", INT, "0", 0, INT32_MAX,
            "log.roll.jitter.ms in hours, used if that key is not set.")},
    {TOPIC_DEFAULT("log.retention.ms"),
     .info.doc = "-1 means no limit; 0 is refused. " ONCE_ALL_HAVE_IT},
    {NUMBER("log.retention.minutes", INT, NULL, INT32_MIN, INT32_MAX,
            "log.retention.ms in minutes, used if that key is not set. " ONCE_ALL_HAVE_IT)},
    {NUMBER("log.retention.hours", INT, "168", INT32_MIN, INT32_MAX,
            "log.retention.ms in hours, used if neither that key nor log.retention.minutes is "
            "set. " ONCE_ALL_HAVE_IT)},
    {TOPIC_DEFAULT("log.retention.bytes"), .info.doc = ONCE_ALL_HAVE_IT},
    {NUMBER("log.retention.check.interval.ms", LONG, "300000", 1, INT64_MAX,
            "Time between checks for segments to delete.")},
    {TOPIC_DEFAULT("log.cleanup.policy")},
    {TOPIC_DEFAULT("log.index.size.max.bytes")},
    {TOPIC_DEFAULT("log.index.interval.bytes")},
    {TOPIC_DEFAULT("log.flush.interval.messages"),
     .info.doc = "With 1, a record is on disk before it is acknowledged.",
     .kafka_default = "9223372036854775807"},
    {TOPIC_DEFAULT("log.flush.interval.ms")},
    {NUMBER("log.flush.scheduler.interval.ms", LONG, NULL, 0, INT64_MAX,
            "Used as log.flush.interval.ms if that key is not set.")},
    {TOPIC_DEFAULT("log.segment.delete.delay.ms")},
    {TOPIC_DEFAULT("log.preallocate")},
    {TOPIC_DEFAULT("log.message.timestamp.type")},
    {TOPIC_DEFAULT("log.message.timestamp.before.max.ms")},
    {TOPIC_DEFAULT("log.message.timestamp.after.max.ms")},
    {NUMBER("log.message.timestamp.difference.max.ms", LONG, NULL, 0, INT64_MAX,
            "Used as log.message.timestamp.before.max.ms and log.message.timestamp.after.max.ms if "
            "they are not set, as before Kafka 4.0.")},
    {TOPIC_DEFAULT("message.max.bytes")},
    {TOPIC_DEFAULT("max.decompressed.message.bytes")},
    {TOPIC_DEFAULT("compression.type")},
    {TOPIC_DEFAULT("compression.gzip.level")},
    {TOPIC_DEFAULT("compression.lz4.level")},
    {TOPIC_DEFAULT("compression.zstd.level")},
    {KEY("log.cleaner.enable", BOOLEAN, "true", "Run log compaction.")},
    {NUMBER("log.cleaner.threads", INT, "1", 0, INT32_MAX,
            "0 turns compaction off. Other values make no difference: compaction runs on "
            "kvorum.job.threads.")},
    {NUMBER("log.cleaner.backoff.ms", LONG, "15000", 0, INT64_MAX,
            "Time that compaction pauses when it finds no work."),
     .dynamic = true},
    {NUMBER("log.cleaner.dedupe.buffer.size", LONG, "134217728", 1048576, INT64_MAX,
            "Bytes for the key map of compaction, capped at a share of kvorum.memory.max.bytes."),
     .dynamic = true},
    {TOPIC_DEFAULT("log.cleaner.min.cleanable.ratio")},
    {TOPIC_DEFAULT("log.cleaner.delete.retention.ms")},
    {TOPIC_DEFAULT("log.cleaner.min.compaction.lag.ms")},
    {TOPIC_DEFAULT("log.cleaner.max.compaction.lag.ms")},
    {TOPIC_DEFAULT("min.insync.replicas"),
     .info.doc = "If set nowhere, it is 1 for topics with fewer than three replicas.",
     .kafka_default = "1"},
    {TOPIC_DEFAULT("unclean.leader.election.enable")},
    {NUMBER("replica.lag.time.max.ms", LONG, "30000", 1, INT64_MAX,
            "A follower leaves the ISR when it has not caught up for this long. A silent one "
            "leaves sooner: see broker.session.timeout.ms.")},
    {KEY("auto.leader.rebalance.enable", BOOLEAN, "true",
         "Move leadership back to preferred replicas automatically.")},
    {NUMBER("leader.imbalance.check.interval.seconds", LONG, "30", 0, INT64_MAX,
            "Leaderships return to a broker no sooner than this after its start, and about this "
            "long at most after its replicas have caught up."),
     .kafka_default = "300"},
    {KEY("controlled.shutdown.enable", BOOLEAN, "true",
         "Move leadership to other brokers before stopping.")},
    {NUMBER(
        "max.incremental.fetch.session.cache.slots", INT, "1000", 0, INT32_MAX,
        "The most fetch sessions kept. Together they take at most 4% of kvorum.memory.max.bytes.")},
    {NUMBER(
        "fetch.max.bytes", INT, "57671680", 1024, INT32_MAX,
        "The most record bytes in one fetch response. A larger first batch is still returned.")},
    {NUMBER("group.min.session.timeout.ms", INT, "6000", 0, INT32_MAX,
            "The shortest session timeout that a consumer may request.")},
    {NUMBER("group.max.session.timeout.ms", INT, "1800000", 1, INT32_MAX,
            "The longest session timeout that a consumer may request.")},
    {NUMBER("group.initial.rebalance.delay.ms", INT, "3000", 0, INT32_MAX,
            "Time that an empty group waits for more members before its first rebalance.")},
    {NUMBER("group.max.size", INT, "2147483647", 1, INT32_MAX,
            "The most members in a classic group.")},
    {NUMBER(
        "group.consumer.session.timeout.ms", INT, "45000", 1, INT32_MAX,
        "A member with group.protocol=consumer is removed after this long without a heartbeat.")},
    {NUMBER("group.consumer.min.session.timeout.ms", INT, "45000", 1, INT32_MAX,
            "The lowest consumer.session.timeout.ms that a group may set.")},
    {NUMBER("group.consumer.max.session.timeout.ms", INT, "60000", 1, INT32_MAX,
            "The highest consumer.session.timeout.ms that a group may set.")},
    {NUMBER(
        "group.consumer.heartbeat.interval.ms", INT, "5000", 1, INT32_MAX,
        "Time between heartbeats in a stable consumer group. It is shorter during a rebalance.")},
    {NUMBER("group.consumer.min.heartbeat.interval.ms", INT, "5000", 1, INT32_MAX,
            "The lowest consumer.heartbeat.interval.ms that a group may set.")},
    {NUMBER("group.consumer.max.heartbeat.interval.ms", INT, "15000", 1, INT32_MAX,
            "The highest consumer.heartbeat.interval.ms that a group may set.")},
    {NUMBER("group.consumer.assignment.interval.ms", INT, "0", 0, INT32_MAX,
            "The least time between two assignments of a consumer group."),
     .kafka_default = "1000", .dynamic = true},
    {NUMBER("group.consumer.min.assignment.interval.ms", INT, "0", 0, INT32_MAX,
            "The lowest consumer.assignment.interval.ms that a group may set.")},
    {NUMBER("group.consumer.max.assignment.interval.ms", INT, "15000", 0, INT32_MAX,
            "The highest consumer.assignment.interval.ms that a group may set.")},
    {NUMBER("group.consumer.max.size", INT, "2147483647", 1, INT32_MAX,
            "The most members in a group that uses the consumer protocol.")},
    {KEY("group.consumer.assignors", LIST, "uniform,range",
         "The assignors that consumers may choose; the first is the default. Kafka's class names "
         "for these two also work. Other entries are skipped with a warning.")},
    {KEY("group.consumer.migration.policy", STRING, "bidirectional",
         "Whether a group with members may change from the classic protocol, and back to it."),
     .choices =
         "bidirectional|upgrade|downgrade|disabled|BIDIRECTIONAL|UPGRADE|DOWNGRADE|DISABLED"},
    {NUMBER("group.streams.session.timeout.ms", INT, "45000", 1, INT32_MAX,
            "A member of a streams group is removed after this long without a heartbeat.")},
    {NUMBER("group.streams.min.session.timeout.ms", INT, "45000", 1, INT32_MAX,
            "The lowest streams.session.timeout.ms that a group may set.")},
    {NUMBER("group.streams.max.session.timeout.ms", INT, "60000", 1, INT32_MAX,
            "The highest streams.session.timeout.ms that a group may set.")},
    {NUMBER(
        "group.streams.heartbeat.interval.ms", INT, "5000", 1, INT32_MAX,
        "Time between heartbeats in a stable streams group. It is shorter during a rebalance.")},
    {NUMBER("group.streams.min.heartbeat.interval.ms", INT, "5000", 1, INT32_MAX,
            "The lowest streams.heartbeat.interval.ms that a group may set.")},
    {NUMBER("group.streams.max.heartbeat.interval.ms", INT, "15000", 1, INT32_MAX,
            "The highest streams.heartbeat.interval.ms that a group may set.")},
    {NUMBER("group.streams.initial.rebalance.delay.ms", INT, "3000", 0, INT32_MAX,
            "Time that an empty streams group waits for more members before it assigns tasks.")},
    {NUMBER("group.streams.assignment.interval.ms", INT, "0", 0, INT32_MAX,
            "The least time between two assignments of a streams group."),
     .kafka_default = "1000", .dynamic = true},
    {NUMBER("group.streams.min.assignment.interval.ms", INT, "0", 0, INT32_MAX,
            "The lowest streams.assignment.interval.ms that a group may set.")},
    {NUMBER("group.streams.max.assignment.interval.ms", INT, "15000", 0, INT32_MAX,
            "The highest streams.assignment.interval.ms that a group may set.")},
    {NUMBER("group.streams.num.standby.replicas", INT, "0", 0, INT32_MAX,
            "Standby tasks for each task that has a changelog.")},
    {NUMBER("group.streams.max.standby.replicas", INT, "2", 0, INT32_MAX,
            "The highest streams.num.standby.replicas that a group may set.")},
    {NUMBER("group.streams.max.size", INT, "2147483647", 1, INT32_MAX,
            "The most members in a streams group.")},
    {NUMBER("group.streams.task.offset.interval.ms", INT, "60000", 1, INT32_MAX,
            "Time between a member's reports of how far its local state has got.")},
    {NUMBER("group.streams.min.task.offset.interval.ms", INT, "15000", 1, INT32_MAX,
            "The lowest streams.task.offset.interval.ms that a group may set.")},
    {NUMBER("group.streams.acceptable.recovery.lag", LONG, "10000", 0, INT64_MAX,
            "Members are told to consider a task caught up below this lag.")},
    {KEY("group.streams.rack.aware.assignment.tags", LIST, "",
         "A member of a streams group that lacks one of these client tags gets a warning.")},
    {NUMBER("offsets.topic.num.partitions", INT, "50", 1, INT32_MAX,
            "Partitions of __consumer_offsets, used when that topic is created.")},
    {NUMBER("offsets.topic.replication.factor", INT, "3", 1, INT16_MAX,
            "Replicas of __consumer_offsets. If set, groups are unavailable until that many "
            "brokers run. If unset, a cluster with one voter uses 1.")},
    {NUMBER("offsets.retention.minutes", INT, "10080", 1, INT32_MAX,
            "Committed offsets expire after their group has been empty for this long."),
     .dynamic = true},
    {NUMBER("offsets.retention.check.interval.ms", LONG, "600000", 1, INT64_MAX,
            "Time between checks for expired offsets.")},
    {NUMBER("offsets.commit.timeout.ms", INT, "5000", 1, INT32_MAX,
            "The longest wait for an offset commit or a group change to be replicated.")},
    {NUMBER("offset.metadata.max.bytes", INT, "4096", 0, INT32_MAX,
            "The largest metadata string in an offset commit.")},
    {NUMBER("group.share.session.timeout.ms", INT, "45000", 1, INT32_MAX,
            "A member of a share group is removed after this long without a heartbeat.")},
    {NUMBER("group.share.min.session.timeout.ms", INT, "45000", 1, INT32_MAX,
            "The lowest share.session.timeout.ms that a group may set.")},
    {NUMBER("group.share.max.session.timeout.ms", INT, "60000", 1, INT32_MAX,
            "The highest share.session.timeout.ms that a group may set.")},
    {NUMBER("group.share.heartbeat.interval.ms", INT, "5000", 1, INT32_MAX,
            "Time between the heartbeats of a share consumer.")},
    {NUMBER("group.share.min.heartbeat.interval.ms", INT, "5000", 1, INT32_MAX,
            "The lowest share.heartbeat.interval.ms that a group may set.")},
    {NUMBER("group.share.max.heartbeat.interval.ms", INT, "15000", 1, INT32_MAX,
            "The highest share.heartbeat.interval.ms that a group may set.")},
    {NUMBER("group.share.max.size", INT, "200", 1, 1000, "The most members in a share group.")},
    {NUMBER("group.share.delivery.count.limit", INT, "5", 2, 25,
            "Delivery attempts before a share group archives a record.")},
    {NUMBER("group.share.min.delivery.count.limit", INT, "2", 2, 25,
            "The lowest share.delivery.count.limit that a group may set.")},
    {NUMBER("group.share.max.delivery.count.limit", INT, "10", 2, 25,
            "The highest share.delivery.count.limit that a group may set.")},
    {NUMBER("group.share.record.lock.duration.ms", INT, "30000", 1000, 3600000,
            "How long a share consumer holds a record unless it renews the lock.")},
    {NUMBER("group.share.min.record.lock.duration.ms", INT, "15000", 1000, 3600000,
            "The lowest share.record.lock.duration.ms that a group may set.")},
    {NUMBER("group.share.max.record.lock.duration.ms", INT, "60000", 1000, 3600000,
            "The highest share.record.lock.duration.ms that a group may set.")},
    {NUMBER("group.share.partition.max.record.locks", INT, "2000", 100, 10000,
            "The most delivered but unfinished records per partition and share group.")},
    {NUMBER("group.share.min.partition.max.record.locks", INT, "100", 100, 10000,
            "The lowest share.partition.max.record.locks that a group may set.")},
    {NUMBER("group.share.max.partition.max.record.locks", INT, "4000", 100, 10000,
            "The highest share.partition.max.record.locks that a group may set.")},
    {NUMBER("group.share.max.share.sessions", INT, "2000", 1, INT32_MAX,
            "The most share consumers that fetch from this broker.")},
    {NUMBER("share.coordinator.state.topic.num.partitions", INT, "50", 1, INT32_MAX,
            "Partitions of __share_group_state, used when that topic is created.")},
    {NUMBER("share.coordinator.state.topic.replication.factor", INT, "3", 1, INT16_MAX,
            "Replicas of __share_group_state. If set, share groups get no records until that many "
            "brokers run. If unset, as for __consumer_offsets.")},
    {NUMBER("share.coordinator.state.topic.min.isr", INT, "2", 1, INT32_MAX,
            "min.insync.replicas of __share_group_state, used when that topic is created. If "
            "unset, as for other topics.")},
    {NUMBER("share.coordinator.state.topic.segment.bytes", INT, "16777216", 1, INT32_MAX,
            "segment.bytes of __share_group_state, used when that topic is created. Values below 1 "
            "MiB count as 1 MiB."),
     .kafka_default = "104857600"},
    {NUMBER(
        "share.coordinator.write.timeout.ms", INT, "5000", 1, INT32_MAX,
        "The longest wait for a share group's acknowledgements and deliveries to be replicated.")},
    {KEY("errors.deadletterqueue.auto.create.topics.enable", BOOLEAN, "false",
         "Create the dead-letter topic of a share group if it does not exist.")},
    {KEY("errors.deadletterqueue.topic.name.prefix", STRING, "dlq.",
         "Names of dead-letter topics must start with this. Empty allows any name.")},
    {NUMBER("transaction.state.log.num.partitions", INT, "50", 1, INT32_MAX,
            "Partitions of __transaction_state, used when that topic is created.")},
    {NUMBER("transaction.state.log.replication.factor", INT, "3", 1, INT16_MAX,
            "Replicas of __transaction_state. If set, transactions are unavailable until that many "
            "brokers run. If unset, as for __consumer_offsets.")},
    {NUMBER("transaction.state.log.min.isr", INT, "2", 1, INT32_MAX,
            "min.insync.replicas of __transaction_state, used when that topic is created. If "
            "unset, as for other topics.")},
    {NUMBER("transaction.max.timeout.ms", INT, "900000", 1, INT32_MAX,
            "The longest transaction.timeout.ms that a producer may ask for.")},
    {NUMBER("transactional.id.expiration.ms", INT, "604800000", 1, INT32_MAX,
            "A transactional id expires after this time without a transaction."),
     .dynamic = true},
    {NUMBER("transaction.remove.expired.transaction.cleanup.interval.ms", INT, "3600000", 1,
            INT32_MAX, "Time between checks for expired transactional ids.")},
    {NUMBER("producer.id.expiration.ms", INT, "86400000", 1, INT32_MAX,
            "A partition forgets an idempotent producer that has not written for this long."),
     .dynamic = true},
    {NUMBER("producer.id.expiration.check.interval.ms", INT, "60000", 1, INT32_MAX,
            "Time between checks for expired producer ids."),
     .kafka_default = "600000"},
    {KEY("authorizer.class.name", STRING, "",
         "org.apache.kafka.metadata.authorizer.StandardAuthorizer turns on access control lists. "
         "So does the name of Kafka's older AclAuthorizer. Empty allows everything.")},
    {KEY("super.users", STRING, NULL,
         "Principals to which no ACL applies, separated by semicolons: User:admin;User:ops.")},
    {KEY("allow.everyone.if.no.acl.found", BOOLEAN, "false",
         "Whether the authorizer allows everything on a resource that no ACL covers.")},
    {KEY("security.inter.broker.protocol", STRING, "PLAINTEXT",
         "The protocol of the inter-broker listener, if inter.broker.listener.name is not set.")},
    {KEY("inter.broker.listener.name", STRING, NULL,
         "The listener whose TLS and SASL settings protect replication. A node with a controller "
         "listener replicates on that port, and any other broker on this one.")},
    {KEY("ssl.keystore.location", STRING, NULL,
         "A PEM, PKCS12 or JKS file with the certificate chain and the private key, up to 4 MiB. "
         "It is reloaded when it changes.")},
    {KEY("ssl.keystore.password", PASSWORD, NULL, "The password of a PKCS12 or JKS key store.")},
    {KEY("ssl.key.password", PASSWORD, NULL,
         "The password of a PEM or JKS private key. Defaults to ssl.keystore.password.")},
    {KEY("ssl.key.location", STRING, NULL,
         "A PEM file with the private key, if ssl.keystore.location holds only certificates. Not a "
         "Kafka key.")},
    {KEY("ssl.keystore.key", PASSWORD, NULL, "The private key as PEM text.")},
    {KEY("ssl.keystore.certificate.chain", PASSWORD, NULL,
         "The certificate chain as PEM text, in place of ssl.keystore.location.")},
    {KEY("ssl.truststore.location", STRING, NULL,
         "A PEM, PKCS12 or JKS file with the CAs of clients and other nodes. It is reloaded when "
         "it changes.")},
    {KEY("ssl.truststore.password", PASSWORD, NULL,
         "The password of a PKCS12 or JKS trust store.")},
    {KEY("ssl.truststore.certificates", PASSWORD, NULL,
         "The trusted CAs as PEM text, in place of ssl.truststore.location.")},
    {KEY("ssl.keystore.filename", STRING, NULL,
         "ssl.keystore.location as a file in /etc/kafka/secrets, as in the Apache and Confluent "
         "images.")},
    {KEY("ssl.truststore.filename", STRING, NULL,
         "ssl.truststore.location as a file in /etc/kafka/secrets.")},
    {KEY("ssl.keystore.credentials", STRING, NULL,
         "A file that holds ssl.keystore.password: an absolute path, or a name in "
         "/etc/kafka/secrets.")},
    {KEY("ssl.key.credentials", STRING, NULL,
         "A file that holds ssl.key.password: an absolute path, or a name in /etc/kafka/secrets.")},
    {KEY("ssl.truststore.credentials", STRING, NULL,
         "A file that holds ssl.truststore.password: an absolute path, or a name in "
         "/etc/kafka/secrets.")},
    {KEY("certificate.password", PASSWORD, NULL,
         "The default password of both stores, as in the Bitnami image.")},
    {KEY("ssl.client.auth", STRING, "none",
         "Whether clients show a certificate: none, requested or required. A SASL_SSL listener "
         "uses only listener.name.NAME.ssl.client.auth. Nodes always show one.")},
    {KEY("ssl.principal.mapping.rules", STRING, "DEFAULT",
         "Rules that turn a client certificate's subject into a user name: "
         "RULE:pattern/replacement/[LU] or DEFAULT. The first match applies.")},
    {KEY("ssl.enabled.protocols", LIST, "TLSv1.2,TLSv1.3",
         "The TLS versions to accept. Versions before 1.2 are never accepted.")},
    {KEY("ssl.cipher.suites", LIST, NULL,
         "The cipher suites to accept, by their IANA names. The default is AES-GCM and "
         "ChaCha20-Poly1305 with forward secrecy.")},
    {KEY("ssl.endpoint.identification.algorithm", STRING, NULL,
         "If it is set and empty, the certificates of other nodes need not be valid for their "
         "hosts.")},
    {KEY("kvorum.peer.certificate.names", LIST, NULL,
         "The name that each node's certificate must have, as id@name or *@name. The default is a "
         "voter's host. Not used for certificates with a kvorum:node:ID URI.")},
    {KEY("kvorum.peer.tls.mode", STRING, NULL,
         "The step of a rolling move to TLS between nodes. accept admits both and connects in "
         "plaintext; connect admits both and connects with TLS; require, the default with TLS, "
         "admits only TLS."),
     .choices = "accept|connect|require"},
    {NUMBER("kvorum.ssl.reload.interval.ms", INT, "5000", 50, INT32_MAX,
            "Time between checks for changed key stores and trust stores.")},
    {NUMBER("kvorum.ssl.handshake.timeout.ms", INT, "10000", 100, INT32_MAX,
            "A connection is closed if its TLS handshake takes longer.")},
    {NUMBER("kvorum.ssl.handshakes.per.ip.max", INT, "1024", 1, INT32_MAX,
            "The most unfinished TLS handshakes of one client address. Further connections are "
            "closed.")},
    {KEY("cluster.id", STRING, NULL,
         "The id of the cluster to create or join, up to 63 characters (CLUSTER_ID). If unset, a "
         "new cluster generates one.")},
    {KEY("config.providers", LIST, NULL,
         "The names of the providers that expand ${NAME:...} in this node's settings. Each needs "
         "config.providers.NAME.class.")},
    {KEY("kvorum.create.topics", STRING, NULL,
         "Topics to create at start if they are missing, each as "
         "name:partitions:replicas[:cleanup.policy] (KAFKA_CREATE_TOPICS).")},
    {KEY("kvorum.create.topics.separator", STRING, ",",
         "Characters that separate the entries of kvorum.create.topics, in addition to white space "
         "(KAFKA_CREATE_TOPICS_SEPARATOR).")},
    {NUMBER("kvorum.memory.max.bytes", LONG, "268435456", 16777216, INT64_MAX,
            "Memory budget for requests, responses, caches and groups. When it is used up, the "
            "broker pauses reading from clients. If unset, it grows to a quarter of the machine's "
            "or the container's memory, "
            "grows with socket.request.max.bytes, and shrinks to fit a small container.")},
    {NUMBER("kvorum.connections.memory.max.bytes", LONG, "268435456", 1048576, INT64_MAX,
            "Memory for client connections, in addition to kvorum.memory.max.bytes. If unset, it "
            "equals that setting, shrinks to fit the container's memory limit, and grows to fit a "
            "configured max.connections.")},
    {NUMBER("kvorum.producer.id.min.idle.ms", INT, "360000", 0, INT32_MAX,
            "When memory is short, a partition may forget a producer id after this idle time. Keep "
            "it above the producers' delivery.timeout.ms.")},
    {NUMBER("kvorum.transactional.id.min.idle.ms", INT, "60000", 0, INT32_MAX,
            "When memory is short, the transactional ids of the application that has the most may "
            "expire after this idle time.")},
    {KEY("kvorum.found.without.absent.voters", BOOLEAN, "false",
         "Create a new cluster once a majority of the voters has met, without waiting for all. Use "
         "it for the first start only.")},
    {NUMBER("kvorum.stop.timeout.ms", LONG, "30000", 0, 3600000,
            "The longest time that a shutdown may take, of which moving the leaders gets half. The "
            "process then exits with 1, and its next start recovers the logs. 0 moves no leaders, "
            "and sets no limit.")},
    {NUMBER("kvorum.reserve.bytes", LONG, "67108864", 0, 4294967295,
            "Disk space that records never use, so that a full broker can still start and free "
            "space. At most a quarter of the volume.")},
    {NUMBER("kvorum.trash.retention.ms", LONG, "86400000", 0, INT64_MAX,
            "How long a deleted topic can be restored. 0 erases it at once. The active "
            "controller's value at the time of the deletion counts."),
     .dynamic = true},
    {KEY("kvorum.mirror.config.dir", STRING, NULL,
         "A directory in which NAME.properties holds the TLS and SASL client settings of the "
         "mirror NAME. A mirror without a file connects in plaintext.")},
    {NUMBER("kvorum.mirror.sync.interval.ms", INT, "5000", 100, INT32_MAX,
            "How often a mirror looks for new topics, settings, group offsets and ACLs.")},
    {KEY("kvorum.bucket.dir", STRING, NULL,
         "An existing directory that all brokers share, such as a network mount, as the bucket for "
         "tiered topics and backups.")},
    {KEY("rsm.config.storage.root", STRING, NULL, "Aiven's name of kvorum.bucket.dir.")},
    {KEY("rsm.config.storage.s3.bucket.name", STRING, NULL,
         "An existing S3 bucket for tiered topics and backups.")},
    {KEY("rsm.config.key.prefix", STRING, NULL, "The start of every key in the bucket.")},
    {KEY("rsm.config.storage.s3.region", STRING, NULL,
         "The bucket's region. The default is AWS_REGION, then that of the AWS profile, then "
         "us-east-1.")},
    {KEY("rsm.config.storage.s3.endpoint.url", STRING, NULL,
         "The S3 server, as https://HOST:PORT or http://HOST:PORT. The default is "
         "AWS_ENDPOINT_URL, then that of the AWS profile, then Amazon's for the region.")},
    {KEY("rsm.config.storage.s3.path.style.access.enabled", BOOLEAN, NULL,
         "Name the bucket in the path instead of the host name. If unset, the path is used for "
         "every server but Amazon's.")},
    {KEY("rsm.config.storage.aws.access.key.id", PASSWORD, NULL,
         "The S3 access key. The default is AWS_ACCESS_KEY_ID, then that of the AWS profile.")},
    {KEY("rsm.config.storage.aws.secret.access.key", PASSWORD, NULL,
         "The secret of the S3 access key.")},
    {KEY("rsm.config.storage.aws.session.token", PASSWORD, NULL,
         "The session token of a temporary S3 access key.")},
    {KEY("rsm.config.storage.aws.credentials.file", STRING, NULL,
         "A properties file with the access key, its secret and the session token. Changes apply "
         "without a restart.")},
    {KEY("kvorum.bucket.aws.profile", STRING, NULL,
         "The AWS profile. Unlike AWS_PROFILE, it overrides credentials in the environment.")},
    {KEY("rsm.config.storage.s3.storage.class", STRING, NULL,
         "The storage class of objects that hold records, such as STANDARD_IA.")},
    {KEY("kvorum.bucket.sse", STRING, NULL, "The server-side encryption that uploads request."),
     .choices = "AES256|aws:kms|aws:kms:dsse"},
    {KEY("kvorum.bucket.sse.kms.key.id", STRING, NULL, "The KMS key for kvorum.bucket.sse.")},
    {KEY("kvorum.bucket.metadata.url", STRING, NULL,
         "An instance metadata service (IMDSv2) that supplies S3 credentials if nothing else does. "
         "The default is AWS_EC2_METADATA_SERVICE_ENDPOINT. Without either, none is contacted.")},
    {NUMBER("kvorum.bucket.timeout.ms", INT, "30000", 100, 3600000,
            "A request to the bucket fails after this time below 8 kB/s.")},
    {KEY("remote.log.storage.system.enable", BOOLEAN, "false",
         "Allow tiered topics. Every broker then needs the bucket.")},
    {NUMBER("remote.log.manager.task.interval.ms", LONG, "30000", 1, INT64_MAX,
            "The pace of deletions in the bucket: a leader looks for garbage at most every ten "
            "intervals, and gives readers one interval to finish. It checks for uploads at least "
            "once a second.")},
    {NUMBER(
         "remote.log.manager.copy.max.bytes.per.second", LONG, "9223372036854775807", 1, INT64_MAX,
         "The highest rate at which this broker uploads records, for tiered topics and backups."),
     .dynamic = true},
    {NUMBER("remote.log.manager.fetch.max.bytes.per.second", LONG, "9223372036854775807", 1,
            INT64_MAX, "The highest rate at which this broker downloads tiered records.")},
    {NUMBER("remote.fetch.max.wait.ms", INT, "500", 1, INT32_MAX,
            "The longest time that a fetch waits for the bucket. The download continues.")},
    {NUMBER("remote.list.offsets.request.timeout.ms", LONG, "30000", 1, INT64_MAX,
            "The longest time that a search by timestamp waits for the bucket.")},
    {KEY("follower.fetch.last.tiered.offset.enable", BOOLEAN, "false",
         "An empty replica of a tiered partition copies only what is not in the bucket, instead of "
         "the leader's whole local log.")},
    {TOPIC_DEFAULT("log.local.retention.ms")},
    {TOPIC_DEFAULT("log.local.retention.bytes")},
    {TOPIC_DEFAULT("log.remote.copy.lag.ms")},
    {TOPIC_DEFAULT("log.remote.copy.lag.bytes")},
    {NUMBER("kvorum.tier.object.bytes", INT, "67108864", 1024, 1 << 30,
            "The most record bytes in one object. A larger batch gets an object of its own.")},
    {NUMBER("kvorum.tier.cache.bytes", LONG, "0", 0, INT64_MAX,
            "Memory for tiered records that consumers read, capped at a share of "
            "kvorum.memory.max.bytes. 0 means an eighth of that setting. It is 32 MiB on a large "
            "machine if neither is set.")},
    {NUMBER("kvorum.backup.interval.ms", LONG, "0", 0, INT64_MAX,
            "Time between scheduled backups. 0 turns the schedule off.")},
    {NUMBER("kvorum.backup.keep", INT, "7", 0, INT32_MAX,
            "How many scheduled backups are kept. 0 keeps all."),
     .dynamic = true},
    {NUMBER("kvorum.backup.check.bytes", LONG, "1073741824", 0, INT64_MAX,
            "How much a broker downloads for each backup to verify the objects that it reuses. "
            "For the others it checks that they exist with the right size.")},
    {NUMBER("kvorum.bucket.scrub.requests.per.hour", INT, "1000", 0, INT32_MAX,
            "The cluster's budget for verifying tiered objects and backups in the background. A "
            "request downloads about 4 MiB of records at most. 0 turns the scrub off.")},
    {NUMBER("kvorum.bucket.scrub.interval.ms", LONG, "86400000", 1, INT64_MAX,
            "The shortest time between the starts of two passes of the bucket scrub.")},
    {KEY("kvorum.tier.read.back.enable", BOOLEAN, "true",
         "Local retention deletes a segment only after its records were downloaded from the bucket "
         "and verified.")},
    {NUMBER("kvorum.slow.disk.wait.ms", INT, "10", 0, INT32_MAX,
            "A disk counts as slow only if appends wait this long. 0 turns the detection off.")},
    {NUMBER("kvorum.slow.disk.recovery.ms", INT, "30000", 1000, 3600000,
            "How long a slow disk must be fast again before it returns. Each relapse doubles it.")},
    {NUMBER("kvorum.scrub.interval.ms", LONG, "604800000", 0, INT64_MAX,
            "Time between scans of all local logs for corruption. 0 turns them off.")},
    {KEY("kvorum.http.listener", STRING, NULL,
         "Serve the web console, metrics and probes at HOST:PORT or https://HOST:PORT. Off if "
         "unset.")},
    {KEY("kvorum.http.advertised.urls", LIST, NULL,
         "The URLs at which browsers and Prometheus reach this node, if they differ from the "
         "listener. An open page moves to the first when its own node fails.")},
    {KEY("kvorum.http.oidc.client.id", STRING, NULL,
         "The console's client at the OpenID Connect provider that "
         "sasl.oauthbearer.expected.issuer names. It turns on single sign-on.")},
    {KEY("kvorum.http.oidc.scope", STRING, "openid",
         "The scopes that the console requests from that provider, separated by spaces.")},
    {KEY("kvorum.http.oidc.client.secret", PASSWORD, NULL,
         "The secret of that client, if it has one. The node then requests the tokens, so browsers "
         "never see it.")},
    {KEY("kvorum.http.oidc.token", STRING, "access",
         "Whether the console signs in with the access token or the ID token. Set it and the "
         "client id on every node."),
     .choices = "access|id"},
    {KEY("kvorum.http.oidc.parameters", STRING, NULL,
         "Further parameters of the authorization request, URL-encoded, as in "
         "audience=kafka&prompt=login.")},
    {KEY("kvorum.http.client.listener", STRING, NULL,
         "The listener through which the console reads the cluster. If unset, a secured cluster "
         "uses one with SASL. Without SASL, every visitor is User:ANONYMOUS.")},
    {KEY("kvorum.http.records.enable", BOOLEAN, "true",
         "Let this node's HTTP listener serve records. If false, it still serves metrics, probes "
         "and the rest of the console.")},
    {KEY("kvorum.http.changes.enable", BOOLEAN, "false",
         "Let this node's console change topics, groups, configs, users, ACLs and quotas, and "
         "produce records, within the visitor's ACLs.")},
    {NUMBER(
        "kvorum.http.query.memory.max.bytes", LONG, "3221225472", 32 << 20, INT64_MAX,
        "The memory of all processes that serve the console and /metrics. The default shrinks to "
        "a quarter of the memory limit.")},
    {KEY("kvorum.registry.listener", STRING, NULL,
         "Serve the schema registry at HOST:PORT or https://HOST:PORT. Set it on every broker. "
         "Clients can then no longer write to _schemas. Off if unset.")},
    {NUMBER("kvorum.registry.max.bytes", LONG, "67108864", 1, INT32_MAX,
            "The memory for schemas on the leader of _schemas. Beyond it, new ones are refused.")},
    {KEY("kvorum.telemetry.collector.url", PASSWORD, NULL,
         "Where the metrics of clients are sent with OTLP over HTTP, as in "
         "http://collector:4318/v1/metrics. It may contain USER:PASSWORD@. If unset, clients push "
         "no metrics.")},
    {KEY("kvorum.telemetry.truststore.location", STRING, NULL,
         "A file with the CA of an https collector. If unset, the system's CAs are trusted.")},
    {NUMBER("telemetry.max.bytes", INT, "1048576", 1, INT32_MAX,
            "The most bytes of metrics that a client may push at a time, after decompression.")},
    {KEY("kvorum.log.level", STRING, "info", "The lowest level that is logged."),
     .choices = "debug|info|warn|error"},
    {KEY("kvorum.log.format", STRING, "text", "The format of log lines on standard error."),
     .choices = "text|json"},
    {NUMBER("num.network.threads", INT, "3", 0, 16,
            "Threads for the sockets and TLS of clients and replication. With 0, the state thread "
            "does that work. If unset, it is half of the usable cores, at most 8, and 0 on one or "
            "two cores. It is read only from the node's own configuration, at the start.")},
    {NUMBER("num.io.threads", INT, "8", 0, 16,
            "Threads that validate and recompress batches. With 0, the state thread validates all "
            "but large ones. If unset, it follows the cores as num.network.threads does. It is "
            "read only from the node's own configuration, at the start.")},
    {NUMBER("kvorum.job.threads", INT, "4", 1, 16,
            "Threads for recovery, compaction and snapshots.")},
    {NUMBER("kvorum.reader.threads", INT, "2", 1, 16,
            "Threads that read records that are not in the page cache.")},
};

size_t meta_settings_count(void)
{
    return sizeof(settings) / sizeof(settings[0]);
}

struct meta_key meta_setting_at(size_t index)
{
    KB_ASSERT(index < meta_settings_count());
    struct meta_key k = settings[index];
    if (!k.topic_default)
        return k;
    int topic_key = meta_topic_key_find_broker(k.info.name);
    KB_ASSERT(topic_key >= 0);
    const struct meta_key *topic = meta_topic_key_def((enum meta_topic_key)topic_key);
    k.info.type = topic->info.type;
    k.info.default_value = topic->info.default_value;
    k.dynamic = true;
    k.choices = topic->choices;
    /* In server.properties, every negative retention time means "no limit". */
    k.min = topic_key == META_RETENTION_MS ? INT64_MIN : topic->min;
    k.max = topic->max;
    return k;
}

int meta_setting_index(const char *name)
{
    for (size_t i = 0; i < meta_settings_count(); i++) {
        if (strcmp(settings[i].info.name, name) == 0)
            return (int)i;
    }
    return -1;
}

struct meta_key meta_setting(const char *name)
{
    int index = meta_setting_index(name);
    KB_ASSERT(index >= 0);
    return meta_setting_at((size_t)index);
}

const struct meta_key *meta_dynamic_setting(const char *name)
{
    int index = meta_setting_index(name);
    return index >= 0 && settings[index].dynamic ? &settings[index] : NULL;
}
