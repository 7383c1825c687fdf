/* kvorum topic restore: brings a deleted topic back from the trash. */
#include "broker/cli/cmd/trash.h"
#include "broker/cli/cmd/unclean.h"

enum { PLAN_ROWS_MAX = 20 }; /* beyond that, only partitions that lack something */

/* ---- waiting for leaders ---- */

static int describe(struct cli_client *c, struct kb_arena *arena, const char *name,
                    const Kvorum__TrashTopic **ret)
{
    Kvorum__TrashList list = KVORUM__TRASH_LIST__INIT;
    Kvorum__TrashRequest request = KVORUM__TRASH_REQUEST__INIT;
    const Kvorum__TrashResponse *got = NULL;
    list.n_live = 1;
    list.live = (char **)(uintptr_t)&name;
    list.has_only_live = list.only_live = 1;
    request.kind_case = KVORUM__TRASH_REQUEST__KIND_LIST;
    request.list = &list;
    int r = cli_trash_call(c, arena, "cannot describe the topic", CLI_ANY_NODE, &request, &got);
    *ret = r == CLI_OK ? cli_trash_live(got, name) : NULL;
    return r;
}

/* A replica whose broker is not running, or -1. */
static int32_t absent_replica(const struct cli_client *c, const Kvorum__TrashPartition *p)
{
    for (size_t i = 0; i < p->n_replicas; i++) {
        bool running = false;
        for (int32_t k = 0; k < c->metadata->brokers_count; k++)
            running = running || c->metadata->brokers[k].node_id == p->replicas[i];
        if (!running)
            return p->replicas[i];
    }
    return -1;
}

struct progress {
    size_t electing; /* the controller does that by itself */
    size_t blocked;
    int32_t absent; /* a broker that one of the blocked ones waits for */
};

static struct progress progress_of(const struct cli_client *c, const Kvorum__TrashTopic *t)
{
    struct progress p = {.electing = t == NULL, .absent = -1};
    for (size_t i = 0; t != NULL && i < t->n_partitions; i++) {
        int32_t absent = t->partitions[i]->restoring ? absent_replica(c, t->partitions[i]) : -1;
        p.electing += t->partitions[i]->restoring && absent < 0;
        p.blocked += absent >= 0;
        p.absent = absent >= 0 ? absent : p.absent;
    }
    return p;
}

static int wait_for_leaders(struct cli_client *c, const char *name, struct progress *ret)
{
    uint64_t deadline_ms = cli_now_ms() + (uint64_t)c->args->timeout_ms;
    struct kb_arena arena;
    int r = CLI_OK;
    kb_arena_init(&arena, CLI_ARENA_BYTES);
    do {
        const Kvorum__TrashTopic *t = NULL;
        kb_arena_reset(&arena);
        r = describe(c, &arena, name, &t);
        if (r == CLI_OK)
            r = cli_refresh_for(c, "cannot list the brokers", NULL, 0);
        if (r == CLI_OK)
            *ret = progress_of(c, t);
        c->deadline_ms = deadline_ms;
    } while (r == CLI_OK && ret->electing > 0 && cli_client_pause(c));
    kb_arena_release(&arena);
    return r;
}

static int elect_without_absent(struct cli_client *c, struct kb_arena *arena, const char *name,
                                const bool *elect, size_t count)
{
    struct cli_unclean_item *items = kb_arena_new_array(arena, struct cli_unclean_item, count);
    struct cli_unclean what = {.items = items, .confirmed = true};
    json_t *unused = NULL;
    for (size_t i = 0; i < count; i++) {
        if (elect[i])
            items[what.count++] =
                (struct cli_unclean_item){.topic = name, .partition = (int32_t)i, .node = -1};
    }
    c->deadline_ms = cli_now_ms() + (uint64_t)c->args->timeout_ms;
    int r = what.count > 0 ? cli_unclean_elect(c, arena, &what, &unused) : CLI_OK;
    json_decref(unused);
    return r;
}

static int bring_online(struct cli_client *c, struct kb_arena *arena, const char *name,
                        const bool *elect, size_t count)
{
    struct progress p = {0};
    int r = wait_for_leaders(c, name, &p);
    if (r == CLI_OK && p.blocked > 0 && elect != NULL) {
        (void)elect_without_absent(c, arena, name, elect, count); /* what is left is told below */
        r = wait_for_leaders(c, name, &p);
    }
    if (r != CLI_OK || p.blocked + p.electing == 0)
        return r;
    if (p.blocked == 0) {
        cli_error(
            "\"%s\" is being restored, but its brokers are still reading %zu of its partitions. "
            "The restore finishes by itself. Check with: kvorum topic describe %s",
            name, p.electing, name);
        return CLI_TIMEOUT;
    }
    cli_error("\"%s\" is restored, but a broker that is down, such as node %d, keeps %zu of its "
              "partitions offline. Start it, or accept data loss: kvorum leader elect --unclean %s",
              name, p.absent, p.blocked, name);
    return CLI_FAILED;
}

