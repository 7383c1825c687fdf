/* Quorum recovery on simulated disks: refusals, a crash at each file call, and old nodes. */
#include "broker/node/base/notices.h"
#include "broker/node/quorum/history.h"
#include "broker/node/quorum/quorum.h"
#include "broker/node/quorum/recovery.h"
#include "coordinator/metadata/recover.h"
#include "tests/sim/sim_net.h"
#include "tests/unit/node/fleet.h"
#include "tests/unit/unit.h"

#define LOG_DIR SIM_SOLO_DIR "/" META_LOG_TOPIC "-0"
#define SEGMENT LOG_DIR "/00000000000000000001.log"

enum { SETTLE_MS = 4000, CRASHED = -1 };

static struct {
    bool finished;
    enum node_recovery_outcome outcome;
    char reason[512];
    bool truncated;
    size_t changes; /* on the disk, apart from syncs */
} last;

static void on_report(void *arg, const struct node_recovery_report *report)
{
    last.finished = true;
    last.outcome = report->outcome;
    last.truncated = report->truncated;
    (void)snprintf(last.reason, sizeof(last.reason), "%s",
                   report->reason != NULL ? report->reason : "");
}

static void on_change(void *arg, const struct sim_disk_change *change)
{
    last.changes += change->kind != SIM_CHANGE_SYNC && change->kind != SIM_CHANGE_SYNC_DIR;
}

static bool has_ended(void *env)
{
    return last.finished || sim_env_is_down(env);
}

/* Stops the node and runs the command. crash_at counts file calls; 0 = no crash. */
static int attempt(int id, struct node_recovery_options options, uint64_t crash_at, bool power)
{
    struct sim_solo *s = &fleet[id].solo;
    struct node_config config;
    sim_solo_kill(s);
    memset(&last, 0, sizeof(last));
    struct sim_env *env = sim_host_start(s->host);
    if (crash_at != 0)
        sim_env_crash_after(env, crash_at, power);
    sim_disk_set_witness(fleet_disk(id), on_change, NULL);
    sim_solo_config(s, &config);
    struct node_recovery *r = node_recovery_start(sim_env_kb(env), &config, &options, on_report,
                                                  NULL);
    node_config_release(&config);
    ck_assert(sim_world_run_until(s->world, has_ended, env, 20000));
    sim_disk_set_witness(fleet_disk(id), NULL, NULL);
    if (!sim_env_is_down(env) && power)
        sim_env_power_cut(env);
    else if (!sim_env_is_down(env))
        sim_env_kill(env);
    (void)node_recovery_free(r);
    ck_assert_uint_eq(sim_env_leaks(env), 0);
    (void)sim_env_free(env);
    return last.finished ? (int)last.outcome : CRASHED;
}

static void expect(int id, enum node_recovery_action action, enum node_recovery_outcome outcome,
                   const char *reason)
{
    int got = attempt(id, (struct node_recovery_options){.action = action}, 0, false);
    ck_assert_msg(got == (int)outcome && strstr(last.reason, reason) != NULL, "outcome %d: %s", got,
                  last.reason);
    ck_assert((last.changes > 0) == (outcome == NODE_RECOVERY_DONE));
}

static void succeed(int id, enum node_recovery_action action)
{
    expect(id, action, NODE_RECOVERY_DONE, "");
}

static void begin(uint64_t seed)
{
    fleet_begin(seed);
    fleet_start("123");
    fleet_expect_cluster("123");
    fleet_run_for(SETTLE_MS);
}

static bool has_exited(int id)
{
    return sim_env_is_down(fleet[id].solo.env) && sim_env_exit_status(fleet[id].solo.env) == 2;
}

static bool refuses_to_start(int id)
{
    fleet_start((char[]){(char)('0' + id), '\0'});
    fleet_run_for(1000);
    return fleet[id].solo.result == -KB_EINVAL;
}

static size_t recoveries(int id)
{
    const uint64_t *ids = NULL;
    return meta_image_previous_founding_ids(fleet_node(id)->image, &ids);
}

static const struct node_notice *notice_with(int id, const char *text)
{
    const struct node_notice *notice = fleet_node(id)->notices;
    while (notice != NULL && strstr(notice->text, text) == NULL)
        notice = notice->next;
    return notice;
}

static void recover_first(void)
{
    fleet_kill("123");
    succeed(1, NODE_RECOVER);
    fleet_start("1");
    fleet_expect_cluster("1");
}

/* ---- refusals ---- */

