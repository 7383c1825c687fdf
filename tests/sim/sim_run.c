#include "tests/sim/sim_run.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "broker/node/partition/partition.h"
#include "broker/node/partition/query.h"
#include "proto/base/assert.h"
#include "proto/base/mem.h"
#include "proto/kafka/messages.h"
#include "replication/log/ranges.h"
#include "tests/sim/sim_auditor.h"
#include "tests/sim/delay/sim_delay_run.h"
#include "tests/sim/groups/sim_hint_run.h"
#include "tests/sim/memory/sim_readers_run.h"
#include "tests/sim/network/sim_copy_run.h"
#include "tests/sim/network/sim_outage_run.h"
#include "tests/sim/outlier/sim_defaults_run.h"
#include "tests/sim/outlier/sim_outlier_run.h"
#include "tests/sim/disks/sim_removal_run.h"
#include "tests/sim/disks/sim_cluster_disks.h"
#include "tests/sim/sim_consumer.h"
#include "tests/sim/sim_group_run.h"
#include "tests/sim/sim_impostor.h"
#include "tests/sim/sim_kind.h"
#include "tests/sim/sim_life.h"
#include "tests/sim/sim_session_check.h"
#include "tests/sim/recovery/sim_majority.h"
#include "tests/sim/mirror/sim_mirror_run.h"
#include "tests/sim/schemas/sim_schemas_run.h"
#include "tests/sim/tier/sim_tier_run.h"
#include "tests/sim/sim_kafkajs.h"
#include "tests/sim/sim_producer.h"
#include "tests/sim/sim_result.h"
#include "tests/sim/sim_upgrade.h"
#include "tests/sim/sim_workloads.h"

#define RUN_START_LIMIT_MS 20000
#define RUN_WORK_MS 20000
#define RUN_HEAL_LIMIT_MS 40000
#define RUN_SETTLE_MS 3000
#define RUN_MORE_LIMIT_MS 20000
#define RUN_READ_LIMIT_MS 20000
#define RUN_COMPARE_MS 1000
#define RUN_ACKED_MIN 300
#define RUN_FAULTS_MIN 4
#define RUN_VIRTUAL_MS_MIN 20000
#define RUN_PRODUCERS 4
#define RUN_REPLICAS 3
#define RUN_RENEWS_EVERY 25 /* batches of an idempotent producer, on average */
#define RUN_AUDIT_LIMIT_MS 1000
#define RUN_FORGETS_EVERY 8         /* seeds without groups, on average */
#define RUN_PRODUCERS_KEPT_MS 35000 /* longer than anybody tries to send one batch */
#define RUN_PIPELINE 3

struct run {
    const struct sim_run_options *options;
    struct sim_story story;
    struct sim_checks checks;
    struct sim_world *world;
    struct sim_topics topics;
    uint32_t partitions;
    struct sim_cluster *cluster;
    struct sim_history *history;
    struct sim_faults *faults;
    struct sim_upgrade upgrade;
    struct sim_workloads *workloads;
    struct sim_majority *majority;
    struct sim_env *clients[2];
    struct sim_client *admin;
    uint32_t nodes, voters;
    bool asking;
    uint64_t created; /* topics, as a mask */
    struct sim_producer *producers[RUN_PRODUCERS];
    struct sim_kafkajs *kafkajs;
    bool is_calm; /* the faults ended long ago */
    struct sim_consumer *consumers[2];
    bool writing[SIM_CLUSTER_NODES_MAX + 1]; /* asks this broker to change a topic's config */
    uint32_t writes;
    uint64_t producers_kept_ms; /* 0: for ever */
    uint64_t forgotten;         /* producers that went on nevertheless */
    struct sim_audit_check *audit;
    struct sim_auditor *auditor;
    struct sim_session_check *sessions;
    struct sim_life *life; /* what is deleted, expires and is compacted */
    const char *reader;    /* the final reader whose records come in */
    int64_t *ends;         /* per partition: where its log ends, and nothing comes behind it */
    const char *bootstrap[SIM_CLUSTER_NODES_MAX];
    size_t bootstrap_count;
};

static struct sim_client_options client_options(struct run *run)
{
    return (struct sim_client_options){.topics = &run->topics,
                                       .bootstrap = run->bootstrap,
                                       .bootstrap_count = run->bootstrap_count,
                                       .port = SIM_CLUSTER_PORT,
                                       .request_timeout_ms = 3000,
                                       .client_id = "sim"};
}

