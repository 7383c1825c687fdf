#include "tests/sim/recovery/sim_corrupt.h"

#include <string.h>

#include "proto/base/mem.h"
#include "proto/base/prng.h"
#include "tests/sim/disks/sim_cluster_disks.h"
#include "tests/sim/sim_faults.h"
#include "tests/sim/recovery/sim_loss.h"
#include "tests/sim/sim_mover.h"
#include "tests/sim/sim_probe.h"
#include "tests/sim/recovery/sim_repair_probe.h"
#include "tests/sim/groups/sim_share.h"
#include "tests/sim/sim_upgrade.h"

enum {
    CORRUPTS_EVERY = 3, /* of the seeds that allow it */
    KILLS_EVERY = 3,    /* seconds */
    FLIPS_MAX = 96,
    DOOMED_MAX = 2,
    DOWN_US = 150000,
    WATCH_US = 200000,
    REPAIR_LIMIT_US = 12000000,
};

/* Partition 0 of each. Topics that a workload deletes are left alone. */
static const char *const TOPICS[] = {
    SIM_LOSS_TOPIC,
    "orders",
    "audit",
    "keys",
    "kept",
    "compacted",
    "expiring",
    SIM_SHARE_QUEUE,
    "__consumer_offsets",
    "__transaction_state",
};
enum { TOPIC_COUNT = sizeof(TOPICS) / sizeof(TOPICS[0]), LOSS_TOPIC = 0 };

/* A batch that was corrupted. It stays listed after its repair. */
struct flip {
    uint32_t topic;
    int64_t first, last;
    uint32_t nodes; /* as a mask */
    bool doomed;    /* the batch's last copy may be corrupted too */
    bool header;    /* a flip hit its header */
};

struct sim_corrupt {
    struct sim_workloads_options o;
    struct kb_prng prng;
    struct sim_loss *loss;
    struct flip flips[FLIPS_MAX];
    size_t flips_count, doomed_count;
    uint64_t flipped, accepted;
    uint32_t victim; /* killed by this workload, and about to start again */
    bool healed, ended;
    /* Since when each replica has had a corrupt range; 0: it has none. */
    uint64_t since_us[SIM_CLUSTER_NODES_MAX][TOPIC_COUNT];
};

/* Repair needs the newest feature level. Moves and membership changes remove intact copies. */
bool sim_corrupt_wanted(uint64_t seed)
{
    struct sim_upgrade upgrade;
    struct kb_prng prng;
    sim_upgrade_init(&upgrade, seed);
    kb_prng_init(&prng, seed ^ UINT64_C(0x636f7272));
    return kb_prng_below(&prng, CORRUPTS_EVERY) == 0 && !upgrade.upgrades &&
           !sim_mover_wanted(seed) && seed % 10 != 7 && seed % 7 != 0;
}

static struct node *running_node(const struct sim_corrupt *c, uint32_t node)
{
    const struct sim_env *env = sim_cluster_env(c->o.cluster, node);
    return env != NULL && !sim_env_is_down(env) ? sim_cluster_node(c->o.cluster, node) : NULL;
}

static struct sim_disk *disk_of(const struct sim_corrupt *c, uint32_t node, const char *dir)
{
    return sim_cluster_log_disk(c->o.cluster, node, dir);
}

/* ---- choosing batches ---- */

/* One node's log of one topic, as it is on the disk. */
struct target {
    uint32_t node, topic;
    char dir[64];
    struct sim_log log;
    int64_t limit; /* batches below it are committed, and below the node's recovery point */
    bool purges;   /* compaction removes tombstones or markers */
};

static void target_open(struct sim_corrupt *c, uint32_t node, uint32_t topic, struct target *ret)
{
    int64_t committed = -1;
    *ret = (struct target){.node = node, .topic = topic};
    (void)snprintf(ret->dir, sizeof(ret->dir), "/data/%s-0", TOPICS[topic]);
    for (uint32_t i = 0; i < sim_cluster_nodes(c->o.cluster); i++) {
        struct node *n = running_node(c, i);
        int64_t hw = n != NULL ? sim_probe_high_watermark(n, TOPICS[topic], 0) : -1;
        committed = hw > committed ? hw : committed;
    }
    int64_t mark = sim_probe_recovery_point(disk_of(c, node, ret->dir), TOPICS[topic], 0);
    ret->limit = mark < committed ? mark : committed;
    ret->purges = TOPICS[topic][0] == '_' || strcmp(TOPICS[topic], "keys") == 0 ||
                  strcmp(TOPICS[topic], "compacted") == 0;
    if (ret->limit > 0)
        sim_log_refresh(&ret->log, disk_of(c, node, ret->dir), ret->dir, true);
}

