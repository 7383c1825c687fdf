/* The bucket fails alone, and then together with the cluster. After the heal everything is read,
 * the garbage must go, and most runs restore the last backup under new faults. */
#include "tests/sim/tier/sim_tier_run.h"

#include "broker/node/base/state.h"
#include "coordinator/metadata/backup/backup.h"
#include "coordinator/metadata/backup/restore.h"
#include "proto/cluster/restore.pb-c.h"
#include "proto/cluster/unpack.h"
#include "tests/sim/disks/sim_cluster_disks.h"
#include "tests/sim/disks/sim_mounts.h"
#include "tests/sim/sim_cluster_history.h"
#include "tests/sim/sim_kind.h"
#include "tests/sim/sim_result.h"
#include "tests/sim/tier/sim_tier_private.h"

enum {
    TICK_MS = 10,
    COMPARE_MS = 1000,
    BUCKET_ROUND_MS = 3500,
    BEHIND_ROUND_MS = 12000,
    FAULT_ROUND_MS = 12000,
    RESTORE_ROUND_MS = 4500,
    SETTLE_MS = 1500,  /* for requests that the faults have held up */
    SWEEP_MS = 3000,   /* over 11 task intervals */
    LIMIT_MS = 100000, /* retries and last sweeps each wait for up to 30 s */
    TASK_INTERVAL_MS = 200,
    SCRUB_INTERVAL_MS = 6000,
    BUCKET_TIMEOUT_MS = 1000,
    ARENA_BYTES = 1 << 20,
    ACKED_MIN = 100,
    SIDES = 2,
    ROUNDS = 2,
};

struct run {
    struct sim_tier t;
    const struct sim_run_options *options;
    struct sim_story story;
    struct sim_topics stable_topics;      /* all but "late" */
    struct sim_mirror_side *sides[SIDES]; /* the second may be NULL */
    struct sim_mirror_actor probers[SIDES];
    struct sim_tier_watch *watch;
    struct sim_tier_operator *op;
    struct sim_tier_damage *damage; /* NULL in every other run */
    struct sim_tier_behind *behind; /* only in a run of that kind */
    struct sim_tier_readers *readers, *restored_readers;
    struct sim_tier_group *group, *restored_group;
    struct sim_mirror_actor restorer; /* restorer.side is NULL before the restore */
    struct sim_tier_brokers *brokers; /* these two only in a mixed run */
    struct sim_tier_standby *standby;
    struct sim_faults *faults[ROUNDS];
    struct node_tier_config config;
    struct node_backup_config schedule;
    uint64_t ticks;
    uint64_t bucket_ms; /* the bucket's faults change then; UINT64_MAX: it has none */
    bool faulty, copies_history, damages;
};

/* The source, until a second cluster is made for the restore. */
static struct sim_mirror_side *bucket_user(const struct run *run)
{
    return run->sides[run->sides[1] != NULL && !run->t.mixed];
}

/* ---- the bucket's faults ---- */

static void heal_bucket(struct run *run)
{
    sim_bucket_heal(run->t.bucket);
    sim_bucket_settings(run->t.bucket)->delay_us_max = 3000;
    run->bucket_ms = UINT64_MAX;
}

