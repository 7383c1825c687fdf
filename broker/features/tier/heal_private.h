#ifndef FEATURES_TIER_HEAL_PRIVATE_H
#define FEATURES_TIER_HEAL_PRIVATE_H

/* Between the files that find and repair damage in the bucket; see HEALING.md. Each _start begins a
 * child task, which ends with its callback. */

#include "broker/features/tier/copy.h"
#include "broker/features/tier/findings.h"
#include "broker/features/tier/task_private.h"

static inline struct node_referrer tier_referrer(const struct node_partition_key *key)
{
    struct node_referrer by = {.kind = NODE_REFERRER_TIER, .partition = key->index};
    memcpy(by.topic_id.bytes, key->topic_id, sizeof(by.topic_id.bytes));
    return by;
}

/* ---- findings.c and findings_report.c ---- */

struct meta_scrub_entry tier_finding_for(const struct node_referrer *by,
                                         const struct tier_entry *e);
/* Where this cluster writes the partition's objects. */
void tier_own_folder(const struct node *n, const struct node_referrer *by,
                     char ret[TIER_NAME_SIZE]);
void tier_findings_tick(struct node *n, uint64_t now_ms);
void tier_findings_free(struct node *n);
/* Sets the notices, or clears them if another broker shows them. */
void tier_findings_show(struct node *n, bool shown);

/* ---- read_back.c: verifying objects before their segments are deleted ---- */

/* See node_remote_reader. */
int64_t tier_removable_end(struct node_partition *p, int64_t wanted, bool urgent);

/* ---- rebuild.c: the objects of a lost manifest or page, from their footers ---- */

/* Runs once, in a later event. The objects are borrowed. They are in offset order and do not
 * overlap, but may leave gaps. If none lies within the lost entry, there may be one that covers it
 * and ends above it. why is NULL unless it has failed. */
typedef void tier_rebuild_fn(void *arg, const struct tier_entry *objects, size_t count,
                             const char *why);
/* With is_first, an object may begin below the lost entry. */
void tier_rebuild_start(struct node_task *parent, struct tier_task *t,
                        const struct tier_entry *lost, bool is_first, tier_rebuild_fn *fn,
                        void *arg);

/* ---- salvage.c: a new object from what can be read of another ---- */

struct tier_salvage_options {
    struct tier_entry range;    /* to replace */
    struct tier_entry previous; /* in the manifest; its name is "" without one */
    struct tier_entry source;   /* an object that covers the range; likewise */
    bool accepts_loss;          /* otherwise damage in the range ends it with -KB_ENOENT */
    node_tier_copy_fn *fn;
    void *arg;
};
/* Starts a salvage, which holds the new object in memory, and adds the offsets that it leaves out
 * to t->consent. */
void tier_salvage_start(struct node_task *parent, struct tier_task *t,
                        const struct tier_salvage_options *o);

/* ---- repair.c: replacing one entry of a manifest ---- */

/* The finding that the task should work on now, or NULL. */
const struct meta_scrub_entry *tier_repair_due(const struct tier_task *t);
/* Runs once, in a later event. why is NULL unless it has failed. */
typedef void tier_repair_fn(void *arg, bool changed, const char *why);
/* Changes *m, the committed manifest, which must outlive the repair. Without a finding, the
 * manifest itself is lost, and *m is empty. */
void tier_repair_start(struct node_task *parent, struct tier_task *t,
                       const struct meta_scrub_entry *finding, struct tier_manifest *m,
                       tier_repair_fn *fn, void *arg);

#endif
