/* kvorum mirror reverse. Each step leaves its result in the metadata of one cluster, and the
 * command derives the next one from there, so it may end at any time and be repeated:
 *
 * 1. There: create the new mirror, which prepares, and fence the topics.
 * 2. Here: promote, unless the mirror was failed over.
 * 3. There: delete the groups, make each topic a copy, and start the new mirror.
 * 4. Here: retire the old mirror. Wait until the new one has copied the groups. */
#include "broker/cli/cmd/mirror/reverse.h"

#include <stdlib.h>

#include "broker/admin/util/capture.h"
#include "broker/cli/cmd/access/credentials.h"
#include "broker/admin/report/levels.h"
#include "proto/base/assert.h"
#include "proto/base/scoped.h"
#include "proto/cluster/field.h"

static int await(struct cli_reversal *r, int (*look)(void *, struct kb_buf *))
{
    const struct cli_wait w = {.look = look,
                               .arg = r,
                               .quiet = r->here->args->quiet,
                               .deadline_ms = cli_now_ms() +
                                              (uint64_t)cli_mirror_timeout_ms(r->here, INT64_MAX),
                               .prefix = "still ",
                               .farewell = "to continue, repeat this command"};
    return cli_progress_await(&r->line, w);
}

static int act(struct cli_mirror_run *side, Kvorum__MirrorRequest__ActionCase action)
{
    Kvorum__MirrorRequest request = KVORUM__MIRROR_REQUEST__INIT;
    request.action_case = action;
    request.start = true; /* shares its place with the other flags */
    return cli_mirror_change(side, &request);
}

/* The mirror there, if this reversal has created it. */
static const Kvorum__MirrorStatus *successor(const struct cli_reversal *r)
{
    const Kvorum__MirrorStatus *m = r->there->mirror;
    return m != NULL && m->settings->reverses_ms == r->settings->reverses_ms ? m : NULL;
}

static void report(const struct cli_reversal *r, json_t *rows, const char *status)
{
    const struct cli_args *args = r->here->args;
    json_auto_t *list = json_array();
    for (void *it = json_object_iter(r->left_out); it != NULL;
         it = json_object_iter_next(r->left_out, it)) {
        (void)json_array_append(list, json_object_iter_value(it));
        if (!args->json)
            cli_say(args, "left out: %s: %s", json_object_iter_key(it),
                    json_string_value(json_object_get(json_object_iter_value(it), "reason")));
    }
    if (args->json && status != NULL)
        cli_json_print(args, json_pack("{s:s, s:s, s:O, s:O}", "mirror", r->here->name, "status",
                                       status, "topics", rows, "left_out", list));
    (void)fflush(args->out);
}

/* ---- the steps ---- */

/* Only its plan is shown. */
static int promote(const struct cli_reversal *r, bool dry_run)
{
    struct cli_args args = *r->here->args;
    KB_SCOPED_BUF text = {0};
    if (r->here->mirror->phase == CLI_MIRROR_ENDED)
        return CLI_OK;
    FILE *hidden = cli_capture(&text);
    args.yes = true;
    args.dry_run = dry_run;
    args.out = dry_run && !args.json ? args.out : hidden;
    int code = cli_mirror_promote(&args);
    (void)fclose(hidden);
    return code;
}

static int create_successor(struct cli_reversal *r)
{
    Kvorum__MirrorRequest request = KVORUM__MIRROR_REQUEST__INIT;
    request.action_case = KVORUM__MIRROR_REQUEST__ACTION_CREATE;
    request.create = r->settings;
    if (successor(r) != NULL)
        return CLI_OK;
    int code = r->there->mirror != NULL ? act(r->there, KVORUM__MIRROR_REQUEST__ACTION_REMOVE)
                                        : CLI_OK;
    return code == CLI_OK ? cli_mirror_change(r->there, &request) : code;
}

