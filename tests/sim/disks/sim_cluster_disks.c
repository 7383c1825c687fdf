#include "tests/sim/disks/sim_cluster_disks.h"

#include "proto/base/prng.h"
#include "replication/log/dir/dir_text.h"
#include "tests/sim/sim_cluster_private.h"
#include "tests/sim/disks/sim_dirs_probe.h"
#include "tests/sim/sim_upgrade.h"

#define REPLACE_MARKER LOG_DIR "/kvorum.replace"
#define ROSTER LOG_DIR "/kvorum.directories"

/* Several directories need the newest feature level from the start. */
bool sim_disks_wanted(uint64_t seed)
{
    struct sim_upgrade upgrade;
    sim_upgrade_init(&upgrade, seed);
    /* This factor spreads them over all classes of seeds, and spares older ones in meson.build. */
    return seed * UINT64_C(0xa6e81b35f85c7a91) < UINT64_MAX / 5 && !upgrade.upgrades;
}

void sim_disks_choose(uint64_t seed, struct sim_cluster_options *options)
{
    struct kb_prng prng;
    if (!sim_disks_wanted(seed))
        return;
    kb_prng_init(&prng, seed ^ UINT64_C(0x6469736b73));
    options->disks.count = (uint32_t)kb_prng_range(&prng, 2, 3);
    options->disks.metadata_apart = options->disks.count == 3 && kb_prng_below(&prng, 2) == 0;
    if (kb_prng_below(&prng, 3) == 0)
        options->disks.with_spare = (uint32_t)kb_prng_range(&prng, 1, 7);
}

/* ---- a node's configuration and mounts ---- */

bool sim_cluster_has_several_disks(const struct sim_cluster *c)
{
    return c->options.disks.count > 1;
}

uint32_t sim_cluster_first_data_disk(const struct sim_cluster *c, uint32_t i)
{
    return c->options.disks.metadata_apart && sim_host_disks(c->members[i].host) > 1 ? 1 : 0;
}

void sim_member_add_disks(struct member *m)
{
    const struct sim_cluster_options *o = &m->cluster->options;
    if (m->index >= sim_cluster_brokers(m->cluster))
        return;
    while (sim_host_disks(m->host) < o->disks.count)
        (void)sim_host_add_disk(m->host);
    if ((o->disks.with_spare >> m->index & 1) != 0)
        m->disks.next[o->disks.count - 1] = SIM_DISK_SPARE;
}

void sim_member_configure_dirs(const struct member *m, struct node_config *c)
{
    uint32_t mounts[SIM_HOST_DISKS_MAX] = {0};
    size_t count = 1;
    c->log_dir = kb_strdup(LOG_DIR);
    c->log_dirs = kb_new_array(char *, SIM_HOST_DISKS_MAX);
    for (uint32_t d = sim_cluster_first_data_disk(m->cluster, m->index);
         d < sim_host_disks(m->host); d++) {
        if (m->disks.now[d] == SIM_DISK_SPARE || m->disks.now[d] == SIM_DISK_UNLISTED)
            continue;
        c->log_dirs[c->log_dirs_count++] = kb_strdup(sim_mount_data_dir(d));
        if (d > 0)
            mounts[count++] = d;
    }
    sim_host_number_disks(m->host, mounts);
}

static bool is_unmounted(enum sim_disk_state state)
{
    return state == SIM_DISK_UNMOUNTED || state == SIM_DISK_EMPTY;
}

void sim_member_mount_disks(struct member *m)
{
    memcpy(m->disks.now, m->disks.next, sizeof(m->disks.now));
    m->disks.restarts = m->disks.new_one_failed = false;
    sim_host_forget_failures(m->host);
    for (uint32_t d = 1; d < sim_host_disks(m->host); d++) {
        sim_host_set_mounted(m->host, d, !is_unmounted(m->disks.now[d]));
        if (m->disks.now[d] == SIM_DISK_EMPTY)
            sim_disk_put_dir(sim_host_disk(m->host), sim_mount_data_dir(d));
    }
}

enum sim_disk_state sim_cluster_disk_state(const struct sim_cluster *c, uint32_t i, uint32_t disk)
{
    return c->members[i].disks.next[disk];
}

void sim_cluster_set_disk_state(struct sim_cluster *c, uint32_t i, uint32_t disk,
                                enum sim_disk_state state)
{
    static const char *const names[] = {"present", "spare", "unlisted", "unmounted",
                                        "unmounted from an empty directory"};
    KB_ASSERT(disk > 0);
    sim_world_note(c->world, "disk %u of node %u will be %s", disk, i + 1, names[state]);
    c->members[i].disks.next[disk] = state;
}

