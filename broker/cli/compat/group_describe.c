/* The three views of kafka-consumer-groups --describe. */
#include "broker/admin/report/group.h"
#include "broker/cli/compat/private.h"
#include "proto/base/scoped.h"

enum { MEMBER_COLUMNS = 5, VERBOSE_MEMBER_COLUMNS = 9 };

/* m may be NULL. */
static void member_cells(json_t *cells, const struct kw_describe_groups_response_member *m)
{
    compat_cell(cells, m != NULL ? m->member_id : kw_str_null());
    compat_cell(cells, m != NULL ? m->client_host : kw_str_null());
    compat_cell(cells, m != NULL ? m->client_id : kw_str_null());
}

static void print_offsets(const struct cli_group *g)
{
    static const struct compat_column columns[] = {
        {"GROUP", 15},          {"TOPIC", 15},          {"PARTITION", 10},
        {"CURRENT-OFFSET", 15}, {"LOG-END-OFFSET", 15}, {"LAG", 15},
        {"CONSUMER-ID", 15},    {"HOST", 15},           {"CLIENT-ID", 0}};
    if (g->count == 0)
        return;
    json_t *cells = json_array();
    for (size_t i = 0; i < g->count; i++) {
        const struct cli_group_row *row = &g->rows[i];
        compat_cell(cells, kw_str_of(g->name));
        compat_cell(cells, row->topic);
        compat_cell_number(cells, row->partition);
        compat_cell_number(cells, row->committed);
        compat_cell_number(cells, row->log_end);
        compat_cell_number(cells, cli_group_lag(row));
        member_cells(cells, row->member);
    }
    (void)putchar('\n');
    compat_columns_print(columns, sizeof(columns) / sizeof(columns[0]), cells);
}

/* Appends "a:0,1;b:0" and returns the number of partitions. */
static int64_t assignment_of(const struct cli_group *g,
                             const struct kw_describe_groups_response_member *m,
                             struct kb_buf *text)
{
    const struct cli_group_row *last = NULL;
    int64_t count = 0;
    for (size_t i = 0; i < g->count; i++) {
        const struct cli_group_row *row = &g->rows[i];
        if (row->member != m)
            continue;
        if (last != NULL && kw_str_equal(last->topic, row->topic))
            kb_buf_printf(text, ",%d", row->partition);
        else
            kb_buf_printf(text, "%s%.*s:%d", last != NULL ? ";" : "", CLI_STR(row->topic),
                          row->partition);
        last = row;
        count++;
    }
    return count;
}

/* g is NULL for a classic group, which has no epochs and no target assignment. */
static void verbose_cells(json_t *cells, const struct kw_consumer_group_describe_response_group *g,
                          int32_t member, const struct kb_buf *current)
{
    KB_SCOPED_BUF target = {0};
    for (int32_t i = 0;
         g != NULL && i < g->members[member].target_assignment.topic_partitions_count; i++) {
        const struct kw_consumer_group_describe_response_topic_partition *t =
            &g->members[member].target_assignment.topic_partitions[i];
        kb_buf_printf(&target, "%s%.*s", i > 0 ? ";" : "", CLI_STR(t->topic_name));
        for (int32_t k = 0; k < t->partitions_count; k++)
            kb_buf_printf(&target, "%c%d", k > 0 ? ',' : ':', t->partitions[k]);
    }
    compat_cell_number(cells, g != NULL ? g->members[member].member_epoch : -1);
    compat_cell(cells, (struct kw_str){(const char *)current->data, (int32_t)current->size});
    compat_cell_number(cells, g != NULL ? g->assignment_epoch : -1);
    compat_cell(cells, (struct kw_str){(const char *)target.data, (int32_t)target.size});
}

