/* After a quorum recovery, the lost history may have uploaded and deleted more than the tier record
 * says. Its last manifest replaces the record (rule 15.8). Nothing of that history is deleted. */
#include <stdio.h>

#include "broker/features/tier/findings.h"
#include "broker/features/tier/load.h"
#include "broker/features/tier/task_private.h"
#include "coordinator/metadata/recover.h"

struct tier_adoption {
    struct node_task task;
    struct tier_task *owner;
    size_t history; /* being listed; an index into the previous bootstrap ids */
    /* The latest manifest so far. At first it is the record's, and "" without one. */
    char name[TIER_NAME_SIZE];
    struct tier_name latest, recorded;
    uint64_t sequence_min;
    bool is_newer;
    bool has_objects;  /* the bucket has objects that the record's manifest may have listed */
    bool keeps_record; /* the record's manifest is lost, and will be rebuilt (rule 15.17) */
    struct tier_manifest manifest;
    struct tier_entry *uploads; /* the objects that were named after the record's manifest */
    size_t uploads_count, uploads_capacity;
    struct tier_entry total; /* of the record and the uploads whose footers were read */
    bool done;
};

static void release(struct node_task *t)
{
    struct tier_adoption *a = (struct tier_adoption *)t;
    tier_manifest_release(&a->manifest);
    (void)kb_free(a->uploads);
}

static void fail(struct tier_adoption *a, const char *why)
{
    struct tier_task *t = a->owner;
    tier_task_end_work(t, why);
    tier_task_continue(t);
}

static void succeed(struct tier_adoption *a)
{
    const struct meta_partition *m = tier_task_metadata(a->owner);
    a->done = true;
    if (m != NULL)
        kb_log_warn("tier", "event=tier_recovered tp=%s-%d recorded_end=%lld end=%lld manifest=%s",
                    m->topic->name, m->index, (long long)meta_tier_state(m)->end_offset,
                    (long long)(a->keeps_record ? meta_tier_state(m)->end_offset
                                                : tier_manifest_total(&a->manifest).end_offset),
                    a->name);
    tier_task_continue(a->owner);
}

/* ---- the record ---- */

/* An epoch that seems to begin too early would make consumers see a truncation. So each one begins
 * at the last offset that the manifest proves. */
static void guess_epochs(const struct tier_adoption *a, const struct meta_tier *old,
                         struct log_epochs *ret)
{
    for (size_t i = 0; i < old->epochs_count; i++)
        (void)log_epochs_assign(ret, old->epochs[i], old->epoch_starts[i]);
    for (size_t i = 0; i < a->manifest.count; i++) {
        const struct tier_entry *e = &a->manifest.entries[i];
        if (e->last_epoch >= 0)
            (void)log_epochs_assign(ret, e->last_epoch, e->end_offset - 1);
    }
    if (ret->count > META_TIER_EPOCHS_MAX)
        log_epochs_truncate_start(ret,
                                  ret->entries[ret->count - META_TIER_EPOCHS_MAX].start_offset);
}

void tier_adoption_propose(struct tier_adoption *a)
{
    const struct meta_tier *old = meta_tier_state(tier_task_metadata(a->owner));
    struct log_epochs epochs = {0};
    if (!a->done)
        return;
    if (!a->is_newer)
        tier_manifest_truncate_end(&a->manifest, old->end_offset);
    struct tier_entry total = tier_manifest_total(&a->manifest);
    struct meta_tier record = a->keeps_record ? *old : tier_record_of(&total, a->name);
    record.recoveries = 0;
    if (record.start_offset < old->start_offset)
        record.start_offset = old->start_offset;
    if (record.start_offset >= record.end_offset)
        record = (struct meta_tier){0};
    guess_epochs(a, old, &epochs);
    tier_task_propose(a->owner, &record, &epochs, -1);
    log_epochs_release(&epochs);
}

/* ---- the manifest ---- */