/* sim_disk_failed_us or sim_disk_write_failed_us. */
typedef uint64_t failed_us_fn(const struct sim_disk *d);

static bool disk_works(const struct member *m, uint32_t disk, failed_us_fn *failed_us)
{
    return m->disks.now[disk] == SIM_DISK_PRESENT &&
           failed_us(sim_host_disk_at(m->host, disk)) == 0 &&
           (m->node == NULL || !sim_dirs_is_failed(m->node, disk));
}

bool sim_cluster_disk_works(const struct sim_cluster *c, uint32_t i, uint32_t disk)
{
    return disk_works(&c->members[i], disk, sim_disk_failed_us);
}

bool sim_cluster_disks_work(const struct sim_cluster *c, uint32_t i)
{
    const struct member *m = &c->members[i];
    for (uint32_t d = 0; sim_cluster_has_several_disks(c) && d < sim_host_disks(m->host); d++) {
        if (m->disks.now[d] != SIM_DISK_SPARE && !sim_cluster_disk_works(c, i, d))
            return false;
    }
    return sim_member_write_failed_us(m) == 0;
}

bool sim_member_new_disk_failed(const struct member *m)
{
    struct kb_view roster = kb_view_of("", 0), marker;
    (void)sim_disk_view(sim_host_disk(m->host), ROSTER, false, &roster);
    for (uint32_t d = 1; d < sim_host_disks(m->host); d++) {
        struct sim_disk *disk = sim_host_disk_at(m->host, d);
        const char *path = sim_mount_data_dir(d);
        if (sim_disk_failed_us(disk) != 0 &&
            (memmem(roster.data, roster.size, path, strlen(path)) == NULL ||
             sim_disk_view(disk, REPLACE_MARKER, false, &marker) == 0))
            return true;
    }
    return false;
}

static bool has_data_disk(const struct member *m, failed_us_fn *failed_us)
{
    for (uint32_t d = sim_cluster_first_data_disk(m->cluster, m->index);
         d < sim_host_disks(m->host); d++) {
        if (disk_works(m, d, failed_us))
            return true;
    }
    return false;
}

static uint64_t lost_disks_us(const struct member *m, failed_us_fn *failed_us)
{
    uint64_t lost_us = failed_us(sim_host_disk(m->host));
    if (lost_us != 0 || has_data_disk(m, failed_us))
        return lost_us;
    for (uint32_t d = 1; d < sim_host_disks(m->host); d++) {
        uint64_t us = failed_us(sim_host_disk_at(m->host, d));
        lost_us = us > lost_us ? us : lost_us;
    }
    return lost_us;
}

uint64_t sim_member_failed_us(const struct member *m)
{
    return lost_disks_us(m, sim_disk_failed_us);
}

uint64_t sim_member_write_failed_us(const struct member *m)
{
    return lost_disks_us(m, sim_disk_write_failed_us);
}

/* ---- the operator ---- */

void sim_cluster_restart(struct sim_cluster *c, uint32_t i, enum sim_restart how)
{
    struct member *m = &c->members[i];
    if (m->env == NULL) {
        sim_cluster_start(c, i);
        return;
    }
    m->disks.restarts = true;
    if (how != SIM_RESTART_STOP || !sim_cluster_stop(c, i))
        sim_cluster_kill(c, i, how == SIM_RESTART_POWER);
}

static uint64_t committed_epoch(const struct sim_cluster *c, uint32_t i)
{
    return sim_metadata_check_broker_epoch(sim_cluster_metadata(c), (int32_t)i + 1, NULL);
}

bool sim_cluster_rollback_is_unreported(const struct sim_cluster *c, uint32_t i)
{
    uint64_t epoch = c->members[i].rolled_back_epoch;
    return epoch != 0 && epoch == committed_epoch(c, i);
}

void sim_cluster_replace_one_disk(struct sim_cluster *c, uint32_t i, uint32_t disk,
                                  const struct sim_disk_copy *copy)
{
    struct member *m = &c->members[i];
    struct sim_disk *d = sim_host_disk_at(m->host, disk);
    KB_ASSERT(m->env == NULL);
    sim_world_note(c->world, "%s %s", copy != NULL ? "old disk" : "new disk",
                   sim_host_name(m->host));
    if (disk == 0)
        sim_raft_check_leaves(c->raft, i);
    if (copy != NULL)
        sim_disk_restore(d, copy);
    else
        sim_disk_wipe(d);
    if (copy == NULL && sim_host_disks(m->host) > 1) {
        sim_disk_settings(d)->dead = false; /* another fault may have killed the old disk */
        sim_disk_put(d, REPLACE_MARKER, "", 0);
    }
    if (disk == 0 && i < sim_cluster_voters(c))
        sim_raft_check_replaced(c->raft, i);
    sim_replica_check_replaced(c->replicas, i);
    m->replaced = true;
    m->rolled_back_epoch = copy != NULL ? committed_epoch(c, i) : 0;
    m->files_removed = false;
}

