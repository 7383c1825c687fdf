/* Two rounds of faults on both clusters and between them. The mirror copies during the first and
 * must catch up after it. The operator switches during the second, or already during the first. */
#include "tests/sim/mirror/sim_mirror_run.h"

#include "tests/sim/disks/sim_cluster_disks.h"
#include "tests/sim/sim_cluster_history.h"
#include "tests/sim/mirror/sim_mirror_private.h"
#include "tests/sim/sim_net.h"
#include "tests/sim/sim_result.h"

enum {
    TICK_MS = 10,
    COMPARE_MS = 1000,
    READ_REPLICAS_MS = 3000,
    COPY_ROUND_MS = 11000,
    SWITCH_ROUND_MS = 4500,
    UNCLEAN_MS = 7000, /* the source's faults wait for its unclean election */
    LIMIT_MS = 60000,  /* a mirror waits 30 s for a source broker that has gone silent */
    SETTLE_MS = 500,
    ACKED_MIN = 100,
    SIDES = 2,
    ROUNDS = 2,
};

struct run {
    struct sim_mirror m;
    struct sim_story story;
    struct sim_mirror_side *sides[SIDES];
    struct sim_topics stable_topics; /* of the source: all but "late" */
    struct sim_mirror_watch *watch;
    struct sim_mirror_source *admin;
    struct sim_mirror_writers *source_writers, *target_writers;
    struct sim_mirror_readers *readers;
    struct sim_mirror_groups *groups;
    struct sim_mirror_operator *op;
    struct sim_mirror_actor probers[SIDES]; /* write to the metadata log after a heal (R14) */
    struct sim_faults *faults[ROUNDS][SIDES];
    uint32_t sync_interval_ms;
    uint64_t ticks;
    uint64_t switch_ms; /* UINT64_MAX: not planned, or begun */
    bool switched, failover;
    bool loses_source; /* the target cannot reach it from the failover on */
    bool strikes_seal; /* a node of the target is killed when a seal begins */
    bool faulty, finishing;
    uint64_t link_ms; /* the links between the clusters change then */
    bool links_cut;
    int64_t ends[SIM_MIRROR_PARTITIONS]; /* of the source, for the mirror to reach */
};

/* ---- faults that need two clusters, or a mirror ---- */

/* Bit 3s+t of `to_target` and `to_source` stands for the link between those two nodes. */
static void set_links(struct run *run, uint64_t to_target, uint64_t to_source)
{
    for (uint32_t i = 0; i < SIM_MIRROR_NODES * SIM_MIRROR_NODES; i++) {
        struct sim_host *s = sim_cluster_host(run->m.source.cluster, i / SIM_MIRROR_NODES);
        struct sim_host *t = sim_cluster_host(run->m.target.cluster, i % SIM_MIRROR_NODES);
        if (((to_target >> i & 1) != 0) != sim_net_is_cut(s, t))
            ((to_target >> i & 1) != 0 ? sim_net_cut : sim_net_heal)(s, t);
        if (((to_source >> i & 1) != 0) != sim_net_is_cut(t, s))
            ((to_source >> i & 1) != 0 ? sim_net_cut : sim_net_heal)(t, s);
    }
}

static void disturb_links(struct run *run)
{
    struct sim_mirror *m = &run->m;
    if (run->switched && run->loses_source) {
        set_links(run, UINT64_MAX, UINT64_MAX);
    } else if (run->faulty && sim_mirror_now_ms(m) >= run->link_ms) {
        uint64_t links = sim_mirror_one_in(m, 2) ? UINT64_MAX : kb_prng_next(&m->prng);
        uint64_t ways = sim_mirror_draw(m, 0, 3);
        run->links_cut = !run->links_cut;
        links = run->links_cut ? links : 0;
        set_links(run, ways != 0 ? links : 0, ways != 1 ? links : 0);
        run->link_ms = sim_mirror_now_ms(m) + sim_mirror_draw(m, 100, run->links_cut ? 2000 : 8000);
    }
}

static void start_target(void *arg)
{
    for (uint32_t i = 0; i < SIM_MIRROR_NODES; i++)
        sim_cluster_start(((struct run *)arg)->m.target.cluster, i);
}

