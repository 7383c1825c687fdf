#ifndef NODE_CONTROLLER_PRIVATE_H
#define NODE_CONTROLLER_PRIVATE_H

/* State of the active controller. It lasts for one term. */

#include "broker/node/controller/controller.h"

struct node_control {
    struct meta_controller *c;
    uint64_t term;
    bool ticking;
    struct kb_map newest_alters;      /* broker id -> struct newest_alter */
    struct node_log_surveys *surveys; /* NULL until it is needed */
    uint64_t elected_ms;
    uint64_t confirmed_ms;   /* a majority has followed this controller after that time (7.10) */
    uint64_t confirming_ms;  /* it is being asked since then; 0 = it is not */
    uint64_t fence_after_ms; /* after a slow confirmation */
    uint64_t confirm_ms;     /* when to record the time again (rule 19.8) */
    struct kb_log_rate voters_rate;
};

/* A voter change is in the log but not yet in the committed image. */
bool node_voters_changing(const struct node *n);
/* True, with *ret filled, if this directory is connected, follows the log and is able to vote. */
bool node_voter_status(const struct node *n, struct raft_node node, struct raft_peer_status *ret);

#endif
