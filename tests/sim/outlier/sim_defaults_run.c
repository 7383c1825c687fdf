/* An operator adds, removes, edits and stops nodes whose files have different retention times, and
 * moves a partition between them. The new nodes may be a majority.
 *
 * P16: no record is deleted that the cluster's default keeps, or the files of all its replicas.
 * Each replica
 * deletes what the cluster's default and its own file allow, also while nodes are down. Exactly
 * those nodes warn that keep more than their file says. */
#include "tests/sim/outlier/sim_defaults_run.h"

#include "broker/node/base/notices.h"
#include "broker/node/base/state.h"
#include "broker/node/partition/query.h"
#include "tests/sim/disks/sim_cluster_disks.h"
#include "tests/sim/outlier/sim_aging.h"
#include "tests/sim/recovery/sim_trash_check.h"
#include "tests/sim/sim_cluster_history.h"

enum {
    NODES = 5,
    STEPS = 8,
    SETTLE_MS = 2000, /* all running nodes have heard of a file by then */
    SHORT_MS = 3000,
    LONG_MS = 7000,
    FAULTS_MS = 8000,
};
#define FOREVER INT64_MAX

/* The sets of nodes are masks. */
struct run {
    struct sim_aging a;
    int64_t file_ms[NODES];
    int64_t promised_ms[NODES]; /* the shorter of its old and new file, while it is edited */
    int64_t cluster_ms;         /* the cluster's default retention */
    uint32_t voters, members, down;
    uint32_t edited;   /* the nodes whose files were edited to less than cluster_ms */
    uint32_t replicas; /* during a move, the old and the new ones */
    uint32_t target;
    int64_t awaited_start;
};

static bool has(uint32_t set, uint32_t node)
{
    return (set >> node & 1) != 0;
}

static void adjust(void *arg, uint32_t node, struct node_config *c)
{
    const struct run *r = arg;
    long long ms = r->file_ms[node] != FOREVER ? r->file_ms[node] : -1;
    sim_aging_add_default(c, "retention.ms", kb_asprintf("%lld", ms));
}

static int64_t draw_file(struct run *r)
{
    static const int64_t choices[] = {SHORT_MS, SHORT_MS, LONG_MS, FOREVER};
    return choices[sim_aging_below(&r->a, 4)];
}

/* The set must not be empty. */
static uint32_t draw_node(struct run *r, uint32_t set)
{
    uint32_t node = sim_aging_below(&r->a, NODES);
    while (!has(set, node))
        node = (node + 1) % NODES;
    return node;
}

/* ---- the model ---- */

static int64_t kept_on_ms(const struct run *r, uint32_t node)
{
    return r->promised_ms[node] > r->cluster_ms ? r->promised_ms[node] : r->cluster_ms;
}

/* The shortest retention among the replicas, because any replica may lead, and the others then
 * follow its deletions. */
static int64_t kept_ms(const struct run *r)
{
    int64_t ms = FOREVER;
    for (uint32_t i = 0; i < NODES; i++) {
        if (has(r->replicas, i) && kept_on_ms(r, i) < ms)
            ms = kept_on_ms(r, i);
    }
    return ms;
}

static int64_t shortest_file_ms(const struct run *r, bool *ret_equal)
{
    int64_t ms = r->file_ms[0];
    *ret_equal = true;
    for (uint32_t i = 1; i < NODES; i++) {
        *ret_equal &= !has(r->members, i) || r->file_ms[i] == r->file_ms[0];
        if (has(r->members, i) && r->file_ms[i] < ms)
            ms = r->file_ms[i];
    }
    return ms;
}

static void follow_edits(struct run *r)
{
    bool equal = false;
    int64_t ms = shortest_file_ms(r, &equal);
    if (equal && (r->edited & r->members) != 0 && ms < r->cluster_ms)
        r->cluster_ms = ms;
}

static void on_deleted(struct sim_aging *a, uint32_t node, int64_t offset, int64_t age_ms)
{
    int64_t ms = kept_ms((struct run *)a);
    sim_check(&a->checks, SIM_CHECK_P16, age_ms >= ms,
              "node%u has deleted offset %lld after %lld of %lld ms", node + 1, (long long)offset,
              (long long)age_ms, ms != FOREVER ? (long long)ms : -1);
}

/* ---- waiting ---- */

static bool are_running(struct sim_aging *a)
{
    const struct run *r = (struct run *)a;
    const struct meta_image *image = sim_trash_newest_image(a->cluster);
    bool running = image != NULL;
    for (uint32_t i = 0; running && i < NODES; i++) {
        if (has(r->members, i)) {
            running = sim_cluster_is_member(a->cluster, i);
        } else if (meta_image_broker(image, (int32_t)i + 1) != NULL) {
            sim_aging_call(a, KW_API_UNREGISTER_BROKER,
                           &(struct kw_unregister_broker_request){.broker_id = (int32_t)i + 1});
            running = false;
        }
    }
    return running;
}

