/* Group offsets for a point in time (rule 17.9). The time of a commit would not do: its
 * transaction, or the results that it stands for, may lie beyond the restored end. */
#include <stdlib.h>

#include "broker/features/restore/private.h"
#include "proto/base/quote.h"

/* One offset of a group, in one of the two backups. */
struct row {
    const Kvorum__BackupGroup *group;
    const Kvorum__BackupGroup__Topic *topic;
    int32_t partition;
    int64_t offset;
    ProtobufCBinaryData metadata;
    bool in_baseline;
};

struct rows {
    struct row *items;
    size_t count, capacity;
};

static void add_rows(struct rows *rows, const Kvorum__BackupIndex *index, bool in_baseline)
{
    for (size_t i = 0; i < index->n_groups; i++) {
        const Kvorum__BackupGroup *g = index->groups[i];
        for (size_t k = 0; k < g->n_topics; k++) {
            const Kvorum__BackupGroup__Topic *t = g->topics[k];
            for (size_t p = 0; p < t->n_partitions; p++) {
                kb_array_reserve(rows->items, rows->count, rows->capacity);
                rows->items[rows->count++] = (struct row){
                    g, t, t->partitions[p], t->offsets[p], t->metadata[p], in_baseline};
            }
        }
    }
}

static int bytes_order(const ProtobufCBinaryData *a, const ProtobufCBinaryData *b)
{
    if (a->len != b->len)
        return a->len < b->len ? -1 : 1;
    return a->len > 0 ? memcmp(a->data, b->data, a->len) : 0;
}

static int group_order(const struct row *a, const struct row *b)
{
    int order = bytes_order(&a->group->id, &b->group->id);
    return order != 0 ? order : a->group->share - b->group->share;
}

static int partition_order(const struct row *a, const struct row *b)
{
    int order = group_order(a, b);
    order = order != 0 ? order : bytes_order(&a->topic->topic_id, &b->topic->topic_id);
    return order != 0 ? order : a->partition - b->partition;
}

static int row_order(const void *left, const void *right)
{
    const struct row *a = left;
    const struct row *b = right;
    int order = partition_order(a, b);
    return order != 0 ? order : b->in_baseline - a->in_baseline;
}

/* Leaves one row for each partition of a group. A lower offset in the later backup is a reset,
 * which may have come before the point in time. */
static void keep_lowest(struct rows *rows)
{
    size_t kept = 0;
    qsort(rows->items, rows->count, sizeof(*rows->items), row_order);
    for (size_t i = 0; i < rows->count; i++) {
        struct row row = rows->items[i];
        if (kept == 0 || partition_order(&rows->items[kept - 1], &row) != 0) {
            row.offset = row.in_baseline ? row.offset : 0;
            row.metadata.len = row.in_baseline ? row.metadata.len : 0;
            rows->items[kept++] = row;
        } else if (row.offset < rows->items[kept - 1].offset) {
            rows->items[kept - 1].offset = row.offset;
            rows->items[kept - 1].metadata = row.metadata;
        }
    }
    rows->count = kept;
}

static Kvorum__BackupGroup *group_new(struct restore_ends *all, const struct row *rows,
                                      size_t count)
{
    struct kb_arena *arena = &all->task.scratch;
    Kvorum__BackupGroup g = KVORUM__BACKUP_GROUP__INIT;
    Kvorum__BackupGroup__Topic *t = NULL;
    kb_arena_reset(arena);
    KC_SET(&g, id, rows->group->id);
    KC_SET(&g, share, rows->group->share);
    for (const struct row *row = rows; row < rows + count; row++) {
        if (t == NULL || bytes_order(&t->topic_id, &row->topic->topic_id) != 0) {
            t = kb_arena_new(arena, Kvorum__BackupGroup__Topic);
            kvorum__backup_group__topic__init(t);
            KC_SET(t, topic_id, row->topic->topic_id);
            *NODE_PUSH(arena, g.topics, g.n_topics) = t;
        }
        *NODE_PUSH(arena, t->partitions, t->n_partitions) = row->partition;
        *NODE_PUSH(arena, t->offsets, t->n_offsets) = row->offset;
        *NODE_PUSH(arena, t->metadata, t->n_metadata) = row->metadata;
    }
    return backup_index_clone(all->index, &g.base);
}

static void note_repeats(struct restore_ends *all, const struct rows *rows)
{
    const char *name = all->options.topic;
    const Kvorum__BackupTopic *only = name != NULL ? backup_index_topic(all->index->contents, name)
                                                   : NULL;
    const struct row *last = NULL;
    size_t restarting = 0;
    bool rewound = false;
    for (const struct row *row = rows->items; row < rows->items + rows->count; row++) {
        if (only != NULL && bytes_order(&only->topic_id, &row->topic->topic_id) != 0)
            continue;
        rewound |= row->in_baseline;
        if (!row->in_baseline && (last == NULL || group_order(last, row) != 0)) {
            last = row;
            restarting++;
        }
    }
    if (rewound && all->baseline != NULL)
        restore_note(all->index, false, "groups",
                     "Group offsets come from backup %s, the last one before --until. The groups "
                     "repeat what they processed after it.",
                     all->baseline->contents->summary->id);
    if (last != NULL)
        restore_note(all->index, false, "groups",
                     "%zu group(s), such as %s, repeat partitions from the first record, because "
                     "no backup from before --until has their offsets.",
                     restarting,
                     KB_QUOTE_BYTES(import_str_of(&last->group->id).data,
                                    import_str_of(&last->group->id).size));
}

void restore_rewind_groups(struct restore_ends *all)
{
    Kvorum__BackupIndex *index = restore_contents(all->index);
    struct rows rows = {0};
    size_t groups_max = index->n_groups;
    add_rows(&rows, index, false);
    if (all->baseline != NULL) {
        add_rows(&rows, all->baseline->contents, true);
        groups_max += all->baseline->contents->n_groups;
    }
    if (rows.items == NULL)
        return;
    keep_lowest(&rows);
    note_repeats(all, &rows);
    index->groups = backup_index_alloc(all->index, groups_max * sizeof(void *));
    index->n_groups = 0;
    for (size_t first = 0, i = 1; i <= rows.count; i++) {
        if (i < rows.count && group_order(&rows.items[first], &rows.items[i]) == 0)
            continue;
        index->groups[index->n_groups++] = group_new(all, rows.items + first, i - first);
        first = i;
    }
    (void)kb_free(rows.items);
}
