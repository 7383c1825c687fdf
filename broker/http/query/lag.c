/* The lag of many groups at once, as JSON and as metrics. */
#include "broker/http/query/exposition.h"
#include "broker/http/query/groups.h"
#include "broker/http/query/private.h"

enum { METRICS_TIMEOUT_MS = 2000 }; /* an unreachable leader must not fail the scrape */

/* The lag in the topic whose rows start at *row, which moves on to the next topic. -1 if a log end
 * is unknown, because a partial sum would look like progress, or if the group has committed nothing
 * in a topic that has records. */
static int64_t topic_lag(const struct cli_group *g, size_t *row)
{
    struct kw_str topic = g->rows[*row].topic;
    int64_t sum = 0;
    bool known = true;
    bool committed = false;
    bool written = false;
    for (; *row < g->count && kw_str_equal(g->rows[*row].topic, topic); ++*row) {
        const struct cli_group_row *r = &g->rows[*row];
        known = known && r->log_end >= 0 && !r->failed;
        committed |= r->committed >= 0;
        written |= r->log_end > 0;
        sum += r->committed >= 0 ? cli_group_lag(r) : 0;
    }
    return known && (committed || !written) ? sum : -1;
}

static int64_t waiting_in(const struct cli_group *g, size_t from_row, size_t to_row)
{
    int64_t sum = 0;
    for (size_t i = from_row; i < to_row; i++)
        sum += cli_group_waiting(&g->rows[i]);
    return sum;
}

static json_t *group_json(const struct cli_group *g)
{
    json_t *topics = json_array();
    for (size_t row = 0; row < g->count;) {
        json_t *name = cli_str_json(g->rows[row].topic);
        size_t first = row;
        int64_t lag = topic_lag(g, &row);
        json_int_t waiting = lag >= 0 ? waiting_in(g, first, row) : 0;
        struct cli_lag_time t = cli_group_lag_time(g, first, row);
        cli_row_add(topics, "{s:o, s:o, s:I, s:o, s:I}", "topic", name, "lag", cli_known_json(lag),
                    "waiting", waiting, "lag_ms", cli_known_json(t.lag_ms), "stuck_partitions",
                    (json_int_t)t.stuck);
    }
    const struct cli_lag_time t = cli_group_lag_time(g, 0, g->count);
    return json_pack("{s:o, s:o, s:i, s:i, s:o, s:s, s:o, s:o, s:I, s:b, s:I, s:o, s:I}", "group",
                     cli_str_json(kw_str_of(g->name)), "state", cli_str_json(g->about->group_state),
                     "coordinator_id", g->coordinator, "members", g->about->members_count, "topics",
                     topics, "type", cli_group_type_name(g), "last_rebalance",
                     cli_group_rebalance_json(g), "longest_stuck", cli_group_stuck_json(t.longest),
                     "total_lag", (json_int_t)cli_group_total_lag(g), "total_lag_known",
                     cli_group_total_lag_is_known(g), "total_waiting",
                     (json_int_t)cli_group_total_waiting(g), "lag_ms", cli_known_json(t.lag_ms),
                     "stuck_partitions", (json_int_t)t.stuck);
}

static int print_lag(struct cli_client *c, struct kb_arena *arena, const char *topic)
{
    struct cli_listed_group *listed = NULL;
    size_t count = 0;
    int r = cli_groups_list(c, arena, &listed, &count);
    if (r != CLI_OK && count == 0)
        return r;
    struct http_groups all = {.incomplete = r != CLI_OK ||
                                            http_lacks_coordinator(c, "__consumer_offsets")};
    json_t *list = json_array();
    http_groups_load(c, arena, listed, count, topic, &all);
    for (size_t i = 0; i < all.count; i++)
        (void)json_array_append_new(list, group_json(&all.list[i]));
    cli_json_print(c->args,
                   json_pack("{s:o, s:b, s:I}", "groups", list, "complete", !all.incomplete,
                             "unknown_ages", (json_int_t)all.ages.unknown));
    http_groups_release(&all);
    return CLI_OK;
}

