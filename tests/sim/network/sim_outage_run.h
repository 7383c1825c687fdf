#ifndef SIM_OUTAGE_RUN_H
#define SIM_OUTAGE_RUN_H

#include "tests/sim/sim_run.h"

void sim_outage_run(const struct sim_run_options *options, struct sim_result *ret);

#endif
