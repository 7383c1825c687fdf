/* A leader with default timeouts that loses its peers: what it acknowledges and refuses, and whom
 * it waits for. Node 1 leads from 1000 ms on, with ten records. */
#include "tests/unit/replica/toy.h"
#include "tests/unit/unit.h"

static struct toy_node t;
static struct toy_image m;

static void at(int32_t follower, int64_t offset, uint64_t now_ms)
{
    struct rep_fetch_answer answer;
    const struct rep_fetch f = {.follower = follower,
                                .broker_epoch = 100 + follower,
                                .link = 1,
                                .leader_epoch = 5,
                                .partition_epoch = m.image.partition_epoch,
                                .offset = offset,
                                .last_epoch = offset > 10 ? 5 : 3,
                                .ends = {offset, offset, 0}};
    ck_assert_int_eq(rep_follower_fetch(t.rep, &f, now_ms, &answer, &t.fx), REP_FETCH_OK);
    toy_node_do(&t, now_ms);
}

static void lead(void)
{
    toy_node_free(&t);
    toy_node_init(&t, 1, 3, 10, 10);
    (void)rep_free(t.rep);
    t.config.session_timeout_ms = 8000;
    toy_node_open(&t, 1, REP_LOG_WHOLE, 10, 1);
    rep_set_broker_epoch(t.rep, 101);
    t.controller_heard_ms = 1000;
    toy_image_init(&m);
    toy_node_image(&t, &m.image, 1000);
    at(2, 10, 1000);
    at(3, 10, 1000);
}

static void tick(uint64_t now_ms)
{
    rep_tick(t.rep, now_ms, &t.fx);
    toy_node_do(&t, now_ms);
}

static void set_isr(unsigned isr, unsigned elr, uint64_t now_ms)
{
    toy_image_isr(&m, isr, elr);
    toy_node_image(&t, &m.image, now_ms);
}

static bool is_acknowledged(int64_t offset)
{
    return rep_append_done(t.rep, 5, offset, 1) == REP_APPEND_DONE;
}

START_TEST(acks_1__waits_when_nobody_copies)
{
    lead();
    toy_node_append(&t, 1, false, 1010);
    toy_node_append(&t, 1, false, 1060);
    ck_assert(is_acknowledged(11));
    toy_node_append(&t, 1, false, 1061);
    at(2, 10, 1100);
    ck_assert(!is_acknowledged(12));
    toy_node_forget(&t);
    at(2, 11, 1200);
    ck_assert(is_acknowledged(12));
    ck_assert(t.seen & REP_FX_DURABLE);
}
END_TEST

START_TEST(acks_1__waits_for_the_controller_or_all_electable_replicas)
{
    lead();
    t.looks_dead = true;
    toy_node_append(&t, 1, false, 1010);
    at(2, 11, 1011);
    ck_assert(!is_acknowledged(10));
    at(3, 11, 1012);
    ck_assert(is_acknowledged(10));
    t.looks_dead = false;
    toy_node_append(&t, 1, false, 1751);
    at(2, 12, 1752);
    ck_assert(!is_acknowledged(11));
    t.controller_heard_ms = 1760;
    tick(t.fx.deadline_ms);
    ck_assert(is_acknowledged(11));
}
END_TEST

static bool is_acknowledged_after_a_heartbeat(bool third_is_fenced)
{
    lead();
    m.replicas[2].fenced = third_is_fenced;
    set_isr(3, 0, 1001);
    toy_node_append(&t, 1, false, 1010);
    toy_node_append(&t, 1, false, 1100);
    t.controller_heard_ms = 1060;
    tick(1120);
    ck_assert(!is_acknowledged(11));
    t.controller_heard_ms = 1360;
    tick(1380);
    return is_acknowledged(11);
}

START_TEST(acks_1__waits_one_heartbeat_for_the_only_follower)
{
    ck_assert(is_acknowledged_after_a_heartbeat(true));
    ck_assert(!is_acknowledged_after_a_heartbeat(false)); /* two could depose this leader */
}
END_TEST

START_TEST(acks_1__never_waits_without_a_successor)
{
    lead();
    m.image.min_isr = 1;
    set_isr(1, 0, 1001);
    t.looks_dead = true;
    toy_node_append(&t, 1, false, 60000);
    toy_node_append(&t, 1, false, 70000);
    ck_assert(is_acknowledged(11));
}
END_TEST

START_TEST(outage__refuses_nothing_until_a_successor_is_possible)
{
    lead();
    ck_assert_int_eq(rep_check_append(t.rep, -1, 9000), REP_APPEND_OK);
    ck_assert_int_eq(rep_check_append(t.rep, -1, 9001), REP_APPEND_CUT_OFF);
    t.looks_dead = true;
    ck_assert_int_eq(rep_check_append(t.rep, -1, 2500), REP_APPEND_OK);
    ck_assert_int_eq(rep_check_append(t.rep, -1, 2501), REP_APPEND_CUT_OFF);
}
END_TEST

START_TEST(removed_follower__holds_the_high_watermark_only_while_it_copies)
{
    lead();
    toy_node_append(&t, 1, false, 1100);
    at(2, 11, 1101);
    set_isr(3, 0, 1200);
    at(3, 10, 2000);
    ck_assert_int_eq(rep_hw(t.rep), 10);
    t.controller_heard_ms = 2500;
    for (int i = 0; i < 3 && t.fx.deadline_ms <= 2600; i++)
        tick(t.fx.deadline_ms);
    ck_assert_int_eq(rep_hw(t.rep), 11);
}
END_TEST

START_TEST(removed_follower__does_not_join_at_a_stalled_high_watermark)
{
    lead();
    toy_node_append(&t, 1, false, 1100);
    set_isr(1, 6, 1200);
    at(2, 10, 1300);
    ck_assert_ptr_null(rep_proposal(t.rep));
    at(2, 11, 1400);
    ck_assert_ptr_nonnull(rep_proposal(t.rep));
}
END_TEST

/* If the whole cluster stops, a member of the ELR may win the next election. */
START_TEST(acks_1__waits_for_the_elr_during_a_handover)
{
    lead();
    set_isr(1, 2, 1001);
    toy_node_append(&t, 1, false, 1010);
    ck_assert(is_acknowledged(10));
    t.hands_over = true;
    toy_node_append(&t, 1, false, 1020);
    ck_assert(!is_acknowledged(11));
    at(2, 12, 1030);
    ck_assert(is_acknowledged(11));
}
END_TEST

UNIT_MAIN("replica acks", acks_1__waits_for_the_elr_during_a_handover,
          acks_1__waits_when_nobody_copies,
          acks_1__waits_for_the_controller_or_all_electable_replicas,
          acks_1__waits_one_heartbeat_for_the_only_follower,
          acks_1__never_waits_without_a_successor,
          outage__refuses_nothing_until_a_successor_is_possible,
          removed_follower__holds_the_high_watermark_only_while_it_copies,
          removed_follower__does_not_join_at_a_stalled_high_watermark)
