#include "broker/cli/cmd/cleanup_change.h"

#include <ctype.h>
#include <stdckdint.h>
#include <stdlib.h>

#include "broker/cli/cmd/topic.h"

enum key { RETENTION_MS, RETENTION_BYTES, POLICY, COMPACTION_LAG, TOMBSTONES, TIERING, DELAY };
/* Kafka's config sources. A lower one takes precedence. */
enum source { OF_TOPIC = 1, OF_BROKER = 2, OF_ALL_BROKERS = 3 };

static const struct {
    const char *name;
    const char *broker_name;
    const char *built_in; /* synonyms do not always include it */
    const char *harmless; /* a value that never deletes */
} keys[CLI_CLEANUP_KEYS] = {
    [RETENTION_MS] = {"retention.ms", "log.retention.ms", "604800000", "-1"},
    [RETENTION_BYTES] = {"retention.bytes", "log.retention.bytes", "-1", "-1"},
    [POLICY] = {"cleanup.policy", "log.cleanup.policy", "delete", ""},
    [COMPACTION_LAG] = {"min.compaction.lag.ms", "log.cleaner.min.compaction.lag.ms", "0",
                        "9223372036854775807"},
    [TOMBSTONES] = {"delete.retention.ms", "log.cleaner.delete.retention.ms", "86400000",
                    "9223372036854775807"},
    [TIERING] = {"remote.storage.enable", NULL, "false", "true"},
    [DELAY] = {"kvorum.delivery.delay.ms", NULL, "0", "9223372036854775807"},
};

void cli_cleanup_keys(struct kw_str ret[CLI_CLEANUP_KEYS])
{
    for (size_t i = 0; i < CLI_CLEANUP_KEYS; i++)
        ret[i] = kw_str_of(keys[i].name);
}

/* What follows the key in its entry: "=VALUE" or "". NULL if the change leaves the key alone. */
static const char *edit_named(const struct cli_config_change *change, const char *name)
{
    for (size_t i = 0; name != NULL && i < change->count; i++) {
        const char *entry = change->entries[i];
        if (strcspn(entry, "=") == strlen(name) && strncmp(entry, name, strlen(name)) == 0)
            return entry + strlen(name);
    }
    return NULL;
}

static const char *edit_of(const struct cli_config_change *change, enum key key)
{
    return edit_named(change, change->target.type == CLI_CONFIG_TOPIC    ? keys[key].name
                              : change->target.type == CLI_CONFIG_BROKER ? keys[key].broker_name
                                                                         : NULL);
}

const char *cli_config_change_other_loss(const struct cli_config_change *change, size_t index)
{
    static const struct {
        const char *name, *harmless, *loss;
    } others[] = {
        {"kvorum.backup.keep", "=0", "Scheduled backups beyond the new number are deleted."},
        {"offsets.retention.minutes", "=2147483647",
         "Groups that have had no members for the new time lose their committed offsets."},
        {"transactional.id.expiration.ms", "=2147483647",
         "Transactional ids that have been idle for the new time expire, and their producers get "
         "errors."},
    };
    for (size_t i = 0; i < sizeof(others) / sizeof(others[0]); i++) {
        const char *edit = edit_named(change, others[i].name);
        if (change->target.type == CLI_CONFIG_BROKER && edit != NULL &&
            strcmp(edit, others[i].harmless) != 0 && index-- == 0)
            return others[i].loss;
    }
    return NULL;
}

bool cli_config_change_may_delete(const struct cli_config_change *change)
{
    for (size_t i = 0; i < CLI_CLEANUP_KEYS; i++) {
        const char *edit = edit_of(change, (enum key)i);
        if (edit != NULL && (*edit == '\0' || strcmp(edit + 1, keys[i].harmless) != 0))
            return true;
    }
    return false;
}

static enum source source_of(const struct cli_config_resource *target)
{
    if (target->type == CLI_CONFIG_TOPIC)
        return OF_TOPIC;
    return strcmp(target->name, "all") == 0 ? OF_ALL_BROKERS : OF_BROKER;
}

struct value {
    struct kw_str text;
    int64_t unit;
};

