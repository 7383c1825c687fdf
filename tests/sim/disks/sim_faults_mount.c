/* Faults that only a broker with several disks can have. All but a failure take a restart to begin
 * and another to end. */
#include "tests/sim/disks/sim_cluster_disks.h"
#include "tests/sim/sim_faults_private.h"
#include "tests/sim/sim_probe.h"

static void restart(struct episode *e)
{
    enum sim_restart how = (enum sim_restart)sim_faults_draw(e->faults, 0, SIM_RESTART_STOP);
    sim_cluster_restart(e->faults->cluster, e->node, e->faults->healed ? SIM_RESTART_KILL : how);
}

void sim_faults_choose_disk(struct episode *e)
{
    struct sim_host *host = sim_episode_host(e, e->node);
    uint8_t id[SIM_DIRECTORY_BYTES];
    bool of_metadata = e->fault >= SIM_FAULT_VOTE_ROT && e->fault <= SIM_FAULT_IDENTITY_ROT;
    if (sim_host_disks(host) == 1 || of_metadata)
        return;
    /* Other seeds have the faults of disk 0, so it is drawn half as often. */
    e->disk = (uint32_t)sim_faults_draw(e->faults, 1, 2 * sim_host_disks(host) - 1) / 2;
    if (sim_probe_directory(sim_host_disk_at(host, e->disk), id) == 0)
        e->disk = 0; /* the drawn disk is not in use yet */
}

/* Another directory for partitions must remain. Only a broker that has run with the disk can miss
 * it. */
static bool may_remove(const struct episode *e)
{
    const struct sim_cluster *c = e->faults->cluster;
    uint32_t present = 0;
    for (uint32_t d = sim_cluster_first_data_disk(c, e->node);
         d < sim_host_disks(sim_episode_host(e, e->node)); d++)
        present += sim_cluster_disk_state(c, e->node, d) == SIM_DISK_PRESENT;
    return e->disk > 0 && present > 1 && sim_cluster_is_running(c, e->node) &&
           sim_cluster_disk_works(c, e->node, e->disk) &&
           sim_cluster_disk_state(c, e->node, e->disk) == SIM_DISK_PRESENT;
}

static void change(struct episode *e, enum sim_disk_state state)
{
    sim_cluster_set_disk_state(e->faults->cluster, e->node, e->disk, state);
    restart(e);
}

bool sim_faults_mount_begin(struct episode *e)
{
    if (e->fault == SIM_FAULT_DISK_ADDED) {
        e->disk = sim_host_disks(sim_episode_host(e, e->node)) - 1;
        sim_faults_happened(e);
        change(e, SIM_DISK_PRESENT);
        return true;
    }
    if (e->fault != SIM_FAULT_UNMOUNTED)
        return false;
    e->steps = may_remove(e);
    if (e->steps > 0) {
        sim_faults_happened(e);
        change(e,
               (enum sim_disk_state)sim_faults_draw(e->faults, SIM_DISK_UNLISTED, SIM_DISK_EMPTY));
    }
    return true;
}

static void restart_if_failed(void *arg)
{
    struct episode *e = arg;
    struct sim_disk *d = sim_host_disk_at(sim_episode_host(e, e->node), e->disk);
    if (!e->faults->healed && sim_disk_failed_us(d) != 0)
        restart(e);
}

/* A failed directory stays offline until a restart, for which the operator takes up to 6 s. */
void sim_faults_mount_end(struct episode *e)
{
    if (e->fault == SIM_FAULT_UNMOUNTED && e->steps > 0)
        change(e, SIM_DISK_PRESENT);
    else if (e->disk > 0 && e->fault >= SIM_FAULT_WRITE_EIO && e->fault <= SIM_FAULT_LOST)
        sim_world_after(e->faults->world, sim_faults_draw(e->faults, 0, 6000000), restart_if_failed,
                        e);
}

void sim_faults_mount_heal(struct sim_faults *f, uint32_t node)
{
    struct sim_host *host = sim_cluster_host(f->cluster, node);
    bool offline = false;
    for (uint32_t d = 1; d < sim_host_disks(host); d++) {
        if (sim_cluster_disk_state(f->cluster, node, d) != SIM_DISK_PRESENT)
            sim_cluster_set_disk_state(f->cluster, node, d, SIM_DISK_PRESENT);
        offline |= !sim_cluster_disk_works(f->cluster, node, d);
    }
    if (offline)
        sim_cluster_restart(f->cluster, node, SIM_RESTART_KILL);
}