static void strike_seal(struct run *run)
{
    struct sim_mirror *m = &run->m;
    uint32_t partition = (uint32_t)sim_mirror_draw(m, 0, SIM_MIRROR_LATE);
    const struct meta_partition *p = sim_mirror_partition(sim_mirror_image(&m->target), partition);
    if (p == NULL || p->leader < 0 || !meta_mirror_needs_seal(p))
        return;
    run->strikes_seal = false;
    sim_cluster_kill(m->target.cluster, (uint32_t)p->leader - 1, sim_mirror_one_in(m, 2));
    sim_world_after(m->world, sim_mirror_draw(m, 10000, 1000000), start_target, run);
}

/* ---- driving the world ---- */

static void tick_clients(struct run *run)
{
    struct sim_mirror *m = &run->m;
    if (sim_mirror_now_ms(m) >= run->switch_ms && sim_mirror_source_is_settled(run->admin) &&
        sim_mirror_operator_has_created(run->op)) {
        run->switch_ms = UINT64_MAX;
        run->switched = true;
        sim_mirror_operator_switch(run->op, run->failover);
    }
    sim_mirror_source_tick(run->admin);
    sim_mirror_writers_tick(run->source_writers, m->source_stopped);
    sim_mirror_writers_tick(run->target_writers, run->finishing);
    sim_mirror_readers_tick(run->readers);
    sim_mirror_groups_tick(run->groups);
    if (run->op != NULL)
        sim_mirror_operator_tick(run->op, sim_mirror_writers_have_stopped(run->source_writers));
}

static void tick(struct run *run)
{
    uint64_t ms = ++run->ticks * TICK_MS;
    tick_clients(run);
    disturb_links(run);
    for (int i = 0; i < SIDES; i++) {
        struct sim_cluster *c = run->sides[i]->cluster;
        sim_mirror_actor_probe(&run->probers[i], run->ticks);
        for (uint32_t n = 0; n < SIM_MIRROR_NODES && !run->faulty && ms % 200 == 0; n++)
            sim_cluster_start(c, n);
        if (ms % COMPARE_MS == 0)
            sim_cluster_compare(c);
    }
    if (ms % READ_REPLICAS_MS == 0)
        sim_mirror_watch_replicas(run->watch);
    /* The first round may have a rollback, which no other fault may overlap. */
    if (run->strikes_seal && run->faults[1][0] != NULL)
        strike_seal(run);
    sim_world_run_for(run->m.world, TICK_MS);
}

static void run_for(struct run *run, uint64_t duration_ms)
{
    for (uint64_t ms = 0; ms < duration_ms; ms += TICK_MS)
        tick(run);
}

static bool await(struct run *run, bool (*holds)(struct run *), enum sim_check_id id,
                  const char *what)
{
    for (uint64_t ms = 0; ms < LIMIT_MS && !holds(run); ms += TICK_MS)
        tick(run);
    for (int i = 0; i < SIDES && run->story.out != NULL && !holds(run); i++)
        sim_cluster_describe(run->sides[i]->cluster, run->story.out);
    sim_world_note(run->m.world, "waited until %s", what);
    return sim_check(&run->m.target.checks, id, holds(run), "not within %d ms: %s", LIMIT_MS, what);
}

static void run_faults(struct run *run, int round, uint64_t duration_ms)
{
    struct sim_mirror *m = &run->m;
    for (int i = 0; i < SIDES; i++) {
        bool waits = round == 0 && run->sides[i] == &m->source && m->upset == SIM_UPSET_TRUNCATE;
        if (round > 0)
            sim_cluster_unheal(run->sides[i]->cluster);
        run->faults[round][i] = sim_faults_new(m->world, run->sides[i]->cluster,
                                               waits ? UNCLEAN_MS : 100, duration_ms);
    }
    run->faulty = true;
    run->links_cut = false;
    run->link_ms = sim_mirror_now_ms(m) + sim_mirror_draw(m, 0, duration_ms);
    run_for(run, duration_ms);
    run->faulty = false;
    m->calm = true;
    for (int i = 0; i < SIDES; i++)
        sim_faults_heal(run->faults[round][i]);
}

/* ---- conditions ---- */

static bool writers_have_ids(struct run *run)
{
    return sim_mirror_writers_have_ids(run->source_writers) &&
           sim_mirror_writers_have_ids(run->target_writers);
}

static bool source_is_settled(struct run *run)
{
    return sim_mirror_source_is_settled(run->admin);
}

static bool clusters_are_whole(struct run *run)
{
    return sim_mirror_side_is_whole(&run->m.target) && sim_mirror_side_is_whole(&run->m.source);
}

