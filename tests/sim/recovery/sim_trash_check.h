#ifndef SIM_TRASH_CHECK_H
#define SIM_TRASH_CHECK_H

#include "tests/sim/sim_cluster.h"

/* P29: a broker whose disk is full keeps no log of a deleted topic, and none keeps one for longer
 * than the metadata keeps its topic. */
struct sim_trash_check;

struct sim_trash_check *sim_trash_check_new(struct sim_world *world, struct sim_cluster *cluster,
                                            struct sim_checks *checks);
/* Accepts NULL. Returns NULL. */
struct sim_trash_check *sim_trash_check_free(struct sim_trash_check *c);
/* The cluster is at rest. May drive the world. */
void sim_trash_check_disks(struct sim_trash_check *c);

/* Of the running nodes; NULL if there is none. Borrowed until the next event. */
const struct meta_image *sim_trash_newest_image(const struct sim_cluster *cluster);

#endif
