/* The requests of a check. Only the first two must succeed: what the source does not tell after
 * them becomes a finding. */
#include "broker/node/base/image.h"
#include "broker/node/base/defaults.h"
#include "broker/features/mirror/acl_scope.h"
#include "broker/features/mirror/check_private.h"
#include "broker/features/mirror/sync_configs.h"
#include "broker/features/mirror/sync_private.h"
#include "coordinator/metadata/access/acl.h"

enum {
    CHECKS_MAX = 4,
    CALL_TIMEOUT_MS = 10000,
    TOPICS_PER_STEP = 200,
    USERS_MAX = 1000,
    USER_BYTES_MAX = 256,
};

static struct mirror_check *check_of(struct node_task *t)
{
    return (struct mirror_check *)t;
}

void node_mirror_check_cancel(struct mirror_check *c)
{
    sync_state(c->task.node)->checks_count--;
    node_task_release(&c->task);
    (void)mirror_source_free(c->survey.client.source);
    sync_survey_release(&c->survey);
    (void)kb_free(c);
}

static void fail(struct node_task *t)
{
    struct mirror_check *c = check_of(t);
    Kvorum__MirrorSourceResponse response = KVORUM__MIRROR_SOURCE_RESPONSE__INIT;
    KC_SET(&response, error, c->error != KW_NONE ? c->error : sync_failure_code(c->survey.failure));
    response.message = t->error;
    node_task_complete(t);
    c->caller.done(c->caller.arg, &response);
    node_mirror_check_cancel(c);
}

static void on_exceeded(struct node_task *t, enum node_task_limit limit)
{
    sync_note_limit(t, limit);
    fail(t);
}

static void succeed(struct node_task *t)
{
    struct mirror_check *c = check_of(t);
    Kvorum__MirrorSourceResponse response = KVORUM__MIRROR_SOURCE_RESPONSE__INIT;
    check_conclude(c);
    response.check = &c->result;
    node_task_complete(t);
    c->caller.done(c->caller.arg, &response);
    node_mirror_check_cancel(c);
}

bool check_was_told(struct mirror_check *c, const char *what, const struct mirror_response *r,
                    int16_t error)
{
    if (error == KW_CLUSTER_AUTHORIZATION_FAILED)
        c->cluster_denied = true;
    else if (r->result != MIRROR_OK || error != KW_NONE)
        check_find(c, false, "incomplete",
                   kb_arena_printf(&c->task.scratch, "%s could not be checked: %s", what,
                                   r->result != MIRROR_OK ? r->error
                                                          : kw_error_name((enum kw_error)error)),
                   NULL);
    return r->result == MIRROR_OK && error == KW_NONE;
}

/* ---- configs ---- */

static void on_remark(void *arg, const char *kind, const char *text)
{
    struct mirror_check *c = arg;
    check_find(c, false, kind, text, c->subject);
}

static void on_configs(struct node_task *t, void *arg, struct mirror_response *response)
{
    struct mirror_check *c = arg;
    const struct kw_describe_configs_response *r = response->message;
    const struct sync_configs_context context = {
        t->node->image, node_shortest_defaults(t->node, &t->scratch), &t->scratch, on_remark, c};
    if (!check_was_told(c, "topic configs", response, KW_NONE)) {
        c->next = c->survey.topics_count;
        return;
    }
    for (int32_t i = 0; i < r->results_count; i++) {
        c->subject = sync_find_topic(&c->survey, r->results[i].resource_name);
        if (c->subject == NULL)
            continue;
        struct sync_configs configs = sync_configs_of(&context, &r->results[i]);
        const char *policy = configs.values[META_CLEANUP_POLICY];
        c->topics[c->subject - c->survey.topics].compacted = policy != NULL &&
                                                             strstr(policy, "compact") != NULL;
        if (configs.problem != NULL)
            check_skip(c, true, configs.denied ? "permission" : "config", configs.problem,
                       c->subject);
    }
}

static void read_configs(struct node_task *t)
{
    struct mirror_check *c = check_of(t);
    struct sync_topic *topics[TOPICS_PER_STEP];
    size_t count = 0;
    kb_arena_reset(&t->scratch);
    for (; c->next < c->survey.topics_count && count < TOPICS_PER_STEP; c->next++) {
        if (c->survey.topics[c->next].selected)
            topics[count++] = &c->survey.topics[c->next];
    }
    if (count > 0)
        sync_read_configs(t, &c->survey, topics, count, on_configs, c);
    else
        import_read_space(t, &c->space);
    node_task_then(t, count > 0 ? read_configs : succeed);
}

/* ---- groups ---- */

