#ifndef SIM_TRASH_H
#define SIM_TRASH_H

#include "tests/sim/sim_workloads.h"

/* The trash. Every seed checks that it gives way to a full disk and keeps nothing that has expired
 * (P29). A quarter of the seeds also keep deleting and restoring one topic under load (P28). */
struct sim_trash;

struct sim_trash *sim_trash_new(uint64_t seed, const struct sim_workloads_options *options);
/* Accepts NULL. Returns NULL. */
struct sim_trash *sim_trash_free(struct sim_trash *t);
/* At each start of a node. */
void sim_trash_configure(uint64_t seed, struct node_config *config);
/* As sim_workloads_step. */
bool sim_trash_step(struct sim_trash *t, enum sim_phase phase);
/* Whether a run of one cluster with this seed can have this workload. */
bool sim_trash_wanted(uint64_t seed);

#endif
