/* kvorum group ls, describe, rm. */
#include <stdlib.h>

#include "broker/cli/cmd/cmd.h"
#include "broker/cli/cmd/group/changes.h"
#include "broker/cli/cmd/group/stuck.h"
#include "proto/base/scoped.h"

/* ---- describe ---------------------------------------------------------------------------------
 */

/* The members that the table of partitions does not show, or all with their tasks. */
static void print_members(const struct cli_args *args, const struct cli_group *g, json_t *members)
{
    static const struct cli_column columns[] = {
        {"MEMBER", "member_id"}, {"CLIENT-ID", "client_id"}, {"HOST", "host"}, {NULL}};
    static const struct cli_column tasks[] = {
        {"MEMBER", "member_id"},    {"PROCESS", "process_id"},    {"ENDPOINT", "endpoint"},
        {"ACTIVE", "active_tasks"}, {"STANDBY", "standby_tasks"}, {NULL}};
    const char *heading = g->type == CLI_GROUP_SHARE ? "members" : "members without partitions";
    json_t *rows = json_array();
    for (int32_t i = 0; i < g->about->members_count; i++) {
        bool assigned = false;
        for (size_t k = 0; k < g->count; k++)
            assigned = assigned || g->rows[k].member == &g->about->members[i];
        if (!assigned || g->streams != NULL)
            (void)json_array_append(rows, json_array_get(members, (size_t)i));
    }
    if (json_array_size(rows) > 0)
        cli_say(args, "%s:", g->streams != NULL ? "tasks" : heading);
    cli_rows_print(args, rows, g->streams != NULL ? tasks : columns);
}

static void print_group(const struct cli_client *c, const struct cli_group *g, json_t *report)
{
    const bool shares = g->type == CLI_GROUP_SHARE;
    const int64_t waiting = cli_group_total_waiting(g);
    const struct cli_column columns[] = {
        {"TOPIC", "topic"},
        {">PARTITION", "partition"},
        {shares ? ">START" : ">COMMITTED", "committed"},
        {">LOG-END", "log_end"},
        {">LAG", "lag"},
        {">WAITING", "waiting", .hidden = waiting == 0},
        {">MEMBERS", "members", .hidden = !shares},
        {"MEMBER", "member_id", .hidden = shares},
        {"CLIENT-ID", .hidden = shares},
        {"HOST", .hidden = shares},
        {">AGE", "lag_ms", cli_cell_duration, .hidden = !cli_group_has_age(g)},
        {NULL}};
    const struct cli_args *args = c->args;
    const struct kw_describe_groups_response_group *a = g->about;
    cli_print(args->out, "group %s  ", g->name);
    cli_print(args->out, "state %.*s  coordinator %s\n", CLI_STR(a->group_state),
              cli_client_name(c, g->coordinator));
    const struct kw_str protocol = a->protocol_type.size > 0 ? a->protocol_type : KW_STR("-");
    char lag[24] = "-";
    if (cli_group_total_lag_is_known(g))
        (void)snprintf(lag, sizeof(lag), "%" PRId64, cli_group_total_lag(g));
    cli_print(args->out, "protocol %.*s%s%.*s  members %d  total lag %s", CLI_STR(protocol),
              a->protocol_data.size > 0 ? "/" : "", CLI_STR(a->protocol_data), a->members_count,
              lag);
    if (waiting > 0 && cli_group_total_lag_is_known(g))
        (void)fprintf(args->out, " (%" PRId64 " waiting)", waiting);
    cli_print(args->out, "\ntype %s", cli_group_type_name(g));
    if (g->rebalance_reason.size > 0) {
        cli_print(args->out, "  last rebalance %s: %.*s", CLI_TIME_TEXT(g->rebalance_wall_ms),
                  CLI_STR(g->rebalance_reason));
    }
    (void)fputc('\n', args->out);
    json_t *rows = json_object_get(report, "partitions");
    for (size_t i = 0; i < g->count; i++) {
        const struct kw_describe_groups_response_member *m = g->rows[i].member;
        if (g->rows[i].stuck_ms > 0) {
            cli_row_color(args, json_array_get(rows, i), CLI_RED);
            cli_row_cell(args, json_array_get(rows, i), "AGE", "%s STUCK",
                         CLI_DURATION_TEXT(g->rows[i].lag_ms));
        }
        if (m == NULL)
            continue;
        cli_row_cell(args, json_array_get(rows, i), "CLIENT-ID", "%.*s", CLI_STR(m->client_id));
        cli_row_cell(args, json_array_get(rows, i), "HOST", "%.*s", CLI_STR(cli_member_address(m)));
    }
    cli_rows_print(args, json_incref(rows), columns);
    print_members(args, g, json_object_get(report, "members"));
    cli_stuck_print_partitions(args->out, g);
}

