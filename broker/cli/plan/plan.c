/* A greedy search from the current placement; README.md describes its steps. */
#include "broker/cli/plan/plan.h"

#include <stdlib.h>
#include <string.h>

#include "proto/base/mem.h"

enum {
    NONE = -1,
    UNIT_BYTES_MIN = 1 << 20, /* with smaller replicas, their number matters most */
    TOLERANCE_PERCENT = 5,
};

struct load {
    double bytes;
    int64_t received_bytes;
    int32_t replicas;
    int32_t leaders;
};

struct topic_load {
    int32_t replicas;
    int32_t leaders;
};

struct visit {
    struct plan_partition *partition;
    double rank;
};

struct search {
    const struct plan *plan;
    struct load *loads;
    struct topic_load *topic_loads; /* topics x nodes */
    int32_t *followers;             /* nodes x nodes: replicas added per preferred leader */
    struct visit *order;
    double unit_bytes; /* the mean size of a replica */
    double mean_bytes; /* per open node */
    double mean_replicas;
};

static enum plan_role role_of(const struct search *s, int32_t node)
{
    return s->plan->nodes[node].role;
}

static struct topic_load *topic_load(const struct search *s, const struct plan_partition *p,
                                     int32_t node)
{
    return &s->topic_loads[(size_t)p->topic * (size_t)s->plan->nodes_count + (size_t)node];
}

static void count_replica(struct search *s, const struct plan_partition *p, int32_t node, int sign)
{
    s->loads[node].bytes += sign * (double)p->size_bytes;
    s->loads[node].replicas += sign;
    topic_load(s, p, node)->replicas += sign;
    if (!plan_has(p->replicas, node))
        s->loads[node].received_bytes += sign * p->size_bytes;
}

/* ---- costs ---- */

/* Over the open nodes. Replicas that still have to be placed count as theirs. */
static void compute_means(struct search *s)
{
    double bytes = 0;
    double replicas = 0;
    int32_t open = 0;
    for (size_t i = 0; i < s->plan->partitions_count; i++) {
        const struct plan_partition *p = &s->plan->partitions[i];
        int32_t count = p->factor;
        for (int32_t k = 0; k < p->target.count && count > 0; k++)
            count -= role_of(s, p->target.at[k]) == PLAN_CLOSED;
        bytes += count * (double)p->size_bytes;
        replicas += count;
    }
    for (int32_t node = 0; node < s->plan->nodes_count; node++)
        open += role_of(s, node) == PLAN_OPEN;
    s->unit_bytes = bytes > replicas * UNIT_BYTES_MIN ? bytes / replicas : UNIT_BYTES_MIN;
    s->mean_bytes = open > 0 ? bytes / open : 0;
    s->mean_replicas = open > 0 ? replicas / open : 0;
}

/* The squared distance of a node from the mean, measured in replicas. */
static double imbalance(const struct search *s, double bytes, int32_t replicas)
{
    double distance = bytes > s->mean_bytes ? bytes - s->mean_bytes : s->mean_bytes - bytes;
    double by_size = (distance - s->mean_bytes * TOLERANCE_PERCENT / 100) / s->unit_bytes;
    double by_count = replicas - s->mean_replicas;
    return (by_size > 0 ? by_size * by_size : 0) + by_count * by_count;
}

/* How much the node's imbalance falls if it gets (1) or gives up (-1) a replica. */
static double gain(const struct search *s, const struct plan_partition *p, int32_t node, int sign)
{
    const struct load *l = &s->loads[node];
    return imbalance(s, l->bytes, l->replicas) -
           imbalance(s, l->bytes + sign * (double)p->size_bytes, l->replicas + sign);
}

/* Chooses between nodes with similar gains, so that each topic is spread too. */
static double score(const struct search *s, const struct plan_partition *p, int32_t node, int sign)
{
    return gain(s, p, node, sign) - sign * topic_load(s, p, node)->replicas;
}

/* The partition's replicas in the node's rack, without the one at position `except`. */
static int32_t in_rack(const struct search *s, const struct plan_partition *p, int32_t node,
                       int32_t except)
{
    int32_t count = 0;
    for (int32_t i = 0; i < p->target.count; i++)
        count += i != except && s->plan->nodes[p->target.at[i]].rack == s->plan->nodes[node].rack;
    return count;
}

static bool is_candidate(const struct search *s, const struct plan_partition *p, int32_t node)
{
    return role_of(s, node) == PLAN_OPEN && !plan_has(p->target, node);
}

static bool has_room(const struct search *s, const struct plan_partition *p, int32_t node,
                     bool required)
{
    const struct plan_node *n = &s->plan->nodes[node];
    return plan_has(p->replicas, node) || p->size_bytes <= n->room_bytes -
                                                               (required ? 0 : n->reserved_bytes) -
                                                               s->loads[node].received_bytes;
}

