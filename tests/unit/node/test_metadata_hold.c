/* Rule 10.5 as a client meets it. Three whole brokers; the links between them take 5 ms, those of
 * the client a tenth of one. A leader is killed, and the client, which heard of it first, asks
 * another broker at once, before that broker can know: the answer must not name the dead leader. */
#include "broker/api/api.h"
#include "proto/base/log.h"
#include "proto/kafka/messages.h"
#include "tests/sim/sim_client.h"
#include "tests/sim/sim_cluster.h"
#include "tests/sim/sim_disk.h"
#include "tests/sim/sim_net.h"
#include "tests/sim/sim_probe.h"
#include "tests/unit/unit.h"
#include "broker/node/quorum/quorum.h"
#include "broker/node/request/client.h"

enum { NODES = 3, NODES_MAX = 5, PARTITIONS = 3, ASKED = 2, OTHER = 1 };

struct stage {
    struct sim_world *world;
    uint32_t nodes;
    struct sim_checks checks;
    struct sim_topics topics;
    struct sim_cluster *cluster;
    struct sim_client *client;
    bool created;
    bool answered;
    bool denied;
    int32_t leaders[PARTITIONS];
    bool brokers[NODES_MAX + 1];
};

static void take_created(void *arg, const void *response)
{
    struct stage *s = arg;
    const struct kw_create_topics_response *rs = response;
    s->answered = true;
    s->created = rs != NULL && rs->topics_count == 1 && rs->topics[0].error_code == KW_NONE;
}

static void create_topic(struct stage *s, int16_t replicas)
{
    struct kw_create_topics_request rq;
    struct kw_create_topics_request_topic topic;
    kw_create_topics_request_init(&rq);
    kw_create_topics_request_topic_init(&topic);
    topic.name = KW_STR("orders");
    topic.num_partitions = PARTITIONS;
    topic.replication_factor = replicas;
    rq.topics = &topic;
    rq.topics_count = 1;
    rq.timeout_ms = 2000;
    for (int tries = 0; tries < 20 && !s->created; tries++) {
        s->answered = false;
        sim_client_call(s->client, SIM_ANY_BROKER, KW_API_CREATE_TOPICS, &rq, take_created, s);
        (void)sim_world_run_until_flag(s->world, &s->answered, 5000);
        sim_world_run_for(s->world, 200);
    }
    ck_assert(s->created);
    sim_client_refresh(s->client); /* it knows the brokers' addresses from now on */
    sim_world_run_for(s->world, 1000);
}

static void take_brokers(void *arg, const void *response)
{
    struct stage *s = arg;
    const struct kw_metadata_response *rs = response;
    ck_assert_ptr_nonnull(rs);
    memset(s->brokers, 0, sizeof(s->brokers));
    for (int32_t i = 0; i < rs->brokers_count; i++)
        s->brokers[rs->brokers[i].node_id] = true;
    s->answered = true;
}

static void take_metadata(void *arg, const void *response)
{
    struct stage *s = arg;
    const struct kw_metadata_response *rs = response;
    ck_assert_ptr_nonnull(rs);
    ck_assert_int_eq(rs->topics_count, 1);
    ck_assert_int_eq(rs->topics[0].partitions_count, PARTITIONS);
    for (int32_t i = 0; i < PARTITIONS; i++)
        s->leaders[rs->topics[0].partitions[i].partition_index] =
            rs->topics[0].partitions[i].leader_id;
    take_brokers(s, rs);
}

/* Returns how long the answer took. */
static uint64_t ask_with(struct stage *s, int32_t broker, sim_answer_fn *take)
{
    struct kw_metadata_request rq;
    struct kw_metadata_request_topic topic;
    uint64_t began_us = sim_world_now_us(s->world);
    kw_metadata_request_init(&rq);
    kw_metadata_request_topic_init(&topic);
    topic.name = KW_STR("orders");
    rq.topics = &topic;
    rq.topics_count = 1;
    s->answered = false;
    sim_client_call(s->client, broker, KW_API_METADATA, &rq, take, s);
    ck_assert(sim_world_run_until_flag(s->world, &s->answered, 8000));
    return (sim_world_now_us(s->world) - began_us) / 1000;
}

