/* A client sends several requests on one connection while the broker's disk is stalled. */
#include "broker/node/request/client.h"
#include "tests/unit/api/calls.h"

enum { STALL_MS = 500 };

static const struct call produce = {.api = KW_API_PRODUCE, .broker = 1, .topic = "orders"};
static const struct call list = {.api = KW_API_LIST_OFFSETS, .broker = 1, .topic = "orders"};

static void start(struct scenario *s)
{
    struct call c = list;
    scenario_start_nodes(s, 1, 1);
    call_send(s, s->second, &c);
    ck_assert_int_eq(call_wait(s, &c), KW_NONE);
    sim_disk_stall(call_disk(s, 1), STALL_MS);
}

static int64_t appended(struct scenario *s)
{
    return node_partition_log_end(call_partition(s, 1, "orders"));
}

static void send_all(struct scenario *s, struct call *calls, int count)
{
    for (int i = 0; i < count; i++)
        call_send(s, s->second, &calls[i]);
    scenario_run_for(s, STALL_MS / 2);
    for (int i = 0; i < count; i++)
        ck_assert(!calls[i].done);
}

static void expect_offset(struct scenario *s, struct call *c, int64_t offset)
{
    ck_assert_int_eq(call_wait(s, c), KW_NONE);
    ck_assert_int_eq(c->offset, offset);
}

/* Send count requests; returns how many were appended before the first response. */
static int64_t depth(struct scenario *s, int count, const struct kb_block *batch)
{
    struct call calls[2 * NODE_PIPELINE_REQUESTS_MAX];
    for (int i = 0; i < count; i++) {
        calls[i] = produce;
        calls[i].batch = batch;
    }
    send_all(s, calls, count);
    int64_t early = appended(s);
    for (int i = 0; i < count; i++)
        expect_offset(s, &calls[i], i);
    return early;
}

static struct kb_block *zeros(struct scenario *s, size_t size)
{
    uint8_t *value = kb_new_array(uint8_t, size);
    struct kb_block *batch = call_batch(s, KW_CODEC_ZSTD, value, size);
    (void)kb_free(value);
    return batch;
}

static void ignore(void *arg, const void *response)
{
}

START_TEST(pipeline__appends_up_to_the_request_limit)
{
    struct scenario s;
    start(&s);
    ck_assert_int_eq(depth(&s, 2 * NODE_PIPELINE_REQUESTS_MAX, NULL), NODE_PIPELINE_REQUESTS_MAX);
    scenario_end(&s);
}
END_TEST

/* Whatever is appended during the stall is written again if the leader then fails. */
START_TEST(pipeline__without_idempotence_stops_growing_in_a_stall)
{
    enum { COUNT = 40, GAP_MS = 5 };
    for (int idempotent = 0; idempotent < 2; idempotent++) {
        struct scenario s;
        start(&s);
        for (int i = 0; i < COUNT; i++) {
            struct scenario_record record = {
                .value = "v", .producer_id = idempotent ? 1 : -1, .sequence = i, .acks = -1};
            scenario_send(&s, 1, &record, ignore, NULL);
            scenario_run_for(&s, GAP_MS);
        }
        scenario_run_for(&s, 50);
        if (idempotent)
            ck_assert_int_eq(appended(&s), COUNT);
        else
            ck_assert_int_le(appended(&s), 5);
        scenario_run_for(&s, STALL_MS);
        ck_assert_int_eq(appended(&s), COUNT);
        scenario_end(&s);
    }
}
END_TEST

START_TEST(pipeline__limits_decompressed_bytes)
{
    struct scenario s;
    start(&s);
    struct kb_block *batch = zeros(&s, NODE_PIPELINE_BYTES_MAX / 32);
    int64_t early = depth(&s, 40, batch);
    ck_assert_int_gt(early, 5);
    ck_assert_int_le(early, 32);
    (void)kb_block_unref(batch);
    scenario_end(&s);
}
END_TEST