static bool is_placed(struct sim_aging *a)
{
    const struct run *r = (struct run *)a;
    const struct meta_partition *p = sim_aging_partition(a);
    int32_t ids[NODES];
    int32_t count = 0;
    bool assigned = p != NULL;
    for (uint32_t i = 0; i < NODES; i++) {
        if (has(r->target, i))
            ids[count++] = (int32_t)i + 1;
        assigned = assigned &&
                   has(r->target, i) == (meta_partition_replica(p, (int32_t)i + 1) >= 0);
    }
    struct kw_alter_partition_reassignments_request_partition partition = {.replicas = ids,
                                                                           .replicas_count = count};
    struct kw_alter_partition_reassignments_request_topic topic = {
        .name = KW_STR(SIM_AGING_TOPIC), .partitions = &partition, .partitions_count = 1};
    struct kw_alter_partition_reassignments_request rq = {.timeout_ms = 1000,
                                                          .allow_replication_factor_change = true,
                                                          .topics = &topic,
                                                          .topics_count = 1};
    if (p == NULL)
        sim_aging_create(a, ids, count, false);
    else if (!assigned)
        sim_aging_call(a, KW_API_ALTER_PARTITION_REASSIGNMENTS, &rq);
    return assigned && p->leader > 0 && p->isr_count == (size_t)count;
}

static bool has_expired(struct sim_aging *a)
{
    const struct run *r = (struct run *)a;
    bool expired = true;
    for (uint32_t i = 0; i < NODES; i++) {
        const struct node_partition *p = sim_aging_replica(a, i);
        expired &= !has(r->replicas & ~r->down, i) || kept_on_ms(r, i) == FOREVER ||
                   (p != NULL && node_partition_local_start(p) >= r->awaited_start);
    }
    return expired;
}

static bool have_right_notices(struct sim_aging *a)
{
    const struct run *r = (struct run *)a;
    bool right = true;
    for (uint32_t i = 0; i < NODES; i++) {
        const struct node *n = has(r->members, i) ? sim_cluster_node(a->cluster, i) : NULL;
        const struct node_notice *notice = n != NULL ? n->notices : NULL;
        while (notice != NULL && strcmp(notice->key, "log.retention.ms") != 0)
            notice = notice->next;
        right &= (notice != NULL) == (has(r->members, i) && kept_on_ms(r, i) > r->file_ms[i]);
    }
    return right;
}

static bool settle(struct run *r)
{
    bool equal = false;
    if (!sim_aging_await(&r->a, are_running, "the members run") ||
        !sim_aging_await(&r->a, is_placed, "the replicas are in sync"))
        return false;
    sim_aging_run_for(&r->a, SETTLE_MS);
    memcpy(r->promised_ms, r->file_ms, sizeof(r->file_ms));
    r->replicas = r->target;
    if (shortest_file_ms(r, &equal) > r->cluster_ms)
        r->cluster_ms = shortest_file_ms(r, &equal);
    for (uint32_t i = 0; i < NODES; i++) {
        if (!has(r->members, i) || r->file_ms[i] >= r->cluster_ms)
            r->edited &= ~(1U << i);
    }
    return true;
}

static bool see_retention(struct run *r)
{
    if (kept_ms(r) != FOREVER)
        return sim_aging_await(&r->a, has_expired, "expired records go");
    sim_aging_run_for(&r->a, SHORT_MS);
    return true;
}

/* ---- the operator's steps ---- */

static void set_running(struct run *r, uint32_t node, bool running)
{
    sim_cluster_hold(r->a.cluster, node, !running);
    if (!running)
        sim_cluster_kill(r->a.cluster, node, false);
}

static bool move_to(struct run *r, uint32_t target)
{
    sim_world_note(r->a.world, "move to nodes %#x", target);
    r->target = target;
    r->replicas |= target;
    return settle(r);
}

static bool move(struct run *r)
{
    uint32_t target = 0;
    for (uint32_t i = sim_aging_below(&r->a, 3) + 1; i > 0; i--)
        target |= 1U << draw_node(r, r->members);
    return move_to(r, target);
}

/* Up to all spare nodes join at once, with one file. */
static bool add(struct run *r)
{
    int64_t ms = draw_file(r);
    for (uint32_t i = 0; i < NODES; i++) {
        if (has(r->members, i) || sim_aging_below(&r->a, 4) == 0)
            continue;
        sim_world_note(r->a.world, "add node%u with %lld ms", i + 1, (long long)ms);
        r->file_ms[i] = ms;
        r->members |= 1U << i;
        set_running(r, i, true);
    }
    return settle(r);
}

static bool retire(struct run *r, uint32_t leaving)
{
    if (!move_to(r, (r->target & ~leaving) != 0 ? r->target & ~leaving : 1))
        return false;
    sim_world_note(r->a.world, "remove nodes %#x", leaving);
    r->members &= ~leaving;
    follow_edits(r);
    for (uint32_t i = 0; i < NODES; i++) {
        if (has(leaving, i))
            set_running(r, i, false);
    }
    return settle(r);
}

