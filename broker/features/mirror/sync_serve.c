#include "broker/features/mirror/sync.h"

#include "broker/features/import/import.h"
#include "broker/features/mirror/mirror.h"
#include "broker/features/mirror/sync_private.h"
#include "broker/node/partition/query.h"
#include "broker/node/partition/partition.h"
#include "coordinator/metadata/mirror/mirror.h"

static void add_high_watermarks(struct node *n, struct kb_arena *arena, Kvorum__MirrorOffsets *to)
{
    struct kb_uuid id = {0};
    (void)kc_uuid_get(to->has_topic_id, &to->topic_id, &id);
    const struct meta_topic *topic = meta_image_topic_by_id(n->image, &id);
    for (size_t i = 0; i < to->n_partitions && i < to->n_held_starts; i++) {
        struct node_partition *p = node_partition_find(n, &id, to->partitions[i]);
        if (p != NULL && node_partition_check_leader(p, -1) == KW_NONE)
            node_mirror_allow_start(p, to->held_starts[i]);
    }
    to->n_log_starts = to->n_last_stables = to->n_held_starts = 0;
    to->n_partitions = to->n_offsets = to->n_source_ends = 0;
    to->has_demand_bytes = topic != NULL && topic->mirrored != NULL;
    if (to->has_demand_bytes)
        to->demand_bytes = node_mirror_demand(n, topic->mirrored->mirror_id);
    to->has_hurries = to->hurries = to->has_demand_bytes &&
                                    node_mirror_hurries(n, topic->mirrored->mirror_id);
    for (int32_t i = 0; topic != NULL && (size_t)i < topic->partitions_count; i++) {
        struct node_partition *p = node_partition_find(n, &id, i);
        struct mirror_progress progress;
        int64_t offset = -1;
        if (p == NULL || node_partition_check_leader(p, -1) != KW_NONE ||
            !node_partition_latest(p, &offset))
            continue;
        /* The source's group offsets may stand for other records than the copy's. */
        if (!node_mirror_progress(p, &progress) || progress.unproved)
            continue;
        bool caught_up = progress.activity == MIRROR_CAUGHT_UP;
        *NODE_PUSH(arena, to->partitions, to->n_partitions) = i;
        *NODE_PUSH(arena, to->offsets, to->n_offsets) = offset;
        *NODE_PUSH(arena, to->source_ends, to->n_source_ends) = caught_up ? progress.source_end
                                                                          : -1;
        *NODE_PUSH(arena, to->log_starts, to->n_log_starts) = node_partition_log_start(p);
        *NODE_PUSH(arena, to->last_stables, to->n_last_stables) = node_partition_last_stable(p);
        *NODE_PUSH(arena, to->held_starts, to->n_held_starts) = node_mirror_held_start(p);
    }
}

void node_mirror_serve(struct node *n, const struct node_message *msg)
{
    import_serve(n, msg, add_high_watermarks);
}
