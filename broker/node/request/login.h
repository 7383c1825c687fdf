#ifndef NODE_REQUEST_LOGIN_H
#define NODE_REQUEST_LOGIN_H

/* The handlers of SaslHandshake and SaslAuthenticate. They are here, and not in broker/api, because
 * they change the connection. */

struct node_request;

void node_sasl_handshake(struct node_request *rq);
void node_sasl_authenticate(struct node_request *rq);

#endif
