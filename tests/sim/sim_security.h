#ifndef SIM_SECURITY_H
#define SIM_SECURITY_H

#include "tests/sim/sim_cluster.h"

/* An administrator who creates and deletes ACLs, SCRAM users, quotas and group configs while faults
 * run. Each entry has a name of its own, and is created once and deleted at most once. */
struct sim_security;

/* Turn on a node's authorizer, with all simulated clients as super users. */
void sim_security_configure(struct node_config *config);
struct sim_security *sim_security_new(struct kb_env *env, const struct sim_client_options *client);
/* These three accept NULL. */
void sim_security_stop(struct sim_security *s);
/* When the cluster is at rest: every node's image reflects each acknowledged change. */
void sim_security_check(const struct sim_security *s, struct sim_world *world,
                        struct sim_cluster *cluster, struct sim_checks *checks);
struct sim_security *sim_security_free(struct sim_security *s);

#endif
