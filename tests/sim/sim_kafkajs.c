#include "tests/sim/sim_kafkajs.h"

#include "proto/base/assert.h"
#include "proto/base/mem.h"
#include "proto/kafka/batch.h"
#include "proto/kafka/messages.h"

enum {
    PARTITIONS_MAX = 8,
    PRODUCE_VERSION = 7,
    PRODUCE_TIMEOUT_MS = 30000,
    FIRST_RETRY_MS = 300,
    RETRIES = 5,
    PAUSE_MS_MAX = 1000, /* between sends */
};

struct partition {
    bool has_record; /* of the send in progress, not acknowledged yet */
    uint64_t record_id;
    int32_t sequence;
    int32_t leader_epoch; /* as known when it was sent */
};

struct sim_kafkajs {
    struct kb_env *env;
    struct sim_kafkajs_options options;
    struct sim_client *client;
    struct kb_timer *timer;
    int64_t producer_id;
    struct partition partitions[PARTITIONS_MAX];
    uint32_t partitions_count;
    /* The request in flight. */
    int32_t broker;
    uint32_t sent[PARTITIONS_MAX];
    int32_t sent_count;
    uint32_t retries;
    bool stopped;
};

/* partitions_count if there is none. */
static uint32_t first_with_record(const struct sim_kafkajs *k)
{
    uint32_t p = 0;
    while (p < k->partitions_count && !k->partitions[p].has_record)
        p++;
    return p;
}

bool sim_kafkajs_is_idle(const struct sim_kafkajs *k)
{
    return first_with_record(k) == k->partitions_count;
}

static void begin_send(struct sim_kafkajs *k, uint64_t partitions_mask)
{
    KB_ASSERT(sim_kafkajs_is_idle(k));
    k->retries = 0;
    for (uint32_t p = 0; p < k->partitions_count; p++) {
        struct partition *it = &k->partitions[p];
        const struct sim_sent sent = {.producer = k->options.number,
                                      .partition = p,
                                      .order = (uint32_t)it->sequence,
                                      .acks = -1,
                                      .producer_id = -1,
                                      .sequence = -1};
        it->has_record = (partitions_mask >> p & 1) != 0;
        if (it->has_record)
            it->record_id = sim_history_send(k->options.history, &sent);
    }
}

static void retry(struct sim_kafkajs *k)
{
    sim_client_refresh(k->client);
    kb_timer_arm(k->timer, (uint64_t)FIRST_RETRY_MS << (k->retries++ % RETRIES));
}

static void on_producer_id(void *arg, const void *response)
{
    struct sim_kafkajs *k = arg;
    const struct kw_init_producer_id_response *rs = response;
    if (rs == NULL || rs->error_code != KW_NONE) {
        retry(k);
        return;
    }
    k->producer_id = rs->producer_id;
    sim_history_identity(k->options.history, k->producer_id);
    kb_timer_arm(k->timer, 0);
}

static void ask_for_producer_id(struct sim_kafkajs *k)
{
    struct kw_init_producer_id_request rq;
    kw_init_producer_id_request_init(&rq);
    rq.transactional_id = kw_str_null();
    sim_client_call(k->client, SIM_ANY_BROKER, KW_API_INIT_PRODUCER_ID, &rq, on_producer_id, k);
}

static void check_error(struct sim_kafkajs *k, uint32_t p, int16_t error)
{
    const struct sim_kafkajs_options *o = &k->options;
    bool excused = (kw_error_retriable(error) || kw_error_refreshes(error)) &&
                   !o->must_accept(o->arg, p, k->broker, k->partitions[p].leader_epoch);
    sim_check(o->checks, SIM_CHECK_T12, error == KW_NONE || excused,
              "partition %u: broker %d refuses sequence %d of kafkajs with %s", p, k->broker,
              k->partitions[p].sequence, kw_error_name(error));
}

static void on_produced(void *arg, const void *response)
{
    struct sim_kafkajs *k = arg;
    const struct kw_produce_response *rs = response;
    bool failed = false;
    for (int32_t i = 0; rs != NULL && i < k->sent_count; i++) {
        int16_t error = rs->responses[i].partition_responses[0].error_code;
        check_error(k, k->sent[i], error);
        failed |= error != KW_NONE;
    }
    if (failed || rs == NULL) {
        retry(k);
        return;
    }
    for (int32_t i = 0; i < k->sent_count; i++) {
        struct partition *it = &k->partitions[k->sent[i]];
        sim_history_done(k->options.history, it->record_id, SIM_OK,
                         rs->responses[i].partition_responses[0].base_offset);
        it->has_record = false;
        it->sequence++;
    }
    kb_timer_arm(k->timer, sim_kafkajs_is_idle(k) ? kb_env_random_u64(k->env) % PAUSE_MS_MAX : 0);
}

