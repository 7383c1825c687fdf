/* The local part of a tiered partition on three whole brokers. Each record has its own batch. */
#include "broker/node/partition/local_retention.h"
#include "broker/node/partition/inspect.h"
#include "broker/node/partition/remote.h"
#include "broker/node/upkeep/repair.h"
#include "tests/sim/sim_bucket.h"
#include "tests/sim/sim_logs.h"
#include "tests/unit/node/scenario.h"

enum { WAIT_MS = 30000, PRODUCER = 7, LARGE_BYTES = 100000 };

static struct scenario s;
static struct sim_bucket_settings *faults;
static bool skips_tiered;
static int64_t end;      /* of the acknowledged records */
static uint32_t subject; /* the node, from 0, that a predicate is about */
static const char *value;

static struct node_partition *replica(uint32_t node)
{
    struct node *n = sim_cluster_node(s.cluster, node);
    return n != NULL ? node_partition_find_named(n, KW_STR("orders"), 0) : NULL;
}

static struct sim_disk *disk_of(uint32_t node)
{
    return sim_host_disk(sim_cluster_host(s.cluster, node));
}

static uint32_t leader_node(void)
{
    return (uint32_t)sim_cluster_leader(s.cluster, 0);
}

static struct node_partition *leader(void)
{
    return replica(leader_node());
}

static bool has_leader(struct scenario *unused)
{
    return sim_cluster_leader(s.cluster, 0) >= 0 && leader() != NULL &&
           node_partition_leads(leader());
}

static bool produces(struct scenario *unused)
{
    return scenario_produce(&s, value) == KW_NONE;
}

static void produce(int count)
{
    for (int i = 0; i < count; i++)
        scenario_until(&s, produces, WAIT_MS, "a record is acknowledged");
    end = s.base_offset + 1;
}

static bool is_uploaded(struct scenario *unused)
{
    return has_leader(&s) && node_partition_remote_end(leader()) == end;
}

static bool disks_are_empty(struct scenario *unused)
{
    for (uint32_t i = 0; i < s.nodes; i++) {
        const struct node_partition *p = replica(i);
        if (p != NULL &&
            (!node_partition_is_open(p) || log_start_offset(node_partition_log(p)) < end ||
             node_partition_size_bytes(p) > 0))
            return false;
    }
    return true;
}

static bool is_created(struct scenario *unused)
{
    int error = scenario_create(&s, "orders");
    return error == KW_NONE || error == KW_TOPIC_ALREADY_EXISTS;
}

static void adjust(uint32_t node, struct node_config *config)
{
    config->tier.enabled = true;
    config->tier.task_interval_ms = 200;
    config->tier.follower_skips_tiered = skips_tiered;
}

static void configure(const char *name, const char *text)
{
    scenario_set_config(&s, "orders", name, text);
}

static void begin(uint64_t seed, const char *local_retention_ms)
{
    scenario_begin(&s, seed, 3);
    s.adjust = adjust;
    value = "value";
    for (uint32_t i = 0; i < s.nodes; i++)
        sim_cluster_kill(s.cluster, i, false);
    scenario_run_for(&s, 10);
    faults = sim_bucket_settings(sim_world_bucket(s.world));
    for (uint32_t i = 0; i < s.nodes; i++)
        sim_cluster_start(s.cluster, i);
    scenario_until(&s, scenario_all_running, WAIT_MS, "the brokers run");
    scenario_until(&s, is_created, WAIT_MS, "the topic is created");
    scenario_until(&s, scenario_isr_full, WAIT_MS, "its replicas are in sync");
    configure("local.retention.ms", local_retention_ms);
    configure("remote.storage.enable", "true");
}

static void finish(void)
{
    scenario_end(&s);
    skips_tiered = false;
}

static bool subject_has_left(struct scenario *unused)
{
    return !sim_cluster_in_isr(s.cluster, 0, subject) && has_leader(&s);
}

static void kill_node(uint32_t node)
{
    subject = node;
    sim_cluster_kill(s.cluster, node, false);
    scenario_until(&s, subject_has_left, WAIT_MS, "it leaves the ISR");
}

