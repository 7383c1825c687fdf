#ifndef API_TRASH_H
#define API_TRASH_H

/* Kvorum's own request about deleted topics and stray logs (proto/cluster/trash.proto). */

#include "broker/api/internal.h"
#include "coordinator/metadata/trash.h"

void api_trash(struct node_request *rq);
bool api_trash_locally(struct node_request *rq);

/* For a topic that is deleted now, by this node's settings. */
struct meta_trash_period api_trash_period(struct node *n);

#endif
