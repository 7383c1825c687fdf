/* Producer ids and connections at their limits, and the expiry of producer ids. */
#include "broker/node/base/shares.h"
#include "broker/node/base/state.h"
#include "broker/node/partition/inspect.h"
#include "broker/node/partition/partition.h"
#include "broker/node/partition/producers.h"
#include "tests/sim/sim_env.h"
#include "tests/unit/node/scenario.h"

enum { MEMORY_BYTES = 400000, LIVE = 7, FLOOD = 1000, PENDING = -2 };

static struct node *node_at(struct scenario *s, uint32_t i)
{
    return sim_cluster_node(s->cluster, i);
}

static struct log_producers *state_at(struct scenario *s, uint32_t i)
{
    const struct node_partition *p = node_partition_find_named(node_at(s, i), KW_STR("orders"), 0);
    return log_producers(node_partition_inspect(p).log);
}

static struct sim_client *client_at(struct scenario *s, struct kb_env *env)
{
    const struct sim_client_options options = {.topics = &s->topics,
                                               .bootstrap = s->bootstrap,
                                               .bootstrap_count = s->nodes,
                                               .port = SIM_CLUSTER_PORT,
                                               .request_timeout_ms = 1000};
    struct sim_client *client = sim_client_new(env, &options);
    sim_client_refresh(client);
    scenario_run_for(s, 200);
    return client;
}

static struct kb_env *other_host(struct scenario *s)
{
    return sim_env_kb(sim_world_add_env(s->world, "other"));
}

/* The second client of the scenario is at another address. */
static void start(struct scenario *s, uint32_t nodes)
{
    scenario_start_nodes(s, 1, nodes);
    for (uint32_t i = 0; i < nodes; i++)
        node_at(s, i)->config.memory_max_bytes = MEMORY_BYTES;
    (void)sim_client_free(s->second);
    s->second = client_at(s, other_host(s));
}

static void read_result(void *arg, const void *response)
{
    const struct kw_produce_response *r = response;
    ck_assert_ptr_nonnull(r);
    *(struct kw_produce_response_partition *)arg = r->responses[0].partition_responses[0];
}

/* Write from the other address, and retry as clients do. Returns the offset. */
static int64_t write_as_other(struct scenario *s, int64_t producer_id, int32_t sequence)
{
    struct scenario_record record = {
        .value = "v", .producer_id = producer_id, .sequence = sequence, .acks = -1};
    struct kw_produce_response_partition result = {.error_code = KW_NOT_LEADER_OR_FOLLOWER};
    for (int i = 0; i < 10 && result.error_code == KW_NOT_LEADER_OR_FOLLOWER; i++) {
        result.error_code = PENDING;
        scenario_send(s, scenario_leader(s), &record, read_result, &result);
        scenario_run_for(s, 300);
    }
    ck_assert_int_eq(result.error_code, KW_NONE);
    return result.base_offset;
}

/* Returns the first id that was refused. */
static int64_t flood(struct scenario *s)
{
    for (int64_t id = FLOOD; id < FLOOD + MEMORY_BYTES / LOG_PRODUCER_BYTES_MIN; id++) {
        int error = scenario_produce_sequence(s, "v", id, 0);
        if (error != KW_NONE) {
            ck_assert_int_eq(error, KW_NOT_ENOUGH_REPLICAS);
            return id;
        }
    }
    ck_abort_msg("the producer ids outgrow the memory limit");
}

START_TEST(flood__waits_while_others_keep_exactly_once)
{
    struct scenario s;
    start(&s, 3);
    int64_t offset = write_as_other(&s, LIVE, 0);
    int64_t refused = flood(&s);
    ck_assert_int_gt(refused - FLOOD, MEMORY_BYTES / 5 / LOG_PRODUCER_BYTES_MIN);
    ck_assert_int_eq(scenario_produce_sequence(&s, "v", FLOOD, 1), KW_NONE); /* a known id */
    (void)write_as_other(&s, LIVE + 1, 0);
    uint32_t leader = (uint32_t)scenario_leader(&s) - 1;
    ck_assert_uint_gt(node_at(&s, leader)->limits[NODE_LIMIT_PRODUCER_MEMORY].count, 0);
    sim_cluster_kill(s.cluster, leader, false);
    scenario_run_for(&s, 3000);
    ck_assert_int_eq(write_as_other(&s, LIVE, 0), offset);
    ck_assert_uint_eq(node_producers_stats(node_at(&s, (leader + 1) % 3))->evicted, 0);
    scenario_end(&s);
}
END_TEST

START_TEST(idle_ids__are_evicted_on_all_replicas_and_go_on)
{
    struct scenario s;
    start(&s, 3);
    (void)write_as_other(&s, LIVE, 0);
    int64_t refused = flood(&s);
    scenario_run_for(&s, node_at(&s, 0)->config.producer_id_min_idle_ms);
    for (uint32_t i = 0; i < 3; i++) {
        const struct node_producer_stats *stats = node_producers_stats(node_at(&s, i));
        struct log_producer_info info;
        ck_assert_uint_le(stats->bytes, stats->limit_bytes / 4);
        ck_assert_uint_eq(stats->ids + stats->evicted, refused - FLOOD + 1);
        ck_assert_uint_eq(stats->evicted_early, 0);
        ck_assert(!log_producers_get(state_at(&s, i), LIVE, &info));
        ck_assert(log_producers_get(state_at(&s, i), refused - 1, &info));
    }
    ck_assert_int_eq(scenario_produce_sequence(&s, "v", refused, 0), KW_NONE);
    ck_assert_int_eq(write_as_other(&s, LIVE, 1), s.base_offset + 1);
    scenario_end(&s);
}
END_TEST

