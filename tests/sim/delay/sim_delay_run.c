/* A delayed topic is written and read through clock jumps, failovers and all other faults. Each
 * broker has a consumer with a fetch session, so two of them read from followers.
 *
 * P52: by the world's clock, no consumer gets a record before the delay has passed since it was
 * sent. Each gets all acknowledged records, and without faults on time. A mirror does not wait.
 * The latest offset, and without faults the high watermark, is the first one that is not due. */
#include "tests/sim/delay/sim_delay_run.h"

#include "proto/base/assert.h"
#include "proto/base/mem.h"
#include "proto/kafka/batch.h"
#include "proto/kafka/messages.h"
#include "tests/sim/recovery/sim_trash_check.h"
#include "tests/sim/sim_result.h"

#define TOPIC "retry"

enum {
    NODES = 3,
    MIRROR = NODES, /* the last reader */
    RECORDS_MAX = 32768,
    TICK_MS = 10,
    CALL_MS = 3000,
    FETCH_WAIT_MS = 2000,
    LATE_MS = 500,
    FAULTS_MS = 15000,
    LIMIT_MS = 40000,
    DAY_MS = 86400000,
};

struct client {
    struct run *run;
    struct sim_client *client;
    bool asking;
    int64_t asked_ms;
    int32_t session_id, session_epoch;
    int64_t offset, session_offset;
};

/* A record's value is the time at which it was sent. */
struct record {
    int64_t sent_ms, acked_ms; /* 0: not known */
};

struct run {
    struct sim_world *world;
    struct sim_cluster *cluster;
    struct sim_checks checks;
    struct kb_prng prng;
    struct client readers[NODES + 1], writer, lister;
    int64_t delay_ms;
    int64_t rounding_ms; /* once clocks jump: a broker does not notice so small a jump */
    int64_t sending_ms;  /* of the record in flight */
    int64_t calm_ms;     /* records that are sent from then on must not be late */
    bool writing, keeps_nodes_up;
    struct record records[RECORDS_MAX]; /* by offset */
    int64_t acked_end;
    uint64_t sent, acked, reads;
};

static uint32_t below(struct run *r, int64_t count)
{
    return (uint32_t)kb_prng_range(&r->prng, 0, (uint64_t)count - 1);
}

static const struct meta_partition *partition_of(const struct run *r)
{
    const struct meta_image *image = sim_trash_newest_image(r->cluster);
    return image != NULL ? meta_topic_partition(meta_image_topic(image, TOPIC), 0) : NULL;
}

/* The index of the leader's node, or else of any. */
static uint32_t leader_of(struct run *r)
{
    const struct meta_partition *p = partition_of(r);
    return p != NULL && p->leader > 0 ? (uint32_t)p->leader - 1 : below(r, NODES);
}

/* ---- clients ---- */

static void call(struct client *c, uint32_t node, int16_t api_key, const void *request,
                 sim_answer_fn *fn)
{
    c->asking = true;
    c->asked_ms = sim_world_wall_ms(c->run->world);
    sim_client_call(c->client, (int32_t)node + 1, api_key, request, fn, c);
}

static void on_any(void *arg, const void *response)
{
    struct client *c = arg;
    c->asking = false;
    if (response == NULL)
        sim_client_refresh(c->client);
}

static struct record *note_record(struct run *r, int64_t offset, int64_t sent_ms)
{
    KB_ASSERT(offset < RECORDS_MAX);
    struct record *record = &r->records[offset];
    sim_check(&r->checks, SIM_CHECK_P1, record->sent_ms == 0 || record->sent_ms == sent_ms,
              "offset %lld has had two records", (long long)offset);
    record->sent_ms = sent_ms;
    return record;
}

static void on_produced(void *arg, const void *response)
{
    struct run *r = ((struct client *)arg)->run;
    const struct kw_produce_response *rs = response;
    on_any(arg, response);
    if (rs == NULL || rs->responses->partition_responses->error_code != KW_NONE)
        return;
    int64_t offset = rs->responses->partition_responses->base_offset;
    note_record(r, offset, r->sending_ms)->acked_ms = sim_world_wall_ms(r->world);
    r->acked_end = offset + 1;
    r->acked++;
}