static void start_node(uint32_t node)
{
    sim_cluster_start(s.cluster, node);
    scenario_run_for(&s, 200);
    scenario_until(&s, scenario_whole, WAIT_MS, "all replicas are in sync");
}

static void change_leader(void)
{
    kill_node(leader_node());
    start_node(subject);
}

static void wipe(uint32_t node)
{
    kill_node(node);
    sim_cluster_replace_disk(s.cluster, node, NULL);
    start_node(node);
}

static void make_leader(uint32_t node)
{
    int32_t id = (int32_t)node + 1;
    struct kw_alter_partition_reassignments_request_partition partition = {
        .replicas = (int32_t[]){id, id % 3 + 1, (id + 1) % 3 + 1}, .replicas_count = 3};
    struct kw_alter_partition_reassignments_request_topic topic = {
        .name = KW_STR("orders"), .partitions = &partition, .partitions_count = 1};
    struct kw_alter_partition_reassignments_request order = {
        .timeout_ms = 2000,
        .allow_replication_factor_change = true,
        .topics = &topic,
        .topics_count = 1};
    struct kw_elect_leaders_request elect = {.topic_partitions_count = -1, .timeout_ms = 2000};
    int32_t broker = scenario_leader(&s);
    ck_assert(scenario_call(&s, broker, KW_API_ALTER_PARTITION_REASSIGNMENTS, &order, NULL, NULL));
    ck_assert(scenario_call(&s, broker, KW_API_ELECT_LEADERS, &elect, NULL, NULL));
    scenario_run_for(&s, 1000);
    ck_assert_uint_eq(leader_node(), node);
}

/* ---- requests ---- */

static void read_deleted(void *arg, const void *response)
{
    const struct kw_delete_records_response *r = response;
    *(struct kw_delete_records_response_partition *)arg = r->topics[0].partitions[0];
}

static struct kw_delete_records_response_partition delete_records(int64_t offset)
{
    struct kw_delete_records_response_partition result;
    struct kw_delete_records_request_partition partition = {.offset = offset};
    struct kw_delete_records_request_topic topic = {
        .name = KW_STR("orders"), .partitions = &partition, .partitions_count = 1};
    struct kw_delete_records_request rq = {.topics = &topic, .topics_count = 1, .timeout_ms = 5000};
    sim_client_set_version(s.client, KW_API_DELETE_RECORDS, 2);
    ck_assert(
        scenario_call(&s, scenario_leader(&s), KW_API_DELETE_RECORDS, &rq, read_deleted, &result));
    return result;
}

static void read_epoch_end(void *arg, const void *response)
{
    const struct kw_offset_for_leader_epoch_response *r = response;
    ck_assert_int_eq(r->topics[0].partitions[0].error_code, KW_NONE);
    *(int64_t *)arg = r->topics[0].partitions[0].end_offset;
}

static int64_t epoch_end(int32_t epoch)
{
    int64_t result = -1;
    struct kw_offset_for_leader_epoch_request_partition partition = {.current_leader_epoch = -1,
                                                                     .leader_epoch = epoch};
    struct kw_offset_for_leader_epoch_request_topic topic = {
        .topic = KW_STR("orders"), .partitions = &partition, .partitions_count = 1};
    struct kw_offset_for_leader_epoch_request rq = {
        .replica_id = -1, .topics = &topic, .topics_count = 1};
    sim_client_set_version(s.client, KW_API_OFFSET_FOR_LEADER_EPOCH, 4);
    ck_assert(scenario_call(&s, scenario_leader(&s), KW_API_OFFSET_FOR_LEADER_EPOCH, &rq,
                            read_epoch_end, &result));
    return result;
}

static void on_read(struct node_read_op *op)
{
    node_read_release(op);
}

/* Only for reads that end at once. */
static struct node_read_op read_at(struct node_partition *p, int64_t offset, int32_t last_epoch)
{
    struct node_read_op op = {.partition = p,
                              .offset = offset,
                              .max_bytes = 1000,
                              .from_follower = true,
                              .current_leader_epoch = -1,
                              .last_fetched_epoch = last_epoch,
                              .done = on_read};
    node_read(&op);
    ck_assert(!op.pending_);
    return op;
}

/* ---- local retention ---- */

