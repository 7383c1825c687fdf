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
    META_FEATURE_COUNT,
};

enum meta_kvorum_version {
    META_KVORUM_V1 = 1, /* the first release, which neither announces nor records a level */
    META_KVORUM_V2 = 2,
    META_KVORUM_LATEST = META_KVORUM_V2,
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
    return meta_feature_finalized(image, META_FEATURE_KVORUM) >= (int16_t)level;
}

#endif
