/* Uploads, total retention and the deletion of objects, on three nodes and the simulated bucket. */
#include <stdio.h>

#include "broker/node/base/notices.h"
#include "broker/node/controller/controller.h"
#include "broker/node/partition/log_start.h"
#include "broker/node/partition/inspect.h"
#include "broker/node/partition/remote.h"
#include "broker/node/quorum/recovery.h"
#include "broker/features/tier/tier.h"
#include "coordinator/metadata/reassign.h"
#include "coordinator/metadata/trash.h"
#include "tests/sim/sim_client.h"
#include "broker/features/tier/findings.h"
#include "tests/unit/node/tiered_fleet.h"

static int64_t remote_end(void)
{
    return tiered_record()->end_offset;
}

static int64_t log_start(void)
{
    return node_partition_log_start(tiered_leader());
}

static void fill_and_upload(int segments, int records)
{
    int64_t end = tiered_fill(segments, records);
    tiered_until(remote_end() == end);
}

static struct node_tier_progress progress(void)
{
    struct node_tier_progress p;
    ck_assert(node_tier_progress(tiered_leader(), &p));
    return p;
}

static bool has_notice(const char *text)
{
    const struct node_notice *notice = node_partition_node(tiered_leader())->notices;
    while (notice != NULL && strstr(notice->text, text) == NULL)
        notice = notice->next;
    return notice != NULL;
}

static void restart_leader(void)
{
    const char ids[] = {(char)('0' + node_partition_node(tiered_leader())->config.node_id), '\0'};
    fleet_kill(ids);
    fleet_run_for(300);
    fleet_start(ids);
    fleet_expect_cluster("123");
    fleet_run_for(4000); /* the preferred leader returns */
}

static uint64_t calls(enum kb_bucket_op op)
{
    return sim_bucket_counts(tiered_bucket)->calls[op];
}

/* What a read_committed consumer gets first from an offset. */
struct fetched {
    bool done;
    int64_t base_offset;  /* -1: no records */
    int64_t aborted_from; /* -1: no aborted transaction */
};
static struct fetched fetched;

static void on_read(struct node_read_op *op)
{
    const struct kb_slice *s = op->records.slices;
    ck_assert_int_eq(op->error, KW_NONE);
    fetched = (struct fetched){
        .done = true,
        .base_offset = op->records.size > 0 ? (int64_t)kb_get_be64(s->block->data + s->position)
                                            : -1,
        .aborted_from = op->aborted_count > 0 ? op->aborted[0].first_offset : -1};
    node_read_release(op);
}

static bool reads(int64_t offset)
{
    struct node_read_op op = {.partition = tiered_leader(),
                              .offset = offset,
                              .max_bytes = TIERED_BATCH_BYTES,
                              .min_one = true,
                              .parsed = true,
                              .read_committed = true,
                              .current_leader_epoch = -1,
                              .last_fetched_epoch = -1,
                              .done = on_read};
    fetched.done = false;
    node_read(&op);
    tiered_until(fetched.done);
    return fetched.base_offset >= 0;
}

static struct fetched fetch(int64_t offset)
{
    tiered_until(reads(offset));
    return fetched;
}

static void reassign(int32_t *replicas, int32_t count)
{
    struct kw_alter_partition_reassignments_request_partition partition = {.replicas = replicas,
                                                                           .replicas_count = count};
    struct kw_alter_partition_reassignments_request_topic topic = {
        .name = KW_STR("orders"), .partitions = &partition, .partitions_count = 1};
    const struct kw_alter_partition_reassignments_request req = {
        .allow_replication_factor_change = true, .topics = &topic, .topics_count = 1};
    struct kw_alter_partition_reassignments_response resp;
    struct meta_result result = {0};
    struct kb_arena arena;
    kb_arena_init(&arena, 1 << 20);
    do { /* as the API does, until the leader has handed over */
        if (result.deferred_moves > 0)
            fleet_run_for(10);
        meta_result_clear(&result);
        (void)meta_controller_reassign(node_controller_get(tiered_controller()),
                                       node_now(tiered_controller()), &req, &arena, &result, &resp);
    } while (result.deferred_moves > 0);
    kb_arena_release(&arena);
    tiered_submit(&result);
    tiered_until(!meta_partition_moving(
        meta_image_topic(tiered_controller()->image, "orders")->partitions[0]));
    fleet_run_for(1000);
}