START_TEST(recover__refuses_while_a_quorum_is_possible)
{
    begin(1);
    fleet_kill("1");
    fleet_run_for(SETTLE_MS);
    expect(1, NODE_RECOVER, NODE_RECOVERY_REFUSED, "is its leader");
    expect(1, NODE_REJOIN, NODE_RECOVERY_REFUSED, "still has a quorum");
    fleet_kill("2");
    fleet_run_for(SETTLE_MS);
    expect(2, NODE_RECOVER, NODE_RECOVERY_REFUSED, "2 of its 3 voters can vote");
    expect(2, NODE_REJOIN, NODE_RECOVERY_REFUSED, "no node responds");
    expect(2, NODE_RECOVERY_UNDO, NODE_RECOVERY_UNCHANGED, "no recovery");
    expect(4, NODE_RECOVER, NODE_RECOVERY_REFUSED, "holds no Kvorum data");
    fleet_kill("3");
    sim_disk_lock_elsewhere(fleet_disk(2), SIM_SOLO_DIR "/.lock");
    expect(2, NODE_RECOVER, NODE_RECOVERY_REFUSED, "a running node");
    sim_disk_lock_elsewhere(fleet_disk(2), NULL);
    struct node_recovery_options dry = {.action = NODE_RECOVER, .dry_run = true};
    ck_assert_int_eq(attempt(2, dry, 0, false), NODE_RECOVERY_PLANNED);
    ck_assert_uint_eq(last.changes, 0);
    fleet_start("123");
    fleet_expect_cluster("123");
    fleet_end();
}
END_TEST

START_TEST(recover__refuses_a_frozen_voter_unless_forced)
{
    begin(2);
    fleet_kill("3");
    sim_env_freeze(fleet[2].solo.env);
    expect(1, NODE_RECOVER, NODE_RECOVERY_REFUSED, "may still be running at node2:9093");
    struct node_recovery_options forced = {.action = NODE_RECOVER, .force = true};
    ck_assert_int_eq(attempt(1, forced, 0, false), NODE_RECOVERY_DONE);
    fleet_end();
}
END_TEST

START_TEST(recover__prefers_an_observer_with_newer_metadata)
{
    begin(3);
    fleet_kill("1");
    fleet[4].broker_only = true;
    fleet_start("4");
    fleet_expect_cluster("234");
    fleet_kill("23");
    fleet_run_for(SETTLE_MS);
    fleet[1].servers = "1234"; /* node 1's own metadata does not know node 4 */
    fleet[1].by_id = true;
    expect(1, NODE_RECOVER, NODE_RECOVERY_REFUSED, "node 4 has newer metadata");
    expect(4, NODE_RECOVER, NODE_RECOVERY_REFUSED, "process.roles=broker,controller");
    fleet[4].broker_only = false;
    succeed(4, NODE_RECOVER);
    fleet_start("4");
    fleet_expect_cluster("4");
    expect(1, NODE_RECOVER, NODE_RECOVERY_REFUSED, "kvorum quorum rejoin");
    succeed(1, NODE_REJOIN);
    fleet_start("1");
    fleet_expect_cluster("41");
    fleet_end();
}
END_TEST

/* ---- crashes and disks ---- */

/* After a crash the node either does not start, or is wholly on one side. */
static void repeat_after_crash(int id, enum node_recovery_action action, uint64_t at, bool power,
                               bool *ret_crashed)
{
    struct node_recovery_options options = {.action = action};
    *ret_crashed = attempt(id, options, at, power) == CRASHED;
    if (!*ret_crashed)
        return;
    (void)attempt(id, options, 1 + at * 7 % 40, !power);
    int outcome = attempt(id, options, 0, true);
    ck_assert_msg(outcome == NODE_RECOVERY_DONE || outcome == NODE_RECOVERY_UNCHANGED,
                  "action %d after call %d: %s", (int)action, (int)at, last.reason);
}

START_TEST(recover__can_be_repeated_after_a_crash_at_each_call)
{
    bool crashed = true;
    uint64_t at = 1;
    for (; crashed; at++) {
        begin(at);
        fleet_kill("123");
        repeat_after_crash(1, NODE_RECOVER, at, _i, &crashed);
        fleet_start("1");
        fleet_expect_cluster("1");
        ck_assert_uint_eq(recoveries(1), 1);
        ck_assert_uint_eq(meta_image_brokers_count(fleet_node(1)->image), 3);
        fleet_end();
    }
    ck_assert_uint_gt(at, 15);
}
END_TEST

START_TEST(rejoin__can_be_repeated_after_a_crash_at_each_call)
{
    bool crashed = true;
    for (uint64_t at = 1; crashed; at++) {
        begin(at);
        recover_first();
        repeat_after_crash(2, NODE_REJOIN, at, _i, &crashed);
        fleet_start("2");
        fleet_expect_cluster("12");
        fleet_end();
    }
}
END_TEST

