/* kvorum trash ls|rm: deleted topics that can still be restored. */
#include "broker/cli/cmd/trash.h"

struct selection {
    struct cli_trash trash;
    const Kvorum__TrashTopic **topics;
    size_t count;
};

static int select_topics(struct cli_client *c, struct kb_arena *arena, struct selection *s)
{
    const struct cli_args *args = c->args;
    bool matched[CLI_OPERANDS_MAX] = {false};
    int r = cli_trash_begin(c, arena, "cannot list the trash");
    if (r == CLI_OK)
        r = cli_trash_load(c, arena, NULL, 0, &s->trash);
    if (r != CLI_OK)
        return r;
    const Kvorum__TrashResponse *list = s->trash.listed;
    s->topics = kb_arena_calloc(arena, list->n_topics + 1, sizeof(void *));
    for (size_t i = 0; i < list->n_topics; i++) {
        bool selected = args->operands_count == 0;
        for (size_t k = 0; k < args->operands_count; k++) {
            if (cli_trash_matches(list->topics[i], args->operands[k]))
                selected = matched[k] = true;
        }
        if (selected)
            s->topics[s->count++] = list->topics[i];
    }
    for (size_t k = 0; k < args->operands_count; k++) {
        if (matched[k])
            continue;
        r = cli_check_not_hidden(c, args->operands[k]);
        if (r != CLI_OK)
            return r;
        cli_error("\"%s\" is not in the trash. See: kvorum trash ls", args->operands[k]);
        r = CLI_NOT_FOUND;
    }
    return r;
}

/* Partitions of which a running broker has every committed record. */
static size_t complete_partitions(const struct cli_trash *trash, const Kvorum__TrashTopic *t)
{
    size_t count = 0;
    for (size_t i = 0; i < t->n_partitions; i++)
        count += cli_trash_copies(trash, t, i).complete > 0;
    return count;
}

static void print_list(const struct cli_args *args, const struct selection *s, const char *status)
{
    static const struct cli_column columns[] = {{"TOPIC", "topic"},
                                                {"ID", "topic_id"},
                                                {">PARTITIONS", "partitions"},
                                                {">COMPLETE", "complete_partitions"},
                                                {">SIZE", "size_bytes", cli_cell_bytes},
                                                {"DELETED", "deleted_ms", cli_cell_time},
                                                {"EXPIRES", "expires_ms", cli_cell_time},
                                                {NULL}};
    json_t *list = json_array();
    for (size_t i = 0; i < s->count; i++) {
        const Kvorum__TrashTopic *t = s->topics[i];
        struct kb_uuid id = cli_trash_id(t);
        size_t complete = complete_partitions(&s->trash, t);
        json_t *o = cli_row_add(
            list, "{s:o, s:o, s:I, s:o, s:o, s:I, s:I}", "topic", cli_text_json(t->name),
            "topic_id", cli_uuid_json(&id), "partitions", (json_int_t)t->n_partitions,
            "complete_partitions",
            cli_number_json(!s->trash.partial || complete == t->n_partitions, (int64_t)complete),
            "size_bytes", cli_number_json(!s->trash.partial, (int64_t)cli_trash_size(&s->trash, t)),
            "deleted_ms", (json_int_t)t->deleted_ms, "expires_ms", (json_int_t)t->expires_ms);
        if (status != NULL)
            (void)json_object_set_new(o, "status", json_string(status));
        cli_row_color(args, o, complete < t->n_partitions ? CLI_YELLOW : CLI_PLAIN);
    }
    cli_list_print(args, "topics", columns, list);
    if (s->count == 0 && !args->json && !args->no_headers)
        cli_say(args, "the trash is empty");
}

int cli_trash_ls(struct cli_client *c, struct kb_arena *arena)
{
    struct selection s = {0};
    int r = select_topics(c, arena, &s);
    if (r == CLI_OK)
        print_list(c->args, &s, NULL);
    return r;
}

static int purge(struct cli_client *c, struct kb_arena *arena, const struct selection *s)
{
    Kvorum__TrashPurge purge = KVORUM__TRASH_PURGE__INIT;
    Kvorum__TrashRequest request = KVORUM__TRASH_REQUEST__INIT;
    int r = cli_confirm(c->args, "This erases %zu deleted topic%s. %s cannot be restored.",
                        s->count, s->count == 1 ? "" : "s", s->count == 1 ? "It" : "They");
    if (r != CLI_OK)
        return r;
    purge.topic_ids = kb_arena_new_array(arena, ProtobufCBinaryData, s->count);
    for (size_t i = 0; i < s->count; i++)
        purge.topic_ids[purge.n_topic_ids++] = s->topics[i]->topic_id;
    request.kind_case = KVORUM__TRASH_REQUEST__KIND_PURGE;
    request.purge = &purge;
    return cli_trash_call(c, arena, "cannot erase", CLI_ANY_NODE, &request, NULL);
}

static int rm(struct cli_client *c, struct kb_arena *arena)
{
    const struct cli_args *args = c->args;
    struct selection s = {0};
    int r = select_topics(c, arena, &s);
    if (r == CLI_OK && !args->json) {
        print_list(args, &s, NULL);
        (void)fflush(args->out);
    }
    bool erases = r == CLI_OK && !args->dry_run && s.count > 0;
    if (erases)
        r = purge(c, arena, &s);
    if (r == CLI_OK && args->json)
        print_list(args, &s, erases ? "erased" : "planned");
    else if (r == CLI_OK && erases)
        cli_print(args->out, "erased %zu topic%s\n", s.count, s.count == 1 ? "" : "s");
    return r;
}

int cli_trash_rm(const struct cli_args *args)
{
    if ((args->operands_count > 0) != args->all)
        return cli_with_client(args, rm);
    cli_error("give either deleted topics or --all. List: kvorum trash ls");
    return CLI_USAGE;
}
