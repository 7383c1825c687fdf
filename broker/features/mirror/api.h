#ifndef FEATURES_MIRROR_API_H
#define FEATURES_MIRROR_API_H

/* Kvorum's own request about mirrors (proto/cluster/mirror.proto). */

#include "broker/api/internal.h"
#include "proto/cluster/mirror.pb-c.h"

void api_mirror(struct node_request *rq);
bool api_mirror_locally(struct node_request *rq);

/* mirror_status.c: sets ret->mirrors to the mirror of this name, or with NULL to all. The caller
 * has checked Describe on the cluster. The result borrows from the request's arena and the image,
 * and is incomplete if the arena has failed. */
void api_mirror_describe(struct node_request *rq, const char *name,
                         const Kvorum__MirrorRequest__Status *req, Kvorum__MirrorResponse *ret);

#endif
