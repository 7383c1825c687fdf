/* The metrics of the groups that this broker coordinates. The size of the output is bounded,
 * because finished groups stay for a week and can far outnumber the running ones. */
#include "broker/http/query/exposition.h"
#include "broker/http/query/groups.h"
#include "broker/http/query/private.h"

enum {
    TIMEOUT_MS = 2000, /* an unreachable leader must not fail the scrape */
    /* An idle group that has been stuck this long counts as abandoned, because there has been time
     * to notice its alert. */
    ABANDONED_MS = 24 * 60 * 60 * 1000,
};

/* Prints one metric's samples for a group. `series` has the metric's name and the group's label,
 * without the closing brace. */
typedef void print_fn(struct kb_buf *out, const char *series, const struct cli_group *g);

static void print_members(struct kb_buf *out, const char *series, const struct cli_group *g)
{
    kb_buf_printf(out, "%s} %d\n", series, g->about->members_count);
}

static void print_info(struct kb_buf *out, const char *series, const struct cli_group *g)
{
    char *state = http_metric_label("state", g->about->group_state);
    kb_buf_printf(out, "%s,type=\"%s\",%s} 1\n", series, cli_group_type_name(g), state);
    (void)kb_free(state);
}

static void print_rebalance(struct kb_buf *out, const char *series, const struct cli_group *g)
{
    if (g->rebalance_reason.size <= 0)
        return;
    char *reason = http_metric_label("reason", g->rebalance_reason);
    kb_buf_printf(out, "%s,%s} %.3f\n", series, reason, (double)g->rebalance_wall_ms / 1000);
    (void)kb_free(reason);
}

/* The topic's name is escaped, because a group's leader can put any name into an assignment. */
static void print_sample(struct kb_buf *out, const char *series, struct kw_str topic,
                         int32_t partition, int64_t value)
{
    if (value < 0)
        return;
    char *label = http_metric_label("topic", topic);
    if (partition >= 0)
        kb_buf_printf(out, "%s,%s,partition=\"%d\"} %" PRId64 "\n", series, label, partition,
                      value);
    else
        kb_buf_printf(out, "%s,%s} %" PRId64 "\n", series, label, value);
    (void)kb_free(label);
}

static void print_lag_sums(struct kb_buf *out, const char *series, const struct cli_group *g)
{
    for (size_t row = 0; row < g->count;) {
        struct kw_str topic = g->rows[row].topic;
        print_sample(out, series, topic, -1, http_topic_lag(g, &row));
    }
}

static void print_waiting_sums(struct kb_buf *out, const char *series, const struct cli_group *g)
{
    for (size_t row = 0; row < g->count;) {
        size_t first = row;
        int64_t waiting = http_topic_lag(g, &row) >= 0 ? http_waiting_in(g, first, row) : 0;
        if (waiting > 0)
            print_sample(out, series, g->rows[first].topic, -1, waiting);
    }
}

static struct cli_lag_time topic_lag_time(const struct cli_group *g, size_t *row)
{
    size_t first = *row;
    (void)http_topic_lag(g, row);
    return cli_group_lag_time(g, first, *row);
}

static void print_lag_times(struct kb_buf *out, const char *series, const struct cli_group *g)
{
    for (size_t row = 0; row < g->count;) {
        char *label = http_metric_label("topic", g->rows[row].topic);
        int64_t lag_ms = topic_lag_time(g, &row).lag_ms;
        if (lag_ms >= 0)
            kb_buf_printf(out, "%s,%s} %.3f\n", series, label, (double)lag_ms / 1000);
        (void)kb_free(label);
    }
}

/* Prints only the longest-stuck partition of each topic, so that a group that has stopped does not
 * add a series for each partition. */
static void print_stuck(struct kb_buf *out, const char *series, const struct cli_group *g)
{
    for (size_t row = 0; row < g->count;) {
        const struct cli_group_row *r = topic_lag_time(g, &row).longest;
        if (r == NULL)
            continue;
        char *topic = http_metric_label("topic", r->topic);
        char *client = http_metric_label("client_id",
                                         r->member != NULL ? r->member->client_id : KW_STR(""));
        kb_buf_printf(out, "%s,%s,partition=\"%d\",offset=\"%" PRId64 "\",%s} %.3f\n", series,
                      topic, r->partition, r->unread_offset, client, (double)r->stuck_ms / 1000);
        (void)kb_free(client);
        (void)kb_free(topic);
    }
}

static void print_threshold(struct kb_buf *out, const char *series, const struct cli_group *g)
{
    if (g->stuck_after_ms < 0)
        kb_buf_printf(out, "%s} +Inf\n", series);
    else if (g->stuck_after_ms > 0)
        kb_buf_printf(out, "%s} %.3f\n", series, (double)g->stuck_after_ms / 1000);
}

static void print_lags(struct kb_buf *out, const char *series, const struct cli_group *g)
{
    for (size_t i = 0; i < g->count; i++)
        print_sample(out, series, g->rows[i].topic, g->rows[i].partition,
                     cli_group_lag(&g->rows[i]));
}

static void print_offsets(struct kb_buf *out, const char *series, const struct cli_group *g)
{
    for (size_t i = 0; i < g->count; i++)
        print_sample(out, series, g->rows[i].topic, g->rows[i].partition, g->rows[i].committed);
}

/* ---- what fits ---- */

/* The kinds of series, in the order in which they are omitted when the output is too large. An idle
 * group is one without members. */