static void adjust_config(void *arg, uint32_t node, struct node_config *config)
{
    struct run *run = arg;
    sim_upgrade_adjust(&run->upgrade, node, config);
    sim_workloads_configure(run->workloads, config);
}

/* ---- the admin: makes the topics, watches their ISRs ---- */

static void take_created(void *arg, const void *response)
{
    struct run *run = arg;
    const struct kw_create_topics_response *rs = response;
    run->asking = false;
    for (int32_t i = 0; rs != NULL && i < rs->topics_count; i++) {
        int16_t error = rs->topics[i].error_code;
        for (uint32_t t = 0; t < run->topics.count; t++) {
            if (kw_str_is(rs->topics[i].name, run->topics.topic[t].name) &&
                (error == KW_NONE || error == KW_TOPIC_ALREADY_EXISTS))
                run->created |= UINT64_C(1) << t;
        }
    }
}

static void ask_to_create(struct run *run)
{
    struct kw_create_topics_request rq;
    struct kw_create_topics_request_topic topics[8] = {0};
    if (run->asking)
        return;
    kw_create_topics_request_init(&rq);
    rq.timeout_ms = 2000;
    rq.topics = topics;
    for (uint32_t t = 0; t < run->topics.count; t++) {
        if ((run->created & UINT64_C(1) << t) != 0)
            continue;
        struct kw_create_topics_request_topic *topic = &topics[rq.topics_count++];
        topic->name = kw_str_of(run->topics.topic[t].name);
        topic->num_partitions = run->topics.topic[t].partitions;
        topic->replication_factor = RUN_REPLICAS;
        topic->configs = sim_life_configs(run->life, t, &topic->configs_count);
    }
    run->asking = true;
    sim_client_call(run->admin, SIM_ANY_BROKER, KW_API_CREATE_TOPICS, &rq, take_created, run);
}

static bool isrs_full(struct run *run)
{
    for (uint32_t p = 0; p < run->partitions; p++) {
        const struct sim_partition_view *v = sim_client_partition(run->admin, p);
        if (v->leader < 0 || v->isr_count != RUN_REPLICAS)
            return false;
    }
    return true;
}

/* One whose disk has failed is about to leave, and will then be started again. */
static bool nodes_running(struct run *run)
{
    for (uint32_t i = 0; i < sim_cluster_nodes(run->cluster); i++) {
        if (!sim_cluster_is_member(run->cluster, i) || !sim_cluster_disks_work(run->cluster, i))
            return false;
    }
    return true;
}

/* ---- setting up ---- */

/* Three nodes mostly; five voters, or three voters and two brokers, in every sixth seed each. */
void sim_run_draw_shape(uint64_t seed, struct sim_cluster_options *ret)
{
    struct kb_prng prng;
    kb_prng_init(&prng, seed ^ UINT64_C(0x5a5a5a5a5a5a5a5a));
    uint64_t shape = kb_prng_range(&prng, 0, 5);
    ret->nodes = shape < 2 ? 5 : 3;
    ret->voters = shape == 0 ? 5 : 3;
}

/* Brokers forget producers that are silent, in some runs; chance of its own. */
static uint64_t draw_producers_kept_ms(uint64_t seed)
{
    struct kb_prng prng;
    kb_prng_init(&prng, seed ^ UINT64_C(0x666f7267));
    bool forgets = kb_prng_range(&prng, 0, RUN_FORGETS_EVERY - 1) == 0;
    return forgets && !sim_groups_wanted(seed) ? RUN_PRODUCERS_KEPT_MS : 0;
}

/* In half of the runs that forget ids, they are evicted. */
static bool draw_evicts(uint64_t seed)
{
    struct kb_prng prng;
    kb_prng_init(&prng, seed ^ UINT64_C(0x65766963));
    return kb_prng_range(&prng, 0, 1) == 0;
}

