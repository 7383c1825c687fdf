#ifndef NODE_THROTTLE_H
#define NODE_THROTTLE_H

/* Replication throttles (KIP-73). A broker has one token bucket for what it sends as a leader and
 * one for what it fetches as a follower. A transfer reserves its bytes first, so a thousand
 * partitions cannot start at once, and is then charged its real size. Waiters take turns. */

#include "broker/node/base/state.h"
#include "coordinator/metadata/topic_config.h"

/* Embedded in whatever copies one partition. Zero it, then set granted and arg. */
struct node_throttle_ticket {
    void (*granted)(void *arg); /* from a timer; must only schedule the next acquire */
    void *arg;
    struct node_throttle *throttle; /* NULL: not throttled */
    size_t reserved_bytes;
    bool waiting;
    bool caught_up; /* the last transfer reached the high watermark */
    TAILQ_ENTRY(node_throttle_ticket) entries;
};

/* rate_key is a static name of a dynamic broker config, in bytes per second. */
struct node_throttle *node_throttle_new(struct node *n, const char *rate_key);
/* All its tickets must be released. Returns NULL. */
struct node_throttle *node_throttle_free(struct node_throttle *t);

/* How many bytes the next transfer may have: SIZE_MAX without a limit, or 0 until `granted` is
 * called. Asking again before the charge returns the same reservation. t NULL: this replica is not
 * throttled, and the ticket is released. */
size_t node_throttle_acquire(struct node_throttle *t, struct node_throttle_ticket *ticket);
/* A transfer has happened; a large batch may exceed the reservation. After one that reached the
 * high watermark the next does not wait, so that the replica can join the ISR. */
void node_throttle_charge(struct node_throttle_ticket *ticket, size_t bytes, bool caught_up);
/* Leave the queue and return the reservation. */
void node_throttle_release(struct node_throttle_ticket *ticket);

/* Whether copying to this follower is throttled on the side META_LEADER_THROTTLED or
 * META_FOLLOWER_THROTTLED. If the topic has no such list, only replicas being added are, so that
 * a move can be throttled without slowing the recovery of a restarted broker. */
bool node_throttle_applies(const struct meta_partition *p, enum meta_topic_key key,
                           int32_t follower);

#endif
