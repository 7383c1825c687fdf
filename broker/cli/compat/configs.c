/* kafka-configs, and its part for topics, brokers, loggers and groups. */
#include "broker/admin/report/broadcast.h"
#include "broker/cli/cmd/topic.h"
#include "broker/cli/compat/configs_private.h"
#include "proto/base/assert.h"
#include "proto/base/scoped.h"

/* Kafka's messages name a type by dropping its last letter. */
#define SINGULAR(type) (int)strlen((type)->name) - 1, (type)->name

static struct cli_config_resource resource_of(const struct cli_client *c,
                                              const struct compat_entity *e)
{
    struct cli_config_resource r = {e->type->resource, *e->name != '\0' ? e->name : "all",
                                    CLI_ANY_NODE};
    int64_t id = 0;
    /* A logger exists only on its broker. The controller stores the configs of a stopped broker. */
    if ((r.type == CLI_CONFIG_BROKER || r.type == CLI_CONFIG_LOGGER) &&
        cli_parse_number(e->name, 0, INT32_MAX, &id) &&
        (r.type == CLI_CONFIG_LOGGER || cli_client_knows(c, (int32_t)id)))
        r.node_id = (int32_t)id;
    return r;
}

/* ---- which entities exist: each function adds their names to an object, as keys ---- */

static void add_name(json_t *names, struct kw_str name)
{
    if (name.size > 0)
        (void)json_object_setn_new_nocheck(names, name.data, (size_t)name.size, json_null());
}

static int list_groups(struct cli_client *c, struct kb_arena *arena, json_t *names)
{
    const struct kw_list_groups_request rq = {0};
    struct cli_broadcast b = {.things = "groups",
                              .request = {.api_key = KW_API_LIST_GROUPS, .request = &rq}};
    int r = cli_broadcast(c, arena, &b);
    for (size_t i = 0; r == CLI_OK && i < b.count; i++) {
        const struct kw_list_groups_response *got = b.calls[i].response;
        for (int32_t k = 0; k < got->groups_count; k++)
            add_name(names, got->groups[k].group_id);
    }
    return r;
}

/* False if the user may not list them, or the broker cannot. */
static bool list_configured(struct cli_client *c, struct kb_arena *arena, int8_t type,
                            json_t *names)
{
    const struct kw_list_config_resources_request rq = {.resource_types = &type,
                                                        .resource_types_count = 1};
    struct cli_request call = {.api_key = KW_API_LIST_CONFIG_RESOURCES, .request = &rq};
    const uint64_t mark = cli_gaps_mark();
    (void)cli_client_ask(c, arena, &call);
    if (cli_gaps_expect(mark, -EPROTONOSUPPORT) ||
        cli_gaps_expect(mark, KW_CLUSTER_AUTHORIZATION_FAILED) || call.result < 0)
        return false;
    const struct kw_list_config_resources_response *got = call.response;
    for (int32_t i = 0; i < got->config_resources_count; i++)
        add_name(names, got->config_resources[i].resource_name);
    return got->error_code == KW_NONE;
}

static int list_topics(struct cli_client *c, const char *wanted, json_t *names)
{
    size_t count = 0;
    int r = cli_refresh_for(c, "cannot list topics", &wanted, wanted != NULL);
    if (r == CLI_OK && wanted != NULL && cli_client_topic(c, kw_str_of(wanted)) == NULL)
        r = cli_check_not_hidden(c, wanted);
    if (r != CLI_OK)
        return r;
    const struct kw_metadata_response_topic **topics = cli_topics_sorted(c, true, &count);
    for (size_t i = 0; i < count; i++)
        add_name(names, topics[i]->name);
    (void)kb_free((void *)topics);
    return CLI_OK;
}

