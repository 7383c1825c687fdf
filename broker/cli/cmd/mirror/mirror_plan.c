/* Asks the source what only it knows before a promotion: the groups that the promotion affects or
 * hands over, and whether topics have been used there since an earlier promotion. */
#include "broker/cli/cmd/mirror/mirror.h"
#include "proto/cluster/field.h"

enum { PATIENCE_MS = 60000 };

static const Kvorum__MirrorInventoryResponse nothing = KVORUM__MIRROR_INVENTORY_RESPONSE__INIT;

static const Kvorum__MirrorInventoryResponse *found_of(const struct cli_mirror_plan *plan)
{
    return plan->found != NULL ? plan->found : &nothing;
}

/* Whether the plan needs the source's inventory. A first promotion of all topics does not, because
 * it leaves no group behind. */
static bool needs_source(const struct cli_mirror_run *run)
{
    const Kvorum__MirrorStatus *m = run->mirror;
    if (run->args->mirror.group_pattern != NULL)
        return true;
    if (m->sync != NULL && m->sync->access != NULL && m->sync->access->switched)
        return true;
    for (size_t i = 0; m->reversal != CLI_REVERSAL_RETIRED && i < m->n_topics; i++) {
        const Kvorum__MirrorTopicStatus *t = m->topics[i];
        if (cli_mirror_selects(run, t->name) && !t->failed_over &&
            (t->state == CLI_COPY_WRITABLE ||
             (t->state == CLI_COPY_COPYING && run->topics != NULL)))
            return true;
    }
    return false;
}

static void ask(struct cli_mirror_run *run, struct cli_mirror_plan *ret)
{
    CLI_GAPS_EXCUSED;      /* the plan has the error */
    enum { ATTEMPTS = 3 }; /* few, because the source may be gone for good */
    Kvorum__MirrorSourceRequest message = KVORUM__MIRROR_SOURCE_REQUEST__INIT;
    Kvorum__MirrorInventoryRequest q = KVORUM__MIRROR_INVENTORY_REQUEST__INIT;
    q.name = kc_str(run->name);
    q.topics = kc_str(run->args->mirror.topic_pattern);
    q.groups = kc_str(run->args->mirror.group_pattern);
    KC_SET(&q, plan, true);
    q.has_no_topics = q.no_topics = run->has_no_topics;
    message.action_case = KVORUM__MIRROR_SOURCE_REQUEST__ACTION_INVENTORY;
    message.inventory = &q;
    run->client.deadline_ms = cli_now_ms() + (uint64_t)cli_mirror_timeout_ms(run, PATIENCE_MS);
    for (int i = 0; i < ATTEMPTS && (i == 0 || cli_client_pause(&run->client)); i++) {
        struct cli_request r = {.message = &message.base, .patient = true};
        int result = cli_client_ask(&run->client, &run->arena, &r);
        const Kvorum__MirrorSourceResponse *got = r.response;
        if (got != NULL && got->inventory != NULL && got->inventory->promoted != NULL) {
            *ret = (struct cli_mirror_plan){.found = got->inventory};
            return;
        }
        ret->error = got == NULL            ? cli_result_text(result)
                     : got->message != NULL ? cli_mirror_text(run, kw_str_of(got->message))
                                            : "the response is incomplete";
    }
}

int cli_mirror_plan_read(struct cli_mirror_run *run, struct cli_mirror_plan *ret)
{
    bool has_groups = run->args->mirror.group_pattern != NULL;
    *ret = (struct cli_mirror_plan){0};
    if (needs_source(run))
        ask(run, ret);
    if (!has_groups)
        return CLI_OK;
    if (ret->found == NULL) {
        cli_error("%s: the source's groups cannot be listed: %s", run->what, ret->error);
        return CLI_FAILED;
    }
    if (ret->found->selected_groups_count == 0) {
        cli_error("%s: no group that the mirror copies matches --groups", run->what);
        return CLI_NOT_FOUND;
    }
    if (ret->found->selected_groups_count == ret->found->n_selected_groups)
        return CLI_OK;
    cli_error("%s: --groups matches more than 1000 groups, or some that you may not describe",
              run->what);
    return CLI_FAILED;
}

void cli_mirror_plan_print(struct cli_mirror_run *run, const struct cli_mirror_plan *plan)
{
    const Kvorum__MirrorInventoryResponse *f = found_of(plan);
    for (size_t i = 0; i < f->n_selected_groups; i++)
        cli_say(run->args, "to hand over: group %s",
                cli_mirror_text(run, cli_bytes_str(f->selected_groups[i]->name)));
    if (f->n_selected_groups > 0)
        cli_say(run->args,
                "A group is handed over when it has stopped on the source and its records are "
                "copied. Stop its consumers first. If its application writes topics, promote those "
                "too with --topics: the handover does not wait for them.");
    json_t *affected = cli_mirror_groups_json(f->affected_groups, f->n_affected_groups);
    cli_mirror_print_reasons(run->args, "affected group", affected);
    json_decref(affected);
    if (f->affected_groups_count > f->n_affected_groups)
        cli_say(run->args,
                "affected group: %zu that you may not describe, or that do not fit into the list",
                f->affected_groups_count - f->n_affected_groups);
    cli_mirror_print_access(run, f->access);
}

