/* kafka-configs for users and clients: quotas and SCRAM credentials. */
#include <math.h>
#include <stdlib.h>

#include "broker/cli/cmd/access/quota.h"
#include "broker/cli/cmd/access/user.h"
#include "broker/cli/compat/configs_private.h"

/* The name of the user whose credentials the command concerns, "" for all users, or NULL. */
static const char *scram_user(const struct compat_configs_command *command)
{
    const struct compat_entity *e = command->entities;
    if (command->entities_count > 1 || strcmp(e->type->quota_type, "user") != 0)
        return NULL;
    return e->name == NULL ? "" : *e->name != '\0' ? e->name : NULL;
}

static int load_quotas(struct cli_client *c, struct kb_arena *arena,
                       const struct compat_configs_command *command,
                       const struct kw_describe_client_quotas_response **ret)
{
    struct kw_describe_client_quotas_request_component components[COMPAT_ENTITIES_MAX];
    struct kw_describe_client_quotas_request rq = {.components = components, .strict = true};
    for (size_t i = 0; i < command->entities_count; i++) {
        const char *name = command->entities[i].name;
        int8_t match = name == NULL    ? CLI_QUOTA_MATCH_ANY
                       : *name == '\0' ? CLI_QUOTA_MATCH_DEFAULT
                                       : CLI_QUOTA_MATCH_EXACT;
        components[rq.components_count++] = (struct kw_describe_client_quotas_request_component){
            kw_str_of(command->entities[i].type->quota_type), match,
            kw_str_of(match == CLI_QUOTA_MATCH_EXACT ? name : NULL)};
    }
    return cli_quotas_describe(c, arena, &rq, ret);
}

/* ---- describe ---- */

/* As Java prints a double: with at least one decimal, and from ten million on as in 1.0E8. */
static void print_double(double value)
{
    char text[32];
    int decimals = 0;
    do
        (void)snprintf(text, sizeof(text), "%.*e", ++decimals, value);
    while (decimals < 16 && strtod(text, NULL) != value);
    const char *e = strchr(text, 'e');
    int exponent = e != NULL ? (int)strtol(e + 1, NULL, 10) : 0;
    if (exponent < -3 || exponent >= 7) {
        (void)printf("%.*sE%d", (int)(e - text), text, exponent);
        return;
    }
    if (e != NULL && e[-1] == '0') /* the one decimal that is always there */
        decimals--;
    (void)printf("%.*f", decimals > exponent ? decimals - exponent : 1, value);
}

static void print_quotas(const struct kw_describe_client_quotas_response_entry *e)
{
    static const char *const labels[][2] = {
        {"user", "user-principal"}, {"client-id", "client-id"}, {"ip", "ip"}};
    const char *separator = "Quota configs for ";
    for (size_t k = 0; k < sizeof(labels) / sizeof(labels[0]); k++) {
        for (int32_t i = 0; i < e->entity_count; i++) {
            struct kw_str name = e->entity[i].entity_name;
            if (!kw_str_is(e->entity[i].entity_type, labels[k][0]))
                continue;
            (void)printf(name.size > 0 ? "%s%s '" : "%sthe default %s", separator, labels[k][1]);
            compat_print_text(name);
            (void)fputs(name.size > 0 ? "'" : "", stdout);
            separator = ", ";
        }
    }
    for (int32_t i = 0; i < e->values_count; i++) {
        (void)fputs(i > 0 ? ", " : " are ", stdout);
        compat_print_text(e->values[i].key);
        (void)putchar('=');
        print_double(e->values[i].value);
    }
    (void)putchar('\n');
}

