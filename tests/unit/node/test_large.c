/* Batches of megabytes among small ones: followers get them, whatever else goes on. */
#include "broker/node/node_internal.h"
#include "tests/unit/node/scenario.h"

static void produce_bytes(struct scenario *s, size_t size)
{
    char *value = kb_alloc(size + 1);
    memset(value, 'v', size);
    ck_assert_int_eq(scenario_produce(s, value), KW_NONE);
    (void)kb_free(value);
}

/* Cached batches keep the frames they came in, and those their part of the budget. A frame that
 * needed some of that part waited for ever, and with it all that is followed at that leader. */
START_TEST(follower__takes_a_frame_that_needs_what_its_cache_keeps)
{
    struct scenario s;
    scenario_start(&s, 71);
    scenario_set_config(&s, "orders", "max.message.bytes", "10000000");
    const struct node *follower = sim_cluster_node(s.cluster, scenario_bystander(&s));
    for (int i = 0; i < 4; i++)
        produce_bytes(&s, 1000000);
    ck_assert_uint_gt(follower->data_budget.used_bytes, 4000000);
    produce_bytes(&s, follower->data_budget.limit_bytes - 3500000);
    ck_assert(scenario_isr_full(&s));
    scenario_end(&s);
}
END_TEST

UNIT_MAIN("large", follower__takes_a_frame_that_needs_what_its_cache_keeps)
