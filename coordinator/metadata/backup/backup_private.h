#ifndef META_BACKUP_PRIVATE_H
#define META_BACKUP_PRIVATE_H

/* The image's hooks for backups. */

#include "coordinator/metadata/backup/backup.h"
#include "coordinator/metadata/image_private.h"

/* body is Record.backup. 0, or an error of meta_image_apply and nothing has changed. A change sets
 * delta->backups; delta may be NULL. */
int meta_backup_apply(struct meta_image *image, uint64_t index, struct kb_view body, bool snapshot,
                      struct meta_delta *delta);
/* Both accept NULL. */
struct meta_backups *meta_backups_copy(const struct meta_backups *from);
struct meta_backups *meta_backups_free(struct meta_backups *all);
/* For snapshots; the records follow all topics. */
void meta_backups_emit(const struct meta_image *image, meta_emit_fn *emit, void *arg);
/* After a quorum recovery or an operator has given the cluster a new folder. */
void meta_backups_recover(struct meta_image *image);

bool meta_backup_may_move(enum meta_backup_state from, uint32_t to);
void meta_backup_emit(const struct meta_backup *b, meta_emit_fn *emit, void *arg);

#endif
