/* Node 1 leads; who is in sync is measured on durable ends, changes are proposed one at a time and
 * take effect when an image says so. */
#include "tests/unit/replica/toy.h"

static struct toy_node t;
static struct toy_image m;

static void lead(unsigned isr)
{
    toy_node_free(&t);
    toy_node_init(&t, 1, 3, 10, 10);
    toy_image_init(&m);
    toy_image_isr(&m, isr, 0);
    toy_node_image(&t, &m.image, 1000);
    toy_node_forget(&t);
}

/* Follower at offset of a log that agrees with ours, `durable` of it synced. */
static void at(int32_t follower, int64_t offset, int64_t durable, uint64_t now_ms)
{
    struct rep_fetch_answer got;
    struct rep_fetch f = {
        .follower = follower,
        .broker_epoch = m.replicas[follower - 1].broker_epoch,
        .link = 1,
        .leader_epoch = m.image.leader_epoch,
        .partition_epoch = m.image.partition_epoch,
        .offset = offset,
        .last_epoch = offset > 10 ? 5 : 3,
        .ends = {offset, durable, 0},
    };
    t.controller_heard_ms = now_ms;
    ck_assert_int_eq(rep_follower_fetch(t.rep, &f, now_ms, &got, &t.fx), REP_FETCH_OK);
    toy_node_do(&t, now_ms);
}

static void tick(uint64_t now_ms)
{
    t.controller_heard_ms = now_ms;
    rep_tick(t.rep, now_ms, &t.fx);
    toy_node_do(&t, now_ms);
}

static unsigned proposed(void)
{
    const struct rep_proposal *q = rep_proposal(t.rep);
    unsigned isr = 0;

    for (size_t i = 0; q != NULL && i < q->n_isr; i++)
        isr |= 1u << (q->isr[i].node_id - 1);
    return isr;
}

static void answered(enum rep_proposal_result result, uint64_t now_ms)
{
    rep_proposal_answered(t.rep, rep_proposal(t.rep)->id, result, now_ms, &t.fx);
    toy_node_do(&t, now_ms);
}

static struct rep_inspect_peer peer(int index)
{
    struct rep_inspect seen;
    rep_inspect(t.rep, 1000, &seen);
    return seen.peers[index];
}

START_TEST(lag__is_measured_on_durable_ends)
{ /* 4.2: reading ahead without syncing is lagging */
    lead(7);
    at(2, 10, 10, 1001);
    toy_node_append(&t, 5, false, 2000);
    at(2, 15, 10, 2001);
    at(3, 15, 15, 2001);
    for (uint64_t now = 3000; now <= 32000; now += 1000)
        at(2, 15, 10, now);
    tick(32000);
    ck_assert_uint_eq(proposed(), 0);
    tick(32001);
    ck_assert_uint_eq(proposed(), 5);
    ck_assert(t.seen & REP_FX_PROPOSE);
    ck_assert_int_eq(rep_proposal(t.rep)->leader_epoch, 5);
    ck_assert_int_eq(rep_proposal(t.rep)->partition_epoch, 11);
    ck_assert_int_eq(rep_proposal(t.rep)->isr[1].broker_epoch, 103);
}
END_TEST

START_TEST(lag__a_reached_mark_is_caught_up)
{ /* 4.2: always behind, never by more than the lag time */
    lead(3);
    at(2, 10, 10, 1001);
    for (uint64_t now = 10000; now <= 200000; now += 10000) {
        int64_t end = t.log.end;
        toy_node_append(&t, 3, false, now);
        at(2, end, end, now + 1);
        tick(now + 2);
    }
    ck_assert_uint_eq(proposed(), 0);
    ck_assert_uint_ge(peer(1).caught_up_ms, 180000);
}
END_TEST

START_TEST(lag__idle_partition_never_shrinks)
{
    lead(7);
    at(2, 10, 10, 1001);
    at(3, 10, 10, 1001);
    tick(1000000);
    ck_assert_uint_eq(proposed(), 0);
    toy_node_append(&t, 1, false, 1000001); /* it was caught up until now */
    tick(1000002);
    ck_assert_uint_eq(proposed(), 0);
    tick(1030001);
    ck_assert_uint_eq(proposed(), 0);
    tick(1030002);
    ck_assert_uint_eq(proposed(), 1);
}
END_TEST

