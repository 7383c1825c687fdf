/* Which value counts for a topic, and the typed form of all of them. */
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "coordinator/metadata/config/config_keys.h"
#include "coordinator/metadata/topic_config.h"
#include "coordinator/metadata/v1_ignored.h"
#include "proto/base/assert.h"
#include "proto/base/err.h"
#include "proto/base/mutant.h"

enum { OF_TOPIC, OF_BROKER, OF_CLUSTER, OF_FILE, OF_BOOTSTRAP, BUILT_IN, LEVELS };
struct level {
    const char *value; /* NULL = not set */
    enum meta_config_source source;
};

static const char *statics_get(const struct meta_static_configs *statics, const char *name)
{
    for (size_t i = 0; statics != NULL && i < statics->count; i++) {
        if (strcmp(statics->entries[i].name, name) == 0)
            return statics->entries[i].value;
    }
    return NULL;
}

static int32_t default_min_isr(const struct meta_partition *p)
{
    return meta_replication_factor(p) >= 3 ? 2 : 1;
}

static const char *default_value(const struct meta_topic *topic, enum meta_topic_key key)
{
    if (key != META_MIN_INSYNC_REPLICAS || topic == NULL || topic->partitions_count == 0)
        return meta_topic_key_info(key)->default_value;
    return default_min_isr(topic->partitions[0]) == 2 ? "2" : "1";
}

/* For limits where a negative value means none. */
static bool is_above(const char *value, const char *other)
{
    int64_t limit = 0;
    int64_t other_limit = 0;
    return meta_parse_long(value, &limit) && meta_parse_long(other, &other_limit) &&
           other_limit >= 0 && (limit < 0 || limit > other_limit);
}

/* The first release recorded all static defaults at bootstrap and used them wherever a node did not
 * set the key, so a cluster may depend on a value that no file has any more. Deletion cannot be
 * undone: a value that keeps records longer than the built-in default stays, and one that deletes
 * them sooner is dropped at once. Of the others, only governed ones stay. */
static bool bootstrap_value_applies(enum meta_topic_key key, const char *value)
{
    const struct meta_topic_key_info *info = meta_topic_key_info(key);
    switch (key) {
    case META_RETENTION_MS:
    case META_RETENTION_BYTES:
    case META_DELETE_RETENTION_MS:
    case META_MIN_COMPACTION_LAG_MS:
    case META_SEGMENT_MS: /* records are deleted a segment at a time */
    case META_SEGMENT_BYTES:
        return is_above(value, info->default_value);
    case META_CLEANUP_POLICY:
        return strstr(value, "delete") == NULL;
    case META_TIMESTAMP_TYPE: /* by its CreateTime, a new record may have expired already */
        return strcmp(value, "LogAppendTime") == 0;
    case META_UNCLEAN_LEADER_ELECTION: /* never had an effect */
        return false;
    default:
        return info->governed;
    }
}

const char *meta_bootstrap_value(const struct meta_image *image, enum meta_topic_key key)
{
    const char *value = meta_configs_get(meta_image_founding_configs(image),
                                         meta_topic_key_info(key)->name);
    return value != NULL && bootstrap_value_applies(key, value) ? value : NULL;
}

static bool v1_ignored(const struct meta_static_configs *statics, const char *name)
{
    for (size_t i = 0; statics != NULL && i < statics->count; i++) {
        if (strcmp(statics->entries[i].name, META_STATIC_V1_IGNORED) == 0 &&
            strcmp(statics->entries[i].value, name) == 0)
            return true;
    }
    return false;
}

static bool deletes_sooner(enum meta_topic_key key, const char *value, const char *recorded)
{
    switch (key) {
    case META_RETENTION_MS:
    case META_RETENTION_BYTES:
    case META_DELETE_RETENTION_MS:
    case META_MIN_COMPACTION_LAG_MS:
    case META_SEGMENT_MS:
    case META_SEGMENT_BYTES:
        return is_above(recorded, value);
    case META_CLEANUP_POLICY:
        return strstr(value, "delete") != NULL && strstr(recorded, "delete") == NULL;
    case META_TIMESTAMP_TYPE:
        return strcmp(value, "CreateTime") == 0;
    default:
        return false;
    }
}