static void make_world(struct run *run)
{
    static const char *const hosts[] = {"node1", "node2", "node3", "node4", "node5"};
    struct kb_prng *prng;
    run->world = sim_world_new(run->options->seed);
    sim_story_begin(&run->story, run->world, run->options);
    sim_story_watch(&run->story, &run->checks);
    prng = sim_world_prng(run->world);
    run->topics = (struct sim_topics){.topic = {{"orders", 1}, {"audit", 1}}, .count = 2};
    run->topics.topic[0].partitions = (int32_t)kb_prng_range(prng, 1, 3);
    if (sim_disks_wanted(run->options->seed)) /* so that each disk has some */
        run->topics.topic[0].partitions += 2;
    run->partitions = sim_topics_partitions(&run->topics);
    memcpy(run->bootstrap, hosts, sizeof(hosts));
    struct sim_cluster_options co = {.checks = &run->checks,
                                     .topics = &run->topics,
                                     .apis = run->options->apis,
                                     .apis_count = run->options->apis_count};
    sim_run_draw_shape(run->options->seed, &co);
    sim_disks_choose(run->options->seed, &co);
    sim_upgrade_init(&run->upgrade, run->options->seed);
    run->workloads = sim_workloads_new(run->options->seed, &co);
    run->upgrade.upgrades &= !sim_workloads_change_voters(run->workloads);
    co.adjust = adjust_config;
    co.adjust_arg = run;
    run->life = sim_life_new(run->options->seed, &run->checks, &run->topics);
    co.starts = sim_life_starts(run->life);
    co.producers_kept_ms = run->producers_kept_ms = draw_producers_kept_ms(run->options->seed);
    co.evicts = draw_evicts(run->options->seed);
    co.small_buffers = run->options->seed % 7 < 3;
    co.default_timeouts = run->options->seed % 13 < 4;
    co.right_clocks = sim_life_right_clocks(run->life) || co.offsets_retention_ms != 0;
    run->nodes = co.nodes;
    run->voters = co.voters;
    run->bootstrap_count = co.nodes - co.controllers_only;
    run->cluster = sim_cluster_new(run->world, &co);
    run->clients[0] = sim_world_add_env(run->world, "client1");
    run->clients[1] = sim_world_add_env(run->world, "client2");
    run->history = sim_history_new(&run->checks, run->partitions);
    run->audit = sim_audit_check_new(&run->checks);
    struct sim_client_options options = client_options(run);
    run->admin = sim_client_new(sim_env_kb(run->clients[0]), &options);
    struct sim_workloads_options wo = {.world = run->world,
                                       .cluster = run->cluster,
                                       .checks = &run->checks,
                                       .client = options,
                                       .life = run->life};
    sim_workloads_begin(run->workloads, &wo);
}

/* Tell the checkers who holds what. */
static void assign(struct run *run)
{
    for (uint32_t p = 0; p < run->partitions; p++)
        sim_replica_check_assign(sim_cluster_replicas(run->cluster), p,
                                 sim_client_partition(run->admin, p)->replicas);
}

static bool start(struct run *run)
{
    uint64_t all = (UINT64_C(1) << run->topics.count) - 1;
    for (uint64_t ms = 0; ms < RUN_START_LIMIT_MS; ms += 100) {
        if (run->created == all && nodes_running(run) && isrs_full(run) &&
            sim_workloads_step(run->workloads, SIM_PHASE_IS_PREPARED)) {
            assign(run);
            return true;
        }
        if (run->created != all)
            ask_to_create(run);
        else
            sim_client_refresh(run->admin);
        sim_world_run_for(run->world, 100);
    }
    return sim_check(&run->checks, SIM_CHECK_LIVE, false,
                     "no cluster with topics after %d ms (running %d, created %llx)",
                     RUN_START_LIMIT_MS, nodes_running(run), (unsigned long long)run->created);
}

/* ---- clients at work ---- */

static void on_ack(void *arg, const struct sim_ack *ack)
{
    struct run *run = arg;
    if (ack->acks == 1 &&
        !sim_cluster_leads(run->cluster, ack->partition, ack->broker, ack->leader_epoch))
        return; /* a change of leader may have dropped it while the answer was on its way */
    sim_replica_check_ack(sim_cluster_replicas(run->cluster), ack->partition, ack->first_offset,
                          ack->last_offset, ack->acks, ack->batch);
}

/* R18, and R7: what a client is told of an id is committed. */
static void on_identity(void *arg, int64_t producer_id, int16_t producer_epoch)
{
    struct run *run = arg;
    int64_t given = sim_metadata_check_producer_ids(sim_cluster_metadata(run->cluster));
    sim_history_identity(run->history, producer_id);
    sim_check(&run->checks, SIM_CHECK_R18, producer_id < given && producer_epoch == 0,
              "a client is given producer id %lld epoch %d, and ids below %lld are committed",
              (long long)producer_id, producer_epoch, (long long)given);
}

