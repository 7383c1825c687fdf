/* Checks the objects that a save takes from the previous backup and from the tier (rule 16.7). */
#include <inttypes.h>

#include "broker/features/backup/save_private.h"
#include "broker/features/tier/check.h"
#include "proto/base/mutant.h"
#include "replication/tier/placeholder.h"

enum { REPAIR_WAIT_MS = 120000, UNREADABLE_MS = 20000 };

struct backup_reuse {
    struct node_task task;
    struct backup_save *save;
    struct node_referrer by;
    bool downloads_all;
    backup_reuse_fn *fn;
    struct node_check *check;
    struct backup_reuse_result result;
    uint64_t wait_end_ms; /* for the tier's repairs; 0 before the check has ended */
};

static enum node_check_depth depth_of(void *arg, const struct tier_entry *object)
{
    const struct backup_reuse *r = arg;
    if (KB_MUTANT("backup-reuses-unchecked"))
        return NODE_CHECK_NOTHING;
    return r->downloads_all || backup_saves_may_download(r->task.node, object) ? NODE_CHECK_BYTES
                                                                               : NODE_CHECK_LISTED;
}

static void take_damage(struct backup_reuse *r, const struct node_check_step *step)
{
    const struct meta_scrub_entry *f = node_finding_of(r->task.node, &r->by, step->entry);
    r->result.repairable |= f == NULL || f->tier != META_FINDING_LOST;
    if (r->result.count++ == 0) {
        r->result.first = *step->entry;
        r->result.error = step->result;
    }
}

static bool is_being_repaired(const struct backup_reuse *r)
{
    const struct node *n = r->task.node;
    const struct meta_scrub_entry *all = NULL;
    size_t count = meta_scrub_of_partition(node_findings(n), META_SCRUB_FINDINGS, &r->by.topic_id,
                                           r->by.partition, &all);
    for (size_t i = 0; i < count; i++) {
        if (all[i].tier == META_FINDING_SUSPECTED && meta_finding_is_in_tier(n->image, &all[i]))
            return true;
    }
    return node_findings_are_pending(n);
}

static void finish(struct backup_reuse *r)
{
    struct backup_save *s = r->save;
    uint64_t now_ms = node_now(s->task.node);
    if (r->wait_end_ms == 0)
        r->wait_end_ms = now_ms + REPAIR_WAIT_MS;
    if (r->by.kind == NODE_REFERRER_TIER && r->result.repairable && is_being_repaired(r) &&
        now_ms < r->wait_end_ms) {
        s->state = BACKUP_SAVE_WAITING;
        return;
    }
    node_task_complete(&r->task);
    r->fn(s, &r->result);
    (void)node_task_free(r);
}

static void on_step(void *arg, const struct node_check_step *step)
{
    struct backup_reuse *r = arg;
    /* An object that stays unreadable counts as damaged and is uploaded again, since the log still
     * has its records and one bad sector must not stop every later backup. The delay keeps a short
     * outage from causing all objects to be uploaded again. */
    if (step->result == -KB_EIO && r->by.kind == NODE_REFERRER_BACKUP &&
        node_retry_has_lasted(r->task.node, &r->save->task.retry, UNREADABLE_MS)) {
        take_damage(r, step);
        finish(r);
        return;
    }
    if (step->result == -KB_EIO) {
        backup_upload_load_failed(r->save, tier_entry_label(step->entry), step->result);
        return;
    }
    backup_upload_note_progress(r->save);
    if (step->entry == NULL) {
        finish(r);
        return;
    }
    if (step->result < 0)
        take_damage(r, step);
    if (r->by.kind == NODE_REFERRER_TIER && (step->object_ended || step->result < 0))
        tier_pins_add(&r->save->pins, step->entry->name);
    node_check_next(r->check);
}

struct backup_reuse *backup_reuse_start(struct backup_save *s, const struct tier_manifest *m,
                                        bool is_tier, backup_reuse_fn *fn)
{
    const struct meta_backup *previous = meta_backup_last_done(s->task.node->image, false);
    struct backup_reuse *r = kb_new(struct backup_reuse);
    node_task_start(&r->task, &s->task, NULL);
    r->save = s;
    r->fn = fn;
    r->by = backup_save_referrer(s, is_tier);
    /* Where one object is bad, others may be, and not every finding may have had room. */
    r->downloads_all = !is_tier && previous != NULL &&
                       meta_backup_damage(s->task.node->image, previous->sequence) > 0;
    r->check = node_check_start(&r->task, &(struct node_check_options){.by = r->by,
                                                                       .entries = m,
                                                                       .to = INT64_MAX,
                                                                       .depth = depth_of,
                                                                       .fn = on_step,
                                                                       .arg = r});
    return r;
}

void backup_reuse_continue(struct backup_reuse *r)
{
    node_check_next(r->check);
}

char *backup_reuse_describe(const struct node *n, const struct backup_reuse_result *r)
{
    return kb_asprintf("offsets %" PRId64 " to %" PRId64
                       "%s are only in the bucket, and %s cannot be "
                       "read: %s. The backup has the partition's other records",
                       r->first.start_offset, r->first.end_offset - 1,
                       r->count > 1 ? ", like some later ones," : "", tier_entry_label(&r->first),
                       node_tier_load_why(n, r->error));
}
