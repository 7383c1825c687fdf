/* Replay of the mirrors' records, and the memory that they own. */
#include <string.h>

#include "coordinator/metadata/mirror/mirror_private.h"
#include "coordinator/metadata/backup/restore.h"
#include "coordinator/metadata/floor.h"
#include "coordinator/metadata/retention_pause.h"
#include "proto/base/assert.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/base/mutant.h"
#include "proto/cluster/unpack.h"

/* ---- memory ---- */

static struct meta_mirror_halt halt_new(const char *reason, const char *message)
{
    if (reason == NULL)
        return (struct meta_mirror_halt){0};
    return (struct meta_mirror_halt){kb_strdup(reason), kb_strdup(message)};
}

static void halt_release(struct meta_mirror_halt *h)
{
    h->reason = kb_free(h->reason);
    h->message = kb_free(h->message);
}

static void partition_release(struct meta_mirrored_partition *p)
{
    p->epochs = kb_free(p->epochs);
    halt_release(&p->halt);
}

static void set_start_offsets(struct meta_mirrored *m, const int64_t *offsets, size_t count)
{
    m->start_offsets = count > 0 ? kb_memdup(offsets, count * sizeof(offsets[0])) : NULL;
    m->start_offsets_count = count;
}

static void copy_topic(struct meta_topic *to, const struct meta_topic *t)
{
    const struct meta_mirrored *from = t->mirrored;
    if (from == NULL)
        return;
    struct meta_mirrored *m = kb_memdup(from, sizeof(*from));
    m->mirror_name = kb_strdup(from->mirror_name);
    set_start_offsets(m, from->start_offsets, from->start_offsets_count);
    m->halt = halt_new(from->halt.reason, from->halt.message);
    m->partitions = kb_new_array(struct meta_mirrored_partition, from->partitions_count);
    for (size_t i = 0; i < from->partitions_count; i++) {
        const struct meta_mirrored_partition *old = &from->partitions[i];
        struct meta_mirrored_partition *p = &m->partitions[i];
        *p = *old;
        p->halt = halt_new(old->halt.reason, old->halt.message);
        p->epochs = old->epochs_count > 0
                        ? kb_memdup(old->epochs, old->epochs_count * sizeof(old->epochs[0]))
                        : NULL;
    }
    to->mirrored = m;
}

static void release_topic(struct meta_topic *t)
{
    struct meta_mirrored *m = t->mirrored;
    if (m == NULL)
        return;
    for (size_t i = 0; i < m->partitions_count; i++)
        partition_release(&m->partitions[i]);
    (void)kb_free(m->partitions);
    (void)kb_free(m->mirror_name);
    (void)kb_free(m->start_offsets);
    halt_release(&m->halt);
    t->mirrored = kb_free(m);
}

/* Replaces the borrowed texts by copies. */
static void mirror_own_texts(struct meta_mirror *m)
{
    m->name = kb_strdup(m->name);
    m->source = kb_strdup(m->source);
    m->source_cluster_id = kb_strdup(m->source_cluster_id);
    m->topics = kb_strdup(m->topics);
    m->groups = kb_strdup(m->groups);
    m->source_brokers = m->source_brokers != NULL ? kb_strdup(m->source_brokers) : NULL;
    m->exclude_topics = m->exclude_topics != NULL ? kb_strdup(m->exclude_topics) : NULL;
    m->exclude_groups = m->exclude_groups != NULL ? kb_strdup(m->exclude_groups) : NULL;
}

static void mirror_release(struct meta_mirror *m)
{
    (void)kb_free(m->name);
    (void)kb_free(m->source);
    (void)kb_free(m->source_cluster_id);
    (void)kb_free(m->topics);
    (void)kb_free(m->groups);
    (void)kb_free(m->source_brokers);
    (void)kb_free(m->exclude_topics);
    (void)kb_free(m->exclude_groups);
}

static void entry_release(struct meta_mirror_entry *e)
{
    mirror_release(&e->mirror);
    for (size_t i = 0; i < e->absent_count; i++)
        (void)kb_free(e->absent[i].name);
    (void)kb_free(e->absent);
    meta_mirror_release_groups(e);
    meta_acls_release(&e->acls);
}

