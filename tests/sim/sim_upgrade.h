#ifndef SIM_UPGRADE_H
#define SIM_UPGRADE_H

#include "proto/base/prng.h"
#include "tests/sim/sim_cluster.h"

/* The operator of a run. In one run of four the cluster starts with nodes that support only
 * the previous release's kvorum.version. Whenever a fault restarts a node it gets the new build or,
 * early in the run, perhaps the old one again. Later the operator asks to finalize every second,
 * whether or not all nodes are upgraded. Independently, in one run of four the voters are
 * configured by address only.
 */
struct sim_upgrade {
    struct kb_prng prng;
    bool upgrades, by_address;
    uint32_t ticks;
    uint32_t old, was_new; /* nodes, as masks: by their last start, and by any start */
    bool asking, acknowledged;
};

void sim_upgrade_init(struct sim_upgrade *u, uint64_t seed);
/* For sim_cluster_options.adjust. */
void sim_upgrade_adjust(void *arg, uint32_t node, struct node_config *config);
/* Call once a second while faults run. */
void sim_upgrade_tick(struct sim_upgrade *u, struct sim_client *client);
/* After healing (R19): a cluster of new builds can be finalized, and no other one was. */
void sim_upgrade_check(struct sim_upgrade *u, struct sim_world *world, struct sim_cluster *cluster,
                       struct sim_client *client, struct sim_checks *checks);

#endif