static bool must_accept(void *arg, uint32_t partition, int32_t broker, int32_t leader_epoch)
{
    struct run *run = arg;
    return run->is_calm && sim_cluster_leads(run->cluster, partition, broker, leader_epoch);
}

struct reader_arg {
    struct run *run;
    uint32_t number;
};

static void on_record(void *arg, uint32_t partition, int64_t offset, struct kb_view value)
{
    struct reader_arg *r = arg;
    sim_history_read(r->run->history, r->number, partition, offset, value);
}

static void start_clients(struct run *run, struct reader_arg *readers)
{
    static const struct {
        int16_t acks;
        bool idempotent;
        uint32_t client;
    } kinds[RUN_PRODUCERS] = {{-1, true, 0}, {-1, true, 1}, {1, false, 1}, {0, false, 0}};
    for (uint32_t i = 0; i < RUN_PRODUCERS; i++) {
        struct sim_producer_options po = {.client = client_options(run),
                                          .history = run->history,
                                          .checks = &run->checks,
                                          .number = i,
                                          .acks = kinds[i].acks,
                                          .idempotent = kinds[i].idempotent,
                                          .interval_ms_min = 20,
                                          .interval_ms_max = 120,
                                          .records_max = 3,
                                          .renews_every = RUN_RENEWS_EVERY,
                                          .on_identity = on_identity,
                                          .on_ack = on_ack,
                                          .on_ack_arg = run};
        if (!kinds[i].idempotent)
            po.interval_ms_max *= 4;
        run->producers[i] = sim_producer_new(sim_env_kb(run->clients[kinds[i].client]), &po);
    }
    const struct sim_kafkajs_options ko = {.client = client_options(run),
                                           .history = run->history,
                                           .checks = &run->checks,
                                           .number = RUN_PRODUCERS,
                                           .must_accept = must_accept,
                                           .arg = run};
    run->kafkajs = sim_kafkajs_new(sim_env_kb(run->clients[1]), &ko);
    for (uint32_t i = 0; i < 2; i++) {
        readers[i] = (struct reader_arg){run, i + 1};
        struct sim_consumer_options co = {.client = client_options(run),
                                          .checks = &run->checks,
                                          .number = i + 1,
                                          .max_wait_ms = 200,
                                          .starts = sim_life_starts(run->life),
                                          .on_record = on_record,
                                          .arg = &readers[i]};
        run->consumers[i] = sim_consumer_new(sim_env_kb(run->clients[i]), &co);
    }
}

static struct kb_uuid any_topic(void *arg, uint64_t chance)
{
    return sim_cluster_any_topic(((struct run *)arg)->cluster, chance);
}

static void look(void *arg, int32_t broker, const struct kb_uuid *topic_id, int32_t partition,
                 struct sim_audit_view *ret)
{
    struct run *run = arg;
    struct log_ranges ranges = {0};
    sim_cluster_look(run->cluster, (uint32_t)broker - 1, topic_id, partition, ret);
    if (ret->open) {
        struct node *n = sim_cluster_node(run->cluster, (uint32_t)broker - 1);
        const struct log *log = node_partition_log(node_partition_find(n, topic_id, partition));
        for (struct log_range r = {0}; log_range_next(log, r.to, &r);)
            log_ranges_add(&ranges, &r);
    }
    sim_audit_check_ranges(run->audit, ranges);
}

/* It asks with the client that made the topics, which has nothing else to do. */
static void start_auditor(struct run *run)
{
    struct sim_auditor_options ao = {.client = run->admin,
                                     .topics = &run->topics,
                                     .check = run->audit,
                                     .brokers = (int32_t)sim_cluster_brokers(run->cluster),
                                     .any_topic = any_topic,
                                     .look = look,
                                     .arg = run};
    sim_client_set_timeout(run->admin, RUN_AUDIT_LIMIT_MS);
    run->auditor = sim_auditor_new(&ao);
    struct sim_client_options options = client_options(run);
    run->sessions = sim_session_check_new(sim_env_kb(run->clients[0]), &options, ao.brokers,
                                          &run->checks);
}

