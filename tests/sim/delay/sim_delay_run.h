#ifndef SIM_DELAY_RUN_H
#define SIM_DELAY_RUN_H

#include "tests/sim/sim_run.h"

void sim_delay_run(const struct sim_run_options *options, struct sim_result *ret);

#endif
