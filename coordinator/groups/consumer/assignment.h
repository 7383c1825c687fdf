#ifndef GROUP_CONSUMER_ASSIGNMENT_H
#define GROUP_CONSUMER_ASSIGNMENT_H

/* Moving a current assignment to its target. A member first gives up what it loses, then enters the
 * target's epoch, and gets each new item once no other member holds it. These functions know
 * nothing of members or groups, and write no records. */

#include "coordinator/groups/consumer/partitions.h"

enum {
    CONSUMER_EPOCH_JOIN = 0,
    CONSUMER_EPOCH_LEAVE = -1,
    CONSUMER_EPOCH_AWAY = -2, /* a static member that will return */
};

/* Stored values. */
enum consumer_member_state {
    CONSUMER_STABLE,
    CONSUMER_REVOKING, /* stays in its epoch until it has given up partitions */
    CONSUMER_WAITING,  /* another member still owns a part of its target */
};

struct consumer_current {
    int32_t epoch;
    int32_t previous_epoch; /* the one it still has if it missed the last response */
    enum consumer_member_state state;
    struct consumer_set assigned;
    struct consumer_set revoking;
};
void consumer_current_release(struct consumer_current *current);
/* Whether a heartbeat may have this epoch. owned is NULL if it does not say what it owns. */
bool consumer_current_accepts(const struct consumer_current *current, int32_t epoch,
                              const struct consumer_set *owned);
/* Whether a heartbeat's response must have the assignment. A response can be lost, and the client
 * then repeats its request, so the assignment is sent until the member reports that it owns it.
 * Updates *acknowledged, which starts as false. owned is NULL if the request does not say. */
bool consumer_current_is_news(const struct consumer_current *current, bool changed,
                              const struct consumer_set *owned, bool *acknowledged);
/* Whether p has been assigned or being revoked ever since this epoch. */
bool consumer_current_has_since(const struct consumer_current *current,
                                const struct consumer_partition *p, int32_t epoch);

/* Where one member is and should be. Everything is borrowed. */
struct consumer_route {
    const struct consumer_current *current;
    const struct consumer_set *target;
    int32_t target_epoch;
    /* Whether the member must wait for p. What it is revoking itself does not count. */
    bool (*is_held)(const struct consumer_route *route, const struct consumer_partition *p);
    const void *group; /* for is_held */
    const void *member;
};
/* Whether something that the member waits for is free. */
bool consumer_route_can_take_more(const struct consumer_route *route);
/* One step, for a heartbeat with this epoch. False if there is none. Otherwise the caller stores
 * and releases *ret_next. *starting_until_ms is the member's time to apply new items before any are
 * revoked; the caller keeps it, and zeroes it when the member has acknowledged them. */
bool consumer_route_step(const struct consumer_route *route, int32_t epoch,
                         const struct consumer_set *owned, uint64_t now_ms,
                         uint64_t *starting_until_ms, struct consumer_current *ret_next);

#endif
