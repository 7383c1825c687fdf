#ifndef SIM_MIXED_RUN_H
#define SIM_MIXED_RUN_H

#include "tests/sim/sim_cluster.h"

/* A group whose members crash, pause, leave and return with either protocol while their topic
 * grows, so that it migrates in both directions. Every function accepts NULL for a run without. */
struct sim_mixed;

void sim_mixed_configure(struct node_config *config);
/* NULL if this seed has no such group. */
struct sim_mixed *sim_mixed_new(struct sim_world *w, const struct sim_client_options *client,
                                struct sim_checks *checks);
/* Returns NULL. */
struct sim_mixed *sim_mixed_free(struct sim_mixed *x);
/* Works on creating the topics; true when they exist. */
bool sim_mixed_prepare(struct sim_mixed *x);
void sim_mixed_start(struct sim_mixed *x);
/* Drives the healed world until the group has settled, also after one more partition. */
void sim_mixed_finish(struct sim_mixed *x);
/* Whether a run of one cluster with this seed can have this workload. */
bool sim_mixed_wanted(uint64_t seed);

#endif
