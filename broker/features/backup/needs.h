#ifndef FEATURES_BACKUP_NEEDS_H
#define FEATURES_BACKUP_NEEDS_H

/* The folders of the bucket that a backup or the tiered topics refer to. It reads every manifest
 * and page, and fails if one is unreadable, because an operator deletes folders on its word. */

#include "broker/features/backup/catalog.h"

/* The response is borrowed. It has `folders`, or an error. */
typedef void node_backup_needs_fn(void *arg, Kvorum__BackupResponse *response);
/* A child task, which ends with its callback. id NULL: the tiered topics, also those in the trash.
 */
struct node_backup_needs *node_backup_needs(struct node_task *parent,
                                            const struct meta_backup_id *id,
                                            node_backup_needs_fn *fn, void *arg);

#endif
