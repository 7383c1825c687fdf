/* Rule 9.10 with whole brokers. scenario_end requires that nothing acknowledged was lost. */
#include <string.h>

#include "broker/node/lifecycle/disk_speed.h"
#include "broker/node/quorum/private.h"
#include "broker/node/quorum/quorum.h"
#include "tests/unit/node/scenario.h"

enum { SLOW_US = 40000, RECOVERY_MS = 8000, BUSY_BYTES = 200000 };

static struct sim_disk_settings *disk(struct scenario *s, uint32_t node)
{
    return sim_disk_settings(sim_host_disk(sim_cluster_host(s->cluster, node)));
}

static const struct meta_partition *orders(struct scenario *s, uint32_t node)
{
    return meta_image_topic(sim_cluster_node(s->cluster, node)->image, "orders")->partitions[0];
}

static bool is_slow(struct scenario *s, uint32_t node)
{
    return node_disk_is_slow(sim_cluster_node(s->cluster, node));
}

static void adjust(uint32_t node, struct node_config *config)
{
    config->slow_disk.recovery_ms = RECOVERY_MS;
    config->slow_disk.busy_bytes = BUSY_BYTES;
}

static void start(struct scenario *s, uint64_t seed)
{
    scenario_start(s, seed);
    s->adjust = adjust;
    for (uint32_t i = 0; i < s->nodes; i++) {
        sim_env_kill(sim_cluster_env(s->cluster, i));
        scenario_run_for(s, 100);
        sim_cluster_start(s->cluster, i);
        scenario_run_for(s, 3000);
        scenario_until(s, scenario_whole, 20000, "the node is back");
    }
    scenario_run_for(s, 5000);
}

struct outcome {
    bool done, acknowledged;
};

static void on_produced(void *arg, const void *response)
{
    const struct kw_produce_response *r = response;
    *(struct outcome *)arg = (struct outcome){
        true, r != NULL && r->responses[0].partition_responses[0].error_code == KW_NONE};
}

/* To the leader in a running node's image, because a Metadata request takes longer than a sync. */
static bool produce(struct scenario *s, const char *value)
{
    struct scenario_record record = {
        .value = value, .producer_id = -1, .producer_epoch = -1, .sequence = -1, .acks = -1};
    struct outcome outcome = {0};
    uint32_t running = sim_cluster_is_registered(s->cluster, 0) ? 0 : 1;
    int32_t leader = orders(s, running)->leader;
    if (leader < 0)
        return false;
    scenario_send(s, leader, &record, on_produced, &outcome);
    ck_assert(sim_world_run_until_flag(s->world, &outcome.done, 30000));
    return outcome.acknowledged;
}

/* One record at a time, with a pause. Returns how many were acknowledged. */
static int produce_for(struct scenario *s, uint64_t ms, const char *value, uint64_t pause_ms)
{
    uint64_t end_us = sim_world_now_us(s->world) + ms * 1000;
    int count = 0;
    while (sim_world_now_us(s->world) < end_us) {
        count += produce(s, value);
        scenario_run_for(s, pause_ms);
    }
    return count;
}

static int produce_small(struct scenario *s, uint64_t ms)
{
    return produce_for(s, ms, "v", 20);
}

START_TEST(slow_disk__is_left_behind_and_returns_later_after_each_relapse)
{
    for (uint32_t role = 0; role < 2; role++) {
        struct scenario s;
        start(&s, 1 + role);
        uint32_t slow = ((uint32_t)scenario_leader(&s) - 1 + role) % 3;
        uint32_t other = (slow + 1) % 3;
        int calm = produce_small(&s, 2000);
        for (uint64_t recovery_ms = RECOVERY_MS; recovery_ms <= RECOVERY_MS * UINT64_C(2);
             recovery_ms *= 2) {
            disk(&s, slow)->sync_delay_us = SLOW_US;
            ck_assert_int_lt(produce_small(&s, 2000), calm / 2);
            (void)produce_small(&s, 3000);
            ck_assert(is_slow(&s, slow));
            ck_assert_int_gt(produce_small(&s, 2000), calm * 8 / 10);
            (void)produce_small(&s, 2 * recovery_ms);
            ck_assert(!meta_partition_in_isr(orders(&s, other), (int32_t)slow + 1));
            ck_assert(!node_quorum_is_leader(sim_cluster_node(s.cluster, slow)));
            disk(&s, slow)->sync_delay_us = 0;
            (void)produce_small(&s, recovery_ms - 4000);
            ck_assert(is_slow(&s, slow));
            (void)produce_small(&s, 6000);
            ck_assert(!is_slow(&s, slow));
            ck_assert(scenario_isr_full(&s));
        }
        scenario_end(&s);
    }
}
END_TEST

/* Even where the topic would accept one copy. */
START_TEST(slow_disk__stays_as_the_second_copy_but_does_not_lead)
{
    struct scenario s;
    start(&s, 3);
    scenario_set_config(&s, "orders", "min.insync.replicas", "1");
    uint32_t slow = (uint32_t)scenario_leader(&s) - 1;
    uint32_t down = scenario_bystander(&s); /* not the controller: a new one would take longer */
    uint32_t fit = 3 - slow - down;
    sim_env_power_cut(sim_cluster_env(s.cluster, down));
    (void)produce_small(&s, 3000);
    disk(&s, slow)->sync_delay_us = SLOW_US;
    (void)produce_small(&s, 6000);
    ck_assert(is_slow(&s, slow));
    for (int second = 0; second < 10; second++) {
        ck_assert_int_gt(produce_small(&s, 1000), 0);
        ck_assert_int_eq(orders(&s, fit)->leader, (int32_t)fit + 1);
        ck_assert_uint_eq(orders(&s, fit)->isr_count, 2);
    }
    sim_cluster_start(s.cluster, down);
    (void)produce_small(&s, 6000);
    ck_assert(meta_partition_in_isr(orders(&s, fit), (int32_t)down + 1));
    ck_assert(!meta_partition_in_isr(orders(&s, fit), (int32_t)slow + 1));
    scenario_end(&s);
}
END_TEST

