/* kvorum mirror create: a broker checks the source, and the operator confirms what it found. */
#include <errno.h>

#include "broker/cli/cmd/mirror/mirror.h"
#include "proto/base/scoped.h"
#include "proto/cluster/field.h"
#include "proto/cluster/registry.h"

enum { CHECK_MS = 70000, USERS_NAMED_MAX = 20 }; /* a broker gives up after a minute */

int cli_mirror_check(struct cli_mirror_run *run, const Kvorum__MirrorSettings *s,
                     const Kvorum__MirrorCheckResponse **ret)
{
    Kvorum__MirrorSourceRequest request = KVORUM__MIRROR_SOURCE_REQUEST__INIT;
    Kvorum__MirrorCheckRequest asked = KVORUM__MIRROR_CHECK_REQUEST__INIT;
    struct cli_request r = {.node_id = CLI_ANY_NODE, .message = &request.base};
    asked.name = kc_str(run->name);
    asked.source = s->source;
    asked.topics = s->topics;
    asked.groups = s->groups;
    asked.exclude_topics = s->exclude_topics;
    asked.exclude_groups = s->exclude_groups;
    asked.start_ms = s->start_ms;
    asked.has_start_ms = s->start_ms != 0;
    asked.has_acls = asked.acls = s->acls;
    KC_SET(&asked, acls_by_default,
           run->mirror == NULL && s->reverses_ms == 0 && !s->acls && !run->args->mirror.no_acls);
    asked.has_wide_acls = asked.wide_acls = s->wide_acls;
    request.action_case = KVORUM__MIRROR_SOURCE_REQUEST__ACTION_CHECK;
    request.check = &asked;
    run->client.deadline_ms = cli_now_ms() + (uint64_t)cli_mirror_timeout_ms(run, CHECK_MS);
    int code = cli_private_call(&run->client, &run->arena, "cannot check the source", &r);
    if (code != CLI_OK)
        return code;
    *ret = ((const Kvorum__MirrorSourceResponse *)r.response)->check;
    r.result = -EPROTO;
    return *ret != NULL ? CLI_OK : cli_client_fail(&run->client, "cannot check the source", &r);
}

static json_t *topic_json(const Kvorum__MirrorCheckResponse__Topic *t)
{
    return json_pack("{s:o, s:i, s:i, s:i, s:o, s:o, s:b, s:o}", "name", cli_text_json(t->name),
                     "partitions", t->partitions, "source_replication_factor",
                     t->source_replication_factor, "replication_factor", t->replication_factor,
                     "size_bytes", cli_number_json(t->has_size_bytes, t->size_bytes), "records",
                     cli_number_json(t->has_records, t->records), "compacted", t->compacted,
                     "skipped", cli_text_json(t->skipped));
}

static void print_json(const struct cli_mirror_run *run, const Kvorum__MirrorCheckResponse *found,
                       bool copies_acls, const char *status)
{
    json_t *topics = json_array();
    json_t *users = json_array();
    json_t *findings = json_array();
    for (size_t i = 0; i < found->n_topics; i++)
        (void)json_array_append_new(topics, topic_json(found->topics[i]));
    for (size_t i = 0; i < found->n_missing_users; i++)
        (void)json_array_append_new(users, cli_str_json(cli_bytes_str(found->missing_users[i])));
    for (size_t i = 0; i < found->n_findings; i++) {
        const Kvorum__MirrorCheckResponse__Finding *f = found->findings[i];
        cli_row_add(findings, "{s:s, s:o, s:o}", "severity", f->error ? "error" : "warning", "kind",
                    cli_text_json(f->kind), "text", cli_text_json(f->text));
    }
    cli_json_print(
        run->args,
        json_pack("{s:o, s:s, s:o, s:o, s:I, s:o, s:I, s:I, s:I, s:o, s:o, s:o, s:o, s:b}",
                  "mirror", cli_text_json(run->name), "status", status, "source_cluster_id",
                  cli_text_json(found->cluster_id), "source_version", cli_text_json(found->version),
                  "source_brokers", (json_int_t)found->brokers, "topics", topics, "hidden_topics",
                  (json_int_t)found->hidden_topics, "groups", (json_int_t)found->groups, "acls",
                  (json_int_t)found->acls, "needed_bytes",
                  cli_number_json(found->has_needed_bytes, found->needed_bytes), "free_bytes",
                  cli_number_json(found->has_free_bytes, found->free_bytes), "missing_users", users,
                  "findings", findings, "copies_acls", copies_acls));
}

