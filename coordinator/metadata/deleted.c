/* Leader epochs of deleted topics. A client that caches epochs by topic name ignores metadata with
 * a lower epoch, so it would stall if a re-created topic started at 0 again. Names are kept as
 * hashes: a collision only makes a topic start at a higher epoch. */
#include <string.h>

#include "coordinator/metadata/floor.h"
#include "coordinator/metadata/image_private.h"
#include "proto/base/crc32c.h"
#include "proto/base/err.h"

enum { FIRST_EPOCH_MAX = INT32_MAX / 2 }; /* leaves room for elections */

static uint32_t hash_name(const char *name)
{
    return kb_crc32c(0, name, strlen(name));
}

/* The entry's position, or d->count. */
static size_t find(const struct meta_deleted_topics *d, uint32_t hash)
{
    size_t at = 0;
    while (at < d->count && d->name_hashes[at] != hash)
        at++;
    return at;
}

static void remove_at(struct meta_deleted_topics *d, size_t at)
{
    size_t count = d->count;
    meta_array_remove(d->name_hashes, at, count);
    meta_array_remove(d->next_epochs, at, d->count);
}

int32_t meta_first_leader_epoch(const struct meta_image *image, const char *topic)
{
    size_t at = find(&image->deleted, hash_name(topic));
    int32_t next = at < image->deleted.count ? image->deleted.next_epochs[at] : 0;
    /* A history that a recovery replaced may have had partitions that this image does not know. */
    int32_t floor = image->recoveries > 0 ? meta_recovery_epoch(image) + 1 : 0;
    return next > floor ? next : floor;
}

void meta_deleted_topic_add(struct meta_image *image, const struct meta_topic *topic)
{
    struct meta_deleted_topics *d = &image->deleted;
    /* Snapshots of the first release lack the list, so images would differ from node to node. */
    if (meta_kvorum_stored(image) < META_STORED_V2)
        return;
    int32_t next = meta_first_leader_epoch(image, topic->name);
    for (size_t i = 0; i < topic->partitions_count; i++) {
        int32_t epoch = topic->partitions[i]->leader_epoch;
        if (epoch >= next && epoch < FIRST_EPOCH_MAX)
            next = epoch + 1;
    }
    uint32_t hash = hash_name(topic->name);
    size_t at = find(d, hash);
    if (at < d->count)
        remove_at(d, at);
    else if (d->count == META_DELETED_TOPICS_MAX)
        remove_at(d, 0);
    d->name_hashes[d->count] = hash;
    d->next_epochs[d->count++] = next;
}

int meta_deleted_topics_load(struct meta_image *image, const Kc__ClusterRecord *r)
{
    size_t count = r->n_deleted_name_hashes;
    if (count > META_DELETED_TOPICS_MAX || r->n_deleted_next_epochs != count)
        return -KB_ECORRUPT;
    for (size_t i = 0; i < count; i++) {
        if (r->deleted_next_epochs[i] < 0 || r->deleted_next_epochs[i] > FIRST_EPOCH_MAX)
            return -KB_ECORRUPT;
    }
    for (size_t i = 0; i < count; i++) {
        image->deleted.name_hashes[i] = r->deleted_name_hashes[i];
        image->deleted.next_epochs[i] = r->deleted_next_epochs[i];
    }
    image->deleted.count = count;
    return 0;
}
