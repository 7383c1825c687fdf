#ifndef NODE_REQUEST_QUOTA_H
#define NODE_REQUEST_QUOTA_H

/* Enforces client quotas (KIP-219). A request that exceeds a quota is served at once. Its response
 * carries the time that repays the excess, and the connection is not read for that long. While the
 * cluster has no quotas, each function returns after one check and nothing is allocated. */

#include "broker/node/request/client.h"
#include "coordinator/metadata/access/quota.h"
#include "proto/base/histogram.h"

/* ---- for handlers ---- */

/* The most record bytes that a fetch should return, except for one oversized batch. 0: return no
 * records. SIZE_MAX without a quota. */
size_t node_quota_fetch_bytes(struct node_request *rq);
/* At the controller, before and after a command that creates or deletes partitions. */
struct meta_mutations node_quota_mutations(struct node_request *rq);
void node_quota_charge_mutations(struct node_request *rq, const struct meta_mutations *m);
/* The throttle times that this node has imposed. Never NULL. */
const struct kb_histogram *node_quota_throttles(const struct node *n, enum meta_quota_kind kind);

/* ---- for this folder ---- */

/* Counts a new connection. False: its address has used up connection_creation_rate. */
bool node_quota_admit_connection(struct node *n, const char *host);
/* Before a request of a connection is dispatched for the first time. */
void node_quota_begin(struct node_request *rq);
/* Calls step, which may free the request, and charges the time that it takes. */
void node_quota_run(struct node_request *rq, void (*step)(struct node_request *rq));
/* Before the response is encoded. */
void node_quota_respond(struct node_request *rq, node_body_write_fn *encode, const void *body);
/* Before the controller's response frame is passed on to the client. */
void node_quota_relay(struct node_request *rq, struct kb_view frame);
/* Before the connection, and the node's table of connections, are freed. */
void node_quota_close(struct node_client *c);
void node_quotas_free(struct node *n);

#endif