static void on_scanned(void *arg, uint32_t partition, int64_t offset, int32_t epoch,
                       int64_t timestamp)
{
    sim_audit_check_record(((struct run *)arg)->audit, partition, offset, epoch, timestamp);
}

static void work(struct run *run)
{
    start_auditor(run);
    (void)sim_workloads_step(run->workloads, SIM_PHASE_START);
    run->faults = sim_faults_new(run->world, run->cluster, 500, RUN_WORK_MS);
    for (uint64_t ms = 0; ms < RUN_WORK_MS; ms += RUN_COMPARE_MS) {
        sim_world_run_for(run->world, RUN_COMPARE_MS);
        sim_cluster_compare(run->cluster);
        (void)sim_workloads_step(run->workloads, SIM_PHASE_TICK);
        sim_upgrade_tick(&run->upgrade, run->admin);
    }
}

/* ---- the end ---- */

static bool producers_idle(struct run *run)
{
    for (uint32_t i = 0; i < RUN_PRODUCERS; i++) {
        if (!sim_producer_is_idle(run->producers[i]))
            return false;
    }
    return sim_kafkajs_is_idle(run->kafkajs);
}

/* Durable logs end alike, and both consumers are there. */
static bool all_caught_up(struct run *run)
{
    struct sim_replica_check *replicas = sim_cluster_replicas(run->cluster);
    for (uint32_t p = 0; p < run->partitions; p++) {
        int64_t end = sim_replica_check_first_end(replicas, p);
        if (!sim_replica_check_ends_alike(replicas, p))
            return false;
        for (uint32_t i = 0; i < 2; i++) {
            if (sim_consumer_position(run->consumers[i], p) != end)
                return false;
        }
    }
    return true;
}

/* ---- a write that the quorum must commit (R14) ---- */

static void take_written(void *arg, const void *response)
{
    *(bool *)arg = false;
}

/* Each broker is asked, for any of them may take its time to find the controller. */
static void ask_to_write(struct run *run)
{
    struct kw_incremental_alter_configs_request rq;
    struct kw_incremental_alter_configs_request_resource resource = {
        .resource_type = 2, .resource_name = kw_str_of(run->topics.topic[0].name)};
    struct kw_incremental_alter_configs_request_config config = {.name = kw_str_of("retention.ms")};
    kw_incremental_alter_configs_request_init(&rq);
    rq.resources = &resource;
    rq.resources_count = 1;
    resource.configs = &config;
    resource.configs_count = 1;
    for (uint32_t i = 1; i <= sim_cluster_brokers(run->cluster); i++) {
        char value[24];
        if (run->writing[i])
            continue;
        (void)snprintf(value, sizeof(value), "%u", 604800000U + ++run->writes);
        config.value = kw_str_of(value);
        run->writing[i] = true;
        sim_client_call(run->admin, (int32_t)i, KW_API_INCREMENTAL_ALTER_CONFIGS, &rq, take_written,
                        &run->writing[i]);
    }
}

/* What a run must have shown. */
static bool did_enough(const struct run *run)
{
    return sim_history_acked(run->history) >= RUN_ACKED_MIN &&
           sim_workloads_step(run->workloads, SIM_PHASE_HAS_DONE_ENOUGH);
}

/* Faults that left clients little time are over: clients go on until the run has shown something.
 */
static void work_more(struct run *run)
{
    for (uint64_t ms = 0; ms < RUN_MORE_LIMIT_MS && !did_enough(run); ms += 200) {
        for (uint32_t i = 0; i < sim_cluster_nodes(run->cluster); i++)
            sim_cluster_start(run->cluster, i);
        if (sim_cluster_heal(run->cluster)->quorum_us == 0)
            ask_to_write(run);
        sim_world_run_for(run->world, 200);
    }
}

/* Faults off: within a bounded time everything is whole, and one more record per partition is
 * acknowledged (R14, P21). */
