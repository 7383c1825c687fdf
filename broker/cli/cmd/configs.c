/* kvorum config get, set, unset, explain; and what other commands do with configs. */
#include "broker/cli/cmd/configs.h"

#include <stdlib.h>

#include "broker/cli/cmd/cmd.h"
#include "broker/cli/cmd/config_builtin.h"
#include "broker/cli/cmd/config_unused.h"
#include "broker/cli/cmd/deletions.h"
#include "broker/cli/cmd/local_retention.h"
#include "broker/cli/cmd/topic.h"
#include "broker/admin/report/client_text.h"
#include "broker/admin/util/local.h"
#include "broker/admin/util/secret.h"
#include "broker/admin/util/units.h"
#include "proto/base/assert.h"
#include "proto/base/scoped.h"

enum { OPERATION_SET = 0, OPERATION_DELETE = 1 };
enum { SOURCE_TOPIC = 1, SOURCE_DEFAULT = 5 };
enum { EXPLAIN_WAIT_MS = 3000 };

const char *cli_config_source_name(int8_t source)
{
    static const char *const names[] = {"UNKNOWN",
                                        "DYNAMIC_TOPIC_CONFIG",
                                        "DYNAMIC_BROKER_CONFIG",
                                        "DYNAMIC_DEFAULT_BROKER_CONFIG",
                                        "STATIC_BROKER_CONFIG",
                                        "DEFAULT_CONFIG",
                                        "DYNAMIC_BROKER_LOGGER_CONFIG",
                                        "DYNAMIC_CLIENT_METRICS_CONFIG",
                                        "DYNAMIC_GROUP_CONFIG"};
    size_t i = source > 0 ? (size_t)source : 0;
    return i < sizeof(names) / sizeof(names[0]) ? names[i] : names[0];
}

/* For people. */
static const char *source_text(int8_t source)
{
    static const char *const texts[] = {"unknown",
                                        "set for the topic",
                                        "set for the broker",
                                        "set for all brokers",
                                        "the broker's server.properties, environment or flags",
                                        "default",
                                        "the running broker",
                                        "set for client metrics",
                                        "set for the group"};
    size_t i = source > 0 ? (size_t)source : 0;
    return i < sizeof(texts) / sizeof(texts[0]) ? texts[i] : cli_config_source_name(source);
}

const char *cli_config_type_name(int8_t type)
{
    static const char *const names[] = {"unknown", "boolean", "string", "int",   "short",
                                        "long",    "double",  "list",   "class", "password"};
    return type > 0 && type < 10 ? names[type] : names[0];
}

void cli_split_config(const char *text, struct kw_str *ret_name, struct kw_str *ret_value)
{
    const char *equal = strchr(text, '=');
    *ret_name = (struct kw_str){text, (int32_t)(equal - text)};
    *ret_value = kw_str_of(equal + 1);
}

/* What a table shows. */
static struct kw_str shown(const struct kw_describe_configs_response_config *w)
{
    if (w->is_sensitive)
        return KW_STR("(sensitive)");
    return w->value.data != NULL ? w->value : KW_STR("(none)");
}

/* ---- asking -----------------------------------------------------------------------------------
 */

static const char KINDS[] =
    "give topic NAME, broker ID, broker all, logger ID, group NAME or client-metrics NAME";

static const char *kind_of(const struct cli_config_resource *r)
{
    static const char *const kinds[] = {[CLI_CONFIG_TOPIC] = "topic",
                                        [CLI_CONFIG_BROKER] = "broker",
                                        [CLI_CONFIG_LOGGER] = "logger",
                                        [CLI_CONFIG_CLIENT_METRICS] = "client-metrics",
                                        [CLI_CONFIG_GROUP] = "group"};
    return kinds[r->type];
}

static bool is_all_brokers(const struct cli_config_resource *r)
{
    return r->type == CLI_CONFIG_BROKER && strcmp(r->name, "all") == 0;
}

