#include "broker/node/partition/partition.h"
#include "tests/sim/disks/sim_dirs_probe.h"
#include "tests/sim/disks/sim_mounts.h"
#include "tests/sim/mirror/sim_mirror_private.h"
#include "tests/sim/sim_probe.h"

const struct node *sim_mirror_running_node(const struct sim_mirror_side *side, uint32_t node)
{
    const struct sim_env *env = sim_cluster_env(side->cluster, node);
    return env != NULL && !sim_env_is_down(env) ? sim_cluster_node(side->cluster, node) : NULL;
}

bool sim_mirror_replica_look(const struct sim_mirror_side *side, uint32_t node,
                             const struct node_partition *p, struct sim_mirror_replica *ret)
{
    uint8_t topic_id[16];
    *ret = (struct sim_mirror_replica){.node = node, .at = p};
    while (ret->partition < SIM_MIRROR_PARTITIONS &&
           (node_partition_index(p) != (ret->partition == SIM_MIRROR_ADDED) ||
            strcmp(node_partition_topic(p), sim_mirror_topic_name(ret->partition)) != 0))
        ret->partition++;
    if (ret->partition == SIM_MIRROR_PARTITIONS || node_partition_status(p).hidden)
        return false;
    sim_probe_replica(p, topic_id, &ret->view);
    if (!sim_metadata_check_topic(sim_cluster_metadata(side->cluster), topic_id))
        return false; /* a bit has flipped in its id */
    (void)snprintf(ret->dir, sizeof(ret->dir), "/data/%.31s-%d", node_partition_topic(p),
                   node_partition_index(p));
    /* Another disk may have returned with an earlier topic of this name. */
    ret->disk = sim_host_disk_at(sim_cluster_host(side->cluster, node), sim_dirs_disk_of(p));
    return ret->view.open && !ret->view.removed && !ret->view.damaged && !ret->view.cutting;
}

static const struct sim_log_batch *next_committed(const struct sim_mirror_replica *r,
                                                  struct sim_log *log, int64_t from)
{
    sim_log_refresh(log, r->disk, r->dir, false);
    size_t i = log->count;
    while (i > 0 && log->batches[i - 1].first >= from)
        i--;
    return i < log->count && log->batches[i].last < r->view.high_watermark ? &log->batches[i]
                                                                           : NULL;
}

static bool read_batch(const struct sim_mirror_replica *r, const struct sim_log_batch *b,
                       struct kw_batch *ret)
{
    struct kb_view bytes = sim_log_bytes(b, r->disk, r->dir, false);
    return kw_batch_parse(bytes.data, bytes.size, ret) == KW_BATCH_WHOLE;
}

bool sim_mirror_replica_batch(const struct sim_mirror_replica *r, struct sim_log *log, int64_t from,
                              struct kw_batch *ret)
{
    if (from >= r->view.high_watermark)
        return false;
    const struct sim_log_batch *b = next_committed(r, log, from);
    if (b == NULL)
        return false;
    if (read_batch(r, b, ret))
        return true;
    /* A refresh compares only the ends. The log may have been fetched again into other segments. */
    sim_log_release(log);
    b = next_committed(r, log, from);
    return b != NULL && read_batch(r, b, ret);
}

/* A follower may not have truncated yet, so its last committed batch tells which log it has. */
int32_t sim_mirror_replica_epoch(const struct sim_mirror_replica *r)
{
    const struct sim_replica_view *view = &r->view;
    size_t i = view->epoch_count;
    while (i > 0 && view->epochs[i - 1].start >= view->high_watermark)
        i--;
    if (view->leader)
        return view->leader_epoch;
    return i > 0 ? view->epochs[i - 1].epoch : -1;
}
