#ifndef NODE_PEER_LOGIN_H
#define NODE_PEER_LOGIN_H

/* A SCRAM exchange on a link, between its two hellos. It proves to each side that the other knows
 * the password. The side that dialled offers its realms in its hello, and the side that accepted
 * may then ask for a login:
 *
 *   dialled                          accepted
 *   hello {login_realms}       -->
 *                              <--   login {realm, mechanism}
 *   login {client-first}       -->
 *                              <--   login {server-first}
 *   login {client-final}       -->
 *                              <--   login {server-final, or failed}
 *                              <--   hello
 *
 * Older releases offer no realm and ask for no login, so they never receive these messages. */

#include "broker/node/base/peer_security.h"
#include "broker/node/peer/link.h"
#include "proto/sasl/client.h"

enum node_login_state {
    NODE_LOGIN_RUNNING,
    NODE_LOGIN_SUCCEEDED,
    NODE_LOGIN_FAILED,
    NODE_LOGIN_INVALID, /* the other side broke the protocol: close the link */
};

struct node_peer_login;

/* The value of PeerHello.login_realms. */
uint32_t node_peer_login_offer(const struct node *n);

/* On an accepted link: send the request. */
struct node_peer_login *node_peer_login_request(struct node_link *l, enum node_realm_id realm);
/* On a dialled link: respond to the request. NULL if it is invalid. keys has an entry per realm,
 * which spares later logins to that peer the key derivation; it must outlive the result. */
struct node_peer_login *node_peer_login_begin(struct node_link *l, const Kvorum__PeerLogin *request,
                                              struct ks_key_cache keys[NODE_REALMS]);
/* Take the next message and send the reply, if there is one. */
enum node_login_state node_peer_login_step(struct node_peer_login *x, const Kvorum__PeerLogin *m);
enum node_login_state node_peer_login_state(const struct node_peer_login *x);
const struct node_realm *node_peer_login_realm(const struct node_peer_login *x);
/* Accepts NULL; returns NULL. */
struct node_peer_login *node_peer_login_free(struct node_peer_login *x);

#endif
