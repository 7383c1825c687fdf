/* Addresses as Kafka's users configure them: one name for all controllers, and brokers that have no
 * port for other nodes. */
#include "broker/node/base/notices.h"
#include "broker/node/peer/frame.h"
#include "broker/node/peer/hello.h"
#include "tests/sim/sim_net.h"
#include "tests/unit/node/fleet.h"

static const struct node_notice *notice_of(int id, const char *key)
{
    const struct node_notice *notice = fleet_node(id)->notices;
    while (notice != NULL && strcmp(notice->key, key) != 0)
        notice = notice->next;
    return notice;
}

static void expect_notice(int id, const char *key, const char *part)
{
    const struct node_notice *notice = notice_of(id, key);
    ck_assert_msg(notice != NULL, "node %d has no notice %s", id, key);
    ck_assert_msg(strstr(notice->text, part) != NULL, "%s", notice->text);
}

/* ---- one name for all controllers ---- */

static void publish(const char *ids)
{
    for (; *ids != '\0'; ids++)
        sim_host_set_service_name(fleet[*ids - '0'].solo.host, "ctl");
}

static void begin_with_service(uint64_t seed)
{
    fleet_begin(seed);
    for (int id = 1; id <= FLEET_MAX; id++) {
        fleet[id].servers = "1";
        fleet[id].service = "ctl";
    }
}

/* A host that has never run a process is switched off, and does not refuse connections. */
static void switch_on(const char *ids)
{
    fleet_start(ids);
    fleet_kill(ids);
}

START_TEST(service_name__gives_one_cluster_in_any_order_of_starts)
{
    static const char *const orders[] = {"123", "321", "231", "312"};
    for (uint64_t seed = 0; seed < 60; seed++) {
        begin_with_service(seed);
        switch_on("123");
        publish("123");
        for (const char *id = orders[seed % 4]; *id != '\0'; id++) {
            fleet_start((char[]){*id, '\0'});
            fleet_run_for(seed / 4 * 20);
        }
        fleet_expect_cluster("123");
        fleet_start("123");
        fleet_expect_cluster("123");
        fleet_end();
    }
}
END_TEST

START_TEST(service_name__may_gain_its_addresses_late)
{
    begin_with_service(1);
    fleet_start("2");
    fleet_expect_waiting("2");
    ck_assert(fleet_logged("address=ctl:9093 closed=unresolved"));
    publish("2");
    fleet_expect_cluster("2");
    fleet[4].broker_only = fleet[4].shares_port = true;
    fleet_start("134");
    publish("13");
    fleet_expect_cluster("1234");
    fleet_run_for(500);
    expect_notice(3, "listed_without_vote", "kvorum quorum add 3");
    ck_assert_ptr_null(notice_of(2, "listed_without_vote"));
    ck_assert_ptr_null(notice_of(4, "listed_without_vote"));
    fleet_start("1234");
    fleet_expect_cluster("1234");
    fleet_end();
}
END_TEST

START_TEST(service_name__with_a_silent_address_waits)
{
    begin_with_service(1);
    publish("123");
    fleet_start("123");
    for (int id = 1; id <= 2; id++) {
        sim_net_cut(fleet[id].solo.host, fleet[3].solo.host);
        sim_net_cut(fleet[3].solo.host, fleet[id].solo.host);
    }
    fleet_expect_waiting("123");
    ck_assert(fleet_logged("address=ctl:9093 why=\"at node3, the connection timed out"));
    sim_net_heal_all(fleet[1].solo.world);
    fleet_expect_cluster("123");
    fleet_end();
}
END_TEST

/* ---- brokers without a controller listener ---- */

static void begin_with_brokers(uint64_t seed)
{
    fleet_begin(seed);
    for (int id = 1; id <= FLEET_MAX; id++) {
        fleet[id].servers = "1";
        fleet[id].by_id = true;
        fleet[id].broker_only = fleet[id].shares_port = id > 1;
    }
    fleet[1].controller_only = true;
}

