/* Copies of compacted logs: what compaction took away leaves epochs behind, by which replicas that
 * were away find out what of theirs still holds. */
#include <string.h>

#include "broker/node/base/state.h"
#include "tests/sim/sim_probe.h"
#include "tests/unit/node/scenario.h"
#include "broker/node/partition/partition.h"

#define DIRECTORY "/data/orders-0"

static struct sim_disk *disk_of(struct scenario *s, uint32_t node)
{
    return sim_host_disk(sim_cluster_host(s->cluster, node));
}

static void wait_for_word(void *arg, const void *response)
{
    const struct kw_produce_response *r = response;
    *(int *)arg = r != NULL ? r->responses[0].partition_responses[0].error_code : -1;
}

/* One record that is committed. */
static void put(struct scenario *s, const char *key, const char *value)
{
    struct scenario_record record = {.key = key,
                                     .value = value,
                                     .producer_id = -1,
                                     .producer_epoch = -1,
                                     .sequence = -1,
                                     .acks = -1};
    int error = -1;
    for (int i = 0; i < 100 && error != KW_NONE; i++) {
        scenario_send(s, scenario_leader(s), &record, wait_for_word, &error);
        scenario_run_for(s, 300);
    }
    ck_assert_int_eq(error, KW_NONE);
}

struct search {
    struct sim_disk *disk;
    const char *directory;
    const char *word;
    bool found;
};

static int look(void *arg, const char *name, enum kb_fs_type type)
{
    struct search *q = arg;
    (void)type;
    char path[128];
    struct kb_view file;
    (void)snprintf(path, sizeof(path), "%s/%s", q->directory, name);
    q->found = q->found ||
               (strstr(name, ".log") != NULL && sim_disk_view(q->disk, path, false, &file) == 0 &&
                memmem(file.data, file.size, q->word, strlen(q->word)) != NULL);
    return 0;
}

/* A record with this key or value lies in the node's log. */
static bool holds(struct scenario *s, uint32_t node, const char *word)
{
    struct search q = {.disk = disk_of(s, node), .directory = DIRECTORY, .word = word};
    (void)sim_disk_list(q.disk, DIRECTORY, false, look, &q);
    return q.found;
}

static int64_t end_of(struct scenario *s, uint32_t node)
{
    struct node *n = sim_cluster_node(s->cluster, node);
    return node_partition_log_end(node_partition_find_named(n, KW_STR("orders"), 0));
}

static uint32_t leader_of(struct scenario *s)
{
    return (uint32_t)scenario_leader(s) - 1;
}

/* The same brokers go on in another epoch. */
static void next_epoch(struct scenario *s)
{
    int32_t epoch = sim_cluster_newest_epoch(s->cluster, 0);
    uint32_t leader = leader_of(s);
    sim_cluster_kill(s->cluster, leader, false);
    scenario_run_for(s, 1000);
    sim_cluster_start(s->cluster, leader);
    scenario_run_for(s, 3000);
    ck_assert_int_gt(sim_cluster_newest_epoch(s->cluster, 0), epoch);
}

static void start_compacted(struct scenario *s, uint64_t seed)
{
    scenario_start(s, seed);
    scenario_set_config(s, "orders", "segment.ms", "500");
    scenario_set_config(s, "orders", "cleanup.policy", "compact");
    scenario_set_config(s, "orders", "min.cleanable.dirty.ratio", "0.01");
}

static bool is_overwritten(struct scenario *s)
{
    return !holds(s, leader_of(s), "overwritten");
}

static void overwrite(struct scenario *s)
{
    for (int i = 0; i < 5; i++) {
        put(s, "k", "newest");
        scenario_run_for(s, 500);
    }
    scenario_until(s, is_overwritten, 60000, "it is compacted");
    next_epoch(s); /* nor does a leader have it in memory */
}

static uint32_t copier;
static bool is_copied(struct scenario *s)
{
    return sim_cluster_is_running(s->cluster, copier) &&
           sim_client_partition(s->client, 0)->isr_count == 2 && holds(s, copier, "first") &&
           leader_of(s) != copier;
}

/* A bit of the node's log turns, so that it copies the leader's. */
static void copy_anew(struct scenario *s, uint32_t node)
{
    copier = node;
    sim_cluster_kill(s->cluster, node, true);
    scenario_run_for(s, 1000);
    ck_assert_int_eq(sim_disk_flip_bit(disk_of(s, node), SCENARIO_LOG, 64, 3), 0);
    sim_cluster_start(s->cluster, node);
    scenario_run_for(s, 10000);
    scenario_until(s, is_copied, 60000, "the damaged log is copied");
}

