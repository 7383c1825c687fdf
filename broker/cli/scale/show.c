/* The plan and the result, as tables or JSON. */
#include <stdarg.h>
#include <unistd.h>

#include "broker/cli/scale/private.h"

enum { ROWS_MAX = 20 };

void scale_note(struct scale *s, const char *format, ...)
{
    va_list list;
    if (s->args->quiet)
        return;
    scale_progress_end(s);
    va_start(list, format);
    (void)vfprintf(stderr, format, list);
    va_end(list);
    (void)fputc('\n', stderr);
}

void scale_show_warnings(const struct scale *s)
{
    for (size_t i = 0; i < json_array_size(s->warnings); i++)
        cli_print(stderr, "Warning: %s\n", json_string_value(json_array_get(s->warnings, i)));
}

void scale_step(struct scale *s, enum scale_action action, int32_t id)
{
    static const struct {
        const char *name;
        const char *text;
    } actions[] = {
        [SCALE_CORDON] = {"cordon", "gets no new replicas"},
        [SCALE_UNCORDON] = {"uncordon", "may get new replicas again"},
        [SCALE_ADD_VOTER] = {"add_voter", "becomes a voter"},
        [SCALE_REMOVE_VOTER] = {"remove_voter", "stops being a voter"},
        [SCALE_UNREGISTER] = {"unregister", "leaves the cluster once it is stopped"},
    };
    cli_row_add(s->steps, "{s:s, s:i, s:o}", "action", actions[action].name, "node_id", id, "text",
                json_sprintf("Node %d %s.", id, actions[action].text));
}

struct load {
    json_int_t replicas;
    json_int_t leaders;
    json_int_t bytes;
};

static struct load load_of(const struct scale_state *state, int32_t id, bool after)
{
    struct load load = {0};
    for (size_t i = 0; i < state->partitions_count; i++) {
        const struct scale_partition *p = &state->partitions[i];
        if (!plan_has(after ? p->target : p->from, id))
            continue;
        load.replicas++;
        load.leaders += id == (after ? p->target.at[0] : p->leader);
        load.bytes += p->size_bytes;
    }
    return load;
}

static const char *state_of(const struct scale_broker *b)
{
    if (!b->up)
        return b->registered ? "down" : "unregistered";
    return b->cordoned ? "cordoned" : "up";
}

/* ---- JSON ---- */

static void add_move(const struct cli_args *args, json_t *rows, const struct scale_partition *p)
{
    const struct plan_list from = args->cancel ? p->all : p->from;
    cli_row_add(rows, "{s:o, s:i, s:o, s:o, s:I, s:b}", "topic", cli_str_json(p->topic),
                "partition", p->index, "from", cli_ids_json(from.at, from.count), "to",
                cli_ids_json(p->target.at, p->target.count), "copy_bytes",
                (json_int_t)scale_copy_bytes(p), "in_progress", p->moving);
}

static json_t *load_json(struct load l)
{
    return json_pack("{s:I, s:I, s:I}", "replicas", l.replicas, "leaders", l.leaders, "bytes",
                     l.bytes);
}

static json_t *directory_moves_json(const struct scale_directory_moves *all)
{
    json_t *list = json_array();
    for (size_t i = 0; i < all->count; i++) {
        const struct scale_directory_move *m = &all->items[i];
        cli_row_add(list, "{s:i, s:o, s:i, s:o, s:o, s:I}", "node_id", m->node_id, "topic",
                    cli_str_json(m->topic), "partition", m->index, "from", cli_str_json(m->from),
                    "to", cli_str_json(m->to), "copy_bytes", (json_int_t)m->size_bytes);
    }
    return list;
}

static json_t *plan_json(const struct scale *s, int64_t bytes)
{
    json_t *moves = json_array();
    json_t *nodes = json_array();
    for (size_t i = 0; i < s->state.partitions_count; i++) {
        const struct scale_partition *p = &s->state.partitions[i];
        if (scale_is_planned(p))
            add_move(s->args, moves, p);
    }
    for (size_t i = 0; i < s->state.brokers_count; i++) {
        const struct scale_broker *b = &s->state.brokers[i];
        cli_row_add(nodes, "{s:i, s:s, s:o, s:o, s:o}", "node_id", b->id, "state", state_of(b),
                    "rack", cli_str_json(b->rack), "before",
                    load_json(load_of(&s->state, b->id, false)), "after",
                    load_json(load_of(&s->state, b->id, true)));
    }
    return json_pack("{s:s, s:I, s:o, s:o, s:O, s:o}", "status", "planned", "copy_bytes",
                     (json_int_t)bytes, "moves", moves, "nodes", nodes, "steps", s->steps,
                     "directory_moves", directory_moves_json(&s->directory_moves));
}

/* ---- tables ---- */

/* Takes the rows. */
static void print_some(const struct cli_args *args, json_t *rows, bool with_node)
{
    const struct cli_column columns[] = {{">NODE", "node_id", .hidden = !with_node},
                                         {"TOPIC", "topic"},
                                         {">PARTITION", "partition"},
                                         {"FROM", "from"},
                                         {"TO", "to"},
                                         {">COPY", "copy_bytes", cli_cell_bytes},
                                         {NULL}};
    size_t more = 0;
    for (; !args->dry_run && json_array_size(rows) > ROWS_MAX; more++)
        (void)json_array_remove(rows, json_array_size(rows) - 1);
    cli_rows_print(args, rows, columns);
    if (more > 0)
        (void)fprintf(args->out, "and %zu more; --dry-run lists all\n", more);
    (void)fputc('\n', args->out);
}

