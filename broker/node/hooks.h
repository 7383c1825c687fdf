#ifndef NODE_HOOKS_H
#define NODE_HOOKS_H

/* Calls one hook of every feature, and asserts the contract of base/feature.h. */

#include "broker/node/base/feature.h"

/* What no hook may change. */
struct node_hook_guard {
    uint64_t image_index, broker_epoch;
    size_t partitions_count;
    int state;
};
struct node_hook_guard node_hook_enter(const struct node *n);
void node_hook_leave(const struct node *n, struct node_hook_guard before);

#define NODE_CALL_HOOKS(n, hook, ...)                                                              \
    do {                                                                                           \
        const struct node_hook_guard guard_ = node_hook_enter(n);                                  \
        for (size_t i_ = 0; node_features[i_] != NULL; i_++) {                                     \
            if (node_features[i_]->hook != NULL)                                                   \
                node_features[i_]->hook(__VA_ARGS__);                                              \
        }                                                                                          \
        node_hook_leave(n, guard_);                                                                \
    } while (0)

void node_hooks_cancel(struct node *n);
void node_hooks_free(struct node *n);

#endif