static struct flip *flip_at(struct sim_corrupt *c, uint32_t topic, int64_t offset)
{
    for (size_t i = 0; i < c->flips_count; i++) {
        if (c->flips[i].topic == topic && c->flips[i].first <= offset && offset <= c->flips[i].last)
            return &c->flips[i];
    }
    return NULL;
}

static uint32_t corrupted_nodes(const struct sim_corrupt *c, uint32_t topic)
{
    uint32_t nodes = 0;
    for (size_t i = 0; i < c->flips_count; i++)
        nodes |= c->flips[i].topic == topic ? c->flips[i].nodes : 0;
    return nodes;
}

/* Another node outside `nodes` has this very batch durably. It also has the offsets up to the next
 * batch, because the corrupt range will include any that compaction has removed. */
static bool has_other_copy(struct sim_corrupt *c, const struct target *t,
                           const struct sim_log_batch *b, uint32_t nodes)
{
    bool found = false;
    for (uint32_t i = 0; i < sim_cluster_nodes(c->o.cluster) && !found; i++) {
        struct node *n = running_node(c, i);
        struct sim_log log = {0};
        if ((nodes >> i & 1) != 0 || n == NULL ||
            sim_probe_high_watermark(n, TOPICS[t->topic], 0) < b[1].first)
            continue;
        sim_log_refresh(&log, disk_of(c, i, t->dir), t->dir, true);
        const struct sim_log_batch *other = sim_log_find(&log, b->first);
        found = other != NULL && other->epoch == b->epoch;
        sim_log_release(&log);
    }
    return found;
}

/* Corrupt batches in a row become one range, so a doomed one would take its neighbours along. With
 * a corrupt header among them, the range may also hide intact batches. `any`: this batch is such a
 * one, so every corrupt neighbour counts. */
static bool has_bad_neighbour(struct sim_corrupt *c, const struct target *t, size_t index, bool any)
{
    for (size_t i = index > 2 ? index - 2 : 0; i <= index + 2 && i < t->log.count; i++) {
        const struct flip *f = flip_at(c, t->topic, t->log.batches[i].first);
        if (i != index && f != NULL && (any || f->doomed || f->header))
            return true;
    }
    return false;
}

/* Rule 2.15 may forbid any repair in a log that purges, so one of its replicas stays intact. */
static bool may_flip(struct sim_corrupt *c, const struct target *t, size_t index, bool doomed)
{
    const struct sim_log_batch *b = &t->log.batches[index];
    const struct flip *f = flip_at(c, t->topic, b->first);
    uint32_t nodes = f != NULL ? f->nodes : 0;
    /* A range at the log's end would cost the replica its eligibility (4.4). */
    if (index + 1 == t->log.count || b[1].last >= t->limit || (nodes >> t->node & 1) != 0 ||
        (f == NULL && c->flips_count == FLIPS_MAX))
        return false;
    if (f != NULL && f->doomed)
        return true;
    nodes |= 1U << t->node | (t->purges ? corrupted_nodes(c, t->topic) : 0);
    return !has_bad_neighbour(c, t, index, doomed) && has_other_copy(c, t, b, nodes);
}

/* The header of an isolated batch, or the records of any. */
static uint64_t draw_position(struct sim_corrupt *c, const struct target *t, size_t index)
{
    const struct sim_log_batch *b = &t->log.batches[index];
    bool isolated = !has_bad_neighbour(c, t, index, true);
    uint64_t from = isolated || b->size == KW_BATCH_HEAD_BYTES ? 0 : KW_BATCH_HEAD_BYTES;
    return b->position + kb_prng_range(&c->prng, from, b->size - 1);
}