static int64_t delay_of(const struct meta_topic *topic)
{
    const char *name = meta_topic_key_info(META_DELIVERY_DELAY_MS)->name;
    const char *value = topic != NULL ? meta_configs_get(&topic->configs, name) : NULL;
    int64_t delay_ms = 0;
    return value != NULL && meta_parse_long(value, &delay_ms) && delay_ms > 0 ? delay_ms : 0;
}

/* Highest first; the last is always set. */
static void levels_fill(const struct meta_image *image, const struct meta_topic *topic,
                        const struct meta_static_configs *statics, enum meta_topic_key key,
                        struct level levels[LEVELS])
{
    const struct meta_topic_key_info *info = meta_topic_key_info(key);
    const struct meta_configs *dynamic = meta_image_resource_configs(image, META_RESOURCE_BROKER,
                                                                     "");
    levels[OF_TOPIC] = (struct level){
        topic != NULL ? meta_configs_get(&topic->configs, info->name) : NULL, META_SOURCE_TOPIC};
    levels[OF_BROKER] = (struct level){info->broker_name != NULL && statics != NULL
                                           ? meta_configs_get(statics->dynamic, info->broker_name)
                                           : NULL,
                                       META_SOURCE_BROKER};
    levels[OF_CLUSTER] = (struct level){
        info->broker_name != NULL ? meta_configs_get(dynamic, info->broker_name) : NULL,
        META_SOURCE_DEFAULT_BROKER};
    levels[OF_FILE] = (struct level){info->governed ? NULL : statics_get(statics, info->name),
                                     META_SOURCE_STATIC};
    levels[OF_BOOTSTRAP] = (struct level){meta_bootstrap_value(image, key), META_SOURCE_STATIC};
    levels[BUILT_IN] = (struct level){default_value(topic, key), META_SOURCE_DEFAULT};
    if (levels[OF_FILE].value != NULL && levels[OF_BOOTSTRAP].value != NULL &&
        v1_ignored(statics, info->name) &&
        deletes_sooner(key, levels[OF_FILE].value, levels[OF_BOOTSTRAP].value))
        levels[OF_FILE].value = NULL;
    for (size_t i = 0; statics != NULL && i < statics->overrides_count; i++) {
        if (strcmp(statics->overrides[i].name, info->name) == 0)
            levels[OF_FILE].value = statics->overrides[i].value;
    }
    /* A delayed topic needs append times, whatever the brokers' defaults are or become. */
    if (key == META_TIMESTAMP_TYPE && delay_of(topic) > 0) {
        for (int i = OF_BROKER; i < BUILT_IN; i++)
            levels[i].value = NULL;
        levels[BUILT_IN].value = "LogAppendTime";
    }
}

const char *meta_topic_value(const struct meta_image *image, const struct meta_topic *topic,
                             const struct meta_static_configs *statics, enum meta_topic_key key,
                             enum meta_config_source *ret_source)
{
    struct level levels[LEVELS];
    levels_fill(image, topic, statics, key, levels);
    size_t i = 0;
    while (levels[i].value == NULL)
        i++;
    if (ret_source != NULL)
        *ret_source = levels[i].source;
    return levels[i].value;
}

/* Kafka lists a built-in default as a synonym only if the broker key has one. Four broker keys fall
 * back to others instead, which Kafka lists only behind a value of the key itself. */
