/* A controller that hands over takes no commands: one that comes to it then waits in its queue, for
 * a bounded time, and is answered. One that was cut off refuses nothing by what it last knew. */
#include <stdio.h>

#include "broker/node/controller/update.h"
#include "proto/cluster/metadata.pb-c.h"
#include "tests/unit/node/scenario.h"
#include "broker/node/controller/controller.h"
#include "broker/node/quorum/quorum.h"

static void links_of(struct scenario *s, uint32_t i, bool cut)
{
    for (uint32_t k = 0; k < 3; k++) {
        struct sim_host *a = sim_cluster_host(s->cluster, i);
        struct sim_host *b = sim_cluster_host(s->cluster, k);
        if (k == i)
            continue;
        if (cut) {
            sim_net_cut(a, b);
            sim_net_cut(b, a);
        } else {
            sim_net_heal(a, b);
            sim_net_heal(b, a);
        }
    }
}

static void on_answer(void *arg, const void *response)
{
    (void)response; /* an error in words, or the cut: it ends */
    *(bool *)arg = true;
}

static void ask_for_topic_with(struct scenario *s, int32_t broker, sim_answer_fn *read, void *arg)
{
    static struct kw_create_topics_request rq;
    static struct kw_create_topics_request_topic topic;
    kw_create_topics_request_init(&rq);
    kw_create_topics_request_topic_init(&topic);
    rq.timeout_ms = 2000;
    rq.topics = &topic;
    rq.topics_count = 1;
    topic.name = KW_STR("late");
    topic.num_partitions = 1;
    topic.replication_factor = 3;
    scenario_ask(s, broker, KW_API_CREATE_TOPICS, &rq, read, arg);
}

static void ask_for_topic(struct scenario *s, int32_t broker, bool *answered)
{
    ask_for_topic_with(s, broker, on_answer, answered);
}

START_TEST(forward__a_controller_in_transfer_does_not_ask_itself_for_ever)
{
    struct scenario s;
    bool answered = false;
    scenario_start(&s, 3);
    int32_t controller = sim_cluster_controller(s.cluster);
    ck_assert_int_ge(controller, 0);
    links_of(&s, (uint32_t)controller, true); /* the transfer cannot end well */
    node_quorum_transfer(sim_cluster_node(s.cluster, (uint32_t)controller));
    ask_for_topic(&s, controller + 1, &answered);
    scenario_run_for(&s, 12000);
    ck_assert(answered);
    links_of(&s, (uint32_t)controller, false);
    scenario_until(&s, scenario_all_running, 20000, "the former controller is back");
    ck_assert_int_eq(scenario_create(&s, "after"), KW_NONE);
    scenario_end(&s);
}
END_TEST

static void on_many(void *arg, const void *response)
{
    const struct kw_create_topics_response *rs = response;
    *(int *)arg = rs != NULL ? rs->topics[0].error_code : -2;
}

/* Each try takes memory of the request; the next one begins with all of it. */
START_TEST(forward__a_request_tried_many_times_is_answered)
{
    enum { MANY = 800 };
    struct scenario s;
    struct kw_create_topics_request rq;
    struct kw_create_topics_request_topic topics[MANY];
    char names[MANY][16];
    int error = -1;
    scenario_start(&s, 4);
    int32_t controller = sim_cluster_controller(s.cluster);
    links_of(&s, (uint32_t)controller, true);
    node_quorum_transfer(sim_cluster_node(s.cluster, (uint32_t)controller));
    kw_create_topics_request_init(&rq);
    for (int i = 0; i < MANY; i++) {
        (void)snprintf(names[i], sizeof(names[i]), "late%d", i);
        kw_create_topics_request_topic_init(&topics[i]);
        topics[i].name = kw_str_of(names[i]);
        topics[i].num_partitions = 1;
        topics[i].replication_factor = 3;
    }
    rq.timeout_ms = 2000;
    rq.topics = topics;
    rq.topics_count = MANY;
    scenario_ask(&s, controller + 1, KW_API_CREATE_TOPICS, &rq, on_many, &error);
    scenario_run_for(&s, 12000);
    ck_assert_int_eq(error, KW_REQUEST_TIMED_OUT);
    links_of(&s, (uint32_t)controller, false);
    scenario_until(&s, scenario_all_running, 20000, "the former controller is back");
    scenario_end(&s);
}
END_TEST

