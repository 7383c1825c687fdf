/* What clients hear of a broker whatever they ask: when it closes their connections, and whom it
 * calls a leader. */
#include "proto/kafka/codec.h"
#include "tests/unit/node/scenario.h"
#include "broker/node/base/hold.h"
#include "broker/node/base/state.h"
#include "broker/node/request/client.h"

struct peer {
    struct kb_conn *conn;
    int answers;
    bool closed;
};

static void on_frame(struct kb_conn *conn, void *user, struct kb_block *frame)
{
    ((struct peer *)user)->answers++;
}

static void on_close(struct kb_conn *conn, void *user, enum kb_close_reason reason)
{
    ((struct peer *)user)->closed = true;
}

static const struct kb_conn_handler handler = {.on_frame = on_frame, .on_close = on_close};
static const struct kb_conn_options options = {.frame_bytes_max = 1 << 20,
                                               .send_high_bytes = 1 << 20};

static void dial(struct scenario *s, struct peer *p)
{
    p->conn = kb_env_connect(sim_env_kb(s->client_env), "node1", SIM_CLUSTER_PORT, 1000, &options,
                             &handler, p);
}

static void send_request(struct peer *p, int16_t api, int16_t version, const char *body,
                         size_t size)
{
    struct kb_chain chain = {0};
    struct kw_writer w;
    struct kw_request_header header = {.api_key = api, .api_version = version};
    kw_writer_init(&w, &chain);
    kw_frame_begin(&w);
    kw_request_header_write(&w, &header);
    for (size_t i = 0; i < size; i++)
        kw_put_int8(&w, (int8_t)body[i]);
    kw_frame_end(&w);
    ck_assert_int_eq(kw_writer_finish(&w), 0);
    kb_conn_send(p->conn, &chain);
}

static void ask_versions(struct peer *p)
{
    send_request(p, KW_API_API_VERSIONS, 0, "", 0);
}

START_TEST(metadata__all_topics_as_librdkafka_encodes_it)
{
    struct scenario s;
    struct peer p = {0};
    scenario_start(&s, 31);
    dial(&s, &p);
    send_request(&p, KW_API_METADATA, 13, "\0\0\0\0\1\0\0", 7);
    send_request(&p, KW_API_METADATA, 10, "\0\0\0\0\0\1\0\0", 8);
    send_request(&p, KW_API_METADATA, 13, "\0\0\0\0", 4); /* the standard encoding */
    scenario_run_for(&s, 2000);
    ck_assert_int_eq(p.answers, 3);
    ck_assert(!p.closed);
    send_request(&p, KW_API_METADATA, 13, "\0\0", 2);
    scenario_run_for(&s, 2000);
    ck_assert(p.closed);
    scenario_end(&s);
}
END_TEST

/* connections.max.idle.ms: who says nothing for ten minutes is closed; who speaks, or waits for an
 * answer that long, is not. */
START_TEST(idle_connections__are_closed)
{
    struct scenario s;
    struct peer silent = {0};
    struct peer talks = {0};
    scenario_start(&s, 31);
    dial(&s, &silent);
    dial(&s, &talks);
    ask_versions(&silent);
    for (int minute = 0; minute < 9; minute++) {
        ask_versions(&talks);
        scenario_run_for(&s, 60000);
    }
    ck_assert(!silent.closed);
    ck_assert_int_eq(silent.answers, 1);
    ask_versions(&talks);
    scenario_run_for(&s, 61000);
    ck_assert(silent.closed);
    ck_assert(!talks.closed);
    ck_assert_int_eq(talks.answers, 10);
    kb_conn_close(talks.conn);
    scenario_run_for(&s, 10);
    scenario_end(&s);
}
END_TEST