START_TEST(retention__empties_the_disks_of_a_quiet_partition)
{
    begin(4700, "500");
    produce(5);
    scenario_until(&s, disks_are_empty, 5000, "local retention");
    ck_assert_int_eq(node_partition_log_start(leader()), 0);
    ck_assert_int_eq(node_partition_remote_end(leader()), end);
    ck_assert_int_eq(read_at(replica(scenario_bystander(&s)), 0, -1).error,
                     KW_NOT_LEADER_OR_FOLLOWER);
    change_leader();
    ck_assert_int_eq(node_partition_log_start(leader()), 0);
    produce(1);
    ck_assert_int_eq(s.base_offset, 5);
    finish();
}
END_TEST

START_TEST(retention__keeps_what_is_not_uploaded)
{
    begin(4701, "500");
    configure("segment.ms", "100");
    produce(3);
    scenario_until(&s, is_uploaded, WAIT_MS, "the upload");
    faults->outage = KB_BUCKET_UNREACHABLE;
    produce(5);
    scenario_run_for(&s, 5000);
    for (uint32_t i = 0; i < s.nodes; i++)
        ck_assert_int_le(node_partition_local_start(replica(i)), 3);
    ck_assert_int_eq(node_partition_log_start(leader()), 0);
    faults->outage = KB_BUCKET_OK;
    scenario_until(&s, disks_are_empty, UINT64_C(4) * WAIT_MS, "local retention");
    ck_assert_int_eq(node_partition_log_start(leader()), 0);
    finish();
}
END_TEST

START_TEST(retention__total_applies_also_without_a_bucket)
{
    begin(4702, "500");
    faults->outage = KB_BUCKET_UNREACHABLE;
    produce(3);
    scenario_run_for(&s, 2000);
    ck_assert_int_eq(node_partition_local_start(leader()), 0);
    configure("retention.ms", "1000");
    scenario_until(&s, disks_are_empty, WAIT_MS, "total retention");
    ck_assert_int_eq(node_partition_log_start(leader()), end);
    finish();
}
END_TEST

START_TEST(retention__lets_a_topic_outgrow_the_disks)
{
    enum { ROOM_BYTES = 25 * LARGE_BYTES };
    static char large[LARGE_BYTES + 1];
    begin(4703, "-2");
    configure("local.retention.bytes", "200000");
    value = memset(large, 'v', LARGE_BYTES);
    for (int i = 0; i < 10 * ROOM_BYTES / LARGE_BYTES; i++) {
        produce(1);
        for (uint32_t node = 0; node < s.nodes; node++)
            ck_assert_uint_le(node_partition_size_bytes(replica(node)), ROOM_BYTES);
    }
    ck_assert_int_eq(node_partition_log_start(leader()), 0);
    finish();
}
END_TEST

static bool subject_has_freed(struct scenario *unused)
{
    return node_partition_size_bytes(replica(subject)) == 0;
}

START_TEST(retention__on_a_full_disk_frees_all_that_is_uploaded)
{
    begin(4704, "-2");
    configure("segment.ms", "100");
    produce(4);
    scenario_until(&s, is_uploaded, WAIT_MS, "the upload");
    subject = scenario_bystander(&s);
    sim_disk_settings(disk_of(subject))->capacity_bytes = sim_disk_used_bytes(disk_of(subject));
    scenario_until(&s, subject_has_freed, WAIT_MS, "retention");
    ck_assert_int_eq(node_partition_log_start(leader()), 0);
    finish();
}
END_TEST

/* Other data leaves the disk far below the floor for copies, but far from full. */
static void crowd(uint32_t node, bool crowded)
{
    sim_disk_settings(disk_of(node))->capacity_bytes = crowded ? UINT64_C(1) << 30 : 0;
    sim_disk_settings(disk_of(node))->foreign_bytes = crowded ? UINT64_C(1) << 40 : 0;
}

/* Returns how often the remote end has advanced meanwhile. */
static int produce_for(uint64_t ms)
{
    const uint64_t until_ms = node_now(sim_cluster_node(s.cluster, 0)) + ms;
    int uploads = 0;
    while (node_now(sim_cluster_node(s.cluster, 0)) < until_ms) {
        int64_t before = node_partition_remote_end(leader());
        produce(1);
        scenario_run_for(&s, 20);
        uploads += node_partition_remote_end(leader()) > before;
    }
    return uploads;
}