/* ---- uploads ---- */

START_TEST(upload__takes_closed_segments_and_pages_the_manifest)
{
    tiered_begin(1);
    fill_and_upload(1, 20);
    ck_assert_uint_eq(tiered_verify().names, 1 + 4);
    fill_and_upload(20, 2);
    tiered_produce(3);
    tiered_expect_tidy(0);
    ck_assert_int_eq(remote_end(), 60);
    ck_assert_uint_ge(tiered_verify().pages, 2);
    ck_assert_uint_eq(progress().pending_bytes, (uint64_t)3 * TIERED_BATCH_BYTES);
    ck_assert_uint_eq(progress().lag_bytes, 0);
    ck_assert_uint_eq(node_tier_stats(node_partition_node(tiered_leader())).uploaded_objects, 24);
    uint64_t puts = calls(KB_BUCKET_PUT);
    uint64_t lists = calls(KB_BUCKET_LIST);
    fleet_run_for((uint64_t)600 * TIERED_INTERVAL_MS);
    ck_assert_uint_eq(calls(KB_BUCKET_PUT), puts);
    uint64_t watches = 600 * TIERED_INTERVAL_MS / 2000; /* of one broker, for a clone */
    ck_assert_uint_le(calls(KB_BUCKET_LIST) - lists, watches + 6 * (tiered_stored() / 7 + 1));
    tiered_set("segment.ms", "30000"); /* the quiet partition's last records follow */
    tiered_until(remote_end() == 63);
    tiered_expect_tidy(0);
    fleet_end();
}
END_TEST

START_TEST(upload__waits_for_the_copy_lag)
{
    tiered_begin(2);
    tiered_set("remote.copy.lag.ms", "5000");
    (void)tiered_fill(1, 2);
    fleet_run_for(4000);
    ck_assert_int_eq(remote_end(), 0);
    tiered_until(remote_end() == 2);
    tiered_set("remote.copy.lag.ms", "1000000");
    tiered_set("remote.copy.lag.bytes", "600");
    (void)tiered_fill(3, 2);
    fleet_run_for(2000);
    ck_assert_int_eq(remote_end(), 4);
    tiered_set("remote.log.copy.disable", "true");
    (void)tiered_fill(3, 2);
    fleet_run_for(2000);
    ck_assert_int_eq(remote_end(), 4);
    tiered_set("remote.log.copy.disable", "false");
    tiered_until(remote_end() == 10);
    fleet_end();
}
END_TEST

START_TEST(upload__waits_for_an_open_transaction_and_lists_its_abort)
{
    tiered_begin(3);
    (void)tiered_fill(1, 2);
    tiered_append(tiered_batch(7));
    (void)tiered_fill(2, 2);
    fleet_run_for(2000);
    ck_assert_int_eq(remote_end(), 2);
    tiered_append(kw_batch_new_marker(KW_CONTROL_ABORT, 0, 7, 0,
                                      kb_env_wall_ms(node_partition_node(tiered_leader())->env)));
    tiered_until(remote_end() == 7);
    ck_assert_uint_eq(tiered_verify().aborted, 2);
    fleet_end();
}
END_TEST

START_TEST(upload__keeps_to_the_copy_rate)
{
    tiered_begin(4);
    tiered_faults->outage = KB_BUCKET_UNREACHABLE;
    (void)tiered_fill(1, 60);
    struct node *n = node_partition_node(tiered_leader());
    n->config.tier.copy_bytes_per_s = 1000;
    uint64_t began_ms = node_now(n);
    tiered_faults->outage = KB_BUCKET_OK;
    tiered_until(remote_end() == 60);
    uint64_t bytes = node_tier_stats(n).uploaded_bytes;
    ck_assert_uint_ge(node_now(n) - began_ms, bytes * 9 / 10);
    ck_assert_uint_le(node_now(n) - began_ms, bytes + 2000);
    fleet_end();
}
END_TEST