START_TEST(undo__restores_the_old_cluster_after_a_crash_at_each_call)
{
    bool crashed = true;
    bool undo_crashed = true;
    size_t barred_starts = 0;
    for (uint64_t at = 1; crashed || undo_crashed; at++) {
        begin(at);
        uint64_t id = node_quorum_founding_id(fleet_node(1));
        fleet_kill("123");
        crashed = attempt(1, (struct node_recovery_options){NODE_RECOVER}, at, _i) == CRASHED;
        struct sim_disk_copy *copy = _i ? sim_disk_copy_new(fleet_disk(1)) : NULL;
        if (copy != NULL) {
            barred_starts += refuses_to_start(1);
            fleet_kill("1");
            sim_disk_restore(fleet_disk(1), copy);
            (void)sim_disk_copy_free(copy);
        }
        succeed(2, NODE_RECOVER);
        repeat_after_crash(2, NODE_RECOVERY_UNDO, at, _i, &undo_crashed);
        ck_assert_int_le(attempt(1, (struct node_recovery_options){NODE_RECOVERY_UNDO}, 0, true),
                         NODE_RECOVERY_UNCHANGED);
        fleet_start("12"); /* a majority only if both have their votes back */
        fleet_expect_cluster("12");
        ck_assert_uint_eq(node_quorum_founding_id(fleet_node(1)), id);
        fleet_end();
    }
    ck_assert(!_i || barred_starts > 5);
}
END_TEST

START_TEST(undo__is_refused_once_the_node_has_run)
{
    begin(4);
    recover_first();
    succeed(2, NODE_REJOIN);
    succeed(2, NODE_RECOVERY_UNDO);
    succeed(2, NODE_REJOIN);
    fleet_start("2");
    fleet_expect_cluster("12");
    expect(2, NODE_RECOVERY_UNDO, NODE_RECOVERY_REFUSED, "has already run");
    expect(2, NODE_REJOIN, NODE_RECOVERY_UNCHANGED, "already belongs");
    expect(1, NODE_RECOVERY_UNDO, NODE_RECOVERY_REFUSED, "has already run");
    expect(1, NODE_RECOVER, NODE_RECOVERY_UNCHANGED, "already the only voter");
    fleet_end();
}
END_TEST

START_TEST(recover__uses_the_reserve_of_a_full_disk)
{
    begin(5);
    fleet_kill("123");
    sim_disk_settings(fleet_disk(1))->capacity_bytes = sim_disk_used_bytes(fleet_disk(1));
    succeed(1, NODE_RECOVER);
    fleet_end();
}
END_TEST

START_TEST(recover__revives_an_only_voter_with_a_corrupt_log)
{
    struct kb_view segment;
    fleet_begin(6);
    fleet[1].servers = "1";
    fleet[1].by_id = true;
    fleet_start("1");
    fleet_expect_cluster("1");
    fleet_run_for(SETTLE_MS);
    expect(1, NODE_RECOVER, NODE_RECOVERY_REFUSED, "1 of its 1 voters can vote");
    ck_assert_int_eq(sim_disk_view(fleet_disk(1), SEGMENT, false, &segment), 0);
    ck_assert_int_eq(sim_disk_flip_bit(fleet_disk(1), SEGMENT, segment.size - 2, 0), 0);
    fleet_start("1");
    fleet_run_for(SETTLE_MS);
    ck_assert_int_eq(node_state(fleet_node(1)), NODE_JOINING);
    succeed(1, NODE_RECOVER);
    ck_assert(last.truncated);
    fleet_start("1");
    fleet_expect_cluster("1");
    fleet_end();
}
END_TEST

static void begin_with_only_voter(void)
{
    fleet_begin(6);
    fleet[1].servers = fleet[2].servers = "1";
    fleet[1].by_id = fleet[2].by_id = fleet[1].controller_only = fleet[2].broker_only = true;
    fleet_start("12");
    fleet_expect_cluster("12");
    fleet_run_for(SETTLE_MS);
}

static void propose(int count)
{
    struct meta_records records = {0};
    meta_records_add_no_op(&records);
    for (int i = 0; i < count; i++)
        ck_assert_int_gt(node_quorum_propose(fleet_node(1), &records, NULL, NULL), 0);
    meta_records_release(&records);
}

static uint64_t last_index(int id)
{
    struct raft_status status;
    raft_core_status(node_quorum_core(fleet_node(id)), &status);
    return status.last_index;
}

