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

void cli_local_retention_check_altered(struct cli_client *c, struct kb_arena *arena,
                                       struct cli_topic_config *topics, size_t topics_count,
                                       const char *const *entries, size_t count)
{
    CLI_GAPS_EXCUSED; /* only for advice */
    const char *limits[] = {local_limit(entries, count), total_limit(entries, count)};
    const char *keys[] = {TIERING, POLICY};
    for (size_t k = 0; k < 2; k++) {
        /* The entries come first, because the broker that is asked may not have applied them yet.
         */
        const char *given = value_of(entries, count, keys[k]);
        for (size_t i = 0; i < topics_count; i++)
            topics[i].value = given;
        if (limits[k] != NULL && given == NULL)
            cli_configs_fetch(c, arena, topics, topics_count, keys[k]);
        for (const struct cli_topic_config *t = topics;
             limits[k] != NULL && t < topics + topics_count; t++) {
            if (k == 0 && t->value != NULL && !is_true(kw_str_of(t->value)))
                warn(t->topic, limits[k]);
            else if (k == 1)
                warn_if_only_compacted(t->topic, limits[k], kw_str_of(t->value));
        }
    }
}