static int look_at_promoted(void *arg, struct kb_buf *ret_why)
{
    const struct cli_reversal *r = arg;
    int code = cli_reversal_survey(arg, ret_why);
    if (code != CLI_OK || r->here->mirror->phase == CLI_MIRROR_ENDED)
        return code;
    kb_buf_append_str(ret_why, "waiting: the brokers here have not confirmed the promotion");
    return CLI_WAITING;
}

static size_t count_action(const json_t *rows, const char *action)
{
    size_t count = 0;
    for (size_t i = 0; i < json_array_size(rows); i++)
        count += strcmp(json_string_value(json_object_get(json_array_get(rows, i), "action")),
                        action) == 0;
    return count;
}

/* Replaces the rows that the operator has confirmed by those that it carries out. */
static int rewind_topics(struct cli_reversal *r, json_t *rows)
{
    int code = await(r, look_at_promoted);
    if (code == CLI_OK)
        code = cli_reversal_check_losses(r);
    if (code != CLI_OK)
        return code;
    json_t *final = cli_reversal_rows(r);
    if (count_action(final, "replace") > count_action(rows, "replace") ||
        count_action(final, "truncate") > count_action(rows, "truncate")) {
        cli_reversal_print(r, final);
        (void)fflush(r->here->args->out);
        code = cli_confirm(r->here->args, "The logs have changed, and more goes to the trash.");
    }
    (void)json_array_clear(rows);
    (void)json_array_extend(rows, final);
    json_decref(final);
    for (size_t i = 0; i < r->here->mirror->n_topics && code == CLI_OK; i++) {
        Kvorum__MirrorRequest request = KVORUM__MIRROR_REQUEST__INIT;
        request.action_case = KVORUM__MIRROR_REQUEST__ACTION_REWIND;
        request.rewind = &r->topics[i].plan.rewind;
        if (request.rewind->has_topic_id)
            code = cli_mirror_change(r->there, &request);
    }
    return code;
}

static int switch_sides(struct cli_reversal *r, json_t *rows)
{
    int code = create_successor(r);
    if (code != CLI_OK)
        return code;
    r->fences = true;
    code = await(r, cli_reversal_survey);
    if (code == CLI_OK)
        code = promote(r, false);
    if (code == CLI_OK)
        code = await(r, look_at_promoted);
    if (code == CLI_OK && !r->here->args->json)
        cli_say(r->here->args, "The topics are writable here. Use this cluster's address.");
    (void)fflush(r->here->args->out);
    if (code == CLI_OK)
        code = cli_reversal_find_groups(r);
    if (code == CLI_OK)
        code = await(r, cli_reversal_delete_groups);
    if (code == CLI_OK)
        code = rewind_topics(r, rows);
    if (code == CLI_OK)
        code = act(r->there, KVORUM__MIRROR_REQUEST__ACTION_START);
    if (code != CLI_OK)
        cli_error("the reversal is unfinished, and the old primary refuses writes. Repeat: %s",
                  KW_COMMAND("kvorum mirror reverse %s", r->here->name));
    return code;
}

static int show_plan(struct cli_reversal *r, json_t *rows)
{
    int code = cli_reversal_check(r);
    if (code == CLI_OK)
        code = promote(r, true);
    if (code == CLI_OK)
        code = await(r, cli_reversal_survey);
    if (code == CLI_OK)
        code = cli_reversal_find_groups(r);
    if (code != CLI_OK)
        return code;
    json_auto_t *planned = cli_reversal_rows(r);
    (void)json_array_extend(rows, planned);
    cli_reversal_print(r, rows);
    report(r, rows, r->here->args->dry_run ? "planned" : NULL);
    return cli_reversal_check_losses(r);
}

/* Each leader compares its last batch with this cluster's before it copies. */
static bool is_proved(const Kvorum__MirrorStatus *m)
{
    bool proved = true;
    for (size_t i = 0; i < m->n_topics; i++) {
        for (size_t k = 0; k < m->topics[i]->n_partitions; k++)
            proved &= !m->topics[i]->partitions[k]->unproved;
    }
    return proved;
}

