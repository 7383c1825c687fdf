/* Answers to those who write and read records, as Apache Kafka 4 gives them. */
#include "broker/node/base/state.h"
#include "tests/unit/node/scenario.h"
#include "broker/node/partition/partition.h"

/* ---- Produce: one batch per partition and request ---- */

static void read_produced(void *arg, const void *response)
{
    const struct kw_produce_response *r = response;
    struct scenario *s = arg;
    int n = 0;
    for (int32_t i = 0; i < r->responses_count; i++) {
        for (int32_t k = 0; k < r->responses[i].partition_responses_count; k++)
            s->errors[n++] = r->responses[i].partition_responses[k].error_code;
    }
    ck_assert_int_eq(n, 4);
}

static struct kb_block *make_batch(struct scenario *s)
{
    struct kw_batch_builder builder;
    struct kb_block *batch = NULL;
    kw_batch_builder_init(&builder);
    ck_assert_int_eq(kw_batch_builder_add(&builder, kb_env_wall_ms(sim_env_kb(s->client_env)),
                                          kw_bytes_of("k", 1), kw_bytes_of("v", 1)),
                     0);
    ck_assert_int_eq(kw_batch_builder_finish(&builder, &batch), 0);
    kw_batch_builder_release(&builder);
    return batch;
}

/* Another topic that the leader of orders leads. */
static void create_beside(struct scenario *s, char *name, size_t size)
{
    const struct node *n = sim_cluster_node(s->cluster,
                                            (uint32_t)sim_cluster_controller(s->cluster));
    const struct meta_topic *t;
    int i = 0;
    do {
        ck_assert_int_lt(i, 10);
        (void)snprintf(name, size, "other%d", i++);
        ck_assert_int_eq(scenario_create(s, name), KW_NONE);
        t = meta_image_topic(n->image, name);
        ck_assert_ptr_nonnull(t);
    } while (meta_topic_partition(t, 0)->leader != scenario_leader(s));
}

/* "orders" three times (once without a batch), another topic once. */
START_TEST(produce__partition_named_twice)
{
    struct scenario s;
    struct kw_produce_request rq;
    struct kw_produce_request_topic topics[3];
    struct kw_produce_request_partition parts[4];
    static const int counts[3] = {1, 1, 2};
    char other[16];
    scenario_start(&s, 14);
    create_beside(&s, other, sizeof(other));
    struct kb_block *batch = make_batch(&s);
    kw_produce_request_init(&rq);
    for (int i = 0; i < 4; i++) {
        kw_produce_request_partition_init(&parts[i]);
        parts[i].records = kw_bytes_of(batch->data, batch->size);
    }
    parts[3].records = kw_bytes_of(NULL, 0);
    for (int i = 0, next = 0; i < 3; next += counts[i++]) {
        kw_produce_request_topic_init(&topics[i]);
        topics[i].name = kw_str_of(i == 1 ? other : "orders");
        topics[i].partition_data = &parts[next];
        topics[i].partition_data_count = counts[i];
    }
    rq.acks = -1;
    rq.timeout_ms = 5000;
    rq.topic_data = topics;
    rq.topic_data_count = 3;
    sim_client_set_version(s.client, KW_API_PRODUCE, 9);
    ck_assert(scenario_call(&s, scenario_leader(&s), KW_API_PRODUCE, &rq, read_produced, &s));
    ck_assert_int_eq(s.errors[0], KW_INVALID_REQUEST);
    ck_assert_int_eq(s.errors[1], KW_NONE);
    ck_assert_int_eq(s.errors[2], KW_INVALID_REQUEST);
    ck_assert_int_eq(s.errors[3], KW_INVALID_REQUEST);
    (void)kb_block_unref(batch);
    ck_assert_int_eq(scenario_produce(&s, "first"), KW_NONE);
    ck_assert_int_eq(s.base_offset, 0);
    scenario_end(&s);
}
END_TEST

static void read_both(void *arg, const void *response)
{
    const struct kw_produce_response *r = response;
    struct scenario *s = arg;
    ck_assert_int_eq(r->responses_count, 2);
    for (int i = 0; i < 2; i++)
        s->errors[i] = r->responses[i].partition_responses[0].error_code;
}

static int64_t end_of(const struct node *n, const char *topic)
{
    const struct meta_topic *t = meta_image_topic(n->image, topic);
    return node_partition_log_end(node_partition_find((struct node *)n, &t->id, 0));
}

