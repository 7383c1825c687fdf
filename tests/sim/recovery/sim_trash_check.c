#include "tests/sim/recovery/sim_trash_check.h"

#include <stdlib.h>

#include "broker/node/base/state.h"
#include "coordinator/metadata/trash.h"
#include "proto/base/mem.h"
#include "replication/log/dir/trash.h"
#include "tests/sim/disks/sim_mounts.h"

enum {
    LOOK_MS = 100,
    LOOKS_MAX = 8, /* in a row, in which the broker ran */
    LEFTOVER_MS = 3000,
};

struct sim_trash_check {
    struct sim_world *world;
    struct sim_cluster *cluster;
    struct sim_checks *checks;
    struct kb_timer *timer;
    struct watched {
        uint64_t tick_ms;
        uint32_t looks;
    } disks[SIM_CLUSTER_NODES_MAX][SIM_HOST_DISKS_MAX];
};

const struct meta_image *sim_trash_newest_image(const struct sim_cluster *cluster)
{
    const struct meta_image *best = NULL;
    for (uint32_t i = 0; i < sim_cluster_nodes(cluster); i++) {
        const struct node *n = sim_cluster_is_running(cluster, i) ? sim_cluster_node(cluster, i)
                                                                  : NULL;
        if (n != NULL &&
            (best == NULL || meta_image_last_index(n->image) > meta_image_last_index(best)))
            best = n->image;
    }
    return best;
}

/* The directories TOPIC-N.ID-trash of one disk. */
struct tally {
    const struct meta_image *image;
    size_t deleted; /* directories whose topic is in the image's trash */
    size_t others;
};

static int count_entry(void *arg, const char *name, enum kb_fs_type type)
{
    struct tally *t = arg;
    const char *dot = strrchr(name, '.');
    struct kb_uuid id;
    if (type != KB_FS_DIR || dot == NULL || strlen(dot) != 39 || strcmp(dot + 33, "-trash") != 0)
        return 0;
    for (size_t i = 0; i < sizeof(id.bytes); i++)
        id.bytes[i] = (uint8_t)strtoul((char[]){dot[1 + 2 * i], dot[2 + 2 * i], '\0'}, NULL, 16);
    if (meta_trash_find(t->image, &id) != NULL)
        t->deleted++;
    else
        t->others++;
    return 0;
}

static struct tally tally_of(const struct sim_trash_check *c, uint32_t i, uint32_t disk)
{
    struct tally t = {.image = sim_cluster_node(c->cluster, i)->image};
    (void)sim_disk_list(sim_host_disk_at(sim_cluster_host(c->cluster, i), disk), "/data", false,
                        count_entry, &t);
    return t;
}

/* Time does not count while the process is frozen, or while its disk stalls or fails. */
static void look(struct sim_trash_check *c, uint32_t i, const struct node_dir *d)
{
    const struct node *n = d->node;
    uint32_t disk = sim_mount_of(d->path);
    struct watched *w = &c->disks[i][disk];
    if (n->broker_epoch == 0 || !d->full || d->state != NODE_DIR_ONLINE ||
        n->state != NODE_RUNNING) {
        w->looks = 0;
        return;
    }
    if (n->tick_ms == w->tick_ms ||
        kb_lane_stall_ms(n->env, node_dir_lane(d, KB_LANE_RAFT)) > LOOK_MS || d->hung)
        return;
    w->tick_ms = n->tick_ms;
    size_t kept = log_trash_totals(d->store).count - log_trash_totals(d->store).leaving;
    w->looks = kept > 0 && tally_of(c, i, disk).deleted > 0 ? w->looks + 1 : 0;
    sim_check(c->checks, SIM_CHECK_P29, w->looks != LOOKS_MAX,
              "disk %u of node %u has been full for %d ms, and it keeps %zu logs in its trash",
              disk, i + 1, LOOKS_MAX * LOOK_MS, kept);
}

static void on_timer(void *arg)
{
    struct sim_trash_check *c = arg;
    kb_timer_arm(c->timer, LOOK_MS);
    for (uint32_t i = 0; i < sim_cluster_nodes(c->cluster); i++) {
        const struct node *n = sim_cluster_node(c->cluster, i);
        if (n == NULL)
            memset(c->disks[i], 0, sizeof(c->disks[i]));
        for (size_t d = 0; n != NULL && d < n->dirs_count; d++)
            look(c, i, &n->dirs[d]);
    }
}

static int32_t node_with_leftover(const struct sim_trash_check *c)
{
    for (uint32_t i = 0; i < sim_cluster_nodes(c->cluster); i++) {
        for (uint32_t d = 0; d < sim_host_disks(sim_cluster_host(c->cluster, i)); d++) {
            if (sim_cluster_is_running(c->cluster, i) && tally_of(c, i, d).others > 0)
                return (int32_t)i + 1;
        }
    }
    return -1;
}

void sim_trash_check_disks(struct sim_trash_check *c)
{
    for (uint64_t ms = 0; ms < LEFTOVER_MS && node_with_leftover(c) >= 0; ms += LOOK_MS)
        sim_world_run_for(c->world, LOOK_MS);
    sim_check(c->checks, SIM_CHECK_P29, node_with_leftover(c) < 0,
              "node %d keeps a log in its trash whose topic is not in the trash",
              node_with_leftover(c));
}

struct sim_trash_check *sim_trash_check_new(struct sim_world *world, struct sim_cluster *cluster,
                                            struct sim_checks *checks)
{
    struct sim_trash_check *c = kb_new(struct sim_trash_check);
    c->world = world;
    c->cluster = cluster;
    c->checks = checks;
    c->timer = kb_timer_new(sim_env_kb(sim_world_add_env(world, "trash_check")), on_timer, c);
    kb_timer_arm(c->timer, LOOK_MS);
    return c;
}

struct sim_trash_check *sim_trash_check_free(struct sim_trash_check *c)
{
    if (c != NULL)
        (void)kb_timer_free(c->timer);
    return kb_free(c);
}
