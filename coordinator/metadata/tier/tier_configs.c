/* Which configs a tiered topic may have, and when tiering may be turned on or off. The messages
 * begin with Kafka's words, which scripts match. */
#include <inttypes.h>

#include "coordinator/metadata/copy.h"
#include "coordinator/metadata/tier/tier_private.h"

struct check {
    const struct meta_controller *c;
    struct kb_arena *arena;
    struct meta_topic topic; /* only the configs that it would have */
};

static const char *text_of(const struct check *k, enum meta_topic_key key)
{
    return meta_topic_value(k->c->image, &k->topic, &k->c->config.statics, key, NULL);
}

static bool is_on(const struct check *k, enum meta_topic_key key)
{
    return strcmp(text_of(k, key), "true") == 0;
}

static int64_t number_of(const struct check *k, enum meta_topic_key key)
{
    int64_t value = -1;
    (void)meta_parse_long(text_of(k, key), &value);
    return value;
}

#define INVALID "Invalid value %" PRId64 " for configuration %s: "

/* The three limits of one unit, bytes or milliseconds. */
static struct meta_verdict check_limits(const struct check *k, enum meta_topic_key total_key,
                                        enum meta_topic_key local_key, enum meta_topic_key lag_key)
{
    const char *total_name = meta_topic_key_info(total_key)->name;
    const char *local_name = meta_topic_key_info(local_key)->name;
    int64_t total = number_of(k, total_key);
    int64_t local = number_of(k, local_key) == -2 ? total : number_of(k, local_key);
    int64_t lag = number_of(k, lag_key);
    if (total >= 0 && local < 0)
        return meta_refuse(k->arena, KW_INVALID_CONFIG,
                           INVALID "Value must not be -1 as %s value is set as %" PRId64 ".", local,
                           local_name, total_name, total);
    if (total >= 0 && local > total)
        return meta_refuse(k->arena, KW_INVALID_CONFIG,
                           INVALID "Value must not be more than %s property value: %" PRId64, local,
                           local_name, total_name, total);
    if (local >= 0 && lag > local)
        return meta_refuse(k->arena, KW_INVALID_CONFIG,
                           INVALID "Value must not exceed %s (effective value: %" PRId64 ")", lag,
                           meta_topic_key_info(lag_key)->name, local_name, local);
    if (local != total && is_on(k, META_REMOTE_LOG_COPY_DISABLE))
        return meta_refuse(k->arena, KW_INVALID_CONFIG,
                           "When `remote.log.copy.disable` is set to true, the `%s` and `%s` must "
                           "be set to the identical value. Set %s=-2.",
                           local_name, total_name, local_name);
    return meta_fine();
}

static struct meta_verdict check_enabling(const struct check *k, const char *name,
                                          const struct meta_topic *old)
{
    int32_t broker = meta_broker_without(k->c->image, META_ABILITY_TIERING);
    if (broker >= 0)
        return meta_refuse(k->arena, KW_INVALID_CONFIG,
                           "Tiered Storage functionality is disabled in the broker %d. Give every "
                           "broker the bucket and remote.log.storage.system.enable=true.",
                           broker);
    if (meta_topic_name_internal(name))
        return meta_refuse(k->arena, KW_INVALID_CONFIG, "The internal topic %s cannot be tiered.",
                           name);
    if (old != NULL && meta_topic_is_read_only(old) && meta_topic_is_from_backup(old))
        return meta_refuse(k->arena, KW_INVALID_CONFIG,
                           "Topic %s is still being copied. Turn tiering on when it is writable.",
                           name);
    return meta_fine();
}

struct meta_verdict meta_check_tiering(const struct meta_controller *c, struct kb_arena *arena,
                                       const char *name, const struct meta_configs *configs)
{
    const struct check k = {c, arena, {.configs = *configs}};
    const struct meta_topic *old = meta_image_topic(c->image, name);
    bool was_tiered = old != NULL && meta_topic_is_tiered(old);
    if (!is_on(&k, META_REMOTE_STORAGE_ENABLE)) {
        if (!was_tiered || is_on(&k, META_REMOTE_LOG_DELETE_ON_DISABLE))
            return meta_fine();
        return meta_refuse(arena, KW_INVALID_CONFIG,
                           "It is invalid to disable remote storage without deleting remote data. "
                           "To keep it and only stop uploading, set remote.log.copy.disable=true. "
                           "To delete it, also set remote.log.delete.on.disable=true.");
    }
    struct meta_verdict v = was_tiered ? meta_fine() : check_enabling(&k, name, old);
    if (v.error == KW_NONE && strstr(text_of(&k, META_CLEANUP_POLICY), "compact") != NULL)
        v = meta_refuse(arena, KW_INVALID_CONFIG,
                        "Remote log storage only supports topics with cleanup.policy=delete or an "
                        "empty cleanup.policy.");
    if (v.error == KW_NONE)
        v = check_limits(&k, META_RETENTION_BYTES, META_LOCAL_RETENTION_BYTES,
                         META_REMOTE_COPY_LAG_BYTES);
    if (v.error == KW_NONE)
        v = check_limits(&k, META_RETENTION_MS, META_LOCAL_RETENTION_MS, META_REMOTE_COPY_LAG_MS);
    return v;
}