static void disturb_bucket(struct run *run)
{
    static const char *const names[] = {"healthy", "healthy", "slow",   "failing",
                                        "corrupt", "down",    "cut off"};
    struct sim_mirror *m = &run->t.m;
    struct sim_bucket_settings *s = sim_bucket_settings(run->t.bucket);
    struct sim_mirror_side *side = bucket_user(run);
    uint64_t kind = sim_mirror_draw(m, 0, 6);
    heal_bucket(run);
    run->bucket_ms = sim_mirror_now_ms(m) + sim_mirror_draw(m, 100, 1500);
    /* A healthy phase lasts longer in a run with a slow bucket, so that outages are the
     * exception. */
    if (run->t.behind && !run->t.had_faults && kind < 2)
        run->bucket_ms += sim_mirror_draw(m, 2000, 6000);
    sim_world_note(m->world, "the bucket is %s", names[kind]);
    if (kind == 2) {
        s->delay_us_max = (uint32_t)sim_mirror_draw(m, 20000, 300000);
    } else if (kind == 3) {
        s->fail_ppm = 200000;
        s->timeout_ppm = 100000;
    } else if (kind == 4) {
        s->corrupt_ppm = 400000;
    } else if (kind == 5) {
        s->outage = sim_mirror_one_in(m, 2) ? KB_BUCKET_UNREACHABLE : KB_BUCKET_DENIED;
    } else if (kind == 6) {
        uint32_t node = (uint32_t)sim_mirror_draw(m, 0, SIM_MIRROR_NODES - 1);
        sim_host_cut_bucket(sim_cluster_host(side->cluster, node), true);
    }
}

/* ---- the restore's requests ---- */

static void on_restore_response(void *arg, const void *response)
{
    struct sim_mirror_actor *a = arg;
    ProtobufCMessage *message = NULL;
    struct kb_arena arena;
    kb_arena_init(&arena, ARENA_BYTES);
    if (response != NULL)
        (void)kc_unpack(&kvorum__restore_response__descriptor, &arena,
                        *(const struct kb_view *)response, ARENA_BYTES, &message);
    const Kvorum__RestoreResponse *rs = (const Kvorum__RestoreResponse *)message;
    if (rs != NULL && rs->message != NULL)
        sim_world_note(a->mirror->world, "restore: %s", rs->message);
    sim_mirror_actor_rest(a, rs != NULL && rs->error == KW_NONE, 200);
    kb_arena_release(&arena);
}

/* Without retention, the restored logs keep the backup's start. */
static void start_restore(struct run *run)
{
    struct sim_tier *t = &run->t;
    Kvorum__RestoreRequest rq = KVORUM__RESTORE_REQUEST__INIT;
    Kvorum__RestoreRequest__Start start = KVORUM__RESTORE_REQUEST__START__INIT;
    Kvorum__RestoreOptions options = KVORUM__RESTORE_OPTIONS__INIT;
    char id[META_BACKUP_ID_SIZE];
    meta_backup_id_format((struct meta_backup_id){t->bootstrap_id, t->restored.sequence}, id);
    options.backup = id;
    options.has_unlimited_retention = options.unlimited_retention = 1;
    options.has_copy_history = options.copy_history = run->copies_history;
    if (t->ending == SIM_TIER_RESTORE_TOPIC) {
        options.topic = kc_str(sim_mirror_topic_name(SIM_MIRROR_EVENTS));
        options.new_name = kc_str(SIM_TIER_NEW_NAME);
        options.has_groups = options.groups = 1;
    }
    start.options = &options;
    start.has_request_id = 1;
    start.request_id = 1;
    rq.action_case = KVORUM__RESTORE_REQUEST__ACTION_START;
    rq.start = &start;
    sim_mirror_actor_call(&run->restorer, SIM_ANY_BROKER, KW_API_KVORUM_RESTORE, &rq,
                          on_restore_response);
}

static void tick_restore(struct run *run)
{
    const struct meta_image *image = sim_mirror_image(run->restorer.side);
    if (image != NULL && meta_restore_last(image) == NULL &&
        sim_mirror_actor_is_due(&run->restorer))
        start_restore(run);
    sim_tier_readers_tick(run->restored_readers);
    sim_tier_group_tick(run->restored_group);
}

/* ---- driving the world ---- */