static void flip(struct sim_corrupt *c, const struct target *t, size_t index, bool doomed)
{
    const struct sim_log_batch *b = &t->log.batches[index];
    char path[128];
    if (!may_flip(c, t, index, doomed))
        return;
    (void)snprintf(path, sizeof(path), "%s/%s", t->dir, b->segment);
    struct kb_view visible = sim_log_bytes(b, disk_of(c, t->node, t->dir), t->dir, false);
    struct kb_view durable = sim_log_bytes(b, disk_of(c, t->node, t->dir), t->dir, true);
    uint64_t position = draw_position(c, t, index);
    unsigned bit = (unsigned)kb_prng_below(&c->prng, 8);
    if (!kb_view_equal(visible, durable) ||
        sim_disk_rot_bit(disk_of(c, t->node, t->dir), path, position, bit) < 0)
        return;
    struct flip *f = flip_at(c, t->topic, b->first);
    if (f == NULL) {
        f = &c->flips[c->flips_count++];
        *f = (struct flip){.topic = t->topic, .first = b->first, .last = b->last};
    }
    f->nodes |= 1U << t->node;
    f->header |= position < b->position + KW_BATCH_HEAD_BYTES;
    if (doomed && !f->doomed) {
        f->doomed = true;
        c->doomed_count++;
        sim_loss_allow(c->loss, b->first, b->last + 1);
    }
    c->flipped++;
    sim_world_note(c->o.world, "bit %u flipped in %s of node %u at %llu, offsets %lld-%lld%s", bit,
                   path, t->node + 1, (unsigned long long)position, (long long)b->first,
                   (long long)b->last, f->doomed ? ", doomed" : "");
}

/* Batches that other nodes have corrupt, or their neighbours, and a new one. */
static void flip_topic(struct sim_corrupt *c, uint32_t node, uint32_t topic)
{
    struct target t;
    target_open(c, node, topic, &t);
    for (size_t i = 0; i < t.log.count; i++) {
        const struct flip *f = flip_at(c, topic, t.log.batches[i].first);
        uint64_t dice = f != NULL ? kb_prng_below(&c->prng, 8) : UINT64_MAX;
        if (f != NULL && (f->doomed || dice == 0))
            flip(c, &t, i, false);
        else if (dice == 1 && i + 1 < t.log.count)
            flip(c, &t, i + 1, false);
    }
    if (t.log.count > 0 && kb_prng_below(&c->prng, 2) == 0) {
        size_t index = kb_prng_below(&c->prng, t.log.count);
        flip(c, &t, index, topic == LOSS_TOPIC && c->doomed_count < DOOMED_MAX);
    }
    sim_log_release(&t.log);
}

/* A doomed batch is corrupted everywhere before any replica can repair it from another. */
static void spread_doom(struct sim_corrupt *c)
{
    for (uint32_t node = 0; node < sim_cluster_nodes(c->o.cluster); node++) {
        struct target t;
        target_open(c, node, LOSS_TOPIC, &t);
        uint64_t before = c->flipped;
        for (size_t i = 0; i < t.log.count; i++) {
            const struct flip *f = flip_at(c, LOSS_TOPIC, t.log.batches[i].first);
            if (f != NULL && f->doomed)
                flip(c, &t, i, false);
        }
        sim_log_release(&t.log);
        if (c->flipped > before) /* a broker trusts what it has written or checked in this life */
            sim_cluster_kill(c->o.cluster, node, false);
    }
}

static void start_all(void *arg)
{
    struct sim_corrupt *c = arg;
    for (uint32_t i = 0; i < sim_cluster_nodes(c->o.cluster) && !c->ended; i++)
        sim_cluster_start(c->o.cluster, i);
}

static void flip_victim(void *arg)
{
    struct sim_corrupt *c = arg;
    size_t doomed = c->doomed_count;
    if (c->healed || sim_cluster_env(c->o.cluster, c->victim) != NULL)
        return;
    for (uint32_t topic = 0; topic < TOPIC_COUNT; topic++)
        flip_topic(c, c->victim, topic);
    sim_cluster_start(c->o.cluster, c->victim);
    if (c->doomed_count > doomed) {
        spread_doom(c);
        sim_world_after(c->o.world, DOWN_US, start_all, c);
    }
}