static void copy_mirrors(struct meta_image *copy, const struct meta_image *image)
{
    const struct meta_mirrors *from = &image->mirrors;
    struct meta_mirrors *to = &copy->mirrors;
    *to = *from;
    to->entries = kb_new_array(struct meta_mirror_entry, from->count);
    to->capacity = from->count;
    for (size_t i = 0; i < from->count; i++) {
        const struct meta_mirror_entry *old = &from->entries[i];
        struct meta_mirror_entry *e = &to->entries[i];
        e->mirror = old->mirror;
        mirror_own_texts(&e->mirror);
        e->absent = kb_new_array(struct meta_mirror_absent, old->absent_count);
        e->absent_count = e->absent_capacity = old->absent_count;
        for (size_t k = 0; k < old->absent_count; k++)
            e->absent[k] = (struct meta_mirror_absent){kb_strdup(old->absent[k].name),
                                                       old->absent[k].recopy,
                                                       old->absent[k].source_topic_id};
        meta_mirror_copy_groups(e, old);
        meta_acls_copy(&e->acls, &old->acls);
    }
}

static void release_mirrors(struct meta_image *image)
{
    struct meta_mirrors *all = &image->mirrors;
    for (size_t i = 0; i < all->count; i++)
        entry_release(&all->entries[i]);
    (void)kb_free(all->entries);
}

/* ---- mirrors ---- */

static void note_change(struct meta_delta *delta)
{
    if (delta != NULL)
        delta->mirrors = true;
}

static struct meta_mirror_entry *entry_by_id(struct meta_image *image, uint64_t id)
{
    return (struct meta_mirror_entry *)meta_mirror_by_id(image, id);
}

static bool text_valid(const char *text)
{
    return text != NULL && strlen(text) <= META_MIRROR_TEXT_MAX;
}

static bool has_copying_topics(const struct meta_image *image, uint64_t mirror_id)
{
    for (size_t i = 0; i < image->topics_count; i++) {
        const struct meta_topic *t = image->topics[i];
        if (meta_topic_is_copying(t) && t->mirrored->mirror_id == mirror_id)
            return true;
    }
    return false;
}

static bool mirror_valid(const struct meta_image *image, uint64_t index, const Kc__MirrorRecord *r,
                         bool snapshot)
{
    if (meta_mirror_name_problem(r->name) != NULL || !text_valid(r->source) ||
        !text_valid(r->source_cluster_id) || !text_valid(r->topics) || !text_valid(r->groups) ||
        r->phase > META_MIRROR_ENDED || r->reversal > META_REVERSAL_RETIRED)
        return false;
    const struct meta_mirror *old = meta_mirror_find(image, r->name);
    if (old == NULL) {
        uint64_t id = snapshot ? r->id : index;
        return !r->removed && (snapshot || !r->has_id) && id != 0 && id <= index &&
               meta_mirror_by_id(image, id) == NULL && image->mirrors.count < META_MIRRORS_MAX;
    }
    if (snapshot || r->id != old->id)
        return false;
    if (r->removed || r->phase == META_MIRROR_ENDED)
        return !has_copying_topics(image, old->id);
    return old->phase != META_MIRROR_ENDED;
}

/* Rule 14.30: a fence lasts only while its mirror prepares. */
static void lift_fences(struct meta_image *image, uint64_t mirror_id)
{
    for (size_t i = 0; i < image->topics_count; i++) {
        if (image->topics[i]->fenced_by == mirror_id)
            image->topics[i]->fenced_by = 0;
    }
}

static int apply_mirror(struct meta_image *image, uint64_t index, const Kc__MirrorRecord *r,
                        bool snapshot, struct meta_delta *delta)
{
    struct meta_mirrors *all = &image->mirrors;
    if (!mirror_valid(image, index, r, snapshot))
        return -KB_ECORRUPT;
    size_t at = meta_mirrors_lower_bound(all, r->name);
    note_change(delta);
    if (r->removed || r->reversal != META_REVERSAL_PREPARING)
        lift_fences(image, r->id);
    if (r->removed) {
        entry_release(&all->entries[at]);
        meta_array_remove(all->entries, at, all->count);
        return 0;
    }
    if (meta_mirror_find(image, r->name) == NULL) {
        meta_array_insert(all->entries, at, all->count, all->capacity);
        all->entries[at] = (struct meta_mirror_entry){0};
    }
    struct meta_mirror *m = &all->entries[at].mirror;
    mirror_release(m);
    *m = (struct meta_mirror){
        .id = r->has_id ? r->id : index,
        .changed_index = snapshot || r->has_changed_index ? r->changed_index : index,
        .name = r->name,
        .source = r->source,
        .source_cluster_id = r->source_cluster_id,
        .source_brokers = r->source_brokers,
        .exclude_topics = r->exclude_topics,
        .exclude_groups = r->exclude_groups,
        .start_ms = r->start_ms,
        .follows_deletions = r->follows_deletions,
        .topics = r->topics,
        .groups = r->groups,
        .acls = r->acls,
        .narrow_acls = r->narrow_acls,
        .paused = r->paused,
        .forced = r->forced,
        .phase = (enum meta_mirror_phase)r->phase,
        .throttle_bytes = r->throttle_bytes,
        .created_ms = r->created_ms,
        .reversal = (enum meta_mirror_reversal)r->reversal,
        .reverses_ms = r->reverses_ms,
    };
    mirror_own_texts(m);
    return 0;
}

