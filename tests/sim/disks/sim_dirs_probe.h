#ifndef SIM_DIRS_PROBE_H
#define SIM_DIRS_PROBE_H

#include "broker/node/node.h"

/* Looks at a broker's directories. Disks have the numbers of sim_mounts.h. */
struct node_partition;

uint32_t sim_dirs_disk_of(const struct node_partition *p);
/* The disk of its open log with this directory name, such as "orders-0"; -1 none. */
int32_t sim_dirs_open_disk(const struct node *n, const char *name);
/* The broker has taken the directory on this disk offline. */
bool sim_dirs_is_failed(const struct node *n, uint32_t disk);
bool sim_dirs_is_full(const struct node *n, uint32_t disk);
bool sim_dirs_any_full(const struct node *n);

#endif
