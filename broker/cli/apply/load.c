/* Reads what a cluster has. */
#include <errno.h>

#include "broker/cli/apply/private.h"
#include "broker/cli/cmd/access/acl_requests.h"
#include "broker/cli/cmd/access/quota.h"
#include "broker/cli/cmd/configs.h"
#include "broker/cli/cmd/moving.h"
#include "proto/base/scoped.h"

enum { SOURCE_TOPIC = 1 };

int apply_ask(struct cli_client *c, struct kb_arena *arena, const char *what, int16_t api_key,
              const void *request, const void **ret)
{
    struct cli_request call = {.api_key = api_key, .request = request};
    int r = cli_admin(c, arena, what, &call);
    *ret = call.response;
    return r;
}

/* A broker describes its own copy of the metadata, which may be old. But it relays a response of
 * the controller only after it has caught up (rule 6.11); Apache Kafka at least has to reach it. An
 * empty request needs no rights. Its response has no place for an error, so our timeout must end
 * first. */
int apply_catch_up(struct cli_client *c, struct kb_arena *arena, int32_t node_id)
{
    static const char failure[] = "cannot confirm that the broker's metadata is current";
    int64_t timeout_ms = 2 * c->args->timeout_ms;
    const struct kw_create_partitions_request request = {
        .timeout_ms = timeout_ms < INT32_MAX ? (int32_t)timeout_ms : INT32_MAX,
        .validate_only = true};
    struct cli_request call = {
        .node_id = node_id, .api_key = KW_API_CREATE_PARTITIONS, .request = &request};
    cli_client_renew(c);
    if (node_id == CLI_ANY_NODE)
        return cli_admin(c, arena, failure, &call);
    return cli_client_call(c, arena, &call, 1) < 0 ? cli_client_fail(c, failure, &call) : CLI_OK;
}

/* ---- topics ---- */

static int topic_fail(struct kb_arena *arena, struct kw_str name, int16_t error)
{
    return cli_kafka_fail(
        APPLY_TEXT(arena, "cannot describe topic \"%.*s\" and its configs", CLI_STR(name)), error,
        kw_str_null());
}

/* The lowest, so that a topic matches a file only if no partition has too few replicas. */
static int32_t factor_of(struct cli_moving moving, const struct kw_metadata_response_topic *t)
{
    int32_t lowest = INT32_MAX;
    int32_t highest = 0;
    for (int32_t i = 0; i < t->partitions_count; i++) {
        int32_t factor = cli_moving_factor(moving, t->name, &t->partitions[i]);
        lowest = factor < lowest ? factor : lowest;
        highest = factor > highest ? factor : highest;
    }
    if (lowest < highest)
        cli_error("warning: the partitions of %.*s have %d to %d replicas, so its replication "
                  "factor counts as %d",
                  CLI_STR(t->name), lowest, highest, lowest);
    return lowest;
}

static int list_topics(struct cli_client *c, struct kb_arena *arena,
                       const struct apply_state *named, struct apply_state *s)
{
    struct cli_request failed = {.node_id = CLI_ANY_NODE, .api_key = KW_API_METADATA};
    size_t count = named != NULL ? named->lists[APPLY_TOPICS].count : 0;
    const char **names = APPLY_ARRAY(arena, const char *, count);
    for (size_t i = 0; i < count; i++)
        names[i] = named->lists[APPLY_TOPICS].items[i].name;
    failed.result = cli_client_refresh(c, names, named != NULL ? (int32_t)count : -1);
    if (failed.result < 0)
        return cli_client_fail(c, "cannot list topics", &failed);
    const struct cli_moving moving = cli_moving_load(c, arena);
    for (int32_t i = 0; i < c->metadata->topics_count; i++) {
        const struct kw_metadata_response_topic *t = &c->metadata->topics[i];
        const struct kw_metadata_response_partition *first = cli_client_partition(t, 0);
        if (t->error_code == KW_UNKNOWN_TOPIC_OR_PARTITION || t->is_internal)
            continue;
        if (first == NULL || t->name.data == NULL)
            return topic_fail(
                arena, t->name,
                (int16_t)(t->error_code != KW_NONE ? t->error_code : KW_UNKNOWN_SERVER_ERROR));
        struct apply_item *item = apply_add(s, APPLY_TOPICS, t->name, 0);
        item->topic.partitions = t->partitions_count;
        item->topic.factor = factor_of(moving, t);
        item->topic.id = t->topic_id;
    }
    apply_state_sort(s);
    return CLI_OK;
}

