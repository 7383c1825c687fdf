/* The bucket alone says how far the removal is. The index goes first, which ends the backup. Then
 * go the objects that no remaining backup pins, and last the summary, by which it is listed. */
#include "broker/features/backup/former.h"

#include <stdlib.h>

#include "broker/features/backup/private.h"
#include "broker/features/tier/folder_listing.h"
#include "broker/features/tier/identity.h"
#include "broker/features/tier/load.h"
#include "broker/features/tier/purge.h"
#include "replication/tier/pins.h"

enum { STEP_MS = 5000 }; /* from its first deletion of an object on */

struct node_backup_former {
    struct node_task task;
    struct meta_backup_id id;
    node_backup_former_fn *fn;
    void *arg;
    struct meta_backup_key *files; /* of the whole catalog, in backup_key_order */
    size_t files_count, files_capacity, next_file;
    struct meta_backup_key loading;
    struct tier_pins pins; /* of the backups that remain */
    size_t charged_bytes;
    enum { INDEXES, OBJECTS, MARKERS, PINS, SUMMARIES } part; /* being deleted */
    uint64_t deadline_ms;                                     /* 0: none yet */
};

static void release(struct node_task *t)
{
    struct node_backup_former *f = (struct node_backup_former *)t;
    kb_budget_give(&f->task.node->background_budget, f->charged_bytes);
    tier_pins_release(&f->pins);
    (void)kb_free(f->files);
}

static void end_step(struct node_backup_former *f, enum kw_error error, const char *why, bool more)
{
    node_task_complete(&f->task);
    f->fn(f->arg, error, why, more);
    (void)node_task_free(f);
}

static void bucket_failed(struct node_backup_former *f, const char *why)
{
    end_step(f, KW_KAFKA_STORAGE_ERROR,
             kb_arena_printf(&f->task.arena,
                             "A request to the bucket has failed: %s. Repeat the command.", why),
             false);
}

static bool has_file(const struct node_backup_former *f, struct meta_backup_id id,
                     enum meta_backup_file file)
{
    const struct meta_backup_key key = {.id = id, .file = file};
    return f->files_count > 0 &&
           bsearch(&key, f->files, f->files_count, sizeof(key), backup_key_order) != NULL;
}

static bool remains(const struct node_backup_former *f, struct meta_backup_id id)
{
    return id.sequence != f->id.sequence && has_file(f, id, META_BACKUP_SUMMARY) &&
           has_file(f, id, META_BACKUP_INDEX);
}

/* ---- deleting ---- */

static void purge(struct node_backup_former *f);
static void load_next(struct node_backup_former *f);

static bool is_garbage(const struct node_backup_former *f, const char *key)
{
    static const enum meta_backup_file files[] = {[INDEXES] = META_BACKUP_INDEX,
                                                  [PINS] = META_BACKUP_PINS,
                                                  [SUMMARIES] = META_BACKUP_SUMMARY};
    struct meta_backup_key file;
    if (f->part == OBJECTS)
        return tier_name_parse(key, &(struct tier_name){0}) == 0 && !tier_pins_hold(&f->pins, key);
    /* The folder no longer matches the metadata that names its marker (rule 15.19). */
    if (f->part == MARKERS)
        return tier_marker_parse(key, &(struct meta_folder_marker){0}) == 0;
    /* The files of failed attempts go too, but none that has appeared since the first listing. */
    return meta_backup_key_parse(key, &file) == 0 && file.file == files[f->part] &&
           has_file(f, file.id, file.file) && !remains(f, file.id);
}

static enum node_purge_verdict judge(struct node_task *t, const char *key)
{
    struct node_backup_former *f = (struct node_backup_former *)t;
    if (!is_garbage(f, key))
        return NODE_PURGE_KEEP;
    if (f->part == OBJECTS && f->deadline_ms == 0)
        f->deadline_ms = node_now(t->node) + STEP_MS;
    return f->part == OBJECTS && node_now(t->node) >= f->deadline_ms ? NODE_PURGE_STOP
                                                                     : NODE_PURGE_DELETE;
}

static void on_purged(struct node_task *t, const struct node_purge_result *r)
{
    struct node_backup_former *f = (struct node_backup_former *)t;
    if (r->why != NULL)
        bucket_failed(f, r->why);
    else if (r->stopped || f->part == SUMMARIES)
        end_step(f, KW_NONE, NULL, r->stopped);
    else if (++f->part == OBJECTS)
        load_next(f);
    else
        purge(f);
}

/* The tier's objects stay, because tiered topics still refer to them (rule 15.8). */
static void purge(struct node_backup_former *f)
{
    const struct tier_name area = {.bootstrap_id = f->id.bootstrap_id, .area = TIER_AREA_BACKUP};
    char prefix[TIER_NAME_SIZE];
    if (f->part == OBJECTS)
        tier_name_prefix(&area, TIER_NAME_AREA, prefix);
    else if (f->part == MARKERS)
        tier_marker_prefix(f->id.bootstrap_id, prefix);
    else
        meta_backup_key_prefix(f->id.bootstrap_id, prefix);
    node_purge(&f->task,
               &(struct node_purge_options){.prefix = prefix, .judge = judge, .done = on_purged});
}