static void list_default_as_kafka(enum meta_topic_key key, struct meta_config_line *line)
{
    static const struct meta_config_synonym fallbacks[META_TOPIC_KEY_COUNT_] = {
        [META_RETENTION_MS] = {"log.retention.hours", "168", META_SOURCE_DEFAULT},
        [META_SEGMENT_MS] = {"log.roll.hours", "168", META_SOURCE_DEFAULT},
        [META_SEGMENT_JITTER_MS] = {"log.roll.jitter.hours", "0", META_SOURCE_DEFAULT},
        [META_FLUSH_MS] = {"log.flush.scheduler.interval.ms", "9223372036854775807",
                           META_SOURCE_DEFAULT},
    };
    if (meta_topic_key_info(key)->broker_name != NULL && fallbacks[key].name == NULL)
        return;
    size_t count = --line->synonyms_count;
    if (fallbacks[key].name != NULL && count > 0 &&
        line->synonyms[count - 1].source != META_SOURCE_TOPIC)
        line->synonyms[line->synonyms_count++] = fallbacks[key];
}

void meta_config_describe(const struct meta_image *image, const struct meta_topic *topic,
                          const struct meta_static_configs *statics, enum meta_topic_key key,
                          struct meta_config_line *ret)
{
    const struct meta_topic_key_info *info = meta_topic_key_info(key);
    struct level levels[LEVELS];
    levels_fill(image, topic, statics, key, levels);
    *ret = (struct meta_config_line){.name = info->name, .type = info->type, .doc = info->doc};
    for (size_t i = 0; i < LEVELS; i++) {
        /* The founding level speaks for the file that founded the cluster; only one of both is
         * shown. */
        if (levels[i].value == NULL ||
            (i == OF_BOOTSTRAP && ret->synonyms_count > 0 &&
             ret->synonyms[ret->synonyms_count - 1].source == META_SOURCE_STATIC))
            continue;
        bool topic_level = i == OF_TOPIC || info->broker_name == NULL;
        ret->synonyms[ret->synonyms_count++] =
            (struct meta_config_synonym){.name = topic_level ? info->name : info->broker_name,
                                         .value = levels[i].value,
                                         .source = levels[i].source};
    }
    ret->value = ret->synonyms[0].value;
    ret->source = ret->synonyms[0].source;
    list_default_as_kafka(key, ret);
}

/* ---- typed -------------------------------------------------------------------------------------
 */

struct asker {
    const struct meta_image *image;
    const struct meta_topic *topic;
    const struct meta_static_configs *statics;
};

static const char *ask(const struct asker *a, enum meta_topic_key key)
{
    return meta_topic_value(a->image, a->topic, a->statics, key, NULL);
}

/* Values were checked when they were set; one that no longer parses counts as the default. */
static int64_t ask_long(const struct asker *a, enum meta_topic_key key)
{
    int64_t v = 0;
    if (!meta_parse_long(ask(a, key), &v))
        (void)meta_parse_long(meta_topic_key_info(key)->default_value, &v);
    return v;
}

static int32_t ask_int(const struct asker *a, enum meta_topic_key key)
{
    int64_t v = ask_long(a, key);
    return v > INT32_MAX ? INT32_MAX : v < INT32_MIN ? INT32_MIN : (int32_t)v;
}

static bool ask_bool(const struct asker *a, enum meta_topic_key key)
{
    return strcasecmp(ask(a, key), "true") == 0;
}

static bool list_has(const char *list, const char *word)
{
    const char *at = strstr(list, word);
    return at != NULL;
}

static void fill_compression(const struct asker *a, struct meta_log_config *ret)
{
    static const struct {
        const char *name;
        int8_t codec;
        int level_key;
    } codecs[] = {
        {"uncompressed", 0, -1},
        {"gzip", 1, META_COMPRESSION_GZIP_LEVEL},
        {"snappy", 2, -1},
        {"lz4", 3, META_COMPRESSION_LZ4_LEVEL},
        {"zstd", 4, META_COMPRESSION_ZSTD_LEVEL},
    };
    const char *name = ask(a, META_COMPRESSION_TYPE);
    ret->compression = -1;
    for (size_t i = 0; i < sizeof(codecs) / sizeof(codecs[0]); i++) {
        if (strcmp(name, codecs[i].name) != 0)
            continue;
        ret->compression = codecs[i].codec;
        if (codecs[i].level_key >= 0)
            ret->compression_level = ask_int(a, (enum meta_topic_key)codecs[i].level_key);
    }
}