int cli_configs_describe(struct cli_client *c, struct kb_arena *arena,
                         const struct cli_config_resource *resource, bool details,
                         const struct kw_describe_configs_response_result **ret)
{
    struct kw_describe_configs_request request;
    struct kw_describe_configs_request_resource want;
    struct cli_request r = {
        .api_key = KW_API_DESCRIBE_CONFIGS, .request = &request, .node_id = resource->node_id};
    char what[320];
    kw_describe_configs_request_init(&request);
    kw_describe_configs_request_resource_init(&want);
    want.resource_type = resource->type;
    want.resource_name = kw_str_of(is_all_brokers(resource) ? "" : resource->name);
    want.configuration_keys_count = -1;
    request.resources = &want;
    request.resources_count = 1;
    request.include_synonyms = details;
    (void)snprintf(what, sizeof(what), "cannot read the configs of %s \"%s\"", kind_of(resource),
                   resource->name);
    cli_client_prepare(c, &r, 1);
    request.include_documentation = details && r.version >= 3;
    const int result = cli_send(c, arena, what, &r);
    if (result != CLI_OK)
        return result;
    const struct kw_describe_configs_response *got = r.response;
    if (got->results_count != 1)
        return cli_kafka_fail(what, KW_UNKNOWN_SERVER_ERROR, kw_str_null());
    if (got->results[0].error_code != KW_NONE)
        return cli_kafka_fail(what, got->results[0].error_code, got->results[0].error_message);
    *ret = &got->results[0];
    return CLI_OK;
}

enum { TYPE_INT = 3, TYPE_LONG = 5 };
static const char UNLIMITED[] = "9223372036854775807";
static const char THROTTLE[] = "A throttle in bytes per second. It is not set.";

static const struct unset_key {
    int8_t resource_type, type;
    const char *name, *default_value, *doc;
} unset_keys[] = {
    {CLI_CONFIG_BROKER, TYPE_LONG, "leader.replication.throttled.rate", UNLIMITED, THROTTLE},
    {CLI_CONFIG_BROKER, TYPE_LONG, "follower.replication.throttled.rate", UNLIMITED, THROTTLE},
    {CLI_CONFIG_BROKER, TYPE_LONG, "replica.alter.log.dirs.io.max.bytes.per.second", UNLIMITED,
     THROTTLE},
    {CLI_CONFIG_TOPIC, TYPE_LONG, "kvorum.delivery.delay.ms", "0",
     "Consumers get a record only this long after its append."},
    {CLI_CONFIG_GROUP, TYPE_INT, "kvorum.share.retry.backoff.ms", "0",
     "Wait before a record's second delivery. It doubles for each further one."},
    {CLI_CONFIG_GROUP, TYPE_LONG, "kvorum.stuck.after.ms", "300000",
     "The group is stuck when a record has waited this long at one offset. -1 means never."},
};

/* Returns a copy, or `described` itself if it has the key or the arena is exhausted. */
static const struct kw_describe_configs_response_result *
with_default(struct kb_arena *arena, const struct kw_describe_configs_response_result *described,
             const struct unset_key *key)
{
    KB_ASSERT(described != NULL);
    if (cli_config_find(described, key->name) != NULL)
        return described;
    struct kw_describe_configs_response_result *all = kb_arena_memdup(arena, described,
                                                                      sizeof(*all));
    struct kw_describe_configs_response_config *configs = kb_arena_new_array(
        arena, struct kw_describe_configs_response_config, (size_t)described->configs_count + 1);
    if (all == NULL || configs == NULL)
        return described;
    all->configs = configs;
    for (int32_t i = 0; i < described->configs_count; i++)
        configs[i] = described->configs[i];
    configs[all->configs_count++] =
        (struct kw_describe_configs_response_config){.name = kw_str_of(key->name),
                                                     .value = kw_str_of(key->default_value),
                                                     .config_source = SOURCE_DEFAULT,
                                                     .config_type = key->type,
                                                     .documentation = kw_str_of(key->doc)};
    return all;
}

