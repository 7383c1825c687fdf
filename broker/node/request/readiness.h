#ifndef NODE_REQUEST_READINESS_H
#define NODE_REQUEST_READINESS_H

/* Makes a broker that cannot decide a client's login look like one that is down. Kafka keeps its
 * ports closed for that time, but `kvorum status` must be able to log in without a quorum. */

#include "broker/node/request/client.h"

/* For the dispatcher. True: rq has been taken over. It is dispatched again if the broker becomes
 * ready within a moment, and otherwise its connection is reset. */
bool node_request_awaits_readiness(struct node_request *rq);

#endif