static void tick(struct run *run)
{
    struct sim_mirror *m = &run->t.m;
    uint64_t ms = ++run->ticks * TICK_MS;
    if (run->op != NULL)
        sim_tier_operator_tick(run->op);
    if (run->brokers != NULL)
        sim_tier_brokers_tick(run->brokers);
    if (run->standby != NULL)
        sim_tier_standby_tick(run->standby);
    if (run->damage != NULL)
        sim_tier_damage_tick(run->damage);
    if (run->behind != NULL)
        sim_tier_behind_tick(run->behind);
    if (run->t.writers != NULL)
        sim_mirror_writers_tick(run->t.writers, m->source_stopped);
    if (!m->source_stopped)
        sim_tier_group_tick(run->group);
    sim_tier_readers_tick(run->readers);
    if (run->restorer.side != NULL)
        tick_restore(run);
    if (sim_mirror_now_ms(m) >= run->bucket_ms)
        disturb_bucket(run);
    for (int i = 0; i < SIDES && run->sides[i] != NULL; i++) {
        struct sim_cluster *c = run->sides[i]->cluster;
        sim_mirror_actor_probe(&run->probers[i], run->ticks);
        for (uint32_t n = 0; n < sim_cluster_nodes(c) && !run->faulty && ms % 200 == 0; n++)
            sim_cluster_start(c, n);
        if (ms % COMPARE_MS == 0)
            sim_cluster_compare(c);
    }
    sim_world_run_for(m->world, TICK_MS);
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
    for (int i = 0; i < SIDES && run->sides[i] != NULL && run->story.out != NULL && !holds(run);
         i++)
        sim_cluster_describe(run->sides[i]->cluster, run->story.out);
    sim_world_note(run->t.m.world, "waited until %s", what);
    return sim_check(run->t.checks, id, holds(run), "not within %d ms: %s", LIMIT_MS, what);
}

static void run_faults(struct run *run, int round, struct sim_cluster *c, uint64_t duration_ms)
{
    run->faults[round] = sim_faults_new(run->t.m.world, c, 100, duration_ms);
    run->faulty = true;
    run->bucket_ms = 0;
    run_for(run, duration_ms);
    run->faulty = false;
    run->t.m.calm = true;
    sim_faults_heal(run->faults[round]);
    heal_bucket(run);
}

/* ---- conditions ---- */

static bool nodes_are_members(struct run *run)
{
    const struct sim_mirror_side *side = bucket_user(run);
    bool all = true;
    for (uint32_t n = 0; n < SIM_MIRROR_NODES; n++)
        all = all && sim_cluster_is_member(side->cluster, n);
    return all;
}

static bool is_settled(struct run *run)
{
    return sim_tier_operator_is_settled(run->op) &&
           (run->brokers == NULL || sim_tier_brokers_are_settled(run->brokers));
}

static bool standby_is_done(struct run *run)
{
    return sim_tier_standby_is_done(run->standby);
}

static bool clients_have_begun(struct run *run)
{
    return sim_mirror_writers_have_ids(run->t.writers) && sim_tier_group_is_through(run->group);
}

static bool clusters_are_whole(struct run *run)
{
    return sim_mirror_side_is_whole(run->sides[0]) &&
           (run->sides[1] == NULL || sim_mirror_side_is_whole(run->sides[1]));
}

static bool transactions_have_ended(struct run *run)
{
    if (!sim_mirror_writers_have_stopped(run->t.writers))
        return false;
    for (uint32_t p = 0; p < SIM_MIRROR_PARTITIONS; p++) {
        const struct sim_tier_log *log = sim_tier_log_now(run->watch, p);
        if (log == NULL || sim_ledger_first_open(&log->ledger, log->ledger.end, -1) != NULL)
            return false;
    }
    return true;
}

/* The check reads many manifests, so it is not made at each tick. */
static bool bucket_has_healed(struct run *run)
{
    return run->damage == NULL || (run->ticks % 20 == 0 && sim_tier_damage_has_healed(run->damage));
}

static bool has_caught_up(struct run *run)
{
    return sim_tier_behind_has_caught_up(run->behind);
}

static bool has_backup(struct run *run)
{
    return sim_tier_operator_backup(run->op) != 0;
}

