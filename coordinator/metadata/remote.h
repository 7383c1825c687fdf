#ifndef META_REMOTE_H
#define META_REMOTE_H

/* The prefix of a partition's log that is stored in the bucket. The core reads it to know where the
 * log starts and what a replica may drop. Only tier/ changes it. */

#include "coordinator/metadata/image.h"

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
static inline const struct meta_tier *meta_tier_state(const struct meta_partition *p)
{
    static const struct meta_tier none;
    const struct meta_tiered *t = p->topic->tiered;
    return t != NULL && (size_t)p->index < t->partitions_count ? &t->partitions[p->index] : &none;
}
/* The same, but NULL unless the bucket holds records of the partition. Accepts NULL. */
static inline const struct meta_tier *meta_partition_tier(const struct meta_partition *p)
{
    const struct meta_tier *tier = p != NULL ? meta_tier_state(p) : NULL;
    return tier != NULL && tier->manifest != NULL ? tier : NULL;
}
/* The record may be older than the bucket. Until the partition's leader has replaced it, no replica
 * may serve, reset its log or raise its log start offset because of it. */
static inline bool meta_tier_is_stale(const struct meta_partition *p)
{
    return meta_tier_state(p)->recoveries > 0;
}

/* A broker lists these among its features when it registers, since controllers of every
 * kvorum.version record those. They have no levels. */
#define META_ABILITY_BUCKET "kvorum.bucket"   /* the broker has a bucket */
#define META_ABILITY_TIERING "kvorum.tiering" /* and remote.log.storage.system.enable=true */

#endif
