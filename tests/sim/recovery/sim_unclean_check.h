#ifndef SIM_UNCLEAN_CHECK_H
#define SIM_UNCLEAN_CHECK_H

#include "tests/sim/sim_cluster.h"

/* P25 and P26 for partition 0 of one topic, whose batches have one record each. It reads the disks,
 * so it does not depend on what the replicas report. No disk may lose synced data. */
struct sim_unclean_check;

/* The pointers are borrowed. replicas has bit i for node i. */
struct sim_unclean_check *sim_unclean_check_new(struct sim_world *w, struct sim_cluster *c,
                                                struct sim_checks *checks, const char *topic,
                                                uint32_t replicas, bool compacted);
/* Accepts NULL, and returns NULL. */
struct sim_unclean_check *sim_unclean_check_free(struct sim_unclean_check *c);

/* Note the records that the replicas hold and have committed. Call it often. */
void sim_unclean_check_look(struct sim_unclean_check *c);
/* A change of the partition's leader has just been committed. */
void sim_unclean_check_record(struct sim_unclean_check *c, const struct sim_election *e);
/* The cluster is at rest: each replica still has the committed records that it ever had. */
void sim_unclean_check_end(struct sim_unclean_check *c);

#endif
