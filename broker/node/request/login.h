#ifndef NODE_REQUEST_LOGIN_H
#define NODE_REQUEST_LOGIN_H

/* The handlers of SaslHandshake and SaslAuthenticate. They are here, and not in broker/api, because
 * they change the connection. */

#include <stdbool.h>

struct node_request;

void node_sasl_handshake(struct node_request *rq);
void node_sasl_authenticate(struct node_request *rq);
/* Whether the connection is between a handshake and the end of its exchange. */
bool node_sasl_is_in_progress(const struct node_request *rq);

#endif
