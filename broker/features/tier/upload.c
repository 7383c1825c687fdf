/* One change of a partition's manifest: load it, drop what is deleted or expired, add at most one
 * object, and store it under a new name. task.c then commits it (rule 15.1). A repair takes the
 * place of the two steps in the middle. */
#include <stdio.h>

#include "broker/node/partition/log_start.h"
#include "broker/node/partition/deletable.h"
#include "broker/node/partition/partition.h"
#include "broker/features/tier/copy.h"
#include "broker/features/tier/heal_private.h"
#include "broker/features/tier/label.h"
#include "broker/features/tier/load.h"
#include "broker/features/tier/task_private.h"
#include "proto/base/mutant.h"

enum { FIRST_PAGE_ENTRIES = 4, UPLOADS_SHIFT = 40 };

struct tier_upload {
    struct node_task task;
    struct tier_task *owner;
    struct tier_name name;     /* the latest that it has chosen, but for the kind */
    char base[TIER_NAME_SIZE]; /* the committed manifest that it changes; "" = none */
    struct tier_manifest manifest;
    bool changed;
    bool keeps_page;          /* the first entry is a page that cannot be read */
    int64_t copy_to;          /* of the copy in progress */
    struct tier_entry object; /* the object that the upload adds; its name is "" without one */
    char stored_name[TIER_NAME_SIZE];
    bool stored;
};

static void release(struct node_task *t)
{
    struct tier_upload *u = (struct tier_upload *)t;
    tier_manifest_release(&u->manifest);
}

static void finish(struct tier_upload *u, const char *why)
{
    struct tier_task *t = u->owner;
    tier_task_end_work(t, why);
    tier_task_continue(t);
}

static void format_name(const struct tier_upload *u, enum tier_kind kind, char ret[TIER_NAME_SIZE])
{
    struct tier_name name = u->name;
    name.kind = kind;
    tier_name_format(&name, ret);
}

/* A later name sorts higher, so that a recovery or a rebuild can tell which one counted. */
static uint64_t next_random(struct tier_task *t)
{
    return (uint64_t)++t->uploads << UPLOADS_SHIFT |
           kb_env_random_u64(t->task.node->env) >> (64 - UPLOADS_SHIFT);
}

void tier_upload_new_name(struct tier_upload *u, enum tier_kind kind, char ret[TIER_NAME_SIZE])
{
    u->name.random = next_random(u->owner);
    u->owner->used_sequence = u->name.sequence;
    format_name(u, kind, ret);
}

static bool continues(const struct tier_upload *u, const struct meta_partition *m)
{
    const char *committed = meta_tier_state(m)->manifest;
    return meta_topic_is_tiered(m->topic) &&
           strcmp(committed != NULL ? committed : "", u->base) == 0;
}

/* Ends the upload and returns NULL unless it can still be committed. */
static struct node_partition *partition_of(struct tier_upload *u, const struct meta_tier **ret)
{
    struct node_partition *p = tier_task_partition(u->owner);
    if (p == NULL || !continues(u, tier_task_metadata(u->owner))) {
        finish(u, NULL);
        return NULL;
    }
    *ret = meta_tier_state(tier_task_metadata(u->owner));
    return p;
}

/* ---- storing the manifest ---- */

static void put(struct tier_upload *u, const char *name, struct kb_buf *bytes, kb_bucket_fn *fn)
{
    struct kb_chain chain = {0};
    kb_chain_add_copy(&chain, bytes->data, bytes->size);
    kb_buf_release(bytes);
    node_task_put(&u->task, name, &chain, fn, u);
}

static void on_manifest_put(void *arg, const struct kb_bucket_result *r)
{
    struct tier_upload *u = arg;
    u->stored = r->status == KB_BUCKET_OK;
    if (u->stored)
        tier_task_continue(u->owner);
    else
        finish(u, r->why);
}

static void put_manifest(struct tier_upload *u)
{
    struct kb_buf bytes = {0};
    struct kb_buf label = {0};
    const struct meta_topic *topic = meta_image_topic_by_id(u->task.node->image, &u->name.topic_id);
    if (topic != NULL)
        node_tier_label(u->task.node, topic, &label);
    format_name(u, TIER_KIND_MANIFEST, u->stored_name);
    tier_manifest_format_labelled(&u->manifest, u->stored_name, kb_view_of(label.data, label.size),
                                  &bytes);
    kb_buf_release(&label);
    put(u, u->stored_name, &bytes, on_manifest_put);
}

static void store(struct tier_upload *u);

static void on_page_put(void *arg, const struct kb_bucket_result *r)
{
    struct tier_upload *u = arg;
    if (r->status == KB_BUCKET_OK)
        store(u);
    else
        finish(u, r->why);
}

