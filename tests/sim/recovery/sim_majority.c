#include "tests/sim/recovery/sim_majority.h"

#include "broker/node/base/state.h"
#include "coordinator/metadata/features.h"
#include "proto/base/mem.h"
#include "proto/kafka/messages.h"
#include "tests/sim/sim_cluster_history.h"
#include "tests/sim/sim_faults.h"
#include "tests/sim/recovery/sim_majority_load.h"
#include "tests/sim/sim_net.h"
#include "tests/sim/recovery/sim_survivor_check.h"

enum {
    MAJORITY_EVERY = 7, /* seeds; coprime to the periods of the workloads */
    STEP_MS = 100,
    LIMIT_MS = 30000,
    FAULTS_MS = 5000,
    CRASHES_MAX = 4,
    CRASH_CALLS_MAX = 120, /* about the file calls of a recovery */
};

/* Sets of nodes are masks, with bit 0 for node 1. */
struct sim_majority {
    struct sim_majority_options o;
    struct kb_prng prng;
    uint32_t all, voters;
    uint32_t destroyed; /* nodes that return with empty disks */
    uint32_t removed;   /* nodes that return later with their disks */
    uint32_t survivor;  /* not a mask */
    bool hasty;         /* the operator elects while faults go on */
    bool faulty;        /* faults go on */
    bool waiting;       /* for a response to the operator */
    struct sim_client *admin;
    const char *bootstrap[2][SIM_CLUSTER_NODES_MAX]; /* of the new history, and of the old one */
    uint64_t applied[SIM_CLUSTER_NODES_MAX];
    struct sim_issued_check *issued;
    struct sim_survivor_check *records;
    struct sim_majority_load *before, *after, *stale;
    struct sim_faults *faults;
};

static uint64_t draw(struct sim_majority *m, uint64_t low, uint64_t high)
{
    return kb_prng_range(&m->prng, low, high);
}

static bool one_in(struct sim_majority *m, uint64_t count)
{
    return draw(m, 1, count) == 1;
}

/* Removes a random node from the set, which must have one. */
static uint32_t take_any(struct sim_majority *m, uint32_t *set)
{
    uint32_t rest = *set;
    for (uint64_t skip = draw(m, 1, (uint64_t)__builtin_popcount(rest)); skip > 1; skip--)
        rest &= rest - 1;
    uint32_t node = (uint32_t)__builtin_ctz(rest);
    *set &= ~(1U << node);
    return node;
}

static uint32_t committed_voters(const struct sim_majority *m)
{
    return sim_metadata_check_votes(sim_cluster_metadata(m->o.cluster))->voters >> 1;
}

static uint32_t new_nodes(const struct sim_majority *m)
{
    return m->all & ~sim_cluster_old_nodes(m->o.cluster);
}

static void run_for(struct sim_majority *m, uint64_t ms)
{
    sim_world_run_for(m->o.world, ms);
    sim_cluster_compare(m->o.cluster);
}

/* `step` may act, and says whether the goal is reached. */
static bool await(struct sim_majority *m, bool (*step)(struct sim_majority *), const char *what)
{
    for (uint64_t ms = 0; ms < LIMIT_MS; ms += STEP_MS) {
        if (step(m))
            return true;
        for (uint32_t i = 0; i < sim_cluster_nodes(m->o.cluster) && !m->faulty; i++)
            sim_cluster_start(m->o.cluster, i);
        sim_world_run_for(m->o.world, STEP_MS);
    }
    if (m->o.story != NULL)
        sim_cluster_describe(m->o.cluster, m->o.story);
    return sim_check(m->o.checks, SIM_CHECK_LIVE, false, "lost majority: %s within %d ms", what,
                     LIMIT_MS);
}

static void on_node_event(void *arg, uint32_t node)
{
    struct sim_majority *m = arg;
    const struct node *n = sim_cluster_node(m->o.cluster, node);
    if (m->admin == NULL && sim_cluster_is_recovered(m->o.cluster) &&
        (new_nodes(m) >> node & 1) != 0)
        sim_survivor_check_waiting(m->records, node);
    uint64_t applied = n != NULL && n->image != NULL ? meta_image_last_index(n->image) : 0;
    if (applied == 0 || applied == m->applied[node])
        return;
    m->applied[node] = applied;
    sim_issued_check_image(m->issued, n->image,
                           !sim_cluster_is_recovered(m->o.cluster) ||
                               (new_nodes(m) >> node & 1) == 0);
}

