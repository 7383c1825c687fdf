/* The bucket alone says how far the removal is. The index goes first, which ends the backup. Then
 * go the objects that no remaining backup pins, and last the summary, by which it is listed. */
#include "broker/node/backup/former.h"

#include <stdlib.h>

#include "broker/node/backup/private.h"
#include "broker/node/tier/folder_listing.h"
#include "broker/node/tier/identity.h"
#include "broker/node/tier/load.h"
#include "replication/tier/pins.h"

enum { STEP_MS = 5000 }; /* from its first deletion of an object on */

struct node_backup_former {
    struct node *node;
    struct meta_backup_id id;
    node_backup_former_fn *fn;
    void *arg;
    struct kb_timer *timer;
    struct kb_bucket_call *call;
    struct meta_backup_key *files; /* of the whole catalog, in backup_key_order */
    size_t files_count, files_capacity, next_file;
    struct meta_backup_key loading;
    struct tier_pins pins; /* of the backups that remain */
    size_t charged_bytes;
    char *token;           /* of the next page of objects */
    struct kb_buf garbage; /* keys, each with its NUL */
    size_t next_garbage;
    void (*then)(struct node_backup_former *f); /* once those are deleted */
    uint64_t deadline_ms;                       /* 0: none yet */
};

struct node_backup_former *node_backup_former_cancel(struct node_backup_former *f)
{
    if (f == NULL)
        return NULL;
    (void)kb_timer_free(f->timer);
    (void)kb_bucket_cancel(f->call);
    kb_budget_give(&f->node->answer_budget, f->charged_bytes);
    tier_pins_release(&f->pins);
    kb_buf_release(&f->garbage);
    (void)kb_free(f->files);
    (void)kb_free(f->token);
    return kb_free(f);
}

static void end_step(struct node_backup_former *f, enum kw_error error, const char *why, bool more)
{
    f->fn(f->arg, error, why, more);
    (void)node_backup_former_cancel(f);
}

