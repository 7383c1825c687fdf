#include "broker/features/mirror/sync_configs.h"

#include <inttypes.h>

#include "coordinator/metadata/config/config_keys.h"
#include "coordinator/metadata/mirror/mirror.h"
#include "coordinator/metadata/mirror/tiering.h"
#include "proto/base/quote.h"
#include "proto/kafka/error.h"

/* Kafka before 4.0 limits timestamps in both directions with this key. */
#define TIMESTAMP_DIFFERENCE "message.timestamp.difference.max.ms"
#define NO_LIMIT "9223372036854775807"

struct value {
    const char *text; /* NULL = the source has none */
    bool on_topic;
};

/* Always set on the copy, so that no later default of this cluster can delete its records. */
static bool decides_deletion(enum meta_topic_key key)
{
    return key == META_CLEANUP_POLICY || key == META_RETENTION_MS || key == META_RETENTION_BYTES;
}

static void remark(const struct sync_configs_context *c, const char *kind, const char *text)
{
    if (c->remark != NULL)
        c->remark(c->arg, kind, text);
}

static const char *text_of(const struct sync_configs_context *c, struct kw_str s)
{
    if (s.data == NULL || memchr(s.data, '\0', (size_t)s.size) != NULL)
        return NULL;
    return kb_arena_strndup(c->arena, s.data, (size_t)s.size);
}

static void remark_unknown(const struct sync_configs_context *c, const char *name, struct value v)
{
    if (strcmp(name, "message.format.version") == 0) {
        if (strncmp(v.text, "0.8", 3) == 0 || strncmp(v.text, "0.9", 3) == 0 ||
            strncmp(v.text, "0.10", 4) == 0)
            remark(c, "record_format",
                   "message.format.version is below 0.11, and a partition halts at the first "
                   "record of that format. Use MirrorMaker for such topics");
    } else if (v.on_topic) {
        remark(c, "config",
               kb_arena_printf(c->arena, "Kvorum has no topic config %s, so it is left out",
                               KB_QUOTE(name)));
    }
}

static void remark_not_copied(const struct sync_configs_context *c, enum meta_topic_key key,
                              struct value v)
{
    const char *name = meta_topic_key_info(key)->name;
    bool on = strcmp(v.text, "true") == 0;
    if ((key == META_UNCLEAN_LEADER_ELECTION && on) ||
        (v.on_topic &&
         (key == META_MIN_INSYNC_REPLICAS || key == META_FLUSH_MESSAGES || key == META_FLUSH_MS)))
        remark(c, "config",
               kb_arena_printf(c->arena, "%s=%s is not copied, so this cluster's default applies",
                               name, KB_QUOTE(v.text)));
}

static void collect(const struct sync_configs_context *c,
                    const struct kw_describe_configs_response_result *source,
                    struct value values[META_TOPIC_KEY_COUNT_])
{
    static const enum meta_topic_key bounds[] = {META_TIMESTAMP_BEFORE_MAX_MS,
                                                 META_TIMESTAMP_AFTER_MAX_MS};
    struct value difference = {0};
    for (int32_t i = 0; i < source->configs_count; i++) {
        const struct kw_describe_configs_response_config *from = &source->configs[i];
        const char *name = text_of(c, from->name);
        struct value v = {text_of(c, from->value), from->config_source == META_SOURCE_TOPIC};
        if (name == NULL || v.text == NULL)
            continue;
        int key = meta_topic_key_find(name);
        if (strcmp(name, TIMESTAMP_DIFFERENCE) == 0)
            difference = v;
        else if (key < 0)
            remark_unknown(c, name, v);
        else if (meta_mirror_copies_config((enum meta_topic_key)key) ||
                 meta_mirror_takes_tiering(NULL, (enum meta_topic_key)key))
            values[key] = v;
        else
            remark_not_copied(c, (enum meta_topic_key)key, v);
    }
    for (size_t i = 0; difference.text != NULL && i < sizeof(bounds) / sizeof(bounds[0]); i++) {
        if (values[bounds[i]].text == NULL || strcmp(values[bounds[i]].text, NO_LIMIT) == 0)
            values[bounds[i]] = difference;
    }
}

/* A broker's default may exceed a topic's total retention, but a topic's own value may not. */
static void limit_local_retention(struct value *local, struct value total)
{
    int64_t value = 0;
    int64_t limit = 0;
    local->on_topic &= local->text != NULL && strcmp(local->text, "-2") != 0;
    if (local->text != NULL && total.text != NULL && meta_parse_long(local->text, &value) &&
        meta_parse_long(total.text, &limit) && limit >= 0 && (value == -1 || value > limit))
        *local = (struct value){.text = "-2"};
}

