/* When housekeeping jobs and a follower's catch-up yield to producers. */
#include "broker/server/base/batching.h"
#include "broker/node/partition/catch_up.h"
#include "broker/server/disk/pace_private.h"
#include "tests/unit/unit.h"

START_TEST(job__pauses_only_while_clients_write)
{
    struct srv_pace p = {0};
    ck_assert_uint_eq(srv_pace_pause_us(&p, 1000, 500), 0);
    p.append_us = 1000;
    ck_assert_uint_eq(srv_pace_pause_us(&p, 2000, 500), 1000);
    ck_assert_uint_eq(srv_pace_pause_us(&p, 2000, 60000000), 200000);
    ck_assert_uint_eq(srv_pace_pause_us(&p, 1000000, 500), 0);
}
END_TEST

START_TEST(job__does_not_pause_while_another_waits_for_a_thread)
{
    struct srv_pace p = {.append_us = 1000, .jobs_waiting = 1};
    ck_assert_uint_eq(srv_pace_pause_us(&p, 2000, 500), 0);
}
END_TEST

START_TEST(lane__gathers_only_after_small_syncs_of_several_files)
{
    ck_assert_uint_eq(srv_pace_gather_us(12, 480000, 20000), 10000);
    ck_assert_uint_eq(srv_pace_gather_us(12, 480000, 9000000), 100000);
    ck_assert_uint_eq(srv_pace_gather_us(12, 12000000, 20000), 0);
    ck_assert_uint_eq(srv_pace_gather_us(1, 200, 20000), 0);
    ck_assert_uint_eq(srv_pace_gather_us(0, 0, 20000), 0);
}
END_TEST

static void write_to_another_partition(struct node_catch_up_pace *pace, uint64_t now_ms)
{
    struct node_catch_up in_sync = {0};
    node_catch_up_sent(pace, &in_sync, 7, 8, 1, 7);
    node_catch_up_awaited(pace, now_ms);
    ck_assert(!node_catch_up_is_paced(pace, &in_sync, 8, 7, now_ms));
}

START_TEST(catch_up__is_paced_only_while_producers_wait_for_the_follower)
{
    struct node_catch_up_pace pace = {0};
    struct node_catch_up c = {0};
    node_catch_up_sent(&pace, &c, 0, 100, 1, 9000);
    ck_assert(!node_catch_up_is_paced(&pace, &c, 100, 9000, 1000));
    write_to_another_partition(&pace, 1000);
    ck_assert(node_catch_up_is_paced(&pace, &c, 100, 9000, 1001));
    ck_assert(!node_catch_up_is_paced(&pace, &c, 100, 9000, 2000));
}
END_TEST

START_TEST(catch_up__pauses_twice_as_long_as_the_follower_took)
{
    struct node_catch_up_pace pace = {0};
    struct node_catch_up c = {0};
    struct node_catch_up other = {0};
    (void)node_catch_up_begin(&pace, &c, 1000);
    ck_assert(!node_catch_up_stored(&pace, &c, 0, 1001));
    node_catch_up_sent(&pace, &c, 0, 100, 1, 9000);
    ck_assert(!node_catch_up_stored(&pace, &c, 99, 1005));
    ck_assert(!node_catch_up_stored(&pace, &other, 100, 1005));
    ck_assert_uint_eq(pace.resume_ms, 1200);
    ck_assert(node_catch_up_stored(&pace, &c, 100, 1010));
    ck_assert_uint_eq(pace.resume_ms, 1030);
}
END_TEST

START_TEST(catch_up__overtakes_the_producers_even_if_it_never_gets_a_turn)
{
    struct node_catch_up_pace pace = {0};
    struct node_catch_up c = {0};
    int64_t hw = 9000;
    uint64_t now_ms = 0;
    for (int64_t offset = 0; offset < hw; hw += 10, now_ms++) {
        write_to_another_partition(&pace, now_ms);
        if (!node_catch_up_is_paced(&pace, &c, offset, hw, now_ms)) {
            node_catch_up_sent(&pace, &c, offset, offset + 100, 1, hw);
            offset += 100;
        }
        ck_assert_uint_le(now_ms, 910);
    }
    ck_assert_uint_ge(now_ms, 890);
}
END_TEST

