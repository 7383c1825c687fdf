/* A request for the controller fails at its own timeout when no majority responds. */
#include "tests/unit/api/calls.h"

static void freeze_others(struct scenario *s, int32_t broker, bool frozen)
{
    for (uint32_t i = 0; i < s->nodes; i++) {
        if ((int32_t)i + 1 != broker)
            (frozen ? sim_env_freeze : sim_env_thaw)(sim_cluster_env(s->cluster, i));
    }
}

/* The short timeout ends while the first attempt is in flight, the others between retries. */
START_TEST(timeout__at_the_controller_and_at_other_brokers)
{
    static const int32_t timeouts_ms[] = {200, 3000, 12000};
    for (int i = 0; i < 6; i++) {
        struct scenario s;
        scenario_start(&s, 1);
        struct call c = {.api = KW_API_CREATE_TOPICS,
                         .topic = "new",
                         .leader = 1,
                         .timeout_ms = timeouts_ms[i % 3]};
        c.broker = 1 +
                   (i < 3 ? sim_cluster_controller(s.cluster) : (int32_t)scenario_bystander(&s));
        freeze_others(&s, c.broker, true);
        call_send(&s, s.second, &c);
        scenario_run_for(&s, (uint64_t)c.timeout_ms - 20);
        ck_assert(!c.done);
        scenario_run_for(&s, 40);
        ck_assert(c.done);
        ck_assert_int_eq(c.error, KW_REQUEST_TIMED_OUT);
        freeze_others(&s, c.broker, false); /* a late result finds no request */
        scenario_run_for(&s, 5000);
        ck_assert_int_eq(scenario_create(&s, "later"), KW_NONE);
        scenario_end(&s);
    }
}
END_TEST

UNIT_MAIN("timeouts", timeout__at_the_controller_and_at_other_brokers)
