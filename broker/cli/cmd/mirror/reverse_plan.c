/* What a reversal finds on both clusters, and the plan that it shows. */
#include <sys/param.h>

#include "broker/cli/cmd/mirror/reverse.h"
#include "broker/cli/cmd/topic.h"
#include "proto/base/scoped.h"

enum { LOGS_MS = 10000 };

static bool matches(const char *pattern, struct kw_str name, bool if_empty)
{
    struct kb_regex *regex = NULL;
    struct kb_regex_error error = {0};
    if (pattern == NULL || pattern[0] == '\0')
        return if_empty;
    bool found = kb_regex_compile(pattern, strlen(pattern), &regex, &error) == 0 &&
                 kb_regex_match(regex, name.data, (size_t)name.size, NULL) == 1;
    (void)kb_regex_free(regex);
    return found;
}

bool cli_reversal_selects(const char *pattern, const char *excluded, struct kw_str name)
{
    return name.data != NULL && matches(pattern, name, true) && !matches(excluded, name, false);
}

void cli_reversal_leave_out(struct cli_reversal *r, const char *kind, struct kw_str name,
                            const char *why)
{
    char *key = kb_asprintf("%s %s", kind, cli_mirror_text(r->here, name));
    (void)json_object_set_new_nocheck(
        r->left_out, key,
        json_pack("{s:s, s:o, s:s}", "kind", kind, "name", cli_str_json(name), "reason", why));
    (void)kb_free(key);
}

/* ---- the logs ---- */

/* The names are those of r->topics from `first` on. */
static int read_logs(struct cli_reversal *r, struct cli_mirror_run *side,
                     Kvorum__MirrorTopicNames *names, size_t first)
{
    CLI_GAPS_EXCUSED; /* the merged logs say whether they are complete */
    struct cli_client *c = &side->client;
    Kvorum__MirrorRequest request = KVORUM__MIRROR_REQUEST__INIT;
    int code = CLI_OK;
    request.action_case = KVORUM__MIRROR_REQUEST__ACTION_LOGS;
    request.logs = names;
    c->deadline_ms = cli_now_ms() + LOGS_MS;
    size_t count = cli_client_refresh(c, NULL, 0) == 0 ? (size_t)c->metadata->brokers_count : 0;
    struct cli_request *calls = kb_new_array(struct cli_request, count + 1);
    const Kvorum__MirrorResponse **got = kb_calloc(count + 1, sizeof(void *));
    for (size_t i = 0; i < count; i++)
        calls[i] = (struct cli_request){.node_id = c->metadata->brokers[i].node_id,
                                        .message = &request.base};
    (void)cli_client_call(c, &r->arena, calls, count);
    for (size_t i = 0; i < count && code == CLI_OK; i++) {
        got[i] = calls[i].response;
        if (got[i] != NULL && !cli_retriable(got[i]->error))
            code = cli_kafka_check(side->what, (int16_t)got[i]->error, kw_str_of(got[i]->message));
    }
    for (size_t i = 0; i < names->n_names; i++) {
        struct cli_reversed_topic *t = &r->topics[first + i];
        *(side == r->here ? &t->here : &t->there) = kc_topic_logs_merge(&r->arena, got, count, i);
    }
    (void)kb_free(got);
    (void)kb_free(calls);
    return code;
}

static int survey_some(struct cli_reversal *r, size_t first)
{
    const Kvorum__MirrorStatus *m = r->here->mirror;
    Kvorum__MirrorRequest request = KVORUM__MIRROR_REQUEST__INIT;
    Kvorum__MirrorTopicNames names = KVORUM__MIRROR_TOPIC_NAMES__INIT;
    char *list[KC_REVERSAL_NAMES_MAX];
    names.names = list;
    names.n_names = MIN(m->n_topics - first, KC_REVERSAL_NAMES_MAX);
    for (size_t i = 0; i < names.n_names; i++)
        list[i] = m->topics[first + i]->name;
    request.action_case = KVORUM__MIRROR_REQUEST__ACTION_FENCE;
    request.fence = &names;
    int code = r->fences ? cli_mirror_change(r->there, &request) : CLI_OK;
    if (code == CLI_OK)
        code = read_logs(r, r->there, &names, first);
    return code == CLI_OK ? read_logs(r, r->here, &names, first) : code;
}

