#ifndef META_BACKUP_PRIVATE_H
#define META_BACKUP_PRIVATE_H

#include "coordinator/metadata/backup/backup.h"
#include "coordinator/metadata/image_private.h"

/* After a quorum recovery or an operator has given the cluster a new folder. */
void meta_backups_recover(struct meta_image *image);

bool meta_backup_may_move(enum meta_backup_state from, uint32_t to);
void meta_backup_emit(const struct meta_backup *b, meta_emit_fn *emit, void *arg);

#endif
