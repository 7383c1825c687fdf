#ifndef NODE_BASE_CONFIG_H
#define NODE_BASE_CONFIG_H

/* The settings of one node, and the states it goes through. */

#include "coordinator/metadata/disks/slow_disk.h"
#include "coordinator/groups/consumer/options.h"
#include "coordinator/groups/streams/options.h"
#include "coordinator/metadata/access/acl.h"
#include "coordinator/metadata/features.h"
#include "proto/base/env.h"

enum { NODE_URL_BYTES = 288 };

struct node;
struct node_request;

/* An address clients or peers use. */
struct node_endpoint {
    char *listener; /* e.g. "PLAINTEXT", "INTERNAL" */
    char *host;
    uint16_t port;
};

/* Security protocols, with Kafka's ids. */
enum node_protocol { NODE_PLAINTEXT, NODE_SSL, NODE_SASL_PLAINTEXT, NODE_SASL_SSL };
const char *node_protocol_name(enum node_protocol p);
static inline bool node_protocol_has_tls(enum node_protocol p)
{
    return p == NODE_SSL || p == NODE_SASL_SSL;
}
static inline bool node_protocol_has_sasl(enum node_protocol p)
{
    return p == NODE_SASL_PLAINTEXT || p == NODE_SASL_SSL;
}

struct node_listener_config {
    char *name;
    char *host; /* to bind; "" = all addresses */
    uint16_t port;
    char *advertised_host; /* given to clients (for the controller listener: to peers) */
    uint16_t advertised_port;
    bool controller; /* for nodes and admin clients; exactly one */
    enum node_protocol protocol;
    bool exposed;      /* a controller listener that admits anyone, although clients are secured */
    bool inter_broker; /* the client listener that Kafka would replicate through; at most one */
    /* A controller listener that only says how to connect to the controllers. Other brokers reach
     * this one through the inter-broker listener (peer/shared_port.h). */
    bool unbound;
    bool advertises_default; /* advertised_host is the machine's name, for want of a setting */
};

struct node_voter_config {
    int32_t id; /* -1 = learn it from the node at this address */
    char *host;
    uint16_t port;
};

/* A default for all topics: a topic configuration name and its value, from the server's properties.
 */
struct node_topic_default {
    char *name;
    char *value;
};

/* The value of one key in this broker's own file, environment and flags. */
struct node_setting {
    char *value; /* NULL = not set, or a password */
    bool secret; /* clients must not see the value */
};

/* Times of replication rule 12, in ms. */
struct node_times {
    uint32_t raft_heartbeat;
    uint32_t raft_silence; /* before a pre-vote; plus 0..raft_silence_spread */
    uint32_t raft_silence_spread;
    uint32_t check_quorum;
    uint32_t broker_heartbeat;
    uint32_t broker_session; /* timeouts.h derives the others from it */
    uint32_t link_grace;
    uint32_t disk_stall_raft;
    uint32_t sequence_skip; /* how long a producer must repeat a skipped sequence (10.9) */
    uint32_t disk_stall_data;
    uint32_t disk_stall_exit;
    uint32_t replica_lag_max;
};

/* Tiered storage. Whether the broker has a bucket is known by kb_bucket_name. */
struct node_tier_config {
    bool enabled;                     /* remote.log.storage.system.enable */
    uint32_t task_interval_ms;        /* remote.log.manager.task.interval.ms */
    uint32_t fetch_max_wait_ms;       /* remote.fetch.max.wait.ms */
    uint32_t list_offsets_timeout_ms; /* remote.list.offsets.request.timeout.ms */
    uint64_t copy_bytes_per_s;        /* remote.log.manager.copy.max.bytes.per.second */
    uint64_t fetch_bytes_per_s;       /* remote.log.manager.fetch.max.bytes.per.second */
    bool follower_skips_tiered;       /* follower.fetch.last.tiered.offset.enable */
    uint32_t object_bytes;            /* kvorum.tier.object.bytes; also for backups */
    uint64_t cache_bytes;             /* kvorum.tier.cache.bytes; 0 = by memory_max_bytes */
    bool reads_back;                  /* kvorum.tier.read.back.enable */
    uint32_t scrub_requests_per_hour; /* kvorum.bucket.scrub.requests.per.hour; 0 = no scrub */
    uint64_t scrub_interval_ms;       /* kvorum.bucket.scrub.interval.ms */
};

struct node_backup_config {
    uint64_t interval_ms; /* kvorum.backup.interval.ms; 0 = no schedule */
    uint32_t keep;        /* kvorum.backup.keep; 0 = all */
    uint64_t check_bytes; /* kvorum.backup.check.bytes */
};

