/* Unclean elections among whole brokers: what replicas report, and what they keep (2.17, 4.13). */
#include "broker/node/base/notices.h"
#include "broker/node/partition/log_info.h"
#include "broker/node/partition/inspect.h"
#include "broker/node/peer/rpc.h"
#include "replication/log/recover.h"
#include "tests/sim/sim_logs.h"
#include "tests/unit/node/scenario.h"

enum { COMMON = 3, ALL = 9, FILE_CALLS_MAX = 400 };

/* Nodes, from 0. */
static uint32_t winner, loser;

static struct sim_disk *disk_of(struct scenario *s, uint32_t node)
{
    return sim_host_disk(sim_cluster_host(s->cluster, node));
}

static struct node_partition *replica_of(struct scenario *s, uint32_t node)
{
    struct node *n = sim_cluster_node(s->cluster, node);
    return n != NULL ? node_partition_find_named(n, KW_STR("orders"), 0) : NULL;
}

static bool produces(struct scenario *s)
{
    return scenario_produce(s, "value") == KW_NONE;
}

static bool has_leader(struct scenario *s)
{
    return !scenario_nobody_leads(s);
}

static bool winner_has_left(struct scenario *s)
{
    return !sim_cluster_in_isr(s->cluster, 0, winner) && sim_cluster_leader(s->cluster, 0) >= 0;
}

static bool loser_follows(struct scenario *s)
{
    const struct node_partition *p = replica_of(s, loser);
    return node_partition_is_open(p) && node_partition_log_end(p) == COMMON &&
           node_partition_role(p) == REP_FOLLOWER;
}

static void produce(struct scenario *s, int count)
{
    for (int i = 0; i < count; i++) {
        scenario_until(s, produces, 10000, "a record is acknowledged");
        scenario_run_for(s, 20); /* a new segment for each */
    }
}

static void elect(struct scenario *s)
{
    struct kw_elect_leaders_request rq = {
        .election_type = 1, .topic_partitions_count = -1, .timeout_ms = 2000};
    s->checks.unclean_asked = true;
    ck_assert_int_eq(scenario_leader(s), -1); /* the client also learns the live brokers */
    ck_assert(scenario_call(s, (int32_t)winner + 1, KW_API_ELECT_LEADERS, &rq, NULL, NULL));
    scenario_until(s, has_leader, 5000, "the election");
    ck_assert_int_eq(sim_cluster_leader(s->cluster, 0), (int32_t)winner);
}

static int remove_segment(void *arg, const char *name, enum kb_fs_type type)
{
    char path[128];
    (void)snprintf(path, sizeof(path), "/data/orders-0/%s", name);
    return strstr(name, ".log") != NULL && sim_disk_remove(arg, path) == 0;
}

/* The winner is frozen. The loser goes down as the only eligible replica, because the third loses
 * its log. */
static void lose_the_isr(struct scenario *s)
{
    uint32_t third = 3 - winner - loser;
    scenario_run_for(s, 2500); /* the checkpoints are written */
    sim_cluster_kill(s->cluster, loser, false);
    sim_cluster_kill(s->cluster, third, false);
    scenario_run_for(s, 10);
    while (sim_disk_list(disk_of(s, third), "/data/orders-0", false, remove_segment,
                         disk_of(s, third)) != 0)
        continue;
    sim_cluster_start(s->cluster, third);
    sim_env_thaw(sim_cluster_env(s->cluster, winner));
    scenario_run_for(s, 5000);
    ck_assert(scenario_nobody_leads(s));
}

/* The winner leads with COMMON records. The loser has ALL, and has just become its follower. */
static void diverge(struct scenario *s, uint64_t seed)
{
    scenario_start(s, seed);
    scenario_set_config(s, "orders", "min.insync.replicas", "1");
    produce(s, COMMON - 1);
    scenario_set_config(s, "orders", "segment.ms", "10");
    produce(s, 1);
    winner = scenario_bystander(s);
    loser = (uint32_t)scenario_leader(s) - 1;
    sim_env_freeze(sim_cluster_env(s->cluster, winner));
    scenario_until(s, winner_has_left, 10000, "the frozen replica leaves the ISR");
    produce(s, ALL - COMMON);
    lose_the_isr(s);
    elect(s);
    sim_cluster_start(s->cluster, loser);
    while (replica_of(s, loser) == NULL ||
           node_partition_role(replica_of(s, loser)) != REP_FOLLOWER)
        ck_assert(sim_world_step(s->world));
}

struct strays {
    struct scenario *s;
    uint32_t node;
    int64_t from, to; /* what each must hold */
    size_t count;
};

