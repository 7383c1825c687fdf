/* kvorum topic restore: brings a deleted topic back from the trash. */
#include "broker/cli/cmd/trash.h"
#include "proto/cluster/field.h"

enum { PLAN_ROWS_MAX = 20 }; /* beyond that, only partitions that lack something */

/* ---- the plan ---- */

struct restore {
    struct cli_client *c;
    struct kb_arena *arena;
    struct cli_trash trash;
    const Kvorum__TrashTopic *topic; /* one that the operand names; NULL: none */
    size_t matches;                  /* how many it names */
    const char *name;                /* the name that the restored topic gets */
    bool *complete;                  /* per partition */
    size_t incomplete;
};

/* What a restore is known not to bring back, in partitions. */
struct losses {
    size_t records, replicas;
    size_t first; /* the first partition that lacks records */
    bool everything;
};

static size_t future_replicas(const Kvorum__TrashPartition *p)
{
    return p->possible_replicas < p->replication_factor ? p->possible_replicas
                                                        : p->replication_factor;
}

static struct losses losses_of(const struct restore *r)
{
    struct losses l = {.everything = true};
    for (size_t i = 0; i < r->topic->n_partitions; i++) {
        const Kvorum__TrashPartition *p = r->topic->partitions[i];
        struct cli_copies copies = cli_trash_copies(&r->trash, r->topic, i);
        l.first = l.records == 0 ? i : l.first;
        l.records += r->topic->unfinished || copies.complete + copies.silent_complete == 0;
        l.replicas += future_replicas(p) < p->replication_factor;
        l.everything &= copies.count + copies.silent == 0 && !p->in_bucket;
    }
    return l;
}

static json_t *losses_json(struct losses l)
{
    json_t *list = json_array();
    if (l.records > 0)
        (void)json_array_append_new(list, json_string("records"));
    if (l.replicas > 0)
        (void)json_array_append_new(list, json_string("replicas"));
    return list;
}

static const char *outlook(const Kvorum__TrashTopic *t, size_t index, struct cli_copies copies)
{
    if (copies.complete > 0)
        return t->unfinished ? "some: its restore from a backup had not finished" : "all";
    if (copies.silent_complete > 0)
        return "unknown: waits for a broker that is down";
    if (copies.count + copies.silent > 0)
        return "some: only copies that lagged are left";
    return t->partitions[index]->in_bucket ? "some: only those in the bucket"
                                           : "none: no copy is left";
}

static void print_heading(const struct restore *r)
{
    char size[16];
    cli_bytes_text(cli_trash_size(&r->trash, r->topic), size);
    cli_print(r->c->args->out,
              "\"%s\" was deleted at %s. It has %zu partition%s, and %s in the trash.\n",
              r->topic->name, CLI_TIME_TEXT(r->topic->deleted_ms), r->topic->n_partitions,
              r->topic->n_partitions == 1 ? "" : "s", size);
}

static void print_replicas(const struct restore *r)
{
    size_t fewer = losses_of(r).replicas;
    size_t replaced = 0;
    for (size_t i = 0; i < r->topic->n_partitions; i++)
        replaced += r->topic->partitions[i]->n_removed > 0;
    if (fewer > 0)
        (void)fprintf(r->c->args->out,
                      "%zu partition(s) get fewer replicas than they had, because too few brokers "
                      "are left.\n",
                      fewer);
    else if (replaced > 0)
        (void)fprintf(r->c->args->out,
                      "%zu partition(s) get new replicas in place of removed brokers. They copy "
                      "the records after the restore; see: kvorum health --wait --timeout 5m\n",
                      replaced);
}

