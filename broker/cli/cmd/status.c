/* kvorum status. */
#include "broker/cli/cmd/status.h"

#include <errno.h>

#include "broker/cli/cmd/cmd.h"
#include "broker/admin/report/bucket.h"
#include "broker/admin/report/cluster.h"
#include "broker/admin/report/directories.h"
#include "broker/admin/report/conditions.h"
#include "broker/admin/report/failover.h"
#include "broker/admin/report/timeline.h"
#include "broker/admin/report/levels.h"
#include "broker/admin/report/mirrors.h"
#include "broker/admin/report/rejoin.h"
#include "proto/base/scoped.h"

void cli_status_print_stopped(const struct cli_cluster *c, const char *indent, FILE *out)
{
    json_t *problems = cli_words_problems(c);
    bool advised = json_array_size(problems) > 0;
    json_decref(problems);
    for (size_t i = 0; i < c->nodes_count && !advised; i++) {
        const struct cli_node *n = &c->nodes[i];
        if (cli_node_is_up(n) || n->foreign || n->host == NULL)
            continue;
        if (n->result == -ECONNREFUSED)
            cli_print(out, "%snothing listens at %s:%u.", indent, n->host, n->port);
        else
            cli_print(out, "%sthe other nodes do not hear from node %d.", indent, n->id);
        cli_print(
            out, " %s node %d%s\n",
            cli_predates_recovery(c->best, n->id)
                ? "If it has its data, run `kvorum quorum rejoin --config FILE` there. Then start"
                : "Start",
            n->id, n->result == -ECONNREFUSED ? "" : ", or check its machine and network");
    }
}

static void print_json(const struct cli_args *args, const struct cli_cluster *c)
{
    json_t *o = cli_status_json(c);
    cli_reach_check_advertised(c, json_object_get(o, "warnings"));
    cli_json_print(args, o);
}

static void print_quorum(const struct cli_args *args, const struct cli_cluster *c)
{
    size_t needed = c->voters / 2 + 1;
    if (c->changes)
        (void)fprintf(args->out, "metadata changes: OK (quorum %zu/%zu, can lose %zu more)\n",
                      c->voters_up, c->voters, cli_spare_voters(c));
    else if (c->best->cluster_id == NULL)
        (void)fprintf(args->out, "metadata changes: STOPPED (not formed yet)\n");
    else
        (void)fprintf(args->out,
                      "metadata changes: STOPPED (%zu of %zu controllers are up, %zu are needed)\n",
                      c->voters_up, c->voters, needed);
}

static void print_node(const struct cli_args *args, const struct cli_cluster *c,
                       struct libscols_table *t, const struct cli_node *n)
{
    char disk[16] = "?";
    char left[16] = "-";
    char seen[32] = "now";
    char leaders[24] = "?";
    char isr[48] = "?";
    const Kvorum__StatusResponse *s = n->status;
    const char *kind = n->controller_only ? " (controller only)" : n->cordoned ? " (cordoned)" : "";
    if (!cli_cluster_is_outdated(c)) {
        cli_bytes_text(s != NULL ? s->disk_bytes : 0, disk);
        (void)snprintf(leaders, sizeof(leaders), "%zu", cli_node_leading(n));
        (void)snprintf(isr, sizeof(isr), "%zu/%zu", cli_node_in_sync(n), n->assigned);
    }
    if (cli_node_is_out_of_reach(n)) {
        cli_table_row(t, "%d\t%s\t%s\t-\t-\t-\t%s\t%s\t-\t-\t%s:%u\tby its peers (from here: %s)%s",
                      n->id, cli_node_state(n), cli_node_role(c, n), leaders, isr, n->host, n->port,
                      cli_node_absence_text(n), kind);
        cli_table_color(args, t, CLI_YELLOW);
        return;
    }
    if (n->indirect || cli_node_denies(n)) {
        cli_table_row(t, "%d\t%s\t%s\t-\t-\t-\t-\t-\t-\t-\t%s:%u\t%s%s", n->id, cli_node_state(n),
                      cli_node_role(c, n), n->host != NULL ? n->host : "?", n->port,
                      n->indirect ? "by its peers" : "now (request denied)", kind);
        return;
    }
    if (s == NULL) {
        cli_age_text(n->seen_age_ms, seen);
        cli_table_row(t, "%d\t%s\t-\t-\t-\t-\t%s\t%s\t-\t-\t%s:%u\t%s (%s)", n->id,
                      cli_node_state(n), leaders, isr, n->host != NULL ? n->host : "?", n->port,
                      seen, cli_node_absence_text(n));
        cli_table_color(args, t, CLI_RED);
        return;
    }
    uint64_t newest = c->best->commit_index;
    uint64_t lag = newest > s->applied_index ? newest - s->applied_index : 0;
    if (s->has_volume_free_bytes)
        cli_bytes_text(s->volume_free_bytes, left);
    cli_table_row(t,
                  "%d\t%s\t%s\t%" PRIu64 "\t%" PRIu64 "\t%" PRIu64 "\t%s\t%s\t%s\t%s\t%s:%u\t%s%s",
                  n->id, cli_node_state(n), cli_node_role(c, n), s->term, s->commit_index, lag,
                  leaders, isr, disk, left, n->host, n->port, seen, kind);
    if (strcmp(cli_node_state(n), "running") != 0)
        cli_table_color(args, t, CLI_YELLOW);
}

