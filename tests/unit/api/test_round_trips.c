/* What replication waits for, and how many messages it needs per acknowledged batch. */
#include "tests/unit/api/calls.h"

static struct call start(struct scenario *s)
{
    scenario_start(s, 1);
    struct call c = {.api = KW_API_PRODUCE, .broker = scenario_leader(s), .topic = "orders"};
    for (int32_t broker = 1; broker <= 3; broker++) {
        struct sim_disk_settings *disk = sim_disk_settings(call_disk(s, broker));
        disk->sync_us_min = disk->sync_us_max = 300;
    }
    ck_assert_int_eq(call_run(s, c), KW_NONE);
    scenario_run_for(s, 2000);
    return c;
}

static void expect_replicas(struct scenario *s, int64_t end, int64_t high_watermark)
{
    for (int32_t broker = 1; broker <= 3; broker++) {
        const struct node_partition *p = call_partition(s, broker, "orders");
        ck_assert_int_eq(node_partition_log_end(p), end);
        ck_assert_int_eq(node_partition_high_watermark(p), high_watermark);
    }
}

START_TEST(leaders_disk__delays_the_commit_but_not_the_followers)
{
    struct scenario s;
    struct call c = start(&s);
    sim_disk_stall(call_disk(&s, c.broker), 300);
    call_send(&s, s.client, &c);
    scenario_run_for(&s, 100);
    expect_replicas(&s, 2, 1);
    ck_assert(!c.done);
    ck_assert_int_eq(call_wait(&s, &c), KW_NONE);
    scenario_run_for(&s, 10);
    expect_replicas(&s, 2, 2);
    scenario_end(&s);
}
END_TEST

/* Two with the client. Per follower: the records, the next fetch and the durable report. */
START_TEST(batch__takes_eight_messages)
{
    enum { BATCHES = 100, HEARTBEATS_MAX = 100 };
    struct scenario s;
    struct call c = start(&s);
    uint64_t before = sim_net_counts(s.world).frames;
    for (int i = 0; i < BATCHES; i++)
        ck_assert_int_eq(call_run(&s, c), KW_NONE);
    ck_assert_uint_le(sim_net_counts(s.world).frames - before, 8 * BATCHES + HEARTBEATS_MAX);
    scenario_end(&s);
}
END_TEST

/* New partitions make followers send a second fetch while records are on their way. */
START_TEST(overlapping_fetches__bring_each_batch_once)
{
    enum { BATCHES = 200, ROUND = 4 };
    static const uint8_t value[20000];
    struct scenario s;
    struct call calls[BATCHES];
    struct call c = start(&s);
    struct call create = {
        .api = KW_API_CREATE_TOPICS, .broker = 1, .topic = "new", .leader = c.broker};
    struct kb_block *batch = call_batch(&s, KW_CODEC_NONE, value, sizeof(value));
    uint64_t before = sim_net_counts(s.world).bytes;
    c.batch = batch;
    call_send(&s, s.second, &create);
    for (int i = 0; i < BATCHES; i++) {
        calls[i] = c;
        call_send(&s, s.client, &calls[i]);
        if (i % ROUND == 0)
            scenario_run_for(&s, 1);
    }
    ck_assert_int_eq(call_wait(&s, &calls[BATCHES - 1]), KW_NONE);
    ck_assert_int_eq(call_wait(&s, &create), KW_NONE);
    ck_assert_uint_lt(sim_net_counts(s.world).bytes - before, sizeof(value) * BATCHES * 31 / 10);
    (void)kb_block_unref(batch);
    scenario_end(&s);
}
END_TEST

UNIT_MAIN("round_trips", leaders_disk__delays_the_commit_but_not_the_followers,
          batch__takes_eight_messages, overlapping_fetches__bring_each_batch_once)