static void print_retention(const struct restore *r, int64_t resumes_ms)
{
    if (r->topic->retention_pause_ms > 0)
        cli_print(r->c->args->out,
                  "Retention by time pauses for %s, until %s, unless a disk is almost full. Then "
                  "it deletes the records that have expired.\n",
                  CLI_DURATION_TEXT(r->topic->retention_pause_ms), CLI_TIME_TEXT(resumes_ms));
    else if (r->topic->has_retention_pause_ms)
        cli_print(r->c->args->out,
                  "Retention deletes the expired records at once. It pauses only after you have "
                  "finalized the upgrade: kvorum feature upgrade\n");
}

/* Prints it unless the output is JSON. */
static json_t *show_plan(struct restore *r)
{
    static const struct cli_column columns[] = {{">PARTITION", "partition"},
                                                {">COPIES"},
                                                {">SIZE", "size_bytes", cli_cell_bytes},
                                                {"RECORDS"},
                                                {NULL}};
    const struct cli_args *args = r->c->args;
    const Kvorum__TrashTopic *t = r->topic;
    json_t *shown = json_array();
    struct kb_uuid id = cli_trash_id(t);
    json_t *rows = json_array();
    const int64_t resumes_ms = cli_wall_ms() + t->retention_pause_ms;
    r->complete = kb_arena_new_array(r->arena, bool, t->n_partitions);
    for (size_t i = 0; i < t->n_partitions; i++) {
        struct cli_copies copies = cli_trash_copies(&r->trash, t, i);
        r->complete[i] = copies.complete > 0;
        r->incomplete += !r->complete[i];
        json_t *row = cli_row_add(
            rows, "{s:I, s:I, s:I, s:I, s:b, s:I}", "partition", (json_int_t)i, "replicas",
            (json_int_t)future_replicas(t->partitions[i]), "copies", (json_int_t)copies.count,
            "replicas_down", (json_int_t)copies.silent, "complete",
            r->complete[i] && !t->unfinished, "size_bytes", (json_int_t)copies.size_bytes);
        cli_row_cell(args, row, "COPIES", "%zu of %zu", copies.count, t->partitions[i]->n_replicas);
        cli_row_cell(args, row, "RECORDS", "%s", outlook(t, i, copies));
        if (t->n_partitions <= PLAN_ROWS_MAX || !r->complete[i])
            (void)json_array_append(shown, row);
    }
    if (!args->json) {
        print_heading(r);
        cli_rows_print(args, json_incref(shown), columns);
        print_replicas(r);
        print_retention(r, resumes_ms);
    }
    json_decref(shown);
    (void)fflush(args->out);
    return json_pack("{s:o, s:o, s:I, s:o, s:o, s:o}", "deleted_topic", cli_text_json(t->name),
                     "topic_id", cli_uuid_json(&id), "deleted_ms", (json_int_t)t->deleted_ms,
                     "partitions", rows, "losses", losses_json(losses_of(r)),
                     "retention_resumes_ms",
                     t->has_retention_pause_ms ? json_integer(resumes_ms) : json_null());
}

/* ---- the command ---- */

/* While the topic is in the trash, a removed broker can still bring its copies back. */
static int check_losses(const struct restore *r)
{
    const struct losses l = losses_of(r);
    const char *name = r->topic->name;
    if (l.everything) {
        cli_error("cannot restore \"%s\": no broker has a copy of %s-0%s. If a removed broker "
                  "still has its disk, start it again. Otherwise see: kvorum backup ls",
                  name, name, r->topic->n_partitions > 1 ? " or another partition" : "");
        return CLI_FAILED;
    }
    if (r->c->args->accept_loss || l.records + l.replicas == 0)
        return CLI_OK;
    if (l.records > 0)
        cli_error(
            "cannot restore \"%s\": %zu of its partitions, such as %s-%zu, have no complete copy. "
            "A removed broker or a backup may have one. To restore what is left, add --accept-loss",
            name, l.records, name, l.first);
    if (l.replicas > 0)
        cli_error("cannot restore \"%s\": %zu of its partitions would get fewer replicas than they "
                  "had. Add or uncordon a broker, or add --accept-loss",
                  name, l.replicas);
    return CLI_FAILED;
}

