#include "coordinator/metadata/mirror/tiering.h"

#include <string.h>

#include "coordinator/metadata/tier/tier.h"

bool meta_mirror_can_tier(const struct meta_image *image)
{
    return meta_broker_without(image, META_ABILITY_TIERING) < 0;
}

static const char *value_of(const struct meta_configs *own, enum meta_topic_key key)
{
    return own != NULL ? meta_configs_get(own, meta_topic_key_info(key)->name) : NULL;
}

static bool has_value(const struct meta_configs *own, enum meta_topic_key key, const char *wanted)
{
    const char *value = value_of(own, key);
    return value != NULL && strcmp(value, wanted) == 0;
}

bool meta_mirror_takes_tiering(const struct meta_configs *own, enum meta_topic_key key)
{
    if (key != META_REMOTE_STORAGE_ENABLE && key != META_LOCAL_RETENTION_MS &&
        key != META_LOCAL_RETENTION_BYTES)
        return false;
    return value_of(own, key) == NULL && !has_value(own, META_REMOTE_STORAGE_ENABLE, "false") &&
           !has_value(own, META_REMOTE_LOG_COPY_DISABLE, "true");
}
