#include "tests/sim/recovery/sim_repair_probe.h"

#include <stdio.h>

#include "broker/node/upkeep/repair.h"
#include "broker/node/upkeep/repair_command.h"
#include "proto/base/assert.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "replication/log/ranges.h"

struct sim_repair_accept {
    struct sim_cluster *cluster; /* NULL: none is running */
    uint32_t node;
    uint64_t life;
    struct log_loss loss;
    uint64_t count;
};

bool sim_repair_probe_range(struct node *n, const char *topic, struct sim_range_view *ret)
{
    const struct node_partition *p = n != NULL ? node_partition_find_named(n, kw_str_of(topic), 0)
                                               : NULL;
    struct log_range range;
    if (!node_partition_is_open(p) || !node_partition_corrupt_range(p, 0, &range))
        return false;
    *ret = (struct sim_range_view){range.from, range.to,
                                   node_repair_obstacle(p) == NODE_REPAIR_NO_COPY};
    return true;
}

bool sim_repair_probe_has(struct node *n, const char *topic, int64_t offset)
{
    const struct node_partition *p = n != NULL ? node_partition_find_named(n, kw_str_of(topic), 0)
                                               : NULL;
    return node_partition_is_open(p) && log_start_offset(node_partition_log(p)) <= offset &&
           offset < node_partition_log_end(p) && !log_range_at(node_partition_log(p), offset, NULL);
}

static struct node_partition *open_replica(struct sim_cluster *cluster, uint32_t node,
                                           const char *topic)
{
    struct node_partition *p = node_partition_find_named(sim_cluster_node(cluster, node),
                                                         kw_str_of(topic), 0);
    return node_partition_is_open(p) ? p : NULL;
}

/* A replica that is not open yet may turn out to be intact. */
static bool is_whole_isr_corrupt(struct sim_cluster *cluster, const struct node_partition *of,
                                 const char *topic)
{
    const struct meta_partition *m = node_partition_metadata(of);
    for (size_t i = 0; m != NULL && i < m->isr_count; i++) {
        const struct node_partition *p = open_replica(cluster, (uint32_t)m->isr[i] - 1, topic);
        if (p == NULL || !log_has_ranges(node_partition_log(p)))
            return false;
    }
    return m != NULL && m->isr_count > 0;
}

void sim_repair_force_if_stuck(struct sim_cluster *cluster, uint32_t node, const char *topic)
{
    struct node_partition *p = open_replica(cluster, node, topic);
    struct log_range range;
    if (p == NULL || node_repair_obstacle(p) != NODE_REPAIR_INCOMPATIBLE ||
        !node_partition_corrupt_range(p, 0, &range) || !is_whole_isr_corrupt(cluster, p, topic))
        return;
    for (uint32_t i = 0; i < sim_cluster_nodes(cluster); i++) {
        if (sim_repair_probe_has(sim_cluster_node(cluster, i), topic, range.from)) {
            node_repair_force(p, (int32_t)i + 1);
            return;
        }
    }
}

struct sim_repair_accept *sim_repair_accept_new(void)
{
    return kb_new(struct sim_repair_accept);
}

struct sim_repair_accept *sim_repair_accept_free(struct sim_repair_accept *a)
{
    return kb_free(a);
}

static void on_accepted(void *arg, int result, const struct log_loss *loss)
{
    struct sim_repair_accept *a = arg;
    a->cluster = NULL;
    a->count += result == 0;
    if (result != -KB_EINVAL || loss == NULL)
        return;
    /* The command asks how transactions ended. No marker in an uncommitted tail was confirmed. */
    a->loss = *loss;
    for (size_t i = 0; i < a->loss.txn_count; i++) {
        if (a->loss.txns[i].outcome == LOG_TXN_UNKNOWN)
            a->loss.txns[i].outcome = LOG_TXN_OPEN;
    }
}

static void accept_first(struct sim_repair_accept *a, struct sim_cluster *cluster, uint32_t node,
                         struct node_partition *p)
{
    struct log_range range;
    bool found = node_partition_corrupt_range(p, 0, &range);
    KB_ASSERT(found);
    a->node = node;
    a->life = sim_env_life(sim_cluster_env(cluster, node));
    if (a->loss.from != range.from || a->loss.to != range.to)
        a->loss = (struct log_loss){.from = range.from, .to = range.to};
    if (node_repair_command_can_run(p) &&
        node_repair_accept_loss(p, &a->loss, false, on_accepted, a) != NULL)
        a->cluster = cluster;
}

void sim_repair_accept_start(struct sim_repair_accept *a, struct sim_cluster *cluster,
                             uint32_t node, const char *topic)
{
    accept_first(a, cluster, node,
                 node_partition_find_named(sim_cluster_node(cluster, node), kw_str_of(topic), 0));
}

static bool blocks_followers(const struct node_partition *p)
{
    struct log_range range;
    const struct meta_partition *m = node_partition_metadata(p);
    return node_partition_is_open(p) && node_partition_role(p) == REP_LEADER && m != NULL &&
           m->isr_count == 1 && node_partition_corrupt_range(p, 0, &range) &&
           range.from >= node_partition_high_watermark(p) &&
           node_repair_obstacle(p) == NODE_REPAIR_NO_COPY;
}

void sim_repair_accept_tails(struct sim_repair_accept *a, struct sim_cluster *cluster,
                             struct sim_checks *checks)
{
    for (uint32_t i = 0; i < sim_cluster_nodes(cluster); i++) {
        if (!sim_cluster_is_running(cluster, i) || sim_env_is_frozen(sim_cluster_env(cluster, i)))
            continue;
        struct node_partition *p = node_partition_first(sim_cluster_node(cluster, i));
        for (; p != NULL && !sim_repair_accept_is_running(a); p = node_partition_next(p)) {
            if (!blocks_followers(p))
                continue;
            accept_first(a, cluster, i, p);
            (void)snprintf(checks->given_up_dir, sizeof(checks->given_up_dir), "/data/%s",
                           node_partition_name(p));
            checks->given_up_from = a->loss.from;
            checks->given_up_to = a->loss.to;
        }
    }
}

bool sim_repair_accept_is_running(const struct sim_repair_accept *a)
{
    const struct sim_env *env = a->cluster != NULL ? sim_cluster_env(a->cluster, a->node) : NULL;
    return env != NULL && sim_env_life(env) == a->life;
}

uint64_t sim_repair_accept_count(const struct sim_repair_accept *a)
{
    return a->count;
}