static int list_entities(struct cli_client *c, struct kb_arena *arena,
                         const struct compat_entity *e, json_t *names)
{
    int8_t type = e->type->resource;
    if (type == CLI_CONFIG_TOPIC)
        return list_topics(c, e->name, names);
    if (type == CLI_CONFIG_BROKER || type == CLI_CONFIG_LOGGER) {
        for (int32_t i = 0; i < c->metadata->brokers_count; i++)
            add_name(names,
                     kw_str_of(kb_arena_printf(arena, "%d", c->metadata->brokers[i].node_id)));
        (void)json_object_set_new(names, "", json_null());
        return CLI_OK;
    }
    if (!list_configured(c, arena, type, names)) /* so it may exist */
        add_name(names, kw_str_of(e->name));
    if (type != CLI_CONFIG_GROUP || (e->name != NULL && json_object_get(names, e->name) != NULL))
        return CLI_OK;
    return list_groups(c, arena, names);
}

/* ---- describe ---- */

static void print_pair(struct kw_str name, struct kw_str value)
{
    compat_print_text(name);
    (void)putchar('=');
    compat_print_text(value.data != NULL ? value : KW_STR("null"));
}

static void print_config(const struct kw_describe_configs_response_config *config)
{
    (void)fputs("  ", stdout);
    print_pair(config->name, config->value);
    (void)printf(" sensitive=%s synonyms={", config->is_sensitive ? "true" : "false");
    for (int32_t i = 0; i < config->synonyms_count; i++) {
        const struct kw_describe_configs_response_synonym *s = &config->synonyms[i];
        (void)printf("%s%s:", i > 0 ? ", " : "", cli_config_source_name(s->source));
        print_pair(s->name, s->value);
    }
    (void)puts("}");
}

/* Whether it is set for this very entity. */
static bool is_own(const struct compat_entity *e,
                   const struct kw_describe_configs_response_config *config)
{
    const char *source = cli_config_source(config);
    if (e->type->resource == CLI_CONFIG_BROKER)
        return strcmp(source, *e->name != '\0' ? "DYNAMIC_BROKER_CONFIG"
                                               : "DYNAMIC_DEFAULT_BROKER_CONFIG") == 0;
    return e->type->resource == CLI_CONFIG_LOGGER ||
           (strncmp(source, "DYNAMIC_", 8) == 0 && strstr(source, "BROKER") == NULL);
}

static int describe_entity(struct cli_client *c, const struct compat_entity *e, bool all)
{
    const struct kw_describe_configs_response_result *got = NULL;
    struct cli_config_resource resource = resource_of(c, e);
    KB_SCOPED_ARENA arena = kb_arena_empty(CLI_ARENA_BYTES);
    if (*e->name == '\0') {
        (void)printf("Default configs for %s in the cluster are:\n", e->type->name);
    } else {
        (void)printf("%s configs for %.*s ", all ? "All" : "Dynamic", SINGULAR(e->type));
        compat_print_text(kw_str_of(e->name));
        (void)puts(" are:");
    }
    cli_client_renew(c); /* there may be many */
    int r = cli_configs_describe(c, &arena, &resource, true, &got);
    if (r == CLI_OK)
        cli_configs_sort(got);
    for (int32_t i = 0; r == CLI_OK && i < got->configs_count; i++) {
        if (all || is_own(e, &got->configs[i]))
            print_config(&got->configs[i]);
    }
    return r;
}

static int describe(struct cli_client *c, struct kb_arena *arena, const struct compat_entity *e,
                    bool all)
{
    if (e->name != NULL && all)
        return describe_entity(c, e, true);
    json_auto_t *names = json_object();
    int r = list_entities(c, arena, e, names);
    if (e->name == NULL) {
        for (void *at = json_object_iter(names); r == CLI_OK && at != NULL;
             at = json_object_iter_next(names, at))
            r = describe_entity(c, &(struct compat_entity){e->type, json_object_iter_key(at)}, all);
    } else if (r == CLI_OK && json_object_get(names, e->name) != NULL) {
        r = describe_entity(c, e, false);
    } else if (r == CLI_OK) {
        (void)printf("The %.*s '", SINGULAR(e->type));
        compat_print_text(kw_str_of(e->name));
        (void)puts("' doesn't exist and doesn't have dynamic config.");
    }
    return r;
}