static bool everything_is_read(struct run *run)
{
    return sim_tier_readers_are_at_end(run->readers);
}

static bool restore_is_done(struct run *run)
{
    const struct meta_image *image = sim_mirror_image(run->restorer.side);
    const struct meta_restore *r = image != NULL ? meta_restore_last(image) : NULL;
    return r != NULL && r->phase == META_RESTORE_DONE;
}

static bool restore_is_read(struct run *run)
{
    return sim_tier_readers_are_at_end(run->restored_readers) &&
           sim_tier_group_is_through(run->restored_group);
}

static bool replicas_end_alike(struct run *run)
{
    struct sim_replica_check *replicas = sim_cluster_replicas(run->t.m.source.cluster);
    for (uint32_t p = 0; p < SIM_MIRROR_LATE; p++) {
        if (!sim_replica_check_ends_alike(replicas, p))
            return false;
    }
    return clusters_are_whole(run);
}

/* ---- clusters ---- */

/* Leaders move only because of faults, so that a move shows whether the bucket has caused it. */
static void adjust_config(void *arg, uint32_t node, struct node_config *config)
{
    const struct node_tier_config *drawn = &((const struct run *)arg)->config;
    config->tier.enabled = true;
    config->tier.task_interval_ms = TASK_INTERVAL_MS;
    config->tier.list_offsets_timeout_ms = SIM_MIRROR_CALL_MS;
    config->tier.object_bytes = drawn->object_bytes;
    config->tier.cache_bytes = drawn->cache_bytes;
    config->tier.follower_skips_tiered = drawn->follower_skips_tiered;
    config->tier.scrub_requests_per_hour = drawn->scrub_requests_per_hour;
    config->tier.scrub_interval_ms = SCRUB_INTERVAL_MS;
    if (((const struct run *)arg)->t.behind)
        config->backup = ((const struct run *)arg)->schedule;
    config->trash_retention_ms = INT64_MAX;
    config->auto_leader_rebalance = false;
}

static void adjust_standby(void *arg, uint32_t node, struct node_config *config)
{
    const struct node_tier_config *drawn = &((const struct run *)arg)->config;
    config->mirror_sync_interval_ms = 500;
    config->tier.enabled = ((const struct run *)arg)->options->seed % 5 != 0;
    config->tier.task_interval_ms = TASK_INTERVAL_MS;
    config->tier.object_bytes = drawn->object_bytes;
    config->tier.cache_bytes = drawn->cache_bytes;
}

static void mix(struct sim_cluster_options *co, bool standby)
{
    if (standby) {
        co->topics_return = true;
        co->adjust = adjust_standby;
        return;
    }
    co->voters = co->nodes;
    co->nodes = SIM_TIER_NODES_MAX;
    co->disks.count = co->disks.count != 0 ? co->disks.count : 2;
}

/* A wiped disk could lose the only copy of a partition with one in-sync replica. */
static void make_side(struct run *run, bool second)
{
    static const char *const hosts[SIDES][SIM_MIRROR_NODES] = {{"source1", "source2", "source3"},
                                                               {"target1", "target2", "target3"}};
    static const struct sim_topics none = {.count = 0};
    struct sim_mirror *m = &run->t.m;
    struct sim_mirror_side *side = second ? &m->target : &m->source;
    struct sim_cluster_options co = {.checks = &side->checks,
                                     .topics = &run->stable_topics,
                                     .compacted = 1U << SIM_MIRROR_KEYED,
                                     .neighbour = m->source.cluster,
                                     .host_prefix = second ? "target" : "source",
                                     .nodes = SIM_MIRROR_NODES,
                                     .disks_keep_data = second || run->t.upset == SIM_TIER_TRASH ||
                                                        run->t.upset == SIM_TIER_UNCLEAN,
                                     .apis = run->options->apis,
                                     .apis_count = run->options->apis_count,
                                     .right_clocks = true,
                                     .adjust = adjust_config,
                                     .adjust_arg = run};
    sim_disks_choose(run->options->seed, &co);
    if (run->t.mixed)
        mix(&co, second);
    run->sides[second] = side;
    sim_story_watch(&run->story, &side->checks);
    side->cluster = sim_cluster_new(m->world, &co);
    side->env = sim_env_kb(sim_world_add_env(m->world, second ? "new-clients" : "clients"));
    side->client = (struct sim_client_options){.topics = &none,
                                               .bootstrap = hosts[second],
                                               .bootstrap_count = SIM_MIRROR_NODES,
                                               .port = SIM_CLUSTER_PORT,
                                               .request_timeout_ms = 1500,
                                               .client_id = "sim"};
    sim_mirror_actor_init(&run->probers[second], m, side);
}

