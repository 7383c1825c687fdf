#ifndef NODE_WATCH_H
#define NODE_WATCH_H

/* Records recent events (base/events.h) for the status request. */

#include "broker/node/base/events.h"
#include "broker/node/peer/link.h"
#include "broker/node/base/state.h"

struct node_watch;
void node_watch_init(struct node *n);
void node_watch_free(struct node *n);
void node_watch_link(struct node *n, struct node_peer *p); /* a control link opened or closed */
void node_watch_peer_dead(struct node *n, struct node_peer *p, const char *why); /* static */
/* Logs when a peer's link falls silent, and when that ends. */
void node_watch_tick(struct node *n, uint64_t now_ms);
void node_watch_controller(struct node *n, int32_t id, uint64_t term);
void node_watch_applied(struct node *n, const struct meta_delta *delta);
const struct node_events *node_watch_events(const struct node *n);

#endif