static void strike(struct sim_corrupt *c)
{
    if (kb_prng_below(&c->prng, KILLS_EVERY) != 0)
        return;
    c->victim = (uint32_t)kb_prng_below(&c->prng, sim_cluster_nodes(c->o.cluster));
    sim_cluster_kill(c->o.cluster, c->victim, kb_prng_below(&c->prng, 2) == 0);
    sim_world_after(c->o.world, DOWN_US, flip_victim, c);
}

/* ---- P23: without faults, no range lasts ---- */

static bool check_ranges(struct sim_corrupt *c)
{
    uint64_t now_us = sim_world_now_us(c->o.world);
    bool any = false;
    for (uint32_t node = 0; node < sim_cluster_nodes(c->o.cluster); node++) {
        for (uint32_t topic = 0; topic < TOPIC_COUNT; topic++) {
            struct sim_range_view range;
            uint64_t *since_us = &c->since_us[node][topic];
            if (!sim_repair_probe_range(running_node(c, node), TOPICS[topic], &range)) {
                *since_us = 0;
                continue;
            }
            any = true;
            *since_us = *since_us != 0 ? *since_us : now_us;
            if (!sim_check(c->o.checks, SIM_CHECK_P23, now_us < *since_us + REPAIR_LIMIT_US,
                           "node %u has not repaired offsets %lld-%lld of %s", node + 1,
                           (long long)range.from, (long long)range.to - 1, TOPICS[topic]))
                *since_us = now_us;
        }
    }
    return any;
}

static void watch(void *arg)
{
    struct sim_corrupt *c = arg;
    if (c->ended)
        return;
    sim_loss_operate(c->loss);
    if (c->healed)
        (void)check_ranges(c);
    sim_world_after(c->o.world, WATCH_US, watch, c);
}

static void await_repairs(struct sim_corrupt *c)
{
    for (uint64_t us = 0; us <= REPAIR_LIMIT_US && check_ranges(c); us += WATCH_US)
        sim_world_run_for(c->o.world, WATCH_US / 1000);
}

/* ---- the run ---- */

bool sim_corrupt_step(struct sim_corrupt *c, enum sim_phase phase)
{
    if (c == NULL)
        return true;
    switch (phase) {
    case SIM_PHASE_IS_PREPARED:
        return sim_loss_prepare(c->loss);
    case SIM_PHASE_START:
        sim_loss_start(c->loss);
        watch(c);
        break;
    case SIM_PHASE_TICK:
        strike(c);
        sim_loss_rewind(c->loss);
        break;
    case SIM_PHASE_BEFORE_HEAL:
        c->healed = true;
        break;
    case SIM_PHASE_STOP:
        sim_loss_stop(c->loss);
        break;
    case SIM_PHASE_IS_WHOLE:
        return !check_ranges(c);
    case SIM_PHASE_CHECK:
        sim_loss_check(c->loss);
        await_repairs(c);
        break;
    case SIM_PHASE_CHECK_DISKS:
    case SIM_PHASE_END:
        c->ended = true;
        c->accepted = sim_loss_end(c->loss);
        break;
    default:
        break;
    }
    return true;
}

void sim_corrupt_count(const struct sim_corrupt *c, uint64_t *faults)
{
    if (c == NULL)
        return;
    faults[SIM_FAULT_REPLICAS_ROT] += c->flipped;
    faults[SIM_FAULT_LOSS_ACCEPTED] += c->accepted;
}

struct sim_corrupt *sim_corrupt_new(const struct sim_workloads_options *options)
{
    struct sim_corrupt *c = kb_new(struct sim_corrupt);
    c->o = *options;
    kb_prng_init(&c->prng, sim_world_seed(options->world) ^ UINT64_C(0x666c6970));
    c->loss = sim_loss_new(options, kb_prng_below(&c->prng, 2) == 0);
    return c;
}

struct sim_corrupt *sim_corrupt_free(struct sim_corrupt *c)
{
    if (c != NULL)
        (void)sim_loss_free(c->loss);
    return kb_free(c);
}