/* One of the two files that know the epochs is damaged or gone, then the other one. */
static void lose_epochs(struct scenario *s, uint32_t node, int how)
{
    static const char *const files[] = {DIRECTORY "/leader-epoch-checkpoint",
                                        DIRECTORY "/leader-epoch-copy"};
    struct sim_disk *d = disk_of(s, node);
    for (int i = 0; i < 2; i++) { /* each start makes the lost one again from the other */
        sim_cluster_kill(s->cluster, node, true);
        scenario_run_for(s, 1000);
        ck_assert_int_eq(
            how == 1 ? sim_disk_flip_bit(d, files[i], 5, 1) : sim_disk_remove(d, files[i]), 0);
        sim_cluster_start(s->cluster, node);
        scenario_run_for(s, 10000);
        scenario_until(s, is_copied, 60000, "it has started again");
    }
}

/* What a replica had when it left is compacted since, its epoch with it. It comes back to a leader
 * that has only ever seen the rest: it must not be told to cut what was committed. */
static void leave_and_return(int how)
{
    struct scenario s;
    start_compacted(&s, 601);
    put(&s, "first", "v");
    next_epoch(&s);
    for (int i = 0; i < 3; i++)
        put(&s, "k", "overwritten");
    scenario_run_for(&s, 1500);
    uint32_t leader = leader_of(&s);
    uint32_t away = (leader + 1) % 3;
    sim_cluster_kill(s.cluster, away, false);
    next_epoch(&s);
    overwrite(&s);
    leader = leader_of(&s);
    copy_anew(&s, 3 - away - leader);
    if (how > 0)
        lose_epochs(&s, copier, how);
    sim_cluster_kill(s.cluster, leader, false);
    sim_cluster_start(s.cluster, away);
    scenario_run_for(&s, 10000);
    ck_assert_int_eq(end_of(&s, away), end_of(&s, copier));
    sim_cluster_start(s.cluster, leader);
    scenario_run_for(&s, 500);
    scenario_until(&s, scenario_whole, 30000, "whole again");
    scenario_end(&s);
}

START_TEST(epoch__without_a_batch_left_is_copied)
{
    leave_and_return(0);
}
END_TEST

START_TEST(epoch__without_a_batch_left_outlives_a_damaged_file)
{
    leave_and_return(1);
    leave_and_return(2);
}
END_TEST

/* A former leader has records that were never committed. What took their offsets is compacted
 * since, and the leader it comes back to has only ever seen the rest: they must go all the same. */
START_TEST(uncommitted__records_go_though_what_replaced_them_is_gone)
{
    static const struct scenario_record ghost = {.key = "ghost",
                                                 .value = "v",
                                                 .producer_id = -1,
                                                 .producer_epoch = -1,
                                                 .sequence = -1,
                                                 .acks = 0};
    struct scenario s;
    start_compacted(&s, 602);
    put(&s, "first", "v");
    uint32_t former = leader_of(&s);
    scenario_isolate(&s, former, true);
    scenario_send(&s, (int32_t)former + 1, &ghost, NULL, NULL);
    scenario_run_for(&s, 100);
    ck_assert(holds(&s, former, "ghost"));
    sim_cluster_kill(s.cluster, former, false);
    scenario_isolate(&s, former, false);
    scenario_run_for(&s, 3000);
    for (int i = 0; i < 3; i++)
        put(&s, "k", "overwritten");
    next_epoch(&s);
    overwrite(&s);
    uint32_t leader = leader_of(&s);
    copy_anew(&s, 3 - former - leader);
    sim_cluster_kill(s.cluster, leader, false);
    sim_cluster_start(s.cluster, former);
    scenario_run_for(&s, 10000);
    ck_assert_int_eq(end_of(&s, former), end_of(&s, copier));
    ck_assert(!holds(&s, former, "ghost"));
    sim_cluster_start(s.cluster, leader);
    scenario_run_for(&s, 500);
    scenario_until(&s, scenario_whole, 30000, "whole again");
    scenario_end(&s);
}
END_TEST

/* ---- tombstones ----
 * These use the topic "keys": the checkers of "orders" require that no batch is ever rewritten. */

static bool keys_hold(struct scenario *s, uint32_t node, const char *word)
{
    struct search q = {.disk = disk_of(s, node), .directory = "/data/keys-0", .word = word};
    (void)sim_disk_list(q.disk, q.directory, false, look, &q);
    return q.found;
}

static uint32_t keys_leader(struct scenario *s)
{
    for (uint32_t tries = 0;; tries++) {
        struct sim_leader_view view;
        uint32_t node = tries % 3;
        ck_assert_uint_lt(tries, 300);
        scenario_run_for(s, 100);
        if (sim_cluster_is_running(s->cluster, node) &&
            sim_probe_leads(sim_cluster_node(s->cluster, node), "keys", 0, &view))
            return node;
    }
}