/* Pages grow with their number, so that a manifest stays small at every length of the history. */
static size_t page_entries(const struct tier_manifest *m)
{
    size_t entries = FIRST_PAGE_ENTRIES;
    for (size_t i = 0; i < m->count && entries < TIER_PAGE_ENTRIES; i++)
        entries += m->entries[i].is_page ? FIRST_PAGE_ENTRIES : 0;
    return entries;
}

static void store(struct tier_upload *u)
{
    struct kb_buf bytes = {0};
    char name[TIER_NAME_SIZE];
    size_t entries = page_entries(&u->manifest);
    if (!u->changed) {
        if (u->manifest.count > 0)
            u->owner->oldest = tier_oldest_of(&u->manifest.entries[0]);
        finish(u, NULL);
    } else if (tier_manifest_page_due(&u->manifest, entries)) {
        tier_upload_new_name(u, TIER_KIND_PAGE, name);
        tier_manifest_make_page(&u->manifest, entries, name, &bytes);
        put(u, name, &bytes, on_page_put);
    } else {
        put_manifest(u);
    }
}

/* ---- the new object ---- */

static void on_copied(void *arg, int result, const struct tier_entry *entry, const char *why)
{
    struct tier_upload *u = arg;
    if (result == 0) {
        u->object = *entry;
        u->changed = true;
        tier_manifest_append(&u->manifest, entry);
    } else if (result == -KB_ENOENT) {
        u->owner->gap_end = u->copy_to;
    } else {
        finish(u, result == -KB_ECLOSED ? NULL : why);
        return;
    }
    store(u);
}

/* False if nothing is due. */
static bool copy_due(struct tier_upload *u, struct node_partition *p,
                     const struct meta_tier *record)
{
    char name[TIER_NAME_SIZE];
    struct tier_due due = tier_due_upload(p, record);
    if (due.to <= due.from || due.to <= u->owner->gap_end)
        return false;
    KB_ASSERT(record->manifest == NULL || due.from == record->end_offset);
    format_name(u, TIER_KIND_OBJECT, name);
    if (due.from < node_partition_local_start(p))
        kb_log_rate_warn(
            &node_partition_node(p)->tier->rate, node_now(node_partition_node(p)), "tier",
            "event=records_missing tp=%s from=%lld to=%lld reason=\"they were "
            "removed from the disk before their upload\"",
            node_partition_name(p), (long long)due.from, (long long)node_partition_local_start(p));
    u->copy_to = due.to;
    u->owner->used_sequence = u->name.sequence;
    node_tier_copy(&u->task, p, name, due.from, due.to, on_copied, u);
    return true;
}

/* ---- the old objects ---- */

static void trim(struct tier_upload *u);

static void on_page(void *arg, int result, struct tier_manifest *page)
{
    struct tier_upload *u = arg;
    const struct node_referrer by = tier_referrer(&u->owner->key);
    if (result == -KB_EIO) {
        finish(u, node_tier_load_why(u->task.node, result));
        return;
    }
    node_findings_note(u->task.node, &by, &u->manifest.entries[0], result);
    /* An unreadable page is kept until it expires as a whole, so that it does not stop the
     * uploads. */
    u->keeps_page = result < 0;
    if (result == 0) {
        node_findings_note_folders(u->task.node, &by, page);
        tier_manifest_expand(&u->manifest, 0, page);
        tier_manifest_release(page);
        u->changed = true;
    }
    trim(u);
}

/* Drops what is below start or has expired, and returns the new start. It stops at a page that must
 * be loaded. */
static int64_t drop_oldest(struct tier_upload *u, const struct node_partition *p,
                           const struct meta_tier *record, int64_t start)
{
    struct tier_manifest *m = &u->manifest;
    while (m->count > 0) {
        const struct tier_entry *e = &m->entries[0];
        if (e->end_offset > start && e->is_page && !u->keeps_page)
            break;
        if (e->end_offset > start &&
            !tier_is_expired(p, record, tier_manifest_total(m).data_bytes, tier_oldest_of(e)))
            break;
        start = e->end_offset > start ? e->end_offset : start;
        tier_manifest_truncate_start(m, e->end_offset);
        u->keeps_page = false;
        u->changed = true;
    }
    return start;
}

static void trim(struct tier_upload *u)
{
    const struct meta_tier *record = NULL;
    struct node_partition *p = partition_of(u, &record);
    if (p == NULL)
        return;
    int64_t old_start = tier_start_offset(p, record);
    int64_t start = drop_oldest(u, p, record, old_start);
    node_assert_deletable(p, NODE_DELETE_TIERED, old_start, start);
    if (start > old_start) {
        kb_log_info("retention", "event=remote_records_expired tp=%s start=%lld",
                    node_partition_name(p), (long long)start);
        node_log_start_delete(p, start);
    }
    if (u->manifest.count == 0) /* the task commits an empty record */
        finish(u, NULL);
    else if (u->manifest.entries[0].is_page && !u->keeps_page)
        node_tier_load_page(&u->task, &u->manifest.entries[0], on_page, u);
    else if (!copy_due(u, p, record))
        store(u);
}

