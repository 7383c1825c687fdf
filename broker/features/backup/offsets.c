/* A group coordinator's offsets, as a backup stores them. */
#include "broker/features/backup/private.h"
#include "broker/node/coord/group.h"
#include "coordinator/groups/export.h"

enum { PAGE_BYTES = 1 << 20, OFFSET_BYTES = 16 };

static ProtobufCBinaryData field_of(struct kw_str s)
{
    return (ProtobufCBinaryData){(size_t)s.size, (uint8_t *)kc_str(s.data != NULL ? s.data : "")};
}

static Kvorum__BackupGroup__Topic *topic_new(const struct group_mirrored_offset *offsets,
                                             size_t count, struct kb_arena *arena)
{
    Kvorum__BackupGroup__Topic *t = kb_arena_new(arena, Kvorum__BackupGroup__Topic);
    kvorum__backup_group__topic__init(t);
    KC_SET(t, topic_id, kc_uuid_field(&offsets[0].topic_id));
    t->n_partitions = t->n_offsets = t->n_metadata = count;
    t->partitions = kb_arena_new_array(arena, int32_t, count);
    t->offsets = kb_arena_new_array(arena, int64_t, count);
    t->metadata = kb_arena_new_array(arena, ProtobufCBinaryData, count);
    for (size_t i = 0; i < count; i++) {
        t->partitions[i] = offsets[i].partition;
        t->offsets[i] = offsets[i].offset;
        t->metadata[i] = field_of(offsets[i].metadata);
    }
    return t;
}

Kvorum__BackupGroup *backup_group_new(const struct group_mirrored *from, struct kb_arena *arena)
{
    Kvorum__BackupGroup *g = kb_arena_new(arena, Kvorum__BackupGroup);
    const struct group_mirrored_offset *offsets = from->offsets;
    size_t first = 0;
    kvorum__backup_group__init(g);
    KC_SET(g, id, field_of(from->id));
    g->has_share = g->share = from->share;
    g->topics = kb_arena_calloc(arena, from->offsets_count, sizeof(void *));
    for (size_t i = 1; i <= from->offsets_count; i++) {
        if (i < from->offsets_count &&
            kb_uuid_equal(&offsets[i].topic_id, &offsets[first].topic_id))
            continue;
        g->topics[g->n_topics++] = topic_new(&offsets[first], i - first, arena);
        first = i;
    }
    return g;
}

struct page {
    struct kb_arena *arena;
    Kvorum__BackupPeerResponse *response;
    size_t size_bytes;
};

static bool take_group(void *arg, const struct group_mirrored *g)
{
    struct page *page = arg;
    page->response->groups[page->response->n_groups++] = backup_group_new(g, page->arena);
    page->size_bytes += (size_t)g->id.size + OFFSET_BYTES;
    for (size_t i = 0; i < g->offsets_count; i++)
        page->size_bytes += (size_t)g->offsets[i].metadata.size + OFFSET_BYTES;
    return page->size_bytes < PAGE_BYTES;
}

struct coord_shard *backup_read_groups(struct node *n, const Kvorum__BackupPeerRequest__Groups *q,
                                       struct kb_arena *arena, Kvorum__BackupPeerResponse *ret)
{
    const struct meta_topic *topic = meta_image_topic(n->image, NODE_OFFSETS_TOPIC);
    struct node_partition *p = topic != NULL ? node_partition_find(n, &topic->id, q->shard) : NULL;
    struct group_shard *groups = node_partition_shard(p) != NULL
                                     ? coord_machine(node_partition_shard(p))
                                     : NULL;
    struct page page = {.arena = arena, .response = ret};
    struct group_shard_stats stats;
    struct kw_str after = kw_str_null();
    if (groups == NULL)
        return NULL;
    if (q->has_after)
        after = q->after.len > 0 ? kw_str_of_view(kc_view(&q->after)) : KW_STR("");
    group_shard_stats(groups, &stats);
    ret->groups = kb_arena_calloc(arena, stats.groups, sizeof(void *));
    KC_SET(ret, more_groups, group_shard_export(groups, after, arena, take_group, &page));
    return node_partition_shard(p);
}