/* The tick's time is read before its work, and an answer that is part of it is later than that. */
START_TEST(idle_connections__active_after_the_tick_began)
{
    struct scenario s;
    struct peer p = {0};
    scenario_start(&s, 32);
    struct node *n = sim_cluster_node(s.cluster, 0);
    scenario_run_for(&s, 660000); /* the scenario's own clients are gone */
    dial(&s, &p);
    ask_versions(&p);
    scenario_run_for(&s, 20);
    ck_assert_int_eq(p.answers, 1);
    uint64_t now_ms = node_now(n);
    ask_versions(&p);
    scenario_run_for(&s, 5);
    ck_assert_int_eq(p.answers, 2);
    node_clients_tick(n, now_ms);
    scenario_run_for(&s, 20);
    ck_assert(!p.closed);
    kb_conn_close(p.conn);
    scenario_run_for(&s, 10);
    scenario_end(&s);
}
END_TEST

static void read_leader(void *arg, const void *response)
{
    const struct kw_metadata_response *r = response;
    ck_assert_int_eq(r->topics_count, 1);
    *(struct kw_metadata_response_partition *)arg = r->topics[0].partitions[0];
}

/* Whom this broker calls the leader of orders-0; -1: nobody. */
static int32_t told_leader(struct scenario *s, uint32_t node)
{
    struct kw_metadata_request rq;
    struct kw_metadata_request_topic topic;
    struct kw_metadata_response_partition p = {.leader_id = -2};
    kw_metadata_request_init(&rq);
    kw_metadata_request_topic_init(&topic);
    rq.topics = &topic;
    rq.topics_count = 1;
    topic.name = KW_STR("orders");
    ck_assert(scenario_call(s, (int32_t)node + 1, KW_API_METADATA, &rq, read_leader, &p));
    ck_assert_int_eq(p.error_code, p.leader_id < 0 ? KW_LEADER_NOT_AVAILABLE : KW_NONE);
    return p.leader_id;
}

/* Clients without leader epochs believe whom they ask last. A broker that was cut off sent them to
 * the former leader for as long as that lasted, and others sent them back: librdkafka 2.0.2 ended
 * up writing to the former one for good (chaos row 19). */
START_TEST(out_of_touch__no_leader_is_named_that_may_be_none)
{
    struct scenario s;
    scenario_start(&s, 37);
    int32_t leader = scenario_leader(&s);
    uint32_t follower = scenario_bystander(&s);
    ck_assert_int_eq(told_leader(&s, follower), leader);
    scenario_isolate(&s, follower, true);
    scenario_run_for(&s, 3000);
    ck_assert_int_eq(told_leader(&s, follower), -1);
    ck_assert_int_eq(told_leader(&s, (uint32_t)leader - 1), leader);
    scenario_isolate(&s, follower, false);
    scenario_run_for(&s, 500);
    scenario_until(&s, scenario_whole, 30000, "whole again");
    ck_assert_int_eq(told_leader(&s, follower), leader);

    scenario_isolate(&s, (uint32_t)leader - 1, true); /* nor itself */
    scenario_run_for(&s, 3000);
    ck_assert_int_eq(told_leader(&s, (uint32_t)leader - 1), -1);
    ck_assert_int_gt(told_leader(&s, follower), 0);
    scenario_isolate(&s, (uint32_t)leader - 1, false);
    scenario_run_for(&s, 500);
    scenario_until(&s, scenario_whole, 30000, "whole again");
    scenario_end(&s);
}
END_TEST

/* What is committed does not reach this broker's disk, but the leader answers it. */
START_TEST(out_of_date__leaders_that_answer_are_named)
{
    struct scenario s;
    scenario_start(&s, 38);
    int32_t leader = scenario_leader(&s);
    uint32_t follower = scenario_bystander(&s);
    struct node *n = sim_cluster_node(s.cluster, follower);
    sim_disk_stall(sim_host_disk(sim_cluster_host(s.cluster, follower)), 2000);
    scenario_set_config_at(&s, leader, "orders", "segment.ms", "500000");
    scenario_run_for(&s, 900);
    ck_assert_uint_gt(kb_lane_stall_ms(n->env, kb_lane_of(0, KB_LANE_RAFT)), 800);
    ck_assert_int_eq(told_leader(&s, follower), leader);
    scenario_end(&s);
}
END_TEST

