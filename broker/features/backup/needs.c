#include "broker/features/backup/needs.h"

#include <stdlib.h>

#include "broker/features/tier/load.h"
#include "coordinator/metadata/backup/restore.h"
#include "coordinator/metadata/tier/tier.h"
#include "coordinator/metadata/trash.h"
#include "proto/cluster/unpack.h"
#include "replication/tier/placeholder.h"

enum { LOADS_MAX = 16 };

/* A manifest or a page, in the arena. */
struct list {
    struct node_backup_needs *all;
    struct list *next;
    const char *name;
    const struct tier_entry *page;
    int64_t start_offset;
};

struct node_backup_needs {
    struct node_task task;
    node_backup_needs_fn *fn;
    void *arg;
    struct list *waiting;
    size_t loading;
    Kvorum__BackupResponse response;
};

static void finish(struct node_backup_needs *all, enum kw_error error, const char *why)
{
    all->response.error = error;
    all->response.message = kc_str(why);
    node_task_complete(&all->task);
    all->fn(all->arg, &all->response);
    (void)node_task_free(all);
}

/* A name in the bucket and a backup's id both begin with the folder. */
static void note(struct node_backup_needs *all, const char *name)
{
    Kvorum__BackupResponse *r = &all->response;
    uint64_t folder = strtoull(name, NULL, 16);
    for (size_t i = 0; i < r->n_folders; i++) {
        if (r->folders[i] == folder)
            return;
    }
    *NODE_PUSH(&all->task.arena, r->folders, r->n_folders) = folder;
}

static void add(struct node_backup_needs *all, const char *name, const struct tier_entry *page,
                int64_t start_offset)
{
    struct kb_arena *arena = &all->task.arena;
    if (name == NULL)
        return;
    const struct list l = {all, all->waiting, kb_arena_printf(arena, "%s", name),
                           page != NULL ? kb_arena_memdup(arena, page, sizeof(*page)) : NULL,
                           start_offset};
    all->waiting = kb_arena_memdup(arena, &l, sizeof(l));
    note(all, name);
}

static void on_loaded(void *arg, int result, struct tier_manifest *m);

static void advance(struct node_backup_needs *all)
{
    for (; all->waiting != NULL && all->loading < LOADS_MAX; all->loading++) {
        struct list *l = all->waiting;
        all->waiting = l->next;
        if (l->page != NULL)
            node_tier_load_page(&all->task, l->page, on_loaded, l);
        else
            node_tier_load_manifest(&all->task, l->name, on_loaded, l);
    }
    if (all->loading == 0)
        finish(all, KW_NONE, NULL);
}

static void on_loaded(void *arg, int result, struct tier_manifest *m)
{
    const struct list *l = arg;
    struct node_backup_needs *all = l->all;
    all->loading--;
    if (result < 0) {
        finish(all, KW_KAFKA_STORAGE_ERROR,
               kb_arena_printf(&all->task.arena, "%s: %s",
                               l->page != NULL ? tier_entry_label(l->page) : l->name,
                               node_tier_load_why(all->task.node, result)));
        return;
    }
    for (size_t i = tier_manifest_find(m, l->start_offset); i < m->count; i++) {
        if (m->entries[i].is_page)
            add(all, m->entries[i].name, &m->entries[i], l->start_offset);
        else
            note(all, m->entries[i].name);
    }
    tier_manifest_release(m);
    advance(all);
}

static void on_index(void *arg, enum kw_error error, const char *why, struct backup_index *index)
{
    struct node_backup_needs *all = arg;
    if (error != KW_NONE) {
        finish(all, error, why);
        return;
    }
    note(all, index->contents->summary->id);
    for (size_t i = 0; i < index->contents->n_topics; i++) {
        const Kvorum__BackupTopic *t = index->contents->topics[i];
        for (size_t k = 0; k < t->n_partitions; k++) {
            add(all, t->partitions[k]->manifest, NULL, t->partitions[k]->start_offset);
            add(all, t->partitions[k]->tiered_manifest, NULL, t->partitions[k]->start_offset);
        }
    }
    (void)backup_index_unref(index);
    advance(all);
}

static void add_tiers(struct node_task *task)
{
    struct node_backup_needs *all = (struct node_backup_needs *)task;
    const struct meta_image *image = task->node->image;
    size_t live = meta_image_topics_count(image);
    bool settled = meta_restore_running(image) == NULL;
    for (size_t i = 0; i < live + meta_trash_count(image); i++) {
        const struct meta_topic *t = i < live ? meta_image_topic_at(image, i)
                                              : meta_trash_at(image, i - live);
        for (size_t k = 0; t->tiered != NULL && k < t->tiered->partitions_count; k++) {
            const struct meta_tier *tier = &t->tiered->partitions[k];
            add(all, tier->manifest, NULL, tier->start_offset);
            settled &= tier->recoveries == 0;
        }
    }
    if (settled)
        advance(all);
    else
        finish(
            all, KW_POLICY_VIOLATION,
            "A restore is running, or a tiered topic has had no leader since a quorum recovery.");
}

struct node_backup_needs *node_backup_needs(struct node_task *parent,
                                            const struct meta_backup_id *id,
                                            node_backup_needs_fn *fn, void *arg)
{
    struct node_backup_needs *all = kb_new(struct node_backup_needs);
    *all =
        (struct node_backup_needs){.fn = fn, .arg = arg, .response = KVORUM__BACKUP_RESPONSE__INIT};
    node_task_start(&all->task, parent, NULL);
    if (id != NULL)
        node_backup_load(&all->task, *id, on_index, all);
    else
        node_task_after(&all->task, 0, add_tiers);
    return all;
}
