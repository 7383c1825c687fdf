#ifndef API_ELECT_H
#define API_ELECT_H

#include "broker/api/internal.h"

/* Kvorum's own request for unclean elections (proto/cluster/election.proto). */
void api_elect(struct node_request *rq);
int32_t api_elect_timeout_ms(struct node_request *rq);
void api_elect_fail(struct node_request *rq, int error, const char *text);

#endif