static void on_fetched(void *arg, const void *response)
{
    const struct kw_fetch_response *r = response;
    *(uint64_t *)arg = r->responses[0].partitions[0].records.size;
}

static void read_partition(void *arg, const void *response)
{
    const struct kw_fetch_response *r = response;
    *(struct kw_fetch_response_partition *)arg = r->responses[0].partitions[0];
}

/* The records of the result are not valid, only their size. */
static struct kw_fetch_response_partition fetch_at(struct scenario *s, int32_t broker,
                                                   int64_t offset)
{
    struct kw_fetch_request rq;
    struct kw_fetch_request_partition partition;
    struct kw_fetch_request_topic topic = {.topic = KW_STR("orders"),
                                           .topic_id = sim_client_topic_id(s->client, 0),
                                           .partitions = &partition,
                                           .partitions_count = 1};
    struct kw_fetch_response_partition result = {0};
    kw_fetch_request_init(&rq);
    kw_fetch_request_partition_init(&partition);
    partition.fetch_offset = offset;
    partition.partition_max_bytes = rq.max_bytes = 1 << 20;
    rq.max_wait_ms = 100;
    rq.min_bytes = 1;
    rq.topics = &topic;
    rq.topics_count = 1;
    ck_assert(scenario_call(s, broker, KW_API_FETCH, &rq, read_partition, &result));
    return result;
}

/* Returns the leader, which has one committed record and has heard no peer for 5 s. */
static int32_t isolate_leader(struct scenario *s, uint64_t seed)
{
    scenario_start(s, seed);
    ck_assert_int_eq(scenario_produce(s, "committed"), KW_NONE);
    int32_t leader = scenario_leader(s);
    scenario_isolate(s, (uint32_t)leader - 1, true);
    scenario_run_for(s, 5000);
    ck_assert_int_eq(told_leader(s, (uint32_t)leader - 1), leader);
    return leader;
}

START_TEST(isolated_leader__serves_a_reader_until_it_only_waits)
{
    struct scenario s;
    int32_t leader = isolate_leader(&s, 41);
    for (int round = 0; round < 4; round++) { /* records on the connection restart its time */
        ck_assert_int_gt(fetch_at(&s, leader, 0).records.size, 0);
        struct kw_fetch_response_partition end = fetch_at(&s, leader, 1);
        ck_assert_int_eq(end.error_code, KW_NONE);
        ck_assert_int_eq(end.high_watermark, 1);
        scenario_run_for(&s, 1600);
    }
    ck_assert_int_eq(fetch_at(&s, leader, 1).error_code, KW_NOT_LEADER_OR_FOLLOWER);
    ck_assert_int_eq(told_leader(&s, (uint32_t)leader - 1), -1);
    scenario_end(&s);
}
END_TEST

static void read_produce_error(void *arg, const void *response)
{
    const struct kw_produce_response *r = response;
    *(int16_t *)arg = r->responses[0].partition_responses[0].error_code;
}

START_TEST(isolated_leader__hides_from_a_producer_on_all_its_connections)
{
    struct scenario s;
    const struct scenario_record record = {.value = "late", .producer_id = -1, .acks = 1};
    int16_t error = KW_NONE;
    int32_t leader = isolate_leader(&s, 42);
    scenario_send(&s, leader, &record, read_produce_error, &error);
    scenario_run_for(&s, 500);
    ck_assert_int_eq(error, KW_NOT_LEADER_OR_FOLLOWER);
    ck_assert_int_eq(told_leader(&s, (uint32_t)leader - 1), -1);
    scenario_run_for(&s, 4500);
    (void)fetch_at(&s, leader, 0); /* a connection that only asks for metadata is closed */
    ck_assert_int_eq(told_leader(&s, (uint32_t)leader - 1), leader);
    scenario_end(&s);
}
END_TEST

/* Who waits for more than there is holds nothing: what was read from the disk for it is read anew
 * when its time is up, and others need that memory meanwhile. */
