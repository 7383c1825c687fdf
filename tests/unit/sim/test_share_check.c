/* Each history of one record breaks one invariant of share groups, or only appears to. */
#include "tests/sim/groups/sim_share_check.h"
#include "tests/unit/unit.h"

static struct sim_checks checks;
static struct sim_share_check *c;
static int32_t epoch;

static void begin(bool transactional)
{
    checks = (struct sim_checks){0};
    epoch = 0;
    c = sim_share_check_new(&checks, true);
    ck_assert_uint_eq(sim_share_check_produce(c, transactional), 0);
}

/* SIM_CHECK_MAX_: no failure. */
static void expect(enum sim_check_id id)
{
    for (enum sim_check_id i = 0; i < SIM_CHECK_MAX_; i++)
        ck_assert_msg((checks.check[i].failures > 0) == (i == id), "%s: %s", sim_check_name(i),
                      checks.check[i].first);
    c = sim_share_check_free(c);
}

static struct sim_share_lock acquire(uint64_t ms, int16_t count)
{
    struct sim_share_call call = {1, ms * 1000, ms * 1000 + 1, epoch, epoch};
    return sim_share_check_acquired(c, &call, 0, count);
}

static void acknowledge(struct sim_share_lock lock, uint64_t ms, enum sim_share_ack type)
{
    struct sim_share_call call = {1, ms * 1000, ms * 1000 + 1, epoch, epoch};
    sim_share_check_acking(c, lock, type);
    sim_share_check_acked(c, lock, &call, KW_NONE);
}

static void append(uint32_t partition, int16_t attributes)
{
    struct kw_batch_builder builder;
    struct kb_block *block = NULL;
    struct kw_batch b;
    kw_batch_builder_init(&builder);
    builder.attributes = attributes;
    (void)kw_batch_builder_add(&builder, 0, (struct kw_bytes){0}, kw_bytes_of("\0\0\0", 4));
    ck_assert_int_eq(kw_batch_builder_finish(&builder, &block), 0);
    ck_assert_int_eq(kw_batch_parse(block->data, block->size, &b), KW_BATCH_WHOLE);
    sim_share_check_batch(c, partition, &b);
    kw_batch_builder_release(&builder);
    (void)kb_block_unref(block);
}

START_TEST(locks__end_by_timeout_or_leader_epoch)
{
    for (int i = 0; i < 4; i++) {
        begin(false);
        struct sim_share_lock first = acquire(1, 1);
        if (i == 3)
            acknowledge(first, 1000, SIM_SHARE_RENEW);
        epoch = i == 1;
        (void)acquire(i < 2 ? 100 : SIM_SHARE_LOCK_MS + 100, 2);
        sim_share_check_held(c, first, 9000000);
        expect(i == 0 || i == 3 ? SIM_CHECK_S1 : SIM_CHECK_MAX_);
    }
}
END_TEST

START_TEST(redelivery__needs_a_release_and_a_higher_count)
{
    const enum sim_check_id expected[] = {SIM_CHECK_S2, SIM_CHECK_S5, SIM_CHECK_MAX_};
    for (int i = 0; i < 3; i++) {
        begin(false);
        acknowledge(acquire(1, 1), 2, i == 0 ? SIM_SHARE_ACCEPT : SIM_SHARE_RELEASE);
        (void)acquire(3, i == 1 ? 1 : 2);
        expect(expected[i]);
    }
}
END_TEST

START_TEST(outcome__is_either_an_accept_or_a_dead_letter)
{
    for (int i = 0; i < 4; i++) {
        bool accepted = (i & 1) != 0;
        bool dead = (i & 2) != 0;
        begin(false);
        acknowledge(acquire(1, 1), 2, accepted ? SIM_SHARE_ACCEPT : SIM_SHARE_REJECT);
        append(0, 0);
        if (dead)
            append(SIM_SHARE_PARTITIONS, 0);
        sim_share_check_final(c, (int64_t[]){1, 0});
        expect(accepted == dead ? SIM_CHECK_S3 : SIM_CHECK_MAX_);
    }
}
END_TEST

START_TEST(transactions__must_commit_before_delivery)
{
    begin(true);
    (void)acquire(1, 1);
    expect(SIM_CHECK_S4);
    begin(true);
    sim_share_check_committing(c, 0);
    (void)acquire(1, 1);
    append(0, KW_BATCH_TRANSACTIONAL);
    sim_share_check_final(c, (int64_t[]){1, 0});
    expect(SIM_CHECK_S4);
}
END_TEST

UNIT_MAIN("sim_share_check", locks__end_by_timeout_or_leader_epoch,
          redelivery__needs_a_release_and_a_higher_count,
          outcome__is_either_an_accept_or_a_dead_letter, transactions__must_commit_before_delivery)
