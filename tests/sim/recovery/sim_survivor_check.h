#ifndef SIM_SURVIVOR_CHECK_H
#define SIM_SURVIVOR_CHECK_H

#include "tests/sim/sim_cluster.h"
#include "tests/sim/sim_producer.h"

/* What a recovery of the quorum leaves of the records, in all topics. P27: each record of a
 * surviving disk ends in a log or a stray log, and an acknowledged one in the log if its disk took
 * part in the election. The replicas then agree on the keys of compacted topics (P17) and on
 * transactions (T10, T11). */
struct sim_survivor_check;

/* The cluster is whole, and no DeleteRecords follows. */
struct sim_survivor_check *sim_survivor_check_new(struct sim_checks *checks,
                                                  struct sim_cluster *cluster);
/* NULL accepted; returns NULL. */
struct sim_survivor_check *sim_survivor_check_free(struct sim_survivor_check *c);
/* A producer of these topics has got a response to acks=all. */
void sim_survivor_check_ack(struct sim_survivor_check *c, const struct sim_topics *topics,
                            const struct sim_ack *ack);
/* This node is down, and is about to be recovered or rejoined. `candidate`: it will respond in the
 * unclean elections. The last call for a node counts. */
void sim_survivor_check_disk(struct sim_survivor_check *c, uint32_t node, bool candidate);
/* Call often between a node's start in the new history and the request for the election. */
void sim_survivor_check_waiting(struct sim_survivor_check *c, uint32_t node);
/* All nodes run, and every replica has its high watermark at the end of its leader's log. */
bool sim_survivor_check_is_at_rest(const struct sim_survivor_check *c);
/* At rest. */
void sim_survivor_check_final(struct sim_survivor_check *c);

#endif
