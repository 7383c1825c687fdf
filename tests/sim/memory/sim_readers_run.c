/* Consumers of a local and of a tiered topic stop reading, and want far more than the response
 * memory of their broker holds. The broker is killed while they still keep it.
 *
 * P54: every client that reads, however slowly, keeps its connection and gets intact records. Only
 * tiered reads may wait, and not for long. Responses stay within their memory. */
#include "tests/sim/memory/sim_readers_run.h"

#include "broker/node/base/state.h"
#include "broker/node/partition/offsets.h"
#include "broker/node/partition/query.h"
#include "proto/kafka/batch.h"
#include "proto/kafka/messages.h"
#include "tests/sim/sim_bucket.h"
#include "tests/sim/sim_result.h"

enum {
    MEMORY_BYTES = 32 << 20,
    BATCHES = 6,
    /* The network takes 256 KiB of a response that nobody reads. */
    VALUE_BYTES_MIN = 330 << 10,
    VALUE_BYTES_MAX = 500 << 10,
    READERS_MAX = 64,
    TICK_MS = 10,
    LOAD_MS = 14000,
    LIMIT_MS = 120000,
    LOCAL_DELAY_MS_MAX = 1000,
    TIERED_DELAY_MS_MAX = 8000,
};

enum topic { LOCAL, TIERED, SMALL, TOPICS };
static const char *const topic_names[TOPICS] = {"local", "tiered", "small"};

enum behaviour {
    HEALTHY,
    SLOW,    /* takes one window of the network at a time */
    STALLED, /* sends a fetch, and reads nothing */
    DEAF,    /* keeps sending fetches, and reads nothing */
};

struct client {
    struct run *run;
    struct sim_client *client;
    enum behaviour behaviour;
    enum topic topic;
    bool asking;
    int64_t offset;
    uint64_t due_ms;  /* since when it has wanted its next records */
    uint64_t read_ms; /* when a slow one next reads */
    uint64_t responses;
};

struct run {
    struct sim_world *world;
    struct sim_cluster *cluster;
    struct kb_env *env;
    struct sim_checks checks;
    struct kb_prng prng;
    struct client writer, readers[READERS_MAX];
    size_t readers_count;
    int32_t max_wait_ms;
    int64_t ends[TOPICS];
    uint64_t now_ms, reads;
};

static uint32_t draw(struct run *r, uint32_t min, uint32_t max)
{
    return (uint32_t)kb_prng_range(&r->prng, min, max);
}

static struct node *broker_of(const struct run *r)
{
    return sim_cluster_node(r->cluster, 0);
}

/* ---- clients ---- */

static void open_client(struct run *r, struct client *c)
{
    static const struct sim_topics no_topics;
    static const char *const host = "node1";
    const struct sim_client_options options = {.topics = &no_topics,
                                               .bootstrap = &host,
                                               .bootstrap_count = 1,
                                               .port = SIM_CLUSTER_PORT,
                                               .request_timeout_ms = LIMIT_MS,
                                               .client_id = "sim"};
    c->run = r;
    c->client = sim_client_new(r->env, &options);
    sim_client_set_version(c->client, KW_API_PRODUCE, 9);
    sim_client_set_version(c->client, KW_API_FETCH, 12);
}

static void call(struct client *c, int16_t api_key, const void *request, sim_answer_fn *fn)
{
    c->asking = true;
    sim_client_call(c->client, SIM_ANY_BROKER, api_key, request, fn, c);
}

static void note_progress(struct client *c)
{
    c->responses++;
    c->due_ms = c->run->now_ms + draw(c->run, 0, 1500);
}

static void on_created(void *arg, const void *response)
{
    ((struct client *)arg)->asking = false;
}

static void create(struct run *r, enum topic which)
{
    struct kw_create_topics_request_config configs[] = {
        {KW_STR("remote.storage.enable"), KW_STR("true")},
        {KW_STR("local.retention.bytes"), KW_STR("0")},
        {KW_STR("segment.ms"), KW_STR("1000")}};
    struct kw_create_topics_request_topic topic = {.name = kw_str_of(topic_names[which]),
                                                   .num_partitions = 1,
                                                   .replication_factor = 1,
                                                   .configs = configs,
                                                   .configs_count = which == TIERED ? 3 : 0};
    struct kw_create_topics_request rq = {.topics = &topic, .topics_count = 1, .timeout_ms = 1000};
    call(&r->writer, KW_API_CREATE_TOPICS, &rq, on_created);
}

static void on_produced(void *arg, const void *response)
{
    struct client *c = arg;
    const struct kw_produce_response *rs = response;
    c->asking = false;
    if (rs != NULL && rs->responses->partition_responses->error_code == KW_NONE) {
        c->run->ends[c->topic]++;
        note_progress(c);
    }
}

