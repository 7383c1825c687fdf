#ifndef SIM_CORRUPT_H
#define SIM_CORRUPT_H

/* Flips bits in several replicas of the same partitions, at different and at the same offsets, and
 * checks that the brokers repair them (P23). In the topics of other workloads, each batch keeps one
 * intact copy, so their checkers apply unchanged. Records are lost only in sim_loss.h's topic. */

#include "tests/sim/sim_workloads.h"

struct sim_corrupt;

/* Whether this seed has the workload. Its disks must then lose nothing else. */
bool sim_corrupt_wanted(uint64_t seed);
struct sim_corrupt *sim_corrupt_new(const struct sim_workloads_options *options);
/* NULL accepted; returns NULL. */
struct sim_corrupt *sim_corrupt_free(struct sim_corrupt *c);
/* As sim_workloads_step. NULL accepted. */
bool sim_corrupt_step(struct sim_corrupt *c, enum sim_phase phase);
/* Add to the counts of faults, by enum sim_fault. NULL accepted. */
void sim_corrupt_count(const struct sim_corrupt *c, uint64_t *faults);

#endif