/* The last line names the nodes whose replicas lag. */
static void print_counts(const struct cli_args *args, const struct cli_cluster *c)
{
    const char *before = " (node ";
    (void)fprintf(args->out, "under-replicated: %zu", c->under_replicated);
    for (size_t i = 0; i < c->nodes_count; i++) {
        const struct cli_node *n = &c->nodes[i];
        if (n->in_isr == n->assigned && (cli_node_is_in_service(n) || n->assigned == 0))
            continue;
        cli_print(args->out, "%s%d", before, n->id);
        before = ", ";
    }
    cli_print(args->out, "%s   below min ISR: %zu   leaderless: %zu\n", before[0] == ',' ? ")" : "",
              c->under_min_isr, c->leaderless);
    if (c->refusing > 0)
        (void)fprintf(args->out, "partitions that refuse writes: %zu\n", c->refusing);
    if (c->moving > 0)
        (void)fprintf(args->out, "partitions moving: %zu (see: kvorum topic describe)\n",
                      c->moving);
}

static void print_mirrors(const struct cli_args *args, const struct cli_cluster *c)
{
    for (size_t i = 0; c->mirrors != NULL && i < c->mirrors->n_mirrors; i++) {
        KB_SCOPED_BUF text = {0};
        cli_words_mirror(c->mirrors->mirrors[i], &text);
        cli_print(args->out, "%.*s\n", (int)text.size, (const char *)text.data);
    }
}

static void print_table(const struct cli_args *args, const struct cli_cluster *c)
{
    static const char *const columns[] = {">NODE",   "STATE",     "ROLE", ">TERM", ">COMMIT",
                                          ">LAG",    ">LEADERS",  ">ISR", ">DISK", ">FREE",
                                          "ADDRESS", "LAST SEEN", NULL};
    static const char *const words[] = {"● HEALTHY", "● DEGRADED", "● UNAVAILABLE"};
    static const enum cli_color colors[] = {CLI_GREEN, CLI_YELLOW, CLI_RED};
    struct libscols_table *t = cli_table_new(args, columns);
    cli_print(args->out, "cluster %s  ",
              c->best->cluster_id != NULL ? c->best->cluster_id : "(not formed yet)");
    cli_print_colored(args, colors[c->verdict], words[c->verdict]);
    (void)fprintf(args->out, "  %zu of %zu nodes up · ", c->nodes_up, c->nodes_count);
    if (c->controller_id >= 0)
        (void)fprintf(args->out, "controller: node %d (term %" PRIu64 ")\n", c->controller_id,
                      c->best->term);
    else
        (void)fprintf(args->out, "no controller\n");
    if (cli_cluster_is_outdated(c))
        (void)fprintf(args->out, "partitions: unknown · ");
    else
        (void)fprintf(args->out, "partitions with a leader: %zu/%zu · ",
                      c->partitions - c->leaderless, c->partitions);
    print_quorum(args, c);
    for (size_t i = 0; i < c->nodes_count; i++)
        print_node(args, c, t, &c->nodes[i]);
    cli_table_print(t);
    cli_failover_print(args, c);
    if (!cli_cluster_is_outdated(c))
        print_counts(args, c);
    cli_isr_leavers_print(c, args->out);
    print_mirrors(args, c);
    cli_bucket_print(c, args->out);
    cli_status_print_stopped(c, "", args->out);
    json_t *problems = cli_words_problems(c);
    for (size_t i = 0; i < json_array_size(problems); i++)
        cli_print(args->out, "%s\n", json_string_value(json_array_get(problems, i)));
    json_decref(problems);
    json_auto_t *warnings = cli_cluster_warnings(c);
    cli_reach_check_advertised(c, warnings);
    for (size_t i = 0; i < json_array_size(warnings); i++)
        cli_print(args->out, "warning: %s\n", json_string_value(json_array_get(warnings, i)));
    cli_versions_print(c, args->out);
    if (c->changes)
        cli_features_print_pending(c, args->out);
}

static int render_status(const struct cli_args *args, FILE *key)
{
    return cli_cluster_render(args, key, print_json, print_table);
}

int cli_status(const struct cli_args *args)
{
    return cli_show(args, render_status);
}