void sim_cluster_replace_disk(struct sim_cluster *c, uint32_t i, const struct sim_disk_copy *copy)
{
    struct member *m = &c->members[i];
    KB_ASSERT(copy == NULL || sim_host_disks(m->host) == 1);
    sim_cluster_replace_one_disk(c, i, 0, copy);
    for (uint32_t d = 0; copy == NULL && d < sim_host_disks(m->host); d++)
        sim_disk_wipe(sim_host_disk_at(m->host, d)); /* a new host needs no command */
}

/* ---- where a log is ---- */

void sim_cluster_check_copies(struct sim_cluster *c)
{
    sim_dirs_check_copies(c->dirs);
}

int32_t sim_cluster_assigned_disk(const struct sim_cluster *c, uint32_t i,
                                  const uint8_t topic_id[16], int32_t index)
{
    struct sim_host *host = c->members[i].host;
    uint8_t id[SIM_DIRECTORY_BYTES];
    const uint8_t *assigned = sim_metadata_check_directory(sim_cluster_metadata(c), topic_id, index,
                                                           (int32_t)i + 1);
    for (uint32_t d = 0; assigned != NULL && d < sim_host_disks(host); d++) {
        if (sim_probe_directory(sim_host_disk_at(host, d), id) == 1 &&
            memcmp(id, assigned, sizeof(id)) == 0)
            return (int32_t)d;
    }
    return -1;
}

static uint32_t disks_with(struct sim_host *host, const char *path, bool durable)
{
    struct sim_dir dir;
    uint32_t mask = 0;
    for (uint32_t d = 0; d < sim_host_disks(host); d++)
        mask |= (uint32_t)sim_disk_dir(sim_host_disk_at(host, d), path, durable, &dir) << d;
    return mask;
}

static bool read_topic_id(const struct member *m, uint32_t disk, const char *path,
                          struct kb_uuid *ret)
{
    struct sim_dir dir;
    struct kb_view text;
    return sim_disk_dir(sim_host_disk_at(m->host, disk), path, false, &dir) &&
           sim_dir_view(&dir, "partition.metadata", &text) &&
           dir_partition_metadata_parse(text, ret) == 0;
}

static bool is_assigned(const struct sim_cluster *c, uint32_t i, uint32_t disk, const char *path)
{
    struct kb_uuid id;
    int32_t index = (int32_t)strtol(strrchr(path, '-') + 1, NULL, 10);
    return read_topic_id(&c->members[i], disk, path, &id) &&
           sim_cluster_assigned_disk(c, i, id.bytes, index) == (int32_t)disk;
}

/* A disk that was offline may return with the log of a deleted topic of the same name. The broker
 * has both logs open until it replays the deletion. */
static uint32_t prefer_live_topic(const struct member *m, const char *path, uint32_t mask)
{
    struct kb_uuid id;
    for (uint32_t d = 0; d < sim_host_disks(m->host) && __builtin_popcount(mask) > 1; d++) {
        if (read_topic_id(m, d, path, &id) && sim_cluster_is_deleted(m->cluster, id.bytes))
            mask &= ~(1U << d);
    }
    return mask;
}

struct sim_disk *sim_cluster_log_disk(const struct sim_cluster *c, uint32_t i, const char *path)
{
    const struct member *m = &c->members[i];
    if (sim_host_disks(m->host) == 1)
        return sim_host_disk(m->host);
    uint32_t mask = disks_with(m->host, path, false);
    mask = mask != 0 ? prefer_live_topic(m, path, mask) : disks_with(m->host, path, true);
    if (__builtin_popcount(mask) <= 1)
        return sim_host_disk_at(m->host, mask != 0 ? (uint32_t)__builtin_ctz(mask) : 0);
    /* After a move, a broker may start with the old copy. It changes to the assigned one when it
     * replays the move, and only then can it be unfenced. */
    bool serves = m->node != NULL && node_state(m->node) >= NODE_RUNNING;
    int32_t used = serves ? sim_dirs_open_disk(m->node, strrchr(path, '/') + 1) : -1;
    for (uint32_t d = 0; used < 0 && d < sim_host_disks(m->host); d++)
        used = is_assigned(c, i, d, path) ? (int32_t)d : -1;
    return sim_host_disk_at(m->host, (uint32_t)(used >= 0 ? used : __builtin_ctz(mask)));
}
