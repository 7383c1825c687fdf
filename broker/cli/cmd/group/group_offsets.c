/* kvorum group rm-offsets: deletes a group's offsets for some topics or partitions. */
#include "broker/cli/cmd/cmd.h"
#include "broker/cli/cmd/selection.h"

struct removal {
    struct cli_client *client;
    struct kb_arena *arena;
    struct cli_group group; /* only the rows to delete */
    int16_t *errors;        /* one for each row; NULL before the request */
};

static int choose_rows(struct removal *r, struct cli_group *loaded)
{
    const struct cli_args *args = r->client->args;
    struct cli_group named = {0};
    r->group.type = loaded->type;
    for (size_t i = 1; loaded->type == CLI_GROUP_SHARE && i < args->operands_count; i++) {
        if (strchr(args->operands[i], ':') != NULL) {
            cli_error("a share group's offsets can be deleted only for whole topics. Leave out the "
                      "partitions");
            return CLI_USAGE;
        }
    }
    int code = cli_select_partitions(r->client, r->arena, args->operands + 1,
                                     args->operands_count - 1, &named);
    for (size_t i = 0; code == CLI_OK && i < named.count; i++) {
        const struct cli_group_row *row = &named.rows[i];
        int64_t committed = cli_group_row(loaded, row->topic, row->partition)->committed;
        if (committed >= 0)
            cli_group_row(&r->group, row->topic, row->partition)->committed = committed;
    }
    cli_group_release(&named);
    if (code != CLI_OK || r->group.count > 0)
        return code;
    cli_error("group \"%s\" has no offsets for these partitions. See: %s", loaded->name,
              KW_COMMAND("kvorum group describe %s", loaded->name));
    return CLI_NOT_FOUND;
}

static void print_rows(const struct removal *r)
{
    static const struct cli_column columns[] = {{"TOPIC", "topic"},
                                                {">PARTITION", "partition"},
                                                {">COMMITTED", "committed"},
                                                {"STATUS", "status"},
                                                {NULL}};
    json_t *list = json_array();
    for (size_t i = 0; i < r->group.count; i++) {
        const struct cli_group_row *row = &r->group.rows[i];
        const char *status = r->errors == NULL         ? "planned"
                             : r->errors[i] == KW_NONE ? "deleted"
                                                       : kw_error_name(r->errors[i]);
        cli_row_add(list, "{s:o, s:i, s:I, s:s}", "topic", cli_str_json(row->topic), "partition",
                    row->partition, "committed", (json_int_t)row->committed, "status", status);
    }
    cli_report_print(r->client->args, "partitions", columns,
                     json_pack("{s:o, s:b, s:o}", "group", cli_text_json(r->group.name), "applied",
                               r->errors != NULL, "partitions", list));
}

/* ---- requests: each returns 0, a negative errno or the Kafka error of the whole group ---- */

/* Partition -1 stands for the whole topic. */
static void set_error(struct removal *r, struct kw_str topic, int32_t partition, int16_t error)
{
    for (size_t i = 0; i < r->group.count; i++) {
        const struct cli_group_row *row = &r->group.rows[i];
        if ((partition < 0 || row->partition == partition) && kw_str_equal(row->topic, topic))
            r->errors[i] = error;
    }
}

static bool starts_topic(const struct cli_group *g, size_t i)
{
    return i == 0 || !kw_str_equal(g->rows[i - 1].topic, g->rows[i].topic);
}

static int delete_offsets(struct removal *r, struct cli_request *call)
{
    const struct cli_group *g = &r->group;
    struct kw_offset_delete_request_partition *partitions =
        kb_new_array(struct kw_offset_delete_request_partition, g->count);
    struct kw_offset_delete_request request = {
        .group_id = kw_str_of(g->name),
        .topics = kb_new_array(struct kw_offset_delete_request_topic, g->count)};
    for (size_t i = 0; i < g->count; i++) {
        if (starts_topic(g, i))
            request.topics[request.topics_count++] = (struct kw_offset_delete_request_topic){
                .name = g->rows[i].topic, .partitions = &partitions[i]};
        partitions[i].partition_index = g->rows[i].partition;
        request.topics[request.topics_count - 1].partitions_count++;
    }
    call->api_key = KW_API_OFFSET_DELETE;
    call->request = &request;
    int result = cli_client_call(r->client, r->arena, call, 1);
    call->request = NULL;
    (void)kb_free(request.topics);
    (void)kb_free(partitions);
    if (result < 0)
        return result;
    const struct kw_offset_delete_response *got = call->response;
    for (int32_t i = 0; i < got->topics_count; i++) {
        const struct kw_offset_delete_response_topic *t = &got->topics[i];
        for (int32_t k = 0; k < t->partitions_count; k++)
            set_error(r, t->name, t->partitions[k].partition_index, t->partitions[k].error_code);
    }
    return got->error_code;
}

