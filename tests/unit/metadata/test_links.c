/* Brokers with default timeouts that run, but fall silent or cannot reach each other. Node 1 is the
 * controller and has no replica. */
#include "tests/unit/metadata/toy.h"
#include "tests/unit/unit.h"

enum { NODES = 5, STEP_MS = 100 };

static struct toy *t;
static enum { BEATS, PINGS, SILENT } behaviour[NODES + 1];
static int32_t dead_link[NODES + 1];

static void run_for(uint64_t ms)
{
    for (uint64_t end_ms = t->now_ms + ms; t->now_ms < end_ms;) {
        t->now_ms += STEP_MS;
        for (int32_t id = 1; id <= NODES; id++) {
            struct meta_heartbeat_request r = toy_beat(t, id);
            r.dead_links = &dead_link[id];
            r.dead_links_count = dead_link[id] != 0;
            if (behaviour[id] == BEATS)
                (void)toy_heartbeat(t, &r);
            else if (behaviour[id] == PINGS)
                meta_controller_heard(t->c, t->now_ms, id, t->brokers[id].incarnation);
        }
        toy_tick(t);
    }
}

static void start_with_delay(uint32_t delay_ms)
{
    static const int32_t all[] = {1, 2, 3, 4, 5};
    t = toy_up(NODES);
    memset(behaviour, 0, sizeof(behaviour));
    memset(dead_link, 0, sizeof(dead_link));
    (void)toy_topic(t, "a", "2,3,4;3,4,2", NULL);
    meta_controller_config_default(&t->config);
    t->config.leader_rebalance_delay_ms = delay_ms;
    t->config.node_id = 1;
    t->config.incarnation = t->brokers[1].incarnation;
    toy_take_over(t, all, NODES);
    run_for(500);
    for (int32_t id = 1; id <= NODES; id++)
        toy_report_again(t, id);
    run_for(10000);
}

static void start(void)
{
    start_with_delay(2000);
}

static int16_t join_all(int32_t partition)
{
    static const int32_t all[] = {2, 3, 4};
    return toy_alter(t, "a", partition, all, 3);
}

START_TEST(follower__leaves_early_and_leader_late)
{
    start();
    behaviour[2] = SILENT;
    run_for(1400);
    toy_assert_state(t, "a", 1, "leader 3 isr 3,4,2 elr - known -");
    run_for(100);
    toy_assert_state(t, "a", 1, "leader 3 isr 3,4 elr - known -");
    ck_assert_int_eq(join_all(1), KW_INELIGIBLE_REPLICA);
    run_for(6400);
    toy_assert_state(t, "a", 0, "leader 2 isr 2,3,4 elr - known -");
    ck_assert_uint_eq(meta_controller_last_death(t->c, t->now_ms), 0);
    ck_assert_uint_eq(meta_controller_last_death(t->c, t->now_ms + 150), t->now_ms + 100);
    run_for(100);
    toy_assert_state(t, "a", 0, "leader 3 isr 3,4 elr - known -");
    (void)toy_free(t);
}
END_TEST

START_TEST(follower__stays_if_the_minimum_needs_it)
{
    start();
    behaviour[3] = behaviour[4] = SILENT;
    run_for(5000);
    toy_assert_state(t, "a", 0, "leader 2 isr 2,3,4 elr - known -");
    (void)toy_free(t);
}
END_TEST

START_TEST(follower__leaves_if_only_its_pings_arrive)
{
    start();
    behaviour[4] = PINGS;
    run_for(6000);
    toy_assert_state(t, "a", 0, "leader 2 isr 2,3 elr - known -");
    behaviour[4] = BEATS;
    run_for(100);
    ck_assert_int_eq(join_all(0), KW_NONE);
    (void)toy_free(t);
}
END_TEST

START_TEST(follower__stays_out_while_it_reports_its_leader)
{
    start();
    dead_link[4] = 2;
    run_for(60000);
    toy_assert_state(t, "a", 0, "leader 2 isr 2,3 elr - known -");
    toy_assert_state(t, "a", 1, "leader 3 isr 3,4,2 elr - known -");
    ck_assert_int_eq(join_all(0), KW_INELIGIBLE_REPLICA);
    (void)toy_free(t);
}
END_TEST

START_TEST(reports__of_a_leaders_own_outage_change_nothing)
{
    start();
    behaviour[2] = SILENT;
    run_for(3000);
    dead_link[3] = dead_link[4] = 2;
    run_for(4000);
    behaviour[2] = BEATS;
    dead_link[3] = 0;
    run_for(1200);
    toy_assert_state(t, "a", 0, "leader 2 isr 2,3,4 elr - known -");
    (void)toy_free(t);
}
END_TEST

START_TEST(leader__is_replaced_after_its_session_and_returns_late)
{
    start();
    dead_link[3] = 2;
    run_for(200);
    dead_link[4] = 2;
    run_for(5000);
    toy_assert_state(t, "a", 0, "leader 2 isr 2,4 elr - known -");
    run_for(100);
    toy_assert_state(t, "a", 0, "leader 4 isr 2,4 elr - known -");
    dead_link[3] = dead_link[4] = 0;
    run_for(29000);
    toy_assert_state(t, "a", 0, "leader 4 isr 2,4 elr - known -");
    run_for(1100);
    toy_assert_state(t, "a", 0, "leader 2 isr 2,4 elr - known -");
    (void)toy_free(t);
}
END_TEST

