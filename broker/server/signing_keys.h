#ifndef SRV_SIGNING_KEYS_H
#define SRV_SIGNING_KEYS_H

/* Keeps the JWKS of OAUTHBEARER listeners current. Each load has a thread of its own, so that a
 * slow provider delays neither the state loop nor its jobs. Call both functions on the loop. */

#include "broker/node/base/sasl.h"
#include "proto/base/env.h"

struct node;
struct srv_signing_keys;
/* node and sasl must outlive the result, which is NULL if no listener has a JWKS. A listener
 * without keys becomes a problem in the node's status. */
struct srv_signing_keys *srv_signing_keys_new(struct kb_env *env, struct node *node,
                                              struct node_sasl *sasl);
/* Cancels a running load, which takes up to a second. */
struct srv_signing_keys *srv_signing_keys_free(struct srv_signing_keys *k);

#endif