static int apply_acl(struct meta_image *image, const Kc__AclRecord *r)
{
    if (r->has_mirror_id && meta_mirror_by_id(image, r->mirror_id) == NULL)
        return -KB_ECORRUPT;
    for (size_t i = 0; i < image->mirrors.count; i++) {
        struct meta_mirror_entry *e = &image->mirrors.entries[i];
        Kc__AclRecord own = *r;
        own.removed = r->removed || r->mirror_id != e->mirror.id;
        int result = meta_acls_apply(&e->acls, &own);
        KB_ASSERT(result == 0 || i == 0); /* an invalid entry is invalid in every list */
        if (result < 0)
            return result;
    }
    return 0;
}

/* ---- topics whose copy is gone ---- */

static void absent_set(struct meta_mirror_entry *e, const char *topic, bool recopy,
                       struct kb_uuid source_id)
{
    size_t at = meta_mirror_absent_lower_bound(&e->mirror, topic);
    if (meta_mirror_absent_find(&e->mirror, topic) == NULL) {
        meta_array_insert(e->absent, at, e->absent_count, e->absent_capacity);
        e->absent[at].name = kb_strdup(topic);
    }
    e->absent[at].recopy = recopy;
    e->absent[at].source_topic_id = source_id;
}

static void absent_remove(struct meta_mirror_entry *e, const char *topic)
{
    size_t at = meta_mirror_absent_lower_bound(&e->mirror, topic);
    if (meta_mirror_absent_find(&e->mirror, topic) == NULL)
        return;
    (void)kb_free(e->absent[at].name);
    meta_array_remove(e->absent, at, e->absent_count);
}

static int apply_absent(struct meta_image *image, const Kc__MirrorAbsentRecord *r,
                        struct meta_delta *delta)
{
    struct meta_mirror_entry *e = entry_by_id(image, r->mirror_id);
    struct kb_uuid source_id;
    if (e == NULL || r->topic == NULL ||
        kc_uuid_get(r->has_source_topic_id, &r->source_topic_id, &source_id) < 0 ||
        meta_topic_name_check(r->topic, strlen(r->topic), NULL) < 0)
        return -KB_ECORRUPT;
    if (r->forgotten)
        absent_remove(e, r->topic);
    else
        absent_set(e, r->topic, r->recopy, source_id);
    note_change(delta);
    return 0;
}

static void topic_deleted(struct meta_image *image, const struct meta_topic *t, bool snapshot,
                          struct meta_delta *delta)
{
    if (t->mirrored == NULL)
        return;
    struct meta_mirror_entry *e = entry_by_id(image, t->mirrored->mirror_id);
    KB_ASSERT(image->mirrors.topics_count > 0);
    image->mirrors.topics_count--;
    struct kb_uuid source_id = {0};
    if (meta_kvorum_stored(image) >= META_STORED_V10 && !KB_MUTANT("mirror-excludes-by-name"))
        source_id = t->mirrored->source_topic_id;
    if (e != NULL && !snapshot)
        absent_set(e, t->name, false, source_id);
    note_change(delta);
}

/* The mirror may have copied the topic anew or be gone, so a restored copy is on its own. */
static void topic_restored(struct meta_image *image, struct meta_topic *t,
                           const struct meta_topic *deleted, struct meta_delta *delta)
{
    if (deleted == NULL || deleted->mirrored == NULL)
        return;
    copy_topic(t, deleted);
    t->mirrored->mirror_id = 0;
    if (meta_topic_is_copying(t)) {
        t->mirrored->state = META_MIRRORED_SEALING;
        t->mirrored->failed_over = true;
        t->mirrored->state_ms = deleted->deleted_ms;
        for (size_t i = 0; i < t->mirrored->partitions_count; i++)
            t->mirrored->partitions[i].seal_epoch = t->restored_epoch;
    }
    image->mirrors.topics_count++;
    note_change(delta);
}