/* The throttle holds the second object between its check and its put. */
START_TEST(upload__never_commits_a_bit_that_flips_after_the_check)
{
    tiered_begin(5);
    struct node *n = node_partition_node(tiered_leader());
    n->config.tier.copy_bytes_per_s = 300;
    (void)tiered_fill(1, 12);
    tiered_until(remote_end() == 6);
    fleet_run_for(500);
    ck_assert_int_eq(sim_disk_flip_bit(fleet_disk(n->config.node_id),
                                       SIM_SOLO_DIR "/orders-0/00000000000000000000.log",
                                       8 * TIERED_BATCH_BYTES - 10, 1),
                     0);
    tiered_until(remote_end() == 12);
    ck_assert(fleet_logged("is corrupt or unreadable"));
    tiered_expect_tidy(0);
    fleet_end();
}
END_TEST

START_TEST(outage__is_reported_and_moves_no_leader)
{
    tiered_begin(6);
    fill_and_upload(1, 2);
    int32_t epoch = node_partition_leader_epoch(tiered_leader());
    tiered_faults->outage = KB_BUCKET_DENIED;
    (void)tiered_fill(3, 2);
    fleet_run_for(10000);
    ck_assert(has_notice("orders-0 cannot be uploaded"));
    ck_assert_ptr_nonnull(progress().error);
    ck_assert_uint_eq(progress().lag_bytes, (uint64_t)6 * TIERED_BATCH_BYTES);
    ck_assert_uint_ge(progress().lag_ms, 10000);
    ck_assert_uint_le(calls(KB_BUCKET_GET), 30);
    tiered_faults->outage = KB_BUCKET_OK;
    tiered_until(remote_end() == 8 && node_partition_node(tiered_leader())->notices == NULL);
    ck_assert_uint_eq(progress().lag_ms, 0);
    ck_assert_int_eq(node_partition_leader_epoch(tiered_leader()), epoch);
    fleet_end();
}
END_TEST

START_TEST(faults__and_leader_changes_leave_all_records_and_no_garbage)
{
    for (uint64_t seed = 10; seed < 14; seed++) {
        tiered_begin(seed);
        tiered_faults->delay_us_max = 200000;
        tiered_faults->fail_ppm = tiered_faults->timeout_ppm = tiered_faults->corrupt_ppm = 80000;
        for (int round = 0; round < 5; round++) {
            (void)tiered_fill(4, 3);
            restart_leader();
            (void)tiered_verify();
        }
        sim_bucket_heal(tiered_bucket);
        fill_and_upload(1, 1);
        ck_assert_int_eq(tiered_record()->start_offset, 0);
        tiered_expect_tidy(0);
        fleet_end();
    }
}
END_TEST

START_TEST(upload__that_retention_overtakes_leaves_no_object)
{
    tiered_begin(15);
    fill_and_upload(1, 2);
    tiered_faults->delay_us_min = tiered_faults->delay_us_max = 500000;
    (void)tiered_fill(1, 2);
    tiered_until(remote_end() == 4);
    node_log_start_delete(tiered_leader(), 4);
    tiered_until(tiered_stored() == 0);
    (void)tiered_fill(1, 2);
    tiered_until(tiered_stored() == 1);
    node_log_start_delete(tiered_leader(), 6);
    fleet_run_for(20000);
    ck_assert_uint_eq(tiered_stored(), 0);
    fleet_end();
}
END_TEST