/* A broker may have erased its copies while the question was waiting. */
static int check_again(struct restore *r)
{
    size_t planned = losses_of(r).records;
    int result = cli_trash_load(r->c, r->arena, &r->name, 1, &r->trash);
    if (result != CLI_OK || losses_of(r).records <= planned)
        return result;
    cli_error("cannot restore \"%s\": it has lost copies since the plan. Run the command again",
              r->topic->name);
    return CLI_FAILED;
}

static int confirm_and_request(struct restore *r)
{
    Kvorum__TrashRestore restore = KVORUM__TRASH_RESTORE__INIT;
    Kvorum__TrashRequest request = KVORUM__TRASH_REQUEST__INIT;
    const char *what = kb_arena_printf(r->arena, "cannot restore \"%s\"", r->topic->name);
    const char *lack = kb_arena_printf(r->arena, " %zu of its partitions may lack records.",
                                       r->incomplete);
    int result = cli_confirm(r->c->args,
                             "This restores it as \"%s\", with its configs and its "
                             "groups' offsets.%s",
                             r->name, r->incomplete > 0 ? lack : "");
    if (result == CLI_OK && !r->c->args->yes)
        result = check_again(r);
    restore.has_accept_loss = restore.accept_loss = r->c->args->accept_loss;
    KC_SET(&restore, topic_id, r->topic->topic_id);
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
    const char *id = id_text(r->arena, t);
    return kb_arena_printf(r->arena, "%s",
                           as != NULL ? KW_COMMAND("kvorum topic restore %s --as %s", id, as)
                                      : KW_COMMAND("kvorum topic restore %s", id));
}

/* The latest is often an empty topic that a client created after the deletion. */
static int refuse_ambiguous(const struct restore *r, const char *operand)
{
    cli_error("cannot restore \"%s\": %zu deleted topics have this name. Choose one by its id:",
              operand, r->matches);
    for (size_t i = 0; i < r->trash.listed->n_topics; i++) {
        const Kvorum__TrashTopic *t = r->trash.listed->topics[i];
        char size[16];
        if (!cli_trash_matches(t, operand))
            continue;
        cli_bytes_text(cli_trash_size(&r->trash, t), size);
        cli_print(stderr, "  %s   # deleted at %s, %zu partition%s, %s\n", command_for(r, t),
                  CLI_TIME_TEXT(t->deleted_ms), t->n_partitions, t->n_partitions == 1 ? "" : "s",
                  size);
    }
    return CLI_FAILED;
}

int cli_topic_restore(struct cli_client *c, struct kb_arena *arena)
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
        result = cli_check_not_hidden(c, operand);
        if (result != CLI_OK)
            return result;
        cli_error("\"%s\" is not in the trash. See: kvorum trash ls, and kvorum stray ls", operand);
        return CLI_NOT_FOUND;
    }
    if (r.matches > 1)
        return refuse_ambiguous(&r, operand);
    if (live != NULL) {
        cli_error("cannot restore \"%s\": a topic \"%s\" exists, which a client may have created. "
                  "Choose another name with `%s`, or delete that topic and then run: %s",
                  r.topic->name, r.name,
                  KW_COMMAND("kvorum topic restore %s --as NAME", id_text(arena, r.topic)),
                  command_for(&r, r.topic));
        return CLI_FAILED;
    }
    json_t *plan = show_plan(&r);
    result = c->args->dry_run ? CLI_OK : check_losses(&r);
    if (result != CLI_OK && c->args->json)
        cli_json_print(c->args, json_pack("{s:o, s:s, s:O}", "topic", cli_text_json(r.name),
                                          "status", "refused", "plan", plan));
    if (result == CLI_OK && !c->args->dry_run)
        result = confirm_and_request(&r);
    if (result == CLI_OK)
        return cli_restore_finish(c, arena, r.name, plan, r.complete, r.topic->n_partitions);
    json_decref(plan);
    return result;
}
