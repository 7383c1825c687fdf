#include "coordinator/groups/consumer/assignment.h"

#include "proto/base/mutant.h"

/* A client may not acknowledge an assignment that only cancels one that it has not applied yet. So
 * it gets this long to apply new partitions before any are revoked. */
enum { STARTING_MS = 1000 };

void consumer_current_release(struct consumer_current *current)
{
    consumer_set_release(&current->assigned);
    consumer_set_release(&current->revoking);
}

bool consumer_current_accepts(const struct consumer_current *current, int32_t epoch,
                              const struct consumer_set *owned)
{
    /* The previous epoch means that it missed a response. */
    return epoch == current->epoch || (epoch == current->previous_epoch && owned != NULL &&
                                       consumer_set_common(owned, &current->assigned) +
                                               consumer_set_common(owned, &current->revoking) ==
                                           owned->count);
}

bool consumer_current_is_news(const struct consumer_current *current, bool changed,
                              const struct consumer_set *owned, bool *acknowledged)
{
    if (owned != NULL)
        *acknowledged = consumer_set_equal(owned, &current->assigned);
    else if (changed && !KB_MUTANT("consumer-assignment-sent-once"))
        *acknowledged = false;
    return changed || !*acknowledged;
}

bool consumer_current_has_since(const struct consumer_current *current,
                                const struct consumer_partition *p, int32_t epoch)
{
    const struct consumer_partition *owned = consumer_set_find(&current->assigned, p);
    if (owned == NULL)
        owned = consumer_set_find(&current->revoking, p);
    return owned != NULL && owned->epoch <= epoch;
}

bool consumer_route_can_take_more(const struct consumer_route *route)
{
    for (size_t i = 0; route->current->state == CONSUMER_WAITING && i < route->target->count; i++) {
        if (!route->is_held(route, &route->target->items[i]))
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

static void advance(const struct consumer_route *route, struct consumer_current *next)
{
    next->epoch = route->target_epoch;
    next->state = CONSUMER_STABLE;
    consumer_set_release(&next->revoking);
    for (size_t i = 0; i < route->target->count; i++) {
        struct consumer_partition p = route->target->items[i];
        if (consumer_set_find(&route->current->assigned, &p) != NULL)
            continue;
        p.epoch = next->epoch;
        if (route->is_held(route, &p) && !KB_MUTANT("consumer-takes-owned-partition"))
            next->state = CONSUMER_WAITING;
        else
            consumer_set_add(&next->assigned, p);
    }
    consumer_set_sort(&next->assigned);
}

static bool can_step(const struct consumer_route *route, const struct consumer_set *owned)
{
    if (route->current->state == CONSUMER_REVOKING)
        return !may_own_any(owned, &route->current->revoking);
    return route->current->epoch != route->target_epoch || consumer_route_can_take_more(route);
}

bool consumer_route_step(const struct consumer_route *route, int32_t epoch,
                         const struct consumer_set *owned, uint64_t now_ms,
                         uint64_t *starting_until_ms, struct consumer_current *ret_next)
{
    const struct consumer_current *current = route->current;
    struct consumer_current next = {
        .epoch = current->epoch, .previous_epoch = epoch, .state = CONSUMER_REVOKING};
    if (!can_step(route, owned))
        return false;
    for (size_t i = 0; i < current->assigned.count; i++) {
        const struct consumer_partition *p = &current->assigned.items[i];
        consumer_set_add(
            consumer_set_find(route->target, p) != NULL ? &next.assigned : &next.revoking, *p);
    }
    if (next.revoking.count > 0 && now_ms < *starting_until_ms) {
        consumer_current_release(&next);
        return false;
    }
    size_t kept = next.assigned.count;
    if (!may_own_any(owned, &next.revoking))
        advance(route, &next);
    if (next.assigned.count > kept)
        *starting_until_ms = now_ms + STARTING_MS;
    *ret_next = next;
    return true;
}
