#include "tests/sim/txn/sim_txn_wire.h"

#include "proto/base/assert.h"
#include "proto/kafka/batch.h"
#include "tests/sim/sim_group_wire.h"

enum { PRODUCE_TIMEOUT_MS = 1000, FETCH_WAIT_MS = 100 };

void sim_txn_choose_versions(struct sim_client *client, bool v2)
{
    static const struct {
        int16_t key, range[2][2];
    } apis[] = {
        {KW_API_PRODUCE, {{3, 11}, {12, 13}}},
        {KW_API_END_TXN, {{0, 4}, {5, 5}}},
        {KW_API_TXN_OFFSET_COMMIT, {{0, 4}, {5, 6}}},
        {KW_API_ADD_PARTITIONS_TO_TXN, {{0, 3}, {0, 3}}},
        {KW_API_INIT_PRODUCER_ID, {{3, 5}, {5, 5}}}, /* with the epoch to bump */
        {KW_API_OFFSET_FETCH, {{7, 9}, {7, 9}}},     /* with require_stable */
        {KW_API_FETCH, {{5, 12}, {13, 18}}},         /* with the log start offset */
    };
    for (size_t i = 0; i < sizeof(apis) / sizeof(apis[0]); i++) {
        const int16_t *range = apis[i].range[v2];
        int drawn = sim_client_version(client, apis[i].key);
        sim_client_set_version(client, apis[i].key,
                               (int16_t)(range[0] + drawn % (range[1] - range[0] + 1)));
    }
}

static struct kw_str name_of(uint32_t topic)
{
    return kw_str_of(sim_txn_topics.topic[topic].name);
}

static void send_to(struct sim_txn_call call, uint32_t topic, int16_t api_key, const void *request)
{
    sim_client_call(call.client, sim_client_partition(call.client, topic)->leader, api_key, request,
                    call.fn, call.arg);
}

void sim_txn_send_init(struct sim_txn_call call, const char *id, int64_t producer_id, int16_t epoch,
                       int32_t timeout_ms)
{
    struct kw_init_producer_id_request rq = {.transactional_id = kw_str_of(id),
                                             .transaction_timeout_ms = timeout_ms,
                                             .producer_id = producer_id,
                                             .producer_epoch = epoch};
    send_to(call, SIM_TXN_STATE, KW_API_INIT_PRODUCER_ID, &rq);
}

void sim_txn_send_add_partitions(struct sim_txn_call call, const struct sim_txn *txn)
{
    struct kw_add_partitions_to_txn_request_topic topics[SIM_TXN_WRITES_MAX];
    struct kw_add_partitions_to_txn_request rq = {
        .v3_and_below_transactional_id = kw_str_of(txn->id),
        .v3_and_below_producer_id = txn->producer_id,
        .v3_and_below_producer_epoch = txn->epoch,
        .v3_and_below_topics = topics};
    int32_t partition = 0;
    uint32_t added = 0;
    for (uint32_t i = 0; i < txn->writes_count; i++) {
        uint32_t topic = txn->writes[i].topic;
        if ((added >> topic & 1) == 0)
            topics[rq.v3_and_below_topics_count++] =
                (struct kw_add_partitions_to_txn_request_topic){
                    .name = name_of(topic), .partitions = &partition, .partitions_count = 1};
        added |= 1U << topic;
    }
    send_to(call, SIM_TXN_STATE, KW_API_ADD_PARTITIONS_TO_TXN, &rq);
}

struct kb_block *sim_txn_batch(const struct sim_txn *txn, uint32_t write, int64_t timestamp_ms)
{
    struct kw_batch_builder b;
    struct kb_block *block = NULL;
    uint8_t value[8];
    kb_put_be32(value, txn->serial);
    kb_put_be32(value + 4, write);
    kw_batch_builder_init(&b);
    b.attributes = KW_BATCH_TRANSACTIONAL;
    b.producer_id = txn->producer_id;
    b.producer_epoch = txn->epoch;
    b.base_sequence = txn->writes[write].sequence;
    (void)kw_batch_builder_add(&b, timestamp_ms, kw_bytes_of(&txn->writes[write].key, 1),
                               kw_bytes_of(value, sizeof(value)));
    int r = kw_batch_builder_finish(&b, &block);
    KB_ASSERT(r == 0);
    kw_batch_builder_release(&b);
    return block;
}

void sim_txn_send_produce(struct sim_txn_call call, const struct sim_txn *txn, uint32_t write)
{
    uint32_t t = txn->writes[write].topic;
    struct kb_block *batch = sim_txn_batch(txn, write, kb_env_wall_ms(sim_client_env(call.client)));
    struct kw_produce_request_partition partition = {
        .records = kw_bytes_of(batch->data, batch->size)};
    struct kw_produce_request_topic topic = {.name = name_of(t),
                                             .topic_id = sim_client_topic_id(call.client, t),
                                             .partition_data = &partition,
                                             .partition_data_count = 1};
    struct kw_produce_request rq = {.transactional_id = kw_str_of(txn->id),
                                    .acks = -1,
                                    .timeout_ms = PRODUCE_TIMEOUT_MS,
                                    .topic_data = &topic,
                                    .topic_data_count = 1};
    send_to(call, t, KW_API_PRODUCE, &rq);
    (void)kb_block_unref(batch);
}

