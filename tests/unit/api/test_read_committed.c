/* What consumers see of transactions on whole brokers: records, offsets and producers. */
#include "broker/node/partition/inspect.h"
#include "broker/node/coord/group.h"
#include "broker/node/coord/marker.h"
#include "tests/unit/api/calls.h"

/* Replicas of the scenario's own topic must have equal bytes, but each sets its own delete
 * horizons. */
#define TOPIC "payments"

/* One producer of transaction protocol 2, and the last response. */
struct test {
    struct scenario s;
    int64_t producer_id;
    int16_t epoch;
    int32_t sequence;
    int16_t api;
    int32_t broker;
    int error;
    int64_t offset;
    int64_t first_aborted;
    int32_t record_bytes;
};

static void on_fetch(void *arg, const void *response)
{
    struct test *t = arg;
    const struct kw_fetch_response_partition *p =
        ((const struct kw_fetch_response *)response)->responses[0].partitions;
    t->error = p->error_code;
    t->offset = p->last_stable_offset;
    t->record_bytes = p->records.size;
    t->first_aborted = p->aborted_transactions_count > 0 ? p->aborted_transactions[0].first_offset
                                                         : -1;
}

static void on_response(void *arg, const void *response)
{
    struct test *t = arg;
    if (t->api == KW_API_FETCH) {
        on_fetch(t, response);
    } else if (t->api == KW_API_FIND_COORDINATOR) {
        t->error = ((const struct kw_find_coordinator_response *)response)->error_code;
    } else if (t->api == KW_API_INIT_PRODUCER_ID) {
        const struct kw_init_producer_id_response *r = response;
        t->error = r->error_code;
        t->producer_id = r->producer_id;
        t->epoch = r->producer_epoch;
    } else if (t->api == KW_API_END_TXN) {
        const struct kw_end_txn_response *r = response;
        t->error = r->error_code;
        t->epoch = r->producer_epoch;
    } else if (t->api == KW_API_PRODUCE) {
        const struct kw_produce_response *r = response;
        t->error = r->responses[0].partition_responses[0].error_code;
    } else if (t->api == KW_API_TXN_OFFSET_COMMIT) {
        const struct kw_txn_offset_commit_response *r = response;
        t->error = r->topics[0].partitions[0].error_code;
    } else if (t->api == KW_API_OFFSET_FETCH) {
        const struct kw_offset_fetch_response *r = response;
        bool refused = r->error_code != KW_NONE; /* then it names no partitions */
        t->error = refused ? r->error_code : r->topics[0].partitions[0].error_code;
        t->offset = refused ? -1 : r->topics[0].partitions[0].committed_offset;
    } else if (t->api == KW_API_LIST_OFFSETS) {
        const struct kw_list_offsets_response *r = response;
        t->error = r->topics[0].partitions[0].error_code;
        t->offset = r->topics[0].partitions[0].offset;
    } else {
        const struct kw_describe_producers_response *r = response;
        t->error = r->topics[0].partitions[0].error_code;
        ck_assert_int_eq(r->topics[0].partitions[0].active_producers_count, 1);
        ck_assert_int_eq(r->topics[0].partitions[1].error_code, KW_UNKNOWN_TOPIC_OR_PARTITION);
        t->offset = r->topics[0].partitions[0].active_producers[0].current_txn_start_offset;
    }
}

/* Tries the brokers in turn until one is responsible. */
static int call(struct test *t, int16_t api, int16_t version, const void *request)
{
    t->api = api;
    sim_client_set_version(t->s.client, api, version);
    for (int i = 0; i < 300; i++) {
        t->broker = i % 3 + 1;
        if (call_node(&t->s, t->broker) != NULL &&
            scenario_call(&t->s, t->broker, api, request, on_response, t) &&
            t->error != KW_NOT_LEADER_OR_FOLLOWER && t->error != KW_NOT_COORDINATOR &&
            t->error != KW_COORDINATOR_NOT_AVAILABLE && t->error != KW_NOT_ENOUGH_REPLICAS &&
            t->error != KW_COORDINATOR_LOAD_IN_PROGRESS && t->error != KW_CONCURRENT_TRANSACTIONS)
            return t->error;
        scenario_run_for(&t->s, 50);
    }
    return -1;
}

static void start(struct test *t)
{
    const struct kw_init_producer_id_request init = {.transactional_id = KW_STR("tx"),
                                                     .transaction_timeout_ms = 600000,
                                                     .producer_id = -1,
                                                     .producer_epoch = -1};
    *t = (struct test){0};
    scenario_start(&t->s, 1);
    ck_assert_int_eq(scenario_create(&t->s, TOPIC), KW_NONE);
    for (int8_t type = 0; type < 2; type++) {
        const struct kw_find_coordinator_request find = {.key = KW_STR("tx"), .key_type = type};
        ck_assert_int_eq(call(t, KW_API_FIND_COORDINATOR, 3, &find), KW_NONE);
    }
    ck_assert_int_eq(call(t, KW_API_INIT_PRODUCER_ID, 5, &init), KW_NONE);
}

