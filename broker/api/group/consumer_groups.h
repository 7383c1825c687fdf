#ifndef API_CONSUMER_GROUPS_H
#define API_CONSUMER_GROUPS_H

#include "broker/node/request/client.h"

void api_consumer_group_heartbeat(struct node_request *rq);
void api_consumer_group_describe(struct node_request *rq);

#endif
