#include "tests/sim/recovery/sim_survivor_check.h"

#include <inttypes.h>
#include <string.h>

#include "broker/node/base/defaults.h"
#include "broker/node/partition/inspect.h"
#include "proto/base/map.h"
#include "proto/base/mem.h"
#include "replication/log/impl.h"
#include "tests/sim/disks/sim_mounts.h"
#include "tests/sim/sim_probe.h"
#include "tests/sim/sim_records.h"

enum { LONG_RETENTION_MS = 3600000 };

/* Records below this offset were deleted before the majority was lost. */
struct start {
    struct kb_uuid topic_id;
    int32_t index;
    int64_t offset;
};

struct sim_survivor_check {
    struct sim_checks *checks;
    struct sim_cluster *cluster;
    struct start *starts;
    size_t starts_count, starts_capacity;
    struct sim_record_logs before[SIM_CLUSTER_NODES_MAX], after;
    /* Each node's logs once it has opened them. The journal's replay may add records that were not
     * durable, and so are not in `before`. */
    struct sim_record_logs opened[SIM_CLUSTER_NODES_MAX];
    bool candidate[SIM_CLUSTER_NODES_MAX];
    struct kb_map acknowledged; /* a set, by record_key */
};

/* A partition at the end of the run. */
struct outcome {
    const struct node_partition *leader; /* NULL: the new history does not have it */
    int64_t start;                       /* what lies below may be gone */
    bool compacted;
};

static struct node_partition *open_replica(const struct sim_survivor_check *c, int32_t node_id,
                                           const struct kb_uuid *topic_id, int32_t index)
{
    if (node_id < 1 || !sim_cluster_is_running(c->cluster, (uint32_t)node_id - 1))
        return NULL;
    struct node_partition *p =
        node_partition_find(sim_cluster_node(c->cluster, (uint32_t)node_id - 1), topic_id, index);
    return node_partition_is_open(p) ? p : NULL;
}

struct sim_survivor_check *sim_survivor_check_new(struct sim_checks *checks,
                                                  struct sim_cluster *cluster)
{
    struct sim_survivor_check *c = kb_new(struct sim_survivor_check);
    c->checks = checks;
    c->cluster = cluster;
    for (uint32_t i = 0; i < sim_cluster_nodes(cluster); i++) {
        if (!sim_cluster_is_running(cluster, i))
            continue;
        for (const struct node_partition *p = node_partition_first(sim_cluster_node(cluster, i));
             p != NULL; p = node_partition_next(p)) {
            if (!node_partition_is_open(p) || log_start_offset(node_partition_log(p)) == 0)
                continue;
            kb_array_reserve(c->starts, c->starts_count, c->starts_capacity);
            c->starts[c->starts_count++] = (struct start){*node_partition_topic_id(p),
                                                          node_partition_index(p),
                                                          log_start_offset(node_partition_log(p))};
        }
    }
    return c;
}

struct sim_survivor_check *sim_survivor_check_free(struct sim_survivor_check *c)
{
    if (c == NULL)
        return NULL;
    for (uint32_t i = 0; i < SIM_CLUSTER_NODES_MAX; i++) {
        sim_record_logs_release(&c->before[i]);
        sim_record_logs_release(&c->opened[i]);
    }
    sim_record_logs_release(&c->after);
    kb_map_release(&c->acknowledged);
    (void)kb_free(c->starts);
    return kb_free(c);
}

static void read_disks(const struct sim_survivor_check *c, struct sim_record_logs *all,
                       uint32_t node, bool stopped)
{
    struct sim_host *host = sim_cluster_host(c->cluster, node);
    for (uint32_t d = 0; d < sim_host_disks(host); d++)
        sim_record_logs_read(all, sim_host_disk_at(host, d), node, stopped);
}

static uint64_t record_key(const struct kb_uuid *topic_id, int32_t index, int32_t epoch,
                           int64_t offset)
{
    return kb_get_be64(topic_id->bytes) ^ (uint64_t)index << 56 ^ (uint64_t)epoch << 32 ^
           (uint64_t)offset;
}

