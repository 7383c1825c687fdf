#ifndef SIM_REMOVAL_RUN_H
#define SIM_REMOVAL_RUN_H

#include "tests/sim/sim_run.h"

/* A run in which one node loses random sets of its files, and then leads. */
void sim_removal_run(const struct sim_run_options *options, struct sim_result *ret);

#endif