static void settle_tiering(const struct sync_configs_context *c,
                           struct value values[META_TOPIC_KEY_COUNT_])
{
    const char *enabled = values[META_REMOTE_STORAGE_ENABLE].text;
    const char *policy = values[META_CLEANUP_POLICY].text;
    bool tiered = enabled != NULL && strcmp(enabled, "true") == 0 &&
                  (policy == NULL || strstr(policy, "compact") == NULL);
    if (tiered && meta_mirror_can_tier(c->image)) {
        limit_local_retention(&values[META_LOCAL_RETENTION_MS], values[META_RETENTION_MS]);
        limit_local_retention(&values[META_LOCAL_RETENTION_BYTES], values[META_RETENTION_BYTES]);
        return;
    }
    if (tiered)
        remark(c, "config",
               "A copy is not tiered without tiered storage on every broker here, so the remote "
               "segments are copied to this cluster's disks. The sizes shown do not include them");
    for (int key = 0; key < META_TOPIC_KEY_COUNT_; key++) {
        if (meta_mirror_takes_tiering(NULL, (enum meta_topic_key)key))
            values[key].text = NULL;
    }
}

/* The value, or the nearest number that Kvorum accepts, or NULL. */
static const char *acceptable(const struct sync_configs_context *c, enum meta_topic_key key,
                              const char *text)
{
    const struct meta_key *def = meta_topic_key_def(key);
    const char *value = meta_topic_value_tidy(key, text, c->arena);
    const char *why = NULL;
    int64_t number = 0;
    if (meta_topic_value_check(key, value, c->arena, &why) == 0)
        return value;
    bool numeric = def->info.type == META_TYPE_INT || def->info.type == META_TYPE_LONG;
    const char *nearest = NULL;
    if (numeric && meta_parse_long(value, &number) && (number < def->min || number > def->max))
        nearest = kb_arena_printf(c->arena, "%" PRId64, number < def->min ? def->min : def->max);
    if (nearest != NULL || !decides_deletion(key))
        remark(c, "config",
               kb_arena_printf(c->arena, "Kvorum does not accept %s=%s, so the copy gets %s",
                               def->info.name, KB_QUOTE(value),
                               nearest != NULL ? nearest : "this cluster's default"));
    return nearest;
}

struct sync_configs sync_configs_of(const struct sync_configs_context *c,
                                    const struct kw_describe_configs_response_result *source)
{
    struct sync_configs out = {.denied = source->error_code == KW_TOPIC_AUTHORIZATION_FAILED};
    struct value values[META_TOPIC_KEY_COUNT_] = {0};
    if (source->error_code != KW_NONE) {
        out.problem = out.denied
                          ? "its configs cannot be read. Grant DescribeConfigs on it at the source"
                          : kb_arena_printf(c->arena, "its configs cannot be read: %s",
                                            kw_error_name((enum kw_error)source->error_code));
        return out;
    }
    collect(c, source, values);
    settle_tiering(c, values);
    for (int i = 0; i < META_TOPIC_KEY_COUNT_; i++) {
        enum meta_topic_key key = (enum meta_topic_key)i;
        const char *value = values[i].text != NULL ? acceptable(c, key, values[i].text) : NULL;
        if (value == NULL && decides_deletion(key))
            out.problem = kb_arena_printf(
                c->arena, "Kvorum does not accept its %s, %s. Change that at the source",
                meta_topic_key_info(key)->name,
                values[i].text != NULL ? KB_QUOTE(values[i].text) : "which is missing");
        if (value != NULL &&
            (values[i].on_topic || decides_deletion(key) ||
             strcmp(value, meta_topic_value(c->image, NULL, &c->statics, key, NULL)) != 0))
            out.values[i] = value;
    }
    return out;
}

bool sync_configs_equal(const struct sync_configs *wanted, const struct meta_configs *present)
{
    for (int i = 0; i < META_TOPIC_KEY_COUNT_; i++) {
        enum meta_topic_key key = (enum meta_topic_key)i;
        const char *a = wanted->values[i];
        const char *b = meta_configs_get(present, meta_topic_key_info(key)->name);
        if (meta_mirror_copies_config(key) && (a != NULL && b != NULL ? strcmp(a, b) != 0 : a != b))
            return false;
        if (a != NULL && meta_mirror_takes_tiering(present, key))
            return false;
    }
    return true;
}

const char *sync_configs_difference(const struct sync_configs_context *c,
                                    const struct kw_describe_configs_response_result *source,
                                    const struct meta_topic *copy)
{
    static const enum meta_topic_key keys[] = {
        META_CLEANUP_POLICY,      META_RETENTION_MS,          META_RETENTION_BYTES,
        META_DELETE_RETENTION_MS, META_MIN_COMPACTION_LAG_MS, META_MAX_COMPACTION_LAG_MS};
    const struct sync_configs wanted = sync_configs_of(c, source);
    for (size_t i = 0; wanted.problem == NULL && i < sizeof(keys) / sizeof(keys[0]); i++) {
        const char *here = meta_topic_value(c->image, copy, &c->statics, keys[i], NULL);
        const char *there = wanted.values[keys[i]];
        if (there == NULL)
            there = meta_topic_value(c->image, NULL, &c->statics, keys[i], NULL);
        if (strcmp(here, there) != 0)
            return kb_arena_printf(c->arena, "its %s is %s on the source, and %s here",
                                   meta_topic_key_info(keys[i])->name, there, here);
    }
    return wanted.problem;
}
