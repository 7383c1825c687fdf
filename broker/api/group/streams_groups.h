#ifndef API_STREAMS_GROUPS_H
#define API_STREAMS_GROUPS_H

#include "broker/node/request/client.h"

void api_streams_group_heartbeat(struct node_request *rq);
void api_streams_group_describe(struct node_request *rq);

/* streams_topics.c: ask the controller for the result's missing topics, with the rights of rq. If
 * some are denied or were refused, the result's status says so. */
struct streams_heartbeat_result;
void api_streams_create_topics(struct node_request *rq, struct streams_heartbeat_result *result);

#endif
