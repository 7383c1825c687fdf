#include "broker/node/base/limits.h"

#include <stdio.h>

#include "broker/node/base/fairness.h"
#include "broker/node/base/limit_holder.h"
#include "broker/node/base/state.h"
#include "proto/base/quote.h"

enum { LOG_INTERVAL_MS = 60000 };

#define MEMORY_KEY "kvorum.memory.max.bytes"

static const struct node_limit_info limits[NODE_LIMIT_COUNT_] = {
    [NODE_LIMIT_REQUEST_MEMORY] = {"request_memory", MEMORY_KEY, "client requests wait for memory",
                                   false},
    [NODE_LIMIT_RESPONSE_MEMORY] =
        {"response_memory", MEMORY_KEY,
         "fetches return fewer records, and clients that do not read may be disconnected", false},
    [NODE_LIMIT_REPLICATION_MEMORY] = {"replication_memory", MEMORY_KEY,
                                       "replication waits for memory", false},
    [NODE_LIMIT_READ_MEMORY] = {"read_memory", MEMORY_KEY, "fetches from disk wait for memory",
                                false},
    [NODE_LIMIT_GROUP_MEMORY] = {"group_memory", MEMORY_KEY,
                                 "new groups, members and offsets are refused", true},
    [NODE_LIMIT_SINGLE_REQUEST_MEMORY] = {"single_request_memory", MEMORY_KEY,
                                          "a request that needs more memory is refused", false},
    [NODE_LIMIT_COMPACTION_MEMORY] = {"compaction_memory", MEMORY_KEY,
                                      "compaction needs several passes", false},
    [NODE_LIMIT_COMPACTION_BUFFER] = {"compaction_buffer", "log.cleaner.dedupe.buffer.size",
                                      "compaction needs several passes", false},
    [NODE_LIMIT_WAITING_FETCH_MEMORY] = {"waiting_fetch_memory", MEMORY_KEY,
                                         "the widest fetches get new records up to 500 ms late",
                                         false},
    [NODE_LIMIT_FETCH_SESSION_MEMORY] = {"fetch_session_memory", MEMORY_KEY,
                                         "some consumers fetch without a session", false},
    [NODE_LIMIT_FETCH_SESSIONS] = {"fetch_sessions", "max.incremental.fetch.session.cache.slots",
                                   "some consumers fetch without a session", false},
    [NODE_LIMIT_FETCH_SESSION_PARTITIONS] =
        {"fetch_session_partitions", NULL,
         "a consumer of more partitions fetches without a session", false},
    [NODE_LIMIT_CONNECTIONS] = {"connections", "max.connections", "new connections are closed",
                                true},
    [NODE_LIMIT_ADDRESS_CONNECTIONS] = {"connections_per_ip", "max.connections.per.ip",
                                        "new connections from that address are closed", false},
    [NODE_LIMIT_CONNECTION_RATE] = {"connection_rate", "connection_creation_rate",
                                    "new connections from that address are closed", false},
    [NODE_LIMIT_CONNECTION_MEMORY] = {"connection_memory", "kvorum.connections.memory.max.bytes",
                                      "new connections are closed", true},
    [NODE_LIMIT_CONTROLLER_CLIENTS] =
        {"controller_clients", NULL, "further admin clients on the controller listener are closed",
         false},
    [NODE_LIMIT_DESCRIPTORS] = {"descriptors", "RLIMIT_NOFILE", "new connections are closed", true},
    [NODE_LIMIT_LOGINS] = {"logins", "kvorum.sasl.max.logins.per.address",
                           "new connections from that address are closed", false},
    [NODE_LIMIT_REQUEST_SIZE] = {"request_size", "socket.request.max.bytes",
                                 "larger requests are refused", false},
    [NODE_LIMIT_ADMIN_REQUEST_SIZE] = {"admin_request_size", NULL,
                                       "a larger admin request is refused", false},
    [NODE_LIMIT_ADMIN_REQUESTS] =
        {"admin_requests", NULL, "further admin requests are refused until the controller responds",
         false},
    [NODE_LIMIT_TELEMETRY_SIZE] = {"telemetry_size", "telemetry.max.bytes",
                                   "larger pushes of client metrics are refused", false},
    [NODE_LIMIT_TELEMETRY_QUEUE] = {"telemetry_queue", MEMORY_KEY,
                                    "client metrics are dropped until the collector catches up",
                                    false},
    [NODE_LIMIT_BATCH_SIZE] = {"batch_size", "max.message.bytes",
                               "larger record batches are refused", false},
    [NODE_LIMIT_DECOMPRESSED_BATCH_SIZE] = {"decompressed_batch_size", NULL,
                                            "batches that decompress to more are refused", false},
    [NODE_LIMIT_DECOMPRESSED_RECORD_SIZE] = {"decompressed_record_size",
                                             "max.decompressed.message.bytes",
                                             "records that decompress to more are refused", false},
    [NODE_LIMIT_SEGMENT_SIZE] = {"segment_size", "segment.bytes",
                                 "record batches larger than a segment are refused", false},
    [NODE_LIMIT_STORED_BATCH_SIZE] = {"stored_batch_size", NULL,
                                      "larger record batches are refused", false},
    [NODE_LIMIT_PRODUCERS] = {"producers", NULL,
                              "new producers of the clients that start the most must wait", true},
    [NODE_LIMIT_IDLE_PRODUCERS] = {"idle_producers", MEMORY_KEY,
                                   "the longest idle producer ids expire early", false},
    [NODE_LIMIT_PRODUCER_MEMORY] = {"producer_memory", MEMORY_KEY,
                                    "new producers of the clients that start the most must wait",
                                    true},
    [NODE_LIMIT_RECENT_PRODUCERS] =
        {"recent_producers", MEMORY_KEY,
         "recently used producer ids are forgotten, so a retry of theirs may be written twice",
         false},
    [NODE_LIMIT_GROUP_MEMBERS] = {"group_members", "group.max.size",
                                  "further members of the group are refused", false},
    [NODE_LIMIT_GROUP_CONSUMERS] = {"consumer_group_members", "group.consumer.max.size",
                                    "further members of the group are refused", false},
    [NODE_LIMIT_STREAMS_MEMBERS] = {"streams_group_members", "group.streams.max.size",
                                    "further members of the group are refused", false},
    [NODE_LIMIT_GROUP_METADATA] =
        {"group_metadata", NULL,
         "a group with larger subscriptions or assignments cannot rebalance", false},
    [NODE_LIMIT_GROUP_PROTOCOLS] = {"group_protocols", NULL,
                                    "a member with more assignment strategies is refused", false},
    [NODE_LIMIT_GROUP_SESSION_MIN] = {"group_session_min", "group.min.session.timeout.ms",
                                      "members with a shorter session timeout are refused", false},
    [NODE_LIMIT_GROUP_SESSION_MAX] = {"group_session_max", "group.max.session.timeout.ms",
                                      "members with a longer session timeout are refused", false},
    [NODE_LIMIT_GROUP_JOINS] = {"group_joins", NULL,
                                "further members are refused until pending joins finish", true},
    [NODE_LIMIT_GROUPS] = {"groups", NULL, "new groups are refused", true},
    [NODE_LIMIT_OFFSET_METADATA] = {"offset_metadata", "offset.metadata.max.bytes",
                                    "offsets with larger metadata are refused", false},
    [NODE_LIMIT_OFFSET_COMMIT_SIZE] = {"offset_commit_size", NULL,
                                       "a larger offset commit is refused", false},
    [NODE_LIMIT_TRANSACTION_MEMORY] = {"transaction_memory", MEMORY_KEY,
                                       "new transactional ids and large transactions are refused",
                                       true},
    [NODE_LIMIT_TRANSACTIONAL_IDS] = {"transactional_ids", MEMORY_KEY,
                                      "the longest idle transactional ids expire early", false},
    [NODE_LIMIT_TRANSACTION_TIMEOUT] =
        {"transaction_timeout", "transaction.max.timeout.ms",
         "producers with a longer transaction.timeout.ms are refused", false},
    [NODE_LIMIT_SHARE_MEMBERS] = {"share_members", "group.share.max.size",
                                  "further members of the share group are refused", false},
    [NODE_LIMIT_SHARE_MEMORY] = {"share_memory", MEMORY_KEY,
                                 "new share sessions and share partitions are refused", true},
    [NODE_LIMIT_SHARE_SESSIONS] = {"share_sessions", "group.share.max.share.sessions",
                                   "further share consumers get no records", false},
    [NODE_LIMIT_SHARE_SESSION_PARTITIONS] = {"share_session_partitions", NULL,
                                             "share sessions with more partitions are refused",
                                             false},
    [NODE_LIMIT_PARTITIONS] = {"partitions", NULL,
                               "a topic or request with more partitions is refused", false},
    [NODE_LIMIT_BROKER_REPLICAS] = {"broker_replicas", NULL, "new partitions are refused", false},
    [NODE_LIMIT_ACLS] = {"acls", NULL, "new ACLs are refused", false},
    [NODE_LIMIT_SCHEMAS] = {"schemas", "kvorum.registry.max.bytes", "new schemas are refused",
                            false},
    [NODE_LIMIT_BROKERS] = {"brokers", NULL, "further brokers are refused", false},
    [NODE_LIMIT_PEER_REQUESTS] = {"peer_requests", NULL, "requests to another broker are delayed",
                                  false},
    [NODE_LIMIT_METADATA_SNAPSHOT] = {"metadata_snapshot", NULL,
                                      "no snapshot is written and the metadata log grows", false},
};

