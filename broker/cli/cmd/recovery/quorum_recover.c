/* kvorum quorum recover and rejoin: the plan, the question and the result. The broker's side of
 * this program does the work, on the data directory of a stopped node. */
#include "broker/cli/cmd/cmd.h"
#include "broker/admin/report/client_text.h"
#include "broker/admin/util/local.h"
#include "broker/admin/util/util.h"

struct session {
    const struct cli_args *args;
    const char *action;
    int code; /* of the question */
};

static bool is(const char *a, const char *b)
{
    return strcmp(a, b) == 0;
}

static void print_nodes(const struct cli_args *args, const json_t *plan)
{
    static const char *const columns[] = {"NODE", "ADDRESS", "STATE", NULL};
    const json_t *nodes = json_object_get(plan, "nodes");
    if (json_array_size(nodes) == 0)
        return;
    struct libscols_table *t = cli_table_new(args, columns);
    for (size_t i = 0; i < json_array_size(nodes); i++) {
        const json_t *n = json_array_get(nodes, i);
        char id[24] = "?";
        if (json_is_integer(json_object_get(n, "node_id")))
            (void)snprintf(id, sizeof(id), "%lld", cli_json_number(n, "node_id"));
        cli_table_row(t, "%s\t%s:%lld\t%s", id, cli_json_text(n, "host"),
                      cli_json_number(n, "port"), cli_json_text(n, "state"));
    }
    cli_table_print(t);
    (void)fputc('\n', args->out);
}

static void print_recovery(FILE *out, const json_t *plan)
{
    const json_t *m = json_object_get(plan, "metadata");
    const json_t *voters = json_object_get(m, "voters");
    cli_print(out, "Node %lld becomes the only voter of cluster %s, in place of",
              cli_json_number(plan, "node_id"), cli_json_text(plan, "cluster_id"));
    for (size_t i = 0; i < json_array_size(voters); i++)
        cli_print(out, "%s %lld", i > 0 ? "," : "",
                  (long long)json_integer_value(json_array_get(voters, i)));
    (void)fprintf(out, ".\nTopics: %lld, partitions: %lld. The metadata ends at offset %lld",
                  cli_json_number(m, "topics"), cli_json_number(m, "partitions"),
                  cli_json_number(m, "offset"));
    if (cli_json_number(m, "timestamp") > 0)
        cli_print(out, " (%s)", CLI_TIME_TEXT(cli_json_number(m, "timestamp")));
    if (json_is_true(json_object_get(m, "truncated")))
        (void)fputs(".\nThe rest of its metadata log is unreadable, so prefer another survivor",
                    out);
    (void)fputs(".\nLater changes to topics, configs, users and ACLs are lost, and so are records "
                "that only the lost disks had.\n"
                "Every partition stays offline until an unclean election.\n"
                "The nodes that did not respond must be stopped, or two clusters will run.\n",
                out);
}

static void print_plan(const struct session *s, const struct cli_args *args, const json_t *plan)
{
    print_nodes(args, plan);
    if (is(s->action, "recover"))
        print_recovery(args->out, plan);
    else if (is(s->action, "rejoin"))
        (void)fprintf(args->out,
                      "Node %lld keeps its partitions and takes the metadata of the recovered "
                      "cluster.\nIts own metadata log becomes a stray log.\n",
                      cli_json_number(plan, "node_id"));
    else
        (void)fprintf(args->out, "Node %lld returns to the metadata from before the recovery.\n",
                      cli_json_number(plan, "node_id"));
    (void)fflush(args->out);
}

static bool approve(void *arg, const json_t *plan)
{
    struct session *s = arg;
    struct cli_args shown = *s->args;
    if (shown.json)
        shown.out = stderr;
    if (!shown.json || !(shown.yes || shown.dry_run))
        print_plan(s, &shown, plan);
    if (shown.dry_run)
        return false;
    s->code = cli_confirm(s->args, "This plan changes the node's data directory.");
    return s->code == CLI_OK;
}

static void print_result(const struct session *s, const json_t *report)
{
    FILE *out = s->args->out;
    if (is(s->action, "undo")) {
        (void)fputs("Done. Start the node.\n", out);
        return;
    }
    cli_print(out, "\nDone. The old metadata log is in %s\n", cli_json_text(report, "old_log"));
    if (is(s->action, "rejoin"))
        (void)fputs("Start the node.\n", out);
    else
        (void)fputs("1. Start this node, then any empty replacements.\n"
                    "2. On each other node that has its data: kvorum quorum rejoin --config FILE, "
                    "then start it.\n"
                    "3. When they all run: kvorum leader elect --unclean --all\n"
                    "4. To have several voters again: kvorum quorum add ID…\n",
                    out);
}

static int run(const struct cli_args *args, const char *action)
{
    struct session s = {.args = args, .action = args->cluster.undo ? "undo" : action};
    const char *argv[2 * CLI_CONFIGS_MAX + 4] = {"server"};
    int argc = 1;
    if (args->cluster.config_file != NULL) {
        argv[argc++] = "--config";
        argv[argc++] = args->cluster.config_file;
    }
    for (size_t i = 0; i < args->configs_count; i++) {
        argv[argc++] = "--set";
        argv[argc++] = args->configs[i];
    }
    json_t *report = cli_local_recover(s.action, args->force, argc, (char *const *)(uintptr_t)argv,
                                       approve, &s);
    const char *outcome = cli_json_text(report, "outcome");
    if (is(outcome, "refused") || is(outcome, "failed") || is(outcome, "invalid")) {
        cli_error("quorum %s: %s", action, cli_json_text(report, "reason"));
        s.code = is(outcome, "invalid") ? CLI_USAGE : CLI_FAILED;
    } else if (!args->json && is(outcome, "unchanged")) {
        cli_print(args->out, "Nothing to do: %s.\n", cli_json_text(report, "reason"));
    } else if (!args->json && is(outcome, "done")) {
        print_result(&s, report);
    }
    (void)json_object_set_new(report, "action", json_string(s.action));
    if (args->json)
        cli_json_print(args, report);
    else
        json_decref(report);
    return s.code;
}

int cli_quorum_recover(const struct cli_args *args)
{
    return run(args, "recover");
}

int cli_quorum_rejoin(const struct cli_args *args)
{
    return run(args, "rejoin");
}