START_TEST(catch_up__fits_its_reads_and_its_patience_to_the_link)
{
    static const uint64_t links[][2] = {{125, 1}, {10000, 1}, {10000, 400}}; /* bytes/ms, ms */
    for (size_t i = 0; i < sizeof(links) / sizeof(links[0]); i++) {
        struct node_catch_up_pace pace = {0};
        struct node_catch_up c = {0};
        uint64_t now_ms = 0;
        uint64_t transfer_ms = 0;
        for (int64_t offset = 0; offset < 20; offset++) {
            now_ms = now_ms > pace.resume_ms ? now_ms : pace.resume_ms;
            size_t bytes = node_catch_up_begin(&pace, &c, now_ms);
            transfer_ms = bytes / links[i][0];
            write_to_another_partition(&pace, now_ms);
            node_catch_up_sent(&pace, &c, offset, offset + 1, bytes, 9000);
            now_ms += transfer_ms + links[i][1];
            ck_assert(offset == 0 || now_ms < pace.resume_ms);
            ck_assert(offset == 0 || node_catch_up_is_paced(&pace, &c, offset + 1, 9000, now_ms));
            node_catch_up_arrived(
                &pace, &c,
                (struct node_catch_up_arrival){pace.sent_ms, now_ms, links[i][1] + 1, 6 << 20});
            ck_assert(node_catch_up_stored(&pace, &c, offset + 1, now_ms));
        }
        ck_assert_uint_ge(transfer_ms, links[i][1] > 150 ? 390 : 140);
        ck_assert_uint_le(transfer_ms, links[i][1] > 150 ? 401 : 150);
    }
}
END_TEST

START_TEST(catch_up__gives_small_backlogs_one_turn_together)
{
    struct node_catch_up_pace pace = {0};
    struct node_catch_up c[5] = {{0}};
    write_to_another_partition(&pace, 1000);
    for (size_t i = 0; i < 5; i++) {
        node_catch_up_lacks(&c[i], 0, 40, 40000);
        ck_assert(node_catch_up_is_paced(&pace, &c[i], 0, 40, 1000));
        ck_assert_int_eq(node_catch_up_begin(&pace, &c[i], 1000) >= 40000, i < 3);
    }
    /* The earlier read of this partition sent nothing. */
    ck_assert_uint_gt(node_catch_up_begin(&pace, &c[2], 1001), 0);
    ck_assert_uint_eq(node_catch_up_begin(&pace, &c[3], 1002), 0);
}
END_TEST

START_TEST(batching__is_on_only_while_messages_queue_up)
{
    static const unsigned frames_per_round[] = {1, 3, 20, 1, 20, 0};
    struct srv_batching b = {0};
    uint64_t now_us = 0;
    for (size_t i = 0; i < sizeof(frames_per_round) / sizeof(frames_per_round[0]); i++) {
        for (int round = 0; round < 200; round++)
            (void)srv_batching_update(&b, b.frames + frames_per_round[i], now_us += 1000);
        ck_assert_int_eq(b.on, frames_per_round[i] == 20);
    }
}
END_TEST

UNIT_MAIN("pace", batching__is_on_only_while_messages_queue_up,
          job__pauses_only_while_clients_write,
          job__does_not_pause_while_another_waits_for_a_thread,
          lane__gathers_only_after_small_syncs_of_several_files,
          catch_up__is_paced_only_while_producers_wait_for_the_follower,
          catch_up__fits_its_reads_and_its_patience_to_the_link,
          catch_up__gives_small_backlogs_one_turn_together,
          catch_up__pauses_twice_as_long_as_the_follower_took,
          catch_up__overtakes_the_producers_even_if_it_never_gets_a_turn)
