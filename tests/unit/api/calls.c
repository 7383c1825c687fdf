#include "tests/unit/api/calls.h"

static void on_response(void *arg, const void *response)
{
    struct call *c = arg;
    c->done = true;
    c->error = -1;
    if (response == NULL)
        return;
    if (c->api == KW_API_PRODUCE) {
        const struct kw_produce_response *r = response;
        c->error = r->responses[0].partition_responses[0].error_code;
        c->offset = r->responses[0].partition_responses[0].base_offset;
    } else if (c->api == KW_API_FETCH) {
        const struct kw_fetch_response *r = response;
        c->error = r->responses[0].partitions[0].error_code;
        c->offset = r->responses[0].partitions[0].high_watermark;
    } else if (c->api == KW_API_LIST_OFFSETS) {
        const struct kw_list_offsets_response *r = response;
        c->error = r->topics[0].partitions[0].error_code;
        c->offset = r->topics[0].partitions[0].offset;
    } else if (c->api == KW_API_OFFSET_FOR_LEADER_EPOCH) {
        const struct kw_offset_for_leader_epoch_response *r = response;
        c->error = r->topics[0].partitions[0].error_code;
        c->offset = r->topics[0].partitions[0].end_offset;
    } else if (c->api == KW_API_DELETE_RECORDS) {
        const struct kw_delete_records_response *r = response;
        c->error = r->topics[0].partitions[0].error_code;
        c->offset = r->topics[0].partitions[0].low_watermark;
    } else if (c->api == KW_API_CREATE_TOPICS) {
        const struct kw_create_topics_response *r = response;
        c->error = r->topics[0].error_code;
    }
}

static void send_produce(struct scenario *s, struct sim_client *client, struct call *c)
{
    struct kw_produce_request rq;
    struct kw_produce_request_topic topic;
    struct kw_produce_request_partition partition;
    struct kb_block *small = call_batch(s, KW_CODEC_NONE, "v", 1);
    const struct kb_block *batch = c->batch != NULL ? c->batch : small;
    kw_produce_request_init(&rq);
    kw_produce_request_topic_init(&topic);
    kw_produce_request_partition_init(&partition);
    rq.topic_data = &topic;
    rq.topic_data_count = 1;
    topic.name = kw_str_of(c->topic);
    topic.partition_data = &partition;
    topic.partition_data_count = 1;
    rq.timeout_ms = c->timeout_ms;
    rq.acks = c->no_acks ? 0 : -1;
    partition.records = kw_bytes_of(batch->data, batch->size);
    sim_client_set_version(client, c->api, 9);
    sim_client_call(client, c->broker, c->api, &rq, c->no_acks ? NULL : on_response, c);
    (void)kb_block_unref(small);
}

static void send_fetch(struct sim_client *client, struct call *c)
{
    struct kw_fetch_request rq;
    struct kw_fetch_request_topic topic;
    struct kw_fetch_request_partition partition;
    kw_fetch_request_init(&rq);
    kw_fetch_request_topic_init(&topic);
    kw_fetch_request_partition_init(&partition);
    rq.topics = &topic;
    rq.topics_count = 1;
    topic.topic = kw_str_of(c->topic);
    topic.partitions = &partition;
    topic.partitions_count = 1;
    sim_client_set_version(client, c->api, 12);
    sim_client_call(client, c->broker, c->api, &rq, on_response, c);
}

static void send_list_offsets(struct sim_client *client, struct call *c)
{
    struct kw_list_offsets_request rq;
    struct kw_list_offsets_request_topic topic;
    struct kw_list_offsets_request_partition partition;
    kw_list_offsets_request_init(&rq);
    kw_list_offsets_request_topic_init(&topic);
    kw_list_offsets_request_partition_init(&partition);
    rq.topics = &topic;
    rq.topics_count = 1;
    topic.name = kw_str_of(c->topic);
    topic.partitions = &partition;
    topic.partitions_count = 1;
    rq.timeout_ms = c->timeout_ms;
    rq.replica_id = -1;
    partition.timestamp = c->timestamp != 0 ? c->timestamp : -1;
    sim_client_set_version(client, c->api, 10);
    sim_client_call(client, c->broker, c->api, &rq, on_response, c);
}