/* ---- what remains ---- */

/* A summary names the attempt whose pins count. */
static int take_file(struct node_backup_former *f, struct kb_view bytes, const char *key)
{
    Kvorum__BackupSummary *summary = NULL;
    struct kb_arena arena;
    if (f->loading.file == META_BACKUP_PINS)
        return tier_pins_merge(&f->pins, bytes, key);
    kb_arena_init(&arena, backup_index_memory_bytes(f->task.node));
    int result = backup_summary_parse(bytes, f->loading.id, &arena, &summary);
    f->loading.attempt = result == 0 ? summary->attempt : 0;
    kb_arena_release(&arena);
    return result;
}

static void on_file(void *arg, const struct kb_bucket_result *r)
{
    struct node_backup_former *f = arg;
    char key[META_BACKUP_KEY_SIZE];
    int result = backup_get_result(r);
    if (result == -KB_EIO) {
        bucket_failed(f, r->why);
        return;
    }
    meta_backup_key_format(&f->loading, key);
    if (result == 0)
        result = take_file(f, kb_view_of(r->block->data, r->block->size), key);
    if (result < 0) {
        char *why = kb_asprintf("Another backup may share its objects, and %s cannot be read: %s. "
                                "If a repeat fails too, remove that backup first.",
                                key, node_tier_load_why(f->task.node, result));
        end_step(f, KW_CORRUPT_MESSAGE, why, false);
        (void)kb_free(why);
    } else if (f->loading.file == META_BACKUP_SUMMARY) {
        f->loading.file = META_BACKUP_PINS;
        backup_get_file(&f->task, &f->loading, on_file, f);
    } else {
        kb_budget_give(&f->task.node->background_budget, f->charged_bytes);
        f->charged_bytes = f->pins.hashes.size;
        kb_budget_charge(&f->task.node->background_budget, f->charged_bytes);
        load_next(f);
    }
}

static void load_next(struct node_backup_former *f)
{
    while (f->next_file < f->files_count) {
        f->loading = f->files[f->next_file++];
        if (f->loading.file == META_BACKUP_SUMMARY && remains(f, f->loading.id)) {
            backup_get_file(&f->task, &f->loading, on_file, f);
            return;
        }
    }
    purge(f);
}

/* ---- the catalog ---- */

static void list_catalog(struct node_backup_former *f, const char *token);

static void on_catalog(void *arg, const struct kb_bucket_result *r)
{
    struct node_backup_former *f = arg;
    if (r->status != KB_BUCKET_OK) {
        bucket_failed(f, r->why);
        return;
    }
    for (size_t i = 0; i < r->entries_count; i++) {
        kb_array_reserve(f->files, f->files_count, f->files_capacity);
        f->files_count += meta_backup_key_parse(r->entries[i].key, &f->files[f->files_count]) == 0;
    }
    if (r->next != NULL) {
        list_catalog(f, r->next);
        return;
    }
    if (f->files_count > 0)
        qsort(f->files, f->files_count, sizeof(*f->files), backup_key_order);
    if (!has_file(f, f->id, META_BACKUP_SUMMARY)) {
        end_step(f, KW_RESOURCE_NOT_FOUND, META_BACKUP_NOT_FOUND, false);
        return;
    }
    purge(f);
}

static void list_catalog(struct node_backup_former *f, const char *token)
{
    char prefix[META_BACKUP_KEY_SIZE];
    meta_backup_key_prefix(f->id.bootstrap_id, prefix);
    node_task_list(&f->task, prefix, false, token, on_catalog, f);
}

static void begin(struct node_task *t)
{
    struct node_backup_former *f = (struct node_backup_former *)t;
    const char *why = NULL;
    int result = node_tier_bucket_check(f->task.node, &why);
    if (result == -KB_EAGAIN)
        node_task_after(&f->task, NODE_TICK_MS, begin);
    else if (result < 0)
        end_step(f, KW_KAFKA_STORAGE_ERROR, why, false);
    else
        list_catalog(f, NULL);
}

struct node_backup_former *node_backup_former_remove(struct node_task *parent,
                                                     struct meta_backup_id id,
                                                     node_backup_former_fn *fn, void *arg)
{
    struct node_backup_former *f = kb_new(struct node_backup_former);
    KB_ASSERT(meta_backup_is_former(parent->node->image, id.bootstrap_id));
    *f = (struct node_backup_former){.id = id, .fn = fn, .arg = arg};
    node_backup_catalog_free(parent->node); /* the catalog may hold this backup's index */
    node_task_start(&f->task, parent, release);
    node_task_after(&f->task, 0, begin);
    return f;
}