/* A limit whose value `inherit` stands for another one. */
static int64_t ask_limit(const struct asker *a, enum meta_topic_key key, int64_t inherit,
                         int64_t inherited)
{
    int64_t value = ask_long(a, key);
    if (value == inherit)
        value = inherited;
    return value < 0 ? -1 : value;
}

static void fill_tiering(const struct asker *a, struct meta_log_config *ret)
{
    ret->tiered = ask_bool(a, META_REMOTE_STORAGE_ENABLE);
    if (!ret->tiered)
        return;
    ret->cleanup_compact = false; /* a broker's default may ask for it */
    ret->copy_disabled = ask_bool(a, META_REMOTE_LOG_COPY_DISABLE);
    int64_t bytes = ask_limit(a, META_LOCAL_RETENTION_BYTES, -2, ret->retention_bytes);
    int64_t ms = ask_limit(a, META_LOCAL_RETENTION_MS, -2, ret->retention_ms);
    ret->local_retention_bytes = ret->copy_disabled ? -1 : bytes;
    ret->local_retention_ms = ret->copy_disabled ? -1 : ms;
    ret->copy_lag_bytes = ask_limit(a, META_REMOTE_COPY_LAG_BYTES, -1, bytes);
    ret->copy_lag_ms = ask_limit(a, META_REMOTE_COPY_LAG_MS, -1, ms);
}

static void extend_retention(int64_t *retention_ms, int64_t delay_ms)
{
    if (*retention_ms >= 0 && __builtin_add_overflow(*retention_ms, delay_ms, retention_ms))
        *retention_ms = INT64_MAX;
}

/* Retention counts from the time when a record is due, so that none expires while it waits. */
static void fill_delay(const struct asker *a, struct meta_log_config *ret)
{
    ret->delivery_delay_ms = delay_of(a->topic);
    if (ret->delivery_delay_ms == 0)
        return;
    ret->cleanup_compact = false; /* a broker's default may ask for it */
    if (!KB_MUTANT("delay-outlasts-retention"))
        extend_retention(&ret->retention_ms, ret->delivery_delay_ms);
    extend_retention(&ret->local_retention_ms, ret->delivery_delay_ms);
}

static int32_t segment_bytes(const struct asker *a)
{
    const char *internal = a->topic != NULL
                               ? meta_configs_get(&a->topic->configs, META_INTERNAL_SEGMENT_BYTES)
                               : NULL;
    int64_t bytes = 0;
    if (internal != NULL && meta_parse_long(internal, &bytes) && bytes > 0 && bytes <= INT32_MAX)
        return (int32_t)bytes;
    return ask_int(a, META_SEGMENT_BYTES);
}