/* Few bytes may be many: ten partitions of 100 KB each held the broker up for three seconds. Others
 * are heard between one batch and the next. */
START_TEST(produce__unpacks_one_batch_after_the_other)
{
    enum { SIZE = 5 << 20 };
    struct scenario s;
    struct kw_produce_request rq;
    struct kw_produce_request_topic topics[2];
    struct kw_produce_request_partition parts[2];
    struct kw_batch_builder builder;
    struct kb_block *batch = NULL;
    char *nothing = kb_new_array(char, SIZE);
    char other[16];
    scenario_start(&s, 15);
    create_beside(&s, other, sizeof(other));
    int32_t leader = scenario_leader(&s);
    const struct node *n = sim_cluster_node(s.cluster, (uint32_t)leader - 1);
    kw_batch_builder_init(&builder);
    builder.codec = KW_CODEC_GZIP;
    ck_assert_int_eq(kw_batch_builder_add(&builder, kb_env_wall_ms(sim_env_kb(s.client_env)),
                                          kw_bytes_of("k", 1), kw_bytes_of(nothing, SIZE)),
                     0);
    ck_assert_int_eq(kw_batch_builder_finish(&builder, &batch), 0);
    kw_batch_builder_release(&builder);
    kw_produce_request_init(&rq);
    for (int i = 0; i < 2; i++) {
        kw_produce_request_partition_init(&parts[i]);
        kw_produce_request_topic_init(&topics[i]);
        parts[i].records = kw_bytes_of(batch->data, batch->size);
        topics[i].name = kw_str_of(i == 0 ? "orders" : other);
        topics[i].partition_data = &parts[i];
        topics[i].partition_data_count = 1;
    }
    rq.acks = -1;
    rq.timeout_ms = 5000;
    rq.topic_data = topics;
    rq.topic_data_count = 2;
    s.errors[0] = s.errors[1] = -1;
    scenario_ask(&s, leader, KW_API_PRODUCE, &rq, read_both, &s);
    while (end_of(n, "orders") == 0)
        ck_assert(sim_world_step(s.world));
    ck_assert_int_eq(end_of(n, other), 0);
    scenario_run_for(&s, 1000);
    ck_assert_int_eq(s.errors[0], KW_NONE);
    ck_assert_int_eq(s.errors[1], KW_NONE);
    /* Who wants no answer may be gone by then. */
    rq.acks = 0;
    scenario_ask(&s, leader, KW_API_PRODUCE, &rq, NULL, NULL);
    while (end_of(n, "orders") == 1)
        ck_assert(sim_world_step(s.world));
    ck_assert_int_eq(end_of(n, other), 1);
    s.second = sim_client_free(s.second);
    scenario_run_for(&s, 1000);
    ck_assert_int_eq(end_of(n, other), 2);
    /* So may the broker. */
    sim_client_call(s.client, leader, KW_API_PRODUCE, &rq, NULL, NULL);
    while (end_of(n, "orders") == 2)
        ck_assert(sim_world_step(s.world));
    sim_cluster_kill(s.cluster, (uint32_t)leader - 1, false);
    scenario_run_for(&s, 500);
    sim_cluster_start(s.cluster, (uint32_t)leader - 1);
    scenario_until(&s, scenario_whole, 30000, "it is back");
    (void)kb_block_unref(batch);
    scenario_end(&s);
    (void)kb_free(nothing);
}
END_TEST

static void read_append_time(void *arg, const void *response)
{
    const struct kw_produce_response *r = response;
    *(int64_t *)arg = r->responses[0].partition_responses[0].log_append_time_ms;
}

/* The producer is told the time that consumers see. */
START_TEST(produce__a_duplicate_has_the_append_time_of_its_original)
{
    const struct scenario_record record = {.value = "v", .producer_id = 7, .acks = -1};
    struct scenario s;
    int64_t times[2] = {-1, -1};
    scenario_start_nodes(&s, 25, 1);
    scenario_set_config(&s, "orders", "message.timestamp.type", "LogAppendTime");
    scenario_set_config(&s, "orders", "compression.type", "gzip");
    for (int i = 0; i < 2; i++) {
        scenario_send(&s, 1, &record, read_append_time, &times[i]);
        scenario_run_for(&s, 1000);
    }
    ck_assert_int_eq(end_of(sim_cluster_node(s.cluster, 0), "orders"), 1);
    ck_assert_int_gt(times[0], 0);
    ck_assert_int_eq(times[1], times[0]);
    scenario_end(&s);
}
END_TEST