START_TEST(lag__member_never_heard_gets_the_time_from_the_epochs_start)
{
    lead(7);
    ck_assert_uint_eq(proposed(), 0);
    at(2, 10, 10, 1001);
    tick(31000);
    ck_assert_uint_eq(proposed(), 0);
    tick(31001);
    ck_assert_uint_eq(proposed(), 3);
}
END_TEST

START_TEST(removal__counts_only_once_replayed)
{ /* 3.3 */
    lead(7);
    at(2, 10, 10, 1001);
    at(3, 10, 10, 1001);
    toy_node_append(&t, 2, false, 2000);
    at(2, 12, 12, 2001);
    tick(32002);
    ck_assert_uint_eq(proposed(), 3);
    answered(REP_PROPOSAL_ACCEPTED, 32003);
    ck_assert_int_eq(rep_hw(t.rep), 10);
    toy_image_isr(&m, 3, 0);
    toy_node_image(&t, &m.image, 32004);
    ck_assert_int_eq(rep_hw(t.rep), 12);
    ck_assert_int_eq(peer(2).left_reason, REP_LEFT_LAGGING);
    ck_assert_uint_eq(peer(2).left_ms, 32004);
}
END_TEST

START_TEST(join__needs_hw_and_epoch_start)
{ /* 4.1, P13 */
    lead(3);
    at(2, 10, 10, 1001);
    toy_node_append(&t, 3, false, 1002);
    at(2, 13, 13, 1003);
    ck_assert_int_eq(rep_hw(t.rep), 13);
    at(3, 12, 12, 1004);
    ck_assert_uint_eq(proposed(), 0);
    at(3, 13, 12, 1005); /* read but not synced */
    ck_assert_uint_eq(proposed(), 0);
    at(3, 13, 13, 1006);
    ck_assert_uint_eq(proposed(), 7);
    ck_assert(peer(2).joining);
}
END_TEST

START_TEST(join__needs_the_epoch_start_while_the_hw_trails)
{ /* 4.1, P13 */
    toy_node_free(&t);
    toy_node_init(&t, 1, 3, 10, 2);
    toy_image_init(&m);
    toy_image_isr(&m, 3, 0);
    toy_node_image(&t, &m.image, 1000);
    at(3, 9, 9, 1001);
    ck_assert_int_eq(rep_hw(t.rep), 2);
    ck_assert_uint_eq(proposed(), 0);
    at(3, 10, 10, 1002);
    ck_assert_uint_eq(proposed(), 7);
}
END_TEST

START_TEST(join__only_eligible_ones)
{ /* 4.1, KIP-841 */
    for (int what = 0; what < 4; what++) {
        lead(3);
        at(2, 10, 10, 1001);
        m.replicas[2].fenced = what == 0;
        m.replicas[2].stopping = what == 1;
        m.replicas[2].stalled = what == 2;
        toy_node_image(&t, &m.image, 1002);
        at(3, 10, 10, 1003);
        ck_assert_uint_eq(proposed(), what == 3 ? 7 : 0);
        m.replicas[2].fenced = m.replicas[2].stopping = m.replicas[2].stalled = false;
        toy_node_image(&t, &m.image, 1004);
        ck_assert_uint_eq(proposed(), 7);
    }
}
END_TEST

START_TEST(join__must_have_spoken_at_this_partition_epoch)
{ /* 2.8: what it held before the last change may be what took it out */
    lead(7);
    at(2, 10, 10, 1001);
    at(3, 10, 10, 1001);
    toy_image_isr(&m, 3, 0);
    toy_node_image(&t, &m.image, 1002);
    ck_assert_uint_eq(proposed(), 0);
    m.image.partition_epoch--; /* a frame sent before it replayed the change */
    at(3, 10, 10, 1003);
    ck_assert_uint_eq(proposed(), 0);
    m.image.partition_epoch++;
    at(3, 10, 10, 1004);
    ck_assert_uint_eq(proposed(), 7);
}
END_TEST

START_TEST(join__needs_the_log_start)
{ /* P16: a member with deleted records would bring them back */
    lead(3);
    at(2, 10, 10, 1001);
    t.log.start = 4;
    rep_on_log_start(t.rep, 4, 4, 1002, &t.fx);
    at(3, 10, 10, 1003);
    ck_assert_uint_eq(proposed(), 0);
}
END_TEST

