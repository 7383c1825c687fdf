#include "broker/admin/report/timeline.h"

#include <stdlib.h>

enum { SAME_FAILOVER_MS = 1500 }; /* responses are up to CLI_NODE_TIMEOUT_MS apart */

struct entry {
    struct cli_failover failover;
    const Kvorum__StatusResponse *witness;
    size_t end; /* index into the witness's events */
};
struct timeline {
    struct entry *entries;
    size_t count;
    size_t capacity;
};

static uint64_t end_age_ms(const struct entry *e)
{
    return e->witness->events[e->end]->age_ms;
}

/* Finds the entry in which another node (a witness) describes the same failover, or returns
 * NULL. */
static struct entry *find_same(const struct timeline *t, const struct entry *wanted)
{
    for (size_t i = 0; i < t->count; i++) {
        struct entry *e = &t->entries[i];
        if (e->witness != wanted->witness && e->failover.node_id == wanted->failover.node_id &&
            end_age_ms(e) < end_age_ms(wanted) + SAME_FAILOVER_MS &&
            end_age_ms(wanted) < end_age_ms(e) + SAME_FAILOVER_MS)
            return e;
    }
    return NULL;
}

/* Whether f is a better account of a failover than `than`. A node that started during an outage has
 * missed the beginning of it. */
static bool knows_more(const struct cli_failover *f, const Kvorum__StatusResponse *than_witness,
                       const struct cli_failover *than)
{
    return !f->start_unknown && (than->start_unknown || f->age_ms > than_witness->uptime_ms);
}

static void add_witness(struct timeline *t, const Kvorum__StatusResponse *s)
{
    for (size_t i = 0; i < s->n_events; i++) {
        /* A node learns of its own fencing only when it is back. */
        if (s->events[i]->node_id == s->node_id || !cli_failover_ends_at(s->events, i))
            continue;
        const struct entry e = {cli_failover_at(s->events, s->n_events, i), s, i};
        struct entry *same = find_same(t, &e);
        if (same == NULL) {
            kb_array_reserve(t->entries, t->count, t->capacity);
            t->entries[t->count++] = e;
        } else if (knows_more(&e.failover, same->witness, &same->failover)) {
            *same = e;
        }
    }
}

/* Merges the failovers that all nodes have seen into one timeline. The caller frees its entries. */
static struct timeline merge_witnesses(const struct cli_cluster *c)
{
    struct timeline t = {0};
    if (c->best != NULL)
        add_witness(&t, c->best);
    for (size_t i = 0; i < c->nodes_count; i++) {
        if (c->nodes[i].status != NULL && c->nodes[i].status != c->best)
            add_witness(&t, c->nodes[i].status);
    }
    return t;
}

/* Whether the node is down, and no running node has heard from it or has seen its failover. */
static bool is_unwitnessed(const struct cli_cluster *c, const struct cli_node *n)
{
    if (cli_node_is_up(n) || !n->registered || n->seen_age_ms >= 0)
        return false;
    struct timeline t = merge_witnesses(c);
    bool found = false;
    for (size_t i = 0; i < t.count; i++)
        found |= t.entries[i].failover.node_id == n->id;
    (void)kb_free(t.entries);
    return !found;
}

/* ---- the last one ---- */

bool cli_failover_of_cluster(const struct cli_cluster *c, struct cli_failover *ret)
{
    struct timeline t = merge_witnesses(c);
    const struct entry *last = NULL;
    for (size_t i = 0; i < t.count; i++) {
        if (last == NULL || end_age_ms(&t.entries[i]) <= end_age_ms(last))
            last = &t.entries[i];
    }
    if (last != NULL)
        *ret = last->failover;
    (void)kb_free(t.entries);
    return t.count > 0;
}

void cli_failover_print(const struct cli_args *args, const struct cli_cluster *c)
{
    struct cli_failover f;
    for (size_t i = 0; i < c->nodes_count; i++) {
        if (is_unwitnessed(c, &c->nodes[i]))
            cli_print(args->out, "when node %d was lost is unknown: no running node has seen it\n",
                      c->nodes[i].id);
    }
    if (!cli_failover_of_cluster(c, &f))
        return;
    char *text = cli_failover_text(&f);
    cli_print(args->out, "last failover: %s\n", text);
    (void)kb_free(text);
}

json_t *cli_last_failover_json(const struct cli_cluster *c)
{
    struct cli_failover f;
    return cli_failover_of_cluster(c, &f) ? cli_failover_json(&f) : json_null();
}

/* ---- all, with their recovery ---- */

/* What became of the node after a failover. */
struct recovery {
    const Kvorum__StatusEvent *returned, *in_sync; /* NULL until the event has happened */
    json_t *new_leaders;
};