START_TEST(bucket__of_another_cluster_is_reported_and_not_written)
{
    tiered_begin(15);
    fill_and_upload(2, 2);
    tiered_expect_tidy(0);
    ck_assert_int_eq(sim_bucket_remove(tiered_bucket, tiered_marker()), 0);
    fleet_start("123");
    fleet_expect_cluster("123");
    uint64_t writes = calls(KB_BUCKET_PUT) + calls(KB_BUCKET_DELETE);
    fleet_run_for(4000); /* the preferred leader returns, and only the leader's log is rolled */
    tiered_until(has_notice("is not the cluster's"));
    node_log_start_delete(tiered_leader(), 4);
    (void)tiered_fill(1, 2);
    fleet_run_for(10000);
    ck_assert(has_notice("orders-0 cannot be uploaded: this broker's bucket"));
    ck_assert_uint_eq(calls(KB_BUCKET_PUT) + calls(KB_BUCKET_DELETE), writes);
    sim_bucket_store(tiered_bucket, tiered_marker(), "", 0);
    tiered_until(remote_end() == 6 && node_partition_node(tiered_leader())->notices == NULL);
    tiered_expect_tidy(0);
    fleet_end();
}
END_TEST

/* ---- the local start ---- */

/* The transaction begins at 2, has another record at 4, and is aborted at 6. */
START_TEST(reassignment__inside_a_transaction_copies_only_the_local_part)
{
    int32_t replicas[] = {1, 2, 3};
    tiered_begin(16);
    reassign(replicas, 1);
    tiered_set("remote.copy.lag.ms", "1000000");
    tiered_set("remote.copy.lag.bytes", "500");
    tiered_set("local.retention.bytes", "500");
    tiered_produce(2);
    tiered_append(tiered_batch(7));
    (void)tiered_fill(1, 1);
    tiered_append(tiered_batch(7));
    tiered_produce(1);
    tiered_append(kw_batch_new_marker(KW_CONTROL_ABORT, 0, 7, 0,
                                      kb_env_wall_ms(node_partition_node(tiered_leader())->env)));
    tiered_produce(1);
    tiered_until(node_partition_local_start(tiered_leader()) == 4);
    tiered_faults->outage = KB_BUCKET_UNREACHABLE;
    reassign(replicas + 1, 2);
    ck_assert_int_ne(node_partition_node(tiered_leader())->config.node_id, 1);
    ck_assert_int_eq(node_partition_local_start(tiered_leader()), 4);
    ck_assert_int_eq(log_start(), 0);
    ck_assert_int_eq(fetch(4).aborted_from, 4); /* the first of its records that this log has */
    tiered_faults->outage = KB_BUCKET_OK;
    (void)tiered_fill(2, 4);
    tiered_until(node_partition_local_start(tiered_leader()) == 12);
    for (int64_t offset = 0; offset < 16; offset++) {
        ck_assert_int_eq(fetch(offset).base_offset, offset);
        ck_assert_int_eq(fetched.aborted_from >= 0, offset >= 2 && offset <= 6);
        ck_assert_int_le(fetched.aborted_from, offset);
    }
    tiered_expect_tidy(0);
    fleet_end();
}
END_TEST

START_TEST(local_start__above_the_remote_end_is_a_gap_and_deletes_nothing)
{
    tiered_begin(17);
    tiered_set("local.retention.ms", "100");
    fill_and_upload(2, 2);
    tiered_faults->outage = KB_BUCKET_UNREACHABLE;
    (void)tiered_fill(3, 2);
    log_set_start_offset(node_partition_inspect(tiered_leader()).log,
                         8); /* as if its files were removed */
    node_partition_start_moved(tiered_leader());
    fleet_run_for(1000);
    restart_leader();
    ck_assert_int_eq(log_start(), 0);
    ck_assert_int_eq(fetch(5).base_offset, 8);
    tiered_faults->outage = KB_BUCKET_OK;
    tiered_until(node_partition_local_start(tiered_leader()) == 10);
    ck_assert(fleet_logged("event=records_missing tp=orders-0 from=4 to=8"));
    fleet_run_for(20000);
    for (int64_t offset = 0; offset < 10; offset++)
        ck_assert_int_eq(fetch(offset).base_offset, offset >= 4 && offset < 8 ? 8 : offset);
    fleet_end();
}
END_TEST

