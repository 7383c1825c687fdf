/* A client uses a topic the moment it is created, before its leader is ready. */
#include "tests/unit/api/calls.h"

static const int16_t apis[] = {KW_API_PRODUCE, KW_API_FETCH, KW_API_LIST_OFFSETS,
                               KW_API_OFFSET_FOR_LEADER_EPOCH, KW_API_DELETE_RECORDS};
enum { API_COUNT = sizeof(apis) / sizeof(apis[0]) };

static void create(struct scenario *s, int32_t broker, int32_t leader)
{
    struct call c = {
        .api = KW_API_CREATE_TOPICS, .broker = broker, .topic = "new", .leader = leader};
    ck_assert_int_eq(call_run(s, c), KW_NONE);
}

/* One broker, which needs 500 ms more for the log of the topic "new". */
static void start_opening(struct scenario *s)
{
    scenario_start_nodes(s, 1, 1);
    struct sim_disk_settings *disk = sim_disk_settings(call_disk(s, 1));
    disk->sync_us_min = disk->sync_us_max = 10000;
    create(s, 1, 1);
    sim_disk_stall(call_disk(s, 1), 500);
    ck_assert_int_ne(node_partition_status(call_partition(s, 1, "new")).state, NODE_PARTITION_OPEN);
}

static void expect_served(struct scenario *s, int16_t api, int32_t broker)
{
    struct call c = {.api = api, .broker = broker, .topic = "new"};
    call_send(s, s->client, &c);
    ck_assert_msg(call_wait(s, &c) == KW_NONE, "API %d: error %d", api, c.error);
    ck_assert_int_eq(c.offset, 0);
}

START_TEST(request__waits_for_the_log)
{
    for (int i = 0; i < API_COUNT; i++) {
        struct scenario s;
        start_opening(&s);
        expect_served(&s, apis[i], 1);
        scenario_end(&s);
    }
}
END_TEST

/* The leader lacks the topic because its link from the controller is slow, or its disk. */
START_TEST(request__waits_for_the_metadata)
{
    for (int i = 0; i < 2 * API_COUNT; i++) {
        struct scenario s;
        scenario_start(&s, 2);
        uint32_t late = scenario_bystander(&s);
        int32_t leader = (int32_t)late + 1;
        int32_t controller = sim_cluster_controller(s.cluster);
        if (i < API_COUNT)
            sim_net_clog(sim_cluster_host(s.cluster, (uint32_t)controller),
                         sim_cluster_host(s.cluster, late), 300000);
        else
            sim_disk_stall(call_disk(&s, leader), 300);
        create(&s, controller + 1, leader);
        ck_assert_ptr_null(call_partition(&s, leader, "new"));
        expect_served(&s, apis[i % API_COUNT], leader);
        scenario_end(&s);
    }
}
END_TEST

START_TEST(request__wrong_client_is_not_kept_waiting)
{
    struct scenario s;
    scenario_start(&s, 3);
    int32_t follower = (int32_t)scenario_bystander(&s) + 1;
    for (int i = 0; i < API_COUNT; i++) {
        uint64_t began_us = sim_world_now_us(s.world);
        struct call c = {.api = apis[i], .broker = follower, .topic = "absent"};
        ck_assert_int_eq(call_run(&s, c), KW_UNKNOWN_TOPIC_OR_PARTITION);
        c.topic = "orders";
        ck_assert_int_eq(call_run(&s, c),
                         apis[i] == KW_API_FETCH ? KW_NONE : KW_NOT_LEADER_OR_FOLLOWER);
        ck_assert_uint_lt(sim_world_now_us(s.world) - began_us, 30000); /* simulated time */
    }
    scenario_end(&s);
}
END_TEST

START_TEST(produce__waiting_keeps_the_order)
{
    struct scenario s;
    struct call calls[4];
    start_opening(&s);
    for (int i = 0; i < 4; i++) {
        calls[i] = (struct call){.api = KW_API_PRODUCE, .broker = 1, .topic = "new"};
        call_send(&s, i == 0 ? s.second : s.client, &calls[i]);
        scenario_run_for(&s, 30);
    }
    for (int i = 0; i < 4; i++) {
        ck_assert_int_eq(call_wait(&s, &calls[i]), KW_NONE);
        ck_assert_int_eq(calls[i].offset, i);
    }
    scenario_end(&s);
}
END_TEST

START_TEST(produce__waits_no_longer_than_its_timeout)
{
    struct scenario s;
    struct call c = {.api = KW_API_PRODUCE, .broker = 1, .topic = "new", .timeout_ms = 100};
    start_opening(&s);
    ck_assert_int_eq(call_run(&s, c), KW_NOT_LEADER_OR_FOLLOWER);
    expect_served(&s, KW_API_PRODUCE, 1); /* at offset 0: the first was not written */
    scenario_end(&s);
}
END_TEST

static void send_and_disconnect(struct scenario *s, bool no_acks)
{
    struct call c = {.api = KW_API_PRODUCE, .broker = 1, .topic = "new", .no_acks = no_acks};
    call_send(s, s->second, &c);
    scenario_run_for(s, 30);
    s->second = sim_client_free(s->second);
    scenario_run_for(s, 30);
}

START_TEST(produce__without_acks_outlives_its_connection)
{
    struct scenario s;
    start_opening(&s);
    send_and_disconnect(&s, true);
    scenario_run_for(&s, 2000);
    ck_assert_int_eq(node_partition_log_end(call_partition(&s, 1, "new")), 1);
    scenario_end(&s);
    for (int no_acks = 0; no_acks < 2; no_acks++) { /* nothing leaks if the broker ends first */
        start_opening(&s);
        send_and_disconnect(&s, no_acks);
        scenario_end(&s);
    }
}
END_TEST