/* The best option so far. The priority counts before the score. */
struct choice {
    int32_t position; /* in the target */
    int32_t node;     /* NONE: no option yet */
    int32_t priority;
    double score;
};

static void offer(struct choice *best, struct choice c)
{
    if (best->node == NONE || c.priority > best->priority ||
        (c.priority == best->priority && c.score > best->score))
        *best = c;
}

/* ---- required changes ---- */

static void drop(struct search *s, struct plan_partition *p, int32_t position)
{
    count_replica(s, p, p->target.at[position], -1);
    p->target.count--;
    memmove(&p->target.at[position], &p->target.at[position + 1],
            (size_t)(p->target.count - position) * sizeof(p->target.at[0]));
}

/* Replicas that are out of sync go first. An in-sync preferred leader stays. */
static void drop_surplus(struct search *s, struct plan_partition *p)
{
    struct choice best = {.node = NONE};
    for (int32_t i = 0; i < p->target.count; i++) {
        int32_t node = p->target.at[i];
        bool lags = !plan_has(p->in_sync, node);
        int32_t priority = in_rack(s, p, node, i) + (lags ? p->target.count : 0);
        if (i > 0 || lags)
            offer(&best, (struct choice){i, node, priority, score(s, p, node, -1)});
    }
    drop(s, p, best.position);
}

/* If all of a node's partitions got the same follower, that one would take all their load in a
 * failover. */
static int32_t *followers(const struct search *s, const struct plan_partition *p, int32_t node)
{
    int32_t leader = p->target.count > 0 ? p->target.at[0] : node;
    return &s->followers[leader * s->plan->nodes_count + node];
}

static enum plan_result add_missing(struct search *s, struct plan_partition *p)
{
    struct choice best = {.node = NONE};
    int32_t candidates = 0;
    for (int32_t node = 0; node < s->plan->nodes_count; node++) {
        candidates += is_candidate(s, p, node);
        if (is_candidate(s, p, node) && has_room(s, p, node, true))
            offer(&best, (struct choice){
                             0, node, has_room(s, p, node, false) - 2 * in_rack(s, p, node, NONE),
                             score(s, p, node, 1) - *followers(s, p, node) / 2.0});
    }
    if (candidates < p->factor - p->target.count)
        return PLAN_TOO_FEW_NODES;
    if (best.node == NONE)
        return PLAN_NO_ROOM;
    ++*followers(s, p, best.node);
    p->target.at[p->target.count++] = best.node;
    count_replica(s, p, best.node, 1);
    return PLAN_OK;
}

static enum plan_result repair(struct search *s, struct plan_partition *p)
{
    enum plan_result r = PLAN_OK;
    for (int32_t i = p->target.count - 1; i >= 0; i--) {
        if (role_of(s, p->target.at[i]) == PLAN_LEAVING)
            drop(s, p, i);
    }
    if (p->in_sync.count == 0 && (p->target.count != p->factor || p->replicas.count != p->factor))
        return PLAN_NO_SOURCE;
    while (p->target.count > p->factor)
        drop_surplus(s, p);
    while (r == PLAN_OK && p->target.count < p->factor)
        r = add_missing(s, p);
    return r;
}

/* ---- improvements: each lowers a global cost, so repeating them ends ---- */

static bool is_worthwhile(const struct search *s, const struct plan_partition *p, int32_t from,
                          int32_t to, bool both_gain)
{
    double size = (double)p->size_bytes / s->unit_bytes;
    double giver = gain(s, p, from, -1);
    double taker = gain(s, p, to, 1);
    /* A large replica is not copied for a gain that is small beside its size. */
    return (!both_gain || (giver > 0 && taker > 0)) && giver + taker > 0.5 + size * size / 5;
}

static bool move_replica(struct search *s, struct plan_partition *p, bool both_gain)
{
    struct choice best = {.node = NONE};
    if (!p->balance || p->in_sync.count == 0)
        return false;
    for (int32_t to = 0; to < s->plan->nodes_count; to++) {
        if (!is_candidate(s, p, to) || !has_room(s, p, to, false))
            continue;
        for (int32_t i = 0; i < p->target.count; i++) {
            int32_t from = p->target.at[i];
            int32_t spread = in_rack(s, p, from, i) - in_rack(s, p, to, i);
            if (role_of(s, from) == PLAN_OPEN &&
                (spread > 0 || (spread == 0 && is_worthwhile(s, p, from, to, both_gain))))
                offer(&best,
                      (struct choice){i, to, spread, score(s, p, from, -1) + score(s, p, to, 1)});
        }
    }
    if (best.node == NONE)
        return false;
    count_replica(s, p, p->target.at[best.position], -1);
    p->target.at[best.position] = best.node;
    count_replica(s, p, best.node, 1);
    return true;
}

