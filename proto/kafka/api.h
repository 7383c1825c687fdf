#ifndef KW_API_H
#define KW_API_H

#include <stddef.h>
#include <stdint.h>

/* Kafka's api keys. Not all of them have a schema here: those that do are in the table below. */
enum kw_api_key {
    KW_API_PRODUCE = 0,
    KW_API_FETCH = 1,
    KW_API_LIST_OFFSETS = 2,
    KW_API_METADATA = 3,
    KW_API_LEADER_AND_ISR = 4,
    KW_API_STOP_REPLICA = 5,
    KW_API_UPDATE_METADATA = 6,
    KW_API_CONTROLLED_SHUTDOWN = 7,
    KW_API_OFFSET_COMMIT = 8,
    KW_API_OFFSET_FETCH = 9,
    KW_API_FIND_COORDINATOR = 10,
    KW_API_JOIN_GROUP = 11,
    KW_API_HEARTBEAT = 12,
    KW_API_LEAVE_GROUP = 13,
    KW_API_SYNC_GROUP = 14,
    KW_API_DESCRIBE_GROUPS = 15,
    KW_API_LIST_GROUPS = 16,
    KW_API_SASL_HANDSHAKE = 17,
    KW_API_API_VERSIONS = 18,
    KW_API_CREATE_TOPICS = 19,
    KW_API_DELETE_TOPICS = 20,
    KW_API_DELETE_RECORDS = 21,
    KW_API_INIT_PRODUCER_ID = 22,
    KW_API_OFFSET_FOR_LEADER_EPOCH = 23,
    KW_API_ADD_PARTITIONS_TO_TXN = 24,
    KW_API_ADD_OFFSETS_TO_TXN = 25,
    KW_API_END_TXN = 26,
    KW_API_WRITE_TXN_MARKERS = 27,
    KW_API_TXN_OFFSET_COMMIT = 28,
    KW_API_DESCRIBE_ACLS = 29,
    KW_API_CREATE_ACLS = 30,
    KW_API_DELETE_ACLS = 31,
    KW_API_DESCRIBE_CONFIGS = 32,
    KW_API_ALTER_CONFIGS = 33,
    KW_API_ALTER_REPLICA_LOG_DIRS = 34,
    KW_API_DESCRIBE_LOG_DIRS = 35,
    KW_API_SASL_AUTHENTICATE = 36,
    KW_API_CREATE_PARTITIONS = 37,
    KW_API_CREATE_DELEGATION_TOKEN = 38,
    KW_API_RENEW_DELEGATION_TOKEN = 39,
    KW_API_EXPIRE_DELEGATION_TOKEN = 40,
    KW_API_DESCRIBE_DELEGATION_TOKEN = 41,
    KW_API_DELETE_GROUPS = 42,
    KW_API_ELECT_LEADERS = 43,
    KW_API_INCREMENTAL_ALTER_CONFIGS = 44,
    KW_API_ALTER_PARTITION_REASSIGNMENTS = 45,
    KW_API_LIST_PARTITION_REASSIGNMENTS = 46,
    KW_API_OFFSET_DELETE = 47,
    KW_API_DESCRIBE_CLIENT_QUOTAS = 48,
    KW_API_ALTER_CLIENT_QUOTAS = 49,
    KW_API_DESCRIBE_USER_SCRAM_CREDENTIALS = 50,
    KW_API_ALTER_USER_SCRAM_CREDENTIALS = 51,
    KW_API_VOTE = 52,
    KW_API_BEGIN_QUORUM_EPOCH = 53,
    KW_API_END_QUORUM_EPOCH = 54,
    KW_API_DESCRIBE_QUORUM = 55,
    KW_API_ALTER_PARTITION = 56,
    KW_API_UPDATE_FEATURES = 57,
    KW_API_ENVELOPE = 58,
    KW_API_FETCH_SNAPSHOT = 59,
    KW_API_DESCRIBE_CLUSTER = 60,
    KW_API_DESCRIBE_PRODUCERS = 61,
    KW_API_BROKER_REGISTRATION = 62,
    KW_API_BROKER_HEARTBEAT = 63,
    KW_API_UNREGISTER_BROKER = 64,
    KW_API_DESCRIBE_TRANSACTIONS = 65,
    KW_API_LIST_TRANSACTIONS = 66,
    KW_API_ALLOCATE_PRODUCER_IDS = 67,
    KW_API_CONSUMER_GROUP_HEARTBEAT = 68,
    KW_API_CONSUMER_GROUP_DESCRIBE = 69,
    KW_API_CONTROLLER_REGISTRATION = 70,
    KW_API_GET_TELEMETRY_SUBSCRIPTIONS = 71,
    KW_API_PUSH_TELEMETRY = 72,
    KW_API_ASSIGN_REPLICAS_TO_DIRS = 73,
    KW_API_LIST_CONFIG_RESOURCES = 74,
    KW_API_DESCRIBE_TOPIC_PARTITIONS = 75,
    KW_API_SHARE_GROUP_HEARTBEAT = 76,
    KW_API_SHARE_GROUP_DESCRIBE = 77,
    KW_API_SHARE_FETCH = 78,
    KW_API_SHARE_ACKNOWLEDGE = 79,
    KW_API_ADD_RAFT_VOTER = 80,
    KW_API_REMOVE_RAFT_VOTER = 81,
    KW_API_UPDATE_RAFT_VOTER = 82,
    KW_API_INITIALIZE_SHARE_GROUP_STATE = 83,
    KW_API_READ_SHARE_GROUP_STATE = 84,
    KW_API_WRITE_SHARE_GROUP_STATE = 85,
    KW_API_DELETE_SHARE_GROUP_STATE = 86,
    KW_API_READ_SHARE_GROUP_STATE_SUMMARY = 87,
    KW_API_STREAMS_GROUP_HEARTBEAT = 88,
    KW_API_STREAMS_GROUP_DESCRIBE = 89,
    KW_API_DESCRIBE_SHARE_GROUP_OFFSETS = 90,
    KW_API_ALTER_SHARE_GROUP_OFFSETS = 91,
    KW_API_DELETE_SHARE_GROUP_OFFSETS = 92,
    KW_API_UNREGISTER_CONTROLLER = 94,
    /* Our own, not listed in ApiVersions: what one node believes (version 0, protobuf body). */
    KW_API_KVORUM_STATUS = 32000,
    KW_API_KVORUM_STRAY_LOGS = 32001, /* likewise: list and remove its stray logs */
    KW_API_KVORUM_ACL_CHECK = 32002,  /* likewise: explain an authorization decision */
    KW_API_KVORUM_ELECT = 32003,      /* likewise: plan or hold unclean elections */
    KW_API_KVORUM_LOG_REPAIR = 32004, /* likewise: scrub a replica, or accept a loss */
    KW_API_KVORUM_MIRROR = 32005,     /* likewise: describe and change mirrors */
    KW_API_KVORUM_TRASH = 32006,      /* likewise: list, restore and purge deleted topics */
    /* Likewise: check a mirror's source, or verify a copy against it. */
    KW_API_KVORUM_MIRROR_SOURCE = 32007,
    KW_API_KVORUM_BACKUP = 32010,         /* likewise: create, list, verify and remove backups */
    KW_API_KVORUM_RESTORE = 32012,        /* likewise: restore a backup */
    KW_API_KVORUM_REMOVE_LOG_DIR = 32013, /* likewise: give up an offline log directory */
    KW_API_KVORUM_REGISTRY = 32014,       /* likewise: read and change the schema registry */
    KW_API_KVORUM_CLIENTS = 32015,        /* likewise: list clients, and close connections */
    KW_API_KVORUM_UNREAD = 32016,         /* likewise: the age of the oldest unread records */
    KW_API_KVORUM_PASSWORDS = 32017,      /* likewise: compare passwords with the stored ones */
};

/* One API with a schema, as Apache Kafka 4.4 supports it. Generated from schema/. */
struct kw_api {
    int16_t key;
    const char *name;    /* "Produce" */
    int16_t version_min; /* of what can be decoded */
    int16_t version_max;
    int16_t advertised_min; /* in ApiVersions; below version_min only for Produce */
    int16_t flexible_from;  /* -1 when no version is flexible */
};
/* NULL when there is no schema for the key. */
const struct kw_api *kw_api_find(int16_t key);
/* All of them in ascending order of key. */
const struct kw_api *kw_api_table(size_t *ret_count);

#endif