int cli_configs_with_unset(struct cli_client *c, struct kb_arena *arena,
                           const struct cli_config_resource *resource, bool details,
                           const struct kw_describe_configs_response_result **ret)
{
    int r = cli_configs_describe(c, arena, resource, details, ret);
    for (size_t i = 0; r == CLI_OK && i < sizeof(unset_keys) / sizeof(unset_keys[0]); i++) {
        if (unset_keys[i].resource_type == resource->type && !is_all_brokers(resource))
            *ret = with_default(arena, *ret, &unset_keys[i]);
    }
    return r;
}

int cli_topic_configs(struct cli_client *c, struct kb_arena *arena, const char *topic,
                      const struct kw_describe_configs_response_result **ret)
{
    struct cli_config_resource r = {
        .type = CLI_CONFIG_TOPIC, .name = topic, .node_id = CLI_ANY_NODE};
    return cli_configs_describe(c, arena, &r, false, ret);
}

const struct kw_describe_configs_response_config *
cli_config_find(const struct kw_describe_configs_response_result *all, const char *name)
{
    KB_ASSERT(all != NULL);
    for (int32_t i = 0; i < all->configs_count; i++) {
        if (kw_str_is(all->configs[i].name, name))
            return &all->configs[i];
    }
    return NULL;
}

json_t *cli_config_json(const struct kw_describe_configs_response_config *w)
{
    return json_pack("{s:o, s:o, s:s, s:b, s:b}", "name", cli_str_json(w->name), "value",
                     cli_str_json(w->is_sensitive ? kw_str_null() : w->value), "source",
                     cli_config_source_name(w->config_source), "read_only", w->read_only,
                     "sensitive", w->is_sensitive);
}

bool cli_config_is_default(const struct kw_describe_configs_response_config *w)
{
    return w->config_source == SOURCE_DEFAULT;
}

const char *cli_config_source(const struct kw_describe_configs_response_config *w)
{
    return cli_config_source_name(w->config_source);
}

/* " Did you mean …?" among these configs. Valid until the next call. */
static const char *similar(struct kb_arena *arena,
                           const struct kw_describe_configs_response_result *all, const char *key)
{
    struct cli_nearest near = {.word = key};
    KB_ASSERT(all != NULL);
    for (int32_t i = 0; i < all->configs_count; i++) {
        const char *name = kb_arena_strndup(arena, all->configs[i].name.data,
                                            (size_t)all->configs[i].name.size);
        if (name != NULL)
            cli_nearest_offer(&near, name);
    }
    return cli_nearest_text(&near);
}

/* The first of these names that no topic has, with the most similar that they do have. */
static bool tell_unknown(struct cli_client *c, const char *what, const char *topic,
                         const char *const *entries, size_t count)
{
    const struct kw_describe_configs_response_result *all = NULL;
    struct cli_config_resource r = {
        .type = CLI_CONFIG_TOPIC, .name = topic, .node_id = CLI_ANY_NODE};
    KB_SCOPED_ARENA arena = kb_arena_empty(CLI_ARENA_BYTES);
    bool told = false;
    if (cli_configs_with_unset(c, &arena, &r, false, &all) == CLI_OK) {
        for (size_t i = 0; i < count && !told; i++) {
            char key[128];
            (void)snprintf(key, sizeof(key), "%.*s", (int)strcspn(entries[i], "="), entries[i]);
            told = cli_config_find(all, key) == NULL;
            if (told)
                cli_error("%s: topics have no config \"%s\" (INVALID_CONFIG).%s List: %s", what,
                          key, similar(&arena, all, key),
                          KW_COMMAND("kvorum config get topic %s", topic));
        }
    }
    return told;
}

