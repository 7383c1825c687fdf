/* Fault row 41 without a reader: a bit turns in a closed segment, and the broker finds it by itself
 * while the others have what it took. Where nobody else has it, the replica keeps what it has. */
#include "broker/node/base/state.h"
#include "replication/log/ranges.h"
#include "tests/unit/node/scenario.h"
#include "broker/node/partition/partition.h"

enum { BIT = 3, POSITION = 70 };

static uint32_t victim;
static uint8_t sound;

static uint8_t byte_of(struct scenario *s)
{
    struct kb_view v;
    struct sim_disk *d = sim_host_disk(sim_cluster_host(s->cluster, victim));
    bool there = sim_disk_view(d, SCENARIO_LOG, false, &v) == 0; /* not while it is made anew */
    return there && v.size > POSITION ? v.data[POSITION] : (uint8_t)~sound;
}

static void begin(struct scenario *s, uint64_t seed, uint32_t nodes)
{
    scenario_start_nodes(s, seed, nodes);
    scenario_set_config(s, "orders", "segment.ms", "500");
    for (int i = 0; i < 6; i++) {
        ck_assert_int_eq(scenario_produce(s, "0123456789012345678901234567890123456789"), KW_NONE);
        scenario_run_for(s, 800);
    }
}

static void flip(struct scenario *s, uint32_t node)
{
    struct sim_disk *d = sim_host_disk(sim_cluster_host(s->cluster, node));
    victim = node;
    sound = byte_of(s);
    ck_assert_int_eq(sim_disk_flip_bit(d, SCENARIO_LOG, POSITION, BIT), 0);
    ck_assert_uint_ne(byte_of(s), sound);
}

static bool repaired(struct scenario *s)
{
    return byte_of(s) == sound && scenario_whole(s);
}

START_TEST(damage__is_found_within_a_round)
{
    for (uint64_t seed = 1; seed <= 2; seed++) {
        struct scenario s;
        begin(&s, seed, 3);
        int32_t leader = scenario_leader(&s);
        ck_assert_int_gt(leader, 0);
        flip(&s, seed == 1 ? scenario_bystander(&s) : (uint32_t)leader - 1);
        scenario_until(&s, repaired, 12000, "the damaged segment is repaired");
        ck_assert_int_eq(scenario_produce(&s, "after"), KW_NONE);
        ck_assert_int_eq(s.base_offset, 6);
        scenario_end(&s);
    }
}
END_TEST

START_TEST(damage__of_the_only_copy_is_left)
{
    struct scenario s;
    begin(&s, 3, 1);
    flip(&s, 0);
    scenario_run_for(&s, 12000);
    ck_assert_int_eq(scenario_leader(&s), 1);
    ck_assert_int_eq(scenario_produce(&s, "after"), KW_NONE);
    ck_assert_int_eq(s.base_offset, 6);
    ck_assert_uint_ne(byte_of(&s), sound);
    scenario_end(&s);
}
END_TEST

/* Shared storage fails all reads for some seconds: each would count on the others' copies. */
START_TEST(errors__that_pass_are_no_damage)
{
    struct scenario s;
    begin(&s, 6, 3);
    for (int ms = 0; ms < 24000; ms += 100) { /* some rounds, and in each some of the time */
        for (uint32_t i = 0; i < 3; i++) {
            struct sim_disk *d = sim_host_disk(sim_cluster_host(s.cluster, i));
            sim_disk_settings(d)->read_eio_ppm = ms % 6000 < 4000 ? 1000000 : 0;
            sim_disk_forget_failures(d); /* nobody has to leave for them */
        }
        scenario_run_for(&s, 100);
    }
    ck_assert_uint_eq(sim_cluster_counts(s.cluster).elections, 0);
    ck_assert_int_eq(scenario_produce(&s, "after"), KW_NONE);
    scenario_end(&s);
}
END_TEST

/* No byte of the segment can be read, so there is no range to fetch. */
START_TEST(error__that_stays_is_damage)
{
    struct scenario s;
    begin(&s, 7, 3);
    victim = scenario_bystander(&s);
    sound = byte_of(&s);
    struct sim_disk *d = sim_host_disk(sim_cluster_host(s.cluster, victim));
    ck_assert_int_eq(sim_disk_spoil(d, SCENARIO_LOG, POSITION), 0);
    for (int ms = 0; sim_cluster_in_isr(s.cluster, 0, victim); ms++) {
        ck_assert_int_lt(ms, 15000);
        scenario_run_for(&s, 1);
    }
    scenario_until(&s, repaired, 12000, "the segment is copied anew");
    scenario_end(&s);
}
END_TEST

static bool is_known(struct scenario *s)
{
    struct node *n = sim_cluster_node(s->cluster, victim);
    const struct node_partition *p = node_partition_find_named(n, KW_STR("orders"), 0);
    return p != NULL && node_partition_status(p).has_log && log_has_ranges(node_partition_log(p));
}

static void on_stopped(void *arg)
{
    *(bool *)arg = true;
}

/* 4.1: found while no controller could hear of it, and then the broker is stopped or dies. The next
 * life would trust a closed segment, and the replica would stay in the ISR with the damage. */
START_TEST(damage__is_known_to_the_next_life)
{
    for (uint64_t seed = 4; seed <= 5; seed++) {
        struct scenario s;
        bool stopped = seed != 4;
        begin(&s, seed, 3);
        flip(&s, scenario_bystander(&s));
        sim_cluster_kill(s.cluster, (victim + 1) % 3, false);
        sim_cluster_kill(s.cluster, (victim + 2) % 3, false);
        scenario_until(&s, is_known, 12000, "the damage is found");
        if (!stopped)
            node_stop(sim_cluster_node(s.cluster, victim), 1000, on_stopped, &stopped);
        scenario_run_for(&s, 3000);
        ck_assert(stopped);
        sim_cluster_kill(s.cluster, victim, false);
        scenario_run_for(&s, 500);
        for (uint32_t i = 0; i < 3; i++)
            sim_cluster_start(s.cluster, i);
        sim_cluster_node(s.cluster, victim)->config.scrub_interval_ms = 0;
        scenario_until(&s, repaired, 30000, "the damaged segment is repaired");
        scenario_end(&s);
    }
}
END_TEST

UNIT_MAIN("node_scrub", damage__is_found_within_a_round, damage__of_the_only_copy_is_left,
          damage__is_known_to_the_next_life, errors__that_pass_are_no_damage,
          error__that_stays_is_damage)
