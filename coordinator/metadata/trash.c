/* The image's list of deleted topics. Only replay changes it. */
#include "coordinator/metadata/trash.h"

#include "coordinator/metadata/image_private.h"
#include "proto/base/assert.h"
#include "proto/base/mem.h"

size_t meta_trash_count(const struct meta_image *image)
{
    return image->trash.count;
}

const struct meta_topic *meta_trash_at(const struct meta_image *image, size_t i)
{
    KB_ASSERT(i < image->trash.count);
    return image->trash.topics[i];
}

/* The topic's position, or t->count. */
static size_t position_of(const struct meta_trash *t, const struct kb_uuid *id)
{
    size_t at = 0;
    while (at < t->count && !kb_uuid_equal(&t->topics[at]->id, id))
        at++;
    return at;
}

const struct meta_topic *meta_trash_find(const struct meta_image *image, const struct kb_uuid *id)
{
    size_t at = position_of(&image->trash, id);
    return at < image->trash.count ? image->trash.topics[at] : NULL;
}

void meta_cleanups_add(struct meta_cleanups *c, const struct kb_uuid *id)
{
    kb_array_reserve(c->ids, c->count, c->capacity);
    c->ids[c->count++] = *id;
}

void meta_trash_discard(struct meta_trash *t, struct meta_topic *topic)
{
    if (topic->tiered != NULL)
        meta_cleanups_add(&t->cleanups, &topic->id);
    (void)meta_topic_free(topic);
}

bool meta_trash_drop(struct meta_trash *t, const struct kb_uuid *id, struct meta_delta *delta)
{
    size_t at = position_of(t, id);
    if (at == t->count)
        return false;
    struct meta_topic *topic = t->topics[at];
    /* NOLINTNEXTLINE(bugprone-sizeof-expression): an array of pointers */
    meta_array_remove(t->topics, at, t->count);
    KB_ASSERT(t->partitions_count >= topic->partitions_count);
    t->partitions_count -= topic->partitions_count;
    meta_delta_add_topic(delta, topic, META_TOPIC_REMOVED);
    meta_trash_discard(t, topic);
    return true;
}

void meta_trash_add(struct meta_trash *t, struct meta_topic *topic, struct meta_delta *delta)
{
    KB_ASSERT(position_of(t, &topic->id) == t->count);
    KB_ASSERT(topic->partitions_count <= META_TRASH_PARTITIONS_MAX);
    while (t->count == META_TRASH_TOPICS_MAX ||
           t->partitions_count + topic->partitions_count > META_TRASH_PARTITIONS_MAX)
        (void)meta_trash_drop(t, &t->topics[0]->id, delta);
    /* NOLINTNEXTLINE(bugprone-sizeof-expression): an array of pointers */
    kb_array_reserve(t->topics, t->count, t->capacity);
    t->topics[t->count++] = topic;
    t->partitions_count += topic->partitions_count;
}

void meta_trash_copy(struct meta_trash *to, const struct meta_trash *from)
{
    *to = *from;
    to->capacity = from->count;
    to->topics = kb_new_array(struct meta_topic *, from->count);
    for (size_t i = 0; i < from->count; i++)
        to->topics[i] = meta_topic_copy(from->topics[i]);
    to->cleanups = (struct meta_cleanups){0};
    for (size_t i = 0; i < from->cleanups.count; i++)
        meta_cleanups_add(&to->cleanups, &from->cleanups.ids[i]);
}

void meta_trash_release(struct meta_trash *t)
{
    for (size_t i = 0; i < t->count; i++)
        (void)meta_topic_free(t->topics[i]);
    (void)kb_free(t->topics);
    (void)kb_free(t->cleanups.ids);
}

bool meta_trash_replica_removed(const struct meta_image *image, const struct meta_partition *p,
                                size_t i)
{
    const struct meta_broker *b = meta_image_broker(image, p->replicas[i]);
    return b == NULL || b->controller_only;
}

/* A partition that was added after the restore has had a leader, so one of its lists has a member.
 */
bool meta_partition_is_restoring(const struct meta_partition *p)
{
    return p->topic->restored_epoch > 0 && p->last_unclean_epoch < p->topic->restored_epoch &&
           p->isr_count + p->elr_count + p->last_known_elr_count == 0;
}

const char *meta_partition_stray(const struct meta_partition *p, int32_t broker_id)
{
    const struct meta_topic *t = p->topic;
    if ((size_t)p->index >= t->strays_count || t->strays[p->index][0] == '\0' ||
        p->replicas[0] != broker_id || !meta_partition_is_restoring(p))
        return NULL;
    return t->strays[p->index];
}
