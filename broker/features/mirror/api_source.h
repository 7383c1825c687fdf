#ifndef FEATURES_MIRROR_API_SOURCE_H
#define FEATURES_MIRROR_API_SOURCE_H

#include "broker/api/internal.h"
#include "coordinator/metadata/mirror/mirror.h"
#include "proto/cluster/mirror_sync.pb-c.h"

void api_mirror_source(struct node_request *rq);

/* What this broker has learnt by polling, with the topics and groups that the client may describe.
 * NULL unless it polls, or if the request's arena refuses. Valid until the event ends. */
Kvorum__MirrorSyncStatus *api_mirror_sync_status(struct node_request *rq,
                                                 const struct meta_mirror *m);

#endif