int http_query_lag(const struct cli_args *args, const json_t *params)
{
    struct cli_client c;
    struct kb_arena arena;
    kb_arena_init(&arena, CLI_ARENA_BYTES);
    int r = cli_client_init(&c, args);
    if (r == CLI_OK)
        r = print_lag(&c, &arena, http_param(params, "topic"));
    kb_arena_release(&arena);
    cli_client_release(&c);
    return r;
}

/* ---- metrics ---- */

/* series: the metric's name and the group's label, without the closing brace. */
typedef void print_fn(FILE *out, const char *series, const struct cli_group *g);

static void print_members(FILE *out, const char *series, const struct cli_group *g)
{
    (void)fprintf(out, "%s} %d\n", series, g->about->members_count);
}

static void print_info(FILE *out, const char *series, const struct cli_group *g)
{
    char *state = http_metric_label("state", g->about->group_state);
    (void)fprintf(out, "%s,type=\"%s\",%s} 1\n", series, cli_group_type_name(g), state);
    (void)kb_free(state);
}

static void print_rebalance(FILE *out, const char *series, const struct cli_group *g)
{
    if (g->rebalance_reason.size <= 0)
        return;
    char *reason = http_metric_label("reason", g->rebalance_reason);
    (void)fprintf(out, "%s,%s} %.3f\n", series, reason, (double)g->rebalance_wall_ms / 1000);
    (void)kb_free(reason);
}

/* A group's leader can put any topic name into an assignment, so it is escaped. */
static void print_sample(FILE *out, const char *series, struct kw_str topic, int32_t partition,
                         int64_t value)
{
    if (value < 0)
        return;
    char *label = http_metric_label("topic", topic);
    if (partition >= 0)
        (void)fprintf(out, "%s,%s,partition=\"%d\"} %" PRId64 "\n", series, label, partition,
                      value);
    else
        (void)fprintf(out, "%s,%s} %" PRId64 "\n", series, label, value);
    (void)kb_free(label);
}

static void print_lag_sums(FILE *out, const char *series, const struct cli_group *g)
{
    for (size_t row = 0; row < g->count;) {
        struct kw_str topic = g->rows[row].topic;
        print_sample(out, series, topic, -1, topic_lag(g, &row));
    }
}

static void print_waiting_sums(FILE *out, const char *series, const struct cli_group *g)
{
    for (size_t row = 0; row < g->count;) {
        size_t first = row;
        int64_t waiting = topic_lag(g, &row) >= 0 ? waiting_in(g, first, row) : 0;
        if (waiting > 0)
            print_sample(out, series, g->rows[first].topic, -1, waiting);
    }
}

static struct cli_lag_time topic_lag_time(const struct cli_group *g, size_t *row)
{
    size_t first = *row;
    (void)topic_lag(g, row);
    return cli_group_lag_time(g, first, *row);
}

static void print_lag_times(FILE *out, const char *series, const struct cli_group *g)
{
    for (size_t row = 0; row < g->count;) {
        char *label = http_metric_label("topic", g->rows[row].topic);
        int64_t lag_ms = topic_lag_time(g, &row).lag_ms;
        if (lag_ms >= 0)
            (void)fprintf(out, "%s,%s} %.3f\n", series, label, (double)lag_ms / 1000);
        (void)kb_free(label);
    }
}

/* One partition of each topic, so that a group that has stopped does not add a series for each. */
static void print_stuck(FILE *out, const char *series, const struct cli_group *g)
{
    for (size_t row = 0; row < g->count;) {
        const struct cli_group_row *r = topic_lag_time(g, &row).longest;
        if (r == NULL)
            continue;
        char *topic = http_metric_label("topic", r->topic);
        char *client = http_metric_label("client_id",
                                         r->member != NULL ? r->member->client_id : KW_STR(""));
        (void)fprintf(out, "%s,%s,partition=\"%d\",offset=\"%" PRId64 "\",%s} %.3f\n", series,
                      topic, r->partition, r->unread_offset, client, (double)r->stuck_ms / 1000);
        (void)kb_free(client);
        (void)kb_free(topic);
    }
}

static void print_threshold(FILE *out, const char *series, const struct cli_group *g)
{
    if (g->stuck_after_ms < 0)
        (void)fprintf(out, "%s} +Inf\n", series);
    else if (g->stuck_after_ms > 0)
        (void)fprintf(out, "%s} %.3f\n", series, (double)g->stuck_after_ms / 1000);
}

