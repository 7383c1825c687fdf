#ifndef API_STATUS_CORRUPT_H
#define API_STATUS_CORRUPT_H

#include "broker/api/internal.h"
#include "proto/cluster/status.pb-c.h"

/* Append a notice with the key "corrupt-log" for each log that is corrupt up to its end. They live
 * in the request's arena. False: it is full. */
bool api_status_corrupt_logs(struct node_request *rq, Kvorum__StatusResponse *ret);

#endif