static bool has_caught_up(struct run *run)
{
    for (uint32_t p = 0; p < SIM_MIRROR_PARTITIONS; p++) {
        const struct sim_copy *copy = sim_mirror_copy_now(&run->m, p);
        if (run->ends[p] >= 0 &&
            (copy == NULL || !sim_mirror_has_copied(run->m.check, copy, run->ends[p])))
            return false;
    }
    return true;
}

static bool has_handed_over(struct run *run)
{
    return !run->m.hands_over || sim_mirror_is_handed_over(&run->m);
}

static bool has_switched(struct run *run)
{
    return sim_mirror_operator_is_done(run->op);
}

/* As a mask. A failover leaves out what had not been created yet. */
static uint32_t target_partitions(const struct run *run)
{
    uint32_t partitions = 0;
    for (uint32_t p = 0; p < SIM_MIRROR_PARTITIONS; p++)
        partitions |= sim_mirror_copy_now(&run->m, p) != NULL ? 1U << p : 0;
    return partitions;
}

static bool target_is_used(struct run *run)
{
    return sim_mirror_writers_have_written(run->target_writers, target_partitions(run)) &&
           sim_mirror_groups_have_moved(run->groups, target_partitions(run));
}

static bool transactions_have_ended(struct run *run)
{
    for (uint32_t p = 0; p < SIM_MIRROR_PARTITIONS; p++) {
        const struct sim_copy *copy = sim_mirror_copy_now(&run->m, p);
        if (copy != NULL && sim_ledger_first_open(&copy->ledger, copy->ledger.end, -1) != NULL)
            return false;
    }
    return sim_mirror_writers_have_stopped(run->target_writers);
}

static bool everything_is_read(struct run *run)
{
    struct sim_replica_check *replicas = sim_cluster_replicas(run->m.target.cluster);
    if (!sim_mirror_readers_are_at_end(run->readers) || !clusters_are_whole(run))
        return false;
    for (uint32_t p = 0; p < SIM_MIRROR_PARTITIONS; p++) {
        if (!sim_replica_check_ends_alike(replicas, p))
            return false;
    }
    return true;
}

/* ---- the phases ---- */

static bool heal(struct run *run)
{
    for (int i = 0; i < SIDES; i++)
        sim_cluster_healed(run->sides[i]->cluster);
    return await(run, clusters_are_whole, SIM_CHECK_LIVE, "both clusters are whole");
}

static bool start(struct run *run)
{
    struct sim_mirror *m = &run->m;
    run->watch = sim_mirror_watch_new(m);
    run->admin = sim_mirror_source_new(m);
    if (!sim_check(&m->source.checks, SIM_CHECK_LIVE, sim_mirror_source_prepare(run->admin),
                   "the first topics are not whole"))
        return false;
    run->source_writers = sim_mirror_writers_new(m, NULL);
    run->target_writers = sim_mirror_writers_new(m, run->source_writers);
    run->readers = sim_mirror_readers_new(m);
    run->groups = sim_mirror_groups_new(m);
    for (int i = 0; i < SIDES; i++)
        sim_mirror_actor_init(&run->probers[i], m, run->sides[i]);
    return await(run, writers_have_ids, SIM_CHECK_LIVE, "the producers have ids");
}

static bool copy(struct run *run)
{
    struct sim_mirror *m = &run->m;
    uint64_t now_ms = sim_mirror_now_ms(m);
    bool at_once = m->upset != SIM_UPSET_NONE || sim_mirror_one_in(m, 2);
    run->op = sim_mirror_operator_new(m, now_ms + (at_once ? 0 : sim_mirror_draw(m, 0, 5000)));
    if (sim_mirror_one_in(m, 3))
        run->switch_ms = now_ms + sim_mirror_draw(m, COPY_ROUND_MS / 2, COPY_ROUND_MS - 1000);
    run_faults(run, 0, COPY_ROUND_MS);
    run->switch_ms = UINT64_MAX;
    if (!await(run, source_is_settled, SIM_CHECK_LIVE, "the source has its topics") || !heal(run))
        return false;
    if (run->switched)
        return true;
    for (uint32_t p = 0; p < SIM_MIRROR_PARTITIONS; p++) {
        const struct sim_origin *o = sim_mirror_current(m->check, p);
        run->ends[p] = o != NULL ? o->ledger.end : -1;
    }
    return await(run, has_caught_up, SIM_CHECK_P38, "the mirror has caught up") &&
           await(run, has_handed_over, SIM_CHECK_P37, "the group is handed over");
}

