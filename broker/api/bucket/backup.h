#ifndef API_BACKUP_H
#define API_BACKUP_H

/* Kvorum's own request about backups (proto/cluster/backup.proto). */

#include "broker/api/internal.h"

void api_backup(struct node_request *rq);
bool api_backup_locally(struct node_request *rq);
void api_backup_fail(struct node_request *rq, int error, const char *text);
int32_t api_backup_timeout_ms(struct node_request *rq);

#endif