static const struct node_link *open_data_link(int from, int to)
{
    const struct node_peer *p = node_peer_find(fleet_node(from), to);
    const struct node_link *l = p != NULL ? p->dialled[NODE_DATA] : NULL;
    return l != NULL && l->state == NODE_LINK_OPEN ? l : NULL;
}

START_TEST(shared_port__links_brokers_after_each_restart)
{
    static const char *const restarts[] = {"123", "2", "3", "23", "12", "123"};
    begin_with_brokers(1);
    for (size_t i = 0; i < sizeof(restarts) / sizeof(restarts[0]); i++) {
        fleet_start(restarts[i]);
        fleet_expect_cluster("123");
        fleet_run_for(500);
        ck_assert_ptr_nonnull(open_data_link(2, 3));
        ck_assert_ptr_nonnull(open_data_link(3, 2));
        ck_assert_uint_eq(open_data_link(2, 3)->peer_incarnation, fleet_node(3)->incarnation);
        ck_assert_ptr_null(open_data_link(1, 2));
    }
    ck_assert(!fleet_logged("event=hello_"));
    ck_assert(!fleet_logged("event=peer_unreachable"));
    fleet_end();
}
END_TEST

struct visit {
    size_t frames;
    uint64_t incarnation; /* in the last hello that it got */
    bool closed;
};

static void on_visit_frame(struct kb_conn *conn, void *user, struct kb_block *frame)
{
    struct visit *v = user;
    struct kb_arena arena;
    Kvorum__PeerMessage *m = NULL;
    struct kb_view payload = {0};
    kb_arena_init(&arena, 1 << 20);
    ck_assert_int_eq(node_frame_read(kb_view_of(frame->data, frame->size), &arena, &m, &payload),
                     0);
    v->frames++;
    v->incarnation = m->hello->incarnation;
    kb_arena_release(&arena);
}

static void on_visit_open(struct kb_conn *conn, void *user)
{
}

static void on_visit_close(struct kb_conn *conn, void *user, enum kb_close_reason reason)
{
    ((struct visit *)user)->closed = true;
}

/* A client sends what node 3 would send, but for these fields. */
static struct visit visit(struct sim_env *client, int to, uint16_t port, int32_t to_node_id,
                          enum node_purpose purpose, uint64_t incarnation)
{
    static const struct kb_conn_handler handler = {
        .on_open = on_visit_open, .on_frame = on_visit_frame, .on_close = on_visit_close};
    const struct kb_conn_options options = {.frame_bytes_max = 1 << 20, .send_high_bytes = 1 << 20};
    struct visit v = {0};
    struct node_hello h;
    struct kb_chain chain = {0};
    node_hello_fill(fleet_node(3), purpose, &h);
    h.body.has_to_node_id = h.body.has_link_number = 1;
    h.body.to_node_id = to_node_id;
    h.body.link_number = 1000;
    h.body.incarnation = incarnation;
    node_frame_write(&chain, &h.message, NULL);
    kb_conn_send(kb_env_connect(sim_env_kb(client), sim_host_name(fleet[to].solo.host), port, 1000,
                                &options, &handler, &v),
                 &chain);
    fleet_run_for(500);
    ck_assert(v.closed);
    return v;
}

START_TEST(shared_port__admits_no_client_as_a_broker)
{
    begin_with_brokers(1);
    fleet_start("123");
    fleet_expect_cluster("123");
    fleet_run_for(500);
    struct sim_env *client = sim_host_start(fleet[5].solo.host);
    uint64_t serial = open_data_link(3, 2)->serial;
    const uint64_t guesses[] = {0, fleet_node(3)->process_id, fleet_node(3)->incarnation};
    for (size_t i = 0; i < 3; i++) {
        ck_assert_uint_eq(visit(client, 2, SIM_SOLO_PORT, 2, NODE_DATA, guesses[i]).frames, 0);
        ck_assert_uint_eq(visit(client, 2, SIM_SOLO_PORT, 2, NODE_CONTROL, guesses[i]).frames, 0);
        ck_assert_uint_eq(
            visit(client, 2, SIM_SOLO_PORT, NODE_HELLO_PROBE, NODE_DATA, guesses[i]).frames, 0);
    }
    ck_assert_uint_eq(open_data_link(3, 2)->serial, serial);
    /* What a controller listener tells anybody is no key. */
    struct visit probe = visit(client, 1, SIM_SOLO_PEER_PORT, NODE_HELLO_PROBE, NODE_CONTROL, 1);
    ck_assert_uint_eq(probe.frames, 1);
    ck_assert_uint_ne(probe.incarnation, fleet_node(1)->incarnation);
    (void)sim_env_free(client);
    fleet_end();
}
END_TEST

