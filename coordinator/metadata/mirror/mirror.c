/* Looking up mirrors and their topics in the image. */
#include "coordinator/metadata/mirror/mirror.h"

#include <string.h>

#include "coordinator/metadata/mirror/mirror_private.h"
#include "proto/base/assert.h"

#define LOWER_CASE "abcdefghijklmnopqrstuvwxyz"
#define ALPHANUMERIC LOWER_CASE "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"

static const struct meta_mirror_entry *entry_of(const struct meta_mirror *m)
{
    return (const struct meta_mirror_entry *)m;
}

/* ---- mirrors ---- */

size_t meta_mirrors_count(const struct meta_image *image)
{
    return image->mirrors.count;
}

const struct meta_mirror *meta_mirror_at(const struct meta_image *image, size_t i)
{
    KB_ASSERT(i < image->mirrors.count);
    return &image->mirrors.entries[i].mirror;
}

size_t meta_mirrors_lower_bound(const struct meta_mirrors *all, const char *name)
{
    size_t at = 0;
    while (at < all->count && strcmp(all->entries[at].mirror.name, name) < 0)
        at++;
    return at;
}

const struct meta_mirror *meta_mirror_find(const struct meta_image *image, const char *name)
{
    const struct meta_mirrors *all = &image->mirrors;
    size_t at = meta_mirrors_lower_bound(all, name);
    return at < all->count && strcmp(all->entries[at].mirror.name, name) == 0
               ? &all->entries[at].mirror
               : NULL;
}

const struct meta_mirror *meta_mirror_by_id(const struct meta_image *image, uint64_t id)
{
    for (size_t i = 0; i < image->mirrors.count; i++) {
        if (image->mirrors.entries[i].mirror.id == id)
            return &image->mirrors.entries[i].mirror;
    }
    return NULL;
}

/* The name selects a file on every broker, so it must never be a path. */
const char *meta_mirror_name_problem(const char *name)
{
    size_t size = name != NULL ? strlen(name) : 0;
    if (size == 0 || size > META_MIRROR_NAME_MAX || strspn(name, ALPHANUMERIC) == 0 ||
        strspn(name, ALPHANUMERIC "._-") != size)
        return "A mirror's name has 1 to 64 letters, digits, '.', '_' or '-', and begins with a "
               "letter or digit.";
    return NULL;
}

bool meta_mirror_reason_valid(const char *reason)
{
    size_t size = strlen(reason);
    return size > 0 && size <= META_MIRROR_REASON_MAX && strspn(reason, LOWER_CASE "_") == size;
}

int32_t meta_mirror_poller(const struct meta_image *image)
{
    for (size_t i = 0; i < image->brokers_count; i++) {
        if (!image->brokers[i]->fenced && !image->brokers[i]->controller_only)
            return image->brokers[i]->id;
    }
    return -1;
}

size_t meta_mirror_absent(const struct meta_mirror *m, const struct meta_mirror_absent **ret)
{
    *ret = entry_of(m)->absent;
    return entry_of(m)->absent_count;
}

