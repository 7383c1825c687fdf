#ifndef SIM_SHARE_RUN_H
#define SIM_SHARE_RUN_H

#include "tests/sim/sim_cluster.h"

/* The work queue of a run: a producer, a share group whose members crash, stall and leave, and a
 * dead-letter topic. It starts once share.version is finalized. Every function accepts NULL for a
 * run without one. */
struct sim_shares;

bool sim_shares_wanted(uint64_t seed);
/* Short timeouts and low limits. */
void sim_shares_configure(struct node_config *config);

struct sim_shares *sim_shares_new(struct sim_world *w, struct sim_cluster *cluster,
                                  struct sim_checks *checks,
                                  const struct sim_client_options *client);
/* Before the cluster is freed. Returns NULL. */
struct sim_shares *sim_shares_free(struct sim_shares *s);

/* Works on the topics and the group's configs; true when faults may begin. */
bool sim_shares_prepare(struct sim_shares *s);
void sim_shares_start(struct sim_shares *s);
/* After the cluster has healed: drives the world until the queue is empty, and checks it. */
void sim_shares_finish(struct sim_shares *s);

#endif