static void produce(struct run *r, enum topic which)
{
    static const uint8_t value[VALUE_BYTES_MAX];
    struct kw_batch_builder builder;
    struct kb_block *block = NULL;
    size_t size = which == SMALL ? 1 : draw(r, VALUE_BYTES_MIN, VALUE_BYTES_MAX);
    kw_batch_builder_init(&builder);
    (void)kw_batch_builder_add(&builder, sim_world_wall_ms(r->world), kw_bytes_of("", 0),
                               kw_bytes_of(value, size));
    (void)kw_batch_builder_finish(&builder, &block);
    struct kw_produce_request_partition partition = {
        .records = kw_bytes_of(block->data, block->size)};
    struct kw_produce_request_topic topic = {.name = kw_str_of(topic_names[which]),
                                             .partition_data = &partition,
                                             .partition_data_count = 1};
    struct kw_produce_request rq = {
        .acks = -1, .timeout_ms = LIMIT_MS, .topic_data = &topic, .topic_data_count = 1};
    r->writer.topic = which;
    call(&r->writer, KW_API_PRODUCE, &rq, on_produced);
    kw_batch_builder_release(&builder);
    (void)kb_block_unref(block);
}

static void on_fetched(void *arg, const void *response)
{
    struct client *c = arg;
    struct run *r = c->run;
    const struct kw_fetch_response *rs = response;
    struct kw_batches it;
    struct kw_batch b;
    bool served = rs != NULL && rs->responses->partitions->error_code == KW_NONE;
    sim_check(&r->checks, SIM_CHECK_P54, served || c->behaviour >= STALLED,
              "reader %d is disconnected or refused", (int)(c - r->readers));
    if (!served || c->behaviour >= STALLED)
        return;
    c->asking = false;
    struct kw_bytes bytes = rs->responses->partitions->records;
    if (bytes.size <= 0)
        return;
    kw_batches_init(&it, bytes.data, (size_t)bytes.size);
    for (; kw_batches_next(&it, &b) == KW_BATCHES_ONE; c->offset++, r->reads++)
        sim_check(&r->checks, SIM_CHECK_P54, kw_batch_crc_ok(&b) && b.base_offset == c->offset,
                  "a wrong batch at offset %lld", (long long)c->offset);
    c->offset %= BATCHES;
    note_progress(c);
}

static void fetch(struct client *c)
{
    struct kw_fetch_request_partition partition;
    struct kw_fetch_request_topic topic = {
        .topic = kw_str_of(topic_names[c->topic]), .partitions = &partition, .partitions_count = 1};
    struct kw_fetch_request rq;
    kw_fetch_request_partition_init(&partition);
    kw_fetch_request_init(&rq);
    partition.fetch_offset = c->offset;
    partition.partition_max_bytes = 1 << 20;
    rq.max_wait_ms = c->run->max_wait_ms;
    rq.min_bytes = 1;
    rq.topics = &topic;
    rq.topics_count = 1;
    call(c, KW_API_FETCH, &rq, on_fetched);
}

static void check_delay(struct client *c, const char *who)
{
    uint64_t limit_ms = c->topic == TIERED ? TIERED_DELAY_MS_MAX : LOCAL_DELAY_MS_MAX;
    if (!sim_check(&c->run->checks, SIM_CHECK_P54, c->run->now_ms <= c->due_ms + limit_ms,
                   "a %s of the %s topic has waited for %llu ms", who, topic_names[c->topic],
                   (unsigned long long)limit_ms))
        c->due_ms = c->run->now_ms;
}

static void step_reader(struct client *c)
{
    struct run *r = c->run;
    if (r->now_ms < c->due_ms)
        return;
    if (!c->asking || (c->behaviour == DEAF && draw(r, 0, 50) == 0))
        fetch(c);
    if (c->behaviour == HEALTHY)
        check_delay(c, "consumer");
    if (c->behaviour == SLOW && r->now_ms >= c->read_ms) {
        c->read_ms = r->now_ms + draw(r, 700, 1400);
        sim_client_pause(c->client, false);
        sim_world_run_for(r->world, 0);
    }
    if (c->behaviour != HEALTHY)
        sim_client_pause(c->client, true);
}

/* ---- stages ---- */

static void tick(struct run *r)
{
    sim_world_run_for(r->world, TICK_MS);
    r->now_ms += TICK_MS;
}

/* Sends the next request that the topic needs. */
static bool is_filled(struct run *r, enum topic which)
{
    if (!sim_cluster_is_running(r->cluster, 0) || r->writer.asking)
        return false;
    const struct meta_topic *t = meta_image_topic(broker_of(r)->image, topic_names[which]);
    if (t == NULL)
        create(r, which);
    else if (r->ends[which] < BATCHES)
        produce(r, which);
    const struct node_partition *p = t != NULL ? node_partition_find(broker_of(r), &t->id, 0)
                                               : NULL;
    return !r->writer.asking && node_partition_leads(p) &&
           (which != TIERED || node_partition_local_start(p) == BATCHES);
}

