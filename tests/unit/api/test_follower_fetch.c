/* Consumers that stay with a broker after its leadership has moved, and kafkajs among them. */
#include "tests/unit/api/calls.h"

enum { KAFKAJS = 11, CLOSED = -1, LONG_WAIT_MS = 8000 };

static struct scenario s;

struct result {
    bool done;
    int error;
    bool has_records;
    uint64_t took_ms;
};

static uint64_t now_ms(void)
{
    return sim_world_now_us(s.world) / 1000;
}

static void on_fetched(void *arg, const void *response)
{
    const struct kw_fetch_response *r = response;
    const struct kw_fetch_response_partition *p = r != NULL ? &r->responses[0].partitions[0] : NULL;
    struct result *result = arg;
    *result = (struct result){true, p != NULL ? p->error_code : CLOSED,
                              p != NULL && p->records.size > 0, now_ms() - result->took_ms};
}

/* As kafkajs does, it sends nothing else on the connection, and names no leader epoch. */
static void send_fetch(struct sim_client *client, int32_t broker, int64_t offset, int32_t wait_ms,
                       struct result *ret)
{
    struct kw_fetch_request rq;
    struct kw_fetch_request_partition p;
    struct kw_fetch_request_topic topic = {
        .topic = KW_STR("orders"), .partitions = &p, .partitions_count = 1};
    kw_fetch_request_init(&rq);
    kw_fetch_request_partition_init(&p);
    p.fetch_offset = offset;
    p.partition_max_bytes = 1 << 20;
    rq.topics = &topic;
    rq.topics_count = 1;
    rq.min_bytes = 1;
    rq.max_wait_ms = wait_ms;
    *ret = (struct result){.took_ms = now_ms()};
    sim_client_call(client, broker, KW_API_FETCH, &rq, on_fetched, ret);
}

static struct result wait_for(const struct result *r)
{
    while (!r->done)
        scenario_run_for(&s, 5);
    return *r;
}

static struct result fetch(struct sim_client *client, int32_t broker, int64_t offset,
                           int32_t wait_ms)
{
    struct result r;
    send_fetch(client, broker, offset, wait_ms, &r);
    return wait_for(&r);
}

static struct sim_client *consumer(int16_t version)
{
    const struct sim_client_options options = {.topics = &s.topics,
                                               .bootstrap = s.bootstrap,
                                               .bootstrap_count = s.nodes,
                                               .port = SIM_CLUSTER_PORT,
                                               .request_timeout_ms = UINT64_C(2) * LONG_WAIT_MS,
                                               .client_id = "consumer"};
    struct sim_client *client = sim_client_new(sim_client_env(s.client), &options);
    sim_client_set_version(client, KW_API_FETCH, version);
    sim_client_refresh(client);
    scenario_run_for(&s, 200);
    return client;
}

/* One record, and time for the start of the cluster to count as settled. */
static void start(void)
{
    scenario_start(&s, 5);
    ck_assert_int_eq(scenario_produce(&s, "first"), KW_NONE);
    scenario_run_for(&s, LONG_WAIT_MS);
}

START_TEST(fetch__is_served_by_a_follower_from_version_11)
{
    start();
    int32_t follower = (int32_t)scenario_bystander(&s) + 1;
    for (int16_t version = 10; version <= 12; version++) {
        struct sim_client *client = consumer(version);
        struct result r = fetch(client, follower, 0, 0);
        ck_assert_int_eq(r.error, version >= 11 ? KW_NONE : KW_NOT_LEADER_OR_FOLLOWER);
        ck_assert_int_eq(r.has_records, version >= 11);
        (void)sim_client_free(client);
    }
    scenario_end(&s);
}
END_TEST

START_TEST(fetch__waits_at_a_follower_through_a_failover)
{
    struct result r;
    start();
    int32_t leader = scenario_leader(&s);
    struct sim_client *clients[] = {consumer(12), consumer(12)};
    struct result other;
    send_fetch(clients[0], leader % 3 + 1, 1, LONG_WAIT_MS, &r);
    send_fetch(clients[1], (leader + 1) % 3 + 1, 1, LONG_WAIT_MS, &other);
    sim_cluster_kill(s.cluster, (uint32_t)leader - 1, false);
    scenario_run_for(&s, 2000);
    ck_assert(!r.done && !other.done);
    while (scenario_leader(&s) == leader)
        scenario_run_for(&s, 50);
    ck_assert_int_eq(scenario_produce(&s, "second"), KW_NONE);
    ck_assert(wait_for(&r).has_records && wait_for(&other).has_records);
    ck_assert_uint_lt(r.took_ms, LONG_WAIT_MS / 2);
    ck_assert_uint_lt(other.took_ms, LONG_WAIT_MS / 2);
    (void)sim_client_free(clients[0]);
    (void)sim_client_free(clients[1]);
    scenario_end(&s);
}
END_TEST