static int64_t first_segment_of(uint32_t node)
{
    return node_partition_segment(replica(node), 0).base_offset;
}

START_TEST(crowded__disk_of_any_replica_is_freed_at_once_under_steady_writes)
{
    begin(4720, "-2");
    configure("remote.copy.lag.ms", "3600000");
    for (uint32_t i = 0; i < 2 * s.nodes; i++) {
        ck_assert_int_eq(produce_for(1500), 0);
        const int64_t earlier = end;
        crowd(i % s.nodes, true);
        ck_assert_int_eq(produce_for(3500), 1);
        ck_assert_int_ge(first_segment_of(i % s.nodes), earlier);
        crowd(i % s.nodes, false);
    }
    ck_assert_int_eq(node_partition_log_start(leader()), 0);
    finish();
}
END_TEST

START_TEST(crowded__disk_that_stays_so_causes_an_object_every_ten_seconds)
{
    for (uint32_t i = 0; i < 2; i++) {
        begin(4721 + i, "-2");
        produce(1);
        subject = i == 0 ? leader_node() : scenario_bystander(&s);
        crowd(subject, true);
        ck_assert_int_eq(produce_for(3500), 1);
        const int64_t earlier = end;
        ck_assert_int_eq(produce_for(6000), 0);
        ck_assert_int_eq(produce_for(15000), 2);
        ck_assert_int_ge(first_segment_of(subject), earlier);
        /* The last few records need no further append, and no minimum size. */
        scenario_until(&s, disks_are_empty, 12000, "the rest is uploaded and removed");
        finish();
    }
}
END_TEST

START_TEST(crowded__disk_keeps_what_the_bucket_does_not_take)
{
    begin(4723, "-2");
    faults->outage = KB_BUCKET_UNREACHABLE;
    produce(1);
    subject = scenario_bystander(&s);
    crowd(subject, true);
    ck_assert_int_eq(produce_for(25000), 0);
    for (uint32_t i = 0; i < s.nodes; i++) {
        ck_assert_int_eq(node_partition_local_start(replica(i)), 0);
        ck_assert_uint_le(node_partition_segment_count(replica(i)), 2);
    }
    faults->outage = KB_BUCKET_OK;
    scenario_until(&s, disks_are_empty, WAIT_MS, "the upload");
    finish();
}
END_TEST

static bool leader_starts_after_the_first(struct scenario *unused)
{
    return has_leader(&s) && node_partition_local_start(leader()) == 1;
}

START_TEST(retention__drops_an_uploaded_range_that_no_replica_can_repair)
{
    struct sim_log log = {0};
    begin(4709, "-2");
    configure("segment.ms", "100");
    produce(3);
    scenario_until(&s, is_uploaded, WAIT_MS, "the upload");
    sim_log_refresh(&log, disk_of(0), "/data/orders-0", false);
    for (uint32_t i = 0; i < s.nodes; i++) {
        ck_assert_int_eq(sim_disk_rot_bit(disk_of(i), SCENARIO_LOG, log.batches[0].size - 1, 3), 0);
        node_repair_suspect(replica(i), 0);
    }
    sim_log_release(&log);
    scenario_until(&s, leader_starts_after_the_first, UINT64_C(2) * WAIT_MS,
                   "the range is dropped");
    ck_assert_int_eq(node_partition_log_start(leader()), 0);
    finish();
}
END_TEST

/* ---- DeleteRecords ---- */

START_TEST(delete__survives_the_leader_in_each_part)
{
    begin(4705, "500");
    produce(6);
    scenario_until(&s, disks_are_empty, WAIT_MS, "local retention");
    faults->outage = KB_BUCKET_UNREACHABLE;
    produce(4);
    for (int64_t offset = 2; offset <= 8; offset += 2) {
        struct kw_delete_records_response_partition r = delete_records(offset);
        ck_assert_int_eq(r.error_code, KW_NONE);
        ck_assert_int_eq(r.low_watermark, offset);
        change_leader();
        ck_assert_int_eq(node_partition_log_start(leader()), offset);
        ck_assert_int_eq(read_at(leader(), offset - 1, -1).error, KW_OFFSET_OUT_OF_RANGE);
    }
    faults->outage = KB_BUCKET_OK;
    scenario_until(&s, disks_are_empty, UINT64_C(4) * WAIT_MS, "local retention");
    ck_assert_int_eq(node_partition_log_start(leader()), 8);
    ck_assert_int_eq(delete_records(1).low_watermark, 8);
    finish();
}
END_TEST

