#ifndef SIM_MOVER_H
#define SIM_MOVER_H

/* An operator who keeps reassigning partitions of all topics, internal ones included: to two, three
 * or four replicas, with new targets, cancellations and throttles. All functions accept NULL. */

#include "tests/sim/sim_client.h"
#include "tests/sim/sim_cluster.h"

bool sim_mover_wanted(uint64_t seed);
/* NULL in the seeds without moves. Borrows its arguments. */
struct sim_mover *sim_mover_new(struct sim_world *world, struct sim_cluster *cluster,
                                const struct sim_client_options *client);
struct sim_mover *sim_mover_free(struct sim_mover *m);
/* From now on it lifts the throttles and brings every partition back to three replicas. */
void sim_mover_heal(struct sim_mover *m);
/* Whether the healing is done, and the replica checker knows the final assignment. */
bool sim_mover_settled(const struct sim_mover *m);
/* P21: only replicas still have a log directory. */
void sim_mover_check(const struct sim_mover *m, struct sim_checks *checks);

#endif
