#ifndef META_TIER_PRIVATE_H
#define META_TIER_PRIVATE_H

#include "coordinator/metadata/image_private.h"
#include "coordinator/metadata/tier/tier.h"

/* Its fields agree with each other. */
bool meta_tier_is_well_formed(const Kc__TierRecord *r);
/* Whether replay accepts the record as p's next one. */
bool meta_tier_may_follow(const struct meta_partition *p, const Kc__TierRecord *r);
/* These three return 0, or -KB_ECORRUPT and nothing has changed. */
int meta_tier_apply(struct meta_image *image, const Kc__TierRecord *r, bool snapshot,
                    struct meta_delta *delta);
int meta_tier_apply_cleanup(struct meta_image *image, const Kc__TierCleanupRecord *r,
                            bool snapshot);
int meta_bucket_id_apply(struct meta_image *image, uint64_t id);
/* Call after a config of the topic has changed. */
void meta_tiered_configure(struct meta_topic *t);
/* t takes over the state of itself in the trash; deleted may be NULL. */
void meta_tiered_restore(struct meta_topic *t, struct meta_topic *deleted);
/* Part of meta_image_recover. */
void meta_tiers_recover(struct meta_image *image);

/* Both accept NULL. */
struct meta_tiered *meta_tiered_copy(const struct meta_tiered *from);
struct meta_tiered *meta_tiered_free(struct meta_tiered *t);
void meta_cleanups_add(struct meta_cleanups *c, const struct kb_uuid *id);
/* Its position, or c->count. */
size_t meta_cleanups_find(const struct meta_cleanups *c, const struct kb_uuid *id);

/* For snapshots. A topic's records follow its partitions and configs. */
void meta_tiered_emit(const struct meta_topic *t, meta_emit_fn *emit, void *arg);
void meta_cleanups_emit(const struct meta_cleanups *c, meta_emit_fn *emit, void *arg);
void meta_bucket_id_emit(const struct meta_image *image, meta_emit_fn *emit, void *arg);

#endif
