/* Sequences of idempotent producers whose batches are refused for a reason that passes. */
#include "broker/node/base/state.h"
#include "broker/node/partition/inspect.h"
#include "tests/unit/node/scenario.h"
#include "broker/node/partition/partition.h"

enum { PRODUCER = 4711 };

static uint32_t bystander(struct scenario *s)
{
    int32_t leader = scenario_leader(s);
    int32_t controller = sim_cluster_controller(s->cluster) + 1;
    for (int32_t id = 1; id <= 3; id++) {
        if (id != leader && id != controller)
            return (uint32_t)id - 1;
    }
    return 0;
}

static int send(struct scenario *s, int32_t sequence)
{
    return scenario_produce_sequence(s, "v", PRODUCER, sequence);
}

/* It is told of the gap when it comes again, and not at once. */
static void expect_gap(struct scenario *s, int32_t sequence)
{
    ck_assert_int_eq(send(s, sequence), KW_NOT_LEADER_OR_FOLLOWER);
    scenario_run_for(s, NODE_FETCH_WAIT_MS + 100);
    ck_assert_int_eq(send(s, sequence), KW_OUT_OF_ORDER_SEQUENCE_NUMBER);
}

static bool refuses(struct scenario *s)
{
    return scenario_produce(s, "v") == KW_NOT_ENOUGH_REPLICAS;
}

/* What came behind a refused batch found a gap: librdkafka takes OUT_OF_ORDER_SEQUENCE_NUMBER for
 * a reason to begin a new epoch, in which it repeats records that are in the log. Seen as two
 * duplicated records after a power cut of all three brokers. */
START_TEST(batch_behind_a_refused_one__refused_likewise)
{
    struct scenario s;
    scenario_start(&s, 31);
    scenario_run_for(&s, 5000); /* a new leader reports no gaps */
    ck_assert_int_eq(send(&s, 0), KW_NONE);
    scenario_set_config(&s, "orders", "min.insync.replicas", "3");
    sim_cluster_kill(s.cluster, bystander(&s), false);
    scenario_until(&s, refuses, 10000, "writes are refused with two of three in sync");
    ck_assert_int_eq(send(&s, 1), KW_NOT_ENOUGH_REPLICAS);
    ck_assert_int_eq(send(&s, 2), KW_NOT_ENOUGH_REPLICAS);
    scenario_set_config(&s, "orders", "min.insync.replicas", "1");
    ck_assert_int_eq(send(&s, 3), KW_NOT_ENOUGH_REPLICAS);
    ck_assert_int_eq(send(&s, 0), KW_NONE); /* in the log since long: the gap is still there */
    ck_assert_int_eq(send(&s, 3), KW_NOT_ENOUGH_REPLICAS);
    ck_assert_int_eq(send(&s, 1), KW_NONE);
    ck_assert_int_eq(send(&s, 3), KW_NOT_ENOUGH_REPLICAS); /* 2 has not come again */
    ck_assert_int_eq(send(&s, 2), KW_NONE);
    ck_assert_int_eq(send(&s, 4), KW_NOT_ENOUGH_REPLICAS);
    ck_assert_int_eq(send(&s, 3), KW_NONE);
    ck_assert_int_eq(send(&s, 4), KW_NONE);
    expect_gap(&s, 6); /* nothing was refused here */
    scenario_end(&s);
}
END_TEST

/* A refused batch that never comes again explains gaps for ten seconds, no longer. */
START_TEST(refused_batch__forgotten_after_ten_seconds)
{
    struct scenario s;
    scenario_start(&s, 32);
    ck_assert_int_eq(send(&s, 0), KW_NONE);
    scenario_set_config(&s, "orders", "min.insync.replicas", "3");
    sim_cluster_kill(s.cluster, bystander(&s), false);
    scenario_until(&s, refuses, 10000, "writes are refused with two of three in sync");
    ck_assert_int_eq(send(&s, 1), KW_NOT_ENOUGH_REPLICAS);
    scenario_set_config(&s, "orders", "min.insync.replicas", "1");
    ck_assert_int_eq(send(&s, 2), KW_NOT_ENOUGH_REPLICAS);
    scenario_run_for(&s, 10000);
    expect_gap(&s, 2);
    ck_assert_int_eq(send(&s, 1), KW_NONE);
    scenario_end(&s);
}
END_TEST

static int32_t killed;

static bool another_leads(struct scenario *s)
{
    return scenario_leader(s) > 0 && scenario_leader(s) != killed;
}

/* librdkafka, told of a new leader, may send what it has made since before what the old one
 * refused. Seen as a duplicated record after leaders were cut off from their peers. */