START_TEST(local_start__passes_the_remote_end_only_after_the_record)
{
    tiered_begin(18);
    fill_and_upload(2, 2);
    tiered_produce(4);
    node_log_start_delete(tiered_leader(), 6);
    ck_assert_int_eq(node_partition_local_start(tiered_leader()), 4);
    restart_leader(); /* before it has sent the record */
    ck_assert_int_eq(log_start(), 0);
    for (int64_t offset = 0; offset < 8; offset++)
        ck_assert_int_eq(fetch(offset).base_offset, offset);
    node_log_start_delete(tiered_leader(), 6);
    tiered_until(log_start() == 6);
    ck_assert_ptr_null(tiered_record()->manifest);
    fleet_end();
}
END_TEST

START_TEST(copy_disable__keeps_both_parts_until_they_expire)
{
    tiered_begin(19);
    tiered_set("local.retention.ms", "100");
    fill_and_upload(2, 2);
    tiered_until(node_partition_local_start(tiered_leader()) == 4);
    tiered_set("local.retention.ms", "-2");
    tiered_set("remote.log.copy.disable", "true");
    (void)tiered_fill(2, 2);
    fleet_run_for(20000);
    (void)tiered_fill(1, 2);
    ck_assert_int_eq(remote_end(), 4);
    for (int64_t offset = 0; offset < 10; offset++)
        ck_assert_int_eq(fetch(offset).base_offset, offset);
    tiered_set("retention.ms", "15000");
    tiered_until(log_start() == 8 && tiered_stored() == 0);
    ck_assert_int_eq(fetch(8).base_offset, 8);
    fleet_end();
}
END_TEST

/* ---- deletion ---- */

START_TEST(sweep__deletes_only_what_no_record_can_name)
{
    struct tier_name name;
    char later[TIER_NAME_SIZE];
    char deposed[TIER_NAME_SIZE];
    char foreign[TIER_NAME_SIZE];
    tiered_begin(20);
    restart_leader();
    fill_and_upload(2, 2);
    tiered_expect_tidy(0);
    ck_assert_int_eq(tier_name_parse(tiered_record()->manifest, &name), 0);
    name.kind = TIER_KIND_OBJECT;
    name.sequence++;
    tier_name_format(&name, later);
    name.leader_epoch--;
    tier_name_format(&name, deposed);
    name.bootstrap_id++;
    tier_name_format(&name, foreign);
    sim_bucket_store(tiered_bucket, later, "x", 1);
    sim_bucket_store(tiered_bucket, deposed, "x", 1);
    sim_bucket_store(tiered_bucket, foreign, "x", 1);
    tiered_until(sim_bucket_find(tiered_bucket, deposed) == NULL);
    fleet_run_for(1000);
    ck_assert_ptr_nonnull(sim_bucket_find(tiered_bucket, later));
    fill_and_upload(1, 2);
    tiered_expect_tidy(1);
    ck_assert_ptr_nonnull(sim_bucket_find(tiered_bucket, foreign));
    fleet_end();
}
END_TEST

START_TEST(retention__by_size_counts_each_byte_once)
{
    char bytes[16];
    tiered_begin(21);
    fill_and_upload(20, 2); /* all of it is on the disks, too */
    tiered_produce(2);
    (void)snprintf(bytes, sizeof(bytes), "%d", 42 * TIERED_BATCH_BYTES);
    tiered_set("retention.bytes", bytes);
    fleet_run_for(2000);
    ck_assert_int_eq(log_start(), 0);
    (void)snprintf(bytes, sizeof(bytes), "%d", 19 * TIERED_BATCH_BYTES);
    tiered_set("retention.bytes", bytes);
    tiered_until(tiered_record()->size_bytes == (uint64_t)18 * TIERED_BATCH_BYTES);
    tiered_expect_tidy(0);
    ck_assert_int_eq(log_start(), 22);
    ck_assert_int_eq(tiered_record()->start_offset, 22);
    fleet_end();
}
END_TEST

