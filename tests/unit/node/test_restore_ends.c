/* Restores that end before or after their backup. */
#include <stdio.h>

#include "broker/node/partition/partition.h"
#include "coordinator/metadata/tier/tier.h"
#include "replication/tier/manifest.h"
#include "tests/unit/node/restore_kit.h"

static void tier_all(int64_t end_offset)
{
    two_set_config(SOURCE, "ledger", "remote.storage.enable", "true");
    two_set_config(SOURCE, "ledger", "local.retention.ms", "1000");
    TWO_UNTIL(meta_tier_state(kit_topic(SOURCE, "ledger")->partitions[0])->end_offset == end_offset)
    two_set_config(SOURCE, "ledger", "local.retention.ms", "3600000");
}

static int64_t pause_ms(void)
{
    fleet_run_for(1000);
    int64_t wall_ms = kb_env_wall_ms(fleet_node(SOURCE)->env);
    fleet_run_for(1000);
    return wall_ms;
}

START_TEST(until__aborts_the_transactions_that_were_open_then)
{
    kit_begin(1, "2345");
    two_create_topic(SOURCE, "ledger", 1);
    struct two_producer p = two_producer(SOURCE, "slow");
    two_write(SOURCE, "ledger", "open", "1", &p);
    two_write(SOURCE, "ledger", "early", "1", NULL);
    int64_t until_ms = pause_ms();
    two_write(SOURCE, "ledger", "late", "1", NULL);
    two_end_txn(&p, true);
    tier_all(4);
    two_create_topic(SOURCE, "_schemas", 1);
    two_write(SOURCE, "_schemas", "late", "1", NULL);
    (void)kit_backup(SOURCE);
    kit_restore(TARGET, OPTIONS(.until_ms = until_ms));
    ck_assert_str_eq(two_read_committed(TARGET, "ledger"), "1:early=1 ");
    ck_assert_str_eq(two_read_committed(TARGET, "_schemas"), "0:late=1 ");
    two_end();
}
END_TEST

START_TEST(until__combines_the_backups_on_both_sides_through_restarts)
{
    kit_begin(4, "2345");
    two_create_topic(SOURCE, "ledger", 1);
    two_create_topic(SOURCE, "deleted", 1);
    two_write(SOURCE, "deleted", "early", "1", NULL);
    two_write_at(SOURCE, "ledger", "ahead", "1", NULL, pause_ms() + 1800000);
    two_commit(SOURCE, "app", "ledger", 1);
    two_commit(SOURCE, "reset", "ledger", 1);
    (void)kit_backup(SOURCE);
    two_write(SOURCE, "ledger", "early", "1", NULL);
    two_commit(SOURCE, "reset", "ledger", 0);
    int64_t until_ms = pause_ms();
    two_write(SOURCE, "ledger", "late", "1", NULL);
    two_commit(SOURCE, "app", "ledger", 3);
    kit_delete_topic(SOURCE, "deleted");
    (void)kit_backup(SOURCE);
    kit_delete_records(SOURCE, "ledger", 3);
    (void)kit_backup(SOURCE);
    ck_assert_int_eq(kit_start(TARGET, OPTIONS(.until_ms = until_ms), 1)->error, KW_NONE);
    fleet_start("234");
    fleet_expect_cluster("1234");
    ck_assert_uint_eq(kit_await(TARGET)->topics, 2);
    ck_assert_str_eq(two_read_committed(TARGET, "ledger"), "0:ahead=1 1:early=1 ");
    ck_assert_str_eq(two_read_committed(TARGET, "deleted"), "0:early=1 ");
    ck_assert_int_eq(two_offset(TARGET, "app", "ledger"), 1);
    ck_assert_int_eq(two_offset(TARGET, "reset", "ledger"), 0);
    two_end();
}
END_TEST

START_TEST(until__is_incomplete_if_a_timestamp_is_far_ahead)
{
    kit_begin(5, "2345");
    two_create_topic(SOURCE, "ledger", 1);
    two_write_at(SOURCE, "ledger", "ahead", "1", NULL, pause_ms() + 1800000);
    for (int i = 0; i < 200; i++)
        two_write(SOURCE, "ledger", "early", "1", NULL);
    int64_t until_ms = pause_ms();
    (void)kit_backup(SOURCE);
    ck_assert_int_eq(kit_start(TARGET, OPTIONS(.until_ms = until_ms), 1)->error, KW_NONE);
    const Kvorum__RestoreStatus *status = kit_await(TARGET);
    ck_assert_uint_eq(status->n_omissions, 1);
    ck_assert_ptr_nonnull(strstr(status->omissions[0], "about 200 or more"));
    two_end();
}
END_TEST

