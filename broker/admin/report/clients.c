/* Joins the nodes' accounts into rows, and ranks them. */
#include "broker/admin/report/clients.h"

#include <stdlib.h>
#include <sys/param.h>

#include "proto/base/scoped.h"

enum {
    REQUEST_WEIGHT_BYTES = 1024, /* so that a flood of empty requests ranks too */
    WINDOW_MS_MIN = 1000,        /* a node that has just started must not inflate the rates */
    /* Below these rates on each broker, a quota would help nobody. */
    QUOTA_BYTES_MIN = 2048,
    QUOTA_REQUESTS_MIN = 200,
    EMPTY_REQUEST_BYTES = 32,    /* with fewer record bytes on average, the requests are the load */
    REQUESTS_PER_PERCENT = 1000, /* the most that the request quota allows, at 10 us each */
};

static const struct {
    const char *word; /* of operands and --by */
    const char *key;  /* in JSON */
    const char *title;
} parts[CLI_CLIENT_PARTS] = {{"user", "users", "USER"},
                             {"client", "client_ids", "CLIENT-ID"},
                             {"ip", "addresses", "ADDRESS"},
                             {"software", "software", "SOFTWARE"},
                             {"topic", "topics", "TOPIC"}};

/* Per second. */
struct rates {
    double requests, produce_bytes, fetch_bytes;
};

/* One account of one node, or one topic of it. */
struct entry {
    const Kvorum__ClientUsage *usage;
    const Kvorum__ClientTopic *topic;
    size_t node;
    double seconds;
    unsigned by;
};

/* Consecutive entries. */
struct row {
    const struct entry *entries;
    size_t count;
    uint64_t connections;
    struct rates total, peak; /* the latter on any one node, which is where quotas apply */
};

/* ---- the query ---- */

/* CLI_CLIENT_PARTS if there is none. */
static size_t find_part(const char *word, size_t size)
{
    size_t p = 0;
    while (p < CLI_CLIENT_PARTS && !kw_str_is((struct kw_str){word, (int32_t)size}, parts[p].word))
        p++;
    return p;
}

bool cli_client_query_select(struct cli_client_query *q, const char *operand, size_t count)
{
    size_t size = strcspn(operand, ":");
    size_t p = operand[size] == ':' ? find_part(operand, size) : CLI_CLIENT_PARTS;
    if (p >= count)
        cli_error("\"%s\" is not user:NAME, client:ID%s", operand,
                  count == CLI_CLIENT_PARTS ? ", ip:ADDRESS, software:NAME or topic:NAME"
                                            : " or ip:ADDRESS");
    else if (q->names[p] != NULL)
        cli_error("give %s: only once", parts[p].word);
    else
        return (q->names[p] = operand + size + 1) != NULL;
    return false;
}

bool cli_client_query_group(struct cli_client_query *q, const char *list)
{
    for (const char *at = list;; at++) {
        size_t size = strcspn(at, ",");
        size_t p = find_part(at, size);
        if (p == CLI_CLIENT_PARTS) {
            cli_error("--by takes user, client, ip, software and topic, separated by commas");
            return false;
        }
        q->by |= 1U << p;
        at += size;
        if (*at == '\0')
            return true;
    }
}

/* ---- entries ---- */

/* Null if it is not known. */
static struct kw_str name_of(const struct entry *e, size_t part)
{
    const Kvorum__ClientUsage *u = e->usage;
    switch (part) {
    case CLI_CLIENT_USER:
        return kw_str_of(u->user);
    case CLI_CLIENT_ID:
        if (u->client_id.len == 0)
            return u->has_client_id ? KW_STR("") : kw_str_null();
        return (struct kw_str){(const char *)u->client_id.data, (int32_t)u->client_id.len};
    case CLI_CLIENT_ADDRESS:
        return kw_str_of(u->address);
    case CLI_CLIENT_SOFTWARE:
        return kw_str_of(u->software);
    default:
        return kw_str_of(e->topic != NULL ? e->topic->name : NULL);
    }
}

static struct rates rates_of(const struct entry *e)
{
    if (e->topic != NULL)
        return (struct rates){0, (double)e->topic->produce_bytes / e->seconds,
                              (double)e->topic->fetch_bytes / e->seconds};
    return (struct rates){(double)e->usage->requests / e->seconds,
                          (double)e->usage->produce_bytes / e->seconds,
                          (double)e->usage->fetch_bytes / e->seconds};
}

