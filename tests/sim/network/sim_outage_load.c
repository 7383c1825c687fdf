#include "tests/sim/network/sim_outage_load.h"

#include "proto/base/assert.h"
#include "proto/base/mem.h"
#include "proto/kafka/batch.h"
#include "proto/kafka/messages.h"
#include "tests/sim/recovery/sim_trash_check.h"

#define TOPIC "orders"

enum {
    OFFSETS_MAX = 16384,
    VALUE_BYTES_MAX = 4096,
    CALL_MS = 30000, /* as in real clients, so that an outage makes no request time out */
    WRITE_EVERY_MS = 100,
    ASK_EVERY_MS = 300,
};

struct client {
    struct sim_outage_load *load;
    struct sim_client *client;
    int32_t partition, broker;
    int16_t acks;
    bool asking;
    int64_t asked_ms, succeeded_ms;
    uint64_t serial; /* a writer's record in flight */
    int64_t offset;  /* a reader's position */
    bool at_end;     /* ... was the high watermark when it asked */
};

struct acked {
    uint64_t serial;
    int32_t partition;
    int16_t acks;
    int64_t offset, at_ms;
};

struct sim_outage_load {
    struct sim_world *world;
    struct sim_cluster *cluster;
    struct sim_checks *checks;
    struct kb_env *env;
    struct client writers[2 * SIM_OUTAGE_PARTITIONS];
    struct client readers[SIM_OUTAGE_PARTITIONS], askers[SIM_OUTAGE_PARTITIONS];
    struct client admin;
    uint32_t value_bytes;
    bool hurries;
    uint64_t serial, acked_total;
    int64_t written_ms; /* the last response to a writer */
    struct acked *acked;
    size_t acked_count, acked_capacity;
    uint64_t read[SIM_OUTAGE_PARTITIONS][OFFSETS_MAX]; /* the serial at each offset */
    struct sim_outage_counts counts;
};

static int64_t now_ms(const struct sim_outage_load *l)
{
    return sim_world_wall_ms(l->world);
}

static int32_t broker_id(const struct sim_outage_load *l, int32_t index)
{
    return (int32_t)sim_cluster_nodes(l->cluster) - index % SIM_OUTAGE_PARTITIONS;
}

const struct meta_partition *sim_outage_partition(const struct sim_outage_load *l, int32_t index)
{
    const struct meta_image *image = sim_trash_newest_image(l->cluster);
    return image != NULL ? meta_topic_partition(meta_image_topic(image, TOPIC), index) : NULL;
}

static void call(struct client *c, int32_t broker, int16_t api_key, const void *request,
                 sim_answer_fn *fn)
{
    c->asking = true;
    c->broker = broker;
    c->asked_ms = now_ms(c->load);
    sim_client_call(c->client, broker, api_key, request, fn, c);
}

static void on_any(void *arg, const void *response)
{
    struct client *c = arg;
    c->asking = false;
    if (response == NULL)
        sim_client_refresh(c->client);
}

/* ---- writers ---- */

static void on_produced(void *arg, const void *response)
{
    struct client *c = arg;
    struct sim_outage_load *l = c->load;
    const struct kw_produce_response *rs = response;
    on_any(c, response);
    l->written_ms = now_ms(l);
    if (rs == NULL || rs->responses->partition_responses->error_code != KW_NONE) {
        l->counts.refused++;
        return;
    }
    int64_t offset = rs->responses->partition_responses->base_offset;
    KB_ASSERT(offset < OFFSETS_MAX);
    kb_array_reserve(l->acked, l->acked_count, l->acked_capacity);
    l->acked[l->acked_count++] = (struct acked){c->serial, c->partition, c->acks, offset,
                                                now_ms(l)};
    l->acked_total++;
    c->succeeded_ms = now_ms(l);
}