static int32_t leader(struct test *t)
{
    return rep_leader(node_partition_inspect(call_partition(&t->s, t->broker, TOPIC)).rep);
}

static void produce(struct test *t, const char *key)
{
    struct kw_batch_builder b;
    struct kb_block *block = NULL;
    kw_batch_builder_init(&b);
    b.attributes = KW_BATCH_TRANSACTIONAL;
    b.producer_id = t->producer_id;
    b.producer_epoch = t->epoch;
    b.base_sequence = t->sequence++;
    ck_assert_int_eq(kw_batch_builder_add(&b, kb_env_wall_ms(sim_env_kb(t->s.client_env)),
                                          kw_bytes_of(key, strlen(key)), kw_bytes_of("v", 1)),
                     0);
    ck_assert_int_eq(kw_batch_builder_finish(&b, &block), 0);
    struct kw_produce_request_partition p = {.records = kw_bytes_of(block->data, block->size)};
    struct kw_produce_request_topic topic = {
        .name = KW_STR(TOPIC), .partition_data = &p, .partition_data_count = 1};
    const struct kw_produce_request rq = {.transactional_id = KW_STR("tx"),
                                          .acks = -1,
                                          .timeout_ms = 30000,
                                          .topic_data = &topic,
                                          .topic_data_count = 1};
    ck_assert_int_eq(call(t, KW_API_PRODUCE, 12, &rq), KW_NONE);
    (void)kb_block_unref(block);
    kw_batch_builder_release(&b);
}

static void end(struct test *t, bool commit)
{
    const struct kw_end_txn_request rq = {.transactional_id = KW_STR("tx"),
                                          .producer_id = t->producer_id,
                                          .producer_epoch = t->epoch,
                                          .committed = commit};
    ck_assert_int_eq(call(t, KW_API_END_TXN, 5, &rq), KW_NONE);
    t->sequence = 0;
    scenario_run_for(&t->s, 1000);
}

/* With wait_ms, the response arrives later. */
static void fetch(struct test *t, int64_t offset, int32_t wait_ms)
{
    struct kw_fetch_request rq;
    struct kw_fetch_request_partition p;
    struct kw_fetch_request_topic topic = {
        .topic = KW_STR(TOPIC), .partitions = &p, .partitions_count = 1};
    kw_fetch_request_init(&rq);
    kw_fetch_request_partition_init(&p);
    p.fetch_offset = offset;
    p.partition_max_bytes = 1 << 20;
    rq.topics = &topic;
    rq.topics_count = 1;
    rq.isolation_level = 1;
    rq.min_bytes = 1;
    rq.max_wait_ms = wait_ms;
    t->record_bytes = -1;
    sim_client_set_version(t->s.second, KW_API_FETCH, 12);
    if (wait_ms > 0)
        scenario_ask(&t->s, leader(t), KW_API_FETCH, &rq, on_fetch, t);
    else
        ck_assert_int_eq(call(t, KW_API_FETCH, 12, &rq), KW_NONE);
}

static int64_t list_offset(struct test *t, int8_t isolation, int64_t timestamp)
{
    struct kw_list_offsets_request_partition p = {.current_leader_epoch = -1,
                                                  .timestamp = timestamp};
    struct kw_list_offsets_request_topic topic = {
        .name = KW_STR(TOPIC), .partitions = &p, .partitions_count = 1};
    const struct kw_list_offsets_request rq = {
        .replica_id = -1, .isolation_level = isolation, .topics = &topic, .topics_count = 1};
    ck_assert_int_eq(call(t, KW_API_LIST_OFFSETS, 7, &rq), KW_NONE);
    return t->offset;
}

static int64_t open_since(struct test *t)
{
    int32_t indexes[] = {0, 9};
    struct kw_describe_producers_request_topic topic = {
        .name = KW_STR(TOPIC), .partition_indexes = indexes, .partition_indexes_count = 2};
    const struct kw_describe_producers_request rq = {.topics = &topic, .topics_count = 1};
    ck_assert_int_eq(call(t, KW_API_DESCRIBE_PRODUCERS, 0, &rq), KW_NONE);
    return t->offset;
}