static bool heal(struct run *run)
{
    bool pushed = false;
    (void)sim_workloads_step(run->workloads, SIM_PHASE_BEFORE_HEAL);
    sim_faults_heal(run->faults);
    sim_cluster_healed(run->cluster);
    (void)sim_workloads_step(run->workloads, SIM_PHASE_HEAL);
    work_more(run); /* members come and go until then */
    (void)sim_workloads_step(run->workloads, SIM_PHASE_STOP);
    for (uint32_t i = 0; i < RUN_PRODUCERS; i++)
        sim_producer_stop(run->producers[i]);
    sim_kafkajs_stop(run->kafkajs);
    for (uint64_t ms = 0; ms < RUN_HEAL_LIMIT_MS; ms += 200) {
        for (uint32_t i = 0; i < sim_cluster_nodes(run->cluster); i++)
            sim_cluster_start(run->cluster, i);
        if (sim_cluster_heal(run->cluster)->quorum_us == 0)
            ask_to_write(run);
        if (nodes_running(run) && isrs_full(run) && producers_idle(run) &&
            sim_cluster_heal(run->cluster)->quorum_us != 0) {
            if (pushed && all_caught_up(run) &&
                sim_workloads_step(run->workloads, SIM_PHASE_IS_WHOLE))
                return sim_check(&run->checks, SIM_CHECK_LIVE, true, "healed");
            for (uint32_t p = 0; p < run->partitions && !pushed; p++)
                sim_producer_push(run->producers[0], p);
            pushed = true;
        }
        sim_client_refresh(run->admin);
        sim_world_run_for(run->world, 200);
    }
    if (run->options->story != NULL) {
        sim_cluster_describe(run->cluster, run->options->story);
        sim_workloads_describe(run->workloads, run->options->story);
    }
    return sim_check(&run->checks, SIM_CHECK_LIVE, false,
                     "not whole %d ms after healing: running %d, isrs full %d, producers idle %d, "
                     "replicas and readers at the end %d, workloads %d",
                     RUN_HEAL_LIMIT_MS, nodes_running(run), isrs_full(run), producers_idle(run),
                     all_caught_up(run), sim_workloads_step(run->workloads, SIM_PHASE_IS_WHOLE));
}

static void on_final(void *arg, uint32_t partition, int64_t offset, struct kb_view value)
{
    struct run *run = arg;
    sim_history_final(run->history, run->reader, partition, offset, value);
}

static void final_ends(struct run *run, const struct sim_consumer *consumer)
{
    for (uint32_t p = 0; p < run->partitions; p++) {
        if (consumer != NULL)
            sim_history_final_start(run->history, p, sim_consumer_began(consumer, p));
        int64_t end = consumer != NULL
                          ? sim_consumer_position(consumer, p)
                          : sim_replica_check_first_end(sim_cluster_replicas(run->cluster), p);
        sim_history_final_end(run->history, run->reader, p, end);
    }
}

/* A new consumer reads everything from offset 0, to the ends of before: a replica whose turned bit
 * it finds (10.4) copies its log anew meanwhile, and ends early until it has done so (seed 11628).
 */
static void read_all(struct run *run, const char *name)
{
    struct sim_env *env = sim_world_add_env(run->world, name);
    struct sim_consumer_options co = {.client = client_options(run),
                                      .checks = &run->checks,
                                      .number = 9,
                                      .max_wait_ms = 50,
                                      .starts = sim_life_starts(run->life),
                                      .on_record = on_final,
                                      .arg = run};
    struct sim_consumer *consumer = sim_consumer_new(sim_env_kb(env), &co);
    bool done = false;
    run->reader = name;
    for (uint64_t ms = 0; ms < RUN_READ_LIMIT_MS && !done; ms += 50) {
        sim_world_run_for(run->world, 50);
        done = true;
        for (uint32_t p = 0; p < run->partitions; p++)
            done = done && sim_consumer_position(consumer, p) >= run->ends[p];
    }
    sim_check(&run->checks, SIM_CHECK_LIVE, done, "%s has not read everything in %d ms", name,
              RUN_READ_LIMIT_MS);
    final_ends(run, consumer);
    (void)sim_consumer_free(consumer);
}

/* A producer that was silent until nobody knows it goes on where it was, with several batches under
 * way. */
static void outlast_producers(struct run *run)
{
    struct sim_producer *producer = run->producers[0];
    if (run->producers_kept_ms == 0)
        return;
    (void)sim_workloads_step(run->workloads, SIM_PHASE_BEFORE_EXPIRY);
    sim_world_run_for(run->world, run->producers_kept_ms + RUN_COMPARE_MS);
    (void)sim_workloads_step(run->workloads, SIM_PHASE_AFTER_EXPIRY);
    run->is_calm = true;
    sim_kafkajs_send_to_all(run->kafkajs);
    for (uint32_t i = 0; i < RUN_PIPELINE * run->partitions; i++)
        sim_producer_push(producer, i % run->partitions);
    for (uint64_t ms = 0; ms < RUN_READ_LIMIT_MS && !producers_idle(run); ms += 50)
        sim_world_run_for(run->world, 50);
    if (sim_check(&run->checks, SIM_CHECK_LIVE, producers_idle(run),
                  "a producer that was forgotten does not go on in %d ms", RUN_READ_LIMIT_MS))
        run->forgotten++;
}