/* For clients that know only the brokers among these nodes. */
static struct sim_client_options client_of(struct sim_majority *m, uint32_t nodes, bool old)
{
    struct sim_client_options client = m->o.client;
    client.bootstrap = m->bootstrap[old];
    client.bootstrap_count = 0;
    for (uint32_t i = 0; i < sim_cluster_brokers(m->o.cluster); i++) {
        if ((nodes >> i & 1) != 0)
            m->bootstrap[old][client.bootstrap_count++] = m->o.client.bootstrap[i];
    }
    return client;
}

static struct sim_majority_load *new_load(struct sim_majority *m, const char *host,
                                          struct sim_client_options client, bool recovered)
{
    const struct sim_majority_load_options o = {.world = m->o.world,
                                                .cluster = m->o.cluster,
                                                .checks = m->o.checks,
                                                .starts = m->o.starts,
                                                .issued = m->issued,
                                                .records = m->records,
                                                .client = client,
                                                .host = host,
                                                .recovered = recovered};
    return sim_majority_load_new(&o);
}

/* ---- nodes ---- */

static void separate(struct sim_majority *m, uint32_t nodes)
{
    for (uint32_t a = 0; a < sim_cluster_nodes(m->o.cluster); a++) {
        for (uint32_t b = 0; b < sim_cluster_nodes(m->o.cluster); b++) {
            if ((nodes >> a & 1) != (nodes >> b & 1))
                sim_net_cut(sim_cluster_host(m->o.cluster, a), sim_cluster_host(m->o.cluster, b));
        }
    }
}

static void take_down(struct sim_majority *m, uint32_t node, bool gently)
{
    struct sim_cluster *c = m->o.cluster;
    sim_cluster_hold(c, node, true);
    if (!gently || !sim_cluster_stop(c, node))
        sim_cluster_kill(c, node, one_in(m, 2));
    for (uint64_t ms = 0; sim_cluster_env(c, node) != NULL; ms += 10) {
        KB_ASSERT(ms < LIMIT_MS);
        sim_world_run_for(m->o.world, 10);
    }
}

static void stop_old_nodes(struct sim_majority *m)
{
    for (uint32_t rest = sim_cluster_old_nodes(m->o.cluster); rest != 0;) {
        uint32_t node = take_any(m, &rest);
        take_down(m, node, one_in(m, 3));
    }
}

static void bring_up(struct sim_majority *m, uint32_t nodes)
{
    while (nodes != 0) {
        uint32_t node = take_any(m, &nodes);
        sim_cluster_hold(m->o.cluster, node, false);
        sim_cluster_start(m->o.cluster, node);
    }
}

static bool new_nodes_run(struct sim_majority *m)
{
    for (uint32_t i = 0; i < sim_cluster_nodes(m->o.cluster); i++) {
        if ((new_nodes(m) >> i & 1) != 0 && !sim_cluster_is_running(m->o.cluster, i))
            return false;
    }
    return true;
}

/* Repeats the command after each crash. False if it refuses. */
static bool run_command(struct sim_majority *m, uint32_t node, enum node_recovery_action action)
{
    struct sim_recovery_run run = {.crashed = true};
    for (uint64_t crashes = draw(m, 0, CRASHES_MAX); run.crashed; crashes -= crashes > 0) {
        run = (struct sim_recovery_run){.action = action, .power = one_in(m, 2)};
        run.crash_after = crashes > 0 ? draw(m, 1, CRASH_CALLS_MAX >> draw(m, 0, 2)) : 0;
        sim_cluster_run_recovery(m->o.cluster, node, &run);
        if (crashes == 0)
            break;
    }
    sim_check(m->o.checks, SIM_CHECK_LIVE, run.outcome != NODE_RECOVERY_FAILED,
              "the command fails on node %u: %s", node + 1, run.reason);
    return run.outcome == NODE_RECOVERY_DONE || run.outcome == NODE_RECOVERY_UNCHANGED;
}

/* ---- the loss ---- */

static void plan(struct sim_majority *m)
{
    uint32_t voters = m->voters, lost = 0;
    uint32_t count = (uint32_t)__builtin_popcount(voters);
    bool all_may_go = m->voters != m->all;
    for (uint64_t n = draw(m, count / 2 + 1, count - !all_may_go); n > 0; n--)
        lost |= 1U << take_any(m, &voters);
    uint32_t others = m->all & ~m->voters;
    if (__builtin_popcount(others) > 1 && one_in(m, 3))
        lost |= 1U << take_any(m, &others);
    uint64_t kind = draw(m, 0, 2);
    m->destroyed = kind == 0 ? lost : kind == 1 ? 0 : lost & (uint32_t)draw(m, 0, m->all);
    m->removed = lost & ~m->destroyed;
    m->hasty = one_in(m, 3);
}

