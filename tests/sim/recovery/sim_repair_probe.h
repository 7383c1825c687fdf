#ifndef SIM_REPAIR_PROBE_H
#define SIM_REPAIR_PROBE_H

/* Looks at the corrupt ranges inside a node, and accepts their loss as `log repair` does. A
 * topic name stands for its partition 0. */

#include "tests/sim/sim_cluster.h"

struct sim_range_view {
    int64_t from, to;
    bool no_copy; /* the broker says that no other replica has it */
};
/* The replica's first range. False if it has none, or n is NULL. */
bool sim_repair_probe_range(struct node *n, const char *topic, struct sim_range_view *ret);
/* Whether the replica has this offset outside its ranges. n may be NULL. */
bool sim_repair_probe_has(struct node *n, const char *topic, int64_t offset);

/* Does `log repair --from` for the node's replica, if rule 2.15 forbids its repair and every ISR
 * member is corrupt, so that only an operator can help. All nodes must be running. */
void sim_repair_force_if_stuck(struct sim_cluster *cluster, uint32_t node, const char *topic);

/* One acceptance at a time. Free it only after the nodes. */
struct sim_repair_accept;
struct sim_repair_accept *sim_repair_accept_new(void);
struct sim_repair_accept *sim_repair_accept_free(struct sim_repair_accept *a);
/* Give up the first range of the replica, which must have one and no transactions. */
void sim_repair_accept_start(struct sim_repair_accept *a, struct sim_cluster *cluster,
                             uint32_t node, const char *topic);
/* Give up a range above a leader's high watermark, if no replica has it and the leader is alone in
 * its ISR. Only an operator can end that (rules 2.16 and 4.5). It excuses no acknowledged record.
 * The checkers learn the range.
 */
void sim_repair_accept_tails(struct sim_repair_accept *a, struct sim_cluster *cluster,
                             struct sim_checks *checks);
bool sim_repair_accept_is_running(const struct sim_repair_accept *a);
uint64_t sim_repair_accept_count(const struct sim_repair_accept *a); /* successful commands */

#endif