static void print_lags(FILE *out, const char *series, const struct cli_group *g)
{
    for (size_t i = 0; i < g->count; i++)
        print_sample(out, series, g->rows[i].topic, g->rows[i].partition,
                     cli_group_lag(&g->rows[i]));
}

static void print_offsets(FILE *out, const char *series, const struct cli_group *g)
{
    for (size_t i = 0; i < g->count; i++)
        print_sample(out, series, g->rows[i].topic, g->rows[i].partition, g->rows[i].committed);
}

static void print_family(FILE *out, const struct http_groups *all, const char *name,
                         const char *help, print_fn *print)
{
    http_metric_family(out, name, "gauge", help);
    for (size_t i = 0; i < all->count; i++) {
        char *label = http_metric_label("consumergroup", kw_str_of(all->list[i].name));
        char *series = kb_asprintf("%s{%s", name, label);
        print(out, series, &all->list[i]);
        (void)kb_free(series);
        (void)kb_free(label);
    }
}

static void load_local(struct cli_client *c, struct kb_arena *arena, int32_t node_id,
                       struct http_groups *all)
{
    struct kw_list_groups_request request;
    struct cli_request r = {.api_key = KW_API_LIST_GROUPS, .request = &request};
    kw_list_groups_request_init(&request);
    all->incomplete = true;
    if (cli_client_ask(c, arena, &r) < 0) /* the client knows no other node yet */
        return;
    const struct kw_list_groups_response *got = r.response;
    size_t count = (size_t)got->groups_count;
    if (count > 0 && cli_client_refresh(c, NULL, -1) < 0)
        return;
    struct cli_listed_group *listed = kb_new_array(struct cli_listed_group, count + 1);
    for (size_t i = 0; i < count; i++)
        listed[i] = (struct cli_listed_group){&got->groups[i], node_id};
    all->incomplete = got->error_code != KW_NONE;
    http_groups_load(c, arena, listed, count, NULL, all);
    (void)kb_free(listed);
}

void http_group_metrics(const struct cli_args *args, int32_t node_id, bool partitions)
{
    FILE *out = args->out;
    struct cli_client c;
    struct kb_arena arena;
    struct http_groups all = {0};
    kb_arena_init(&arena, CLI_ARENA_BYTES);
    if (cli_client_open(&c, args) == 0) {
        c.deadline_ms = cli_now_ms() + METRICS_TIMEOUT_MS;
        load_local(&c, &arena, node_id, &all);
    }
    http_metric_single(out, "kvorum_consumergroup_scrape_complete", "gauge",
                       "0 if a group or a log end is missing from this scrape.", !all.incomplete);
    print_family(out, &all, "kafka_consumergroup_members", "Members of the group.", print_members);
    print_family(out, &all, "kafka_consumergroup_lag_sum", "Lag in the topic.", print_lag_sums);
    print_family(out, &all, "kvorum_consumergroup_waiting_records",
                 "The part of the lag that a delivery delay holds back, unless it is 0.",
                 print_waiting_sums);
    print_family(out, &all, "kvorum_consumergroup_lag_seconds",
                 "The age of the oldest unread record in the topic.", print_lag_times);
    print_family(out, &all, "kvorum_consumergroup_stuck_seconds",
                 "For how long a record has waited without a move of the committed offset.",
                 print_stuck);
    print_family(out, &all, "kvorum_consumergroup_stuck_after_seconds",
                 "The group's own threshold, if it has one and has lag.", print_threshold);
    http_metric_single(out, "kvorum_consumergroup_unknown_ages", "gauge",
                       "Committed offsets with lag that may be stuck, but could not be checked.",
                       (double)all.ages.unknown);
    print_family(out, &all, "kvorum_consumergroup_info", "The group's type and state.", print_info);
    print_family(out, &all, "kvorum_consumergroup_last_rebalance_timestamp_seconds",
                 "When and why the last rebalance began.", print_rebalance);
    if (partitions) {
        print_family(out, &all, "kafka_consumergroup_lag", "Lag in the partition.", print_lags);
        print_family(out, &all, "kafka_consumergroup_current_offset", "The committed offset.",
                     print_offsets);
    }
    http_groups_release(&all);
    kb_arena_release(&arena);
    cli_client_release(&c);
}