/* Returns how many would be copied. */
static size_t print_topics(struct cli_mirror_run *run, const Kvorum__MirrorCheckResponse *found)
{
    static const struct cli_column columns[] = {
        {"TOPIC", "name"},
        {">PARTITIONS", "partitions"},
        {">REPLICAS", "replication_factor"},
        {">RECORDS", "records", .absent = "?"},
        {">SIZE", "size_bytes", cli_cell_bytes, .absent = "?"},
        {"NOTE", .absent = ""},
        {NULL}};
    json_t *rows = json_array();
    size_t copied = 0;
    for (size_t i = 0; i < found->n_topics; i++) {
        const Kvorum__MirrorCheckResponse__Topic *t = found->topics[i];
        json_t *row = cli_row_add(rows, "o", topic_json(t));
        copied += t->skipped == NULL;
        if (t->skipped != NULL)
            cli_row_cell(run->args, row, "NOTE", "skipped: %s", t->skipped);
        else if (t->compacted)
            cli_row_cell(run->args, row, "NOTE", "compacted");
        cli_row_color(run->args, row, t->skipped != NULL ? CLI_YELLOW : CLI_PLAIN);
    }
    cli_rows_print(run->args, rows, columns);
    return copied;
}

static void print_users(struct cli_mirror_run *run, const Kvorum__MirrorCheckResponse *found)
{
    KB_SCOPED_BUF names = {0};
    for (size_t i = 0; i < found->n_missing_users && i < USERS_NAMED_MAX; i++)
        kb_buf_printf(&names, "%s%s", i > 0 ? ", " : "",
                      cli_mirror_text(run, cli_bytes_str(found->missing_users[i])));
    if (found->n_missing_users > USERS_NAMED_MAX)
        kb_buf_printf(&names, " and %zu more; see -o json",
                      found->n_missing_users - USERS_NAMED_MAX);
    if (names.size > 0)
        cli_say(run->args, "users that do not exist here: %.*s", (int)names.size,
                (const char *)names.data);
}

static void print_plan(struct cli_mirror_run *run, const Kvorum__MirrorSettings *s,
                       const Kvorum__MirrorCheckResponse *found)
{
    const struct cli_args *args = run->args;
    cli_say(args, "source: %.*s, cluster %.*s, %u broker%s", CLI_STR(kw_str_of(found->version)),
            CLI_STR(kw_str_of(found->cluster_id)), found->brokers, found->brokers == 1 ? "" : "s");
    size_t topics = print_topics(run, found);
    if (found->hidden_topics > 0)
        cli_say(args, "not shown: %u topic%s that you may not describe here", found->hidden_topics,
                found->hidden_topics == 1 ? "" : "s");
    cli_say(args, "to copy: %zu topic%s, %u group%s, %s", topics, topics == 1 ? "" : "s",
            found->groups, found->groups == 1 ? "" : "s",
            s->acls
                ? kb_arena_printf(&run->arena, "%u ACL%s", found->acls, found->acls == 1 ? "" : "s")
                : "no ACLs");
    cli_say(args, "disk space: %s needed with all replicas, %s free",
            found->has_needed_bytes ? CLI_BYTES_TEXT((uint64_t)found->needed_bytes) : "?",
            found->has_free_bytes ? CLI_BYTES_TEXT((uint64_t)found->free_bytes) : "?");
    if (s->start_ms != 0)
        cli_say(args, "not copied: the records before the start, except those of compacted topics");
    print_users(run, found);
    for (size_t i = 0; i < found->n_findings; i++) {
        const Kvorum__MirrorCheckResponse__Finding *f = found->findings[i];
        cli_print_colored(args, f->error ? CLI_RED : CLI_YELLOW, f->error ? "error" : "warning");
        cli_say(args, ": %.*s", CLI_STR(kw_str_of(f->text)));
    }
    (void)fflush(args->out);
}

