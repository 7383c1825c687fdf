/* kafka-consumer-groups. */
#include <strings.h>

#include "broker/admin/report/group.h"
#include "broker/cli/compat/private.h"
#include "proto/base/scoped.h"

enum { LIST = 1, DESCRIBE = 2, DELETE = 4, RESET = 8, PER_GROUP = DESCRIBE | DELETE | RESET };

static const struct compat_flag flags[] = {
    {{"list"}, NULL, "list consumer groups", COMPAT_ACTION, LIST},
    {{"describe"}, NULL, "show offsets and lag, members or state", COMPAT_ACTION, DESCRIBE},
    {{"delete"}, NULL, "delete groups that have no members", COMPAT_ACTION, DELETE},
    {{"reset-offsets"},
     NULL,
     "set the offsets of groups that have no members",
     COMPAT_ACTION,
     RESET},
    {{"group"}, "GROUP", "a group; may be repeated", COMPAT_REPEATED, PER_GROUP},
    {{"all-groups"}, NULL, "every consumer group"},
    {{"offsets"}, NULL, "describe offsets and lag (default)", .actions = DESCRIBE},
    {{"members"}, NULL, "describe members", .actions = DESCRIBE},
    {{"verbose"}, NULL, "with --members: show assignments", .actions = DESCRIBE},
    {{"state"},
     "STATE,…",
     "show the state; with --list, only groups in these states",
     COMPAT_OPTIONAL,
     LIST | DESCRIBE},
    {{"topic"},
     "T[:P,…]",
     "reset this topic or these partitions; may be repeated",
     COMPAT_REPEATED,
     RESET},
    {{"all-topics"}, NULL, "reset every partition with a committed offset", .actions = RESET},
    {{"to-earliest"}, NULL, "reset to the first record", .actions = RESET},
    {{"to-latest"}, NULL, "reset to the end", .actions = RESET},
    {{"to-offset"}, "N", "reset to this offset", .actions = RESET},
    {{"to-datetime"}, "TIME", "reset to the first record at or after this time", .actions = RESET},
    {{"shift-by"}, "N", "move forward by N records, or back if negative", .actions = RESET},
    {{"dry-run"}, NULL, "only print the new offsets (default)", .actions = RESET},
    {{"execute"}, NULL, "commit the new offsets", .actions = RESET},
    {{"timeout"}, "MS", "sets default.api.timeout.ms", .property = "default.api.timeout.ms"},
    {{"new-consumer"}, NULL, "connect to brokers, not ZooKeeper (always the case)"},
    {{NULL}},
};

#define STATES "Empty,Stable,PreparingRebalance,CompletingRebalance,Assigning,Reconciling,Dead"

/* Is the word in this comma-separated list? Case does not matter. */
static bool is_listed(struct kw_str word, const char *list)
{
    for (const char *at = list; *at != '\0';) {
        size_t size = strcspn(at, ", ");
        if (size > 0 && size == (size_t)word.size && strncasecmp(at, word.data, size) == 0)
            return true;
        at += size + strspn(at + size, ", ");
    }
    return false;
}

/* Kafka Connect workers and others use groups too. */
static bool is_consumer_group(const struct kw_list_groups_response_group *g)
{
    return g->protocol_type.size == 0 || kw_str_is(g->protocol_type, "consumer");
}

static void list(const struct compat_line *line, const struct cli_listed_group *groups,
                 size_t count)
{
    static const struct compat_column columns[] = {{"GROUP", 25}, {"STATE", 20}};
    const char *states = compat_value(line, "state");
    json_t *cells = states != NULL ? json_array() : NULL;
    for (size_t i = 0; i < count; i++) {
        const struct kw_list_groups_response_group *g = groups[i].group;
        if (!is_consumer_group(g))
            continue;
        if (states == NULL) {
            compat_print_text(g->group_id);
            (void)putchar('\n');
        } else if (*states == '\0' || is_listed(g->group_state, states)) {
            compat_cell(cells, g->group_id);
            compat_cell(cells, g->group_state);
        }
    }
    if (states != NULL)
        compat_columns_print(columns, sizeof(columns) / sizeof(columns[0]), cells);
}

/* ---- actions on a list of groups ---- */

/* Kafka's tool exits with 0 for a group that does not exist, and cleanup scripts rely on that. */
static int merge_exit(int so_far, int one)
{
    return so_far != CLI_OK || one == CLI_NOT_FOUND ? so_far : one;
}

static int describe(const struct compat_line *line, struct cli_client *c, const char *const *names)
{
    int r = CLI_OK;
    for (; *names != NULL; names++)
        r = merge_exit(r, compat_group_describe(line, c, *names));
    return r;
}

static int delete_groups(struct cli_args *args, const char *const *names)
{
    KB_SCOPED_BUF deleted = {0};
    int r = CLI_OK;
    for (; *names != NULL; names++) {
        json_t *result = NULL;
        args->operands[0] = *names;
        int one = compat_call(cli_group_rm, args, &result);
        json_decref(result);
        if (one == CLI_OK)
            kb_buf_printf(&deleted, "%s'%s'", deleted.size > 0 ? ", " : "", *names);
        r = merge_exit(r, one);
    }
    if (deleted.size > 0) {
        (void)fputs("Deletion of requested consumer groups (", stdout);
        compat_print_text((struct kw_str){(const char *)deleted.data, (int32_t)deleted.size});
        (void)puts(") was successful.");
    }
    return r;
}

