/* Consumers of a tiered topic on whole brokers. The topic is first written and read from the disk.
 * After it has moved to the simulated bucket, every response is compared with that. */
#include "broker/node/partition/inspect.h"
#include "broker/node/base/notices.h"
#include "broker/node/base/shares.h"
#include "broker/node/partition/partition.h"
#include "broker/features/tier/cache.h"
#include "replication/tier/name.h"
#include "tests/sim/sim_bucket.h"
#include "tests/unit/api/calls.h"

#define TOPIC "history"
enum { OFFSETS_MAX = 4000, TRANSACTIONS_MAX = 200, CONSUMERS = 40 };

/* The brokers' settings, and what is written. */
static struct shape {
    uint32_t nodes, object_bytes, batches, value_bytes;
    uint64_t cache_bytes, fetch_bytes_per_s;
} shape;
static const struct shape small_objects = {1, 3000, 120, 200, 0, INT64_MAX};
static const struct shape large_objects = {1, 1 << 20, 150, 10000, 1 << 20, INT64_MAX};

static struct scenario s;
static struct sim_bucket_settings *faults;
static struct model {
    int64_t producer_id;
    int16_t epoch;
    int32_t sequence;
    struct log_aborted_txn aborted[TRANSACTIONS_MAX];
    size_t aborted_count;
    int64_t timestamps[OFFSETS_MAX];
    struct kb_buf bytes;
    size_t positions[OFFSETS_MAX + 1]; /* of each offset's batch */
    int64_t end;
    bool complete;
} model;
static struct {
    int error;
    int64_t offset, timestamp;
    int32_t epoch;
} last;

static struct node_partition *partition(void)
{
    return call_partition(&s, rep_leader(node_partition_inspect(call_partition(&s, 1, TOPIC)).rep),
                          TOPIC);
}

static int32_t leader(void)
{
    return node_partition_node(partition())->config.node_id;
}

static uint64_t now_ms(void)
{
    return sim_world_now_us(s.world) / 1000;
}

/* ---- consuming ---- */

struct consumer {
    struct sim_client *client;
    int32_t broker; /* 0: the leader */
    int64_t offset;
    int32_t max_bytes;
    bool with_orders;
    /* The last response. */
    bool waiting;
    int error;
    int32_t bytes, orders_bytes;
};

static struct sim_client *new_client(void)
{
    const struct sim_client_options options = {.topics = &s.topics,
                                               .bootstrap = s.bootstrap,
                                               .bootstrap_count = 1,
                                               .port = SIM_CLUSTER_PORT,
                                               .request_timeout_ms = 15000,
                                               .client_id = "cold"};
    return sim_client_new(sim_env_kb(s.client_env), &options);
}

static void learn(struct kb_view records)
{
    struct kw_batches it;
    struct kw_batch b;
    kw_batches_init(&it, records.data, records.size);
    while (kw_batches_next(&it, &b) == KW_BATCHES_ONE) {
        for (int64_t i = b.base_offset; i <= kw_batch_last_offset(&b); i++)
            model.positions[i] = model.bytes.size;
        if (kw_batch_is(&b, KW_BATCH_CONTROL))
            model.timestamps[b.base_offset] = b.max_timestamp;
        kb_buf_append(&model.bytes, b.data, b.size);
    }
}

static void check_aborted(const struct kw_fetch_response_partition *p, int64_t from, int64_t to)
{
    int32_t count = 0;
    for (size_t i = 0; i < model.aborted_count; i++) {
        const struct log_aborted_txn *t = &model.aborted[i];
        if (t->first_offset >= to || t->marker_offset < from)
            continue;
        ck_assert_int_lt(count, p->aborted_transactions_count);
        ck_assert_int_eq(p->aborted_transactions[count++].first_offset, t->first_offset);
    }
    ck_assert_int_eq(count, p->aborted_transactions_count);
}