static struct kb_block *encode(struct sim_kafkajs *k, const struct partition *it)
{
    struct kw_batch_builder builder;
    struct kb_buf value = {0};
    struct kb_block *batch = NULL;
    kw_batch_builder_init(&builder);
    builder.producer_id = k->producer_id;
    builder.producer_epoch = 0;
    builder.base_sequence = it->sequence;
    sim_history_set_sequence(k->options.history, it->record_id, k->producer_id, 0, it->sequence);
    sim_history_value(it->record_id, &value);
    int r = kw_batch_builder_add(&builder, kb_env_wall_ms(k->env),
                                 kw_bytes_of(&it->record_id, sizeof(it->record_id)),
                                 kw_bytes_of(value.data, value.size));
    KB_ASSERT(r == 0);
    r = kw_batch_builder_finish(&builder, &batch);
    KB_ASSERT(r == 0);
    kw_batch_builder_release(&builder);
    kb_buf_release(&value);
    return batch;
}

/* Sends all records whose leader is k->broker. */
static void produce(struct sim_kafkajs *k)
{
    const struct sim_topics *names = k->options.client.topics;
    struct kw_produce_request rq;
    struct kw_produce_request_topic topics[PARTITIONS_MAX] = {0};
    struct kw_produce_request_partition partitions[PARTITIONS_MAX] = {0};
    struct kb_block *batches[PARTITIONS_MAX] = {0};
    k->sent_count = 0;
    for (uint32_t p = 0; p < k->partitions_count; p++) {
        const struct sim_partition_view *view = sim_client_partition(k->client, p);
        uint32_t topic = 0;
        if (!k->partitions[p].has_record || view->leader != k->broker)
            continue;
        int32_t i = k->sent_count++;
        k->sent[i] = p;
        k->partitions[p].leader_epoch = view->leader_epoch;
        batches[i] = encode(k, &k->partitions[p]);
        sim_topics_split(names, p, &topic, &partitions[i].index);
        partitions[i].records = kw_bytes_of(batches[i]->data, batches[i]->size);
        topics[i] = (struct kw_produce_request_topic){.name = kw_str_of(names->topic[topic].name),
                                                      .partition_data = &partitions[i],
                                                      .partition_data_count = 1};
    }
    kw_produce_request_init(&rq);
    rq.acks = -1;
    rq.timeout_ms = PRODUCE_TIMEOUT_MS;
    rq.topic_data = topics;
    rq.topic_data_count = k->sent_count;
    sim_client_call(k->client, k->broker, KW_API_PRODUCE, &rq, on_produced, k);
    for (size_t i = 0; i < PARTITIONS_MAX; i++)
        (void)kb_block_unref(batches[i]);
}

static void on_timer(void *arg)
{
    struct sim_kafkajs *k = arg;
    if (sim_kafkajs_is_idle(k) && !k->stopped)
        begin_send(k, kb_env_random_u64(k->env) | 1);
    if (sim_kafkajs_is_idle(k))
        return;
    k->broker = sim_client_partition(k->client, first_with_record(k))->leader;
    if (k->producer_id < 0)
        ask_for_producer_id(k);
    else if (k->broker < 0)
        retry(k);
    else
        produce(k);
}

void sim_kafkajs_send_to_all(struct sim_kafkajs *k)
{
    begin_send(k, UINT64_MAX);
    sim_client_refresh(k->client);
    kb_timer_arm(k->timer, FIRST_RETRY_MS);
}

void sim_kafkajs_stop(struct sim_kafkajs *k)
{
    k->stopped = true;
}

struct sim_kafkajs *sim_kafkajs_new(struct kb_env *env, const struct sim_kafkajs_options *options)
{
    struct sim_kafkajs *k = kb_new(struct sim_kafkajs);
    k->env = env;
    k->options = *options;
    k->producer_id = -1;
    k->partitions_count = sim_topics_partitions(options->client.topics);
    KB_ASSERT(k->partitions_count <= PARTITIONS_MAX);
    k->client = sim_client_new(env, &options->client);
    sim_client_set_version(k->client, KW_API_PRODUCE, PRODUCE_VERSION);
    k->timer = kb_timer_new(env, on_timer, k);
    sim_kafkajs_send_to_all(k);
    return k;
}

struct sim_kafkajs *sim_kafkajs_free(struct sim_kafkajs *k)
{
    if (k == NULL)
        return NULL;
    (void)sim_client_free(k->client);
    (void)kb_timer_free(k->timer);
    for (uint32_t p = 0; p < k->partitions_count; p++) {
        if (k->partitions[p].has_record)
            sim_history_done(k->options.history, k->partitions[p].record_id, SIM_INFO, -1);
    }
    return kb_free(k);
}
