#ifndef SIM_MAJORITY_H
#define SIM_MAJORITY_H

#include "tests/sim/sim_cluster.h"

/* The second part of some runs: the cluster loses a majority of its voters, and an operator follows
 * deploy/docs/recovery.md. */
struct sim_majority;

/* All pointers are borrowed. */
struct sim_majority_options {
    struct sim_world *world;
    struct sim_cluster *cluster;
    struct sim_checks *checks;
    struct sim_start_check *starts; /* may be NULL */
    struct sim_client_options client;
    FILE *story; /* for the nodes' state after a failure; may be NULL */
};
/* Drives the world to the end of the part. The cluster must be whole, and all other clients ended.
 * Returns NULL, and does nothing, in the seeds without this part. */
struct sim_majority *sim_majority_run(const struct sim_majority_options *options);
/* After the world is freed. NULL accepted; returns NULL. */
struct sim_majority *sim_majority_free(struct sim_majority *m);
/* Whether a run of one cluster with this seed can have this workload. */
bool sim_majority_wanted(uint64_t seed);

#endif
