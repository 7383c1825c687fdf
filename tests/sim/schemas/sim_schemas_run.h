#ifndef SIM_SCHEMAS_RUN_H
#define SIM_SCHEMAS_RUN_H

#include "tests/sim/sim_run.h"

/* The billion seeds from 31000000000 on run the schema registry. */
bool sim_schemas_wanted(uint64_t seed);
void sim_schemas_run(const struct sim_run_options *options, struct sim_result *ret);

#endif
