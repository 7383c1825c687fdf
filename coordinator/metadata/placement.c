/* Where new replicas go: leaders to live brokers with the fewest leaderships, followers to other
 * racks first and then to brokers with the fewest replicas; ties in an order drawn from the
 * controller's seed. Greedy, one replica after the other.
 *
 * The second replica is the successor: it leads when the first fails. Each broker's successors are
 * spread over all other brokers, so that a failure does not move its whole load to one of them. */
#include <stdlib.h>
#include <string.h>

#include "coordinator/metadata/admin_private.h"
#include "coordinator/metadata/config/dynamic_config.h"
#include "proto/base/assert.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/base/mutant.h"

/* Partitions with one given leader and one given successor. */
struct succession {
    uint32_t all;
    uint32_t own; /* of the topic being placed */
};
struct candidate {
    struct succession *successors; /* by position in meta_placer.candidates */
    const struct meta_broker *broker;
    size_t rack; /* number of its rack; brokers without one share a rack of their own */
    size_t leaders;
    size_t replicas;
    size_t admitted;    /* replicas that exist or will: not those of topics that were refused */
    size_t own_leaders; /* of the topic being placed */
    size_t own_replicas;
    bool live;
    bool cordoned;
    bool chosen; /* for the partition being placed */
};
struct meta_placer {
    struct meta_spread spread;
    struct candidate *candidates; /* in tie-breaking order */
    size_t count;
    size_t live_count;
    size_t cordoned_count;
    size_t *rack_used; /* by rack number: replicas of the partition being placed */
};

static bool same_rack(const struct meta_broker *a, const struct meta_broker *b)
{
    if (a->rack == NULL || b->rack == NULL)
        return a->rack == b->rack;
    return strcmp(a->rack, b->rack) == 0;
}

static void shuffle(struct meta_placer *p, struct kb_prng *prng)
{
    for (size_t i = p->count; i > 1; i--) {
        size_t k = (size_t)kb_prng_below(prng, i);
        struct candidate t = p->candidates[i - 1];
        p->candidates[i - 1] = p->candidates[k];
        p->candidates[k] = t;
    }
}

static struct candidate *candidate_of(struct meta_placer *p, int32_t id)
{
    for (size_t i = 0; i < p->count; i++) {
        if (p->candidates[i].broker->id == id)
            return &p->candidates[i];
    }
    return NULL;
}

static void count_existing(struct meta_placer *p, const struct meta_image *image)
{
    for (size_t i = 0; i < image->topics_count; i++) {
        const struct meta_topic *t = image->topics[i];
        for (size_t k = 0; k < t->partitions_count; k++) {
            const struct meta_partition *q = t->partitions[k];
            struct candidate *leader = NULL;
            for (size_t r = 0; r < q->replicas_count; r++) {
                struct candidate *c = candidate_of(p, q->replicas[r]);
                if (c == NULL)
                    continue;
                c->replicas++;
                c->admitted++;
                c->leaders += r == 0;
                if (r == 0)
                    leader = c;
                else if (r == 1 && leader != NULL)
                    leader->successors[c - p->candidates].all++;
            }
        }
    }
}

struct meta_placer *meta_placer_new(struct meta_controller *c)
{
    const struct meta_image *image = c->image;
    struct meta_placer *p = kb_new(struct meta_placer);
    p->spread.controller = c;
    p->candidates = kb_new_array(struct candidate, image->brokers_count);
    for (size_t i = 0; i < image->brokers_count; i++) {
        if (!image->brokers[i]->controller_only || KB_MUTANT("controller-gets-replicas"))
            p->candidates[p->count++].broker = image->brokers[i];
    }
    p->rack_used = kb_new_array(size_t, p->count);
    for (size_t i = 0; i < p->count; i++) {
        struct candidate *k = &p->candidates[i];
        k->successors = kb_new_array(struct succession, p->count);
        k->cordoned = meta_broker_cordoned(image, k->broker->id);
        p->cordoned_count += k->cordoned;
        k->live = meta_broker_active(k->broker) && !k->cordoned;
        p->live_count += k->live;
        while (k->rack < i && !same_rack(p->candidates[k->rack].broker, k->broker))
            k->rack++;
    }
    shuffle(p, &c->prng);
    count_existing(p, image);
    return p;
}

struct meta_placer *meta_placer_free(struct meta_placer *p)
{
    if (p == NULL)
        return NULL;
    for (size_t i = 0; i < p->count; i++)
        free(p->candidates[i].successors);
    free(p->candidates);
    free(p->rack_used);
    meta_spread_release(&p->spread);
    return kb_free(p);
}

struct meta_spread *meta_placer_spread(struct meta_placer *p)
{
    return &p->spread;
}

static int by(size_t a, size_t b)
{
    return (a > b) - (a < b);
}

/* Below 0: a is the better leader. */
static int leader_order(const struct candidate *a, const struct candidate *b)
{
    int order = by(b->live, a->live);
    if (order == 0)
        order = by(a->own_leaders, b->own_leaders);
    if (order == 0)
        order = by(a->leaders, b->leaders);
    if (order == 0)
        order = by(a->own_replicas, b->own_replicas);
    return order != 0 ? order : by(a->replicas, b->replicas);
}

/* successors: those of the leader when the second replica is chosen, otherwise NULL. */
static int follower_order(const struct meta_placer *p, const struct succession *successors,
                          const struct candidate *a, const struct candidate *b)
{
    int order = by(b->live, a->live);
    if (order == 0)
        order = by(p->rack_used[a->rack], p->rack_used[b->rack]);
    if (order == 0 && successors != NULL)
        order = by(successors[a - p->candidates].own, successors[b - p->candidates].own);
    if (order == 0)
        order = by(a->own_replicas, b->own_replicas);
    if (order == 0 && successors != NULL)
        order = by(successors[a - p->candidates].all, successors[b - p->candidates].all);
    return order != 0 ? order : by(a->replicas, b->replicas);
}

