#ifndef FEATURES_MIRROR_API_H
#define FEATURES_MIRROR_API_H

/* Kvorum's own request about mirrors (proto/cluster/mirror.proto). */

#include "broker/api/internal.h"
#include "coordinator/metadata/mirror/mirror.h"
#include "proto/cluster/mirror.pb-c.h"
#include "proto/cluster/mirror_sync.pb-c.h"

void api_mirror(struct node_request *rq);
bool api_mirror_locally(struct node_request *rq);

/* api_status.c: sets ret->mirrors to the mirror of this name, or with NULL to all. The caller
 * has checked Describe on the cluster. The result borrows from the request's arena and the image,
 * and is incomplete if the arena has failed. */
void api_mirror_describe(struct node_request *rq, const char *name,
                         const Kvorum__MirrorRequest__Status *req, Kvorum__MirrorResponse *ret);

void api_mirror_source(struct node_request *rq);

/* What this broker has learnt by polling, with the topics and groups that the client may describe.
 * NULL unless it polls, or if the request's arena refuses. Valid until the event ends. */
Kvorum__MirrorSyncStatus *api_mirror_sync_status(struct node_request *rq,
                                                 const struct meta_mirror *m);

#endif