/* ---- the phases ---- */

static bool start(struct run *run)
{
    struct sim_tier *t = &run->t;
    run->watch = sim_tier_watch_new(t);
    if (!await(run, nodes_are_members, SIM_CHECK_LIVE, "the nodes run"))
        return false;
    if (t->mixed)
        run->standby = sim_tier_standby_new(t, run->watch);
    run->op = sim_tier_operator_new(t, run->watch);
    if (!await(run, is_settled, SIM_CHECK_LIVE, "the topics are whole"))
        return false;
    run->t.writers = sim_mirror_writers_new(&t->m, NULL);
    run->readers = sim_tier_readers_new(t, run->watch, &t->m.source, false);
    run->group = sim_tier_group_new(t, run->watch, &t->m.source, false);
    return await(run, clients_have_begun, SIM_CHECK_LIVE, "the clients have begun");
}

static void set_interval(struct run *run, uint64_t interval_ms)
{
    run->schedule.interval_ms = interval_ms;
    for (uint32_t i = 0; i < SIM_MIRROR_NODES; i++) {
        struct node *n = (struct node *)(uintptr_t)sim_mirror_running_node(&run->t.m.source, i);
        if (n != NULL)
            n->config.backup.interval_ms = interval_ms;
    }
}

/* Runs the phase with a slow bucket. Scheduled backups and outages go on while it waits for the
 * backlog to be uploaded and the garbage to be removed. */
static bool fall_behind(struct run *run)
{
    run->behind = sim_tier_behind_new(&run->t, run->watch);
    run_for(run, BEHIND_ROUND_MS / 4);
    set_interval(run, sim_mirror_draw(&run->t.m, 100, 1500));
    run_for(run, BEHIND_ROUND_MS);
    sim_tier_behind_recover(run->behind);
    bool caught_up = await(run, has_caught_up, SIM_CHECK_P48,
                           "the backlog is uploaded, and a removed backup has left the bucket");
    set_interval(run, 0);
    return caught_up;
}

/* In every third run, other data crowds one broker's disks while the bucket has its faults. */
static void crowd(const struct run *run, bool crowded)
{
    const uint64_t seed = run->options->seed;
    if (seed % 3 != 0 || run->t.behind)
        return;
    struct sim_host *host = sim_cluster_host(run->t.m.source.cluster,
                                             (uint32_t)(seed / 3 % SIM_MIRROR_NODES));
    for (uint32_t i = 0; i < sim_host_disks(host); i++) {
        struct sim_disk_settings *disk = sim_disk_settings(sim_host_disk_at(host, i));
        disk->capacity_bytes = crowded ? UINT64_C(1) << 30 : 0;
        disk->foreign_bytes = crowded ? UINT64_C(1) << 40 : 0;
    }
}

/* A corrupt batch that only a lone leader has keeps its followers out of the ISR (rule 2.14). */
static bool is_settled_by_operator(struct run *run)
{
    sim_cluster_accept_tails(run->t.m.source.cluster);
    return is_settled(run);
}