/* How ACLs apply, from lenient to strict. The values are sent between nodes. */
enum node_acl_mode {
    NODE_ACL_UNRESTRICTED,     /* no authorizer, or a super user */
    NODE_ACL_ALLOW_BY_DEFAULT, /* allow.everyone.if.no.acl.found=true */
    NODE_ACL_DENY_BY_DEFAULT,
};

/* The permission that an API needs. The API reference is generated from it. */
struct node_access {
    enum {
        NODE_CHECK_UNDECLARED, /* restricted clients are denied, and a unit test fails */
        NODE_CHECK_NONE,       /* everybody gets a response, even before the ACLs are loaded */
        NODE_CHECK_CLUSTER,    /* the node checks the operation and calls fail if it is denied */
        NODE_CHECK_IN_HANDLER, /* the handler checks the resources that the request names */
    } check;
    enum kw_acl_operation operation;
    enum kw_acl_resource resource;
    const char *more; /* further or alternative permissions, in words; may be NULL */
};

/* One Kafka API of this broker. The node looks requests up by key, checks the version and calls
 * handle, which answers at once or keeps the request and answers later (node_request_reply). */
struct node_api {
    int16_t key;
    int16_t version_min; /* accepted; ApiVersions advertises what proto/kafka/api.h says */
    int16_t version_max;
    bool forward; /* runs at the active controller; other brokers pass it on */
    struct node_access access;
    void (*handle)(struct node_request *rq);
    /* Answer with this Kafka error: denied, or no controller in time. NULL: close instead. */
    void (*fail)(struct node_request *rq, int error, const char *text);
    /* Of a forwarded request: the timeout in its body, or 0 if it has none. May be NULL. */
    int32_t (*timeout_ms)(struct node_request *rq);
    /* Sees a request before it is forwarded. True: it has taken the request. May be NULL. */
    bool (*handle_locally)(struct node_request *rq);
};

struct node_config {
    int32_t node_id;
    char *rack;                       /* may be NULL */
    bool rack_aware_fetch;            /* send consumers to a replica in their rack (KIP-392) */
    char console_url[NODE_URL_BYTES]; /* passed on to peers; empty = no HTTP listener */
    char *log_dir;                    /* the metadata directory */
    char **log_dirs; /* for replicas; one may equal log_dir. None: log_dir holds them too */
    size_t log_dirs_count;
    char *working_dir; /* what relative paths start from; may be NULL */
    uint32_t log_dir_failure_timeout_ms;
    char *cluster_id;     /* configured; NULL = made at founding */
    char *version;        /* for people */
    char *boot_id;        /* changes when the machine restarts; NULL = unknown */
    bool observer;        /* process.roles=broker */
    bool controller_only; /* process.roles=controller */
    /* An empty node that lists only itself waits this long for a cluster to contact it. */
    uint32_t solo_bootstrap_delay_ms;
    bool found_without_absent_voters;
    int16_t kvorum_version_max; /* 0 = this build's; the simulator sets it to mix releases */
    uint32_t features_withheld; /* bit n: feature n is not offered; only the simulator sets it */
    struct node_listener_config *listeners;
    size_t listeners_count;
    struct node_sasl *sasl; /* a reference (sasl.h); may be NULL if no listener has SASL */
    struct node_voter_config *voters; /* empty = a cluster of this node alone */
    size_t voters_count;
    struct node_voter_config *witnesses; /* kvorum.bootstrap.wait.for; their ids are -1 */
    size_t witnesses_count;
    struct node_times times;
    enum node_acl_mode acl_mode;
    char *super_users; /* principals separated by semicolons; may be NULL */

    uint64_t memory_max_bytes;   /* kvorum.memory.max.bytes: frames, caches and parked requests */
    uint32_t request_bytes_max;  /* socket.request.max.bytes */
    uint32_t fetch_sessions_max; /* max.incremental.fetch.session.cache.slots */
    uint32_t fetch_bytes_max;    /* fetch.max.bytes */
    uint32_t connections_max;    /* client connections; further ones are closed */
    uint32_t connections_per_address_max;
    char *connections_overrides;  /* max.connections.per.ip.overrides; may be NULL */
    uint64_t connections_idle_ms; /* connections.max.idle.ms; 0 = they may be idle for ever */
    uint32_t telemetry_bytes_max;
    struct meta_slow_disk_config slow_disk;
    uint32_t journal_file_bytes;  /* 0: no journal */
    uint32_t journal_interval_ms; /* between its checkpoints, at most */
    uint32_t reserve_bytes;       /* of the reserve file for Raft on a full disk */
    uint64_t snapshot_bytes;      /* metadata.log.max.record.bytes.between.snapshots */
    uint32_t snapshot_bytes_max; /* of a metadata snapshot: none larger is written, read or taken */

