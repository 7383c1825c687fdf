/* kvorum apply: read, compare, validate, ask, change, and compare again. */
#include "broker/cli/apply/apply.h"

#include "broker/admin/report/floor.h"
#include "broker/cli/apply/private.h"
#include "broker/cli/cmd/access/client.h"
#include "proto/base/scoped.h"

/* ---- output ---- */

static const struct {
    const char *json, *text;
} actions[APPLY_STEPS] = {
    [APPLY_CONFLICT] = {"conflict", "! conflict at"},
    [APPLY_ADD_DENY] = {"add_acl", "+ ACL"},
    [APPLY_ADD_ALLOW] = {"add_acl", "+ ACL"},
    [APPLY_CREATE_TOPIC] = {"create_topic", "+ topic"},
    [APPLY_ALTER_CONFIGS] = {"alter_configs", "~ topic"},
    [APPLY_ADD_PARTITIONS] = {"add_partitions", "~ partitions of"},
    [APPLY_ALTER_QUOTAS] = {"alter_quotas", "~ quotas of"},
    [APPLY_DELETE_TOPIC] = {"delete_topic", "- topic"},
    [APPLY_DELETE_USER] = {"delete_user", "- user"},
    [APPLY_REMOVE_ALLOW] = {"remove_acl", "- ACL"},
    [APPLY_REMOVE_DENY] = {"remove_acl", "- ACL"},
    [APPLY_SET_PASSWORD] = {"set_password", "~ password of"},
};

static bool is_shown(const struct cli_args *args, size_t step, const struct apply_change *c)
{
    return !apply_is_unchecked(step, c) || (!args->check && c->item->user.password != NULL);
}

static json_t *plan_json(const struct cli_args *args, const struct apply_plan *p)
{
    json_t *rows = json_array();
    for (size_t step = 0; step < APPLY_STEPS; step++) {
        for (size_t i = 0; i < p->steps[step].count; i++) {
            const struct apply_change *c = &p->steps[step].items[i];
            if (!is_shown(args, step, c))
                continue;
            json_t *edits = json_array();
            for (size_t k = 0; k < c->edits_count; k++)
                cli_row_add(edits, "{s:o, s:o, s:o}", "key", cli_text_json(c->edits[k].key), "from",
                            cli_text_json(c->edits[k].from), "to", cli_text_json(c->edits[k].to));
            cli_row_add(rows, "{s:s, s:o, s:o, s:i, s:o, s:o, s:o, s:o*}", "action",
                        actions[step].json, "name", cli_text_json(c->item->name), "file",
                        cli_text_json(c->source->path), "line", (int)c->source->line, "edits",
                        edits, "note", cli_text_json(c->note), "loss", cli_text_json(c->loss),
                        "topic_id",
                        step == APPLY_DELETE_TOPIC ? cli_uuid_json(&c->present->topic.id) : NULL);
        }
    }
    return rows;
}

static json_t *unlisted_json(const struct apply_changes *list, bool with_kind)
{
    json_t *rows = json_array();
    for (size_t i = 0; i < list->count; i++) {
        const struct apply_change *c = &list->items[i];
        cli_row_add(rows, "{s:s*, s:o, s:o, s:i}", "kind", with_kind ? c->note : NULL, "name",
                    cli_text_json(c->item->name), "file", cli_text_json(c->source->path), "line",
                    (int)c->source->line);
    }
    return rows;
}

/* The value as a file may spell it, such as 90d. */
static const char *with_unit(const char *key, const char *value, char text[32])
{
    static const struct {
        const char *suffix, *name;
        int64_t size;
    } units[] = {{".ms", "d", 86400000},     {".ms", "h", 3600000},
                 {".ms", "min", 60000},      {".bytes", "TiB", 1LL << 40},
                 {".bytes", "GiB", 1 << 30}, {".bytes", "MiB", 1 << 20}};
    const char *suffix = strrchr(key, '.');
    int64_t number = 0;
    if (suffix == NULL || !cli_parse_number(value, 1, INT64_MAX, &number))
        return value;
    for (size_t i = 0; i < sizeof(units) / sizeof(units[0]); i++) {
        if (strcmp(suffix, units[i].suffix) == 0 && number % units[i].size == 0) {
            (void)snprintf(text, 32, "%" PRId64 "%s", number / units[i].size, units[i].name);
            return text;
        }
    }
    return value;
}