/* ---- checking the restored logs ---- */

/* The longest open log of the partition; of equal ones, one that is intact. NULL: none is open. */
static const Kvorum__TrashPartition *best_log(const struct cli_trash *trash, const char *name,
                                              size_t index)
{
    const Kvorum__TrashPartition *best = NULL;
    for (size_t i = 0; i < trash->count; i++) {
        const Kvorum__TrashResponse *list = trash->brokers[i];
        const Kvorum__TrashTopic *t = list != NULL ? cli_trash_live(list, name) : NULL;
        if (t == NULL || index >= t->n_partitions || !t->partitions[index]->has_end_offset)
            continue;
        const Kvorum__TrashPartition *p = t->partitions[index];
        if (best == NULL || p->end_offset > best->end_offset ||
            (p->end_offset == best->end_offset && p->corrupt == NULL))
            best = p;
    }
    return best;
}

/* 0 unless the plan states it. Its rows are in order, but some partitions may have none. */
static int64_t planned_end(const json_t *plan, size_t index)
{
    const json_t *rows = json_object_get(plan, "partitions");
    for (size_t i = index + 1; i-- > 0;) {
        const json_t *row = json_array_get(rows, i);
        if (row != NULL &&
            json_integer_value(json_object_get(row, "partition")) == (json_int_t)index)
            return json_integer_value(json_object_get(row, "end_offset"));
    }
    return 0;
}

/* Prints what the partition lacks, if anything. */
static bool is_intact(const Kvorum__TrashPartition *p, const char *name, size_t index,
                      int64_t planned)
{
    if (p->end_offset < planned)
        cli_error("%s-%zu ends at offset %" PRId64 " instead of %" PRId64
                  ", because its broker cannot read past the corruption there. See: kvorum health, "
                  "and kvorum stray ls",
                  name, index, p->end_offset, planned);
    if (p->corrupt != NULL)
        cli_error("%s-%zu is restored, but corrupt at offsets %" PRId64 " to %" PRId64
                  ". Unless another replica has them, the partition is unavailable until you run: "
                  "kvorum log repair %s:%zu --accept-loss",
                  name, index, p->corrupt->from_offset, p->corrupt->to_offset - 1, name, index);
    return p->end_offset >= planned && p->corrupt == NULL;
}

/* Consumers and new replicas stop at a corrupt range, so a leader alone is no success. */
static int check_logs(struct cli_client *c, struct kb_arena *arena, const char *name,
                      const json_t *plan, bool *ret_corrupt)
{
    struct cli_trash trash = {0};
    int r = cli_trash_load(c, arena, &name, 1, &trash);
    const Kvorum__TrashTopic *t = r == CLI_OK ? cli_trash_live(trash.listed, name) : NULL;
    for (size_t i = 0; t != NULL && i < t->n_partitions; i++) {
        const Kvorum__TrashPartition *p = best_log(&trash, name, i);
        if (p != NULL && !is_intact(p, name, i, planned_end(plan, i)))
            *ret_corrupt = true;
    }
    return *ret_corrupt ? CLI_FAILED : r;
}

int cli_restore_finish(struct cli_client *c, struct kb_arena *arena, const char *name, json_t *plan,
                       const bool *elect, size_t count)
{
    const struct cli_args *args = c->args;
    int r = args->dry_run ? CLI_OK : bring_online(c, arena, name, elect, count);
    bool corrupt = false;
    if (r == CLI_OK && !args->dry_run)
        r = check_logs(c, arena, name, plan, &corrupt);
    const char *failure = corrupt ? "corrupt" : "waiting";
    const char *status = r == CLI_OK ? "restored" : failure;
    if (args->json) {
        cli_json_print(args, json_pack("{s:o, s:s, s:o?}", "topic", cli_str_json(kw_str_of(name)),
                                       "status", args->dry_run ? "planned" : status, "plan", plan));
        return r;
    }
    if (r == CLI_OK && !args->dry_run)
        (void)fprintf(args->out, "restored \"%s\"\n", name);
    json_decref(plan);
    return r;
}