static void print_moves(const struct cli_args *args, const struct scale_state *state)
{
    json_t *rows = json_array();
    for (int internal = 0; internal < 2; internal++) {
        for (size_t i = 0; i < state->partitions_count; i++) {
            const struct scale_partition *p = &state->partitions[i];
            if (scale_is_planned(p) && p->internal == internal)
                add_move(args, rows, p);
        }
    }
    print_some(args, rows, false);
}

static void print_brokers(const struct cli_args *args, const struct scale_state *state)
{
    static const char *const columns[] = {">NODE", "STATE", ">REPLICAS", ">LEADERS",
                                          ">SIZE", "RACK",  NULL};
    struct libscols_table *t = cli_table_new(args, columns);
    for (size_t i = 0; i < state->brokers_count; i++) {
        const struct scale_broker *b = &state->brokers[i];
        struct load before = load_of(state, b->id, false);
        struct load after = load_of(state, b->id, true);
        struct kw_str rack = b->rack.size > 0 ? b->rack : KW_STR("-");
        char sizes[2][16];
        cli_bytes_text((uint64_t)before.bytes, sizes[0]);
        cli_bytes_text((uint64_t)after.bytes, sizes[1]);
        cli_table_row(t, "%d\t%s\t%lld → %lld\t %lld → %lld\t %s → %s\t%.*s", b->id, state_of(b),
                      before.replicas, after.replicas, before.leaders, after.leaders, sizes[0],
                      sizes[1], CLI_STR(rack));
    }
    cli_table_print(t);
    (void)fputc('\n', args->out);
}

static void print_directory_moves(const struct cli_args *args,
                                  const struct scale_directory_moves *all)
{
    uint64_t bytes = 0;
    for (size_t i = 0; i < all->count; i++)
        bytes += (uint64_t)all->items[i].size_bytes;
    print_some(args, directory_moves_json(all), true);
    cli_say(args, "Replicas to move between log directories: %zu. To copy: %s.", all->count,
            CLI_BYTES_TEXT(bytes));
}

struct totals {
    size_t planned;
    size_t fresh; /* not under way yet */
    int64_t bytes;
};

static void print_summary(const struct cli_args *args, struct totals t)
{
    if (args->cancel) {
        (void)fprintf(args->out, "Moves to cancel: %zu.\n", t.planned);
        return;
    }
    (void)fprintf(args->out, "Partitions to change: %zu", t.planned);
    if (t.fresh < t.planned)
        (void)fprintf(args->out, " (%zu already moving)", t.planned - t.fresh);
    cli_print(args->out, ". To copy: %s", CLI_BYTES_TEXT((uint64_t)t.bytes));
    if (args->throttle > 0)
        cli_print(args->out, ", at most %s/s per broker", CLI_BYTES_TEXT((uint64_t)args->throttle));
    (void)fputs(".\n", args->out);
}

static void print_plan(const struct scale *s, struct totals t, FILE *out)
{
    struct cli_args args = *s->args;
    args.out = out;
    if (t.planned > 0) {
        print_moves(&args, &s->state);
        print_brokers(&args, &s->state);
        print_summary(&args, t);
    } else if (json_array_size(s->steps) + s->directory_moves.count == 0) {
        (void)fputs("Nothing to change.\n", out);
    }
    if (s->directory_moves.count > 0)
        print_directory_moves(&args, &s->directory_moves);
    for (size_t i = 0; i < json_array_size(s->steps); i++)
        cli_print(out, "%s\n",
                  json_string_value(json_object_get(json_array_get(s->steps, i), "text")));
}

bool scale_show_plan(struct scale *s)
{
    const struct cli_args *args = s->args;
    struct totals t = {0};
    for (size_t i = 0; i < s->state.partitions_count; i++) {
        const struct scale_partition *p = &s->state.partitions[i];
        if (!scale_is_planned(p))
            continue;
        t.planned++;
        t.fresh += !scale_list_equal(p->to, p->target);
        t.bytes += scale_copy_bytes(p);
    }
    s->report = plan_json(s, t.bytes);
    (void)json_object_set(s->report, "warnings", s->warnings);
    if (s->deleted_topics != NULL)
        (void)json_object_set(s->report, "deleted_topics", s->deleted_topics);
    if (!args->json)
        print_plan(s, t, args->out);
    else if (!args->yes && !args->dry_run && isatty(STDIN_FILENO))
        print_plan(s, t, stderr); /* for the question that follows */
    if (args->json_lines)
        cli_json_print(args, json_incref(s->report));
    (void)fflush(args->out);
    return t.fresh > 0 || json_array_size(s->steps) + s->directory_moves.count > 0;
}

void scale_show_result(struct scale *s, int code)
{
    const char *status = code == CLI_INTERRUPTED ? "interrupted" : "failed";
    bool moves = json_array_size(json_object_get(s->report, "moves")) > 0;
    scale_progress_end(s);
    if (code == CLI_OK)
        status = s->args->cancel ? "cancelled" : "done";
    if (s->started)
        (void)json_object_set_new(s->report, "status", json_string(status));
    if (s->args->json && (s->started || !s->args->json_lines))
        cli_json_print(s->args, json_incref(s->report));
    if (s->started && code != CLI_OK && moves && !s->args->cancel)
        scale_note(s, "Moves that have started continue. Run the command again to finish, or with "
                      "--cancel to stop them.");
    else if (s->started && code == CLI_OK && !s->args->json &&
             (moves || json_array_size(s->steps) + s->directory_moves.count > 0))
        scale_note(s, "Done.");
}