static int look_at_copy(void *arg, struct kb_buf *ret_why)
{
    struct cli_reversal *r = arg;
    const Kvorum__MirrorStatus *m = cli_mirror_reload(r->there) ? successor(r) : NULL;
    kb_buf_append_str(ret_why, "waiting: the old primary has not begun to copy");
    if (m == NULL || m->reversal == CLI_REVERSAL_PREPARING)
        return CLI_WAITING;
    const struct cli_copy_progress p = cli_mirror_progress(m);
    if (p.halted > 0 || m->paused || m->phase == CLI_MIRROR_ENDED) {
        cli_progress_end(&r->line);
        cli_error("the mirror is reversed, but its state is %s. On the old primary, see: %s",
                  cli_mirror_state(m), KW_COMMAND("kvorum mirror status %s", m->name));
        return CLI_FAILED;
    }
    if (cli_mirror_error(m) == NULL)
        return p.unreported + p.stale == 0 && is_proved(m)
                   ? cli_reversal_look_at_offsets(r, ret_why)
                   : CLI_WAITING;
    kb_buf_printf(ret_why, ": %s", cli_mirror_text(r->here, kw_str_of(cli_mirror_error(m))));
    return CLI_WAITING;
}

static int finish(struct cli_reversal *r, json_t *rows)
{
    const struct cli_args *args = r->here->args;
    Kvorum__MirrorRequest request = KVORUM__MIRROR_REQUEST__INIT;
    request.action_case = KVORUM__MIRROR_REQUEST__ACTION_RETIRE;
    request.retire = r->settings->reverses_ms;
    int code = args->dry_run ? CLI_OK : cli_mirror_change(r->here, &request);
    if (code == CLI_OK && !args->dry_run)
        code = await(r, look_at_copy);
    if (code != CLI_OK)
        return code;
    report(r, rows, "reversed");
    if (!args->json)
        cli_say(args, "Mirror %s is reversed. On %s, see: %s", r->here->name,
                r->there->args->bootstrap, KW_COMMAND("kvorum mirror status %s", r->here->name));
    bool may_have_lost = count_action(rows, "truncate") + count_action(rows, "replace") > 0;
    for (size_t i = 0; i < r->here->mirror->n_topics; i++) /* in an earlier run */
        may_have_lost |= r->here->mirror->topics[i]->failed_over;
    if (!args->json && may_have_lost)
        cli_say(args, "For records that only it had, see there: kvorum trash ls, kvorum stray ls");
    return CLI_OK;
}

/* ---- the two clusters ---- */

static int read_cluster_id(struct cli_mirror_run *side, const char **ret)
{
    int code = cli_need_member(&side->cluster, side->what);
    cli_client_renew(&side->client);
    if (code == CLI_OK)
        code = cli_refresh_for(&side->client, side->what, NULL, 0);
    *ret = code == CLI_OK ? cli_mirror_text(side, side->client.metadata->cluster_id) : "";
    return code;
}

/* NULL if the reversal can begin or continue. */
static const char *obstacle(const struct cli_reversal *r, const char *id_there)
{
    const Kvorum__MirrorStatus *m = r->here->mirror;
    const Kvorum__MirrorStatus *other = r->there->mirror;
    if (!kw_str_is(kw_str_of(m->settings->source_cluster_id), id_there))
        return "another cluster responds at the source's address. Give the old primary's with "
               "--source. If that was rebuilt, run `kvorum mirror create` there instead";
    if (m->reversal == CLI_REVERSAL_PREPARING)
        return "a reversal to the other cluster is unfinished. Repeat the command there";
    if (m->reversal == CLI_REVERSAL_RETIRED && successor(r) == NULL)
        return "it has been reversed before, and the other cluster has removed its mirror since";
    if (other != NULL && successor(r) == NULL && other->created_ms != m->settings->reverses_ms)
        return "the old primary has another mirror of this name. Remove that one first";
    if (m->hidden_topics > 0)
        return "it has topics that you may not describe";
    return m->paused ? "it is paused. Resume it or fail over first" : NULL;
}