START_TEST(slow_disk__joins_again_when_another_broker_fails)
{
    struct scenario s;
    start(&s, 4);
    uint32_t leader = (uint32_t)scenario_leader(&s) - 1;
    uint32_t slow = (leader + 1) % 3;
    disk(&s, slow)->sync_delay_us = SLOW_US;
    (void)produce_small(&s, 6000);
    ck_assert_uint_eq(orders(&s, leader)->isr_count, 2);
    sim_env_power_cut(sim_cluster_env(s.cluster, (leader + 2) % 3));
    (void)produce_small(&s, 6000);
    ck_assert(is_slow(&s, slow));
    ck_assert(meta_partition_in_isr(orders(&s, leader), (int32_t)slow + 1));
    ck_assert_int_gt(produce_small(&s, 1000), 0);
    scenario_end(&s);
}
END_TEST

/* Volumes with a burst allowance are equal, yet only the first to use it up has a queue. */
START_TEST(saturated_disk__is_not_slow_while_it_stores_much)
{
    static char value[20000];
    struct scenario s;
    memset(value, 'v', sizeof(value) - 1);
    start(&s, 5);
    disk(&s, 2)->bytes_per_s = UINT64_C(3) * BUSY_BYTES;
    for (int second = 0; second < 8; second++) {
        ck_assert_int_gt(produce_for(&s, 1000, value, 1), 0);
        ck_assert(!is_slow(&s, 2));
        ck_assert_uint_eq(orders(&s, 0)->isr_count, 3);
    }
    scenario_end(&s);
}
END_TEST

START_TEST(slow_disks__evict_nobody_when_all_are_equal)
{
    struct scenario s;
    start(&s, 6);
    for (uint32_t i = 0; i < s.nodes; i++)
        disk(&s, i)->sync_delay_us = SLOW_US;
    ck_assert_int_gt(produce_small(&s, 15000), 0);
    for (uint32_t i = 0; i < s.nodes; i++)
        ck_assert(!is_slow(&s, i));
    ck_assert_uint_eq(orders(&s, 0)->isr_count, 3);
    scenario_end(&s);
}
END_TEST

static bool has_controller(struct scenario *s)
{
    for (uint32_t i = 0; i < s->nodes; i++) {
        const struct node *n = sim_cluster_node(s->cluster, i);
        if (n != NULL && node_quorum_is_leader(n))
            return true;
    }
    return false;
}

/* A vote takes two syncs, so it arrives after the candidate's round has ended (5.3). */
START_TEST(slow_disks__elect_a_controller)
{
    for (uint32_t seed = 1; seed <= 12; seed++) {
        struct scenario s;
        scenario_start(&s, seed);
        uint32_t controller = (uint32_t)sim_cluster_controller(s.cluster);
        /* With an odd seed, one of the two survivors keeps its quick disk. */
        for (uint32_t i = 1 + seed % 2; i < s.nodes; i++)
            disk(&s, (controller + i) % s.nodes)->sync_delay_us = 100000 + seed * 25000;
        sim_cluster_kill(s.cluster, controller, false);
        scenario_run_for(&s, 10);
        ck_assert(!has_controller(&s));
        scenario_until(&s, has_controller, 8000, "a controller is elected");
        scenario_end(&s);
    }
}
END_TEST

static void ignore_response(void *arg, const void *response)
{
}

/* As under a CPU limit, which lets a process run for a moment in each 100 ms. */
START_TEST(slow_disk__is_not_blamed_for_a_shortage_of_cpu)
{
    struct scenario s;
    struct scenario_record record = {
        .value = "v", .producer_id = -1, .producer_epoch = -1, .sequence = -1, .acks = -1};
    start(&s, 7);
    ck_assert_int_gt(produce_small(&s, 2000), 0);
    int32_t leader = orders(&s, 0)->leader;
    uint32_t starved = (uint32_t)leader % 3;
    disk(&s, starved)->sync_delay_us = 3000;
    for (int i = 0; i < 100; i++) {
        sim_env_freeze(sim_cluster_env(s.cluster, starved));
        if (i % 3 == 0)
            scenario_send(&s, leader, &record, ignore_response, NULL);
        scenario_run_for(&s, 98);
        sim_env_thaw(sim_cluster_env(s.cluster, starved));
        scenario_run_for(&s, 2);
        ck_assert(!is_slow(&s, starved));
    }
    scenario_end(&s);
}
END_TEST

UNIT_MAIN("node_slow_disk", slow_disk__is_left_behind_and_returns_later_after_each_relapse,
          slow_disk__stays_as_the_second_copy_but_does_not_lead,
          slow_disk__joins_again_when_another_broker_fails,
          saturated_disk__is_not_slow_while_it_stores_much,
          slow_disk__is_not_blamed_for_a_shortage_of_cpu,
          slow_disks__evict_nobody_when_all_are_equal, slow_disks__elect_a_controller)