static void print_change(const struct cli_args *args, size_t step, const struct apply_change *c)
{
    cli_say(args, "%s %s%s%s", actions[step].text, c->item->name, c->note != NULL ? ": " : "",
            c->note != NULL ? c->note : "");
    for (size_t i = 0; i < c->edits_count; i++) {
        const struct apply_edit *e = &c->edits[i];
        cli_say(args, "    %s: %s%s%s", e->key,
                e->from != NULL ? with_unit(e->key, e->from, (char[32]){0}) : "",
                e->from != NULL ? " -> " : "",
                e->to != NULL ? with_unit(e->key, e->to, (char[32]){0}) : "(default)");
    }
    if (c->loss != NULL)
        cli_say(args, "    LOSS: %s", c->loss);
}

static void print_plan(const struct cli_args *args, const struct apply_plan *p, FILE *out)
{
    struct cli_args to = *args;
    to.out = out;
    for (size_t i = 0; i < p->strays.count; i++)
        cli_say(&to, "? unlisted %s %s", p->strays.items[i].note, p->strays.items[i].item->name);
    for (size_t i = 0; i < p->unlisted.count; i++)
        cli_say(&to, "? unlisted ACL %s", p->unlisted.items[i].item->name);
    for (size_t step = 0; step < APPLY_STEPS; step++) {
        for (size_t i = 0; i < p->steps[step].count; i++) {
            if (is_shown(args, step, &p->steps[step].items[i]))
                print_change(&to, step, &p->steps[step].items[i]);
        }
    }
    (void)fflush(out);
}

static size_t count_unchecked(const struct apply_plan *p)
{
    const struct apply_changes *list = &p->steps[APPLY_SET_PASSWORD];
    size_t count = 0;
    for (size_t i = 0; i < list->count; i++)
        count += apply_is_unchecked(APPLY_SET_PASSWORD, &list->items[i]);
    return count;
}

static void print_outcome(const struct apply_run *run, const char *status, const char *sentence)
{
    const struct cli_args *args = run->client->args;
    const struct apply_plan *p = &run->plan;
    if (args->json)
        cli_json_print(args,
                       json_pack("{s:s, s:I, s:o, s:o, s:o, s:o, s:I}", "status", status,
                                 "differences", (json_int_t)p->drift, "changes", plan_json(args, p),
                                 "unlisted_acls", unlisted_json(&p->unlisted, false),
                                 "unlisted_names", unlisted_json(&p->strays, true), "unowned_acls",
                                 cli_number_json(!p->present.hides_acls, (int64_t)p->unowned),
                                 "unchecked_passwords", (json_int_t)count_unchecked(p)));
    else
        cli_say(args, "%zu difference%s. %s", p->drift, CLI_PLURAL(p->drift), sentence);
}

/* A grant that was deleted from the file may still be in force, and that is no match. */
static void print_match(const struct apply_run *run, const char *status, const char *match)
{
    const struct apply_plan *p = &run->plan;
    const bool only_compares = run->client->args->check || run->client->args->dry_run;
    const size_t unchecked = count_unchecked(p);
    KB_SCOPED_BUF text = {0};
    if (p->unlisted.count > 0)
        kb_buf_printf(&text, " The cluster keeps %zu unlisted ACL%s, which --prune would remove.",
                      p->unlisted.count, CLI_PLURAL(p->unlisted.count));
    if (p->unowned > 0)
        kb_buf_printf(&text,
                      " The cluster has %zu ACL%s that the files neither list nor own. For --prune "
                      "to remove such ACLs, list their resources under \"owns\", unless other "
                      "files manage them.",
                      p->unowned, CLI_PLURAL(p->unowned));
    if (p->present.hides_acls)
        kb_buf_printf(&text, " The cluster's ACLs were not compared, because that needs Describe "
                             "on the cluster.");
    if (unchecked > 0 && only_compares)
        kb_buf_printf(&text, " %zu password%s not compared.", unchecked,
                      unchecked == 1 ? " was" : "s were");
    if (text.size == 0)
        kb_buf_printf(&text, " %s", match);
    else if (p->drift > 0)
        kb_buf_append_str(&text, " The planned changes were made.");
    if (unchecked > 0 && !only_compares)
        kb_buf_printf(&text,
                      " %zu password%s rewritten unchecked, because this cluster cannot "
                      "compare passwords.",
                      unchecked, unchecked == 1 ? " was" : "s were");
    print_outcome(run, status, (const char *)text.data + 1);
}

