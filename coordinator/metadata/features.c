#include "coordinator/metadata/features.h"

const struct meta_feature_info meta_feature_table[META_FEATURE_COUNT] = {
    [META_FEATURE_KVORUM] = {"kvorum.version", META_KVORUM_V1, META_KVORUM_LATEST},
};

int16_t meta_feature_finalized(const struct meta_image *image, enum meta_feature_id id)
{
    const struct meta_feature_info *info = &meta_feature_table[id];
    int16_t level = meta_image_feature_level(image, info->name);
    if (level < info->level_min)
        return info->level_min;
    return level;
}