/* Lowers *retention_ms to the topic's delete.retention.ms, if that side compacts it. */
static int read_retention(struct cli_mirror_run *side, const struct kc_topic_logs *logs,
                          int64_t *retention_ms)
{
    const struct kw_describe_configs_response_result *all = NULL;
    KB_SCOPED_ARENA arena = kb_arena_empty(CLI_ARENA_BYTES);
    bool compacted = false;
    for (size_t i = 0; logs->complete && i < logs->topic->partitions; i++)
        compacted |= logs->partitions[i].leader->compacted;
    if (!compacted)
        return CLI_OK;
    cli_client_renew(&side->client);
    int code = cli_topic_configs(&side->client, &arena,
                                 cli_mirror_text(side, kw_str_of(logs->topic->name)), &all);
    if (code == CLI_OK) {
        const struct kw_describe_configs_response_config *policy =
            cli_config_find(all, "cleanup.policy");
        const struct kw_describe_configs_response_config *limit =
            cli_config_find(all, "delete.retention.ms");
        int64_t ms = 0;
        if (policy != NULL && limit != NULL &&
            strstr(cli_mirror_text(side, policy->value), "compact") != NULL &&
            cli_parse_number(cli_mirror_text(side, limit->value), 0, INT64_MAX, &ms))
            *retention_ms = MIN(*retention_ms, ms);
    }
    return code;
}

/* Returns what it waits for, or NULL. */
static const char *plan_topic(struct cli_reversal *r, struct cli_reversed_topic *t,
                              const Kvorum__MirrorTopicStatus *status, int64_t retention_ms)
{
    if (!t->here.complete || t->here.topic->partitions == 0)
        return "has a partition without a leader here";
    if (!t->there.complete)
        return "has a partition without a leader on the old primary";
    if (r->here->mirror->phase == CLI_MIRROR_ENDED &&
        (t->here.topic->read_only || status->state != CLI_COPY_WRITABLE))
        return "is being sealed here";
    if (!t->there.topic->has_topic_id || t->there.topic->read_only)
        return NULL;
    if (r->fences && !t->there.topic->fenced)
        return "still accepts writes on the old primary";
    if (!t->here.topic->read_only)
        t->plan = kc_reversal_plan(&r->arena, &t->there, &t->here, status->state_ms,
                                   cli_wall_ms() - retention_ms);
    return r->arena.failed ? "has too many partitions" : NULL;
}

int cli_reversal_survey(void *arg, struct kb_buf *ret_why)
{
    struct cli_reversal *r = arg;
    int code = CLI_OK;
    if (!cli_mirror_reload(r->here)) {
        kb_buf_append_str(ret_why, "waiting: no broker reports the state of the mirror");
        return CLI_WAITING;
    }
    const Kvorum__MirrorStatus *m = r->here->mirror;
    if (m == NULL || m->created_ms != r->settings->reverses_ms) {
        cli_error("%s: the mirror was removed while this command waited", r->here->what);
        return CLI_NOT_FOUND;
    }
    kb_arena_reset(&r->arena);
    r->topics = kb_arena_new_array(&r->arena, struct cli_reversed_topic, m->n_topics);
    for (size_t i = 0; i < m->n_topics && code == CLI_OK; i += KC_REVERSAL_NAMES_MAX)
        code = survey_some(r, i);
    for (size_t i = 0; i < m->n_topics && code == CLI_OK; i++) {
        struct cli_reversed_topic *t = &r->topics[i];
        int64_t retention_ms = INT64_MAX;
        code = read_retention(r->here, &t->here, &retention_ms);
        if (code == CLI_OK)
            code = read_retention(r->there, &t->there, &retention_ms);
        const char *why = code == CLI_OK ? plan_topic(r, t, m->topics[i], retention_ms) : NULL;
        if (why == NULL)
            continue;
        kb_buf_printf(ret_why, "waiting: topic %s %s",
                      cli_mirror_text(r->here, kw_str_of(m->topics[i]->name)), why);
        code = CLI_WAITING;
    }
    return code;
}

/* ---- the check ---- */

static bool exists_here(const struct cli_reversal *r, struct kw_str name)
{
    for (size_t i = 0; i < r->checked->n_topics; i++) {
        if (kw_str_equal(kw_str_of(r->checked->topics[i]->name), name))
            return true;
    }
    return false;
}

/* Counts those as errors that keep a topic of this cluster from being copied. */
static int note_own_topics(struct cli_reversal *r, size_t *errors)
{
    struct cli_client *c = &r->there->client;
    cli_client_renew(c);
    int code = cli_refresh_for(c, r->there->what, NULL, 0);
    for (int32_t i = 0; code == CLI_OK && i < c->metadata->topics_count; i++) {
        const struct kw_metadata_response_topic *t = &c->metadata->topics[i];
        const char *name = cli_mirror_text(r->here, t->name);
        if (t->is_internal || cli_mirror_topic(r->here->mirror, name) != NULL ||
            !cli_reversal_selects(r->settings->topics, r->settings->exclude_topics, t->name))
            continue;
        cli_reversal_leave_out(r, "topic", t->name,
                               "it has no copy here, and stays writable on the old primary");
        if (!exists_here(r, t->name))
            continue;
        cli_error("each cluster has its own topic %s, so the one here would have no standby. "
                  "Delete the one that you do not need",
                  name);
        (*errors)++;
    }
    return code;
}

