/* Topics that acknowledge from page caches (flush.messages above 1; rules 4.4 and 4.6). Three whole
 * brokers are hurt at random while an idempotent producer writes with acks=all, a consumer reads,
 * and the topic turns weak and strong. Whatever happens, replicas end alike and writable, and no
 * acknowledged record is lost unless an unclean election is on record. That takes more than one
 * power cut. KVORUM_WEAK_SEEDS=A..B walks other seeds. */
#include <stdlib.h>

#include "broker/node/base/state.h"
#include "tests/sim/sim_consumer.h"
#include "tests/sim/sim_producer.h"
#include "tests/unit/node/scenario.h"

enum { NODES = 3, STEPS = 14, SEEDS = 24, HEAL_MS = 40000, ACKED_MIN = 10 };

#define WEAK "9223372036854775807"

struct walk {
    struct scenario s;
    uint64_t seed;
    struct kb_prng prng;
    uint32_t power_cuts_left;
    struct sim_checks seen; /* by the clients */
    struct sim_history *history;
    struct sim_producer *producer;
    struct sim_consumer *consumer;
};

static void on_read(void *arg, uint32_t partition, int64_t offset, struct kb_view value)
{
    sim_history_read(((struct walk *)arg)->history, 1, partition, offset, value);
}

static void on_final(void *arg, uint32_t partition, int64_t offset, struct kb_view value)
{
    sim_history_final(((struct walk *)arg)->history, "a disk", partition, offset, value);
}

static void walk_begin(struct walk *w, uint64_t seed, uint32_t power_cuts)
{
    *w = (struct walk){.seed = seed, .power_cuts_left = power_cuts};
    struct scenario *s = &w->s;
    kb_prng_init(&w->prng, seed);
    scenario_start(s, seed);
    scenario_set_config(s, "orders", "flush.messages", WEAK);
    if (seed % 2 == 0) /* whoever leaves the ISR is in the ELR */
        scenario_set_config(s, "orders", "min.insync.replicas", "3");
    s->checks.unclean_asked = power_cuts > 1; /* by choosing a weak topic */
    w->history = sim_history_new(&w->seen, 1);
    struct sim_client_options client = {.topics = &s->topics,
                                        .bootstrap = s->bootstrap,
                                        .bootstrap_count = NODES,
                                        .port = SIM_CLUSTER_PORT,
                                        .request_timeout_ms = 3000,
                                        .client_id = "weak"};
    struct sim_producer_options po = {.client = client,
                                      .history = w->history,
                                      .checks = &w->seen,
                                      .acks = -1,
                                      .idempotent = true,
                                      .interval_ms_min = 10,
                                      .interval_ms_max = 100,
                                      .records_max = 3};
    struct sim_consumer_options co = {.client = client,
                                      .checks = &w->seen,
                                      .number = 1,
                                      .max_wait_ms = 200,
                                      .on_record = on_read,
                                      .arg = w};
    w->producer = sim_producer_new(sim_env_kb(s->client_env), &po);
    w->consumer = sim_consumer_new(sim_env_kb(s->client_env), &co);
    scenario_run_for(s, 1000);
}

/* ---- faults ---- */

static void ignore_answer(void *arg, const void *response)
{
}

static void ask_to_flush(struct scenario *s, uint32_t node, const char *messages)
{
    struct kw_incremental_alter_configs_request_config config = {.name = KW_STR("flush.messages"),
                                                                 .value = kw_str_of(messages)};
    struct kw_incremental_alter_configs_request_resource resource = {
        .resource_type = 2, .configs = &config, .configs_count = 1};
    resource.resource_name = KW_STR("orders");
    struct kw_incremental_alter_configs_request rq = {.resources = &resource, .resources_count = 1};
    scenario_ask(s, (int32_t)node + 1, KW_API_INCREMENTAL_ALTER_CONFIGS, &rq, ignore_answer, NULL);
}

static void start_all(struct scenario *s)
{
    for (uint32_t i = 0; i < NODES; i++)
        sim_cluster_start(s->cluster, i);
}

