#include "tests/unit/transactions/producer.h"

#include "proto/kafka/messages_table.h"

enum { PRODUCERS_MAX = 4 };

static struct sim_env *env;
static struct sim_client *clients[PRODUCERS_MAX];
static size_t clients_count;
static struct kb_arena arena; /* holds the last response */

struct producer producer_new(bool v2)
{
    static const struct sim_topics none = {0};
    static const char *const host = "node1";
    struct sim_client_options options = {.topics = &none,
                                         .bootstrap = &host,
                                         .bootstrap_count = 1,
                                         .port = SIM_SOLO_PORT,
                                         .request_timeout_ms = 20000,
                                         .client_id = "test"};
    if (clients_count == 0) {
        env = sim_world_add_env(fleet[1].solo.world, "client");
        kb_arena_init(&arena, 1 << 20);
    }
    ck_assert_uint_lt(clients_count, PRODUCERS_MAX);
    struct sim_client *client = sim_client_new(sim_env_kb(env), &options);
    clients[clients_count++] = client;
    sim_client_refresh(client);
    fleet_run_for(300);
    return (struct producer){
        .client = client, .v2 = v2, .timeout_ms = 60000, .identity = TXN_NO_PRODUCER};
}

void producers_free(void)
{
    while (clients_count > 0)
        (void)sim_client_free(clients[--clients_count]);
    kb_arena_release(&arena);
}

int32_t leader_of(const char *topic)
{
    return meta_image_topic(fleet_node(1)->image, topic)->partitions[0]->leader;
}

struct exchange {
    int16_t key;
    int16_t version;
    bool done;
    void *response;
};

/* Copies the response by encoding and decoding it. */
static void keep_response(void *arg, const void *response)
{
    struct exchange *e = arg;
    struct kb_chain chain = {0};
    struct kw_writer w;
    struct kw_reader rd;
    size_t count = 0;
    const struct kw_message *m = kw_message_table(&count);
    e->done = true;
    if (response == NULL)
        return;
    while (m->api_key != e->key || m->kind != KW_MESSAGE_RESPONSE)
        m++;
    kw_writer_init(&w, &chain);
    m->write(&w, e->version, response);
    ck_assert(kw_writer_finish(&w) == 0 && chain.count == 1);
    const struct kb_slice *s = &chain.slices[0];
    kb_arena_reset(&arena);
    kw_reader_init(&rd, kb_arena_memdup(&arena, s->block->data + s->position, s->size), s->size);
    e->response = kb_arena_alloc(&arena, m->size);
    ck_assert_int_eq(m->read(&rd, e->version, &arena, e->response), 0);
    kb_chain_release(&chain);
}

const void *producer_call(struct producer *p, int32_t broker, int16_t key, int16_t version,
                          const void *request)
{
    struct exchange e = {.key = key, .version = version};
    sim_client_set_version(p->client, key, version);
    sim_client_call(p->client, broker, key, request, keep_response, &e);
    ck_assert(sim_world_run_until_flag(fleet[1].solo.world, &e.done, FLEET_WAIT_MS));
    return e.response;
}

int producer_init(struct producer *p)
{
    struct kw_init_producer_id_request rq = {.transactional_id = APP,
                                             .transaction_timeout_ms = p->timeout_ms,
                                             .producer_id = p->identity.id,
                                             .producer_epoch = p->identity.epoch};
    const struct kw_init_producer_id_response *r = producer_call(
        p, leader_of(NODE_TRANSACTIONS_TOPIC), KW_API_INIT_PRODUCER_ID, p->v2 ? 5 : 3, &rq);
    if (r != NULL && r->error_code == KW_NONE) {
        p->identity = (struct txn_producer){r->producer_id, r->producer_epoch};
        p->sequence = 0;
    }
    return r != NULL ? r->error_code : CLOSED;
}

int producer_add(struct producer *p, const char *topic)
{
    int32_t index = 0;
    struct kw_add_partitions_to_txn_request_topic t = {
        .name = kw_str_of(topic), .partitions = &index, .partitions_count = 1};
    struct kw_add_partitions_to_txn_request rq = {.v3_and_below_transactional_id = APP,
                                                  .v3_and_below_producer_id = p->identity.id,
                                                  .v3_and_below_producer_epoch = p->identity.epoch,
                                                  .v3_and_below_topics = &t,
                                                  .v3_and_below_topics_count = 1};
    const struct kw_add_partitions_to_txn_response *r =
        producer_call(p, leader_of(NODE_TRANSACTIONS_TOPIC), KW_API_ADD_PARTITIONS_TO_TXN, 0, &rq);
    return r != NULL ? r->results_by_topic_v3_and_below->results_by_partition->partition_error_code
                     : CLOSED;
}

int producer_end(struct producer *p, bool commit)
{
    struct kw_end_txn_request rq = {.transactional_id = APP,
                                    .producer_id = p->identity.id,
                                    .producer_epoch = p->identity.epoch,
                                    .committed = commit};
    const struct kw_end_txn_response *r = producer_call(p, leader_of(NODE_TRANSACTIONS_TOPIC),
                                                        KW_API_END_TXN, p->v2 ? 5 : 1, &rq);
    if (r != NULL && r->error_code == KW_NONE && p->v2) {
        p->identity = (struct txn_producer){r->producer_id, r->producer_epoch};
        p->sequence = 0;
    }
    return r != NULL ? r->error_code : CLOSED;
}

static void on_written(void *arg, const void *response)
{
    const struct kw_produce_response *r = response;
    struct write *w = arg;
    w->done = true;
    w->error = r != NULL ? r->responses->partition_responses->error_code : CLOSED;
    w->offset = r != NULL ? r->responses->partition_responses->base_offset : -1;
}

void producer_send(struct producer *p, struct write *ret)
{
    struct kw_batch_builder builder;
    struct kb_block *batch = NULL;
    kw_batch_builder_init(&builder);
    builder.attributes = KW_BATCH_TRANSACTIONAL;
    builder.producer_id = p->identity.id;
    builder.producer_epoch = p->identity.epoch;
    builder.base_sequence = p->sequence++;
    ck_assert_int_eq(kw_batch_builder_add(&builder, kb_env_wall_ms(sim_env_kb(env)),
                                          kw_bytes_of("k", 1), kw_bytes_of("v", 1)),
                     0);
    ck_assert_int_eq(kw_batch_builder_finish(&builder, &batch), 0);
    struct kw_produce_request_partition partition = {
        .records = kw_bytes_of(batch->data, batch->size)};
    struct kw_produce_request_topic topic = {
        .name = KW_STR(ORDERS), .partition_data = &partition, .partition_data_count = 1};
    struct kw_produce_request rq = {.transactional_id = APP,
                                    .acks = -1,
                                    .timeout_ms = 5000,
                                    .topic_data = &topic,
                                    .topic_data_count = 1};
    ret->done = false;
    sim_client_set_version(p->client, KW_API_PRODUCE, p->v2 ? 12 : 7);
    sim_client_call(p->client, leader_of(ORDERS), KW_API_PRODUCE, &rq, on_written, ret);
    kw_batch_builder_release(&builder);
    (void)kb_block_unref(batch);
}

int write_wait(struct write *w)
{
    ck_assert(w->done || sim_world_run_until_flag(fleet[1].solo.world, &w->done, FLEET_WAIT_MS));
    return w->error;
}

int producer_write(struct producer *p)
{
    struct write w;
    producer_send(p, &w);
    return write_wait(&w);
}
