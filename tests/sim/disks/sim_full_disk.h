#ifndef SIM_FULL_DISK_H
#define SIM_FULL_DISK_H

#include "tests/sim/sim_client.h"
#include "tests/sim/sim_cluster.h"

/* Checks P30 in every seed. In a quarter of them, it also fills all disks with one topic after the
 * run, crashes the brokers, deletes or expires that topic, and checks P31. Before that, it checks
 * that a shorter retention frees almost full disks. In one seed of eight, the disks are almost full
 * during the whole run. */
struct sim_full_disk;

struct sim_full_disk *sim_full_disk_new(uint64_t seed, struct sim_checks *checks);
/* After the world is freed. Returns NULL. */
struct sim_full_disk *sim_full_disk_free(struct sim_full_disk *f);
/* At each start of a node. */
void sim_full_disk_configure(struct sim_full_disk *f, struct node_config *config);
void sim_full_disk_watch(struct sim_full_disk *f, struct sim_cluster *cluster);
/* Drives the world. The cluster must be healthy, and is left so. */
void sim_full_disk_run(struct sim_full_disk *f, struct sim_world *world,
                       const struct sim_client_options *client);

#endif