static void on_fetched(void *arg, const void *response)
{
    struct consumer *c = arg;
    const struct kw_fetch_response *r = response;
    ck_assert_ptr_nonnull(r);
    const struct kw_fetch_response_partition *p = r->responses[0].partitions;
    struct kw_batches it;
    struct kw_batch b;
    int64_t from = c->offset;
    c->waiting = false;
    c->error = p->error_code;
    c->bytes = p->records.size;
    c->orders_bytes = c->with_orders ? r->responses[1].partitions[0].records.size : 0;
    if (c->bytes == 0)
        return;
    if (!model.complete)
        learn(kw_bytes_view(p->records));
    ck_assert_int_eq(p->log_start_offset, node_partition_log_start(partition()));
    ck_assert(model.positions[from] + (size_t)c->bytes <= model.bytes.size);
    ck_assert(memcmp(p->records.data, model.bytes.data + model.positions[from], (size_t)c->bytes) ==
              0);
    kw_batches_init(&it, p->records.data, (size_t)p->records.size);
    while (kw_batches_next(&it, &b) == KW_BATCHES_ONE) {
        ck_assert(c->bytes <= c->max_bytes || b.size == (size_t)c->bytes);
        c->offset = kw_batch_last_offset(&b) + 1;
    }
    check_aborted(p, from, c->offset);
}

/* The fetch allows no wait, so only remote.fetch.max.wait.ms holds it. */
static void send_fetch(struct consumer *c)
{
    struct sim_client *client = c->client != NULL ? c->client : s.client;
    struct kw_fetch_request rq;
    struct kw_fetch_request_partition p[2];
    struct kw_fetch_request_topic topics[] = {
        {.topic = KW_STR(TOPIC), .partitions = &p[0], .partitions_count = 1},
        {.topic = KW_STR("orders"), .partitions = &p[1], .partitions_count = 1}};
    kw_fetch_request_init(&rq);
    kw_fetch_request_partition_init(&p[0]);
    p[0].partition_max_bytes = c->max_bytes;
    p[1] = p[0];
    p[0].fetch_offset = c->offset;
    rq.topics = topics;
    rq.topics_count = c->with_orders ? 2 : 1;
    rq.isolation_level = 1;
    rq.rack_id = kw_str_of(c->broker != 0 ? "rack" : "");
    c->waiting = true;
    sim_client_set_version(client, KW_API_FETCH, 12);
    sim_client_call(client, c->broker != 0 ? c->broker : leader(), KW_API_FETCH, &rq, on_fetched,
                    c);
}

/* Returns how long it took. */
static uint64_t fetch(struct consumer *c)
{
    uint64_t began_ms = now_ms();
    send_fetch(c);
    while (c->waiting)
        scenario_run_for(&s, 1);
    return now_ms() - began_ms;
}

static void consume(int64_t from, int64_t to, int32_t max_bytes)
{
    struct consumer c = {.offset = from, .max_bytes = max_bytes};
    for (uint64_t limit_ms = now_ms() + 600000; c.offset < to;) {
        (void)fetch(&c);
        ck_assert_int_eq(c.error, KW_NONE);
        ck_assert_uint_lt(now_ms(), limit_ms);
    }
}

static void on_listed(void *arg, const void *response)
{
    const struct kw_list_offsets_response_partition *p =
        ((const struct kw_list_offsets_response *)response)->topics[0].partitions;
    last.error = p->error_code;
    last.offset = p->offset;
    last.timestamp = p->timestamp;
    last.epoch = p->leader_epoch;
}

static int64_t list_offset(int64_t timestamp, int32_t timeout_ms)
{
    struct kw_list_offsets_request_partition p = {.current_leader_epoch = -1,
                                                  .timestamp = timestamp};
    struct kw_list_offsets_request_topic topic = {
        .name = KW_STR(TOPIC), .partitions = &p, .partitions_count = 1};
    const struct kw_list_offsets_request rq = {
        .replica_id = -1, .topics = &topic, .topics_count = 1, .timeout_ms = timeout_ms};
    sim_client_set_version(s.client, KW_API_LIST_OFFSETS, 11);
    ck_assert(scenario_call(&s, leader(), KW_API_LIST_OFFSETS, &rq, on_listed, NULL));
    return last.offset;
}

/* ---- writing ---- */

