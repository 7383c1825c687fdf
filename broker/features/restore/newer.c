/* Adds the tiered topics that were created after the backup to its index, without records. They are
 * then rolled forward like the others (rule 17.10). */
#include <stdlib.h>

#include "broker/features/restore/private.h"
#include "broker/features/tier/load.h"
#include "proto/base/mutant.h"

enum { UNKNOWN_REPLICATION_FACTOR = 3 };

struct found {
    struct tier_name manifest;  /* the last one of some partition */
    Kvorum__BackupTopic *topic; /* in the index's memory; NULL: it is not restored */
    int64_t uploaded_ms;
};

struct newer {
    struct node_task task;
    struct restore_ends *all;
    struct tier_name area;
    char name[TIER_NAME_SIZE]; /* of what is being listed or loaded */
    struct found *found;
    size_t count, next;
};

static void fail(struct newer *w, const char *why)
{
    w->all->error = KW_KAFKA_STORAGE_ERROR;
    node_task_error(&w->all->task, "Cannot look for newer topics. %s: %s.", w->name, why);
    (void)node_task_free(w);
}

/* ---- adding them ---- */

static char *substitute_name(struct newer *w, const struct found *f)
{
    char id[KB_UUID_TEXT_SIZE];
    kb_uuid_format(&f->manifest.topic_id, id);
    return restore_strdup(w->all->index, kb_arena_printf(&w->task.arena, "recovered-%s", id));
}

static void add(struct newer *w, const struct found *f)
{
    struct backup_index *index = w->all->index;
    Kvorum__BackupTopic *t = f->topic;
    const char *remark = "";
    if (t->name == NULL || backup_index_topic(index->contents, t->name) != NULL) {
        remark = t->name == NULL
                     ? " The bucket lacks its name and configs, so its retention is unlimited."
                     : kb_arena_printf(&w->task.arena, " Another topic has its name %s.", t->name);
        t->name = substitute_name(w, f);
        if (backup_index_topic(index->contents, t->name) != NULL ||
            meta_image_topic_by_id(w->task.node->image, &f->manifest.topic_id) != NULL)
            return;
    }
    restore_add_topic(index, t);
    if (restore_includes(w->all, t))
        restore_note(index, false, "roll_forward",
                     "Topic %s: it is newer than the backup, and returns with its tiered records, "
                     "but without group offsets or newer ACLs.%s",
                     t->name, remark);
}

/* Of two with one name, the one that was in use last gets it. */
static int newest_first(const void *left, const void *right)
{
    const struct found *a = left;
    const struct found *b = right;
    if (a->uploaded_ms != b->uploaded_ms)
        return a->uploaded_ms > b->uploaded_ms ? -1 : 1;
    return kb_uuid_compare(&a->manifest.topic_id, &b->manifest.topic_id);
}

static void add_all(struct newer *w)
{
    if (w->count > 0)
        qsort(w->found, w->count, sizeof(*w->found), newest_first);
    restore_reserve_topics(w->all->index, w->count);
    for (size_t i = 0; i < w->count; i++) {
        if (w->found[i].topic != NULL)
            add(w, &w->found[i]);
    }
    (void)node_task_free(w);
}

/* ---- one topic ---- */

static void list_next(struct newer *w);

/* Without a usable label, the name is NULL, and nothing expires. */
static Kvorum__BackupTopic *topic_of(struct newer *w, const struct kb_uuid *id,
                                     struct kb_view label)
{
    Kc__ConfigEntry tiered = KC__CONFIG_ENTRY__INIT;
    Kc__ConfigEntry *configs[] = {&tiered};
    Kvorum__BackupTopic t = KVORUM__BACKUP_TOPIC__INIT;
    const Kvorum__BackupTopic *parsed = NULL;
    struct kb_arena arena;
    kb_arena_init(&arena, RESTORE_TOPIC_BYTES);
    if (backup_label_parse(label, &arena, &parsed) == 0) {
        t = *parsed;
    } else {
        tiered.name = kc_str("remote.storage.enable");
        tiered.value = kc_str("true");
        t.configs = configs;
        t.n_configs = t.partition_count = 1;
        t.has_retention_ms = t.has_retention_bytes = true;
        KC_SET(&t, replication_factor, UNKNOWN_REPLICATION_FACTOR);
        t.retention_ms = t.retention_bytes = -1;
        KC_SET(&t, cleanup_delete, true);
    }
    KC_SET(&t, topic_id, kc_uuid_field(id));
    Kvorum__BackupTopic *ret = backup_index_clone(w->all->index, &t.base);
    restore_add_partitions(w->all->index, ret, t.partition_count);
    kb_arena_release(&arena);
    return ret;
}

