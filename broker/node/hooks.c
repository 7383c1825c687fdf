#include "broker/node/hooks.h"

#include "broker/node/base/state.h"
#include "broker/node/partition/partition.h"

struct node_hook_guard node_hook_enter(const struct node *n)
{
    return (struct node_hook_guard){
        .image_index = n->image != NULL ? meta_image_last_index(n->image) : 0,
        .broker_epoch = n->broker_epoch,
        .partitions_count = node_partitions_count(n),
        .state = (int)n->state};
}

void node_hook_leave(const struct node *n, struct node_hook_guard before)
{
    const struct node_hook_guard after = node_hook_enter(n);
    KB_ASSERT(after.image_index == before.image_index);
    KB_ASSERT(after.broker_epoch == before.broker_epoch);
    KB_ASSERT(after.partitions_count == before.partitions_count);
    KB_ASSERT(after.state == before.state || n->state == NODE_FAILED); /* a disk may fail */
}

void node_hooks_cancel(struct node *n)
{
    const struct node_hook_guard guard = node_hook_enter(n);
    KB_ASSERT(n->freeing);
    size_t i = 0;
    while (node_features[i] != NULL)
        i++;
    while (i-- > 0) {
        if (node_features[i]->cancel != NULL)
            node_features[i]->cancel(n);
    }
    node_hook_leave(n, guard);
}

void node_hooks_free(struct node *n)
{
    KB_ASSERT(n->freeing && LIST_EMPTY(&n->requests));
    for (size_t i = 0; node_features[i] != NULL; i++) {
        if (node_features[i]->free != NULL)
            node_features[i]->free(n);
    }
}