/* ---- alter ---- */

static int check_loggers(struct cli_client *c, struct kb_arena *arena,
                         const struct cli_config_resource *resource, const char *const *entries,
                         size_t count)
{
    const struct kw_describe_configs_response_result *got = NULL;
    KB_SCOPED_BUF invalid = {0};
    int r = cli_configs_describe(c, arena, resource, false, &got);
    for (size_t i = 0; r == CLI_OK && i < count; i++) {
        char *name = kb_strndup(entries[i], strcspn(entries[i], "="));
        if (cli_config_find(got, name) == NULL)
            kb_buf_printf(&invalid, "%s%s", invalid.size > 0 ? "," : "", name);
        (void)kb_free(name);
    }
    if (invalid.size > 0) {
        cli_error("Invalid broker logger(s): %.*s", (int)invalid.size, (const char *)invalid.data);
        r = CLI_FAILED;
    }
    return r;
}

static int alter(struct cli_client *c, struct kb_arena *arena,
                 const struct compat_configs_command *command)
{
    struct cli_config_resource resource = resource_of(c, command->entities);
    const char **entries = kb_new_array(const char *, json_object_size(command->added) +
                                                          json_object_size(command->deleted));
    const char *key = NULL;
    const json_t *value = NULL;
    size_t count = 0;
    json_object_foreach(command->deleted, key, value) entries[count++] = key;
    json_object_foreach(command->added, key, value)
        entries[count++] = kb_arena_printf(arena, "%s=%s", key, json_string_value(value));
    KB_ASSERT(!arena->failed);
    int r = resource.type == CLI_CONFIG_LOGGER ? check_loggers(c, arena, &resource, entries, count)
                                               : CLI_OK;
    if (r == CLI_OK)
        r = cli_configs_change(c, arena, &resource, entries, count);
    (void)kb_free((void *)entries);
    return r;
}

static void print_completed(const struct compat_entity *e)
{
    if (*e->name == '\0') {
        (void)printf("Completed updating default config for %s in the cluster.\n", e->type->name);
        return;
    }
    (void)printf("Completed updating config for %.*s ", SINGULAR(e->type));
    compat_print_text(kw_str_of(e->name));
    (void)puts(".");
}

static int act(const struct compat_line *line, const struct cli_args *args,
               const struct compat_configs_command *command)
{
    const struct compat_entity *e = command->entities;
    bool quotas = e->type->quota_type != NULL;
    struct cli_client c;
    KB_SCOPED_ARENA arena = kb_arena_empty(CLI_ARENA_BYTES);
    int r = compat_connect(&c, args);
    if (r == CLI_OK && line->action == COMPAT_CONFIGS_DESCRIBE) {
        r = quotas ? compat_quotas_describe(&c, &arena, command)
                   : describe(&c, &arena, e, compat_has(line, "all"));
    } else if (r == CLI_OK) {
        r = quotas ? compat_quotas_alter(&c, &arena, command) : alter(&c, &arena, command);
        if (r == CLI_OK)
            print_completed(e);
    }
    cli_client_release(&c);
    return r;
}

static int run(const struct compat_line *line, struct cli_args *args)
{
    struct compat_configs_command command;
    const char *path = compat_value(line, "add-config-file");
    int r = CLI_USAGE;
    if (compat_configs_translate(line, &command) &&
        (path == NULL || compat_configs_read_file(path, &command)))
        r = act(line, args, &command);
    compat_configs_release(&command);
    return r;
}

const struct compat_tool compat_configs = {"kafka-configs",
                                           "Show and change configs, quotas and SCRAM credentials.",
                                           run, compat_configs_flags};