const struct node_limit_info *node_limit_info(enum node_limit limit)
{
    KB_ASSERT((unsigned)limit < NODE_LIMIT_COUNT_);
    return &limits[limit];
}

static void count_hit(struct node *n, enum node_limit limit, uint64_t value, const char *subject)
{
    const struct node_limit_info *info = node_limit_info(limit);
    struct node_limit_hits *hits = &n->limits[limit];
    uint64_t suppressed = 0;
    hits->count++;
    hits->last_ms = node_now(n);
    hits->value = value;
    if (!kb_log_rate_allow(&hits->rate, hits->last_ms, LOG_INTERVAL_MS, &suppressed))
        return;
    kb_log_warn("node",
                "event=limit_reached limit=%s value=%llu key=%s hits=%llu%s%s%s%s effect=\"%s\"",
                info->name, (unsigned long long)value, info->key != NULL ? info->key : "none",
                (unsigned long long)hits->count, subject != NULL ? " subject=" : "",
                subject != NULL ? subject : "", hits->client[0] != 0 ? " " : "", hits->client,
                info->effect);
}

void node_limit_hit(struct node *n, enum node_limit limit, uint64_t value, const char *subject)
{
    n->limits[limit].client[0] = 0;
    count_hit(n, limit, value, subject);
}

