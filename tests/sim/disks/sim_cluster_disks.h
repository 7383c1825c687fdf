#ifndef SIM_CLUSTER_DISKS_H
#define SIM_CLUSTER_DISKS_H

#include "tests/sim/sim_cluster.h"
#include "tests/sim/disks/sim_mounts.h"

/* Brokers with several disks, each of which has one directory (sim_mounts.h). The metadata is
 * always on disk 0. With one disk, all this answers as a checker would expect. */

/* Whether a seed's brokers have several disks. */
bool sim_disks_wanted(uint64_t seed);
/* Sets options->disks for such a seed. */
void sim_disks_choose(uint64_t seed, struct sim_cluster_options *options);

/* What a broker finds at its starts. */
enum sim_disk_state {
    SIM_DISK_PRESENT,
    SIM_DISK_SPARE,     /* not in log.dirs yet */
    SIM_DISK_UNLISTED,  /* no longer in log.dirs */
    SIM_DISK_UNMOUNTED, /* in log.dirs, where the path is missing */
    SIM_DISK_EMPTY,     /* the same, but the path is an empty directory */
};

bool sim_cluster_has_several_disks(const struct sim_cluster *c);
/* The lowest disk with partitions: 1 if the metadata has its own, else 0. */
uint32_t sim_cluster_first_data_disk(const struct sim_cluster *c, uint32_t i);
enum sim_disk_state sim_cluster_disk_state(const struct sim_cluster *c, uint32_t i, uint32_t disk);
/* From the node's next start on. Not for disk 0. */
void sim_cluster_set_disk_state(struct sim_cluster *c, uint32_t i, uint32_t disk,
                                enum sim_disk_state state);
/* The disk was present at the node's last start, has not failed a call since, and is online. */
bool sim_cluster_disk_works(const struct sim_cluster *c, uint32_t i, uint32_t disk);
/* Whether sim_cluster_disk_works holds for all of the node's disks but the spare ones. With one
 * disk per node, only a failed write counts, after which the node will exit: that disk is never
 * offline, and a start repeats a read that has failed in its first survey. */
bool sim_cluster_disks_work(const struct sim_cluster *c, uint32_t i);
/* A disk was rolled back, and no registration of the node has been committed since. */
bool sim_cluster_rollback_is_unreported(const struct sim_cluster *c, uint32_t i);

enum sim_restart { SIM_RESTART_KILL, SIM_RESTART_POWER, SIM_RESTART_STOP };
/* Ends the node in this way and starts it as soon as it is down. */
void sim_cluster_restart(struct sim_cluster *c, uint32_t i, enum sim_restart how);
/* As sim_cluster_replace_disk for one disk, with the operator's `kvorum dir replace`. */
void sim_cluster_replace_one_disk(struct sim_cluster *c, uint32_t i, uint32_t disk,
                                  const struct sim_disk_copy *copy);

/* P39 for a cluster at rest. */
void sim_cluster_check_copies(struct sim_cluster *c);

/* The disk that has node i's log at this path, such as "/data/orders-0". Of several, it is the one
 * that the broker uses or is assigned. Disk 0 if none has it. */
struct sim_disk *sim_cluster_log_disk(const struct sim_cluster *c, uint32_t i, const char *path);
/* The disk that the newest committed record assigns to node i's replica. -1: it has no replica, or
 * none of its disks has that id. */
int32_t sim_cluster_assigned_disk(const struct sim_cluster *c, uint32_t i,
                                  const uint8_t topic_id[16], int32_t index);

#endif
