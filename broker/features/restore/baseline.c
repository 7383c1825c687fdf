/* The baseline of a restore to a point in time is the last backup that had finished by then. It
 * holds nothing later, whatever its timestamps say (rule 17.8). */
#include <inttypes.h>

#include "broker/features/restore/private.h"
#include "proto/base/mutant.h"
#include "proto/kafka/names.h"
#include "replication/tier/manifest.h"

enum { TRANSACTION_MS_MAX = 900000 }; /* the default of transaction.max.timeout.ms */

/* ---- finding it ---- */

struct finder {
    struct node_task task;
    struct restore_ends *all;
    struct meta_backup_id *ids; /* oldest first */
    size_t count;
};

static void load_last(struct finder *f);

static void fail(struct finder *f, enum kw_error error, const char *why)
{
    f->all->error = error;
    node_task_error(&f->all->task, "Cannot find the last backup before --until: %s", why);
    (void)node_task_free(f);
}

static void on_loaded(void *arg, enum kw_error error, const char *why, struct backup_index *index)
{
    struct finder *f = arg;
    if (error == KW_NONE) {
        f->all->baseline = index;
        (void)node_task_free(f);
    } else if (error == KW_KAFKA_STORAGE_ERROR) {
        fail(f, error, why);
    } else {
        restore_note(f->all->index, false, "bucket", "%s", why);
        load_last(f);
    }
}

static void load_last(struct finder *f)
{
    if (f->count > 0)
        node_backup_load(&f->task, f->ids[--f->count], on_loaded, f);
    else
        (void)node_task_free(f);
}

static void on_listed(void *arg, const struct node_backup_listing *listing)
{
    struct finder *f = arg;
    const Kvorum__BackupSummary *chosen = f->all->index->contents->summary;
    const int64_t until_ms = f->all->options.until_ms;
    const char *closer = NULL;
    for (size_t i = 0; i < listing->count; i++) {
        const Kvorum__BackupSummary *b = listing->backups[i];
        if (b->state != META_BACKUP_DONE || b->origin_id != chosen->origin_id ||
            b->started_ms >= chosen->started_ms)
            continue;
        if (b->finished_ms <= until_ms)
            *NODE_PUSH(&f->task.arena, f->ids, f->count) = (struct meta_backup_id){b->bootstrap_id,
                                                                                   b->sequence};
        else if (closer == NULL)
            closer = b->id;
    }
    if (closer != NULL)
        restore_note(f->all->index, false, "until",
                     "Backup %s is closer to --until, and may have records that were deleted "
                     "before this one.",
                     closer);
    if (listing->error != NULL)
        fail(f, KW_KAFKA_STORAGE_ERROR, listing->error);
    else
        load_last(f);
}

void restore_find_baseline(struct restore_ends *all)
{
    if (all->index->contents->summary->finished_ms <= all->options.until_ms) {
        all->baseline = backup_index_ref(all->index);
        return;
    }
    struct finder *f = kb_new(struct finder);
    f->all = all;
    node_task_start(&f->task, &all->task, NULL);
    node_backup_list(&f->task, on_listed, f);
}

/* Returns this partition as the baseline backup has it, or NULL if the baseline lacks it. */
static const Kvorum__BackupPartition *in_baseline(const struct restore_ends *all,
                                                  const Kvorum__BackupTopic *t, size_t partition)
{
    t = all->baseline != NULL ? restore_same_topic(all->baseline->contents, t) : NULL;
    return t != NULL && partition < t->n_partitions ? t->partitions[partition] : NULL;
}

int64_t restore_baseline_end(const struct restore_ends *all, const Kvorum__BackupTopic *t,
                             size_t partition)
{
    if (KB_MUTANT("restore-cuts-baseline"))
        return 0;
    if (all->baseline == all->index)
        return t->partitions[partition]->saved_end;
    const Kvorum__BackupPartition *then = in_baseline(all, t, partition);
    return then != NULL ? then->end_offset : 0;
}

/* ---- what was compacted since ---- */

