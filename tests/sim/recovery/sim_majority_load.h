#ifndef SIM_MAJORITY_LOAD_H
#define SIM_MAJORITY_LOAD_H

#include "tests/sim/sim_cluster.h"
#include "tests/sim/sim_issued_check.h"
#include "tests/sim/recovery/sim_survivor_check.h"

/* The clients of one history of a cluster that loses its majority. They write the run's topics, a
 * compacted topic, transactions, and partitions that the survivor may never hear of. An operator
 * restarts all clients after a recovery, so none outlives its history. */
struct sim_majority_load;

/* All pointers are borrowed. */
struct sim_majority_load_options {
    struct sim_world *world;
    struct sim_cluster *cluster;
    struct sim_checks *checks;
    struct sim_start_check *starts; /* may be NULL */
    struct sim_issued_check *issued;
    struct sim_survivor_check *records;
    struct sim_client_options client;
    const char *host; /* a new name */
    bool recovered;   /* the new history: every partition of the run has just got a leader */
};
struct sim_majority_load *sim_majority_load_new(const struct sim_majority_load_options *options);
/* NULL accepted; returns NULL. */
struct sim_majority_load *sim_majority_load_free(struct sim_majority_load *l);

/* Asks for the topics that are missing. True once there is none. */
bool sim_majority_load_prepare(struct sim_majority_load *l);
void sim_majority_load_start(struct sim_majority_load *l);
/* Only the idempotent producers, which cannot reach these nodes (a mask, bit 0 = node 1). */
void sim_majority_load_start_stale(struct sim_majority_load *l, uint32_t unreachable);
/* From now on it also adds a topic and a partition, writes them, and moves a replica. */
void sim_majority_load_change_topics(struct sim_majority_load *l);
/* Every workload has had acknowledgements. */
bool sim_majority_load_did_enough(const struct sim_majority_load *l);
/* Producers make no new records. True once they are idle and the consumer has read all. */
bool sim_majority_load_drain(struct sim_majority_load *l);
/* All clients end, as in a crash. */
void sim_majority_load_end(struct sim_majority_load *l);
/* After the drain: checks the run's topics as an ordinary run does. */
void sim_majority_load_judge(struct sim_majority_load *l);

#endif