static uint64_t ask(struct stage *s, int32_t broker)
{
    return ask_with(s, broker, take_metadata);
}

static bool all_run(void *arg)
{
    struct stage *s = arg;
    for (uint32_t i = 0; i < s->nodes; i++) {
        if (!sim_cluster_is_running(s->cluster, i))
            return false;
    }
    return true;
}

static void stage_init_nodes(struct stage *s, uint64_t seed, uint32_t nodes, int16_t replicas)
{
    static const char *const hosts[] = {"node1", "node2", "node3"};
    kb_log_set_sink(NULL, NULL, KB_LOG_ERROR);
    *s = (struct stage){.world = sim_world_new(seed),
                        .nodes = nodes,
                        .topics = {.topic = {{"orders", PARTITIONS}}, .count = 1}};
    struct sim_cluster_options co = {.checks = &s->checks, .topics = &s->topics, .nodes = nodes};
    co.apis = api_table(&co.apis_count);
    s->cluster = sim_cluster_new(s->world, &co);
    struct sim_env *env = sim_world_add_env(s->world, "client");
    struct sim_client_options options = {.topics = &s->topics,
                                         .bootstrap = hosts,
                                         .bootstrap_count = NODES,
                                         .port = SIM_CLUSTER_PORT,
                                         .request_timeout_ms = 7000,
                                         .client_id = "hold"};
    s->client = sim_client_new(sim_env_kb(env), &options);
    for (uint32_t i = 0; i < nodes; i++) {
        struct sim_host *host = sim_cluster_host(s->cluster, i);
        struct sim_link_settings quick = {.delay_us_min = 100, .delay_us_max = 100};
        struct sim_link_settings slow = {.delay_us_min = 5000, .delay_us_max = 5000};
        *sim_net_link(sim_env_host(env), host) = quick;
        *sim_net_link(host, sim_env_host(env)) = quick;
        for (uint32_t k = 0; k < nodes; k++) {
            if (k != i)
                *sim_net_link(host, sim_cluster_host(s->cluster, k)) = slow;
        }
    }
    ck_assert(sim_world_run_until(s->world, all_run, s, 20000));
    create_topic(s, replicas);
}

static void stage_init(struct stage *s, uint64_t seed, int16_t replicas)
{
    stage_init_nodes(s, seed, NODES, replicas);
}

static void stage_release(struct stage *s)
{
    s->client = sim_client_free(s->client);
    s->cluster = sim_cluster_free(s->cluster);
    s->world = sim_world_free(s->world);
}

START_TEST(metadata__does_not_name_a_leader_that_died_before_the_question)
{
    struct stage s;
    for (uint64_t seed = 1; seed <= 5; seed++) {
        stage_init(&s, seed, NODES);
        (void)ask(&s, ASKED); /* its connection is open */
        int32_t victim = -1;
        for (int i = 0; i < PARTITIONS; i++) {
            if (s.leaders[i] != ASKED)
                victim = s.leaders[i];
        }
        ck_assert_int_gt(victim, 0);
        sim_cluster_kill(s.cluster, (uint32_t)victim - 1, false);
        (void)ask(&s, ASKED);
        for (int i = 0; i < PARTITIONS; i++)
            ck_assert_int_ne(s.leaders[i], victim);
        stage_release(&s);
    }
}
END_TEST

START_TEST(metadata__waits_for_a_silent_leader_only_shortly)
{
    struct stage s;
    stage_init(&s, 7, NODES);
    (void)ask(&s, ASKED);
    int32_t victim = s.leaders[0] != ASKED ? s.leaders[0] : s.leaders[1];
    ck_assert_uint_le(ask(&s, ASKED), 20); /* a ping and its answer */
    sim_net_cut(sim_cluster_host(s.cluster, (uint32_t)victim - 1),
                sim_cluster_host(s.cluster, ASKED - 1));
    uint64_t took_ms = ask(&s, ASKED);
    ck_assert_uint_ge(took_ms, 40);
    ck_assert_uint_le(took_ms, 150);
    ck_assert(s.leaders[0] == victim || s.leaders[1] == victim);
    stage_release(&s);
}
END_TEST

