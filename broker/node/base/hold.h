#ifndef NODE_BASE_HOLD_H
#define NODE_BASE_HOLD_H

/* Delayed operations. Each request has one, which its handler uses through node_request_wait. */

#include "proto/base/env.h"
#include "proto/base/queue.h"

struct node;

/* What ends a wait besides its deadline. A waiter always checks its own condition again. */
enum node_wake {
    /* The metadata has changed, a peer has responded, or a log, a shard or a scan is ready. */
    NODE_WAKE_METADATA = 1 << 0,
    /* Memory has been freed since a read was refused for the lack of it. */
    NODE_WAKE_MEMORY = 1 << 1,
    /* The deadline takes effect at the node's next tick, when it has reviewed its peers and disks.
     * With a deadline of 0, every tick ends the wait. */
    NODE_WAKE_TICK = 1 << 2,
    /* Only alone: other work has had its turn. These waiters share a millisecond in each round of
     * the loop, so heartbeats wait for that and one slice at most (rule 7.7). */
    NODE_WAKE_TURN = 1 << 3,
    NODE_WAKE_CLUSTER = NODE_WAKE_METADATA | NODE_WAKE_TICK,
};
enum { NODE_WAKE_REASONS = 4 };
#define NODE_NO_DEADLINE UINT64_MAX

/* Zero-initialize it. The owner sets the first three members while it is not registered. */
struct node_hold {
    void (*fn)(struct node_hold *h);
    unsigned reasons;     /* of enum node_wake */
    uint64_t deadline_ms; /* monotonic */
    struct node *node;
    bool registered;
    struct kb_timer *timer_; /* NULL until it is needed */
    TAILQ_ENTRY(node_hold) entries_[NODE_WAKE_REASONS];
};

/* fn runs once, in a later event, and may add the hold again. Holds with the same reason run in
 * the order in which they were added. */
void node_hold_add(struct node *n, struct node_hold *h);
/* Run it in the next event. Does nothing if it is not registered, or waits for its turn. */
void node_hold_wake(struct node_hold *h);
/* Call before it is freed. Accepts one that is not registered. */
void node_hold_remove(struct node_hold *h);

void node_holds_init(struct node *n);
/* Raise NODE_WAKE_METADATA. */
void node_holds_run(struct node *n);
/* Raise NODE_WAKE_TICK. */
void node_holds_tick(struct node *n, uint64_t now_ms);
/* Whether any hold waits for NODE_WAKE_MEMORY. */
bool node_holds_await_memory(const struct node *n);
/* No hold may be left. */
void node_holds_free(struct node *n);

#endif