void cli_mirror_plan_add_json(const struct cli_mirror_plan *plan, json_t *o)
{
    const Kvorum__MirrorInventoryResponse *f = found_of(plan);
    json_t *groups = json_array();
    for (size_t i = 0; i < f->n_selected_groups; i++)
        (void)json_array_append_new(groups,
                                    cli_str_json(cli_bytes_str(f->selected_groups[i]->name)));
    (void)json_object_update_new(
        o, json_pack("{s:o, s:o, s:o}", "groups", groups, "affected_groups",
                     cli_mirror_groups_json(f->affected_groups, f->n_affected_groups),
                     "source_error", cli_text_json(plan->error)));
    cli_mirror_add_promoted_json(f->promoted, o);
    cli_mirror_add_access_json(f->access, o);
}

/* Kafka Streams names its internal topics after its group. */
static bool is_internal_to(const char *topic, struct kw_str group)
{
    static const char *const endings[] = {"-changelog", "-repartition",
                                          "-subscription-registration-topic",
                                          "-subscription-response-topic"};
    const size_t size = strlen(topic);
    if (size <= (size_t)group.size || memcmp(topic, group.data, (size_t)group.size) != 0 ||
        topic[group.size] != '-')
        return false;
    for (size_t i = 0; i < sizeof(endings) / sizeof(endings[0]); i++) {
        if (size >= strlen(endings[i]) &&
            strcmp(topic + size - strlen(endings[i]), endings[i]) == 0)
            return true;
    }
    return false;
}

static bool is_internal_to_any(const char *topic, Kvorum__MirrorSyncStatus__Group *const *groups,
                               size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (is_internal_to(topic, cli_bytes_str(groups[i]->name)))
            return true;
    }
    return false;
}

static void warn_of_internal_topics(const struct cli_mirror_run *run,
                                    const Kvorum__MirrorInventoryResponse *f)
{
    for (size_t i = 0; i < run->mirror->n_topics; i++) {
        const Kvorum__MirrorTopicStatus *t = run->mirror->topics[i];
        if (t->state == CLI_COPY_COPYING && !cli_mirror_selects(run, t->name) &&
            (is_internal_to_any(t->name, f->selected_groups, f->n_selected_groups) ||
             is_internal_to_any(t->name, f->affected_groups, f->n_affected_groups)))
            cli_error("warning: %s stays read-only, but its Kafka Streams application must write "
                      "to it. Add it to --topics when that application moves",
                      t->name);
    }
}

int cli_mirror_plan_judge(struct cli_mirror_run *run, const struct cli_mirror_plan *plan)
{
    const Kvorum__MirrorPromotedStatus *s = found_of(plan)->promoted;
    (void)fflush(run->args->out);
    warn_of_internal_topics(run, found_of(plan));
    if (plan->error != NULL)
        cli_error("warning: not checked: what the source's applications still use: %s",
                  plan->error);
    for (size_t i = 0; s != NULL && i < s->n_unchecked; i++)
        cli_error("warning: not checked since its promotion: %s: %s",
                  s->unchecked[i]->name != NULL ? s->unchecked[i]->name : "any topic",
                  cli_mirror_text(run, kw_str_of(s->unchecked[i]->reason)));
    if (s == NULL || s->late_count == 0)
        return CLI_OK;
    for (size_t i = 0; i < s->n_late; i++)
        cli_error("%s%s is promoted already, but %s", run->args->force ? "warning: " : "",
                  cli_mirror_text(run, kw_str_of(s->late[i]->name)),
                  cli_mirror_text(run, kw_str_of(s->late[i]->reason)));
    if (run->args->force)
        return CLI_OK;
    cli_error("%s: a promoted topic is not copied any more. To switch again, see \"A second "
              "attempt\" in the manual's page on migration. To switch without what the source "
              "got, add --force",
              run->what);
    return CLI_FAILED;
}

bool cli_mirror_plan_has(const struct cli_mirror_plan *plan, ProtobufCBinaryData group)
{
    const Kvorum__MirrorInventoryResponse *f = found_of(plan);
    for (size_t i = 0; i < f->n_selected_groups; i++) {
        if (kw_str_equal(cli_bytes_str(f->selected_groups[i]->name), cli_bytes_str(group)))
            return true;
    }
    return false;
}

void cli_mirror_plan_count(const struct cli_mirror_run *run, const struct cli_mirror_plan *plan,
                           size_t *ret_waiting, size_t *ret_promoted)
{
    *ret_waiting = *ret_promoted = 0;
    for (size_t i = 0; i < run->mirror->n_groups; i++) {
        const Kvorum__MirrorStatus__Group *g = run->mirror->groups[i];
        if (cli_mirror_plan_has(plan, g->name))
            ++*(g->promoted ? ret_promoted : ret_waiting);
    }
}
