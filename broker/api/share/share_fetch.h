#ifndef API_SHARE_FETCH_H
#define API_SHARE_FETCH_H

#include "broker/api/internal.h"

void api_share_fetch(struct node_request *rq);
void api_share_acknowledge(struct node_request *rq);

/* Ask the controller to create __share_group_state, unless it exists. */
void api_share_state_create(struct node *n);

#endif