static void take_configs(struct apply_state *s,
                         const struct kw_describe_configs_response_result *got)
{
    const struct apply_item *found = apply_find(s, APPLY_TOPICS,
                                                apply_copy(&s->arena, got->resource_name));
    if (found == NULL)
        return;
    struct apply_item *topics = s->lists[APPLY_TOPICS].items;
    struct apply_item *t = &topics[found - topics];
    t->deleted = got->error_code == KW_UNKNOWN_TOPIC_OR_PARTITION;
    t->settings = APPLY_ARRAY(&s->arena, struct apply_setting, got->configs_count);
    t->settings_count = 0;
    for (int32_t i = 0; i < got->configs_count; i++) {
        const struct kw_describe_configs_response_config *w = &got->configs[i];
        const char *key = w->config_source == SOURCE_TOPIC ? apply_copy(&s->arena, w->name) : NULL;
        if (kw_str_is(w->name, "cleanup.policy") && w->value.data != NULL)
            t->topic.compacted = strstr(apply_copy(&s->arena, w->value), "compact") != NULL;
        if (key != NULL && !apply_is_throttle(key))
            t->settings[t->settings_count++] =
                (struct apply_setting){key, apply_copy(&s->arena, w->value)};
    }
}

static int describe_topics(struct cli_client *c, struct kb_arena *arena, struct apply_state *s,
                           size_t first)
{
    const struct apply_list *topics = &s->lists[APPLY_TOPICS];
    struct kw_describe_configs_request_resource resources[APPLY_BATCH_MAX];
    struct kw_describe_configs_request request = {.resources = resources};
    const void *response = NULL;
    for (size_t i = first; i < topics->count && i < first + APPLY_BATCH_MAX; i++)
        resources[request.resources_count++] = (struct kw_describe_configs_request_resource){
            .resource_type = CLI_CONFIG_TOPIC,
            .resource_name = kw_str_of(topics->items[i].name),
            .configuration_keys_count = -1};
    int r = apply_ask(c, arena, "cannot read the topics' configs", KW_API_DESCRIBE_CONFIGS,
                      &request, &response);
    const struct kw_describe_configs_response *got = response;
    for (int32_t i = 0; r == CLI_OK && i < got->results_count; i++) {
        const struct kw_describe_configs_response_result *t = &got->results[i];
        if (t->error_code != KW_NONE && t->error_code != KW_UNKNOWN_TOPIC_OR_PARTITION)
            return topic_fail(arena, t->resource_name, t->error_code);
        take_configs(s, t);
    }
    return r;
}

static int load_topics(struct cli_client *c, struct kb_arena *arena,
                       const struct apply_state *named, struct apply_state *s)
{
    struct apply_list *topics = &s->lists[APPLY_TOPICS];
    size_t kept = 0;
    int r = list_topics(c, arena, named, s);
    for (size_t i = 0; r == CLI_OK && i < topics->count; i += APPLY_BATCH_MAX) {
        kb_arena_reset(arena);
        r = describe_topics(c, arena, s, i);
    }
    for (size_t i = 0; r == CLI_OK && i < topics->count; i++) {
        if (topics->items[i].settings == NULL)
            r = topic_fail(arena, kw_str_of(topics->items[i].name), KW_UNKNOWN_SERVER_ERROR);
        else if (!topics->items[i].deleted) /* between the two requests */
            topics->items[kept++] = topics->items[i];
    }
    topics->count = kept;
    return r;
}

