/* Batches that take long to validate or recompress are handled by a job, while the broker serves
 * others. In the simulated world a job starts after the disk's read latency, so a slow disk keeps
 * it pending for as long as a test needs. */
#include "tests/unit/api/calls.h"

enum { JOB_MS = 5000 };

static void delay_jobs(struct scenario *s, int32_t broker, uint32_t ms)
{
    struct sim_disk_settings *disk = sim_disk_settings(call_disk(s, broker));
    disk->read_us_min = disk->read_us_max = ms * 1000;
}

static struct kb_block *zeros(struct scenario *s, int codec, size_t size)
{
    void *value = kb_alloc(size);
    struct kb_block *batch = call_batch(s, codec, value, size);
    (void)kb_free(value);
    return batch;
}

/* Two records of one key, so that compaction must rewrite the batch. */
static struct kb_block *second_version(struct scenario *s, int codec, const void *value,
                                       size_t size)
{
    struct kw_batch_builder builder;
    struct kb_block *batch = NULL;
    int64_t now_ms = kb_env_wall_ms(sim_env_kb(s->client_env));
    kw_batch_builder_init(&builder);
    builder.codec = codec;
    for (size_t i = 0; i < 2; i++)
        ck_assert_int_eq(kw_batch_builder_add(&builder, now_ms, kw_bytes_of("a", 1),
                                              kw_bytes_of(value, i * size)),
                         0);
    ck_assert_int_eq(kw_batch_builder_finish(&builder, &batch), 0);
    kw_batch_builder_release(&builder);
    return batch;
}

/* Compresses better the harder the codec tries. */
static struct kb_block *text(struct scenario *s, int codec)
{
    struct kb_buf value = {0};
    for (uint32_t i = 0, x = 1; i < 10000; i++, x = x * 1103515245 + 12345)
        kb_buf_printf(&value, "item-%u of %u;", (x >> 16) % 50, (x >> 24) % 7);
    struct kb_block *batch = second_version(s, codec, value.data, value.size);
    kb_buf_release(&value);
    return batch;
}

static struct call produce(int32_t broker, const struct kb_block *batch)
{
    return (struct call){
        .api = KW_API_PRODUCE, .broker = broker, .topic = "orders", .batch = batch};
}

/* Takes the batch. */
static int produce_now(struct scenario *s, struct kb_block *batch)
{
    int error = call_run(s, produce(1, batch));
    (void)kb_block_unref(batch);
    return error;
}

/* Send over the second client, and return while the job is pending. Takes the batch. */
static void begin_job(struct scenario *s, struct call *c, struct kb_block *batch)
{
    delay_jobs(s, c->broker, JOB_MS);
    c->batch = batch;
    call_send(s, s->second, c);
    c->batch = kb_block_unref(batch);
    scenario_run_for(s, 500);
    ck_assert(!c->done);
    ck_assert_int_eq(node_partition_log_end(call_partition(s, c->broker, "orders")), 0);
}

START_TEST(job__others_are_served_and_order_is_kept)
{
    static const struct {
        const char *stored;
        int codec;
        size_t size;
    } cases[] = {{"gzip", KW_CODEC_NONE, 200000},
                 {"producer", KW_CODEC_ZSTD, 3 << 20},
                 {"producer", KW_CODEC_NONE, 3 << 20}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct scenario s;
        scenario_start_nodes(&s, 1, 1);
        ck_assert_int_eq(scenario_create(&s, "other"), KW_NONE);
        scenario_set_config(&s, "other", "compression.type", "gzip");
        scenario_set_config(&s, "orders", "compression.type", cases[i].stored);
        scenario_set_config(&s, "orders", "max.message.bytes", "50000000");
        struct call large = produce(1, NULL);
        struct call behind = large;
        struct call other = {.api = KW_API_PRODUCE, .broker = 1, .topic = "other"};
        begin_job(&s, &large, zeros(&s, cases[i].codec, cases[i].size));
        ck_assert_int_eq(call_run(&s, other), KW_NONE); /* small: recompressed without a job */
        ck_assert(!large.done);
        call_send(&s, s.client, &behind);
        ck_assert_int_eq(call_wait(&s, &large), KW_NONE);
        ck_assert_int_eq(call_wait(&s, &behind), KW_NONE);
        ck_assert_int_eq(large.offset, 0);
        ck_assert_int_eq(behind.offset, 1);
        scenario_end(&s);
    }
}
END_TEST

