/* Generates deploy/docs/api.md from the API table.
 *
 *   api_reference FILE            fail if FILE is stale
 *   api_reference FILE --rewrite  write it */
#include <stdio.h>

#include "broker/api/api.h"
#include "proto/base/assert.h"
#include "proto/kafka/api.h"
#include "tests/unit/generated_page.h"

#define REWRITE "build/tests/unit/api/api_reference deploy/docs/api.md --rewrite"

enum area {
    PARTITIONS,
    GROUPS,
    PRODUCER_IDS,
    LOCAL,
    CLUSTER,
    TRANSACTIONS,
    NEW_GROUPS,
    SHARE_GROUPS,
    SECURITY,
    QUOTAS,
    AREA_COUNT
};

static const struct {
    const char *name;
    const char *runs_on; /* unless the API table forwards the request */
} areas[AREA_COUNT] = {
    [PARTITIONS] = {"Partitions", "partition leader"},
    [GROUPS] = {"Classic consumer groups", "group coordinator"},
    [PRODUCER_IDS] = {"Producer ids", "transaction coordinator; without an id, any broker"},
    [LOCAL] = {"Single brokers", "each broker, for what it holds"},
    [CLUSTER] = {"Cluster administration", "any broker"},
    [TRANSACTIONS] = {"Transactions", "transaction coordinator"},
    [NEW_GROUPS] = {"Topology descriptions of streams groups", "group coordinator"},
    [SHARE_GROUPS] = {"Share state, between brokers", "group coordinator"},
    [SECURITY] = {"Security", "any broker"},
    [QUOTAS] = {"Quotas and telemetry", "any broker"},
};