static void take_anything(void *arg, const void *response)
{
    struct stage *s = arg;
    const struct kw_metadata_response *rs = response;
    s->answered = true;
    s->denied = rs != NULL && rs->topics[0].partitions_count != PARTITIONS;
    s->created = rs != NULL;
}

/* All are killed and start again: a broker is up before it has replayed what it knew, and is asked
 * all the time by a client that knows the topic. */
START_TEST(metadata__does_not_deny_a_topic_before_it_has_caught_up)
{
    struct stage s;
    for (uint64_t seed = 1; seed <= 5; seed++) {
        stage_init(&s, seed, NODES);
        (void)ask(&s, ASKED);
        for (uint32_t i = 0; i < NODES; i++)
            sim_cluster_kill(s.cluster, i, false);
        sim_world_run_for(s.world, 100);
        for (uint32_t i = 0; i < NODES; i++)
            sim_cluster_start(s.cluster, i);
        struct kw_metadata_request rq;
        struct kw_metadata_request_topic topic;
        kw_metadata_request_init(&rq);
        kw_metadata_request_topic_init(&topic);
        topic.name = KW_STR("orders");
        rq.topics = &topic;
        rq.topics_count = 1;
        rq.allow_auto_topic_creation = false;
        s.created = false;
        for (int tries = 0; tries < 1000 && !s.created; tries++) {
            s.answered = false;
            sim_client_call(s.client, ASKED, KW_API_METADATA, &rq, take_anything, &s);
            (void)sim_world_run_until_flag(s.world, &s.answered, 8000);
            ck_assert(!s.denied);
            sim_world_run_for(s.world, 2);
        }
        ck_assert(s.created);
        stage_release(&s);
    }
}
END_TEST

static void take_leaders_if_any(void *arg, const void *response)
{
    struct stage *s = arg;
    const struct kw_metadata_response *rs = response;
    for (int i = 0; i < PARTITIONS; i++)
        s->leaders[i] = -1;
    if (rs != NULL && rs->topics[0].partitions_count != 0)
        take_metadata(s, rs);
    s->answered = true;
}

/* Asked all the time, it names nobody as the leader, and in the end the successor. */
static void expect_only_successor(struct stage *s, int32_t broker, int partition)
{
    uint64_t end_us = sim_world_now_us(s->world) + 10000000;
    do {
        ck_assert_uint_lt(sim_world_now_us(s->world), end_us);
        sim_world_run_for(s->world, 1);
        (void)ask_with(s, broker, take_leaders_if_any);
        ck_assert_int_ne(s->leaders[partition], broker);
    } while (s->leaders[partition] < 0);
}

static int partition_led_by(struct stage *s, int32_t broker)
{
    int partition = 0;
    (void)ask(s, broker);
    while (partition < PARTITIONS - 1 && s->leaders[partition] != broker)
        partition++;
    ck_assert_int_eq(s->leaders[partition], broker);
    return partition;
}

/* A leader is killed and replaced. In its next life it replays what it knew before it learns more.
 */
START_TEST(metadata__of_a_broker_that_starts_names_no_former_leader)
{
    struct stage s;
    for (uint64_t seed = 1; seed <= 5; seed++) {
        stage_init(&s, seed, NODES);
        int partition = partition_led_by(&s, ASKED);
        sim_cluster_kill(s.cluster, ASKED - 1, false);
        sim_world_run_for(s.world, 1000);
        struct sim_disk_settings *disk =
            sim_disk_settings(sim_host_disk(sim_cluster_host(s.cluster, ASKED - 1)));
        disk->sync_us_min = disk->sync_us_max = 30000;
        sim_cluster_start(s.cluster, ASKED - 1);
        expect_only_successor(&s, ASKED, partition);
        stage_release(&s);
    }
}
END_TEST