static void on_repaired(void *arg, bool changed, const char *why)
{
    struct tier_upload *u = arg;
    u->changed = changed;
    if (changed)
        store(u);
    else
        finish(u, why);
}

/* result is that of loading the manifest. */
static bool starts_repair(struct tier_upload *u, int result)
{
    struct tier_task *t = u->owner;
    const struct node_referrer by = tier_referrer(&t->key);
    if (result < 0)
        tier_manifest_release(&u->manifest);
    node_findings_note_manifest(t->task.node, &by, u->base, result);
    node_findings_note_folders(t->task.node, &by, &u->manifest);
    const struct meta_scrub_entry *finding = result == 0 ? tier_repair_due(t) : NULL;
    if (finding != NULL || node_tier_is_damage(result))
        tier_repair_start(&u->task, t, finding, &u->manifest, on_repaired, u);
    return !node_task_is_idle(&u->task);
}

static void on_manifest(void *arg, int result, struct tier_manifest *m)
{
    struct tier_upload *u = arg;
    const struct meta_tier *record = NULL;
    struct tier_name base;
    if (result == 0)
        u->manifest = *m;
    if (partition_of(u, &record) == NULL)
        return;
    tier_manifest_truncate_end(&u->manifest, record->end_offset);
    struct tier_entry total = tier_manifest_total(&u->manifest);
    if (result == 0 &&
        (total.end_offset != record->end_offset || total.start_offset > record->start_offset))
        result = -KB_ECORRUPT;
    if (starts_repair(u, result))
        return;
    if (result < 0) {
        finish(u, node_tier_load_why(u->task.node, result));
        return;
    }
    /* The cluster that wrote an inherited manifest may delete it. */
    u->changed = tier_name_parse(u->base, &base) < 0 || base.bootstrap_id != u->name.bootstrap_id;
    trim(u);
}

/* ---- for the task ---- */

struct tier_upload *tier_upload_start(struct tier_task *t, const struct meta_tier *record)
{
    struct node *n = t->task.node;
    struct tier_upload *u = kb_new(struct tier_upload);
    node_task_start(&u->task, &t->task, release);
    u->owner = t;
    u->name = (struct tier_name){
        .bootstrap_id = meta_bucket_folder(n->image),
        .area = TIER_AREA_TIER,
        .topic_id = t->topic_id,
        .partition = t->index,
        .sequence = record->sequence + 1,
        .leader_epoch = t->leader_epoch,
        .random = next_random(t),
    };
    if (record->manifest == NULL)
        return copy_due(u, tier_task_partition(t), record) ? u : node_task_free(u);
    (void)snprintf(u->base, sizeof(u->base), "%s", record->manifest);
    node_tier_load_manifest(&u->task, u->base, on_manifest, u);
    return u;
}

static void note_commit(struct tier_task *t, const struct meta_partition *m)
{
    const struct tier_upload *u = t->upload;
    t->oldest = tier_oldest_of(&u->manifest.entries[0]);
    if (u->object.name[0] == '\0')
        return;
    if (KB_MUTANT("tier-lag-restarts"))
        t->due_ms = 0;
    t->task.node->tier->stats.uploaded_objects++;
    t->task.node->tier->stats.uploaded_bytes += u->object.size_bytes;
    kb_log_debug("tier", "event=uploaded tp=%s-%d start=%lld end=%lld object=%s", m->topic->name,
                 m->index, (long long)u->object.start_offset, (long long)u->object.end_offset,
                 u->object.name);
}

void tier_upload_settle(struct tier_task *t, const struct meta_partition *m)
{
    const struct tier_upload *u = t->upload;
    const struct meta_tier *record = meta_tier_state(m);
    const struct node_partition *p = tier_task_partition(t);
    if (u->stored && record->manifest != NULL && strcmp(record->manifest, u->stored_name) == 0) {
        note_commit(t, m);
        tier_task_end_work(t, NULL);
        return;
    }
    bool is_deleted = u->stored && p != NULL && record->sequence >= t->proposed_sequence &&
                      node_partition_log_start(p) >= tier_manifest_total(&u->manifest).end_offset;
    if (is_deleted || !continues(u, m))
        tier_task_end_work(t, NULL);
}

bool tier_upload_is_stored(const struct tier_upload *u, struct meta_tier *ret,
                           int64_t *ret_appended_from)
{
    if (u == NULL || !u->stored)
        return false;
    struct tier_entry total = tier_manifest_total(&u->manifest);
    *ret = tier_record_of(&total, u->stored_name);
    *ret_appended_from = u->object.name[0] != '\0' ? u->object.start_offset : -1;
    return true;
}