static void on_footer(void *arg, int result, struct tier_footer *f)
{
    struct tier_adoption *a = arg;
    if (result == 0)
        tier_footer_release(f);
    else if (result == -KB_ENOENT)
        tier_manifest_truncate_end(&a->manifest,
                                   a->manifest.entries[a->manifest.count - 1].start_offset);
    if (result == 0 || result == -KB_ENOENT)
        succeed(a);
    else
        fail(a, node_tier_load_why(a->task.node, result));
}

/* The lost history cannot have deleted a manifest or objects in another folder. */
static bool has_inherited(const struct tier_adoption *a)
{
    const struct tier_task *t = a->owner;
    const struct meta_scrub_entry *folders = NULL;
    return a->recorded.bootstrap_id == 0 ||
           meta_scrub_of_partition(node_findings(t->task.node), META_SCRUB_FOLDERS, &t->topic_id,
                                   t->index, &folders) > 0;
}

static void on_folder_listed(void *arg, const struct kb_bucket_result *r)
{
    struct tier_adoption *a = arg;
    a->keeps_record = r->entries_count == 0;
    if (r->status == KB_BUCKET_OK)
        succeed(a);
    else
        fail(a, r->why);
}

/* The lost history may have deleted everything. But only its own folder can show that, and only if
 * this bucket has that folder. */
static void explain_absence(struct tier_adoption *a)
{
    char prefix[TIER_NAME_SIZE];
    a->keeps_record |= a->has_objects || has_inherited(a);
    tier_name_prefix(&a->recorded, TIER_NAME_CLUSTER, prefix);
    if (a->keeps_record)
        succeed(a);
    else
        node_task_list(&a->task, prefix, false, NULL, on_folder_listed, a);
}

/* A rebuild ignores objects with later names than the manifest's, so that name moves up. */
static void add_upload(struct tier_adoption *a, const struct tier_entry *e)
{
    struct tier_entry *total = &a->total;
    struct tier_name name;
    if (tier_name_parse(e->name, &name) == 0 && tier_name_order(&name, &a->latest) > 0) {
        a->latest = name;
        a->latest.kind = TIER_KIND_MANIFEST;
        tier_name_format(&a->latest, a->name);
    }
    if (e->last_epoch > total->last_epoch ||
        (e->last_epoch == total->last_epoch && e->end_offset > total->end_offset)) {
        total->last_epoch = e->last_epoch;
        total->end_offset = e->end_offset;
    }
    if (e->start_offset < total->start_offset)
        total->start_offset = e->start_offset;
    if (e->max_timestamp > total->max_timestamp)
        total->max_timestamp = e->max_timestamp;
    total->data_bytes += e->data_bytes;
    total->object_count++;
}

static void read_uploads(struct tier_adoption *a);

static void on_upload(void *arg, int result, const struct tier_entry *e)
{
    struct tier_adoption *a = arg;
    if (result == 0)
        add_upload(a, e);
    if (result == 0 || node_tier_is_damage(result))
        read_uploads(a);
    else
        fail(a, node_tier_load_why(a->task.node, result));
}

/* Without an intact manifest, the footers show where the history ends. The record then names the
 * lost manifest, and the leader rebuilds it (rule 15.17). */
static void read_uploads(struct tier_adoption *a)
{
    if (a->uploads_count > 0) {
        node_tier_load_entry(&a->task, &a->uploads[--a->uploads_count], on_upload, a);
    } else if (a->total.object_count == 0) {
        explain_absence(a);
    } else {
        a->keeps_record = false;
        a->is_newer = true;
        tier_manifest_append(&a->manifest, &a->total);
        succeed(a);
    }
}

static void on_manifest(void *arg, int result, struct tier_manifest *m)
{
    struct tier_adoption *a = arg;
    if (node_tier_is_damage(result)) {
        a->keeps_record = result == -KB_ECORRUPT;
        read_uploads(a);
        return;
    }
    if (result < 0) {
        char *why = kb_asprintf("%s: %s", a->name, node_tier_load_why(a->task.node, result));
        fail(a, why);
        (void)kb_free(why);
        return;
    }
    a->manifest = *m;
    /* A deposed leader's manifest may have arrived after its object was collected. */
    if (a->is_newer && m->count > 0 && !m->entries[m->count - 1].is_page)
        node_tier_load_footer(&a->task, &m->entries[m->count - 1], on_footer, a);
    else
        succeed(a);
}

