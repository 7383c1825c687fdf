#ifndef API_TXN_STATUS_H
#define API_TXN_STATUS_H

#include "broker/api/internal.h"
#include "proto/cluster/status.pb-c.h"

/* Fill in overdue_transactions, which borrows from the node. False: the request's arena is full. */
bool api_status_transactions(struct node_request *rq, Kvorum__StatusResponse *ret);
/* In the request's arena, and borrowing from the node. NULL: the arena is full. */
Kvorum__StatusTransactions *api_status_open_transactions(struct node_request *rq);

#endif
