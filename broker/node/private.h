#ifndef NODE_PRIVATE_H
#define NODE_PRIVATE_H

/* Shared by node.c and wiring.c. */

#include "broker/node/node.h"
#include "broker/node/partition/partition.h"
#include "broker/node/quorum/quorum.h"

/* A start or stop in progress, and the periodic timer. */
struct node_process {
    char *fail_reason;
    struct founding_job *founding_job;
    struct kb_timer *tick; /* every 50 ms: lag checks, sessions, retention */
    node_started_fn *started;
    void *started_arg;
    node_stopped_fn *stopped;
    void *stopped_arg;
    uint64_t stop_deadline_ms; /* the deadline for the steps before the logs are closed */
};

extern const struct node_peer_handler node_peer_wiring;
extern const struct node_quorum_handler node_quorum_wiring;
extern const struct node_partition_handler node_partition_wiring;

/* Continues the start. */
void node_quorum_ready(struct node *n, int result, const char *reason);

#endif