/* In the second round, it has run alone, and has other entries at the broker's index and term. */
START_TEST(only_voter__exits_if_it_is_an_old_copy)
{
    for (int alone = 0; alone < 2; alone++) {
        begin_with_only_voter();
        fleet_kill("1");
        struct sim_disk_copy *old = sim_disk_copy_new(fleet_disk(1));
        fleet_start("1");
        fleet_run_for(SETTLE_MS);
        propose(10);
        fleet_run_for(SETTLE_MS);
        uint64_t end = last_index(2);
        fleet_kill("12");
        struct sim_disk_copy *current = sim_disk_copy_new(fleet_disk(1));
        sim_disk_restore(fleet_disk(1), old);
        if (alone) {
            fleet_start("1");
            fleet_run_for(SETTLE_MS);
            propose(30);
            fleet_run_for(SETTLE_MS);
        }
        fleet_start("12");
        fleet_run_for(SETTLE_MS);
        ck_assert(has_exited(1) && fleet_logged("event=metadata_outdated"));
        ck_assert_uint_eq(last_index(2), end);
        expect(1, NODE_RECOVER, NODE_RECOVERY_REFUSED, "recover on a broker");
        sim_disk_restore(fleet_disk(1), current);
        fleet_start("1");
        fleet_expect_cluster("12");
        (void)sim_disk_copy_free(old);
        (void)sim_disk_copy_free(current);
        fleet_end();
    }
}
END_TEST

static bool has_reached_broker(void *index)
{
    return last_index(2) >= *(uint64_t *)index;
}

START_TEST(only_voter__is_not_outdated_by_a_power_loss)
{
    begin_with_only_voter();
    for (int round = 0; round < 30; round++) {
        propose(1);
        uint64_t index = last_index(1);
        ck_assert(sim_world_run_until(fleet[1].solo.world, has_reached_broker, &index, SETTLE_MS));
        sim_env_power_cut(fleet[1].solo.env);
        fleet_start("1");
        fleet_run_for(FLEET_WAIT_MS);
        ck_assert(!has_exited(1));
    }
    fleet_end();
}
END_TEST

START_TEST(recover__starts_from_a_snapshot_and_can_happen_twice)
{
    fleet_begin(7);
    for (int id = 1; id <= 3; id++)
        fleet[id].solo.snapshot_bytes = 200;
    fleet_start("123");
    fleet_expect_cluster("123");
    recover_first();
    succeed(2, NODE_REJOIN);
    fleet_start("2");
    fleet_expect_cluster("12");
    fleet_kill("1");
    succeed(2, NODE_RECOVER);
    fleet_start("2");
    fleet_expect_cluster("2");
    succeed(1, NODE_REJOIN);
    succeed(3, NODE_REJOIN); /* node 3 has missed both recoveries */
    fleet_start("13");
    fleet_expect_cluster("213");
    ck_assert_uint_eq(recoveries(3), 2);
    fleet_end();
}
END_TEST

/* ---- nodes that return ---- */

START_TEST(old_node__stops_and_stays_stopped_until_it_rejoins)
{
    begin(8);
    recover_first();
    fleet_start("2");
    fleet_run_for(SETTLE_MS);
    ck_assert(has_exited(2));
    ck_assert_ptr_nonnull(notice_with(1, "kvorum quorum rejoin"));
    ck_assert_uint_eq(node_history_unrejoined_count(fleet_node(1)), 1);
    fleet_kill("1");
    ck_assert(refuses_to_start(2));
    expect(2, NODE_RECOVER, NODE_RECOVERY_REFUSED, "kvorum quorum rejoin");
    succeed(2, NODE_REJOIN);
    fleet_start("23"); /* the old node 3 must not win it back */
    fleet_run_for(SETTLE_MS);
    ck_assert_uint_ne(node_quorum_founding_id(fleet_node(2)),
                      node_quorum_founding_id(fleet_node(3)));
    fleet_start("1");
    fleet_expect_cluster("12");
    fleet_run_for(SETTLE_MS);
    ck_assert(has_exited(3));
    succeed(3, NODE_REJOIN);
    fleet_start("3");
    fleet_expect_cluster("123");
    ck_assert_uint_eq(node_history_unrejoined_count(fleet_node(1)), 0);
    ck_assert_ptr_null(notice_with(1, "rejoin"));
    fleet_end();
}
END_TEST

