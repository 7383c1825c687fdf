#include "tests/sim/disks/sim_dirs_probe.h"

#include <stdlib.h>
#include <string.h>

#include "broker/node/base/state.h"
#include "broker/node/partition/partition.h"
#include "tests/sim/disks/sim_mounts.h"

uint32_t sim_dirs_disk_of(const struct node_partition *p)
{
    return sim_mount_of(node_partition_dir(p)->path);
}

int32_t sim_dirs_open_disk(const struct node *n, const char *name)
{
    const char *dash = strrchr(name, '-');
    struct kw_str topic = {.data = name, .size = (int32_t)(dash - name)};
    int32_t index = (int32_t)strtol(dash + 1, NULL, 10);
    for (const struct node_partition *p = node_partition_first(n); p != NULL;
         p = node_partition_next(p)) {
        if (node_partition_index(p) == index && node_partition_is_open(p) &&
            !node_partition_status(p).hidden && kw_str_is(topic, node_partition_topic(p)))
            return (int32_t)sim_dirs_disk_of(p);
    }
    return -1;
}

static const struct node_dir *dir_on(const struct node *n, uint32_t disk)
{
    for (size_t i = 0; i < n->dirs_count; i++) {
        if (sim_mount_of(n->dirs[i].path) == disk)
            return &n->dirs[i];
    }
    return NULL;
}

bool sim_dirs_is_failed(const struct node *n, uint32_t disk)
{
    const struct node_dir *d = dir_on(n, disk);
    return d != NULL && d->state == NODE_DIR_FAILED;
}

bool sim_dirs_is_full(const struct node *n, uint32_t disk)
{
    const struct node_dir *d = dir_on(n, disk);
    return d != NULL && d->full;
}

bool sim_dirs_any_full(const struct node *n)
{
    for (size_t i = 0; i < n->dirs_count; i++) {
        if (n->dirs[i].full)
            return true;
    }
    return false;
}