/* ---- the run ---- */

/* Reads only the kinds that the file has, because each needs other rights. */
static int compare(struct apply_run *run)
{
    struct apply_plan *p = &run->plan;
    unsigned kinds = 0;
    p->prunes = run->client->args->access.prune;
    for (size_t kind = 0; kind < APPLY_KINDS; kind++)
        kinds |= p->wanted->lists[kind].count > 0 ? 1U << kind : 0;
    int r = apply_load(run->client, kinds, p->wanted, &p->present);
    if (r == CLI_OK)
        apply_plan_compare(p);
    return r;
}

static int make_plan(struct apply_run *run)
{
    int r = compare(run);
    return r == CLI_OK ? apply_find_losses(run) : r;
}

static int validate(struct apply_run *run)
{
    int r = apply_validate(run);
    bool refused = false;
    /* The loss that was worked out from an invalid value means nothing. */
    bool refuses_loss = r == CLI_OK && !run->client->args->accept_loss;
    for (size_t step = 0; step < APPLY_STEPS; step++) {
        for (size_t i = 0; i < run->plan.steps[step].count; i++) {
            const struct apply_change *c = &run->plan.steps[step].items[i];
            if (step == APPLY_CONFLICT)
                cli_error("%s: %s", apply_where(run, c), c->note);
            else if (c->loss != NULL && refuses_loss)
                cli_error("%s: %s. If that is intended, add --accept-loss", apply_where(run, c),
                          c->loss);
            else
                continue;
            refused = true;
        }
    }
    if (r == CLI_OK)
        r = apply_guard(run);
    return r == CLI_OK && refused ? CLI_FAILED : r;
}

/* The question may stay open for hours, and the answer holds only for the plan that was shown. */
static int confirm(const struct apply_run *run)
{
    const struct cli_args *args = run->client->args;
    struct apply_run now = *run;
    int r = cli_confirm(args, "This makes the changes above.");
    if (r != CLI_OK || args->yes)
        return r;
    apply_plan_init(&now.plan, run->plan.wanted);
    r = make_plan(&now);
    json_auto_t *shown = plan_json(args, &run->plan);
    json_auto_t *current = plan_json(args, &now.plan);
    if (r == CLI_OK && !json_equal(shown, current)) {
        cli_error("the cluster has changed since the plan was shown. Run the command again");
        r = CLI_FAILED;
    }
    apply_plan_release(&now.plan);
    return r;
}

/* Apache Kafka's brokers show a change some time after it was made. */
static int verify(const struct apply_run *run)
{
    struct cli_client *c = run->client;
    uint64_t deadline_ms = cli_now_ms() + (uint64_t)c->args->timeout_ms;
    int r = CLI_OK;
    for (bool differs = true; r == CLI_OK && differs;) {
        struct apply_run now = *run;
        apply_plan_init(&now.plan, run->plan.wanted);
        r = compare(&now);
        differs = now.plan.drift > 0;
        if (differs && (cli_now_ms() >= deadline_ms || !cli_client_pause(c))) {
            cli_error("these differences remain:");
            print_plan(c->args, &now.plan, stderr);
            r = CLI_TIMEOUT;
        }
        apply_plan_release(&now.plan);
    }
    return r;
}