void cli_config_fail(struct cli_client *c, const char *what, int16_t error, struct kw_str message)
{
    const struct kw_metadata_response_topic *t = NULL;
    char topic[256];
    bool told = false;
    if (c->metadata == NULL || c->metadata->topics_count == 0)
        (void)cli_client_refresh(c, NULL, -1);
    for (int32_t i = 0; c->metadata != NULL && i < c->metadata->topics_count && t == NULL; i++)
        t = c->metadata->topics[i].error_code == KW_NONE ? &c->metadata->topics[i] : NULL;
    if (t != NULL) {
        (void)snprintf(topic, sizeof(topic), "%.*s", CLI_STR(t->name));
        told = tell_unknown(c, what, topic, c->args->configs, c->args->configs_count);
    }
    if (!told)
        (void)cli_kafka_fail(what, error, message);
}

/* ---- changing ---------------------------------------------------------------------------------
 */

static int send_change(struct cli_client *c, struct kb_arena *arena,
                       const struct cli_config_resource *target, const char *const *entries,
                       size_t count, bool validate_only)
{
    struct kw_incremental_alter_configs_request_config *configs = kb_new_array(typeof(*configs),
                                                                               count);
    const size_t n = target->topics != NULL ? json_object_size(target->topics) : 1;
    struct kw_incremental_alter_configs_request_resource *resources =
        kb_new_array(typeof(*resources), n);
    struct cli_topic_config *changed = kb_new_array(typeof(*changed), n);
    const struct kw_incremental_alter_configs_request request = {
        .resources = resources, .resources_count = (int32_t)n, .validate_only = validate_only};
    struct cli_request r = {target->node_id, KW_API_INCREMENTAL_ALTER_CONFIGS, .request = &request};
    void *it = json_object_iter(target->topics);
    size_t done = 0;
    char what[320];
    for (size_t i = 0; i < count; i++) {
        configs[i].config_operation = strchr(entries[i], '=') != NULL ? OPERATION_SET
                                                                      : OPERATION_DELETE;
        configs[i].name = kw_str_of(entries[i]);
        if (configs[i].config_operation == OPERATION_SET)
            cli_split_config(entries[i], &configs[i].name, &configs[i].value);
    }
    for (size_t i = 0; i < n; i++, it = json_object_iter_next(target->topics, it)) {
        const char *name = it != NULL               ? json_object_iter_key(it)
                           : is_all_brokers(target) ? ""
                                                    : target->name;
        resources[i] = (typeof(*resources)){target->type, kw_str_of(name), configs, (int32_t)count};
    }
    (void)snprintf(what, sizeof(what), "cannot change the configs of \"%s\"", target->name);
    int result = cli_send(c, arena, what, &r);
    const struct kw_incremental_alter_configs_response *got = r.response;
    if (result == CLI_OK && (size_t)got->responses_count != n)
        result = cli_kafka_fail(what, KW_UNKNOWN_SERVER_ERROR, kw_str_null());
    for (size_t i = 0; result == CLI_OK && i < n; i++) {
        const struct kw_incremental_alter_configs_response_topic *one = &got->responses[i];
        const char *name = target->topics == NULL
                               ? target->name
                               : kb_arena_printf(arena, "%.*s", CLI_STR(one->resource_name));
        (void)snprintf(what, sizeof(what), "cannot change the configs of \"%s\"", name);
        const bool is_told = one->error_code == KW_INVALID_CONFIG &&
                             target->type == CLI_CONFIG_TOPIC &&
                             tell_unknown(c, what, name, entries, count);
        const int code = is_told ? CLI_FAILED
                                 : cli_kafka_check(what, one->error_code, one->error_message);
        if (code == CLI_OK)
            changed[done++].topic = one->resource_name;
        else if (json_object_set_new(target->topics, name, json_integer(code)) < 0)
            result = code;
    }
    if (!validate_only && target->type == CLI_CONFIG_TOPIC)
        cli_local_retention_check_altered(c, arena, changed, done, entries, count);
    (void)kb_free(changed);
    (void)kb_free(resources);
    (void)kb_free(configs);
    return result;
}