static double load_of(struct rates r)
{
    return r.produce_bytes + r.fetch_bytes + REQUEST_WEIGHT_BYTES * r.requests;
}

static bool is_selected(const struct cli_client_query *q, const struct entry *e)
{
    for (size_t p = 0; p < CLI_CLIENT_PARTS; p++) {
        struct kw_str name = name_of(e, p);
        if (q->names[p] == NULL)
            continue;
        if (p == CLI_CLIENT_SOFTWARE && name.data != NULL && strchr(q->names[p], '/') == NULL)
            name.size = (int32_t)strcspn(name.data, "/");
        if (name.data == NULL || !kw_str_is(name, q->names[p]))
            return false;
    }
    return true;
}

static void add_entries(const struct cli_client_query *q, struct entry e, struct kb_buf *to)
{
    bool by_topic = (e.by & 1U << CLI_CLIENT_TOPIC) != 0 || q->names[CLI_CLIENT_TOPIC] != NULL;
    for (size_t i = 0; i < (by_topic ? e.usage->n_topics : 1); i++) {
        e.topic = by_topic ? e.usage->topics[i] : NULL;
        if (is_selected(q, &e))
            kb_buf_append(to, &e, sizeof(e));
    }
}

static int compare_keys(const struct entry *x, const struct entry *y)
{
    int r = 0;
    for (size_t p = 0; r == 0 && p < CLI_CLIENT_PARTS; p++) {
        if ((x->by & 1U << p) == 0)
            continue;
        struct kw_str a = name_of(x, p);
        struct kw_str b = name_of(y, p);
        r = a.data == NULL || b.data == NULL ? (a.data == NULL) - (b.data == NULL)
                                             : kw_str_compare(a, b);
    }
    return r;
}

static int by_key_and_node(const void *a, const void *b)
{
    const struct entry *x = a;
    const struct entry *y = b;
    int r = compare_keys(x, y);
    return r != 0 ? r : (x->node > y->node) - (x->node < y->node);
}

/* ---- rows ---- */

static void add_rates(struct rates *to, struct rates r)
{
    to->requests += r.requests;
    to->produce_bytes += r.produce_bytes;
    to->fetch_bytes += r.fetch_bytes;
}

/* Of the sorted entries that have the key of the first. */
static struct row make_row(const struct entry *entries, size_t count)
{
    struct row row = {.entries = entries};
    struct rates on_node = {0};
    for (; row.count < count && compare_keys(entries, &entries[row.count]) == 0; row.count++) {
        const struct entry *e = &entries[row.count];
        if (row.count > 0 && e->node != e[-1].node)
            on_node = (struct rates){0};
        row.connections += e->usage->connections;
        add_rates(&row.total, rates_of(e));
        add_rates(&on_node, rates_of(e));
        row.peak = (struct rates){MAX(row.peak.requests, on_node.requests),
                                  MAX(row.peak.produce_bytes, on_node.produce_bytes),
                                  MAX(row.peak.fetch_bytes, on_node.fetch_bytes)};
    }
    return row;
}

/* The load by which rows are sorted. The few requests of the console do not count, because its own
 * polling would otherwise top the list in a quiet cluster. The console's status requests have the
 * admin command's client id. */
static double rank_of(const struct row *row)
{
    struct rates counted = row->total;
    const struct kw_str id = name_of(row->entries, CLI_CLIENT_ID);
    if ((row->entries->by & 1U << CLI_CLIENT_ID) != 0 &&
        (kw_str_is(id, "kvorum-console") || kw_str_is(id, "kvorum")) &&
        row->peak.requests < QUOTA_REQUESTS_MIN)
        counted.requests = 0;
    return load_of(counted);
}

static int busiest_first(const void *a, const void *b)
{
    const struct row *x = a;
    const struct row *y = b;
    int r = (rank_of(x) < rank_of(y)) - (rank_of(x) > rank_of(y));
    if (r == 0)
        r = (x->connections < y->connections) - (x->connections > y->connections);
    return r != 0 ? r : compare_keys(x->entries, y->entries);
}

struct weighed {
    struct kw_str name;
    double load;
};

static int by_name(const void *a, const void *b)
{
    return kw_str_compare(((const struct weighed *)a)->name, ((const struct weighed *)b)->name);
}

static int heaviest_first(const void *a, const void *b)
{
    const struct weighed *x = a;
    const struct weighed *y = b;
    return x->load != y->load ? (x->load < y->load) - (x->load > y->load) : by_name(a, b);
}

