/* Planned moves of a leader whose acks=1 record one follower lacks (rule 4.16). The simulator's
 * outages play them under load. */
#include "broker/node/base/state.h"
#include "tests/unit/node/scenario.h"

enum { WAIT_MS = 1000, COMMIT_MS = 100 };

static struct scenario s;
static int32_t leader, successor;

static void adjust(uint32_t node, struct node_config *config)
{
    config->times.broker_session = 8000;
    config->auto_leader_rebalance = false;
}

static struct sim_host *host_of(int32_t id)
{
    return sim_cluster_host(s.cluster, (uint32_t)id - 1);
}

static int32_t controller_id(void)
{
    return sim_cluster_controller(s.cluster) + 1;
}

static const struct meta_partition *partition(void)
{
    const struct node *n = sim_cluster_node(s.cluster, (uint32_t)controller_id() - 1);
    return meta_image_topic(n->image, "orders")->partitions[0];
}

static void ignore(void *arg, const void *response)
{
}

static bool leader_has_moved(void *arg)
{
    return partition()->leader != leader;
}

static void reassign(int32_t *replicas, int32_t count)
{
    struct kw_alter_partition_reassignments_request_partition p = {.replicas_count = count};
    p.replicas = replicas;
    struct kw_alter_partition_reassignments_request_topic topic = {
        .name = KW_STR("orders"), .partitions = &p, .partitions_count = 1};
    struct kw_alter_partition_reassignments_request rq = {.timeout_ms = 5000,
                                                          .allow_replication_factor_change = true,
                                                          .topics = &topic,
                                                          .topics_count = 1};
    scenario_ask(&s, SIM_ANY_BROKER, KW_API_ALTER_PARTITION_REASSIGNMENTS, &rq, ignore, NULL);
}

static void elect(void)
{
    struct kw_elect_leaders_request rq = {.topic_partitions_count = -1, .timeout_ms = 5000};
    scenario_ask(&s, controller_id(), KW_API_ELECT_LEADERS, &rq, ignore, NULL);
}

static void on_produced(void *arg, const void *response)
{
    const struct kw_produce_response *rs = response;
    *(bool *)arg = rs != NULL && rs->responses->partition_responses->error_code == KW_NONE;
}

/* Neither the leader nor its successor is the controller. For behind_ms, the successor gets nothing
 * from the leader, which has just acknowledged a record. */
static void start(uint64_t behind_ms)
{
    bool acknowledged = false;
    scenario_start(&s, 1);
    s.adjust = adjust;
    for (uint32_t i = 0; i < s.nodes; i++)
        sim_cluster_kill(s.cluster, i, false);
    scenario_run_for(&s, 100);
    for (uint32_t i = 0; i < s.nodes; i++)
        sim_cluster_start(s.cluster, i);
    scenario_until(&s, scenario_whole, 30000, "the cluster is whole");
    sim_client_refresh(s.second);
    leader = controller_id() % 3 + 1;
    successor = leader % 3 + 1;
    reassign((int32_t[]){leader, successor, controller_id()}, 3);
    scenario_run_for(&s, 500);
    elect();
    scenario_run_for(&s, 500);
    ck_assert_int_eq(partition()->leader, leader);
    reassign((int32_t[]){successor, leader, controller_id()}, 3);
    sim_client_refresh(s.second);
    scenario_run_for(&s, 500);
    sim_net_clog(host_of(leader), host_of(successor), behind_ms * 1000);
    scenario_send(&s, leader, &(struct scenario_record){.value = "v", .producer_id = -1, .acks = 1},
                  on_produced, &acknowledged);
    ck_assert(sim_world_run_until_flag(s.world, &acknowledged, 100));
}

static void move(int kind)
{
    if (kind == 0)
        ck_assert(sim_cluster_stop(s.cluster, (uint32_t)leader - 1));
    else if (kind == 1)
        elect();
    else
        reassign((int32_t[]){successor, controller_id()}, 2);
}

START_TEST(move__waits_until_the_successor_has_the_record)
{
    for (int kind = 0; kind < 3; kind++) {
        start(500);
        move(kind);
        ck_assert(!sim_world_run_until(s.world, leader_has_moved, NULL, 400));
        ck_assert(sim_world_run_until(s.world, leader_has_moved, NULL, 300));
        ck_assert_int_eq(partition()->leader, successor);
        scenario_run_for(&s, 500);
        ck_assert_int_eq(scenario_produce(&s, "next"), KW_NONE);
        ck_assert_int_eq(s.base_offset, 1);
        scenario_end(&s);
    }
}
END_TEST

START_TEST(move__waits_at_most_a_second_for_a_follower)
{
    for (int kind = 0; kind < 3; kind++) {
        start(2500);
        move(kind);
        ck_assert(sim_world_run_until(s.world, leader_has_moved, NULL, WAIT_MS + COMMIT_MS));
        scenario_end(&s);
    }
}
END_TEST

START_TEST(move__waits_at_most_a_second_for_its_leader)
{
    start(0);
    sim_env_freeze(sim_cluster_env(s.cluster, (uint32_t)leader - 1));
    elect();
    ck_assert(sim_world_run_until(s.world, leader_has_moved, NULL, WAIT_MS + COMMIT_MS));
    scenario_end(&s);
}
END_TEST

START_TEST(failover__does_not_wait_for_a_handover)
{
    start(2500);
    elect();
    scenario_run_for(&s, 100);
    sim_cluster_kill(s.cluster, (uint32_t)leader - 1, false);
    ck_assert(sim_world_run_until(s.world, leader_has_moved, NULL, 300));
    scenario_end(&s);
}
END_TEST

UNIT_MAIN("node_handover", move__waits_until_the_successor_has_the_record,
          move__waits_at_most_a_second_for_a_follower, move__waits_at_most_a_second_for_its_leader,
          failover__does_not_wait_for_a_handover)