START_TEST(shared_port__at_a_wrong_address_is_reported)
{
    begin_with_brokers(1);
    fleet[2].client_host = "nowhere";
    fleet[4].client_host = "node3";
    fleet_start("1234");
    fleet_expect_cluster("1234");
    fleet_run_for(4000);
    ck_assert(fleet_logged("event=peer_unreachable peer=2 link=data address=nowhere:9092 why=\"the "
                           "host name does not resolve"));
    expect_notice(3, "peer_unreachable", "node 2 (nowhere:9092: the host name does not resolve)");
    expect_notice(3, "address_shared", "node3:9092, and so does node 4");
    ck_assert_ptr_null(fleet_node(1)->notices);
    fleet[2].client_host = fleet[4].client_host = NULL;
    fleet_start("24");
    fleet_expect_cluster("1234");
    fleet_run_for(2000);
    ck_assert_ptr_null(fleet_node(3)->notices);
    fleet_end();
}
END_TEST

static void on_stopped(void *arg)
{
    *(bool *)arg = true;
}

static bool is_set(void *arg)
{
    return *(bool *)arg;
}

START_TEST(stop__ends_after_the_others_know_of_it)
{
    for (uint64_t seed = 0; seed < 12; seed++) {
        int id = (int)(seed % 3) + 1; /* one of them is the controller */
        bool stopped = false;
        fleet_begin(seed / 3);
        fleet_start("123");
        fleet_expect_cluster("123");
        fleet_run_for(500);
        node_stop(fleet_node(id), FLEET_WAIT_MS, on_stopped, &stopped);
        ck_assert(sim_world_run_until(fleet[1].solo.world, is_set, &stopped, 1000));
        ck_assert(meta_image_broker(fleet_node(id % 3 + 1)->image, id)->fenced);
        fleet_end();
    }
}
END_TEST

static bool lacks_voter_2(void *arg)
{
    return !meta_image_is_voter(fleet_node(1)->image, 2);
}

START_TEST(replaced_voter__is_not_told_to_ask_for_its_vote)
{
    for (uint64_t seed = 0; seed < 20; seed++) {
        fleet_begin(seed);
        fleet_start("123");
        fleet_expect_cluster("123");
        fleet_run_for(500);
        fleet_kill("2");
        sim_disk_wipe(fleet_disk(2));
        fleet_start("2");
        ck_assert(sim_world_run_until(fleet[1].solo.world, lacks_voter_2, NULL, FLEET_WAIT_MS));
        expect_notice(1, "voter_replacement", "voter 2");
        ck_assert_int_eq(notice_of(1, "voter_replacement")->severity, NODE_NOTICE_PROBLEM);
        fleet_run_for(FLEET_WAIT_MS);
        ck_assert_ptr_null(notice_of(1, "voter_replacement"));
        ck_assert(fleet_logged("event=voter_admitted node=2"));
        ck_assert(!fleet_logged("event=listed_without_vote"));
        fleet_end();
    }
}
END_TEST

UNIT_MAIN("node_topology", service_name__gives_one_cluster_in_any_order_of_starts,
          service_name__may_gain_its_addresses_late, service_name__with_a_silent_address_waits,
          shared_port__links_brokers_after_each_restart, shared_port__admits_no_client_as_a_broker,
          shared_port__at_a_wrong_address_is_reported, stop__ends_after_the_others_know_of_it,
          replaced_voter__is_not_told_to_ask_for_its_vote)