static void print_members(const struct cli_group *g, bool verbose)
{
    static const struct compat_column columns[VERBOSE_MEMBER_COLUMNS] = {{"GROUP", 15},
                                                                         {"CONSUMER-ID", 15},
                                                                         {"HOST", 15},
                                                                         {"CLIENT-ID", 15},
                                                                         {"#PARTITIONS", 15},
                                                                         {"CURRENT-EPOCH", 15},
                                                                         {"CURRENT-ASSIGNMENT", 20},
                                                                         {"TARGET-EPOCH", 15},
                                                                         {"TARGET-ASSIGNMENT", 20}};
    if (g->about->members_count == 0)
        return;
    json_t *cells = json_array();
    for (int32_t i = 0; i < g->about->members_count; i++) {
        KB_SCOPED_BUF text = {0};
        compat_cell(cells, kw_str_of(g->name));
        member_cells(cells, &g->about->members[i]);
        compat_cell_number(cells, assignment_of(g, &g->about->members[i], &text));
        if (verbose)
            verbose_cells(cells, g->consumer, i, &text);
    }
    (void)putchar('\n');
    compat_columns_print(columns, verbose ? VERBOSE_MEMBER_COLUMNS : MEMBER_COLUMNS, cells);
}

static void print_state(const struct cli_client *c, const struct cli_group *g)
{
    static const struct compat_column columns[] = {{"GROUP", 15},
                                                   {"COORDINATOR (ID)", 25},
                                                   {"ASSIGNMENT-STRATEGY", 20},
                                                   {"STATE", 20},
                                                   {"#MEMBERS", 0}};
    json_t *cells = json_array();
    KB_SCOPED_BUF where = {0};
    for (int32_t i = 0; i < c->metadata->brokers_count; i++) {
        const struct kw_metadata_response_broker *b = &c->metadata->brokers[i];
        if (b->node_id == g->coordinator)
            kb_buf_printf(&where, "%.*s:%d", CLI_STR(b->host), b->port);
    }
    kb_buf_printf(&where, "%s  (%d)", where.size == 0 ? "-" : "", g->coordinator);
    compat_cell(cells, kw_str_of(g->name));
    compat_cell(cells, (struct kw_str){(const char *)where.data, (int32_t)where.size});
    compat_cell(cells, g->about->protocol_data);
    compat_cell(cells, g->about->group_state);
    compat_cell_number(cells, g->about->members_count);
    (void)putchar('\n');
    compat_columns_print(columns, sizeof(columns) / sizeof(columns[0]), cells);
}

static void print_group(const struct compat_line *line, struct cli_client *c,
                        struct kb_arena *arena, struct cli_group *g)
{
    (void)fflush(stdout);
    if (g->about->members_count == 0)
        cli_error("Consumer group '%s' has no active members.", g->name);
    else if (!kw_str_is(g->about->group_state, "Stable"))
        cli_error("Consumer group '%s' is rebalancing.", g->name);
    if (compat_has(line, "state")) {
        print_state(c, g);
    } else if (compat_has(line, "members")) {
        print_members(g, compat_has(line, "verbose"));
    } else {
        CLI_GAPS_EXCUSED; /* the lag is then a dash */
        cli_group_ends(c, arena, g, false);
        print_offsets(g);
    }
}

int compat_group_describe(const struct compat_line *line, struct cli_client *c, const char *name)
{
    KB_SCOPED_ARENA arena = kb_arena_empty(CLI_ARENA_BYTES);
    struct cli_group g;
    cli_client_renew(c);
    int r = cli_group_load(c, &arena, name, &g);
    if (r == CLI_OK &&
        (g.about == NULL || g.type == CLI_GROUP_SHARE || g.type == CLI_GROUP_STREAMS)) {
        (void)fputs("\nError: Consumer group '", stdout);
        compat_print_text(kw_str_of(name));
        (void)puts("' does not exist.");
        r = CLI_NOT_FOUND;
    } else if (r == CLI_OK) {
        print_group(line, c, &arena, &g);
    }
    cli_group_release(&g);
    return r;
}
