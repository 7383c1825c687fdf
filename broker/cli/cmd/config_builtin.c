#include "broker/cli/cmd/config_builtin.h"

#include <fnmatch.h>
#include <string.h>

#include "broker/admin/util/local.h"
#include "broker/admin/util/util.h"

static const char *member(const json_t *key, const char *name)
{
    return json_string_value(json_object_get(key, name));
}

/* A key such as min.insync.replicas exists for brokers and topics; the topic's entry has the
 * meaning. A prefix counts only if no entry has the exact name. */
static json_t *find(const json_t *keys, const char *name)
{
    json_t *found = NULL;
    for (size_t i = 0; i < json_array_size(keys); i++) {
        json_t *key = json_array_get(keys, i);
        if (strcmp(member(key, "name"), name) == 0 ||
            (found == NULL && fnmatch(member(key, "name"), name, 0) == 0))
            found = key;
    }
    return found;
}

static void print_text(FILE *out, const json_t *key)
{
    static const struct {
        const char *label;
        const char *member;
    } rows[] = {
        {"default ", "default"},       {"in Kafka", "kafka_default"}, {"type    ", "type"},
        {"values  ", "values"},        {"broker  ", "broker_key"},    {"refused  if", "refused_if"},
        {"doc     ", "documentation"},
    };
    cli_print(out, "%s (%s key)\n", member(key, "name"), member(key, "kind"));
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        if (member(key, rows[i].member) != NULL)
            cli_print(out, "  %s %s\n", rows[i].label, member(key, rows[i].member));
    }
    if (strcmp(member(key, "kind"), "topic") == 0 || strcmp(member(key, "kind"), "group") == 0)
        cli_print(out, "Current value: %s\n",
                  KW_COMMAND("kvorum config explain %s %s NAME", member(key, "name"),
                             member(key, "kind")));
    else if (strcmp(member(key, "kind"), "broker") == 0)
        (void)fprintf(out, "No broker reported a current value. Ask one with -b HOST:PORT\n");
}

static void suggest(const json_t *keys, const char *name)
{
    struct cli_nearest near = {.word = name};
    for (size_t i = 0; i < json_array_size(keys); i++)
        cli_nearest_offer(&near, member(json_array_get(keys, i), "name"));
    cli_error("there is no config \"%s\".%s", name, cli_nearest_text(&near));
}

json_t *cli_config_builtin_default(const char *name)
{
    json_auto_t *keys = cli_local_keys();
    json_t *value = json_incref(json_object_get(find(keys, name), "default"));
    return value != NULL ? value : json_null();
}

int cli_config_explain_builtin(const struct cli_args *args, const char *name)
{
    json_auto_t *keys = cli_local_keys();
    json_t *key = find(keys, name);
    int result = key != NULL ? CLI_OK : CLI_NOT_FOUND;
    if (key == NULL)
        suggest(keys, name);
    else if (args->json)
        cli_json_print(args, json_incref(key));
    else
        print_text(args->out, key);
    return result;
}
