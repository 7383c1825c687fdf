#ifndef NODE_REQUEST_VISITOR_H
#define NODE_REQUEST_VISITOR_H

/* The console reads the cluster as a Kafka client on its own node, but host ACLs must see the
 * browser's address. So the node signs that address, and each connection of the query presents it.
 * The key is the node's incarnation, which only the cluster's nodes know, so no client can claim an
 * address. Browsers never see a signature. */

#include <stdbool.h>
#include <stdint.h>

#include "proto/base/bytes.h"
#include "proto/cluster/status.pb-c.h"

struct node;
struct node_request;

enum { NODE_VISITOR_SIGNATURE_SIZE = 65 }; /* HMAC-SHA-256 in hex, and a NUL */

/* Secret, and constant while the process runs. */
uint64_t node_visitor_key(const struct node *n);
/* Any thread may call this. */
void node_visitor_sign(uint64_t key, const char *host, char ret[NODE_VISITOR_SIGNATURE_SIZE]);
/* Later requests of rq's connection come from the visitor's address. False if the signature is not
 * that of a known node and ACLs apply to the user: the caller must then close the connection. */
bool node_visitor_accept(struct node_request *rq, const Kvorum__StatusVisitor *visitor);
/* Whether "NODE_ID,SIGNATURE,HOST" in a login has the signature of a known node. */
bool node_visitor_is_proof(struct node *n, struct kb_view text);

#endif