static int load_topic_names(struct cli_client *c, struct apply_state *s)
{
    int r = cli_refresh_for(c, "cannot list topics", NULL, 0);
    for (int32_t i = 0; r == CLI_OK && i < c->metadata->topics_count; i++) {
        const struct kw_metadata_response_topic *t = &c->metadata->topics[i];
        if (!t->is_internal && t->name.data != NULL)
            (void)apply_add(s, APPLY_OWNED, t->name, 0);
    }
    return r;
}

/* ---- access ---- */

static int load_users(struct cli_client *c, struct kb_arena *arena, struct apply_state *s)
{
    const struct kw_describe_user_scram_credentials_response *got = NULL;
    int r = cli_users_describe(c, arena, NULL, 0, &got);
    for (int32_t i = 0; r == CLI_OK && i < got->results_count; i++) {
        const struct kw_describe_user_scram_credentials_response_result *u = &got->results[i];
        struct apply_item *item = apply_add(s, APPLY_USERS, u->user, 0);
        r = cli_kafka_check("cannot list users", u->error_code, u->error_message);
        for (int32_t k = 0; k < u->credential_infos_count && k < CLI_SCRAM_MECHANISMS; k++) {
            int32_t iterations = u->credential_infos[k].iterations;
            item->user.mechanisms[k] = u->credential_infos[k].mechanism;
            if (iterations > item->user.iterations && iterations <= KS_ITERATIONS_MAX)
                item->user.iterations = iterations;
        }
    }
    return r;
}

/* Both states are sorted. */
static int compare_passwords(struct cli_client *c, struct kb_arena *arena,
                             const struct apply_state *named, struct apply_state *s)
{
    const struct apply_list *users = &s->lists[APPLY_USERS];
    struct cli_password *list = APPLY_ARRAY(arena, struct cli_password, users->count);
    size_t count = 0;
    for (size_t i = 0; i < users->count; i++) {
        const struct apply_item *listed = apply_find(named, APPLY_USERS, users->items[i].name);
        if (listed != NULL && listed->user.password != NULL)
            list[count++] = (struct cli_password){listed->name, listed->user.password};
    }
    int r = cli_passwords_compare(c, list, count);
    for (size_t i = 0; r == CLI_OK && i < count; i++)
        users->items[apply_find(s, APPLY_USERS, list[i].user) - users->items].user.compared =
            list[i].differs ? APPLY_PASSWORD_DIFFERS : APPLY_PASSWORD_SAME;
    return r;
}

static void take_quota(struct apply_state *s,
                       const struct kw_describe_client_quotas_response_entry *e)
{
    struct kw_str entity[APPLY_PARTS] = {0};
    int32_t known = 0;
    for (int32_t i = 0; i < e->entity_count; i++) {
        struct kw_str name = e->entity[i].entity_name;
        for (size_t p = 0; p < APPLY_PARTS && !kw_str_is(name, "*"); p++) {
            if (kw_str_is(e->entity[i].entity_type, apply_part_types[p])) {
                entity[p] = name.data != NULL ? name : KW_STR("*");
                known++;
            }
        }
    }
    if (known == 0 || known < e->entity_count) {
        cli_error("warning: a quota is ignored, because its entity is literally named * or has an "
                  "unknown type");
        return;
    }
    struct apply_item *item = apply_add_quota(s, entity, 0);
    item->settings = APPLY_ARRAY(&s->arena, struct apply_setting, e->values_count);
    for (int32_t i = 0; i < e->values_count; i++)
        item->settings[item->settings_count++] =
            (struct apply_setting){apply_copy(&s->arena, e->values[i].key),
                                   APPLY_TEXT(&s->arena, "%.15g", e->values[i].value)};
}

static int load_quotas(struct cli_client *c, struct kb_arena *arena, struct apply_state *s)
{
    const struct kw_describe_client_quotas_request all = {0};
    const struct kw_describe_client_quotas_response *got = NULL;
    int r = cli_quotas_describe(c, arena, &all, &got);
    for (int32_t i = 0; r == CLI_OK && i < got->entries_count; i++)
        take_quota(s, &got->entries[i]);
    return r;
}