static bool fill(struct run *r)
{
    static const enum topic order[] = {TIERED, SMALL, LOCAL}; /* the last one stays in the cache */
    for (size_t i = 0; i < TOPICS; i++) {
        while (r->now_ms < LIMIT_MS && !is_filled(r, order[i]))
            tick(r);
    }
    return sim_check(&r->checks, SIM_CHECK_LIVE, r->now_ms < LIMIT_MS, "the topics are not filled");
}

static void add_readers(struct run *r, enum behaviour behaviour, enum topic topic, uint32_t count)
{
    uint32_t start_ms = draw(r, 0, 1000);
    uint32_t spread_ms = draw(r, 0, 1) == 0 ? 0 : 3000;
    for (uint32_t i = 0; i < count; i++) {
        KB_ASSERT(r->readers_count < READERS_MAX);
        struct client *c = &r->readers[r->readers_count++];
        *c = (struct client){.behaviour = behaviour, .topic = topic};
        c->offset = draw(r, 0, BATCHES - 1);
        c->due_ms = r->now_ms + start_ms + draw(r, 0, spread_ms);
        open_client(r, c);
    }
}

static void run_load(struct run *r)
{
    const struct kb_flow *flow = &broker_of(r)->flow;
    r->max_wait_ms = draw(r, 0, 1) == 0 ? 500 : 30000;
    for (enum topic t = LOCAL; t <= TIERED; t++) {
        add_readers(r, HEALTHY, t, 1);
        add_readers(r, SLOW, t, 1);
        add_readers(r, STALLED, t, draw(r, 6, t == LOCAL ? 30 : 14));
        add_readers(r, DEAF, t, draw(r, 0, 1));
    }
    r->writer.due_ms = r->now_ms;
    for (uint64_t end_ms = r->now_ms + LOAD_MS; r->now_ms < end_ms; tick(r)) {
        if (!r->writer.asking && r->now_ms >= r->writer.due_ms)
            produce(r, SMALL);
        check_delay(&r->writer, "producer");
        for (size_t i = 0; i < r->readers_count; i++)
            step_reader(&r->readers[i]);
        if (!sim_check(&r->checks, SIM_CHECK_P54, !kb_flow_applies(flow, KB_FLOW_STOP_REQUESTS),
                       "responses exceed their memory"))
            return;
    }
    for (size_t i = 0; i < r->readers_count; i++)
        sim_check(&r->checks, SIM_CHECK_P54,
                  r->readers[i].behaviour >= STALLED || r->readers[i].responses > 0,
                  "reader %zu got no records", i);
}

static void configure(void *arg, uint32_t node, struct node_config *config)
{
    config->memory_max_bytes = MEMORY_BYTES;
    config->tier.enabled = true;
    config->tier.task_interval_ms = 200;
}

void sim_readers_run(const struct sim_run_options *options, struct sim_result *ret)
{
    struct run *r = kb_new(struct run);
    struct sim_story story = {0};
    const struct sim_topics no_topics = {0};
    const struct sim_cluster_options cluster = {.checks = &r->checks,
                                                .topics = &no_topics,
                                                .nodes = 1,
                                                .apis = options->apis,
                                                .apis_count = options->apis_count,
                                                .right_clocks = true,
                                                .adjust = configure};
    r->world = sim_world_new(options->seed);
    sim_story_begin(&story, r->world, options);
    sim_story_watch(&story, &r->checks);
    kb_prng_init(&r->prng, options->seed);
    (void)sim_world_bucket(r->world);
    r->cluster = sim_cluster_new(r->world, &cluster);
    r->env = sim_env_kb(sim_world_add_env(r->world, "clients"));
    open_client(r, &r->writer);
    bool filled = fill(r);
    if (filled && draw(r, 0, 1) == 0) { /* local records then come from the disk */
        sim_cluster_kill(r->cluster, 0, false);
        tick(r);
        sim_cluster_start(r->cluster, 0);
        filled = fill(r);
    }
    if (filled)
        run_load(r);
    sim_result_add_world(ret, r->world);
    sim_result_add_cluster(ret, r->cluster);
    ret->nodes = ret->voters = 1;
    ret->sent = ret->acked = r->writer.responses;
    ret->reads = r->reads;
    ret->hash = sim_world_trace_hash(r->world);
    for (size_t i = 0; i < r->readers_count; i++)
        (void)sim_client_free(r->readers[i].client);
    (void)sim_client_free(r->writer.client);
    (void)sim_cluster_free(r->cluster);
    (void)sim_world_free(r->world);
    sim_result_add_checks(ret, &r->checks, "");
    sim_story_end(&story);
    (void)kb_free(r);
}