int cli_configs_change(struct cli_client *c, struct kb_arena *arena,
                       const struct cli_config_resource *target, const char *const *entries,
                       size_t count)
{
    return send_change(c, arena, target, entries, count, false);
}

int cli_configs_validate(struct cli_client *c, struct kb_arena *arena,
                         const struct cli_config_resource *target, const char *const *entries,
                         size_t count)
{
    return send_change(c, arena, target, entries, count, true);
}

/* ---- the words of a command line --------------------------------------------------------------
 */

int cli_config_read_resource(struct cli_client *c, size_t at, bool to_change,
                             struct cli_config_resource *ret)
{
    const char *kind = c->args->operands[at];
    const char *name = c->args->operands[at + 1];
    int64_t id = 0;
    if (strcmp(kind, "topic") == 0) {
        *ret = (struct cli_config_resource){
            .type = CLI_CONFIG_TOPIC, .name = name, .node_id = CLI_ANY_NODE};
        int r = cli_refresh_for(c, "cannot find the topic", &name, 1);
        return r != CLI_OK ? r : cli_need_topic(c, name);
    }
    *ret = (struct cli_config_resource){
        .type = CLI_CONFIG_BROKER, .name = name, .node_id = CLI_ANY_NODE};
    if (strcmp(kind, "group") == 0) {
        ret->type = CLI_CONFIG_GROUP;
    } else if (strcmp(kind, "client-metrics") == 0) {
        ret->type = CLI_CONFIG_CLIENT_METRICS;
    } else if (strcmp(kind, "logger") == 0) {
        ret->type = CLI_CONFIG_LOGGER;
    } else if (strcmp(kind, "broker") != 0) {
        cli_error("\"%s\" is not a kind of resource; %s", kind, KINDS);
        return CLI_USAGE;
    }
    if (ret->type == CLI_CONFIG_GROUP || ret->type == CLI_CONFIG_CLIENT_METRICS ||
        is_all_brokers(ret))
        return CLI_OK;
    if (!cli_parse_number(name, 0, INT32_MAX, &id)) {
        cli_error("\"%s\" is not a broker id. Give a number", name);
        return CLI_USAGE;
    }
    int r = cli_refresh_for(c, "cannot find the broker", NULL, 0);
    if (r != CLI_OK)
        return r;
    if (cli_client_knows(c, (int32_t)id)) {
        ret->node_id = (int32_t)id;
    } else if (!to_change ||
               ret->type != CLI_CONFIG_BROKER) { /* the controller stores its configs */
        cli_error("broker %s is not in the cluster, is down or is only a controller "
                  "(BROKER_NOT_AVAILABLE). See: kvorum status",
                  name);
        return CLI_NOT_FOUND;
    }
    return CLI_OK;
}

/* ---- get --------------------------------------------------------------------------------------
 */

static int by_name(const void *a, const void *b)
{
    const struct kw_describe_configs_response_config *x = a;
    const struct kw_describe_configs_response_config *y = b;
    return kw_str_compare(x->name, y->name);
}

void cli_configs_sort(const struct kw_describe_configs_response_result *all)
{
    KB_ASSERT(all != NULL);
    if (all->configs_count > 0)
        qsort(all->configs, (size_t)all->configs_count, sizeof(all->configs[0]), by_name);
}

static bool wanted(const struct cli_args *args, size_t at, struct kw_str name)
{
    bool found = args->operands_count == at;
    for (size_t i = at; i < args->operands_count; i++)
        found = found || kw_str_is(name, args->operands[i]);
    return found;
}