static void on_response(void *arg, const void *response)
{
    int16_t api = *(const int16_t *)arg;
    const struct kw_init_producer_id_response *init = response;
    const struct kw_end_txn_response *ended = response;
    const struct kw_produce_response *produced = response;
    const struct kw_delete_records_response *deleted = response;
    if (api == KW_API_FIND_COORDINATOR) {
        last.error = ((const struct kw_find_coordinator_response *)response)->error_code;
    } else if (api == KW_API_INIT_PRODUCER_ID) {
        last.error = init->error_code;
        model.producer_id = init->producer_id;
        model.epoch = init->producer_epoch;
    } else if (api == KW_API_END_TXN) {
        last.error = ended->error_code;
        model.epoch = last.error == KW_NONE ? ended->producer_epoch : model.epoch;
    } else if (api == KW_API_PRODUCE) {
        last.error = produced->responses[0].partition_responses[0].error_code;
    } else if (api == KW_API_DELETE_RECORDS) {
        last.error = deleted->topics[0].partitions[0].error_code;
    } else {
        last.error = ((const struct kw_alter_share_group_offsets_response *)response)->error_code;
    }
}

/* Tries the brokers in turn until one succeeds. */
static void call(int16_t api, int16_t version, const void *request)
{
    sim_client_set_version(s.client, api, version);
    for (uint32_t i = 0; i < 300; i++) {
        if (scenario_call(&s, (int32_t)(i % s.nodes) + 1, api, request, on_response, &api) &&
            last.error == KW_NONE)
            return;
        scenario_run_for(&s, 20);
    }
    ck_abort_msg("API %d fails with %d", api, last.error);
}

/* Two records. Timestamps rise, but unevenly, and are above those of the markers. */
static void produce(bool transactional, struct kb_prng *random)
{
    static const uint8_t value[10000];
    int64_t base_ms = kb_env_wall_ms(sim_env_kb(s.client_env)) / 1000000 * 1000000 + 2000000;
    struct kw_batch_builder b;
    struct kb_block *block = NULL;
    kw_batch_builder_init(&b);
    if (transactional) {
        b.attributes = KW_BATCH_TRANSACTIONAL;
        b.producer_id = model.producer_id;
        b.producer_epoch = model.epoch;
        b.base_sequence = model.sequence;
        model.sequence += 2;
    }
    for (int i = 0; i < 2; i++, model.end++) {
        int64_t peak = model.end == 50 ? 100000 : 0;
        model.timestamps[model.end] = base_ms + model.end + (int64_t)kb_prng_below(random, 40) +
                                      peak;
        ck_assert_int_eq(kw_batch_builder_add(&b, model.timestamps[model.end], (struct kw_bytes){0},
                                              kw_bytes_of(value, shape.value_bytes)),
                         0);
    }
    ck_assert_int_eq(kw_batch_builder_finish(&b, &block), 0);
    struct kw_produce_request_partition p = {.records = kw_bytes_of(block->data, block->size)};
    struct kw_produce_request_topic topic = {
        .name = KW_STR(TOPIC), .partition_data = &p, .partition_data_count = 1};
    call(KW_API_PRODUCE, 12,
         &(struct kw_produce_request){.transactional_id = kw_str_of(transactional ? "tx" : NULL),
                                      .acks = -1,
                                      .timeout_ms = 30000,
                                      .topic_data = &topic,
                                      .topic_data_count = 1});
    (void)kb_block_unref(block);
    kw_batch_builder_release(&b);
}

static bool is_stable(struct scenario *unused)
{
    return node_partition_last_stable(partition()) == model.end;
}

/* Transactions of 15 batches, which span small objects. Every other one is aborted. */
static void write_history(void)
{
    struct kb_prng random;
    kb_prng_init(&random, 1);
    for (int8_t type = 0; type < 2; type++)
        call(KW_API_FIND_COORDINATOR, 3,
             &(struct kw_find_coordinator_request){.key = KW_STR("tx"), .key_type = type});
    call(KW_API_INIT_PRODUCER_ID, 5,
         &(struct kw_init_producer_id_request){.transactional_id = KW_STR("tx"),
                                               .transaction_timeout_ms = 600000,
                                               .producer_id = -1,
                                               .producer_epoch = -1});
    for (uint32_t txn = 0; txn < shape.batches / 15; txn++) {
        int64_t first = model.end;
        for (int i = 0; i < 15; i++)
            produce(i % 3 == 0, &random);
        call(KW_API_END_TXN, 5,
             &(struct kw_end_txn_request){.transactional_id = KW_STR("tx"),
                                          .producer_id = model.producer_id,
                                          .producer_epoch = model.epoch,
                                          .committed = txn % 2 == 0});
        if (txn % 2 == 1)
            model.aborted[model.aborted_count++] =
                (struct log_aborted_txn){.first_offset = first, .marker_offset = model.end};
        model.end++;
        model.sequence = 0;
        scenario_until(&s, is_stable, 5000, "the marker");
    }
    consume(0, model.end, 1 << 20);
    model.complete = true;
}