/* The producer's own timestamp is long past, and must not count. */
static void produce(struct run *r)
{
    struct kw_batch_builder builder;
    struct kb_block *block = NULL;
    r->sending_ms = sim_world_wall_ms(r->world);
    r->sent++;
    kw_batch_builder_init(&builder);
    (void)kw_batch_builder_add(&builder, r->sending_ms - DAY_MS, kw_bytes_of("", 0),
                               kw_bytes_of(&r->sending_ms, sizeof(r->sending_ms)));
    (void)kw_batch_builder_finish(&builder, &block);
    struct kw_produce_request_partition partition = {
        .records = kw_bytes_of(block->data, block->size)};
    struct kw_produce_request_topic topic = {
        .name = KW_STR(TOPIC), .partition_data = &partition, .partition_data_count = 1};
    struct kw_produce_request rq = {
        .acks = -1, .timeout_ms = CALL_MS / 2, .topic_data = &topic, .topic_data_count = 1};
    call(&r->writer, leader_of(r), KW_API_PRODUCE, &rq, on_produced);
    kw_batch_builder_release(&builder);
    (void)kb_block_unref(block);
}

static void check_end(struct client *c, int64_t end, const char *what)
{
    struct run *r = c->run;
    KB_ASSERT(end >= 0 && end < RECORDS_MAX);
    const struct record *next = &r->records[end];
    int64_t last_ms = end > 0 ? r->records[end - 1].sent_ms : 0;
    bool early = sim_world_wall_ms(r->world) - last_ms < r->delay_ms - r->rounding_ms;
    bool late = next->sent_ms >= r->calm_ms && next->acked_ms != 0 &&
                c->asked_ms - next->acked_ms > r->delay_ms + LATE_MS;
    sim_check(&r->checks, SIM_CHECK_P52, !early && !late, "the %s %lld %s", what, (long long)end,
              early ? "includes a waiting record" : "omits a record that is due");
}

static void on_listed(void *arg, const void *response)
{
    const struct kw_list_offsets_response *rs = response;
    on_any(arg, response);
    if (rs != NULL && rs->topics->partitions->error_code == KW_NONE)
        check_end(arg, rs->topics->partitions->offset, "latest offset");
}

static void list_latest(struct run *r)
{
    struct kw_list_offsets_request_partition partition = {.current_leader_epoch = -1,
                                                          .timestamp = -1};
    struct kw_list_offsets_request_topic topic = {
        .name = KW_STR(TOPIC), .partitions = &partition, .partitions_count = 1};
    struct kw_list_offsets_request rq = {.replica_id = -1, .topics = &topic, .topics_count = 1};
    call(&r->lister, leader_of(r), KW_API_LIST_OFFSETS, &rq, on_listed);
}

static void check_delivery(struct client *c, int64_t offset, int64_t sent_ms)
{
    struct run *r = c->run;
    const struct record *record = note_record(r, offset, sent_ms);
    int64_t now_ms = sim_world_wall_ms(r->world);
    int64_t delay_ms = c == &r->readers[MIRROR] ? 0 : r->delay_ms;
    bool early = now_ms - sent_ms < delay_ms - r->rounding_ms;
    bool late = sent_ms >= r->calm_ms && record->acked_ms != 0 &&
                now_ms - record->acked_ms > delay_ms + LATE_MS;
    sim_check(&r->checks, SIM_CHECK_P52, !early && !late && offset == c->offset,
              "reader %d at offset %lld gets offset %lld after %lld ms, with a delay of %lld ms",
              (int)(c - r->readers), (long long)c->offset, (long long)offset,
              (long long)(now_ms - sent_ms), (long long)delay_ms);
    c->offset = offset + 1;
    r->reads++;
}

static void take_batch(struct client *c, const struct kw_batch *b)
{
    struct kw_records *records = NULL;
    struct kw_record record;
    int64_t sent_ms = 0;
    int opened = kw_records_open(b, KW_BATCH_BYTES_MAX, &records);
    KB_ASSERT(opened == 0);
    while (kw_records_next(records, &record) == 1) {
        KB_ASSERT(record.value.size == sizeof(sent_ms));
        memcpy(&sent_ms, record.value.data, sizeof(sent_ms));
        check_delivery(c, record.offset, sent_ms);
    }
    (void)kw_records_close(records);
}

static void on_fetched(void *arg, const void *response)
{
    struct client *c = arg;
    const struct kw_fetch_response *rs = response;
    struct kw_batches it;
    struct kw_batch b;
    on_any(c, response);
    c->session_id = rs != NULL && rs->error_code == KW_NONE ? rs->session_id : 0;
    c->session_epoch = c->session_id != 0 ? c->session_epoch + 1 : 0;
    if (rs == NULL || rs->responses_count == 0 || rs->responses->partitions->records.size <= 0)
        return;
    if (c != &c->run->readers[MIRROR] && c->asked_ms >= c->run->calm_ms)
        check_end(c, rs->responses->partitions->high_watermark, "high watermark");
    struct kw_bytes bytes = rs->responses->partitions->records;
    kw_batches_init(&it, bytes.data, (size_t)bytes.size);
    while (kw_batches_next(&it, &b) == KW_BATCHES_ONE && kw_batch_crc_ok(&b))
        take_batch(c, &b);
}

