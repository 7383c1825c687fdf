#include "coordinator/metadata/retention_pause.h"

#include <string.h>

#include "coordinator/metadata/copy.h"
#include "coordinator/metadata/deletion.h"
#include "coordinator/metadata/features.h"
#include "proto/base/assert.h"

static constexpr int64_t PAUSE_MS_MAX = INT64_C(24) * 3600 * 1000;

int64_t meta_topic_restored_ms(const struct meta_topic *t)
{
    return meta_topic_is_from_backup(t) && t->mirrored->state_ms > t->restored_ms
               ? t->mirrored->state_ms
               : t->restored_ms;
}

/* The key's value, or nullptr if the brokers' files decide it and the image knows those. */
static const char *value_above_files(const struct meta_image *image, const struct meta_topic *t,
                                     enum meta_topic_key key)
{
    enum meta_config_source source = META_SOURCE_DEFAULT;
    const char *value = meta_topic_value(image, t, nullptr, key, &source);
    return source < META_SOURCE_STATIC || meta_cluster_defaults(image) == nullptr ? value : nullptr;
}

int64_t meta_topic_retention_ms(const struct meta_image *image, const struct meta_topic *t)
{
    const struct meta_deletion_defaults *files = meta_cluster_defaults(image);
    const char *policy = value_above_files(image, t, META_CLEANUP_POLICY);
    const char *retention = value_above_files(image, t, META_RETENTION_MS);
    int64_t ms = -1;
    if (policy != nullptr ? strstr(policy, "delete") == nullptr
                          : files->values[META_DELETION_POLICY_DELETE] != 0)
        return META_KEEP_ALL;
    if (retention == nullptr)
        return files->values[META_DELETION_RETENTION_MS];
    return meta_parse_long(retention, &ms) && ms >= 0 ? ms : META_KEEP_ALL;
}

int64_t meta_retention_at_restore(const struct meta_image *image, const struct meta_topic *t)
{
    return meta_kvorum_at_least(image, META_KVORUM_V14) ? meta_topic_retention_ms(image, t) : 0;
}

/* A retention that is raised and then lowered again is a shorter one too, and the plan of that
 * change has said that it deletes. */
void meta_retention_changed(const struct meta_image *image, struct meta_topic *t)
{
    if (t->restored_retention_ms == 0)
        return;
    int64_t ms = meta_topic_retention_ms(image, t);
    if (ms > t->restored_retention_ms)
        t->restored_retention_ms = ms;
}

int64_t meta_retention_pause_for(const struct meta_image *image, int64_t retention_ms)
{
    KB_ASSERT(retention_ms >= 0);
    if (!meta_kvorum_at_least(image, META_KVORUM_V14))
        return 0;
    return retention_ms < PAUSE_MS_MAX ? retention_ms : PAUSE_MS_MAX;
}

int64_t meta_retention_pause_ms(const struct meta_image *image, const struct meta_topic *t)
{
    if (t->restored_retention_ms == 0)
        return 0;
    int64_t ms = meta_topic_retention_ms(image, t);
    return ms >= t->restored_retention_ms ? meta_retention_pause_for(image, ms) : 0;
}
