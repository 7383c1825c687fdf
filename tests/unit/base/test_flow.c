/* The response memory: who is charged, who is woken, and who is evicted. */
#include "proto/base/flow.h"
#include "tests/unit/unit.h"

enum { MB = 1 << 20, LIMIT = 24 * MB, TICK_MS = 100 };

static struct kb_flow flow;
static int wakes;

static void count_wake(void *arg)
{
    wakes++;
}

static void begin(void)
{
    wakes = 0;
    kb_flow_init(&flow, LIMIT);
    kb_flow_on_room(&flow, count_wake, NULL);
}

static void open_account(struct kb_flow_account *a, size_t megabytes, bool consumes)
{
    *a = (struct kb_flow_account){.flow = &flow, .consumes = consumes};
    kb_flow_add_buffer(a, megabytes * MB);
}

static int ms_until_evicted(const struct kb_flow_account *a, int limit_ms)
{
    int ms = 0;
    for (; ms < limit_ms && a->bytes > 0; ms += TICK_MS)
        kb_flow_tick(&flow, TICK_MS, true, kb_flow_dropped);
    return ms;
}

static void read_a_little(struct kb_flow_account *a)
{
    kb_flow_sent(a, &(struct kb_slice){0}, 1, false);
}

START_TEST(hold__moves_a_block_from_reads_to_responses)
{
    struct kb_flow_account a = {.flow = &flow};
    struct kb_chain records = {0};
    struct kb_block *block = kb_block_new(MB);
    begin();
    block->size = MB / 2;
    kb_block_charge(block, &flow.reads);
    kb_chain_add_block(&records, block, 0, block->size);
    (void)kb_block_unref(block);
    kb_flow_await_read(&flow);
    ck_assert_uint_eq(kb_flow_cost(&flow, &records), MB);
    ck_assert_uint_eq(kb_flow_hold(&flow, &records), 0);
    ck_assert_uint_eq(flow.reads.used_bytes, 0);
    ck_assert_int_eq(wakes, 1);
    kb_flow_queued(&a, &records);
    ck_assert_uint_ge(a.bytes, MB / 2);
    ck_assert_uint_eq(flow.responses_.used_bytes / 1024, MB / 1024);
    kb_flow_sent(&a, records.slices, MB / 2, true);
    kb_chain_release(&records);
    kb_flow_release(&flow);
}
END_TEST

START_TEST(grant__shrinks_and_wakes_once_when_there_is_room)
{
    begin();
    ck_assert_uint_ge(kb_flow_grant(&flow, false), MB);
    kb_flow_charge(&flow, (size_t)13 * MB);
    ck_assert_uint_eq(kb_flow_grant(&flow, false), 0);
    ck_assert_uint_eq(kb_flow_grant(&flow, true), 64 << 10);
    kb_flow_charge(&flow, (size_t)7 * MB);
    ck_assert_uint_eq(kb_flow_grant(&flow, true), 0);
    kb_flow_give(&flow, MB);
    ck_assert_int_eq(wakes, 0);
    kb_flow_give(&flow, MB);
    ck_assert_uint_gt(kb_flow_grant(&flow, true), 0);
    kb_flow_give(&flow, MB);
    ck_assert_int_eq(wakes, 1);
}
END_TEST

START_TEST(tick__evicts_sooner_the_more_the_memory_is_needed)
{
    static const struct {
        size_t megabytes;
        bool consumes, others_wait;
        int ms;
    } cases[] = {{11, true, false, 90000}, {13, true, false, 60000},  {19, true, false, 10000},
                 {19, true, true, 2000},   {13, false, false, 60000}, {19, false, true, 2000},
                 {22, false, false, 1000}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct kb_flow_account a;
        begin();
        open_account(&a, cases[i].megabytes, cases[i].consumes);
        if (cases[i].others_wait)
            ck_assert_uint_eq(kb_flow_grant(&flow, true), 0);
        ck_assert_int_eq(ms_until_evicted(&a, 90000), cases[i].ms);
        kb_flow_dropped(&a);
    }
}
END_TEST

START_TEST(tick__spares_slow_consumers_and_stops_when_there_is_room)
{
    struct kb_flow_account slow;
    struct kb_flow_account large;
    struct kb_flow_account small;
    begin();
    open_account(&slow, 10, true);
    open_account(&large, 8, true);
    open_account(&small, 1, true);
    (void)ms_until_evicted(&large, 1000);
    read_a_little(&slow);
    (void)ms_until_evicted(&large, 5000);
    ck_assert_uint_eq(kb_flow_grant(&flow, true), 0);
    ck_assert_int_eq(ms_until_evicted(&large, 5000), 2000);
    ck_assert_uint_gt(slow.bytes, 0);
    ck_assert_uint_gt(small.bytes, 0);
    kb_flow_dropped(&slow);
    kb_flow_dropped(&small);
    kb_flow_release(&flow);
}
END_TEST

START_TEST(tick__evicts_nobody_for_a_reader_that_has_left)
{
    struct kb_flow_account paused;
    begin();
    open_account(&paused, 19, true);
    ck_assert_uint_eq(kb_flow_grant(&flow, true), 0);
    kb_flow_tick(&flow, 9000, false, kb_flow_dropped);
    ck_assert_uint_gt(paused.bytes, 0);
    kb_flow_tick(&flow, TICK_MS, true, kb_flow_dropped);
    ck_assert_uint_eq(paused.bytes, 0);
}
END_TEST

UNIT_MAIN("flow", hold__moves_a_block_from_reads_to_responses,
          grant__shrinks_and_wakes_once_when_there_is_room,
          tick__evicts_sooner_the_more_the_memory_is_needed,
          tick__evicts_nobody_for_a_reader_that_has_left,
          tick__spares_slow_consumers_and_stops_when_there_is_room)
