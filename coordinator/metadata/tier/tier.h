#ifndef META_TIER_H
#define META_TIER_H

/* What the bucket holds of tiered topics (rules 15.x). Everything here is read-only, belongs to the
 * image and is valid until its next apply. A TierRecord enters its partition in the delta. A topic
 * keeps all of this in the trash, and when it is restored from there. */

#include "coordinator/metadata/bucket/folder.h"
#include "coordinator/metadata/image.h"

enum { META_MANIFEST_NAME_MAX = 159, META_TIER_EPOCHS_MAX = 200 };

struct meta_tier {
    uint64_t sequence; /* rises by one with each change; 0 at first */
    /* The quorum recoveries since a leader last compared this with the bucket (rule 15.8). */
    uint32_t recoveries;
    char *manifest; /* NULL: the bucket holds no records, and the other fields are 0 */
    /* start < end, which is exclusive and a batch boundary. The manifest may cover more. */
    int64_t start_offset, end_offset;
    int32_t last_epoch;    /* the leader epoch at end_offset - 1 */
    uint64_t size_bytes;   /* of the batches in its objects */
    int64_t max_timestamp; /* -1: none */
    /* The newest leader epochs of that range, and where each begins. Both rise. */
    int32_t *epochs;
    int64_t *epoch_starts;
    size_t epochs_count;
};
struct meta_tiered {
    bool enabled;
    struct meta_tier *partitions; /* later partitions have had no record yet */
    size_t partitions_count;
};

/* remote.storage.enable=true. Turning it off empties the tier of each partition. */
static inline bool meta_topic_is_tiered(const struct meta_topic *t)
{
    return t->tiered != NULL && t->tiered->enabled;
}
/* Never NULL, whether the topic is tiered or not. */
const struct meta_tier *meta_tier_state(const struct meta_partition *p);
/* The same, but NULL unless the bucket holds records of the partition. Accepts NULL. */
const struct meta_tier *meta_partition_tier(const struct meta_partition *p);
/* The record may be older than the bucket. Until the partition's leader has replaced it, no replica
 * may serve, reset its log or raise its log start offset because of it. */
static inline bool meta_tier_is_stale(const struct meta_partition *p)
{
    return meta_tier_state(p)->recoveries > 0;
}

/* The topics that are gone for good and may still have objects, oldest first. */
size_t meta_tier_cleanups(const struct meta_image *image, const struct kb_uuid **ret);

/* A broker lists these among its features when it registers, since controllers of every
 * kvorum.version record those. They have no levels. */
#define META_ABILITY_BUCKET "kvorum.bucket"   /* it has a bucket */
#define META_ABILITY_TIERING "kvorum.tiering" /* and remote.log.storage.system.enable=true */
/* The first registered node with the broker role that lacks it, fenced or not; or -1. */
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
