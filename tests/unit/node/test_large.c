/* Batches of megabytes among small ones: followers get them, whatever else goes on. */
#include "broker/node/base/state.h"
#include "replication/log/impl.h"
#include "tests/unit/node/scenario.h"
#include "broker/node/partition/inspect.h"
#include "broker/node/partition/tick.h"
#include "tests/sim/sim_net.h"

static void produce_bytes(struct scenario *s, size_t size)
{
    char *value = kb_alloc(size + 1);
    memset(value, 'v', size);
    ck_assert_int_eq(scenario_produce(s, value), KW_NONE);
    (void)kb_free(value);
}

/* Cached batches keep the frames they came in, and those their part of the budget. A frame that
 * needed some of that part must not wait for ever. Followers cache nothing. */
START_TEST(replicas__take_a_frame_that_needs_what_the_cache_keeps)
{
    struct scenario s;
    scenario_start(&s, 71);
    scenario_set_config(&s, "orders", "max.message.bytes", "10000000");
    const struct node *follower = sim_cluster_node(s.cluster, scenario_bystander(&s));
    struct node *leader = sim_cluster_node(s.cluster, (uint32_t)scenario_leader(&s) - 1);
    leader->flow.requests.limit_bytes = follower->data_budget.limit_bytes;
    for (int i = 0; i < 4; i++)
        produce_bytes(&s, 1000000);
    ck_assert_uint_gt(leader->flow.requests.used_bytes, 4000000);
    ck_assert_uint_eq(follower->data_budget.used_bytes, 0);
    produce_bytes(&s, follower->data_budget.limit_bytes - 3500000);
    ck_assert(scenario_isr_full(&s));
    scenario_end(&s);
}
END_TEST

static struct node_partition *replica_of(struct scenario *s, uint32_t node, const char *topic)
{
    return node_partition_find_named(sim_cluster_node(s->cluster, node), kw_str_of(topic), 0);
}

static struct node_partition *another_led_by(struct scenario *s, uint32_t node)
{
    for (char name[] = "a"; name[0] <= 'z'; name[0]++) {
        ck_assert_int_eq(scenario_create(s, name), KW_NONE);
        scenario_run_for(s, 500);
        if (node_partition_role(replica_of(s, node, name)) == REP_LEADER)
            return replica_of(s, node, name);
    }
    ck_abort_msg("it leads none of them");
}

static void on_appended(struct node_append_op *op)
{
    ck_assert_int_eq(op->error, KW_NONE);
    (void)kb_free(op);
}

static void append_small(struct node_partition *p)
{
    struct node_append_op *op = kb_new(struct node_append_op);
    struct kw_batch_builder builder;
    struct kb_block *block = NULL;
    kw_batch_builder_init(&builder);
    ck_assert_int_eq(kw_batch_builder_add(&builder, kb_env_wall_ms(node_partition_node(p)->env),
                                          kw_bytes_of(NULL, 0), kw_bytes_of("v", 1)),
                     0);
    ck_assert_int_eq(kw_batch_builder_finish(&builder, &block), 0);
    kw_batch_builder_release(&builder);
    *op = (struct node_append_op){
        .partition = p, .block = block, .size = block->size, .internal = true, .done = on_appended};
    node_append(op);
    (void)kb_block_unref(block);
}

/* A batch above a partition's share of an answer goes only as its first. While the disk was asked
 * for it, a partition that is written all the time got ahead of it again, in each answer. */
START_TEST(follower__gets_a_large_batch_beside_a_busy_partition)
{
    struct scenario s;
    scenario_start(&s, 72);
    scenario_set_config(&s, "orders", "max.message.bytes", "2000000");
    scenario_set_config(&s, "orders", "segment.bytes", "1500000");
    uint32_t leader = (uint32_t)scenario_leader(&s) - 1;
    uint32_t follower = scenario_bystander(&s);
    struct node_partition *busy = another_led_by(&s, leader);
    produce_bytes(&s, 1);
    sim_cluster_kill(s.cluster, follower, false);
    scenario_run_for(&s, 2000);
    produce_bytes(&s, NODE_FETCH_PARTITION_BYTES + 1);
    produce_bytes(&s, 500000); /* closes the segment */
    log_cache_drop(node_partition_inspect(replica_of(&s, leader, "orders")).log);
    struct sim_disk_settings *disk =
        sim_disk_settings(sim_host_disk(sim_cluster_host(s.cluster, leader)));
    disk->read_us_min = disk->read_us_max = 10000;
    sim_cluster_start(s.cluster, follower);
    for (int i = 0; i < 1500; i++) {
        append_small(busy);
        scenario_run_for(&s, 2);
    }
    ck_assert_int_gt(node_partition_log_end(replica_of(&s, follower, node_partition_topic(busy))),
                     1000);
    ck_assert_int_eq(node_partition_log_end(replica_of(&s, follower, "orders")), 3);
    scenario_run_for(&s, 500);
    scenario_end(&s);
}
END_TEST

START_TEST(follower__has_several_megabytes_in_flight_on_a_slow_link)
{
    enum { BATCHES = 13, ROUND_TRIP_MS = 40 };
    struct scenario s;
    struct sim_link_settings slow = {.delay_us_min = ROUND_TRIP_MS * 500,
                                     .delay_us_max = ROUND_TRIP_MS * 500};
    scenario_start(&s, 73);
    uint32_t follower = scenario_bystander(&s);
    produce_bytes(&s, 1);
    sim_cluster_kill(s.cluster, follower, false);
    scenario_run_for(&s, 2000);
    for (int i = 0; i < BATCHES; i++)
        produce_bytes(&s, 1000000);
    sim_net_set_all(s.world, &slow);
    sim_cluster_start(s.cluster, follower);
    int64_t most = 0; /* in one round trip */
    int64_t end = 0;
    for (int ms = 0; ms < 10000 && end <= BATCHES; ms += ROUND_TRIP_MS) {
        int64_t before = end;
        scenario_run_for(&s, ROUND_TRIP_MS);
        const struct node_partition *p = replica_of(&s, follower, "orders");
        end = p != NULL && node_partition_is_open(p) ? node_partition_log_end(p) : 0;
        most = end - before > most ? end - before : most;
    }
    ck_assert_int_eq(end, BATCHES + 1);
    ck_assert_int_ge(most, 3);
    scenario_end(&s);
}
END_TEST

/* Twenty ticks a second, but one visit. */
START_TEST(ticks__pass_over_idle_partitions)
{
    struct scenario s;
    scenario_start(&s, 74);
    produce_bytes(&s, 1);
    scenario_run_for(&s, 3000);
    const struct node *n = sim_cluster_node(s.cluster, (uint32_t)scenario_leader(&s) - 1);
    uint64_t before = node_tick_stats(n).visits;
    scenario_run_for(&s, 10000);
    ck_assert_uint_le(node_tick_stats(n).visits - before, 11 * node_partitions_count(n));
    ck_assert_uint_eq(node_tick_stats(n).late, 0);
    scenario_end(&s);
}
END_TEST

UNIT_MAIN("large", follower__has_several_megabytes_in_flight_on_a_slow_link,
          ticks__pass_over_idle_partitions, replicas__take_a_frame_that_needs_what_the_cache_keeps,
          follower__gets_a_large_batch_beside_a_busy_partition)