/* Without the closing quote, so that it may be shortened. */
static const char *open_quote(struct kb_quoted *to, struct kw_str text)
{
    (void)kb_quote_into(to, text.data, text.size > 0 ? (size_t)text.size : 0);
    to->text[1 + strcspn(to->text + 1, "\"")] = 0;
    return to->text;
}

void node_limit_hit_by(struct node *n, enum node_limit limit, uint64_t value,
                       const struct node_sender *by)
{
    struct kb_quoted id;
    struct kb_quoted principal;
    if (by == NULL) {
        node_limit_hit(n, limit, value, NULL);
        return;
    }
    (void)snprintf(n->limits[limit].client, sizeof(n->limits[limit].client),
                   "client_id=%.70s\" principal=%.90s\" host=%.63s", open_quote(&id, by->client_id),
                   open_quote(&principal, kw_str_of(by->principal)), by->host);
    count_hit(n, limit, value, NULL);
}

void node_limit_hit_named(struct node *n, enum node_limit limit, uint64_t value, const char *field,
                          struct kw_str name)
{
    struct kb_quoted quoted;
    n->limits[limit].client[0] = 0;
    if (name.data != NULL)
        (void)snprintf(n->limits[limit].client, sizeof(n->limits[limit].client), "%.20s=%.200s\"",
                       field, open_quote(&quoted, name));
    count_hit(n, limit, value, NULL);
}