START_TEST(parked_fetch__keeps_no_records)
{
    struct scenario s;
    struct kw_fetch_request rq;
    struct kw_fetch_request_topic topic;
    struct kw_fetch_request_partition partition;
    uint64_t fetched = 0;
    scenario_start_nodes(&s, 39, 1);
    ck_assert_int_eq(scenario_produce(&s, "not in memory after a restart"), KW_NONE);
    sim_cluster_kill(s.cluster, 0, false);
    scenario_run_for(&s, 1000);
    sim_cluster_start(s.cluster, 0);
    scenario_until(&s, scenario_whole, 20000, "the broker is back");
    kw_fetch_request_init(&rq);
    kw_fetch_request_topic_init(&topic);
    kw_fetch_request_partition_init(&partition);
    partition.partition_max_bytes = 1 << 20;
    topic.topic = KW_STR("orders");
    topic.partitions = &partition;
    topic.partitions_count = 1;
    rq.topics = &topic;
    rq.topics_count = 1;
    rq.max_bytes = rq.min_bytes = 1 << 20;
    rq.max_wait_ms = 5000;
    sim_client_set_version(s.second, KW_API_FETCH, 12);
    scenario_ask(&s, 1, KW_API_FETCH, &rq, on_fetched, &fetched);
    scenario_run_for(&s, 4000);
    ck_assert_uint_eq(fetched, 0);
    ck_assert_uint_eq(sim_cluster_node(s.cluster, 0)->flow.reads.used_bytes, 0);
    scenario_run_for(&s, 2000);
    ck_assert_uint_gt(fetched, 0);
    scenario_end(&s);
}
END_TEST

/* There is something to read, but no memory for it just now: that passes sooner than a client may
 * wait for more. */
START_TEST(fetch__is_tried_again_when_there_is_memory)
{
    struct scenario s;
    struct kw_fetch_request rq;
    struct kw_fetch_request_topic topic;
    struct kw_fetch_request_partition partition;
    uint64_t fetched = 0;
    scenario_start_nodes(&s, 41, 1);
    ck_assert_int_eq(scenario_produce(&s, "not in memory after a restart"), KW_NONE);
    sim_cluster_kill(s.cluster, 0, false);
    scenario_run_for(&s, 1000);
    sim_cluster_start(s.cluster, 0);
    scenario_until(&s, scenario_whole, 20000, "the broker is back");
    struct kb_budget *budget = &sim_cluster_node(s.cluster, 0)->flow.reads;
    const size_t held_bytes = budget->limit_bytes;
    kb_budget_charge(budget, held_bytes);
    kw_fetch_request_init(&rq);
    kw_fetch_request_topic_init(&topic);
    kw_fetch_request_partition_init(&partition);
    partition.partition_max_bytes = 1 << 20;
    topic.topic = KW_STR("orders");
    topic.partitions = &partition;
    topic.partitions_count = 1;
    rq.topics = &topic;
    rq.topics_count = 1;
    rq.max_bytes = 1 << 20;
    rq.min_bytes = 1;
    rq.max_wait_ms = 10000;
    sim_client_set_version(s.second, KW_API_FETCH, 12);
    scenario_ask(&s, 1, KW_API_FETCH, &rq, on_fetched, &fetched);
    scenario_run_for(&s, 500);
    ck_assert_uint_eq(fetched, 0);
    kb_budget_give(budget, held_bytes);
    scenario_run_for(&s, 500);
    ck_assert_uint_gt(fetched, 0);
    /* Now it is in the page cache, and needs no memory. */
    fetched = 0;
    kb_budget_charge(budget, held_bytes);
    scenario_ask(&s, 1, KW_API_FETCH, &rq, on_fetched, &fetched);
    scenario_run_for(&s, 5000);
    ck_assert_uint_gt(fetched, 0);
    kb_budget_give(budget, held_bytes);
    scenario_end(&s);
}
END_TEST

static void read_held(void *arg, const void *response)
{
    const struct kw_metadata_response *r = response;
    ck_assert_ptr_nonnull(r);
    ck_assert_int_eq(r->topics_count, 2);
    ck_assert_int_eq(r->topics[0].error_code, KW_NONE);
    *(int *)arg = r->topics[1].error_code;
}