static void send_offset_for_leader_epoch(struct sim_client *client, struct call *c)
{
    struct kw_offset_for_leader_epoch_request rq;
    struct kw_offset_for_leader_epoch_request_topic topic;
    struct kw_offset_for_leader_epoch_request_partition partition;
    kw_offset_for_leader_epoch_request_init(&rq);
    kw_offset_for_leader_epoch_request_topic_init(&topic);
    kw_offset_for_leader_epoch_request_partition_init(&partition);
    rq.topics = &topic;
    rq.topics_count = 1;
    topic.topic = kw_str_of(c->topic);
    topic.partitions = &partition;
    topic.partitions_count = 1;
    sim_client_set_version(client, c->api, 4);
    sim_client_call(client, c->broker, c->api, &rq, on_response, c);
}

static void send_delete_records(struct sim_client *client, struct call *c)
{
    struct kw_delete_records_request rq;
    struct kw_delete_records_request_topic topic;
    struct kw_delete_records_request_partition partition;
    kw_delete_records_request_init(&rq);
    kw_delete_records_request_topic_init(&topic);
    kw_delete_records_request_partition_init(&partition);
    rq.topics = &topic;
    rq.topics_count = 1;
    topic.name = kw_str_of(c->topic);
    topic.partitions = &partition;
    topic.partitions_count = 1;
    rq.timeout_ms = c->timeout_ms;
    sim_client_set_version(client, c->api, 2);
    sim_client_call(client, c->broker, c->api, &rq, on_response, c);
}

static void send_create_topics(struct scenario *s, struct sim_client *client, struct call *c)
{
    int32_t replicas[3] = {c->leader, c->leader % 3 + 1, (c->leader + 1) % 3 + 1};
    struct kw_create_topics_request_assignment assignment = {.broker_ids = replicas,
                                                             .broker_ids_count = (int32_t)s->nodes};
    struct kw_create_topics_request_topic topic = {.name = kw_str_of(c->topic),
                                                   .num_partitions = -1,
                                                   .replication_factor = -1,
                                                   .assignments = &assignment,
                                                   .assignments_count = 1};
    struct kw_create_topics_request rq = {
        .topics = &topic, .topics_count = 1, .timeout_ms = c->timeout_ms};
    sim_client_call(client, c->broker, c->api, &rq, on_response, c);
}

void call_send(struct scenario *s, struct sim_client *client, struct call *c)
{
    c->done = false;
    if (c->timeout_ms == 0)
        c->timeout_ms = 10000;
    if (c->api == KW_API_PRODUCE)
        send_produce(s, client, c);
    else if (c->api == KW_API_FETCH)
        send_fetch(client, c);
    else if (c->api == KW_API_LIST_OFFSETS)
        send_list_offsets(client, c);
    else if (c->api == KW_API_OFFSET_FOR_LEADER_EPOCH)
        send_offset_for_leader_epoch(client, c);
    else if (c->api == KW_API_DELETE_RECORDS)
        send_delete_records(client, c);
    else if (c->api == KW_API_CREATE_TOPICS)
        send_create_topics(s, client, c);
}

int call_wait(struct scenario *s, struct call *c)
{
    ck_assert(c->done || sim_world_run_until_flag(s->world, &c->done, 60000));
    return c->error;
}

int call_run(struct scenario *s, struct call c)
{
    call_send(s, s->client, &c);
    return call_wait(s, &c);
}

struct kb_block *call_batch(struct scenario *s, int codec, const void *value, size_t size)
{
    struct kw_batch_builder builder;
    struct kb_block *batch = NULL;
    int64_t now_ms = kb_env_wall_ms(sim_env_kb(s->client_env));
    kw_batch_builder_init(&builder);
    builder.codec = codec;
    ck_assert_int_eq(
        kw_batch_builder_add(&builder, now_ms, kw_bytes_of("k", 1), kw_bytes_of(value, size)), 0);
    ck_assert_int_eq(kw_batch_builder_finish(&builder, &batch), 0);
    kw_batch_builder_release(&builder);
    return batch;
}

struct node *call_node(struct scenario *s, int32_t broker)
{
    return sim_cluster_node(s->cluster, (uint32_t)broker - 1);
}

struct node_partition *call_partition(struct scenario *s, int32_t broker, const char *topic)
{
    return node_partition_find_named(call_node(s, broker), kw_str_of(topic), 0);
}

struct sim_disk *call_disk(struct scenario *s, int32_t broker)
{
    return sim_host_disk(sim_cluster_host(s->cluster, (uint32_t)broker - 1));
}
