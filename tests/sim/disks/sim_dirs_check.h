#ifndef SIM_DIRS_CHECK_H
#define SIM_DIRS_CHECK_H

#include "tests/sim/sim_cluster.h"

/* Judges brokers with several disks under all faults. P39: a log is open only in the directory that
 * the metadata assigns, and no other copy remains. P40: a failed write or sync takes its directory
 * offline, and its logs stand still from then on. P41: no healthy directory goes offline. P42:
 * nothing is created in place of an offline log or directory. sim_dirs_trial.h has what needs a
 * cluster without other faults. */
struct sim_dirs_check;

/* NULL if the brokers have one disk. All functions but the step accept that. */
struct sim_dirs_check *sim_dirs_check_new(struct sim_world *w, struct sim_cluster *cluster,
                                          struct sim_checks *checks);
struct sim_dirs_check *sim_dirs_check_free(struct sim_dirs_check *c);

/* After each event of a running node. */
void sim_dirs_check_step(struct sim_dirs_check *c, uint32_t node);
/* Call when the node's process has ended. */
void sim_dirs_check_down(struct sim_dirs_check *c, uint32_t node);
/* The cluster is at rest. */
void sim_dirs_check_copies(struct sim_dirs_check *c);

#endif
