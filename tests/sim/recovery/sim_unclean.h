#ifndef SIM_UNCLEAN_H
#define SIM_UNCLEAN_H

#include "tests/sim/sim_workloads.h"

/* A topic with min.insync.replicas=1 that keeps losing its only eligible replica, while the other
 * faults go on. Its replicas drop out one after the other, and all but the last return. The setting
 * or ElectLeaders then elects one uncleanly. */
struct sim_unclean;

/* NULL in the seeds without it. Otherwise it changes *cluster, so that no disk loses data. */
struct sim_unclean *sim_unclean_new(uint64_t seed, struct sim_cluster_options *cluster);
/* As sim_workloads_step; options must outlive u. Accepts NULL. */
bool sim_unclean_step(struct sim_unclean *u, const struct sim_workloads_options *options,
                      enum sim_phase phase);
/* After the cluster's end: until then its topic may elect uncleanly. Accepts NULL; returns NULL. */
struct sim_unclean *sim_unclean_free(struct sim_unclean *u);
/* Whether a run of one cluster with this seed can have this workload. */
bool sim_unclean_wanted(uint64_t seed, uint32_t nodes);

#endif
