#ifndef META_TIER_PRIVATE_H
#define META_TIER_PRIVATE_H

#include "coordinator/metadata/admin_private.h"
#include "coordinator/metadata/tier/tier.h"

/* Whether the record's fields agree with each other. */
bool meta_tier_is_well_formed(const Kc__TierRecord *r);
/* Whether replay accepts the record as p's next one. */
bool meta_tier_may_follow(const struct meta_partition *p, const Kc__TierRecord *r);
/* Returns the position of this id, or c->count if it is absent. */
size_t meta_cleanups_find(const struct meta_cleanups *c, const struct kb_uuid *id);
/* Checks all configs that a topic would have. It may exist or be about to. */
struct meta_verdict meta_check_tiering(const struct meta_controller *c, struct kb_arena *arena,
                                       const char *name, const struct meta_configs *configs);

#endif