START_TEST(retention__by_time_empties_the_bucket_and_uploads_resume)
{
    tiered_begin(22);
    tiered_set("local.retention.ms", "100");
    tiered_set("retention.ms", "20000");
    fill_and_upload(3, 2);
    fleet_run_for(10000);
    fill_and_upload(3, 2);
    restart_leader();
    ck_assert_int_eq(log_start(), 0);
    tiered_until(log_start() == 6);
    fleet_run_for(2000);
    ck_assert_int_eq(log_start(), 6);
    tiered_until(tiered_stored() == 0);
    ck_assert_int_eq(log_start(), 12);
    fill_and_upload(1, 2);
    ck_assert_int_eq(tiered_record()->start_offset, 12);
    tiered_expect_tidy(0);
    fleet_end();
}
END_TEST

START_TEST(log_start__is_committed_beside_an_upload_that_hangs)
{
    tiered_begin(23);
    fill_and_upload(3, 4);
    tiered_faults->delay_us_min = tiered_faults->delay_us_max = 500000; /* an upload takes 6 s */
    (void)tiered_fill(2, 4);
    for (int64_t offset = 1; offset <= 9; offset++) {
        node_log_start_delete(tiered_leader(), offset);
        fleet_run_for(800);
        ck_assert_int_eq(tiered_record()->start_offset, offset);
        (void)tiered_verify();
    }
    ck_assert_int_ge(remote_end(), 16);
    node_log_start_delete(tiered_leader(), 18);
    tiered_faults->delay_us_min = tiered_faults->delay_us_max = 1000;
    tiered_until(remote_end() == 20 && tiered_verify().names == 2);
    ck_assert_int_eq(tiered_record()->start_offset, 18);
    tiered_expect_tidy(0);
    fleet_end();
}
END_TEST

START_TEST(disable__deletes_the_objects)
{
    tiered_begin(25);
    tiered_set("local.retention.ms", "100");
    fill_and_upload(3, 2);
    tiered_until(node_partition_local_start(tiered_leader()) == 6);
    tiered_set("remote.log.delete.on.disable", "true");
    tiered_set("remote.storage.enable", "false");
    (void)tiered_fill(1, 2);
    tiered_until(tiered_stored() == 0);
    ck_assert_int_eq(log_start(), 6);
    tiered_set("remote.storage.enable", "true");
    tiered_until(remote_end() == 8);
    ck_assert_int_eq(tiered_record()->start_offset, 6);
    tiered_expect_tidy(0);
    fleet_end();
}
END_TEST

enum trash_step { DELETE, RESTORE, PURGE };

static void trash(enum trash_step step, const struct kb_uuid *id)
{
    struct meta_controller *c = node_controller_get(tiered_controller());
    const struct meta_trash_period period = {.deleted_ms = 1, .expires_ms = INT64_MAX};
    struct kw_delete_topics_request_topic topic = {.topic_id = *id};
    const struct kw_delete_topics_request req = {.topics = &topic, .topics_count = 1};
    struct kw_delete_topics_response resp;
    struct meta_result result = {0};
    struct kb_arena arena;
    struct kw_str why;
    kb_arena_init(&arena, 1 << 20);
    if (step == DELETE)
        (void)meta_controller_delete_topics(c, 6, &req, &period, &arena, &result, &resp);
    else if (step == RESTORE)
        (void)meta_controller_restore(c, &(struct meta_trash_restore){.id = *id, .name = "orders"},
                                      &arena, &result, &why);
    else
        (void)meta_controller_purge(c, id, 1, &arena, &result, &why);
    ck_assert_uint_gt(result.records.count, 0);
    kb_arena_release(&arena);
    tiered_submit(&result);
}

