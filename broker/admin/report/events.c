#include "broker/admin/report/events.h"

json_t *cli_event_json(const Kvorum__StatusEvent *e, int32_t seen_by)
{
    json_t *o = json_pack("{s:I, s:s?, s:I, s:I, s:i}", "sequence", (json_int_t)e->sequence, "kind",
                          e->kind, "wall_ms", (json_int_t)e->wall_ms, "age_ms",
                          (json_int_t)e->age_ms, "seen_by", seen_by);
    if (e->has_node_id)
        (void)json_object_set_new(o, "node_id", json_integer(e->node_id));
    if (e->has_other_id)
        (void)json_object_set_new(o, "other_id", json_integer(e->other_id));
    if (e->has_term)
        (void)json_object_set_new(o, "term", json_integer((json_int_t)e->term));
    if (e->has_count)
        (void)json_object_set_new(o, "count", json_integer(e->count));
    if (e->has_silent_ms)
        (void)json_object_set_new(o, "silent_ms", json_integer((json_int_t)e->silent_ms));
    if (e->reason != NULL)
        (void)json_object_set_new(o, "reason", json_string(e->reason));
    if (e->topic != NULL) {
        (void)json_object_set_new(o, "topic", json_string(e->topic));
        (void)json_object_set_new(o, "partition", json_integer(e->partition));
    }
    return o;
}

static const Kvorum__StatusResponse *longest_running(const struct cli_cluster *c)
{
    const Kvorum__StatusResponse *found = c->best;
    for (size_t i = 0; i < c->nodes_count; i++) {
        const Kvorum__StatusResponse *s = c->nodes[i].status;
        if (s != NULL && s->uptime_ms > found->uptime_ms)
            found = s;
    }
    return found;
}

void cli_events_visit(const struct cli_cluster *c, cli_event_fn *fn, void *arg)
{
    const Kvorum__StatusResponse *best = c->best;
    const Kvorum__StatusResponse *elder = longest_running(c);
    /* Another node's older events are added only if the best view still has its first event. If
     * events have been overwritten, the combined list would hide that gap. */
    bool is_whole = best->n_events == 0 || best->events[0]->sequence <= 1;
    for (size_t i = 0; is_whole && elder != best && i < elder->n_events; i++) {
        if (elder->events[i]->age_ms > best->uptime_ms)
            fn(arg, elder->events[i], elder->node_id);
    }
    for (size_t i = 0; i < best->n_events; i++)
        fn(arg, best->events[i], best->node_id);
}

static void append(void *list, const Kvorum__StatusEvent *e, int32_t seen_by)
{
    (void)json_array_append_new(list, cli_event_json(e, seen_by));
}

json_t *cli_events_json(const struct cli_cluster *c)
{
    json_t *list = json_array();
    cli_events_visit(c, append, list);
    return list;
}