static void weigh(struct entry e, size_t part, struct kb_buf *to)
{
    bool all_topics = part == CLI_CLIENT_TOPIC && e.topic == NULL;
    for (size_t i = 0; i < (all_topics ? e.usage->n_topics : 1); i++) {
        e.topic = all_topics ? e.usage->topics[i] : e.topic;
        const struct weighed w = {name_of(&e, part), load_of(rates_of(&e))};
        if (w.name.data != NULL)
            kb_buf_append(to, &w, sizeof(w));
    }
}

/* The row's distinct names of this part, the busiest first. */
static json_t *names_json(const struct row *row, size_t part)
{
    KB_SCOPED_BUF buffer = {0};
    json_t *names = json_array();
    for (size_t i = 0; i < row->count; i++)
        weigh(row->entries[i], part, &buffer);
    struct weighed *list = (void *)buffer.data;
    size_t count = buffer.size / sizeof(*list);
    if (count == 0)
        return names;
    size_t last = 0;
    qsort(list, count, sizeof(*list), by_name);
    for (size_t i = 1; i < count; i++) {
        if (kw_str_equal(list[last].name, list[i].name))
            list[last].load += list[i].load;
        else
            list[++last] = list[i];
    }
    qsort(list, last + 1, sizeof(*list), heaviest_first);
    for (size_t i = 0; i <= last; i++)
        (void)json_array_append_new(names, cli_str_json(list[i].name));
    return names;
}

/* The name that the whole row has, as a new operand. NULL if there are several, or if an operand
 * cannot express it. */
static json_t *operand_json(const struct row *row, size_t part)
{
    struct kw_str name = name_of(row->entries, part);
    bool usable = name.size > 0 && !kw_str_is(name, "*") &&
                  memchr(name.data, '\0', (size_t)name.size) == NULL;
    for (size_t i = 0; usable && i < row->count; i++)
        usable = !row->entries[i].usage->truncated &&
                 kw_str_equal(name_of(&row->entries[i], part), name);
    /* json_sprintf returns NULL for a name that is not valid UTF-8. */
    return usable ? json_sprintf("%s:%.*s", parts[part].word, CLI_STR(name)) : NULL;
}

/* A quota that would about halve the row's load, or NULL. */
static json_t *limit_json(struct rates peak)
{
    bool produces = peak.produce_bytes >= peak.fetch_bytes;
    double bytes = produces ? peak.produce_bytes : peak.fetch_bytes;
    if (bytes >= QUOTA_BYTES_MIN && bytes >= EMPTY_REQUEST_BYTES * peak.requests) {
        uint64_t kib = (uint64_t)(bytes / 2) >> 10;
        bool large = kib >= 4 << 10;
        return json_sprintf("%s=%" PRIu64 "%s", produces ? "produce" : "fetch",
                            large ? kib >> 10 : kib, large ? "M" : "K");
    }
    return peak.requests >= QUOTA_REQUESTS_MIN
               ? json_sprintf("request=%.1f", peak.requests / 2 / REQUESTS_PER_PERCENT)
               : NULL;
}

/* The operands of `quota set`, or null. The anonymous user alone would stand for everybody. */
static json_t *quota_json(const struct row *row)
{
    json_auto_t *user = operand_json(row, CLI_CLIENT_USER);
    json_auto_t *client = operand_json(row, CLI_CLIENT_ID);
    json_auto_t *limit = limit_json(row->peak);
    bool is_specific = client != NULL ||
                       !kw_str_is(name_of(row->entries, CLI_CLIENT_USER), "ANONYMOUS");
    return user != NULL && limit != NULL && is_specific
               ? json_pack("[O, O*, O]", user, client, limit)
               : json_null();
}

static json_t *row_json(const struct row *row)
{
    json_t *o = json_object();
    for (size_t p = 0; p < CLI_CLIENT_PARTS; p++)
        (void)json_object_set_new(o, parts[p].key, names_json(row, p));
    (void)json_object_update_new(
        o, json_pack("{s:I, s:o, s:f, s:f, s:o}", "connections", (json_int_t)row->connections,
                     "requests_per_s",
                     row->entries->topic == NULL ? json_real(row->total.requests) : json_null(),
                     "produce_bytes_per_s", row->total.produce_bytes, "fetch_bytes_per_s",
                     row->total.fetch_bytes, "quota", quota_json(row)));
    return o;
}