START_TEST(pipeline__of_small_requests_continues_beside_large_ones)
{
    enum { LARGE = 40, SMALL = 5 };
    struct scenario s;
    struct call calls[LARGE + SMALL];
    start(&s);
    struct kb_block *batch = zeros(&s, NODE_PIPELINE_BYTES_MAX / 32);
    for (int i = 0; i < LARGE + SMALL; i++) {
        calls[i] = produce;
        calls[i].batch = i < LARGE ? batch : NULL;
    }
    send_all(&s, calls, LARGE);
    int64_t large = appended(&s);
    ck_assert_int_lt(large, LARGE);
    for (int i = LARGE; i < LARGE + SMALL; i++)
        call_send(&s, s.client, &calls[i]);
    scenario_run_for(&s, STALL_MS / 4);
    ck_assert_int_eq(appended(&s), large + SMALL);
    for (int i = 0; i < LARGE + SMALL; i++)
        ck_assert_int_eq(call_wait(&s, &calls[i]), KW_NONE);
    (void)kb_block_unref(batch);
    scenario_end(&s);
}
END_TEST

START_TEST(pipeline__is_off_while_memory_is_short)
{
    for (int i = 0; i < 2; i++) {
        struct scenario s;
        start(&s);
        struct node *n = call_node(&s, 1);
        struct kb_budget *budget = i == 0 ? &n->flow.requests : &n->flow.responses_;
        size_t bytes = budget->limit_bytes * (i == 0 ? 2 : 3) / 4 + 1;
        kb_budget_charge(budget, bytes);
        ck_assert_int_eq(depth(&s, 5, NULL), 1);
        kb_budget_give(budget, bytes);
        scenario_end(&s);
    }
}
END_TEST

START_TEST(pipeline__other_requests_see_exactly_the_earlier_writes)
{
    struct scenario s;
    struct call calls[] = {produce, produce, list, produce};
    start(&s);
    send_all(&s, calls, 4);
    ck_assert_int_eq(appended(&s), 2);
    expect_offset(&s, &calls[2], 2);
    expect_offset(&s, &calls[3], 2);
    scenario_end(&s);
}
END_TEST

START_TEST(pipeline__errors_keep_their_place)
{
    struct scenario s;
    struct call calls[] = {produce, produce, produce, produce};
    calls[1].timeout_ms = 10;
    calls[2].topic = "absent";
    start(&s);
    send_all(&s, calls, 4);
    ck_assert_int_eq(appended(&s), 2);
    expect_offset(&s, &calls[0], 0);
    ck_assert_int_eq(call_wait(&s, &calls[1]), KW_REQUEST_TIMED_OUT);
    ck_assert_int_eq(call_wait(&s, &calls[2]), KW_UNKNOWN_TOPIC_OR_PARTITION);
    expect_offset(&s, &calls[3], 2);
    scenario_end(&s);
}
END_TEST

START_TEST(pipeline__keeps_order_across_a_validation_job_and_acks_0)
{
    struct scenario s;
    struct call calls[] = {produce, produce, produce, produce};
    start(&s);
    struct kb_block *batch = zeros(&s, 6 << 20);
    calls[1].batch = batch;
    calls[2].no_acks = true;
    send_all(&s, calls, 4);
    expect_offset(&s, &calls[1], 1);
    expect_offset(&s, &calls[3], 3);
    (void)kb_block_unref(batch);
    scenario_end(&s);
}
END_TEST

static void start_with_workers(struct scenario *s)
{
    start(s);
    call_node(s, 1)->env->cpu_threads = 4;
    call_node(s, 1)->env->handover_bytes = 0;
}

/* The first batch turns out to be large, so it finishes last. */
static void check_order(size_t handover_bytes)
{
    struct scenario s;
    struct call calls[] = {produce, produce, produce, produce, list};
    start_with_workers(&s);
    call_node(&s, 1)->env->handover_bytes = handover_bytes;
    struct kb_block *large = zeros(&s, 6 << 20);
    struct kb_block *corrupt = zeros(&s, 100);
    corrupt->data[corrupt->size - 1] ^= 1;
    calls[0].batch = large;
    calls[2].batch = corrupt;
    struct kb_budget *results = &call_node(&s, 1)->rewrite_budget;
    kb_budget_charge(results, 1 << 30); /* holds large batches back */
    send_all(&s, calls, 5);
    ck_assert_int_eq(appended(&s), 0);
    kb_budget_give(results, 1 << 30);
    expect_offset(&s, &calls[0], 0);
    expect_offset(&s, &calls[1], 1);
    ck_assert_int_eq(call_wait(&s, &calls[2]), KW_CORRUPT_MESSAGE);
    expect_offset(&s, &calls[3], 2);
    expect_offset(&s, &calls[4], 3);
    (void)kb_block_unref(large);
    (void)kb_block_unref(corrupt);
    scenario_end(&s);
}

