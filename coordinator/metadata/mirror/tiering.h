#ifndef META_MIRROR_TIERING_H
#define META_MIRROR_TIERING_H

/* A copy is tiered like its source, unless it has values of its own. */

#include "coordinator/metadata/topic_config.h"

bool meta_mirror_can_tier(const struct meta_image *image);
/* Whether a copy with these configs takes this key from a tiered source. NULL: a new copy. */
bool meta_mirror_takes_tiering(const struct meta_configs *own, enum meta_topic_key key);

#endif
