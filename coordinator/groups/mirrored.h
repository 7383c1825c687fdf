#ifndef GROUP_MIRRORED_H
#define GROUP_MIRRORED_H

/* Offsets that a mirror copies from its source. A command of the shard: shard.h has the rules. */

#include "coordinator/groups/shard.h"

struct group_mirrored_offset {
    struct kb_uuid topic_id;
    int32_t partition;
    int64_t offset;
    struct kw_str metadata; /* not null */
    bool at_least;          /* a higher offset of the group stays */
};

struct group_mirrored {
    struct kw_str id;
    /* A share group only has to exist, because its start offsets belong to another coordinator. */
    bool share;
    /* From a backup: the group may be in use here, and only offsets that a client has committed
     * for these very topics are left alone. NON_EMPTY_GROUP then means another type of group. */
    bool restored;
    bool probe; /* only find out whether it is used here */
    const struct group_mirrored_offset *offsets;
    size_t offsets_count;
    /* The result. NON_EMPTY_GROUP: the group has had members or commits here, and is left alone.
     * With any other error, some of its offsets may have been written. */
    enum kw_error error;
};

/* Adds records for the offsets that differ. Those of topics that are not mirrored are ignored. */
void group_shard_mirror(struct group_shard *s, struct coord_now now, struct group_mirrored *groups,
                        size_t count, struct coord_effects *fx);

/* The groups of this shard that a mirror's source has. */
struct group_listing {
    uint32_t *hashes; /* CRC-32C of each id; the call sorts them */
    size_t count;
    /* Whether the mirror writes the topic. */
    bool (*copies)(void *arg, const struct kb_uuid *topic_id);
    void *arg;
    /* The retention of an unused share group has ended. Another coordinator has its state, so the
     * caller deletes it, in a later event. */
    void (*share_expired)(void *arg, struct kw_str id);
};
/* Begins the retention of the mirror's offsets in all other groups, and ends it in these. If the
 * shard is nearly full, it deletes those whose retention had begun. One call changes about 10,000
 * offsets at most. */
void group_shard_follow_listing(struct group_shard *s, struct coord_now now,
                                struct group_listing listing, struct coord_effects *fx);

#endif