int cli_restore_repeat(struct cli_client *c, struct kb_arena *arena, const char *name)
{
    if (!c->args->json)
        (void)fprintf(c->args->out, "The restore of \"%s\" was requested earlier.\n", name);
    return cli_restore_finish(c, arena, name, NULL, NULL, 0);
}

/* ---- the plan ---- */

struct restore {
    struct cli_client *c;
    struct kb_arena *arena;
    struct cli_trash trash;
    const Kvorum__TrashTopic *topic; /* one that the operand names; NULL: none */
    size_t matches;                  /* how many it names */
    const char *name;                /* that it gets */
    bool *complete;                  /* per partition */
    size_t incomplete;
};

static const char *outlook(struct cli_copies copies)
{
    if (copies.complete > 0)
        return "all";
    if (copies.silent > 0)
        return "unknown: waits for a broker that is down";
    return copies.count > 0 ? "some: only copies that lagged are left" : "none: no copy is left";
}

static void print_heading(const struct restore *r)
{
    char deleted[40];
    char size[16];
    cli_time_text(r->topic->deleted_ms, deleted);
    cli_bytes_text(cli_trash_size(&r->trash, r->topic), size);
    (void)fprintf(r->c->args->out,
                  "\"%s\" was deleted at %s. It has %zu partition%s, and %s in the trash.\n",
                  r->topic->name, deleted, r->topic->n_partitions,
                  r->topic->n_partitions == 1 ? "" : "s", size);
}

/* Prints it unless the output is JSON. */
static json_t *show_plan(struct restore *r)
{
    static const char *const columns[] = {">PARTITION", ">COPIES", ">SIZE", "RECORDS", NULL};
    const struct cli_args *args = r->c->args;
    const Kvorum__TrashTopic *t = r->topic;
    struct libscols_table *table = cli_table_new(args, columns);
    struct kb_uuid id = cli_trash_id(t);
    json_t *rows = json_array();
    r->complete = kb_arena_new_array(r->arena, bool, t->n_partitions);
    for (size_t i = 0; i < t->n_partitions; i++) {
        struct cli_copies copies = cli_trash_copies(&r->trash, t, i);
        char size[16];
        r->complete[i] = copies.complete > 0;
        r->incomplete += !r->complete[i];
        cli_bytes_text(copies.size_bytes, size);
        if (t->n_partitions <= PLAN_ROWS_MAX || !r->complete[i])
            cli_table_row(table, "%zu\t%zu of %zu\t%s\t%s", i, copies.count,
                          t->partitions[i]->n_replicas, size, outlook(copies));
        (void)json_array_append_new(
            rows,
            json_pack("{s:I, s:I, s:I, s:b, s:I}", "partition", (json_int_t)i, "copies",
                      (json_int_t)copies.count, "replicas_down", (json_int_t)copies.silent,
                      "complete", r->complete[i], "size_bytes", (json_int_t)copies.size_bytes));
    }
    if (!args->json)
        print_heading(r);
    if (args->json || (t->n_partitions > PLAN_ROWS_MAX && r->incomplete == 0))
        cli_table_free(table);
    else
        cli_table_print(table);
    (void)fflush(args->out);
    return json_pack("{s:o, s:o, s:I, s:o}", "deleted_topic", cli_str_json(kw_str_of(t->name)),
                     "topic_id", cli_uuid_json(&id), "deleted_ms", (json_int_t)t->deleted_ms,
                     "partitions", rows);
}

/* ---- the command ---- */

static int confirm_and_request(struct restore *r)
{
    Kvorum__TrashRestore restore = KVORUM__TRASH_RESTORE__INIT;
    Kvorum__TrashRequest request = KVORUM__TRASH_REQUEST__INIT;
    const char *what = kb_arena_printf(r->arena, "cannot restore \"%s\"", r->topic->name);
    const char *lack = kb_arena_printf(r->arena, " %zu of its partitions may lack records.",
                                       r->incomplete);
    int result = cli_confirm(r->c->args,
                             kb_arena_printf(r->arena,
                                             "This restores it as \"%s\", with its configs and its "
                                             "groups' offsets.%s",
                                             r->name, r->incomplete > 0 ? lack : ""));
    restore.has_topic_id = 1;
    restore.topic_id = r->topic->topic_id;
    restore.name = (char *)(uintptr_t)r->name;
    request.kind_case = KVORUM__TRASH_REQUEST__KIND_RESTORE;
    request.restore = &restore;
    return result == CLI_OK ? cli_trash_call(r->c, r->arena, what, CLI_ANY_NODE, &request, NULL)
                            : result;
}