static void delete_records(int64_t offset)
{
    struct kw_delete_records_request_partition p = {.offset = offset};
    struct kw_delete_records_request_topic topic = {
        .name = KW_STR(TOPIC), .partitions = &p, .partitions_count = 1};
    call(KW_API_DELETE_RECORDS, 2,
         &(struct kw_delete_records_request){
             .topics = &topic, .topics_count = 1, .timeout_ms = 5000});
}

/* ---- the cluster ---- */

static void adjust(uint32_t node, struct node_config *config)
{
    config->tier.enabled = true;
    config->tier.task_interval_ms = 50;
    config->tier.object_bytes = shape.object_bytes;
    config->tier.cache_bytes = shape.cache_bytes;
    config->tier.fetch_bytes_per_s = shape.fetch_bytes_per_s;
    config->retention_check_ms = 200;
}

static void begin_local(struct shape wanted)
{
    shape = wanted;
    model = (struct model){0};
    scenario_start_nodes(&s, 1, shape.nodes);
    for (uint32_t i = 0; i < s.nodes; i++)
        sim_cluster_kill(s.cluster, i, false);
    scenario_run_for(&s, 10);
    faults = sim_bucket_settings(sim_world_bucket(s.world));
    s.adjust = adjust;
    for (uint32_t i = 0; i < s.nodes; i++)
        sim_cluster_start(s.cluster, i);
    scenario_until(&s, scenario_whole, 30000, "the restart");
    ck_assert_int_eq(scenario_create(&s, TOPIC), KW_NONE);
    ck_assert_int_eq(scenario_produce(&s, "local"), KW_NONE);
    write_history();
}

static void enable_tiering(void)
{
    scenario_set_config(&s, TOPIC, "remote.storage.enable", "true");
    scenario_set_config(&s, TOPIC, "local.retention.bytes", "0");
}

static bool is_remote(struct scenario *unused)
{
    for (uint32_t i = 1; i <= s.nodes; i++) {
        if (node_partition_local_start(call_partition(&s, (int32_t)i, TOPIC)) < model.end)
            return false;
    }
    return true;
}

static void begin(struct shape wanted)
{
    begin_local(wanted);
    enable_tiering();
    scenario_until(&s, is_remote, 300000, "local retention");
}

static void end(void)
{
    kb_buf_release(&model.bytes);
    scenario_end(&s);
}

static const struct node_notice *notice(void)
{
    const struct node_notice *n = node_partition_node(partition())->notices;
    while (n != NULL && strcmp(n->key, "tier-read") != 0 && strcmp(n->key, "tier:lost") != 0)
        n = n->next;
    return n;
}

/* The nth of this kind, in the order of offsets. */
static const struct sim_object *stored(enum tier_kind kind, size_t nth)
{
    struct sim_bucket *b = sim_world_bucket(s.world);
    struct tier_name name;
    for (size_t i = 0; i < sim_bucket_count(b); i++) {
        if (tier_name_parse(sim_bucket_at(b, i)->key, &name) == 0 && name.kind == kind &&
            nth-- == 0)
            return sim_bucket_at(b, i);
    }
    return NULL;
}

/* ---- tests ---- */

START_TEST(fetch__gives_the_same_batches_and_transactions_from_any_offset)
{
    begin(small_objects);
    ck_assert_ptr_nonnull(stored(TIER_KIND_OBJECT, 10));
    for (int64_t offset = model.end - 1; offset >= 0; offset--) {
        struct consumer c = {.offset = offset, .max_bytes = (int32_t)(offset * 97 % 9000)};
        (void)fetch(&c);
        ck_assert_int_gt(c.offset, offset);
    }
    consume(0, model.end, 1 << 20);
    scenario_run_for(&s, 20000);
    ck_assert_uint_eq(node_tier_cache_bytes(node_partition_node(partition())), 0);
    end();
}
END_TEST