static const struct node_partition *table(void)
{
    return node_partition_find(fleet_node(SOURCE), &kit_topic(SOURCE, "table")->id, 0);
}

/* Writes the keys, and waits until the leader has compacted all of these records. */
static void write_and_compact(const char *const *keys, const char *value)
{
    for (; *keys != NULL; keys++)
        two_write(SOURCE, "table", *keys, value, NULL);
    const struct node_partition *p = table();
    int64_t end = node_partition_log_end(p);
    char unique[24];
    (void)snprintf(unique, sizeof(unique), "last-%d", (int)end);
    fleet_run_for(1500);
    two_write(SOURCE, "table", unique, value, NULL);
    TWO_UNTIL(node_partition_cleaner_offset(p) >= end)
}

static void begin_table(uint64_t seed)
{
    kit_begin(seed, "2345");
    two_create_topic(SOURCE, "table", 1);
    two_set_config(SOURCE, "table", "cleanup.policy", "compact");
    two_set_config(SOURCE, "table", "segment.ms", "1000");
    two_set_config(SOURCE, "table", "min.cleanable.dirty.ratio", "0.01");
    write_and_compact((const char *[]){"a", "a", "b", "c", NULL}, "1");
}

START_TEST(until__is_incomplete_if_compaction_removed_earlier_values)
{
    begin_table(7);
    char *baseline = kit_backup(SOURCE);
    int64_t until_ms = pause_ms();
    write_and_compact((const char *[]){"a", "b", NULL}, "2");
    (void)kit_backup(SOURCE);
    ck_assert_int_eq(kit_start(TARGET, OPTIONS(.until_ms = until_ms), 1)->error, KW_NONE);
    const Kvorum__RestoreStatus *status = kit_await(TARGET);
    ck_assert_uint_eq(status->n_omissions, 1);
    ck_assert_ptr_nonnull(strstr(status->omissions[0], baseline));
    kit_restore(TARGET, OPTIONS(.backup = baseline, .topic = kc_str("table"),
                                .new_name = kc_str("table-baseline")));
    ck_assert_str_eq(two_read_committed(TARGET, "table-baseline"), "1:a=1 2:b=1 3:c=1 4:last-4=1 ");
    two_end();
}
END_TEST

/* Compaction stops at the second transaction, before the restore's time. But it has kept only the
 * first transaction's value, which the restore aborts. */
START_TEST(until__is_incomplete_if_an_open_transaction_replaced_a_value)
{
    begin_table(11);
    (void)kit_backup(SOURCE);
    two_set_config(SOURCE, "table", "segment.ms", "600000");
    struct two_producer first = two_producer(SOURCE, "first");
    struct two_producer second = two_producer(SOURCE, "second");
    two_write(SOURCE, "table", "b", "2", &first);
    int64_t end = node_partition_log_end(table());
    two_write(SOURCE, "table", "d", "2", &second);
    int64_t until_ms = pause_ms();
    two_end_txn(&first, true);
    two_set_config(SOURCE, "table", "segment.ms", "1000");
    fleet_run_for(1500);
    two_write(SOURCE, "table", "e", "2", NULL);
    two_set_config(SOURCE, "table", "segment.ms", "600000");
    two_end_txn(&second, true);
    TWO_UNTIL(node_partition_cleaner_offset(table()) == end)
    (void)kit_backup(SOURCE);
    ck_assert_int_eq(kit_start(TARGET, OPTIONS(.until_ms = until_ms), 1)->error, KW_NONE);
    const Kvorum__RestoreStatus *status = kit_await(TARGET);
    ck_assert_ptr_null(strstr(two_read_committed(TARGET, "table"), "b="));
    ck_assert_uint_eq(status->n_omissions, 1);
    two_end();
}
END_TEST

START_TEST(until__does_not_warn_of_transactions_long_after_the_last_compaction)
{
    begin_table(12);
    (void)kit_backup(SOURCE);
    write_and_compact((const char *[]){"a", NULL}, "2");
    two_set_config(SOURCE, "table", "segment.ms", "86400000");
    fleet_run_for(900000);
    int64_t until_ms = pause_ms();
    struct two_producer p = two_producer(SOURCE, "late");
    two_write(SOURCE, "table", "b", "3", &p);
    two_end_txn(&p, true);
    (void)kit_backup(SOURCE);
    ck_assert_ptr_null(kit_finding(kit_plan(TARGET, OPTIONS(.until_ms = until_ms)), "until"));
    two_end();
}
END_TEST