static json_t *joined_json(struct kw_str text, char separator, int32_t number)
{
    char *joined = kb_asprintf("%.*s%c%d", CLI_STR(text), separator, number);
    json_t *value = cli_text_json(joined);
    (void)kb_free(joined);
    return value;
}

/* A task is named as in Kafka Streams: SUBTOPOLOGY_PARTITION. */
static json_t *tasks_json(const struct kw_streams_group_describe_response_tasks *lists,
                          int32_t count)
{
    json_t *tasks = json_array();
    for (int32_t i = 0; i < count; i++) {
        for (int32_t k = 0; k < lists[i].partitions_count; k++)
            (void)json_array_append_new(
                tasks, joined_json(lists[i].subtopology_id, '_', lists[i].partitions[k]));
    }
    return tasks;
}

static void add_tasks(json_t *object, const struct kw_streams_group_describe_response_member *m)
{
    const struct kw_streams_group_describe_response_assignment *a = &m->assignment;
    const struct kw_streams_group_describe_response_endpoint *e = m->user_endpoint;
    (void)json_object_set_new(object, "process_id", cli_str_json(m->process_id));
    (void)json_object_set_new(object, "endpoint",
                              e != NULL ? joined_json(e->host, ':', e->port) : json_null());
    (void)json_object_set_new(object, "active_tasks",
                              tasks_json(a->active_tasks, a->active_tasks_count));
    (void)json_object_set_new(object, "standby_tasks",
                              tasks_json(a->standby_tasks, a->standby_tasks_count));
}

static json_t *members_json(const struct cli_group *g)
{
    json_t *list = json_array();
    for (int32_t i = 0; i < g->about->members_count; i++) {
        const struct kw_describe_groups_response_member *m = &g->about->members[i];
        cli_row_add(list, "{s:o, s:o, s:o, s:o}", "member_id", cli_str_json(m->member_id),
                    "instance_id", cli_str_json(m->group_instance_id), "client_id",
                    cli_str_json(m->client_id), "host", cli_str_json(cli_member_address(m)));
        if (g->streams != NULL)
            add_tasks(json_array_get(list, (size_t)i), &g->streams->members[i]);
    }
    return list;
}

