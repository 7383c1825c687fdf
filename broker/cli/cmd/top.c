/* kvorum top: rates and latencies, from the difference between two status responses per node. */
#include <stdlib.h>

#include "broker/cli/cmd/cmd.h"
#include "broker/admin/client/security.h"
#include "broker/admin/report/clients.h"
#include "broker/admin/report/conditions.h"
#include "proto/base/histogram.h"

enum { TOPIC_ROWS_MAX = 10, CLIENT_ROWS_MAX = 5 };

/* Two responses of one process, both with metrics. */
struct span {
    const Kvorum__StatusResponse *before, *now;
    double seconds;
};

static bool find_span(const struct cli_cluster *before, const Kvorum__StatusResponse *now,
                      struct span *ret)
{
    for (size_t i = 0; now != NULL && now->metrics != NULL && i < before->nodes_count; i++) {
        const Kvorum__StatusResponse *s = before->nodes[i].status;
        if (s != NULL && s->metrics != NULL && cli_same_process(s, now) &&
            s->uptime_ms < now->uptime_ms) {
            *ret = (struct span){s, now, (double)(now->uptime_ms - s->uptime_ms) / 1000};
            return true;
        }
    }
    return false;
}

/* A recreated topic counts from zero again. */
static uint64_t increase(uint64_t before, uint64_t now)
{
    return now >= before ? now - before : now;
}

static double number(const json_t *o, const char *key)
{
    return json_number_value(json_object_get(o, key));
}

/* ---- nodes ---- */

static uint64_t counter(const Kvorum__StatusResponse *s, const char *name)
{
    for (size_t i = 0; i < s->n_counters; i++) {
        if (s->counters[i]->name != NULL && strcmp(s->counters[i]->name, name) == 0)
            return s->counters[i]->value;
    }
    return 0;
}

static json_t *rate_json(const struct span *s, const char *name)
{
    if (s->now == NULL)
        return json_null();
    return json_real((double)increase(counter(s->before, name), counter(s->now, name)) /
                     s->seconds);
}

static const Kvorum__StatusHistogram *produce_times(const Kvorum__StatusResponse *s)
{
    for (size_t i = 0; s != NULL && i < s->metrics->n_requests; i++) {
        const Kvorum__StatusHistogram *h = s->metrics->requests[i];
        if (h->name != NULL && strcmp(h->name, kw_api_find(KW_API_PRODUCE)->name) == 0)
            return h;
    }
    return NULL;
}

static const Kvorum__StatusHistogram *sync_times(const Kvorum__StatusResponse *s)
{
    return s != NULL ? s->metrics->data_syncs : NULL;
}

/* The upper bound of the 99th percentile's bucket in ms, or null without samples. */
static json_t *p99_json(const Kvorum__StatusHistogram *before, const Kvorum__StatusHistogram *now)
{
    uint64_t total = 0;
    uint64_t seen = 0;
    if (before == NULL || now == NULL || before->n_counts != KB_HISTOGRAM_BUCKETS ||
        now->n_counts != KB_HISTOGRAM_BUCKETS)
        return json_null();
    for (size_t i = 0; i < KB_HISTOGRAM_BUCKETS; i++)
        total += increase(before->counts[i], now->counts[i]);
    for (size_t i = 0; total > 0 && i < KB_HISTOGRAM_BUCKETS; i++) {
        seen += increase(before->counts[i], now->counts[i]);
        if (seen >= total - total / 100)
            return json_real((double)kb_histogram_bound_us(i) / 1000);
    }
    return json_null();
}

static json_t *node_json(const struct cli_cluster *c, const struct cli_node *n,
                         const struct span *s)
{
    json_t *o = json_pack(
        "{s:i, s:o, s:o, s:I}", "node_id", n->id, "state", cli_text_json(cli_node_state(n)), "role",
        cli_text_json(cli_node_role(c, n)), "leaders", (json_int_t)cli_node_leading(n));
    (void)json_object_set_new(o, "requests_per_s", rate_json(s, "requests"));
    (void)json_object_set_new(o, "produce_records_per_s", rate_json(s, "produce_records"));
    (void)json_object_set_new(o, "produce_bytes_per_s", rate_json(s, "produce_bytes"));
    (void)json_object_set_new(o, "fetch_bytes_per_s", rate_json(s, "fetch_bytes"));
    (void)json_object_set_new(o, "produce_p99_ms",
                              p99_json(produce_times(s->before), produce_times(s->now)));
    (void)json_object_set_new(o, "sync_p99_ms",
                              p99_json(sync_times(s->before), sync_times(s->now)));
    return o;
}