static void step(struct walk *w)
{
    static const char *const flushes[] = {"1", "1", "20", WEAK};
    struct scenario *s = &w->s;
    uint32_t node = (uint32_t)kb_prng_range(&w->prng, 0, NODES - 1);
    switch (kb_prng_range(&w->prng, 0, 10)) {
    case 0:
        sim_cluster_kill(s->cluster, node, false);
        break;
    case 1:
        (void)sim_cluster_stop(s->cluster, node);
        break;
    case 2:
    case 3:
        if (w->power_cuts_left > 0) {
            w->power_cuts_left--;
            sim_cluster_kill(s->cluster, node, true);
        }
        break;
    case 4:
        scenario_isolate(s, node, true);
        break;
    case 5:
        sim_disk_stall(sim_host_disk(sim_cluster_host(s->cluster, node)),
                       kb_prng_range(&w->prng, 100, 5000));
        break;
    case 6:
        ask_to_flush(s, node, flushes[kb_prng_range(&w->prng, 0, 3)]);
        break;
    case 7:
        sim_net_heal_all(s->world);
        break;
    case 8:
        sim_cluster_start(s->cluster, node);
        break;
    default:
        start_all(s);
        break;
    }
    scenario_run_for(s, kb_prng_range(&w->prng, 1, kb_prng_range(&w->prng, 0, 1) ? 2500 : 50));
}

/* ---- the end ---- */

static const struct meta_partition *partition_at(struct scenario *s, uint32_t node)
{
    struct node *n = sim_cluster_node(s->cluster, node);
    return meta_topic_partition(meta_image_topic(n->image, "orders"), 0);
}

static bool is_whole(struct scenario *s)
{
    start_all(s);
    if (!scenario_whole(s))
        return false;
    for (uint32_t i = 0; i < NODES; i++) {
        if (partition_at(s, i)->isr_count != NODES)
            return false;
    }
    return true;
}

static bool turned_strong(struct scenario *s)
{
    struct node *n = sim_cluster_node(s->cluster, 0);
    ask_to_flush(s, 0, "1");
    scenario_run_for(s, 500);
    return meta_topic_strong(n->image, partition_at(s, 0)->topic);
}

static bool is_on_all_disks(struct scenario *s)
{
    return is_whole(s) && !partition_at(s, 0)->unsynced &&
           sim_replica_check_ends_alike(sim_cluster_replicas(s->cluster), 0);
}

static bool produces(struct scenario *s)
{
    return scenario_produce(s, "v") == KW_NONE;
}

static void judge_history(struct walk *w)
{
    struct sim_replica_check *replicas = sim_cluster_replicas(w->s.cluster);
    sim_replica_check_final(replicas, on_final, w);
    sim_history_final_end(w->history, "a disk", 0, sim_replica_check_first_end(replicas, 0));
    sim_history_judge(w->history);
    ck_assert_uint_ge(sim_history_acked(w->history), ACKED_MIN);
}

static void expect_kept(const struct walk *w, const struct sim_checks *checks)
{
    for (int i = 0; i < SIM_CHECK_MAX_; i++)
        ck_assert_msg(checks->check[i].failures == 0, "seed %llu: %s: %s",
                      (unsigned long long)w->seed, sim_check_name((enum sim_check_id)i),
                      checks->check[i].first);
}

/* These checkers ask what the disks hold. */
static void excuse_page_caches(struct scenario *s)
{
    s->checks.check[SIM_CHECK_P4].failures = 0;
    s->checks.check[SIM_CHECK_P13].failures = 0;
}

/* Whether an unclean election is on record. */
static bool walk_end(struct walk *w)
{
    struct scenario *s = &w->s;
    sim_net_heal_all(s->world);
    scenario_run_for(s, 6000); /* stalls and stops end */
    scenario_until(s, is_whole, HEAL_MS, "all replicas are in sync");
    bool unclean = partition_at(s, 0)->last_unclean_epoch >= 0;
    sim_producer_stop(w->producer);
    for (int ms = 0; ms < HEAL_MS && !unclean && !sim_producer_is_idle(w->producer); ms += 100)
        scenario_run_for(s, 100);
    ck_assert_msg(unclean || sim_producer_is_idle(w->producer), "seed %llu: the producer is stuck",
                  (unsigned long long)w->seed);
    w->producer = sim_producer_free(w->producer);
    w->consumer = sim_consumer_free(w->consumer);
    scenario_run_for(s, 1000);
    scenario_until(s, turned_strong, 2000, "the topic is strong");
    if (unclean)
        scenario_until(s, produces, HEAL_MS, "a record is acknowledged");
    scenario_until(s, is_on_all_disks, HEAL_MS, "everything is synced");
    judge_history(w);
    if (unclean)
        s->checks.check[SIM_CHECK_P11].failures = 0; /* the producer goes on behind a gap */
    else
        expect_kept(w, &w->seen);
    excuse_page_caches(s);
    expect_kept(w, &s->checks);
    w->history = sim_history_free(w->history);
    scenario_end(s);
    return unclean;
}

