/* The states of a local replica's log. Every change of state passes through this file. */
#include "broker/node/partition/move.h"
#include "broker/node/partition/private.h"

#define TO(state) (1U << NODE_PARTITION_##state)

/* A broker can stop in any state. CLOSING is final: callbacks that arrive later must leave it. */
static const uint32_t legal_transitions[] = {
    [NODE_PARTITION_MISSING] = TO(OPENING) | TO(CREATING) | TO(CLOSING),
    /* A log that replaces a corrupt one is already recorded, so it opens at once. One that is
     * restored must be recovered. */
    [NODE_PARTITION_CREATING] = TO(CREATED) | TO(OPEN) | TO(OPENING) | TO(MISSING) | TO(CLOSING),
    [NODE_PARTITION_CREATED] = TO(OPEN) | TO(CLOSING),
    /* Recovery ends in one of the first three. Renaming a corrupt log leads to CREATING. */
    [NODE_PARTITION_OPENING] = TO(OPEN) | TO(MISSING) | TO(FAILED) | TO(CREATING) | TO(CLOSING),
    [NODE_PARTITION_OPEN] = TO(OPENING) | TO(CLOSING),
    [NODE_PARTITION_FAILED] = TO(OPENING) | TO(CLOSING),
    [NODE_PARTITION_CLOSING] = TO(CLOSING),
};

void node_partition_set_state(struct node_partition *p, enum node_partition_state next)
{
    KB_ASSERT((legal_transitions[p->state] >> next & 1) != 0);
    if (next == NODE_PARTITION_OPEN || next == NODE_PARTITION_CREATED) {
        KB_ASSERT(p->log != NULL);
        KB_ASSERT(p->dir_log != NULL);
    }
    if (next == NODE_PARTITION_MISSING || next == NODE_PARTITION_FAILED)
        KB_ASSERT(p->log == NULL);
    p->state = next;
    if (p->move != NULL)
        node_move_state_changed(p);
}