START_TEST(addition__counts_until_replayed_or_refused)
{ /* 3.3 */
    lead(3);
    at(2, 10, 10, 1001);
    at(3, 10, 10, 1002);
    ck_assert_uint_eq(proposed(), 7);
    toy_node_append(&t, 1, false, 1003);
    at(2, 11, 11, 1004);
    tick(40000); /* far beyond the lag time: a proposed member still counts */
    ck_assert_int_eq(rep_hw(t.rep), 10);
    toy_node_forget(&t);
    answered(REP_PROPOSAL_LOST, 40001);
    ck_assert(t.seen & REP_FX_PROPOSE);
    ck_assert_uint_eq(proposed(), 7);
    toy_node_forget(&t);
    answered(REP_PROPOSAL_LOST, 40001); /* not as fast as it can be lost */
    ck_assert(!(t.seen & REP_FX_PROPOSE));
    ck_assert_uint_eq(t.fx.deadline_ms, 40501);
    tick(40501);
    ck_assert(t.seen & REP_FX_PROPOSE);
    ck_assert_uint_eq(proposed(), 7);
    answered(REP_PROPOSAL_STALE, 40502); /* perhaps because the lost one was granted */
    ck_assert_int_eq(rep_hw(t.rep), 10);
    ck_assert_ptr_null(rep_proposal(t.rep));
    tick(90000);
    ck_assert_int_eq(rep_hw(t.rep), 10);
    toy_image_isr(&m, 3, 0);
    toy_node_image(&t, &m.image, 90001);
    ck_assert_int_eq(rep_hw(t.rep), 11);
}
END_TEST

/* A sole member has no other deadline, and below the minimum no append that would wake it. */
START_TEST(addition__stays_due_after_an_event_just_before_the_tick)
{
    const struct rep_fetch stale = {.follower = 2, .leader_epoch = -1};
    lead(1);
    at(2, 10, 10, 1001);
    answered(REP_PROPOSAL_REFUSED, 1003);
    rep_follower_durable(t.rep, &stale, 1504, &t.fx);
    ck_assert_uint_le(t.fx.deadline_ms, 1504);
    tick(1505);
    ck_assert_uint_eq(proposed(), 3);
    ck_assert_uint_gt(t.fx.deadline_ms, 1505);
}
END_TEST

START_TEST(addition__refused_is_asked_for_again_later)
{ /* 3.3 */
    lead(3);
    at(2, 10, 10, 1001);
    at(3, 10, 10, 1002);
    answered(REP_PROPOSAL_REFUSED, 1003);
    ck_assert(!peer(2).joining);
    ck_assert_uint_eq(proposed(), 0);
    ck_assert_uint_le(t.fx.deadline_ms, 1503);
    at(3, 10, 10, 1100);
    ck_assert_uint_eq(proposed(), 0);
    tick(1503);
    ck_assert_uint_eq(proposed(), 7);
}
END_TEST

START_TEST(proposal__one_in_flight)
{ /* 3.3 */
    lead(1);
    m.image.min_isr = 1;
    toy_node_image(&t, &m.image, 1000);
    at(2, 10, 10, 1001);
    ck_assert_uint_eq(proposed(), 3);
    uint64_t id = rep_proposal(t.rep)->id;
    at(3, 10, 10, 1002);
    ck_assert_uint_eq(proposed(), 3);
    rep_proposal_answered(t.rep, id + 7, REP_PROPOSAL_REFUSED, 1003, &t.fx); /* not this one */
    ck_assert_uint_eq(proposed(), 3);
    answered(REP_PROPOSAL_ACCEPTED, 1004);
    at(3, 10, 10, 1005);
    ck_assert_ptr_null(rep_proposal(t.rep));
    toy_image_isr(&m, 3, 0);
    toy_node_image(&t, &m.image, 1006);
    at(3, 10, 10, 1007);
    ck_assert_uint_eq(proposed(), 7);
    ck_assert_uint_ne(rep_proposal(t.rep)->id, id);
}
END_TEST

START_TEST(proposal__ends_with_the_epoch)
{
    lead(3);
    at(2, 10, 10, 1001);
    at(3, 10, 10, 1002);
    uint64_t id = rep_proposal(t.rep)->id;
    toy_image_elect(&m, 1);
    toy_node_image(&t, &m.image, 1003);
    ck_assert_ptr_null(rep_proposal(t.rep));
    rep_proposal_answered(t.rep, id, REP_PROPOSAL_REFUSED, 1004, &t.fx);
    ck_assert_uint_eq(t.fx.flags, 0);
}
END_TEST

