#ifndef API_PRIVATE_API_H
#define API_PRIVATE_API_H

/* The handlers of Kvorum's own APIs, and what they share. */

#include "broker/api/internal.h"
#include "proto/cluster/private_api.h"

/* For the rows of table.c. Handlers also call api_private_fail; text may be in the arena. */
int32_t api_private_timeout_ms(struct node_request *rq);
void api_private_fail(struct node_request *rq, int error, const char *text);
/* Checks an operation on the cluster. False: the request has failed with "WHAT needs the …". */
bool api_private_admit(struct node_request *rq, enum kw_acl_operation operation, const char *what);

void api_elect(struct node_request *rq);
void api_log_repair(struct node_request *rq);

#endif
