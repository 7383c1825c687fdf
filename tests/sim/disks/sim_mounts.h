#ifndef SIM_MOUNTS_H
#define SIM_MOUNTS_H

#include "tests/sim/sim_disk.h"

/* The disks of a host, numbered from 0. Disk 0 is its root; the others are mounted at "/disk1",
 * "/disk2" and so on. Each has its own tree, settings and faults, so what a process calls
 * "/disk1/data" is "/data" of disk 1. A power loss hits them all. */

#define SIM_HOST_DISKS_MAX 4

/* A new, empty and mounted disk with the next number. The host owns it. */
struct sim_disk *sim_host_add_disk(struct sim_host *h);
uint32_t sim_host_disks(const struct sim_host *h);
struct sim_disk *sim_host_disk_at(struct sim_host *h, uint32_t number);
/* Where a process finds the disk's "/data". */
const char *sim_mount_data_dir(uint32_t number);
/* The disk whose mount point this path is in, whether it is mounted or not. */
uint32_t sim_mount_of(const char *path);

/* Disk n of env.h is the disk mounts[n] from now on, so its lanes and workers wait for that one.
 * At first all are disk 0. */
void sim_host_number_disks(struct sim_host *h, const uint32_t mounts[SIM_HOST_DISKS_MAX]);

/* While a disk is unmounted, paths in its mount point lead to disk 0. No process may run. */
void sim_host_set_mounted(struct sim_host *h, uint32_t number, bool mounted);
bool sim_host_is_mounted(const struct sim_host *h, uint32_t number);

/* Creates a directory and its parents behind the processes' back, unless the disk refuses. */
void sim_disk_put_dir(struct sim_disk *d, const char *path);

/* Sums of sim_disk_sync_count and sim_disk_rotten. */
uint64_t sim_host_sync_count(const struct sim_host *h);
uint64_t sim_host_rotten(const struct sim_host *h);
/* sim_disk_forget_failures for each disk. */
void sim_host_forget_failures(struct sim_host *h);

#endif
