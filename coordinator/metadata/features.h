#ifndef META_FEATURES_H
#define META_FEATURES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "coordinator/metadata/image.h"

/* Feature levels (KIP-584). Each build supports a range of levels per feature, and the metadata log
 * holds the finalized level, which every node of the cluster supports. A record, peer message,
 * field or file format that an older build would misread may be written only once its level is
 * finalized. Levels never fall. proto/cluster/README.md says how to add one. */

enum meta_feature_id {
    META_FEATURE_KVORUM, /* kvorum.version */
    /* transaction.version. At 2, clients may use protocol 2 (KIP-890); brokers always serve both.
     */
    META_FEATURE_TRANSACTION,
    META_FEATURE_GROUP, /* group.version. 1 enables the consumer group protocol (KIP-848). */
    META_FEATURE_SHARE, /* share.version. 1 enables share groups (KIP-932), 2 dead-letter topics. */
    META_FEATURE_STREAMS, /* streams.version. 1 enables streams groups (KIP-1071). */
    META_FEATURE_COUNT,
};

/* Gates name only levels above the floor (floor.h). */
enum meta_kvorum_version : int16_t {
    META_KVORUM_FIRST = 1, /* the first release, which neither announces nor records a level */
    META_KVORUM_V14 = 14,
    META_KVORUM_LATEST = META_KVORUM_V14,
};

struct meta_feature_info {
    const char *name;
    /* The lowest level. It also stands for a node or cluster that does not mention the feature. */
    int16_t level_min;
    int16_t level_max; /* the highest level of this build */
};
extern const struct meta_feature_info meta_feature_table[META_FEATURE_COUNT];

/* The level in force. An image that is still catching up may give a lower level than the cluster's,
 * never a higher one. So gate what a node writes and sends, and always accept the new form. */
int16_t meta_feature_finalized(const struct meta_image *image, enum meta_feature_id id);

static inline bool meta_kvorum_at_least(const struct meta_image *image,
                                        enum meta_kvorum_version level)
{
    return meta_feature_finalized(image, META_FEATURE_KVORUM) >= level;
}

/* Features of Kafka that have one level in Kvorum. Brokers report them because programs infer
 * Kafka's version and abilities from them. They are not in the metadata log, and nodes do not
 * exchange them, so they never keep a node of another release out of the cluster. */
struct meta_fixed_feature {
    const char *name;
    int16_t level;
};
enum { META_FIXED_FEATURE_COUNT = 2 };
extern const struct meta_fixed_feature meta_fixed_features[META_FIXED_FEATURE_COUNT];
/* Kafka's name for the level of metadata.version. */
#define META_KAFKA_METADATA_VERSION "4.3-IV0"

/* The feature's id, or -1 if this build does not know the name. */
int meta_feature_find(const char *name);

/* One level for each feature. */
struct meta_levels {
    int16_t level[META_FEATURE_COUNT];
};
struct meta_levels meta_features_finalized(const struct meta_image *image);

struct meta_level_range {
    int16_t min;
    int16_t max;
};
static inline bool meta_range_contains(struct meta_level_range range, int32_t level)
{
    return range.min <= level && level <= range.max;
}

/* What one node supports of the features that this build knows. */
struct meta_supported {
    struct meta_level_range range[META_FEATURE_COUNT];
};
/* From the ranges that a node announced. A feature it does not mention has only its lowest level.
 */
struct meta_supported meta_supported_of(const struct meta_feature *features, size_t count);
/* Take one more announced range. Unknown names are ignored. */
void meta_supported_add(struct meta_supported *s, const struct meta_feature *feature);

enum { META_FEATURE_TEXT_SIZE = 160 };
/* True if the node supports all the levels. Otherwise ret_why gets a sentence with the remedy. */
bool meta_supported_check(const struct meta_supported *s, int32_t node_id,
                          const struct meta_levels *levels, char ret_why[META_FEATURE_TEXT_SIZE]);

/* A node that keeps this level from being finalized, or -1: a registered broker, fenced or not,
 * that does not support it, or a voter that never registered. */
int32_t meta_feature_blocker(const struct meta_image *image, enum meta_feature_id id,
                             int16_t level);

/* Add the record that finalizes a level. */
struct meta_records;
void meta_records_add_feature(struct meta_records *r, enum meta_feature_id id, int16_t level);

#endif