/* ---- new replicas ---- */

START_TEST(replica__that_is_new_leads_with_the_epochs_and_producers)
{
    int32_t epochs[3];
    begin(4706, "500");
    for (int i = 0; i < 3; i++) {
        epochs[i] = node_partition_leader_epoch(leader());
        ck_assert_int_eq(scenario_produce_sequence(&s, value, PRODUCER, i), KW_NONE);
        produce(1);
        change_leader();
    }
    scenario_until(&s, disks_are_empty, WAIT_MS, "local retention");
    uint32_t node = scenario_bystander(&s);
    sim_host_cut_bucket(sim_cluster_host(s.cluster, node), true);
    wipe(node);
    ck_assert_int_eq(node_partition_local_start(replica(node)), end);
    make_leader(node);
    ck_assert_int_eq(node_partition_log_start(leader()), 0);
    for (int64_t i = 0; i < 3; i++) {
        ck_assert_int_eq(epoch_end(epochs[i]), 2 * i + 2);
        ck_assert_int_eq(node_partition_epoch_at(leader(), 2 * i + 1), epochs[i]);
    }
    ck_assert_int_eq(read_at(leader(), 3, epochs[0]).diverging_end_offset, 2);
    ck_assert_int_eq(scenario_produce_sequence(&s, value, PRODUCER, 2), KW_NONE);
    ck_assert_int_eq(s.base_offset, 4);
    ck_assert_int_eq(scenario_produce_sequence(&s, value, PRODUCER, 3), KW_NONE);
    ck_assert_int_eq(s.base_offset, end);
    finish();
}
END_TEST

static bool has_uploaded_some(struct scenario *unused)
{
    return node_partition_remote_end(leader()) >= 3;
}

static int64_t start_of_new_replica(void)
{
    begin(4707, "-2");
    configure("segment.ms", "100");
    produce(4);
    scenario_until(&s, has_uploaded_some, WAIT_MS, "the upload");
    faults->outage = KB_BUCKET_UNREACHABLE;
    produce(2);
    uint32_t node = scenario_bystander(&s);
    wipe(node);
    int64_t start = node_partition_local_start(replica(node));
    ck_assert_int_eq(start, skips_tiered ? node_partition_remote_end(leader()) : 0);
    ck_assert_int_eq(node_partition_local_start(leader()), 0);
    make_leader(node);
    ck_assert_int_eq(node_partition_log_start(leader()), 0);
    ck_assert_int_eq(node_partition_high_watermark(leader()), end);
    finish();
    return start;
}

START_TEST(replica__skips_what_is_uploaded_on_request)
{
    ck_assert_int_eq(start_of_new_replica(), 0);
    skips_tiered = true;
    ck_assert_int_ge(start_of_new_replica(), 3);
}
END_TEST

/* ---- unclean elections ---- */

static int count_stray(void *arg, const char *name, enum kb_fs_type type)
{
    *(int *)arg += strstr(name, "-stray") != NULL;
    return 0;
}

static int strays_of(uint32_t node)
{
    int count = 0;
    (void)sim_disk_list(disk_of(node), "/data", false, count_stray, &count);
    return count;
}

static void ignore_response(void *arg, const void *response)
{
}

/* Only `winner` and `other` run afterwards, and `other` has lost its disk. */
static void request_unclean_election(uint32_t winner, uint32_t loser)
{
    struct kw_elect_leaders_request rq = {
        .election_type = 1, .topic_partitions_count = -1, .timeout_ms = 2000};
    uint32_t other = 3 - winner - loser;
    scenario_run_for(&s, 2500); /* the checkpoints are written */
    sim_cluster_kill(s.cluster, loser, false);
    sim_cluster_kill(s.cluster, other, false);
    scenario_run_for(&s, 10);
    ck_assert_int_eq(sim_disk_remove(disk_of(other), SCENARIO_LOG), 0);
    sim_cluster_start(s.cluster, other);
    sim_cluster_start(s.cluster, winner);
    scenario_run_for(&s, 5000);
    ck_assert_int_eq(scenario_leader(&s), -1);
    s.checks.unclean_asked = true;
    sim_client_call(s.client, (int32_t)winner + 1, KW_API_ELECT_LEADERS, &rq, ignore_response,
                    NULL);
}