/* Counts the offsets without a record in the objects that begin in [from, to). */
static int64_t count_gaps(const struct tier_manifest *m, int64_t from, int64_t to)
{
    int64_t count = 0;
    for (size_t i = 0; i < m->count && m->entries[i].start_offset < to; i++) {
        const struct tier_entry *e = &m->entries[i];
        uint64_t span = (uint64_t)(e->end_offset - e->start_offset);
        if (e->start_offset >= from && span > e->record_count)
            count += (int64_t)(span - e->record_count);
    }
    return count;
}

/* Whether the last records that compaction has processed are recent enough to be in a transaction
 * that was open at --until. The restore aborts such a transaction, although its records may have
 * replaced earlier values. */
static bool was_cleaned_near(const Kvorum__BackupPartition *p, const struct tier_manifest *m,
                             int64_t until_ms)
{
    size_t i = tier_manifest_find(m, p->cleaned_below - 1);
    return p->cleaned_below > p->start_offset && i < m->count &&
           m->entries[i].max_timestamp >= until_ms - TRANSACTION_MS_MAX;
}

/* Whether compaction may have removed values that were current at end_offset. For that, records
 * below end_offset must have gone since the baseline (`then`, which may be NULL), and compaction
 * must have reached that offset or a transaction that is open there. The cleaner offset is not
 * trusted to show the latter if it fails to explain the gaps, as after an interrupted pass or on a
 * replica that has copied a compacted log. */
static bool may_lack_values(const Kvorum__BackupPartition *then, const Kvorum__BackupPartition *now,
                            const struct tier_manifest *m, int64_t end_offset, bool reached_open)
{
    bool comparable = then != NULL && then->start_offset == now->start_offset;
    uint64_t span = comparable ? (uint64_t)(then->end_offset - then->start_offset) : 0;
    int64_t known_gaps = comparable && span > then->records ? (int64_t)(span - then->records) : 0;
    if (count_gaps(m, 0, end_offset) <= known_gaps)
        return false;
    return reached_open || now->cleaned_below > end_offset || now->purged_below >= end_offset ||
           (comparable && now->cleaned_below <= then->cleaned_below) ||
           count_gaps(m, now->cleaned_below, INT64_MAX) > 0;
}

void restore_check_compaction(struct restore_ends *all, const Kvorum__BackupTopic *t,
                              size_t partition, const struct tier_manifest *m, int64_t end_offset,
                              bool transactional)
{
    const Kvorum__BackupPartition *now = t->partitions[partition];
    const Kvorum__BackupPartition *then = in_baseline(all, t, partition);
    bool reached_open = transactional && was_cleaned_near(now, m, all->options.until_ms);
    if ((!t->cleanup_compact && now->cleaned_below == 0) || end_offset <= now->start_offset ||
        !may_lack_values(then, now, m, end_offset, reached_open) ||
        KB_MUTANT("restore-hides-compaction"))
        return;
    if (then == NULL || then->manifest == NULL) {
        restore_note(all->index, true, "until",
                     "Topic %s may lack keys that changed after --until, because compaction has "
                     "removed their earlier values. No backup from before that time has them.",
                     t->name);
        return;
    }
    const char *id = all->baseline->contents->summary->id;
    const char *name = restore_same_topic(all->baseline->contents, t)->name;
    restore_note(
        all->index, true, "until",
        "Topic %s may lack keys that changed after --until, because compaction has "
        "removed their earlier values. Backup %s has the keys as they were at its time. "
        "To get them: %s",
        t->name, id,
        KW_COMMAND("kvorum backup restore %s --topic %s --as %s-baseline", id, name, name));
}

/* ---- what was deleted since ---- */

static bool can_supply(const struct restore_ends *all)
{
    return all->baseline->contents->summary->damaged == 0;
}

/* An heir's operator is told to keep only the restored backup, so these objects are copied. */
static void prepare(Kvorum__BackupPartition *p)
{
    p->has_tiered_end = false;
    p->tiered_manifest = NULL;
    KC_SET(p, saved_end, p->end_offset);
}

static bool is_empty(const Kvorum__BackupTopic *t)
{
    for (size_t i = 0; i < t->n_partitions; i++) {
        if (t->partitions[i]->end_offset > t->partitions[i]->start_offset)
            return false;
    }
    return true;
}