enum rank {
    IDLE_PARTITIONS,
    IDLE_SUMS,
    ABANDONED_STUCK,
    BUSY_PARTITIONS,
    IDLE_STUCK,
    BUSY_SUMS,
    RANKS,
};

static const struct family {
    const char *name;
    const char *help;
    print_fn *print;
    enum rank idle; /* the rank of this metric's series for an idle group */
} families[] = {
    {"kafka_consumergroup_members", "Members of the group.", print_members, IDLE_SUMS},
    {"kafka_consumergroup_lag_sum", "Lag in the topic.", print_lag_sums, IDLE_SUMS},
    {"kvorum_consumergroup_waiting_records",
     "The part of the lag that a delivery delay holds back, unless it is 0.", print_waiting_sums,
     IDLE_SUMS},
    {"kvorum_consumergroup_lag_seconds", "The age of the oldest unread record in the topic.",
     print_lag_times, IDLE_SUMS},
    {"kvorum_consumergroup_stuck_seconds",
     "For how long a record has waited without a move of the committed offset.", print_stuck,
     IDLE_STUCK},
    {"kvorum_consumergroup_stuck_after_seconds",
     "The group's own threshold, if it has one and has lag.", print_threshold, IDLE_SUMS},
    {"kvorum_consumergroup_info", "The group's type and state.", print_info, IDLE_SUMS},
    {"kvorum_consumergroup_last_rebalance_timestamp_seconds",
     "When and why the last rebalance began.", print_rebalance, IDLE_SUMS},
    {"kafka_consumergroup_lag", "Lag in the partition.", print_lags, IDLE_PARTITIONS},
    {"kafka_consumergroup_current_offset", "The committed offset.", print_offsets, IDLE_PARTITIONS},
};
enum { FAMILIES = sizeof(families) / sizeof(families[0]) };

struct scrape {
    bool partitions; /* the series of each partition are wanted */
    struct kb_buf text[RANKS][FAMILIES];
    size_t bytes[RANKS];
    bool is_omitted[RANKS];
    size_t bytes_max;
};

static enum rank rank_of(const struct family *f, const struct cli_group *g)
{
    if (g->about->members_count > 0)
        return f->idle == IDLE_PARTITIONS ? BUSY_PARTITIONS : BUSY_SUMS;
    if (f->idle != IDLE_STUCK)
        return f->idle;
    const struct cli_group_row *longest = cli_group_lag_time(g, 0, g->count).longest;
    return longest != NULL && longest->stuck_ms > ABANDONED_MS ? ABANDONED_STUCK : IDLE_STUCK;
}

static size_t total_bytes(const struct scrape *s)
{
    size_t sum = 0;
    for (size_t rank = 0; rank < RANKS; rank++)
        sum += s->bytes[rank];
    return sum;
}

/* Omits series until the output fits. A rank is omitted as a whole, so that the same series are
 * missing from each scrape. The last two ranks, which the alerts need, keep what they have. Returns
 * false if nothing more fits. */
static bool make_room(struct scrape *s)
{
    for (size_t rank = 0; rank < IDLE_STUCK && total_bytes(s) > s->bytes_max; rank++) {
        for (size_t i = 0; i < FAMILIES; i++)
            kb_buf_release(&s->text[rank][i]);
        s->bytes[rank] = 0;
        s->is_omitted[rank] = true;
    }
    return total_bytes(s) <= s->bytes_max;
}

static bool add_group(void *arg, const struct cli_group *g)
{
    struct scrape *s = arg;
    char *label = http_metric_label("consumergroup", kw_str_of(g->name));
    for (size_t i = 0; i < FAMILIES; i++) {
        enum rank rank = rank_of(&families[i], g);
        if (s->is_omitted[rank] || (families[i].idle == IDLE_PARTITIONS && !s->partitions))
            continue;
        struct kb_buf *text = &s->text[rank][i];
        char *series = kb_asprintf("%s{%s", families[i].name, label);
        size_t before = text->size;
        families[i].print(text, series, g);
        s->bytes[rank] += text->size - before;
        (void)kb_free(series);
    }
    (void)kb_free(label);
    return make_room(s);
}

void http_group_metrics(const struct cli_args *args, int32_t node_id, bool partitions)
{
    struct cli_client c;
    struct scrape s = {.partitions = partitions, .bytes_max = http_groups_text_bytes_max()};
    struct http_groups groups = {.timeout_ms = TIMEOUT_MS, .visit = add_group, .arg = &s};
    if (cli_client_open(&c, args) == 0)
        http_groups_visit_local(&c, node_id, &groups);
    cli_client_release(&c);
    http_metric_single(args->out, "kvorum_consumergroup_scrape_complete", "gauge",
                       "0 if a group, a log end or a series is missing from this scrape.",
                       !groups.incomplete && !s.is_omitted[0]);
    http_metric_single(args->out, "kvorum_consumergroup_unknown_ages", "gauge",
                       "Committed offsets with lag that may be stuck, but could not be checked.",
                       (double)groups.unknown_ages);
    for (size_t i = 0; i < FAMILIES; i++) {
        if (families[i].idle == IDLE_PARTITIONS && !partitions)
            continue;
        http_metric_family(args->out, families[i].name, "gauge", families[i].help);
        for (size_t rank = 0; rank < RANKS; rank++) {
            if (s.text[rank][i].size > 0)
                (void)fwrite(s.text[rank][i].data, 1, s.text[rank][i].size, args->out);
            kb_buf_release(&s.text[rank][i]);
        }
    }
}
