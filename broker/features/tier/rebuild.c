/* Finds the objects that a lost manifest or page has listed (rule 15.17).
 *
 * A folder also has abandoned uploads and replaced objects. Each of them overlaps an object with a
 * later name. So the footers are read from the latest name down, and the first claim on an offset
 * wins. */
#include <stdlib.h>

#include "broker/node/partition/remote.h"
#include "broker/features/tier/heal_private.h"
#include "broker/features/tier/load.h"
#include "proto/base/mutant.h"

struct candidate {
    struct tier_name name;
    uint64_t size_bytes;
    int64_t modified_ms;
};

struct tier_rebuild {
    struct node_task task;
    struct tier_task *owner;
    struct tier_entry lost;
    bool is_first;
    tier_rebuild_fn *fn;
    void *arg;
    /* Each with the offset up to which its history is this partition's. The newest is first. */
    struct tier_entry *folders;
    size_t folders_count, folders_capacity, folder;
    struct candidate *candidates; /* of that folder; the latest is last */
    size_t count, capacity;
    struct tier_entry *found; /* by falling offset */
    size_t found_count, found_capacity;
    int64_t found_offsets;
    struct tier_entry covering; /* covering.end_offset is 0 if there is no such object */
};

static void release(struct node_task *t)
{
    struct tier_rebuild *r = (struct tier_rebuild *)t;
    (void)kb_free(r->folders);
    (void)kb_free(r->candidates);
    (void)kb_free(r->found);
}

static void finish(struct tier_rebuild *r, const struct tier_entry *objects, size_t count,
                   const char *why)
{
    node_task_complete(&r->task);
    r->fn(r->arg, objects, count, why);
    (void)node_task_free(r);
}

static void succeed(struct tier_rebuild *r)
{
    for (size_t i = 0; i < r->found_count / 2; i++) {
        const struct tier_entry e = r->found[i];
        r->found[i] = r->found[r->found_count - 1 - i];
        r->found[r->found_count - 1 - i] = e;
    }
    if (r->found_count == 0 && r->covering.end_offset > 0)
        finish(r, &r->covering, 1, NULL);
    else
        finish(r, r->found, r->found_count, NULL);
}

/* ---- footers ---- */

/* If the committed object is lost too, an abandoned one can take its place, unless an unclean
 * election has discarded its records (rule 1.1). A quorum recovery only estimates the epochs of
 * other folders. */
static bool has_right_epoch(const struct tier_rebuild *r, const struct node_partition *p,
                            const struct tier_entry *e)
{
    int32_t epoch = r->folder == 0 ? node_partition_epoch_at(p, e->end_offset - 1) : -1;
    if (e->end_offset == r->lost.end_offset && r->lost.last_epoch >= 0)
        epoch = r->lost.last_epoch;
    return epoch < 0 || epoch == e->last_epoch || KB_MUTANT("tier-rebuild-ignores-epochs");
}

static bool is_in_range(const struct tier_rebuild *r, const struct tier_entry *e)
{
    return e->end_offset > r->lost.start_offset && e->end_offset <= r->lost.end_offset &&
           e->end_offset <= r->folders[r->folder].end_offset &&
           (r->is_first || e->start_offset >= r->lost.start_offset);
}

/* As a lost object does whose last records were uploaded again. */
static bool covers(const struct tier_rebuild *r, const struct tier_entry *e)
{
    return e->start_offset <= r->lost.start_offset && e->end_offset > r->lost.end_offset &&
           e->end_offset <= r->folders[r->folder].end_offset &&
           e->end_offset <= meta_tier_state(tier_task_metadata(r->owner))->end_offset;
}

static void claim(struct tier_rebuild *r, const struct tier_entry *e)
{
    size_t at = r->found_count;
    while (at > 0 && r->found[at - 1].end_offset <= e->start_offset)
        at--;
    if (at > 0 && r->found[at - 1].start_offset < e->end_offset)
        return;
    kb_array_reserve(r->found, r->found_count, r->found_capacity);
    memmove(&r->found[at + 1], &r->found[at], (r->found_count++ - at) * sizeof(*e));
    r->found[at] = *e;
    r->found_offsets += e->end_offset - (e->start_offset > r->lost.start_offset
                                             ? e->start_offset
                                             : r->lost.start_offset);
}

static void list(struct tier_rebuild *r, const char *token);
static void read_next(struct tier_rebuild *r);

static void on_entry(void *arg, int result, const struct tier_entry *e)
{
    struct tier_rebuild *r = arg;
    const struct node_partition *p = tier_task_partition(r->owner);
    if (p == NULL || (result < 0 && !node_tier_is_damage(result))) {
        finish(r, NULL, 0,
               p == NULL ? "this broker no longer leads the partition"
                         : node_tier_load_why(node_partition_node(p), result));
        return;
    }
    if (result == 0 && is_in_range(r, e) && has_right_epoch(r, p, e))
        claim(r, e);
    if (result == 0 && r->covering.end_offset == 0 && covers(r, e) && has_right_epoch(r, p, e))
        r->covering = *e;
    read_next(r);
}

