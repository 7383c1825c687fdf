#include "broker/cli/cmd/local_retention.h"

#include <stdlib.h>
#include <string.h>

#include "broker/cli/cmd/topic.h"

#define TIERING "remote.storage.enable"

enum { SAME_AS_RETENTION = -2 };

/* The value that the entries give the key, "" if they remove it, or NULL. */
static const char *value_of(const char *const *entries, size_t count, const char *key)
{
    size_t size = strlen(key);
    for (size_t i = 0; i < count; i++) {
        if (strcspn(entries[i], "=") == size && strncmp(entries[i], key, size) == 0)
            return entries[i] + size + (entries[i][size] == '=');
    }
    return NULL;
}

/* The key by which the entries limit the local log, or NULL. */
static const char *local_limit(const char *const *entries, size_t count)
{
    static const char *const keys[] = {"local.retention.ms", "local.retention.bytes"};
    for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++) {
        const char *value = value_of(entries, count, keys[i]);
        if (value != NULL && value[0] != '\0' && strtoll(value, NULL, 10) != SAME_AS_RETENTION)
            return keys[i];
    }
    return NULL;
}

/* The broker has accepted the value, so it is a boolean in some case, perhaps with blanks. */
static bool is_true(struct kw_str value)
{
    return value.size > 0 && (memchr(value.data, 't', (size_t)value.size) != NULL ||
                              memchr(value.data, 'T', (size_t)value.size) != NULL);
}

static void warn(struct kw_str topic, const char *key)
{
    cli_error("warning: %s has no effect, because topic \"%.*s\" is not tiered. Set " TIERING
              "=true, or use %s.",
              key, CLI_STR(topic), key + strlen("local."));
}

void cli_local_retention_check_created(struct kw_str topic, const char *const *entries,
                                       size_t count)
{
    const char *key = local_limit(entries, count);
    const char *retention = value_of(entries, count, "retention.ms");
    int64_t ms = 0;
    if (retention != NULL && cli_parse_number(retention, 1, 999, &ms))
        cli_error("warning: with retention.ms=%s, the records of topic \"%.*s\" expire within a "
                  "second. For days, write %sd.",
                  retention, CLI_STR(topic), retention);
    if (key != NULL && !is_true(kw_str_of(value_of(entries, count, TIERING))))
        warn(topic, key);
}

void cli_local_retention_check_altered(struct cli_client *c, struct kb_arena *arena,
                                       const char *topic, const char *const *entries, size_t count)
{
    const struct kw_describe_configs_response_result *all = NULL;
    const char *key = local_limit(entries, count);
    if (key == NULL)
        return;
    /* The entries come first, because the broker that is asked may not have the change yet. */
    struct kw_str tiering = kw_str_of(value_of(entries, count, TIERING));
    if (tiering.data == NULL) {
        if (cli_topic_configs(c, arena, topic, &all) != CLI_OK)
            return;
        const struct kw_describe_configs_response_config *found = cli_config_find(all, TIERING);
        tiering = found != NULL ? found->value : kw_str_null();
    }
    if (!is_true(tiering))
        warn(kw_str_of(topic), key);
}
