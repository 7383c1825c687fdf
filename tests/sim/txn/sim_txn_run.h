#ifndef SIM_TXN_RUN_H
#define SIM_TXN_RUN_H

#include "tests/sim/sim_cluster.h"

/* The transactions of a run: two writers and a copier that crash, stall and are replaced while they
 * still run, and a read_committed reader. Runs with consumer groups have none, because the checkers
 * of each expect to be alone in __consumer_offsets. Every function accepts NULL for such a run. */
struct sim_txns;

bool sim_txns_wanted(uint64_t seed);
/* transactional.id.expiration.ms of this run; 0: the default. */
uint64_t sim_txns_expiration_ms(uint64_t seed);

struct sim_txns_options {
    struct sim_client_options client;
    struct sim_checks *checks; /* borrowed */
    struct sim_cluster *cluster;
};
struct sim_txns *sim_txns_new(struct sim_world *w, const struct sim_txns_options *options);
/* Before the cluster is freed. Returns NULL. */
struct sim_txns *sim_txns_free(struct sim_txns *t);

/* Works on creating the topics; true when they exist. */
bool sim_txns_prepare(struct sim_txns *t);
void sim_txns_start(struct sim_txns *t);

/* The following drive the world, after the cluster has healed. */

/* Perhaps keeps a replica away while its markers expire. Then the writers crash, their transactions
 * must time out, the copier must finish, and everything is checked. */
void sim_txns_finish(struct sim_txns *t);
/* T12: leaves a transaction open. The caller then waits until idle producers have expired. */
void sim_txns_before_expiry(struct sim_txns *t);
void sim_txns_after_expiry(struct sim_txns *t);

#endif
