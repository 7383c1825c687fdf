#ifndef NODE_REQUEST_WORKAROUNDS_H
#define NODE_REQUEST_WORKAROUNDS_H

/* The workarounds that a request gets, by the class of its connection. */

#include "broker/node/request/client.h"
#include "proto/kafka/workarounds.h"

bool node_request_needs(const struct node_request *rq, enum kw_workaround which);
/* Whether the request's client id is that of the admin command, the console or a mirror, in any
 * release. Anyone can send such an id, so the result must not grant access. */
bool node_request_is_from_own_client(const struct node_request *rq);
/* Closes the connection instead of responding, and frees the request. Unlike node_request_reject,
 * it does not blame the client. */
void node_request_close(struct node_request *rq);
/* When a Fetch request must return because brokers or leaders have just changed
 * (KW_WORKAROUND_SHORT_FETCH_WAIT), in monotonic ms. UINT64_MAX: it may wait as long as it asks.
 * Only a change of the image makes the result earlier. */
uint64_t node_request_short_wait_until(const struct node_request *rq);
/* Call it after each change of the image. */
void node_workarounds_applied(struct node *n, const struct meta_delta *delta);

#endif