START_TEST(fetch__continues_while_local_retention_overtakes_it)
{
    begin_local(small_objects);
    sim_cluster_kill(s.cluster, 0, false); /* so that the log's cache is empty */
    scenario_run_for(&s, 10);
    sim_cluster_start(s.cluster, 0);
    scenario_until(&s, scenario_whole, 30000, "the restart");
    struct consumer c = {.client = new_client(), .max_bytes = 1000};
    sim_client_refresh(c.client);
    scenario_run_for(&s, 50);
    struct sim_disk_settings *disk =
        sim_disk_settings(sim_host_disk(sim_cluster_host(s.cluster, 0)));
    const struct sim_disk_settings normal = *disk;
    disk->cold_ppm = 1000000;
    disk->read_us_min = disk->read_us_max = 10000000;
    send_fetch(&c);
    scenario_run_for(&s, 50);
    ck_assert(c.waiting);
    *disk = normal;
    enable_tiering();
    scenario_until(&s, is_remote, 300000, "local retention");
    ck_assert(c.waiting);
    while (c.waiting)
        scenario_run_for(&s, 1);
    ck_assert_int_eq(c.error, KW_NONE);
    (void)sim_client_free(c.client);
    consume(0, 20, 1000);
    end();
}
END_TEST

START_TEST(fetch__from_a_follower_is_sent_to_the_leader)
{
    struct shape three = small_objects;
    three.nodes = 3;
    begin(three);
    struct consumer c = {.broker = leader() % 3 + 1, .max_bytes = 1000};
    (void)fetch(&c);
    ck_assert_int_eq(c.error, KW_NOT_LEADER_OR_FOLLOWER);
    consume(0, model.end, 5000);
    end();
}
END_TEST

START_TEST(slow_bucket__delays_no_local_partition_and_its_download_outlives_the_fetch)
{
    struct consumer c = {.max_bytes = 1000, .with_orders = true};
    begin(small_objects);
    faults->delay_us_min = faults->delay_us_max = 400000;
    ck_assert_uint_lt(fetch(&c), 50);
    ck_assert(c.error == KW_NONE && c.bytes == 0 && c.orders_bytes > 0);
    c.with_orders = false;
    uint64_t took_ms = fetch(&c);
    ck_assert(took_ms >= 500 && took_ms < 550 && c.error == KW_NONE && c.bytes == 0);
    scenario_run_for(&s, 2500);
    ck_assert_uint_lt(fetch(&c), 50);
    ck_assert_int_gt(c.bytes, 0);
    end();
}
END_TEST

START_TEST(slow_consumer__finds_its_downloads_when_it_returns)
{
    struct consumer c = {.max_bytes = 100000, .with_orders = true};
    struct shape roomy = large_objects;
    roomy.cache_bytes = 5 << 20;
    begin(roomy);
    faults->delay_us_min = faults->delay_us_max = 400000; /* more in all than a fetch waits */
    (void)fetch(&c);
    ck_assert_int_eq(c.offset, 0);
    scenario_run_for(&s, 20000);
    ck_assert_uint_lt(fetch(&c), 50);
    ck_assert_int_gt(c.offset, 0);
    for (int i = 0; i < 100 && c.offset < model.end; i++) {
        scenario_run_for(&s, 5000);
        (void)fetch(&c);
    }
    ck_assert_int_eq(c.offset, model.end);
    ck_assert_uint_eq(node_partition_node(partition())->counters.remote_fetch_bytes,
                      model.bytes.size);
    end();
}
END_TEST

START_TEST(slow_consumer__waits_for_the_bucket_after_an_eviction)
{
    struct consumer c = {.max_bytes = 1000, .with_orders = true};
    begin(small_objects);
    struct node *n = node_partition_node(partition());
    faults->delay_us_min = faults->delay_us_max = 20000;
    (void)fetch(&c);
    ck_assert_int_eq(c.offset, 0);
    scenario_run_for(&s, 6000);
    node_tier_cache_applied(n, &(struct meta_delta){.all = true});
    ck_assert_uint_lt(fetch(&c), 500);
    ck_assert(c.offset > 0 && c.orders_bytes > 0);
    end();
}
END_TEST

