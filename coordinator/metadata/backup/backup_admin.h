#ifndef META_BACKUP_ADMIN_H
#define META_BACKUP_ADMIN_H

/* The controller's commands for backups, as described in controller.h. */

#include "coordinator/metadata/backup/backup.h"
#include "coordinator/metadata/controller.h"
#include "proto/cluster/backup_record.pb-c.h"
#include "proto/cluster/metadata.pb-c.h"

/* Both borrow the error text. */
Kc__BackupRecord meta_backup_record(const struct meta_backup *b);
struct meta_backup meta_backup_of_record(const Kc__BackupRecord *r);

/* A refusal adds no records. */
struct meta_backup_verdict {
    int16_t error; /* a Kafka error code */
    char message[META_BACKUP_ERROR_BYTES];
    struct meta_backup backup; /* as it will be; sequence 0 = none. It borrows from the image. */
};
/* Only the token and `full` of wanted are read. */
void meta_controller_backup_create(struct meta_controller *c, const struct meta_backup *wanted,
                                   int64_t wall_ms, struct meta_result *result,
                                   struct meta_backup_verdict *ret);
void meta_controller_backup_remove(struct meta_controller *c, uint64_t sequence, int64_t wall_ms,
                                   struct meta_result *result, struct meta_backup_verdict *ret);

/* What a backup saves apart from topics: users, ACLs, quotas, and the dynamic configs of groups and
 * of all brokers. The records are borrowed for each call. */
void meta_backup_export(const struct meta_image *image,
                        void (*emit)(void *arg, const Kc__Record *r), void *arg);

#endif
