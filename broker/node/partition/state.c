/* The states of a local replica's log. Every change of state passes through this file. */
#include "broker/node/partition/gate.h"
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

/* Only what the code itself guarantees: recovery and the replica clamp each offset that comes from
 * a disk or a peer. During a truncation and after a failure, the log and the replica may disagree.
 */
void node_partition_check_offsets(const struct node_partition *p)
{
    enum rep_state role = rep_state(p->rep);
    if (p->state != NODE_PARTITION_OPEN || role == REP_TRUNCATING || role == REP_FAILED)
        return;
    int64_t end = log_end_offset(p->log);
    KB_ASSERT(log_start_offset(p->log) <= end);
    KB_ASSERT(log_durable_offset(p->log) <= end);
    KB_ASSERT(rep_log_start(p->rep) <= rep_hw(p->rep));
    KB_ASSERT(rep_hw(p->rep) <= rep_log_end(p->rep));
    KB_ASSERT(rep_log_end(p->rep) <= end);
}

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
    node_creations_watch(p, true);
    node_gate_free(p);
    node_partition_touch(p);
    node_partition_wake(p);
    node_partition_check_offsets(p);
    if (p->move != NULL)
        node_move_state_changed(p);
}