static void produce(struct client *c, int32_t leader)
{
    uint8_t value[VALUE_BYTES_MAX] = {0};
    struct kw_batch_builder builder;
    struct kb_block *block = NULL;
    c->serial = ++c->load->serial;
    memcpy(value, &c->serial, sizeof(c->serial));
    kw_batch_builder_init(&builder);
    (void)kw_batch_builder_add(&builder, now_ms(c->load), kw_bytes_of("", 0),
                               kw_bytes_of(value, c->load->value_bytes));
    (void)kw_batch_builder_finish(&builder, &block);
    struct kw_produce_request_partition partition = {
        .index = c->partition, .records = kw_bytes_of(block->data, block->size)};
    struct kw_produce_request_topic topic = {
        .name = KW_STR(TOPIC), .partition_data = &partition, .partition_data_count = 1};
    struct kw_produce_request rq = {
        .acks = c->acks, .timeout_ms = CALL_MS, .topic_data = &topic, .topic_data_count = 1};
    call(c, leader, KW_API_PRODUCE, &rq, on_produced);
    kw_batch_builder_release(&builder);
    (void)kb_block_unref(block);
}

/* ---- readers ---- */

static void on_fetched(void *arg, const void *response)
{
    struct client *c = arg;
    const struct kw_fetch_response *rs = response;
    struct kw_batches it;
    struct kw_batch b;
    on_any(c, response);
    c->at_end = false;
    if (rs == NULL || rs->responses->partitions->error_code != KW_NONE) {
        c->load->counts.refused++;
        return;
    }
    const struct kw_fetch_response_partition *p = rs->responses->partitions;
    kw_batches_init(&it, p->records.data, p->records.size > 0 ? (size_t)p->records.size : 0);
    while (kw_batches_next(&it, &b) == KW_BATCHES_ONE) {
        struct kw_records *records = NULL;
        struct kw_record record;
        int opened = kw_records_open(&b, KW_BATCH_BYTES_MAX, &records);
        KB_ASSERT(opened == 0);
        while (kw_records_next(records, &record) == 1) {
            KB_ASSERT(record.offset < OFFSETS_MAX);
            memcpy(&c->load->read[c->partition][record.offset], record.value.data,
                   sizeof(uint64_t));
            c->offset = record.offset + 1;
        }
        (void)kw_records_close(records);
    }
    c->at_end = c->offset == p->high_watermark;
    c->succeeded_ms = c->asked_ms;
}

static void fetch(struct client *c, int32_t leader)
{
    struct kw_fetch_request_partition partition;
    struct kw_fetch_request_topic topic = {
        .topic = KW_STR(TOPIC), .partitions = &partition, .partitions_count = 1};
    struct kw_fetch_request rq;
    kw_fetch_request_partition_init(&partition);
    kw_fetch_request_init(&rq);
    partition.partition = c->partition;
    partition.fetch_offset = c->offset;
    partition.partition_max_bytes = 1 << 16;
    rq.max_wait_ms = ASK_EVERY_MS;
    rq.min_bytes = 1;
    rq.topics = &topic;
    rq.topics_count = 1;
    call(c, leader, KW_API_FETCH, &rq, on_fetched);
}

static void on_metadata(void *arg, const void *response)
{
    struct client *c = arg;
    const struct kw_metadata_response *rs = response;
    on_any(c, response);
    bool hides = rs == NULL || rs->topics_count != 1;
    for (int32_t i = 0; !hides && i < rs->topics->partitions_count; i++)
        hides = rs->topics->partitions[i].leader_id < 0;
    if (hides) {
        c->load->counts.refused++;
        c->load->counts.last_hidden_ms = now_ms(c->load);
    }
}

static void ask_metadata(struct client *c)
{
    struct kw_metadata_request_topic topic = {.name = KW_STR(TOPIC)};
    struct kw_metadata_request rq = {.topics = &topic, .topics_count = 1};
    call(c, broker_id(c->load, c->partition), KW_API_METADATA, &rq, on_metadata);
}

/* ---- the load ---- */