START_TEST(read_ahead__overlaps_the_downloads_and_repeats_none)
{
    struct shape roomy = large_objects;
    roomy.cache_bytes = 5 << 20;
    begin(roomy);
    faults->delay_us_min = faults->delay_us_max = 500000;
    uint64_t began_ms = now_ms();
    consume(0, model.end, 100000);
    /* One by one, the manifest, 3 footers and 12 chunks would take a second each. */
    ck_assert_uint_lt(now_ms() - began_ms, 9000);
    ck_assert_uint_eq(node_partition_node(partition())->counters.remote_fetch_bytes,
                      model.bytes.size);
    end();
}
END_TEST

START_TEST(throttle__limits_the_downloads)
{
    struct shape slow = large_objects;
    slow.fetch_bytes_per_s = 300000;
    begin(slow);
    uint64_t began_ms = now_ms();
    consume(0, model.end, 1 << 20);
    ck_assert_uint_gt(now_ms() - began_ms, 8500);
    ck_assert_uint_lt(now_ms() - began_ms, 12000);
    end();
}
END_TEST

START_TEST(many_consumers__all_advance_within_the_bound)
{
    struct consumer all[CONSUMERS];
    int64_t goals[CONSUMERS];
    struct shape tiny = large_objects;
    tiny.cache_bytes = 700000;
    begin(tiny);
    faults->delay_us_min = faults->delay_us_max = 20000;
    for (int i = 0; i < CONSUMERS; i++) {
        all[i] = (struct consumer){
            .client = new_client(), .offset = (model.end - 30) * i / CONSUMERS, .max_bytes = 50000};
        goals[i] = all[i].offset + 30;
        sim_client_refresh(all[i].client);
    }
    scenario_run_for(&s, 500);
    for (int ms = 0, busy = 1; busy > 0; ms++) {
        busy = 0;
        for (int i = 0; i < CONSUMERS; i++) {
            if (!all[i].waiting && all[i].offset < goals[i])
                send_fetch(&all[i]);
            busy += all[i].waiting;
        }
        scenario_run_for(&s, 1);
        ck_assert_uint_le(node_tier_cache_bytes(node_partition_node(partition())),
                          tiny.cache_bytes);
        ck_assert_int_lt(ms, 4000); /* no download waits for a reader that has left */
    }
    for (int i = 0; i < CONSUMERS; i++)
        (void)sim_client_free(all[i].client);
    end();
}
END_TEST

START_TEST(cache__takes_its_memory_from_the_other_shares)
{
    struct shape roomy = large_objects;
    roomy.cache_bytes = INT64_MAX;
    begin(roomy);
    struct node *n = node_partition_node(partition());
    n->config.memory_max_bytes = 8 << 20;
    size_t percent = (size_t)(n->config.memory_max_bytes / 100);
    scenario_run_for(&s, 100);
    size_t normal = n->data_budget.limit_bytes;
    for (int64_t offset = 0; offset < model.end; offset += 10) {
        consume(offset, offset + 1, 200000);
        scenario_run_for(&s, 100);
        ck_assert_uint_le(node_tier_cache_bytes(n), NODE_STATE_PERCENT * percent);
    }
    ck_assert_uint_gt(node_tier_cache_bytes(n), 15 * percent);
    ck_assert_uint_lt(n->data_budget.limit_bytes, normal - 3 * percent);
    scenario_run_for(&s, 6000);
    size_t used = NODE_STATE_PERCENT * percent;
    node_tier_cache_fit(n, &used);
    ck_assert_uint_le(used - NODE_STATE_PERCENT * percent, percent);
    scenario_run_for(&s, 20000);
    ck_assert_uint_eq(n->data_budget.limit_bytes, normal);
    end();
}
END_TEST

START_TEST(faults__delay_records_but_never_change_or_skip_them)
{
    begin(small_objects);
    faults->fail_ppm = faults->corrupt_ppm = 250000;
    faults->timeout_ppm = 50000;
    for (int round = 0; round < 3; round++) {
        consume(0, model.end, 2000);
        scenario_run_for(&s, 20000);
    }
    ck_assert_uint_gt(node_partition_node(partition())->counters.corrupt_downloads, 10);
    ck_assert_uint_gt(node_partition_node(partition())->counters.remote_read_errors, 10);
    sim_bucket_heal(sim_world_bucket(s.world));
    end();
}
END_TEST

