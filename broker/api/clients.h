#ifndef API_CLIENTS_H
#define API_CLIENTS_H

#include "broker/api/internal.h"

/* The request of `kvorum client`: lists this node's clients, or closes their connections. */
void api_clients(struct node_request *rq);

#endif
