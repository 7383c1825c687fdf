/* Mirrors and their topics as records, for the controller and for snapshots. */
#include "coordinator/metadata/mirror/mirror_private.h"
#include "proto/base/assert.h"
#include "proto/cluster/unpack.h"

Kc__MirrorRecord meta_mirror_record(const struct meta_mirror *m)
{
    Kc__MirrorRecord r = KC__MIRROR_RECORD__INIT;
    r.name = m->name;
    r.has_id = m->id != 0;
    r.id = m->id;
    r.source = m->source;
    r.source_cluster_id = m->source_cluster_id;
    r.topics = m->topics;
    r.groups = m->groups;
    r.source_brokers = m->source_brokers;
    r.exclude_topics = m->exclude_topics;
    r.exclude_groups = m->exclude_groups;
    r.has_start_ms = m->start_ms != 0;
    r.start_ms = m->start_ms;
    r.has_follows_deletions = r.follows_deletions = m->follows_deletions;
    r.has_acls = r.acls = m->acls;
    r.has_narrow_acls = r.narrow_acls = m->narrow_acls;
    r.has_paused = r.paused = m->paused;
    r.has_forced = r.forced = m->forced;
    KC_SET(&r, throttle_bytes, m->throttle_bytes);
    KC_SET(&r, phase, m->phase);
    KC_SET(&r, created_ms, m->created_ms);
    r.has_reversal = m->reversal != META_REVERSAL_NONE;
    r.reversal = m->reversal;
    r.has_reverses_ms = m->reverses_ms != 0;
    r.reverses_ms = m->reverses_ms;
    return r;
}

Kc__MirrorTopicRecord meta_mirror_topic_record(const struct kb_uuid *topic_id)
{
    Kc__MirrorTopicRecord r = KC__MIRROR_TOPIC_RECORD__INIT;
    KC_SET(&r, topic_id, kc_uuid_field(topic_id));
    return r;
}

void meta_mirror_emit_partition(const struct meta_partition *p,
                                const struct meta_mirrored_partition *state, meta_emit_fn *emit,
                                void *arg)
{
    int32_t leader_epochs[META_MIRROR_EPOCHS_MAX];
    int32_t source_epochs[META_MIRROR_EPOCHS_MAX];
    int64_t offsets[META_MIRROR_EPOCHS_MAX];
    Kc__MirrorPartitionRecord r = KC__MIRROR_PARTITION_RECORD__INIT;
    KB_ASSERT(state->epochs_count <= META_MIRROR_EPOCHS_MAX);
    for (size_t i = 0; i < state->epochs_count; i++) {
        leader_epochs[i] = state->epochs[i].leader_epoch;
        source_epochs[i] = state->epochs[i].source_epoch;
        offsets[i] = state->epochs[i].offset;
    }
    KC_SET(&r, topic_id, kc_uuid_field(&p->topic->id));
    KC_SET(&r, partition, p->index);
    r.n_leader_epochs = r.n_source_epochs = r.n_epoch_offsets = state->epochs_count;
    r.leader_epochs = leader_epochs;
    r.source_epochs = source_epochs;
    r.epoch_offsets = offsets;
    r.halt_reason = state->halt.reason;
    r.halt_message = state->halt.message;
    r.has_source_end = r.has_lag_records = r.has_source_ms = state->source_end >= 0;
    r.source_end = state->source_end;
    r.lag_records = state->lag_records;
    r.source_ms = state->source_ms;
    KC_SET(&r, complete_as_of_ms, state->complete_as_of_ms);
    r.has_caught_up = r.caught_up = state->caught_up;
    r.has_seal_epoch = state->seal_epoch >= 0;
    r.seal_epoch = state->seal_epoch;
    r.has_sealed = r.sealed = state->sealed;
    r.has_copied_end = r.has_stable_end = state->copied_end > 0;
    r.copied_end = state->copied_end;
    r.stable_end = state->stable_end;
    r.has_rewind_epoch = r.has_rewind_offset = r.has_kept_below = state->rewind.epoch > 0;
    r.rewind_epoch = state->rewind.epoch;
    r.rewind_offset = state->rewind.offset;
    r.kept_below = state->rewind.kept_below;
    r.has_tail_topic_id = !kb_uuid_is_zero(&state->rewind.tail_topic_id);
    r.tail_topic_id = kc_uuid_field(&state->rewind.tail_topic_id);
    emit(arg, META_RECORD(MIRROR_PARTITION, .mirror_partition = &r));
}