START_TEST(new_leader__is_patient_with_gaps)
{
    struct scenario s;
    scenario_start(&s, 33);
    ck_assert_int_eq(send(&s, 0), KW_NONE);
    killed = scenario_leader(&s);
    sim_cluster_kill(s.cluster, (uint32_t)killed - 1, false);
    scenario_until(&s, another_leads, 10000, "another broker leads");
    ck_assert_int_eq(send(&s, 2), KW_NOT_LEADER_OR_FOLLOWER);
    ck_assert_int_eq(send(&s, 1), KW_NONE);
    ck_assert_int_eq(send(&s, 2), KW_NONE);
    scenario_run_for(&s, 5000);
    expect_gap(&s, 4);
    scenario_end(&s);
}
END_TEST

static void read_error(void *arg, const void *response)
{
    const struct kw_produce_response *r = response;
    *(int *)arg = r != NULL ? r->responses[0].partition_responses[0].error_code : -1;
}

/* A leader that hears nobody may have a successor that has what is missing here: a client that went
 * there and came back was told of a gap, and gave up. Seen when a leader's disk stood still while
 * the controller changed (chaos row 54). */
START_TEST(leader_that_hears_nobody__tells_of_no_gap)
{
    struct scenario s;
    struct scenario_record record = {
        .value = "v", .producer_id = PRODUCER, .producer_epoch = 0, .sequence = 3, .acks = -1};
    scenario_start(&s, 36);
    ck_assert_int_eq(send(&s, 0), KW_NONE);
    scenario_run_for(&s, 6000);
    int32_t leader = scenario_leader(&s);
    scenario_isolate(&s, (uint32_t)leader - 1, true);
    for (int i = 0; i < 20; i++) {
        int error = -1;
        scenario_send(&s, leader, &record, read_error, &error);
        scenario_run_for(&s, 150);
        ck_assert(error == KW_NOT_LEADER_OR_FOLLOWER || error == KW_NOT_ENOUGH_REPLICAS);
    }
    scenario_isolate(&s, (uint32_t)leader - 1, false);
    scenario_run_for(&s, 1000);
    scenario_until(&s, scenario_whole, 30000, "whole again");
    scenario_end(&s);
}
END_TEST

/* Until it is answered for good, as clients do. */
static int send_again(struct scenario *s, int32_t sequence)
{
    int error = KW_NOT_LEADER_OR_FOLLOWER;
    for (int i = 0; i < 40 && (error == KW_NOT_LEADER_OR_FOLLOWER || error < 0); i++)
        error = send(s, sequence);
    return error;
}

/* As after producer.id.expiration.ms without a batch. */
static void forget_producers(struct scenario *s)
{
    for (uint32_t i = 0; i < s->nodes; i++) {
        const struct node_partition *p = node_partition_find_named(sim_cluster_node(s->cluster, i),
                                                                   KW_STR("orders"), 0);
        ck_assert_uint_eq(
            log_producers_expire(log_producers(node_partition_inspect(p).log), UINT64_MAX), 1);
    }
}

/* A producer goes on where it was, whatever the partition has forgotten, and Apache Kafka takes any
 * sequence of a producer that it does not know. OUT_OF_ORDER_SEQUENCE_NUMBER and, behind another
 * error, UNKNOWN_PRODUCER_ID are fatal to librdkafka: the application needs a new producer. */
START_TEST(forgotten_producer__goes_on)
{
    for (uint32_t nodes = 1; nodes <= 3; nodes += 2) {
        struct scenario s;
        scenario_start_nodes(&s, 37, nodes);
        ck_assert_int_eq(send(&s, 0), KW_NONE);
        ck_assert_int_eq(send(&s, 1), KW_NONE);
        forget_producers(&s);
        ck_assert_int_eq(send(&s, 2), KW_NONE);
        ck_assert_int_eq(s.base_offset, 2);
        ck_assert_int_eq(send(&s, 2), KW_NONE); /* known again: a duplicate */
        ck_assert_int_eq(s.base_offset, 2);
        ck_assert_int_eq(send_again(&s, 4), KW_OUT_OF_ORDER_SEQUENCE_NUMBER);
        scenario_end(&s);
    }
}
END_TEST

