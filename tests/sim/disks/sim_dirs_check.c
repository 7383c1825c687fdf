#include "tests/sim/disks/sim_dirs_check.h"

#include "broker/node/base/state.h"
#include "broker/node/partition/inspect.h"
#include "proto/base/crc32c.h"
#include "proto/base/map.h"
#include "proto/base/mem.h"
#include "replication/log/dir/dir_text.h"
#include "replication/replica/internal.h"
#include "tests/sim/disks/sim_cluster_disks.h"
#include "tests/sim/disks/sim_dirs_probe.h"
#include "tests/sim/sim_probe.h"
#include "tests/sim/recovery/sim_trash_check.h"

enum { SECOND_LOOK_US = 500000 };

/* Of one process. */
struct watched {
    uint64_t applied, syncs; /* at the last look at its placement */
    uint64_t late_us[SIM_HOST_DISKS_MAX];
    uint32_t offline;     /* disks, as a mask */
    struct kb_map frozen; /* replica in a failed directory -> its progress then, plus one */
};

struct sim_dirs_check {
    struct sim_world *world;
    struct sim_cluster *cluster;
    struct sim_checks *checks;
    struct watched nodes[SIM_CLUSTER_NODES_MAX];
};

/* ---- P42 for a move ---- */

/* NULL if it was wiped, or has corrupted something by itself. */
static struct sim_disk *sound_disk(struct sim_host *host, const uint8_t *directory)
{
    uint8_t id[SIM_DIRECTORY_BYTES];
    for (uint32_t d = 0; d < sim_host_disks(host); d++) {
        struct sim_disk *disk = sim_host_disk_at(host, d);
        if (sim_probe_directory(disk, id) == 1 && memcmp(id, directory, sizeof(id)) == 0)
            return sim_disk_rotten(disk) == 0 ? disk : NULL;
    }
    return NULL;
}

static bool find_log(struct sim_disk *disk, const struct sim_directory_move *move, bool durable,
                     struct sim_dir *ret)
{
    struct sim_dir root;
    bool found = false;
    bool exists = sim_disk_dir(disk, "/data", durable, &root);
    for (size_t i = 0; exists && !found && i < sim_dir_count(&root); i++) {
        const char *name = sim_dir_at(&root, i).name;
        char *path = kb_asprintf("/data/%s", name);
        struct kb_view text;
        struct kb_uuid id;
        size_t topic_size = 0;
        int32_t partition = -1;
        found = dir_log_name_parse(name, &topic_size, &partition) && partition == move->partition &&
                sim_disk_dir(disk, path, durable, ret) &&
                sim_dir_view(ret, "partition.metadata", &text);
        char id_text[KB_UUID_TEXT_SIZE];
        memcpy(id.bytes, move->topic_id, sizeof(id.bytes));
        kb_uuid_format(&id, id_text);
        found = found && text.size > 0 &&
                memmem(text.data, text.size, id_text, strlen(id_text)) != NULL;
        (void)kb_free(path);
    }
    return found;
}

/* Each segment that the old directory shows must survive a power loss in the new one. */
static bool has_copy(void *arg, const struct sim_directory_move *move)
{
    const struct sim_dirs_check *c = arg;
    struct sim_host *host = sim_cluster_host(c->cluster, (uint32_t)move->id - 1);
    struct sim_disk *from = sound_disk(host, move->from);
    struct sim_disk *to = sound_disk(host, move->to);
    struct sim_dir log;
    struct sim_dir copy;
    /* A move may commit after its broker has died, and has got an older copy of either disk. The
     * next registration reports the rollback, and R16 checks the replica's eligibility then. */
    if (to == NULL || sim_cluster_rollback_is_unreported(c->cluster, (uint32_t)move->id - 1))
        return true;
    if (!find_log(to, move, true, &copy))
        return false;
    bool has_log = from != NULL && find_log(from, move, false, &log);
    for (size_t i = 0; has_log && i < sim_dir_count(&log); i++) {
        struct sim_dir_entry file = sim_dir_at(&log, i);
        struct kb_view bytes;
        const char *suffix = strchr(file.name, '.');
        if (suffix != NULL && strcmp(suffix, ".log") == 0 &&
            !(sim_dir_view(&copy, file.name, &bytes) && kb_view_equal(bytes, file.bytes)))
            return false;
    }
    return true;
}

