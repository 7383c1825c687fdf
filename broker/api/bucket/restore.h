#ifndef API_RESTORE_H
#define API_RESTORE_H

/* Kvorum's own request about restoring a backup (proto/cluster/restore.proto). */

#include "broker/api/internal.h"

void api_restore(struct node_request *rq);
void api_restore_fail(struct node_request *rq, int error, const char *text);

#endif