static void print_configs(const struct cli_args *args, const struct cli_config_resource *resource,
                          const struct kw_describe_configs_response_result *all)
{
    static const struct cli_column columns[] = {
        {"KEY", "name"}, {"VALUE"}, {"SOURCE", "source"}, {NULL}};
    json_t *list = json_array();
    for (int32_t i = 0; i < all->configs_count; i++) {
        const struct kw_describe_configs_response_config *w = &all->configs[i];
        if (!wanted(args, 2, w->name))
            continue;
        json_t *row = cli_row_add(list, "o", cli_config_json(w));
        cli_row_cell(args, row, "VALUE", "%.*s", CLI_STR(shown(w)));
    }
    cli_report_print(args, "configs", columns,
                     json_pack("{s:s, s:o, s:o}", "resource_type", kind_of(resource),
                               "resource_name", cli_text_json(resource->name), "configs", list));
}

int cli_config_get(struct cli_client *c, struct kb_arena *arena)
{
    const struct kw_describe_configs_response_result *all = NULL;
    struct cli_config_resource resource;
    int r = cli_config_read_resource(c, 0, false, &resource);
    /* The cluster may be Apache Kafka, so Kvorum's own keys are added only on request. */
    if (r == CLI_OK)
        r = resource.type == CLI_CONFIG_BROKER || c->args->operands_count > 2
                ? cli_configs_with_unset(c, arena, &resource, false, &all)
                : cli_configs_describe(c, arena, &resource, false, &all);
    for (size_t i = 2; r == CLI_OK && i < c->args->operands_count; i++) {
        const char *key = c->args->operands[i];
        if (cli_config_find(all, key) != NULL)
            continue;
        cli_error("%s \"%s\" has no config \"%s\".%s", kind_of(&resource), resource.name, key,
                  similar(arena, all, key));
        r = CLI_NOT_FOUND;
    }
    if (r != CLI_OK)
        return r;
    cli_configs_sort(all);
    print_configs(c->args, &resource, all);
    return CLI_OK;
}

/* ---- set, unset -------------------------------------------------------------------------------
 */

/* deletions is NULL unless this is a dry run. */
static void print_change(const struct cli_args *args, const struct cli_config_change *edit,
                         const char *verb, json_t *deletions)
{
    json_auto_t *list = json_array();
    for (size_t i = 0; i < edit->count; i++) {
        const char *entry = edit->entries[i];
        char *key = kb_strndup(entry, strcspn(entry, "="));
        (void)json_array_append_new(list, json_string(key));
        if (!args->json)
            cli_print(args->out, "%s: %s%s %s\n", edit->target.name, args->dry_run ? "would " : "",
                      verb, cli_config_is_secret(key) ? key : entry);
        (void)kb_free(key);
    }
    if (args->json)
        cli_json_print(args, json_pack("{s:s, s:s, s:s, s:O, s:O*}", "resource_type",
                                       kind_of(&edit->target), "resource_name", edit->target.name,
                                       "status", args->dry_run ? "planned" : verb, "keys", list,
                                       "deletions", deletions));
    else if (args->dry_run)
        cli_deletions_print(deletions, args->out);
}

static int plan_and_ask(struct cli_client *c, struct kb_arena *arena,
                        const struct cli_config_change *edit, const char *verb)
{
    const struct cli_args *args = c->args;
    if (!args->dry_run && !cli_config_change_may_delete(edit) &&
        cli_config_change_other_loss(edit, 0) == NULL)
        return CLI_OK;
    int r = cli_configs_validate(c, arena, &edit->target, edit->entries, edit->count);
    if (r != CLI_OK)
        return r;
    json_auto_t *topics = edit->target.type == CLI_CONFIG_TOPIC
                              ? json_pack("{s:n}", edit->target.name)
                              : NULL;
    json_auto_t *deletions = cli_deletions_plan(c, arena, edit, topics);
    if (args->dry_run) {
        print_change(args, edit, verb, deletions);
    } else if (json_array_size(deletions) > 0) {
        cli_deletions_print(deletions, stderr);
        r = cli_confirm(args, CLI_DELETIONS_WARNING);
    }
    cli_client_renew(c);
    return r;
}

