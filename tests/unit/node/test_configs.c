/* Configs of a topic change, or are not yet known, while brokers are away. Nothing is deleted by a
 * value that does not count. */
#include "broker/node/node_internal.h"
#include "tests/unit/node/scenario.h"

enum { NODES = 3, RECORDS = 4, LIMIT_MS = 20000, CHANGES_FOR_A_SNAPSHOT = 100 };

#define DAY_MS INT64_C(86400000)

static struct node_partition *replica_at(struct scenario *s, uint32_t node)
{
    return node_partition_find_named(sim_cluster_node(s->cluster, node), KW_STR("orders"), 0);
}

/* Records of one key and of some age, each in a segment of its own; all checkpoints have them. */
static void fill(struct scenario *s, int64_t age_ms)
{
    scenario_set_config(s, "orders", "segment.ms", "1");
    sim_host_set_clock_skew(sim_env_host(s->client_env), -age_ms);
    for (int i = 0; i < RECORDS; i++)
        ck_assert_int_eq(scenario_produce(s, "v"), KW_NONE);
    scenario_run_for(s, 2500);
}

/* All go down, and the leader is back long before there is a quorum. */
static uint32_t start_alone(struct scenario *s)
{
    uint32_t first = (uint32_t)scenario_leader(s) - 1;
    for (uint32_t i = 0; i < NODES; i++)
        sim_cluster_kill(s->cluster, i, false);
    scenario_run_for(s, 500);
    sim_cluster_start(s->cluster, first);
    scenario_run_for(s, 5000);
    return first;
}

static void expect_all_kept(struct scenario *s)
{
    for (uint32_t i = 0; i < NODES; i++)
        sim_cluster_start(s->cluster, i);
    scenario_until(s, scenario_whole, LIMIT_MS, "all are back");
    scenario_run_for(s, 5000); /* the preferred replica leads */
    for (uint32_t i = 0; i < NODES; i++) {
        struct node_partition *p = replica_at(s, i);
        ck_assert_msg(log_start_offset(p->log) == 0, "node %u has deleted up to %lld", i + 1,
                      (long long)log_start_offset(p->log));
        ck_assert_msg(log_gaps_below(p->log) == 0, "node %u has compacted up to %lld", i + 1,
                      (long long)log_gaps_below(p->log));
        ck_assert_int_eq(log_end_offset(p->log), RECORDS);
    }
}

/* Logs are opened with the defaults, which keep a week, before their topics are known. */
static void outlive_a_start_without_quorum(const char *name, const char *value)
{
    struct scenario s;
    scenario_start(&s, 801);
    scenario_set_config(&s, "orders", "min.compaction.lag.ms", "8640000000");
    scenario_set_config(&s, "orders", name, value);
    fill(&s, 8 * DAY_MS);
    (void)start_alone(&s);
    expect_all_kept(&s);
    scenario_end(&s);
}

START_TEST(retention__before_registration_spares_what_is_kept_for_ever)
{
    outlive_a_start_without_quorum("retention.ms", "-1");
}
END_TEST

START_TEST(retention__before_registration_spares_a_compacted_topic)
{
    outlive_a_start_without_quorum("cleanup.policy", "compact");
}
END_TEST

/* Until it hears a leader a broker has the image of its last snapshot. */
START_TEST(compaction__does_not_go_by_the_image_of_a_former_life)
{
    struct scenario s;
    struct meta_log_config believed;
    scenario_start(&s, 802);
    scenario_set_config(&s, "orders", "cleanup.policy", "compact");
    for (int i = 0; i < CHANGES_FOR_A_SNAPSHOT; i++)
        scenario_set_config(&s, "orders", "delete.retention.ms", i % 2 == 0 ? "1000" : "2000");
    scenario_set_config(&s, "orders", "cleanup.policy", "delete");
    fill(&s, 0);
    struct node_partition *p = replica_at(&s, start_alone(&s));
    node_topic_log_config(p->node, &p->topic_id, &believed);
    ck_assert(believed.cleanup_compact);
    expect_all_kept(&s);
    scenario_end(&s);
}
END_TEST

UNIT_MAIN("node_configs", retention__before_registration_spares_what_is_kept_for_ever,
          retention__before_registration_spares_a_compacted_topic,
          compaction__does_not_go_by_the_image_of_a_former_life)
