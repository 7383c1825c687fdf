/* kvorum health: a verdict as an exit code. */
#include <poll.h>

#include "broker/cli/cmd/cmd.h"
#include "broker/cli/cmd/status.h"
#include "broker/admin/report/conditions.h"
#include "broker/admin/util/local.h"
#include "proto/cluster/field.h"

enum { WAIT_MS = 250 };

static json_t *reasons(const struct cli_cluster *c)
{
    json_t *list = json_array();
    for (size_t i = 0; i < c->nodes_count; i++) {
        const struct cli_node *n = &c->nodes[i];
        if (n->foreign || n->address_of >= 0)
            continue; /* the problems name it */
        if (!cli_node_is_up(n))
            (void)json_array_append_new(
                list, json_sprintf("node %d is down: %s", n->id, cli_node_down_reason(n)));
        else if (strcmp(cli_node_state(n), "running") != 0)
            (void)json_array_append_new(list,
                                        json_sprintf("node %d is %s", n->id, cli_node_state(n)));
    }
    json_t *problems = cli_words_problems(c);
    (void)json_array_extend(list, problems);
    json_decref(problems);
    if (c->under_replicated > 0 && !cli_cluster_is_outdated(c))
        (void)json_array_append_new(list, json_sprintf("%zu of %zu partitions are under-replicated",
                                                       c->under_replicated, c->partitions));
    if (c->out_of_reach > 0)
        cli_reach_warnings(c, list);
    return list;
}

static bool is_running(const Kvorum__StatusResponse *s)
{
    return strcmp(s->state, "running") == 0;
}

static bool passes_locally(const struct cli_args *args, const Kvorum__StatusResponse *s)
{
    return is_running(s) &&
           (!args->cluster.in_sync || (s->has_replicas_catching_up &&
                                       s->replicas_catching_up == 0 && !s->awaits_signing_keys));
}

static int health_local(const struct cli_args *args, const Kvorum__StatusResponse *s)
{
    bool healthy = passes_locally(args, s);
    json_auto_t *why = json_array();
    cli_node_problems(s, why);
    if (!healthy && is_running(s))
        (void)json_array_append_new(
            why, json_string(
                     s->awaits_signing_keys
                         ? "it has not loaded the identity provider's signing keys since its start"
                     : s->has_replicas_catching_up
                         ? "some of its replicas are not back in their ISRs"
                         : "its release does not report whether it is in sync"));
    if (args->json && !args->quiet) {
        cli_json_print(args, json_pack("{s:b, s:i, s:s, s:O}", "healthy", healthy, "node_id",
                                       s->node_id, "state", s->state, "reasons", why));
    } else if (!args->quiet) {
        cli_print(args->out, "%s: node %d is %s\n", healthy ? "healthy" : "unhealthy", s->node_id,
                  s->state);
        for (size_t i = 0; i < json_array_size(why); i++)
            cli_print(args->out, "  %s\n", json_string_value(json_array_get(why, i)));
    }
    return healthy ? CLI_OK : CLI_UNHEALTHY;
}

static bool has_sentence(const json_t *list, const json_t *sentence)
{
    for (size_t i = 0; i < json_array_size(list); i++) {
        if (json_equal(json_array_get(list, i), sentence))
            return true;
    }
    return false;
}

static int health_cluster(const struct cli_args *args, const struct cli_cluster *c)
{
    json_auto_t *why = reasons(c);
    json_auto_t *warnings = cli_cluster_warnings(c);
    if (args->json && !args->quiet) {
        json_t *o = cli_cluster_json(c);
        (void)json_object_set_new(o, "healthy", json_boolean(cli_cluster_passes(c)));
        (void)json_object_set(o, "reasons", why);
        (void)json_object_set(o, "warnings", warnings);
        cli_json_print(args, o);
    } else if (!args->quiet) {
        /* Scripts look for a line that begins with "healthy". */
        if (c->verdict == CLI_HEALTHY && !cli_cluster_passes(c))
            cli_say(args, "not reachable from here, although the cluster is healthy");
        else
            cli_say(args, "%s", cli_verdict_name(c->verdict));
        for (size_t i = 0; i < json_array_size(why); i++)
            cli_print(args->out, "  %s\n", json_string_value(json_array_get(why, i)));
        cli_status_print_stopped(c, "  ", args->out);
        (void)fflush(args->out);
        /* stderr would be repeated with every redraw. */
        for (size_t i = 0; !args->watch && i < json_array_size(warnings); i++) {
            if (!has_sentence(why, json_array_get(warnings, i)))
                cli_error("warning: %s", json_string_value(json_array_get(warnings, i)));
        }
    }
    return cli_cluster_passes(c) ? CLI_OK : CLI_UNHEALTHY;
}

/* Asks once. It prints a healthy result as args say, and anything else as if_not say. */
static int check(const struct cli_args *args, const struct cli_args *if_not, FILE *key)
{
    struct cli_cluster c = {.summary = true, .storage = !args->quiet && !args->local};
    c.with_mirrors = c.storage;
    c.with_other_listener = !args->quiet || args->bootstrap == cli_default_bootstrap;
    Kvorum__StatusResponse probed = KVORUM__STATUS_RESPONSE__INIT;
    bool in_sync = false;
    bool awaits_keys = false;
    if (args->local)
        probed.state =
            kc_str(cli_local_probe(args->bootstrap, &probed.node_id, &in_sync, &awaits_keys));
    if (probed.state != NULL) {
        KC_SET(&probed, replicas_catching_up, !in_sync);
        KC_SET(&probed, awaits_signing_keys, awaits_keys);
        (void)fprintf(key, "%s %d", probed.state, args->cluster.in_sync && in_sync && !awaits_keys);
        return health_local(passes_locally(args, &probed) ? args : if_not, &probed);
    }
    int r = cli_cluster_gather(if_not, args->local, &c);
    if (r == CLI_OK)
        cli_cluster_key(&c, key);
    if (r == CLI_OK && args->cluster.in_sync)
        (void)fprintf(key, "%d", c.best->replicas_catching_up > 0 || c.best->awaits_signing_keys);
    if (r == CLI_OK && args->local)
        r = health_local(passes_locally(args, c.best) ? args : if_not, c.best);
    else if (r == CLI_OK)
        r = health_cluster(cli_cluster_passes(&c) ? args : if_not, &c);
    cli_cluster_release(&c);
    return r;
}

static int render_health(const struct cli_args *args, FILE *key)
{
    return check(args, args, key);
}

/* The polls are cheap, and only a healthy one is followed by the whole report. That can fail again
 * just after an outage, and the wait then goes on. */
static int render_if_healthy(const struct cli_args *args, FILE *key)
{
    struct cli_args quiet = *args;
    quiet.quiet = true;
    int r = check(&quiet, &quiet, key);
    return r == CLI_OK && !args->quiet ? check(args, &quiet, key) : r;
}

int cli_health(const struct cli_args *args)
{
    struct cli_args once = *args;
    uint64_t deadline_ms = cli_now_ms() + (uint64_t)args->timeout_ms;
    bool healthy = false;
    once.watch = false;
    once.quiet = args->quiet || args->watch;
    while (args->wait && !(healthy = cli_show(&once, render_if_healthy) == CLI_OK) &&
           cli_now_ms() + WAIT_MS < deadline_ms)
        (void)poll(NULL, 0, WAIT_MS);
    return healthy && !args->watch ? CLI_OK : cli_show(args, render_health);
}