static int describe_credentials(struct cli_client *c, struct kb_arena *arena, const char *user)
{
    const struct kw_describe_user_scram_credentials_response *got = NULL;
    int r = cli_users_describe(c, arena, &user, *user != '\0', &got);
    for (int32_t i = 0; r == CLI_OK && i < got->results_count; i++) {
        const struct kw_describe_user_scram_credentials_response_result *u = &got->results[i];
        if (u->error_code == KW_RESOURCE_NOT_FOUND)
            continue;
        if (u->error_code != KW_NONE)
            return cli_kafka_fail("cannot list users", u->error_code, u->error_message);
        (void)fputs("SCRAM credential configs for user-principal '", stdout);
        compat_print_text(u->user);
        for (int32_t k = 0; k < u->credential_infos_count; k++) {
            int8_t id = u->credential_infos[k].mechanism;
            (void)printf("%s%s=iterations=%d", k > 0 ? ", " : "' are ",
                         ks_mechanism_name(ks_is_scram(id) ? (enum ks_mechanism)id : KS_MECHANISMS),
                         u->credential_infos[k].iterations);
        }
        (void)putchar('\n');
    }
    return r;
}

int compat_quotas_describe(struct cli_client *c, struct kb_arena *arena,
                           const struct compat_configs_command *command)
{
    const struct kw_describe_client_quotas_response *got = NULL;
    const char *user = scram_user(command);
    int r = load_quotas(c, arena, command, &got);
    for (int32_t i = 0; r == CLI_OK && i < got->entries_count; i++)
        print_quotas(&got->entries[i]);
    return r == CLI_OK && user != NULL ? describe_credentials(c, arena, user) : r;
}

/* ---- alter ---- */

/* KS_MECHANISMS if the key is not a SCRAM mechanism. */
static enum ks_mechanism mechanism_of(const char *key)
{
    enum ks_mechanism m = ks_mechanism_find(kb_view_str(key));
    return ks_is_scram((int8_t)m) && strcmp(key, ks_mechanism_name(m)) == 0 ? m : KS_MECHANISMS;
}

static size_t count_mechanisms(json_t *keys)
{
    size_t count = 0;
    for (void *at = json_object_iter(keys); at != NULL; at = json_object_iter_next(keys, at))
        count += mechanism_of(json_object_iter_key(at)) != KS_MECHANISMS;
    return count;
}

/* The password in "password=P" or "iterations=N,password=P". NULL, with a message, otherwise. */
static const char *parse_credential(const char *key, const char *text, int32_t *ret_iterations)
{
    long iterations = -1;
    if (strncmp(text, "iterations=", strlen("iterations=")) == 0) {
        char *end = NULL;
        iterations = strtol(text + strlen("iterations="), &end, 10);
        text = *end == ',' ? end + 1 : "";
    }
    iterations = iterations == -1 ? KS_ITERATIONS_MIN : iterations;
    *ret_iterations = (int32_t)iterations;
    if (strncmp(text, "password=", strlen("password=")) != 0 || text[strlen("password=")] == '\0')
        cli_error("%s takes [password=PASSWORD] or [iterations=N,password=PASSWORD]", key);
    else if (iterations < KS_ITERATIONS_MIN || iterations > KS_ITERATIONS_MAX)
        cli_error("%s takes %d to %d iterations", key, KS_ITERATIONS_MIN, KS_ITERATIONS_MAX);
    else
        return text + strlen("password=");
    return NULL;
}

static int alter_credentials(struct cli_client *c, struct kb_arena *arena,
                             const struct compat_configs_command *command, const char *user)
{
    struct kw_alter_user_scram_credentials_request_upsertion upsertions[CLI_SCRAM_MECHANISMS];
    struct kw_alter_user_scram_credentials_request_deletion deletions[CLI_SCRAM_MECHANISMS];
    struct kw_alter_user_scram_credentials_request rq = {.upsertions = upsertions,
                                                         .deletions = deletions};
    for (enum ks_mechanism m = KS_SCRAM_SHA_256; m <= KS_SCRAM_SHA_512; m++) {
        const char *key = ks_mechanism_name(m);
        const char *text = json_string_value(json_object_get(command->added, key));
        int32_t iterations = 0;
        if (json_object_get(command->deleted, key) != NULL)
            deletions[rq.deletions_count++] =
                (struct kw_alter_user_scram_credentials_request_deletion){.name = kw_str_of(user),
                                                                          .mechanism = (int8_t)m};
        if (text == NULL)
            continue;
        const char *password = parse_credential(key, text, &iterations);
        if (password == NULL)
            return CLI_USAGE;
        upsertions[rq.upsertions_count++] = cli_user_credential(arena, user, m, iterations,
                                                                password);
    }
    return cli_user_alter(c, arena, &rq);
}

