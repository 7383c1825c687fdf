#ifndef SIM_MIRROR_RUN_H
#define SIM_MIRROR_RUN_H

#include "tests/sim/sim_run.h"

/* An eighth of the seeds run two clusters, one of which mirrors the other. */
bool sim_mirror_wanted(uint64_t seed);
/* Fills in all of *ret but the seed and the CPU time. */
void sim_mirror_run(const struct sim_run_options *options, struct sim_result *ret);

/* The same for the billion seeds from 30,000,000,000 on, which reverse such a pair. */
bool sim_reverse_wanted(uint64_t seed);
void sim_reverse_run(const struct sim_run_options *options, struct sim_result *ret);

#endif
