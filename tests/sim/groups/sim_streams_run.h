#ifndef SIM_STREAMS_RUN_H
#define SIM_STREAMS_RUN_H

#include "tests/sim/sim_workloads.h"

/* A streams group with standby tasks, whose members crash, pause, leave and return. The brokers
 * create its internal topics during the faults. Every function accepts NULL for a run without. */
struct sim_streams;

/* The features that the nodes of this seed do not offer. */
uint32_t sim_streams_withheld(uint64_t seed);
void sim_streams_configure(uint64_t seed, struct node_config *config);
/* NULL if this seed has no such group. */
struct sim_streams *sim_streams_new(uint64_t seed, const struct sim_workloads_options *o);
/* Returns NULL. */
struct sim_streams *sim_streams_free(struct sim_streams *x);
/* As sim_workloads_step. */
bool sim_streams_step(struct sim_streams *x, enum sim_phase phase);
/* Whether a run of one cluster with this seed can have this workload. */
bool sim_streams_wanted(uint64_t seed);

#endif