/* The stable versions of the APIs on a broker listener of Apache Kafka 4.4.0. */
static const struct kafka_api {
    const char *name;
    int key, version_min, version_max;
    enum area area;
} kafka[] = {
    {"Produce", 0, 3, 13, PARTITIONS},
    {"Fetch", 1, 4, 18, PARTITIONS},
    {"ListOffsets", 2, 1, 11, PARTITIONS},
    {"Metadata", 3, 0, 13, CLUSTER},
    {"OffsetCommit", 8, 2, 10, GROUPS},
    {"OffsetFetch", 9, 1, 10, GROUPS},
    {"FindCoordinator", 10, 0, 6, CLUSTER},
    {"JoinGroup", 11, 0, 9, GROUPS},
    {"Heartbeat", 12, 0, 4, GROUPS},
    {"LeaveGroup", 13, 0, 5, GROUPS},
    {"SyncGroup", 14, 0, 5, GROUPS},
    {"DescribeGroups", 15, 0, 6, GROUPS},
    {"ListGroups", 16, 0, 5, LOCAL},
    {"SaslHandshake", 17, 0, 1, SECURITY},
    {"ApiVersions", 18, 0, 5, CLUSTER},
    {"CreateTopics", 19, 2, 7, CLUSTER},
    {"DeleteTopics", 20, 1, 6, CLUSTER},
    {"DeleteRecords", 21, 0, 2, PARTITIONS},
    {"InitProducerId", 22, 0, 5, PRODUCER_IDS},
    {"OffsetForLeaderEpoch", 23, 2, 4, PARTITIONS},
    {"AddPartitionsToTxn", 24, 0, 5, TRANSACTIONS},
    {"AddOffsetsToTxn", 25, 0, 4, TRANSACTIONS},
    {"EndTxn", 26, 0, 5, TRANSACTIONS},
    {"WriteTxnMarkers", 27, 1, 2, PARTITIONS},
    {"TxnOffsetCommit", 28, 0, 6, GROUPS},
    {"DescribeAcls", 29, 1, 3, SECURITY},
    {"CreateAcls", 30, 1, 3, SECURITY},
    {"DeleteAcls", 31, 1, 3, SECURITY},
    {"DescribeConfigs", 32, 1, 4, CLUSTER},
    {"AlterConfigs", 33, 0, 2, CLUSTER},
    {"AlterReplicaLogDirs", 34, 1, 2, LOCAL},
    {"DescribeLogDirs", 35, 1, 5, LOCAL},
    {"SaslAuthenticate", 36, 0, 2, SECURITY},
    {"CreatePartitions", 37, 0, 3, CLUSTER},
    {"CreateDelegationToken", 38, 1, 3, SECURITY},
    {"RenewDelegationToken", 39, 1, 2, SECURITY},
    {"ExpireDelegationToken", 40, 1, 2, SECURITY},
    {"DescribeDelegationToken", 41, 1, 3, SECURITY},
    {"DeleteGroups", 42, 0, 3, GROUPS},
    {"ElectLeaders", 43, 0, 2, CLUSTER},
    {"IncrementalAlterConfigs", 44, 0, 1, CLUSTER},
    {"AlterPartitionReassignments", 45, 0, 1, CLUSTER},
    {"ListPartitionReassignments", 46, 0, 0, CLUSTER},
    {"OffsetDelete", 47, 0, 0, GROUPS},
    {"DescribeClientQuotas", 48, 0, 1, QUOTAS},
    {"AlterClientQuotas", 49, 0, 1, QUOTAS},
    {"DescribeUserScramCredentials", 50, 0, 0, SECURITY},
    {"AlterUserScramCredentials", 51, 0, 0, SECURITY},
    {"DescribeQuorum", 55, 0, 2, CLUSTER},
    {"UpdateFeatures", 57, 0, 2, CLUSTER},
    {"DescribeCluster", 60, 0, 2, CLUSTER},
    {"DescribeProducers", 61, 0, 0, PARTITIONS},
    {"UnregisterBroker", 64, 0, 0, CLUSTER},
    {"DescribeTransactions", 65, 0, 0, TRANSACTIONS},
    {"ListTransactions", 66, 0, 2, TRANSACTIONS},
    {"ConsumerGroupHeartbeat", 68, 0, 1, NEW_GROUPS},
    {"ConsumerGroupDescribe", 69, 0, 1, NEW_GROUPS},
    {"GetTelemetrySubscriptions", 71, 0, 0, QUOTAS},
    {"PushTelemetry", 72, 0, 0, QUOTAS},
    {"ListConfigResources", 74, 0, 1, CLUSTER},
    {"DescribeTopicPartitions", 75, 0, 0, CLUSTER},
    {"ShareGroupHeartbeat", 76, 1, 1, SHARE_GROUPS},
    {"ShareGroupDescribe", 77, 1, 1, SHARE_GROUPS},
    {"ShareFetch", 78, 1, 2, PARTITIONS},
    {"ShareAcknowledge", 79, 1, 2, PARTITIONS},
    {"AddRaftVoter", 80, 0, 1, CLUSTER},
    {"RemoveRaftVoter", 81, 0, 0, CLUSTER},
    {"InitializeShareGroupState", 83, 0, 0, SHARE_GROUPS},
    {"ReadShareGroupState", 84, 0, 0, SHARE_GROUPS},
    {"WriteShareGroupState", 85, 0, 1, SHARE_GROUPS},
    {"DeleteShareGroupState", 86, 0, 0, SHARE_GROUPS},
    {"ReadShareGroupStateSummary", 87, 0, 1, SHARE_GROUPS},
    {"StreamsGroupHeartbeat", 88, 0, 1, NEW_GROUPS},
    {"StreamsGroupDescribe", 89, 0, 1, NEW_GROUPS},
    {"DescribeShareGroupOffsets", 90, 0, 1, SHARE_GROUPS},
    {"AlterShareGroupOffsets", 91, 0, 0, SHARE_GROUPS},
    {"DeleteShareGroupOffsets", 92, 0, 0, SHARE_GROUPS},
    {"StreamsGroupTopologyDescriptionUpdate", 93, 0, 0, NEW_GROUPS},
    {"UnregisterController", 94, 0, 0, CLUSTER},
};
enum { KAFKA_COUNT = sizeof(kafka) / sizeof(kafka[0]) };

static const struct {
    int16_t key;
    const char *name;
} own[] = {
    {KW_API_KVORUM_STATUS, "node status"},
    {KW_API_KVORUM_STRAY_LOGS, "stray logs"},
    {KW_API_KVORUM_ACL_CHECK, "ACL check"},
    {KW_API_KVORUM_ELECT, "unclean election"},
    {KW_API_KVORUM_LOG_REPAIR, "log repair"},
    {KW_API_KVORUM_MIRROR, "mirror"},
    {KW_API_KVORUM_TRASH, "trash"},
    {KW_API_KVORUM_MIRROR_SOURCE, "mirror source"},
    {KW_API_KVORUM_BACKUP, "backup"},
    {KW_API_KVORUM_RESTORE, "restore"},
    {KW_API_KVORUM_REMOVE_LOG_DIR, "dir remove"},
    {KW_API_KVORUM_REGISTRY, "schema registry"},
    {KW_API_KVORUM_CLIENTS, "clients"},
    {KW_API_KVORUM_UNREAD, "unread records"},
    {KW_API_KVORUM_PASSWORDS, "compare passwords"},
};

