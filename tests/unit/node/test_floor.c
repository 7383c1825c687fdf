/* A cluster whose stored level is below the floor. No node of this build can run there, so the
 * tests record the lower level and kill the nodes. tests/upgrade has the old releases themselves.
 */
#include "broker/node/controller/controller.h"
#include "broker/node/peer/floor.h"
#include "broker/node/peer/hello.h"
#include "broker/node/quorum/private.h"
#include "coordinator/metadata/floor.h"
#include "tests/unit/node/fleet.h"

enum { BELOW = META_KVORUM_FLOOR - 1 };

static struct node *leader(void)
{
    return fleet_node(node_quorum_leader_id(fleet_node(1)));
}

static void store_old_level(const char *ids)
{
    struct meta_result result = {0};
    fleet[1].level_max = META_KVORUM_FLOOR; /* for the bootstrap */
    fleet_start(ids);
    fleet_expect_cluster(ids);
    meta_records_add_feature(&result.records, META_FEATURE_KVORUM, BELOW);
    ck_assert_int_eq(node_controller_submit(leader(), &result, NULL, NULL), 0);
    fleet_run_for(500);
    ck_assert_int_eq(meta_kvorum_stored(fleet_node(1)->image), BELOW);
    fleet_kill(ids);
    fleet[1].level_max = 0;
}

static void expect_floor(const char *ids)
{
    fleet_expect_cluster(ids);
    for (const char *at = ids; *at != '\0'; at++) {
        ck_assert_int_eq(meta_kvorum_stored(fleet_node(*at - '0')->image), META_KVORUM_FLOOR);
        ck_assert_ptr_null(fleet_node(*at - '0')->notices);
    }
}

static int32_t announced_minimum(int id)
{
    struct node_hello h;
    node_hello_fill(fleet_node(id), NODE_CONTROL, &h);
    return node_hello_supported(&h.body).range[META_FEATURE_KVORUM].min;
}

/* Returns the first node whose log has the record of the floor. */
static int run_until_raised(void)
{
    for (int ms = 0; ms < FLEET_WAIT_MS; ms++) {
        fleet_run_for(1);
        for (int id = 1; id <= 3; id++) {
            if (fleet_node(id) != NULL && node_state(fleet_node(id)) != NODE_STARTING &&
                !node_floor_is_below(fleet_node(id)))
                return id;
        }
    }
    ck_abort_msg("no node raises the level");
    return 0;
}

START_TEST(level__rises_only_with_a_majority)
{
    fleet_begin(1);
    store_old_level("123");
    fleet_start("1");
    fleet_run_for(FLEET_WAIT_MS);
    ck_assert_int_eq(announced_minimum(1), META_KVORUM_FLOOR);
    fleet_start("2");
    expect_floor("12");
    ck_assert_int_eq(announced_minimum(1), META_KVORUM_FIRST);
    fleet_start("3");
    expect_floor("123");
    fleet_end();
}
END_TEST

START_TEST(power_cut__while_the_level_rises_is_survived)
{
    for (uint64_t ms = 0; ms < 24; ms++) {
        fleet_begin(ms + 1);
        fleet[1].solo.snapshot_bytes = ms % 2;
        store_old_level("123");
        fleet_start("123");
        (void)run_until_raised();
        fleet_run_for(ms * ms / 2);
        for (int id = 1; id <= 3; id++)
            sim_env_power_cut(fleet[id].solo.env);
        fleet_start("123");
        expect_floor("123");
        fleet_end();
    }
}
END_TEST

/* Nodes of the previous release that accepted it meanwhile may be running below the floor. */
START_TEST(truncation__of_the_raise_closes_the_links)
{
    fleet_begin(1);
    store_old_level("123");
    fleet_start("123");
    struct node *n = fleet_node(run_until_raised());
    struct node_peer *peer = node_peer_find(n, node_quorum_leader_id(n) % 3 + 1);
    const uint64_t serial = node_peer_link(peer, NODE_CONTROL)->serial;
    quorum_records_truncated(n->quorum, node_quorum_applied(n));
    ck_assert_int_eq(announced_minimum(n->config.node_id), META_KVORUM_FLOOR);
    fleet_run_for(100);
    ck_assert_ptr_null(node_peer_link_by_serial(peer, serial));
    expect_floor("123");
    fleet_end();
}
END_TEST

static void begin_with_one_voter(const char *ids, bool snapshots)
{
    fleet_begin(1);
    fleet[1].solo.snapshot_bytes = snapshots;
    fleet[1].servers = fleet[2].servers = "1";
    fleet[1].by_id = fleet[2].by_id = fleet[2].broker_only = true;
    store_old_level(ids);
}

START_TEST(only_voter__without_other_nodes_does_not_listen)
{
    begin_with_one_voter("1", false);
    fleet_start("1");
    ck_assert(sim_solo_run_until(&fleet[1].solo, NODE_RUNNING, 2000));
    expect_floor("1");
    fleet_end();
}
END_TEST

START_TEST(only_voter__listens_for_one_session_timeout)
{
    for (int snapshots = 0; snapshots < 2; snapshots++) {
        begin_with_one_voter("12", snapshots != 0);
        fleet_start("1");
        const uint64_t session_ms = fleet_node(1)->config.times.broker_session;
        fleet_run_for(session_ms - 100);
        ck_assert(node_floor_is_below(fleet_node(1)));
        expect_floor("1");
        fleet_start("1"); /* and only once */
        fleet_run_for(session_ms - 100);
        ck_assert(node_quorum_is_leader(fleet_node(1)));
        fleet_end();
    }
}
END_TEST

START_TEST(only_voter__stays_out_until_the_old_node_is_upgraded)
{
    begin_with_one_voter("12", false);
    fleet[2].level_max = META_KVORUM_FLOOR;
    fleet_start("12");
    fleet_run_for(UINT64_C(2) * FLEET_WAIT_MS);
    ck_assert(fleet_logged("event=below_floor old_node=2"));
    fleet_kill("2"); /* the node may only be restarting */
    fleet_run_for(UINT64_C(2) * FLEET_WAIT_MS);
    ck_assert(node_floor_is_below(fleet_node(1)));
    fleet[2].level_max = 0;
    fleet_start("2");
    expect_floor("12");
    fleet_end();
}
END_TEST

UNIT_MAIN("node_floor", level__rises_only_with_a_majority,
          power_cut__while_the_level_rises_is_survived, truncation__of_the_raise_closes_the_links,
          only_voter__without_other_nodes_does_not_listen,
          only_voter__listens_for_one_session_timeout,
          only_voter__stays_out_until_the_old_node_is_upgraded)
