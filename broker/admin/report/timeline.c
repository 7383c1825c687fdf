/* Every recent failover with its recovery. A restart empties a node's events, so the events of all
 * nodes are merged. */
#include "broker/admin/report/timeline.h"

#include <stdlib.h>

#include "broker/admin/report/failover.h"

enum { SAME_FAILOVER_MS = 1500 }; /* responses are up to CLI_NODE_TIMEOUT_MS apart */

struct entry {
    struct cli_failover failover;
    const Kvorum__StatusResponse *witness;
    size_t fenced; /* index into the witness's events */
};
struct timeline {
    struct entry *entries;
    size_t count;
    size_t capacity;
};

static bool is_kind(const Kvorum__StatusEvent *e, const char *kind)
{
    return e->kind != NULL && e->has_node_id && strcmp(e->kind, kind) == 0;
}

static bool is_known(const struct timeline *t, const Kvorum__StatusResponse *witness,
                     const Kvorum__StatusEvent *fenced)
{
    for (size_t i = 0; i < t->count; i++) {
        const struct entry *e = &t->entries[i];
        uint64_t age_ms = e->witness->events[e->fenced]->age_ms;
        if (e->witness != witness && e->failover.node_id == fenced->node_id &&
            age_ms < fenced->age_ms + SAME_FAILOVER_MS &&
            fenced->age_ms < age_ms + SAME_FAILOVER_MS)
            return true;
    }
    return false;
}

static void add_witness(struct timeline *t, const Kvorum__StatusResponse *s)
{
    for (size_t i = 0; i < s->n_events; i++) {
        const Kvorum__StatusEvent *e = s->events[i];
        /* A node learns of its own fencing only when it is back. */
        if (!is_kind(e, "fenced") || e->node_id == s->node_id || is_known(t, s, e))
            continue;
        kb_array_reserve(t->entries, t->count, t->capacity);
        t->entries[t->count++] = (struct entry){cli_failover_at(s->events, s->n_events, i), s, i};
    }
}

static bool is_in_sync(const struct cli_cluster *c, int32_t id)
{
    for (size_t i = 0; i < c->nodes_count; i++) {
        if (c->nodes[i].id == id)
            return c->nodes[i].in_isr == c->nodes[i].assigned;
    }
    return false;
}

static json_t *delay_json(const struct cli_failover *f, const Kvorum__StatusEvent *e)
{
    return e != NULL ? json_integer((json_int_t)(f->age_ms - e->age_ms)) : json_null();
}

static json_t *entry_json(const struct cli_cluster *c, const struct entry *entry)
{
    const struct cli_failover *f = &entry->failover;
    const Kvorum__StatusEvent *returned = NULL;
    const Kvorum__StatusEvent *joined = NULL;
    json_t *leaders = json_array();
    int64_t missing = 0; /* ISRs that it has left and not rejoined */
    bool latest = true;
    for (size_t i = 0; i < entry->witness->n_events && latest; i++) {
        const Kvorum__StatusEvent *e = entry->witness->events[i];
        if (e->node_id != f->node_id || e->age_ms > f->age_ms)
            continue;
        if (i > entry->fenced && is_kind(e, "fenced")) {
            latest = false;
        } else if (i > entry->fenced && is_kind(e, "unfenced")) {
            returned = joined = e;
        } else if (returned == NULL && is_kind(e, "isr_left")) {
            missing += e->count;
        } else if (returned != NULL && missing > 0 && is_kind(e, "isr_joined")) {
            missing -= e->count;
            joined = e;
        } else if (returned == NULL && is_kind(e, "leaders_moved") && e->has_other_id) {
            cli_row_add(leaders, "{s:i, s:I, s:o}", "node_id", e->other_id, "count",
                        (json_int_t)e->count, "at_ms", delay_json(f, e));
        }
    }
    /* It never rejoins the ISRs of a topic that was deleted meanwhile. */
    bool in_sync = missing <= 0 || (latest && is_in_sync(c, f->node_id));
    json_t *o = cli_failover_json(f);
    (void)json_object_set_new(o, "new_leaders", leaders);
    (void)json_object_set_new(o, "returned_ms", delay_json(f, returned));
    (void)json_object_set_new(o, "in_sync_ms", delay_json(f, in_sync ? joined : NULL));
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
    struct timeline t = {0};
    json_t *list = json_array();
    add_witness(&t, c->best);
    for (size_t i = 0; i < c->nodes_count; i++) {
        if (c->nodes[i].status != NULL && c->nodes[i].status != c->best)
            add_witness(&t, c->nodes[i].status);
    }
    if (t.count > 0)
        qsort(t.entries, t.count, sizeof(t.entries[0]), by_age);
    for (size_t i = 0; i < t.count; i++)
        (void)json_array_append_new(list, entry_json(c, &t.entries[i]));
    (void)kb_free(t.entries);
    return list;
}
