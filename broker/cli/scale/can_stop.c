/* kvorum node can-stop: would the cluster keep working without these nodes? */
#include "broker/cli/scale/private.h"

enum { NAMES_MAX = 5, WAIT_MS = 250 };

struct affected {
    size_t count;
    size_t named;
    struct kb_buf names;
};

static void check_partition(const struct scale *s, const struct cli_cluster *c,
                            const Kvorum__StatusPartition *p, struct affected *offline,
                            struct affected *read_only)
{
    int32_t stopping = 0;
    int32_t left = 0;
    for (size_t i = 0; i < p->n_isr; i++) {
        const struct cli_node *n = cli_cluster_node(c, p->isr[i]);
        if (plan_has(s->nodes, p->isr[i]))
            stopping++;
        else
            left += cli_node_serves(n);
    }
    if (stopping == 0 || left >= p->min_isr)
        return;
    struct affected *a = left == 0 ? offline : read_only;
    a->count += (size_t)p->folded + 1;
    if (a->named < NAMES_MAX)
        kb_buf_printf(&a->names, "%s%s-%d", a->named++ > 0 ? ", " : "", p->topic, p->index);
}

static void add_reason(json_t *reasons, struct affected *a, const char *effect)
{
    struct kb_buf text = {0};
    if (a->count > 0)
        kb_buf_printf(&text, "%zu partition%s would %s: %.*s%s", a->count, a->count == 1 ? "" : "s",
                      effect, (int)a->names.size, (const char *)a->names.data,
                      a->count > a->named ? ", …" : "");
    cli_sentence_add(reasons, &text);
    kb_buf_release(&a->names);
}

static json_t *verdict(const struct scale *s, const struct cli_cluster *c)
{
    struct affected offline = {0};
    struct affected read_only = {0};
    json_t *reasons = json_array();
    size_t left = 0;
    for (size_t i = 0; i < c->nodes_count; i++)
        left += cli_node_votes(&c->nodes[i]) && !plan_has(s->nodes, c->nodes[i].id);
    if (left <= c->voters / 2)
        (void)json_array_append_new(
            reasons, json_sprintf("the quorum needs %zu of %zu voters, and %zu would be up",
                                  c->voters / 2 + 1, c->voters, left));
    else if (!c->changes)
        (void)json_array_append_new(reasons,
                                    json_string("no controller is active to move leaders"));
    if (c->best->partitions_cut)
        (void)json_array_append_new(reasons, json_string("there are too many partitions to check"));
    for (size_t i = 0; i < c->best->n_partitions; i++)
        check_partition(s, c, c->best->partitions[i], &offline, &read_only);
    add_reason(reasons, &offline, "lose the last in-sync replica");
    add_reason(reasons, &read_only, "be below min.insync.replicas");
    return json_pack("{s:b, s:I, s:I, s:I, s:o}", "can_stop", json_array_size(reasons) == 0,
                     "voters_left", (json_int_t)left, "leaderless", (json_int_t)offline.count,
                     "under_min_isr", (json_int_t)read_only.count, "reasons", reasons);
}

static void print_verdict(const struct cli_args *args, json_t *result)
{
    const json_t *reasons = json_object_get(result, "reasons");
    if (args->json) {
        cli_json_print(args, json_incref(result));
        return;
    }
    (void)fprintf(args->out, "%s to stop\n", json_array_size(reasons) == 0 ? "safe" : "not safe");
    for (size_t i = 0; i < json_array_size(reasons); i++)
        (void)fprintf(args->out, "  %s\n", json_string_value(json_array_get(reasons, i)));
}

static int can_stop(struct scale *s)
{
    for (;;) {
        int r = scale_load_nodes(s);
        if (r != CLI_OK)
            return r;
        json_t *result = verdict(s, &s->cluster);
        bool safe = json_is_true(json_object_get(result, "can_stop"));
        bool last = safe || !s->args->wait || cli_now_ms() + WAIT_MS >= s->client.deadline_ms;
        if (last && !s->args->quiet)
            print_verdict(s->args, result);
        json_decref(result);
        if (last)
            return safe ? CLI_OK : CLI_UNHEALTHY;
        if (!cli_pause(WAIT_MS))
            return CLI_INTERRUPTED;
    }
}

int cli_node_can_stop(const struct cli_args *args)
{
    return scale_run(args, "cannot check", can_stop);
}