/* The winner has 2 records, the bucket 6 and the loser 8. */
static void lose_records(uint32_t winner, uint32_t loser)
{
    configure("min.insync.replicas", "1");
    produce(2);
    kill_node(winner);
    produce(4);
    log_roll(node_partition_inspect(leader()).log, NULL, NULL);
    scenario_until(&s, is_uploaded, WAIT_MS, "the upload");
    faults->outage = KB_BUCKET_UNREACHABLE;
    produce(2);
    request_unclean_election(winner, loser);
}

START_TEST(unclean__winner_that_crashes_in_its_reset_needs_no_second_election)
{
    for (int steps = 0; steps < 12; steps += 3) {
        begin(4710, "-2");
        uint32_t winner = scenario_bystander(&s);
        lose_records(winner, leader_node());
        for (int i = 0; strays_of(winner) == 0; i++)
            ck_assert(i < 100000 && sim_world_step(s.world));
        for (int i = 0; i < steps; i++)
            ck_assert(sim_world_step(s.world));
        sim_cluster_kill(s.cluster, winner, steps % 2 == 1);
        scenario_run_for(&s, 500);
        sim_cluster_start(s.cluster, winner);
        scenario_until(&s, has_leader, WAIT_MS, "the winner leads");
        produce(1);
        ck_assert_int_eq(s.base_offset, 6);
        ck_assert_int_eq(node_partition_log_start(leader()), 0);
        ck_assert_int_ge(strays_of(winner), 1);
        finish();
    }
}
END_TEST

START_TEST(unclean__winner_continues_at_the_remote_end)
{
    begin(4708, "-2");
    uint32_t winner = scenario_bystander(&s);
    uint32_t loser = leader_node();
    int32_t epoch = node_partition_leader_epoch(leader());
    lose_records(winner, loser);
    scenario_until(&s, has_leader, WAIT_MS, "the election");
    ck_assert_uint_eq(leader_node(), winner);
    produce(1);
    ck_assert_int_eq(s.base_offset, 6);
    ck_assert_int_eq(node_partition_log_start(leader()), 0);
    ck_assert_int_eq(epoch_end(epoch), 6);
    ck_assert_int_eq(strays_of(winner), 1);
    faults->outage = KB_BUCKET_OK;
    configure("local.retention.ms", "100");
    scenario_until(&s, is_uploaded, WAIT_MS, "the upload");
    /* The loser has other records than the bucket, and keeps them until it has saved them. */
    sim_cluster_start(s.cluster, loser);
    while (replica(loser) == NULL || node_partition_role(replica(loser)) != REP_FOLLOWER)
        ck_assert(sim_world_step(s.world));
    ck_assert_int_eq(node_local_retention(replica(loser)), 0);
    start_node(loser);
    ck_assert_int_eq(node_partition_log_end(replica(loser)), 7);
    finish();
}
END_TEST

UNIT_MAIN("node_local_start", retention__empties_the_disks_of_a_quiet_partition,
          retention__keeps_what_is_not_uploaded, retention__total_applies_also_without_a_bucket,
          retention__lets_a_topic_outgrow_the_disks,
          retention__on_a_full_disk_frees_all_that_is_uploaded,
          crowded__disk_of_any_replica_is_freed_at_once_under_steady_writes,
          crowded__disk_that_stays_so_causes_an_object_every_ten_seconds,
          crowded__disk_keeps_what_the_bucket_does_not_take,
          retention__drops_an_uploaded_range_that_no_replica_can_repair,
          delete__survives_the_leader_in_each_part,
          replica__that_is_new_leads_with_the_epochs_and_producers,
          replica__skips_what_is_uploaded_on_request,
          unclean__winner_that_crashes_in_its_reset_needs_no_second_election,
          unclean__winner_continues_at_the_remote_end)
