#ifndef META_TIER_ADMIN_PRIVATE_H
#define META_TIER_ADMIN_PRIVATE_H

#include "coordinator/metadata/admin_private.h"
#include "coordinator/metadata/tier/tier.h"

/* Checks all configs that a topic would have. It may exist or be about to. */
struct meta_verdict meta_check_tiering(const struct meta_controller *c, struct kb_arena *arena,
                                       const char *name, const struct meta_configs *configs);
/* The partition's next state. Its topic is tiered, and the sequence number is the next one. */
void meta_emit_tier(struct meta_result *result, const struct kb_uuid *topic_id, int32_t partition,
                    const struct meta_tier *tier);

#endif
