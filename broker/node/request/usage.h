#ifndef NODE_REQUEST_USAGE_H
#define NODE_REQUEST_USAGE_H

/* Who uses this node: connections, requests and record bytes for each combination of user, client
 * id, address and software. Such an account outlives its connections by one window, so a client
 * that connects for each request shows too.
 *
 * The table is bounded. When it is nearly full, new accounts have only a user and an address, and
 * when it is full they share one without names. No request is refused or delayed for it. */

#include "broker/node/request/client.h"
#include "proto/cluster/clients.pb-c.h"

enum {
    NODE_USAGE_PERIOD_MS = 5000, /* the window is the current period and the one before it */
    NODE_USAGE_NAME_BYTES_MAX = 256,
    NODE_USAGE_BYTES_MAX = 6 << 20, /* of the accounts */
    NODE_USAGE_TOPICS_MAX = 32768,  /* of all accounts together */
};

enum node_usage_kind { NODE_USAGE_PRODUCE, NODE_USAGE_FETCH, NODE_USAGE_KINDS };

/* ---- for handlers ---- */

/* topic_id is NULL if the topic is not known. Does nothing if the connection has closed. */
void node_usage_add_bytes(const struct node_request *rq, enum node_usage_kind kind,
                          const struct kb_uuid *topic_id, uint64_t bytes);
/* Sets clients, window_ms and full. The result lives in the arena, which has failed if it is
 * incomplete, and borrows from the node until the next event. */
void node_usage_list(struct node *n, struct kb_arena *arena, Kvorum__ClientsResponse *ret);
/* Closes the selected connections except that of rq, and sets closed and unidentified. */
void node_usage_disconnect(const struct node_request *rq, const Kvorum__ClientSelector *selector,
                           bool dry_run, Kvorum__ClientsResponse *ret);

/* ---- for this folder ---- */

struct node_usage *node_usage_new(struct node *n);
/* After all connections are freed. Accepts NULL and returns NULL. */
struct node_usage *node_usage_free(struct node_usage *u);
void node_usage_tick(struct node_usage *u, uint64_t now_ms);
/* A request has arrived. Those of the handshake count only with their response, which has given
 * the connection its software or its user. */
void node_usage_note_request(struct node_client *c, const struct node_request *rq);
void node_usage_note_response(const struct node_request *rq);
/* The connection closes, or its user or software changes. */
void node_usage_leave(struct node_client *c);

#endif
