/* The command line of kafka-configs. Messages never contain a value, which may be a password. */
#include <ctype.h>

#include "broker/cli/compat/configs_private.h"
#include "broker/admin/util/files.h"
#include "proto/base/scoped.h"

const struct compat_flag compat_configs_flags[] = {
    {{"alter"}, NULL, "change the configs of one entity", COMPAT_ACTION, COMPAT_CONFIGS_ALTER},
    {{"describe"},
     NULL,
     "list the configs of one entity, or of all of a type",
     COMPAT_ACTION,
     COMPAT_CONFIGS_DESCRIBE},
    {{"all"}, NULL, "also list static configs and defaults"},
    {{"entity-type"},
     "TYPE",
     "topics, brokers, broker-loggers, groups, users or clients; the last two may be combined",
     COMPAT_REPEATED},
    {{"entity-name"}, "NAME", "the entity of that type", COMPAT_REPEATED},
    {{"entity-default"}, NULL, "the default of all brokers, users or clients"},
    {{"topic"}, "TOPIC", "this topic"},
    {{"broker"}, "ID", "this broker"},
    {{"broker-defaults"}, NULL, "the default of all brokers"},
    {{"broker-logger"}, "ID", "the log levels of this broker"},
    {{"group"}, "GROUP", "this group"},
    {{"user"}, "USER", "this user"},
    {{"user-defaults"}, NULL, "the default of all users"},
    {{"client"}, "ID", "this client id"},
    {{"client-defaults"}, NULL, "the default of all client ids"},
    {{"ip"}, "ADDRESS", "this address"},
    {{"ip-defaults"}, NULL, "the default of all addresses"},
    {{"client-metrics"}, "NAME", "this metrics subscription"},
    {{"add-config"},
     "K=V,K=[V,V]",
     "configs to set; for a user also SCRAM-SHA-512=[iterations=N,password=P]",
     .actions = COMPAT_CONFIGS_ALTER},
    {{"add-config-file"},
     "FILE",
     "read the configs to set from this file",
     .actions = COMPAT_CONFIGS_ALTER},
    {{"delete-config"},
     "K,K",
     "configs to remove; may be repeated",
     COMPAT_REPEATED,
     COMPAT_CONFIGS_ALTER},
    {{NULL}},
};

enum { TOPICS, CLIENTS, USERS };
/* In Kafka's order, which decides the entity that a confirmation names. */
static const struct compat_entity_type types[] = {
    [TOPICS] = {"topics", "topic", NULL, CLI_CONFIG_TOPIC},
    [CLIENTS] = {"clients", "client", "client-defaults", .quota_type = "client-id"},
    [USERS] = {"users", "user", "user-defaults", .quota_type = "user"},
    {"brokers", "broker", "broker-defaults", CLI_CONFIG_BROKER},
    {"broker-loggers", "broker-logger", NULL, CLI_CONFIG_LOGGER},
    {"ips", "ip", "ip-defaults", .quota_type = "ip"},
    {"client-metrics", "client-metrics", NULL, CLI_CONFIG_CLIENT_METRICS},
    {"groups", "group", NULL, CLI_CONFIG_GROUP},
    {NULL},
};

/* ---- entities ---- */

static bool add_entity(struct compat_configs_command *command,
                       const struct compat_entity_type *type, const char *name)
{
    const struct compat_entity_type *first = command->entities[0].type;
    bool pair = (first == &types[USERS] && type == &types[CLIENTS]) ||
                (first == &types[CLIENTS] && type == &types[USERS]);
    if (command->entities_count == COMPAT_ENTITIES_MAX || (first != NULL && !pair)) {
        cli_error("give one entity, or a user and a client");
        return false;
    }
    command->entities[command->entities_count++] = (struct compat_entity){type, name};
    return true;
}

static bool read_entity_flags(const struct compat_line *line,
                              struct compat_configs_command *command)
{
    const struct compat_entity_type *t = NULL;
    bool ok = true;
    for (t = types; ok && t->name != NULL; t++)
        ok = !compat_has(line, t->flag) || add_entity(command, t, compat_value(line, t->flag));
    for (t = types; ok && t->name != NULL; t++)
        ok = t->defaults == NULL || !compat_has(line, t->defaults) || add_entity(command, t, "");
    if (ok && command->entities_count > 0 &&
        (compat_has(line, "entity-type") || compat_has(line, "entity-name") ||
         compat_has(line, "entity-default"))) {
        cli_error("--%s cannot be used with --entity-type, --entity-name or --entity-default",
                  command->entities[0].type->flag);
        return false;
    }
    return ok;
}

/* The first name belongs to the first type, wherever the flags stand. */
static bool read_entity_types(const struct compat_line *line,
                              struct compat_configs_command *command)
{
    const char *name = NULL;
    for (size_t at = 0; (name = compat_next(line, "entity-type", &at)) != NULL;) {
        const struct compat_entity_type *t = types;
        while (t->name != NULL && strcmp(t->name, name) != 0)
            t++;
        if (t->name == NULL)
            cli_error("--entity-type: \"%s\" is not topics, brokers, broker-loggers, groups, users "
                      "or clients",
                      name);
        if (t->name == NULL || !add_entity(command, t, NULL))
            return false;
    }
    for (size_t i = 0, named = 0; i < line->count; i++) {
        const char *flag = line->given[i].flag->names[0];
        if (strcmp(flag, "entity-name") != 0 && strcmp(flag, "entity-default") != 0)
            continue;
        if (named == command->entities_count) {
            cli_error("--%s needs an --entity-type of its own", flag);
            return false;
        }
        command->entities[named++].name = line->given[i].value;
    }
    if (command->entities_count == 0)
        cli_error("give an entity, as in --topic orders or --entity-type topics");
    return command->entities_count > 0;
}