/* Of several batches under way the first is the first to be taken. */
START_TEST(forgotten_producer__in_order)
{
    struct scenario s;
    scenario_start(&s, 38);
    ck_assert_int_eq(send(&s, 0), KW_NONE);
    forget_producers(&s);
    scenario_set_config(&s, "orders", "min.insync.replicas", "3");
    sim_cluster_kill(s.cluster, bystander(&s), false);
    scenario_until(&s, refuses, 10000, "writes are refused with two of three in sync");
    ck_assert_int_eq(send(&s, 1), KW_NOT_ENOUGH_REPLICAS);
    scenario_set_config(&s, "orders", "min.insync.replicas", "1");
    ck_assert_int_eq(send(&s, 2), KW_NOT_ENOUGH_REPLICAS);
    ck_assert_int_eq(send(&s, 1), KW_NONE);
    ck_assert_int_eq(send(&s, 2), KW_NONE);
    scenario_end(&s);
}
END_TEST

/* A topic made anew has forgotten all who write to it. None waits for the others. */
START_TEST(forgotten_producers__go_on_together)
{
    enum { PRODUCERS = 5 };
    struct scenario s;
    scenario_start(&s, 39);
    scenario_run_for(&s, 6000);
    for (int i = 0; i < PRODUCERS; i++)
        ck_assert_int_eq(scenario_produce_sequence(&s, "v", PRODUCER + i, 3), KW_NONE);
    scenario_end(&s);
}
END_TEST

/* Its first batch may have been refused by the former leader. */
START_TEST(new_leader__waits_for_the_first_batch_of_a_producer)
{
    struct scenario s;
    scenario_start(&s, 40);
    ck_assert_int_eq(scenario_produce(&s, "v"), KW_NONE);
    killed = scenario_leader(&s);
    sim_cluster_kill(s.cluster, (uint32_t)killed - 1, false);
    scenario_until(&s, another_leads, 10000, "another broker leads");
    ck_assert_int_eq(send(&s, 1), KW_NOT_LEADER_OR_FOLLOWER);
    ck_assert_int_eq(send(&s, 0), KW_NONE);
    ck_assert_int_eq(send(&s, 1), KW_NONE);
    scenario_end(&s);
}
END_TEST

static void ignore(void *arg, const void *response)
{
}

static void move_to(struct scenario *s, int32_t broker)
{
    struct kw_alter_partition_reassignments_request_partition partition = {.replicas = &broker,
                                                                           .replicas_count = 1};
    struct kw_alter_partition_reassignments_request_topic topic = {
        .name = KW_STR("orders"), .partitions = &partition, .partitions_count = 1};
    const struct kw_alter_partition_reassignments_request req = {
        .timeout_ms = 5000,
        .allow_replication_factor_change = true,
        .topics = &topic,
        .topics_count = 1};
    ck_assert(scenario_call(s, broker, KW_API_ALTER_PARTITION_REASSIGNMENTS, &req, ignore, NULL));
    scenario_run_for(s, 2000);
    ck_assert_int_eq(scenario_leader(s), broker);
}

/* A broker refuses the first batch without a replica, or with one that it then loses. */
START_TEST(first_batch__is_not_overtaken_on_a_new_replica)
{
    for (int has_replica = 0; has_replica <= 1; has_replica++) {
        struct scenario s;
        struct scenario_record first = {.value = "v", .producer_id = PRODUCER, .acks = -1};
        int error = -1;
        scenario_start(&s, 41);
        int32_t leader = scenario_leader(&s);
        int32_t other = leader % 3 + 1;
        if (!has_replica)
            move_to(&s, leader);
        scenario_send(&s, other, &first, read_error, &error);
        move_to(&s, leader);
        ck_assert_int_eq(error, KW_NOT_LEADER_OR_FOLLOWER);
        move_to(&s, other);
        ck_assert_int_eq(send(&s, 1), KW_NOT_LEADER_OR_FOLLOWER);
        ck_assert_int_eq(send(&s, 0), KW_NONE);
        ck_assert_int_eq(send(&s, 1), KW_NONE);
        scenario_end(&s);
    }
}
END_TEST

static int send_to_late(struct scenario *s, int32_t broker, struct kb_uuid id, int32_t sequence)
{
    struct kw_batch_builder builder;
    struct kb_block *batch = NULL;
    int error = -1;
    kw_batch_builder_init(&builder);
    builder.producer_id = PRODUCER;
    builder.producer_epoch = 0;
    builder.base_sequence = sequence;
    (void)kw_batch_builder_add(&builder, sim_world_wall_ms(s->world), kw_bytes_of("k", 1),
                               kw_bytes_of("v", 1));
    ck_assert_int_eq(kw_batch_builder_finish(&builder, &batch), 0);
    struct kw_produce_request_partition partition = {
        .records = kw_bytes_of(batch->data, batch->size)};
    struct kw_produce_request_topic topic = {.name = KW_STR("late"),
                                             .topic_id = id,
                                             .partition_data = &partition,
                                             .partition_data_count = 1};
    const struct kw_produce_request rq = {.transactional_id = kw_str_null(),
                                          .acks = -1,
                                          .timeout_ms = 100,
                                          .topic_data = &topic,
                                          .topic_data_count = 1};
    ck_assert(scenario_call(s, broker, KW_API_PRODUCE, &rq, read_error, &error));
    kw_batch_builder_release(&builder);
    (void)kb_block_unref(batch);
    return error;
}