static struct candidate *pick(struct meta_placer *p, bool leader, struct succession *successors)
{
    struct candidate *best = NULL;
    for (size_t i = 0; i < p->count; i++) {
        struct candidate *c = &p->candidates[i];
        if (c->cordoned || c->chosen)
            continue;
        if (best == NULL ||
            (leader ? leader_order(c, best) : follower_order(p, successors, c, best)) < 0)
            best = c;
    }
    KB_ASSERT(best != NULL);
    best->chosen = true;
    best->replicas++;
    best->own_replicas++;
    best->leaders += leader;
    best->own_leaders += leader;
    p->rack_used[best->rack]++;
    if (successors != NULL) {
        successors[best - p->candidates].all++;
        successors[best - p->candidates].own++;
    }
    return best;
}

static void begin_partition(struct meta_placer *p)
{
    for (size_t k = 0; k < p->count; k++) {
        p->candidates[k].chosen = false;
        p->rack_used[k] = 0;
    }
}

/* Spreading the successors leaves replica counts slightly uneven. Once the whole topic is placed,
 * choosing the replicas after the second again evens them out. */
static void choose_rest_again(struct meta_placer *p, int32_t *replicas, size_t rf)
{
    begin_partition(p);
    for (size_t r = 0; r < rf; r++) {
        struct candidate *c = candidate_of(p, replicas[r]);
        if (r < 2) {
            c->chosen = true;
            p->rack_used[c->rack]++;
        } else {
            c->replicas--;
            c->own_replicas--;
        }
    }
    for (size_t r = 2; r < rf; r++)
        replicas[r] = pick(p, false, NULL)->broker->id;
}

struct meta_verdict meta_place_check_cordons(const struct meta_placer *p, struct kb_arena *arena,
                                             size_t rf)
{
    if (p->cordoned_count == 0 || (rf <= p->count - p->cordoned_count && p->live_count > 0))
        return meta_fine();
    return meta_refuse(arena, KW_INVALID_REPLICATION_FACTOR,
                       "replication factor %zu cannot be met: %zu of %zu brokers are cordoned. "
                       "Lower it, or unset " META_CORDONED_LOG_DIRS,
                       rf, p->cordoned_count, p->count);
}

int meta_place(struct meta_placer *p, size_t partitions, size_t rf, int32_t *ret)
{
    if (rf > p->count - p->cordoned_count || p->live_count == 0)
        return -KB_ELIMIT;
    for (size_t i = 0; i < p->count; i++) {
        struct candidate *c = &p->candidates[i];
        for (size_t k = 0; c->own_leaders > 0 && k < p->count; k++)
            c->successors[k].own = 0;
        c->own_leaders = c->own_replicas = 0;
    }
    for (size_t i = 0; i < partitions; i++) {
        begin_partition(p);
        struct candidate *leader = pick(p, true, NULL);
        ret[i * rf] = leader->broker->id;
        for (size_t r = 1; r < rf; r++)
            ret[i * rf + r] = pick(p, false, r == 1 ? leader->successors : NULL)->broker->id;
    }
    for (size_t i = 0; rf > 2 && i < partitions; i++)
        choose_rest_again(p, &ret[i * rf], rf);
    return 0;
}

size_t meta_place_more(struct meta_placer *p, int32_t *replicas, size_t count, size_t rf)
{
    size_t spare = p->count - p->cordoned_count;
    begin_partition(p);
    for (size_t r = 0; r < count; r++) {
        struct candidate *c = candidate_of(p, replicas[r]);
        KB_ASSERT(c != NULL);
        c->chosen = true;
        c->replicas++;
        c->own_replicas++;
        p->rack_used[c->rack]++;
        spare -= !c->cordoned;
    }
    for (; count < rf && spare > 0; count++, spare--)
        replicas[count] = pick(p, count == 0, NULL)->broker->id;
    return count;
}

struct meta_verdict meta_place_admit(struct meta_placer *p, struct kb_arena *arena,
                                     const int32_t *replicas, size_t partitions, size_t rf,
                                     size_t stride)
{
    for (size_t i = 0; p->cordoned_count > 0 && i < partitions * rf; i++) {
        const struct candidate *c = candidate_of(p, replicas[i / rf * stride + i % rf]);
        if (c->cordoned)
            return meta_refuse(
                arena, KW_INVALID_REPLICA_ASSIGNMENT,
                "broker %d is cordoned: choose another, or unset its " META_CORDONED_LOG_DIRS,
                c->broker->id);
    }
    return meta_place_count(p, arena, replicas, partitions, rf, stride);
}

struct meta_verdict meta_place_count(struct meta_placer *p, struct kb_arena *arena,
                                     const int32_t *replicas, size_t partitions, size_t rf,
                                     size_t stride)
{
    const struct candidate *full = NULL;
    for (size_t i = 0; i < partitions * rf; i++) {
        struct candidate *c = candidate_of(p, replicas[i / rf * stride + i % rf]);
        if (++c->admitted > META_BROKER_REPLICAS_MAX)
            full = c;
    }
    if (full == NULL)
        return meta_fine();
    for (size_t i = 0; i < partitions * rf; i++)
        candidate_of(p, replicas[i / rf * stride + i % rf])->admitted--;
    return meta_at_limit(
        META_LIMIT_BROKER_REPLICAS,
        meta_refuse(arena, KW_POLICY_VIOLATION,
                    "broker %d would have more than %d replicas; delete topics, or assign the "
                    "partitions to other brokers",
                    full->broker->id, META_BROKER_REPLICAS_MAX));
}
