/* kvorum node can-stop: would the cluster keep working without these nodes? */
#include "broker/cli/scale/private.h"
#include "proto/cluster/status.h"

enum { NAMES_MAX = 5, WAIT_MS = 250 };

struct affected {
    size_t count;
    size_t named;
    struct kb_buf names;
};

struct effects {
    struct affected offline, read_only, corrupt;
};

/* Whether the node reports a corrupt range in p, or with NULL in any partition. */
static bool is_corrupt(const struct cli_node *n, const Kvorum__StatusPartition *p)
{
    bool found = false;
    if (n == NULL || n->status == NULL || n->status->n_notices == 0)
        return false;
    char *key = p != NULL ? kb_asprintf("corrupt:%s-%d", p->topic, p->index)
                          : kb_strdup("corrupt:");
    for (size_t i = 0; i < n->status->n_notices && !found; i++) {
        const char *other = n->status->notices[i]->key;
        found = other != NULL && strncmp(other, key, strlen(key) + (p != NULL)) == 0;
    }
    (void)kb_free(key);
    return found;
}

/* A node drops further problems, so any of its replicas may be corrupt. */
static bool omits_problems(const struct cli_node *n)
{
    size_t count = 0;
    for (size_t i = 0; n->status != NULL && i < n->status->n_notices; i++)
        count += n->status->notices[i]->problem != 0;
    return count >= KC_STATUS_NOTICES_MAX;
}

/* A stopping node still votes and is in its ISRs, but will soon leave both. */
static bool is_stopping(const struct cli_node *n)
{
    return strcmp(cli_node_state(n), "stopping") == 0;
}

static void check_partition(const struct scale *s, const struct cli_cluster *c,
                            const Kvorum__StatusPartition *p, struct effects *e)
{
    bool stops = false;
    bool stops_intact = false;
    int32_t left = 0;
    int32_t intact = 0;
    for (size_t i = 0; i < p->n_isr; i++) {
        const struct cli_node *n = cli_cluster_node(c, p->isr[i]);
        if (plan_has(s->nodes, p->isr[i])) {
            stops = true;
            stops_intact |= !is_corrupt(n, p);
        } else if (cli_node_serves(n) && !is_stopping(n)) {
            left++;
            intact += !is_corrupt(n, p) && !omits_problems(n);
        }
    }
    if (!stops || (stops_intact ? intact : left) >= p->min_isr)
        return;
    struct affected *a = left == 0 ? &e->offline : left < p->min_isr ? &e->read_only : &e->corrupt;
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
    struct effects e = {0};
    json_t *reasons = json_array();
    size_t left = 0;
    for (size_t i = 0; i < c->nodes_count; i++)
        left += cli_node_votes(&c->nodes[i]) && !is_stopping(&c->nodes[i]) &&
                !plan_has(s->nodes, c->nodes[i].id);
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
        check_partition(s, c, c->best->partitions[i], &e);
    add_reason(reasons, &e.offline, "lose the last in-sync replica");
    add_reason(reasons, &e.read_only, "be below min.insync.replicas");
    add_reason(reasons, &e.corrupt, "depend on a replica that is not repaired yet");
    if (json_array_size(reasons) > 0) /* a replica that could not be checked does not count */
        cli_reach_warnings(c, reasons);
    return json_pack("{s:b, s:I, s:I, s:I, s:o}", "can_stop", json_array_size(reasons) == 0,
                     "voters_left", (json_int_t)left, "leaderless", (json_int_t)e.offline.count,
                     "under_min_isr", (json_int_t)e.read_only.count, "reasons", reasons);
}

static void print_verdict(const struct cli_args *args, json_t *result)
{
    const json_t *reasons = json_object_get(result, "reasons");
    if (args->json) {
        cli_json_print(args, json_incref(result));
        return;
    }
    cli_print(args->out, "%s to stop\n", json_array_size(reasons) == 0 ? "safe" : "not safe");
    for (size_t i = 0; i < json_array_size(reasons); i++)
        cli_print(args->out, "  %s\n", json_string_value(json_array_get(reasons, i)));
}

/* A summary leaves most partitions unnamed, so it will not do if one of them is corrupt. */
static int load(struct scale *s)
{
    bool corrupt = false;
    int r = scale_load_nodes(s);
    for (size_t i = 0; r == CLI_OK && i < s->cluster.nodes_count; i++)
        corrupt |= is_corrupt(&s->cluster.nodes[i], NULL);
    if (!corrupt)
        return r;
    cli_cluster_release(&s->cluster);
    s->cluster = (struct cli_cluster){0};
    return cli_cluster_gather(s->args, false, &s->cluster);
}

static int can_stop(struct scale *s)
{
    for (;;) {
        int r = load(s);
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
