#include "coordinator/groups/mirrored.h"

#include <stdlib.h>

#include "coordinator/groups/deleted.h"
#include "coordinator/groups/share/share.h"
#include "proto/base/crc32c.h"
#include "proto/base/mutant.h"

enum { OFFSET_BYTES = 128 }; /* of an offset in memory, without its metadata, at most */
enum { LISTING_CHANGES_MAX = 10000, SHARE_EXPIRIES_MAX = 16, SPARE_BYTES = 64 << 10 };

struct command {
    struct group_shard *shard;
    struct coord_now now;
    struct coord_effects *fx;
    bool restoring;     /* the present group comes from a backup */
    size_t added_bytes; /* the records of fx are not charged until their replay */
};

static bool is_mirrored(const struct group_shard *s, const struct kb_uuid *topic_id)
{
    return s->options.topic_is_mirrored != NULL &&
           s->options.topic_is_mirrored(s->options.topic_arg, topic_id);
}

/* All of this but a first rebalance is in the log. It does not expire either, as long as the group
 * has an offset that a mirror keeps. */
static bool is_used_here(const struct group *g)
{
    if (g->image != NULL || g->members != NULL || g->type != NULL || g->unstable != NULL)
        return true;
    for (const struct group_topic *t = g->topics; t != NULL; t = t->hh.next) {
        for (size_t i = 0; i < t->count; i++) {
            if (group_offset_at(t, i).leader_epoch > GROUP_EPOCH_RELEASED)
                return true;
        }
    }
    return false;
}

static enum kw_error copy_offset(struct command *c, struct group *g,
                                 const struct group_mirrored_offset *from)
{
    struct group_shard *s = c->shard;
    struct group_offset o = {.partition = from->partition,
                             .leader_epoch = GROUP_EPOCH_MIRRORED,
                             .offset = from->offset,
                             .commit_wall_ms = c->now.wall_ms,
                             .expire_wall_ms = -1,
                             .topic_id = from->topic_id,
                             .metadata = from->metadata};
    struct kw_str topic = kw_str_null();
    struct group_offset old;
    int32_t partitions = 0;
    if (!is_mirrored(s, &o.topic_id) ||
        !s->options.topic(s->options.topic_arg, &topic, &o.topic_id, &partitions))
        return KW_NONE;
    if (o.partition < 0 || o.partition >= partitions || o.offset < 0)
        return KW_UNKNOWN_TOPIC_OR_PARTITION;
    if ((uint32_t)o.metadata.size > s->options.offset_metadata_max)
        return group_limit_hit(c->fx, GROUP_LIMIT_OFFSET_METADATA, s->options.offset_metadata_max);
    bool found = group_offset_find(g, topic, o.partition, &old);
    bool same_topic = found && kb_uuid_equal(&old.topic_id, &o.topic_id);
    if (same_topic && c->restoring && old.leader_epoch > GROUP_EPOCH_RELEASED)
        return KW_NONE;
    if (same_topic && from->at_least && old.offset >= o.offset)
        return KW_NONE;
    if (same_topic && kw_str_equal(old.metadata, o.metadata) &&
        (KB_MUTANT("mirror-offsets-only-advance") ? old.offset >= o.offset
                                                  : old.offset == o.offset))
        return KW_NONE;
    if (!found || o.metadata.size > old.metadata.size) {
        size_t bytes = OFFSET_BYTES + (size_t)o.metadata.size +
                       (group_topic_find(g, topic) == NULL ? GROUP_TOPIC_BYTES : 0);
        if (!group_has_room(s, g, c->added_bytes + bytes))
            return group_limit_hit(c->fx, GROUP_LIMIT_MEMORY, s->options.shard_bytes_max);
        c->added_bytes += bytes;
    }
    if (found && !same_topic) /* of a deleted topic, and no pass has moved it yet */
        (void)group_offset_follow_topic(g, topic, &old, c->fx);
    group_record_offset(g, topic, &o, c->fx);
    return KW_NONE;
}

static enum kw_error copy_group(struct command *c, const struct group_mirrored *from)
{
    enum kw_error error = KW_NONE;
    if (from->id.size > INT16_MAX || (from->share && !group_id_valid(from->id)))
        return KW_INVALID_GROUP_ID;
    if (from->probe && group_find(c->shard, from->id) == NULL)
        return KW_NONE;
    c->restoring = from->restored;
    if (from->restored && group_share_exists(c->shard, from->id))
        return from->share ? KW_NONE : KW_NON_EMPTY_GROUP;
    if (from->share)
        return group_share_mirror(c->shard, from->id, c->fx);
    struct group *g = group_find_or_add(c->shard, from->id);
    if (g == NULL)
        return group_limit_hit(c->fx, GROUP_LIMIT_GROUPS, c->shard->options.groups_max);
    if (!from->restored && is_used_here(g) && !KB_MUTANT("mirror-overwrites-local-offsets"))
        return KW_NON_EMPTY_GROUP;
    for (size_t i = 0; !from->probe && i < from->offsets_count; i++) {
        enum kw_error e = copy_offset(c, g, &from->offsets[i]);
        error = error != KW_NONE ? error : e;
    }
    return error;
}

