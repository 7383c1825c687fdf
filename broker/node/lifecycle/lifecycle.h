#ifndef NODE_LIFECYCLE_H
#define NODE_LIFECYCLE_H

/* This broker as the controller's client: registration, heartbeats and controlled shutdown. */

#include "broker/node/peer/link.h"
#include "broker/node/base/state.h"
#include "broker/node/peer/rpc.h"

void node_lifecycle_start(struct node *n);
void node_lifecycle_free(struct node *n);
void node_lifecycle_recovered(struct node *n); /* all logs are open: registration may go out */
void node_lifecycle_applied(struct node *n);
void node_lifecycle_committed(struct node *n); /* a batch was applied */
void node_lifecycle_leader(struct node *n);    /* Raft leader or its office changed */
void node_lifecycle_link(
    struct node *n, struct node_peer *peer); /* a control link opened or closed, leader changed */
void node_lifecycle_tick(struct node *n, uint64_t now_ms);
void node_lifecycle_stop(struct node *n, uint64_t timeout_ms, void (*done)(struct node *));
/* Any directory. Unlike its `full`, which heartbeats update, this is also right before the
 * registration. */
bool node_lifecycle_disk_is_full(const struct node *n);
void node_lifecycle_disk_failed(struct node_dir *d, int error);
/* A consumer has been told to wait for stable offsets. For some seconds, the controller will not
 * move this broker's group coordinators to their preferred leaders. */
void node_lifecycle_keep_groups(struct node *n);
/* The voters that the controller does not reach, as far as this node knows. Returns their number.
 */
size_t node_lifecycle_unreachable_voters(struct node *n, int32_t ret[NODE_VOTERS_MAX]);
/* Ask the controller for a block of producer ids. fn gets a ProducerIdsResponse. */
void node_lifecycle_producer_ids(struct node *n, node_answer_fn *fn, void *arg);

/* Warn of voters and topic defaults that are others than this node's configuration says: the
 * cluster keeps those of its founding (3.2, 11.2). */
void node_tell_differences(const struct node *n);

#endif