/* The epoch tells the acknowledged batch from an earlier attempt that a deposed leader holds. */
void sim_survivor_check_ack(struct sim_survivor_check *c, const struct sim_topics *topics,
                            const struct sim_ack *ack)
{
    uint32_t topic = 0, node = (uint32_t)ack->broker - 1;
    int32_t index = 0;
    if (!sim_cluster_is_running(c->cluster, node))
        return;
    sim_topics_split(topics, ack->partition, &topic, &index);
    const struct node *n = sim_cluster_node(c->cluster, node);
    const struct meta_topic *t = meta_image_topic(n->image, topics->topic[topic].name);
    for (int64_t offset = ack->first_offset; t != NULL && offset <= ack->last_offset; offset++) {
        int32_t epoch = sim_probe_epoch_at(n, t->name, index, offset);
        if (epoch >= 0)
            (void)kb_map_put(&c->acknowledged, record_key(&t->id, index, epoch, offset), c);
    }
}

void sim_survivor_check_disk(struct sim_survivor_check *c, uint32_t node, bool candidate)
{
    sim_record_logs_release(&c->before[node]);
    read_disks(c, &c->before[node], node, true);
    c->candidate[node] = candidate;
}

void sim_survivor_check_waiting(struct sim_survivor_check *c, uint32_t node)
{
    const struct sim_record_logs *all = &c->before[node];
    bool has_opened = false;
    for (size_t i = 0; i < all->count; i++) {
        struct sim_record_log *log = &all->logs[i];
        const struct node_partition *p = open_replica(c, (int32_t)node + 1, &log->topic_id,
                                                      log->index);
        if (p == NULL || log->stray)
            continue;
        has_opened |= log->start < 0;
        if (log->start < 0)
            log->start = log_start_offset(node_partition_log(p));
        sim_check(c->checks, SIM_CHECK_P27, log_start_offset(node_partition_log(p)) == log->start,
                  "node %u deletes records of %s before the election", node + 1, log->name);
    }
    if (has_opened) {
        sim_record_logs_release(&c->opened[node]);
        read_disks(c, &c->opened[node], node, false);
    }
}

static bool partition_is_at_rest(const struct sim_survivor_check *c, const struct meta_partition *m)
{
    const struct node_partition *leader = open_replica(c, m->leader, &m->topic->id, m->index);
    for (size_t i = 0; i < m->replicas_count && leader != NULL; i++) {
        const struct node_partition *p = open_replica(c, m->replicas[i], &m->topic->id, m->index);
        if (p == NULL || node_partition_high_watermark(p) != node_partition_log_end(leader))
            return false;
    }
    return leader != NULL && m->isr_count == m->replicas_count;
}

bool sim_survivor_check_is_at_rest(const struct sim_survivor_check *c)
{
    for (uint32_t i = 0; i < sim_cluster_nodes(c->cluster); i++) {
        if (!sim_cluster_is_running(c->cluster, i))
            return false;
    }
    const struct meta_image *image = sim_cluster_node(c->cluster, 0)->image;
    for (size_t i = 0; i < meta_image_topics_count(image); i++) {
        const struct meta_topic *t = meta_image_topic_at(image, i);
        for (size_t k = 0; k < t->partitions_count; k++) {
            if (!partition_is_at_rest(c, t->partitions[k]))
                return false;
        }
    }
    return true;
}

/* ---- P27 ---- */