START_TEST(old_majority__keeps_running_and_both_sides_report_it)
{
    begin(9);
    for (int id = 2; id <= 3; id++) {
        sim_net_cut(fleet[1].solo.host, fleet[id].solo.host);
        sim_net_cut(fleet[id].solo.host, fleet[1].solo.host);
    }
    succeed(1, NODE_RECOVER);
    fleet_start("1");
    fleet_run_for(SETTLE_MS);
    sim_net_heal_all(fleet[1].solo.world);
    fleet_run_for(SETTLE_MS);
    fleet_expect_cluster("23");
    for (int id = 1; id <= 3; id++) {
        ck_assert(!has_exited(id));
        ck_assert_int_eq(notice_with(id, "second cluster")->severity, NODE_NOTICE_PROBLEM);
    }
    fleet_kill("1");
    fleet_run_for(FLEET_WAIT_MS);
    ck_assert_ptr_null(notice_with(2, "second cluster"));
    fleet_end();
}
END_TEST

START_TEST(old_node__is_not_stopped_by_a_node_that_fails_its_login)
{
    fleet_begin(10);
    for (int id = 1; id <= 3; id++)
        fleet[id].password = "right";
    fleet_start("123");
    fleet_expect_cluster("123");
    fleet[1].password = "wrong";
    recover_first();
    fleet_start("2");
    fleet_run_for(SETTLE_MS);
    ck_assert(!has_exited(2));
    fleet[1].password = "right";
    fleet_start("1");
    fleet_run_for(SETTLE_MS);
    ck_assert(has_exited(2));
    fleet_end();
}
END_TEST

START_TEST(empty_nodes__follow_the_survivor_without_a_restart)
{
    begin(11);
    uint64_t old = node_quorum_founding_id(fleet_node(1));
    fleet_kill("23");
    sim_disk_wipe(fleet_disk(2));
    sim_disk_wipe(fleet_disk(3));
    fleet_run_for(SETTLE_MS);
    fleet_start("23");
    fleet_run_for(SETTLE_MS);
    ck_assert_uint_eq(node_quorum_founding_id(fleet_node(2)), old);
    succeed(1, NODE_RECOVER);
    fleet_start("1");
    fleet_expect_cluster("123");
    fleet_end();
}
END_TEST

/* The empty nodes' configuration does not list the observer. */
START_TEST(empty_nodes__find_a_recovered_observer)
{
    fleet_begin(12);
    fleet[4].broker_only = true;
    fleet_start("1234");
    fleet_expect_cluster("1234");
    fleet_run_for(SETTLE_MS);
    fleet_kill("1234");
    sim_disk_wipe(fleet_disk(2));
    fleet_start("2");
    fleet[4].broker_only = false;
    succeed(4, NODE_RECOVER);
    fleet[4].servers = "4";
    fleet[4].by_id = true;
    fleet_start("4");
    fleet_expect_cluster("42");
    fleet_end();
}
END_TEST

int main(void)
{
    const TTest *const tests[] = {
        recover__refuses_while_a_quorum_is_possible,
        recover__refuses_a_frozen_voter_unless_forced,
        recover__prefers_an_observer_with_newer_metadata,
        undo__is_refused_once_the_node_has_run,
        recover__uses_the_reserve_of_a_full_disk,
        recover__revives_an_only_voter_with_a_corrupt_log,
        only_voter__exits_if_it_is_an_old_copy,
        only_voter__is_not_outdated_by_a_power_loss,
        recover__starts_from_a_snapshot_and_can_happen_twice,
        old_node__stops_and_stays_stopped_until_it_rejoins,
        old_majority__keeps_running_and_both_sides_report_it,
        old_node__is_not_stopped_by_a_node_that_fails_its_login,
        empty_nodes__follow_the_survivor_without_a_restart,
        empty_nodes__find_a_recovered_observer,
    };
    Suite *suite = suite_create("quorum_recovery");
    for (size_t i = 0; i < sizeof(tests) / sizeof(tests[0]); i++)
        tcase_add_test(unit_case(suite, tests[i], 60), tests[i]);
    /* _i: the crash is a power loss. */
    tcase_add_loop_test(unit_case(suite, recover__can_be_repeated_after_a_crash_at_each_call, 60),
                        recover__can_be_repeated_after_a_crash_at_each_call, 0, 2);
    tcase_add_loop_test(unit_case(suite, rejoin__can_be_repeated_after_a_crash_at_each_call, 60),
                        rejoin__can_be_repeated_after_a_crash_at_each_call, 0, 2);
    tcase_add_loop_test(
        unit_case(suite, undo__restores_the_old_cluster_after_a_crash_at_each_call, 60),
        undo__restores_the_old_cluster_after_a_crash_at_each_call, 0, 2);
    return unit_run(suite);
}
