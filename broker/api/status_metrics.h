#ifndef API_STATUS_METRICS_H
#define API_STATUS_METRICS_H

#include "broker/node/request/client.h"
#include "proto/cluster/status.pb-c.h"

/* The metrics of a status response, in the request's arena; NULL if that is full. It borrows from
 * the node, so encode it within the current event. */
Kvorum__StatusMetrics *api_status_metrics(struct node_request *rq,
                                          const Kvorum__StatusRequest *req);
/* Adds the load of each thread group, unless the arena is full. */
void api_status_threads(struct node_request *rq, Kvorum__StatusResponse *r);
/* name is static. Does nothing if the request's arena fails. */
void api_status_add_counter(struct node_request *rq, Kvorum__StatusResponse *r, const char *name,
                            uint64_t value);

#endif