START_TEST(inspection__says_why_a_member_left)
{
    static const enum rep_left_reason reasons[] = {REP_LEFT_FENCED, REP_LEFT_STOPPING,
                                                   REP_LEFT_STALLED, REP_LEFT_RESTARTED,
                                                   REP_LEFT_BY_CONTROLLER};
    for (int what = 0; what < 5; what++) {
        lead(7);
        m.replicas[1].fenced = what == 0;
        m.replicas[1].stopping = what == 1;
        m.replicas[1].stalled = what == 2;
        m.replicas[1].broker_epoch += what == 3;
        toy_image_isr(&m, 5, 0);
        toy_node_image(&t, &m.image, 2000);
        ck_assert_int_eq(peer(1).left_reason, reasons[what]);
        ck_assert_str_ne(rep_left_reason_name(peer(1).left_reason), "?");
        toy_image_isr(&m, 7, 0);
        toy_node_image(&t, &m.image, 2001);
        ck_assert_int_eq(peer(1).left_reason, REP_LEFT_NOT);
    }
}
END_TEST

/* 4.4: the record that calls a topic turned strong synced waits for every member's disk. */
START_TEST(turned_strong__is_synced_when_every_member_is)
{
    lead(7);
    m.image.strong = false;
    toy_node_image(&t, &m.image, 1000);
    at(2, 10, 4, 1001);
    at(3, 10, 10, 1001);
    ck_assert_uint_eq(proposed(), 0);
    m.image.strong = m.image.unsynced = true;
    m.image.partition_epoch++;
    toy_node_image(&t, &m.image, 1002);
    toy_node_append(&t, 2, false, 1003); /* later ones count when they are synced anyhow */
    at(3, 10, 10, 1004);
    ck_assert_uint_eq(proposed(), 0);
    at(2, 10, 10, 1005);
    ck_assert_uint_eq(proposed(), 7);
    ck_assert(rep_proposal(t.rep)->synced);
    answered(REP_PROPOSAL_REFUSED, 1006);
    ck_assert_uint_eq(proposed(), 0);
    tick(1506);
    ck_assert(rep_proposal(t.rep)->synced);
    answered(REP_PROPOSAL_ACCEPTED, 1507);
    m.image.unsynced = false;
    m.image.partition_epoch++;
    toy_node_image(&t, &m.image, 1508);
    at(2, 12, 12, 1509);
    ck_assert_uint_eq(proposed(), 0);
}
END_TEST

/* 9.4, 3.1: out of the ISR for its disk, it does not hold the high watermark back. */
START_TEST(stalled__does_not_hold_the_high_watermark)
{
    lead(7);
    at(2, 10, 10, 1001);
    at(3, 10, 10, 1001);
    toy_node_append(&t, 2, false, 1002);
    at(2, 12, 12, 1003);
    at(3, 12, 10, 1003); /* written, not synced */
    ck_assert_int_eq(rep_hw(t.rep), 10);
    toy_image_isr(&m, 3, 0);
    toy_node_image(&t, &m.image, 2000);
    ck_assert_int_eq(rep_hw(t.rep), 10); /* it might be about to join */
    m.replicas[2].stalled = true;
    toy_node_image(&t, &m.image, 4001);
    ck_assert_int_eq(rep_hw(t.rep), 12);
}
END_TEST

START_TEST(minimum__wakes_appends_that_the_high_watermark_has_passed)
{
    lead(3);
    at(2, 10, 10, 1001);
    toy_node_append(&t, 2, false, 1002);
    toy_image_isr(&m, 1, 2);
    m.replicas[1].stalled = true;
    toy_node_image(&t, &m.image, 1003);
    at(2, 12, 12, 1004);
    ck_assert_int_eq(rep_hw(t.rep), 12);
    ck_assert_int_eq(rep_append_done(t.rep, m.image.leader_epoch, 11, -1), REP_APPEND_WAIT);
    toy_node_forget(&t);
    toy_image_isr(&m, 3, 0);
    m.replicas[1].stalled = false;
    toy_node_image(&t, &m.image, 1005);
    ck_assert(t.seen & REP_FX_HW);
    ck_assert(t.seen & REP_FX_LOW_WATERMARK);
    ck_assert_int_eq(rep_append_done(t.rep, m.image.leader_epoch, 11, -1), REP_APPEND_DONE);
}
END_TEST