static void fetch(struct client *c, uint32_t node)
{
    struct kw_fetch_request_partition partition;
    struct kw_fetch_request_topic topic = {
        .topic = KW_STR(TOPIC), .partitions = &partition, .partitions_count = 1};
    struct kw_fetch_request rq;
    kw_fetch_request_partition_init(&partition);
    kw_fetch_request_init(&rq);
    partition.fetch_offset = c->offset;
    partition.partition_max_bytes = 1 << 16;
    rq.max_wait_ms = FETCH_WAIT_MS;
    rq.min_bytes = 1;
    rq.isolation_level = (int8_t)(node % 2);
    rq.rack_id = KW_STR("any");
    rq.session_id = c->session_id;
    rq.session_epoch = c->session_epoch;
    rq.topics = &topic;
    rq.topics_count = c->session_epoch == 0 || c->offset != c->session_offset;
    c->session_offset = c->offset;
    call(c, node, KW_API_FETCH, &rq, on_fetched);
}

/* ---- stages ---- */

static void run_for(struct run *r, int64_t duration_ms)
{
    for (int64_t ms = 0; ms < duration_ms; ms += TICK_MS) {
        for (uint32_t i = 0; i < NODES && r->keeps_nodes_up; i++)
            sim_cluster_start(r->cluster, i);
        for (uint32_t i = 0; i <= MIRROR && r->sent > 0; i++) {
            if (!r->readers[i].asking)
                fetch(&r->readers[i], i % NODES);
        }
        if (r->writing && !r->writer.asking && below(r, 4) == 0)
            produce(r);
        if (r->sent > 0 && !r->lister.asking && below(r, 8) == 0)
            list_latest(r);
        sim_world_run_for(r->world, TICK_MS);
    }
}

static bool await(struct run *r, bool (*is_done)(struct run *), enum sim_check_id id,
                  const char *what)
{
    bool done = false;
    for (uint64_t ms = 0; ms < LIMIT_MS && !(done = is_done(r)); ms += 100)
        run_for(r, 100);
    sim_world_note(r->world, "waited until %s", what);
    return sim_check(&r->checks, id, done, "not in time: %s", what);
}

static bool is_whole(struct run *r)
{
    bool whole = partition_of(r) != NULL && partition_of(r)->isr_count == NODES;
    for (uint32_t i = 0; i < NODES; i++)
        whole &= sim_cluster_is_member(r->cluster, i);
    return whole;
}

static bool is_created(struct run *r)
{
    char *delay = kb_asprintf("%lld", (long long)r->delay_ms);
    struct kw_create_topics_request_config configs[] = {
        {KW_STR("kvorum.delivery.delay.ms"), kw_str_of(delay)},
        {KW_STR("index.interval.bytes"), KW_STR("200")},
        {KW_STR("segment.ms"), KW_STR("2500")}};
    struct kw_create_topics_request_topic topic = {.name = KW_STR(TOPIC),
                                                   .num_partitions = 1,
                                                   .replication_factor = NODES,
                                                   .configs = configs,
                                                   .configs_count = 3};
    struct kw_create_topics_request rq = {.topics = &topic, .topics_count = 1, .timeout_ms = 1000};
    if (!r->writer.asking && partition_of(r) == NULL)
        call(&r->writer, leader_of(r), KW_API_CREATE_TOPICS, &rq, on_any);
    (void)kb_free(delay);
    return is_whole(r);
}

static bool is_read(struct run *r)
{
    bool read = !r->writer.asking;
    for (uint32_t i = 0; i <= MIRROR; i++)
        read &= r->readers[i].offset >= r->acked_end;
    return read;
}

/* Only time makes the last records due, because nothing is appended after them. */
static bool deliver_on_time(struct run *r)
{
    if (!await(r, is_whole, SIM_CHECK_LIVE, "the cluster is whole"))
        return false;
    r->writing = true;
    run_for(r, CALL_MS); /* requests that were lost time out */
    uint64_t acked = r->acked;
    r->calm_ms = sim_world_wall_ms(r->world);
    run_for(r, 1500);
    r->writing = false;
    bool read = await(r, is_read, SIM_CHECK_P52, "all records are read");
    r->calm_ms = INT64_MAX;
    return read && sim_check(&r->checks, SIM_CHECK_LIVE, r->acked > acked, "nothing is written");
}