START_TEST(pipeline__checks_ahead_and_appends_in_order)
{
    check_order(0);
    check_order(200); /* the uncompressed batches stay on the loop */
}
END_TEST

START_TEST(pipeline__checks_ahead_with_acks_0)
{
    struct scenario s;
    struct call calls[] = {produce, produce, list};
    start_with_workers(&s);
    struct kb_block *large = zeros(&s, 6 << 20);
    calls[0].batch = large;
    calls[0].no_acks = calls[1].no_acks = true;
    struct node *n = call_node(&s, 1);
    kb_budget_charge(&n->rewrite_budget, 1 << 30);
    send_all(&s, calls, 3);
    int requests = 0;
    const struct node_request *rq = NULL;
    LIST_FOREACH(rq, &n->requests, entries_)
    {
        requests++;
    }
    ck_assert_int_eq(requests, 3);
    kb_budget_give(&n->rewrite_budget, 1 << 30);
    ck_assert_int_eq(call_wait(&s, &calls[2]), KW_NONE);
    ck_assert_int_eq(appended(&s), 2);
    (void)kb_block_unref(large);
    scenario_end(&s);
}
END_TEST

START_TEST(pipeline__checks_are_freed_with_their_connection)
{
    for (uint64_t ms = 0; ms < 5; ms++) {
        struct scenario s;
        struct call calls[] = {produce, produce, produce};
        start_with_workers(&s);
        for (int i = 0; i < 3; i++)
            call_send(&s, s.second, &calls[i]);
        scenario_run_for(&s, ms);
        s.second = sim_client_free(s.second);
        scenario_run_for(&s, 2 * (uint64_t)STALL_MS);
        ck_assert_uint_eq(call_node(&s, 1)->flow.responses_.used_bytes, 0);
        scenario_end(&s);
    }
}
END_TEST

START_TEST(pipeline__rejection_closes_after_earlier_responses)
{
    struct scenario s;
    struct call calls[] = {produce, produce, produce};
    calls[1].topic = "absent";
    calls[1].no_acks = true;
    start(&s);
    send_all(&s, calls, 3);
    expect_offset(&s, &calls[0], 0);
    ck_assert_int_eq(call_wait(&s, &calls[2]), -1);
    ck_assert_int_eq(appended(&s), 1);
    scenario_end(&s);
}
END_TEST

/* With one request running, one finished and one queued. */
START_TEST(pipeline__is_freed_with_its_connection_or_node)
{
    for (int disconnect = 0; disconnect < 2; disconnect++) {
        struct scenario s;
        struct call calls[] = {produce, produce, list};
        calls[1].timeout_ms = 10;
        start(&s);
        const struct kb_budget *budget = &call_node(&s, 1)->flow.responses_;
        send_all(&s, calls, 3);
        ck_assert_uint_gt(budget->used_bytes, 0);
        if (disconnect) {
            s.second = sim_client_free(s.second);
            scenario_run_for(&s, STALL_MS);
            ck_assert_uint_eq(budget->used_bytes, 0);
            ck_assert_int_eq(appended(&s), 2);
        }
        scenario_end(&s);
    }
}
END_TEST

UNIT_MAIN("pipeline", pipeline__appends_up_to_the_request_limit,
          pipeline__without_idempotence_stops_growing_in_a_stall,
          pipeline__limits_decompressed_bytes,
          pipeline__of_small_requests_continues_beside_large_ones,
          pipeline__is_off_while_memory_is_short,
          pipeline__other_requests_see_exactly_the_earlier_writes,
          pipeline__errors_keep_their_place, pipeline__checks_ahead_with_acks_0,
          pipeline__checks_ahead_and_appends_in_order,
          pipeline__checks_are_freed_with_their_connection,
          pipeline__keeps_order_across_a_validation_job_and_acks_0,
          pipeline__rejection_closes_after_earlier_responses,
          pipeline__is_freed_with_its_connection_or_node)
