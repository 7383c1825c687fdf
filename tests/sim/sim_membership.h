#ifndef SIM_MEMBERSHIP_H
#define SIM_MEMBERSHIP_H

#include "tests/sim/sim_cluster.h"

/* An administrator who adds and removes voters and tries to unregister nodes while the faults go
 * on. All five nodes keep the first voters as their configured list. */
struct sim_membership;

/* NULL for most seeds, and every other function accepts that. Otherwise it changes the shape of
 * the cluster in *shape. */
struct sim_membership *sim_membership_new(uint64_t seed, struct sim_cluster_options *shape);
struct sim_membership *sim_membership_free(struct sim_membership *m);
void sim_membership_start(struct sim_membership *m, struct sim_world *world,
                          struct sim_cluster *cluster, const struct sim_client_options *client);
void sim_membership_stop(struct sim_membership *m);
/* After the faults: no vote has moved without a request, and the first nodes can give up theirs. */
void sim_membership_check(struct sim_membership *m);
/* Whether a run of one cluster with this seed can have this workload. */
bool sim_membership_wanted(uint64_t seed);

#endif
