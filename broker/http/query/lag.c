/* The lag of many groups at once, as JSON. */
#include <stdlib.h>

#include "broker/http/query/groups.h"
#include "broker/http/query/private.h"

/* A group is kept as text, which takes a fraction of the memory of its JSON objects. */
struct entry {
    char *name;
    char *text;
};

struct listing {
    struct entry *entries;
    size_t count, capacity;
    size_t bytes;
    bool is_full;
};

static json_t *group_json(const struct cli_group *g)
{
    json_t *topics = json_array();
    for (size_t row = 0; row < g->count;) {
        json_t *name = cli_str_json(g->rows[row].topic);
        size_t first = row;
        int64_t lag = http_topic_lag(g, &row);
        json_int_t waiting = lag >= 0 ? http_waiting_in(g, first, row) : 0;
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

static bool add_group(void *arg, const struct cli_group *g)
{
    struct listing *l = arg;
    l->is_full = l->bytes > http_groups_text_bytes_max();
    if (l->is_full)
        return false;
    json_auto_t *group = group_json(g);
    kb_array_reserve(l->entries, l->count, l->capacity);
    l->entries[l->count] = (struct entry){kb_strdup(g->name), json_dumps(group, JSON_COMPACT)};
    l->bytes += strlen(l->entries[l->count++].text);
    return true;
}

static int by_name(const void *a, const void *b)
{
    return strcmp(((const struct entry *)a)->name, ((const struct entry *)b)->name);
}

static void print_listing(FILE *out, struct listing *l, const struct http_groups *groups)
{
    if (l->count > 0)
        qsort(l->entries, l->count, sizeof(*l->entries), by_name);
    (void)fprintf(out, "{\"schema_version\":%d,\"groups\":[", CLI_SCHEMA_VERSION);
    for (size_t i = 0; i < l->count; i++) {
        /* A group whose coordinator has just moved may have been listed by the old and the new
         * one. */
        if (i == 0 || by_name(&l->entries[i - 1], &l->entries[i]) != 0)
            (void)fprintf(out, "%s%s", i > 0 ? "," : "", l->entries[i].text);
    }
    (void)fprintf(out, "],\"complete\":%s,\"too_many\":%s,\"unknown_ages\":%zu}\n",
                  groups->incomplete ? "false" : "true", l->is_full ? "true" : "false",
                  groups->unknown_ages);
}

int http_query_lag(const struct cli_args *args, const json_t *params)
{
    struct cli_client c;
    struct listing l = {0};
    struct http_groups groups = {.topic = http_param(params, "topic"),
                                 .timeout_ms = args->timeout_ms,
                                 .visit = add_group,
                                 .arg = &l};
    int r = cli_client_init(&c, args);
    if (r == CLI_OK)
        r = http_groups_visit_all(&c, &groups);
    if (r == CLI_OK) {
        groups.incomplete |= http_lacks_coordinator(&c, "__consumer_offsets");
        print_listing(args->out, &l, &groups);
    }
    for (size_t i = 0; i < l.count; i++) {
        (void)kb_free(l.entries[i].name);
        free(l.entries[i].text);
    }
    (void)kb_free(l.entries);
    cli_client_release(&c);
    return r;
}
