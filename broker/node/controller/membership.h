#ifndef NODE_CONTROLLER_MEMBERSHIP_H
#define NODE_CONTROLLER_MEMBERSHIP_H

/* Voter changes that an administrator requests (rule 5.9). Only for the active controller. */

#include "broker/node/controller/controller.h"

struct node_voter_change {
    struct raft_node voter; /* a zero directory id stands for the node's current one */
    struct kb_arena *arena;
    struct meta_result result; /* out: for the caller to submit; empty after an error */
    struct kw_str why;         /* out: the reason for a refusal, in the arena */
};

/* Both return a Kafka error code. KW_NOT_CONTROLLER is not a refusal: run the request again
 * shortly, at whichever node leads then. */
enum kw_error node_voter_add(struct node *n, struct node_voter_change *change);
enum kw_error node_voter_remove(struct node *n, struct node_voter_change *change);

#endif