static int reverse(struct cli_mirror_run *there)
{
    struct cli_reversal *r = there->arg;
    const struct cli_args *args = r->here->args;
    const char *id = NULL;
    r->there = there;
    int code = read_cluster_id(there, &id);
    if (code != CLI_OK)
        return code;
    if (obstacle(r, id) != NULL) {
        cli_error("%s: %s", r->here->what, obstacle(r, id));
        return CLI_FAILED;
    }
    if (there->mirror != NULL && (args->mirror.address == NULL || successor(r) != NULL))
        r->settings->source =
            kc_str(cli_mirror_text(there, kw_str_of(there->mirror->settings->source)));
    bool has_started = successor(r) != NULL && successor(r)->reversal != CLI_REVERSAL_PREPARING;
    json_auto_t *rows = json_array();
    if (!has_started)
        code = show_plan(r, rows);
    if (code == CLI_OK && !has_started && !args->dry_run) {
        code = cli_confirm(args, "This makes the old primary the standby of this cluster.");
        if (code == CLI_OK)
            code = switch_sides(r, rows);
    }
    if (code == CLI_OK && (has_started || !args->dry_run))
        code = finish(r, rows);
    return code;
}

/* The same selection in the other direction. It outlives a reload. */
static Kvorum__MirrorSettings *turn_settings(struct cli_mirror_run *here, const char *cluster_id)
{
    const struct cli_args *args = here->args;
    struct kb_buf packed = {0};
    ProtobufCMessage *copy = NULL;
    (void)kc_pack(&packed, &here->mirror->settings->base);
    int result = kc_unpack(&kvorum__mirror_settings__descriptor, &here->arena,
                           kb_view_of(packed.data, packed.size), packed.size, &copy);
    KB_ASSERT(result == 0);
    kb_buf_release(&packed);
    Kvorum__MirrorSettings *s = (Kvorum__MirrorSettings *)copy;
    s->source = kc_str(args->mirror.address != NULL ? args->mirror.address : args->bootstrap);
    s->source_cluster_id = kc_str(cluster_id);
    s->has_start_ms = false;
    s->start_ms = 0;
    KC_SET(s, reverses_ms, here->mirror->created_ms);
    return s;
}

static int reach(const struct cli_args *there)
{
    struct cli_cluster cluster = {0};
    int code = cli_cluster_await(there, false, cli_now_ms() + (uint64_t)there->timeout_ms,
                                 &cluster);
    cli_cluster_release(&cluster);
    if (code != CLI_OK)
        cli_error("a reversal needs the old primary, which must be Kvorum. --source and "
                  "--source-config say how to reach it. While it is down, use `kvorum mirror "
                  "failover`");
    return code;
}

static int connect_there(struct cli_mirror_run *here)
{
    const struct cli_mirror_options *options = &here->args->mirror;
    struct cli_args args = *here->args;
    const char *id = NULL;
    int code = read_cluster_id(here, &id);
    if (code != CLI_OK)
        return code;
    struct cli_reversal r = {.here = here,
                             .settings = turn_settings(here, id),
                             .groups = json_array(),
                             .left_out = json_object()};
    kb_arena_init(&r.arena, CLI_ARENA_BYTES);
    args.bootstrap = options->source != NULL
                         ? options->source
                         : cli_mirror_text(here, kw_str_of(here->mirror->settings->source));
    cli_args_mark(&args, CLI_AT(bootstrap));
    if (options->source_config != NULL) {
        memset(args.login, 0, sizeof(args.login));
        args.login[CLI_LOGIN_CONFIG] = options->source_config;
        code = cli_credentials_load(&args, NULL);
    }
    if (code == CLI_OK)
        code = reach(&args);
    if (code == CLI_OK)
        code = cli_mirror_with(&args, "cannot make the old primary a standby", false, reverse, &r);
    if (options->source_config != NULL)
        (void)cli_security_free(args.security);
    json_decref(r.groups);
    json_decref(r.offsets);
    json_decref(r.left_out);
    kb_arena_release(&r.arena);
    return code;
}

int cli_mirror_reverse(const struct cli_args *args)
{
    return cli_mirror_with(args, "cannot reverse the mirror", true, connect_there, NULL);
}
