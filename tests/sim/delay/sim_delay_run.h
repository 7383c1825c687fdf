#ifndef SIM_DELAY_RUN_H
#define SIM_DELAY_RUN_H

#include "tests/sim/sim_run.h"

/* The billion seeds from 32000000000 on run a delayed topic. */
bool sim_delay_wanted(uint64_t seed);
void sim_delay_run(const struct sim_run_options *options, struct sim_result *ret);

#endif