static void on_grown(void *arg, const void *response)
{
    const struct kw_create_partitions_response *rs = response;
    ck_assert(rs != NULL && rs->results_count == 1);
    *(int *)arg = rs->results[0].error_code;
}

static void ask_to_grow(struct scenario *s, int32_t broker, int *error)
{
    struct kw_create_partitions_request rq;
    struct kw_create_partitions_request_topic topic;
    kw_create_partitions_request_init(&rq);
    kw_create_partitions_request_topic_init(&topic);
    rq.timeout_ms = 2000;
    rq.topics = &topic;
    rq.topics_count = 1;
    topic.name = KW_STR("late");
    topic.count = 2;
    topic.assignments_count = -1;
    *error = -1000;
    scenario_ask(s, broker, KW_API_CREATE_PARTITIONS, &rq, on_grown, error);
}

static bool in_office(struct scenario *s, int32_t i)
{
    return node_controller_get(sim_cluster_node(s->cluster, (uint32_t)i)) != NULL;
}

/* Seed 3000857: the successor had made a topic and said so; the controller that was cut off did not
 * know it, and said so too. */
START_TEST(forward__a_controller_that_is_cut_off_refuses_nothing)
{
    struct scenario s;
    bool made = false;
    int error = 0;
    scenario_start(&s, 5);
    int32_t old = sim_cluster_controller(s.cluster);
    int32_t next = -1;
    links_of(&s, (uint32_t)old, true);
    while (next < 0) {
        ck_assert(sim_world_step(s.world));
        for (int32_t i = 0; i < 3; i++)
            next = i != old && in_office(&s, i) ? i : next;
    }
    ask_for_topic(&s, next + 1, &made);
    while (!made)
        ck_assert(sim_world_step(s.world));
    ask_to_grow(&s, old + 1, &error);
    scenario_run_for(&s, 20);
    ck_assert(in_office(&s, old)); /* it does not know of the other yet */
    ck_assert_int_eq(error, -1000);
    scenario_run_for(&s, 1500);
    ck_assert(!in_office(&s, old));
    ck_assert_int_eq(error, -1000);
    links_of(&s, (uint32_t)old, false);
    scenario_until(&s, scenario_all_running, 20000, "the former controller is back");
    scenario_run_for(&s, 1000);
    ck_assert_int_eq(error, KW_NONE); /* the new one was asked */
    ask_to_grow(&s, next + 1, &error);
    scenario_run_for(&s, 100);
    ck_assert_int_eq(error, KW_INVALID_PARTITIONS); /* who is followed may refuse */
    scenario_end(&s);
}
END_TEST

static void take_update(void *arg, int32_t error, struct kb_view response)
{
    *(int *)arg = error;
}

static int send_empty_update(struct scenario *s, int32_t node)
{
    const Kc__Record record = KC__RECORD__INIT;
    int error = -1000;
    (void)node_update_send(sim_cluster_node(s->cluster, (uint32_t)node), NODE_UPDATE_TIER,
                           &record.base, take_update, &error);
    while (error == -1000)
        ck_assert(sim_world_step(s->world));
    return error;
}

/* A feature takes a refusal for proof that its image is the newest. */
START_TEST(update__a_controller_that_is_cut_off_refuses_nothing)
{
    struct scenario s;
    scenario_start(&s, 5);
    int32_t old = sim_cluster_controller(s.cluster);
    ck_assert_int_eq(send_empty_update(&s, old), KW_INVALID_REQUEST);
    links_of(&s, (uint32_t)old, true);
    ck_assert_int_eq(send_empty_update(&s, old), KW_NOT_CONTROLLER);
    links_of(&s, (uint32_t)old, false);
    scenario_until(&s, scenario_all_running, 20000, "the former controller is back");
    scenario_end(&s);
}
END_TEST

