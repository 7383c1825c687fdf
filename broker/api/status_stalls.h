#ifndef API_STATUS_STALLS_H
#define API_STATUS_STALLS_H

#include "broker/api/internal.h"
#include "proto/cluster/status.pb-c.h"

/* Sets ret->refusing and ret->waiting, which live in the arena. If that is full, it is marked as
 * failed. */
void api_status_stalls(struct node *n, struct kb_arena *arena, Kvorum__StatusResponse *ret);

#endif
