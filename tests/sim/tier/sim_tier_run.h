#ifndef SIM_TIER_RUN_H
#define SIM_TIER_RUN_H

#include "tests/sim/sim_run.h"

/* Fills in all of *ret but the seed and the CPU time. */
void sim_tier_run(const struct sim_run_options *options, struct sim_result *ret);

#endif
