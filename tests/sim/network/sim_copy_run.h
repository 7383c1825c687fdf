#ifndef SIM_COPY_RUN_H
#define SIM_COPY_RUN_H

#include "tests/sim/sim_run.h"

void sim_copy_run(const struct sim_run_options *options, struct sim_result *ret);

#endif
