#ifndef META_RESTORE_STATE_PRIVATE_H
#define META_RESTORE_STATE_PRIVATE_H

/* Shared by the files about restores. */

#include "coordinator/metadata/admin_private.h"
#include "coordinator/metadata/backup/restore.h"
#include "proto/base/assert.h"
#include "proto/cluster/restore_state.pb-c.h"

struct meta_restores {
    struct meta_restore last;
    size_t topics_capacity;
};

/* ---- restore.c ---- */

/* The position of the first topic whose id is not below this one. */
size_t meta_restore_lower_bound(const struct meta_restore *r, const struct kb_uuid *id);
/* Whether the topic still awaits records from the backup, and every partition is complete. */
bool meta_restore_can_seal(const struct meta_image *image, const struct meta_restore_topic *t);

/* ---- restore_apply.c ---- */

/* body is Record.restore. 0, or an error of meta_image_apply and nothing has changed. A change sets
 * delta->restores; delta may be NULL. */
int meta_restore_apply(struct meta_image *image, uint64_t index, struct kb_view body, bool snapshot,
                       struct meta_delta *delta);
/* Both accept NULL. */
struct meta_restores *meta_restores_copy(const struct meta_restores *from);
struct meta_restores *meta_restores_free(struct meta_restores *all);
/* For snapshots; the records follow all topics. */
void meta_restores_emit(const struct meta_image *image, meta_emit_fn *emit, void *arg);
/* Whether replay accepts these options and texts. */
bool meta_restore_head_is_valid(const Kvorum__RestoreHead *h);
/* Borrows from r and *options. */
Kvorum__RestoreHead meta_restore_head(const struct meta_restore *r,
                                      Kvorum__RestoreOptions *options);
void meta_restore_emit(const Kvorum__RestoreRecord *r, meta_emit_fn *emit, void *arg);

/* ---- the controller ---- */

/* One command at work. */
struct meta_restore_command {
    struct meta_controller *c;
    struct kb_arena *arena;
    struct meta_result *result;
    int64_t wall_ms;
    const struct meta_restore *restore;
    char *omissions[META_RESTORE_OMISSIONS_MAX];
    uint32_t omissions_count;
};
void meta_restore_add(struct meta_restore_command *k, const Kvorum__RestoreRecord *r);
/* Notes something that cannot be restored. text may be NULL if the arena has failed. */
void meta_restore_omit(struct meta_restore_command *k, const char *text);
/* Each adds what it can, and omits the rest. */
void meta_restore_add_settings(struct meta_restore_command *k, Kc__Record *const *records,
                               size_t count);
void meta_restore_add_topics(struct meta_restore_command *k, Kvorum__RestoreNewTopic *const *topics,
                             size_t count);

#endif
