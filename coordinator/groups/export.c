#include "coordinator/groups/export.h"

#include <stdlib.h>

#include "coordinator/groups/group.h"

static size_t export_topic(const struct group_shard *s, const struct group_topic *t,
                           struct group_mirrored_offset *ret)
{
    struct kw_str name = t->name;
    struct kb_uuid id = {0};
    int32_t partitions = 0;
    size_t count = 0;
    if (!s->options.topic(s->options.topic_arg, &name, &id, &partitions))
        return 0;
    for (size_t i = 0; i < t->count; i++) {
        struct group_offset o = group_offset_at(t, i);
        /* The others belong to a deleted topic of this name. */
        bool current = kb_uuid_is_zero(&o.topic_id) || kb_uuid_equal(&o.topic_id, &id);
        if (current && o.offset >= 0 && o.partition >= 0)
            ret[count++] = (struct group_mirrored_offset){id, o.partition, o.offset, o.metadata};
    }
    return count;
}

static struct group_mirrored export_group(const struct group *g, struct kb_arena *arena)
{
    struct group_mirrored_offset *offsets = kb_arena_new_array(arena, struct group_mirrored_offset,
                                                               g->offsets_count);
    struct group_mirrored ret = {
        .id = g->id, .share = g->type != NULL && g->type->offsets == NULL, .offsets = offsets};
    for (const struct group_topic *t = g->topics; t != NULL; t = t->hh.next)
        ret.offsets_count += export_topic(g->shard, t, offsets + ret.offsets_count);
    return ret;
}

static int id_order(const void *a, const void *b)
{
    return kw_str_compare((*(const struct group *const *)a)->id,
                          (*(const struct group *const *)b)->id);
}

bool group_shard_export(struct group_shard *s, struct kw_str after, struct kb_arena *arena,
                        group_export_fn *fn, void *arg)
{
    const struct group **groups = kb_calloc(HASH_COUNT(s->groups), sizeof(void *));
    size_t count = 0;
    size_t next = 0;
    KB_ASSERT(s->options.topic != NULL);
    for (const struct group *g = s->groups; g != NULL; g = g->hh.next) {
        if (after.data == NULL || kw_str_compare(g->id, after) > 0)
            groups[count++] = g;
    }
    qsort(groups, count, sizeof(void *), id_order);
    for (bool wanted = true; wanted && next < count; next++) {
        const struct group_mirrored g = export_group(groups[next], arena);
        if (g.share || g.offsets_count > 0)
            wanted = fn(arg, &g);
    }
    (void)kb_free(groups);
    return next < count;
}