/* A question that waits is looked at whenever something moves, and costs no more each time: one for
 * many topics ran out of memory, and the client's connection was closed. */
START_TEST(held_metadata__costs_no_more_each_time)
{
    enum { MANY = 20000, LOOKS = 400 };
    struct scenario s;
    struct kw_metadata_request rq;
    struct kw_metadata_request_topic *topics = kb_new_array(struct kw_metadata_request_topic,
                                                            MANY + 1);
    int error = -1;
    scenario_start(&s, 40);
    sim_cluster_node(s.cluster, 0)->config.auto_create_topics = true;
    scenario_isolate(&s, 0, true); /* the outcome of the creation stays unknown */
    kw_metadata_request_init(&rq);
    for (int i = 0; i <= MANY; i++) {
        kw_metadata_request_topic_init(&topics[i]);
        topics[i].name = i < MANY ? KW_STR("orders") : KW_STR("late_topic");
    }
    rq.topics = topics;
    rq.topics_count = MANY + 1;
    scenario_ask(&s, 1, KW_API_METADATA, &rq, read_held, &error);
    for (int i = 0; i < LOOKS; i++) {
        scenario_run_for(&s, 1);
        node_holds_run(sim_cluster_node(s.cluster, 0));
    }
    ck_assert_int_eq(error, -1);
    scenario_run_for(&s, 2000);
    ck_assert_int_eq(error, KW_UNKNOWN_TOPIC_OR_PARTITION);
    scenario_end(&s);
    (void)kb_free(topics);
}
END_TEST

static void read_first_batch(void *arg, const void *response)
{
    const struct kw_fetch_response *r = response;
    struct kw_batch *b = arg;
    ck_assert_ptr_nonnull(r);
    struct kw_bytes records = r->responses[0].partitions[0].records;
    ck_assert_int_eq(kw_batch_parse(records.data, (size_t)records.size, b), KW_BATCH_WHOLE);
    ck_assert(kw_batch_crc_ok(b));
    b->data = NULL;
}

/* A batch that is written anew, with the topic's codec, has the time at which it came, too. */
START_TEST(produce__append_time_of_a_recoded_batch)
{
    struct scenario s;
    struct kw_fetch_request rq;
    struct kw_fetch_request_topic topic;
    struct kw_fetch_request_partition partition;
    struct kw_batch b;
    scenario_start(&s, 16);
    scenario_set_config(&s, "orders", "message.timestamp.type", "LogAppendTime");
    scenario_set_config(&s, "orders", "compression.type", "gzip");
    ck_assert_int_eq(scenario_produce(&s, "v"), KW_NONE);
    kw_fetch_request_init(&rq);
    kw_fetch_request_topic_init(&topic);
    kw_fetch_request_partition_init(&partition);
    partition.partition_max_bytes = rq.max_bytes = 1 << 20;
    topic.topic = KW_STR("orders");
    topic.partitions = &partition;
    topic.partitions_count = 1;
    rq.topics = &topic;
    rq.topics_count = 1;
    sim_client_set_version(s.client, KW_API_FETCH, 12);
    ck_assert(scenario_call(&s, scenario_leader(&s), KW_API_FETCH, &rq, read_first_batch, &b));
    ck_assert_int_eq(kw_batch_codec(&b), KW_CODEC_GZIP);
    ck_assert(kw_batch_is(&b, KW_BATCH_APPEND_TIME));
    scenario_end(&s);
}
END_TEST

UNIT_MAIN("node_clients", produce__append_time_of_a_recoded_batch,
          fetch__is_tried_again_when_there_is_memory, held_metadata__costs_no_more_each_time,
          parked_fetch__keeps_no_records, isolated_leader__serves_a_reader_until_it_only_waits,
          isolated_leader__hides_from_a_producer_on_all_its_connections,
          out_of_touch__no_leader_is_named_that_may_be_none,
          out_of_date__leaders_that_answer_are_named, idle_connections__are_closed,
          idle_connections__active_after_the_tick_began,
          metadata__all_topics_as_librdkafka_encodes_it)
