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
    struct node_handovers *handovers;
    struct node_stalls *stalls;
    uint64_t elected_ms;
    uint64_t confirmed_ms;   /* a majority has followed this controller after that time (7.10) */
    uint64_t confirming_ms;  /* when the confirmation under way began; 0 = none is */
    uint64_t fence_after_ms; /* after a slow confirmation */
    uint64_t confirm_ms;     /* when to record the time again (rule 19.8) */
    struct kb_log_rate voters_rate;
};

/* Runs the controller's ticks, which make the changes that have become due. */
void node_controller_run_ticks(struct node *n);

/* handovers.c: the planned changes of leader that wait for the old leader (rule 4.16). retry_ms is
 * the pause after a failed handover. The caller owns the result. */
struct node_handovers *node_handovers_new(struct node *n, uint64_t retry_ms);
struct node_handovers *node_handovers_free(struct node_handovers *all);
/* Begins p's handover, or says how far it is. Implements the hand_over callback of the controller's
 * config; arg is the struct node_handovers. */
enum meta_handover node_handovers_request(void *arg, const struct meta_partition *p,
                                          bool automatic);

/* stalls.c: distinguishes one stalled disk from a stall that all of the cluster's disks share (rule
 * 9.4). */
struct node_stalls *node_stalls_new(struct node *n);
struct node_stalls *node_stalls_free(struct node_stalls *all);
/* Removes from a heartbeat the disk stalls on which the controller must not act yet. `directories`
 * is req->directories, which the function changes. */
void node_stalls_filter(struct node_stalls *all, struct meta_heartbeat_request *req,
                        struct meta_directory_health *directories);

/* A voter change is in the log but not yet in the committed image. */
bool node_voters_changing(const struct node *n);
/* True, with *ret filled, if this directory is connected, follows the log and is able to vote. */
bool node_voter_status(const struct node *n, struct raft_node node, struct raft_peer_status *ret);

#endif