static int reset(struct cli_args *args, const char *const *names)
{
    static const struct compat_column columns[] = {
        {"GROUP", 15}, {"TOPIC", 15}, {"PARTITION", 10}, {"NEW-OFFSET", 0}};
    json_t *cells = json_array();
    int r = CLI_OK;
    args->reset.needs_empty = true;
    for (; *names != NULL; names++) {
        json_t *result = NULL;
        args->operands[0] = *names;
        if (compat_call(cli_group_reset, args, &result) != CLI_OK)
            r = CLI_FAILED;
        const json_t *partitions = json_object_get(result, "partitions");
        for (size_t i = 0; i < json_array_size(partitions); i++) {
            const json_t *p = json_array_get(partitions, i);
            if (strcmp(cli_json_text(p, "status"), args->yes ? "done" : "planned") != 0)
                continue;
            compat_cell(cells, kw_str_of(*names));
            compat_cell(cells, kw_str_of(cli_json_text(p, "topic")));
            compat_cell_number(cells, cli_json_number(p, "partition"));
            compat_cell_number(cells, cli_json_number(p, "to"));
        }
        json_decref(result);
    }
    (void)putchar('\n');
    compat_columns_print(columns, sizeof(columns) / sizeof(columns[0]), cells);
    return r;
}

/* Act on the groups of --group, or else on those listed. */
static int act(const struct compat_line *line, struct cli_args *args, struct cli_client *c,
               struct kb_arena *arena, const struct cli_listed_group *listed, size_t listed_count)
{
    const char **names = kb_new_array(const char *, line->count + listed_count + 1);
    size_t count = 0;
    int r = CLI_OK;
    (void)compat_values(line, "group", names, line->count, &count);
    for (size_t i = 0; i < listed_count; i++) {
        struct kw_str id = listed[i].group->group_id;
        if (is_consumer_group(listed[i].group))
            names[count++] = kb_arena_strndup(arena, id.data, (size_t)id.size);
    }
    if (line->action == DESCRIBE)
        r = describe(line, c, names);
    else
        r = line->action == DELETE ? delete_groups(args, names) : reset(args, names);
    (void)kb_free(names);
    return r;
}

/* ---- the command line ---- */

static bool exactly_one(const struct compat_line *line, const char *a, const char *b)
{
    if (compat_has(line, a) || compat_has(line, b))
        return compat_exclusive(line, a, b);
    cli_error("give --%s or --%s", a, b);
    return false;
}

static bool check_states(const struct compat_line *line)
{
    for (const char *at = compat_value(line, "state"); at != NULL && *at != '\0';) {
        size_t size = strcspn(at, ", ");
        if (line->action != LIST || !is_listed((struct kw_str){at, (int32_t)size}, STATES)) {
            cli_error("--state takes a value only with --list, and only of: " STATES);
            return false;
        }
        at += size + strspn(at + size, ", ");
    }
    return true;
}

static bool translate_reset(const struct compat_line *line, struct cli_args *args)
{
    args->reset.to_earliest = compat_has(line, "to-earliest");
    args->reset.to_latest = compat_has(line, "to-latest");
    if (compat_has(line, "to-offset"))
        cli_args_mark(args, CLI_AT(reset.to_offset));
    if (compat_has(line, "shift-by"))
        cli_args_mark(args, CLI_AT(reset.shift_by));
    args->reset.to_datetime = compat_value(line, "to-datetime");
    if (!args->yes && !compat_has(line, "dry-run"))
        cli_error("this is a dry run; add --execute to commit the new offsets");
    return exactly_one(line, "topic", "all-topics") &&
           compat_exclusive(line, "dry-run", "execute") &&
           compat_values(line, "topic", args->topics, CLI_OPERANDS_MAX, &args->topics_count) &&
           compat_number(line, "to-offset", 0, INT64_MAX, &args->reset.to_offset) &&
           compat_number(line, "shift-by", INT64_MIN, INT64_MAX, &args->reset.shift_by);
}

static bool translate(const struct compat_line *line, struct cli_args *args)
{
    args->quiet = true;
    args->yes = line->action == DELETE || compat_has(line, "execute");
    args->operands_count = 1;
    if (compat_has(line, "verbose") && !compat_has(line, "members")) {
        cli_error("--verbose is supported only with --members");
        return false;
    }
    return (line->action == LIST || exactly_one(line, "group", "all-groups")) &&
           check_states(line) && compat_exclusive(line, "offsets", "members") &&
           compat_exclusive(line, "offsets", "state") &&
           compat_exclusive(line, "members", "state") &&
           (line->action != RESET || translate_reset(line, args));
}

static int run(const struct compat_line *line, struct cli_args *args)
{
    struct cli_client c;
    KB_SCOPED_ARENA arena = kb_arena_empty(CLI_ARENA_BYTES);
    struct cli_listed_group *listed = NULL;
    size_t count = 0;
    if (!translate(line, args))
        return CLI_USAGE;
    int r = compat_connect(&c, args);
    if (r == CLI_OK && !compat_has(line, "group"))
        r = cli_groups_list(&c, &arena, &listed, &count);
    if (r == CLI_OK && line->action == LIST)
        list(line, listed, count);
    else if (r == CLI_OK)
        r = act(line, args, &c, &arena, listed, count);
    cli_client_release(&c);
    return r;
}

const struct compat_tool compat_groups = {
    "kafka-consumer-groups", "List, describe and delete consumer groups, and reset their offsets.",
    run, flags};