static void take(struct newer *w, struct found *f, const struct tier_manifest *m)
{
    Kvorum__BackupTopic *t = topic_of(w, &f->manifest.topic_id,
                                      kb_view_of(m->label.data, m->label.size));
    const char *name = t->name != NULL ? t->name : substitute_name(w, f);
    f->uploaded_ms = tier_manifest_total(m).created_ms;
    if (f->uploaded_ms >= w->all->index->contents->summary->started_ms)
        f->topic = t;
    else if (w->all->options.topic == NULL)
        restore_note(w->all->index, false, "roll_forward",
                     "Topic %s: the bucket has records of one that was deleted before the backup. "
                     "They are left out.",
                     name);
}

static void on_manifest(void *arg, int result, struct tier_manifest *m)
{
    struct newer *w = arg;
    if (result == -KB_EIO) {
        fail(w, node_tier_load_why(w->task.node, result));
        return;
    }
    if (result == 0) {
        take(w, &w->found[w->next], m);
        tier_manifest_release(m);
    } else if (w->all->options.topic == NULL) {
        restore_note(w->all->index, true, "roll_forward",
                     "A tiered topic that the backup lacks is left out. %s: %s.", w->name,
                     node_tier_load_why(w->task.node, result));
    }
    w->next++;
    list_next(w);
}

static void on_topic_listed(void *arg, const struct kb_bucket_result *r)
{
    struct newer *w = arg;
    struct tier_name *last = &w->found[w->next].manifest;
    restore_find_last_manifest(r, last);
    if (r->status != KB_BUCKET_OK) {
        fail(w, r->why);
    } else if (r->next != NULL) {
        node_task_list(&w->task, w->name, false, r->next, on_topic_listed, w);
    } else if (last->kind == TIER_KIND_MANIFEST) {
        tier_name_format(last, w->name);
        node_tier_load_manifest(&w->task, w->name, on_manifest, w);
    } else { /* the topic was purged, and only objects that a backup pins remain */
        w->next++;
        list_next(w);
    }
}

static void list_next(struct newer *w)
{
    if (w->next == w->count) {
        add_all(w);
        return;
    }
    tier_name_prefix(&w->found[w->next].manifest, TIER_NAME_TOPIC, w->name);
    node_task_list(&w->task, w->name, false, NULL, on_topic_listed, w);
}

/* ---- the folder ---- */

static void on_area_listed(void *arg, const struct kb_bucket_result *r)
{
    struct newer *w = arg;
    size_t prefix = strlen(w->name);
    for (size_t i = 0; i < r->entries_count; i++) {
        struct tier_name name = w->area;
        const Kvorum__BackupTopic t = {.topic_id = kc_uuid_field(&name.topic_id)};
        char id[KB_UUID_TEXT_SIZE] = {0};
        if (strlen(r->entries[i].key) != prefix + sizeof(id)) /* with its slash */
            continue;
        memcpy(id, r->entries[i].key + prefix, sizeof(id) - 1);
        if (kb_uuid_parse(id, &name.topic_id) == 0 && !kb_uuid_is_zero(&name.topic_id) &&
            restore_same_topic(w->all->index->contents, &t) == NULL)
            NODE_PUSH(&w->task.arena, w->found, w->count)->manifest = name;
    }
    if (r->status != KB_BUCKET_OK)
        fail(w, r->why);
    else if (r->next != NULL)
        node_task_list(&w->task, w->name, true, r->next, on_area_listed, w);
    else
        list_next(w);
}

void restore_find_newer(struct restore_ends *all)
{
    const Kvorum__BackupIndex *index = all->index->contents;
    const struct meta_restore_options *o = &all->options;
    if ((o->until_ms > 0 && o->until_ms <= index->summary->started_ms) ||
        (o->topic != NULL && backup_index_topic(index, o->topic) != NULL) ||
        KB_MUTANT("restore-ignores-newer-topics"))
        return;
    struct newer *w = kb_new(struct newer);
    w->all = all;
    w->area = (struct tier_name){.bootstrap_id = index->summary->bootstrap_id,
                                 .area = TIER_AREA_TIER};
    node_task_start(&w->task, &all->task, NULL);
    tier_name_prefix(&w->area, TIER_NAME_AREA, w->name);
    node_task_list(&w->task, w->name, true, NULL, on_area_listed, w);
}