static void isolate_asked(struct stage *s)
{
    struct sim_host *host = sim_cluster_host(s->cluster, ASKED - 1);
    for (uint32_t i = 0; i < NODES; i++) {
        if (i == ASKED - 1)
            continue;
        sim_net_cut(host, sim_cluster_host(s->cluster, i));
        sim_net_cut(sim_cluster_host(s->cluster, i), host);
    }
}

/* A leader is cut off and replaced. It hears the controller again before it has its records. */
START_TEST(metadata__of_a_broker_that_returns_names_no_former_leader)
{
    struct stage s;
    for (uint64_t seed = 1; seed <= 5; seed++) {
        stage_init(&s, seed, NODES);
        int partition = partition_led_by(&s, ASKED);
        isolate_asked(&s);
        sim_world_run_for(s.world, 3500); /* later it names itself (10.7) */
        sim_net_heal_all(s.world);
        expect_only_successor(&s, ASKED, partition);
        stage_release(&s);
    }
}
END_TEST

/* Nor of the partition of which it has no replica. */
START_TEST(metadata__of_a_broker_that_hears_nobody_names_no_leader)
{
    struct stage s;
    stage_init(&s, 1, 2);
    isolate_asked(&s);
    sim_world_run_for(s.world, 3000); /* later it names itself (10.7) */
    (void)ask(&s, ASKED);
    for (int i = 0; i < PARTITIONS; i++)
        ck_assert_int_eq(s.leaders[i], -1);
    stage_release(&s);
}
END_TEST

/* After a cut TCP brings the links back one by one. A peer that is heard before the controller
 * knows what was decided meanwhile: the image is old, though not all are silent (chaos row 7). */
START_TEST(metadata__of_a_broker_behind_its_peer_names_no_leader)
{
    struct stage s;
    stage_init(&s, 1, 2);
    isolate_asked(&s);
    sim_world_run_for(s.world, 5000);
    uint32_t peer = node_quorum_is_leader(sim_cluster_node(s.cluster, 0)) ? 2 : 0;
    sim_net_heal(sim_cluster_host(s.cluster, peer), sim_cluster_host(s.cluster, ASKED - 1));
    sim_net_heal(sim_cluster_host(s.cluster, ASKED - 1), sim_cluster_host(s.cluster, peer));
    for (int round = 0; round < 300; round++) {
        sim_world_run_for(s.world, 10);
        (void)ask(&s, ASKED);
        for (int i = 0; i < PARTITIONS; i++) {
            if (sim_probe_leader_epoch(sim_cluster_node(s.cluster, ASKED - 1), "orders", i) < 0)
                ck_assert_int_eq(s.leaders[i], -1);
        }
    }
    stage_release(&s);
}
END_TEST

/* Rule 10.7. Three of five voters are lost. One returns empty, as an observer, before the
 * controller resigns. */
START_TEST(metadata__of_survivors_ignores_an_observer_of_a_resigned_controller)
{
    struct stage s;
    stage_init_nodes(&s, 1, NODES_MAX, NODES_MAX);
    int32_t controller = sim_cluster_controller(s.cluster) + 1;
    int first = partition_led_by(&s, controller);
    int second = (first + 1) % PARTITIONS;
    int32_t other = s.leaders[second];
    uint32_t lost = 0;
    for (int32_t id = 1; id <= NODES_MAX; id++) {
        if (id == controller || id == other)
            continue;
        lost = (uint32_t)id - 1;
        sim_cluster_kill(s.cluster, lost, false);
    }
    sim_world_run_for(s.world, 10);
    sim_cluster_replace_disk(s.cluster, lost, NULL);
    sim_cluster_start(s.cluster, lost);
    sim_world_run_for(s.world, 10000);
    ck_assert_int_eq(node_quorum_leader_id(sim_cluster_node(s.cluster, lost)), controller);
    (void)ask(&s, controller);
    ck_assert_int_eq(s.leaders[first], controller);
    (void)ask(&s, other);
    ck_assert_int_eq(s.leaders[second], other);
    stage_release(&s);
}
END_TEST