START_TEST(job__abandoned_or_rejected_frees_the_queue)
{
    for (int abandoned = 0; abandoned < 2; abandoned++) {
        struct scenario s;
        struct call large = produce(1, NULL);
        struct call behind = large;
        scenario_start_nodes(&s, 2, 1);
        scenario_set_config(&s, "orders", "compression.type", "uncompressed");
        begin_job(&s, &large, zeros(&s, KW_CODEC_ZSTD, 3 << 20));
        call_send(&s, s.client, &behind);
        scenario_run_for(&s, 100);
        if (abandoned)
            s.second = sim_client_free(s.second);
        else
            ck_assert_int_eq(call_wait(&s, &large), KW_MESSAGE_TOO_LARGE);
        ck_assert_int_eq(call_wait(&s, &behind), KW_NONE);
        ck_assert_int_eq(behind.offset, 0);
        scenario_run_for(&s, JOB_MS);
        scenario_end(&s);
    }
}
END_TEST

START_TEST(job__leadership_ends_meanwhile)
{
    struct scenario s;
    scenario_start(&s, 3);
    struct call large = produce(scenario_leader(&s), NULL);
    begin_job(&s, &large, zeros(&s, KW_CODEC_ZSTD, 3 << 20));
    delay_jobs(&s, large.broker, 1);
    ck_assert(sim_cluster_stop(s.cluster, (uint32_t)large.broker - 1));
    ck_assert_int_eq(call_wait(&s, &large), KW_NOT_LEADER_OR_FOLLOWER);
    scenario_run_for(&s, JOB_MS);
    ck_assert_int_eq(scenario_produce(&s, "next"), KW_NONE);
    ck_assert_int_eq(s.base_offset, 0);
    scenario_end(&s);
}
END_TEST

START_TEST(job__waits_for_memory_and_charges_its_result)
{
    struct scenario s;
    struct call large = produce(1, NULL);
    scenario_start_nodes(&s, 4, 1);
    scenario_set_config(&s, "orders", "compression.type", "uncompressed");
    struct kb_budget *budget = &call_node(&s, 1)->rewrite_budget;
    size_t full = call_node(&s, 1)->config.memory_max_bytes / 10;
    struct kb_block *batch = zeros(&s, KW_CODEC_ZSTD, 900000);
    struct call behind = produce(1, batch);
    begin_job(&s, &large, kb_block_ref(batch));
    delay_jobs(&s, 1, 1);
    call_send(&s, s.client, &behind);
    scenario_run_for(&s, 100);
    kb_budget_charge(budget, full);
    ck_assert_int_eq(call_wait(&s, &large), KW_NONE);
    ck_assert_uint_gt(budget->peak_bytes, full + 900000);
    scenario_run_for(&s, 1000);
    ck_assert(!behind.done);
    kb_budget_give(budget, full);
    ck_assert_int_eq(call_wait(&s, &behind), KW_NONE);
    (void)kb_block_unref(batch);
    scenario_end(&s);
}
END_TEST

static uint64_t stored_bytes(struct scenario *s, const char *key, const char *level)
{
    uint64_t before = call_node(s, 1)->counters.produce_bytes;
    scenario_set_config(s, "orders", key, level);
    ck_assert_int_eq(produce_now(s, text(s, KW_CODEC_NONE)), KW_NONE);
    return call_node(s, 1)->counters.produce_bytes - before;
}