/* Returns with the consumer at the first offset that cannot be read. */
static void expect_stuck(struct consumer *c, enum node_notice_severity severity, const char *text)
{
    for (uint64_t until_ms = now_ms() + 5000; now_ms() < until_ms;) {
        (void)fetch(c);
        ck_assert_int_eq(c->error, KW_NONE);
    }
    ck_assert_int_eq(c->bytes, 0);
    ck_assert_ptr_nonnull(notice());
    ck_assert_int_eq(notice()->severity, severity);
    ck_assert_ptr_nonnull(strstr(notice()->text, text));
}

START_TEST(lost_object__stops_its_readers_and_is_reported_until_it_returns)
{
    struct consumer c = {.max_bytes = 1 << 20};
    struct shape roomy = large_objects;
    roomy.cache_bytes = 0;
    begin(roomy);
    struct sim_bucket *b = sim_world_bucket(s.world);
    faults->outage = KB_BUCKET_UNREACHABLE;
    expect_stuck(&c, NODE_NOTICE_WARNING, TOPIC "-0");
    sim_bucket_heal(b);
    const struct sim_object *object = stored(TIER_KIND_OBJECT, 1);
    char *key = kb_strdup(object->key);
    struct kb_block *intact = kb_block_copy(object->bytes.data, object->bytes.size);
    size_t first_bytes = stored(TIER_KIND_OBJECT, 0)->bytes.size;
    ck_assert_int_eq(sim_bucket_remove(b, key), 0);
    expect_stuck(&c, NODE_NOTICE_PROBLEM, "is missing");
    ck_assert_uint_lt(model.positions[c.offset], first_bytes);
    ck_assert_uint_gt(model.positions[c.offset], first_bytes - 1000);

    sim_bucket_store(b, key, intact->data, intact->size);
    ck_assert_int_eq(sim_bucket_flip_bit(b, key, 600000, 1), 0);
    scenario_run_for(&s, 2000);
    expect_stuck(&c, NODE_NOTICE_PROBLEM, "corrupt");
    ck_assert_uint_gt(model.positions[c.offset], first_bytes + 600000 - (256 << 10));
    sim_bucket_store(b, key, intact->data, intact->size);
    consume(c.offset, model.end, 1 << 20);
    scenario_run_for(&s, 5000);
    ck_assert_ptr_null(notice());
    (void)kb_block_unref(intact);
    (void)kb_free(key);
    end();
}
END_TEST

static void check_times(int64_t start, int step)
{
    int64_t largest = start;
    for (int64_t i = start; i < model.end; i++)
        largest = model.timestamps[i] > model.timestamps[largest] ? i : largest;
    ck_assert_int_eq(list_offset(-3, 0), largest);
    ck_assert_int_eq(last.timestamp, model.timestamps[largest]);
    ck_assert_int_eq(list_offset(model.timestamps[largest] + 1, 0), -1);
    ck_assert_int_eq(list_offset(0, 0), start);
    for (int64_t i = 0; i < model.end; i += step) {
        int64_t first = start;
        while (first < model.end && model.timestamps[first] < model.timestamps[i])
            first++;
        ck_assert_int_eq(list_offset(model.timestamps[i], 0), first < model.end ? first : -1);
        ck_assert_int_eq(last.error, KW_NONE);
    }
}

static void check_times_around_deletions(int step)
{
    check_times(0, step);
    delete_records(51); /* inside a batch, and just above the largest timestamp */
    check_times(51, step);
    delete_records(model.end - 20);
    check_times(model.end - 20, step);
}

START_TEST(list_offsets__searches_chunks)
{
    begin(large_objects);
    check_times_around_deletions(5);
    end();
}
END_TEST

START_TEST(pages__serve_fetches_and_searches)
{
    begin((struct shape){1, 1024, 840, 300, 0, INT64_MAX});
    ck_assert_ptr_nonnull(stored(TIER_KIND_PAGE, 1));
    consume(0, model.end, 20000);
    check_times_around_deletions(23);
    end();
}
END_TEST

