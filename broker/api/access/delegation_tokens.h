#ifndef API_DELEGATION_TOKENS_H
#define API_DELEGATION_TOKENS_H

#include "broker/node/request/client.h"

/* Handlers of the delegation token APIs. Each owns its request. */
void api_create_delegation_token(struct node_request *rq);
void api_renew_delegation_token(struct node_request *rq);
void api_expire_delegation_token(struct node_request *rq);
void api_describe_delegation_token(struct node_request *rq);

#endif
