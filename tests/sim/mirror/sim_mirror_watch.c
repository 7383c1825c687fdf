/* A batch enters its ledger in the event that commits it, so before a client or the mirror can hear
 * of it, and before compaction can remove it. */
#include "broker/node/base/state.h"
#include "broker/node/partition/partition.h"
#include "tests/sim/sim_logs.h"
#include "tests/sim/mirror/sim_mirror_private.h"
#include "tests/sim/sim_probe.h"
#include "tests/sim/txn/sim_txn_probe.h"

enum { ARENA_BYTES = 16 << 20 };

struct watched {
    struct sim_mirror *mirror;
    struct sim_mirror_side *side;
    uint64_t index; /* of the newest image that was looked at */
    int64_t progress[SIM_MIRROR_NODES];
    struct sim_log logs[SIM_MIRROR_NODES][SIM_MIRROR_PARTITIONS];
};

struct sim_mirror_watch {
    struct watched source, target;
};

static bool is_source(const struct watched *w)
{
    return w->side == &w->mirror->source;
}

/* ---- images ---- */

static void take_copy(struct watched *w, uint32_t partition, const struct meta_partition *p)
{
    struct sim_mirror_check *check = w->mirror->check;
    const struct meta_mirrored *topic = p->topic->mirrored;
    const struct meta_mirrored_partition *mirrored = meta_mirrored_partition(p);
    if (!sim_check(&w->side->checks, SIM_CHECK_P34, mirrored != NULL,
                   "partition %u exists, and is no copy", partition) ||
        mirrored == NULL)
        return;
    struct sim_copy *copy = sim_mirror_copy(check, partition, &p->topic->id,
                                            &topic->source_topic_id);
    const struct meta_mirror_halt *halt = meta_mirror_halt(p);
    if (mirrored->seal_epoch >= 0)
        copy->seal_epoch = mirrored->seal_epoch;
    if (halt != NULL)
        sim_mirror_check_halted(check, copy, halt->reason);
    if (topic->state == META_MIRRORED_WRITABLE)
        sim_mirror_check_writable(check, copy, topic->failed_over);
}

static void take_image(struct watched *w, const struct meta_image *image)
{
    if (image == NULL || meta_image_last_index(image) <= w->index)
        return;
    w->index = meta_image_last_index(image);
    for (uint32_t i = 0; i < SIM_MIRROR_PARTITIONS; i++) {
        const struct meta_partition *p = sim_mirror_partition(image, i);
        if (is_source(w) && p == NULL)
            sim_mirror_check_diverged(w->mirror->check, i, -1);
        else if (is_source(w))
            (void)sim_mirror_origin(w->mirror->check, i, &p->topic->id, p->leader_epoch);
        else if (p != NULL)
            take_copy(w, i, p);
    }
}

/* Runs before any image has the record. */
static bool on_election(void *arg, const struct sim_election *e)
{
    struct sim_mirror *m = arg;
    const struct sim_origin *o = sim_mirror_current(m->check, SIM_MIRROR_LATE);
    struct sim_metadata_partition before;
    if (m->upset != SIM_UPSET_TRUNCATE || o == NULL ||
        memcmp(e->topic_id, o->topic_id.bytes, sizeof(o->topic_id.bytes)) != 0)
        return false;
    if (e->unclean &&
        sim_metadata_check_find(sim_cluster_metadata(m->source.cluster), e->topic_id, 0, &before))
        sim_mirror_check_diverged(m->check, SIM_MIRROR_LATE, before.leader_epoch + 1);
    return true;
}

/* ---- logs ---- */

static void take_origin_log(struct watched *w, const struct sim_mirror_replica *r)
{
    struct sim_origin *o = sim_mirror_origin(w->mirror->check, r->partition,
                                             node_partition_topic_id(r->at),
                                             sim_mirror_replica_epoch(r));
    struct kw_batch b;
    while (sim_mirror_replica_batch(r, &w->logs[r->node][r->partition], o->ledger.end, &b))
        sim_mirror_check_origin_batch(w->mirror->check, o, &b);
    if (r->view.start > o->ledger.start)
        o->ledger.start = r->view.start;
}

