#ifndef SIM_MIRROR_RUN_H
#define SIM_MIRROR_RUN_H

#include "tests/sim/sim_run.h"

/* Fills in all of *ret but the seed and the CPU time. */
void sim_mirror_run(const struct sim_run_options *options, struct sim_result *ret);

/* The same, but it reverses the pair of clusters. */
void sim_reverse_run(const struct sim_run_options *options, struct sim_result *ret);

#endif
