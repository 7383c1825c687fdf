#include "coordinator/groups/consumer/assignors.h"

#include <stdlib.h>
#include <string.h>

#include "proto/base/mem.h"

enum {
    ROUNDS_MAX = 32, /* only long chains of overlapping subscriptions need more than a few */
    STRIPES = 64,
};

/* A round-robin search for a least loaded member. Nobody it looks for has less than `load`. As
 * receivers only gain partitions, it can resume where it stopped. */
struct search {
    uint32_t load;
    size_t next;
};

struct cohort {
    struct consumer_list members;
    struct search search;
};

struct solver {
    struct consumer_problem *p;
    struct cohort *cohorts;
    struct search *searches; /* by topic */
    uint32_t *loads;         /* by member */
    uint32_t *topic_of;      /* by partition */
    uint64_t steps;
};

void consumer_list_add(struct consumer_list *list, uint32_t item)
{
    kb_array_reserve(list->items, list->count, list->capacity);
    list->items[list->count++] = item;
}

const char *consumer_assignor_name(enum consumer_assignor assignor)
{
    return assignor == CONSUMER_RANGE ? "range" : "uniform";
}

static int compare_u32(const void *a, const void *b)
{
    uint32_t x = *(const uint32_t *)a;
    uint32_t y = *(const uint32_t *)b;
    return (x > y) - (x < y);
}

static bool subscribes(const struct consumer_problem *p, uint32_t member, uint32_t topic)
{
    const struct consumer_list *list = &p->topics[topic].cohorts;
    return bsearch(&p->cohort_of[member], list->items, list->count, sizeof(uint32_t),
                   compare_u32) != NULL;
}

static uint32_t subscribers(const struct solver *s, uint32_t topic)
{
    const struct consumer_list *list = &s->p->topics[topic].cohorts;
    size_t count = 0;
    for (size_t i = 0; i < list->count; i++)
        count += s->cohorts[list->items[i]].members.count;
    return (uint32_t)count;
}

/* The indexes of keys, ordered by key (a counting sort). The caller frees them. */
static uint32_t *order_by(const uint32_t *keys, uint32_t count, uint32_t key_max)
{
    uint32_t *order = kb_new_array(uint32_t, count);
    uint32_t *starts = kb_new_array(uint32_t, (size_t)key_max + 2);
    for (uint32_t i = 0; i < count; i++)
        starts[keys[i] + 1]++;
    for (uint32_t key = 0; key < key_max; key++)
        starts[key + 1] += starts[key];
    for (uint32_t i = 0; i < count; i++)
        order[starts[keys[i]]++] = i;
    (void)kb_free(starts);
    return order;
}

/* ---- uniform ---- */

static uint32_t least_in_cohort(struct solver *s, struct cohort *c)
{
    while (s->loads[c->members.items[c->search.next]] > c->search.load) {
        if (++c->search.next == c->members.count)
            c->search = (struct search){.load = c->search.load + 1};
    }
    return c->members.items[c->search.next];
}

static uint32_t least_subscriber(struct solver *s, uint32_t topic)
{
    const struct consumer_list *list = &s->p->topics[topic].cohorts;
    struct search *search = &s->searches[topic];
    struct search best = {.load = UINT32_MAX};
    for (size_t i = 0; i < list->count && best.load > search->load; i++) {
        size_t at = (search->next + i) % list->count;
        uint32_t load = s->loads[least_in_cohort(s, &s->cohorts[list->items[at]])];
        if (load < best.load)
            best = (struct search){.load = load, .next = at};
        s->steps++;
    }
    *search = best;
    return least_in_cohort(s, &s->cohorts[list->items[best.next]]);
}

static void keep_owners(struct solver *s)
{
    struct consumer_problem *p = s->p;
    for (uint32_t t = 0; t < p->topics_count; t++) {
        for (uint32_t i = p->topics[t].first; i < p->topics[t].first + p->topics[t].partitions;
             i++) {
            s->topic_of[i] = t;
            if (p->owners[i] != CONSUMER_NOBODY && subscribes(p, p->owners[i], t))
                s->loads[p->owners[i]]++;
            else
                p->owners[i] = CONSUMER_NOBODY;
        }
    }
}

/* Topics with few subscribers go first, because they leave the least choice. */
static void place_unowned(struct solver *s)
{
    struct consumer_problem *p = s->p;
    uint32_t *counts = kb_new_array(uint32_t, p->topics_count);
    for (uint32_t t = 0; t < p->topics_count; t++)
        counts[t] = subscribers(s, t);
    uint32_t *order = order_by(counts, p->topics_count, p->members_count);
    for (uint32_t k = 0; k < p->topics_count; k++) {
        const struct consumer_problem_topic *t = &p->topics[order[k]];
        for (uint32_t i = t->first; i < t->first + t->partitions; i++) {
            if (p->owners[i] != CONSUMER_NOBODY)
                continue;
            p->owners[i] = least_subscriber(s, order[k]);
            s->loads[p->owners[i]]++;
        }
    }
    (void)kb_free(order);
    (void)kb_free(counts);
}