void meta_log_config(const struct meta_image *image, const struct meta_topic *topic,
                     const struct meta_static_configs *statics, struct meta_log_config *ret)
{
    struct asker a = {.image = image, .topic = topic, .statics = statics};
    const char *cleanup = ask(&a, META_CLEANUP_POLICY);
    *ret = (struct meta_log_config){
        .cleanup_delete = list_has(cleanup, "delete"),
        .cleanup_compact = list_has(cleanup, "compact"),
        .delete_retention_ms = ask_long(&a, META_DELETE_RETENTION_MS),
        .file_delete_delay_ms = ask_long(&a, META_FILE_DELETE_DELAY_MS),
        .flush_messages = ask_long(&a, META_FLUSH_MESSAGES),
        .flush_ms = ask_long(&a, META_FLUSH_MS),
        .index_interval_bytes = ask_int(&a, META_INDEX_INTERVAL_BYTES),
        .max_message_bytes = ask_int(&a, META_MAX_MESSAGE_BYTES),
        .max_decompressed_message_bytes = ask_int(&a, META_MAX_DECOMPRESSED_MESSAGE_BYTES),
        .max_compaction_lag_ms = ask_long(&a, META_MAX_COMPACTION_LAG_MS),
        .min_compaction_lag_ms = ask_long(&a, META_MIN_COMPACTION_LAG_MS),
        .min_cleanable_dirty_ratio = strtod(ask(&a, META_MIN_CLEANABLE_DIRTY_RATIO), NULL),
        .timestamp_after_max_ms = ask_long(&a, META_TIMESTAMP_AFTER_MAX_MS),
        .timestamp_before_max_ms = ask_long(&a, META_TIMESTAMP_BEFORE_MAX_MS),
        .timestamp_type = strcmp(ask(&a, META_TIMESTAMP_TYPE), "LogAppendTime") == 0
                              ? META_LOG_APPEND_TIME
                              : META_CREATE_TIME,
        .preallocate = ask_bool(&a, META_PREALLOCATE),
        .retention_bytes = ask_long(&a, META_RETENTION_BYTES),
        .retention_ms = ask_long(&a, META_RETENTION_MS),
        .segment_bytes = segment_bytes(&a),
        .segment_index_bytes = ask_int(&a, META_SEGMENT_INDEX_BYTES),
        .segment_jitter_ms = ask_long(&a, META_SEGMENT_JITTER_MS),
        .segment_ms = ask_long(&a, META_SEGMENT_MS),
        .min_insync_replicas = ask_int(&a, META_MIN_INSYNC_REPLICAS),
        .unclean_leader_election = ask_bool(&a, META_UNCLEAN_LEADER_ELECTION),
    };
    fill_compression(&a, ret);
    fill_tiering(&a, ret);
    fill_delay(&a, ret);
}

int32_t meta_min_isr(const struct meta_image *image, const struct meta_partition *p)
{
    enum meta_config_source source;
    const char *value = meta_topic_value(image, p->topic, NULL, META_MIN_INSYNC_REPLICAS, &source);
    int64_t wanted = 0;
    /* The default is per partition, so that moving one never changes the minimum of another. */
    if (source == META_SOURCE_DEFAULT || !meta_parse_long(value, &wanted))
        wanted = default_min_isr(p);
    int32_t replicas = (int32_t)meta_replication_factor(p);
    return wanted < 1 ? 1 : wanted > replicas ? replicas : (int32_t)wanted;
}

bool meta_topic_strong(const struct meta_image *image, const struct meta_topic *topic)
{
    struct asker a = {.image = image, .topic = topic};
    return ask_long(&a, META_FLUSH_MESSAGES) == 1;
}

int meta_topic_configs_check(const struct meta_image *image,
                             const struct meta_static_configs *statics,
                             const struct meta_configs *configs, const char **ret_why)
{
    struct meta_topic topic = {.configs = *configs};
    struct asker a = {.image = image, .topic = &topic, .statics = statics};
    if (ask_long(&a, META_MIN_COMPACTION_LAG_MS) > ask_long(&a, META_MAX_COMPACTION_LAG_MS)) {
        *ret_why = "min.compaction.lag.ms cannot be above max.compaction.lag.ms";
        return -KB_EINVAL;
    }
    if (delay_of(&topic) > 0 && strcmp(ask(&a, META_TIMESTAMP_TYPE), "LogAppendTime") != 0) {
        *ret_why = "kvorum.delivery.delay.ms needs message.timestamp.type=LogAppendTime";
        return -KB_EINVAL;
    }
    if (delay_of(&topic) > 0 && list_has(ask(&a, META_CLEANUP_POLICY), "compact")) {
        *ret_why = "kvorum.delivery.delay.ms needs a cleanup.policy without compact, because "
                   "compaction could remove a record while it waits";
        return -KB_EINVAL;
    }
    return 0;
}