struct sim_dirs_check *sim_dirs_check_new(struct sim_world *w, struct sim_cluster *cluster,
                                          struct sim_checks *checks)
{
    if (!sim_cluster_has_several_disks(cluster))
        return NULL;
    struct sim_dirs_check *c = kb_new(struct sim_dirs_check);
    c->world = w;
    c->cluster = cluster;
    c->checks = checks;
    sim_metadata_check_on_move(
        (struct sim_metadata_check *)(uintptr_t)sim_cluster_metadata(cluster), has_copy, c);
    return c;
}

struct sim_dirs_check *sim_dirs_check_free(struct sim_dirs_check *c)
{
    for (uint32_t i = 0; c != NULL && i < SIM_CLUSTER_NODES_MAX; i++)
        kb_map_release(&c->nodes[i].frozen);
    return kb_free(c);
}

/* ---- P39 and P42 ---- */

/* Only a replica that knows the newest committed record must agree with it. */
static void check_placement(struct sim_dirs_check *c, uint32_t node, const struct node_partition *p)
{
    struct sim_metadata_partition now;
    if (!node_partition_is_open(p) || node_partition_status(p).leaving ||
        node_partition_status(p).hidden || !node_partition_status(p).assigned ||
        !sim_metadata_check_find(sim_cluster_metadata(c->cluster),
                                 node_partition_topic_id(p)->bytes, node_partition_index(p),
                                 &now) ||
        now.partition_epoch != node_partition_inspect(p).rep->image.partition_epoch)
        return;
    int32_t assigned = sim_cluster_assigned_disk(
        c->cluster, node, node_partition_topic_id(p)->bytes, node_partition_index(p));
    bool offline = assigned >= 0 && !sim_cluster_disk_works(c->cluster, node, (uint32_t)assigned);
    sim_check(c->checks, offline ? SIM_CHECK_P42 : SIM_CHECK_P39,
              assigned == (int32_t)sim_dirs_disk_of(p),
              "node %u has %s open on disk %u, but partition epoch %d assigns disk %d%s", node + 1,
              node_partition_name(p), sim_dirs_disk_of(p), now.partition_epoch, assigned,
              offline ? ", which is offline" : "");
}

static void check_copies(struct sim_dirs_check *c, uint32_t node, const struct meta_partition *p)
{
    struct sim_host *host = sim_cluster_host(c->cluster, node);
    char *path = kb_asprintf("/data/%s-%d", p->topic->name, p->index);
    int32_t assigned = sim_cluster_assigned_disk(c->cluster, node, p->topic->id.bytes, p->index);
    uint32_t found = 0;
    struct sim_dir dir;
    for (uint32_t d = 0; d < sim_host_disks(host); d++)
        found |= (uint32_t)sim_disk_dir(sim_host_disk_at(host, d), path, false, &dir) << d;
    sim_check(c->checks, SIM_CHECK_P39, assigned >= 0 && found == 1U << assigned,
              "node %u is assigned disk %d for %s, and has it on the disks %#x", node + 1, assigned,
              path, found);
    (void)kb_free(path);
}

void sim_dirs_check_copies(struct sim_dirs_check *c)
{
    const struct meta_image *image = c != NULL ? sim_trash_newest_image(c->cluster) : NULL;
    for (size_t i = 0; image != NULL && i < meta_image_topics_count(image); i++) {
        const struct meta_topic *t = meta_image_topic_at(image, i);
        for (size_t k = 0; k < t->partitions_count; k++) {
            const struct meta_partition *p = t->partitions[k];
            for (size_t r = 0; r < p->isr_count; r++)
                check_copies(c, (uint32_t)p->isr[r] - 1, p);
        }
    }
}

/* What a process wrote to the path of an unmounted disk is on disk 0. A lock file does no harm. */
static void check_mount_point(struct sim_dirs_check *c, uint32_t node, uint32_t disk)
{
    struct sim_disk *root = sim_host_disk(sim_cluster_host(c->cluster, node));
    struct sim_dir dir;
    const char *found = NULL;
    bool exists = sim_disk_dir(root, sim_mount_data_dir(disk), false, &dir);
    for (size_t i = 0; exists && i < sim_dir_count(&dir); i++) {
        if (strcmp(sim_dir_at(&dir, i).name, ".lock") != 0)
            found = sim_dir_at(&dir, i).name;
    }
    sim_check(c->checks, SIM_CHECK_P42, found == NULL,
              "node %u has created %s where disk %u was not mounted", node + 1, found, disk);
}

void sim_dirs_check_down(struct sim_dirs_check *c, uint32_t node)
{
    if (c == NULL)
        return;
    const struct sim_host *host = sim_cluster_host(c->cluster, node);
    for (uint32_t d = 1; d < sim_host_disks(host); d++) {
        if (!sim_host_is_mounted(host, d))
            check_mount_point(c, node, d);
    }
    kb_map_release(&c->nodes[node].frozen);
    c->nodes[node] = (struct watched){0};
}