static const char introduction[] =
    "# Kafka APIs\n\n"
    "<!-- Generated from broker/api/table.c by: " REWRITE " -->\n\n"
    "Kvorum advertises only the APIs that it implements. A request with another key or version\n"
    "closes the connection, except that ApiVersions responds with `UNSUPPORTED_VERSION`.\n\n"
    "## Supported\n\n"
    "| API | Key | Versions | Kafka 4.4, if different | Runs on | [Permission](authorization.md) "
    "|\n"
    "|---|---|---|---|---|---|\n";

static const char remarks[] =
    "\n- Any broker accepts a request that runs on the controller, and forwards it.\n"
    "- Produce is advertised from version 0, as in Kafka, because librdkafka needs that to enable\n"
    "  compression. Versions below 3 are rejected.\n"
    "- The delegation token APIs always respond with an error, like Kafka without a secret key.\n"
    "- Fetch is for consumers. Followers replicate with Kvorum's own protocol.\n"
    "- Keys from 32000 serve the `kvorum` command and are not "
    "advertised.\n\n"
    "## In Kafka 4.4, not in Kvorum\n\n"
    "Kafka's internal controller APIs are not listed: Kafka and Kvorum nodes cannot share a "
    "cluster.\n\n"
    "| Area | APIs (key) |\n|---|---|\n";

static const struct node_api *find_served(int key)
{
    size_t count = 0;
    const struct node_api *table = api_table(&count);
    for (size_t i = 0; i < count; i++) {
        if (table[i].key == key)
            return &table[i];
    }
    return NULL;
}

static void put_range(struct kb_buf *page, int min, int max)
{
    kb_buf_printf(page, "%d", min);
    if (max != min)
        kb_buf_printf(page, "–%d", max);
}

/* The last cell of a row. Fails for an API that does not declare its authorization check. */
static void put_access(struct kb_buf *page, const struct node_api *api)
{
    const struct node_access *a = &api->access;
    KB_ASSERT(a->check != NODE_CHECK_UNDECLARED);
    KB_ASSERT(api->fail != NULL || (a->check != NODE_CHECK_CLUSTER && !api->forward));
    if (a->check == NODE_CHECK_NONE)
        kb_buf_append_str(page, "none");
    else
        kb_buf_printf(page, "%s on %s", kw_acl_operation_name((int)a->operation),
                      kw_acl_resource_name((int)a->resource));
    if (a->more != NULL)
        kb_buf_printf(page, " (%s)", a->more);
    kb_buf_append_str(page, " |\n");
}

static void put_supported(struct kb_buf *page)
{
    size_t unlisted = 0;
    (void)api_table(&unlisted);
    for (const struct kafka_api *k = kafka; k < kafka + KAFKA_COUNT; k++) {
        const struct node_api *api = find_served(k->key);
        if (api == NULL)
            continue;
        unlisted--;
        kb_buf_printf(page, "| %s | %d | ", kw_api_find(api->key)->name, api->key);
        put_range(page, api->version_min, api->version_max);
        kb_buf_append_str(page, " | ");
        if (api->version_min != k->version_min || api->version_max != k->version_max)
            put_range(page, k->version_min, k->version_max);
        kb_buf_printf(page, " | %s | ", api->forward ? "controller" : areas[k->area].runs_on);
        put_access(page, api);
    }
    for (int i = 0; i < (int)(sizeof(own) / sizeof(own[0])); i++, unlisted--) {
        const struct node_api *api = find_served(own[i].key);
        kb_buf_printf(page, "| (%s) | %d | 0 | absent | %s | ", own[i].name, own[i].key,
                      api->forward ? "controller" : "each broker");
        put_access(page, api);
    }
    KB_ASSERT(unlisted == 0); /* add a new API to one of the lists above */
}

static void put_missing(struct kb_buf *page, enum area area)
{
    int count = 0;
    for (const struct kafka_api *k = kafka; k < kafka + KAFKA_COUNT; k++) {
        if (k->area != area || find_served(k->key) != NULL)
            continue;
        if (count++ == 0)
            kb_buf_printf(page, "| %s | ", areas[area].name);
        kb_buf_printf(page, "%s%s (%d)", count > 1 ? ", " : "", k->name, k->key);
    }
    if (count > 0)
        kb_buf_append_str(page, " |\n");
}

static void generate(struct kb_buf *page)
{
    kb_buf_append_str(page, introduction);
    put_supported(page);
    kb_buf_append_str(page, remarks);
    for (int area = 0; area < AREA_COUNT; area++)
        put_missing(page, (enum area)area);
}

int main(int argc, char **argv)
{
    return generated_page_main(argc, argv, "", generate);
}
