#include "broker/cli/cmd/local_retention.h"

#include <stdlib.h>
#include <string.h>

#include "broker/cli/cmd/topic.h"

#define TIERING "remote.storage.enable"
#define POLICY "cleanup.policy"

enum { SAME_AS_RETENTION = -2 };

/* The last value that the entries give the key, "" if they remove it, or NULL. */
static const char *value_of(const char *const *entries, size_t count, const char *key)
{
    size_t size = strlen(key);
    for (size_t i = count; i-- > 0;) {
        if (strcspn(entries[i], "=") == size && strncmp(entries[i], key, size) == 0)
            return entries[i] + size + (entries[i][size] == '=');
    }
    return NULL;
}

/* The first of two keys to which the entries give a limit, or NULL. */
static const char *limit_among(const char *const keys[2], long long no_limit,
                               const char *const *entries, size_t count)
{
    for (size_t i = 0; i < 2; i++) {
        const char *value = value_of(entries, count, keys[i]);
        if (value != NULL && value[0] != '\0' && strtoll(value, NULL, 10) != no_limit)
            return keys[i];
    }
    return NULL;
}

static const char *local_limit(const char *const *entries, size_t count)
{
    static const char *const keys[] = {"local.retention.ms", "local.retention.bytes"};
    return limit_among(keys, SAME_AS_RETENTION, entries, count);
}

static const char *total_limit(const char *const *entries, size_t count)
{
    static const char *const keys[] = {"retention.ms", "retention.bytes"};
    return limit_among(keys, -1, entries, count);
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

static void warn_if_only_compacted(struct kw_str topic, const char *key, struct kw_str policy)
{
    if (key != NULL && kw_str_is(policy, "compact"))
        cli_error("warning: %s has no effect, because topic \"%.*s\" is only compacted. For both, "
                  "set " POLICY "=compact,delete.",
                  key, CLI_STR(topic));
}

static void warn_of_repeats(const char *const *entries, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        char *key = kb_strndup(entries[i], strcspn(entries[i], "="));
        const char *last = value_of(entries + i + 1, count - i - 1, key);
        if (last != NULL && strcmp(last, value_of(entries + i, 1, key)) != 0)
            cli_error("warning: %s has no effect, because the key is given again, with %s",
                      entries[i], last);
        (void)kb_free(key);
    }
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
    warn_if_only_compacted(topic, total_limit(entries, count),
                           kw_str_of(value_of(entries, count, POLICY)));
    warn_of_repeats(entries, count);
}

/* Sets *ret to `given`, or without one to the topic's config. `given` comes first because the
 * broker that is asked may not have applied the change yet. Returns false if the topic's configs
 * cannot be read. */
static bool setting_of(struct cli_client *c, struct kb_arena *arena, const char *topic,
                       const char *key, const char *given, struct kw_str *ret)
{
    CLI_GAPS_EXCUSED; /* only for advice */
    const struct kw_describe_configs_response_result *all = NULL;
    *ret = kw_str_of(given);
    if (given != NULL)
        return true;
    if (cli_topic_configs(c, arena, topic, &all) != CLI_OK)
        return false;
    const struct kw_describe_configs_response_config *found = cli_config_find(all, key);
    *ret = found != NULL ? found->value : kw_str_null();
    return true;
}

void cli_local_retention_check_altered(struct cli_client *c, struct kb_arena *arena,
                                       const char *topic, const char *const *entries, size_t count)
{
    const char *local = local_limit(entries, count);
    const char *total = total_limit(entries, count);
    struct kw_str value;
    if (local != NULL &&
        setting_of(c, arena, topic, TIERING, value_of(entries, count, TIERING), &value) &&
        !is_true(value))
        warn(kw_str_of(topic), local);
    if (total != NULL &&
        setting_of(c, arena, topic, POLICY, value_of(entries, count, POLICY), &value))
        warn_if_only_compacted(kw_str_of(topic), total, value);
}