static struct outcome outcome_of(const struct sim_survivor_check *c,
                                 const struct sim_record_log *log)
{
    struct node *n = sim_cluster_node(c->cluster, 0);
    const struct meta_partition *m = meta_image_partition(n->image, &log->topic_id, log->index);
    struct outcome o = {0};
    struct meta_log_config config;
    for (size_t s_index = 0; s_index < c->starts_count; s_index++) {
        const struct start *s = &c->starts[s_index];
        if (s->index == log->index && kb_uuid_equal(&s->topic_id, &log->topic_id) &&
            s->offset > o.start)
            o.start = s->offset;
    }
    if (m == NULL)
        return o;
    node_topic_log_config(n, &log->topic_id, &config);
    o.leader = open_replica(c, m->leader, &log->topic_id, log->index);
    KB_ASSERT(o.leader != NULL);
    o.compacted = config.cleanup_compact;
    bool expires = config.retention_bytes >= 0 ||
                   (config.retention_ms >= 0 && config.retention_ms < LONG_RETENTION_MS);
    if (expires && log_start_offset(node_partition_log(o.leader)) > o.start)
        o.start = log_start_offset(node_partition_log(o.leader));
    return o;
}

static bool is_kept(const struct sim_survivor_check *c, const struct sim_record_log *log,
                    const struct sim_record *r, bool stray_counts)
{
    for (size_t l_index = 0; l_index < c->after.count; l_index++) {
        const struct sim_record_log *l = &c->after.logs[l_index];
        if ((stray_counts || !l->stray) && sim_record_logs_same_partition(l, log) &&
            sim_record_log_has(l, r))
            return true;
    }
    return false;
}

static bool was_truncated(const struct outcome *o, const struct sim_record *r)
{
    KB_ASSERT(o->leader != NULL);
    return r->offset >= node_partition_log_end(o->leader) ||
           log_epoch_at(node_partition_log(o->leader), r->offset) != r->epoch;
}

/* One of these logs has a later value for its key, which the election has kept. */
static bool is_replaced(const struct sim_record_logs *all, const struct sim_record_log *log,
                        const struct outcome *o, const struct sim_record *r)
{
    for (size_t l_index = 0; l_index < all->count; l_index++) {
        const struct sim_record_log *l = &all->logs[l_index];
        for (size_t i = 0; sim_record_logs_same_partition(l, log) && i < l->count; i++) {
            const struct sim_record *later = &l->records[i];
            if (later->key == r->key && later->offset > r->offset &&
                later->kind == SIM_RECORD_VISIBLE && !was_truncated(o, later))
                return true;
        }
    }
    return false;
}

/* Compaction may have removed it. */
static bool is_obsolete(const struct sim_survivor_check *c, const struct sim_record_log *log,
                        const struct outcome *o, const struct sim_record *r)
{
    if (r->tombstone || r->kind != SIM_RECORD_VISIBLE || sim_record_log_latest(log, r->key) != r)
        return true;
    if (was_truncated(o, r))
        return false;
    if (r->marker != 0 && was_truncated(o, &log->records[r->marker]))
        return true; /* the record's transaction was open again, and may have been aborted */
    bool replaced = is_replaced(&c->after, log, o, r);
    for (uint32_t node = 0; node < SIM_CLUSTER_NODES_MAX; node++) /* by an expired tombstone */
        replaced |= is_replaced(&c->before[node], log, o, r) ||
                    is_replaced(&c->opened[node], log, o, r);
    return replaced ||
           meta_topic_name_internal(node_partition_topic(o->leader)); /* coordinators delete keys */
}

static void check_log(struct sim_survivor_check *c, const struct sim_record_log *log)
{
    const struct outcome o = outcome_of(c, log);
    bool candidate = c->candidate[log->node] && !log->stray;
    for (size_t index = 0; index < log->count; index++) {
        const struct sim_record *r = &log->records[index];
        bool must_lead = candidate &&
                         kb_map_get(&c->acknowledged, record_key(&log->topic_id, log->index,
                                                                 r->epoch, r->offset)) != NULL;
        bool kept = is_kept(c, log, r, !must_lead) ||
                    (!log->stray &&
                     (r->offset < o.start || (o.compacted && is_obsolete(c, log, &o, r))));
        if (!sim_check(c->checks, SIM_CHECK_P27, kept,
                       "node %u had offset %" PRId64 " of epoch %d in %s, and no %s has it",
                       log->node + 1, r->offset, r->epoch, log->name,
                       must_lead ? "replica" : "log or stray log"))
            return;
    }
}

