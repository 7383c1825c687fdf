#ifndef NODE_BASE_SCRAM_USERS_H
#define NODE_BASE_SCRAM_USERS_H

/* Detects a listener that admits nobody: it enables only SCRAM, and no user exists for that. */

#include "broker/node/base/sasl.h"

struct node;

#define NODE_FIRST_USER_REMEDY                                                                     \
    "Run kvorum user set NAME on another listener. Or, if the cluster has never had a user, "      \
    "restart the controllers after kvorum format --add-scram, or with kvorum.initial.user and "    \
    "kvorum.initial.password.file"

bool node_listener_serves_clients(const struct node *n, const char *listener);
/* False until the broker is registered: before that, its image may lack users that exist. */
bool node_listener_lacks_users(const struct node *n, const struct node_sasl_listener *l);
/* Sets or clears the notice of each client listener. Call it when the image has changed. */
void node_check_scram_users(struct node *n);

#endif
