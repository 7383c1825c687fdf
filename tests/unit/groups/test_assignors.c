/* Properties of the assignors on random and large groups. */
#include <string.h>

#include "coordinator/groups/consumer/assignors.h"
#include "proto/base/assert.h"
#include "proto/base/mem.h"
#include "proto/base/prng.h"
#include "tests/unit/unit.h"

static uint32_t draw(struct kb_prng *prng, uint32_t low, uint32_t high)
{
    return (uint32_t)kb_prng_range(prng, low, high);
}

/* p has its counts. The first `owning` members start with random partitions. */
static void fill(struct consumer_problem *p, uint32_t partitions_max, uint32_t owning,
                 struct kb_prng *prng)
{
    KB_ASSERT(p->cohorts_count > 0);
    p->topics = kb_new_array(struct consumer_problem_topic, p->topics_count);
    for (uint32_t t = 0; t < p->topics_count; t++) {
        p->topics[t].first = p->partitions_count;
        p->topics[t].partitions = draw(prng, 1, partitions_max);
        p->partitions_count += p->topics[t].partitions;
        for (uint32_t c = 0; c < p->cohorts_count; c++) {
            if (c == t % p->cohorts_count || draw(prng, 0, 2) == 0)
                consumer_list_add(&p->topics[t].cohorts, c);
        }
    }
    p->cohort_of = kb_new_array(uint32_t, p->members_count);
    for (uint32_t m = 0; m < p->members_count; m++)
        p->cohort_of[m] = m % p->cohorts_count;
    p->owners = kb_new_array(uint32_t, p->partitions_count);
    for (uint32_t i = 0; i < p->partitions_count; i++) {
        uint32_t owner = draw(prng, 0, owning);
        p->owners[i] = owner < owning ? owner : CONSUMER_NOBODY;
    }
}

static struct consumer_problem small_problem(bool one_cohort, struct kb_prng *prng)
{
    struct consumer_problem p = {.members_count = draw(prng, 1, 12)};
    p.topics_count = draw(prng, 1, 8);
    p.cohorts_count = one_cohort ? 1 : draw(prng, 1, p.members_count);
    fill(&p, 30, draw(prng, 0, p.members_count), prng);
    return p;
}

static void release(struct consumer_problem *p)
{
    for (uint32_t t = 0; t < p->topics_count; t++)
        (void)kb_free(p->topics[t].cohorts.items);
    (void)kb_free(p->topics);
    (void)kb_free(p->cohort_of);
    (void)kb_free(p->owners);
}

static uint32_t *loads_of(const struct consumer_problem *p, uint32_t first, uint32_t count)
{
    uint32_t *loads = kb_new_array(uint32_t, p->members_count);
    for (uint32_t i = first; i < first + count; i++) {
        if (p->owners[i] != CONSUMER_NOBODY)
            loads[p->owners[i]]++;
    }
    return loads;
}

/* Every owner subscribes, and has at most one partition more than any other subscriber. */
static bool is_even(const struct consumer_problem *p, const struct consumer_problem_topic *t,
                    const uint32_t *loads)
{
    bool *subscribes = kb_new_array(bool, p->cohorts_count);
    uint32_t least = UINT32_MAX;
    bool even = true;
    for (size_t c = 0; c < t->cohorts.count; c++)
        subscribes[t->cohorts.items[c]] = true;
    for (uint32_t m = 0; m < p->members_count; m++)
        least = subscribes[p->cohort_of[m]] && loads[m] < least ? loads[m] : least;
    for (uint32_t i = t->first; i < t->first + t->partitions; i++)
        even = even && p->owners[i] != CONSUMER_NOBODY && subscribes[p->cohort_of[p->owners[i]]] &&
               loads[p->owners[i]] <= least + 1;
    (void)kb_free(subscribes);
    return even;
}

/* Returns how many partitions kept their owner. */
static uint32_t run_uniform(struct consumer_problem *p)
{
    uint32_t *before = kb_memdup(p->owners, p->partitions_count * sizeof(uint32_t));
    uint32_t kept = 0;
    ck_assert_uint_lt(consumer_assign(CONSUMER_UNIFORM, p), 1000 + 100ULL * p->partitions_count);
    uint32_t *loads = loads_of(p, 0, p->partitions_count);
    for (uint32_t t = 0; t < p->topics_count; t++)
        ck_assert(is_even(p, &p->topics[t], loads));
    for (uint32_t i = 0; i < p->partitions_count; i++)
        kept += before[i] == p->owners[i];
    (void)kb_free(loads);
    (void)kb_free(before);
    return kept;
}

START_TEST(uniform__moves_the_fewest_partitions)
{
    struct kb_prng prng;
    kb_prng_init(&prng, 1);
    for (int i = 0; i < 1000; i++) {
        struct consumer_problem p = small_problem(true, &prng);
        uint32_t *loads = loads_of(&p, 0, p.partitions_count);
        uint32_t quota = p.partitions_count / p.members_count;
        uint32_t spare = p.partitions_count % p.members_count;
        uint32_t most = 0;
        for (uint32_t m = 0; m < p.members_count; m++) {
            bool extra = loads[m] > quota && spare > 0;
            most += (loads[m] < quota ? loads[m] : quota) + extra;
            spare -= extra;
        }
        ck_assert_uint_eq(run_uniform(&p), most);
        (void)kb_free(loads);
        release(&p);
    }
}
END_TEST

START_TEST(uniform__balances_mixed_subscriptions_and_then_rests)
{
    struct kb_prng prng;
    kb_prng_init(&prng, 2);
    for (int i = 0; i < 1000; i++) {
        struct consumer_problem p = small_problem(false, &prng);
        (void)run_uniform(&p);
        ck_assert_uint_eq(run_uniform(&p), p.partitions_count);
        release(&p);
    }
}
END_TEST

START_TEST(uniform__takes_few_steps_for_10000_members_on_100000_partitions)
{
    struct kb_prng prng;
    kb_prng_init(&prng, 3);
    for (uint32_t cohorts = 1; cohorts <= 10000; cohorts *= 100) {
        struct consumer_problem p = {
            .members_count = 10000, .topics_count = 100, .cohorts_count = cohorts};
        fill(&p, 2000, 100, &prng);
        ck_assert_uint_gt(run_uniform(&p), 0);
        release(&p);
    }
}
END_TEST

START_TEST(range__cuts_each_topic_in_member_order)
{
    struct kb_prng prng;
    kb_prng_init(&prng, 4);
    for (int i = 0; i < 200; i++) {
        struct consumer_problem p = small_problem(false, &prng);
        (void)consumer_assign(CONSUMER_RANGE, &p);
        for (const struct consumer_problem_topic *t = p.topics; t < p.topics + p.topics_count;
             t++) {
            uint32_t *loads = loads_of(&p, t->first, t->partitions);
            ck_assert(is_even(&p, t, loads));
            for (uint32_t k = t->first + 1; k < t->first + t->partitions; k++)
                ck_assert_uint_le(p.owners[k - 1], p.owners[k]);
            (void)kb_free(loads);
        }
        release(&p);
    }
}
END_TEST

UNIT_MAIN("groups_assignors", uniform__moves_the_fewest_partitions,
          uniform__balances_mixed_subscriptions_and_then_rests,
          uniform__takes_few_steps_for_10000_members_on_100000_partitions,
          range__cuts_each_topic_in_member_order)
