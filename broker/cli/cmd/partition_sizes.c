/* kvorum topic sizes: the disk space of each partition and replica, from DescribeLogDirs. */
#include <stdlib.h>

#include "broker/admin/report/broadcast.h"
#include "broker/cli/cmd/cmd.h"

struct row {
    struct kw_str topic;
    const struct kw_metadata_response_partition *partition;
    int64_t *sizes;  /* parallel to its replicas; -1: not known */
    int64_t largest; /* -1: no size is known */
    int64_t total;
};

struct rows {
    struct row *at;
    size_t count;
    size_t capacity;
};

static int by_name(const void *a, const void *b)
{
    const struct row *x = a;
    const struct row *y = b;
    return cli_partition_compare(x->topic, x->partition->partition_index, y->topic,
                                 y->partition->partition_index);
}

static int largest_first(const void *a, const void *b)
{
    const struct row *x = a;
    const struct row *y = b;
    return x->largest != y->largest ? (x->largest < y->largest) - (x->largest > y->largest)
                                    : by_name(a, b);
}

static void add_topic(const struct cli_args *args, const struct kw_metadata_response_topic *t,
                      struct rows *rows)
{
    for (int32_t i = 0; i < t->partitions_count; i++) {
        const struct kw_metadata_response_partition *p = &t->partitions[i];
        bool wanted = args->node_id < 0;
        for (int32_t k = 0; k < p->replica_nodes_count; k++)
            wanted |= p->replica_nodes[k] == args->node_id;
        if (!wanted)
            continue;
        struct row row = {t->name, p, kb_new_array(int64_t, (size_t)p->replica_nodes_count), -1, 0};
        for (int32_t k = 0; k < p->replica_nodes_count; k++)
            row.sizes[k] = -1;
        kb_array_reserve(rows->at, rows->count, rows->capacity);
        rows->at[rows->count++] = row;
    }
}

static void take_sizes(struct rows *rows, int32_t node_id,
                       const struct kw_describe_log_dirs_response_topic *t)
{
    for (int32_t i = 0; i < t->partitions_count; i++) {
        const struct kw_metadata_response_partition index = {
            .partition_index = t->partitions[i].partition_index};
        const struct row key = {.topic = t->name, .partition = &index};
        struct row *row = bsearch(&key, rows->at, rows->count, sizeof(key), by_name);
        int64_t size = t->partitions[i].partition_size;
        if (row == NULL || t->partitions[i].is_future_key || size < 0 ||
            size > INT64_MAX - row->total)
            continue;
        for (int32_t k = 0; k < row->partition->replica_nodes_count; k++) {
            if (row->partition->replica_nodes[k] != node_id || row->sizes[k] >= 0)
                continue;
            row->sizes[k] = size;
            row->total += size;
            row->largest = size > row->largest ? size : row->largest;
            break;
        }
    }
}

static void measure(struct rows *rows, const struct cli_broadcast *b)
{
    if (rows->count == 0)
        return;
    qsort(rows->at, rows->count, sizeof(rows->at[0]), by_name);
    for (size_t i = 0; i < b->count; i++) {
        const struct kw_describe_log_dirs_response *got = b->calls[i].response;
        for (int32_t d = 0; got != NULL && d < got->results_count; d++) {
            for (int32_t k = 0; k < got->results[d].topics_count; k++)
                take_sizes(rows, b->calls[i].node_id, &got->results[d].topics[k]);
        }
    }
    qsort(rows->at, rows->count, sizeof(rows->at[0]), largest_first);
}

static void replica_cell(const json_t *replica, struct kb_buf *ret)
{
    const json_t *size = json_object_get(replica, "size_bytes");
    kb_buf_printf(ret, "%lld: %s", cli_json_number(replica, "node_id"),
                  json_is_null(size) ? "-" : CLI_BYTES_TEXT((uint64_t)json_integer_value(size)));
}

static void add_row(json_t *list, const struct row *row)
{
    const struct kw_metadata_response_partition *p = row->partition;
    json_t *replicas = json_array();
    for (int32_t i = 0; i < p->replica_nodes_count; i++)
        cli_row_add(replicas, "{s:i, s:o}", "node_id", p->replica_nodes[i], "size_bytes",
                    cli_known_json(row->sizes[i]));
    cli_row_add(list, "{s:o, s:i, s:o, s:o, s:o}", "topic", cli_str_json(row->topic), "partition",
                p->partition_index, "size_bytes", cli_known_json(row->largest), "total_bytes",
                cli_number_json(row->largest >= 0, row->total), "replicas", replicas);
}

static void print_sizes(const struct cli_client *c, const struct cli_broadcast *b)
{
    static const struct cli_column columns[] = {
        {"TOPIC", "topic"},
        {">PARTITION", "partition"},
        {">SIZE", "size_bytes", cli_cell_bytes},
        {">TOTAL", "total_bytes", cli_cell_bytes},
        {"REPLICAS", "replicas", replica_cell, .separator = ", "},
        {NULL}};
    const struct cli_args *args = c->args;
    json_t *list = json_array();
    struct rows rows = {0};
    for (int32_t i = 0; i < c->metadata->topics_count; i++) {
        const struct kw_metadata_response_topic *t = &c->metadata->topics[i];
        if (args->operands_count > 0 ? cli_topic_is_named(args, t->name)
                                     : args->internal || !t->is_internal)
            add_topic(args, t, &rows);
    }
    measure(&rows, b);
    for (size_t i = 0; i < rows.count; i++) {
        add_row(list, &rows.at[i]);
        (void)kb_free(rows.at[i].sizes);
    }
    cli_list_print(args, "partitions", columns, list);
    (void)kb_free(rows.at);
}

int cli_partition_sizes(struct cli_client *c, struct kb_arena *arena)
{
    const struct kw_describe_log_dirs_request request = {.topics_count = -1};
    struct cli_broadcast b = {
        .things = "sizes", .request = {.api_key = KW_API_DESCRIBE_LOG_DIRS, .request = &request}};
    int r = cli_need_topics(c, "cannot list sizes");
    if (r != CLI_OK)
        return r;
    r = cli_broadcast(c, arena, &b);
    if (b.count > 0 && r != CLI_UNAUTHORIZED)
        print_sizes(c, &b);
    return r;
}