static bool is_prepared(struct sim_majority *m)
{
    return sim_majority_load_prepare(m->before) && sim_survivor_check_is_at_rest(m->records);
}

/* Mostly a future survivor falls behind first, or writes a tail that nobody else has. */
static void lose_majority(struct sim_majority *m)
{
    uint32_t lost = m->destroyed | m->removed;
    sim_majority_load_start(m->before);
    run_for(m, draw(m, 500, 1500));
    for (uint64_t laggards = draw(m, 0, 3); laggards > 0; laggards--) {
        uint32_t from = one_in(m, 4) ? m->all : m->all & ~lost;
        uint32_t node = take_any(m, &from);
        if (one_in(m, 3))
            take_down(m, node, false);
        else
            separate(m, 1U << node);
        run_for(m, draw(m, 0, 800));
    }
    sim_majority_load_change_topics(m->before);
    run_for(m, draw(m, 200, 4000));
    sim_world_note(m->o.world, "lost majority: voters %#x, destroyed %#x, removed %#x", m->voters,
                   m->destroyed, m->removed);
    for (uint32_t rest = lost; rest != 0;) {
        take_down(m, take_any(m, &rest), false);
        run_for(m, one_in(m, 2) ? 0 : draw(m, 0, 400));
    }
    run_for(m, draw(m, 0, 500));
    sim_majority_load_end(m->before);
    for (uint32_t rest = m->destroyed; rest != 0;)
        sim_cluster_replace_disk(m->o.cluster, take_any(m, &rest), NULL);
    sim_net_heal_all(m->o.world);
    run_for(m, 2000); /* a leader resigns */
}

/* ---- the operator ---- */

/* The command refuses while a survivor with newer metadata runs; then that one is tried. */
static bool recover(struct sim_majority *m)
{
    struct sim_cluster *c = m->o.cluster;
    uint32_t survivors = m->all & ~m->destroyed & ~m->removed;
    bool voters_listed = sim_cluster_voters(c) == (uint32_t)__builtin_popcount(m->voters);
    if (voters_listed && (survivors & m->voters) != 0 && one_in(m, 3)) {
        bring_up(m, m->destroyed); /* too early: they join the old history */
        run_for(m, draw(m, 0, 1000));
    }
    while (survivors != 0) {
        m->survivor = take_any(m, &survivors);
        take_down(m, m->survivor, one_in(m, 2));
        sim_cluster_promote(c, m->survivor);
        sim_survivor_check_disk(m->records, m->survivor, !m->hasty);
        if (!run_command(m, m->survivor, NODE_RECOVER))
            continue;
        if (!voters_listed || (m->voters >> m->survivor & 1) == 0) {
            sim_cluster_list_only(c, m->survivor);
            /* A node that started too early reads the new list only at its next start. */
            for (uint32_t i = 0; i < sim_cluster_nodes(c); i++) {
                if ((m->destroyed >> i & 1) != 0 && sim_cluster_env(c, i) != NULL)
                    take_down(m, i, false);
            }
        }
        sim_cluster_begin_history(c, m->survivor, m->destroyed);
        bring_up(m, 1U << m->survivor | m->destroyed);
        return await(m, new_nodes_run, "the survivor and the empty nodes do not run");
    }
    return sim_check(m->o.checks, SIM_CHECK_LIVE, false, "no survivor can be recovered");
}

static bool rejoin(struct sim_majority *m, uint32_t node, bool candidate)
{
    if (one_in(m, 2)) { /* the node first returns without the command */
        bring_up(m, 1U << node);
        run_for(m, draw(m, 0, 1000));
    }
    stop_old_nodes(m); /* the command refuses while they have a leader */
    sim_survivor_check_disk(m->records, node, candidate);
    bool rejoined = run_command(m, node, NODE_REJOIN);
    /* The command also needs a recovered node, which may exit late after a disk fault. */
    if (!rejoined && !sim_cluster_is_running(m->o.cluster, m->survivor))
        rejoined = await(m, new_nodes_run, "the recovered nodes do not run again") &&
                   run_command(m, node, NODE_REJOIN);
    if (!sim_check(m->o.checks, SIM_CHECK_LIVE, rejoined, "node %u cannot be rejoined", node + 1))
        return false;
    sim_cluster_rejoined(m->o.cluster, node);
    bring_up(m, 1U << node);
    return true;
}

