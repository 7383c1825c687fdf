#ifndef API_LOG_REPAIR_H
#define API_LOG_REPAIR_H

#include "broker/node/request/client.h"

void api_log_repair(struct node_request *rq);
void api_log_repair_fail(struct node_request *rq, int error, const char *text);

#endif
