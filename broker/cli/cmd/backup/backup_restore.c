/* kvorum backup restore. A repeated command waits for the restore that the first one began. */
#include "broker/cli/cmd/backup/backup.h"
#include "proto/cluster/field.h"
#include "proto/cluster/registry.h"

enum { STRAGGLER_MS = 10000, STRAGGLER_POLL_MS = 50 };

struct restore {
    uint64_t id;
    json_t *plan;
    uint32_t planned_topics;
    const Kvorum__RestoreStatus *status; /* the last one; in the arena */
};

static int call(struct cli_backup_run *run, Kvorum__RestoreRequest *request,
                const Kvorum__RestoreResponse **ret)
{
    int r = cli_restore_ask(run, request, ret);
    return r == CLI_OK ? cli_backup_check(run, (*ret)->error, (*ret)->message) : r;
}

/* *ret is NULL unless a restore is running. */
static int find_running(struct cli_backup_run *run, const Kvorum__RestoreStatus **ret)
{
    Kvorum__RestoreRequest request = KVORUM__RESTORE_REQUEST__INIT;
    const Kvorum__RestoreResponse *got = NULL;
    request.action_case = KVORUM__RESTORE_REQUEST__ACTION_STATUS;
    request.status = true;
    int r = call(run, &request, &got);
    *ret = r == CLI_OK && got->status != NULL && got->status->running ? got->status : NULL;
    return r;
}

static void print_json(const struct cli_backup_run *run, const char *status)
{
    const struct restore *restore = run->arg;
    cli_json_print(run->args, json_pack("{s:s, s:O?, s:o}", "status", status, "plan", restore->plan,
                                        "restore", cli_restore_json(restore->status)));
}

/* ---- waiting ---- */

static bool is_stuck(const Kvorum__RestoreStatus *s)
{
    for (size_t i = 0; i < s->n_problems; i++) {
        if (s->problems[i]->lasting)
            return true;
    }
    return false;
}

static int look(struct cli_backup_run *run, struct kb_buf *ret_line)
{
    struct restore *restore = run->arg;
    const Kvorum__RestoreResponse *got = cli_restore_poll(run);
    const Kvorum__RestoreStatus *s = restore->status = got != NULL ? got->status : NULL;
    if (s == NULL || s->id < restore->id) {
        kb_buf_append_str(ret_line, "waiting for a broker that has the status of the restore");
        return CLI_WAITING;
    }
    if (s->id > restore->id) {
        cli_progress_end(&run->line);
        cli_error("the restore has ended, and another has started. See: kvorum backup status");
        return CLI_FAILED;
    }
    cli_restore_progress(s, ret_line);
    return s->running && !is_stuck(s) ? CLI_WAITING : CLI_OK;
}

/* Until a broker has applied the end of the restore, it refuses clients of the topics. */
static void await_brokers(const struct cli_backup_run *run)
{
    const uint64_t deadline_ms = cli_now_ms() + STRAGGLER_MS;
    uint64_t index = 0;
    bool is_behind = false;
    do {
        struct cli_cluster c = {.nodes_only = true};
        is_behind = false;
        if (cli_cluster_probe(run->args, &c) == CLI_OK && index == 0)
            index = c.best->applied_index;
        for (size_t i = 0; i < c.nodes_count; i++)
            is_behind |= cli_node_serves(&c.nodes[i]) && !cli_node_denies(&c.nodes[i]) &&
                         c.nodes[i].status->applied_index < index;
        cli_cluster_release(&c);
    } while (is_behind && cli_now_ms() < deadline_ms && cli_pause(STRAGGLER_POLL_MS));
}

/* The cluster may have changed since the plan: a client may have created one of its topics, or a
 * broker may have left. Prints the differences. Topics that ACLs hide are only counted. */
