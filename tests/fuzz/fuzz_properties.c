/* Any bytes as server.properties, and as a container's environment with one variable per line.
 * The verdict must be repeatable, messages printable, and an accepted configuration usable.
 * The file may use the provider env, whose secret no message may show. */
#include <jansson.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include "broker/server/base/log_sink.h"
#include "broker/server/config/config.h"
#include "broker/server/config/initial_users.h"
#include "proto/base/assert.h"
#include "proto/base/mem.h"
#include "tests/fuzz/input.h"

#define SECRET "8675309112358132134"

static void load_file(struct srv_config *c, const uint8_t *data, size_t size)
{
    char list[] = "KAFKA_CONFIG_PROVIDERS=env";
    char class[] = "KAFKA_CONFIG_PROVIDERS_ENV_CLASS=org.apache.kafka.common.config.provider."
                   "EnvVarConfigProvider";
    char secret[] = "SECRET=" SECRET;
    char one[] = "ONE=1";
    srv_config_load_env(c, (char *[]){list, class, secret, one, NULL});
    srv_config_load_text(c, "fuzz", (const char *)data, size);
}

static void check_no_secret(char *const *messages, size_t count)
{
    for (size_t i = 0; i < count; i++)
        KB_ASSERT(strstr(messages[i], SECRET) == NULL);
}

static void load_environment(struct srv_config *c, const uint8_t *data, size_t size)
{
    char *text = kb_strndup((const char *)data, size);
    char container[] = "KVORUM_CONTAINER=1";
    char **environment = kb_new_array(char *, size + 3);
    size_t count = 0;
    environment[count++] = container;
    for (char *rest = text; rest != NULL;)
        environment[count++] = strsep(&rest, "\n");
    srv_config_load_env(c, environment);
    (void)kb_free(environment);
    (void)kb_free(text);
}

static void check_printable(char *const *messages, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        for (const char *at = messages[i]; *at != '\0'; at++)
            KB_ASSERT(*at >= ' ' && *at <= '~');
    }
}

static void check_usable(const struct srv_config *c)
{
    size_t controllers = 0;
    for (size_t i = 0; i < c->listeners_count; i++) {
        controllers += c->listeners[i].controller;
        KB_ASSERT(c->listeners[i].advertised_host[0] != '\0');
    }
    for (size_t i = 0; i < c->topics_count; i++)
        KB_ASSERT(c->topics[i].partitions != 0 && c->topics[i].replicas != 0);
    KB_ASSERT(controllers == 1);
    KB_ASSERT(c->listeners_count >= 2);
    KB_ASSERT(c->voters_count == 0 || c->voters_count % 2 == 1 ||
              (c->observer && c->voters[0].id < 0));
    KB_ASSERT(c->node_id >= 0);
    KB_ASSERT(c->log_dir[0] != '\0');
}

static size_t verdict(const uint8_t *data, size_t size, bool environment, size_t *ret_warnings)
{
    struct srv_config c;
    srv_config_init(&c);
    if (environment)
        load_environment(&c, data, size);
    else
        load_file(&c, data, size);
    srv_config_finish(&c);
    size_t errors = c.errors_count;
    *ret_warnings = c.warnings_count;
    check_printable(c.errors, c.errors_count);
    check_printable(c.warnings, c.warnings_count);
    /* An input that spells out a part of the secret could have it quoted. */
    if (memmem(data, size, "867", 3) == NULL && memmem(data, size, "\\", 1) == NULL) {
        check_no_secret(c.errors, c.errors_count);
        check_no_secret(c.warnings, c.warnings_count);
    }
    if (errors == 0)
        check_usable(&c);
    srv_config_release(&c);
    return errors;
}

/* The input as an argument of --add-scram. What is stored must read back unchanged. */
static void check_credential(const uint8_t *data, size_t size)
{
    struct ks_credential credential;
    struct kb_buf lines[2] = {{0}};
    char *text = kb_strndup((const char *)data, size);
    if (srv_credential_parse(text, &credential) == NULL) {
        srv_credential_format(&credential, &lines[0]);
        const char *why = srv_credential_parse((const char *)lines[0].data, &credential);
        KB_ASSERT(why == NULL);
        srv_credential_format(&credential, &lines[1]);
        KB_ASSERT(strcmp((const char *)lines[0].data, (const char *)lines[1].data) == 0);
    }
    kb_buf_release(&lines[0]);
    kb_buf_release(&lines[1]);
    (void)kb_free(text);
}

/* Warnings repeat parts of the settings in the log, where any text must give valid JSON. */
static void check_log_line(const uint8_t *data, size_t size)
{
    struct kb_buf line = {0};
    char *text = kb_strndup((const char *)data, size < 2048 ? size : 2048);
    srv_log_format(&line, true, 0, KB_LOG_WARN, "server", 1, text);
    json_t *parsed = json_loadb((const char *)line.data, line.size,
                                JSON_REJECT_DUPLICATES | JSON_ALLOW_NUL, NULL);
    KB_ASSERT(json_integer_value(json_object_get(parsed, "node")) == 1);
    json_decref(parsed);
    kb_buf_release(&line);
    (void)kb_free(text);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size > 65536)
        return 0;
    check_credential(data, size);
    check_log_line(data, size);
    for (int environment = 0; environment < 2; environment++) {
        size_t warnings = 0;
        size_t warnings_again = 0;
        size_t errors = verdict(data, size, environment, &warnings);
        KB_ASSERT(verdict(data, size, environment, &warnings_again) == errors);
        KB_ASSERT(warnings == warnings_again);
    }
    return 0;
}