static void check_topics(struct run *run)
{
    struct sim_mirror *m = &run->m;
    const struct meta_partition *keyed = sim_mirror_partition(sim_mirror_image(&m->target),
                                                              SIM_MIRROR_KEYED);
    const char *policy = keyed != NULL ? meta_configs_get(&keyed->topic->configs, "cleanup.policy")
                                       : "compact";
    sim_check(&m->target.checks, SIM_CHECK_P32, policy != NULL && strcmp(policy, "compact") == 0,
              "the copy of the compacted topic is not compacted");
    for (uint32_t p = 0; p < SIM_MIRROR_PARTITIONS; p++) {
        const struct sim_origin *o = sim_mirror_current(m->check, p);
        const struct sim_copy *copy = sim_mirror_copy_now(m, p);
        if (o != NULL && o->promised > 0)
            sim_check(&m->target.checks, SIM_CHECK_P35, copy != NULL,
                      "partition %u had records before promote, and has no copy", p);
        if (copy != NULL)
            sim_world_note(m->world,
                           "partition %u was copied up to %" PRId64 ", and ends at %" PRId64, p,
                           copy->copied_end, copy->ledger.end);
    }
}

static bool switch_over(struct run *run)
{
    if (!run->switched)
        run->switch_ms = sim_mirror_now_ms(&run->m) + sim_mirror_draw(&run->m, 0, 2000);
    run_faults(run, 1, SWITCH_ROUND_MS);
    if (!await(run, has_switched, SIM_CHECK_LIVE, "the topics are writable"))
        return false;
    run->m.source_stopped = true;
    run->strikes_seal = run->loses_source = false;
    set_links(run, 0, 0);
    return heal(run);
}

static void ignore_record(void *arg, uint32_t partition, int64_t offset, struct kb_view value)
{
}

static void judge(struct run *run)
{
    struct sim_cluster *target = run->m.target.cluster;
    check_topics(run);
    if (!await(run, target_is_used, SIM_CHECK_P36, "all producers and the group use the target"))
        return;
    run->finishing = true;
    if (!await(run, transactions_have_ended, SIM_CHECK_P36, "all transactions have ended"))
        return;
    run_for(run, SETTLE_MS);
    sim_mirror_writers_check(run->target_writers);
    sim_mirror_readers_rewind(run->readers);
    if (!await(run, everything_is_read, SIM_CHECK_LIVE, "everything is read and replicated"))
        return;
    sim_mirror_watch_replicas(run->watch);
    sim_cluster_check_producers(target);
    sim_replica_check_final(sim_cluster_replicas(target), ignore_record, NULL);
    for (int i = 0; i < SIDES; i++) {
        sim_cluster_compare(run->sides[i]->cluster);
        sim_cluster_check_events(run->sides[i]->cluster);
        sim_cluster_check_whole(run->sides[i]->cluster);
    }
}

/* ---- life ---- */

static void adjust_config(void *arg, uint32_t node, struct node_config *config)
{
    config->mirror_sync_interval_ms = ((const struct run *)arg)->sync_interval_ms;
}

static void make_side(struct run *run, struct sim_mirror_side *side,
                      const struct sim_run_options *options)
{
    static const char *const hosts[SIDES][SIM_MIRROR_NODES] = {{"node1", "node2", "node3"},
                                                               {"source1", "source2", "source3"}};
    static const struct sim_topics none = {.count = 0};
    struct sim_mirror *m = &run->m;
    bool source = side == &m->source;
    struct sim_cluster_options co = {.checks = &side->checks,
                                     .topics = source ? &run->stable_topics : &sim_mirror_topics,
                                     .compacted = 1U << SIM_MIRROR_KEYED,
                                     .topics_return = !source,
                                     .neighbour = m->target.cluster,
                                     .host_prefix = source ? "source" : NULL,
                                     .nodes = SIM_MIRROR_NODES,
                                     .disks_keep_data = source && m->upset == SIM_UPSET_TRUNCATE,
                                     .apis = options->apis,
                                     .apis_count = options->apis_count,
                                     .right_clocks = m->short_retention,
                                     .adjust = adjust_config,
                                     .adjust_arg = run};
    sim_disks_choose(options->seed, &co);
    run->sides[source] = side;
    sim_story_watch(&run->story, &side->checks);
    side->cluster = sim_cluster_new(m->world, &co);
    side->env = sim_env_kb(sim_world_add_env(m->world, source ? "old-clients" : "new-clients"));
    side->client = (struct sim_client_options){.topics = &none,
                                               .bootstrap = hosts[source],
                                               .bootstrap_count = SIM_MIRROR_NODES,
                                               .port = SIM_CLUSTER_PORT,
                                               .request_timeout_ms = 1500,
                                               .client_id = "sim"};
}