START_TEST(follower_above_its_limit__evicts_recent_ids_and_reports_it)
{
    struct scenario s;
    start(&s, 3);
    struct node *follower = node_at(&s, scenario_bystander(&s));
    follower->config.memory_max_bytes = MEMORY_BYTES / 2;
    (void)flood(&s);
    scenario_run_for(&s, 200);
    const struct node_producer_stats *stats = node_producers_stats(follower);
    ck_assert_uint_le(stats->bytes, stats->limit_bytes);
    ck_assert_uint_gt(stats->evicted_early, 0);
    ck_assert_uint_gt(follower->limits[NODE_LIMIT_RECENT_PRODUCERS].count, 0);
    scenario_end(&s);
}
END_TEST

START_TEST(expiry__follows_its_check_interval)
{
    struct scenario s;
    scenario_start_nodes(&s, 1, 1);
    node_at(&s, 0)->config.producer_id_check_ms = 500;
    node_at(&s, 0)->config.retention_check_ms = 300000; /* retention expires ids too */
    log_producers_set_config(state_at(&s, 0),
                             &(struct log_producers_config){.expiration_ms = 5000});
    ck_assert_int_eq(scenario_produce_sequence(&s, "v", LIVE, 0), KW_NONE);
    scenario_run_for(&s, 4500);
    ck_assert_uint_eq(log_producers_count(state_at(&s, 0)), 1);
    scenario_run_for(&s, 2000);
    ck_assert_uint_eq(log_producers_count(state_at(&s, 0)), 0);
    scenario_end(&s);
}
END_TEST

static bool is_served(struct sim_client *client)
{
    return sim_client_partition(client, 0)->leader == 1;
}

START_TEST(connections__of_one_address_give_way_to_another)
{
    enum { LIMIT = 12 };
    for (int by_memory = 0; by_memory < 2; by_memory++) {
        struct scenario s;
        struct sim_client *clients[LIMIT + 2];
        scenario_start_nodes(&s, 1, 1);
        struct node *n = node_at(&s, 0);
        if (by_memory)
            n->config.connection_memory_bytes = (uint64_t)LIMIT * NODE_CONNECTION_BYTES;
        else
            n->config.connections_max = LIMIT;
        for (int i = 0; i <= LIMIT; i++)
            clients[i] = client_at(&s, sim_client_env(s.client));
        ck_assert(is_served(clients[0]));
        ck_assert(!is_served(clients[LIMIT]));
        clients[LIMIT + 1] = client_at(&s, other_host(&s));
        ck_assert(is_served(clients[LIMIT + 1]));
        ck_assert_uint_gt(
            n->limits[by_memory ? NODE_LIMIT_CONNECTION_MEMORY : NODE_LIMIT_CONNECTIONS].count, 0);
        for (int i = 0; i < LIMIT + 2; i++)
            (void)sim_client_free(clients[i]);
        scenario_end(&s);
    }
}
END_TEST

/* Floods the broker with producers and waits until they are idle. Returns the next unused id. */
static int64_t write_until_ids_are_idle(struct scenario *s)
{
    int64_t next = flood(s);
    scenario_run_for(s, node_at(s, 0)->config.producer_id_min_idle_ms);
    return next;
}

static bool first_leads(struct scenario *s)
{
    return scenario_leader(s) == 1;
}

START_TEST(replayed_ids__keep_no_producer_out)
{
    struct scenario s;
    struct log_producer_info info;
    start(&s, 1);
    int64_t next = write_until_ids_are_idle(&s);
    int64_t offset = write_as_other(&s, LIVE, 0);
    sim_cluster_kill(s.cluster, 0, false);
    scenario_run_for(&s, 100);
    sim_cluster_start(s.cluster, 0);
    scenario_until(&s, first_leads, 10000, "it leads");
    ck_assert(log_producers_get(state_at(&s, 0), FLOOD, &info));
    node_at(&s, 0)->config.memory_max_bytes = MEMORY_BYTES;
    for (int i = 0; i < NODE_FAIRNESS_FEW + 50; i++)
        ck_assert_int_eq(scenario_produce_sequence(&s, "v", next + i, 0), KW_NONE);
    const struct node_producer_stats *stats = node_producers_stats(node_at(&s, 0));
    ck_assert_uint_gt(stats->bytes, stats->limit_bytes * 3 / 4);
    ck_assert_uint_eq(stats->evicted_early, 0);
    ck_assert_int_eq(write_as_other(&s, LIVE, 0), offset);
    scenario_end(&s);
}
END_TEST

UNIT_MAIN("node_bounds", replayed_ids__keep_no_producer_out,
          flood__waits_while_others_keep_exactly_once,
          idle_ids__are_evicted_on_all_replicas_and_go_on,
          follower_above_its_limit__evicts_recent_ids_and_reports_it,
          expiry__follows_its_check_interval, connections__of_one_address_give_way_to_another)
