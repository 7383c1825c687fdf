#ifndef NODE_BASE_EXPIRIES_H
#define NODE_BASE_EXPIRIES_H

/* For metrics: when the certificates expire that this node watches, besides those of its own Kafka
 * listeners. node.expiries is the list. */

#include <stdint.h>

struct node;

struct node_expiry {
    int32_t node_id;
    const char *listener;
    int64_t expiry_ms; /* since 1970; 0: there is none, or it is no longer watched */
    struct node_expiry *next;
};

/* listener outlives the node. */
void node_expiry_set(struct node *n, int32_t node_id, const char *listener, int64_t expiry_ms);
void node_expiries_free(struct node *n);

#endif