/* An operand that is an id does not tell the name, so the topics are loaded a second time. */
static int find(struct restore *r)
{
    const struct cli_args *args = r->c->args;
    r->name = args->as != NULL ? args->as : args->operands[0];
    int result = cli_trash_load(r->c, r->arena, &r->name, 1, &r->trash);
    for (size_t i = 0; result == CLI_OK && i < r->trash.listed->n_topics; i++) {
        if (!cli_trash_matches(r->trash.listed->topics[i], args->operands[0]))
            continue;
        r->matches++;
        r->topic = r->trash.listed->topics[i];
    }
    if (r->topic == NULL || args->as != NULL || strcmp(r->name, r->topic->name) == 0)
        return result;
    r->name = r->topic->name;
    return cli_trash_load(r->c, r->arena, &r->name, 1, &r->trash);
}

/* An earlier run has restored it, and may have been interrupted while it waited. */
static bool is_repeat(const struct restore *r, const Kvorum__TrashTopic *live)
{
    bool restoring = false;
    for (size_t i = 0; live != NULL && i < live->n_partitions; i++)
        restoring = restoring || live->partitions[i]->restoring;
    return live != NULL && live->restored && (r->topic == NULL || restoring);
}

static const char *id_text(struct kb_arena *arena, const Kvorum__TrashTopic *t)
{
    char text[KB_UUID_TEXT_SIZE];
    struct kb_uuid id = cli_trash_id(t);
    kb_uuid_format(&id, text);
    return kb_arena_printf(arena, "%s", text);
}

/* The command that restores t as this run was asked to. */
static const char *command_for(const struct restore *r, const Kvorum__TrashTopic *t)
{
    const char *as = r->c->args->as;
    return kb_arena_printf(r->arena, "kvorum topic restore %s%s%s", id_text(r->arena, t),
                           as != NULL ? " --as " : "", as != NULL ? as : "");
}

/* The latest is often an empty topic that a client created after the deletion. */
static int refuse_ambiguous(const struct restore *r, const char *operand)
{
    cli_error("cannot restore \"%s\": %zu deleted topics have this name. Choose one by its id:",
              operand, r->matches);
    for (size_t i = 0; i < r->trash.listed->n_topics; i++) {
        const Kvorum__TrashTopic *t = r->trash.listed->topics[i];
        char deleted[40];
        char size[16];
        if (!cli_trash_matches(t, operand))
            continue;
        cli_time_text(t->deleted_ms, deleted);
        cli_bytes_text(cli_trash_size(&r->trash, t), size);
        (void)fprintf(stderr, "  %s   # deleted at %s, %zu partition%s, %s\n", command_for(r, t),
                      deleted, t->n_partitions, t->n_partitions == 1 ? "" : "s", size);
    }
    return CLI_FAILED;
}

static int restore(struct cli_client *c, struct kb_arena *arena)
{
    struct restore r = {.c = c, .arena = arena};
    const char *operand = c->args->operands[0];
    int result = cli_trash_begin(c, arena, "cannot restore a topic");
    if (result == CLI_OK)
        result = find(&r);
    if (result != CLI_OK)
        return result;
    const Kvorum__TrashTopic *live = cli_trash_live(r.trash.listed, r.name);
    if (is_repeat(&r, live))
        return cli_restore_repeat(c, arena, r.name);
    if (r.topic == NULL) {
        cli_error("\"%s\" is not in the trash. See: kvorum trash ls, and kvorum stray ls", operand);
        return CLI_NOT_FOUND;
    }
    if (r.matches > 1)
        return refuse_ambiguous(&r, operand);
    if (live != NULL) {
        cli_error("cannot restore \"%s\": a topic \"%s\" exists, which a client may have created. "
                  "Choose another name with `kvorum topic restore %s --as NAME`, or delete that "
                  "topic and then run: %s",
                  r.topic->name, r.name, id_text(arena, r.topic), command_for(&r, r.topic));
        return CLI_FAILED;
    }
    json_t *plan = show_plan(&r);
    result = c->args->dry_run ? CLI_OK : confirm_and_request(&r);
    if (result == CLI_OK)
        return cli_restore_finish(c, arena, r.name, plan, r.complete, r.topic->n_partitions);
    json_decref(plan);
    return result;
}

int cli_topic_restore(const struct cli_args *args)
{
    return cli_with_client(args, restore);
}