static bool disturb(struct run *run)
{
    struct sim_cluster *c = run->t.m.source.cluster;
    uint64_t elections = sim_cluster_counts(c).elections;
    run->bucket_ms = 0;
    if (run->damages)
        run->damage = sim_tier_damage_new(&run->t, run->watch, run->options->seed);
    crowd(run, true);
    if (!run->t.behind)
        run_for(run, BUCKET_ROUND_MS);
    else if (!fall_behind(run))
        return false;
    crowd(run, false);
    run->t.had_faults = true;
    sim_check(run->t.checks, SIM_CHECK_P49, sim_cluster_counts(c).elections == elections,
              "a leader has changed while only the bucket had faults");
    sim_tier_operator_upset(run->op);
    if (!await(run, is_settled, SIM_CHECK_LIVE, "the unclean election, if any, is over"))
        return false;
    if (run->t.mixed)
        run->brokers = sim_tier_brokers_new(&run->t, FAULT_ROUND_MS * 2 / 3);
    run_faults(run, 0, c, FAULT_ROUND_MS);
    run_for(run, SETTLE_MS);
    if (!await(run, is_settled_by_operator, SIM_CHECK_LIVE, "the topics are whole again"))
        return false;
    sim_cluster_healed(c);
    if (run->t.mixed)
        sim_cluster_healed(run->t.m.target.cluster);
    return await(run, clusters_are_whole, SIM_CHECK_LIVE, "the cluster is whole");
}

static bool read_back(struct run *run)
{
    run->t.m.source_stopped = true;
    if (!await(run, transactions_have_ended, SIM_CHECK_LIVE, "all transactions have ended") ||
        !await(run, bucket_has_healed, SIM_CHECK_P49, "the bucket has healed") ||
        !await(run, has_backup, SIM_CHECK_P50, "a complete backup is done"))
        return false;
    sim_tier_readers_rewind(run->readers);
    if (!await(run, everything_is_read, SIM_CHECK_P49, "everything is read"))
        return false;
    sim_check(run->t.checks, SIM_CHECK_RUN, sim_tier_readers_count(run->readers, true) > 0,
              "nothing was read from the bucket");
    return !run->t.mixed ||
           await(run, standby_is_done, SIM_CHECK_P38, "the standby is promoted and read");
}

static void collect_garbage(struct run *run)
{
    struct sim_tier_objects *objects = sim_tier_watch_objects(run->watch);
    for (uint64_t ms = 0; ms < LIMIT_MS; ms += COMPARE_MS) {
        if (sim_bucket_in_flight(run->t.bucket) == 0 && sim_tier_objects_garbage(objects) == NULL)
            break;
        run_for(run, COMPARE_MS);
    }
    const char *key = sim_tier_objects_garbage(objects);
    sim_check(run->t.checks, SIM_CHECK_P48, key == NULL, "nothing needs %s, and it stays",
              key != NULL ? key : "");
}

/* The restored cluster drops inherited objects from its manifest, and must not delete them. */
static void drop_inheritance(struct run *run)
{
    const struct meta_partition *p = sim_tier_restored_partition(&run->t, run->restorer.side,
                                                                 SIM_MIRROR_EVENTS);
    if (p == NULL || p->leader < 0)
        return;
    struct kw_delete_records_request_partition partition = {.offset = -1};
    struct kw_delete_records_request_topic topic = {
        .name = kw_str_of(p->topic->name), .partitions = &partition, .partitions_count = 1};
    struct kw_delete_records_request rq = {
        .topics = &topic, .topics_count = 1, .timeout_ms = SIM_MIRROR_CALL_MS};
    sim_mirror_actor_call(&run->restorer, p->leader, KW_API_DELETE_RECORDS, &rq, NULL);
    run_for(run, SWEEP_MS);
}

