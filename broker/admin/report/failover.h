#ifndef CLI_FAILOVER_H
#define CLI_FAILOVER_H

#include "broker/admin/report/cluster.h"

/* What happened lately, told from the events the nodes keep. */

struct cli_failover {
    int32_t node_id; /* who went away */
    bool stopped;    /* the node had asked for a controlled stop */
    bool silent;     /* no link closed: nothing was heard of it any more */
    /* The events do not show when the node went away. wall_ms and age_ms then refer to its
     * fencing. */
    bool start_unknown;
    int64_t wall_ms; /* when it went, by the clock of the node that tells */
    uint64_t age_ms; /* since then */
    /* The durations of the stages, from the start of the failover. -1 if a stage did not happen or
     * was not needed, or if the start is unknown. */
    int64_t detected_ms;
    int64_t controller_ms;
    int64_t leaders_ms; /* the last of them */
    int32_t controller_id;
    uint32_t leaders_moved;
};

/* Whether the event is of this kind and about this node. A node_id of -1 matches any node. */
bool cli_event_is(const Kvorum__StatusEvent *e, const char *kind, int32_t node_id);
/* Whether this event of one node's list takes a node out of service: its fencing, or a new
 * registration that no fencing has preceded. */
bool cli_failover_ends_at(Kvorum__StatusEvent *const *events, size_t index);
/* Reconstructs the failover around events[end], for which cli_failover_ends_at must be true. */
struct cli_failover cli_failover_at(Kvorum__StatusEvent *const *events, size_t count, size_t end);
/* Describes the loss of a node that is down but not yet fenced. now_ms is the wall clock. */
struct cli_failover cli_failover_pending(const Kvorum__StatusResponse *witness,
                                         const struct cli_node *n, int64_t now_ms);
json_t *cli_failover_json(const struct cli_failover *f);
/* "node 1 lost 12:04:11.302 → detected +0.02 s → …", heap. */
char *cli_failover_text(const struct cli_failover *f);

/* Replicas out of their ISR, node by node, with the reason their leaders know. Prints nothing when
 * there are none. */
void cli_isr_leavers_print(const struct cli_cluster *c, FILE *out);
json_t *cli_isr_leavers_json(const struct cli_cluster *c);

#endif