static int change(struct cli_client *c, struct kb_arena *arena, int8_t operation)
{
    const struct cli_args *args = c->args;
    const char *verb = operation == OPERATION_SET ? "set" : "unset";
    const char *entries[CLI_OPERANDS_MAX];
    struct cli_config_change edit = {.entries = entries};
    int r = cli_config_read_resource(c, 0, true, &edit.target);
    for (size_t i = 2; r == CLI_OK && i < args->operands_count; i++) {
        bool equal = strchr(args->operands[i], '=') > args->operands[i];
        if (equal != (operation == OPERATION_SET)) {
            cli_error("\"%s\" is not %s", args->operands[i],
                      operation == OPERATION_SET ? "KEY=VALUE" : "a key without a value");
            return CLI_USAGE;
        }
        entries[edit.count++] = cli_config_without_unit(arena, args->operands[i]);
    }
    if (r == CLI_OK && cli_deletions_are_shown(args))
        r = plan_and_ask(c, arena, &edit, verb);
    if (r != CLI_OK || args->dry_run)
        return r;
    r = cli_configs_change(c, arena, &edit.target, edit.entries, edit.count);
    if (r == CLI_OK)
        print_change(args, &edit, verb, NULL);
    if (r == CLI_OK && operation == OPERATION_SET)
        cli_config_warn_if_unused(c, arena, &edit);
    return r;
}

int cli_config_set(struct cli_client *c, struct kb_arena *arena)
{
    return change(c, arena, OPERATION_SET);
}

int cli_config_unset(struct cli_client *c, struct kb_arena *arena)
{
    return change(c, arena, OPERATION_DELETE);
}

/* ---- explain ----------------------------------------------------------------------------------
 */

static json_t *explain_json(const struct cli_config_resource *resource,
                            const struct kw_describe_configs_response_config *w)
{
    json_t *o = cli_config_json(w);
    json_t *synonyms = json_array();
    (void)json_object_set_new(o, "type", json_string(cli_config_type_name(w->config_type)));
    (void)json_object_set_new(o, "documentation", cli_str_json(w->documentation));
    (void)json_object_set_new(o, "resource_type", json_string(kind_of(resource)));
    (void)json_object_set_new(o, "resource_name", json_string(resource->name));
    (void)json_object_set_new(
        o, "default", cli_config_builtin_default(json_string_value(json_object_get(o, "name"))));
    for (int32_t i = 0; i < w->synonyms_count; i++) {
        const struct kw_describe_configs_response_synonym *s = &w->synonyms[i];
        cli_row_add(synonyms, "{s:o, s:o, s:s}", "name", cli_str_json(s->name), "value",
                    cli_str_json(s->value), "source", cli_config_source_name(s->source));
        bool other_unit = i > 0 && s->name.size > 6 &&
                          memcmp(s->name.data + s->name.size - 6, ".hours", 6) == 0;
        if (s->source == SOURCE_DEFAULT && !other_unit)
            (void)json_object_set_new(o, "default", cli_str_json(s->value));
    }
    if (w->synonyms_count == 0 && w->config_source == SOURCE_DEFAULT)
        (void)json_object_set_new(o, "default", cli_str_json(w->value));
    (void)json_object_set_new(o, "synonyms", synonyms);
    return o;
}

