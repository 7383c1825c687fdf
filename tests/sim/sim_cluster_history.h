#ifndef SIM_CLUSTER_HISTORY_H
#define SIM_CLUSTER_HISTORY_H

#include "broker/node/quorum/recovery.h"
#include "tests/sim/sim_cluster.h"

/* A cluster whose quorum is recovered (rules 11.8 to 11.10). From then on it has two histories. The
 * checkers of the quorum start again from the recovered snapshot and follow the new one. Those of
 * the partitions go on, so rule 1.1 is checked across both. Checks R20. */

/* While a node is held, sim_cluster_start does nothing. */
void sim_cluster_hold(struct sim_cluster *c, uint32_t i, bool held);
/* The node has the controller role from its next start on. */
void sim_cluster_promote(struct sim_cluster *c, uint32_t i);
/* From their next start on, the nodes list only this voter; old ones from their rejoin on. */
void sim_cluster_list_only(struct sim_cluster *c, uint32_t i);

struct sim_recovery_run {
    enum node_recovery_action action;
    uint64_t crash_after; /* file calls; 0 = no crash */
    bool power;           /* the crash is a power loss */
    /* Results. */
    bool crashed;
    enum node_recovery_outcome outcome;
    char reason[200];
};
/* Runs the offline command on the host of a node that is down, and the world until it has ended. */
void sim_cluster_run_recovery(struct sim_cluster *c, uint32_t i, struct sim_recovery_run *run);

/* The faults go on: R14 and P21 are not due until sim_cluster_healed. No later fault destroys
 * synced data. */
void sim_cluster_unheal(struct sim_cluster *c);
/* The survivor, which is down, has been recovered. `empty` has the nodes whose disks were replaced,
 * as a mask. All others are of the old history now. */
void sim_cluster_begin_history(struct sim_cluster *c, uint32_t survivor, uint32_t empty);
/* This node of the old history, which is down, has been rejoined. */
void sim_cluster_rejoined(struct sim_cluster *c, uint32_t i);
/* The nodes of the old history, as a mask. */
uint32_t sim_cluster_old_nodes(const struct sim_cluster *c);

#endif