static void read_groups(struct node_task *t)
{
    kb_arena_reset(&t->scratch);
    node_task_then(t, check_next_groups(check_of(t)) ? read_groups : read_configs);
}

static void on_group_access(struct node_task *t, void *arg, struct mirror_response *response)
{
    const struct kw_offset_fetch_response *r = response->message;
    (void)arg;
    for (int32_t i = 0; r != NULL && i < r->groups_count; i++)
        check_of(t)->denied_groups += r->groups[i].error_code == KW_GROUP_AUTHORIZATION_FAILED;
}

/* Describe on the cluster lists all groups, also those whose offsets we may not read. Any broker
 * checks that permission, and a request without topics costs it nothing else. */
static void read_group_access(struct node_task *t)
{
    struct mirror_check *c = check_of(t);
    struct kw_offset_fetch_request *q = kb_arena_new(&t->scratch, struct kw_offset_fetch_request);
    kw_offset_fetch_request_init(q);
    for (size_t i = 0; i < c->survey.groups_count; i++)
        *NODE_PUSH(&t->scratch, q->groups, q->groups_count) =
            (struct kw_offset_fetch_request_group){.group_id = c->survey.groups[i].id,
                                                   .member_epoch = -1};
    if (q->groups_count > 0)
        sync_ask_source(t, &c->survey.client,
                        (struct sync_request){SYNC_ANY_BROKER, KW_API_OFFSET_FETCH, 8, 9, q},
                        on_group_access, NULL);
    node_task_then(t, read_groups);
}

/* ---- sizes, users and ACLs ---- */

static void take_size(void *arg, const struct sync_topic *topic, int32_t partition,
                      uint64_t size_bytes)
{
    struct mirror_check *c = arg;
    c->topics[topic - c->survey.topics].size_bytes += size_bytes;
    c->topics[topic - c->survey.topics].sized_partitions++;
}

static void on_log_dirs(struct node_task *t, void *arg, struct mirror_response *response)
{
    const struct kw_describe_log_dirs_response *r = response->message;
    int16_t error = r != NULL ? r->error_code : (int16_t)KW_NONE;
    (void)t;
    if (r != NULL && error == KW_NONE && r->results_count == 0) /* a denial before version 3 */
        error = KW_CLUSTER_AUTHORIZATION_FAILED;
    if (check_was_told(arg, "the sizes of topics", response, error) && r != NULL)
        sync_each_size(&((struct mirror_check *)arg)->survey, response, take_size, arg);
}

static void on_users(struct node_task *t, void *arg, struct mirror_response *response)
{
    struct mirror_check *c = arg;
    const struct kw_describe_user_scram_credentials_response *r = response->message;
    if (response->result == MIRROR_UNSUPPORTED ||
        !check_was_told(c, "SCRAM users", response, r != NULL ? r->error_code : (int16_t)KW_NONE) ||
        r == NULL)
        return;
    const struct sync_users missing = sync_missing_users(t, r);
    for (size_t i = 0; i < missing.count && i < USERS_MAX; i++) {
        const struct kw_str name = missing.names[i];
        if (name.size <= USER_BYTES_MAX)
            *NODE_PUSH(&t->arena, c->result.missing_users, c->result.n_missing_users) =
                (ProtobufCBinaryData){(size_t)name.size, (uint8_t *)kc_str(name.data)};
    }
    if (missing.count > 0)
        check_find(c, false, "users",
                   kb_arena_printf(&t->scratch,
                                   "%zu SCRAM user%s of the source must be created again, because "
                                   "passwords cannot be read. Use: kvorum user set",
                                   missing.count, missing.count == 1 ? "" : "s"),
                   NULL);
}

static void take_acl(struct mirror_check *c, const struct kw_acl *acl, struct sync_acls *list)
{
    const char *problem = meta_acl_problem(acl);
    if (!sync_wants_acl(&c->survey, acl))
        return;
    if (problem == NULL)
        *NODE_PUSH(&c->task.scratch, list->items, list->count) = *acl;
    else if (check_copies_acls(c))
        check_find(c, acl->permission != KW_ACL_ALLOW, "acls",
                   kb_arena_printf(&c->task.scratch,
                                   "Kvorum does not accept an ACL of the source: %s", problem),
                   NULL);
}

