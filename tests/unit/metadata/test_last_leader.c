/* The wait for a partition's last leader (rule 4.18). Broker 3 has left the ISR first, so broker 2
 * may have acknowledged records alone. */
#include "tests/unit/metadata/toy.h"
#include "tests/unit/unit.h"

#define WAITS "leader -1 isr - elr 3,2 known -"
#define LAST_LEADS "leader 2 isr 2 elr 3 known -"
#define OTHER_LEADS "leader 3 isr 3 elr 2 known -"

static struct toy *t;

static void lead_alone(void)
{
    t = toy_up(4);
    (void)toy_topic(t, "a", "3,2", "min.insync.replicas=2");
    toy_kill(t, 3);
    toy_tick(t);
    toy_assert_state(t, "a", 0, LAST_LEADS);
}

static void end_leader(bool announces_stop)
{
    struct meta_heartbeat_request beat = toy_beat(t, 2);
    beat.want_stop = beat.stopped = announces_stop;
    (void)toy_heartbeat(t, &beat);
    toy_kill(t, 2);
    toy_tick(t);
}

static void start(int32_t id, bool crashed, int64_t end_offset)
{
    ck_assert_int_eq(
        toy_start(t, id, &(struct toy_start){.unclean = crashed, .end_offset = end_offset}),
        KW_NONE);
    toy_unfence(t, id);
}

static void expect(const char *state, bool bypassed)
{
    const struct meta_partition *p = toy_partition(t, "a", 0);
    toy_assert_state(t, "a", 0, state);
    ck_assert_int_eq(p->last_bypass_epoch, bypassed ? p->leader_epoch : 0);
    ck_assert_int_eq(p->last_unclean_epoch, -1);
    t = toy_free(t);
}

static void expect_wait_of(uint64_t ms)
{
    toy_run(t, ms - 200);
    toy_assert_state(t, "a", 0, WAITS);
    toy_run(t, 400);
    expect(OTHER_LEADS, true);
}

START_TEST(started__waits_for_the_last_leader)
{
    for (int recorded = 0; recorded <= 1; recorded++) {
        lead_alone();
        end_leader(recorded);
        toy_run(t, 60000);
        start(3, false, 50);
        toy_run(t, 29000);
        ck_assert_int_eq(toy_start(t, 2, &(struct toy_start){}), KW_NONE);
        toy_assert_state(t, "a", 0, WAITS);
        toy_unfence(t, 2);
        expect(LAST_LEADS, false);
    }
}
END_TEST

START_TEST(started__leads_when_the_time_is_over)
{
    for (int crashed = 0; crashed <= 1; crashed++) {
        lead_alone();
        end_leader(false);
        start(3, crashed, 50);
        expect_wait_of(crashed ? 10000 : 30000);
    }
}
END_TEST

START_TEST(running__waits_only_after_a_stop)
{
    for (int stops = 0; stops <= 1; stops++) {
        lead_alone();
        start(3, false, 50);
        toy_run(t, 60000);
        end_leader(stops);
        if (stops)
            expect_wait_of(30000);
        else
            expect(OTHER_LEADS, false);
    }
}
END_TEST

START_TEST(new_controller__tells_started_from_running)
{
    for (int started = 0; started <= 1; started++) {
        lead_alone();
        if (started)
            end_leader(false);
        start(3, false, 50);
        toy_kill(t, 2);
        toy_take_over(t, (int32_t[]){3, 4}, 2);
        toy_run(t, 400);
        toy_report_again(t, 3);
        toy_tick(t);
        expect(started ? WAITS : OTHER_LEADS, false);
    }
}
END_TEST

/* A crashed leader may have lost its newest files without a trace. */
START_TEST(crashed__leads_unless_its_log_is_shorter)
{
    for (int shorter = 0; shorter <= 1; shorter++) {
        lead_alone();
        end_leader(false);
        start(3, false, 50);
        ck_assert_int_eq(
            toy_start(t, 2, &(struct toy_start){.unclean = true, .end_offset = shorter ? 40 : 60}),
            KW_NONE);
        toy_unfence(t, 2);
        expect(shorter ? OTHER_LEADS : LAST_LEADS, false);
    }
}
END_TEST

START_TEST(empty_disk__ends_the_wait)
{
    lead_alone();
    end_leader(true);
    start(3, false, 50);
    ck_assert_int_eq(toy_start(t, 2, &(struct toy_start){.new_directory = true, .no_logs = true}),
                     KW_NONE);
    expect("leader 3 isr 3 elr - known -", false);
}
END_TEST

START_TEST(unclean_setting__does_not_end_the_wait)
{
    lead_alone();
    end_leader(true);
    start(3, false, 50);
    ck_assert_int_eq(toy_set_config(t, "a", "unclean.leader.election.enable", "true"), KW_NONE);
    expect_wait_of(30000);
}
END_TEST

UNIT_MAIN("metadata last leader", started__waits_for_the_last_leader,
          started__leads_when_the_time_is_over, running__waits_only_after_a_stop,
          new_controller__tells_started_from_running, crashed__leads_unless_its_log_is_shorter,
          empty_disk__ends_the_wait, unclean_setting__does_not_end_the_wait)