size_t meta_mirror_absent_lower_bound(const struct meta_mirror *m, const char *topic)
{
    size_t low = 0;
    size_t high = entry_of(m)->absent_count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (strcmp(entry_of(m)->absent[middle].name, topic) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

const struct meta_mirror_absent *meta_mirror_absent_find(const struct meta_mirror *m,
                                                         const char *topic)
{
    const struct meta_mirror_entry *e = entry_of(m);
    size_t at = meta_mirror_absent_lower_bound(m, topic);
    return at < e->absent_count && strcmp(e->absent[at].name, topic) == 0 ? &e->absent[at] : NULL;
}

bool meta_mirror_excludes(const struct meta_mirror *m, const char *topic,
                          const struct kb_uuid *source_id)
{
    const struct meta_mirror_absent *absent = meta_mirror_absent_find(m, topic);
    if (meta_topic_name_internal(topic) || strcmp(topic, META_LOG_TOPIC) == 0)
        return true;
    return absent != NULL && !absent->recopy &&
           (kb_uuid_is_zero(&absent->source_topic_id) ||
            kb_uuid_equal(&absent->source_topic_id, source_id));
}

struct meta_verdict meta_mirror_check_name(const struct meta_image *image, struct kb_arena *arena,
                                           const char *name, uint64_t creator_id)
{
    for (size_t i = 0; i < image->mirrors.count; i++) {
        const struct meta_mirror *m = meta_mirror_at(image, i);
        const struct meta_mirror_absent *absent = meta_mirror_absent_find(m, name);
        if (absent == NULL || !absent->recopy || m->phase == META_MIRROR_ENDED)
            continue;
        if (m->id == creator_id)
            break;
        return meta_refuse(arena, KW_POLICY_VIOLATION,
                           "Mirror %s is about to copy topic '%s' anew. Choose another name.",
                           m->name, name);
    }
    return meta_fine();
}

size_t meta_mirror_acls_count(const struct meta_mirror *m)
{
    return entry_of(m)->acls.count;
}

const struct kw_acl *meta_mirror_acl_at(const struct meta_mirror *m, size_t i)
{
    KB_ASSERT(i < entry_of(m)->acls.count);
    return entry_of(m)->acls.entries[i];
}

uint64_t meta_mirror_acl_owner(const struct meta_image *image, const struct kw_acl *acl)
{
    for (size_t i = 0; i < image->mirrors.count; i++) {
        const struct meta_mirror_entry *e = &image->mirrors.entries[i];
        size_t at = meta_acls_lower_bound(&e->acls, acl, META_ACL_BY_ALL);
        if (meta_acls_has_at(&e->acls, at, acl, META_ACL_BY_ALL))
            return e->mirror.id;
    }
    return 0;
}

/* ---- topics and partitions ---- */

int64_t meta_mirror_start_offset(const struct meta_partition *p)
{
    const struct meta_mirrored *m = p->topic->mirrored;
    return m != NULL && (size_t)p->index < m->start_offsets_count ? m->start_offsets[p->index] : 0;
}

bool meta_mirror_has_promoted(const struct meta_mirror *m, const struct meta_topic *t)
{
    return t != NULL && t->mirrored != NULL && t->mirrored->mirror_id == m->id &&
           t->mirrored->state == META_MIRRORED_WRITABLE && !t->mirrored->failed_over &&
           m->reversal != META_REVERSAL_RETIRED;
}

bool meta_mirror_is_orphan(const struct meta_topic *t)
{
    for (size_t i = 0; i < t->partitions_count; i++) {
        const struct meta_mirror_halt *halt = meta_mirror_halt(t->partitions[i]);
        if (halt == NULL ||
            (strcmp(halt->reason, "deleted") != 0 && strcmp(halt->reason, "recreated") != 0))
            return false;
    }
    return t->mirrored != NULL && t->mirrored->state == META_MIRRORED_COPYING;
}

const struct meta_mirror_halt *meta_mirror_halt(const struct meta_partition *p)
{
    const struct meta_mirrored_partition *state = meta_mirrored_partition(p);
    if (state == NULL || !meta_topic_is_copying(p->topic))
        return NULL;
    if (p->topic->mirrored->halt.reason != NULL)
        return &p->topic->mirrored->halt;
    return state->halt.reason != NULL ? &state->halt : NULL;
}

const struct meta_mirror *meta_mirror_fetching(const struct meta_image *image,
                                               const struct meta_partition *p)
{
    if (!meta_topic_is_copying(p->topic) || meta_mirrored_partition(p) == NULL ||
        meta_mirror_halt(p) != NULL)
        return NULL;
    const struct meta_mirror *m = meta_mirror_by_id(image, p->topic->mirrored->mirror_id);
    return m != NULL && !m->paused ? m : NULL;
}

/* An entry of a later leader says nothing about this record: that leader may have had a shorter log
 * and copied other records to the same offsets. */
bool meta_mirror_source_epoch(const struct meta_partition *p, int32_t leader_epoch, int64_t offset,
                              int32_t *ret)
{
    const struct meta_mirrored_partition *state = meta_mirrored_partition(p);
    for (size_t i = state != NULL ? state->epochs_count : 0; i > 0; i--) {
        const struct meta_source_epoch *e = &state->epochs[i - 1];
        if (e->offset <= offset && e->leader_epoch <= leader_epoch) {
            *ret = e->source_epoch;
            return true;
        }
    }
    return false;
}

bool meta_mirror_needs_seal(const struct meta_partition *p)
{
    const struct meta_mirrored_partition *state = meta_mirrored_partition(p);
    return state != NULL && !meta_topic_is_copying(p->topic) && !state->sealed;
}

bool meta_mirror_has_switched(const struct meta_image *image, const struct meta_mirror *m)
{
    const struct meta_mirror_group *groups = NULL;
    for (size_t i = 0; i < meta_image_topics_count(image); i++) {
        const struct meta_mirrored *copy = meta_image_topic_at(image, i)->mirrored;
        if (copy != NULL && copy->mirror_id == m->id && copy->state != META_MIRRORED_COPYING)
            return true;
    }
    return m->phase != META_MIRROR_OPEN || meta_mirror_groups(m, &groups) > 0;
}