/* ---- P40 ---- */

/* Looked at twice, because a frozen process notices the failure when it goes on. */
static void check_noticed(struct sim_dirs_check *c, uint32_t node, uint32_t disk,
                          uint64_t failed_us)
{
    uint64_t *late_us = &c->nodes[node].late_us[disk];
    uint64_t now_us = sim_world_now_us(c->world);
    if (now_us < failed_us + SIM_CLUSTER_LEAVE_MS * 1000)
        return;
    *late_us = *late_us != 0 ? *late_us : now_us;
    if (now_us < *late_us + SECOND_LOOK_US)
        return;
    *late_us = UINT64_MAX / 2; /* judged once */
    sim_check(c->checks, SIM_CHECK_P40,
              sim_dirs_is_failed(sim_cluster_node(c->cluster, node), disk),
              "node %u keeps disk %u online %llu ms after it failed", node + 1, disk,
              (unsigned long long)(now_us - failed_us) / 1000);
}

/* Acknowledgements and a follower's reports follow the durable end and the leader's high watermark.
 */
static void check_frozen(struct sim_dirs_check *c, uint32_t node, const struct node_partition *p)
{
    struct kb_map *frozen = &c->nodes[node].frozen;
    uint64_t key = (uint64_t)kb_crc32c(0, node_partition_topic_id(p)->bytes,
                                       sizeof(node_partition_topic_id(p)->bytes))
                       << 32 |
                   (uint64_t)node_partition_index(p) << 2 | sim_dirs_disk_of(p);
    struct rep_inspect i;
    node_partition_replication(p, 0, &i);
    int64_t progress = i.log_end + i.durable +
                       (node_partition_role(p) == REP_LEADER ? i.high_watermark : 0);
    int64_t before = (int64_t)(intptr_t)kb_map_get(frozen, key) - 1;
    if (before >= 0)
        sim_check(c->checks, SIM_CHECK_P40, progress <= before,
                  "%s goes on in a failed directory of node %u: end %lld, durable %lld, high "
                  "watermark %lld",
                  node_partition_name(p), node + 1, (long long)i.log_end, (long long)i.durable,
                  (long long)i.high_watermark);
    if (progress > before)
        (void)kb_map_put(frozen, key, (void *)(intptr_t)(progress + 1));
}

/* P41. A broker may also give up a disk that has no space for its epoch, or has corrupted a log
 * where it must truncate. */
static void check_cause(struct sim_dirs_check *c, uint32_t node, uint32_t number)
{
    struct sim_host *host = sim_cluster_host(c->cluster, node);
    struct sim_disk *disk = sim_host_disk_at(host, number);
    sim_check(c->checks, SIM_CHECK_P41,
              sim_disk_failed_us(disk) != 0 || !sim_host_is_mounted(host, number) ||
                  sim_disk_settings(disk)->capacity_bytes != 0 || sim_disk_was_full(disk) ||
                  sim_disk_rotten(disk) != 0,
              "node %u takes disk %u offline, which is healthy", node + 1, number);
}

void sim_dirs_check_step(struct sim_dirs_check *c, uint32_t node)
{
    struct watched *w = &c->nodes[node];
    struct sim_host *host = sim_cluster_host(c->cluster, node);
    const struct node *n = sim_cluster_node(c->cluster, node);
    for (uint32_t d = 1; d < sim_host_disks(host); d++) {
        uint64_t failed_us = sim_disk_write_failed_us(sim_host_disk_at(host, d));
        if (failed_us != 0)
            check_noticed(c, node, d, failed_us);
        if ((w->offline >> d & 1) == 0 && sim_dirs_is_failed(n, d)) {
            w->offline |= 1U << d;
            check_cause(c, node, d);
        }
    }
    bool changed = sim_probe_applied(n) != w->applied || sim_host_sync_count(host) != w->syncs;
    w->applied = sim_probe_applied(n);
    w->syncs = sim_host_sync_count(host);
    if (!changed && w->offline == 0)
        return;
    for (const struct node_partition *p = node_partition_first(n); p != NULL;
         p = node_partition_next(p)) {
        if (node_partition_inspect(p).rep == NULL)
            continue;
        if ((w->offline >> sim_dirs_disk_of(p) & 1) != 0)
            check_frozen(c, node, p);
        if (changed && n->caught_up)
            check_placement(c, node, p);
    }
}