static void create_topic(struct client *c)
{
    int32_t replicas[SIM_OUTAGE_PARTITIONS][SIM_OUTAGE_PARTITIONS];
    struct kw_create_topics_request_assignment assignments[SIM_OUTAGE_PARTITIONS];
    for (int32_t i = 0; i < SIM_OUTAGE_PARTITIONS; i++) {
        for (int32_t k = 0; k < SIM_OUTAGE_PARTITIONS; k++)
            replicas[i][k] = broker_id(c->load, i + k);
        assignments[i] = (struct kw_create_topics_request_assignment){
            .partition_index = i, .broker_ids = replicas[i], .broker_ids_count = 3};
    }
    struct kw_create_topics_request_config minimum = {KW_STR("min.insync.replicas"), KW_STR("2")};
    struct kw_create_topics_request_topic topic = {.name = KW_STR(TOPIC),
                                                   .configs = &minimum,
                                                   .configs_count = 1,
                                                   .num_partitions = -1,
                                                   .replication_factor = -1,
                                                   .assignments = assignments,
                                                   .assignments_count = SIM_OUTAGE_PARTITIONS};
    struct kw_create_topics_request rq = {.topics = &topic, .topics_count = 1, .timeout_ms = 1000};
    call(c, broker_id(c->load, 0), KW_API_CREATE_TOPICS, &rq, on_any);
}

static void connect_client(struct client *c)
{
    static const char *const hosts[] = {"node1", "node2", "node3"};
    static const struct sim_topics no_topics = {.count = 0};
    const struct sim_client_options options = {.topics = &no_topics,
                                               .bootstrap = hosts,
                                               .bootstrap_count = 3,
                                               .port = SIM_CLUSTER_PORT,
                                               .request_timeout_ms = CALL_MS,
                                               .client_id = "sim"};
    c->client = sim_client_new(c->load->env, &options);
    sim_client_set_version(c->client, KW_API_PRODUCE, 9);
    sim_client_set_version(c->client, KW_API_FETCH, 12);
    sim_client_refresh(c->client);
}

/* The leader if the client may send a request, or -1. It abandons one to a former leader. */
static int32_t turn_of(struct client *c, int64_t every_ms)
{
    int32_t leader = sim_outage_partition(c->load, c->partition)->leader;
    if (c->asking && c->broker != leader && c->acks != 1) {
        sim_client_forget(c->client, c);
        c->asking = false;
    }
    return !c->asking && now_ms(c->load) >= c->asked_ms + every_ms ? leader : -1;
}

void sim_outage_load_tick(struct sim_outage_load *l)
{
    if (sim_outage_partition(l, 0) == NULL) {
        if (!l->askers[0].asking)
            create_topic(&l->askers[0]);
        return;
    }
    for (size_t i = 0; i < sizeof(l->writers) / sizeof(l->writers[0]) && l->value_bytes > 0; i++) {
        struct client *c = &l->writers[i];
        int64_t *pause_ms = &l->counts.pause_ms[c->partition];
        if (c->acks == -1 && now_ms(l) - c->succeeded_ms > *pause_ms)
            *pause_ms = now_ms(l) - c->succeeded_ms;
        int32_t leader = turn_of(c, l->hurries && c->acks == 1 ? 0 : WRITE_EVERY_MS);
        if (leader > 0)
            produce(c, leader);
    }
    for (size_t i = 0; i < SIM_OUTAGE_PARTITIONS; i++) {
        int32_t leader = turn_of(&l->readers[i], WRITE_EVERY_MS);
        if (leader > 0)
            fetch(&l->readers[i], leader);
        if (!l->askers[i].asking && now_ms(l) >= l->askers[i].asked_ms + ASK_EVERY_MS)
            ask_metadata(&l->askers[i]);
    }
}

void sim_outage_load_write(struct sim_outage_load *l, uint32_t bytes)
{
    KB_ASSERT(bytes == 0 || (bytes >= sizeof(uint64_t) && bytes <= VALUE_BYTES_MAX));
    for (size_t i = 0; i < sizeof(l->writers) / sizeof(l->writers[0]) && l->value_bytes == 0; i++)
        l->writers[i].succeeded_ms = now_ms(l);
    l->value_bytes = bytes;
}

void sim_outage_load_hurry(struct sim_outage_load *l, bool hurries)
{
    l->hurries = hurries;
}

