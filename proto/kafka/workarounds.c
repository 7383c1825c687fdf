#include "proto/kafka/workarounds.h"

#include <string.h>

#include "proto/base/assert.h"
#include "proto/kafka/api.h"

enum { KAFKAJS_FETCH_VERSION = 11, KAFKAJS_API_VERSIONS_VERSION = 2 };

const char *kw_client_class_name(enum kw_client_class client)
{
    static const char *const names[] = {[KW_CLIENT_UNKNOWN] = "unknown",
                                        [KW_CLIENT_OTHER] = "other",
                                        [KW_CLIENT_KAFKAJS] = "kafkajs",
                                        [KW_CLIENT_LIBRDKAFKA] = "librdkafka",
                                        [KW_CLIENT_FRANZ_GO] = "franz-go"};
    return names[client];
}

/* kafkajs names no software. But it fetches on connections of their own, and only it begins those
 * without ApiVersions. */
enum kw_client_class kw_client_of_request(int16_t api_key, int16_t api_version)
{
    if (api_key == KW_API_SASL_HANDSHAKE || api_key == KW_API_SASL_AUTHENTICATE)
        return KW_CLIENT_UNKNOWN;
    return api_key == KW_API_FETCH && api_version == KAFKAJS_FETCH_VERSION ? KW_CLIENT_KAFKAJS
                                                                           : KW_CLIENT_OTHER;
}

enum kw_client_class kw_client_of_api_versions(int16_t api_version)
{
    return api_version == KAFKAJS_API_VERSIONS_VERSION ? KW_CLIENT_KAFKAJS : KW_CLIENT_OTHER;
}

enum kw_client_class kw_client_of_software(const char *name)
{
    if (strcmp(name, "kgo") == 0)
        return KW_CLIENT_FRANZ_GO;
    return strstr(name, "rdkafka") != NULL || strstr(name, "confluent-kafka-") == name
               ? KW_CLIENT_LIBRDKAFKA
               : KW_CLIENT_OTHER;
}

/* kafkajs has RoundRobinAssigner, and NestJS NestReplyPartitionAssigner. Other clients have names
 * such as "range", or spell it "assignor". */
enum kw_client_class kw_client_of_assignor(struct kw_str name)
{
    const struct kw_str suffix = KW_STR("Assigner");
    if (name.size < suffix.size)
        return KW_CLIENT_OTHER;
    const struct kw_str end = {name.data + name.size - suffix.size, suffix.size};
    return kw_str_equal(end, suffix) ? KW_CLIENT_KAFKAJS : KW_CLIENT_OTHER;
}

