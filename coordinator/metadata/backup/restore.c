/* Looking up the restore in the image. */
#include "coordinator/metadata/backup/restore_state_private.h"

#include "coordinator/metadata/backup/backup.h"
#include "proto/base/mutant.h"

const char *meta_restore_phase_name(enum meta_restore_phase phase)
{
    static const char *const names[] = {"settings", "topics", "groups",
                                        "records",  "done",   "cancelled"};
    KB_ASSERT(phase <= META_RESTORE_CANCELLED);
    return names[phase];
}

const struct meta_restore *meta_restore_last(const struct meta_image *image)
{
    return image->restores != NULL ? &image->restores->last : NULL;
}

const struct meta_restore *meta_restore_running(const struct meta_image *image)
{
    const struct meta_restore *r = meta_restore_last(image);
    return r != NULL && r->phase < META_RESTORE_DONE ? r : NULL;
}

bool meta_restore_uses_backup(const struct meta_image *image, uint64_t bootstrap_id,
                              uint64_t sequence)
{
    const struct meta_restore *r = meta_restore_running(image);
    struct meta_backup_id id;
    return r != NULL && meta_backup_id_parse(r->options.backup, 0, &id) == 0 &&
           id.bootstrap_id == bootstrap_id &&
           /* An earlier one may be its baseline (rule 17.8). */
           (id.sequence == sequence || (r->options.until_ms > 0 && sequence < id.sequence)) &&
           !KB_MUTANT("restore-backup-removable");
}

size_t meta_restore_lower_bound(const struct meta_restore *r, const struct kb_uuid *id)
{
    size_t low = 0;
    size_t high = r->topics_count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (kb_uuid_compare(&r->topics[middle].id, id) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

const struct meta_restore_partition *meta_restore_partition(const struct meta_image *image,
                                                            const struct meta_partition *p)
{
    const struct meta_restore *r = meta_restore_running(image);
    if (r == NULL || p == NULL || !meta_topic_awaits_backup(p->topic))
        return NULL;
    size_t at = meta_restore_lower_bound(r, &p->topic->id);
    if (at == r->topics_count || !kb_uuid_equal(&r->topics[at].id, &p->topic->id) ||
        (size_t)p->index >= r->topics[at].partitions_count)
        return NULL;
    return &r->topics[at].partitions[p->index];
}

/* A later leader may have a shorter log, or may not have raised its log start offset. */
static bool is_complete(const struct meta_restore_partition *state, const struct meta_partition *p)
{
    if (KB_MUTANT("restore-trusts-former-leader"))
        return state->complete_epoch >= 0;
    return state->complete_epoch == p->leader_epoch;
}

bool meta_restore_is_complete(const struct meta_image *image, const struct meta_partition *p)
{
    const struct meta_restore_partition *state = meta_restore_partition(image, p);
    return state != NULL && is_complete(state, p);
}

bool meta_restore_can_seal(const struct meta_image *image, const struct meta_restore_topic *t)
{
    const struct meta_topic *topic = meta_image_topic_by_id(image, &t->id);
    if (!meta_topic_awaits_backup(topic) || topic->partitions_count != t->partitions_count)
        return false;
    for (size_t i = 0; i < t->partitions_count; i++) {
        if (!is_complete(&t->partitions[i], topic->partitions[i]))
            return KB_MUTANT("restore-seals-early") ? i > 0 : false;
    }
    return true;
}

bool meta_restore_can_advance(const struct meta_image *image)
{
    const struct meta_restore *r = meta_restore_running(image);
    bool finished = true;
    if (r == NULL || r->phase != META_RESTORE_RECORDS)
        return false;
    for (size_t i = 0; i < r->topics_count; i++) {
        const struct meta_topic *topic = meta_image_topic_by_id(image, &r->topics[i].id);
        if (meta_restore_can_seal(image, &r->topics[i]))
            return true;
        finished &= topic == NULL || !meta_topic_is_read_only(topic);
    }
    return finished;
}

struct meta_restore_totals meta_restore_totals(const struct meta_image *image,
                                               const struct meta_restore *r)
{
    struct meta_restore_totals sum = r->ended;
    for (size_t i = 0; i < r->topics_count; i++) {
        const struct meta_restore_topic *t = &r->topics[i];
        const struct meta_topic *topic = meta_image_topic_by_id(image, &t->id);
        if (topic == NULL)
            continue;
        sum.topics++;
        sum.writable_topics += !meta_topic_is_read_only(topic);
        for (size_t k = 0; k < t->partitions_count && k < topic->partitions_count; k++) {
            const struct meta_restore_partition *p = &t->partitions[k];
            bool complete = !meta_topic_is_copying(topic) || is_complete(p, topic->partitions[k]);
            sum.partitions++;
            sum.complete_partitions += complete;
            sum.size_bytes += p->size_bytes;
            sum.done_bytes += complete ? p->size_bytes : p->done_bytes;
        }
    }
    return sum;
}
