/* Keeps the nodes' opinions, and decides whose count. */
#include "broker/node/base/agreement_private.h"

#include <stdlib.h>

#include "broker/node/base/defaults.h"
#include "broker/node/base/notices.h"
#include "proto/base/mutant.h"

enum {
    ASK_MS = 1000,
    FIRST_ASK_MS = 200,       /* until a peer has given its defaults */
    ROUND_TRIP_MS_MAX = 5000, /* a slower response says too little about a clock */
    AWAITED_MS = 2000,
    AWAITED_NOTICE_MS = 5000, /* a broker that joins is heard sooner */
};

void node_agreement_init(struct node *n)
{
    n->agreement = kb_new(struct node_agreement);
    n->agreement->own.id = n->config.node_id;
    n->agreement->clock = agreed_clock_new(n);
    node_defaults_init(n);
}

void node_agreement_free(struct node *n)
{
    (void)kb_free(n->agreement->peers);
    (void)kb_free(n->agreement->clock);
    n->defaults = kb_free(n->defaults);
    n->agreement = kb_free(n->agreement);
}

/* ---- opinions ---- */

static struct agreement_member *find(struct node_agreement *a, int32_t id)
{
    for (size_t i = 0; i < a->peers_count; i++) {
        if (a->peers[i].id == id)
            return &a->peers[i];
    }
    return id == a->own.id ? &a->own : NULL;
}

static struct agreement_member *find_or_add(struct node_agreement *a, int32_t id)
{
    struct agreement_member *m = find(a, id);
    if (m != NULL)
        return m;
    kb_array_reserve(a->peers, a->peers_count, a->peers_capacity);
    a->peers[a->peers_count] = (struct agreement_member){.id = id};
    return &a->peers[a->peers_count++];
}

void node_own_opinion(struct node *n, struct node_opinion *ret)
{
    const struct meta_deletion_defaults *defaults = node_own_defaults(n);
    agreed_clock_read(n);
    *ret = n->agreement->own.opinion;
    ret->has_defaults = defaults != NULL;
    if (defaults != NULL)
        ret->defaults = *defaults;
}

const struct node_opinion *node_opinion_of(const struct node *n, int32_t id)
{
    const struct agreement_member *m = find(n->agreement, id);
    return m != NULL && m->has_clock ? &m->opinion : NULL;
}

void node_agreement_take(struct node *n, int32_t id, const struct node_opinion *o, uint64_t took_ms)
{
    if (took_ms > ROUND_TRIP_MS_MAX)
        return;
    struct agreement_member *m = find_or_add(n->agreement, id);
    m->opinion = *o;
    m->has_clock = true;
    m->offset_min_ms = o->wall_ms - (int64_t)node_now(n);
    m->offset_max_ms = m->offset_min_ms + (int64_t)took_ms;
    n->agreement->count_ms = 0;
}

bool node_agreement_asks(struct node *n, int32_t id)
{
    struct agreement_member *m = find_or_add(n->agreement, id);
    if (n->tick_ms < m->ask_ms)
        return false;
    m->ask_ms = n->tick_ms + (m->opinion.has_defaults ? ASK_MS : FIRST_ASK_MS);
    return true;
}

/* ---- majorities ---- */

struct census {
    struct agreement_poll *poll;
    size_t awaited; /* not heard, but a voter or unfenced */
    size_t absent;  /* not heard, and perhaps gone for good */
};

static void add_node(const struct node *n, int32_t id, struct census *c)
{
    const struct meta_broker *b = meta_image_broker(n->image, id);
    const struct agreement_member *m = find(n->agreement, id);
    if (m != NULL && m->has_clock && c->poll->count < AGREEMENT_NODES_MAX)
        c->poll->heard[c->poll->count++] = m;
    else if (b == NULL || !b->fenced || meta_image_is_voter(n->image, id))
        c->awaited++;
    else
        c->absent++;
}

void agreement_poll(const struct node *n, struct agreement_poll *ret)
{
    struct census c = {.poll = ret};
    const struct meta_voter *voters = NULL;
    ret->count = 0;
    ret->majority = 1;
    ret->alone = false;
    if (n->image == NULL || meta_image_cluster_id(n->image) == NULL)
        return;
    add_node(n, n->config.node_id, &c);
    for (size_t i = 0; i < meta_image_brokers_count(n->image); i++) {
        int32_t id = meta_image_broker_at(n->image, i)->id;
        if (id != n->config.node_id)
            add_node(n, id, &c);
    }
    for (size_t i = meta_image_voters(n->image, &voters); i > 0; i--) {
        int32_t id = voters[i - 1].id;
        if (id != n->config.node_id && meta_image_broker(n->image, id) == NULL)
            add_node(n, id, &c);
    }
    ret->majority = (ret->count + c.awaited) / 2 + 1;
    ret->alone = ret->majority == 1 && c.absent > 0;
    if (ret->alone && !KB_MUTANT("agree-last-broker-decides"))
        ret->majority = 2;
}

static int compare_values(const void *a, const void *b)
{
    int64_t x = *(const int64_t *)a;
    int64_t y = *(const int64_t *)b;
    return (x > y) - (x < y);
}

int64_t agreement_nth_lowest(int64_t *values, size_t count, size_t place)
{
    KB_ASSERT(place >= 1 && place <= count);
    qsort(values, count, sizeof(*values), compare_values);
    return values[place - 1];
}

bool node_awaits_agreement(struct node *n)
{
    return node_due_ms(n, 0) == NODE_TIME_UNKNOWN || !node_defaults_are_known(n);
}

bool node_defaults_are_awaited(const struct node *n)
{
    uint64_t since_ms = n->agreement->awaited_since_ms;
    return !node_defaults_are_known(n) && n->broker_epoch != 0 &&
           (since_ms == 0 || n->tick_ms - since_ms < AWAITED_MS);
}

static void report_awaited(struct node *n)
{
    struct node_agreement *a = n->agreement;
    if (!node_awaits_agreement(n)) {
        a->awaited_since_ms = 0;
        (void)node_notice_clear(n, "agreement");
    } else if (a->awaited_since_ms == 0) {
        a->awaited_since_ms = n->tick_ms;
    } else if (n->tick_ms - a->awaited_since_ms < AWAITED_NOTICE_MS) {
        return;
    } else if (node_due_ms(n, 0) == NODE_TIME_UNKNOWN) {
        (void)node_notice_set(n, "agreement", NODE_NOTICE_WARNING,
                              "retention and compaction wait, because too few nodes have confirmed "
                              "its clock and defaults since it started. Start the other nodes, or "
                              "remove those that are gone for good.");
    } else if (node_notice_set(n, "agreement", NODE_NOTICE_WARNING,
                               "the default retention waits for the settings of node %d. Start "
                               "that node, or remove it if it is gone for good.",
                               node_defaults_awaited_id(n))) {
        kb_log_warn("node", "event=deletion_held peer=%d", node_defaults_awaited_id(n));
    }
}

bool node_agreement_update(struct node *n, bool recount)
{
    agreed_clock_read(n);
    if (!recount && n->tick_ms < n->agreement->count_ms)
        return false;
    n->agreement->count_ms = n->tick_ms + ASK_MS;
    agreed_clock_count(n);
    bool changed = node_defaults_update(n);
    if (!recount && n->broker_epoch != 0) {
        agreed_clock_report(n);
        node_defaults_report(n);
        report_awaited(n);
    }
    return changed;
}