static bool fulfils_plan(struct cli_backup_run *run)
{
    const struct restore *restore = run->arg;
    const json_t *topics = json_object_get(restore->plan, "topics");
    struct cli_client *c = &run->client;
    bool fulfils = restore->status->topics >= restore->planned_topics;
    if (!fulfils)
        cli_error("only %u of the plan's %u topics are restored. A restore leaves out a topic that "
                  "a client creates meanwhile",
                  restore->status->topics, restore->planned_topics);
    c->deadline_ms = cli_now_ms() + (uint64_t)run->args->timeout_ms;
    if (cli_refresh_for(c, "cannot check the restored topics", NULL, 0) != CLI_OK)
        return false;
    for (size_t i = 0; i < json_array_size(topics); i++) {
        const char *name = NULL;
        int factor = 0;
        if (json_unpack(json_array_get(topics, i), "{s:s, s:i, s:n}", "name", &name,
                        "replication_factor", &factor, "skipped") != 0)
            continue;
        const struct kw_metadata_response_topic *t = cli_client_topic(c, kw_str_of(name));
        if (t == NULL || t->partitions_count == 0 || t->partitions[0].replica_nodes_count >= factor)
            continue;
        cli_error("topic %s has %d of the plan's %d replicas. To add the others: %s", name,
                  t->partitions[0].replica_nodes_count, factor,
                  KW_COMMAND("kvorum topic alter %s -r %d", name, factor));
        fulfils = false;
    }
    return fulfils;
}

static int report(struct cli_backup_run *run)
{
    const struct cli_args *args = run->args;
    const Kvorum__RestoreStatus *s = ((const struct restore *)run->arg)->status;
    const bool is_done = kw_str_is(kw_str_of(s->phase), "done");
    if (is_done)
        await_brokers(run);
    const bool is_complete = is_done && s->omissions_count == 0 && fulfils_plan(run);
    const char *failure = is_done ? "incomplete" : s->running ? "stuck" : "cancelled";
    if (args->json)
        print_json(run, is_complete ? "restored" : failure);
    else
        cli_restore_print_findings(args, s);
    if (is_done && !args->json)
        cli_say(args, "%u topic%s %swritable.", s->topics, s->topics == 1 ? " is" : "s are",
                is_complete ? "restored and " : "");
    (void)fflush(args->out);
    if (s->running)
        cli_error("the restore keeps trying, but cannot finish without these objects. Put them "
                  "back or delete the topic, and repeat this command. To give up: kvorum backup "
                  "restore --cancel");
    else if (!is_done)
        cli_error("the restore has been cancelled");
    else if (!is_complete)
        cli_error("the restore is incomplete. %s",
                  s->n_omissions > 0 ? s->omissions[0] : "See above.");
    return is_complete ? CLI_OK : CLI_FAILED;
}

/* ---- starting ---- */

static Kvorum__RestoreOptions options_of(const struct cli_args *args)
{
    Kvorum__RestoreOptions o = KVORUM__RESTORE_OPTIONS__INIT;
    o.backup = kc_str(args->backup.latest ? NULL : args->operands[0]);
    o.topic = kc_str(args->topics_count > 0 ? args->topics[0] : NULL);
    o.new_name = kc_str(args->as);
    o.has_groups = o.groups = args->backup.with_groups;
    o.has_skip_existing = o.skip_existing = args->backup.skip_existing;
    o.has_copy_history = o.copy_history = args->backup.copy_history;
    o.has_unlimited_retention = o.unlimited_retention = args->backup.unlimited_retention;
    o.has_roll_forward = o.roll_forward = args->backup.roll_forward;
    o.has_until_ms = args->backup.until != NULL &&
                     cli_parse_time(args->backup.until, cli_wall_ms(), &o.until_ms);
    return o;
}

static bool same_text(const char *a, const char *b)
{
    return a == NULL || b == NULL ? a == b : strcmp(a, b) == 0;
}

static bool same_options(const Kvorum__RestoreOptions *a, const Kvorum__RestoreOptions *b)
{
    return a != NULL && same_text(a->backup, b->backup) && same_text(a->topic, b->topic) &&
           same_text(a->new_name, b->new_name) && a->groups == b->groups &&
           a->skip_existing == b->skip_existing && a->copy_history == b->copy_history &&
           a->unlimited_retention == b->unlimited_retention && a->until_ms == b->until_ms &&
           a->roll_forward == b->roll_forward;
}

