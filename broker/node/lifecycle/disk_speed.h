#ifndef NODE_DISK_SPEED_H
#define NODE_DISK_SPEED_H

/* The broker's part in rule 9.10: it measures its appends, and acts on the controller's verdict. */

#include "coordinator/metadata/disks/slow_disk.h"
#include "replication/log/journal/journal.h"

struct node;
struct node_dir;

/* Zero is the initial state. It owns no memory. */
struct node_disk_speed {
    struct log_append_totals reported;
    uint64_t wait_us;     /* of the latest sample with appends */
    uint64_t transfer_ms; /* the Raft leadership is not handed over again before */
    uint64_t tick_ms;     /* when the latest tick ran */
    uint64_t late_ms;     /* the most that a tick was late since the latest sample */
    bool slow;            /* as last shown */
};

/* Returns a sample of the appends since the previous call. stall_ms is how long the data lane has
 * stalled. The sample's wait is 0 if a shortage of CPU can explain it, because such a shortage
 * delays appends on any disk. */
struct meta_disk_sample node_disk_speed_sample(struct node_dir *dir, struct node_disk_speed *d,
                                               uint64_t stall_ms);
void node_disk_speed_tick(struct node_dir *dir, struct node_disk_speed *d, uint64_t now_ms);
/* The directory has failed: its notice goes. */
void node_disk_speed_forget(struct node_dir *dir);
/* Whether the committed image marks any of this broker's disks as slow. */
bool node_disk_is_slow(const struct node *n);

#endif