START_TEST(list_offsets__names_the_boundaries_and_survives_the_bucket)
{
    struct kb_prng random;
    kb_prng_init(&random, 2);
    begin_local(small_objects);
    ck_assert(list_offset(-4, 0) == 0 && list_offset(-5, 0) == -1 && list_offset(-6, 0) == -1);
    faults->outage = KB_BUCKET_UNREACHABLE;
    enable_tiering();
    ck_assert(list_offset(-5, 0) == -1 && list_offset(-6, 0) == 0);
    faults->outage = KB_BUCKET_OK;
    scenario_until(&s, is_remote, 300000, "local retention");
    int64_t remote_end = model.end;
    faults->outage = KB_BUCKET_UNREACHABLE;
    produce(false, &random);
    ck_assert(list_offset(-2, 0) == 0 && last.epoch == 0);
    ck_assert_int_eq(list_offset(-4, 0), remote_end);
    ck_assert(list_offset(-5, 0) == remote_end - 1 && last.epoch == 0);
    ck_assert_int_eq(list_offset(-6, 0), remote_end);
    ck_assert(list_offset(INT64_MAX, 0) == -1 && last.error == KW_NONE);
    ck_assert(list_offset(0, 0) == -1 && last.error == KW_KAFKA_STORAGE_ERROR);
    faults->outage = KB_BUCKET_OK;
    faults->delay_us_min = faults->delay_us_max = 400000;
    scenario_run_for(&s, 2000);
    ck_assert(list_offset(0, 1000) == -1 && last.error == KW_REQUEST_TIMED_OUT);
    ck_assert_int_eq(list_offset(0, 0), 0);
    end();
}
END_TEST

static void on_acquired(void *arg, const void *response)
{
    const struct kw_share_fetch_response *r = response;
    ck_assert_int_eq(r->error_code, KW_NONE);
    last.offset = -1;
    if (r->responses_count > 0 && r->responses[0].partitions[0].acquired_records_count > 0)
        last.offset = r->responses[0].partitions[0].acquired_records[0].first_offset;
}

START_TEST(share_fetch__waits_for_the_download)
{
    begin(small_objects);
    struct kw_alter_share_group_offsets_request_partition start = {.start_offset = 7};
    struct kw_alter_share_group_offsets_request_topic altered = {
        .topic_name = KW_STR(TOPIC), .partitions = &start, .partitions_count = 1};
    call(KW_API_ALTER_SHARE_GROUP_OFFSETS, 0,
         &(struct kw_alter_share_group_offsets_request){
             .group_id = KW_STR("workers"), .topics = &altered, .topics_count = 1});
    struct kw_share_fetch_request_partition p = {0};
    struct kw_share_fetch_request_topic topic = {
        .topic_id = *node_partition_topic_id(partition()), .partitions = &p, .partitions_count = 1};
    const struct kw_share_fetch_request rq = {.group_id = KW_STR("workers"),
                                              .member_id = KW_STR("member"),
                                              .max_wait_ms = 10000,
                                              .min_bytes = 1,
                                              .max_bytes = 10000,
                                              .max_records = 10,
                                              .batch_size = 10,
                                              .topics = &topic,
                                              .topics_count = 1};
    faults->outage = KB_BUCKET_UNREACHABLE;
    last.offset = -2;
    scenario_ask(&s, leader(), KW_API_SHARE_FETCH, &rq, on_acquired, NULL);
    scenario_run_for(&s, 2000);
    ck_assert_int_eq(last.offset, -2);
    faults->outage = KB_BUCKET_OK;
    scenario_run_for(&s, 2000);
    ck_assert_int_eq(last.offset, 7);
    end();
}
END_TEST

UNIT_MAIN("api_remote_reads", fetch__gives_the_same_batches_and_transactions_from_any_offset,
          fetch__continues_while_local_retention_overtakes_it,
          fetch__from_a_follower_is_sent_to_the_leader,
          slow_bucket__delays_no_local_partition_and_its_download_outlives_the_fetch,
          slow_consumer__finds_its_downloads_when_it_returns,
          slow_consumer__waits_for_the_bucket_after_an_eviction,
          read_ahead__overlaps_the_downloads_and_repeats_none, throttle__limits_the_downloads,
          many_consumers__all_advance_within_the_bound,
          cache__takes_its_memory_from_the_other_shares,
          faults__delay_records_but_never_change_or_skip_them,
          lost_object__stops_its_readers_and_is_reported_until_it_returns,
          list_offsets__searches_chunks, pages__serve_fetches_and_searches,
          list_offsets__names_the_boundaries_and_survives_the_bucket,
          share_fetch__waits_for_the_download)