static void find_wide_acls(struct mirror_check *c, struct sync_acls *list)
{
    struct node_task *t = &c->task;
    const struct meta_mirror *m = meta_mirror_find(t->node->image, c->request->name);
    bool narrows = !c->request->wide_acls;
    if (!check_copies_acls(c) || !sync_is_partial(&c->survey, t->node->image, m))
        return;
    for (size_t i = 0; i < list->count; i++) {
        if (sync_acl_is_wide(&c->survey, &list->items[i]))
            check_name(c, "acls",
                       narrows ? "it reaches beyond the selection, so it is copied only for the "
                                 "selected names that it covers. --wide-acls copies it unchanged"
                               : "it reaches beyond the selection, and will also apply to this "
                                 "cluster and its own topics and groups",
                       "ACL", kw_str_of(sync_acl_text(&t->scratch, &list->items[i])));
    }
    if (narrows && !sync_narrow_acls(t, &c->survey, m, list))
        check_find(c, true, "acls", SYNC_TOO_MANY_ACLS, NULL);
}

/* Monitoring, the nodes and a reversal need their rights on any standby. */
static bool is_for_applications(const struct mirror_check *c, const struct kw_acl *acl)
{
    const char *own = mirror_source_user(c->survey.client.source);
    return acl->operation != KW_ACL_DESCRIBE && acl->operation != KW_ACL_DESCRIBE_CONFIGS &&
           acl->operation != KW_ACL_CLUSTER_ACTION &&
           (own == NULL || !kw_str_is(sync_acl_user(acl), own));
}

/* Whether this cluster enforces ACLs, and has neither topics nor rules for applications that the
 * source lacks. The source's ACLs can then give nobody more than they do there. */
static bool replaces_source(const struct mirror_check *c, const struct kw_describe_acls_response *r)
{
    static const struct kw_acl any = {KW_ACL_ANY, KW_ACL_ANY, KW_ACL_ANY, KW_ACL_ANY};
    const struct node *n = c->task.node;
    struct meta_acl_scan scan = meta_acl_scan(n->image, &any);
    ptrdiff_t only_here = 0;
    if (n->config.acl_mode == NODE_ACL_UNRESTRICTED || sync_is_partial(&c->survey, n->image, NULL))
        return false;
    for (const struct kw_acl *acl = NULL; (acl = meta_acl_next(&scan)) != NULL;)
        only_here += is_for_applications(c, acl);
    for (int32_t i = 0; i < r->resources_count; i++) {
        for (int32_t k = 0; k < r->resources[i].acls_count; k++) {
            const struct kw_acl acl = sync_acl_at(&r->resources[i], k);
            if (meta_acl_problem(&acl) != NULL || !is_for_applications(c, &acl))
                continue;
            scan = meta_acl_scan(n->image, &acl);
            only_here -= meta_acl_next(&scan) != NULL;
        }
    }
    return only_here == 0;
}

static void on_acls(struct node_task *t, void *arg, struct mirror_response *response)
{
    struct mirror_check *c = arg;
    const struct kw_describe_acls_response *r = response->message;
    int16_t error = r != NULL ? r->error_code : (int16_t)KW_NONE;
    if (c->request->acls_by_default && r != NULL && error != KW_SECURITY_DISABLED)
        KC_SET(&c->result, copies_acls, replaces_source(c, r));
    if (error == KW_SECURITY_DISABLED && check_copies_acls(c))
        check_find(c, false, "acls", "the source has no authorizer, so it has no ACLs to copy",
                   NULL);
    if (error == KW_SECURITY_DISABLED || !check_was_told(c, "ACLs", response, error) || r == NULL)
        return;
    struct sync_acls list = {0};
    c->result.has_acls = true;
    for (int32_t i = 0; i < r->resources_count; i++) {
        for (int32_t k = 0; k < r->resources[i].acls_count; k++) {
            const struct kw_acl acl = sync_acl_at(&r->resources[i], k);
            take_acl(c, &acl, &list);
        }
    }
    find_wide_acls(c, &list);
    c->result.acls = (uint32_t)list.count;
    if (c->result.acls > 0 && !check_copies_acls(c))
        check_find(c, false, "acls", "the source has ACLs, which only --acls copies", NULL);
    if (c->result.acls > 0 && t->node->config.acl_mode == NODE_ACL_UNRESTRICTED)
        check_find(c, false, "acls",
                   "the source enforces ACLs and this cluster does not, so every client can read "
                   "the copies. Set authorizer.class.name here",
                   NULL);
}

static void read_acls(struct node_task *t)
{
    sync_read_acls(t, &check_of(t)->survey.client, on_acls, t);
    read_group_access(t);
}