/* What was given up by its producer may still be on its way: let it arrive before anybody counts.
 */
static void settle(struct run *run)
{
    sim_auditor_stop(run->auditor);
    run->sessions = sim_session_check_free(run->sessions);
    outlast_producers(run);
    for (uint32_t i = 0; i < RUN_PRODUCERS; i++)
        run->producers[i] = sim_producer_free(run->producers[i]);
    run->kafkajs = sim_kafkajs_free(run->kafkajs);
    sim_world_run_for(run->world, RUN_SETTLE_MS);
    for (uint64_t ms = 0; ms < RUN_SETTLE_MS && !all_caught_up(run); ms += 100)
        sim_world_run_for(run->world, 100);
    sim_check(&run->checks, SIM_CHECK_LIVE, all_caught_up(run),
              "replicas or readers fall behind without producers");
    run->ends = kb_new_array(int64_t, run->partitions);
    for (uint32_t p = 0; p < run->partitions; p++)
        run->ends[p] = sim_replica_check_first_end(sim_cluster_replicas(run->cluster), p);
}

static bool is_whole(struct run *run)
{
    return sim_cluster_heal(run->cluster)->was_whole && all_caught_up(run);
}

/* What readers found damaged has been copied again before disks are compared. */
static void await_copies(struct run *run)
{
    for (uint64_t ms = 0; ms < RUN_SETTLE_MS && !is_whole(run); ms += 50)
        sim_world_run_for(run->world, 50);
    sim_check(&run->checks, SIM_CHECK_LIVE, is_whole(run),
              "replicas are not whole %d ms after everything was read", RUN_SETTLE_MS);
}

static void judge(struct run *run)
{
    (void)sim_workloads_step(run->workloads, SIM_PHASE_FINISH);
    settle(run);
    (void)sim_workloads_step(run->workloads, SIM_PHASE_CHECK);
    read_all(run, "reader1");
    read_all(run, "reader2");
    await_copies(run);
    sim_cluster_compare(run->cluster);
    sim_cluster_check_producers(run->cluster);
    sim_cluster_check_events(run->cluster);
    sim_cluster_check_whole(run->cluster);
    (void)sim_workloads_step(run->workloads, SIM_PHASE_CHECK_DISKS);
    run->reader = "the first replica's disk";
    sim_replica_check_on_scan(sim_cluster_replicas(run->cluster), on_scanned, run);
    sim_replica_check_final(sim_cluster_replicas(run->cluster), on_final, run);
    final_ends(run, NULL);
    for (uint32_t p = 0; p < run->partitions; p++)
        sim_audit_check_end(run->audit, p, run->ends[p]);
    sim_audit_check_final(run->audit);
    sim_history_judge(run->history);
    sim_upgrade_check(&run->upgrade, run->world, run->cluster, run->admin, &run->checks);
    sim_impostor_try(run->world, run->cluster, &run->checks);
    (void)sim_workloads_step(run->workloads, SIM_PHASE_CHECK_LAST);
    uint64_t acked = sim_history_acked(run->history);
    const struct sim_faults *f = run->faults;
    sim_check(&run->checks, SIM_CHECK_RUN, acked >= RUN_ACKED_MIN, "only %llu records acknowledged",
              (unsigned long long)acked);
    uint64_t virtual_ms = sim_world_now_us(run->world) / 1000;
    sim_check(&run->checks, SIM_CHECK_RUN, virtual_ms >= RUN_VIRTUAL_MS_MIN, "only %llu ms",
              (unsigned long long)virtual_ms);
    sim_check(&run->checks, SIM_CHECK_RUN,
              sim_faults_total(f) >= RUN_FAULTS_MIN && sim_faults_count(f, SIM_FAULT_POWER) > 0,
              "only %llu faults", (unsigned long long)sim_faults_total(f));
}