/* ---- Fetch: fetch.min.bytes is waited for only where there is no more ---- */

static void read_size(void *arg, const void *response)
{
    const struct kw_fetch_response *r = response;
    *(int32_t *)arg = r->responses[0].partitions[0].records.size;
}

/* From orders-0, at least and at most so many bytes; how many came, and after how long. */
static int32_t fetch_exactly(struct scenario *s, int64_t offset, int32_t size, uint64_t *ret_ms)
{
    struct kw_fetch_request rq;
    struct kw_fetch_request_topic topic;
    struct kw_fetch_request_partition partition;
    int32_t leader = scenario_leader(s);
    int32_t fetched = 0;
    kw_fetch_request_init(&rq);
    kw_fetch_request_topic_init(&topic);
    kw_fetch_request_partition_init(&partition);
    rq.topics = &topic;
    rq.topics_count = 1;
    rq.min_bytes = size;
    rq.max_bytes = 1 << 20;
    rq.max_wait_ms = 5000;
    topic.topic = KW_STR("orders");
    topic.partitions = &partition;
    topic.partitions_count = 1;
    partition.fetch_offset = offset;
    partition.partition_max_bytes = size;
    sim_client_set_version(s->client, KW_API_FETCH, 12);
    uint64_t from_us = sim_world_now_us(s->world);
    ck_assert(scenario_call(s, leader, KW_API_FETCH, &rq, read_size, &fetched));
    *ret_ms = (sim_world_now_us(s->world) - from_us) / 1000;
    return fetched;
}

/* A partition gives whole batches: with fetch.min.bytes at max.partition.fetch.bytes (1 MB by
 * default) they never reach it, and who was behind waited for fetch.max.wait.ms each time. */
START_TEST(fetch__does_not_wait_for_what_does_not_fit)
{
    struct scenario s;
    uint64_t ms = 0;
    scenario_start(&s, 23);
    for (int i = 0; i < 10; i++)
        ck_assert_int_eq(scenario_produce(&s, "some seventy bytes with its head"), KW_NONE);
    ck_assert_int_gt(fetch_exactly(&s, 0, 500, &ms), 300);
    ck_assert_uint_lt(ms, 1000);
    ck_assert_int_gt(fetch_exactly(&s, 8, 500, &ms), 100); /* these are the last ones */
    ck_assert_uint_ge(ms, 5000);
    scenario_end(&s);
}
END_TEST

static void read_topic_count(void *arg, const void *response)
{
    *(int32_t *)arg = ((const struct kw_fetch_response *)response)->responses_count;
}

/* They were taken for one: the first was read at the second's offset, the second never. */
START_TEST(fetch__topics_whose_names_have_one_crc)
{
    static const char *const names[2] = {"orders-bb933bf21b74", "orders-c6844c95a1a6"};
    struct scenario s;
    struct kw_fetch_request rq;
    struct kw_fetch_request_topic topics[2];
    struct kw_fetch_request_partition partition;
    int32_t count = 0;
    scenario_start_nodes(&s, 26, 1);
    kw_fetch_request_init(&rq);
    kw_fetch_request_partition_init(&partition);
    for (int i = 0; i < 2; i++) {
        ck_assert_int_eq(scenario_create(&s, names[i]), KW_NONE);
        topics[i] = (struct kw_fetch_request_topic){
            .topic = kw_str_of(names[i]), .partitions = &partition, .partitions_count = 1};
    }
    rq.topics = topics;
    rq.topics_count = 2;
    sim_client_set_version(s.client, KW_API_FETCH, 12);
    ck_assert(scenario_call(&s, 1, KW_API_FETCH, &rq, read_topic_count, &count));
    ck_assert_int_eq(count, 2);
    scenario_end(&s);
}
END_TEST

/* ---- DeleteRecords: refused where compaction alone decides what goes ---- */

static void read_records_deleted(void *arg, const void *response)
{
    const struct kw_delete_records_response *r = response;
    *(int *)arg = r->topics[0].partitions[0].error_code;
}

static int delete_records(struct scenario *s, int64_t offset)
{
    struct kw_delete_records_request rq;
    struct kw_delete_records_request_topic topic;
    struct kw_delete_records_request_partition partition = {.offset = offset};
    int error = -1;
    kw_delete_records_request_init(&rq);
    kw_delete_records_request_topic_init(&topic);
    topic.name = KW_STR("orders");
    topic.partitions = &partition;
    topic.partitions_count = 1;
    rq.topics = &topic;
    rq.topics_count = 1;
    rq.timeout_ms = 5000;
    ck_assert(scenario_call(s, 1, KW_API_DELETE_RECORDS, &rq, read_records_deleted, &error));
    return error;
}

