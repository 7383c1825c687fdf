#include "tests/sim/txn/sim_txn_watch.h"

#include "proto/base/mem.h"
#include "tests/sim/disks/sim_cluster_disks.h"
#include "tests/sim/sim_logs.h"
#include "tests/sim/sim_probe.h"
#include "tests/sim/txn/sim_txn_probe.h"

enum { REPLICAS = 3, ARENA_BYTES = 16 << 20 };

struct sim_txn_watch {
    struct sim_cluster *cluster;
    struct sim_txn_check *check;
    char dirs[SIM_TXN_TOPICS][64];
    struct sim_log logs[SIM_CLUSTER_NODES_MAX][SIM_TXN_TOPICS];
    int64_t progress[SIM_CLUSTER_NODES_MAX];
};

static const struct node *running_node(const struct sim_txn_watch *w, uint32_t node)
{
    const struct sim_env *env = sim_cluster_env(w->cluster, node);
    return env != NULL && !sim_env_is_down(env) ? sim_cluster_node(w->cluster, node) : NULL;
}

static struct sim_disk *disk_of(const struct sim_txn_watch *w, uint32_t node, uint32_t topic)
{
    return sim_cluster_log_disk(w->cluster, node, w->dirs[topic]);
}

static int64_t high_watermark(const struct sim_txn_watch *w, uint32_t node, uint32_t topic)
{
    const struct node *n = running_node(w, node);
    return n != NULL ? sim_probe_high_watermark(n, sim_txn_topics.topic[topic].name, 0) : -1;
}

static void extend_history(struct sim_txn_watch *w, uint32_t node, uint32_t topic)
{
    struct sim_log *log = &w->logs[node][topic];
    int64_t end = high_watermark(w, node, topic);
    const struct sim_log_batch *at = NULL;
    if (end <= sim_txn_check_end(w->check, topic))
        return;
    sim_log_refresh(log, disk_of(w, node, topic), w->dirs[topic], false);
    while ((at = sim_log_find(log, sim_txn_check_end(w->check, topic))) != NULL && at->last < end) {
        struct kb_view bytes = sim_log_bytes(at, disk_of(w, node, topic), w->dirs[topic], false);
        struct kw_batch b;
        if (kw_batch_parse(bytes.data, bytes.size, &b) != KW_BATCH_WHOLE)
            return;
        sim_txn_check_append(w->check, topic, &b);
    }
}

static void on_node_event(void *arg, uint32_t node)
{
    struct sim_txn_watch *w = arg;
    const struct node *n = running_node(w, node);
    int64_t progress = n != NULL ? sim_txn_probe_progress(n) : 0;
    if (progress == w->progress[node])
        return;
    w->progress[node] = progress;
    for (uint32_t topic = 0; topic < SIM_TXN_TOPICS; topic++)
        extend_history(w, node, topic);
}

/* Compaction replaces segments under their names, so all are read again. */
static void read_stable(struct sim_txn_watch *w, uint32_t node, uint32_t topic,
                        const struct kw_fetch_response_partition *rs, struct kb_buf *ret)
{
    struct sim_log log = {0};
    sim_log_refresh(&log, disk_of(w, node, topic), w->dirs[topic], false);
    for (size_t i = 0; i < log.count && log.batches[i].last < rs->last_stable_offset; i++) {
        struct kb_view bytes = sim_log_bytes(&log.batches[i], disk_of(w, node, topic),
                                             w->dirs[topic], false);
        if (log.batches[i].last >= rs->log_start_offset)
            kb_buf_append(ret, bytes.data, bytes.size);
    }
    sim_log_release(&log);
}

static void compare_replica(struct sim_txn_watch *w, uint32_t node, uint32_t topic,
                            enum sim_check_id id)
{
    struct kw_fetch_response_partition rs = {.high_watermark = high_watermark(w, node, topic)};
    struct sim_txn_replica replica = {.topic = topic, .broker = (int32_t)node + 1};
    struct kb_buf records = {0};
    struct kb_arena arena;
    kb_arena_init(&arena, ARENA_BYTES);
    if (rs.high_watermark >= 0 &&
        sim_txn_probe_replica(running_node(w, node), &arena, &rs, &replica)) {
        struct sim_txn_read read = {.topic = topic,
                                    .broker = replica.broker,
                                    .from = replica.start,
                                    .response = &rs,
                                    .from_disk = true};
        read_stable(w, node, topic, &rs, &records);
        rs.records = kw_bytes_of(records.data, records.size);
        sim_txn_check_read(w->check, &read);
        if (replica.end == rs.high_watermark && replica.end <= sim_txn_check_end(w->check, topic))
            sim_txn_check_producers(w->check, id, &replica);
    }
    kb_buf_release(&records);
    kb_arena_release(&arena);
}

void sim_txn_watch_compare(struct sim_txn_watch *w, enum sim_check_id id)
{
    for (uint32_t node = 0; node < sim_cluster_nodes(w->cluster); node++) {
        for (uint32_t topic = 0; topic < SIM_TXN_STATE; topic++) {
            /* After a disk error, a swap of segments may have stopped halfway. */
            if (sim_disk_failed_us(disk_of(w, node, topic)) == 0)
                compare_replica(w, node, topic, id);
        }
    }
}

bool sim_txn_watch_caught_up(const struct sim_txn_watch *w)
{
    uint32_t count = 0;
    for (uint32_t node = 0; node < sim_cluster_nodes(w->cluster); node++) {
        for (uint32_t topic = 0; topic < SIM_TXN_TOPICS; topic++)
            count += high_watermark(w, node, topic) == sim_txn_check_end(w->check, topic);
    }
    return count == REPLICAS * SIM_TXN_TOPICS;
}

struct sim_txn_watch *sim_txn_watch_new(struct sim_cluster *cluster, struct sim_txn_check *check)
{
    struct sim_txn_watch *w = kb_new(struct sim_txn_watch);
    w->cluster = cluster;
    w->check = check;
    for (uint32_t t = 0; t < SIM_TXN_TOPICS; t++)
        (void)snprintf(w->dirs[t], sizeof(w->dirs[t]), "/data/%.31s-0",
                       sim_txn_topics.topic[t].name);
    sim_cluster_on_event(cluster, on_node_event, w);
    return w;
}

struct sim_txn_watch *sim_txn_watch_free(struct sim_txn_watch *w)
{
    sim_cluster_on_event(w->cluster, NULL, NULL);
    for (uint32_t node = 0; node < SIM_CLUSTER_NODES_MAX; node++) {
        for (uint32_t topic = 0; topic < SIM_TXN_TOPICS; topic++)
            sim_log_release(&w->logs[node][topic]);
    }
    return kb_free(w);
}
