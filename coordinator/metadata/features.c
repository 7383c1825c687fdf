#include "coordinator/metadata/features.h"

#include <stdio.h>
#include <string.h>

#include "coordinator/metadata/floor.h"
#include "coordinator/metadata/image_private.h"
#include "coordinator/metadata/records.h"
#include "proto/cluster/unpack.h"

const struct meta_feature_info meta_feature_table[META_FEATURE_COUNT] = {
    [META_FEATURE_KVORUM] = {"kvorum.version", META_KVORUM_FIRST, META_KVORUM_LATEST},
    [META_FEATURE_TRANSACTION] = {"transaction.version", 0, 2},
    [META_FEATURE_GROUP] = {"group.version", 0, 1},
    [META_FEATURE_SHARE] = {"share.version", 0, 2},
    [META_FEATURE_STREAMS] = {"streams.version", 0, 1},
};

const struct meta_fixed_feature meta_fixed_features[META_FIXED_FEATURE_COUNT] = {
    /* Not Kafka 4.4's level: programs show no version for a level that is newer than they are. */
    {"metadata.version", 30},
    {"eligible.leader.replicas.version", 1},
};

static int16_t stored_level(const struct meta_image *image, enum meta_feature_id id)
{
    const struct meta_feature_info *info = &meta_feature_table[id];
    int16_t level = meta_image_feature_level(image, info->name);
    if (level < info->level_min)
        return info->level_min;
    return level;
}

int16_t meta_kvorum_stored(const struct meta_image *image)
{
    return stored_level(image, META_FEATURE_KVORUM);
}

static int16_t level_in_force(enum meta_feature_id id, int16_t stored)
{
    if (id == META_FEATURE_KVORUM && stored < META_KVORUM_FLOOR)
        return META_KVORUM_FLOOR;
    return stored;
}

int16_t meta_feature_finalized(const struct meta_image *image, enum meta_feature_id id)
{
    return level_in_force(id, stored_level(image, id));
}

int meta_feature_find(const char *name)
{
    for (int id = 0; id < META_FEATURE_COUNT; id++) {
        if (strcmp(meta_feature_table[id].name, name) == 0)
            return id;
    }
    return -1;
}

struct meta_levels meta_features_finalized(const struct meta_image *image)
{
    struct meta_levels levels = {0};
    for (int id = 0; id < META_FEATURE_COUNT; id++)
        levels.level[id] = meta_feature_finalized(image, (enum meta_feature_id)id);
    return levels;
}

void meta_supported_add(struct meta_supported *s, const struct meta_feature *feature)
{
    int id = meta_feature_find(feature->name);
    if (id >= 0)
        s->range[id] = (struct meta_level_range){feature->level_min, feature->level_max};
}

struct meta_supported meta_supported_of(const struct meta_feature *features, size_t count)
{
    struct meta_supported s = {0};
    for (int id = 0; id < META_FEATURE_COUNT; id++)
        s.range[id].min = s.range[id].max = meta_feature_table[id].level_min;
    for (size_t i = 0; i < count; i++)
        meta_supported_add(&s, &features[i]);
    return s;
}

bool meta_supported_check(const struct meta_supported *s, int32_t node_id,
                          const struct meta_levels *levels, char ret_why[META_FEATURE_TEXT_SIZE])
{
    for (int id = 0; id < META_FEATURE_COUNT; id++) {
        const int16_t level = level_in_force((enum meta_feature_id)id, levels->level[id]);
        if (meta_range_contains(s->range[id], level))
            continue;
        if (level != levels->level[id]) {
            (void)snprintf(ret_why, META_FEATURE_TEXT_SIZE, META_BELOW_FLOOR_TEXT);
            return false;
        }
        /* The first release logs 120 characters of it. */
        (void)snprintf(ret_why, META_FEATURE_TEXT_SIZE,
                       "the cluster is finalized at %.40s=%d and node %d supports %d to %d: "
                       "upgrade that node",
                       meta_feature_table[id].name, levels->level[id], node_id, s->range[id].min,
                       s->range[id].max);
        return false;
    }
    return true;
}

int32_t meta_feature_blocker(const struct meta_image *image, enum meta_feature_id id, int16_t level)
{
    const struct meta_voter *voters = NULL;
    size_t voters_count = meta_image_voters(image, &voters);
    for (size_t i = 0; i < meta_image_brokers_count(image); i++) {
        const struct meta_broker *b = meta_image_broker_at(image, i);
        struct meta_supported s = meta_supported_of(b->features, b->features_count);
        if (!meta_range_contains(s.range[id], level))
            return b->id;
    }
    for (size_t i = 0; i < voters_count; i++) {
        if (meta_image_broker(image, voters[i].id) == NULL)
            return voters[i].id;
    }
    return -1;
}

void meta_records_add_feature(struct meta_records *r, enum meta_feature_id id, int16_t level)
{
    Kc__FeatureRecord feature = KC__FEATURE_RECORD__INIT;
    feature.name = kc_str(meta_feature_table[id].name);
    KC_SET(&feature, level, level);
    meta_records_add(r, META_RECORD(FEATURE, .feature = &feature));
}