static int delete_share_offsets(struct removal *r, struct cli_request *call)
{
    const struct cli_group *g = &r->group;
    struct kw_delete_share_group_offsets_request_topic topics[CLI_OPERANDS_MAX];
    struct kw_delete_share_group_offsets_request request = {.group_id = kw_str_of(g->name),
                                                            .topics = topics};
    for (size_t i = 0; i < g->count; i++) {
        if (starts_topic(g, i))
            topics[request.topics_count++] = (struct kw_delete_share_group_offsets_request_topic){
                .topic_name = g->rows[i].topic};
    }
    call->api_key = KW_API_DELETE_SHARE_GROUP_OFFSETS;
    call->request = &request;
    int result = cli_client_call(r->client, r->arena, call, 1);
    call->request = NULL;
    if (result < 0)
        return result;
    const struct kw_delete_share_group_offsets_response *got = call->response;
    for (int32_t i = 0; i < got->responses_count; i++)
        set_error(r, got->responses[i].topic_name, -1, got->responses[i].error_code);
    return got->error_code;
}

static int carry_out(struct removal *r)
{
    struct cli_client *c = r->client;
    struct cli_request call;
    char what[320];
    int result = 0;
    (void)snprintf(what, sizeof(what), "cannot delete offsets of group \"%s\"", r->group.name);
    r->errors = kb_new_array(int16_t, r->group.count);
    cli_client_renew(c);
    do {
        for (size_t i = 0; i < r->group.count; i++)
            r->errors[i] = KW_UNKNOWN_SERVER_ERROR; /* unless the response names the row */
        call = (struct cli_request){.node_id = CLI_ANY_NODE, .api_key = KW_API_FIND_COORDINATOR};
        result = call.result = cli_client_coordinator(c, r->group.name, &call.node_id);
        if (result == 0)
            result = r->group.type == CLI_GROUP_SHARE ? delete_share_offsets(r, &call)
                                                      : delete_offsets(r, &call);
    } while (result != 0 && cli_retriable(result) && cli_client_pause(c));
    if (result < 0)
        return cli_client_fail(c, what, &call);
    if (result == 0)
        print_rows(r);
    for (size_t i = 0; result == 0 && i < r->group.count; i++)
        result = r->errors[i];
    return result == 0 ? CLI_OK : cli_kafka_fail(what, (int16_t)result, kw_str_null());
}

static int confirm_and_delete(struct removal *r)
{
    const struct cli_args *args = r->client->args;
    if (args->dry_run || (!args->yes && !args->json))
        print_rows(r);
    if (args->dry_run)
        return CLI_OK;
    int code = cli_confirm(args,
                           "This deletes the group's offset%s for %zu partition%s. Its "
                           "consumers then start there by auto.offset.reset.",
                           CLI_PLURAL(r->group.count), r->group.count, CLI_PLURAL(r->group.count));
    return code == CLI_OK ? carry_out(r) : code;
}

int cli_group_rm_offsets(struct cli_client *c, struct kb_arena *arena)
{
    const char *name = c->args->operands[0];
    struct removal r = {.client = c, .arena = arena, .group = {.name = name}};
    struct cli_group loaded = {0};
    int code = cli_group_load(c, arena, name, &loaded);
    if (code == CLI_OK && loaded.about == NULL)
        code = cli_group_missing(c, arena, name);
    if (code == CLI_OK)
        code = cli_refresh_for(c, "cannot delete offsets", NULL, 0);
    if (code == CLI_OK)
        code = choose_rows(&r, &loaded);
    if (code == CLI_OK)
        code = confirm_and_delete(&r);
    (void)kb_free(r.errors);
    cli_group_release(&r.group);
    cli_group_release(&loaded);
    return code;
}