/* ---- topics ---- */

static void add_rate(json_t *o, const char *key, uint64_t before, uint64_t now, double seconds)
{
    (void)json_object_set_new(o, key,
                              json_real(number(o, key) + (double)increase(before, now) / seconds));
}

/* Add one node's traffic to an object that has a member per active topic. */
static void add_topics(json_t *topics, const struct span *s)
{
    const Kvorum__StatusTopic absent = {0};
    const Kvorum__StatusMetrics *before = s->before->metrics;
    json_auto_t *indexes = json_object();
    for (size_t i = 0; i < before->n_topics; i++)
        (void)json_object_set_new(indexes, before->topics[i]->name, json_integer((json_int_t)i));
    for (size_t i = 0; i < s->now->metrics->n_topics; i++) {
        const Kvorum__StatusTopic *t = s->now->metrics->topics[i];
        const json_t *index = json_object_get(indexes, t->name);
        const Kvorum__StatusTopic *old = index != NULL ? before->topics[json_integer_value(index)]
                                                       : &absent;
        if (t->produce_bytes == old->produce_bytes && t->fetch_bytes == old->fetch_bytes)
            continue;
        if (json_object_get(topics, t->name) == NULL)
            (void)json_object_set_new(topics, t->name, json_pack("{s:s}", "name", t->name));
        json_t *o = json_object_get(topics, t->name);
        add_rate(o, "produce_records_per_s", old->produce_records, t->produce_records, s->seconds);
        add_rate(o, "produce_bytes_per_s", old->produce_bytes, t->produce_bytes, s->seconds);
        add_rate(o, "fetch_bytes_per_s", old->fetch_bytes, t->fetch_bytes, s->seconds);
    }
}

struct ranked {
    json_t *topic;
    double bytes_per_s;
};

static int busiest_first(const void *a, const void *b)
{
    const struct ranked *x = a;
    const struct ranked *y = b;
    return (x->bytes_per_s < y->bytes_per_s) - (x->bytes_per_s > y->bytes_per_s);
}

static json_t *rank_topics(json_t *topics)
{
    struct ranked *ranks = kb_new_array(struct ranked, json_object_size(topics) + 1);
    json_t *list = json_array();
    size_t count = 0;
    for (void *it = json_object_iter(topics); it != NULL; it = json_object_iter_next(topics, it)) {
        json_t *o = json_object_iter_value(it);
        ranks[count++] =
            (struct ranked){o, number(o, "produce_bytes_per_s") + number(o, "fetch_bytes_per_s")};
    }
    qsort(ranks, count, sizeof(ranks[0]), busiest_first);
    for (size_t i = 0; i < count; i++)
        (void)json_array_append(list, ranks[i].topic);
    (void)kb_free(ranks);
    return list;
}

/* ---- output ---- */

static void millis_cell(const json_t *ms, struct kb_buf *ret)
{
    kb_buf_printf(ret, "%g ms", json_number_value(ms));
}

static void print_nodes(const struct cli_args *args, json_t *nodes)
{
    static const struct cli_column columns[] = {{"NODE", "node_id"},
                                                {"STATE", "state"},
                                                {">LEADERS", "leaders"},
                                                {">REQ/S", "requests_per_s"},
                                                {">RECORDS/S", "produce_records_per_s"},
                                                {">IN/S", "produce_bytes_per_s", cli_cell_bytes},
                                                {">OUT/S", "fetch_bytes_per_s", cli_cell_bytes},
                                                {">PRODUCE-p99", "produce_p99_ms", millis_cell},
                                                {">SYNC-p99", "sync_p99_ms", millis_cell},
                                                {NULL}};
    for (size_t i = 0; i < json_array_size(nodes); i++) {
        if (strcmp(cli_json_text(json_array_get(nodes, i), "state"), "running") != 0)
            cli_row_color(args, json_array_get(nodes, i), CLI_RED);
    }
    cli_rows_print(args, json_incref(nodes), columns);
}

static void print_topics(const struct cli_args *args, const json_t *topics)
{
    static const struct cli_column columns[] = {{"TOPIC", "name"},
                                                {">RECORDS/S", "produce_records_per_s"},
                                                {">IN/S", "produce_bytes_per_s", cli_cell_bytes},
                                                {">OUT/S", "fetch_bytes_per_s", cli_cell_bytes},
                                                {NULL}};
    json_t *rows = json_array();
    size_t count = json_array_size(topics);
    for (size_t i = 0; i < count && i < TOPIC_ROWS_MAX; i++)
        (void)json_array_append(rows, json_array_get(topics, i));
    (void)fputs(count > 0 ? "\n" : "\nNo topic has traffic.\n", args->out);
    cli_rows_print(args, rows, columns);
    if (count > TOPIC_ROWS_MAX)
        (void)fprintf(args->out, "and %zu more; -o json lists all\n", count - TOPIC_ROWS_MAX);
}