START_TEST(leader__that_flaps_returns_later_each_time)
{
    static const uint64_t pauses_ms[] = {2000, 30000, 60000, 120000, 240000, 300000};
    start();
    for (size_t i = 0; i < sizeof(pauses_ms) / sizeof(pauses_ms[0]); i++) {
        behaviour[2] = SILENT;
        run_for(11000);
        behaviour[2] = BEATS;
        toy_unfence(t, 2);
        ck_assert_int_eq(join_all(0), KW_NONE);
        run_for(pauses_ms[i] - 500);
        ck_assert_msg(toy_partition(t, "a", 0)->leader == 3, "too early in round %zu", i);
        run_for(1000);
        ck_assert_int_eq(toy_partition(t, "a", 0)->leader, 2);
    }
    (void)toy_free(t);
}
END_TEST

/* Behind a proxy, the port of a dead broker still accepts connections. */
START_TEST(leader__without_a_hello_is_fenced_early_unless_its_link_was_silent)
{
    start();
    behaviour[2] = behaviour[3] = SILENT;
    meta_controller_link(t->c, t->now_ms, 2, META_LINK_ACCEPTING, 0);
    meta_controller_link(t->c, t->now_ms, 3, META_LINK_SILENT, 0);
    run_for(1400);
    ck_assert(meta_image_broker_live(t->committed, 2));
    run_for(100);
    ck_assert(!meta_image_broker_live(t->committed, 2));
    run_for(6400);
    ck_assert(meta_image_broker_live(t->committed, 3));
    (void)toy_free(t);
}
END_TEST

START_TEST(leader__in_a_crash_loop_returns_later_until_it_stops_cleanly)
{
    static const uint64_t pauses_ms[] = {2000, 2000, 30000, 60000, 2000};
    enum { ROUNDS = sizeof(pauses_ms) / sizeof(pauses_ms[0]) };
    start();
    for (size_t i = 0; i < ROUNDS; i++) {
        toy_kill(t, 2);
        toy_tick(t);
        ck_assert_int_eq(toy_start(t, 2, &(struct toy_start){.unclean = i + 1 < ROUNDS}), KW_NONE);
        toy_unfence(t, 2);
        ck_assert_int_eq(join_all(0), KW_NONE);
        run_for(pauses_ms[i] - 500);
        ck_assert_msg(toy_partition(t, "a", 0)->leader == 3, "too early in round %zu", i);
        run_for(1000);
        ck_assert_int_eq(toy_partition(t, "a", 0)->leader, 2);
    }
    (void)toy_free(t);
}
END_TEST

static void restart(int32_t id, bool unclean, uint64_t down_ms)
{
    toy_kill(t, id);
    behaviour[id] = SILENT;
    run_for(down_ms);
    behaviour[id] = BEATS;
    ck_assert_int_eq(toy_start(t, id, &(struct toy_start){.unclean = unclean}), KW_NONE);
    toy_unfence(t, id);
    ck_assert_int_eq(join_all(0), KW_NONE);
    ck_assert_int_eq(join_all(1), KW_NONE);
}

/* The delay matters because clients cache the old address of a new pod. */
START_TEST(leader__returns_no_sooner_than_the_delay_after_its_registration)
{
    start_with_delay(30000);
    run_for(31000);
    restart(2, false, 12000);
    run_for(29500);
    ck_assert_int_eq(toy_partition(t, "a", 0)->leader, 3);
    run_for(1000);
    ck_assert_int_eq(toy_partition(t, "a", 0)->leader, 2);
    (void)toy_free(t);
}
END_TEST

START_TEST(leader__does_not_wait_for_the_pause_of_another_broker)
{
    start();
    for (int i = 0; i < 3; i++) {
        restart(2, true, 100);
        run_for(3000);
    }
    ck_assert_int_eq(toy_partition(t, "a", 0)->leader, 3);
    restart(3, false, 100);
    run_for(2500);
    ck_assert_int_eq(toy_partition(t, "a", 1)->leader, 3);
    (void)toy_free(t);
}
END_TEST

UNIT_MAIN("links", leader__returns_no_sooner_than_the_delay_after_its_registration,
          leader__does_not_wait_for_the_pause_of_another_broker,
          follower__leaves_early_and_leader_late, follower__stays_if_the_minimum_needs_it,
          follower__leaves_if_only_its_pings_arrive,
          follower__stays_out_while_it_reports_its_leader,
          reports__of_a_leaders_own_outage_change_nothing,
          leader__is_replaced_after_its_session_and_returns_late,
          leader__that_flaps_returns_later_each_time,
          leader__without_a_hello_is_fenced_early_unless_its_link_was_silent,
          leader__in_a_crash_loop_returns_later_until_it_stops_cleanly)