/* The leader hears of the topic only after the first batch (seed 9267098). */
START_TEST(first_batch__is_not_overtaken_after_an_unknown_topic)
{
    for (int by_id = 0; by_id <= 1; by_id++) {
        struct scenario s;
        scenario_start(&s, 42);
        uint32_t node = bystander(&s);
        uint32_t controller = (uint32_t)sim_cluster_controller(s.cluster);
        int32_t broker = (int32_t)node + 1;
        struct kw_create_topics_request_assignment assignment = {.broker_ids = &broker,
                                                                 .broker_ids_count = 1};
        struct kw_create_topics_request_topic topic = {.name = KW_STR("late"),
                                                       .num_partitions = -1,
                                                       .replication_factor = -1,
                                                       .assignments = &assignment,
                                                       .assignments_count = 1};
        const struct kw_create_topics_request rq = {
            .topics = &topic, .topics_count = 1, .timeout_ms = 100};
        sim_client_set_version(s.client, KW_API_PRODUCE, by_id ? 13 : 9);
        scenario_isolate(&s, node, true);
        ck_assert(
            scenario_call(&s, (int32_t)controller + 1, KW_API_CREATE_TOPICS, &rq, ignore, NULL));
        struct kb_uuid id =
            meta_image_topic(sim_cluster_node(s.cluster, controller)->image, "late")->id;
        ck_assert_int_eq(send_to_late(&s, broker, id, 0),
                         by_id ? KW_UNKNOWN_TOPIC_ID : KW_UNKNOWN_TOPIC_OR_PARTITION);
        scenario_isolate(&s, node, false);
        scenario_run_for(&s, 8000); /* a new leader refuses gaps anyway */
        ck_assert_int_eq(send_to_late(&s, broker, id, 1), KW_NOT_LEADER_OR_FOLLOWER);
        ck_assert_int_eq(send_to_late(&s, broker, id, 0), KW_NONE);
        ck_assert_int_eq(send_to_late(&s, broker, id, 1), KW_NONE);
        scenario_end(&s);
    }
}
END_TEST

START_TEST(refused_batch__is_not_displaced_by_another_partition)
{
    struct scenario s;
    struct scenario_record first = {.value = "v", .producer_id = PRODUCER, .acks = -1};
    enum { LENGTH_AT = 8, MAGIC_AT = 16, PRODUCER_ID_AT = 43 };
    const struct kb_uuid busy = {{7}};
    uint8_t batch[61] = {[MAGIC_AT] = 2};
    kb_put_be32(batch + LENGTH_AT, sizeof(batch) - 12);
    int error = -1;
    scenario_start(&s, 41);
    int32_t other = scenario_leader(&s) % 3 + 1;
    struct node *n = sim_cluster_node(s.cluster, (uint32_t)other - 1);
    scenario_send(&s, other, &first, read_error, &error);
    scenario_run_for(&s, 100);
    move_to(&s, other);
    scenario_run_for(&s, 5000); /* a new leader refuses gaps anyway */
    for (uint64_t id = 0; id < 100000; id++) {
        kb_put_be64(batch + PRODUCER_ID_AT, id);
        node_append_note_refused(n, kw_str_null(), &busy, 0, kb_view_of(batch, sizeof(batch)),
                                 KW_NOT_LEADER_OR_FOLLOWER);
    }
    ck_assert_int_eq(send(&s, 1), KW_NOT_LEADER_OR_FOLLOWER);
    ck_assert_int_eq(send(&s, 0), KW_NONE);
    scenario_end(&s);
}
END_TEST

UNIT_MAIN("node_sequences", refused_batch__is_not_displaced_by_another_partition,
          first_batch__is_not_overtaken_on_a_new_replica,
          first_batch__is_not_overtaken_after_an_unknown_topic,
          new_leader__waits_for_the_first_batch_of_a_producer,
          batch_behind_a_refused_one__refused_likewise, refused_batch__forgotten_after_ten_seconds,
          new_leader__is_patient_with_gaps, leader_that_hears_nobody__tells_of_no_gap,
          forgotten_producer__goes_on, forgotten_producer__in_order,
          forgotten_producers__go_on_together)
