#ifndef SIM_SLOW_DISK_H
#define SIM_SLOW_DISK_H

#include "tests/sim/sim_cluster.h"

/* Gives all disks of a cluster one bandwidth, and makes one or two of them slow for a while. */
struct sim_slow_disks;

struct sim_slow_disks *sim_slow_disks_new(struct sim_world *w, struct sim_cluster *c);
/* Makes all disks fast again. Accepts NULL; returns NULL. */
struct sim_slow_disks *sim_slow_disks_free(struct sim_slow_disks *s);

#endif