static bool restore(struct run *run)
{
    struct sim_tier *t = &run->t;
    bool whole = t->ending == SIM_TIER_RESTORE_CLUSTER;
    struct sim_mirror_side *side = whole ? &t->m.target : &t->m.source;
    if (!await(run, has_backup, SIM_CHECK_P50, "no backup runs"))
        return false;
    t->restored = *sim_tier_objects_backup(sim_tier_watch_objects(run->watch),
                                           sim_tier_operator_backup(run->op));
    for (uint32_t p = SIM_MIRROR_ADDED + 1; p < SIM_MIRROR_PARTITIONS && !whole; p++)
        t->restored.ranges[p].log = NULL;
    if (whole)
        make_side(run, true);
    if (!await(run, nodes_are_members, SIM_CHECK_LIVE, "the nodes run"))
        return false;
    sim_mirror_actor_init(&run->restorer, &t->m, side);
    run->restorer.next_ms = sim_mirror_now_ms(&t->m) + sim_mirror_draw(&t->m, 0, 2000);
    run->restored_readers = sim_tier_readers_new(t, run->watch, side, true);
    run->restored_group = sim_tier_group_new(t, run->watch, side, true);
    sim_cluster_unheal(side->cluster);
    run_faults(run, 1, side->cluster, RESTORE_ROUND_MS);
    if (!await(run, restore_is_done, SIM_CHECK_P50, "the restore is done"))
        return false;
    sim_cluster_healed(side->cluster);
    sim_client_refresh(run->restorer.client); /* for the leaders' addresses */
    sim_tier_readers_rewind(run->restored_readers);
    if (!await(run, restore_is_read, SIM_CHECK_P50, "the restored topics and offsets are read"))
        return false;
    drop_inheritance(run);
    return true;
}

static void ignore_record(void *arg, uint32_t partition, int64_t offset, struct kb_view value)
{
}

static void judge(struct run *run)
{
    struct sim_cluster *source = run->t.m.source.cluster;
    collect_garbage(run);
    if ((run->t.ending != SIM_TIER_NO_RESTORE && !restore(run)) ||
        !await(run, replicas_end_alike, SIM_CHECK_LIVE, "everything is replicated"))
        return;
    sim_cluster_check_producers(source);
    sim_replica_check_final(sim_cluster_replicas(source), ignore_record, NULL);
    for (int i = 0; i < SIDES && run->sides[i] != NULL; i++) {
        sim_cluster_compare(run->sides[i]->cluster);
        sim_cluster_check_events(run->sides[i]->cluster);
        sim_cluster_check_whole(run->sides[i]->cluster);
    }
}

/* ---- life ---- */

static void make_world(struct run *run)
{
    static const enum sim_tier_ending endings[] = {SIM_TIER_NO_RESTORE, SIM_TIER_RESTORE_TOPIC,
                                                   SIM_TIER_RESTORE_CLUSTER,
                                                   SIM_TIER_RESTORE_CLUSTER};
    struct sim_tier *t = &run->t;
    struct sim_mirror *m = &t->m;
    m->world = sim_world_new(run->options->seed);
    sim_story_begin(&run->story, m->world, run->options);
    kb_prng_init(&m->prng, run->options->seed ^ UINT64_C(0x74696572));
    t->checks = &m->source.checks;
    t->bucket = sim_world_bucket(m->world);
    sim_bucket_settings(t->bucket)->timeout_ms = BUCKET_TIMEOUT_MS;
    t->upset = (enum sim_tier_upset)sim_mirror_draw(m, SIM_TIER_ORDINARY, SIM_TIER_UNCLEAN);
    t->ending = endings[sim_mirror_draw(m, 0, 3)];
    t->mixed = sim_kind_of(run->options->seed) == SIM_KIND_MIXED;
    if (t->mixed) { /* a world has only two clusters */
        t->upset = SIM_TIER_TRASH;
        t->ending = SIM_TIER_RESTORE_TOPIC;
    }
    t->tiered = 1U << SIM_MIRROR_EVENTS | 1U << SIM_MIRROR_ADDED;
    t->tiered |= sim_mirror_one_in(m, 4) ? 0 : 1U << SIM_MIRROR_TRIMMED;
    t->tiered |= t->upset == SIM_TIER_ORDINARY ? 0 : 1U << SIM_MIRROR_LATE;
    m->expires = sim_mirror_one_in(m, 2);
    run->copies_history = sim_mirror_one_in(m, 4);
    run->config.object_bytes = sim_mirror_one_in(m, 2) ? 1024 : 4096;
    run->config.cache_bytes = sim_mirror_one_in(m, 2) ? 64 << 10 : 0;
    run->config.follower_skips_tiered = sim_mirror_one_in(m, 2);
    run->damages = sim_mirror_one_in(m, 2);
    t->behind = sim_kind_of(run->options->seed) == SIM_KIND_BEHIND;
    if (t->behind) {
        m->expires = true;
        run->damages = false;
        run->config.object_bytes = 4096;
        run->schedule.keep = (uint32_t)sim_mirror_draw(m, 1, 2);
        run->schedule.check_bytes = 16 << 10;
    }
    run->config.scrub_requests_per_hour = run->damages ? 3600000 : 36000;
    run->bucket_ms = UINT64_MAX;
    run->stable_topics = sim_mirror_topics;
    run->stable_topics.count--;
    sim_world_note(m->world, "a tiered run: upset %d, ending %d, tiered %#x, expiry %d", t->upset,
                   t->ending, t->tiered, m->expires);
    make_side(run, false);
    if (t->mixed)
        make_side(run, true);
}