START_TEST(level__applies_to_recompression)
{
    static const char *const cases[][4] = {{"gzip", "compression.gzip.level", "1", "9"},
                                           {"lz4", "compression.lz4.level", "1", "17"},
                                           {"zstd", "compression.zstd.level", "-5", "22"}};
    struct scenario s;
    scenario_start_nodes(&s, 5, 1);
    for (int i = 0; i < 3; i++) {
        scenario_set_config(&s, "orders", "compression.type", cases[i][0]);
        uint64_t low = stored_bytes(&s, cases[i][1], cases[i][2]);
        uint64_t high = stored_bytes(&s, cases[i][1], cases[i][3]);
        ck_assert_uint_lt(high, low / 10 * 9);
    }
    scenario_end(&s);
}
END_TEST

START_TEST(max_decompressed__limits_compressed_records)
{
    struct scenario s;
    scenario_start_nodes(&s, 6, 1);
    scenario_set_config(&s, "orders", "max.decompressed.message.bytes", "1008"); /* 8: its fields */
    for (int codec = 0; codec < KW_CODEC_COUNT; codec++) {
        ck_assert_int_eq(produce_now(&s, zeros(&s, codec, 1000)), KW_NONE);
        ck_assert_int_eq(produce_now(&s, zeros(&s, codec, 1001)),
                         codec == KW_CODEC_NONE ? KW_NONE : KW_INVALID_RECORD);
    }
    scenario_end(&s);
}
END_TEST

/* Compact the topic and return the size of its first batch. */
static size_t compact(struct scenario *s)
{
    struct kb_view segment;
    struct kw_batch first;
    scenario_set_config(s, "orders", "segment.ms", "1");
    scenario_set_config(s, "orders", "cleanup.policy", "compact");
    ck_assert_int_eq(produce_now(s, NULL), KW_NONE);
    scenario_run_for(s, 10000);
    ck_assert_int_eq(sim_disk_view(call_disk(s, 1), SCENARIO_LOG, false, &segment), 0);
    ck_assert_int_eq(kw_batch_parse(segment.data, segment.size, &first), KW_BATCH_WHOLE);
    ck_assert_int_eq(first.last_offset_delta, 1);
    ck_assert_int_eq(first.record_count, 1);
    return first.size;
}

START_TEST(level__applies_to_compaction)
{
    size_t sizes[2];
    for (int i = 0; i < 2; i++) {
        struct scenario s;
        scenario_start_nodes(&s, 7, 1);
        scenario_set_config(&s, "orders", "compression.type", "gzip");
        scenario_set_config(&s, "orders", "compression.gzip.level", i == 0 ? "1" : "9");
        ck_assert_int_eq(produce_now(&s, text(&s, KW_CODEC_GZIP)), KW_NONE);
        sizes[i] = compact(&s);
        scenario_end(&s);
    }
    ck_assert_uint_lt(sizes[1], sizes[0] / 10 * 9);
}
END_TEST

/* Larger than socket.request.max.bytes and than any stored batch, once decompressed. */
START_TEST(huge_record__is_accepted_compacted_and_found_by_time)
{
    enum { SIZE = 130 << 20 };
    struct scenario s;
    struct call search = {
        .api = KW_API_LIST_OFFSETS, .broker = 1, .topic = "orders", .timestamp = 1};
    void *value = kb_alloc(SIZE);
    scenario_start_nodes(&s, 8, 1);
    ck_assert_int_eq(produce_now(&s, second_version(&s, KW_CODEC_ZSTD, value, SIZE)), KW_NONE);
    (void)kb_free(value);
    (void)compact(&s);
    call_send(&s, s.client, &search);
    ck_assert_int_eq(call_wait(&s, &search), KW_NONE);
    ck_assert_int_eq(search.offset, 1);
    scenario_end(&s);
}
END_TEST

UNIT_MAIN("large_batches", level__applies_to_compaction,
          huge_record__is_accepted_compacted_and_found_by_time,
          job__others_are_served_and_order_is_kept, job__abandoned_or_rejected_frees_the_queue,
          job__leadership_ends_meanwhile, job__waits_for_memory_and_charges_its_result,
          level__applies_to_recompression, max_decompressed__limits_compressed_records)