/* Without a quorum nothing is decided: an image that no peer has overtaken holds. */
START_TEST(metadata__without_a_quorum_names_leaders_of_others)
{
    struct stage s;
    stage_init_nodes(&s, 1, NODES_MAX, 1);
    (void)ask(&s, OTHER);
    int32_t leader = s.leaders[0];
    int32_t asked = leader % NODES_MAX + 1;
    for (int32_t id = 1; id <= NODES_MAX; id++) {
        if (id != leader && id != asked)
            sim_cluster_kill(s.cluster, (uint32_t)id - 1, false);
    }
    sim_world_run_for(s.world, 5000);
    (void)ask(&s, asked);
    ck_assert_int_eq(s.leaders[0], leader);
    stage_release(&s);
}
END_TEST

static void take_nothing(void *arg, const void *response)
{
    ck_assert_ptr_nonnull(response);
    ((struct stage *)arg)->answered = true;
}

static void list_offsets(struct stage *s)
{
    struct kw_list_offsets_request rq;
    kw_list_offsets_request_init(&rq);
    s->answered = false;
    sim_client_call(s->client, ASKED, KW_API_LIST_OFFSETS, &rq, take_nothing, s);
    ck_assert(sim_world_run_until_flag(s->world, &s->answered, 8000));
}

/* How often the client has to connect anew while it asks for leaders forty times. */
static uint64_t reconnects(struct stage *s, bool works_too)
{
    const struct node *n = sim_cluster_node(s->cluster, ASKED - 1);
    list_offsets(s);
    uint64_t before = node_clients_accepted(n);
    for (int round = 0; round < 40; round++) {
        (void)ask(s, ASKED);
        sim_world_run_for(s->world, 100);
        if (works_too)
            list_offsets(s);
    }
    return node_clients_accepted(n) - before;
}

/* librdkafka asks the broker that it has used last. Told of no leader, it uses no other: it stayed
 * with one that was cut off for as long as the cut lasted (chaos row 19). */
START_TEST(metadata__of_a_broker_out_of_touch_sends_away_who_only_asks)
{
    struct stage s;
    stage_init(&s, 1, NODES);
    ck_assert_uint_eq(reconnects(&s, false), 0);
    isolate_asked(&s);
    sim_world_run_for(s.world, 5000);
    ck_assert_uint_ge(reconnects(&s, false), 2);
    ck_assert_uint_eq(reconnects(&s, true), 0);
    stage_release(&s);
}
END_TEST

/* How often the client has to connect anew while it asks for leaders eight times within a second.
 */
static uint64_t quick_reconnects(struct stage *s)
{
    const struct node *n = sim_cluster_node(s->cluster, ASKED - 1);
    list_offsets(s);
    uint64_t before = node_clients_accepted(n);
    for (int round = 0; round < 8; round++) {
        (void)ask(s, ASKED);
        sim_world_run_for(s->world, 50);
    }
    return node_clients_accepted(n) - before;
}

/* Told of no leader at all for a whole session, librdkafka wrote nothing for 3.4 s of a fail-over
 * (chaos row 16). A broker that stays alone has patience again. */
START_TEST(metadata__of_a_broker_that_just_lost_all_peers_sends_away_at_once)
{
    struct stage s;
    stage_init(&s, 1, NODES);
    isolate_asked(&s);
    sim_world_run_for(s.world, 2000);
    ck_assert_uint_ge(quick_reconnects(&s), 3);
    sim_world_run_for(s.world, 3000);
    ck_assert_uint_eq(quick_reconnects(&s), 0);
    stage_release(&s);
}
END_TEST

/* As a tool asks: for no topics (0) or all (-1). */
static bool tool_is_told_of(struct stage *s, int32_t broker, int32_t topics_count)
{
    struct kw_metadata_request rq;
    kw_metadata_request_init(&rq);
    rq.topics_count = topics_count;
    s->answered = false;
    sim_client_call(s->client, OTHER, KW_API_METADATA, &rq, take_brokers, s);
    ck_assert(sim_world_run_until_flag(s->world, &s->answered, 8000));
    return s->brokers[broker];
}

