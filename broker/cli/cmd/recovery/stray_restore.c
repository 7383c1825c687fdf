/* kvorum stray restore: makes a new topic of stray logs. It never merges one into a live log. */
#include "broker/cli/cmd/trash.h"
#include "proto/cluster/field.h"
#include "proto/cluster/status.pb-c.h"
#include "proto/cluster/unpack.h"

struct restore {
    struct cli_client *c;
    struct kb_arena *arena;
    const char *name;            /* of the new topic */
    Kvorum__TrashStray **strays; /* the best of each partition, in their order */
    size_t count;
    size_t capacity;
    size_t passed_over;
    bool matched[CLI_OPERANDS_MAX];
};

/* ---- choosing the logs ---- */

/* As in an unclean election; of equal ones, that which starts earlier. */
static bool is_better(const Kvorum__TrashStray *a, const Kvorum__TrashStray *b)
{
    if (a->last_epoch != b->last_epoch)
        return a->last_epoch > b->last_epoch;
    if (a->end_offset != b->end_offset)
        return a->end_offset > b->end_offset;
    return a->start_offset < b->start_offset;
}

static void offer(struct restore *r, Kvorum__TrashStray *s)
{
    size_t at = 0;
    while (at < r->count && r->strays[at]->partition < s->partition)
        at++;
    if (at < r->count && r->strays[at]->partition == s->partition) {
        r->passed_over++;
        r->strays[at] = is_better(s, r->strays[at]) ? s : r->strays[at];
        return;
    }
    /* NOLINTNEXTLINE(bugprone-sizeof-expression): an array of pointers */
    kb_array_reserve(r->strays, r->count, r->capacity);
    memmove((void *)&r->strays[at + 1], (void *)&r->strays[at], (r->count++ - at) * sizeof(void *));
    r->strays[at] = s;
}

static bool is_selected(struct restore *r, const char *name)
{
    const struct cli_args *args = r->c->args;
    bool selected = false;
    for (size_t k = 0; name != NULL && k < args->operands_count; k++) {
        if (cli_stray_matches(name, args->operands[k]))
            selected = r->matched[k] = true;
    }
    return selected;
}

/* A corrupt partition.metadata tells no id. */
static bool is_of_other_topic(const Kvorum__TrashStray *a, const Kvorum__TrashStray *b)
{
    struct kb_uuid x;
    struct kb_uuid y;
    return kc_uuid_get(a->has_topic_id, &a->topic_id, &x) == 0 && !kb_uuid_is_zero(&x) &&
           kc_uuid_get(b->has_topic_id, &b->topic_id, &y) == 0 && !kb_uuid_is_zero(&y) &&
           !kb_uuid_equal(&x, &y);
}

static int inspect_node(struct restore *r, int32_t node_id, const Kvorum__StrayLogsResponse *list)
{
    Kvorum__TrashInspect inspect = KVORUM__TRASH_INSPECT__INIT;
    Kvorum__TrashRequest request = KVORUM__TRASH_REQUEST__INIT;
    const Kvorum__TrashResponse *got = NULL;
    inspect.strays = kb_arena_calloc(r->arena, list->n_logs + 1, sizeof(void *));
    for (size_t i = 0; i < list->n_logs; i++) {
        if (is_selected(r, list->logs[i]->name))
            inspect.strays[inspect.n_strays++] = list->logs[i]->name;
    }
    if (inspect.n_strays == 0)
        return CLI_OK;
    request.kind_case = KVORUM__TRASH_REQUEST__KIND_INSPECT;
    request.inspect = &inspect;
    int result = cli_trash_call(r->c, r->arena, "cannot read the stray logs", node_id, &request,
                                &got);
    for (size_t i = 0; result == CLI_OK && i < got->n_strays; i++) {
        Kvorum__TrashStray *s = got->strays[i];
        if (s->name == NULL)
            continue;
        if (r->count > 0 && is_of_other_topic(s, r->strays[0])) {
            cli_error(
                "%s and %s belong to different topics. Name the logs of one, from: kvorum stray ls",
                r->strays[0]->name, s->name);
            return CLI_FAILED;
        }
        KC_SET(s, node_id, node_id);
        offer(r, s);
    }
    return result;
}