static void expect_listed(void *arg, const void *response)
{
    const struct kw_metadata_response *r = response;
    ck_assert_int_eq(r->topics[0].error_code, KW_NONE);
    ck_assert_int_ge(r->topics[0].partitions_count, 1);
    *(int32_t *)arg = r->topics[0].partitions[0].leader_id;
}

/* Apache Kafka responds UNKNOWN_TOPIC_OR_PARTITION the first time. This difference is intended. */
START_TEST(metadata__lists_the_topic_it_creates)
{
    struct scenario s;
    struct kw_metadata_request rq;
    struct kw_metadata_request_topic topic = {.name = KW_STR("new")};
    int32_t leader = -1;
    scenario_start(&s, 4);
    call_node(&s, 1)->config.auto_create_topics = true;
    kw_metadata_request_init(&rq);
    rq.topics = &topic;
    rq.topics_count = 1;
    ck_assert(scenario_call(&s, 1, KW_API_METADATA, &rq, expect_listed, &leader));
    ck_assert_int_ge(leader, 1);
    expect_served(&s, KW_API_PRODUCE, leader);
    scenario_end(&s);
}
END_TEST

static void expect_unknown(void *arg, const void *response)
{
    const struct kw_metadata_response *r = response;
    ck_assert_int_eq(r->topics[0].error_code, KW_UNKNOWN_TOPIC_OR_PARTITION);
}

/* Later requests of the connection wait behind this one, which clients keep repeating. */
START_TEST(metadata__does_not_wait_for_a_topic_that_was_refused)
{
    struct scenario s;
    struct kw_metadata_request_topic topics[] = {{.name = KW_STR("pay_v1")},
                                                 {.name = KW_STR("new")}};
    struct kw_metadata_request rq = {
        .topics = topics, .topics_count = 1, .allow_auto_topic_creation = true};
    int32_t leader = -1;
    scenario_start(&s, 4);
    ck_assert_int_eq(scenario_create(&s, "pay.v1"), KW_NONE); /* the names collide */
    for (int32_t id = 1; id <= 3; id++) {
        call_node(&s, id)->config.auto_create_topics = true;
        for (int round = 0; round < 15; round++) {
            int64_t began_ms = sim_world_wall_ms(s.world);
            ck_assert(scenario_call(&s, id, KW_API_METADATA, &rq, expect_unknown, NULL));
            ck_assert_int_lt(sim_world_wall_ms(s.world) - began_ms, round == 0 ? 200 : 20);
            scenario_run_for(&s, 1000);
        }
    }
    rq.topics++;
    ck_assert(scenario_call(&s, 1, KW_API_METADATA, &rq, expect_listed, &leader));
    scenario_end(&s);
}
END_TEST

static void expect_message(void *arg, const void *response)
{
    const struct kw_find_coordinator_response *r = response;
    ck_assert_int_eq(r->error_code, KW_NONE);
    if (*(int16_t *)arg < 4)
        ck_assert(kw_str_is(r->error_message, "NONE"));
    else
        ck_assert(kw_str_is(r->coordinators[0].error_message, ""));
}

START_TEST(find_coordinator__succeeds_with_kafkas_message)
{
    struct scenario s;
    struct kw_str group = KW_STR("g");
    struct kw_find_coordinator_request one = {.key = group};
    struct kw_find_coordinator_request many = {
        .key = KW_STR(""), .coordinator_keys = &group, .coordinator_keys_count = 1};
    scenario_start(&s, 5);
    for (int16_t version = 1; version <= 4; version++) {
        sim_client_set_version(s.client, KW_API_FIND_COORDINATOR, version);
        ck_assert(scenario_call(&s, 1, KW_API_FIND_COORDINATOR, version < 4 ? &one : &many,
                                expect_message, &version));
    }
    scenario_end(&s);
}
END_TEST

static void read_api_versions(void *arg, const void *response)
{
    *(int *)arg = ((const struct kw_api_versions_response *)response)->error_code;
}

/* With stale metadata, a client may also find another broker at an address. */
START_TEST(api_versions__detects_a_misrouted_connection)
{
    struct scenario s;
    scenario_start_nodes(&s, 1, 1);
    const char *own = call_node(&s, 1)->cluster_id;
    const struct {
        const char *cluster_id;
        int32_t node_id;
        int error;
    } cases[] = {{NULL, -1, KW_NONE},
                 {own, 1, KW_NONE},
                 {own, 2, KW_REBOOTSTRAP_REQUIRED},
                 {"other", 1, KW_REBOOTSTRAP_REQUIRED},
                 {own, -1, KW_INVALID_REQUEST},
                 {NULL, 1, KW_INVALID_REQUEST}};
    sim_client_set_version(s.client, KW_API_API_VERSIONS, 5);
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct kw_api_versions_request req = {.client_software_name = KW_STR("test"),
                                              .client_software_version = KW_STR("1"),
                                              .cluster_id = kw_str_of(cases[i].cluster_id),
                                              .node_id = cases[i].node_id};
        int error = -1;
        ck_assert(scenario_call(&s, 1, KW_API_API_VERSIONS, &req, read_api_versions, &error));
        ck_assert_int_eq(error, cases[i].error);
    }
    scenario_end(&s);
}
END_TEST

UNIT_MAIN("new_leader", api_versions__detects_a_misrouted_connection,
          find_coordinator__succeeds_with_kafkas_message, request__waits_for_the_log,
          request__waits_for_the_metadata, request__wrong_client_is_not_kept_waiting,
          produce__waiting_keeps_the_order, produce__waits_no_longer_than_its_timeout,
          produce__without_acks_outlives_its_connection, metadata__lists_the_topic_it_creates,
          metadata__does_not_wait_for_a_topic_that_was_refused)