/* ---- listing ---- */

/* A leader begins from the last committed manifest, and only its last one can be uncommitted. */
static bool is_later(const struct tier_name *a, const struct tier_name *b)
{
    return tier_name_order(a, b) > 0;
}

static void note_object(struct tier_adoption *a, const struct tier_name *name, uint64_t size_bytes)
{
    if (!is_later(name, &a->recorded)) {
        a->has_objects = true;
    } else if (name->sequence >= a->sequence_min) {
        kb_array_reserve(a->uploads, a->uploads_count, a->uploads_capacity);
        a->uploads[a->uploads_count] = (struct tier_entry){.size_bytes = size_bytes};
        tier_name_format(name, a->uploads[a->uploads_count++].name);
    }
}

static void list(struct tier_adoption *a, const char *token);

static void on_listed(void *arg, const struct kb_bucket_result *r)
{
    struct tier_adoption *a = arg;
    struct node *n = a->task.node;
    const uint64_t *ids = NULL;
    struct tier_name name;
    if (r->status != KB_BUCKET_OK) {
        fail(a, r->why);
        return;
    }
    for (size_t i = 0; i < r->entries_count; i++) {
        if (tier_name_parse(r->entries[i].key, &name) < 0)
            continue;
        if (name.kind == TIER_KIND_OBJECT)
            note_object(a, &name, r->entries[i].size);
        if (name.kind != TIER_KIND_MANIFEST || name.sequence < a->sequence_min ||
            !is_later(&name, &a->latest))
            continue;
        a->latest = name;
        a->is_newer = true;
        tier_name_format(&name, a->name);
    }
    if (r->next != NULL || ++a->history < meta_image_previous_founding_ids(n->image, &ids))
        list(a, r->next);
    else if (a->name[0] != '\0')
        node_tier_load_manifest(&a->task, a->name, on_manifest, a);
    else
        read_uploads(a);
}

static void list(struct tier_adoption *a, const char *token)
{
    const struct tier_task *t = a->owner;
    char folder[TIER_NAME_SIZE];
    const struct tier_name name = {
        .bootstrap_id = meta_history_folder(t->task.node->image, a->history),
        .area = TIER_AREA_TIER,
        .topic_id = t->topic_id,
        .partition = t->index};
    tier_name_prefix(&name, TIER_NAME_PARTITION, folder);
    node_task_list(&a->task, folder, false, token, on_listed, a);
}

struct tier_adoption *tier_adoption_start(struct tier_task *t, const struct meta_tier *record)
{
    struct tier_adoption *a = kb_new(struct tier_adoption);
    const uint64_t *ids = NULL;
    struct tier_name name = {0};
    size_t count = meta_image_previous_founding_ids(t->task.node->image, &ids);
    node_task_start(&a->task, &t->task, release);
    a->owner = t;
    a->history = count - record->recoveries;
    if (record->manifest != NULL)
        (void)snprintf(a->name, sizeof(a->name), "%s", record->manifest);
    else
        a->sequence_min = record->sequence + 1;
    /* A manifest that those histories have inherited precedes all of their own. */
    for (size_t i = a->history; i < count && tier_name_parse(a->name, &name) == 0; i++) {
        if (name.bootstrap_id == meta_history_folder(t->task.node->image, i))
            a->latest = a->recorded = name;
    }
    a->total =
        (struct tier_entry){.start_offset = INT64_MAX, .max_timestamp = -1, .last_epoch = -1};
    if (record->manifest != NULL)
        a->total = (struct tier_entry){.start_offset = record->start_offset,
                                       .end_offset = record->end_offset,
                                       .data_bytes = record->size_bytes,
                                       .max_timestamp = record->max_timestamp,
                                       .last_epoch = record->last_epoch};
    list(a, NULL);
    return a;
}