static int request_creation(struct cli_mirror_run *run, Kvorum__MirrorSettings *settings,
                            const char *source_cluster_id)
{
    Kvorum__MirrorRequest request = KVORUM__MIRROR_REQUEST__INIT;
    settings->source_cluster_id = kc_str(source_cluster_id);
    request.action_case = KVORUM__MIRROR_REQUEST__ACTION_CREATE;
    request.create = settings;
    return cli_mirror_change(run, &request);
}

/* Both registries count their ids from 1, so records would decode without an error, but wrongly.
 * The broker only warns, because a reversal asks it too, and then replaces the topic. */
static void refuse_other_schemas(const Kvorum__MirrorCheckResponse *found)
{
    bool selects_schemas = false;
    for (size_t i = 0; i < found->n_topics; i++)
        selects_schemas |= kw_str_is(kw_str_of(found->topics[i]->name), KC_REGISTRY_TOPIC);
    for (size_t i = 0; selects_schemas && i < found->n_findings; i++)
        found->findings[i]->error |= kw_str_is(kw_str_of(found->findings[i]->kind), "schemas");
}

int cli_mirror_judge(struct cli_mirror_run *run, const Kvorum__MirrorSettings *s,
                     const Kvorum__MirrorCheckResponse *found)
{
    size_t errors = 0;
    refuse_other_schemas(found);
    if (!run->args->json)
        print_plan(run, s, found);
    for (size_t i = 0; i < found->n_findings; i++)
        errors += found->findings[i]->error != 0;
    if (errors == 0 || run->args->force)
        return CLI_OK;
    cli_error("%s: the check found %zu error%s. Correct that, or add --force to copy what can be "
              "copied",
              run->what, errors, errors == 1 ? "" : "s");
    return CLI_FAILED;
}

/* The controller accepts the same settings again, and refuses others. */
static int create_again(struct cli_mirror_run *run, Kvorum__MirrorSettings *settings)
{
    int r = request_creation(run, settings, run->mirror->settings->source_cluster_id);
    if (r == CLI_OK && run->args->json)
        cli_json_print(run->args, json_pack("{s:s, s:s}", "mirror", run->name, "status", "exists"));
    else if (r == CLI_OK)
        cli_say(run->args, "mirror %s already exists. See: %s", run->name,
                KW_COMMAND("kvorum mirror status %s", run->name));
    return r;
}

static int create(struct cli_mirror_run *run)
{
    const struct cli_args *args = run->args;
    const Kvorum__MirrorCheckResponse *found = NULL;
    Kvorum__MirrorSettings settings;
    int r = cli_mirror_read_settings(run, &settings);
    if (r != CLI_OK)
        return r;
    KC_SET(&settings, throttle_bytes, (uint64_t)args->throttle);
    if (run->mirror != NULL && !args->mirror.no_acls && !settings.acls) /* as by default before */
        KC_SET(&settings, acls, run->mirror->settings->acls);
    if (run->mirror != NULL && !args->dry_run)
        return create_again(run, &settings);
    r = cli_mirror_check(run, &settings, &found);
    if (r != CLI_OK || found == NULL)
        return r;
    if (found->copies_acls)
        KC_SET(&settings, acls, true);
    r = cli_mirror_judge(run, &settings, found);
    if (r == CLI_OK && !args->dry_run)
        r = cli_confirm(args, "This starts the copy. The source is only read.");
    if (r == CLI_OK && !args->dry_run)
        r = request_creation(run, &settings, found->cluster_id);
    if (args->json)
        print_json(run, found, settings.acls,
                   r != CLI_OK     ? "refused"
                   : args->dry_run ? "planned"
                                   : "created");
    else if (r == CLI_OK && !args->dry_run)
        cli_say(args, "mirror %s is created. See: %s", run->name,
                KW_COMMAND("kvorum mirror status %s --watch", run->name));
    return r;
}

int cli_mirror_create(const struct cli_args *args)
{
    if (args->mirror.source == NULL)
        cli_error("give the brokers to copy from, as in: --source kafka-1:9092,kafka-2:9092");
    else if (args->mirror.no_acls && (args->mirror.acls || args->mirror.wide_acls))
        cli_error("--no-acls does not go with --acls or --wide-acls");
    else
        return cli_mirror_with(args, "cannot create the mirror", false, create, NULL);
    return CLI_USAGE;
}