/* The leader is alone. In each round, the follower copies what the leader had when that round
 * began, and the leader appends more. Returns the first round after which it may join, or 0. */
static size_t join_after_rounds(const uint64_t *rounds_ms, size_t count)
{
    uint64_t now_ms = 2000;
    lead(1);
    toy_node_append(&t, 100, false, 1500);
    at(2, 10, 10, now_ms);
    ck_assert_uint_eq(proposed(), 0);
    for (size_t i = 0; i < count; i++) {
        int64_t goal = t.log.end;
        toy_node_append(&t, 10, false, now_ms + 1);
        now_ms += rounds_ms[i];
        at(2, goal, goal, now_ms);
        if (proposed() != 0)
            return i + 1;
    }
    return 0;
}

#define JOIN_AFTER(...)                                                                            \
    join_after_rounds((uint64_t[]){__VA_ARGS__},                                                   \
                      sizeof((uint64_t[]){__VA_ARGS__}) / sizeof(uint64_t))

START_TEST(join__below_the_minimum_needs_the_backlog)
{
    ck_assert_uint_eq(JOIN_AFTER(8000, 4000, 2000, 1000, 500), 4);
    ck_assert_uint_eq(JOIN_AFTER(400), 1);                     /* long round trips */
    ck_assert_uint_eq(JOIN_AFTER(20000, 5000, 5000, 5000), 3); /* a saturated link */
    ck_assert_uint_eq(JOIN_AFTER(5000, 6000), 2);
    ck_assert_uint_eq(JOIN_AFTER(40000, 40000, 40000), 0); /* it would have to leave again */
}
END_TEST

/* Node 3 is in sync. Node 2 copies in rounds, and each takes `percent` of the one before plus a
 * round trip. Returns the longest time for which the HW stood still before node 2 could join. */
static uint64_t stall_until_join(uint64_t round_ms, uint64_t percent, uint64_t round_trip_ms)
{
    enum { STEP_MS = 100, LIMIT_MS = 40000 };
    uint64_t ends_ms = 2000 + round_ms;
    uint64_t advanced_ms = 2000;
    uint64_t longest_ms = 0;
    lead(5);
    toy_node_append(&t, 10, false, 1500);
    at(3, 20, 20, 1501);
    int64_t copied = 10;
    int64_t goal = 20;
    for (uint64_t now_ms = 2000; proposed() == 0; now_ms += STEP_MS) {
        int64_t hw = rep_hw(t.rep);
        ck_assert_uint_lt(now_ms, LIMIT_MS);
        toy_node_append(&t, now_ms > 2000, false, now_ms);
        at(3, t.log.end, t.log.end, now_ms);
        if (now_ms >= ends_ms) {
            copied = goal;
            goal = t.log.end;
            round_ms = round_ms * percent / 100 + round_trip_ms;
            ends_ms = now_ms + round_ms;
        } else if (copied + 1 < goal && now_ms % 500 == 0) {
            copied++; /* so that it does not count as stuck */
        }
        at(2, copied, copied, now_ms);
        advanced_ms = rep_hw(t.rep) > hw ? now_ms : advanced_ms;
        longest_ms = now_ms - advanced_ms > longest_ms ? now_ms - advanced_ms : longest_ms;
    }
    return longest_ms;
}

START_TEST(join__a_far_follower_does_not_hold_the_high_watermark)
{
    ck_assert_uint_le(stall_until_join(12000, 40, 0), 1000);
    ck_assert_uint_le(stall_until_join(700, 0, 700), 1000);  /* long round trips */
    ck_assert_uint_le(stall_until_join(3000, 100, 0), 3000); /* a saturated link */
}
END_TEST

