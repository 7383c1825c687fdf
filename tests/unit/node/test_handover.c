/* Planned changes of leader while one follower lacks a record that was acknowledged with acks=1
 * (rule 4.16). The simulator's outage runs test the same under load. */
#include "broker/node/base/state.h"
#include "tests/unit/node/scenario.h"

enum { WAIT_MS = 1000, COMMIT_MS = 100, STOP_MS = 3000 /* in the simulator */ };

static struct scenario s;
static int32_t leader, successor;
static int32_t timeout_ms = 5000; /* of elections and reassignments */
static int outcome;               /* the error of the last one */
static uint64_t return_delay_s;   /* 0: leaders do not return by themselves */

static void adjust(uint32_t node, struct node_config *config)
{
    config->times.broker_session = 8000;
    config->auto_leader_rebalance = return_delay_s != 0;
    config->leader_rebalance_delay_s = return_delay_s;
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

static void on_reassigned(void *arg, const void *response)
{
    const struct kw_alter_partition_reassignments_response *rs = response;
    outcome = rs != NULL ? rs->error_code : -1;
}

static void on_elected(void *arg, const void *response)
{
    const struct kw_elect_leaders_response *rs = response;
    outcome = rs != NULL ? rs->error_code : -1;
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
    struct kw_alter_partition_reassignments_request rq = {.timeout_ms = timeout_ms,
                                                          .allow_replication_factor_change = true,
                                                          .topics = &topic,
                                                          .topics_count = 1};
    scenario_ask(&s, SIM_ANY_BROKER, KW_API_ALTER_PARTITION_REASSIGNMENTS, &rq, on_reassigned,
                 NULL);
}

static void elect(void)
{
    struct kw_elect_leaders_request rq = {.topic_partitions_count = -1, .timeout_ms = timeout_ms};
    scenario_ask(&s, controller_id(), KW_API_ELECT_LEADERS, &rq, on_elected, NULL);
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

/* Returns how long a write with acks=1 takes. */
static uint64_t write_ms(void)
{
    bool acknowledged = false;
    int64_t began_ms = sim_world_wall_ms(s.world);
    scenario_send(&s, leader, &(struct scenario_record){.value = "v", .producer_id = -1, .acks = 1},
                  on_produced, &acknowledged);
    ck_assert(sim_world_run_until_flag(s.world, &acknowledged, 3000));
    return (uint64_t)(sim_world_wall_ms(s.world) - began_ms);
}

/* The leader has just acknowledged a record of 300 KB, which the successor gets slowly. */
static void move_on_slow_link(int kind, uint32_t bytes_per_s)
{
    static char value[300000];
    bool acknowledged = false;
    memset(value, 'v', sizeof(value) - 1);
    start(0);
    sim_net_link(host_of(leader), host_of(successor))->bytes_per_s = bytes_per_s;
    scenario_send(&s, leader,
                  &(struct scenario_record){.value = value, .producer_id = -1, .acks = 1},
                  on_produced, &acknowledged);
    ck_assert(sim_world_run_until_flag(s.world, &acknowledged, 100));
    move(kind);
}

START_TEST(move__waits_for_a_follower_that_keeps_copying)
{
    for (int kind = 0; kind < 3; kind++) {
        move_on_slow_link(kind, kind == 0 ? 240000 : 100000);
        ck_assert(
            sim_world_run_until(s.world, leader_has_moved, NULL, (kind == 0 ? 2ULL : 4) * WAIT_MS));
        ck_assert_int_eq(partition()->leader, successor);
        scenario_run_for(&s, 500);
        ck_assert_int_eq(scenario_produce(&s, "next"), KW_NONE);
        ck_assert_int_eq(s.base_offset, 2);
        scenario_end(&s);
    }
}
END_TEST

START_TEST(move__happens_in_time_although_a_follower_still_copies)
{
    timeout_ms = 10000;
    for (int kind = 1; kind < 3; kind++) {
        move_on_slow_link(kind, 20000);
        ck_assert(sim_world_run_until(s.world, leader_has_moved, NULL, 7500));
        scenario_end(&s);
    }
    timeout_ms = 5000;
}
END_TEST

/* The requests allow 5 s, which is less than the longest wait. */
START_TEST(move__that_reports_a_timeout_does_not_happen)
{
    for (int kind = 1; kind < 3; kind++) {
        move_on_slow_link(kind, 20000);
        ck_assert(!sim_world_run_until(s.world, leader_has_moved, NULL, 20000));
        ck_assert_int_eq(outcome, KW_REQUEST_TIMED_OUT);
        ck_assert_uint_eq(partition()->replicas_count, 3);
        scenario_end(&s);
    }
}
END_TEST

static void on_fetched(void *arg, const void *response)
{
    *(bool *)arg = true;
}

START_TEST(stop__lets_a_fetch_wait_while_it_awaits_a_follower)
{
    bool fetched = false;
    move_on_slow_link(0, 20000);
    struct kw_fetch_request_partition p = {.current_leader_epoch = -1,
                                           .fetch_offset = 1,
                                           .last_fetched_epoch = -1,
                                           .partition_max_bytes = 1000};
    struct kw_fetch_request_topic topic = {.topic = KW_STR("orders"),
                                           .topic_id = partition()->topic->id,
                                           .partitions = &p,
                                           .partitions_count = 1};
    struct kw_fetch_request rq;
    kw_fetch_request_init(&rq);
    rq.max_wait_ms = 500;
    rq.min_bytes = 1;
    rq.topics = &topic;
    rq.topics_count = 1;
    scenario_ask(&s, leader, KW_API_FETCH, &rq, on_fetched, &fetched);
    ck_assert(!sim_world_run_until_flag(s.world, &fetched, 400));
    ck_assert(sim_world_run_until_flag(s.world, &fetched, 200));
    scenario_end(&s);
}
END_TEST

START_TEST(stop__moves_its_leaders_in_time_although_a_follower_still_copies)
{
    move_on_slow_link(0, 20000);
    ck_assert(sim_world_run_until(s.world, leader_has_moved, NULL, STOP_MS / 2 + COMMIT_MS));
    scenario_end(&s);
}
END_TEST

/* Delays the link, so that the successor gets the leader's records late but stays in the ISR. */
static void lag_by(uint32_t lag_ms)
{
    struct sim_link_settings *link = sim_net_link(host_of(leader), host_of(successor));
    for (uint32_t us = link->delay_us_max; us < lag_ms * 1000; us += 100000) {
        link->delay_us_min = link->delay_us_max = us;
        (void)write_ms();
        scenario_run_for(&s, 100);
    }
    link->delay_us_min = link->delay_us_max = lag_ms * 1000;
}

START_TEST(return__is_not_forced_and_its_retries_hold_up_no_write)
{
    return_delay_s = 5;
    start(0);
    lag_by(1300);
    for (int i = 0; i < 200; i++) {
        ck_assert_uint_lt(write_ms(), 100);
        scenario_run_for(&s, 100);
        ck_assert(!leader_has_moved(NULL));
    }
    lag_by(1);
    ck_assert(sim_world_run_until(s.world, leader_has_moved, NULL, 5000 + 3 * WAIT_MS));
    scenario_end(&s);
    return_delay_s = 0;
}
END_TEST

/* Returns when the leadership moves after start(0). Every run from start(0) is the same. */
static uint64_t return_after_ms(void)
{
    start(0);
    int64_t began_ms = sim_world_wall_ms(s.world);
    ck_assert(sim_world_run_until(s.world, leader_has_moved, NULL, 6000));
    int64_t ms = sim_world_wall_ms(s.world) - began_ms;
    scenario_end(&s);
    return (uint64_t)ms;
}

START_TEST(return__that_fails_ends_its_hold_and_is_tried_again_after_the_delay)
{
    return_delay_s = 5;
    uint64_t due_ms = return_after_ms();
    start(0);
    scenario_run_for(&s, due_ms - 150);
    sim_net_clog(host_of(leader), host_of(successor), 1400000);
    ck_assert_uint_lt(write_ms(), 100);
    scenario_run_for(&s, 200);
    uint64_t held_ms = write_ms();
    ck_assert(held_ms > WAIT_MS / 2 && held_ms <= WAIT_MS);
    ck_assert_uint_lt(write_ms(), 100);
    ck_assert(!sim_world_run_until(s.world, leader_has_moved, NULL, 4500));
    ck_assert(sim_world_run_until(s.world, leader_has_moved, NULL, WAIT_MS));
    scenario_end(&s);
    return_delay_s = 0;
}
END_TEST

START_TEST(election__does_not_wait_for_the_delay_of_a_failed_return)
{
    return_delay_s = 5;
    start(0);
    lag_by(1300);
    for (int i = 0; i < 60; i++) {
        (void)write_ms();
        scenario_run_for(&s, 100);
    }
    elect(); /* the election waits only for the 1.3 s that the successor needs */
    ck_assert(sim_world_run_until(s.world, leader_has_moved, NULL, 1300 + COMMIT_MS));
    scenario_end(&s);
    return_delay_s = 0;
}
END_TEST

UNIT_MAIN("node_handover", return__is_not_forced_and_its_retries_hold_up_no_write,
          return__that_fails_ends_its_hold_and_is_tried_again_after_the_delay,
          election__does_not_wait_for_the_delay_of_a_failed_return,
          move__waits_until_the_successor_has_the_record,
          move__waits_at_most_a_second_for_a_follower, move__waits_at_most_a_second_for_its_leader,
          move__waits_for_a_follower_that_keeps_copying,
          move__happens_in_time_although_a_follower_still_copies,
          stop__lets_a_fetch_wait_while_it_awaits_a_follower,
          stop__moves_its_leaders_in_time_although_a_follower_still_copies,
          move__that_reports_a_timeout_does_not_happen, failover__does_not_wait_for_a_handover)
