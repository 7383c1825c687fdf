#ifndef NODE_BASE_HOLD_H
#define NODE_BASE_HOLD_H

/* Delayed operations: requests that wait for the metadata, a leader or a shard. */

#include "broker/node/base/state.h"

/* fn runs once when the image moved or the deadline passed, in an event of its own; it may register
 * again. */
struct node_hold {
    void (*fn)(struct node_hold *h);
    uint64_t deadline_ms;
    struct node *node;
    bool registered;
    TAILQ_ENTRY(node_hold) entries;
};

void node_hold_add(struct node *n, struct node_hold *h);
void node_hold_remove(struct node_hold *h);
void node_holds_run(struct node *n); /* something they may wait for has come: they run soon */
/* Run those whose deadline has passed. */
void node_holds_tick(struct node *n, uint64_t now_ms);
void node_holds_free(struct node *n);

#endif