static void select_topic(struct mirror_check *c, struct sync_topic *topic)
{
    bool may_read = topic->operations == INT32_MIN || (topic->operations & 1 << KW_ACL_READ) != 0;
    topic->selected = topic->problem == NULL && topic->role != SYNC_TOPIC_FINISHED;
    if (!may_read && (topic->role == SYNC_TOPIC_FINISHED || topic->role == SYNC_TOPIC_CLASH))
        check_find(c, false, "unreadable", /* a reversal would copy it */
                   "its records cannot be read. Grant Read on it at the source", topic);
    if (topic->role == SYNC_TOPIC_FINISHED)
        c->topics[topic - c->survey.topics].skipped = "the mirror has finished with it";
    else if (topic->role == SYNC_TOPIC_CLASH)
        check_skip(c, false, "name_clash",
                   "another topic has this name here, and is never overwritten. The source's "
                   "topic is copied once that one is deleted",
                   topic);
    else if (topic->problem != NULL)
        check_skip(c, false, "incomplete", topic->problem, topic);
    else if (!may_read)
        check_skip(c, true, "permission",
                   "its records cannot be read. Grant Read on it at the source", topic);
}

static void after_listing(struct node_task *t)
{
    struct mirror_check *c = check_of(t);
    struct sync_survey *s = &c->survey;
    const struct meta_mirror *m = meta_mirror_find(t->node->image, c->request->name);
    if (!s->listed) {
        fail(t);
        return;
    }
    c->topics = kb_arena_new_array(&t->arena, struct check_topic, s->topics_count);
    sync_classify(s, t->node->image, m);
    for (size_t i = 0; i < s->topics_count; i++)
        select_topic(c, &s->topics[i]);
    sync_read_offsets(t, s, SYNC_START);
    sync_read_offsets(t, s, SYNC_END);
    s->time_ms = c->request->start_ms < 0 ? node_wall_ms(t->node) : c->request->start_ms;
    if (s->time_ms != 0)
        sync_read_offsets(t, s, SYNC_AT_TIME);
    sync_list_groups(t, s);
    sync_read_sizes(t, s, on_log_dirs, c);
    sync_read_users(t, &s->client, on_users, c);
    check_quotas(c);
    node_task_then(t, read_acls);
}

static void on_versions(struct node_task *t, void *arg, struct mirror_response *response)
{
    struct mirror_check *c = arg;
    const struct kw_api_versions_response *r = sync_message(t, response);
    c->survey.failure = response->result;
    if (r == NULL)
        return;
    c->result.version = kc_str(check_version(r));
    for (int32_t i = 0; i < r->api_keys_count; i++) /* Kafka 4.0 brought both */
        c->has_group_configs |= r->api_keys[i].api_key == KW_API_METADATA &&
                                r->api_keys[i].max_version >= 13;
    sync_list_topics(t, &c->survey, NULL, true);
}

static bool is_valid(struct mirror_check *c)
{
    const Kvorum__MirrorCheckRequest *q = c->request;
    const char *problem = meta_mirror_name_problem(q->name);
    if (problem != NULL)
        node_task_error(&c->task, "%s", problem);
    else if (q->source == NULL || strlen(q->source) > META_MIRROR_TEXT_MAX)
        node_task_error(&c->task, "the source must be a list of HOST:PORT of at most %d bytes",
                        META_MIRROR_TEXT_MAX);
    const struct meta_mirror patterns = {.topics = q->topics,
                                         .groups = q->groups,
                                         .exclude_topics = q->exclude_topics,
                                         .exclude_groups = q->exclude_groups};
    return c->task.error == NULL && sync_select(&c->task, &c->survey, &patterns);
}

struct mirror_check *node_mirror_check(struct node *n, const Kvorum__MirrorCheckRequest *q,
                                       struct mirror_check_caller caller)
{
    if (sync_state(n)->checks_count == CHECKS_MAX)
        return NULL;
    struct mirror_check *c = kb_new(struct mirror_check);
    struct node_task *t = &c->task;
    sync_state(n)->checks_count++;
    node_task_init(t, n);
    t->exceeded = on_exceeded;
    c->survey.client.timeout_ms = CALL_TIMEOUT_MS;
    c->request = q;
    c->caller = caller;
    kvorum__mirror_check_response__init(&c->result);
    if (!is_valid(c)) {
        c->error = KW_INVALID_REQUEST;
        node_task_then(t, fail);
        return c;
    }
    struct kw_api_versions_request *versions = kb_arena_new(&t->arena,
                                                            struct kw_api_versions_request);
    kw_api_versions_request_init(versions);
    versions->client_software_name = KW_STR("kvorum");
    versions->client_software_version = KW_STR("mirror");
    c->survey.client.source = mirror_source_new(n, q->name, q->source, NULL);
    sync_ask_source(t, &c->survey.client,
                    (struct sync_request){SYNC_ANY_BROKER, KW_API_API_VERSIONS, 0, 3, versions},
                    on_versions, c);
    node_task_then(t, after_listing);
    return c;
}