/* An empty cleanup.policy keeps everything, until somebody deletes it by hand. */
START_TEST(delete_records__of_a_topic_that_keeps_everything)
{
    struct scenario s;
    scenario_start_nodes(&s, 24, 1);
    for (int i = 0; i < 3; i++)
        ck_assert_int_eq(scenario_produce(&s, "v"), KW_NONE);
    scenario_set_config(&s, "orders", "cleanup.policy", "compact");
    ck_assert_int_eq(delete_records(&s, 1), KW_POLICY_VIOLATION);
    scenario_set_config(&s, "orders", "cleanup.policy", "compact,delete");
    ck_assert_int_eq(delete_records(&s, 1), KW_NONE);
    scenario_set_config(&s, "orders", "cleanup.policy", "");
    ck_assert_int_eq(delete_records(&s, 2), KW_NONE);
    scenario_end(&s);
}
END_TEST

/* ---- ListOffsets and Fetch at a broker that starts ---- */

static void read_listed(void *arg, const void *response)
{
    const struct kw_list_offsets_response *r = response;
    *(int *)arg = r->topics[0].partitions[0].error_code;
}

static int ask_earliest(struct scenario *s, int32_t broker, const char *topic)
{
    struct kw_list_offsets_request_partition p = {.current_leader_epoch = -1, .timestamp = -2};
    struct kw_list_offsets_request_topic t = {
        .name = kw_str_of(topic), .partitions = &p, .partitions_count = 1};
    struct kw_list_offsets_request rq = {.replica_id = -1, .topics = &t, .topics_count = 1};
    int error = -1;
    ck_assert(scenario_call(s, broker, KW_API_LIST_OFFSETS, &rq, read_listed, &error));
    return error;
}

static void read_fetch_error(void *arg, const void *response)
{
    const struct kw_fetch_response *r = response;
    *(int *)arg = r->responses[0].partitions[0].error_code;
}

static int fetch_first(struct scenario *s, int32_t broker, const char *topic)
{
    struct kw_fetch_request_partition p;
    struct kw_fetch_request_topic t = {
        .topic = kw_str_of(topic), .partitions = &p, .partitions_count = 1};
    struct kw_fetch_request rq;
    int error = -1;
    kw_fetch_request_partition_init(&p);
    kw_fetch_request_init(&rq);
    rq.topics = &t;
    rq.topics_count = 1;
    sim_client_set_version(s->client, KW_API_FETCH, 12);
    ck_assert(scenario_call(s, broker, KW_API_FETCH, &rq, read_fetch_error, &error));
    return error;
}

/* The leader is back from a kill before a reader has heard of it, and has replayed nothing yet. */
START_TEST(read__a_broker_that_starts_calls_no_topic_unknown)
{
    struct scenario s;
    scenario_start(&s, 1);
    int32_t leader = scenario_leader(&s);
    uint32_t node = (uint32_t)leader - 1;
    ck_assert_int_eq(ask_earliest(&s, leader, "nothing"), KW_UNKNOWN_TOPIC_OR_PARTITION);
    ck_assert_int_eq(fetch_first(&s, leader, "nothing"), KW_UNKNOWN_TOPIC_OR_PARTITION);
    scenario_isolate(&s, node, true);
    sim_cluster_kill(s.cluster, node, false);
    scenario_run_for(&s, 10);
    sim_cluster_start(s.cluster, node);
    scenario_run_for(&s, 300);
    ck_assert_ptr_null(meta_image_topic(sim_cluster_node(s.cluster, node)->image, "orders"));
    ck_assert_int_eq(ask_earliest(&s, leader, "orders"), KW_NOT_LEADER_OR_FOLLOWER);
    ck_assert_int_eq(fetch_first(&s, leader, "orders"), KW_NOT_LEADER_OR_FOLLOWER);
    scenario_end(&s);
}
END_TEST

UNIT_MAIN("node_data_answers", read__a_broker_that_starts_calls_no_topic_unknown,
          produce__partition_named_twice, produce__unpacks_one_batch_after_the_other,
          produce__a_duplicate_has_the_append_time_of_its_original,
          fetch__does_not_wait_for_what_does_not_fit, fetch__topics_whose_names_have_one_crc,
          delete_records__of_a_topic_that_keeps_everything)