/* It knows this broker only. */
static struct sim_client *newcomer(struct scenario *s, uint32_t broker)
{
    struct sim_client_options o = {.topics = &s->topics,
                                   .bootstrap = &s->bootstrap[broker],
                                   .bootstrap_count = 1,
                                   .port = SIM_CLUSTER_PORT,
                                   .request_timeout_ms = 15000,
                                   .client_id = "newcomer"};
    return sim_client_new(sim_env_kb(s->client_env), &o);
}

/* Each newcomer put off the next look at all who wait: with more than 20 of them a second nobody
 * was answered, and nobody heard the controller that was back. */
START_TEST(forward__newcomers_do_not_put_off_who_waits)
{
    enum { NEWCOMERS = 32, EVERY_MS = 15, LIMIT_MS = 11000 };
    static bool other[NEWCOMERS];
    struct sim_client *clients[NEWCOMERS] = {0};
    struct scenario s;
    bool answered = false;
    scenario_start(&s, 7);
    struct sim_client *second = s.second;
    uint32_t alone = scenario_bystander(&s);
    scenario_isolate(&s, alone, true);
    ask_for_topic(&s, (int32_t)alone + 1, &answered);
    for (int ms = 0; ms < LIMIT_MS; ms += EVERY_MS) {
        int i = ms / EVERY_MS % NEWCOMERS;
        (void)sim_client_free(clients[i]);
        clients[i] = newcomer(&s, alone);
        s.second = clients[i];
        ask_for_topic(&s, SIM_ANY_BROKER, &other[i]);
        scenario_run_for(&s, EVERY_MS);
    }
    ck_assert(answered); /* in words, after 10 seconds */
    s.second = second;
    for (int i = 0; i < NEWCOMERS; i++)
        (void)sim_client_free(clients[i]);
    scenario_isolate(&s, alone, false);
    scenario_until(&s, scenario_whole, 20000, "the one cut off is back");
    scenario_end(&s);
}
END_TEST

struct sender {
    struct kb_conn *conn;
    bool closed;
};

static void on_frame(struct kb_conn *conn, void *user, struct kb_block *frame)
{
}

static void on_close(struct kb_conn *conn, void *user, enum kb_close_reason reason)
{
    ((struct sender *)user)->closed = true;
}

/* A request whose header says CreateTopics, and so many bytes of nothing. Seven are a valid body.
 */
static void send_nothing(struct scenario *s, struct sender *c, uint32_t node, size_t size)
{
    static const struct kb_conn_handler handler = {.on_frame = on_frame, .on_close = on_close};
    static const struct kb_conn_options options = {.frame_bytes_max = 1 << 20,
                                                   .send_high_bytes = 1 << 20};
    struct kw_request_header header = {.api_key = KW_API_CREATE_TOPICS, .api_version = 5};
    struct kb_chain chain = {0};
    struct kw_writer w;
    uint8_t *nothing = kb_new_array(uint8_t, size);
    nothing[0] = 1; /* no topics */
    c->conn = kb_env_connect(sim_env_kb(s->client_env),
                             sim_host_name(sim_cluster_host(s->cluster, node)), SIM_CLUSTER_PORT,
                             1000, &options, &handler, c);
    kw_writer_init(&w, &chain);
    kw_frame_begin(&w);
    kw_request_header_write(&w, &header);
    kw_put_raw(&w, nothing, size);
    kw_frame_end(&w);
    ck_assert_int_eq(kw_writer_finish(&w), 0);
    kb_conn_send(c->conn, &chain);
    (void)kb_free(nothing);
}

static struct node_link *link_between(struct scenario *s, uint32_t from, int32_t to)
{
    struct node *n = sim_cluster_node(s->cluster, from);
    return node_peer_link(node_peer_find(n, to + 1), NODE_CONTROL);
}

/* A client may send more than a link between brokers takes: passed on, such a request closed the
 * control link, again and again for ten seconds. */