void group_shard_mirror(struct group_shard *s, struct coord_now now, struct group_mirrored *groups,
                        size_t count, struct coord_effects *fx)
{
    struct command c = {.shard = s, .now = now, .fx = fx};
    group_handler_begin(s);
    for (size_t i = 0; i < count; i++)
        groups[i].error = copy_group(&c, &groups[i]);
    /* New groups were kept so far to count against the limits. Replay makes them again. */
    for (size_t i = 0; i < count; i++) {
        struct group *g = group_find(s, groups[i].id);
        if (g != NULL)
            group_drop_if_nothing(g);
    }
}

/* ---- expiry ---- */

static int hash_order(const void *a, const void *b)
{
    return (*(const uint32_t *)a > *(const uint32_t *)b) -
           (*(const uint32_t *)a < *(const uint32_t *)b);
}

/* Returns its part of LISTING_CHANGES_MAX. */
static size_t follow_listing(struct command *c, struct group *g, const struct group_listing *l,
                             bool is_full)
{
    uint32_t hash = kb_crc32c(0, g->id.data, (size_t)g->id.size);
    bool listed = l->count > 0 &&
                  bsearch(&hash, l->hashes, l->count, sizeof(hash), hash_order) != NULL;
    bool evicts = is_full && !listed && !is_used_here(g);
    int32_t epoch = listed ? GROUP_EPOCH_MIRRORED : GROUP_EPOCH_RELEASED;
    size_t changes = 0;
    if (group_share_follow_listing(g, c->now, listed)) {
        l->share_expired(l->arg, g->id);
        return LISTING_CHANGES_MAX / SHARE_EXPIRIES_MAX;
    }
    for (const struct group_topic *t = g->topics; t != NULL; t = t->hh.next) {
        for (size_t i = 0; i < t->count; i++) {
            struct group_offset o = group_offset_at(t, i);
            bool is_marked = o.leader_epoch == epoch;
            if (o.leader_epoch > GROUP_EPOCH_RELEASED || (is_marked && !evicts) ||
                !l->copies(l->arg, &o.topic_id) ||
                group_offset_is_unstable(g, t->name, o.partition))
                continue;
            o.leader_epoch = epoch;
            o.commit_wall_ms = c->now.wall_ms;
            if (is_marked)
                group_record_offset_tombstone(g, t->name, o.partition, c->fx);
            else
                group_record_offset(g, t->name, &o, c->fx);
            changes++;
        }
    }
    return changes;
}

void group_shard_follow_listing(struct group_shard *s, struct coord_now now,
                                struct group_listing listing, struct coord_effects *fx)
{
    struct command c = {.shard = s, .now = now, .fx = fx};
    size_t changes = 0;
    group_handler_begin(s);
    bool is_full = HASH_COUNT(s->groups) >= s->options.groups_max - s->options.groups_max / 8 ||
                   !group_has_spare_room(s, s->bytes / 8 + SPARE_BYTES);
    if (listing.count > 1)
        qsort(listing.hashes, listing.count, sizeof(listing.hashes[0]), hash_order);
    for (struct group *g = TAILQ_FIRST(&s->list); g != NULL && changes < LISTING_CHANGES_MAX;
         g = TAILQ_NEXT(g, entries))
        changes += follow_listing(&c, g, &listing, is_full);
}

bool group_is_mirrored(const struct group *g)
{
    for (const struct group_topic *t = g->topics; t != NULL; t = t->hh.next) {
        for (size_t i = 0; i < t->count; i++) {
            struct group_offset o = group_offset_at(t, i);
            if (o.leader_epoch == GROUP_EPOCH_MIRRORED && is_mirrored(g->shard, &o.topic_id))
                return KB_MUTANT("mirror-offsets-expire") ? false : true;
        }
    }
    return false;
}

bool group_mirror_release(struct group *g, struct kw_str topic, const struct group_offset *o,
                          struct coord_now now, struct coord_effects *fx)
{
    if (o->leader_epoch != GROUP_EPOCH_MIRRORED || is_mirrored(g->shard, &o->topic_id))
        return false;
    /* The release renews the commit time, because the offset was written when it last changed,
     * which may be longer ago than the retention time. */
    struct group_offset released = *o;
    released.leader_epoch = GROUP_EPOCH_RELEASED;
    released.commit_wall_ms = now.wall_ms;
    if (!group_offset_is_unstable(g, topic, o->partition))
        group_record_offset(g, topic, &released, fx);
    return true;
}