static bool rejoin_all(struct sim_majority *m, uint32_t nodes, bool candidates)
{
    nodes &= sim_cluster_old_nodes(m->o.cluster);
    while (nodes != 0) {
        if (!rejoin(m, take_any(m, &nodes), candidates))
            return false;
    }
    return await(m, new_nodes_run, "the rejoined nodes do not run");
}

static uint32_t replicas_of(const struct meta_partition *p)
{
    uint32_t nodes = 0;
    for (size_t i = 0; i < p->replicas_count; i++)
        nodes |= 1U << (p->replicas[i] - 1);
    return nodes;
}

/* Most survivors, some removed nodes, and as many more as give each partition a replica. */
static uint32_t choose_candidates(struct sim_majority *m)
{
    const struct meta_image *image = sim_cluster_node(m->o.cluster, m->survivor)->image;
    uint32_t nodes = new_nodes(m);
    for (uint32_t i = 0; i < sim_cluster_nodes(m->o.cluster); i++)
        nodes |= (uint32_t)(one_in(m, 5) == ((m->removed >> i & 1) != 0)) << i;
    for (size_t i = 0; i < meta_image_topics_count(image); i++) {
        const struct meta_topic *t = meta_image_topic_at(image, i);
        for (size_t k = 0; k < t->partitions_count; k++) {
            uint32_t replicas = replicas_of(t->partitions[k]);
            sim_check(m->o.checks, SIM_CHECK_P27, t->partitions[k]->leader < 0,
                      "%s-%zu has a leader before the operator has asked for one", t->name, k);
            if ((replicas & nodes) == 0)
                nodes |= 1U << take_any(m, &replicas);
        }
    }
    return nodes;
}

static void on_response(void *arg, const void *response)
{
    ((struct sim_majority *)arg)->waiting = false;
}

static void ask(struct sim_majority *m, int16_t api_key, const void *request)
{
    if (m->waiting)
        return;
    m->waiting = true;
    sim_client_call(m->admin, SIM_ANY_BROKER, api_key, request, on_response, m);
}

static bool elect(struct sim_majority *m)
{
    const struct kw_elect_leaders_request rq = {
        .election_type = 1, .topic_partitions_count = -1, .timeout_ms = 2500};
    bool led = sim_metadata_check_unelected(sim_cluster_metadata(m->o.cluster)) == 0;
    /* A broker repeats a request that has no response, so that one may still elect leaders. */
    m->o.checks->electing_all = !led || m->waiting;
    if (!led)
        ask(m, KW_API_ELECT_LEADERS, &rq);
    for (uint32_t p = 0; p < sim_cluster_partitions(m->o.cluster); p++)
        led = led && sim_cluster_leader(m->o.cluster, p) >= 0;
    return led;
}

static bool add_voters(struct sim_majority *m)
{
    uint32_t missing = m->voters & new_nodes(m) & ~committed_voters(m);
    if (missing == 0)
        return true;
    const struct kw_add_raft_voter_request rq = {.timeout_ms = 1000,
                                                 .voter_id = (int32_t)take_any(m, &missing) + 1,
                                                 .ack_when_committed = true};
    ask(m, KW_API_ADD_RAFT_VOTER, &rq);
    return false;
}

/* An empty replica that wins starts again at offset 0, below what DeleteRecords removed. */
static void forget_lost_starts(struct sim_majority *m)
{
    for (uint32_t p = 0; p < sim_cluster_partitions(m->o.cluster) && m->o.starts != NULL; p++) {
        bool held = false;
        for (uint32_t i = 0; i < sim_cluster_nodes(m->o.cluster); i++)
            held |= ((new_nodes(m) & ~m->destroyed) >> i & 1) != 0 &&
                    sim_cluster_holds(m->o.cluster, i, p);
        if (!held || (m->hasty && m->destroyed != 0))
            sim_start_check_lost(m->o.starts, p);
    }
}

static void start_faults(struct sim_majority *m)
{
    stop_old_nodes(m);
    m->faulty = true;
    m->faults = sim_faults_new(m->o.world, m->o.cluster, 0, FAULTS_MS);
}