/* Warns of deleted users that are still connected. Apache Kafka is skipped, because it cannot list
 * connections. */
static void warn_of_deleted_users(const struct apply_run *run)
{
    const struct apply_changes *deleted = &run->plan.steps[APPLY_DELETE_USER];
    if (deleted->count == 0 || !cli_is_kvorum(run->client, run->arena))
        return;
    for (size_t i = 0; i < deleted->count; i++)
        cli_user_warn_if_connected(run->client->args, deleted->items[i].item->name);
}

static bool rotates(const struct apply_change *c)
{
    return c->present != NULL && c->present->user.compared == APPLY_PASSWORD_DIFFERS;
}

/* Also names the connections that outlast a changed password. */
static int send_and_verify(struct apply_run *run)
{
    const struct apply_changes *set = &run->plan.steps[APPLY_SET_PASSWORD];
    struct cli_client_nodes nodes;
    bool lists = false;
    for (size_t i = 0; i < set->count; i++)
        lists |= rotates(&set->items[i]);
    if (lists)
        cli_user_list_connections(run->client->args, &nodes);
    int r = apply_send(run);
    for (size_t i = 0; r == CLI_OK && i < set->count; i++) {
        if (rotates(&set->items[i]))
            cli_user_warn_of_old_password(&nodes, set->items[i].item->name);
    }
    if (lists)
        cli_client_nodes_release(&nodes);
    return r == CLI_OK && run->plan.drift > 0 ? verify(run) : r;
}

static int carry_out(struct apply_run *run)
{
    const struct cli_args *args = run->client->args;
    const struct apply_changes *set = &run->plan.steps[APPLY_SET_PASSWORD];
    bool differs = run->plan.drift > 0;
    bool writes = differs;
    size_t unchecked = args->check || args->dry_run ? count_unchecked(&run->plan) : 0;
    for (size_t i = 0; i < set->count; i++)
        writes |= is_shown(args, APPLY_SET_PASSWORD, &set->items[i]);
    if (!args->json || !(args->yes || args->check || args->dry_run))
        print_plan(args, &run->plan, args->json ? stderr : args->out);
    if (unchecked > 0)
        cli_error("the comparison leaves out %zu password%s. It needs the password-file, Alter on "
                  "the cluster, and Kvorum with kvorum.version 14",
                  unchecked, CLI_PLURAL(unchecked));
    if (!writes) {
        print_match(run, "unchanged", "The cluster matches the file.");
        return CLI_OK;
    }
    if (args->check) {
        print_outcome(run, "drift", "The cluster differs from the file.");
        return CLI_UNHEALTHY;
    }
    int r = validate(run);
    if (r != CLI_OK || args->dry_run) {
        print_outcome(run, r == CLI_OK ? "planned" : "refused", "Nothing was changed.");
        return r;
    }
    r = confirm(run);
    if (r != CLI_OK)
        return r;
    r = send_and_verify(run);
    if (r == CLI_OK)
        warn_of_deleted_users(run);
    if (r != CLI_OK)
        print_outcome(run, "incomplete",
                      "Some changes may have been made. Run the command again to make the rest.");
    else
        print_match(run, differs ? "applied" : "unchanged", "The cluster now matches the file.");
    return r;
}

int cli_apply(struct cli_client *c, struct kb_arena *arena)
{
    const struct cli_args *args = c->args;
    struct apply_run run = {.client = c, .arena = arena};
    struct apply_state wanted;
    int r = CLI_USAGE;
    apply_state_init(&wanted);
    apply_plan_init(&run.plan, &wanted);
    if (args->check && (args->dry_run || args->yes))
        cli_error("--check only compares, so it does not go with --dry-run or --yes");
    else
        r = apply_read_sources(args, &wanted);
    if (r == CLI_OK)
        r = make_plan(&run);
    if (r == CLI_OK)
        r = apply_check_doubts(&run.plan);
    if (r == CLI_OK)
        r = carry_out(&run);
    apply_plan_release(&run.plan);
    apply_state_release(&wanted);
    return r;
}