static int check_stray(void *arg, const char *name, enum kb_fs_type type)
{
    struct strays *k = arg;
    char path[128];
    struct sim_log log = {0};
    ck_assert_ptr_null(strstr(name, "-delete"));
    if (strstr(name, "-stray") == NULL)
        return 0;
    (void)snprintf(path, sizeof(path), "/data/%s", name);
    sim_log_refresh(&log, disk_of(k->s, k->node), path, true);
    ck_assert_int_eq((int64_t)log.count, k->to - k->from);
    sim_log_release(&log);
    struct log_recovery rc = {.dir = path, .index_interval_bytes = 4096};
    ck_assert_int_eq(log_recovery_run(sim_env_fs(sim_cluster_env(k->s->cluster, k->node)), &rc), 0);
    ck_assert_int_eq(rc.found.state, LOG_WHOLE);
    ck_assert_int_eq(rc.found.start_offset, k->from);
    ck_assert_int_eq(rc.found.end_offset, k->to);
    struct kb_uuid id =
        meta_image_topic(sim_cluster_node(k->s->cluster, winner)->image, "orders")->id;
    ck_assert(kb_uuid_equal(&rc.found.topic_id, &id));
    log_recovery_release(&rc);
    k->count++;
    return 0;
}

/* How many stray logs the node has. Each must be durable and whole, with exactly these offsets. */
static size_t count_strays(struct scenario *s, uint32_t node, int64_t from, int64_t to)
{
    struct strays k = {.s = s, .node = node, .from = from, .to = to};
    (void)sim_disk_list(disk_of(s, node), "/data", false, check_stray, &k);
    return k.count;
}

static int find_whole_tail(void *arg, const char *name, enum kb_fs_type type)
{
    char path[128];
    struct sim_log log = {0};
    (void)snprintf(path, sizeof(path), "/data/%s", name);
    if (strstr(name, "-stray") != NULL)
        sim_log_refresh(&log, arg, path, true);
    bool found = log.count == ALL - COMMON && log.batches[0].first == COMMON;
    sim_log_release(&log);
    return found;
}

static bool has_whole_tail(struct scenario *s)
{
    return sim_disk_list(disk_of(s, loser), "/data", true, find_whole_tail, disk_of(s, loser)) == 1;
}

static bool loser_follows_or_is_down(struct scenario *s)
{
    return sim_cluster_env(s->cluster, loser) == NULL || loser_follows(s);
}

START_TEST(tail__is_a_log_that_opens)
{
    struct scenario s;
    diverge(&s, 3000);
    scenario_until(&s, scenario_whole, 20000, "all follow");
    ck_assert_uint_eq(count_strays(&s, loser, COMMON, ALL), 1);
    ck_assert_uint_eq(count_strays(&s, winner, 0, 0), 0);
    produce(&s, 2);
    ck_assert_int_eq(s.base_offset, COMMON + 1);
    ck_assert_uint_eq(count_strays(&s, loser, COMMON, ALL), 1);
    scenario_end(&s);
}
END_TEST

START_TEST(tail__survives_a_power_loss_at_each_file_call)
{
    bool crashed = true;
    uint64_t call = 1;
    for (; crashed; call++) {
        struct scenario s;
        ck_assert_uint_lt(call, FILE_CALLS_MAX);
        diverge(&s, 3001);
        sim_env_crash_after(sim_cluster_env(s.cluster, loser), call, true);
        while (!loser_follows_or_is_down(&s))
            scenario_run_for(&s, 1);
        crashed = sim_cluster_env(s.cluster, loser) == NULL;
        if (!crashed)
            sim_env_crash_after(sim_cluster_env(s.cluster, loser), 0, false);
        sim_cluster_start(s.cluster, loser);
        scenario_until(&s, loser_follows, 20000, "the loser follows");
        ck_assert_msg(has_whole_tail(&s), "after file call %llu", (unsigned long long)call);
        scenario_end(&s);
    }
    ck_assert_uint_gt(call, 30);
}
END_TEST

START_TEST(tail__without_space_nothing_is_truncated)
{
    struct scenario s;
    diverge(&s, 3002);
    sim_disk_settings(disk_of(&s, loser))->no_space_to_move = true;
    scenario_run_for(&s, 5000);
    ck_assert_int_eq(node_partition_log_end(replica_of(&s, loser)), ALL);
    ck_assert(node_notice_clear(sim_cluster_node(s.cluster, loser), "tail:orders-0"));
    sim_disk_settings(disk_of(&s, loser))->no_space_to_move = false;
    scenario_until(&s, scenario_whole, 20000, "all follow");
    ck_assert_uint_eq(count_strays(&s, loser, COMMON, ALL), 1);
    ck_assert(!node_notice_clear(sim_cluster_node(s.cluster, loser), "tail:orders-0"));
    scenario_end(&s);
}
END_TEST

static bool loser_is_removed(struct scenario *s)
{
    const struct node *n = sim_cluster_node(s->cluster, loser);
    return meta_image_topic(n->image, "orders")->partitions[0]->replicas_count == 2;
}