static json_t *group_json(const struct cli_group *g)
{
    json_t *rows = json_array();
    for (size_t i = 0; i < g->count; i++) {
        const struct cli_group_row *row = &g->rows[i];
        const struct kw_describe_groups_response_member *m = row->member;
        json_t *o =
            cli_row_add(rows, "{s:o, s:i, s:o, s:o, s:o, s:o, s:o, s:o, s:i, s:I}", "topic",
                        cli_str_json(row->topic), "partition", row->partition, "committed",
                        cli_known_json(row->committed), "log_start", cli_known_json(row->log_start),
                        "log_end", cli_known_json(row->log_end), "lag",
                        cli_known_json(cli_group_lag(row)), "metadata", cli_str_json(row->metadata),
                        "member_id", m != NULL ? cli_str_json(m->member_id) : json_null(),
                        "members", row->members, "waiting", (json_int_t)cli_group_waiting(row));
        cli_stuck_describe_row(row, o);
    }
    return json_pack(
        "{s:o, s:o, s:i, s:o, s:o, s:I, s:b, s:o, s:o, s:s, s:o, s:I}", "group",
        cli_text_json(g->name), "state", cli_str_json(g->about->group_state), "coordinator_id",
        g->coordinator, "protocol_type", cli_str_json(g->about->protocol_type), "protocol",
        cli_str_json(g->about->protocol_data), "total_lag", (json_int_t)cli_group_total_lag(g),
        "total_lag_known", cli_group_total_lag_is_known(g), "members", members_json(g),
        "partitions", rows, "type", cli_group_type_name(g), "last_rebalance",
        cli_group_rebalance_json(g), "total_waiting", (json_int_t)cli_group_total_waiting(g));
}

/* Lag is what a watcher waits for, so it belongs to the key. */
static void key_of(const struct cli_group *g, FILE *key)
{
    (void)fprintf(key, "%s %.*s %d %d\n", g->name, CLI_STR(g->about->group_state), g->coordinator,
                  g->about->members_count);
    for (size_t i = 0; i < g->count; i++) {
        const struct cli_group_row *row = &g->rows[i];
        (void)fprintf(key, "%.*s %d %" PRId64 " %" PRId64 " %" PRId64 " %d %.*s\n",
                      CLI_STR(row->topic), row->partition, row->committed, row->log_end,
                      row->waiting, row->stuck_ms > 0,
                      row->member != NULL ? row->member->member_id.size : 0,
                      row->member != NULL ? row->member->member_id.data : "");
    }
}

static int describe_one(struct cli_client *c, struct kb_arena *arena, const char *name,
                        json_t *list, FILE *key)
{
    struct cli_group g;
    int r = cli_group_load(c, arena, name, &g);
    if (r != CLI_OK)
        return r;
    if (g.about == NULL) {
        cli_group_release(&g);
        return cli_group_missing(c, arena, name);
    }
    CLI_GAPS_EXCUSED; /* the lag is then unknown */
    if (g.count > 0)
        (void)cli_client_refresh(c, NULL, -1); /* leaders, for the ends of the logs */
    cli_group_ends(c, arena, &g, false);
    struct cli_ages ages = cli_groups_ages(c, arena, &g, 1);
    json_t *report = cli_row_add(list, "o", group_json(&g));
    cli_stuck_describe_group(&g, report);
    (void)json_object_set_new(report, "unknown_ages", json_integer((json_int_t)ages.unknown));
    if (!c->args->json) {
        print_group(c, &g, report);
        cli_stuck_print_unknown(c->args->out, ages);
    }
    key_of(&g, key);
    cli_group_release(&g);
    return CLI_OK;
}

static int render_describe(const struct cli_args *args, FILE *key)
{
    struct cli_client c;
    KB_SCOPED_ARENA arena = kb_arena_empty(CLI_ARENA_BYTES);
    json_auto_t *list = json_array();
    int r = cli_client_init(&c, args);
    int first = CLI_OK;
    for (size_t i = 0; r == CLI_OK && i < args->operands_count; i++) {
        if (i > 0 && !args->json)
            (void)fputc('\n', args->out);
        int one = describe_one(&c, &arena, args->operands[i], list, key);
        first = first == CLI_OK ? one : first;
    }
    if (r == CLI_OK && args->json && json_array_size(list) > 0)
        cli_json_print(args, json_pack("{s:O}", "groups", list));
    cli_client_release(&c);
    return r != CLI_OK ? r : first;
}

int cli_group_describe(const struct cli_args *args)
{
    return cli_show(args, render_describe);
}

/* ---- ls ---- */

