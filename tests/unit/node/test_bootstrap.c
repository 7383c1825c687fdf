/* Which nodes form a cluster: configured cluster ids, and voters that are given by address. */
#include "tests/unit/node/fleet.h"
#include "broker/node/quorum/quorum.h"
#include "tests/sim/sim_net.h"

static void begin(uint64_t seed, const char *servers)
{
    fleet_begin(seed);
    for (int id = 1; id <= FLEET_MAX; id++)
        fleet[id].servers = servers;
}

static void form(uint64_t seed, const char *servers)
{
    begin(seed, servers);
    fleet_start("123");
    fleet_expect_cluster("123");
}

/* With their present directories. */
static void expect_voters(const char *ids)
{
    const struct meta_voter *voters = NULL;
    ck_assert_uint_eq(meta_image_voters(fleet_node(1)->image, &voters), strlen(ids));
    for (size_t i = 0; ids[i] != '\0'; i++) {
        ck_assert_int_eq(voters[i].id, ids[i] - '0');
        ck_assert(kb_uuid_equal(&voters[i].directory, &fleet_node(voters[i].id)->directory_id));
    }
}

START_TEST(cluster_id__must_be_the_same_on_all_founders)
{
    static const char *const second[] = {"green", "red", NULL};
    for (size_t i = 0; i < 6; i++) {
        begin(i, i < 3 ? NULL : "123");
        fleet[1].cluster_id = "red";
        fleet[2].cluster_id = second[i % 3];
        fleet[3].cluster_id = "blue";
        fleet_start("123");
        fleet_expect_waiting("123");
        ck_assert(fleet_logged("node 1 has red, node 3 has blue") ||
                  fleet_logged("node 3 has blue, node 1 has red"));
        fleet[2].cluster_id = fleet[3].cluster_id = "red";
        fleet_start("23");
        fleet_expect_cluster("123");
        fleet_end();
    }
}
END_TEST

START_TEST(cluster_id__of_one_founder_is_used_whoever_leads)
{
    for (int id = 1; id <= 3; id++) {
        begin(1, NULL);
        fleet[id].cluster_id = "red";
        fleet_start("123");
        fleet_expect_cluster("123");
        ck_assert_str_eq(fleet_node(1)->cluster_id, "red");
        fleet_start("123");
        fleet_expect_cluster("123");
        fleet_end();
    }
}
END_TEST

START_TEST(cluster_id__keeps_a_broker_out_that_linked_before_the_bootstrap)
{
    begin(1, NULL);
    fleet[4].broker_only = true;
    fleet[4].cluster_id = "blue";
    fleet_start("1234");
    fleet_expect_cluster("123");
    fleet_expect_waiting("4");
    ck_assert(fleet_logged("node 4 has blue"));
    ck_assert(fleet_logged(fleet_node(1)->cluster_id));
    fleet_end();
}
END_TEST

START_TEST(servers__form_one_cluster_when_all_have_met)
{
    begin(1, "123");
    fleet[2].servers = "3122";
    fleet[3].advertised = "unresolvable";
    fleet_start("12");
    fleet_expect_waiting("12");
    ck_assert(fleet_logged("event=bootstrap_waiting address=node3:9093"));
    fleet_start("3");
    fleet_expect_cluster("123");
    expect_voters("123");
    ck_assert_str_eq(meta_image_broker(fleet_node(3)->image, 3)->peer_endpoints[0].host, "node3");
    ck_assert(!fleet_logged("event=hello_"));
    fleet_end();
}
END_TEST

START_TEST(servers__mix_with_a_list_of_voters)
{
    for (uint64_t seed = 0; seed < 6; seed++) {
        begin(seed, "123");
        fleet[1].servers = NULL;
        fleet[2].servers = seed % 2 == 0 ? NULL : "123";
        fleet_start("123");
        fleet_expect_cluster("123");
        expect_voters("123");
        fleet_end();
    }
}
END_TEST

START_TEST(servers__restart_while_a_listed_node_is_down)
{
    for (uint64_t snapshots = 0; snapshots < 2; snapshots++) {
        form(1, "123");
        fleet_kill("123");
        fleet[2].solo.snapshot_bytes = fleet[3].solo.snapshot_bytes = snapshots;
        fleet_start("23");
        fleet_expect_cluster("23");
        fleet_run_for(500);
        fleet[2].servers = fleet[3].servers = "1";
        fleet_start("23");
        fleet_expect_cluster("23");
        fleet_end();
    }
}
END_TEST

START_TEST(servers__replace_a_lost_disk)
{
    static const char *const lists[] = {"123", "1", "23"};
    for (size_t i = 0; i < 3; i++) {
        form(i, "123");
        fleet_kill("3");
        sim_disk_wipe(fleet_disk(3));
        fleet[3].servers = lists[i];
        fleet_start("3");
        fleet_expect_cluster("123");
        fleet_run_for(FLEET_WAIT_MS);
        expect_voters("123");
        fleet_end();
    }
}
END_TEST

START_TEST(servers__join_through_any_one_node)
{
    static const char *const lists[] = {"1", "2", "3"};
    for (size_t i = 0; i < 3; i++) {
        begin(1, "123");
        fleet[4].broker_only = true;
        fleet[4].servers = lists[i];
        fleet[5].servers = "4";
        fleet_start("45");
        fleet_expect_waiting("45");
        fleet_start("123");
        fleet_expect_cluster("12345");
        expect_voters("123");
        ck_assert(fleet_logged("event=not_a_voter node=5"));
        fleet_end();
    }
}
END_TEST