START_TEST(trash__keeps_the_history_until_the_purge)
{
    const struct kb_uuid *ids = NULL;
    char late[TIER_NAME_SIZE];
    tiered_begin(26);
    tiered_set("local.retention.ms", "100");
    fill_and_upload(3, 2);
    tiered_expect_tidy(0);
    struct kb_uuid id = *node_partition_topic_id(tiered_leader());
    trash(DELETE, &id);
    fleet_run_for(40000);
    trash(RESTORE, &id);
    ck_assert_int_eq(log_start(), 0);
    ck_assert_int_eq(fetch(0).base_offset, 0);
    fill_and_upload(1, 2);
    tiered_expect_tidy(0);
    ck_assert_int_eq(tiered_record()->start_offset, 0);
    (void)snprintf(late, sizeof(late), "%s", tiered_record()->manifest);
    tiered_faults->outage = KB_BUCKET_UNREACHABLE;
    trash(PURGE, &id);
    fleet_kill("1"); /* the broker that had begun the cleanup */
    fleet_run_for(3000);
    tiered_faults->outage = KB_BUCKET_OK;
    tiered_until(tiered_stored() == 0);
    fleet_run_for(10000);
    sim_bucket_store(tiered_bucket, late, "x", 1);
    tiered_until(meta_tier_cleanups(tiered_controller()->image, &ids) == 0);
    ck_assert_uint_eq(tiered_stored(), 0);
    fleet_end();
}
END_TEST

/* ---- quorum recovery ---- */

static void on_report(void *arg, const struct node_recovery_report *report)
{
    ck_assert_msg(report->outcome == NODE_RECOVERY_DONE, "%s", report->reason);
    *(bool *)arg = true;
}

static void on_elected(void *arg, const void *response)
{
    *(bool *)arg = true;
}

static void recover_and_elect_first(void)
{
    struct sim_solo *s = &fleet[1].solo;
    const struct node_recovery_options options = {.action = NODE_RECOVER};
    struct node_config config;
    bool done = false;
    fleet_kill("123");
    struct sim_env *env = sim_host_start(s->host);
    sim_solo_config(s, &config);
    struct node_recovery *r = node_recovery_start(sim_env_kb(env), &config, &options, on_report,
                                                  &done);
    node_config_release(&config);
    tiered_until(done);
    sim_env_kill(env);
    (void)node_recovery_free(r);
    (void)sim_env_free(env);
    fleet_start("1");
    fleet_expect_cluster("1");

    const struct sim_topics topics = {.topic = {{"orders", 1}}, .count = 1};
    const struct sim_client_options o = {.topics = &topics,
                                         .bootstrap = (const char *[]){"node1"},
                                         .bootstrap_count = 1,
                                         .port = SIM_SOLO_PORT,
                                         .request_timeout_ms = 30000,
                                         .client_id = "test"};
    struct kw_elect_leaders_request rq = {
        .election_type = 1, .topic_partitions_count = -1, .timeout_ms = 20000};
    struct sim_client *client = sim_client_new(sim_env_kb(sim_world_add_env(s->world, "c")), &o);
    done = false;
    sim_client_set_version(client, KW_API_ELECT_LEADERS, 2);
    sim_client_call(client, SIM_ANY_BROKER, KW_API_ELECT_LEADERS, &rq, on_elected, &done);
    tiered_until(done);
    (void)sim_client_free(client);
}

/* Node 1 survives with the metadata and the log of an earlier time. */
START_TEST(recovery__adopts_the_last_manifest_and_deletes_nothing)
{
    tiered_begin(30);
    tiered_set("min.insync.replicas", "1");
    fill_and_upload(2, 2);
    fleet_run_for(3000);
    fleet_kill("1");
    fleet_run_for(3000);
    int64_t end = tiered_fill(10, 2);
    tiered_until(remote_end() == end);
    node_log_start_delete(tiered_leader(), 6);
    tiered_until(tiered_record()->size_bytes == (uint64_t)(end - 6) * TIERED_BATCH_BYTES);
    tiered_expect_tidy(0);
    size_t inherited = tiered_stored();
    tiered_faults->outage = KB_BUCKET_UNREACHABLE;
    recover_and_elect_first();
    fleet_run_for(3000);
    ck_assert_int_eq(remote_end(), 4);
    ck_assert(!node_partition_leads(node_partition_find_named(fleet_node(1), KW_STR("orders"), 0)));
    tiered_faults->outage = KB_BUCKET_OK;
    ck_assert_int_eq(node_partition_log_end(tiered_leader()), end);
    ck_assert_int_eq(log_start(), 6);
    ck_assert_int_eq(node_partition_epoch_at(tiered_leader(), end - 1),
                     tiered_record()->last_epoch);
    fill_and_upload(2, 2);
    ck_assert_int_eq(tiered_record()->start_offset, 6);
    (void)tiered_verify();
    node_log_start_delete(tiered_leader(), end + 4);
    tiered_until(tiered_record()->manifest == NULL);
    tiered_expect_tidy(inherited);
    fleet_run_for(10000);
    ck_assert_uint_eq(tiered_stored(), inherited);
    fleet_end();
}
END_TEST