/* Compaction passes the restore's time without removing anything, or removes values only before
 * that time. */
START_TEST(until__does_not_warn_if_compaction_removed_no_value_of_that_time)
{
    for (int passes = 0; passes < 2; passes++) {
        begin_table(8);
        (void)kit_backup(SOURCE);
        if (!passes)
            write_and_compact((const char *[]){"a", NULL}, "2");
        two_set_config(SOURCE, "table", "segment.ms", passes ? "1000" : "600000");
        int64_t until_ms = pause_ms();
        if (passes)
            write_and_compact((const char *[]){"d", NULL}, "2");
        else
            two_write(SOURCE, "table", "b", "3", NULL);
        (void)kit_backup(SOURCE);
        ck_assert_ptr_null(kit_finding(kit_plan(TARGET, OPTIONS(.until_ms = until_ms)), "until"));
        kit_restore(TARGET, OPTIONS(.until_ms = until_ms));
        ck_assert_ptr_nonnull(strstr(two_read_committed(TARGET, "table"), "2:b=1 3:c=1 "));
        two_end();
    }
}
END_TEST

START_TEST(groups__start_at_the_first_restored_record_if_theirs_are_gone)
{
    kit_begin(9, "2345");
    two_create_topic(SOURCE, "ledger", 1);
    two_create_topic(SOURCE, "unread", 1);
    kit_fill(SOURCE, "ledger", 3);
    two_commit(SOURCE, "late", "ledger", 30);
    two_commit(SOURCE, "prompt", "ledger", 280);
    kit_delete_records(SOURCE, "ledger", 200);
    (void)kit_backup(SOURCE);
    const Kvorum__RestoreResponse *r = kit_plan(TARGET, OPTIONS(0));
    kit_restore(TARGET, OPTIONS(0));
    ck_assert_int_eq(two_offset(TARGET, "late", "ledger"), 200);
    ck_assert_int_eq(two_offset(TARGET, "prompt", "ledger"), 280);
    ck_assert_int_eq(two_offset(TARGET, "late", "unread"), -1);
    ck_assert_ptr_nonnull(strstr(kit_finding(r, "raised_offsets")->text, "Group \"late\":"));
    ck_assert_ptr_null(kit_finding(r, "retention"));
    two_end();
}
END_TEST

START_TEST(groups__that_retention_would_pass_are_named)
{
    enum { HOUR_MS = 3600000 };
    kit_begin(10, "2345");
    two_create_topic(SOURCE, "ledger", 1);
    two_set_config(SOURCE, "ledger", "retention.ms", "36000000");
    two_set_config(SOURCE, "ledger", "segment.ms", "60000");
    int64_t now_ms = pause_ms();
    for (int64_t i = 0; i < 20; i++)
        two_write_at(SOURCE, "ledger", "k", "v", NULL, now_ms - (39 - 2 * i) * HOUR_MS / 4);
    two_commit(SOURCE, "late", "ledger", 0);
    two_commit(SOURCE, "prompt", "ledger", 15);
    (void)kit_backup(SOURCE);
    const Kvorum__RestoreResponse *r = kit_plan(TARGET, OPTIONS(0));
    ck_assert_ptr_nonnull(kit_finding(r, "retention"));
    const char *text = kit_finding(r, "retention")->text;
    ck_assert_msg(strstr(text, "Group \"late\":") && strstr(text, "--unlimited-retention"), "%s",
                  text);
    ck_assert_ptr_null(
        kit_finding(kit_plan(TARGET, OPTIONS(.unlimited_retention = true)), "retention"));
    two_end();
}
END_TEST

START_TEST(groups__that_the_size_limit_would_pass_are_named)
{
    kit_begin(13, "2345");
    two_create_topic(SOURCE, "ledger", 1);
    kit_fill(SOURCE, "ledger", 3);
    two_set_config(SOURCE, "ledger", "retention.bytes", "1000");
    two_commit(SOURCE, "late", "ledger", 30);
    two_commit(SOURCE, "prompt", "ledger", 298);
    (void)kit_backup(SOURCE);
    const Kvorum__RestoreResponse *r = kit_plan(TARGET, OPTIONS(.unlimited_retention = true));
    ck_assert_ptr_nonnull(kit_finding(r, "retention"));
    const char *text = kit_finding(r, "retention")->text;
    ck_assert_msg(strstr(text, "Group \"late\":") && strstr(text, "retention.bytes"), "%s", text);
    two_end();
}
END_TEST

