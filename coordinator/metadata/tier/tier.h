#ifndef META_TIER_H
#define META_TIER_H

/* What the bucket holds of tiered topics (rules 15.x). Everything here is read-only, belongs to the
 * image and is valid until its next apply. A TierRecord enters its partition in the delta. A topic
 * keeps all of this in the trash, and when it is restored from there. */

#include "coordinator/metadata/bucket/folder.h"
#include "coordinator/metadata/remote.h"

enum { META_MANIFEST_NAME_MAX = 159, META_TIER_EPOCHS_MAX = 200 };

/* The topics that are gone for good and may still have objects, oldest first. */
size_t meta_tier_cleanups(const struct meta_image *image, const struct kb_uuid **ret);

/* The first registered node with the broker role that lacks the ability, fenced or not; or -1. */
int32_t meta_broker_without(const struct meta_image *image, const char *ability);
/* The unfenced broker with the lowest id that has a bucket, or -1. It does the bucket's work that
 * belongs to no partition. */
int32_t meta_bucket_broker(const struct meta_image *image);

/* Names the marker by which brokers recognize the cluster's bucket (rule 15.12). 0 until the first
 * write to the bucket. */
uint64_t meta_bucket_id(const struct meta_image *image);

/* A record that borrows from the arguments. */
struct Kc__TierRecord;
void meta_tier_record_fill(struct Kc__TierRecord *r, const struct kb_uuid *topic_id,
                           int32_t partition, const struct meta_tier *tier);

#endif