/* Interleaves the topics, so that a member gives away a share of each instead of all of one. */
static uint32_t *striped_order(const struct solver *s)
{
    const struct consumer_problem *p = s->p;
    uint32_t *stripes = kb_new_array(uint32_t, p->partitions_count);
    for (uint32_t i = 0; i < p->partitions_count; i++) {
        const struct consumer_problem_topic *t = &p->topics[s->topic_of[i]];
        stripes[i] = (uint32_t)((uint64_t)(i - t->first) * STRIPES / t->partitions);
    }
    uint32_t *order = order_by(stripes, p->partitions_count, STRIPES);
    (void)kb_free(stripes);
    return order;
}

/* *head begins the list of the donor's partitions that this round has not tried yet. */
static bool donate(struct solver *s, uint32_t donor, uint32_t *head, const uint32_t *links)
{
    while (*head != CONSUMER_NOBODY) {
        uint32_t i = *head;
        uint32_t receiver = least_subscriber(s, s->topic_of[i]);
        *head = links[i];
        if (s->loads[receiver] + 1 < s->loads[donor]) {
            s->p->owners[i] = receiver;
            s->loads[receiver]++;
            s->loads[donor]--;
            return true;
        }
    }
    return false;
}

/* Lowers a level from the highest load; members at that level give away one partition each. So
 * nobody gives a partition and then receives one in the same round. */
static bool level_loads(struct solver *s, const uint32_t *order)
{
    const struct consumer_problem *p = s->p;
    uint32_t *heads = kb_new_array(uint32_t, p->members_count);
    uint32_t *links = kb_new_array(uint32_t, p->partitions_count);
    uint32_t *by_load = order_by(s->loads, p->members_count, p->partitions_count);
    uint32_t first = p->members_count - 1;
    bool moved = false;
    memset(heads, 0xff, p->members_count * sizeof(heads[0]));
    memset(s->searches, 0, p->topics_count * sizeof(s->searches[0]));
    for (uint32_t c = 0; c < p->cohorts_count; c++)
        s->cohorts[c].search = (struct search){0};
    for (uint32_t k = 0; k < p->partitions_count; k++) {
        links[order[k]] = heads[p->owners[order[k]]];
        heads[p->owners[order[k]]] = order[k];
    }
    for (uint32_t level = s->loads[by_load[first]]; level > 1; level--) {
        while (first > 0 && s->loads[by_load[first - 1]] >= level)
            first--;
        for (uint32_t k = first; k < p->members_count; k++) {
            if (s->loads[by_load[k]] == level)
                moved |= donate(s, by_load[k], &heads[by_load[k]], links);
        }
    }
    (void)kb_free(by_load);
    (void)kb_free(links);
    (void)kb_free(heads);
    return moved;
}

static void assign_uniform(struct solver *s)
{
    s->searches = kb_new_array(struct search, s->p->topics_count);
    s->loads = kb_new_array(uint32_t, s->p->members_count);
    s->topic_of = kb_new_array(uint32_t, s->p->partitions_count);
    keep_owners(s);
    place_unowned(s);
    uint32_t *order = striped_order(s);
    bool moved = true;
    for (int round = 0; round < ROUNDS_MAX && moved; round++)
        moved = level_loads(s, order);
    (void)kb_free(order);
    (void)kb_free(s->topic_of);
    (void)kb_free(s->loads);
    (void)kb_free(s->searches);
}

/* ---- range ---- */

static void assign_range(struct solver *s, uint32_t topic)
{
    const struct consumer_problem_topic *t = &s->p->topics[topic];
    struct consumer_list members = {0};
    /* Subscribers beyond the number of partitions get nothing. */
    for (size_t c = 0; c < t->cohorts.count; c++) {
        const struct consumer_list *from = &s->cohorts[t->cohorts.items[c]].members;
        for (size_t i = 0; i < from->count && i < t->partitions; i++)
            consumer_list_add(&members, from->items[i]);
    }
    if (members.count > 1)
        qsort(members.items, members.count, sizeof(uint32_t), compare_u32);
    uint32_t next = t->first;
    for (size_t i = 0; i < members.count; i++) {
        size_t share = t->partitions / members.count + (i < t->partitions % members.count);
        for (size_t k = 0; k < share; k++)
            s->p->owners[next++] = members.items[i];
    }
    s->steps += members.count;
    (void)kb_free(members.items);
}

uint64_t consumer_assign(enum consumer_assignor assignor, struct consumer_problem *p)
{
    struct solver s = {.p = p, .steps = (uint64_t)p->partitions_count + p->members_count};
    if (p->partitions_count == 0)
        return s.steps;
    s.cohorts = kb_new_array(struct cohort, p->cohorts_count);
    for (uint32_t m = 0; m < p->members_count; m++)
        consumer_list_add(&s.cohorts[p->cohort_of[m]].members, m);
    if (assignor == CONSUMER_UNIFORM) {
        assign_uniform(&s);
    } else {
        for (uint32_t t = 0; t < p->topics_count; t++)
            assign_range(&s, t);
    }
    for (uint32_t c = 0; c < p->cohorts_count; c++)
        (void)kb_free(s.cohorts[c].members.items);
    (void)kb_free(s.cohorts);
    return s.steps;
}