START_TEST(metadata__lists_a_killed_leader_a_second_longer)
{
    struct stage s;
    stage_init(&s, 1, NODES);
    int partition = partition_led_by(&s, ASKED);
    sim_cluster_kill(s.cluster, ASKED - 1, false);
    (void)ask(&s, OTHER);
    ck_assert_int_gt(s.leaders[partition], 0);
    ck_assert_int_ne(s.leaders[partition], ASKED);
    ck_assert(s.brokers[ASKED]);
    ck_assert(!tool_is_told_of(&s, ASKED, 0));
    ck_assert(!tool_is_told_of(&s, ASKED, -1));
    sim_world_run_for(s.world, 1000);
    (void)ask(&s, OTHER);
    ck_assert(!s.brokers[ASKED]);
    stage_release(&s);
}
END_TEST

START_TEST(metadata__drops_a_silent_leader_with_its_partitions)
{
    struct stage s;
    stage_init(&s, 1, NODES);
    int partition = partition_led_by(&s, ASKED);
    isolate_asked(&s);
    for (int i = 0; i < 100 && (s.leaders[partition] == ASKED || s.leaders[partition] < 0); i++) {
        sim_world_run_for(s.world, 50);
        (void)ask(&s, OTHER);
    }
    ck_assert_int_gt(s.leaders[partition], 0);
    ck_assert(!s.brokers[ASKED]);
    stage_release(&s);
}
END_TEST

static void take_with_brokers(void *arg, const void *response)
{
    const struct kw_metadata_response *rs = response;
    if (rs != NULL)
        ck_assert_int_gt(rs->brokers_count, 0);
    take_leaders_if_any(arg, rs);
}

static void kill_all(struct stage *s)
{
    for (uint32_t i = 0; i < NODES; i++)
        sim_cluster_kill(s->cluster, i, false);
    sim_world_run_for(s->world, 100);
}

/* When all start again, all are fenced for a moment. */
START_TEST(metadata__waits_for_a_live_broker)
{
    struct stage s;
    for (uint64_t seed = 1; seed <= 20; seed++) {
        stage_init(&s, seed, NODES);
        kill_all(&s);
        for (uint32_t i = 0; i < NODES; i++)
            sim_cluster_start(s.cluster, i);
        for (int i = 0; i < 500; i++) {
            (void)ask_with(&s, ASKED, take_with_brokers);
            sim_world_run_for(s.world, 1);
        }
        ck_assert_int_gt(s.leaders[0], 0);
        stage_release(&s);
    }
}
END_TEST

static void take_empty(void *arg, const void *response)
{
    struct stage *s = arg;
    const struct kw_metadata_response *rs = response;
    ck_assert_ptr_nonnull(rs);
    ck_assert_int_eq(rs->brokers_count, 0);
    ck_assert_int_eq(rs->topics_count, 0);
    s->answered = true;
}

START_TEST(metadata__without_brokers_has_no_topics)
{
    struct stage s;
    stage_init(&s, 1, NODES);
    kill_all(&s);
    sim_cluster_start(s.cluster, ASKED - 1);
    sim_world_run_for(s.world, 1000);
    (void)ask_with(&s, ASKED, take_empty);
    stage_release(&s);
}
END_TEST

UNIT_MAIN("node_metadata_hold", metadata__waits_for_a_live_broker,
          metadata__without_brokers_has_no_topics, metadata__lists_a_killed_leader_a_second_longer,
          metadata__drops_a_silent_leader_with_its_partitions,
          metadata__of_a_broker_that_hears_nobody_names_no_leader,
          metadata__of_a_broker_behind_its_peer_names_no_leader,
          metadata__of_a_broker_out_of_touch_sends_away_who_only_asks,
          metadata__of_a_broker_that_just_lost_all_peers_sends_away_at_once,
          metadata__without_a_quorum_names_leaders_of_others,
          metadata__of_a_broker_that_starts_names_no_former_leader,
          metadata__of_a_broker_that_returns_names_no_former_leader,
          metadata__does_not_deny_a_topic_before_it_has_caught_up,
          metadata__does_not_name_a_leader_that_died_before_the_question,
          metadata__waits_for_a_silent_leader_only_shortly,
          metadata__of_survivors_ignores_an_observer_of_a_resigned_controller)