    /* Founding defaults and cluster behaviour (Kafka's names in srv_config). */
    int32_t num_partitions;
    int32_t default_replication_factor; /* 0 = min(3, brokers) */
    int32_t min_insync_replicas;        /* 0 = by replica count, replication rule 3.2 */
    bool auto_create_topics;
    bool delete_topic_enable;
    uint64_t trash_retention_ms;
    bool auto_leader_rebalance;
    uint64_t leader_rebalance_delay_s;
    int32_t offsets_topic_partitions;
    int32_t offsets_topic_replication_factor; /* 0 = replication rule 11.5 */
    uint64_t offsets_retention_ms;            /* offsets.retention.minutes, in milliseconds */
    uint32_t offsets_retention_check_ms;      /* offsets.retention.check.interval.ms */
    uint32_t offset_metadata_bytes_max;
    uint32_t group_commit_timeout_ms; /* offsets.commit.timeout.ms */
    uint32_t group_initial_delay_ms;
    uint32_t group_session_min_ms;
    uint32_t group_session_max_ms;
    uint32_t group_members_max;
    struct consumer_options consumer_groups;
    struct streams_options streams_groups;
    uint64_t producer_id_expiration_ms;
    uint32_t producer_id_check_ms;
    uint32_t producer_id_min_idle_ms;
    uint32_t transactional_id_min_idle_ms;
    bool evicts_eagerly; /* the simulator sets it: idle ids go as if memory were short */
    uint64_t connection_memory_bytes;
    int32_t transaction_topic_partitions;
    int32_t transaction_topic_replication_factor; /* 0 = as for the offsets topic */
    int32_t transaction_topic_min_isr;            /* 0 = as for other topics */
    uint32_t transaction_timeout_max_ms;
    uint32_t transactional_id_expiration_ms;
    uint32_t transactional_id_check_ms;
    uint32_t share_session_ms;
    uint32_t share_heartbeat_ms;
    uint32_t share_members_max;
    int32_t share_state_partitions;
    int32_t share_state_replication; /* 0 = as for the offsets topic */
    int32_t share_state_min_isr;     /* 0 = as for other topics */
    uint32_t share_state_segment_bytes;
    uint32_t share_write_timeout_ms;
    uint32_t share_delivery_limit;
    uint32_t share_lock_ms;
    uint32_t share_locks_max;
    uint32_t share_sessions_max;
    bool dead_letter_auto_create;
    char *dead_letter_prefix;    /* may be NULL */
    uint32_t retention_check_ms; /* log.retention.check.interval.ms */
    uint64_t cleaner_dedupe_bytes;
    uint32_t cleaner_backoff_ms; /* log.cleaner.backoff.ms */
    bool cleaner_enable;
    uint64_t scrub_interval_ms; /* kvorum.scrub.interval.ms; 0 = never */
    char *mirror_config_dir;    /* may be NULL */
    uint32_t mirror_sync_interval_ms;
    char *registry_listener; /* may be NULL */
    uint64_t registry_bytes_max;
    struct node_tier_config tier;
    struct node_backup_config backup;
    struct node_topic_default *topic_defaults;
    size_t topic_defaults_count;
    struct node_setting *settings; /* by meta_setting_index; see node_config_set */

    /* The APIs, from broker/api; the node keeps the pointer. */
    const struct node_api *apis;
    size_t apis_count;
};
/* Fill with the defaults (one node, no listeners). Strings are heap copies that node_config_release
 * frees. */
void node_config_init(struct node_config *c);
void node_config_release(struct node_config *c);
/* Records a valid value of a key in coordinator/metadata/config/settings.c, and sets the member
 * that is bound to the key, if there is one. value is copied. */
void node_config_set(struct node_config *c, const char *name, const char *value);
/* Bytes that a compaction may use: cleaner_dedupe_bytes, capped at its share of the memory limit.
 */
uint64_t node_config_cleaner_bytes(const struct node_config *c);
/* Deep copy. */
void node_config_copy(struct node_config *to, const struct node_config *from);

enum node_state {
    NODE_STARTING, /* reading the directory, recovering logs */
    NODE_JOINING,  /* listening; waiting for a quorum and for its registration */
    NODE_FENCED,   /* registered, catching up */
    NODE_RUNNING,  /* unfenced */
    NODE_STOPPING, /* leaders are moving away */
    NODE_STOPPED,
    NODE_FAILED, /* could not start; see the reason */
    NODE_STATE_MAX_
};
const char *node_state_name(enum node_state s);

/* The feature levels that a node with this configuration supports. */
struct meta_supported node_config_supported(const struct node_config *c);

/* Why a broker ends by itself (kb_env_exit) though its disk is well: a registration of a former
 * life came late and took the place of its own. It shall be started again. */
#define NODE_SUPERSEDED                                                                            \
    "a late registration of an earlier process has replaced this broker's. Restart the broker"

#endif
