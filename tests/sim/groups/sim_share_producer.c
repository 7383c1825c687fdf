#include "proto/base/assert.h"
#include "proto/base/mem.h"
#include "tests/sim/groups/sim_share.h"
#include "tests/sim/txn/sim_txn_wire.h"

#define TRANSACTIONAL_ID KW_STR("dispatcher")

enum { RECORDS_MAX = 6, TIMEOUT_MS = 3000, PAUSE_MS_MAX = 150 };

struct sim_share_producer {
    struct sim_share_context *x;
    struct sim_client *client;
    struct kb_timer *timer;
    int64_t id; /* -1: InitProducerId is next, which aborts an open transaction */
    int16_t epoch;
    int32_t sequences[SIM_SHARE_PARTITIONS];
    int64_t ends[SIM_SHARE_PARTITIONS];
    bool in_transaction, stopping, stopped;
    uint32_t first_record, next_record; /* of the transaction */
    int16_t api_key;                    /* the request in flight */
    uint32_t partition, count;
};

static void set_identity(struct sim_share_producer *p, int64_t id, int16_t epoch)
{
    p->id = id;
    p->epoch = epoch;
    p->in_transaction = false;
    memset(p->sequences, 0, sizeof(p->sequences));
}

static void on_response(void *arg, const void *response)
{
    struct sim_share_producer *p = arg;
    const struct kw_init_producer_id_response *initialized = response;
    const struct kw_end_txn_response *ended = response;
    const struct kw_produce_response *produced = response;
    kb_timer_arm(p->timer, sim_share_draw(p->x, 10, PAUSE_MS_MAX));
    if (sim_txn_error(p->client, p->api_key, response) != KW_NONE) {
        sim_client_refresh(p->client);
        if (p->in_transaction)
            set_identity(p, -1, -1);
    } else if (p->api_key == KW_API_INIT_PRODUCER_ID) {
        set_identity(p, initialized->producer_id, initialized->producer_epoch);
    } else if (p->api_key == KW_API_END_TXN) {
        set_identity(p, ended->producer_id, ended->producer_epoch);
    } else {
        p->ends[p->partition] = produced->responses[0].partition_responses[0].base_offset +
                                p->count;
    }
}

static void send_to(struct sim_share_producer *p, uint32_t partition, int16_t api_key,
                    const void *request)
{
    p->api_key = api_key;
    sim_client_call(p->client, sim_client_partition(p->client, partition)->leader, api_key, request,
                    on_response, p);
}

static struct kb_block *build_batch(struct sim_share_producer *p)
{
    struct kw_batch_builder b;
    struct kb_block *block = NULL;
    kw_batch_builder_init(&b);
    if (p->in_transaction) {
        b.attributes = KW_BATCH_TRANSACTIONAL;
        b.producer_id = p->id;
        b.producer_epoch = p->epoch;
        b.base_sequence = p->sequences[p->partition];
        p->sequences[p->partition] += (int32_t)p->count;
    }
    for (uint32_t i = 0; i < p->count; i++, p->next_record++) {
        uint8_t value[4];
        kb_put_be32(value, sim_share_check_produce(p->x->check, p->in_transaction));
        (void)kw_batch_builder_add(&b, kb_env_wall_ms(p->x->env), (struct kw_bytes){0},
                                   kw_bytes_of(value, sizeof(value)));
    }
    int r = kw_batch_builder_finish(&b, &block);
    KB_ASSERT(r == 0);
    kw_batch_builder_release(&b);
    return block;
}

static void send_batch(struct sim_share_producer *p)
{
    if (!p->in_transaction) {
        p->in_transaction = sim_share_draw(p->x, 0, 3) == 0;
        p->first_record = p->next_record;
    }
    p->partition = sim_share_draw(p->x, 0, SIM_SHARE_PARTITIONS - 1);
    /* The partition is not added yet. */
    if (sim_client_partition(p->client, p->partition)->replica_count == 0) {
        sim_client_refresh(p->client);
        p->partition = 0;
    }
    p->count = sim_share_draw(p->x, 1, RECORDS_MAX);
    struct kb_block *batch = build_batch(p);
    struct kw_produce_request_partition partition = {
        .index = (int32_t)p->partition, .records = kw_bytes_of(batch->data, batch->size)};
    struct kw_produce_request_topic topic = {.name = KW_STR(SIM_SHARE_QUEUE),
                                             .topic_id = sim_client_topic_id(p->client, 0),
                                             .partition_data = &partition,
                                             .partition_data_count = 1};
    struct kw_produce_request rq = {
        .acks = -1, .timeout_ms = 1000, .topic_data = &topic, .topic_data_count = 1};
    if (p->in_transaction)
        rq.transactional_id = TRANSACTIONAL_ID;
    send_to(p, p->partition, KW_API_PRODUCE, &rq);
    (void)kb_block_unref(batch);
}

static void on_timer(void *arg)
{
    struct sim_share_producer *p = arg;
    if (p->id < 0) {
        struct kw_init_producer_id_request rq = {.transactional_id = TRANSACTIONAL_ID,
                                                 .transaction_timeout_ms = TIMEOUT_MS,
                                                 .producer_id = -1,
                                                 .producer_epoch = -1};
        send_to(p, SIM_SHARE_TXN_STATE, KW_API_INIT_PRODUCER_ID, &rq);
    } else if (p->in_transaction && sim_share_draw(p->x, 0, 1) == 0) {
        struct kw_end_txn_request rq = {.transactional_id = TRANSACTIONAL_ID,
                                        .producer_id = p->id,
                                        .producer_epoch = p->epoch,
                                        .committed = sim_share_draw(p->x, 0, 1) == 0};
        if (rq.committed)
            sim_share_check_committing(p->x->check, p->first_record);
        send_to(p, SIM_SHARE_TXN_STATE, KW_API_END_TXN, &rq);
    } else if (p->stopping && !p->in_transaction) {
        p->stopped = true;
    } else {
        send_batch(p);
    }
}

bool sim_share_producer_stop(struct sim_share_producer *p)
{
    p->stopping = true;
    return p->stopped;
}

int64_t sim_share_producer_end(const struct sim_share_producer *p, uint32_t partition)
{
    return p->ends[partition];
}

struct sim_share_producer *sim_share_producer_new(struct sim_share_context *x)
{
    struct sim_share_producer *p = kb_new(struct sim_share_producer);
    p->x = x;
    p->id = -1;
    p->client = sim_client_new(x->env, &x->client);
    p->timer = kb_timer_new(x->env, on_timer, p);
    sim_txn_choose_versions(p->client, true);
    sim_client_refresh(p->client);
    kb_timer_arm(p->timer, PAUSE_MS_MAX);
    return p;
}

struct sim_share_producer *sim_share_producer_free(struct sim_share_producer *p)
{
    if (p == NULL)
        return NULL;
    (void)kb_timer_free(p->timer);
    (void)sim_client_free(p->client);
    return kb_free(p);
}
