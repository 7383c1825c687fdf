/* Moving a member from its current assignment to its target. It first gives up what it loses, then
 * enters the target's epoch, and gets each new partition once no other member has it. */
#include "coordinator/groups/consumer/internal.h"

/* A client may not acknowledge an assignment that only cancels one that it has not applied yet. So
 * it gets this long to apply new partitions before any are revoked. */
enum { STARTING_MS = 1000 };

bool consumer_is_reconciled(const struct consumer_group *c, const struct consumer_member *m)
{
    return m->current.state == CONSUMER_STABLE && m->current.epoch == c->target_epoch;
}

bool consumer_can_take_more(const struct consumer_group *c, const struct consumer_member *m)
{
    for (size_t i = 0; m->current.state == CONSUMER_WAITING && i < m->target.count; i++) {
        if (consumer_owners(c, &m->target.items[i]) == 0)
            return true;
    }
    return false;
}

static bool may_own_any(const struct consumer_set *owned, const struct consumer_set *set)
{
    if (owned == NULL)
        return set->count > 0 && !KB_MUTANT("consumer-silence-revokes");
    return consumer_set_common(owned, set) > 0;
}

static void advance(const struct consumer_group *c, const struct consumer_member *m,
                    struct consumer_current *next)
{
    next->epoch = c->target_epoch;
    next->state = CONSUMER_STABLE;
    consumer_set_release(&next->revoking);
    for (size_t i = 0; i < m->target.count; i++) {
        struct consumer_partition p = m->target.items[i];
        if (consumer_set_find(&m->current.assigned, &p) != NULL)
            continue;
        p.epoch = next->epoch;
        size_t own = consumer_set_find(&m->current.revoking, &p) != NULL;
        if (consumer_owners(c, &p) > own && !KB_MUTANT("consumer-takes-owned-partition"))
            next->state = CONSUMER_WAITING;
        else
            consumer_set_add(&next->assigned, p);
    }
    consumer_set_sort(&next->assigned);
}

static bool can_step(const struct consumer_group *c, const struct consumer_member *m,
                     const struct consumer_set *owned)
{
    if (m->current.state == CONSUMER_REVOKING)
        return !may_own_any(owned, &m->current.revoking);
    return m->current.epoch != c->target_epoch || consumer_can_take_more(c, m);
}

bool consumer_reconcile(const struct consumer_command *cmd, struct consumer_member *m,
                        int32_t epoch, const struct consumer_set *owned)
{
    struct consumer_current next = {
        .epoch = m->current.epoch, .previous_epoch = epoch, .state = CONSUMER_REVOKING};
    bool changed = false;
    if (owned != NULL && (epoch == CONSUMER_EPOCH_JOIN || consumer_is_classic(m) ||
                          consumer_set_equal(owned, &m->current.assigned)))
        m->starting_until_ms = 0;
    if (!can_step(cmd->c, m, owned))
        return false;
    for (size_t i = 0; i < m->current.assigned.count; i++) {
        const struct consumer_partition *p = &m->current.assigned.items[i];
        consumer_set_add(consumer_set_find(&m->target, p) != NULL ? &next.assigned : &next.revoking,
                         *p);
    }
    if (next.revoking.count == 0 || cmd->now.mono_ms >= m->starting_until_ms) {
        size_t kept = next.assigned.count;
        m->rebalance_deadline_ms = UINT64_MAX;
        if (may_own_any(owned, &next.revoking))
            consumer_start_rebalance_timer(cmd, m);
        else
            advance(cmd->c, m, &next);
        if (next.assigned.count > kept)
            m->starting_until_ms = cmd->now.mono_ms + STARTING_MS;
        changed = !consumer_set_equal(&next.assigned, &m->current.assigned);
        consumer_write_current(cmd, m, &next);
    }
    consumer_set_release(&next.assigned);
    consumer_set_release(&next.revoking);
    return changed;
}