static void read_next(struct tier_rebuild *r)
{
    if (r->found_offsets == r->lost.end_offset - r->lost.start_offset ||
        (r->count == 0 && r->folder + 1 == r->folders_count)) {
        succeed(r);
    } else if (r->count == 0) {
        r->folder++;
        list(r, NULL);
    } else {
        const struct candidate *c = &r->candidates[--r->count];
        struct tier_entry e = {.size_bytes = c->size_bytes, .created_ms = c->modified_ms};
        tier_name_format(&c->name, e.name);
        node_tier_load_entry(&r->task, &e, on_entry, r);
    }
}

/* ---- folders ---- */

static int candidate_order(const void *a, const void *b)
{
    return tier_name_order(&((const struct candidate *)a)->name,
                           &((const struct candidate *)b)->name);
}

static void on_listed(void *arg, const struct kb_bucket_result *result)
{
    struct tier_rebuild *r = arg;
    const char *folder = r->folders[r->folder].name;
    struct tier_name lost;
    struct tier_name name;
    /* What was written after the lost file was not in it, and may be garbage. */
    bool has_lost = strncmp(r->lost.name, folder, strlen(folder)) == 0 &&
                    tier_name_parse(r->lost.name, &lost) == 0;
    if (result->status != KB_BUCKET_OK) {
        finish(r, NULL, 0, result->why);
        return;
    }
    for (size_t i = 0; i < result->entries_count; i++) {
        const struct kb_bucket_entry *e = &result->entries[i];
        if (tier_name_parse(e->key, &name) < 0 || name.kind != TIER_KIND_OBJECT ||
            (has_lost && tier_name_order(&name, &lost) > 0))
            continue;
        kb_array_reserve(r->candidates, r->count, r->capacity);
        r->candidates[r->count++] = (struct candidate){name, e->size, e->modified_wall_ms};
    }
    if (result->next != NULL) {
        list(r, result->next);
        return;
    }
    if (r->count > 0)
        qsort(r->candidates, r->count, sizeof(*r->candidates), candidate_order);
    read_next(r);
}

static void list(struct tier_rebuild *r, const char *token)
{
    node_task_list(&r->task, r->folders[r->folder].name, false, token, on_listed, r);
}

static void add_folder(struct tier_rebuild *r, const char *name, int64_t end_offset)
{
    for (size_t i = 0; i < r->folders_count; i++) {
        if (strcmp(r->folders[i].name, name) == 0 && r->folders[i].end_offset >= end_offset)
            return;
    }
    kb_array_reserve(r->folders, r->folders_count, r->folders_capacity);
    size_t at = r->folders_count++;
    for (; at > 0 && r->folders[at - 1].end_offset < end_offset; at--)
        r->folders[at] = r->folders[at - 1];
    r->folders[at] = node_finding_entry(name, 0, end_offset);
}

/* An inherited manifest may be a backup's, whose objects are in the tier area beside it. That
 * folder is recorded, since the new manifest may not name it. */
static void add_folder_of_lost(struct tier_rebuild *r, const struct node_referrer *by)
{
    struct tier_entry e = r->lost;
    struct tier_name name;
    if (tier_name_parse(e.name, &name) < 0)
        return;
    name.area = TIER_AREA_TIER;
    tier_name_format(&name, e.name);
    node_findings_note_folders(r->task.node, by,
                               &(struct tier_manifest){.entries = &e, .count = 1});
    tier_name_prefix(&name, TIER_NAME_PARTITION, e.name);
    add_folder(r, e.name, e.end_offset);
}

void tier_rebuild_start(struct node_task *parent, struct tier_task *t,
                        const struct tier_entry *lost, bool is_first, tier_rebuild_fn *fn,
                        void *arg)
{
    const struct node_referrer by = tier_referrer(&t->key);
    const struct meta_scrub_entry *others = NULL;
    size_t count = meta_scrub_of_partition(node_findings(t->task.node), META_SCRUB_FOLDERS,
                                           &t->topic_id, t->index, &others);
    char own[TIER_NAME_SIZE];
    struct tier_rebuild *r = kb_new(struct tier_rebuild);
    *r = (struct tier_rebuild){
        .owner = t, .lost = *lost, .is_first = is_first, .fn = fn, .arg = arg};
    node_task_start(&r->task, parent, release);
    tier_own_folder(t->task.node, &by, own);
    add_folder(r, own, INT64_MAX);
    for (size_t i = 0; i < count; i++) {
        if (others[i].end_offset > lost->start_offset)
            add_folder(r, others[i].name, others[i].end_offset);
    }
    add_folder_of_lost(r, &by);
    list(r, NULL);
}
