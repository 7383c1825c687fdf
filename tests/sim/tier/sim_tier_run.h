#ifndef SIM_TIER_RUN_H
#define SIM_TIER_RUN_H

#include "tests/sim/sim_run.h"

/* An eighth of the seeds run a cluster with a bucket. None of them is a mirror run. */
bool sim_tier_wanted(uint64_t seed);
/* A quarter of those seeds have all features together. */
bool sim_tier_is_mixed(uint64_t seed);
/* Fills in all of *ret but the seed and the CPU time. */
void sim_tier_run(const struct sim_run_options *options, struct sim_result *ret);

#endif
