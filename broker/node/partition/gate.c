#include "broker/node/partition/gate.h"

#include "broker/node/partition/private.h"
#include "proto/base/mutant.h"

void node_gate_update(struct node_partition *p)
{
    if ((p->gate == NULL && p->config.delivery_delay_ms == 0) || p->node->replicas->gate == NULL)
        return;
    p->node->replicas->gate->update(p, &p->gate);
    KB_ASSERT(p->gate == NULL || p->state == NODE_PARTITION_OPEN);
    KB_ASSERT(p->gate == NULL || p->gate->due_end <= rep_hw(p->rep));
}

bool node_gate_has_readers(const struct node_partition *p)
{
    return p->gate->asked || !TAILQ_EMPTY(&p->fetch_waits);
}

bool node_gate_is_watched(const struct node_partition *p)
{
    return p->leading || (rep_state(p->rep) == REP_FOLLOWER && node_gate_has_readers(p));
}

int64_t node_gate_plan_search(struct node_partition *p, struct node_list_offset_op *ret)
{
    KB_ASSERT(p->gate != NULL);
    return p->node->replicas->gate->plan_search(p->gate, ret);
}

int64_t node_gate_due_end(struct node_partition *p)
{
    KB_ASSERT(p->state == NODE_PARTITION_OPEN);
    node_gate_update(p);
    if (KB_MUTANT("delay-only-on-leader") && !p->leading)
        return INT64_MAX;
    if (p->gate == NULL)
        return INT64_MAX;
    return node_max_offset(p->gate->due_end, node_partition_log_start(p));
}

int64_t node_gate_visible_end(struct node_partition *p, int64_t position)
{
    if (p->gate != NULL)
        p->gate->asked = true;
    int64_t due_end = node_gate_due_end(p);
    if (p->gate == NULL || node_now(p->node) >= p->gate->known_ms ||
        KB_MUTANT("delay-shows-high-watermark"))
        return INT64_MAX;
    return due_end > position ? due_end : position;
}

int64_t node_gate_retention_end(const struct node_partition *p)
{
    int64_t stable = node_partition_last_stable(p);
    if (p->config.delivery_delay_ms == 0)
        return stable;
    int64_t end = node_partition_log_start(p);
    return node_min_offset(p->gate != NULL ? node_max_offset(end, p->gate->due_end) : end, stable);
}

void node_gate_free(struct node_partition *p)
{
    if (p->gate != NULL)
        p->node->replicas->gate->free(p->gate);
    p->gate = NULL;
}