static int commit_offset(struct test *t, int16_t version, int epoch, int64_t offset)
{
    struct kw_txn_offset_commit_request_partition p = {.committed_offset = offset};
    struct kw_txn_offset_commit_request_topic topic = {
        .name = KW_STR(TOPIC),
        .topic_id = *node_partition_topic_id(call_partition(&t->s, 1, TOPIC)),
        .partitions = &p,
        .partitions_count = 1};
    const struct kw_txn_offset_commit_request rq = {.transactional_id = KW_STR("tx"),
                                                    .group_id = KW_STR("g"),
                                                    .producer_id = t->producer_id,
                                                    .producer_epoch = (int16_t)epoch,
                                                    .generation_id_or_member_epoch = -1,
                                                    .member_id = KW_STR(""),
                                                    .topics = &topic,
                                                    .topics_count = 1};
    return call(t, KW_API_TXN_OFFSET_COMMIT, version, &rq);
}

static void expect_offset(struct test *t, bool require_stable, int error, int64_t offset)
{
    int32_t index = 0;
    struct kw_offset_fetch_request_topic topic = {
        .name = KW_STR(TOPIC), .partition_indexes = &index, .partition_indexes_count = 1};
    const struct kw_offset_fetch_request rq = {.group_id = KW_STR("g"),
                                               .topics = &topic,
                                               .topics_count = 1,
                                               .require_stable = require_stable};
    ck_assert_int_eq(call(t, KW_API_OFFSET_FETCH, 7, &rq), error);
    ck_assert_int_eq(t->offset, offset);
}

static void lose_power(struct test *t)
{
    for (uint32_t i = 0; i < 3; i++)
        sim_cluster_kill(t->s.cluster, i, true);
    scenario_run_for(&t->s, 1000);
    for (uint32_t i = 0; i < 3; i++)
        sim_cluster_start(t->s.cluster, i);
    scenario_run_for(&t->s, 5000);
    scenario_until(&t->s, scenario_whole, 60000, "all replicas are back");
}

START_TEST(fetch__waits_for_the_marker_and_lists_aborts)
{
    struct test t;
    start(&t);
    produce(&t, "aborted");
    ck_assert_int_eq(list_offset(&t, 0, -1), 1);
    ck_assert_int_eq(list_offset(&t, 1, -1), 0);
    ck_assert_int_eq(list_offset(&t, 1, 0), -1);
    ck_assert_int_eq(open_since(&t), 0);
    fetch(&t, 0, 20000);
    scenario_run_for(&t.s, 500);
    ck_assert_int_eq(t.record_bytes, -1);
    end(&t, false);
    ck_assert_int_gt(t.record_bytes, 0);
    ck_assert_int_eq(t.first_aborted, 0);
    produce(&t, "committed");
    end(&t, true);
    lose_power(&t);
    ck_assert_int_eq(open_since(&t), -1);
    fetch(&t, 0, 0);
    ck_assert_int_eq(t.offset, 4);
    ck_assert_int_eq(t.first_aborted, 0);
    fetch(&t, 2, 0);
    ck_assert_int_eq(t.first_aborted, -1);
    scenario_end(&t.s);
}
END_TEST

START_TEST(retention__stops_at_an_open_transaction)
{
    struct test t;
    start(&t);
    scenario_set_config(&t.s, TOPIC, "retention.ms", "100");
    produce(&t, "k");
    scenario_run_for(&t.s, 20000);
    ck_assert_int_eq(list_offset(&t, 1, -2), 0);
    end(&t, false);
    scenario_run_for(&t.s, 20000);
    ck_assert_int_eq(list_offset(&t, 1, -2), 2);
    scenario_end(&t.s);
}
END_TEST

static size_t aborts_on(struct test *t, int32_t broker)
{
    return log_aborted(node_partition_log(call_partition(&t->s, broker, TOPIC)))->count;
}

static void keep_compacting(struct test *t)
{
    for (int i = 0; i < 15; i++) {
        produce(t, "k");
        end(t, true);
    }
}

START_TEST(compaction__keeps_a_marker_for_an_absent_replica)
{
    struct test t;
    start(&t);
    scenario_set_config(&t.s, TOPIC, "segment.ms", "500");
    scenario_set_config(&t.s, TOPIC, "cleanup.policy", "compact");
    scenario_set_config(&t.s, TOPIC, "min.cleanable.dirty.ratio", "0.01");
    scenario_set_config(&t.s, TOPIC, "delete.retention.ms", "0");
    produce(&t, "aborted");
    uint32_t absent = (uint32_t)leader(&t) % 3;
    sim_cluster_kill(t.s.cluster, absent, false);
    end(&t, false);
    keep_compacting(&t);
    ck_assert_uint_eq(aborts_on(&t, leader(&t)), 1);
    sim_cluster_start(t.s.cluster, absent);
    scenario_until(&t.s, scenario_whole, 60000, "it is back");
    for (int i = 0; aborts_on(&t, (int32_t)absent + 1) == 0; i++) {
        ck_assert_int_lt(i, 1000);
        scenario_run_for(&t.s, 10);
    }
    keep_compacting(&t);
    for (int32_t broker = 1; broker <= 3; broker++)
        ck_assert_uint_eq(aborts_on(&t, broker), 0);
    scenario_end(&t.s);
}
END_TEST