static int judge(struct cli_reversal *r, const Kvorum__MirrorCheckResponse *found)
{
    size_t errors = 0;
    size_t visible = 0;
    if (!kw_str_is(kw_str_of(found->cluster_id), r->settings->source_cluster_id)) {
        cli_error("%s: the old primary finds another cluster at %s. Give this one's with --address",
                  r->here->what, r->settings->source);
        return CLI_FAILED;
    }
    for (size_t i = 0; i < found->n_topics; i++)
        visible += found->topics[i]->name != NULL &&
                   cli_mirror_topic(r->here->mirror, found->topics[i]->name) != NULL;
    for (size_t i = 0; i < found->n_findings; i++) {
        bool is_error = found->findings[i]->error ||
                        kw_str_is(kw_str_of(found->findings[i]->kind), "unreadable");
        errors += is_error;
        if (is_error || kw_str_is(kw_str_of(found->findings[i]->kind), "permission"))
            cli_error("the new mirror: %.*s", CLI_STR(kw_str_of(found->findings[i]->text)));
    }
    if (visible < r->here->mirror->n_topics) {
        cli_error("the new mirror sees %zu of %zu topics. Grant its user Read and DescribeConfigs "
                  "on them here",
                  visible, r->here->mirror->n_topics);
        errors++;
    }
    int code = note_own_topics(r, &errors);
    if (code != CLI_OK || errors == 0 || r->here->args->force)
        return code;
    cli_error("%s: the old primary could not copy everything. Correct that, or add --force",
              r->here->what);
    return CLI_FAILED;
}

int cli_reversal_check(struct cli_reversal *r)
{
    int code = cli_mirror_check(r->there, r->settings, &r->checked);
    if (code == CLI_OK)
        return judge(r, r->checked);
    cli_error("the old primary must copy from this cluster. Its brokers connect to %s, with their "
              "file %s.properties. For another address, add --address",
              r->settings->source, r->here->name);
    return code;
}

/* ---- printing ---- */

static const char *action_of(const struct cli_reversed_topic *t)
{
    if (!t->there.topic->has_topic_id)
        return "create";
    if (t->plan.replaced != NULL)
        return "replace";
    return t->plan.trashed > 0 ? "truncate" : "keep";
}

json_t *cli_reversal_rows(const struct cli_reversal *r)
{
    const Kvorum__MirrorStatus *m = r->here->mirror;
    json_t *rows = json_array();
    for (size_t i = 0; i < m->n_topics; i++) {
        const struct kc_reversal *p = &r->topics[i].plan;
        bool known = p->rewind.has_topic_id;
        const char *reason = p->cuts_transaction
                                 ? "transactions that the failover aborted may have committed there"
                                 : p->replaced;
        cli_row_add(rows, "{s:o, s:s, s:o, s:I, s:o, s:o}", "name",
                    cli_text_json(m->topics[i]->name), "action", action_of(&r->topics[i]),
                    "kept_records", cli_number_json(known, p->kept), "trashed_records",
                    (json_int_t)p->trashed, "missing_records", cli_number_json(known, p->missing),
                    "reason", cli_text_json(reason));
    }
    return rows;
}

void cli_reversal_print(const struct cli_reversal *r, json_t *rows)
{
    static const struct cli_column columns[] = {{"TOPIC", "name"},
                                                {"ACTION", "action"},
                                                {">KEPT", "kept_records"},
                                                {">TO TRASH", "trashed_records"},
                                                {">TO COPY", "missing_records"},
                                                {"REASON", "reason", .absent = ""},
                                                {NULL}};
    const struct cli_args *args = r->here->args;
    if (args->json)
        return;
    cli_say(args, "The old primary (%s) will refuse writes to these topics, and copy them from %s:",
            r->there->args->bootstrap, r->settings->source);
    cli_rows_print(args, json_incref(rows), columns);
    for (size_t i = 0; i < json_array_size(r->groups); i++)
        cli_say(args, "group %s: the old primary replaces its offsets with this cluster's",
                json_string_value(json_array_get(r->groups, i)));
}