START_TEST(fetch__closes_for_kafkajs_outside_isr)
{
    start();
    uint32_t follower = scenario_bystander(&s);
    int32_t id = (int32_t)follower + 1;
    struct sim_client *kafkajs = consumer(KAFKAJS);
    struct sim_client *other = consumer(12);
    ck_assert_int_eq(fetch(kafkajs, id, 9, 0).error, CLOSED); /* only the leader knows the end */
    ck_assert_int_eq(fetch(other, id, 9, 0).error, KW_NOT_LEADER_OR_FOLLOWER);
    ck_assert(fetch(kafkajs, id, 0, 0).has_records);
    scenario_isolate(&s, follower, true);
    scenario_run_for(&s, LONG_WAIT_MS);
    ck_assert_int_eq(fetch(kafkajs, id, 1, 0).error, CLOSED);
    ck_assert_int_eq(fetch(other, id, 1, 0).error, KW_NOT_LEADER_OR_FOLLOWER);
    (void)sim_client_free(kafkajs);
    (void)sim_client_free(other);
    scenario_end(&s);
}
END_TEST

START_TEST(fetch__of_kafkajs_returns_at_a_failover)
{
    struct result r;
    struct result other;
    start();
    int32_t leader = scenario_leader(&s);
    struct sim_client *clients[] = {consumer(KAFKAJS), consumer(12)};
    ck_assert_uint_ge(fetch(clients[0], leader, 1, 1000).took_ms, 999);
    send_fetch(clients[0], leader, 1, LONG_WAIT_MS, &r);
    send_fetch(clients[1], leader, 1, LONG_WAIT_MS, &other);
    scenario_run_for(&s, 200);
    sim_cluster_kill(s.cluster, scenario_bystander(&s), false);
    ck_assert_uint_lt(wait_for(&r).took_ms, 1000);
    ck_assert_int_eq(r.error, KW_NONE);
    scenario_run_for(&s, 1000);
    ck_assert_uint_lt(fetch(clients[0], leader, 1, LONG_WAIT_MS).took_ms, 200);
    ck_assert_uint_ge(wait_for(&other).took_ms, LONG_WAIT_MS - 1);
    ck_assert_uint_ge(fetch(clients[0], leader, 1, 1000).took_ms, 999);
    (void)sim_client_free(clients[0]);
    (void)sim_client_free(clients[1]);
    scenario_end(&s);
}
END_TEST

static void on_ignored(void *arg, const void *response)
{
    (void)arg;
    (void)response;
}

/* aiokafka has kafkajs's version of Fetch, but asks for the versions first. */
START_TEST(fetch__is_not_held_when_a_broker_without_groups_dies)
{
    struct result results[2];
    const struct kw_api_versions_request versions = {0};
    start();
    int32_t leader = scenario_leader(&s);
    struct sim_client *clients[] = {consumer(KAFKAJS), consumer(KAFKAJS)};
    sim_client_set_version(clients[1], KW_API_API_VERSIONS, 0);
    sim_client_call(clients[1], leader, KW_API_API_VERSIONS, &versions, on_ignored, NULL);
    sim_cluster_kill(s.cluster, scenario_bystander(&s), false);
    scenario_run_for(&s, 10);
    for (int i = 0; i < 2; i++)
        send_fetch(clients[i], leader, 0, 1000, &results[i]);
    ck_assert_uint_lt(wait_for(&results[0]).took_ms, 150);
    ck_assert_uint_lt(wait_for(&results[1]).took_ms, 5);
    ck_assert(results[0].has_records && results[1].has_records);
    (void)sim_client_free(clients[0]);
    (void)sim_client_free(clients[1]);
    scenario_end(&s);
}
END_TEST

UNIT_MAIN("follower_fetch", fetch__is_served_by_a_follower_from_version_11,
          fetch__waits_at_a_follower_through_a_failover, fetch__closes_for_kafkajs_outside_isr,
          fetch__of_kafkajs_returns_at_a_failover,
          fetch__is_not_held_when_a_broker_without_groups_dies)