/* Returns whether the call has succeeded. If not, f is gone. */
static bool call_ended(struct node_backup_former *f, const struct kb_bucket_result *r)
{
    f->call = NULL;
    if (r->status == KB_BUCKET_OK)
        return true;
    char *why = kb_asprintf("A request to the bucket has failed: %s. Repeat the command.", r->why);
    end_step(f, KW_KAFKA_STORAGE_ERROR, why, false);
    (void)kb_free(why);
    return false;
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

static void delete_next(struct node_backup_former *f);

static void on_deleted(void *arg, const struct kb_bucket_result *r)
{
    struct node_backup_former *f = arg;
    if (!call_ended(f, r))
        return;
    if (f->deadline_ms != 0 && node_now(f->node) >= f->deadline_ms)
        end_step(f, KW_NONE, NULL, true);
    else
        delete_next(f);
}

static void delete_next(struct node_backup_former *f)
{
    if (f->next_garbage == f->garbage.size) {
        f->next_garbage = f->garbage.size = 0;
        f->then(f);
        return;
    }
    const char *key = (const char *)f->garbage.data + f->next_garbage;
    f->next_garbage += strlen(key) + 1;
    f->call = kb_bucket_delete(f->node->env, key, on_deleted, f);
}

/* Of the backups that do not remain, and of their failed attempts. */
static void discard_files(struct node_backup_former *f, enum meta_backup_file file)
{
    char key[META_BACKUP_KEY_SIZE];
    for (size_t i = 0; i < f->files_count; i++) {
        if (f->files[i].file != file || remains(f, f->files[i].id))
            continue;
        meta_backup_key_format(&f->files[i], key);
        kb_buf_append(&f->garbage, key, strlen(key) + 1);
    }
}

static void succeed(struct node_backup_former *f)
{
    end_step(f, KW_NONE, NULL, false);
}

static void delete_summaries(struct node_backup_former *f)
{
    discard_files(f, META_BACKUP_PINS);
    discard_files(f, META_BACKUP_SUMMARY);
    f->deadline_ms = 0;
    f->then = succeed;
    delete_next(f);
}

static void on_markers(void *arg, const struct kb_bucket_result *r)
{
    struct node_backup_former *f = arg;
    if (!call_ended(f, r))
        return;
    for (size_t i = 0; i < r->entries_count; i++) {
        const char *key = r->entries[i].key;
        if (tier_marker_parse(key, &(struct meta_folder_marker){0}) == 0)
            kb_buf_append(&f->garbage, key, strlen(key) + 1);
    }
    delete_summaries(f);
}

/* The folder no longer matches the metadata that names its marker (rule 15.19). */
static void list_markers(struct node_backup_former *f)
{
    char prefix[TIER_NAME_SIZE];
    tier_marker_prefix(f->id.bootstrap_id, prefix);
    f->call = kb_bucket_list(f->node->env, prefix, false, NULL, on_markers, f);
}

static void list_objects(struct node_backup_former *f);

static void on_objects(void *arg, const struct kb_bucket_result *r)
{
    struct node_backup_former *f = arg;
    struct tier_name name;
    if (!call_ended(f, r))
        return;
    for (size_t i = 0; i < r->entries_count; i++) {
        const char *key = r->entries[i].key;
        if (tier_name_parse(key, &name) == 0 && !tier_pins_hold(&f->pins, key))
            kb_buf_append(&f->garbage, key, strlen(key) + 1);
    }
    if (f->deadline_ms == 0 && f->garbage.size > 0)
        f->deadline_ms = node_now(f->node) + STEP_MS;
    (void)kb_free(f->token);
    f->token = r->next != NULL ? kb_strdup(r->next) : NULL;
    f->then = r->next != NULL ? list_objects : list_markers;
    delete_next(f);
}

/* The tier's objects stay, because tiered topics still refer to them (rule 15.8). */
static void list_objects(struct node_backup_former *f)
{
    char prefix[TIER_NAME_SIZE];
    tier_name_prefix(
        &(struct tier_name){.bootstrap_id = f->id.bootstrap_id, .area = TIER_AREA_BACKUP},
        TIER_NAME_AREA, prefix);
    f->call = kb_bucket_list(f->node->env, prefix, false, f->token, on_objects, f);
}

/* ---- what remains ---- */

static void load_next(struct node_backup_former *f);

/* A summary names the attempt whose pins count. */
static int take_file(struct node_backup_former *f, struct kb_view bytes, const char *key)
{
    Kvorum__BackupSummary *summary = NULL;
    struct kb_arena arena;
    if (f->loading.file == META_BACKUP_PINS)
        return tier_pins_merge(&f->pins, bytes, key);
    kb_arena_init(&arena, backup_index_memory_bytes(f->node));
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
    if (result != -KB_ENOENT && !call_ended(f, r))
        return;
    f->call = NULL;
    meta_backup_key_format(&f->loading, key);
    if (result == 0)
        result = take_file(f, kb_view_of(r->block->data, r->block->size), key);
    if (result < 0) {
        char *why = kb_asprintf("Another backup may share its objects, and %s cannot be read: %s. "
                                "If a repeat fails too, remove that backup first.",
                                key, node_tier_load_why(f->node, result));
        end_step(f, KW_CORRUPT_MESSAGE, why, false);
        (void)kb_free(why);
    } else if (f->loading.file == META_BACKUP_SUMMARY) {
        f->loading.file = META_BACKUP_PINS;
        f->call = backup_get_file(f->node, &f->loading, on_file, f);
    } else {
        kb_budget_give(&f->node->answer_budget, f->charged_bytes);
        f->charged_bytes = f->pins.hashes.size;
        kb_budget_charge(&f->node->answer_budget, f->charged_bytes);
        load_next(f);
    }
}

static void load_next(struct node_backup_former *f)
{
    while (f->next_file < f->files_count) {
        f->loading = f->files[f->next_file++];
        if (f->loading.file == META_BACKUP_SUMMARY && remains(f, f->loading.id)) {
            f->call = backup_get_file(f->node, &f->loading, on_file, f);
            return;
        }
    }
    list_objects(f);
}

/* ---- the catalog ---- */

static void list_catalog(struct node_backup_former *f, const char *token);

static void on_catalog(void *arg, const struct kb_bucket_result *r)
{
    struct node_backup_former *f = arg;
    if (!call_ended(f, r))
        return;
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
    discard_files(f, META_BACKUP_INDEX);
    f->then = load_next;
    delete_next(f);
}

static void list_catalog(struct node_backup_former *f, const char *token)
{
    char prefix[META_BACKUP_KEY_SIZE];
    meta_backup_key_prefix(f->id.bootstrap_id, prefix);
    f->call = kb_bucket_list(f->node->env, prefix, false, token, on_catalog, f);
}

static void begin(void *arg)
{
    struct node_backup_former *f = arg;
    const char *why = NULL;
    int result = node_tier_bucket_check(f->node, &why);
    if (result == -KB_EAGAIN)
        kb_timer_arm(f->timer, NODE_TICK_MS);
    else if (result < 0)
        end_step(f, KW_KAFKA_STORAGE_ERROR, why, false);
    else
        list_catalog(f, NULL);
}

struct node_backup_former *node_backup_former_remove(struct node *n, struct meta_backup_id id,
                                                     node_backup_former_fn *fn, void *arg)
{
    struct node_backup_former *f = kb_new(struct node_backup_former);
    KB_ASSERT(meta_backup_is_former(n->image, id.bootstrap_id));
    *f = (struct node_backup_former){.node = n, .id = id, .fn = fn, .arg = arg};
    node_backup_catalog_free(n); /* it may hold this index */
    f->timer = kb_timer_new(n->env, begin, f);
    kb_timer_arm(f->timer, 0);
    return f;
}
