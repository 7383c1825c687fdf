/* Configs of a topic change, or are not yet known, while brokers are away. Nothing is deleted by a
 * value that does not count, and no good copy loses its right to lead. */
#include "tests/unit/node/scenario.h"
#include "broker/node/base/defaults.h"
#include "broker/node/partition/partition.h"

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
        ck_assert_msg(log_start_offset(node_partition_log(p)) == 0,
                      "node %u has deleted up to %lld", i + 1,
                      (long long)log_start_offset(node_partition_log(p)));
        ck_assert_msg(log_gaps_below(node_partition_log(p)) == 0,
                      "node %u has compacted up to %lld", i + 1,
                      (long long)log_gaps_below(node_partition_log(p)));
        ck_assert_int_eq(node_partition_log_end(p), RECORDS);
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
    node_topic_log_config(node_partition_node(p), node_partition_topic_id(p), &believed);
    ck_assert(believed.cleanup_compact);
    expect_all_kept(&s);
    scenario_end(&s);
}
END_TEST

static void ignore_answer(void *arg, const void *response)
{
}

static void ask_to_set(struct scenario *s, uint32_t node, const char *name, const char *value)
{
    struct kw_incremental_alter_configs_request_config config = {.name = kw_str_of(name),
                                                                 .value = kw_str_of(value)};
    struct kw_incremental_alter_configs_request_resource resource = {
        .resource_type = META_RESOURCE_TOPIC, .configs = &config, .configs_count = 1};
    struct kw_incremental_alter_configs_request rq = {.resources = &resource, .resources_count = 1};
    resource.resource_name = kw_str_of("orders");
    scenario_ask(s, (int32_t)node + 1, KW_API_INCREMENTAL_ALTER_CONFIGS, &rq, ignore_answer, NULL);
}

/* What it deleted there all would delete when it leads again. */
START_TEST(retention__of_a_broker_that_is_cut_off_waits)
{
    struct scenario s;
    scenario_start(&s, 803);
    scenario_set_config(&s, "orders", "retention.ms", "15000");
    fill(&s, 0);
    uint32_t away = (uint32_t)scenario_leader(&s) - 1;
    scenario_isolate(&s, away, true);
    scenario_run_for(&s, 4000);
    ask_to_set(&s, (away + 1) % NODES, "retention.ms", "-1");
    scenario_run_for(&s, 15000);
    ck_assert_int_eq(log_start_offset(node_partition_log(replica_at(&s, (away + 1) % NODES))), 0);
    scenario_isolate(&s, away, false);
    expect_all_kept(&s);
    scenario_end(&s);
}
END_TEST

/* A machine that was suspended: when it wakes, it has not yet noticed that it was away. */
static void stand_still(uint32_t away)
{
    struct scenario s;
    scenario_start(&s, 805);
    scenario_set_config(&s, "orders", "retention.ms", "15000");
    fill(&s, 0);
    sim_env_freeze(sim_cluster_env(s.cluster, away));
    scenario_run_for(&s, 4000);
    ask_to_set(&s, (away + 1) % NODES, "retention.ms", "-1");
    scenario_run_for(&s, 15000);
    ck_assert_int_eq(log_start_offset(node_partition_log(replica_at(&s, (away + 1) % NODES))), 0);
    sim_env_thaw(sim_cluster_env(s.cluster, away));
    expect_all_kept(&s);
    scenario_end(&s);
}

START_TEST(retention__of_a_broker_that_stood_still_waits)
{
    for (uint32_t away = 0; away < NODES; away++) /* the controller, too */
        stand_still(away);
}
END_TEST

static const struct meta_partition *partition_of(const struct node *n)
{
    return meta_topic_partition(meta_image_topic(n->image, "orders"), 0);
}

static bool produces(struct scenario *s)
{
    return scenario_leader(s) > 0 && scenario_produce(s, "w") == KW_NONE;
}

/* The leader is alone in the ISR and acknowledges nothing. As soon as there is a quorum again the
 * minimum changes, and is still not met. Then the leader's disk is lost. */
static void lose_the_leader_after_a_change(const char *from, const char *to)
{
    struct scenario s;
    scenario_start(&s, 804);
    scenario_set_config(&s, "orders", "min.insync.replicas", from);
    fill(&s, 0);
    uint32_t leader = (uint32_t)scenario_leader(&s) - 1;
    for (uint32_t i = 1; i < NODES; i++) {
        ck_assert(sim_cluster_stop(s.cluster, (leader + i) % NODES));
        scenario_run_for(&s, 10000);
    }
    ask_to_set(&s, leader, "min.insync.replicas", to);
    sim_cluster_start(s.cluster, (leader + 1) % NODES);
    struct node *n = sim_cluster_node(s.cluster, leader);
    for (int ms = 0; meta_min_isr(n->image, partition_of(n)) != to[0] - '0'; ms++) {
        ck_assert_int_lt(ms, LIMIT_MS);
        scenario_run_for(&s, 1);
    }
    ck_assert_uint_eq(partition_of(n)->isr_count, 1);
    sim_cluster_kill(s.cluster, leader, true);
    scenario_run_for(&s, 500);
    sim_cluster_replace_disk(s.cluster, leader, NULL);
    for (uint32_t i = 0; i < NODES; i++)
        sim_cluster_start(s.cluster, i);
    scenario_until(&s, produces, LIMIT_MS, "a replica that has all leads");
    ck_assert_int_ge(s.base_offset, RECORDS);
    scenario_end(&s);
}

START_TEST(min_isr__raised_keeps_the_eligible)
{
    lose_the_leader_after_a_change("2", "3");
}
END_TEST

START_TEST(min_isr__lowered_and_still_not_met_keeps_the_eligible)
{
    lose_the_leader_after_a_change("3", "2");
}
END_TEST

UNIT_MAIN("node_configs", retention__before_registration_spares_what_is_kept_for_ever,
          retention__before_registration_spares_a_compacted_topic,
          compaction__does_not_go_by_the_image_of_a_former_life,
          retention__of_a_broker_that_is_cut_off_waits,
          retention__of_a_broker_that_stood_still_waits, min_isr__raised_keeps_the_eligible,
          min_isr__lowered_and_still_not_met_keeps_the_eligible)
