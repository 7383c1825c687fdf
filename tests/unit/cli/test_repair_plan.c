/* `kvorum log repair` gives up only offsets that no replica has, on the replica that lacks no more.
 */
#include "broker/cli/cmd/recovery/log_repair.h"
#include "tests/unit/unit.h"

enum { REPLICAS = 3 };

struct fixture {
    Kvorum__CorruptRange ranges[REPLICAS];
    Kvorum__CorruptRange *lists[REPLICAS];
    Kvorum__LogRepairResponse logs[REPLICAS];
    struct cli_repair_replica replicas[REPLICAS];
    struct cli_repair repair;
};

/* Logs of 100 offsets, each with one range. */
static void start(struct fixture *f, const struct cli_span *corrupt)
{
    *f = (struct fixture){.repair = {.replicas = f->replicas, .count = REPLICAS}};
    for (int i = 0; i < REPLICAS; i++) {
        f->ranges[i].from_offset = corrupt[i].from;
        f->ranges[i].to_offset = corrupt[i].to;
        f->lists[i] = &f->ranges[i];
        f->logs[i] = (Kvorum__LogRepairResponse){.log_end = 100,
                                                 .ranges = &f->lists[i],
                                                 .n_ranges = corrupt[i].to != 0,
                                                 .obstacle = KC_REPAIR_NO_COPY};
        f->replicas[i] = (struct cli_repair_replica){.node_id = i + 1, .now = &f->logs[i]};
    }
}

/* The node that is to accept a loss, or 0; all lost offsets must be [from, to). */
static int32_t expect_lost(const struct fixture *f, int64_t from, int64_t to)
{
    struct cli_spans lost = {0};
    struct cli_span span = {0};
    cli_repair_find_lost(&f->repair, &lost);
    ck_assert_int_eq(cli_spans_offsets(&lost), to - from);
    if (from != to)
        ck_assert_int_eq(lost.items[0].from, from);
    const struct cli_repair_replica *next = cli_repair_next_loss(&f->repair, &lost, 0, &span);
    free(lost.items);
    return next != NULL ? next->node_id : 0;
}

START_TEST(plan__only_what_all_replicas_lack_is_lost)
{
    struct fixture f;
    start(&f, (struct cli_span[]){{10, 30}, {20, 40}, {15, 35}});
    ck_assert_int_eq(expect_lost(&f, 20, 30), 0);
    ck_assert(!cli_repair_is_settled(&f.repair));
    start(&f, (struct cli_span[]){{20, 40}, {20, 30}, {20, 35}});
    ck_assert_int_eq(expect_lost(&f, 20, 30), 2);
    ck_assert(!cli_repair_is_settled(&f.repair));
    start(&f, (struct cli_span[]){{20, 30}, {20, 30}, {20, 30}});
    ck_assert(cli_repair_is_settled(&f.repair));
    start(&f, (struct cli_span[]){{20, 30}, {20, 30}, {0, 0}});
    ck_assert_int_eq(expect_lost(&f, 0, 0), 0);
}
END_TEST

START_TEST(plan__a_short_log_counts_for_the_offsets_that_it_has)
{
    struct fixture f;
    start(&f, (struct cli_span[]){{20, 30}, {20, 30}, {0, 0}});
    f.logs[2].log_end = 20;
    ck_assert_int_eq(expect_lost(&f, 20, 30), 1);
    f.logs[2].log_start = 25;
    f.logs[2].log_end = 100;
    ck_assert_int_eq(expect_lost(&f, 20, 25), 0);
}
END_TEST

START_TEST(plan__prefers_a_replica_that_knows_the_transactions)
{
    struct fixture f;
    start(&f, (struct cli_span[]){{20, 30}, {20, 30}, {20, 30}});
    f.logs[1].leader = true;
    ck_assert_int_eq(expect_lost(&f, 20, 30), 2);
    f.logs[0].producers_incomplete = f.logs[1].producers_incomplete = true;
    ck_assert_int_eq(expect_lost(&f, 20, 30), 3);
}
END_TEST

UNIT_MAIN("repair_plan", plan__only_what_all_replicas_lack_is_lost,
          plan__a_short_log_counts_for_the_offsets_that_it_has,
          plan__prefers_a_replica_that_knows_the_transactions)