static void take_copy_log(struct watched *w, const struct sim_mirror_replica *r)
{
    struct sim_copy *copy = sim_mirror_find_copy(w->mirror->check, r->partition,
                                                 node_partition_topic_id(r->at));
    struct kw_batch b;
    if (copy == NULL)
        return;
    while (sim_mirror_replica_batch(r, &w->logs[r->node][r->partition], copy->ledger.end, &b))
        sim_mirror_check_copy_batch(w->mirror->check, copy, &b);
    /* A follower may adopt a local start before its image has the tier record (rule 15.9). */
    if (r->view.leader || !node_partition_node(r->at)->config.tier.enabled)
        sim_mirror_check_copy_start(w->mirror->check, copy, node_partition_log_start(r->at));
}

static void on_node_event(void *arg, uint32_t node)
{
    struct watched *w = arg;
    const struct node *n = sim_mirror_running_node(w->side, node);
    struct sim_mirror_replica r;
    if (n == NULL)
        return;
    take_image(w, n->image);
    int64_t progress = sim_txn_probe_progress(n);
    if (progress == w->progress[node])
        return;
    w->progress[node] = progress;
    for (const struct node_partition *p = node_partition_first(n); p != NULL;
         p = node_partition_next(p)) {
        if (sim_mirror_replica_look(w->side, node, p, &r))
            (is_source(w) ? take_origin_log : take_copy_log)(w, &r);
    }
}

/* ---- each replica as a leader ---- */

static void read_replica(struct watched *w, const struct sim_mirror_replica *r,
                         const struct sim_copy *copy)
{
    struct kw_fetch_response_partition rs = {.high_watermark = r->view.high_watermark};
    struct sim_log log = {0}; /* compaction replaces segments under their names */
    struct kb_buf records = {0};
    struct kb_arena arena;
    kb_arena_init(&arena, ARENA_BYTES);
    if (sim_txn_probe_partition(r->at, &arena, &rs)) {
        sim_log_refresh(&log, r->disk, r->dir, false);
        for (size_t i = 0; i < log.count && log.batches[i].last < rs.last_stable_offset; i++) {
            struct kb_view bytes = sim_log_bytes(&log.batches[i], r->disk, r->dir, false);
            if (log.batches[i].last >= rs.log_start_offset)
                kb_buf_append(&records, bytes.data, bytes.size);
        }
        rs.records = kw_bytes_of(records.data, records.size);
        (void)sim_mirror_check_read(w->mirror->check, copy, rs.log_start_offset, true, &rs);
    }
    sim_log_release(&log);
    kb_buf_release(&records);
    kb_arena_release(&arena);
}

void sim_mirror_watch_replicas(struct sim_mirror_watch *watch)
{
    struct watched *w = &watch->target;
    struct sim_mirror_replica r;
    for (uint32_t node = 0; node < SIM_MIRROR_NODES; node++) {
        const struct node *n = sim_mirror_running_node(w->side, node);
        for (const struct node_partition *p = n != NULL ? node_partition_first(n) : NULL; p != NULL;
             p = node_partition_next(p)) {
            /* After a disk error, a swap of segments may have stopped halfway. */
            if (!sim_mirror_replica_look(w->side, node, p, &r) || sim_disk_failed_us(r.disk) != 0)
                continue;
            const struct sim_copy *copy = sim_mirror_find_copy(w->mirror->check, r.partition,
                                                               node_partition_topic_id(p));
            if (copy != NULL)
                read_replica(w, &r, copy);
        }
    }
}

/* ---- life ---- */

struct sim_mirror_watch *sim_mirror_watch_new_for_target(struct sim_mirror *m)
{
    struct sim_mirror_watch *w = kb_new(struct sim_mirror_watch);
    w->source.mirror = w->target.mirror = m;
    w->target.side = &m->target;
    sim_cluster_on_event(m->target.cluster, on_node_event, &w->target);
    return w;
}

struct sim_mirror_watch *sim_mirror_watch_new(struct sim_mirror *m)
{
    struct sim_mirror_watch *w = sim_mirror_watch_new_for_target(m);
    w->source.side = &m->source;
    m->source.checks.on_election = on_election;
    m->source.checks.on_election_arg = m;
    sim_cluster_on_event(m->source.cluster, on_node_event, &w->source);
    return w;
}

static void release(struct watched *w)
{
    sim_cluster_on_event(w->side->cluster, NULL, NULL);
    for (uint32_t node = 0; node < SIM_MIRROR_NODES; node++) {
        for (uint32_t p = 0; p < SIM_MIRROR_PARTITIONS; p++)
            sim_log_release(&w->logs[node][p]);
    }
}

void sim_mirror_watch_free(struct sim_mirror_watch *w)
{
    if (w == NULL)
        return;
    if (w->source.side != NULL)
        release(&w->source);
    release(&w->target);
    (void)kb_free(w);
}