static int choose(struct restore *r)
{
    CLI_GAPS_EXCUSED; /* with --node the others do not matter, and that node's failure is returned
                       */
    Kvorum__StrayLogsRequest request = KVORUM__STRAY_LOGS_REQUEST__INIT;
    const struct cli_request *lists = cli_ask_brokers(r->c, r->arena, &request.base);
    int result = CLI_OK;
    for (int32_t i = 0; i < r->c->metadata->brokers_count && result == CLI_OK; i++) {
        const Kvorum__StrayLogsResponse *list = lists[i].response;
        int32_t id = r->c->metadata->brokers[i].node_id;
        if (r->c->args->node_id >= 0 && r->c->args->node_id != id)
            continue;
        if (list != NULL && list->error == NULL) {
            result = inspect_node(r, id, list);
            continue;
        }
        cli_error("node %d cannot list its stray logs: %s", id,
                  list != NULL ? list->error : "it did not respond");
        result = list != NULL && list->denied ? CLI_UNAUTHORIZED : CLI_FAILED;
    }
    return result;
}

/* The operand is TOPIC or TOPIC-PARTITION.ID-stray. */
static const char *topic_of(struct kb_arena *arena, const char *operand)
{
    const char *dot = strrchr(operand, '.');
    const char *dash = dot != NULL ? memrchr(operand, '-', (size_t)(dot - operand)) : NULL;
    if (dash == NULL || strlen(dot) != 1 + 32 + strlen("-stray") ||
        strcmp(dot + 1 + 32, "-stray") != 0)
        return operand;
    return kb_arena_strndup(arena, operand, (size_t)(dash - operand));
}

/* ---- the command ---- */

static json_t *corrupt_json(const Kvorum__TrashStray *s)
{
    json_t *list = json_array();
    for (size_t i = 0; i < s->n_corrupt; i++)
        cli_row_add(list, "{s:I, s:I}", "first_offset", (json_int_t)s->corrupt[i]->from_offset,
                    "last_offset", (json_int_t)s->corrupt[i]->to_offset - 1);
    return list;
}

static void print_corrupt(const struct restore *r, const Kvorum__TrashStray *s)
{
    FILE *out = r->c->args->out;
    (void)fprintf(out, "Partition %d is corrupt at offsets", s->partition);
    for (size_t i = 0; i < s->n_corrupt; i++)
        cli_print(out, "%s %" PRId64 " to %" PRId64, i > 0 ? "," : "", s->corrupt[i]->from_offset,
                  s->corrupt[i]->to_offset - 1);
    if (s->corrupt_count > s->n_corrupt)
        (void)fprintf(out, ", and elsewhere (%" PRIu64 " more)", s->corrupt_count - s->n_corrupt);
    cli_print(out, ". It will be unavailable until you give them up with: %s\n",
              KW_COMMAND("kvorum log repair %s:%d --accept-loss", r->name, s->partition));
}

/* Prints it unless the output is JSON. */
static json_t *show_plan(const struct restore *r)
{
    static const struct cli_column columns[] = {
        {">PARTITION", "partition"},   {">NODE", "node_id"}, {">FIRST OFFSET", "start_offset"},
        {">END OFFSET", "end_offset"}, {"NAME", "name"},     {NULL}};
    const struct cli_args *args = r->c->args;
    json_t *rows = json_array();
    for (size_t i = 0; i < r->count; i++) {
        const Kvorum__TrashStray *s = r->strays[i];
        cli_row_add(rows, "{s:i, s:i, s:o, s:I, s:I, s:o}", "partition", s->partition, "node_id",
                    s->node_id, "name", cli_text_json(s->name), "start_offset",
                    (json_int_t)s->start_offset, "end_offset", (json_int_t)s->end_offset, "corrupt",
                    corrupt_json(s));
    }
    if (!args->json)
        cli_rows_print(args, json_incref(rows), columns);
    for (size_t i = 0; !args->json && i < r->count; i++) {
        if (r->strays[i]->n_corrupt > 0)
            print_corrupt(r, r->strays[i]);
    }
    if (!args->json && r->passed_over > 0)
        cli_print(args->out,
                  "%zu more stray log%s of these partitions stay%s. A partition takes the one "
                  "with the latest records.\n",
                  r->passed_over, r->passed_over == 1 ? "" : "s", r->passed_over == 1 ? "s" : "");
    (void)fflush(args->out);
    return json_pack("{s:o, s:I}", "partitions", rows, "passed_over", (json_int_t)r->passed_over);
}