static bool check_entity(const struct compat_line *line, const struct compat_entity *e)
{
    bool logger = e->type->resource == CLI_CONFIG_LOGGER;
    int64_t id = 0;
    if (e->name == NULL && (logger || line->action == COMPAT_CONFIGS_ALTER))
        cli_error("--entity-type %s needs --entity-name%s", e->type->name,
                  e->type->defaults != NULL ? " or --entity-default" : "");
    else if (e->name != NULL && *e->name == '\0' && e->type->defaults == NULL)
        cli_error("%s have no default. Give a name", e->type->name);
    else if (e->name != NULL && *e->name != '\0' &&
             (logger || e->type->resource == CLI_CONFIG_BROKER) &&
             !cli_parse_number(e->name, 0, INT32_MAX, &id))
        cli_error("\"%s\" is not a broker id. Give a number", e->name);
    else
        return true;
    return false;
}

/* ---- keys and values ---- */

/* Takes the value. */
static bool put(json_t *object, struct kw_str key, json_t *value)
{
    bool valid = key.size > 0 && json_string_length(value) <= CLI_NAME_BYTES_MAX &&
                 key.size <= CLI_NAME_BYTES_MAX;
    for (int32_t i = 0; i < key.size; i++)
        valid &= isalnum((unsigned char)key.data[i]) || strchr("$._-", key.data[i]) != NULL;
    if (valid)
        return json_object_setn_new_nocheck(object, key.data, (size_t)key.size, value) == 0;
    cli_error("a config needs a key of letters, digits and $._-, and less than 32 KiB");
    json_decref(value);
    return false;
}

/* The distance to the first separator outside square brackets, or to the end. */
static int32_t span(struct kw_str text, char separator)
{
    bool inside = false;
    int32_t i = 0;
    for (; i < text.size && (inside || text.data[i] != separator); i++)
        inside = text.data[i] == '[' || (inside && text.data[i] != ']');
    return i;
}

static bool read_pair(struct kw_str pair, json_t *added)
{
    struct kw_str key = {pair.data, span(pair, '=')};
    KB_SCOPED_BUF value = {0};
    if (key.size == pair.size) {
        cli_error(
            "--add-config takes KEY=VALUE pairs. Put a value with commas in brackets: KEY=[A,B]");
        return false;
    }
    kb_buf_reserve(&value, (size_t)pair.size);
    for (int32_t i = key.size + 1; i < pair.size;
         i++) { /* Kafka drops every bracket, also in a password */
        if (pair.data[i] != '[' && pair.data[i] != ']')
            kb_buf_append(&value, &pair.data[i], 1);
    }
    struct kw_str text =
        compat_trim((struct kw_str){(const char *)value.data, (int32_t)value.size});
    return put(added, compat_trim(key), json_stringn_nocheck(text.data, (size_t)text.size));
}

static bool read_list(const char *list, bool pairs, json_t *object)
{
    bool ok = true;
    for (const char *at = list; ok && at != NULL && *at != '\0';) {
        struct kw_str item = {at, span(kw_str_of(at), ',')};
        ok = pairs ? read_pair(item, object) : put(object, compat_trim(item), json_null());
        at += item.size + (at[item.size] == ',');
    }
    return ok;
}

static bool read_changes(const struct compat_line *line, struct compat_configs_command *command)
{
    const char *list = NULL;
    bool ok = compat_exclusive(line, "add-config", "add-config-file") &&
              read_list(compat_value(line, "add-config"), true, command->added);
    for (size_t at = 0; ok && (list = compat_next(line, "delete-config", &at)) != NULL;)
        ok = read_list(list, false, command->deleted);
    if (ok && line->action == COMPAT_CONFIGS_ALTER && !compat_has(line, "add-config-file") &&
        json_object_size(command->added) + json_object_size(command->deleted) == 0) {
        cli_error("--alter needs --add-config, --add-config-file or --delete-config");
        return false;
    }
    return ok;
}

bool compat_configs_translate(const struct compat_line *line, struct compat_configs_command *ret)
{
    *ret = (struct compat_configs_command){.added = json_object(), .deleted = json_object()};
    bool ok = read_entity_flags(line, ret) && read_entity_types(line, ret);
    for (size_t i = 0; ok && i < ret->entities_count; i++)
        ok = check_entity(line, &ret->entities[i]);
    return ok && read_changes(line, ret);
}

static int on_property(void *added, const char *key, const char *value, unsigned number)
{
    return put(added, kw_str_of(key), json_string_nocheck(value)) ? CLI_OK : CLI_USAGE;
}

bool compat_configs_read_file(const char *path, struct compat_configs_command *command)
{
    return cli_read_properties(path, on_property, command->added);
}

void compat_configs_release(struct compat_configs_command *command)
{
    json_decref(command->added);
    json_decref(command->deleted);
}