void sim_txn_send_add_offsets(struct sim_txn_call call, const struct sim_txn *txn)
{
    struct kw_add_offsets_to_txn_request rq = {.transactional_id = kw_str_of(txn->id),
                                               .producer_id = txn->producer_id,
                                               .producer_epoch = txn->epoch,
                                               .group_id = KW_STR(SIM_TXN_GROUP)};
    send_to(call, SIM_TXN_STATE, KW_API_ADD_OFFSETS_TO_TXN, &rq);
}

void sim_txn_send_offset_commit(struct sim_txn_call call, const struct sim_txn *txn)
{
    char serial[16];
    (void)snprintf(serial, sizeof(serial), "%u", txn->serial);
    struct kw_txn_offset_commit_request_partition partition = {
        .committed_offset = txn->next_input,
        .committed_leader_epoch = -1,
        .committed_metadata = kw_str_of(serial)};
    struct kw_txn_offset_commit_request_topic topic = {
        .name = name_of(SIM_TXN_KEPT),
        .topic_id = sim_client_topic_id(call.client, SIM_TXN_KEPT),
        .partitions = &partition,
        .partitions_count = 1};
    struct kw_txn_offset_commit_request rq;
    kw_txn_offset_commit_request_init(&rq);
    rq.transactional_id = kw_str_of(txn->id);
    rq.group_id = KW_STR(SIM_TXN_GROUP);
    rq.producer_id = txn->producer_id;
    rq.producer_epoch = txn->epoch;
    rq.topics = &topic;
    rq.topics_count = 1;
    send_to(call, SIM_TXN_OFFSETS, KW_API_TXN_OFFSET_COMMIT, &rq);
}

void sim_txn_send_end(struct sim_txn_call call, const struct sim_txn *txn, bool commit)
{
    struct kw_end_txn_request rq = {.transactional_id = kw_str_of(txn->id),
                                    .producer_id = txn->producer_id,
                                    .producer_epoch = txn->epoch,
                                    .committed = commit};
    send_to(call, SIM_TXN_STATE, KW_API_END_TXN, &rq);
}

void sim_txn_send_offset_fetch(struct sim_txn_call call, bool require_stable)
{
    struct sim_group_fetch_request fetch;
    sim_group_fill_fetch(call.client, &sim_txn_topics, SIM_TXN_GROUP, 1U << SIM_TXN_KEPT, &fetch);
    fetch.rq.require_stable = require_stable;
    send_to(call, SIM_TXN_OFFSETS, KW_API_OFFSET_FETCH, &fetch.rq);
}

void sim_txn_send_fetch(struct sim_txn_call call, uint32_t topic, int64_t offset, int32_t max_bytes)
{
    struct kw_fetch_request rq;
    struct kw_fetch_request_partition partition;
    struct kw_fetch_request_topic t = {.topic = name_of(topic),
                                       .topic_id = sim_client_topic_id(call.client, topic),
                                       .partitions = &partition,
                                       .partitions_count = 1};
    kw_fetch_request_partition_init(&partition);
    partition.fetch_offset = offset;
    partition.partition_max_bytes = max_bytes;
    kw_fetch_request_init(&rq);
    rq.isolation_level = 1;
    rq.max_wait_ms = FETCH_WAIT_MS;
    rq.min_bytes = 1;
    rq.topics = &t;
    rq.topics_count = 1;
    send_to(call, topic, KW_API_FETCH, &rq);
}

static int16_t add_partitions_error(const struct kw_add_partitions_to_txn_response *rs)
{
    int16_t error = KW_NONE;
    for (int32_t i = 0; i < rs->results_by_topic_v3_and_below_count; i++) {
        if (error == KW_NONE || error == KW_OPERATION_NOT_ATTEMPTED)
            error =
                rs->results_by_topic_v3_and_below[i].results_by_partition[0].partition_error_code;
    }
    return error;
}

static int16_t fetch_error(const struct kw_fetch_response *rs)
{
    if (rs->error_code != KW_NONE)
        return rs->error_code;
    return rs->responses[0].partitions[0].error_code;
}

int16_t sim_txn_error(const struct sim_client *client, int16_t api_key, const void *response)
{
    const struct kw_produce_response *produced = response;
    const struct kw_txn_offset_commit_response *committed = response;
    struct kw_str metadata;
    int64_t offset = 0;
    if (response == NULL)
        return KW_NETWORK_EXCEPTION;
    switch (api_key) {
    case KW_API_INIT_PRODUCER_ID:
        return ((const struct kw_init_producer_id_response *)response)->error_code;
    case KW_API_ADD_PARTITIONS_TO_TXN:
        return add_partitions_error(response);
    case KW_API_PRODUCE:
        return produced->responses[0].partition_responses[0].error_code;
    case KW_API_ADD_OFFSETS_TO_TXN:
        return ((const struct kw_add_offsets_to_txn_response *)response)->error_code;
    case KW_API_TXN_OFFSET_COMMIT:
        return committed->topics[0].partitions[0].error_code;
    case KW_API_END_TXN:
        return ((const struct kw_end_txn_response *)response)->error_code;
    case KW_API_OFFSET_FETCH:
        return sim_group_fetched(client, &sim_txn_topics, SIM_TXN_KEPT, response, &offset,
                                 &metadata);
    default:
        return fetch_error(response);
    }
}
