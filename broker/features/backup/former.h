#ifndef FEATURES_BACKUP_FORMER_H
#define FEATURES_BACKUP_FORMER_H

/* One step of removing a former backup (meta_backup_is_former). Nobody writes under its bootstrap
 * id any more, so any broker with the bucket can do it, and it keeps nothing between steps. */

#include "broker/features/backup/catalog.h"

/* The step is a child task, which ends with this callback. With KW_NONE, `more` asks for another
 * step. Otherwise why is a borrowed sentence, and error is one of BackupResponse's. */
typedef void node_backup_former_fn(void *arg, enum kw_error error, const char *why, bool more);
struct node_backup_former *node_backup_former_remove(struct node_task *parent,
                                                     struct meta_backup_id id,
                                                     node_backup_former_fn *fn, void *arg);

#endif