/* One committed record. A NULL value is a tombstone. */
static void put_key(struct scenario *s, const char *key, const char *value)
{
    struct kw_batch_builder builder;
    struct kb_block *batch = NULL;
    struct kw_bytes bytes = {0};
    int error = -1;
    if (value != NULL)
        bytes = kw_bytes_of(value, strlen(value));
    kw_batch_builder_init(&builder);
    ck_assert_int_eq(kw_batch_builder_add(&builder, sim_world_wall_ms(s->world),
                                          kw_bytes_of(key, strlen(key)), bytes),
                     0);
    ck_assert_int_eq(kw_batch_builder_finish(&builder, &batch), 0);
    kw_batch_builder_release(&builder);
    struct kw_produce_request_partition partition = {
        .records = kw_bytes_of(batch->data, batch->size)};
    struct kw_produce_request_topic topic = {
        .name = KW_STR("keys"), .partition_data = &partition, .partition_data_count = 1};
    struct kw_produce_request request = {
        .acks = -1, .timeout_ms = 5000, .topic_data = &topic, .topic_data_count = 1};
    for (int i = 0; i < 100 && error != KW_NONE; i++)
        (void)scenario_call(s, (int32_t)keys_leader(s) + 1, KW_API_PRODUCE, &request, wait_for_word,
                            &error);
    (void)kb_block_unref(batch);
    ck_assert_int_eq(error, KW_NONE);
}

/* Long enough for a tombstone to get its delete horizon, pass it and be purged. */
static void keep_compacting(struct scenario *s)
{
    for (int i = 0; i < 12; i++) {
        put_key(s, "k", "filler");
        scenario_run_for(s, 500);
    }
}

/* All replicas have the key "doomed". Returns a follower. */
static uint32_t start_with_doomed_key(struct scenario *s, uint64_t seed)
{
    scenario_start(s, seed);
    ck_assert_int_eq(scenario_create(s, "keys"), KW_NONE);
    scenario_set_config(s, "keys", "segment.ms", "500");
    scenario_set_config(s, "keys", "cleanup.policy", "compact");
    scenario_set_config(s, "keys", "min.cleanable.dirty.ratio", "0.01");
    scenario_set_config(s, "keys", "delete.retention.ms", "1000");
    scenario_set_config(s, "keys", "file.delete.delay.ms", "0");
    put_key(s, "first", "v");
    put_key(s, "doomed", "secret");
    scenario_run_for(s, 1500);
    return (keys_leader(s) + 1) % 3;
}

static void expect_deleted_everywhere(struct scenario *s)
{
    scenario_run_for(s, 3000);
    scenario_until(s, scenario_whole, 30000, "all replicas are in sync");
    keep_compacting(s);
    for (uint32_t node = 0; node < 3; node++) {
        ck_assert_msg(!keys_hold(s, node, "secret"), "node %u has the deleted value", node + 1);
        ck_assert_msg(!keys_hold(s, node, "doomed"), "node %u keeps the tombstone", node + 1);
        ck_assert(keys_hold(s, node, "first"));
    }
}

START_TEST(tombstone__waits_for_an_absent_replica)
{
    struct scenario s;
    uint32_t away = start_with_doomed_key(&s, 603);
    sim_cluster_kill(s.cluster, away, false);
    put_key(&s, "doomed", NULL);
    for (int restarts = 0; restarts < 3; restarts++) {
        keep_compacting(&s);
        for (uint32_t node = 0; node < 3; node++)
            ck_assert(node == away ||
                      (keys_hold(&s, node, "doomed") && !keys_hold(&s, node, "secret")));
        uint32_t leader = keys_leader(&s);
        sim_cluster_kill(s.cluster, leader, false);
        scenario_run_for(&s, 1000);
        sim_cluster_start(s.cluster, leader);
    }
    sim_cluster_start(s.cluster, away);
    expect_deleted_everywhere(&s);
    scenario_end(&s);
}
END_TEST

/* Every replica had the tombstone when it was purged. Then all restart, one from an older backup.
 */
START_TEST(tombstone__purged_makes_a_restored_replica_refetch)
{
    struct scenario s;
    uint32_t restored = start_with_doomed_key(&s, 604);
    scenario_run_for(&s, 2500); /* a checkpoint moves it from the journal to the segment */
    struct sim_disk_copy *backup = sim_disk_copy_new(disk_of(&s, restored));
    put_key(&s, "doomed", NULL);
    expect_deleted_everywhere(&s);
    for (uint32_t node = 0; node < 3; node++)
        sim_cluster_kill(s.cluster, node, true);
    scenario_run_for(&s, 1000);
    sim_cluster_start(s.cluster, (restored + 1) % 3);
    sim_cluster_start(s.cluster, (restored + 2) % 3);
    scenario_run_for(&s, 5000);
    sim_cluster_replace_disk(s.cluster, restored, backup);
    ck_assert(keys_hold(&s, restored, "secret"));
    sim_cluster_start(s.cluster, restored);
    expect_deleted_everywhere(&s);
    (void)sim_disk_copy_free(backup);
    scenario_end(&s);
}
END_TEST

UNIT_MAIN("node_compacted", epoch__without_a_batch_left_is_copied,
          epoch__without_a_batch_left_outlives_a_damaged_file,
          uncommitted__records_go_though_what_replaced_them_is_gone,
          tombstone__waits_for_an_absent_replica,
          tombstone__purged_makes_a_restored_replica_refetch)
