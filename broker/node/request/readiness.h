#ifndef NODE_REQUEST_READINESS_H
#define NODE_REQUEST_READINESS_H

/* Makes a broker that cannot decide or finish a client's login look like one that is down. Kafka
 * keeps its ports closed until it is ready. Kvorum cannot do that, because `kvorum status` must be
 * able to log in without a quorum. */

#include "broker/node/request/client.h"

/* Called by the dispatcher. Returns true if rq has been taken over. The request is then dispatched
 * again if the broker becomes ready within a moment, and otherwise its connection is reset. */
bool node_request_awaits_readiness(struct node_request *rq);

/* The first step of a stop. No application begins a login from now on. finished runs once, maybe
 * before this returns: when the logins under way have ended, after 5 s, or after timeout_ms. */
void node_logins_finish(struct node *n, uint64_t timeout_ms, void (*finished)(struct node *));
void node_logins_tick(struct node *n);

#endif