static bool move_directly(struct search *s, struct plan_partition *p)
{
    return move_replica(s, p, true);
}

static bool move_anywhere(struct search *s, struct plan_partition *p)
{
    return move_replica(s, p, false);
}

static void count_leader(struct search *s, const struct plan_partition *p, int sign)
{
    s->loads[p->target.at[0]].leaders += sign;
    topic_load(s, p, p->target.at[0])->leaders += sign;
}

/* Without the second term, one node could lead all of a busy topic and another all of an idle one.
 */
static int32_t leader_cost(const struct search *s, const struct plan_partition *p, int32_t node)
{
    return 2 * s->loads[node].leaders + topic_load(s, p, node)->leaders;
}

static bool move_leader(struct search *s, struct plan_partition *p)
{
    int32_t *at = p->target.at;
    int32_t best = 0;
    bool lost_leader = p->replicas.count == 0 || !plan_has(p->target, p->replicas.at[0]);
    if ((!p->balance && !lost_leader) || p->in_sync.count == 0)
        return false;
    count_leader(s, p, -1);
    for (int32_t i = 1; i < p->target.count; i++) {
        if (role_of(s, at[i]) == PLAN_OPEN &&
            leader_cost(s, p, at[i]) < leader_cost(s, p, at[best]))
            best = i;
    }
    int32_t leader = at[best];
    at[best] = at[0];
    at[0] = leader;
    count_leader(s, p, 1);
    return best != 0;
}

static void repeat(struct search *s, bool (*improve)(struct search *, struct plan_partition *))
{
    for (bool changed = true; changed;) {
        changed = false;
        for (size_t i = 0; i < s->plan->partitions_count; i++)
            changed |= improve(s, s->order[i].partition);
    }
}

/* ---- the order of visits ---- */

static int by_rank(const void *a, const void *b)
{
    const struct visit *x = a;
    const struct visit *y = b;
    int r = (x->rank > y->rank) - (x->rank < y->rank);
    return r != 0 ? r : (x->partition > y->partition) - (x->partition < y->partition);
}

/* Any prefix of this order has about the same share of each topic, and so does a new node. */
static void interleave_topics(struct search *s)
{
    const struct plan *plan = s->plan;
    int32_t *counts = kb_new_array(int32_t, (size_t)plan->topics_count);
    for (size_t i = 0; i < plan->partitions_count; i++)
        counts[plan->partitions[i].topic]++;
    for (size_t i = 0; i < plan->partitions_count; i++) {
        const struct plan_partition *p = s->order[i].partition;
        s->order[i].rank = (p->index + (p->topic + 0.5) / plan->topics_count) / counts[p->topic];
    }
    (void)kb_free(counts);
    qsort(s->order, plan->partitions_count, sizeof(s->order[0]), by_rank);
}

static enum plan_result run(struct search *s, size_t *ret_failed)
{
    const struct plan *plan = s->plan;
    for (size_t i = 0; i < plan->partitions_count; i++) {
        struct plan_partition *p = &plan->partitions[i];
        p->target.count = p->replicas.count;
        for (int32_t k = 0; k < p->replicas.count; k++) {
            p->target.at[k] = p->replicas.at[k];
            count_replica(s, p, p->replicas.at[k], 1);
        }
        s->order[i] = (struct visit){p, -(double)p->size_bytes}; /* the largest first packs best */
    }
    qsort(s->order, plan->partitions_count, sizeof(s->order[0]), by_rank);
    compute_means(s);
    for (size_t i = 0; i < plan->partitions_count; i++) {
        enum plan_result r = repair(s, s->order[i].partition);
        if (r != PLAN_OK) {
            *ret_failed = (size_t)(s->order[i].partition - plan->partitions);
            return r;
        }
    }
    compute_means(s);
    interleave_topics(s);
    repeat(s, move_directly);
    repeat(s, move_anywhere);
    for (size_t i = 0; i < plan->partitions_count; i++)
        count_leader(s, &plan->partitions[i], 1);
    repeat(s, move_leader);
    return PLAN_OK;
}

enum plan_result plan_make(const struct plan *plan, size_t *ret_failed)
{
    size_t nodes = (size_t)plan->nodes_count;
    struct search s = {
        .plan = plan,
        .loads = kb_new_array(struct load, nodes),
        .topic_loads = kb_new_array(struct topic_load, (size_t)plan->topics_count * nodes),
        .followers = kb_new_array(int32_t, nodes * nodes),
        .order = kb_new_array(struct visit, plan->partitions_count),
    };
    enum plan_result r = run(&s, ret_failed);
    (void)kb_free(s.loads);
    (void)kb_free(s.topic_loads);
    (void)kb_free(s.followers);
    (void)kb_free(s.order);
    return r;
}