static json_t *busiest_clients(const struct cli_args *args, const struct cli_cluster *c)
{
    const struct cli_client_query query = {.limit = CLIENT_ROWS_MAX};
    struct cli_client_nodes nodes;
    cli_client_nodes_of(args, c, &nodes);
    json_t *report = cli_clients_report(&nodes, &query,
                                        (int64_t)cli_security_node_timeout_ms(args->security));
    cli_client_nodes_release(&nodes);
    return report;
}

static void print_clients(const struct cli_args *args, const json_t *report)
{
    const json_t *warnings = json_object_get(report, "warnings");
    (void)fputc('\n', args->out);
    cli_clients_print(args, json_object_get(report, "clients"), args->out);
    for (size_t i = 0; i < json_array_size(warnings); i++)
        cli_say(args, "%s", json_string_value(json_array_get(warnings, i)));
}

static void print_report(const struct cli_args *args, const struct cli_cluster *before,
                         const struct cli_cluster *c)
{
    static const enum cli_color colors[] = {
        [CLI_HEALTHY] = CLI_GREEN, [CLI_DEGRADED] = CLI_YELLOW, [CLI_UNAVAILABLE] = CLI_RED};
    json_auto_t *nodes = json_array();
    json_auto_t *by_name = json_object();
    for (size_t i = 0; i < c->nodes_count; i++) {
        struct span s = {0};
        if (find_span(before, c->nodes[i].status, &s))
            add_topics(by_name, &s);
        (void)json_array_append_new(nodes, node_json(c, &c->nodes[i], &s));
    }
    json_auto_t *topics = rank_topics(by_name);
    json_auto_t *clients = busiest_clients(args, c);
    if (args->json) {
        cli_json_print(args, json_pack("{s:I, s:o?, s:O, s:O, s:O, s:O}", "wall_ms",
                                       (json_int_t)cli_wall_ms(), "cluster", cli_cluster_json(c),
                                       "nodes", nodes, "topics", topics, "clients",
                                       json_object_get(clients, "clients"), "clients_complete",
                                       json_object_get(clients, "complete")));
    } else {
        cli_print_colored(args, colors[c->verdict], cli_verdict_name(c->verdict));
        (void)fprintf(
            args->out,
            ": %zu of %zu nodes up; %zu partitions, %zu leaderless, %zu under-replicated\n\n",
            c->nodes_up, c->nodes_count, c->partitions, c->leaderless, c->under_replicated);
        print_nodes(args, nodes);
        print_topics(args, topics);
        print_clients(args, clients);
    }
}

/* ---- sampling ---- */

struct top {
    struct cli_cluster samples[2]; /* used in turn, because they cannot be moved */
    size_t taken;
};

static int take_sample(struct top *t, const struct cli_args *args)
{
    struct cli_cluster *c = &t->samples[t->taken % 2];
    *c = (struct cli_cluster){.summary = true, .metrics = true, .topic_metrics = true};
    int r = cli_cluster_gather(args, false, c);
    if (r == CLI_OK)
        t->taken++;
    else
        cli_cluster_release(c);
    return r;
}

static struct cli_cluster *last_sample(struct top *t)
{
    return &t->samples[(t->taken - 1) % 2];
}

static int render(void *arg, const struct cli_args *args, FILE *key)
{
    struct top *t = arg;
    struct cli_cluster *before = last_sample(t);
    int r = take_sample(t, args);
    if (r != CLI_OK)
        return r;
    print_report(args, before, last_sample(t));
    cli_cluster_release(before);
    (void)fprintf(key, "%zu", t->taken); /* every report counts as a change */
    return CLI_OK;
}

int cli_top(const struct cli_args *args)
{
    struct top t = {0};
    const struct cli_view view = {render, &t, args->interval_ms, args->count};
    int r = take_sample(&t, args);
    if (r != CLI_OK)
        return r;
    r = cli_pause(args->interval_ms) ? cli_watch_view(args, &view) : CLI_INTERRUPTED;
    cli_cluster_release(last_sample(&t));
    return r;
}