/* Removes the brokers whose files have the longest retention, so that the remaining ones may agree
 * on a shorter one. */
static bool remove_longest(struct run *r)
{
    uint32_t leaving = 0;
    int64_t longest_ms = 0;
    for (uint32_t i = 0; i < NODES; i++) {
        if (!has(r->members & ~r->voters, i) || r->file_ms[i] < longest_ms)
            continue;
        leaving = (r->file_ms[i] == longest_ms ? leaving : 0) | 1U << i;
        longest_ms = r->file_ms[i];
    }
    return retire(r, leaving);
}

static bool edit(struct run *r, uint32_t nodes)
{
    int64_t ms = draw_file(r);
    for (uint32_t i = 0; i < NODES; i++) {
        if (!has(nodes, i) || r->file_ms[i] == ms)
            continue;
        sim_world_note(r->a.world, "edit node%u to %lld ms", i + 1, (long long)ms);
        r->file_ms[i] = ms;
        r->promised_ms[i] = ms < r->promised_ms[i] ? ms : r->promised_ms[i];
        r->edited |= 1U << i;
        follow_edits(r);
        sim_cluster_kill(r->a.cluster, i, false);
        if (!settle(r))
            return false;
    }
    return true;
}

/* Edits the files of all nodes but one broker, which is then retired, as a dead or replaced node
 * would not get the new file. */
static bool edit_and_retire(struct run *r)
{
    uint32_t brokers = r->members & ~r->voters;
    uint32_t leaving = brokers != 0 ? 1U << draw_node(r, brokers) : 0;
    return edit(r, r->members & ~leaving) && retire(r, leaving);
}

/* Any nodes stop, short of the quorum and the leader. The others restart before the records that
 * they have committed expire. */
static bool stop_others(struct run *r)
{
    uint32_t leader = (uint32_t)sim_aging_partition(&r->a)->leader - 1;
    uint32_t spared = 1U << leader | 1U << draw_node(r, r->voters);
    while (r->voters != 1 && __builtin_popcount(spared & r->voters) < 2)
        spared |= 1U << draw_node(r, r->voters);
    r->awaited_start = r->a.acked_end;
    sim_aging_run_for(&r->a, SETTLE_MS);
    r->down = r->members & ~spared;
    sim_world_note(r->a.world, "stop nodes %#x", r->down);
    for (uint32_t i = 0; i < NODES; i++) {
        if (has(r->down, i))
            set_running(r, i, false);
    }
    for (uint32_t i = 0; i < NODES; i++) {
        if (has(spared, i))
            sim_cluster_restart(r->a.cluster, i, SIM_RESTART_STOP);
    }
    bool passed = see_retention(r);
    for (uint32_t i = 0; i < NODES; i++) {
        if (has(r->down, i))
            set_running(r, i, true);
    }
    r->down = 0;
    return passed && settle(r);
}

static bool take_step(struct run *r)
{
    switch (sim_aging_below(&r->a, 10)) {
    case 0:
        return add(r);
    case 1:
        return remove_longest(r);
    case 2:
        return edit(r, 1U << draw_node(r, r->members));
    case 3:
        return edit(r, r->voters);
    case 4:
        return edit(r, r->members);
    case 5:
        return stop_others(r);
    case 6:
        return edit_and_retire(r);
    default:
        return move(r);
    }
}

static void run_steps(struct run *r)
{
    uint32_t faulty_step = sim_aging_below(&r->a, STEPS);
    bool passed = settle(r) && add(r);
    for (uint32_t step = 0; passed && step < STEPS; step++) {
        /* The faults expect that every node may run. */
        if (step == faulty_step && r->members == (1U << NODES) - 1 && r->voters != 1) {
            sim_aging_run_faults(&r->a, FAULTS_MS);
            passed = settle(r);
        }
        passed = passed && take_step(r);
        r->awaited_start = r->a.acked_end;
        passed = passed && see_retention(r) &&
                 sim_aging_await(&r->a, have_right_notices, "the nodes that keep more say so");
    }
}

void sim_defaults_run(const struct sim_run_options *options, struct sim_result *ret)
{
    struct run *r = kb_new(struct run);
    sim_aging_init(&r->a, options);
    r->a.on_deleted = on_deleted;
    uint32_t voters = sim_aging_below(&r->a, 2) == 0 ? 1 : 3;
    r->voters = r->members = r->target = r->replicas = (1U << voters) - 1;
    int64_t ms = draw_file(r);
    for (uint32_t i = 0; i < NODES; i++)
        r->file_ms[i] = r->promised_ms[i] = ms;
    sim_aging_start(
        &r->a, options,
        (struct sim_cluster_options){
            .nodes = NODES, .voters = voters, .disks_keep_data = true, .adjust = adjust});
    for (uint32_t i = voters; i < NODES; i++)
        set_running(r, i, false);
    run_steps(r);
    sim_aging_end(&r->a, ret);
    (void)kb_free(r);
}