static void note_supplied(struct restore_ends *all, const char *topic, const char *what)
{
    restore_note(all->index, false, "until",
                 "Topic %s: %s after backup %s, perhaps before --until. That backup's records "
                 "return, but none that were written after it.",
                 topic, what, all->baseline->contents->summary->id);
}

static void compare_partitions(struct restore_ends *all, const Kvorum__BackupTopic *then,
                               const Kvorum__BackupTopic *now)
{
    bool expires = then->cleanup_delete && then->retention_ms >= 0;
    int64_t expired_ms = expires ? all->options.until_ms - then->retention_ms : INT64_MIN;
    uint64_t lacking = 0;
    bool supplied = false;
    for (size_t i = 0; i < then->n_partitions && i < now->n_partitions; i++) {
        const Kvorum__BackupPartition *old = then->partitions[i];
        int64_t start = now->partitions[i]->start_offset;
        if (old->manifest == NULL || start <= old->start_offset || old->max_timestamp < expired_ms)
            continue;
        if (start < now->partitions[i]->end_offset || !can_supply(all)) {
            int64_t end = start < old->end_offset ? start : old->end_offset;
            lacking += (uint64_t)(end - old->start_offset);
            continue;
        }
        now->partitions[i] = backup_index_clone(all->index, &old->base);
        prepare(now->partitions[i]);
        supplied = true;
    }
    if (supplied)
        note_supplied(all, now->name, "a partition was emptied");
    if (lacking > 0)
        restore_note(all->index, false, "trimmed",
                     "Topic %s: up to %" PRIu64 " of its oldest records are left out, because "
                     "retention or a trim deleted them, perhaps after --until. Backup %s has them.",
                     now->name, lacking, all->baseline->contents->summary->id);
}

static void supply_topic(struct restore_ends *all, const Kvorum__BackupTopic *then)
{
    const Kvorum__BackupTopic *namesake = backup_index_topic(all->index->contents, then->name);
    const bool is_restored = restore_includes(all, then);
    if (!can_supply(all) || (namesake != NULL && !is_empty(namesake))) {
        if (is_restored)
            restore_note(all->index, namesake == NULL || is_empty(namesake), "until",
                         "Topic %s: its earlier records are left out, because it was deleted, "
                         "perhaps after --until. Backup %s has them.",
                         then->name, all->baseline->contents->summary->id);
        return;
    }
    Kvorum__BackupTopic *t = backup_index_clone(all->index, &then->base);
    for (size_t i = 0; i < t->n_partitions; i++)
        prepare(t->partitions[i]);
    /* Also if it is not restored, because the steps count positions in the list. */
    if (namesake == NULL)
        restore_add_topic(all->index, t);
    else
        *(Kvorum__BackupTopic *)(uintptr_t)namesake = *t;
    if (is_restored)
        note_supplied(all, t->name, "it was deleted");
}

/* Neither backup has the records that came after the baseline and were deleted again. */
static void note_unsaved(struct restore_ends *all, const Kvorum__BackupTopic *t)
{
    uint64_t lacking = 0;
    for (size_t i = 0; i < t->n_partitions; i++) {
        int64_t count = t->partitions[i]->start_offset - restore_baseline_end(all, t, i);
        lacking += count > 0 ? (uint64_t)count : 0;
    }
    if (lacking > 0 && restore_includes(all, t))
        restore_note(all->index, false, "trimmed",
                     "Topic %s: up to %" PRIu64
                     " records are left out, because retention or a trim "
                     "deleted them before this backup, perhaps after --until.",
                     t->name, lacking);
}

void restore_supply_deleted(struct restore_ends *all)
{
    for (size_t i = 0; i < all->index->contents->n_topics; i++)
        note_unsaved(all, all->index->contents->topics[i]);
    if (all->baseline == NULL || KB_MUTANT("restore-ignores-deleted"))
        return;
    const Kvorum__BackupIndex *baseline = all->baseline->contents;
    restore_reserve_topics(all->index, baseline->n_topics);
    for (size_t i = 0; i < baseline->n_topics; i++) {
        const Kvorum__BackupTopic *then = baseline->topics[i];
        const Kvorum__BackupTopic *now = restore_same_topic(all->index->contents, then);
        if (now == NULL)
            supply_topic(all, then);
        else if (restore_includes(all, now))
            compare_partitions(all, then, now);
    }
}