/* A group that may be listed but not described keeps its row, without members and lag. */
static json_t *listed_json(const struct cli_args *args, const struct cli_listed_group *listed,
                           const struct cli_group *g)
{
    const struct kw_list_groups_response_group *l = listed->group;
    bool known = g->result == 0 && cli_group_total_lag_is_known(g);
    json_t *row =
        json_pack("{s:o, s:o, s:o, s:i, s:o, s:o, s:I, s:b, s:I}", "group",
                  cli_str_json(l->group_id), "state", cli_str_json(l->group_state), "protocol_type",
                  cli_str_json(l->protocol_type), "coordinator_id", listed->node_id, "type",
                  cli_str_json(l->group_type.size > 0 ? l->group_type : KW_STR("classic")),
                  "member_count", cli_known_json(g->about != NULL ? g->about->members_count : -1),
                  "total_lag", (json_int_t)cli_group_total_lag(g), "total_lag_known", known,
                  "total_waiting", (json_int_t)cli_group_total_waiting(g));
    if (known)
        cli_row_cell(args, row, "LAG", "%" PRId64, cli_group_total_lag(g));
    cli_stuck_describe_group(g, row);
    if (cli_json_number(row, "stuck_partitions") > 0)
        cli_row_color(args, row, CLI_RED);
    return row;
}

int cli_group_ls(struct cli_client *c, struct kb_arena *arena)
{
    struct cli_listed_group *list = NULL;
    size_t all = 0, count = 0;
    bool waits = false, aged = false, stuck = false;
    int r = cli_groups_list(c, arena, &list, &all);
    if (r != CLI_OK && all == 0)
        return r;
    for (size_t i = 0; i < all; i++) {
        if (cli_name_matches(c->args, list[i].group->group_id))
            list[count++] = list[i];
    }
    CLI_GAPS_EXCUSED; /* members and lag are then unknown */
    struct cli_group *groups = cli_groups_load(c, arena, list, count, false);
    if (count > 0 && cli_client_refresh(c, NULL, -1) == 0)
        cli_groups_ends(c, arena, groups, count);
    struct cli_ages ages = cli_groups_ages(c, arena, groups, count);
    json_t *rows = json_array();
    for (size_t i = 0; i < count; i++) {
        (void)json_array_append_new(rows, listed_json(c->args, &list[i], &groups[i]));
        waits |= cli_group_total_waiting(&groups[i]) > 0;
        aged |= cli_group_has_age(&groups[i]);
        stuck |= cli_json_number(json_array_get(rows, i), "stuck_partitions") > 0;
    }
    const struct cli_column columns[] = {{"GROUP", "group"},
                                         {"STATE", "state", .absent = ""},
                                         {"PROTOCOL", "protocol_type"},
                                         {">COORDINATOR", "coordinator_id"},
                                         {"TYPE", "type"},
                                         {">MEMBERS", "member_count"},
                                         {">LAG"},
                                         {">WAITING", "total_waiting", .hidden = !waits},
                                         {">AGE", "lag_ms", cli_cell_duration, .hidden = !aged},
                                         {">STUCK", "stuck_partitions", .hidden = !stuck},
                                         {NULL}};
    cli_report_print(
        c->args, "groups", columns,
        json_pack("{s:o, s:I}", "groups", rows, "unknown_ages", (json_int_t)ages.unknown));
    if (!c->args->json && !c->args->no_headers) {
        (void)fflush(c->args->out);
        cli_stuck_print_groups(stderr, groups, count);
        cli_stuck_print_unknown(stderr, ages);
    }
    (void)cli_groups_free(groups, count);
    return r;
}

/* ---- rm ---------------------------------------------------------------------------------------
 */

