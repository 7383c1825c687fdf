/* Controlled stops of whole brokers: one after the other, and all at once, when the last ones have
 * nobody left to move their leaders to. */
#include "broker/api/api.h"
#include "proto/base/log.h"
#include "tests/unit/node/scenario.h"
#include "broker/node/partition/inspect.h"
#include "broker/node/quorum/quorum.h"

enum { NODES = 3, STOP_TIMEOUT_MS = 30000 };

struct stage {
    struct sim_world *world;
    struct sim_checks checks;
    struct sim_topics topics;
    struct sim_cluster *cluster;
    bool stopped[NODES];
};

static bool all_run(void *arg)
{
    struct stage *s = arg;
    for (uint32_t i = 0; i < NODES; i++) {
        if (!sim_cluster_is_running(s->cluster, i))
            return false;
    }
    return true;
}

static void stage_init(struct stage *s, uint64_t seed)
{
    kb_log_set_sink(NULL, NULL, KB_LOG_ERROR);
    *s = (struct stage){.world = sim_world_new(seed), .topics = {.count = 0}};
    struct sim_cluster_options co = {.checks = &s->checks, .topics = &s->topics, .nodes = NODES};
    co.apis = api_table(&co.apis_count);
    s->cluster = sim_cluster_new(s->world, &co);
    ck_assert(sim_world_run_until(s->world, all_run, s, 20000));
}

static void stage_release(struct stage *s)
{
    s->cluster = sim_cluster_free(s->cluster);
    s->world = sim_world_free(s->world);
}

static void on_stopped(void *arg)
{
    *(bool *)arg = true;
}

static bool all_stopped(const struct stage *s)
{
    return s->stopped[0] && s->stopped[1] && s->stopped[2];
}

START_TEST(stop__of_all_at_once_does_not_wait_for_a_quorum)
{
    struct stage s;
    for (uint64_t seed = 1; seed <= 10; seed++) {
        stage_init(&s, seed);
        for (uint32_t i = 0; i < NODES; i++)
            node_stop(sim_cluster_node(s.cluster, i), STOP_TIMEOUT_MS, on_stopped, &s.stopped[i]);
        uint64_t began_us = sim_world_now_us(s.world);
        bool ended[NODES] = {false};
        while (!all_stopped(&s)) {
            sim_world_run_for(s.world, 20);
            ck_assert_uint_le((sim_world_now_us(s.world) - began_us) / 1000, 8000);
            for (uint32_t i = 0; i < NODES; i++) {
                if (s.stopped[i] && !ended[i])
                    sim_cluster_kill(s.cluster, i, false); /* its process ends, as in the server */
                ended[i] = s.stopped[i];
            }
        }
        stage_release(&s);
    }
}
END_TEST

static bool is_leaderless(void *arg)
{
    return node_quorum_leader_id(arg) < 0;
}

/* As in a rolling restart: the controller has just gone, and its successor has not heard of us. */
START_TEST(stop__between_two_controllers_moves_leaders_first)
{
    struct scenario s;
    bool stopped = false;
    for (uint64_t seed = 1;; seed++) {
        scenario_start(&s, seed);
        if (scenario_leader(&s) - 1 != sim_cluster_controller(s.cluster))
            break;
        scenario_end(&s);
    }
    struct node *n = sim_cluster_node(s.cluster, (uint32_t)scenario_leader(&s) - 1);
    sim_cluster_kill(s.cluster, (uint32_t)sim_cluster_controller(s.cluster), false);
    ck_assert(sim_world_run_until(s.world, is_leaderless, n, 1000));
    node_stop(n, STOP_TIMEOUT_MS, on_stopped, &stopped);
    ck_assert(sim_world_run_until_flag(s.world, &stopped, 2000));
    int32_t leader = meta_image_topic(n->image, "orders")->partitions[0]->leader;
    ck_assert_int_gt(leader, 0);
    ck_assert_int_ne(leader, n->config.node_id);
    scenario_end(&s);
}
END_TEST

static void ignore_answer(void *arg, const void *response)
{
}

static void count_brokers(void *count, const void *response)
{
    *(int32_t *)count = ((const struct kw_metadata_response *)response)->brokers_count;
}