static void count_passes(void *arg, enum kb_log_level level, const char *component,
                         const char *text)
{
    *(int *)arg += strstr(text, "event=compacted tp=" TOPIC) != NULL;
}

START_TEST(compaction__waits_while_the_marker_is_in_the_active_segment)
{
    struct test t;
    int passes = 0;
    start(&t);
    scenario_set_config(&t.s, TOPIC, "segment.ms", "500");
    scenario_set_config(&t.s, TOPIC, "cleanup.policy", "compact");
    kb_log_set_sink(count_passes, &passes, KB_LOG_INFO);
    produce(&t, "k");
    scenario_run_for(&t.s, 2000);
    end(&t, true);
    scenario_run_for(&t.s, 60000);
    ck_assert_int_eq(passes, 3); /* one on each replica */
    produce(&t, "k");
    scenario_run_for(&t.s, 20000);
    ck_assert_int_eq(passes, 6);
    kb_log_set_sink(NULL, NULL, KB_LOG_ERROR);
    scenario_end(&t.s);
}
END_TEST

START_TEST(offsets__are_pending_until_the_marker_also_after_a_load)
{
    struct test t;
    start(&t);
    ck_assert_int_eq(commit_offset(&t, 3, t.epoch, 1), KW_INVALID_TXN_STATE); /* not added */
    ck_assert_int_eq(commit_offset(&t, 4, t.epoch, 1), KW_TRANSACTION_ABORTABLE);
    expect_offset(&t, true, KW_NONE, -1);
    ck_assert_int_eq(commit_offset(&t, 5, t.epoch, 2), KW_NONE);
    end(&t, true);
    ck_assert_int_eq(commit_offset(&t, 5, t.epoch - 1, 3), KW_INVALID_PRODUCER_EPOCH);
    ck_assert_int_eq(commit_offset(&t, 5, t.epoch, 4), KW_NONE);
    end(&t, false);
    expect_offset(&t, true, KW_NONE, 2);
    ck_assert_int_eq(commit_offset(&t, 6, t.epoch, 5), KW_NONE);
    lose_power(&t);
    expect_offset(&t, true, KW_UNSTABLE_OFFSET_COMMIT, -1);
    expect_offset(&t, false, KW_NONE, 2);
    end(&t, true);
    expect_offset(&t, true, KW_NONE, 5);
    scenario_end(&t.s);
}
END_TEST

static void expect_refusal(struct coord_marker_op *op)
{
    ck_assert_int_ne(op->error, KW_NONE);
}

START_TEST(offsets__a_stale_marker_does_not_unload_the_shard)
{
    struct test t;
    start(&t);
    ck_assert_int_eq(commit_offset(&t, 5, t.epoch, 1), KW_NONE);
    end(&t, true);
    ck_assert_int_eq(commit_offset(&t, 5, t.epoch, 2), KW_NONE);
    struct node *n = call_node(&t.s, t.broker);
    const struct meta_partition *m = coord_partition_of(n, &coord_groups, KW_STR("g"));
    struct coord_marker_op op = {.partition = node_partition_find(n, &m->topic->id, m->index),
                                 .producer_id = t.producer_id,
                                 .producer_epoch = t.epoch,
                                 .commit = true,
                                 .epoch_bumped = true,
                                 .done = expect_refusal};
    coord_marker_append(&op);
    ck_assert_int_eq(op.error, KW_INVALID_PRODUCER_EPOCH);
    op.producer_epoch++;
    op.coordinator_epoch = -1;
    coord_marker_append(&op);
    ck_assert_int_eq(op.error, KW_TRANSACTION_COORDINATOR_FENCED);
    ck_assert_ptr_nonnull(coord_machine(node_partition_shard(op.partition)));
    expect_offset(&t, false, KW_NONE, 1);
    scenario_end(&t.s);
}
END_TEST

UNIT_MAIN("read_committed", fetch__waits_for_the_marker_and_lists_aborts,
          retention__stops_at_an_open_transaction, compaction__keeps_a_marker_for_an_absent_replica,
          compaction__waits_while_the_marker_is_in_the_active_segment,
          offsets__are_pending_until_the_marker_also_after_a_load,
          offsets__a_stale_marker_does_not_unload_the_shard)
