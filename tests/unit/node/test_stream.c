/* A leader streams appends to followers that are in sync (rule 2.13). */
#include "broker/node/base/state.h"
#include "broker/node/partition/partition.h"
#include "broker/node/peer/link.h"
#include "broker/node/peer/private.h"
#include "tests/unit/node/scenario.h"

static struct scenario s;
static struct node *leader, *follower;

static struct node_partition *replica_at(struct node *n)
{
    return node_partition_find_named(n, kw_str_of("orders"), 0);
}

static uint64_t fetches(void)
{
    return follower->network->data_calls;
}

static void produce(int count, size_t size)
{
    char *value = kb_alloc(size + 1);
    memset(value, 'v', size);
    for (int i = 0; i < count; i++) {
        ck_assert_int_eq(scenario_produce(&s, value), KW_NONE);
        ck_assert_int_eq(node_partition_log_end(replica_at(follower)), s.base_offset + 1);
    }
    (void)kb_free(value);
}

static void ignore_answer(void *arg, const void *response)
{
}

static void begin(uint64_t seed)
{
    scenario_start(&s, seed);
    leader = sim_cluster_node(s.cluster, (uint32_t)scenario_leader(&s) - 1);
    follower = sim_cluster_node(s.cluster, scenario_bystander(&s));
    produce(2, 1);
}

START_TEST(small_appends__need_no_fetch_each)
{
    begin(1);
    uint64_t before = fetches();
    uint64_t begin_ms = node_now(leader);
    produce(50, 1);
    uint64_t renewals = (node_now(leader) - begin_ms) / (NODE_FETCH_WAIT_MS * 9 / 10) + 1;
    ck_assert_uint_lt(renewals, 25);
    ck_assert_uint_le(fetches() - before, renewals);
    scenario_run_for(&s, 50);
    ck_assert_int_eq(node_partition_high_watermark(replica_at(follower)), 52);
    scenario_end(&s);
}
END_TEST

START_TEST(window__ends_the_fetch)
{
    begin(2);
    uint64_t before = fetches();
    produce(40, 300000);
    ck_assert_uint_ge(fetches() - before, 20);
    scenario_end(&s);
}
END_TEST

/* The leader takes a follower whose fetches stop for cut off. */
START_TEST(steady_stream__still_renews_the_fetch)
{
    begin(3);
    uint64_t before = fetches();
    uint64_t end_ms = node_now(leader) + (uint64_t)5 * NODE_FETCH_WAIT_MS;
    while (node_now(leader) < end_ms)
        produce(1, 1);
    ck_assert_uint_ge(fetches() - before, 4);
    scenario_end(&s);
}
END_TEST

START_TEST(renewal__costs_no_round_trip)
{
    enum { ONE_WAY_MS = 60 };
    begin(4);
    sim_net_set_all(s.world, &(struct sim_link_settings){.delay_us_min = ONE_WAY_MS * 1000,
                                                         .delay_us_max = ONE_WAY_MS * 1000});
    scenario_run_for(&s, 2000);
    for (int i = 0; i < 40; i++) {
        uint64_t sent_ms = node_now(leader);
        scenario_send(&s, leader->config.node_id,
                      &(struct scenario_record){.value = "v", .producer_id = -1, .acks = 1},
                      ignore_answer, NULL);
        int64_t end = node_partition_log_end(replica_at(leader));
        while (node_partition_log_end(replica_at(follower)) == end) {
            if (node_partition_log_end(replica_at(leader)) == end)
                sent_ms = node_now(leader);
            scenario_run_for(&s, 1);
        }
        ck_assert_uint_lt(node_now(leader) - sent_ms, ONE_WAY_MS + 10);
    }
    scenario_end(&s);
}
END_TEST

UNIT_MAIN("node_stream", renewal__costs_no_round_trip, small_appends__need_no_fetch_each,
          window__ends_the_fetch, steady_stream__still_renews_the_fetch)