static bool resume_service(struct sim_majority *m)
{
    if (!rejoin_all(m, choose_candidates(m), !m->hasty))
        return false;
    struct sim_client_options client = client_of(m, new_nodes(m), false);
    m->admin = sim_client_new(sim_env_kb(sim_world_add_env(m->o.world, "operator")), &client);
    sim_client_set_version(m->admin, KW_API_ELECT_LEADERS, 2);
    forget_lost_starts(m);
    if (m->hasty)
        start_faults(m);
    if (!await(m, elect, "the partitions get no leaders"))
        return false;
    m->after = new_load(m, "after", client, true);
    sim_majority_load_start(m->after);
    sim_majority_load_change_topics(m->after);
    if (!m->hasty)
        start_faults(m);
    for (uint64_t ms = 0; ms < FAULTS_MS; ms += 500) {
        (void)add_voters(m);
        run_for(m, 500);
    }
    sim_faults_heal(m->faults);
    m->faulty = m->o.checks->electing_all = false;
    return await(m, new_nodes_run, "the nodes do not run after the faults");
}

/* The removed nodes return together, out of reach of the others at first. If they are a majority,
 * the old history goes on, with clients of its own. */
static void revive_old_history(struct sim_majority *m)
{
    uint32_t old = sim_cluster_old_nodes(m->o.cluster);
    struct sim_client_options client = client_of(m, old, true);
    if (client.bootstrap_count == 0 || one_in(m, 3))
        return;
    sim_world_note(m->o.world, "the old nodes %#x return", old);
    separate(m, old);
    bring_up(m, old);
    m->stale = new_load(m, "stale", client, false);
    sim_majority_load_start_stale(m->stale, new_nodes(m));
    run_for(m, draw(m, 1000, 3000));
    sim_majority_load_end(m->stale);
    sim_net_heal_all(m->o.world);
    run_for(m, draw(m, 500, 2000));
}

/* ---- the end ---- */

static bool did_enough(struct sim_majority *m)
{
    return add_voters(m) && sim_majority_load_did_enough(m->after);
}

static bool is_at_rest(struct sim_majority *m)
{
    return sim_majority_load_drain(m->after) && sim_survivor_check_is_at_rest(m->records);
}

static void judge(struct sim_majority *m)
{
    if (!await(m, did_enough, "the quorum does not grow, or the clients make no progress") ||
        !await(m, is_at_rest, "the replicas do not come to rest"))
        return;
    sim_cluster_compare(m->o.cluster);
    sim_cluster_check_producers(m->o.cluster);
    sim_majority_load_judge(m->after);
    sim_survivor_check_final(m->records);
}

static void play(struct sim_majority *m)
{
    /* Nodes of an older build cannot take part in a recovery; a restart upgrades them. */
    if (sim_metadata_check_level(sim_cluster_metadata(m->o.cluster)) < META_KVORUM_LATEST) {
        for (uint32_t rest = m->all; rest != 0;)
            take_down(m, take_any(m, &rest), true);
        bring_up(m, m->all);
    }
    if (!await(m, is_prepared, "the topics are not created"))
        return;
    plan(m);
    lose_majority(m);
    if (!recover(m) || !resume_service(m))
        return;
    revive_old_history(m);
    if (rejoin_all(m, m->all, false))
        judge(m);
}

bool sim_majority_wanted(uint64_t seed)
{
    return seed % MAJORITY_EVERY == 3;
}

struct sim_majority *sim_majority_run(const struct sim_majority_options *options)
{
    uint64_t seed = sim_world_seed(options->world);
    if (!sim_majority_wanted(seed))
        return NULL;
    struct sim_majority *m = kb_new(struct sim_majority);
    m->o = *options;
    kb_prng_init(&m->prng, seed ^ UINT64_C(0x6d616a6f));
    m->all = (1U << sim_cluster_nodes(options->cluster)) - 1;
    m->voters = committed_voters(m);
    m->issued = sim_issued_check_new(options->checks);
    m->records = sim_survivor_check_new(options->checks, options->cluster);
    m->before = new_load(m, "before", options->client, false);
    sim_cluster_unheal(options->cluster);
    sim_cluster_on_event(options->cluster, on_node_event, m);
    play(m);
    sim_issued_check_final(m->issued);
    sim_cluster_on_event(options->cluster, NULL, NULL);
    if (m->faulty)
        sim_faults_heal(m->faults);
    m->admin = sim_client_free(m->admin);
    m->before = sim_majority_load_free(m->before);
    m->after = sim_majority_load_free(m->after);
    m->stale = sim_majority_load_free(m->stale);
    return m;
}

struct sim_majority *sim_majority_free(struct sim_majority *m)
{
    if (m == NULL)
        return NULL;
    (void)sim_faults_free(m->faults);
    (void)sim_issued_check_free(m->issued);
    (void)sim_survivor_check_free(m->records);
    return kb_free(m);
}