START_TEST(recovery__forgets_what_the_lost_history_has_deleted)
{
    tiered_begin(31);
    tiered_set("min.insync.replicas", "1");
    fill_and_upload(2, 2);
    fleet_run_for(3000);
    fleet_kill("1");
    fleet_run_for(3000);
    node_log_start_delete(tiered_leader(), 4);
    tiered_until(tiered_stored() == 0);
    recover_and_elect_first();
    fill_and_upload(1, 2);
    tiered_expect_tidy(0);
    fleet_end();
}
END_TEST

START_TEST(recovery__rebuilds_a_lost_manifest)
{
    tiered_begin(32);
    tiered_set("min.insync.replicas", "1");
    tiered_set("local.retention.ms", "100");
    fill_and_upload(2, 2);
    fleet_run_for(5000);
    const struct meta_tier *record = tiered_record();
    ck_assert_int_eq(sim_bucket_remove(tiered_bucket, record->manifest), 0);
    fleet_kill("1");
    recover_and_elect_first();
    fill_and_upload(1, 2);
    ck_assert_int_eq(tiered_record()->start_offset, 0);
    (void)tiered_verify();
    fleet_end();
}
END_TEST

START_TEST(recovery__keeps_the_record_if_the_old_folder_is_absent)
{
    tiered_begin(33);
    tiered_set("min.insync.replicas", "1");
    tiered_set("local.retention.ms", "100");
    fill_and_upload(2, 2);
    fleet_run_for(5000);
    for (size_t i = sim_bucket_count(tiered_bucket); i > 0; i--) {
        const char *key = sim_bucket_at(tiered_bucket, i - 1)->key;
        if (strchr(key, '/') != NULL)
            ck_assert_int_eq(sim_bucket_remove(tiered_bucket, key), 0);
    }
    fleet_kill("1");
    recover_and_elect_first();
    fill_and_upload(1, 2);
    ck_assert_int_eq(tiered_record()->start_offset, 0);
    tiered_until(node_finding_counts(fleet_node(1)).lost == 1);
    fleet_end();
}
END_TEST

UNIT_MAIN("node_tier", upload__takes_closed_segments_and_pages_the_manifest,
          upload__waits_for_the_copy_lag, upload__waits_for_an_open_transaction_and_lists_its_abort,
          upload__keeps_to_the_copy_rate, upload__never_commits_a_bit_that_flips_after_the_check,
          outage__is_reported_and_moves_no_leader,
          faults__and_leader_changes_leave_all_records_and_no_garbage,
          bucket__of_another_cluster_is_reported_and_not_written,
          upload__that_retention_overtakes_leaves_no_object,
          reassignment__inside_a_transaction_copies_only_the_local_part,
          local_start__above_the_remote_end_is_a_gap_and_deletes_nothing,
          local_start__passes_the_remote_end_only_after_the_record,
          copy_disable__keeps_both_parts_until_they_expire,
          sweep__deletes_only_what_no_record_can_name, retention__by_size_counts_each_byte_once,
          retention__by_time_empties_the_bucket_and_uploads_resume,
          log_start__is_committed_beside_an_upload_that_hangs, disable__deletes_the_objects,
          trash__keeps_the_history_until_the_purge,
          recovery__adopts_the_last_manifest_and_deletes_nothing,
          recovery__keeps_the_record_if_the_old_folder_is_absent,

          recovery__rebuilds_a_lost_manifest, recovery__forgets_what_the_lost_history_has_deleted)