/* How many walks ended with an unclean election. */
static uint32_t walk_seeds(uint32_t power_cuts)
{
    const char *range = getenv("KVORUM_WEAK_SEEDS");
    char *rest = NULL;
    uint64_t first = range != NULL ? strtoull(range, &rest, 10) : 1;
    uint64_t last = range != NULL ? strtoull(rest + strspn(rest, "."), NULL, 10) : SEEDS;
    uint32_t unclean = 0;
    for (uint64_t seed = first; seed <= last; seed++) {
        struct walk w;
        walk_begin(&w, seed, power_cuts);
        for (int i = 0; i < STEPS; i++)
            step(&w);
        unclean += walk_end(&w);
    }
    return unclean;
}

START_TEST(walk__with_one_power_cut_loses_nothing)
{
    ck_assert_uint_eq(walk_seeds(1), 0);
}
END_TEST

START_TEST(walk__with_many_power_cuts_loses_nothing_silently)
{
    (void)walk_seeds(STEPS);
}
END_TEST

START_TEST(power_cut_of_all__is_on_record_and_heals)
{
    struct walk w;
    walk_begin(&w, 1, NODES);
    for (uint32_t i = 0; i < NODES; i++)
        sim_cluster_kill(w.s.cluster, i, true);
    ck_assert(walk_end(&w));
}
END_TEST

/* A member of the ELR is down and has lost its page cache, while the others sync for the topic to
 * be strong. That says nothing of its log: it must not come back as eligible. */
START_TEST(turned_strong__does_not_vouch_for_an_absent_member)
{
    struct scenario s;
    scenario_start(&s, 1);
    scenario_set_config(&s, "orders", "flush.messages", WEAK);
    scenario_set_config(&s, "orders", "min.insync.replicas", "3");
    ck_assert(produces(&s));
    uint32_t absent = scenario_bystander(&s);
    uint32_t damaged = (absent + 1) % NODES;
    uint32_t whole = (absent + 2) % NODES;
    sim_disk_set_crash_mode(sim_host_disk(sim_cluster_host(s.cluster, absent)), SIM_CRASH_DROP);
    sim_cluster_kill(s.cluster, absent, true);
    scenario_run_for(&s, 3000);
    scenario_set_config(&s, "orders", "flush.messages", "1");
    scenario_run_for(&s, 4000);
    sim_cluster_kill(s.cluster, damaged, false);
    sim_cluster_kill(s.cluster, whole, false);
    scenario_run_for(&s, 100);
    struct sim_disk *disk = sim_host_disk(sim_cluster_host(s.cluster, damaged));
    ck_assert_int_eq(sim_disk_remove(disk, SCENARIO_LOG), 0);
    sim_cluster_start(s.cluster, absent);
    sim_cluster_start(s.cluster, damaged);
    scenario_run_for(&s, 15000);
    ck_assert(sim_cluster_is_running(s.cluster, absent));
    ck_assert(scenario_nobody_leads(&s));
    scenario_until(&s, is_on_all_disks, HEAL_MS, "all have the record");
    ck_assert(produces(&s));
    ck_assert_int_eq(s.base_offset, 1);
    excuse_page_caches(&s);
    scenario_end(&s);
}
END_TEST

UNIT_MAIN("node_weak", power_cut_of_all__is_on_record_and_heals,
          turned_strong__does_not_vouch_for_an_absent_member,
          walk__with_one_power_cut_loses_nothing, walk__with_many_power_cuts_loses_nothing_silently)