START_TEST(roll_forward__ends_the_backups_open_transactions_through_restarts)
{
    kit_begin(2, "2345");
    two_create_topic(SOURCE, "ledger", 1);
    two_write(SOURCE, "ledger", "inherited", "1", NULL);
    tier_all(1);
    struct two_producer kept = two_producer(SOURCE, "kept");
    struct two_producer dropped = two_producer(SOURCE, "dropped");
    two_write(SOURCE, "ledger", "committed", "1", &kept);
    two_write(SOURCE, "ledger", "aborted", "1", &dropped);
    (void)kit_backup(SOURCE);
    two_write(SOURCE, "ledger", "committed", "2", &kept);
    two_end_txn(&kept, true);
    two_end_txn(&dropped, false);
    int64_t until_ms = pause_ms();
    two_write(SOURCE, "ledger", "late", "1", NULL);
    tier_all(7);
    ck_assert_int_eq(
        kit_start(TARGET, OPTIONS(.roll_forward = true, .until_ms = until_ms), 1)->error, KW_NONE);
    fleet_start("234");
    fleet_expect_cluster("1234");
    ck_assert_uint_eq(kit_await(TARGET)->omissions_count, 0);
    ck_assert_str_eq(two_read_committed(TARGET, "ledger"),
                     "0:inherited=1 1:committed=1 3:committed=2 ");
    two_end();
}
END_TEST

START_TEST(roll_forward__refuses_to_skip_records)
{
    kit_begin(3, "2345");
    two_create_topic(SOURCE, "ledger", 1);
    kit_fill(SOURCE, "ledger", 1);
    (void)kit_backup(SOURCE);
    kit_fill(SOURCE, "ledger", 2);
    kit_delete_records(SOURCE, "ledger", 200);
    tier_all(300);
    ck_assert_int_eq(kit_start(TARGET, OPTIONS(.roll_forward = true), 1)->error,
                     KW_POLICY_VIOLATION);
    two_end();
}
END_TEST

START_TEST(roll_forward__adds_newer_topics_also_from_the_manifests_of_earlier_releases)
{
    kit_begin(6, "2345");
    two_create_topic(SOURCE, "older", 1);
    (void)kit_backup(SOURCE);
    two_create_topic(SOURCE, "ledger", 1);
    two_write(SOURCE, "ledger", "newer", "1", NULL);
    tier_all(1);
    kit_restore(TARGET, OPTIONS(.roll_forward = true));
    ck_assert_uint_eq(kit_status(TARGET)->topics, 2);
    ck_assert_str_eq(two_read_committed(TARGET, "ledger"), "0:newer=1 ");

    const char *key = meta_tier_state(kit_topic(SOURCE, "ledger")->partitions[0])->manifest;
    char name[64] = "recovered-";
    struct tier_manifest m = {0};
    struct kb_buf unlabelled = {0};
    kb_uuid_format(&kit_topic(SOURCE, "ledger")->id, name + strlen(name));
    ck_assert_int_eq(tier_manifest_parse(sim_bucket_find(kit_bucket(), key)->bytes, key, &m), 0);
    tier_manifest_format(&m, key, &unlabelled);
    sim_bucket_store(kit_bucket(), key, unlabelled.data, unlabelled.size);
    kit_restore(TARGET, OPTIONS(.roll_forward = true, .topic = name));
    ck_assert_str_eq(two_read_committed(TARGET, name), "0:newer=1 ");
    tier_manifest_release(&m);
    kb_buf_release(&unlabelled);
    two_end();
}
END_TEST

UNIT_MAIN("restore_ends", until__aborts_the_transactions_that_were_open_then,
          until__combines_the_backups_on_both_sides_through_restarts,
          until__is_incomplete_if_a_timestamp_is_far_ahead,
          until__is_incomplete_if_compaction_removed_earlier_values,
          until__is_incomplete_if_an_open_transaction_replaced_a_value,
          until__does_not_warn_of_transactions_long_after_the_last_compaction,
          until__does_not_warn_if_compaction_removed_no_value_of_that_time,
          groups__start_at_the_first_restored_record_if_theirs_are_gone,
          groups__that_retention_would_pass_are_named,
          groups__that_the_size_limit_would_pass_are_named,
          roll_forward__ends_the_backups_open_transactions_through_restarts,
          roll_forward__refuses_to_skip_records,
          roll_forward__adds_newer_topics_also_from_the_manifests_of_earlier_releases)
