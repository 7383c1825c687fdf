#include "broker/features/mirror/mirror.h"

#include "broker/node/base/state.h"
#include "broker/node/partition/remote.h"
#include "coordinator/metadata/tier/tier.h"
#include "coordinator/metadata/mirror/mirror.h"

enum { EPOCHS_MAX = 200 };

/* Where the records of this and later epochs begin. Too high if the log has no earlier one. */
static int64_t epoch_start(const struct node_partition *p, int32_t epoch)
{
    struct log_epochs all = {0};
    int64_t offset = node_partition_log_end(p);
    node_partition_epochs(p, node_partition_log_start(p), offset, SIZE_MAX, &all);
    for (size_t i = all.count; i > 0 && all.entries[i - 1].epoch >= epoch; i--)
        offset = all.entries[i - 1].start_offset;
    log_epochs_release(&all);
    return offset;
}

/* The seal has aborted every transaction that was open at its offset. */
static int64_t stable_before_seal(const struct node_partition *p, int64_t offset)
{
    const struct log_aborted *aborted = log_aborted(node_partition_log(p));
    int64_t stable = offset;
    for (size_t i = aborted->count; i > 0 && aborted->entries[i - 1].marker_offset >= offset; i--)
        stable = node_min_offset(stable, aborted->entries[i - 1].first_offset);
    return stable;
}

void node_mirror_report_end(const struct node_partition *p, Kvorum__MirrorPartitionUpdate *u)
{
    const struct meta_partition *m = node_partition_metadata(p);
    KC_SET(u, copied_end, epoch_start(p, meta_mirrored_partition(m)->seal_epoch));
    KC_SET(u, stable_end, stable_before_seal(p, u->copied_end));
}

/* NULL if the arena refuses. */
static Kvorum__MirrorEpochs *epochs_new(struct kb_arena *arena, size_t capacity)
{
    Kvorum__MirrorEpochs *e = kb_arena_new(arena, Kvorum__MirrorEpochs);
    if (e == NULL)
        return NULL;
    kvorum__mirror_epochs__init(e);
    e->epochs = kb_arena_new_array(arena, int32_t, capacity);
    e->offsets = kb_arena_new_array(arena, int64_t, capacity);
    return arena->failed ? NULL : e;
}

static void epochs_add(Kvorum__MirrorEpochs *e, int32_t epoch, int64_t offset)
{
    if (e == NULL || (e->n_offsets > 0 && e->offsets[e->n_offsets - 1] >= offset))
        return;
    e->epochs[e->n_epochs++] = epoch;
    e->offsets[e->n_offsets++] = offset;
}

static void describe_copied(const struct node_partition *p, const struct meta_partition *m,
                            struct kb_arena *arena, Kvorum__MirrorLog *ret)
{
    const struct meta_mirrored_partition *state = meta_mirrored_partition(m);
    if (state == NULL || !state->sealed)
        return;
    /* The log knows better after an unclean election, and if the seal recorded nothing. */
    int64_t end = epoch_start(p, state->seal_epoch);
    if (end <= ret->start || node_partition_epoch_at(p, end - 1) < 0)
        end = node_min_offset(end, state->copied_end);
    KC_SET(ret, copied_end, end);
    ret->has_stable_end = end == state->copied_end;
    ret->stable_end = ret->has_stable_end ? state->stable_end : 0;
    KC_SET(ret, start_offset, meta_mirror_start_offset(m));
    ret->copied = epochs_new(arena, state->epochs_count + 1);
    for (size_t i = 0; i <= state->epochs_count; i++) {
        int64_t offset = i < state->epochs_count ? node_min_offset(state->epochs[i].offset, end)
                                                 : end;
        int32_t epoch = -1;
        if (offset > ret->start &&
            meta_mirror_source_epoch(m, node_partition_epoch_at(p, offset - 1), offset - 1, &epoch))
            epochs_add(ret->copied, epoch, offset);
    }
}

/* A cleaner reads only closed segments. The gaps may also be those of a replica that has left. */
static int64_t compacted_below(const struct node_partition *p, const struct meta_partition *m)
{
    if (!node_partition_may_be_compacted(p))
        return 0;
    int64_t active = node_partition_segment(p, node_partition_segment_count(p) - 1).base_offset;
    return m->last_removal_epoch > 0
               ? node_max_offset(active, epoch_start(p, m->last_removal_epoch))
               : active;
}

Kvorum__MirrorLog *node_mirror_describe_log(const struct node_partition *p, struct kb_arena *arena)
{
    const struct meta_partition *m = node_partition_metadata(p);
    Kvorum__MirrorLog *ret = kb_arena_new(arena, Kvorum__MirrorLog);
    struct log_epochs epochs = {0};
    if (ret == NULL)
        return NULL;
    kvorum__mirror_log__init(ret);
    KC_SET(ret, partition, node_partition_index(p));
    KC_SET(ret, compacted_below, compacted_below(p, m));
    if (!node_partition_leads(p) || node_partition_is_cut_off(p))
        return ret;
    KC_SET(ret, leader_epoch, node_partition_leader_epoch(p));
    KC_SET(ret, replicas, (uint32_t)m->replicas_count);
    KC_SET(ret, compacted, node_partition_settings(p)->cleanup_compact || ret->compacted_below > 0);
    KC_SET(ret, start, node_partition_log_start(p));
    KC_SET(ret, end, node_partition_log_end(p));
    KC_SET(ret, remote_end, meta_tier_state(m)->end_offset);
    node_partition_epochs(p, ret->start, ret->end, EPOCHS_MAX, &epochs);
    ret->epochs = epochs_new(arena, epochs.count);
    for (size_t i = 0; i < epochs.count; i++)
        epochs_add(ret->epochs, epochs.entries[i].epoch, epochs.entries[i].start_offset);
    log_epochs_release(&epochs);
    describe_copied(p, m, arena, ret);
    return ret;
}
