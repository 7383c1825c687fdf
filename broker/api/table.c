#include "broker/api/api.h"

#include "broker/api/access.h"
#include "broker/api/log_dirs.h"
#include "broker/api/transactions.h"

/* Every row declares its authorization check with one of these. See struct node_access. */
#define OPEN(text)                                                                                 \
    {                                                                                              \
        .check = NODE_CHECK_NONE, .more = (text)                                                   \
    }
#define NEEDS(operation, resource, text)                                                           \
    {                                                                                              \
        NODE_CHECK_IN_HANDLER, META_ACL_##operation, META_ACL_##resource, (text)                   \
    }
#define NEEDS_CLUSTER(operation, text)                                                             \
    {                                                                                              \
        NODE_CHECK_CLUSTER, META_ACL_##operation, META_ACL_CLUSTER, (text)                         \
    }

/* Versions are those of proto/kafka/api.h; below a schema's minimum only Produce is advertised. */
static struct node_api table[] = {
    {.key = KW_API_PRODUCE,
     .access = NEEDS(WRITE, TOPIC, "in a transaction, also Write on TransactionalId"),
     .handle = api_produce},
    {.key = KW_API_FETCH, .access = NEEDS(READ, TOPIC, NULL), .handle = api_fetch},
    {.key = KW_API_LIST_OFFSETS,
     .access = NEEDS(DESCRIBE, TOPIC, NULL),
     .handle = api_list_offsets},
    {.key = KW_API_METADATA,
     .access = NEEDS(DESCRIBE, TOPIC, "to create it, also Create on Topic or Cluster"),
     .handle = api_metadata},
    {.key = KW_API_API_VERSIONS, .access = OPEN(NULL), .handle = api_api_versions},
    {.key = KW_API_CREATE_TOPICS,
     .access = NEEDS(CREATE, TOPIC, "or on Cluster"),
     .handle = api_create_topics,
     .timeout_ms = api_create_topics_timeout_ms,
     .forward = true,
     .fail = api_admin_fail},
    {.key = KW_API_DELETE_TOPICS,
     .access = NEEDS(DELETE, TOPIC, "or on Cluster"),
     .handle = api_delete_topics,
     .timeout_ms = api_delete_topics_timeout_ms,
     .forward = true,
     .fail = api_admin_fail},
    {.key = KW_API_DELETE_RECORDS,
     .access = NEEDS(DELETE, TOPIC, NULL),
     .handle = api_delete_records},
    {.key = KW_API_INIT_PRODUCER_ID,
     .access = NEEDS(WRITE, TRANSACTIONAL_ID,
                     "without one, Write on any Topic or IdempotentWrite on Cluster"),
     .handle = api_init_producer_id},
    {.key = KW_API_OFFSET_FOR_LEADER_EPOCH,
     .access = NEEDS(DESCRIBE, TOPIC, "or ClusterAction on Cluster"),
     .handle = api_offset_for_leader_epoch},
    {.key = KW_API_DESCRIBE_CONFIGS,
     .access = NEEDS(DESCRIBE_CONFIGS, TOPIC, "for a broker, on Cluster"),
     .handle = api_describe_configs},
    {.key = KW_API_ALTER_CONFIGS,
     .access = NEEDS(ALTER_CONFIGS, TOPIC, "for a broker, on Cluster"),
     .handle = api_alter_configs,
     .forward = true,
     .fail = api_admin_fail},
    {.key = KW_API_CREATE_PARTITIONS,
     .access = NEEDS(ALTER, TOPIC, NULL),
     .handle = api_create_partitions,
     .timeout_ms = api_create_partitions_timeout_ms,
     .forward = true,
     .fail = api_admin_fail},
    {.key = KW_API_ELECT_LEADERS,
     .access = NEEDS_CLUSTER(ALTER, NULL),
     .handle = api_elect_leaders,
     .timeout_ms = api_elect_leaders_timeout_ms,
     .forward = true,
     .fail = api_admin_fail},
    {.key = KW_API_INCREMENTAL_ALTER_CONFIGS,
     .access = NEEDS(ALTER_CONFIGS, TOPIC, "for a broker, on Cluster"),
     .handle = api_incremental_alter_configs,
     .forward = true,
     .fail = api_admin_fail},
    {.key = KW_API_UPDATE_FEATURES,
     .access = NEEDS_CLUSTER(ALTER, NULL),
     .handle = api_update_features,
     .timeout_ms = api_update_features_timeout_ms,
     .forward = true,
     .controller_level = META_KVORUM_V2,
     .fail = api_admin_fail},
    {.key = KW_API_DESCRIBE_QUORUM,
     .access = NEEDS_CLUSTER(DESCRIBE, NULL),
     .fail = api_describe_quorum_fail,
     .handle = api_describe_quorum,
     .forward = true},
    {.key = KW_API_FIND_COORDINATOR,
     .access = NEEDS(DESCRIBE, GROUP, "or on TransactionalId, by the type of key"),
     .handle = api_find_coordinator},
    {.key = KW_API_JOIN_GROUP, .access = NEEDS(READ, GROUP, NULL), .handle = api_join_group},
    {.key = KW_API_SYNC_GROUP, .access = NEEDS(READ, GROUP, NULL), .handle = api_sync_group},
    {.key = KW_API_HEARTBEAT, .access = NEEDS(READ, GROUP, NULL), .handle = api_heartbeat},
    {.key = KW_API_LEAVE_GROUP, .access = NEEDS(READ, GROUP, NULL), .handle = api_leave_group},
    {.key = KW_API_OFFSET_COMMIT,
     .access = NEEDS(READ, GROUP, "and on Topic"),
     .handle = api_offset_commit},
    {.key = KW_API_OFFSET_FETCH,
     .access = NEEDS(DESCRIBE, GROUP, "and on Topic"),
     .handle = api_offset_fetch},
    {.key = KW_API_OFFSET_DELETE,
     .access = NEEDS(DELETE, GROUP, "and Read on Topic"),
     .handle = api_offset_delete},
    {.key = KW_API_TXN_OFFSET_COMMIT, .handle = api_txn_offset_commit},
    {.key = KW_API_DESCRIBE_PRODUCERS, .handle = api_describe_producers},
    {.key = KW_API_DESCRIBE_GROUPS,
     .access = NEEDS(DESCRIBE, GROUP, NULL),
     .handle = api_describe_groups},
    {.key = KW_API_LIST_GROUPS,
     .access = NEEDS(DESCRIBE, GROUP, "or on Cluster; other groups are left out"),
     .handle = api_list_groups},
    {.key = KW_API_DELETE_GROUPS,
     .access = NEEDS(DELETE, GROUP, NULL),
     .handle = api_delete_groups},
    {.key = KW_API_ADD_PARTITIONS_TO_TXN,
     .access = NEEDS(WRITE, TRANSACTIONAL_ID, "and on Topic; from v4, ClusterAction on Cluster"),
     .handle = api_add_partitions_to_txn},
    {.key = KW_API_ADD_OFFSETS_TO_TXN,
     .access = NEEDS(WRITE, TRANSACTIONAL_ID, "and Read on Group"),
     .handle = api_add_offsets_to_txn},
    {.key = KW_API_END_TXN, .access = NEEDS(WRITE, TRANSACTIONAL_ID, NULL), .handle = api_end_txn},
    {.key = KW_API_WRITE_TXN_MARKERS,
     .access = NEEDS(ALTER, CLUSTER, "or ClusterAction"),
     .handle = api_write_txn_markers},
    {.key = KW_API_DESCRIBE_TRANSACTIONS,
     .access = NEEDS(DESCRIBE, TRANSACTIONAL_ID, NULL),
     .handle = api_describe_transactions},
    {.key = KW_API_LIST_TRANSACTIONS,
     .access = NEEDS(DESCRIBE, TRANSACTIONAL_ID, NULL),
     .handle = api_list_transactions},
    {.key = KW_API_DESCRIBE_CLUSTER,
     .access = OPEN("Describe on Cluster for the authorized operations"),
     .handle = api_describe_cluster},
    {.key = KW_API_DESCRIBE_ACLS,
     .access = NEEDS_CLUSTER(DESCRIBE, NULL),
     .handle = api_describe_acls,
     .fail = api_describe_acls_fail},
    {.key = KW_API_CREATE_ACLS,
     .access = NEEDS_CLUSTER(ALTER, NULL),
     .handle = api_create_acls,
     .forward = true,
     .controller_level = META_KVORUM_V2,
     .fail = api_create_acls_fail},
    {.key = KW_API_DELETE_ACLS,
     .access = NEEDS_CLUSTER(ALTER, NULL),
     .handle = api_delete_acls,
     .forward = true,
     .controller_level = META_KVORUM_V2,
     .fail = api_delete_acls_fail},
    {.key = KW_API_KVORUM_ACL_CHECK,
     .access = NEEDS(DESCRIBE, CLUSTER, "unless a client asks about itself"),
     .handle = api_acl_check},
    {.key = KW_API_KVORUM_STATUS,
     .access = OPEN("Describe on Cluster for more than the node's id and state"),
     .handle = api_status},
    {.key = KW_API_KVORUM_STRAY_LOGS,
     .access = NEEDS_CLUSTER(DESCRIBE, "to remove logs, also Alter"),
     .fail = api_stray_logs_fail,
     .handle = api_stray_logs},
    {.key = KW_API_DESCRIBE_LOG_DIRS,
     .access = NEEDS_CLUSTER(DESCRIBE, NULL),
     .fail = api_describe_log_dirs_fail,
     .handle = api_describe_log_dirs},
    {.key = KW_API_DESCRIBE_TOPIC_PARTITIONS,
     .access = NEEDS(DESCRIBE, TOPIC, NULL),
     .handle = api_describe_topic_partitions},
};

const struct node_api *api_table(size_t *ret_count)
{
    size_t count = sizeof(table) / sizeof(table[0]);
    for (size_t i = 0; i < count; i++) {
        const struct kw_api *a = kw_api_find(table[i].key);
        if (a == NULL)
            continue; /* our own */
        table[i].version_min = a->version_min;
        table[i].version_max = a->version_max;
    }
    *ret_count = count;
    return table;
}