void meta_mirror_emit_fence(const struct meta_topic *t, uint64_t mirror_id, meta_emit_fn *emit,
                            void *arg)
{
    Kc__MirrorTopicRecord r = meta_mirror_topic_record(&t->id);
    KC_SET(&r, fenced_by, mirror_id);
    emit(arg, META_RECORD(MIRROR_TOPIC, .mirror_topic = &r));
}

void meta_mirror_emit_absent(const struct meta_mirror *m, struct meta_mirror_absent absent,
                             meta_emit_fn *emit, void *arg)
{
    Kc__MirrorAbsentRecord r = KC__MIRROR_ABSENT_RECORD__INIT;
    KC_SET(&r, mirror_id, m->id);
    r.topic = absent.name;
    r.has_recopy = r.recopy = absent.recopy;
    r.has_source_topic_id = !kb_uuid_is_zero(&absent.source_topic_id);
    r.source_topic_id = kc_uuid_field(&absent.source_topic_id);
    emit(arg, META_RECORD(MIRROR_ABSENT, .mirror_absent = &r));
}

static void emit_mirrors(const struct meta_image *image, meta_emit_fn *emit, void *arg)
{
    for (size_t i = 0; i < image->mirrors.count; i++) {
        const struct meta_mirror_entry *e = &image->mirrors.entries[i];
        Kc__MirrorRecord r = meta_mirror_record(&e->mirror);
        KC_SET(&r, changed_index, e->mirror.changed_index);
        emit(arg, META_RECORD(MIRROR, .mirror = &r));
        for (size_t k = 0; k < e->absent_count; k++)
            meta_mirror_emit_absent(&e->mirror, e->absent[k], emit, arg);
        for (size_t k = 0; k < e->groups_count; k++)
            meta_mirror_emit_group(&e->mirror, e->groups[k], emit, arg);
    }
}

static void emit_copy(const struct meta_topic *t, meta_emit_fn *emit, void *arg)
{
    const struct meta_mirrored *m = t->mirrored;
    if (t->fenced_by != 0)
        meta_mirror_emit_fence(t, t->fenced_by, emit, arg);
    if (m == NULL)
        return;
    Kc__MirrorTopicRecord r = meta_mirror_topic_record(&t->id);
    KC_SET(&r, mirror_id, m->mirror_id);
    r.mirror_name = m->mirror_name;
    KC_SET(&r, source_topic_id, kc_uuid_field(&m->source_topic_id));
    r.start_offsets = m->start_offsets;
    r.n_start_offsets = m->start_offsets_count;
    KC_SET(&r, state, m->state);
    r.has_failed_over = r.failed_over = m->failed_over;
    KC_SET(&r, partitions, (uint32_t)m->partitions_count);
    KC_SET(&r, wall_ms, m->state_ms);
    r.has_commits_count = r.has_commits_sum = m->commits.known;
    r.commits_count = m->commits.count;
    r.commits_sum = m->commits.sum;
    r.has_skips_deleted = r.skips_deleted = m->skips_deleted;
    r.has_former_delete_retention_ms = r.has_former_until_ms = m->former_until_ms != 0;
    r.former_delete_retention_ms = m->former_delete_retention_ms;
    r.former_until_ms = m->former_until_ms;
    r.halt_reason = m->halt.reason;
    r.halt_message = m->halt.message;
    emit(arg, META_RECORD(MIRROR_TOPIC, .mirror_topic = &r));
    /* A restored topic gets its partitions one record at a time. */
    for (size_t i = 0; i < m->partitions_count && i < t->partitions_count; i++)
        meta_mirror_emit_partition(t->partitions[i], &m->partitions[i], emit, arg);
}

void meta_mirror_emit_section(const struct meta_image *image, enum meta_section section,
                              const struct meta_topic *t, meta_emit_fn *emit, void *arg)
{
    if (section == META_BEFORE_TOPICS)
        emit_mirrors(image, emit, arg);
    else if (section == META_IN_TOPIC)
        emit_copy(t, emit, arg);
}