static const struct kw_workaround_row rows[KW_WORKAROUND_COUNT] = {
    [KW_WORKAROUND_OMIT_EMPTY_BATCHES] =
        {
            .affected = "kafka-go 0.4, kafkajs 2.2",
            .symptom = "Compaction leaves batches without records. kafka-go panics on them, and "
                       "kafkajs never gets past a response that has no others.",
            .remedy = "Fetch omits them, except for one that ends the partition. Mirrors, the "
                      "admin command and the console get all batches.",
            .test = "tests/clients/test_empty_batches.py:test_a_consumer_gets_no_empty_batches",
        },
    [KW_WORKAROUND_RELIST_ABORTED] =
        {
            .client = KW_CLIENT_KAFKAJS,
            .affected = "kafkajs 2.2",
            .symptom = "It starts at most one aborted transaction per record, and so delivers "
                       "aborted records or drops committed ones.",
            .remedy = "Fetch lists only the aborted transactions that have records in the "
                      "response, each at its first such batch.",
            .test = "tests/clients/test_kafkajs_fetch.py:test_overlapping_aborts",
        },
    [KW_WORKAROUND_CLOSE_FOR_NOT_LEADER] =
        {
            .client = KW_CLIENT_KAFKAJS,
            .affected = "kafkajs 2.2",
            .symptom = "After NOT_LEADER_OR_FOLLOWER it joins its group again and forgets its "
                       "positions, so it skips or repeats records.",
            .remedy = "A replica that cannot serve its Fetch closes the connection. kafkajs then "
                      "finds the leader and keeps its positions.",
            .test = "tests/unit/api/test_follower_fetch.c:fetch__closes_for_kafkajs_outside_isr",
        },
    [KW_WORKAROUND_FAILOVER_HINT] =
        {
            .client = KW_CLIENT_KAFKAJS,
            .affected = "kafkajs 2.2",
            .symptom = "It calls a dead coordinator until it crashes.",
            .remedy = "One Fetch gets NOT_LEADER_OR_FOLLOWER as a "
                      "[hint](../../broker/api/BEHAVIOUR.md#failover-hints), after which it finds "
                      "the new coordinator.",
            .test = "tests/cluster/test_waits.py:test_only_a_stranded_kafkajs_consumer_gets_a_hint",
        },
    [KW_WORKAROUND_SHORT_FETCH_WAIT] =
        {
            .client = KW_CLIENT_KAFKAJS,
            .affected = "kafkajs 2.2",
            .symptom = "When its brokers change, it reads nothing until all its Fetch requests "
                       "have returned. On idle partitions that takes 5 s.",
            .remedy = "For 5 s after a broker or a leader has changed, its Fetch waits at most "
                      "100 ms.",
            .test = "tests/unit/api/test_follower_fetch.c:fetch__of_kafkajs_returns_at_a_failover",
        },
    [KW_WORKAROUND_RESET_BEFORE_JOINING] =
        {
            .client = KW_CLIENT_KAFKAJS,
            .affected = "kafkajs 2.2",
            .symptom = "It stays with the first bootstrap broker that responds, even if that "
                       "broker cannot reach the cluster.",
            .remedy = "A broker that has not joined the cluster resets the connection at "
                      "ApiVersions, and kafkajs tries the next address.",
            .test = "tests/applications/test_startup.py:"
                    "test_the_first_bootstrap_broker_has_not_joined",
        },
    [KW_WORKAROUND_JOIN_WITHOUT_REBALANCE] =
        {
            .client = KW_CLIENT_KAFKAJS,
            .affected = "kafkajs 2.2",
            .symptom = "It joins its group after a hint. If it leads the group, that would start a "
                       "rebalance.",
            .remedy = "The group rebalances only if the leader then sends other assignments.",
            .test = "tests/cluster/test_waits.py:"
                    "test_kafkajs_leader_rebalances_only_for_new_assignments",
        },
    [KW_WORKAROUND_LIVE_BROKERS_ONLY] =
        {
            .version_below = 7,
            .affected = "kafkajs 2.2",
            .symptom = "It keeps the list of brokers for five minutes, and asks a dead one for "
                       "its coordinator. For a broker without partitions it starts a fetcher that "
                       "sleeps for 5 s at a time, and the others wait for it at the next change.",
            .remedy = "Metadata waits up to 400 ms while a broker is in doubt. It omits one that "
                      "has just died, and a stopping one that leads none of the named topics.",
            .test = "tests/cluster/test_waits.py:test_only_a_stranded_kafkajs_consumer_gets_a_hint",
        },
    [KW_WORKAROUND_RETRY_OFFSET_FETCH] =
        {
            .client = KW_CLIENT_LIBRDKAFKA,
            .affected = "librdkafka 2.16",
            .symptom = "If OffsetFetch misses the coordinator, a consumer reads nothing until the "
                       "next rebalance.",
            .remedy = "A request with `require_stable` gets KAFKA_STORAGE_ERROR instead of "
                      "NOT_COORDINATOR or COORDINATOR_NOT_AVAILABLE, and librdkafka retries that.",
            .test = "tests/clients/test_moved_coordinator.py:test_during_an_open_transaction",
        },
    [KW_WORKAROUND_OMIT_LEAVING_BROKER] =
        {
            .client = KW_CLIENT_FRANZ_GO,
            .affected = "franz-go 1.22",
            .symptom = "It keeps its closed connections to a broker that restarts. When that "
                       "broker leads again, a consumer fails on them and pauses.",
            .remedy = "Metadata for named topics omits a stopping broker that leads none of their "
                      "partitions, so the client drops those connections.",
            .test = "tests/unit/node/test_stop.c:stop__hides_the_broker_from_franz_go",
        },
};

const struct kw_workaround_row *kw_workaround_row(enum kw_workaround which)
{
    KB_ASSERT(which < KW_WORKAROUND_COUNT);
    return &rows[which];
}

bool kw_client_needs(enum kw_client_class client, int16_t api_version, enum kw_workaround which)
{
    const struct kw_workaround_row *row = kw_workaround_row(which);
    return (row->client == KW_CLIENT_UNKNOWN || row->client == client) &&
           (row->version_below == 0 || api_version < row->version_below);
}