static json_t *rows_json(struct entry *entries, size_t count, size_t limit, size_t *ret_total)
{
    struct row *rows = kb_new_array(struct row, count);
    json_t *list = json_array();
    size_t total = 0;
    if (count > 0)
        qsort(entries, count, sizeof(*entries), by_key_and_node);
    for (size_t at = 0; at < count; at += rows[total++].count)
        rows[total] = make_row(&entries[at], count - at);
    qsort(rows, total, sizeof(*rows), busiest_first);
    for (size_t i = 0; i < total && (limit == 0 || i < limit); i++)
        (void)json_array_append_new(list, row_json(&rows[i]));
    (void)kb_free(rows);
    *ret_total = total;
    return list;
}

json_t *cli_clients_report(struct cli_client_nodes *nodes, const struct cli_client_query *q,
                           int64_t timeout_ms)
{
    const Kvorum__ClientsRequest request = KVORUM__CLIENTS_REQUEST__INIT;
    unsigned by = q->by != 0 ? q->by : 1U << CLI_CLIENT_USER | 1U << CLI_CLIENT_ID;
    KB_SCOPED_BUF entries = {0};
    size_t total = 0;
    cli_client_nodes_ask(nodes, &request, timeout_ms);
    json_t *warnings = cli_client_nodes_failures(nodes, CLI_CLIENTS_MISSING);
    for (size_t i = 0; i < nodes->count; i++) {
        const Kvorum__ClientsResponse *got = nodes->list[i].response;
        if (got == NULL)
            continue;
        double seconds = (double)MAX(got->window_ms, WINDOW_MS_MIN) / 1000;
        for (size_t k = 0; k < got->n_clients; k++)
            add_entries(q, (struct entry){got->clients[k], NULL, i, seconds, by}, &entries);
        if (got->full)
            cli_row_add(warnings, "o",
                        json_sprintf("node %d has too many different clients, so some appear "
                                     "without their names or topics",
                                     nodes->list[i].id));
    }
    json_t *rows = rows_json((void *)entries.data, entries.size / sizeof(struct entry), q->limit,
                             &total);
    return json_pack("{s:o, s:I, s:b, s:o}", "clients", rows, "total", (json_int_t)total,
                     "complete", json_array_size(warnings) == 0, "warnings", warnings);
}

/* ---- the table ---- */

static void print_advice(const json_t *quota, FILE *out)
{
    const char *words[3];
    size_t count = json_array_size(quota);
    for (size_t i = 0; i < count; i++)
        words[i] = json_string_value(json_array_get(quota, i));
    if (count == 2)
        cli_print(out, "To slow the busiest: %s\n",
                  KW_COMMAND("kvorum quota set %s %s", words[0], words[1]));
    else if (count == 3)
        cli_print(out, "To slow the busiest: %s\n",
                  KW_COMMAND("kvorum quota set %s %s %s", words[0], words[1], words[2]));
}

void cli_clients_print(const struct cli_args *args, json_t *rows, FILE *advice)
{
    static const struct cli_column columns[] = {{"USER", "users"},
                                                {"CLIENT-ID", "client_ids"},
                                                {"ADDRESS", "addresses"},
                                                {"SOFTWARE", "software"},
                                                {">CONNECTIONS", "connections"},
                                                {">REQ/S", "requests_per_s"},
                                                {">IN/S", "produce_bytes_per_s", cli_cell_bytes},
                                                {">OUT/S", "fetch_bytes_per_s", cli_cell_bytes},
                                                {"TOPIC", "topics"},
                                                {NULL}};
    for (size_t i = 0; i < json_array_size(rows); i++) {
        json_t *row = json_array_get(rows, i);
        for (size_t p = 0; p < CLI_CLIENT_PARTS; p++) {
            const json_t *names = json_object_get(row, parts[p].key);
            const char *first = json_string_value(json_array_get(names, 0));
            if (json_array_size(names) > 1)
                cli_row_cell(args, row, parts[p].title, "%s,+%zu", first,
                             json_array_size(names) - 1);
            else if (first != NULL && *first == '\0')
                cli_row_cell(args, row, parts[p].title, "\"\"");
        }
    }
    cli_rows_print(args, json_incref(rows), columns);
    (void)fflush(args->out);
    if (advice != NULL)
        print_advice(json_object_get(json_array_get(rows, 0), "quota"), advice);
}