/* ---- replicas ---- */

/* A segment may still hold records that DeleteRecords has removed; they lie below `start`. */
static void compare_keys(struct sim_survivor_check *c, const struct sim_record_log *a,
                         const struct sim_record_log *b, int64_t start)
{
    for (size_t r_index = 0; r_index < a->count; r_index++) {
        const struct sim_record *r = &a->records[r_index];
        if (r->offset < start || r->tombstone || sim_record_log_latest(a, r->key) != r)
            continue;
        const struct sim_record *other = sim_record_log_latest(b, r->key);
        sim_check(c->checks, SIM_CHECK_P17, other != NULL && other->offset == r->offset,
                  "%s: a key ends at offset %" PRId64 " on node %u and at %" PRId64 " on node %u",
                  a->name, r->offset, a->node + 1, other != NULL ? other->offset : -1, b->node + 1);
    }
}

static bool index_lists(const struct log *log, const struct sim_record *r)
{
    size_t count = 0;
    bool listed = false;
    struct log_aborted_txn *found = log_aborted_find(log_aborted(log), r->offset, r->offset + 1,
                                                     &count);
    for (size_t i = 0; i < count; i++)
        listed |= found[i].producer_id == r->producer_id && found[i].first_offset <= r->offset;
    (void)kb_free(found);
    return listed;
}

static void check_transactions(struct sim_survivor_check *c, const struct sim_record_log *log,
                               const struct node_partition *p)
{
    int64_t start = log_start_offset(node_partition_log(p)), stable = node_partition_last_stable(p);
    int64_t first_open = node_partition_high_watermark(p);
    for (size_t i = log->count; i-- > 0 && log->records[i].offset >= start;) {
        const struct sim_record *r = &log->records[i];
        if (r->kind == SIM_RECORD_OPEN)
            first_open = r->offset;
        if (r->producer_id >= 0 && r->kind != SIM_RECORD_MARKER)
            sim_check(c->checks, SIM_CHECK_T10,
                      index_lists(node_partition_inspect(p).log, r) ==
                          (r->kind == SIM_RECORD_ABORTED),
                      "%s on node %u: the index of aborted transactions is wrong at %" PRId64,
                      log->name, log->node + 1, r->offset);
    }
    /* Retention may have taken the first records of a transaction that is still open. */
    sim_check(c->checks, SIM_CHECK_T11,
              stable == first_open || (start > 0 && stable <= start && stable < first_open),
              "%s on node %u has the last stable offset %" PRId64 " instead of %" PRId64, log->name,
              log->node + 1, stable, first_open);
}

static void check_replica(struct sim_survivor_check *c, const struct sim_record_log *log)
{
    const struct node_partition *p = open_replica(c, (int32_t)log->node + 1, &log->topic_id,
                                                  log->index);
    if (log->stray || p == NULL)
        return;
    check_transactions(c, log, p);
    const struct outcome o = outcome_of(c, log);
    for (size_t l_index = 0; l_index < c->after.count; l_index++) {
        const struct sim_record_log *l = &c->after.logs[l_index];
        if (o.compacted && l != log && !l->stray && sim_record_logs_same_partition(l, log))
            compare_keys(c, log, l, o.start);
    }
}

void sim_survivor_check_final(struct sim_survivor_check *c)
{
    KB_ASSERT(sim_survivor_check_is_at_rest(c));
    for (uint32_t i = 0; i < sim_cluster_nodes(c->cluster); i++)
        read_disks(c, &c->after, i, false);
    for (uint32_t node = 0; node < SIM_CLUSTER_NODES_MAX; node++) {
        for (size_t i = 0; i < c->before[node].count; i++)
            check_log(c, &c->before[node].logs[i]);
    }
    for (size_t i = 0; i < c->after.count; i++)
        check_replica(c, &c->after.logs[i]);
}