START_TEST(forward__large_requests_close_no_link)
{
    struct scenario s;
    struct sender c = {0};
    scenario_start(&s, 7);
    int32_t controller = sim_cluster_controller(s.cluster);
    uint32_t other = (uint32_t)(controller + 1) % 3;
    uint64_t serial = link_between(&s, other, controller)->serial;
    send_nothing(&s, &c, other, NODE_PEER_FRAME_BYTES_MAX);
    scenario_run_for(&s, 5000);
    ck_assert(link_between(&s, other, controller) != NULL);
    ck_assert_uint_eq(link_between(&s, other, controller)->serial, serial);
    ck_assert(c.closed);
    scenario_end(&s);
}
END_TEST

/* What the controller rejects is rejected: it was asked the same for ten seconds. */
START_TEST(forward__rejected_requests_are_not_repeated)
{
    struct scenario s;
    struct sender c = {0};
    scenario_start(&s, 8);
    int32_t controller = sim_cluster_controller(s.cluster);
    struct node *n = sim_cluster_node(s.cluster, (uint32_t)controller);
    uint64_t rejected = n->counters.requests_rejected;
    n->config.apis_count = 0; /* the sender's broker accepts the request, but this one does not */
    send_nothing(&s, &c, (uint32_t)(controller + 1) % 3, 7);
    scenario_run_for(&s, 1000);
    ck_assert_uint_eq(n->counters.requests_rejected, rejected + 1);
    ck_assert(c.closed);
    scenario_end(&s);
}
END_TEST

static bool has_controller(struct scenario *s)
{
    int32_t i = sim_cluster_controller(s->cluster);
    return i >= 0 && in_office(s, i);
}

/* Seed 6491: all were down, and the first controller gave a new topic to brokers of its old image.
 * Asked at any moment of its scan or just after, it now gives it to some that are there. */
START_TEST(forward__a_new_controller_gives_no_partition_to_the_absent)
{
    for (uint64_t after_ms = 0; after_ms < 350; after_ms += after_ms < 280 ? 70 : 3) {
        struct scenario s;
        scenario_start(&s, 9);
        for (uint32_t i = 0; i < 3; i++)
            sim_cluster_kill(s.cluster, i, true);
        links_of(&s, 2, true); /* silent: the scan takes all its time */
        scenario_run_for(&s, 100);
        sim_cluster_start(s.cluster, 0);
        sim_cluster_start(s.cluster, 1);
        for (int ms = 0; ms < 10000 && !has_controller(&s); ms++)
            scenario_run_for(&s, 1);
        ck_assert(has_controller(&s));
        int32_t controller = sim_cluster_controller(s.cluster);
        int error = -1;
        scenario_run_for(&s, after_ms);
        ask_for_topic_with(&s, controller + 1, on_many, &error);
        for (int ms = 0; ms < 10000 && error == -1; ms++)
            scenario_run_for(&s, 1);
        ck_assert_int_eq(error, KW_NONE);
        const struct meta_image *image = sim_cluster_node(s.cluster, (uint32_t)controller)->image;
        const struct meta_partition *p = meta_topic_partition(meta_image_topic(image, "late"), 0);
        ck_assert_int_eq(p->partition_epoch, 0);
        ck_assert(!meta_partition_in_isr(p, 3));
        links_of(&s, 2, false);
        sim_cluster_start(s.cluster, 2);
        scenario_until(&s, scenario_whole, 20000, "all are back");
        scenario_end(&s);
    }
}
END_TEST

UNIT_MAIN("node_forward", forward__a_new_controller_gives_no_partition_to_the_absent,
          forward__a_controller_in_transfer_does_not_ask_itself_for_ever,
          forward__newcomers_do_not_put_off_who_waits,
          forward__a_controller_that_is_cut_off_refuses_nothing,
          update__a_controller_that_is_cut_off_refuses_nothing,
          forward__large_requests_close_no_link, forward__rejected_requests_are_not_repeated,
          forward__a_request_tried_many_times_is_answered)