static int32_t brokers_listed(struct scenario *s, int32_t broker, const char *software)
{
    struct kw_api_versions_request versions;
    kw_api_versions_request_init(&versions);
    versions.client_software_name = kw_str_of(software);
    versions.client_software_version = KW_STR("1");
    struct kw_metadata_request_topic topic = {.name = KW_STR("orders")};
    const struct kw_metadata_request metadata = {.topics = &topic, .topics_count = 1};
    int32_t count = 0;
    ck_assert(scenario_call(s, broker, KW_API_API_VERSIONS, &versions, ignore_answer, NULL));
    ck_assert(scenario_call(s, broker, KW_API_METADATA, &metadata, count_brokers, &count));
    return count;
}

START_TEST(stop__hides_the_broker_from_franz_go)
{
    struct scenario s;
    bool stopped = false;
    scenario_start(&s, 1);
    int32_t other = sim_cluster_controller(s.cluster) + 1;
    struct node *n = sim_cluster_node(s.cluster, (uint32_t)other % NODES);
    const struct node *witness = sim_cluster_node(s.cluster, (uint32_t)other - 1);
    sim_client_set_version(s.client, KW_API_METADATA, 12);
    ck_assert_int_eq(brokers_listed(&s, other, "kgo"), NODES);
    node_stop(n, STOP_TIMEOUT_MS, on_stopped, &stopped);
    while (!meta_image_broker(witness->image, n->config.node_id)->stopping)
        ck_assert(sim_world_step(s.world));
    scenario_isolate(&s, (uint32_t)other % NODES, true); /* so that it is not fenced yet */
    ck_assert_int_eq(brokers_listed(&s, other, "kgo"), NODES - 1);
    ck_assert_int_eq(brokers_listed(&s, other, "librdkafka"), NODES);
    sim_client_set_version(s.client, KW_API_METADATA, 6); /* as kafkajs */
    ck_assert_int_eq(brokers_listed(&s, other, "other"), NODES - 1);
    scenario_end(&s);
}
END_TEST

static bool is_creating(void *arg)
{
    const struct node *n = arg;
    return node_partitions_inspect(n).creating > 0;
}

static bool is_down(struct scenario *s)
{
    return sim_cluster_node(s->cluster, 0) == NULL;
}

static bool wide_is_led(struct scenario *s)
{
    const struct meta_topic *t = meta_image_topic(sim_cluster_node(s->cluster, 0)->image, "wide");
    bool led = scenario_all_running(s);
    for (size_t i = 0; led && i < t->partitions_count; i++)
        led = t->partitions[i]->leader >= 0;
    return led;
}

/* Logs that still wait for their turn were never made (8.2). Taken for lost, they would never have
 * a leader again. */
static void stop_while_logs_are_made(uint32_t sync_us)
{
    struct scenario s;
    struct kw_create_topics_request_topic topic = {
        .name = KW_STR("wide"), .num_partitions = 50, .replication_factor = 1};
    struct kw_create_topics_request rq = {.topics = &topic, .topics_count = 1, .timeout_ms = 2000};
    scenario_start_nodes(&s, 11, 1);
    struct sim_disk_settings *disk =
        sim_disk_settings(sim_host_disk(sim_cluster_host(s.cluster, 0)));
    disk->sync_us_min = disk->sync_us_max = sync_us;
    scenario_ask(&s, 1, KW_API_CREATE_TOPICS, &rq, ignore_answer, NULL);
    ck_assert(sim_world_run_until(s.world, is_creating, sim_cluster_node(s.cluster, 0), 1000));
    ck_assert(sim_cluster_stop(s.cluster, 0));
    scenario_until(&s, is_down, STOP_TIMEOUT_MS, "it has stopped");
    sim_cluster_start(s.cluster, 0);
    scenario_until(&s, scenario_all_running, 20000, "it runs");
    scenario_until(&s, wide_is_led, 20000, "all partitions have a leader");
    scenario_end(&s);
}

START_TEST(stop__while_logs_are_made_loses_none)
{
    for (uint32_t sync_us = 1000; sync_us <= 32000; sync_us *= 2)
        stop_while_logs_are_made(sync_us);
}
END_TEST

UNIT_MAIN("node_stop", stop__between_two_controllers_moves_leaders_first,
          stop__hides_the_broker_from_franz_go, stop__of_all_at_once_does_not_wait_for_a_quorum,
          stop__while_logs_are_made_loses_none)
