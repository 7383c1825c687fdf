#ifndef SIM_DIRS_MOVER_H
#define SIM_DIRS_MOVER_H

#include "tests/sim/sim_cluster.h"

/* Moves replicas of all topics between the disks of their brokers with AlterReplicaLogDirs, also to
 * disks that are offline, and often again before the last move is done. */
struct sim_dirs_mover;

struct sim_dirs_mover *sim_dirs_mover_new(struct sim_world *world, struct sim_cluster *cluster,
                                          const struct sim_client_options *client);
/* Adds the accepted moves to *moves. NULL accepted; returns NULL. */
struct sim_dirs_mover *sim_dirs_mover_free(struct sim_dirs_mover *m, uint64_t *moves);

#endif
