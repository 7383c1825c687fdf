#ifndef FEATURES_BACKUP_VERIFY_H
#define FEATURES_BACKUP_VERIFY_H

/* One step of `kvorum backup verify`: it downloads objects from the cursor on, and checks them
 * against the checksums that lead down from the index. It keeps nothing between steps. What it
 * finds in this cluster's backups is recorded. */

#include "broker/features/backup/catalog.h"
#include "broker/features/tier/check.h"

/* The step is a child task, which ends with this callback. The arguments are borrowed. If the
 * bucket failed before the step got anywhere, step is NULL and why has the cause. */
typedef void node_backup_verify_fn(void *arg, const Kvorum__BackupVerifyStep *step,
                                   const char *why);
/* For the broker's own walks over a backup. The callbacks get the same arg as fn. */
struct node_backup_verify_options {
    uint64_t step_ms;
    struct node_check_pace *pace; /* these two as in check.h */
    enum node_check_depth (*depth)(void *arg, const struct tier_entry *object);
    /* Sees each step that has an entry, unless the bucket has failed. */
    void (*checked)(void *arg, const struct node_check_step *step);
};
/* options is copied, and NULL for the command. Takes a reference to the index. A cursor beyond its
 * end gives an empty last step. */
struct node_backup_verify *node_backup_verify(struct node_task *parent, struct backup_index *index,
                                              const Kvorum__BackupCursor *from,
                                              const struct node_backup_verify_options *options,
                                              node_backup_verify_fn *fn, void *arg);

#endif
