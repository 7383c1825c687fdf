#include "broker/cli/cmd/group/group_tasks.h"

static void tasks_cell(struct kb_buf *row,
                       const struct kw_streams_group_describe_response_tasks *lists, int32_t count)
{
    char separator = '\t';
    for (int32_t i = 0; i < count; i++) {
        for (int32_t k = 0; k < lists[i].partitions_count; k++, separator = ',')
            kb_buf_printf(row, "%c%.*s_%d", separator, CLI_STR(lists[i].subtopology_id),
                          lists[i].partitions[k]);
    }
    if (separator == '\t')
        kb_buf_append_str(row, "\t-");
}

void cli_streams_print_members(const struct cli_args *args,
                               const struct kw_streams_group_describe_response_group *g)
{
    static const char *const columns[] = {"MEMBER", "PROCESS", "ENDPOINT",
                                          "ACTIVE", "STANDBY", NULL};
    if (g->members_count == 0)
        return;
    (void)fputs("tasks:\n", args->out);
    struct libscols_table *t = cli_table_new(args, columns);
    for (int32_t i = 0; i < g->members_count; i++) {
        const struct kw_streams_group_describe_response_member *m = &g->members[i];
        struct kb_buf row = {0};
        kb_buf_printf(&row, "%.*s\t%.*s\t", CLI_STR(m->member_id), CLI_STR(m->process_id));
        if (m->user_endpoint != NULL)
            kb_buf_printf(&row, "%.*s:%u", CLI_STR(m->user_endpoint->host), m->user_endpoint->port);
        else
            kb_buf_append_str(&row, "-");
        tasks_cell(&row, m->assignment.active_tasks, m->assignment.active_tasks_count);
        tasks_cell(&row, m->assignment.standby_tasks, m->assignment.standby_tasks_count);
        cli_table_row(t, "%.*s", (int)row.size, (const char *)row.data);
        kb_buf_release(&row);
    }
    cli_table_print(t);
}

static json_t *joined_json(struct kw_str text, char separator, int32_t number)
{
    char *joined = kb_asprintf("%.*s%c%d", CLI_STR(text), separator, number);
    json_t *value = cli_str_json(kw_str_of(joined));
    (void)kb_free(joined);
    return value;
}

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

void cli_streams_member_json(json_t *object,
                             const struct kw_streams_group_describe_response_member *m)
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