int cli_group_delete(struct cli_client *c, struct kb_arena *arena, const char *name,
                     struct cli_request *r)
{
    struct kw_delete_groups_request request;
    struct kw_str id = kw_str_of(name);
    int result = 0;
    *r = (struct cli_request){.api_key = KW_API_DELETE_GROUPS, .request = &request};
    kw_delete_groups_request_init(&request);
    request.groups_names = &id;
    request.groups_names_count = 1;
    do {
        r->node_id = CLI_ANY_NODE;
        result = r->result = cli_client_coordinator(c, name, &r->node_id);
        if (result != 0)
            break;
        result = cli_client_call(c, arena, r, 1);
        const struct kw_delete_groups_response *got = r->response;
        if (result == 0)
            result = got->results_count == 1 ? got->results[0].error_code : KW_UNKNOWN_SERVER_ERROR;
    } while (result != 0 && cli_retriable(result) && cli_client_pause(c));
    r->request = NULL;
    return result;
}

static int predict_deletion(const struct cli_group *g)
{
    if (g->about == NULL)
        return KW_GROUP_ID_NOT_FOUND;
    return g->about->members_count > 0 ? KW_NON_EMPTY_GROUP : KW_NONE;
}

/* Counts the group's committed offsets that the user can see. Brokers leave out the offsets of
 * topics that the user may not describe. */
static json_int_t visible_offsets(const struct cli_group *g)
{
    json_int_t count = 0;
    for (size_t i = 0; i < g->count; i++)
        count += g->rows[i].committed >= 0;
    return count;
}

/* Deletes one group. A dry run instead adds what it finds about the group to `row`. */
static int rm_one(struct cli_client *c, struct kb_arena *arena, const char *name, json_t *row)
{
    char what[320];
    struct cli_request r;
    struct cli_group g = {0};
    int code = c->args->dry_run ? cli_group_load(c, arena, name, &g) : CLI_OK;
    if (code != CLI_OK)
        return code;
    int result = c->args->dry_run ? predict_deletion(&g) : cli_group_delete(c, arena, name, &r);
    if (c->args->dry_run)
        (void)json_object_set_new(row, "visible_offsets", json_integer(visible_offsets(&g)));
    cli_group_release(&g);
    (void)snprintf(what, sizeof(what), "cannot delete group \"%s\"", name);
    if (result < 0)
        return cli_client_fail(c, what, &r);
    if (result == KW_GROUP_ID_NOT_FOUND)
        return cli_group_missing(c, arena, name);
    if (result == KW_NON_EMPTY_GROUP) {
        cli_error(
            "%s: it has members (NON_EMPTY_GROUP). Stop its consumers first. List them with: %s",
            what, KW_COMMAND("kvorum group describe %s", name));
        return CLI_FAILED;
    }
    if (result != 0)
        return cli_kafka_fail(what, (int16_t)result, kw_str_null());
    (void)json_object_set_new(row, "status", json_string(c->args->dry_run ? "planned" : "deleted"));
    return CLI_OK;
}

static int rm(struct cli_client *c, struct kb_arena *arena)
{
    static const struct cli_column columns[] = {{"GROUP", "group"}, {"STATUS", "status"}, {NULL}};
    const struct cli_args *args = c->args;
    json_t *list = json_array();
    int first = CLI_OK;
    for (size_t i = 0; i < args->operands_count; i++) {
        json_t *row = cli_row_add(list, "{s:o, s:s}", "group", cli_text_json(args->operands[i]),
                                  "status", "failed");
        int one = rm_one(c, arena, args->operands[i], row);
        first = first == CLI_OK ? one : first;
    }
    cli_list_print(args, "groups", columns, list);
    return first;
}

int cli_group_rm(const struct cli_args *args)
{
    KB_SCOPED_BUF text = {0};
    kb_buf_append_str(&text, "This deletes");
    for (size_t i = 0; i < args->operands_count; i++)
        kb_buf_printf(&text, "%s \"%s\"", i > 0 ? "," : "", args->operands[i]);
    kb_buf_append_str(&text, " with all committed offsets.");
    kb_buf_append(&text, "", 1);
    int r = args->dry_run ? CLI_OK : cli_confirm(args, "%s", (const char *)text.data);
    return r == CLI_OK ? cli_with_client(args, rm) : r;
}