/* The lost metadata may have made topics writable. Copying would then put the source's records
 * behind the clients', and the source's ACLs and configs in place of theirs (rule 14.10). */
static void recover(struct meta_image *image)
{
    for (size_t i = 0; i < image->mirrors.count; i++) {
        struct meta_mirror *m = &image->mirrors.entries[i].mirror;
        m->paused = m->phase != META_MIRROR_ENDED;
    }
    for (size_t i = 0; i < image->topics_count; i++) {
        struct meta_topic *t = image->topics[i];
        if (!meta_topic_is_copying(t) || meta_topic_is_from_backup(t))
            continue;
        halt_release(&t->mirrored->halt);
        t->mirrored->halt = halt_new(
            "quorum_recovered", "The metadata was recovered and may be out of date. If the topic "
                                "had been promoted or failed over, fail it over again. Otherwise "
                                "resume the mirror.");
    }
}

/* ---- topics ---- */

static bool halt_valid(const char *reason, const char *message)
{
    if (reason == NULL || message == NULL)
        return reason == NULL && message == NULL;
    return meta_mirror_reason_valid(reason) && strlen(message) <= META_MIRROR_MESSAGE_MAX;
}

static bool mark_valid(const struct meta_image *image, const struct meta_topic *t,
                       const Kc__MirrorTopicRecord *r, bool snapshot)
{
    struct kb_uuid source_id;
    const struct meta_mirror *m = meta_mirror_by_id(image, r->mirror_id);
    bool from_backup = r->mirror_id == 0 && r->mirror_name != NULL && r->mirror_name[0] == '\0';
    bool has_source = from_backup ? meta_restore_running(image) != NULL
                                  : m != NULL && m->phase != META_MIRROR_ENDED;
    if ((!from_backup && meta_mirror_name_problem(r->mirror_name) != NULL) ||
        kc_uuid_get(r->has_source_topic_id, &r->source_topic_id, &source_id) < 0)
        return false;
    return snapshot || (has_source && !meta_topic_name_internal(t->name) &&
                        r->state < META_MIRRORED_SEALING && r->partitions == t->partitions_count);
}

static bool all_sealed(const struct meta_mirrored *m)
{
    for (size_t i = 0; i < m->partitions_count; i++) {
        if (!m->partitions[i].sealed)
            return false;
    }
    return true;
}

static bool change_valid(const struct meta_topic *t, const Kc__MirrorTopicRecord *r)
{
    const struct meta_mirrored *m = t->mirrored;
    if (r->has_mirror_id ||
        (r->has_partitions && (!meta_topic_is_copying(t) || r->partitions < m->partitions_count)))
        return false;
    if (!r->has_state)
        return true;
    if (r->state == META_MIRRORED_WRITABLE)
        return m->state == META_MIRRORED_SEALING && all_sealed(m);
    for (size_t i = 0; r->state == META_MIRRORED_SEALING && i < t->partitions_count; i++) {
        if (t->partitions[i]->leader_epoch == 0)
            return false;
    }
    return meta_topic_is_copying(t) && m->partitions_count <= t->partitions_count;
}

static void mark(struct meta_image *image, struct meta_topic *t, const Kc__MirrorTopicRecord *r,
                 bool snapshot)
{
    image->mirrors.topics_count -= t->mirrored != NULL;
    release_topic(t);
    if (!snapshot)
        t->fenced_by = 0;
    t->mirrored = kb_new(struct meta_mirrored);
    t->mirrored->mirror_id = r->mirror_id;
    t->mirrored->mirror_name = kb_strdup(r->mirror_name);
    set_start_offsets(t->mirrored, r->start_offsets, r->n_start_offsets);
    (void)kc_uuid_get(r->has_source_topic_id, &r->source_topic_id, &t->mirrored->source_topic_id);
    image->mirrors.topics_count++;
    if (!snapshot && r->mirror_id != 0)
        absent_remove(entry_by_id(image, r->mirror_id), t->name);
}