static int load_acls(struct cli_client *c, struct kb_arena *arena, struct apply_state *s)
{
    static const struct kw_acl any = {KW_ACL_ANY, KW_ACL_ANY, KW_ACL_ANY, KW_ACL_ANY};
    struct cli_acl_list list = {0};
    int r = cli_acls_describe(c, arena, &any, &list);
    for (size_t i = 0; i < list.count; i++)
        (void)apply_add_acl(s, list.items[i], 0);
    (void)kb_free(list.items);
    return r;
}

/* The caller's operations on the cluster, as bits. Unlike an attempt, this leaves no denial in the
 * audit log. */
static int ask_rights(struct cli_client *c, struct kb_arena *arena, int32_t *ret)
{
    struct kw_describe_cluster_request request;
    struct cli_request call = {.api_key = KW_API_DESCRIBE_CLUSTER, .request = &request};
    kw_describe_cluster_request_init(&request);
    request.include_cluster_authorized_operations = true;
    uint64_t mark = cli_gaps_mark();
    int r = cli_client_ask(c, arena, &call);
    cli_gaps_expect(mark, -EPROTONOSUPPORT);
    const struct kw_describe_cluster_response *got = call.response;
    *ret = got != NULL ? got->cluster_authorized_operations : 0;
    if (r < 0 && r != -EPROTONOSUPPORT) /* Apache Kafka has the request since 2.8 */
        return cli_client_fail(c, "cannot check your rights", &call);
    return CLI_OK;
}

static bool has(unsigned kinds, enum apply_kind kind)
{
    return (kinds >> kind & 1) != 0;
}

/* A file without ACLs works without an authorizer, and unless it prunes, without the right to list
 * ACLs. With that right they are always read, so that no run overlooks those that no file lists. */
static bool needs_acls(struct cli_client *c, struct kb_arena *arena, unsigned kinds,
                       bool may_describe)
{
    if (has(kinds, APPLY_PRINCIPALS))
        return true;
    bool prunes = c->args->access.prune && (has(kinds, APPLY_RESOURCES) || has(kinds, APPLY_OWNED));
    return (has(kinds, APPLY_ACLS) || prunes || may_describe) && !cli_acls_are_disabled(c, arena);
}

int apply_load(struct cli_client *c, unsigned kinds, const struct apply_state *named,
               struct apply_state *s)
{
    KB_SCOPED_ARENA arena = kb_arena_empty(CLI_ARENA_BYTES);
    int32_t rights = 0;
    int r = apply_catch_up(c, &arena, CLI_ANY_NODE);
    if (r == CLI_OK && named != NULL)
        r = ask_rights(c, &arena, &rights);
    bool may_describe = (rights & 1 << KW_ACL_DESCRIBE) != 0;
    const struct kw_api_versions_response *versions = r == CLI_OK && may_describe
                                                          ? cli_client_versions(c, &arena)
                                                          : NULL;
    bool compares = cli_passwords_can_compare(versions) && (rights & 1 << KW_ACL_ALTER) != 0;
    bool has_users = false; /* not every release of Apache Kafka can list them */
    for (int32_t i = 0; versions != NULL && i < versions->api_keys_count; i++)
        has_users |= versions->api_keys[i].api_key == KW_API_DESCRIBE_USER_SCRAM_CREDENTIALS;
    has_users &= has(kinds, APPLY_OWNED) || has(kinds, APPLY_ACLS);
    if (r == CLI_OK && has(kinds, APPLY_OWNED))
        r = load_topic_names(c, s);
    if (r == CLI_OK && has(kinds, APPLY_TOPICS))
        r = load_topics(c, &arena, named, s);
    if (r == CLI_OK && (has(kinds, APPLY_USERS) || has_users))
        r = load_users(c, &arena, s);
    if (r == CLI_OK && (has(kinds, APPLY_USERS) || has(kinds, APPLY_QUOTAS)))
        r = load_quotas(c, &arena, s);
    if (r == CLI_OK && needs_acls(c, &arena, kinds, may_describe))
        r = load_acls(c, &arena, s);
    else
        s->hides_acls = !may_describe;
    apply_state_sort(s);
    return r == CLI_OK && compares ? compare_passwords(c, &arena, named, s) : r;
}
