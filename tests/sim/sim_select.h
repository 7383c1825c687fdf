/* Selects the seeds that have a workload, without running them. */
#ifndef SIM_SELECT_H
#define SIM_SELECT_H

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

struct sim_selection;

/* Static. NULL if no selection has this name. */
const struct sim_selection *sim_selection_named(const char *name);
/* NULL selects every seed. */
bool sim_selection_has(const struct sim_selection *s, uint64_t seed);
void sim_selection_print_names(FILE *out);

#endif
