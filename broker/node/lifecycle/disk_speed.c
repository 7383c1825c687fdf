#include "broker/node/lifecycle/disk_speed.h"

#include <stdio.h>

#include "broker/node/base/notices.h"
#include "broker/node/base/state.h"
#include "broker/node/quorum/quorum.h"
#include "coordinator/metadata/disks/directory.h"
#include "proto/base/quote.h"
#include "replication/log/dir/dir.h"

enum {
    /* The pause between two transfers of the Raft leadership, because the next leader may have a
     * slow disk too. */
    TRANSFER_PAUSE_MS = 10000,
    /* How often an append can wait for a CPU: it needs two threads in turn, and so does the append
     * before it. */
    CPU_WAITS = 4,
};

struct notice_key {
    char text[32];
};

static struct notice_key key_of(const struct node_dir *dir)
{
    struct notice_key key = {"slow-disk"};
    if (dir->disk != 0)
        (void)snprintf(key.text, sizeof(key.text), "slow-disk:%u", dir->disk);
    return key;
}

struct meta_disk_sample node_disk_speed_sample(struct node_dir *dir, struct node_disk_speed *d,
                                               uint64_t stall_ms)
{
    struct log_append_totals now = log_journal_totals(log_dir_journal(dir->store));
    uint64_t appends = now.appends - d->reported.appends;
    struct meta_disk_sample sample = {
        .wait_us = appends > 0 ? (now.wait_us - d->reported.wait_us) / appends + 1 : 0,
        .bytes = now.bytes - d->reported.bytes,
    };
    d->reported = now;
    /* Without waiting appends, the lane's work is not synced and says nothing about the disk. */
    if (now.waiting > 0 && stall_ms * 1000 > sample.wait_us)
        sample.wait_us = stall_ms * 1000;
    if (sample.wait_us <= CPU_WAITS * d->late_ms * 1000)
        sample.wait_us = 0;
    d->late_ms = 0;
    if (sample.wait_us != 0)
        d->wait_us = sample.wait_us;
    return sample;
}

static bool is_slow(const struct node_dir *dir)
{
    const struct node *n = dir->node;
    const struct meta_broker *b = n->image != NULL ? meta_image_broker(n->image, n->config.node_id)
                                                   : NULL;
    const struct meta_directory *recorded = meta_broker_directory(b, &dir->id);
    return b != NULL && b->incarnation == n->incarnation && dir->state == NODE_DIR_ONLINE &&
           (b->slow || (recorded != NULL && recorded->slow));
}

bool node_disk_is_slow(const struct node *n)
{
    for (size_t i = 0; i < n->dirs_count; i++) {
        if (is_slow(&n->dirs[i]))
            return true;
    }
    return false;
}

void node_disk_speed_forget(struct node_dir *dir)
{
    struct notice_key key = key_of(dir);
    (void)node_notice_clear(dir->node, key.text);
}

static void show(struct node_dir *dir, const struct node_disk_speed *d)
{
    struct node *n = dir->node;
    struct notice_key key = key_of(dir);
    unsigned long long wait_ms = d->wait_us / 1000;
    if (!d->slow) {
        (void)node_notice_clear(n, key.text);
        kb_log_info("node", "event=disk_fast_again node=%d dir=%s", n->config.node_id,
                    KB_QUOTE(dir->path));
        return;
    }
    kb_log_warn("node",
                "event=disk_slow node=%d wait_ms=%llu action=\"leave the ISRs that have two other "
                "copies\" dir=%s",
                n->config.node_id, wait_ms, KB_QUOTE(dir->path));
    (void)node_notice_set(
        n, key.text, NODE_NOTICE_PROBLEM,
        "The disk of %s is slow: appends waited %llu ms, far longer than on the other brokers. "
        "Partitions with two other replicas in sync do without it until it has been fast for a "
        "while. "
        "Check the volume's limits and what else uses it, or replace it.",
        dir->path, wait_ms);
}

void node_disk_speed_tick(struct node_dir *dir, struct node_disk_speed *d, uint64_t now_ms)
{
    struct node *n = dir->node;
    if (d->tick_ms != 0 && now_ms > d->tick_ms + NODE_TICK_MS + d->late_ms)
        d->late_ms = now_ms - d->tick_ms - NODE_TICK_MS;
    d->tick_ms = now_ms;
    if (d->slow != is_slow(dir)) {
        d->slow = !d->slow;
        show(dir, d);
    }
    if (d->slow && dir->disk == 0 && node_quorum_is_leader(n) && now_ms >= d->transfer_ms) {
        d->transfer_ms = now_ms + TRANSFER_PAUSE_MS;
        node_quorum_transfer(n);
    }
}