static void grow(struct meta_mirrored *m, size_t count, int64_t wall_ms)
{
    struct meta_mirrored_partition *all = kb_new_array(struct meta_mirrored_partition, count);
    for (size_t i = 0; i < count; i++)
        all[i] = i < m->partitions_count
                     ? m->partitions[i]
                     : (struct meta_mirrored_partition){.source_end = -1,
                                                        .lag_records = -1,
                                                        .source_ms = -1,
                                                        .complete_as_of_ms = wall_ms,
                                                        .seal_epoch = -1};
    (void)kb_free(m->partitions);
    m->partitions = all;
    m->partitions_count = count;
}

/* NULL if the field is no id of a live topic. */
static struct meta_topic *topic_of(struct meta_image *image, bool has,
                                   const ProtobufCBinaryData *field)
{
    struct kb_uuid id;
    if (kc_uuid_get(has, field, &id) < 0)
        return NULL;
    return (struct meta_topic *)meta_image_topic_by_id(image, &id);
}

static int apply_fence(struct meta_image *image, struct meta_topic *t, uint64_t mirror_id,
                       bool snapshot)
{
    const struct meta_mirror *m = meta_mirror_by_id(image, mirror_id);
    if (!snapshot &&
        (m == NULL || m->reversal != META_REVERSAL_PREPARING || meta_topic_is_read_only(t)))
        return -KB_ECORRUPT;
    t->fenced_by = mirror_id;
    return 0;
}

static int apply_topic(struct meta_image *image, const Kc__MirrorTopicRecord *r, bool snapshot,
                       struct meta_delta *delta)
{
    struct meta_topic *t = topic_of(image, r->has_topic_id, &r->topic_id);
    if (t == NULL)
        return -KB_ECORRUPT;
    if (r->has_fenced_by)
        return apply_fence(image, t, r->fenced_by, snapshot);
    bool is_first = t->mirrored == NULL || (t->fenced_by != 0 && t->fenced_by == r->mirror_id);
    if (r->state > META_MIRRORED_WRITABLE || r->partitions > META_PARTITIONS_MAX ||
        (!snapshot && r->partitions > t->partitions_count) ||
        !halt_valid(r->halt_reason, r->halt_message) ||
        !(is_first ? mark_valid(image, t, r, snapshot) : change_valid(t, r)))
        return -KB_ECORRUPT;
    if (is_first)
        mark(image, t, r, snapshot);
    struct meta_mirrored *m = t->mirrored;
    if (r->has_partitions)
        grow(m, r->partitions, r->wall_ms);
    if (r->has_state) {
        m->state = (enum meta_mirrored_state)r->state;
        m->state_ms = r->wall_ms;
    }
    if (!snapshot && r->state == META_MIRRORED_WRITABLE && meta_topic_is_from_backup(t))
        t->restored_retention_ms = meta_retention_at_restore(image, t);
    for (size_t i = 0; !snapshot && r->state == META_MIRRORED_SEALING && i < m->partitions_count;
         i++)
        m->partitions[i].seal_epoch = t->partitions[i]->leader_epoch;
    m->failed_over |= r->failed_over != 0;
    if (r->has_commits_count)
        m->commits = (struct meta_commits){true, r->commits_count, r->commits_sum};
    if (r->has_skips_deleted)
        m->skips_deleted = r->skips_deleted;
    if (r->has_former_until_ms) {
        m->former_delete_retention_ms = r->former_delete_retention_ms;
        m->former_until_ms = r->former_until_ms;
    }
    for (size_t i = 0; r->resumed && i < m->partitions_count; i++)
        halt_release(&m->partitions[i].halt);
    if (r->resumed || r->halt_reason != NULL) {
        halt_release(&m->halt);
        m->halt = halt_new(r->halt_reason, r->halt_message);
    }
    meta_delta_add_topic(delta, t, META_TOPIC_MIRROR);
    note_change(delta);
    return 0;
}

/* ---- partitions ---- */

static bool partition_valid(const struct meta_partition *p, const Kc__MirrorPartitionRecord *r,
                            bool snapshot)
{
    const struct meta_mirrored_partition *old = meta_mirrored_partition(p);
    if (old == NULL || r->n_leader_epochs > META_MIRROR_EPOCHS_MAX ||
        r->n_source_epochs != r->n_leader_epochs || r->n_epoch_offsets != r->n_leader_epochs ||
        !halt_valid(r->halt_reason, r->halt_message))
        return false;
    if (snapshot)
        return true;
    if (meta_topic_is_copying(p->topic))
        return r->seal_epoch == -1 && !r->sealed;
    return r->seal_epoch == old->seal_epoch && (r->sealed || !old->sealed);
}