static int make_plan(struct cli_backup_run *run, Kvorum__RestoreOptions *options,
                     const Kvorum__RestorePlan **ret)
{
    Kvorum__RestoreRequest request = KVORUM__RESTORE_REQUEST__INIT;
    const Kvorum__RestoreResponse *got = NULL;
    request.action_case = KVORUM__RESTORE_REQUEST__ACTION_PLAN;
    request.plan = options;
    int r = cli_restore_ask(run, &request, &got);
    if (r != CLI_OK)
        return r;
    *ret = got->plan;
    if (got->plan != NULL && got->plan->backup != NULL)
        return CLI_OK;
    return cli_backup_check(run, got->error != KW_NONE ? got->error : KW_UNKNOWN_SERVER_ERROR,
                            got->message);
}

/* Both registries count their ids from 1, so records would decode without an error, but wrongly. */
static void refuse_other_schemas(struct cli_backup_run *run, const Kvorum__RestorePlan *plan)
{
    bool skips_schemas = false;
    for (size_t i = 0; i < plan->n_topics; i++)
        skips_schemas |= plan->topics[i]->skipped != NULL &&
                         same_text(plan->topics[i]->name, KC_REGISTRY_TOPIC);
    for (size_t i = 0; skips_schemas && i < plan->n_findings; i++) {
        Kvorum__RestorePlan__Finding *f = plan->findings[i];
        if (!same_text(f->kind, "schemas"))
            continue;
        f->error = true;
        f->text = kb_arena_printf(&run->arena, "%s To restore them here anyway, add --force.",
                                  cli_backup_str(f->text));
    }
}

static int show_plan(struct cli_backup_run *run, const Kvorum__RestorePlan *plan,
                     const Kvorum__RestoreOptions *options)
{
    const char *error = NULL;
    for (size_t i = 0; error == NULL && i < plan->n_findings; i++)
        error = plan->findings[i]->error ? cli_backup_str(plan->findings[i]->text) : NULL;
    if (!run->args->json)
        cli_restore_print_plan(run->args, plan, options);
    else if (error != NULL || run->args->dry_run)
        print_json(run, error != NULL ? "refused" : "planned");
    if (error == NULL)
        return CLI_OK;
    cli_error("%s: %s", run->what, run->args->json ? error : "see the errors in the plan");
    return CLI_FAILED;
}

static int start(struct cli_backup_run *run, Kvorum__RestoreOptions *options)
{
    struct restore *restore = run->arg;
    Kvorum__RestoreRequest request = KVORUM__RESTORE_REQUEST__INIT;
    Kvorum__RestoreRequest__Start begin = KVORUM__RESTORE_REQUEST__START__INIT;
    const Kvorum__RestoreResponse *got = NULL;
    begin.options = options;
    KC_SET(&begin, request_id, cli_backup_token());
    request.action_case = KVORUM__RESTORE_REQUEST__ACTION_START;
    request.start = &begin;
    int r = cli_confirm(run->args, "This restores everything in the plan into the cluster.");
    if (r == CLI_OK)
        r = call(run, &request, &got);
    if (r == CLI_OK && got->status == NULL)
        return cli_backup_check(run, KW_UNKNOWN_SERVER_ERROR,
                                "the broker's response is incomplete. Run the command again");
    if (r == CLI_OK)
        restore->id = got->status->id;
    return r;
}

