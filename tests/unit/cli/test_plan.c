/* Properties of replica plans on seeded random clusters. */
#include <string.h>

#include "broker/cli/plan/plan.h"
#include "proto/base/prng.h"
#include "tests/unit/unit.h"

enum { SEEDS = 300, NODES_MAX = 12, PARTITIONS_MAX = 400, MB = 1 << 20 };

static struct kb_prng prng;
static struct plan_node nodes[NODES_MAX];
static struct plan_partition partitions[PARTITIONS_MAX];
static int32_t lists[PARTITIONS_MAX][2][NODES_MAX];
static struct plan plan;
static int seed;

#define CHECK(condition)                                                                           \
    do {                                                                                           \
        if (!(condition))                                                                          \
            ck_abort_msg("seed %d: %s", seed, #condition);                                         \
    } while (0)

static struct plan_partition *end(void)
{
    return partitions + plan.partitions_count;
}

static int32_t draw(int32_t low, int32_t high)
{
    return (int32_t)kb_prng_range(&prng, (uint64_t)low, (uint64_t)high);
}

static void begin(int32_t nodes_min, int32_t nodes_max, int32_t racks)
{
    kb_prng_init(&prng, (uint64_t)seed);
    plan = (struct plan){nodes, draw(nodes_min, nodes_max), 0, partitions, 0};
    for (int32_t i = 0; i < plan.nodes_count; i++)
        nodes[i] = (struct plan_node){PLAN_OPEN, i % racks, INT64_MAX};
}

/* Placed at random on the first `used` nodes. */
static void add_topic(int32_t count, int32_t factor, int32_t used, int32_t mb_min, int32_t mb_max)
{
    for (int32_t i = 0; i < count; i++) {
        size_t at = plan.partitions_count++;
        struct plan_list replicas = {lists[at][0], 0};
        while (replicas.count < factor) {
            int32_t node = draw(0, used - 1);
            if (!plan_has(replicas, node))
                replicas.at[replicas.count++] = node;
        }
        partitions[at] = (struct plan_partition){.topic = plan.topics_count,
                                                 .index = i,
                                                 .size_bytes = (int64_t)draw(mb_min, mb_max) * MB,
                                                 .replicas = replicas,
                                                 .in_sync = replicas,
                                                 .factor = factor,
                                                 .balance = true,
                                                 .target = {lists[at][1], 0}};
    }
    plan.topics_count++;
}

static void add_mixed_topics(int32_t used)
{
    for (int32_t topics = draw(6, 10); topics > 0; topics--) {
        int32_t count = draw(20, 40);
        int32_t factor = draw(1, 3);
        add_topic(count, factor, used, 0, topics % 3 == 0 ? 0 : draw(200, 1000));
    }
}

static enum plan_result make(void)
{
    size_t failed = 0;
    return plan_make(&plan, &failed);
}

struct totals {
    int64_t bytes, bytes_before, received, replicas, replicas_before, copies, leaders;
};

/* Of one node, or with -1 of all. */
static struct totals totals_of(int32_t only)
{
    struct totals t = {0};
    for (int32_t node = 0; node < plan.nodes_count; node++) {
        if (only >= 0 && node != only)
            continue;
        for (struct plan_partition *p = partitions; p < end(); p++) {
            bool before = plan_has(p->replicas, node);
            bool after = plan_has(p->target, node);
            t.bytes += after * p->size_bytes;
            t.bytes_before += before * p->size_bytes;
            t.received += (after && !before) * p->size_bytes;
            t.replicas += after;
            t.replicas_before += before;
            t.copies += after && !before;
            t.leaders += p->target.at[0] == node;
        }
    }
    return t;
}

static int racks_of(struct plan_list list)
{
    unsigned racks = 0;
    for (int32_t i = 0; i < list.count; i++)
        racks |= 1U << nodes[list.at[i]].rack;
    return __builtin_popcount(racks);
}

static bool is_unchanged(const struct plan_partition *p)
{
    return p->target.count == p->replicas.count &&
           memcmp(p->target.at, p->replicas.at, (size_t)p->target.count * sizeof(int32_t)) == 0;
}

static bool near_mean(int64_t value, int64_t total, int64_t tolerance)
{
    return llabs(value * plan.nodes_count - total) <= tolerance * plan.nodes_count;
}

START_TEST(make__respects_roles_factors_and_room)
{
    int planned = 0;
    for (seed = 0; seed < SEEDS; seed++) {
        int64_t wanted = 0;
        begin(4, NODES_MAX, 1 + seed % 4);
        add_mixed_topics(draw(3, plan.nodes_count));
        nodes[draw(0, 3)].role = PLAN_CLOSED;
        nodes[draw(0, 3)].role = PLAN_LEAVING;
        for (int32_t i = 0; i < plan.nodes_count; i++)
            nodes[i].room_bytes = (int64_t)draw(0, 40000) * MB;
        for (struct plan_partition *p = partitions; p < end(); p++) {
            p->factor = p->topic == 0 ? 1 + seed % 5 : p->factor;
            wanted += p->factor;
        }
        if (make() != PLAN_OK)
            continue;
        planned++;
        for (struct plan_partition *p = partitions; p < end(); p++) {
            CHECK(p->target.count == p->factor);
        }
        CHECK(totals_of(-1).replicas == wanted); /* no node is listed twice */
        for (int32_t i = 0; i < plan.nodes_count; i++) {
            struct totals t = totals_of(i);
            CHECK(t.received <= nodes[i].room_bytes);
            CHECK(nodes[i].role != PLAN_LEAVING || t.replicas == 0);
            CHECK(nodes[i].role != PLAN_CLOSED || t.copies == 0);
        }
    }
    ck_assert_int_gt(planned, SEEDS / 2);
}
END_TEST

START_TEST(make__equal_sizes_need_few_moves)
{
    for (seed = 0; seed < SEEDS; seed++) {
        int64_t needed = 0;
        begin(4, NODES_MAX, 1);
        int32_t used = draw(3, plan.nodes_count);
        add_topic(draw(30, 300), 3, used, seed % 2 * 100, seed % 2 * 100);
        CHECK(make() == PLAN_OK);
        struct totals all = totals_of(-1);
        for (int32_t i = 0; i < plan.nodes_count; i++) {
            struct totals t = totals_of(i);
            CHECK(near_mean(t.replicas, all.replicas, 1));
            CHECK(near_mean(t.leaders, all.leaders, 2));
            needed += t.replicas > t.replicas_before ? t.replicas - t.replicas_before : 0;
        }
        CHECK(all.copies <= needed + 2);
    }
}
END_TEST

START_TEST(make__evens_out_bytes_and_copies_little)
{
    double ratios = 0;
    for (seed = 0; seed < SEEDS; seed++) {
        int64_t needed = 0;
        begin(4, 8, 1);
        add_mixed_topics(draw(3, plan.nodes_count - 1));
        CHECK(make() == PLAN_OK);
        struct totals all = totals_of(-1);
        int64_t mean = all.bytes / plan.nodes_count;
        for (int32_t i = 0; i < plan.nodes_count; i++) {
            struct totals t = totals_of(i);
            CHECK(near_mean(t.bytes, all.bytes, mean / 10));
            CHECK(near_mean(t.replicas, all.replicas, 2));
            CHECK(near_mean(t.leaders, all.leaders, 5)); /* a single replica leaves no choice */
            needed += t.bytes_before < mean ? mean - t.bytes_before : 0;
        }
        /* Evening out the number of replicas as well can cost some more. */
        CHECK(all.received <= needed * 7 / 5);
        ratios += (double)all.received / (double)needed;
    }
    ck_assert_double_le(ratios / SEEDS, 1.05);
}
END_TEST

START_TEST(make__spreads_racks_and_is_stable)
{
    for (seed = 0; seed < SEEDS; seed++) {
        int32_t racks = 1 + seed % 4;
        begin(4, NODES_MAX, racks);
        add_mixed_topics(draw(3, plan.nodes_count));
        CHECK(make() == PLAN_OK);
        for (struct plan_partition *p = partitions; p < end(); p++) {
            CHECK(racks_of(p->target) == (p->factor < racks ? p->factor : racks));
            memcpy(p->replicas.at, p->target.at, sizeof(lists[0][0]));
        }
        CHECK(make() == PLAN_OK);
        for (struct plan_partition *p = partitions; p < end(); p++) {
            CHECK(is_unchanged(p));
        }
    }
}
END_TEST

START_TEST(make__drain_moves_nothing_else)
{
    for (seed = 0; seed < SEEDS; seed++) {
        begin(6, NODES_MAX, 3);
        add_mixed_topics(plan.nodes_count);
        nodes[0].role = PLAN_LEAVING;
        for (struct plan_partition *p = partitions; p < end(); p++) {
            p->balance = false;
        }
        CHECK(make() == PLAN_OK);
        CHECK(totals_of(-1).copies == totals_of(0).replicas_before);
        for (struct plan_partition *p = partitions; p < end(); p++) {
            CHECK(is_unchanged(p) != plan_has(p->replicas, 0));
            CHECK(p->replicas.at[0] == 0 || p->target.at[0] == p->replicas.at[0]);
            CHECK(racks_of(p->target) >= racks_of(p->replicas));
        }
    }
}
END_TEST

START_TEST(make__lower_factor_keeps_the_in_sync_replica)
{
    begin(5, 5, 2);
    add_topic(90, 3, 5, 0, 100);
    for (struct plan_partition *p = partitions; p < end(); p++) {
        p->in_sync = (struct plan_list){&p->replicas.at[p->index % 3], 1};
        p->factor = 1 + p->index % 2;
        p->balance = false;
    }
    CHECK(make() == PLAN_OK);
    CHECK(totals_of(-1).copies == 0);
    for (struct plan_partition *p = partitions; p < end(); p++) {
        CHECK(plan_has(p->target, p->in_sync.at[0]));
    }
}
END_TEST

START_TEST(make__higher_factor_varies_the_followers)
{
    int pairs[4][4] = {0};
    begin(4, 4, 1);
    add_topic(360, 1, 4, 0, 0);
    for (struct plan_partition *p = partitions; p < end(); p++) {
        p->replicas.at[0] = p->index % 4;
        p->factor = 2;
        p->balance = false;
    }
    CHECK(make() == PLAN_OK);
    for (struct plan_partition *p = partitions; p < end(); p++)
        CHECK(++pairs[p->target.at[0]][p->target.at[1]] <= 40); /* 30 if even */
    for (int32_t i = 0; i < 4; i++)
        CHECK(near_mean(totals_of(i).replicas, 720, 2));
}
END_TEST

START_TEST(make__refusals_name_the_partition)
{
    size_t failed = 0;
    begin(3, 3, 1);
    add_topic(4, 2, 2, 10, 10);
    partitions[1].factor = 4;
    CHECK(plan_make(&plan, &failed) == PLAN_TOO_FEW_NODES && failed == 1);
    partitions[1].factor = 2;
    nodes[0].role = PLAN_LEAVING;
    nodes[2].room_bytes = (int64_t)40 * MB - 1;
    CHECK(plan_make(&plan, &failed) == PLAN_NO_ROOM && failed == 3);
    nodes[2].room_bytes++;
    CHECK(make() == PLAN_OK);
    partitions[2].in_sync.count = 0;
    CHECK(plan_make(&plan, &failed) == PLAN_NO_SOURCE && failed == 2);
    nodes[0].role = PLAN_OPEN;
    CHECK(make() == PLAN_OK && is_unchanged(&partitions[2]));
}
END_TEST

UNIT_MAIN("cli_plan", make__respects_roles_factors_and_room, make__equal_sizes_need_few_moves,
          make__evens_out_bytes_and_copies_little, make__spreads_racks_and_is_stable,
          make__drain_moves_nothing_else, make__lower_factor_keeps_the_in_sync_replica,
          make__higher_factor_varies_the_followers, make__refusals_name_the_partition)
