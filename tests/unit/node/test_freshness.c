/* Which facts about its metadata a broker keeps when it is isolated, restarted or has a slow disk.
 */
#include "broker/node/quorum/freshness.h"
#include "broker/node/peer/liveness.h"
#include "tests/unit/node/scenario.h"

enum {
    PAST = 1 << NODE_IMAGE_JOINED | 1 << NODE_IMAGE_CAUGHT_UP,
    ALL = (1 << (NODE_IMAGE_NEWEST + 1)) - 1,
};

static unsigned facts_of(struct scenario *s, uint32_t node)
{
    unsigned facts = 0;
    for (enum node_freshness f = NODE_IMAGE_JOINED; f <= NODE_IMAGE_NEWEST; f++)
        facts |= (unsigned)node_image_is(sim_cluster_node(s->cluster, node), f) << f;
    return facts;
}

static void restart(struct scenario *s, uint32_t node)
{
    sim_cluster_kill(s->cluster, node, false);
    scenario_run_for(s, 100);
    sim_cluster_start(s->cluster, node);
    scenario_run_for(s, 5000);
}

static void use_default_session(uint32_t node, struct node_config *config)
{
    (void)node;
    config->times.broker_session = 8000;
}

/* Returns a node that is not the controller. */
static uint32_t start(struct scenario *s)
{
    scenario_start(s, 1);
    s->adjust = use_default_session;
    for (uint32_t i = 0; i < s->nodes; i++)
        restart(s, i);
    const uint32_t node = scenario_bystander(s);
    ck_assert_uint_eq(facts_of(s, node), ALL);
    return node;
}

START_TEST(isolation__ends_the_lease_before_the_session)
{
    struct scenario s;
    const uint32_t node = start(&s);
    scenario_isolate(&s, node, true);
    scenario_run_for(&s, 4000);
    ck_assert_uint_eq(facts_of(&s, node), PAST | 1 << NODE_IMAGE_IN_SESSION);
    scenario_run_for(&s, 4100);
    ck_assert_uint_eq(facts_of(&s, node), PAST);
    scenario_isolate(&s, node, false);
    scenario_run_for(&s, 10000);
    ck_assert_uint_eq(facts_of(&s, node), ALL);
    scenario_end(&s);
}
END_TEST

START_TEST(restart__in_isolation_leaves_no_fact)
{
    struct scenario s;
    const uint32_t node = start(&s);
    scenario_isolate(&s, node, true);
    restart(&s, node);
    ck_assert_uint_eq(facts_of(&s, node), 0);
    scenario_end(&s);
}
END_TEST

START_TEST(slow_metadata_log__is_leased_but_not_current)
{
    struct scenario s;
    const uint32_t node = start(&s);
    struct sim_disk_settings *disk =
        sim_disk_settings(sim_host_disk(sim_cluster_host(s.cluster, node)));
    disk->sync_us_min = disk->sync_us_max = 2000000;
    scenario_set_config_at(&s, sim_cluster_controller(s.cluster) + 1, "orders", "retention.ms",
                           "-1");
    scenario_run_for(&s, 400);
    const struct node *n = sim_cluster_node(s.cluster, node);
    ck_assert(node_image_is(n, NODE_IMAGE_LEASED));
    ck_assert(!node_image_is(n, NODE_IMAGE_CURRENT));
    ck_assert(!node_image_is(n, NODE_IMAGE_IN_SESSION));
    scenario_end(&s);
}
END_TEST

START_TEST(barrier__waits_for_the_controller_for_a_second_at_most)
{
    struct scenario s;
    const uint32_t node = start(&s);
    struct node *n = sim_cluster_node(s.cluster, node);
    for (int cut = 0; cut <= 1; cut++) {
        struct node_barrier b = {.ping_since = node_proof_sequence(n)};
        const uint64_t asked_ms = node_now(n);
        scenario_isolate(&s, node, cut);
        ck_assert(node_image_awaits(n, &b, asked_ms));
        scenario_run_for(&s, 100);
        ck_assert_int_eq(node_image_awaits(n, &b, asked_ms), cut);
        ck_assert(!node_image_awaits(n, &b, asked_ms - 1000));
    }
    scenario_end(&s);
}
END_TEST

UNIT_MAIN("node_freshness", isolation__ends_the_lease_before_the_session,
          restart__in_isolation_leaves_no_fact, slow_metadata_log__is_leased_but_not_current,
          barrier__waits_for_the_controller_for_a_second_at_most)