static int restore_backup(struct cli_backup_run *run)
{
    struct restore *restore = run->arg;
    const struct cli_args *args = run->args;
    Kvorum__RestoreOptions options = options_of(args);
    const Kvorum__RestoreStatus *running = NULL;
    const Kvorum__RestorePlan *plan = NULL;
    int r = find_running(run, &running);
    /* The schedule may have made a later backup since the command that is being repeated. */
    if (running != NULL && running->options != NULL && args->backup.latest && !args->dry_run) {
        Kvorum__RestoreOptions repeat = options;
        repeat.backup = running->options->backup;
        options.backup = same_options(running->options, &repeat) ? repeat.backup : NULL;
    }
    if (r == CLI_OK)
        r = make_plan(run, &options, &plan);
    if (r != CLI_OK || plan == NULL)
        return r;
    options.backup = plan->backup; /* a newer backup must not take the place of the one shown */
    if (running != NULL && !args->dry_run && same_options(running->options, &options)) {
        restore->id = running->id;
    } else {
        if (options.skip_existing && !args->force)
            refuse_other_schemas(run, plan);
        restore->plan = cli_restore_plan_json(plan);
        (void)json_object_set_new(restore->plan, "until_ms",
                                  cli_number_json(options.has_until_ms, options.until_ms));
        restore->planned_topics = plan->topics_count;
        r = show_plan(run, plan, &options);
        if (r != CLI_OK || args->dry_run)
            return r;
        r = start(run, &options);
    }
    if (r == CLI_OK)
        r = cli_backup_await(run, look,
                             "the restore continues. To wait for it, repeat this command. To "
                             "cancel it: kvorum backup restore --cancel");
    return r == CLI_OK ? report(run) : r;
}

static int cancel(struct cli_backup_run *run)
{
    struct restore *restore = run->arg;
    const struct cli_args *args = run->args;
    Kvorum__RestoreRequest request = KVORUM__RESTORE_REQUEST__INIT;
    const Kvorum__RestoreResponse *got = NULL;
    int r = find_running(run, &restore->status);
    const Kvorum__RestoreStatus *s = restore->status;
    if (r != CLI_OK)
        return r;
    if (s == NULL) {
        cli_error("%s: no restore is running. See: kvorum backup status", run->what);
        return CLI_NOT_FOUND;
    }
    if (!args->json)
        cli_say(args, "%u of %u topics are complete and stay. The others are deleted.",
                s->writable_topics, s->topics);
    (void)fflush(args->out);
    request.action_case = KVORUM__RESTORE_REQUEST__ACTION_CANCEL;
    request.cancel = s->id;
    if (!args->dry_run && (r = cli_confirm(args, "This ends the restore.")) == CLI_OK)
        r = call(run, &request, &got);
    if (r == CLI_OK && got != NULL)
        restore->status = got->status;
    if (r == CLI_OK && args->json)
        print_json(run, args->dry_run ? "planned" : "cancelled");
    else if (r == CLI_OK && !args->dry_run)
        cli_say(args, "The restore is cancelled.");
    return r;
}

/* NULL if the command line is valid. */
static const char *misuse(const struct cli_args *args)
{
    const struct cli_backup_options *o = &args->backup;
    const bool chooses = o->latest || args->topics_count > 0 || args->as != NULL ||
                         o->with_groups || o->skip_existing || o->copy_history ||
                         o->unlimited_retention || o->until != NULL || o->roll_forward;
    if (args->cancel)
        return args->operands_count > 0 || chooses ? "--cancel takes no backup and no topic" : NULL;
    if (args->backup.latest == (args->operands_count > 0))
        return "give either a backup's id or --latest. List: kvorum backup ls";
    int64_t until_ms = 0;
    if (o->until != NULL && (!cli_read_time("--until", o->until, &until_ms) || until_ms == 0))
        return "--until needs a time after 1970-01-01";
    if (args->topics_count > 1)
        return "give --topic once, or leave it out to restore all topics";
    if (args->topics_count == 0 && (args->as != NULL || args->backup.with_groups))
        return "--as and --groups need --topic";
    if (args->topics_count > 0 && args->backup.skip_existing)
        return "--skip-existing is for a restore without --topic";
    return NULL;
}

int cli_backup_restore(const struct cli_args *args)
{
    struct restore restore = {0};
    if (misuse(args) != NULL) {
        cli_error("%s", misuse(args));
        return CLI_USAGE;
    }
    int r = args->cancel ? cli_backup_with(args, "cannot cancel", cancel, &restore)
                         : cli_backup_with(args, "cannot restore", restore_backup, &restore);
    json_decref(restore.plan);
    return r;
}