static void print_explained(const struct cli_args *args, const struct cli_config_resource *resource,
                            const struct kw_describe_configs_response_config *w)
{
    json_t *o = explain_json(resource, w);
    const char *fallback = json_string_value(json_object_get(o, "default"));
    if (args->json) {
        cli_json_print(args, o);
        return;
    }
    struct kw_str value = shown(w);
    cli_print(args->out, "%.*s = %.*s\n", CLI_STR(w->name), CLI_STR(value));
    cli_print(args->out, "  for      %s %s\n", kind_of(resource), resource->name);
    cli_print(args->out, "  source   %s (%s)\n", source_text(w->config_source),
              cli_config_source_name(w->config_source));
    cli_print(args->out, "  default  %s\n", fallback != NULL ? fallback : "-");
    cli_print(args->out, "  type     %s\n", cli_config_type_name(w->config_type));
    if (w->documentation.size > 0)
        cli_print(args->out, "  doc      %.*s\n", CLI_STR(w->documentation));
    for (int32_t i = 0; i < w->synonyms_count; i++) {
        const struct kw_describe_configs_response_synonym *s = &w->synonyms[i];
        cli_print(args->out, "  %s  %.*s=%.*s (%s)\n", i == 0 ? "order  " : "       ",
                  CLI_STR(s->name), CLI_STR(s->value), cli_config_source_name(s->source));
    }
    json_decref(o);
}

/* Without a resource: the broker with the lowest id that Metadata names. */
static int any_broker(struct cli_client *c, struct kb_arena *arena, struct cli_config_resource *ret)
{
    int r = cli_refresh_for(c, "cannot find a broker", NULL, 0);
    int32_t id = INT32_MAX;
    for (int32_t i = 0; r == CLI_OK && i < c->metadata->brokers_count; i++) {
        if (c->metadata->brokers[i].node_id < id)
            id = c->metadata->brokers[i].node_id;
    }
    *ret = (struct cli_config_resource){.type = CLI_CONFIG_BROKER, .node_id = id};
    ret->name = kb_arena_printf(arena, "%d", id);
    return r;
}

/* The meaning of a key is known without a cluster, so the wait for one is short. */
static bool cluster_responds(struct cli_client *c)
{
    CLI_GAPS_EXCUSED; /* a probe */
    uint64_t deadline_ms = c->deadline_ms;
    if (!CLI_GIVEN(c->args, timeout_ms))
        c->deadline_ms = cli_now_ms() + EXPLAIN_WAIT_MS;
    bool responds = cli_client_refresh(c, NULL, 0) >= 0 && c->metadata->brokers_count > 0;
    c->deadline_ms = deadline_ms;
    return responds;
}

static int explain_key(struct cli_client *c, struct kb_arena *arena, const char *key)
{
    const struct kw_describe_configs_response_result *all = NULL;
    const struct cli_args *args = c->args;
    struct cli_config_resource resource;
    if (args->operands_count == 2) {
        cli_error("%s", KINDS);
        return CLI_USAGE;
    }
    if (args->operands_count == 1 && !CLI_GIVEN(args, bootstrap) && !cluster_responds(c))
        return cli_config_explain_builtin(args, key);
    int r = args->operands_count == 3 ? cli_config_read_resource(c, 1, false, &resource)
                                      : any_broker(c, arena, &resource);
    if (r == CLI_OK)
        r = cli_configs_with_unset(c, arena, &resource, true, &all);
    if (r != CLI_OK)
        return r;
    const struct kw_describe_configs_response_config *w = cli_config_find(all, key);
    if (w == NULL && args->operands_count == 1)
        return cli_config_explain_builtin(args, key);
    if (w == NULL) {
        char other[160] = "";
        if (resource.type == CLI_CONFIG_BROKER)
            (void)snprintf(other, sizeof(other),
                           " For a topic config: kvorum config explain %.60s topic NAME", key);
        cli_error("%s %s has no config \"%s\".%s%s", kind_of(&resource), resource.name, key,
                  similar(arena, all, key), other);
        return CLI_NOT_FOUND;
    }
    print_explained(args, &resource, w);
    return CLI_OK;
}

int cli_config_explain(struct cli_client *c, struct kb_arena *arena)
{
    char *key = cli_local_key_name(c->args->operands[0]);
    int r = explain_key(c, arena, key);
    (void)kb_free(key);
    return r;
}