START_TEST(servers__give_an_odd_number_of_voters)
{
    begin(1, "54321");
    fleet[2].broker_only = true;
    fleet_start("12345");
    fleet_expect_cluster("12345");
    expect_voters("134");
    ck_assert(fleet_logged("event=even_voters without_vote=5"));
    fleet_end();
}
END_TEST

START_TEST(servers__that_overlap_form_at_most_one_cluster)
{
    begin(1, "345");
    fleet[1].servers = fleet[2].servers = "123";
    fleet_start("12345");
    fleet_expect_cluster("12345");
    expect_voters("345");
    fleet_end();

    begin(2, "123");
    fleet[1].servers = "12";
    fleet_start("123");
    fleet_expect_waiting("123");
    ck_assert(fleet_logged("node 1 has another controller.quorum.bootstrap.servers: it lists nodes "
                           "[1,2], and this node [1,2,3]. Give all controllers the same list"));
    fleet_end();
}
END_TEST

/* The first release ignored the key, so each node formed a cluster of its own. */
START_TEST(servers__keep_and_report_existing_one_node_clusters)
{
    begin(1, "");
    fleet[1].cluster_id = fleet[2].cluster_id = "same";
    fleet_start("12");
    fleet_expect_cluster("1");
    fleet_expect_cluster("2");
    fleet_run_for(500);
    uint64_t before = node_quorum_founding_id(fleet_node(1));
    fleet[1].servers = fleet[2].servers = "123";
    fleet_start("12");
    fleet_expect_cluster("1");
    fleet_expect_cluster("2");
    fleet_run_for(2000);
    ck_assert_uint_eq(node_quorum_founding_id(fleet_node(1)), before);
    expect_voters("1");
    ck_assert(fleet_logged("address=node2:9093 why=\"another cluster of the same id"));
    fleet_end();
}
END_TEST

START_TEST(servers__of_two_clusters_lead_a_new_node_into_one)
{
    for (uint64_t seed = 0; seed < 20; seed++) {
        begin(seed, "123");
        fleet[1].servers = "1";
        fleet[2].servers = "2";
        fleet_start("12");
        fleet_run_for(seed % 2 * 2000);
        fleet_start("3");
        fleet_expect_cluster("3");
        fleet_run_for(3000);
        int joined = node_quorum_leader_id(fleet_node(3));
        ck_assert_uint_eq(meta_image_digest(fleet_node(3)->image),
                          meta_image_digest(fleet_node(joined)->image));
        ck_assert_uint_eq(meta_image_brokers_count(fleet_node(3 - joined)->image), 1);
        ck_assert(fleet_logged("another cluster"));
        fleet_end();
    }
}
END_TEST

START_TEST(witnesses__keep_an_empty_first_node_from_forming_a_second_cluster)
{
    begin(1, "1");
    fleet[1].witnesses = "23";
    fleet[2].broker_only = fleet[3].broker_only = true;
    fleet_start("12");
    fleet_expect_waiting("12");
    ck_assert(fleet_logged("event=bootstrap_waiting address=node3:9093"));
    fleet_start("3");
    fleet_expect_cluster("123");
    expect_voters("1");

    uint64_t founding_id = node_quorum_founding_id(fleet_node(1));
    fleet_kill("123");
    sim_disk_wipe(fleet_disk(1));
    fleet_start("1");
    fleet_expect_waiting("1");
    fleet_start("3");
    fleet_run_for(FLEET_WAIT_MS);
    ck_assert_uint_eq(node_quorum_founding_id(fleet_node(1)), founding_id);
    fleet_end();
}
END_TEST

/* Nodes 1 and 2 go back to a copy of their disks, and then elect leaders in later terms than the
 * history of node 3 has. */
START_TEST(copy__with_the_same_addresses_stops_no_node)
{
    struct sim_disk_copy *copies[3] = {0};
    form(1, NULL);
    fleet_kill("123");
    for (int id = 1; id <= 2; id++)
        copies[id] = sim_disk_copy_new(fleet_disk(id));
    for (int round = 0; round < 2; round++) {
        fleet_start("123");
        fleet_expect_cluster("123");
    }
    fleet_kill("12");
    for (int id = 1; id <= 2; id++) {
        sim_disk_restore(fleet_disk(id), copies[id]);
        (void)sim_disk_copy_free(copies[id]);
        sim_net_cut(fleet[id].solo.host, fleet[3].solo.host);
    }
    for (int round = 0; round < 6; round++) {
        fleet_start("12");
        fleet_expect_cluster("12");
    }
    uint64_t digest = meta_image_digest(fleet_node(3)->image);
    sim_net_heal_all(fleet[1].solo.world);
    fleet_run_for(FLEET_WAIT_MS);
    ck_assert(fleet_logged("contradicts committed entries"));
    ck_assert_msg(!sim_env_is_down(fleet[3].solo.env), "%s",
                  sim_env_exit_reason(fleet[3].solo.env));
    ck_assert_uint_eq(meta_image_digest(fleet_node(3)->image), digest);
    fleet_end();
}
END_TEST

UNIT_MAIN("node_bootstrap", witnesses__keep_an_empty_first_node_from_forming_a_second_cluster,
          copy__with_the_same_addresses_stops_no_node, cluster_id__must_be_the_same_on_all_founders,
          cluster_id__of_one_founder_is_used_whoever_leads,
          cluster_id__keeps_a_broker_out_that_linked_before_the_bootstrap,
          servers__form_one_cluster_when_all_have_met, servers__mix_with_a_list_of_voters,
          servers__restart_while_a_listed_node_is_down, servers__replace_a_lost_disk,
          servers__join_through_any_one_node, servers__give_an_odd_number_of_voters,
          servers__that_overlap_form_at_most_one_cluster,
          servers__keep_and_report_existing_one_node_clusters,
          servers__of_two_clusters_lead_a_new_node_into_one)