static void make_world(struct run *run, const struct sim_run_options *options)
{
    static const enum sim_mirror_upset upsets[] = {SIM_UPSET_NONE, SIM_UPSET_NONE,
                                                   SIM_UPSET_TRUNCATE, SIM_UPSET_RECREATE};
    struct sim_mirror *m = &run->m;
    m->world = sim_world_new(options->seed);
    sim_story_begin(&run->story, m->world, options);
    kb_prng_init(&m->prng, options->seed ^ UINT64_C(0x6d6972726f72));
    m->upset = upsets[sim_mirror_draw(m, 0, 3)];
    m->short_retention = sim_mirror_one_in(m, 4);
    m->expires = sim_mirror_one_in(m, 3);
    run->failover = sim_mirror_one_in(m, 2);
    run->loses_source = run->failover && sim_mirror_one_in(m, 2);
    run->strikes_seal = sim_mirror_one_in(m, 2);
    run->sync_interval_ms = sim_mirror_one_in(m, 4) ? 2500 : 500;
    run->switch_ms = UINT64_MAX;
    run->stable_topics = sim_mirror_topics;
    run->stable_topics.count--;
    sim_world_note(m->world, "a mirror run: upset %d, short retention %d, expiry %d, failover %d",
                   m->upset, m->short_retention, m->expires, run->failover);
    m->check = sim_mirror_check_new(&m->target.checks, m->short_retention);
    make_side(run, &m->target, options);
    make_side(run, &m->source, options);
}

static void fill_result(struct run *run, struct sim_result *ret)
{
    sim_result_add_world(ret, run->m.world);
    ret->nodes = ret->voters = SIM_MIRROR_NODES;
    for (int i = 0; i < SIDES; i++) {
        sim_result_add_cluster(ret, run->sides[i]->cluster);
        for (int round = 0; round < ROUNDS; round++)
            sim_result_add_faults(ret, run->faults[round][i]);
    }
    if (run->readers == NULL)
        return;
    sim_mirror_writers_count(run->source_writers, &ret->sent, &ret->acked);
    sim_mirror_writers_count(run->target_writers, &ret->sent, &ret->acked);
    ret->reads = sim_mirror_readers_count(run->readers);
    sim_check(&run->m.target.checks, SIM_CHECK_RUN, ret->acked >= ACKED_MIN,
              "only %" PRIu64 " records acknowledged", ret->acked);
}

static void free_world(struct run *run)
{
    sim_mirror_operator_free(run->op);
    sim_mirror_groups_free(run->groups);
    sim_mirror_readers_free(run->readers);
    sim_mirror_writers_free(run->target_writers);
    sim_mirror_writers_free(run->source_writers);
    sim_mirror_source_free(run->admin);
    sim_mirror_watch_free(run->watch);
    for (int i = SIDES; i-- > 0;) {
        (void)sim_client_free(run->probers[i].client);
        (void)sim_cluster_free(run->sides[i]->cluster);
    }
    (void)sim_world_free(run->m.world);
    for (int i = 0; i < ROUNDS * SIDES; i++)
        (void)sim_faults_free(run->faults[i / SIDES][i % SIDES]);
    (void)sim_mirror_check_free(run->m.check);
}

void sim_mirror_run(const struct sim_run_options *options, struct sim_result *ret)
{
    struct run run = {0};
    make_world(&run, options);
    if (start(&run) && copy(&run) && switch_over(&run))
        judge(&run);
    fill_result(&run, ret);
    ret->hash = sim_world_trace_hash(run.m.world);
    free_world(&run);
    sim_result_add_checks(ret, &run.m.source.checks, "at the source: ");
    sim_result_add_checks(ret, &run.m.target.checks, "");
    sim_story_end(&run.story);
}