static void fill_result(struct run *run, struct sim_result *ret)
{
    sim_result_add_world(ret, run->t.m.world);
    ret->nodes = ret->voters = SIM_MIRROR_NODES;
    for (int i = 0; i < SIDES && run->sides[i] != NULL; i++)
        sim_result_add_cluster(ret, run->sides[i]->cluster);
    for (int round = 0; round < ROUNDS; round++)
        sim_result_add_faults(ret, run->faults[round]);
    if (run->brokers != NULL)
        sim_tier_brokers_count_faults(run->brokers, ret->faults);
    if (run->readers == NULL)
        return;
    sim_mirror_writers_count(run->t.writers, &ret->sent, &ret->acked);
    ret->reads = sim_tier_readers_count(run->readers, false);
    sim_check(run->t.checks, SIM_CHECK_RUN, ret->acked >= ACKED_MIN,
              "only %" PRIu64 " records acknowledged", ret->acked);
}

static void free_world(struct run *run)
{
    (void)sim_client_free(run->restorer.client);
    sim_tier_group_free(run->restored_group);
    sim_tier_group_free(run->group);
    sim_tier_readers_free(run->restored_readers);
    sim_tier_readers_free(run->readers);
    sim_mirror_writers_free(run->t.writers);
    sim_tier_standby_free(run->standby);
    sim_tier_brokers_free(run->brokers);
    sim_tier_operator_free(run->op);
    (void)kb_free(run->damage);
    (void)kb_free(run->behind);
    sim_tier_watch_free(run->watch);
    for (int i = SIDES; i-- > 0;) {
        (void)sim_client_free(run->probers[i].client);
        (void)sim_cluster_free(run->sides[i] != NULL ? run->sides[i]->cluster : NULL);
    }
    (void)sim_world_free(run->t.m.world);
    for (int round = 0; round < ROUNDS; round++)
        (void)sim_faults_free(run->faults[round]);
}

void sim_tier_run(const struct sim_run_options *options, struct sim_result *ret)
{
    struct run run = {.options = options};
    make_world(&run);
    if (start(&run) && disturb(&run) && read_back(&run))
        judge(&run);
    fill_result(&run, ret);
    ret->hash = sim_world_trace_hash(run.t.m.world);
    free_world(&run);
    sim_result_add_checks(ret, &run.t.m.source.checks, "");
    sim_result_add_checks(ret, &run.t.m.target.checks,
                          run.t.mixed ? "in the standby: " : "in the restored cluster: ");
    sim_story_end(&run.story);
}