/* On a saturated link, a follower holds the HW despite its lag. */
START_TEST(join__a_level_follower_holds_the_high_watermark_until_it_is_silent)
{
    lead(5);
    toy_node_append(&t, 10, false, 1500);
    for (int64_t round = 0; round < 3; round++) {
        uint64_t now_ms = 2000 + 3000 * (uint64_t)round;
        at(3, t.log.end, t.log.end, now_ms);
        at(2, 10 + 10 * round, 10 + 10 * round, now_ms);
        toy_node_append(&t, 10, false, now_ms + 1);
    }
    at(3, 50, 50, 9499);
    ck_assert_int_eq(rep_hw(t.rep), 40);
    tick(9500);
    ck_assert_int_eq(rep_hw(t.rep), 50);
}
END_TEST

/* Its last round took 700 ms, and the present one is not over. */
START_TEST(throttled__holds_the_high_watermark_only_within_a_second)
{
    for (int throttled = 0; throttled <= 1; throttled++) {
        lead(5);
        m.replicas[1].throttled = throttled;
        toy_image_isr(&m, 5, 0);
        toy_node_image(&t, &m.image, 1400);
        toy_node_append(&t, 10, false, 1500);
        at(2, 10, 10, 2000);
        toy_node_append(&t, 10, false, 2001);
        at(3, 30, 30, 2002);
        at(2, 20, 20, 2700);
        toy_node_append(&t, 10, false, 2701);
        at(3, 40, 40, 3000);
        ck_assert_int_eq(rep_hw(t.rep), 30);
        tick(3001);
        ck_assert_int_eq(rep_hw(t.rep), throttled ? 40 : 30);
        tick(3701);
        ck_assert_int_eq(rep_hw(t.rep), 40);
    }
}
END_TEST

/* In both cases its lag is short, so that only the offset keeps it out (P13). */
START_TEST(join__needs_committed_records_despite_a_short_lag)
{
    lead(3);
    toy_node_append(&t, 3, false, 1001);
    at(3, 10, 10, 1002);
    toy_node_append(&t, 3, false, 1003);
    at(2, 16, 16, 1004);
    at(3, 13, 13, 1005);
    ck_assert_int_eq(rep_hw(t.rep), 16);
    ck_assert_uint_eq(proposed(), 0);

    toy_node_free(&t);
    toy_node_init(&t, 1, 3, 10, 2);
    toy_image_init(&m);
    toy_node_image(&t, &m.image, 1000);
    for (int stalled = 1; stalled >= 0; stalled--) {
        m.replicas[2].stalled = stalled;
        toy_image_isr(&m, 3, 0);
        toy_node_image(&t, &m.image, 1001);
    }
    at(3, 9, 9, 1002);
    ck_assert_uint_eq(proposed(), 0);
}
END_TEST

/* It reaches a mark from before its absence at once. */
START_TEST(join__does_not_take_an_absence_for_a_saturated_link)
{
    lead(3);
    at(2, 10, 10, 1001);
    toy_node_append(&t, 1, false, 1002);
    toy_image_isr(&m, 1, 2);
    toy_node_image(&t, &m.image, 9000);
    toy_node_append(&t, 100, false, 10000);
    at(2, 11, 11, 20000);
    ck_assert_uint_eq(proposed(), 0);
    at(2, 111, 111, 26000);
    ck_assert_uint_eq(proposed(), 3);
}
END_TEST

UNIT_MAIN("replica isr", join__below_the_minimum_needs_the_backlog,
          join__needs_committed_records_despite_a_short_lag,
          join__a_far_follower_does_not_hold_the_high_watermark,
          join__a_level_follower_holds_the_high_watermark_until_it_is_silent,
          throttled__holds_the_high_watermark_only_within_a_second,
          join__does_not_take_an_absence_for_a_saturated_link,
          minimum__wakes_appends_that_the_high_watermark_has_passed,
          turned_strong__is_synced_when_every_member_is, stalled__does_not_hold_the_high_watermark,
          lag__is_measured_on_durable_ends, lag__a_reached_mark_is_caught_up,
          lag__idle_partition_never_shrinks,
          lag__member_never_heard_gets_the_time_from_the_epochs_start,
          removal__counts_only_once_replayed, join__needs_hw_and_epoch_start,
          join__needs_the_epoch_start_while_the_hw_trails, join__only_eligible_ones,
          join__must_have_spoken_at_this_partition_epoch, join__needs_the_log_start,
          addition__counts_until_replayed_or_refused, addition__refused_is_asked_for_again_later,
          addition__stays_due_after_an_event_just_before_the_tick, proposal__one_in_flight,
          proposal__ends_with_the_epoch, inspection__says_why_a_member_left)