START_TEST(tail__that_is_not_saved_yet_outlasts_a_reassignment)
{
    struct scenario s;
    diverge(&s, 3005);
    sim_disk_settings(disk_of(&s, loser))->no_space_to_move = true;
    struct kw_alter_partition_reassignments_request_partition partition = {
        .replicas = (int32_t[]){(int32_t)winner + 1, (int32_t)(3 - winner - loser) + 1},
        .replicas_count = 2};
    struct kw_alter_partition_reassignments_request_topic topic = {
        .name = KW_STR("orders"), .partitions = &partition, .partitions_count = 1};
    struct kw_alter_partition_reassignments_request rq = {.timeout_ms = 2000,
                                                          .allow_replication_factor_change = true,
                                                          .topics = &topic,
                                                          .topics_count = 1};
    ck_assert(scenario_call(&s, (int32_t)winner + 1, KW_API_ALTER_PARTITION_REASSIGNMENTS, &rq,
                            NULL, NULL));
    scenario_until(&s, loser_is_removed, 10000, "the reassignment");
    sim_disk_settings(disk_of(&s, loser))->no_space_to_move = false;
    scenario_run_for(&s, 3000);
    ck_assert_ptr_null(replica_of(&s, loser));
    ck_assert_uint_eq(count_strays(&s, loser, 0, ALL), 1);
    scenario_end(&s);
}
END_TEST

START_TEST(tail__of_a_corrupt_winner_is_kept)
{
    struct scenario s;
    struct rep_effects fx;
    scenario_start_nodes(&s, 3003, 1);
    produce(&s, ALL);
    winner = 0;
    struct node_partition *p = replica_of(&s, winner);
    rep_on_damaged(node_partition_inspect(p).rep, COMMON, node_now(node_partition_node(p)), &fx);
    node_partition_run(p, &fx);
    scenario_run_for(&s, 3000);
    ck_assert(scenario_nobody_leads(&s));
    elect(&s);
    produce(&s, 1);
    ck_assert_int_eq(s.base_offset, COMMON);
    ck_assert_uint_eq(count_strays(&s, winner, COMMON, ALL), 1);
    scenario_end(&s);
}
END_TEST

static void read_last_epoch(void *arg, const Kvorum__PeerMessage *m, struct kb_block *frame,
                            struct kb_view payload)
{
    ck_assert_uint_eq(m->log_info_response->n_items, 1);
    const Kvorum__LogInfoResponse__Item *item = m->log_info_response->items[0];
    ck_assert_int_eq(item->log_end, COMMON);
    *(int32_t *)arg = item->epochs[item->n_epochs - 1];
}

START_TEST(log_info__leaves_out_an_epoch_without_records)
{
    struct scenario s;
    int32_t reported = -1;
    scenario_start(&s, 3004);
    scenario_set_config(&s, "orders", "min.insync.replicas", "1");
    produce(&s, COMMON);
    loser = (uint32_t)scenario_leader(&s) - 1;
    int32_t written = node_partition_leader_epoch(replica_of(&s, loser));
    sim_cluster_kill(s.cluster, loser, false);
    scenario_run_for(&s, 2000);
    winner = (uint32_t)sim_cluster_leader(s.cluster, 0);
    sim_cluster_start(s.cluster, loser);
    scenario_until(&s, scenario_whole, 20000, "all follow");
    sim_env_freeze(sim_cluster_env(s.cluster, winner));
    scenario_until(&s, winner_has_left, 10000, "the frozen replica leaves the ISR");
    lose_the_isr(&s);
    struct node_partition *p = replica_of(&s, winner);
    ck_assert_int_gt(log_last_epoch(node_partition_log(p)), written);
    Kvorum__LogInfoRequest__Item item = KVORUM__LOG_INFO_REQUEST__ITEM__INIT;
    Kvorum__LogInfoRequest__Item *items[] = {&item};
    item.has_topic_id = true;
    item.topic_id = kc_uuid_field(node_partition_topic_id(p));
    Kvorum__PeerMessage m = KVORUM__PEER_MESSAGE__INIT;
    m.body_case = KVORUM__PEER_MESSAGE__BODY_LOG_INFO_REQUEST;
    m.log_info_request = &(Kvorum__LogInfoRequest){.n_items = 1, .items = items};
    (void)node_call_send(node_partition_node(p),
                         (struct node_call){.node_id = node_id(node_partition_node(p)),
                                            .request = &m,
                                            .done = read_last_epoch,
                                            .arg = &reported});
    scenario_run_for(&s, 10);
    ck_assert_int_eq(reported, written);
    scenario_end(&s);
}
END_TEST

UNIT_MAIN("node_unclean", tail__is_a_log_that_opens, tail__survives_a_power_loss_at_each_file_call,
          tail__without_space_nothing_is_truncated,
          tail__that_is_not_saved_yet_outlasts_a_reassignment, tail__of_a_corrupt_winner_is_kept,
          log_info__leaves_out_an_epoch_without_records)