void sim_outage_load_reassign(struct sim_outage_load *l, int32_t index, int32_t *replicas,
                              int32_t count)
{
    struct kw_alter_partition_reassignments_request_partition partition = {.partition_index = index,
                                                                           .replicas_count = count};
    partition.replicas = replicas;
    struct kw_alter_partition_reassignments_request_topic topic = {
        .name = KW_STR(TOPIC), .partitions = &partition, .partitions_count = 1};
    struct kw_alter_partition_reassignments_request rq = {.timeout_ms = CALL_MS,
                                                          .allow_replication_factor_change = true,
                                                          .topics = &topic,
                                                          .topics_count = 1};
    call(&l->admin, SIM_ANY_BROKER, KW_API_ALTER_PARTITION_REASSIGNMENTS, &rq, on_any);
}

void sim_outage_load_elect_preferred(struct sim_outage_load *l, int32_t index)
{
    struct kw_elect_leaders_request_topic_partition topic = {
        .topic = KW_STR(TOPIC), .partitions = &index, .partitions_count = 1};
    struct kw_elect_leaders_request rq = {
        .timeout_ms = CALL_MS, .topic_partitions = &topic, .topic_partitions_count = 1};
    call(&l->admin, SIM_ANY_BROKER, KW_API_ELECT_LEADERS, &rq, on_any);
}

bool sim_outage_load_is_read(const struct sim_outage_load *l)
{
    enum { REPLICATED_MS = 500 };
    bool read = l->value_bytes == 0;
    for (size_t i = 0; i < sizeof(l->writers) / sizeof(l->writers[0]); i++)
        read &= !l->writers[i].asking;
    for (size_t i = 0; i < SIM_OUTAGE_PARTITIONS; i++)
        read &= l->readers[i].at_end && l->readers[i].succeeded_ms > l->written_ms + REPLICATED_MS;
    return read;
}

struct sim_outage_counts sim_outage_load_counts(const struct sim_outage_load *l)
{
    struct sim_outage_counts counts = l->counts;
    for (size_t i = 0; i < l->acked_count && sim_outage_load_is_read(l); i++) {
        const struct acked *a = &l->acked[i];
        if (l->read[a->partition][a->offset] == a->serial)
            continue;
        sim_check(l->checks, SIM_CHECK_P1, a->acks == 1, "offset %lld of partition %d is lost",
                  (long long)a->offset, a->partition);
        counts.lost++;
        counts.last_lost_ms = a->at_ms;
    }
    return counts;
}

void sim_outage_load_reset(struct sim_outage_load *l)
{
    l->counts = (struct sim_outage_counts){0};
    l->acked_count = 0;
}

uint64_t sim_outage_load_acked(const struct sim_outage_load *l)
{
    return l->acked_total;
}

static void open_client(struct sim_outage_load *l, struct client *c, int32_t partition,
                        int16_t acks)
{
    *c = (struct client){.load = l, .partition = partition, .acks = acks};
    connect_client(c);
}

struct sim_outage_load *sim_outage_load_new(struct sim_world *w, struct sim_cluster *c,
                                            struct sim_checks *checks)
{
    struct sim_outage_load *l = kb_new(struct sim_outage_load);
    l->world = w;
    l->cluster = c;
    l->checks = checks;
    l->env = sim_env_kb(sim_world_add_env(w, "clients"));
    for (int32_t i = 0; i < SIM_OUTAGE_PARTITIONS; i++) {
        open_client(l, &l->writers[i], i, 1);
        open_client(l, &l->writers[SIM_OUTAGE_PARTITIONS + i], i, -1);
        open_client(l, &l->readers[i], i, 0);
        open_client(l, &l->askers[i], i, 0);
    }
    open_client(l, &l->admin, 0, 0);
    return l;
}

void sim_outage_load_free(struct sim_outage_load *l)
{
    for (size_t i = 0; i < SIM_OUTAGE_PARTITIONS; i++) {
        (void)sim_client_free(l->writers[i].client);
        (void)sim_client_free(l->writers[SIM_OUTAGE_PARTITIONS + i].client);
        (void)sim_client_free(l->readers[i].client);
        (void)sim_client_free(l->askers[i].client);
    }
    (void)sim_client_free(l->admin.client);
    (void)kb_free(l->acked);
    (void)kb_free(l);
}