static void end_clients(struct run *run)
{
    for (uint32_t i = 0; i < RUN_PRODUCERS; i++)
        run->producers[i] = sim_producer_free(run->producers[i]);
    run->kafkajs = sim_kafkajs_free(run->kafkajs);
    for (uint32_t i = 0; i < 2; i++)
        run->consumers[i] = sim_consumer_free(run->consumers[i]);
    run->sessions = sim_session_check_free(run->sessions);
    run->auditor = sim_auditor_free(run->auditor);
    run->admin = sim_client_free(run->admin);
    (void)sim_workloads_step(run->workloads, SIM_PHASE_END);
}

static void lose_majority(struct run *run)
{
    const struct sim_majority_options options = {.world = run->world,
                                                 .cluster = run->cluster,
                                                 .checks = &run->checks,
                                                 .starts = sim_life_starts(run->life),
                                                 .client = client_options(run),
                                                 .story = run->options->story};
    if (sim_checks_failures(&run->checks) == 0)
        run->majority = sim_majority_run(&options);
}

static void fill_result(struct run *run, struct sim_result *ret)
{
    sim_result_add_world(ret, run->world);
    sim_result_add_cluster(ret, run->cluster);
    sim_result_add_faults(ret, run->faults);
    ret->sent = sim_history_sent(run->history);
    ret->acked = sim_history_acked(run->history);
    ret->reads = sim_history_reads(run->history);
    ret->nodes = run->nodes;
    ret->voters = run->voters;
    ret->faults[SIM_FAULT_REMADE] = sim_life_remade(run->life);
    ret->faults[SIM_FAULT_FORGOTTEN] = run->forgotten;
    sim_workloads_count_faults(run->workloads, ret->faults);
}

static uint64_t cpu_ms(void)
{
    struct timespec t;
    (void)clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &t);
    return (uint64_t)t.tv_sec * 1000 + (uint64_t)t.tv_nsec / 1000000;
}

static void run_one_cluster(const struct sim_run_options *options, struct sim_result *ret)
{
    struct run run = {.options = options};
    struct reader_arg readers[2];
    make_world(&run);
    if (start(&run)) {
        start_clients(&run, readers);
        work(&run);
        if (heal(&run))
            judge(&run);
    }
    end_clients(&run);
    fill_result(&run, ret);
    lose_majority(&run);
    ret->faults[SIM_FAULT_MAJORITY] = sim_cluster_is_recovered(run.cluster);
    ret->hash = sim_world_trace_hash(run.world);
    run.cluster = sim_cluster_free(run.cluster);
    run.history = sim_history_free(run.history);
    run.audit = sim_audit_check_free(run.audit);
    run.world = sim_world_free(run.world);
    run.faults = sim_faults_free(run.faults);
    run.majority = sim_majority_free(run.majority);
    run.workloads = sim_workloads_free(run.workloads);
    run.life = sim_life_free(run.life);
    free(run.ends);
    sim_result_add_checks(ret, &run.checks, "");
    sim_story_end(&run.story);
}

void sim_run(const struct sim_run_options *options, struct sim_result *ret)
{
    static void (*const runs[SIM_KINDS])(const struct sim_run_options *, struct sim_result *) = {
        [SIM_KIND_REVERSAL] = sim_reverse_run,  [SIM_KIND_SCHEMAS] = sim_schemas_run,
        [SIM_KIND_REMOVAL] = sim_removal_run,   [SIM_KIND_DELAY] = sim_delay_run,
        [SIM_KIND_MIXED] = sim_tier_run,        [SIM_KIND_TIER] = sim_tier_run,
        [SIM_KIND_MIRROR] = sim_mirror_run,     [SIM_KIND_OUTLIER] = sim_outlier_run,
        [SIM_KIND_DEFAULTS] = sim_defaults_run, [SIM_KIND_ONE_CLUSTER] = run_one_cluster,
        [SIM_KIND_HINTS] = sim_hint_run,        [SIM_KIND_OUTAGE] = sim_outage_run,
        [SIM_KIND_READERS] = sim_readers_run,   [SIM_KIND_BEHIND] = sim_tier_run,
        [SIM_KIND_COPY] = sim_copy_run};
    uint64_t cpu_start = cpu_ms();
    memset(ret, 0, sizeof(*ret));
    ret->seed = options->seed;
    runs[sim_kind_of(options->seed)](options, ret);
    ret->cpu_ms = cpu_ms() - cpu_start;
}