static struct value inherited(const struct kw_describe_configs_response_config *w, enum key key,
                              int removed)
{
    for (int32_t i = 0; i < w->synonyms_count; i++) {
        const struct kw_describe_configs_response_synonym *s = &w->synonyms[i];
        if (s->source != removed)
            return (struct value){s->value, kw_str_is(s->name, "log.retention.hours")     ? 3600000
                                            : kw_str_is(s->name, "log.retention.minutes") ? 60000
                                                                                          : 1};
    }
    return (struct value){kw_str_of(keys[key].built_in), 1};
}

static struct value value_after(const struct cli_config_change *change,
                                const struct kw_describe_configs_response_result *topic,
                                enum key key)
{
    const struct kw_describe_configs_response_config *w = cli_config_find(topic, keys[key].name);
    const char *edit = edit_of(change, key);
    int source = (int)source_of(&change->target);
    if (edit != NULL && *edit == '=' && (w == NULL || w->config_source >= source))
        return (struct value){kw_str_of(edit + 1), 1};
    if (w == NULL) /* a delay is listed only while it is set */
        return (struct value){kw_str_of(keys[key].built_in), 1};
    if (edit != NULL && w->config_source == source)
        return inherited(w, key, source);
    return (struct value){w->value, 1};
}

/* INT64_MAX stands for no limit. */
static int64_t limit_of(struct value v)
{
    char *text = kb_asprintf("%.*s", CLI_STR(v.text));
    char *end = NULL;
    int64_t limit = strtoll(text, &end, 10);
    bool is_refused =
        isgraph((unsigned char)end[strspn(end, " \t")]); /* by the broker, as 90m is */
    (void)kb_free(text);
    return is_refused || limit < 0 || ckd_mul(&limit, limit, v.unit) ? INT64_MAX : limit;
}

static bool has_word(struct value v, const char *word)
{
    char *text = kb_asprintf("%.*s", CLI_STR(v.text));
    bool found = strcasestr(text, word) != NULL;
    (void)kb_free(text);
    return found;
}

/* A limit that the cleanup policy does not use is INT64_MAX. */
struct cleanup {
    int64_t ms, bytes, compaction_lag_ms, tombstones_ms;
    bool tiered;
};

static struct cleanup cleanup_after(const struct cli_config_change *change,
                                    const struct kw_describe_configs_response_result *topic)
{
    struct value policy = value_after(change, topic, POLICY);
    struct cleanup c = {INT64_MAX, INT64_MAX, INT64_MAX, INT64_MAX,
                        has_word(value_after(change, topic, TIERING), "true")};
    int64_t delay_ms = limit_of(value_after(change, topic, DELAY));
    if (has_word(policy, "delete")) {
        c.ms = limit_of(value_after(change, topic, RETENTION_MS));
        /* Retention counts from the time at which a delayed record is due. */
        if (ckd_add(&c.ms, c.ms, delay_ms))
            c.ms = INT64_MAX;
        c.bytes = limit_of(value_after(change, topic, RETENTION_BYTES));
    }
    if (has_word(policy, "compact") && !c.tiered && delay_ms == 0) {
        c.compaction_lag_ms = limit_of(value_after(change, topic, COMPACTION_LAG));
        c.tombstones_ms = limit_of(value_after(change, topic, TOMBSTONES));
    }
    return c;
}

static void keep_lowest(int64_t before, int64_t after, int64_t *lowest)
{
    if (after < before && (*lowest < 0 || after < *lowest))
        *lowest = after;
}

void cli_cleanup_change_add(const struct cli_config_change *change,
                            const struct kw_describe_configs_response_result *topic,
                            struct cli_cleanup_change *sum)
{
    const struct cli_config_change none = {.target = change->target};
    const struct cleanup before = cleanup_after(&none, topic);
    const struct cleanup after = cleanup_after(change, topic);
    keep_lowest(before.ms, after.ms, &sum->retention_ms);
    keep_lowest(before.bytes, after.bytes, &sum->retention_bytes);
    sum->compacts |= after.compaction_lag_ms < before.compaction_lag_ms;
    sum->drops_tombstones |= after.tombstones_ms < before.tombstones_ms;
    sum->releases |= limit_of(value_after(change, topic, DELAY)) <
                     limit_of(value_after(&none, topic, DELAY));
    sum->drops_remote |= before.tiered && !after.tiered;
}