static json_t *delay_json(const struct cli_failover *f, const Kvorum__StatusEvent *e)
{
    return e != NULL ? json_integer((json_int_t)(f->age_ms - e->age_ms)) : json_null();
}

static struct recovery recovery_of(const struct cli_cluster *c, const struct entry *entry)
{
    const struct cli_failover *f = &entry->failover;
    const struct cli_node *n = cli_cluster_node(c, f->node_id);
    struct recovery r = {.new_leaders = json_array()};
    int64_t missing = 0; /* ISRs that it has left and not rejoined */
    bool latest = true;
    for (size_t i = 0; i < entry->witness->n_events && latest; i++) {
        const Kvorum__StatusEvent *e = entry->witness->events[i];
        if (e->node_id != f->node_id || e->age_ms > f->age_ms)
            continue;
        if (i > entry->end && cli_failover_ends_at(entry->witness->events, i)) {
            latest = false;
        } else if (i > entry->end && cli_event_is(e, "unfenced", -1)) {
            r.returned = r.in_sync = e;
        } else if (r.returned == NULL && cli_event_is(e, "isr_left", -1)) {
            missing += e->count;
        } else if (r.returned != NULL && missing > 0 && cli_event_is(e, "isr_joined", -1)) {
            missing -= e->count;
            r.in_sync = e;
        } else if (r.returned == NULL && cli_event_is(e, "leaders_moved", -1) && e->has_other_id) {
            cli_row_add(r.new_leaders, "{s:i, s:I, s:o}", "node_id", e->other_id, "count",
                        (json_int_t)e->count, "at_ms", delay_json(f, e));
        }
    }
    /* The node never rejoins the ISRs of a topic that was deleted meanwhile. So after the latest
     * failover, it also counts as in sync if it is now in all of its ISRs. */
    if (missing > 0 && !(latest && n != NULL && n->in_isr == n->assigned))
        r.in_sync = NULL;
    return r;
}

/* Takes ownership of r.new_leaders. removed_after is the last event of a node that has left the
 * cluster. */
static json_t *entry_json(const struct cli_failover *f, struct recovery r,
                          const Kvorum__StatusEvent *removed_after)
{
    json_t *o = cli_failover_json(f);
    (void)json_object_update_new(
        o, json_pack("{s:o, s:o, s:o, s:b, s:o}", "new_leaders", r.new_leaders, "returned_ms",
                     delay_json(f, r.returned), "in_sync_ms", delay_json(f, r.in_sync), "removed",
                     removed_after != NULL, "outage_ms",
                     delay_json(f, r.returned != NULL ? r.returned : removed_after)));
    return o;
}

static int by_age(const void *a, const void *b)
{
    uint64_t x = ((const struct entry *)a)->failover.age_ms;
    uint64_t y = ((const struct entry *)b)->failover.age_ms;
    return (x > y) - (x < y);
}

json_t *cli_timeline_json(const struct cli_cluster *c)
{
    struct timeline t = merge_witnesses(c);
    json_t *list = json_array();
    if (t.count > 0)
        qsort(t.entries, t.count, sizeof(t.entries[0]), by_age);
    for (size_t i = 0; i < t.count; i++) {
        const struct entry *e = &t.entries[i];
        const struct cli_node *n = cli_cluster_node(c, e->failover.node_id);
        const struct recovery r = recovery_of(c, e);
        bool removed = r.returned == NULL && (n == NULL || !(n->registered || n->voter));
        (void)json_array_append_new(
            list, entry_json(&e->failover, r, removed ? e->witness->events[e->end] : NULL));
    }
    (void)kb_free(t.entries);
    return list;
}

static struct cli_failover pending_of(const struct cli_cluster *c, const struct cli_node *n)
{
    const int64_t now_ms = cli_wall_ms();
    const Kvorum__StatusResponse *witness = c->best;
    struct cli_failover found = cli_failover_pending(witness, n, now_ms);
    for (size_t i = 0; i < c->nodes_count; i++) {
        const Kvorum__StatusResponse *s = c->nodes[i].status;
        const struct cli_failover f = s != NULL ? cli_failover_pending(s, n, now_ms) : found;
        if (s != NULL && knows_more(&f, witness, &found)) {
            found = f;
            witness = s;
        }
    }
    return found;
}

json_t *cli_pending_failovers_json(const struct cli_cluster *c)
{
    json_t *list = json_array();
    for (size_t i = 0; i < c->nodes_count; i++) {
        const struct cli_node *n = &c->nodes[i];
        if (cli_node_is_up(n) || !n->registered || (n->fenced && !is_unwitnessed(c, n)))
            continue;
        const struct cli_failover f = pending_of(c, n);
        const struct recovery none = {.new_leaders = json_array()};
        (void)json_array_append_new(list, entry_json(&f, none, NULL));
    }
    return list;
}