/* The leader's clock jumps while records wait. It then jumps back, or brokers restart. */
static void jump_clock(struct run *r)
{
    uint32_t leader = leader_of(r);
    struct sim_host *host = sim_cluster_host(r->cluster, leader);
    int64_t range_ms = below(r, 2) == 0 ? DAY_MS : r->delay_ms;
    sim_host_set_clock_skew(host, (int64_t)below(r, 2 * range_ms) - range_ms);
    run_for(r, below(r, r->delay_ms));
    uint32_t ending = below(r, 4);
    for (uint32_t i = 0; i < NODES; i++) {
        if (ending == 0 || (ending == 1 && i == leader))
            sim_cluster_kill(r->cluster, i, below(r, 2) == 0);
    }
    if (ending == 2)
        (void)sim_cluster_stop(r->cluster, leader);
    sim_host_set_clock_skew(host, 0);
    run_for(r, 1000);
}

/* A majority outvotes one wrong clock. Only this leaves append times in the future. */
static void set_all_clocks_back(struct run *r)
{
    r->writing = true;
    run_for(r, 300);
    r->writing = false;
    for (uint32_t i = 0; i < NODES; i++)
        sim_host_set_clock_skew(sim_cluster_host(r->cluster, i), -DAY_MS);
    (void)await(r, is_read, SIM_CHECK_P52, "records from the future are read");
}

static void run_stages(struct run *r, struct sim_faults **ret_faults)
{
    if (!await(r, is_created, SIM_CHECK_LIVE, "the topic is created") || !deliver_on_time(r))
        return;
    r->writing = true;
    r->rounding_ms = 5;
    for (int i = 0; i < 4; i++) {
        run_for(r, 500);
        jump_clock(r);
        if (!await(r, is_whole, SIM_CHECK_LIVE, "the brokers are back"))
            return;
    }
    r->keeps_nodes_up = false;
    *ret_faults = sim_faults_new(r->world, r->cluster, 100, FAULTS_MS);
    run_for(r, FAULTS_MS);
    sim_faults_heal(*ret_faults);
    r->keeps_nodes_up = true;
    r->writing = false;
    if (await(r, is_read, SIM_CHECK_P52, "all records are read after the faults") &&
        deliver_on_time(r))
        set_all_clocks_back(r);
}

/* ---- life ---- */

static const struct sim_topics no_topics = {.count = 0};

static void open_client(struct run *r, struct client *c, struct kb_env *env, const char *id)
{
    static const char *const hosts[] = {"node1", "node2", "node3"};
    const struct sim_client_options options = {.topics = &no_topics,
                                               .bootstrap = hosts,
                                               .bootstrap_count = NODES,
                                               .port = SIM_CLUSTER_PORT,
                                               .request_timeout_ms = CALL_MS,
                                               .client_id = id};
    *c = (struct client){.run = r, .client = sim_client_new(env, &options)};
    sim_client_set_version(c->client, KW_API_PRODUCE, 9);
    sim_client_set_version(c->client, KW_API_FETCH, 12);
    sim_client_refresh(c->client);
}

void sim_delay_run(const struct sim_run_options *options, struct sim_result *ret)
{
    struct run *r = kb_new(struct run);
    struct sim_story story = {0};
    struct sim_faults *faults = NULL;
    const struct sim_cluster_options cluster = {.checks = &r->checks,
                                                .topics = &no_topics,
                                                .nodes = NODES,
                                                .apis = options->apis,
                                                .apis_count = options->apis_count,
                                                .right_clocks = true};
    r->world = sim_world_new(options->seed);
    r->keeps_nodes_up = true;
    r->calm_ms = INT64_MAX;
    sim_story_begin(&story, r->world, options);
    sim_story_watch(&story, &r->checks);
    kb_prng_init(&r->prng, options->seed);
    r->delay_ms = 1 + below(r, options->seed % 4 == 0 ? 300 : 6000);
    r->cluster = sim_cluster_new(r->world, &cluster);
    struct kb_env *env = sim_env_kb(sim_world_add_env(r->world, "clients"));
    for (uint32_t i = 0; i <= MIRROR; i++)
        open_client(r, &r->readers[i], env, i == MIRROR ? "kvorum-mirror-sim" : "sim");
    open_client(r, &r->writer, env, "sim");
    open_client(r, &r->lister, env, "sim");
    run_stages(r, &faults);
    sim_result_add_world(ret, r->world);
    sim_result_add_cluster(ret, r->cluster);
    sim_result_add_faults(ret, faults);
    ret->nodes = ret->voters = NODES;
    ret->sent = r->sent;
    ret->acked = r->acked;
    ret->reads = r->reads;
    ret->hash = sim_world_trace_hash(r->world);
    for (uint32_t i = 0; i <= MIRROR; i++)
        (void)sim_client_free(r->readers[i].client);
    (void)sim_client_free(r->writer.client);
    (void)sim_client_free(r->lister.client);
    (void)sim_cluster_free(r->cluster);
    (void)sim_world_free(r->world);
    (void)sim_faults_free(faults);
    sim_result_add_checks(ret, &r->checks, "");
    sim_story_end(&story);
    (void)kb_free(r);
}