static bool read_ops(const struct compat_configs_command *command,
                     struct kw_alter_client_quotas_request_entry *entry)
{
    const char *key = NULL;
    const json_t *value = NULL;
    json_object_foreach(command->deleted, key, value) entry->ops[entry->ops_count++] =
        (struct kw_alter_client_quotas_request_op){.key = kw_str_of(key), .remove = true};
    json_object_foreach(command->added, key, value)
    {
        const char *text = json_string_value(value);
        char *end = NULL;
        double limit = strtod(text, &end);
        if (end == text || compat_trim(kw_str_of(end)).size > 0 || !isfinite(limit)) {
            cli_error("%s is not a quota with a number, as in producer_byte_rate=1048576", key);
            return false;
        }
        entry->ops[entry->ops_count++] =
            (struct kw_alter_client_quotas_request_op){.key = kw_str_of(key), .value = limit};
    }
    return true;
}

/* Kafka's tool refuses to remove a quota that is not set, unlike a config. */
static int check_removals(struct cli_client *c, struct kb_arena *arena,
                          const struct compat_configs_command *command)
{
    const struct kw_describe_client_quotas_response *got = NULL;
    json_t *keys = command->deleted;
    int r = json_object_size(keys) > 0 ? load_quotas(c, arena, command, &got) : CLI_OK;
    for (void *at = json_object_iter(keys); r == CLI_OK && got != NULL && at != NULL;
         at = json_object_iter_next(keys, at)) {
        r = CLI_NOT_FOUND;
        for (int32_t i = 0; got->entries_count > 0 && i < got->entries[0].values_count; i++) {
            if (kw_str_is(got->entries[0].values[i].key, json_object_iter_key(at)))
                r = CLI_OK;
        }
        if (r != CLI_OK)
            cli_error("Invalid config(s): %s. No such quota is set", json_object_iter_key(at));
    }
    return r;
}

int compat_quotas_alter(struct cli_client *c, struct kb_arena *arena,
                        const struct compat_configs_command *command)
{
    struct kw_alter_client_quotas_request_entity entity[COMPAT_ENTITIES_MAX];
    struct kw_alter_client_quotas_request_entry entry = {.entity = entity};
    size_t count = json_object_size(command->added) + json_object_size(command->deleted);
    size_t mechanisms = count_mechanisms(command->added) + count_mechanisms(command->deleted);
    const char *user = scram_user(command);
    if (mechanisms > 0 && (user == NULL || mechanisms < count)) {
        cli_error("SCRAM credentials need a command of their own, with one named user and no "
                  "client or quota");
        return CLI_USAGE;
    }
    if (mechanisms > 0)
        return alter_credentials(c, arena, command, user);
    for (size_t i = 0; i < command->entities_count; i++) {
        const struct compat_entity *e = &command->entities[i];
        entity[entry.entity_count++] = (struct kw_alter_client_quotas_request_entity){
            kw_str_of(e->type->quota_type), kw_str_of(*e->name != '\0' ? e->name : NULL)};
    }
    entry.ops = kb_new_array(struct kw_alter_client_quotas_request_op, count);
    int r = read_ops(command, &entry) ? check_removals(c, arena, command) : CLI_USAGE;
    if (r == CLI_OK)
        r = cli_quotas_alter(c, arena, &entry);
    (void)kb_free(entry.ops);
    return r;
}