static int confirm_and_request(struct restore *r, size_t partitions)
{
    Kvorum__TrashRestoreStrays restore = KVORUM__TRASH_RESTORE_STRAYS__INIT;
    Kvorum__TrashRequest request = KVORUM__TRASH_REQUEST__INIT;
    int result = cli_confirm(r->c->args,
                             "This creates \"%s\" with %zu partition%s and unlimited "
                             "retention, and moves these logs into it.",
                             r->name, partitions, partitions == 1 ? "" : "s");
    restore.name = kc_str(r->name);
    restore.n_strays = r->count;
    restore.strays = r->strays;
    request.kind_case = KVORUM__TRASH_REQUEST__KIND_RESTORE_STRAYS;
    request.restore_strays = &restore;
    return result == CLI_OK ? cli_trash_call(r->c, r->arena, "cannot restore the stray logs",
                                             CLI_ANY_NODE, &request, NULL)
                            : result;
}

static int check_found(const struct restore *r)
{
    const struct cli_args *args = r->c->args;
    for (size_t k = 0; k < args->operands_count; k++) {
        if (r->matched[k])
            continue;
        cli_error("no stray log matches \"%s\". See: kvorum stray ls", args->operands[k]);
        return CLI_NOT_FOUND;
    }
    if (r->count == 0)
        cli_error("the stray logs have no segment that can be read");
    return r->count > 0 ? CLI_OK : CLI_FAILED;
}

/* Was each operand used for this topic? Then an earlier run may have been interrupted. */
static bool is_repeat(const struct cli_args *args, const Kvorum__TrashTopic *live)
{
    size_t used = 0;
    for (size_t k = 0; k < args->operands_count; k++) {
        bool found = false;
        for (size_t i = 0; i < live->n_partitions && !found; i++)
            found = live->partitions[i]->stray != NULL &&
                    cli_stray_matches(live->partitions[i]->stray, args->operands[k]);
        used += found;
    }
    return used == args->operands_count;
}

static int run(struct restore *r)
{
    struct cli_trash trash = {0};
    int result = cli_trash_load(r->c, r->arena, &r->name, 1, &trash);
    const Kvorum__TrashTopic *live = result == CLI_OK ? cli_trash_live(trash.listed, r->name)
                                                      : NULL;
    if (live != NULL && is_repeat(r->c->args, live))
        return cli_restore_repeat(r->c, r->arena, r->name);
    if (result == CLI_OK)
        result = choose(r);
    if (result == CLI_OK)
        result = check_found(r);
    if (result == CLI_OK && live != NULL) {
        cli_error(
            "\"%s\" exists, and a stray log is never merged into a topic. Restore it as a new "
            "one with --as NAME",
            r->name);
        result = CLI_FAILED;
    }
    if (result != CLI_OK)
        return result;
    json_t *plan = show_plan(r);
    size_t partitions = (size_t)r->strays[r->count - 1]->partition + 1;
    result = r->c->args->dry_run ? CLI_OK : confirm_and_request(r, partitions);
    if (result == CLI_OK)
        return cli_restore_finish(r->c, r->arena, r->name, plan, NULL, 0);
    json_decref(plan);
    return result;
}

int cli_stray_restore(struct cli_client *c, struct kb_arena *arena)
{
    struct restore r = {.c = c, .arena = arena};
    r.name = c->args->as != NULL ? c->args->as : topic_of(arena, c->args->operands[0]);
    int result = cli_trash_begin(c, arena, "cannot restore a stray log");
    if (result == CLI_OK)
        result = run(&r);
    (void)kb_free((void *)r.strays);
    return result;
}