static int apply_partition(struct meta_image *image, const Kc__MirrorPartitionRecord *r,
                           bool snapshot, struct meta_delta *delta)
{
    struct meta_topic *t = topic_of(image, r->has_topic_id, &r->topic_id);
    const struct meta_partition *p = meta_topic_partition(t, r->partition);
    struct kb_uuid tail_id;
    if (p == NULL || !partition_valid(p, r, snapshot) || r->rewind_offset < 0 ||
        r->rewind_epoch > p->leader_epoch ||
        kc_uuid_get(r->has_tail_topic_id, &r->tail_topic_id, &tail_id) < 0)
        return -KB_ECORRUPT;
    struct meta_mirrored_partition *state = &t->mirrored->partitions[p->index];
    partition_release(state);
    *state = (struct meta_mirrored_partition){
        .epochs_count = r->n_leader_epochs,
        .halt = halt_new(r->halt_reason, r->halt_message),
        .source_end = r->source_end,
        .lag_records = r->lag_records,
        .source_ms = r->source_ms,
        .complete_as_of_ms = r->complete_as_of_ms,
        .caught_up = r->caught_up,
        .seal_epoch = r->seal_epoch,
        .sealed = r->sealed,
        .copied_end = r->copied_end,
        .stable_end = r->stable_end,
        .rewind = {r->rewind_epoch, r->rewind_offset, tail_id, r->kept_below},
    };
    if (state->epochs_count > 0)
        state->epochs = kb_new_array(struct meta_source_epoch, state->epochs_count);
    for (size_t i = 0; i < state->epochs_count; i++)
        state->epochs[i] = (struct meta_source_epoch){r->leader_epochs[i], r->source_epochs[i],
                                                      r->epoch_offsets[i]};
    meta_delta_add_partition(delta, p, p);
    note_change(delta);
    return 0;
}

/* ---- hooks ---- */

static int apply_record(const struct meta_replay *r)
{
    switch (r->record->kind_case) {
    case KC__RECORD__KIND_MIRROR:
        return apply_mirror(r->image, r->index, r->record->mirror, r->snapshot, r->delta);
    case KC__RECORD__KIND_MIRROR_TOPIC:
        return apply_topic(r->image, r->record->mirror_topic, r->snapshot, r->delta);
    case KC__RECORD__KIND_MIRROR_PARTITION:
        return apply_partition(r->image, r->record->mirror_partition, r->snapshot, r->delta);
    case KC__RECORD__KIND_MIRROR_ABSENT:
        return apply_absent(r->image, r->record->mirror_absent, r->delta);
    case KC__RECORD__KIND_MIRROR_GROUP:
        note_change(r->delta);
        return meta_mirror_apply_group(entry_by_id(r->image, r->record->mirror_group->mirror_id),
                                       r->record->mirror_group);
    case KC__RECORD__KIND_ACL:
        return apply_acl(r->image, r->record->acl);
    default:
        return -KB_EUNSUPPORTED;
    }
}

static void topic_changed(const struct meta_replay *r, struct meta_topic *t)
{
    if (r->record->kind_case == KC__RECORD__KIND_TOPIC)
        topic_restored(r->image, t, meta_trash_find(r->image, &t->id), r->delta);
    else if (r->record->kind_case == KC__RECORD__KIND_TOPIC_REMOVE)
        topic_deleted(r->image, t, r->snapshot, r->delta);
}

static uint64_t changed_index(const struct meta_image *image, const Kc__Record *r)
{
    bool is_own = r->kind_case == KC__RECORD__KIND_MIRROR;
    const struct meta_mirror *m = is_own ? meta_mirror_find(image, r->mirror->name) : NULL;
    return m != NULL ? m->changed_index : 0;
}

const struct meta_extension meta_mirror_extension = {
    .apply = apply_record,
    .topic_changed = topic_changed,
    .recover = recover,
    .emit = meta_mirror_emit_section,
    .copy = copy_mirrors,
    .copy_topic = copy_topic,
    .release = release_mirrors,
    .release_topic = release_topic,
    .check_name = meta_mirror_check_name,
    .acl_owner = meta_mirror_acl_owner,
    .changed_index = changed_index,
};
