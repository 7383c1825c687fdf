/* What consumers read after a restore of transactions and of compacted topics. */
#include "coordinator/metadata/tier/tier.h"
#include "replication/tier/manifest.h"
#include "tests/unit/node/restore_kit.h"

/* Offsets 0 to 5. */
static void write_ended_transactions(void)
{
    struct two_producer p = two_producer(SOURCE, "first");
    two_write(SOURCE, "ledger", "committed", "1", &p);
    two_end_txn(&p, true);
    two_write(SOURCE, "ledger", "aborted", "1", &p);
    two_end_txn(&p, false);
    two_write(SOURCE, "ledger", "committed", "2", &p);
    two_end_txn(&p, true);
}

static void expect_new_transactions(const char *expected)
{
    struct two_producer p = two_producer(TARGET, "first");
    two_write(TARGET, "ledger", "aborted", "new", &p);
    two_end_txn(&p, false);
    two_write(TARGET, "ledger", "committed", "new", &p);
    two_end_txn(&p, true);
    TWO_UNTIL(strstr(two_read_committed(TARGET, "ledger"), "committed=new") != NULL)
    ck_assert_ptr_null(strstr(two_read_committed(TARGET, "ledger"), "aborted"));
    ck_assert_int_eq(strncmp(two_read_committed(TARGET, "ledger"), expected, strlen(expected)), 0);
}

START_TEST(transactions__keep_their_outcomes_and_open_ones_are_aborted)
{
    const char *expected = "0:committed=1 4:committed=2 7:spans=backups 10:plain=1 ";
    kit_begin(1, "");
    two_create_topic(SOURCE, "ledger", 1);
    write_ended_transactions();
    struct two_producer open = two_producer(SOURCE, "open");
    struct two_producer slow = two_producer(SOURCE, "slow");
    TWO_UNTIL(strstr(two_read_committed(SOURCE, "ledger"), "committed=2") != NULL)
    two_write(SOURCE, "ledger", "open", "1", &open);
    two_write(SOURCE, "ledger", "spans", "backups", &slow);
    (void)kit_backup(SOURCE);
    two_write(SOURCE, "ledger", "open", "2", &open);
    two_end_txn(&slow, true);
    fleet_run_for(500);
    two_write(SOURCE, "ledger", "plain", "1", NULL);
    (void)kit_backup(SOURCE);
    two_end_txn(&open, true);
    kit_restore(TARGET, OPTIONS(0));
    ck_assert_str_eq(two_read_committed(TARGET, "ledger"), expected);
    expect_new_transactions(expected);
    two_end();
}
END_TEST

static int64_t remote_end(int node)
{
    const struct meta_tier *tier = meta_partition_tier(kit_topic(node, "ledger")->partitions[0]);
    return tier != NULL ? tier->end_offset : -1;
}

/* An object of a backup may end inside a transaction, so its list of aborted ones is not final. */
static void expect_only_tier_objects_inherited(void)
{
    const char *name = meta_partition_tier(two_copy("ledger")->partitions[0])->manifest;
    struct tier_manifest m;
    ck_assert_int_eq(tier_manifest_parse(sim_bucket_find(kit_bucket(), name)->bytes, name, &m), 0);
    ck_assert_uint_gt(m.count, 0);
    for (size_t i = 0; i < m.count; i++)
        ck_assert_ptr_nonnull(strstr(m.entries[i].name, "/tier/"));
    tier_manifest_release(&m);
}

START_TEST(transactions__stay_aborted_in_and_above_inherited_objects)
{
    const char *expected = "0:committed=1 4:committed=2 8:plain=1 10:plain=2 ";
    kit_begin(2, "2345");
    two_create_topic(SOURCE, "ledger", 1);
    write_ended_transactions();
    struct two_producer late = two_producer(SOURCE, "late");
    struct two_producer open = two_producer(SOURCE, "open");
    TWO_UNTIL(strstr(two_read_committed(SOURCE, "ledger"), "committed=2") != NULL)
    two_write(SOURCE, "ledger", "aborted", "late", &late);
    (void)kit_backup(SOURCE); /* the backup's object has that record, but not the outcome */
    two_end_txn(&late, false);
    fleet_run_for(500);
    two_write(SOURCE, "ledger", "plain", "1", NULL);
    two_set_config(SOURCE, "ledger", "remote.storage.enable", "true");
    two_set_config(SOURCE, "ledger", "local.retention.ms", "1000");
    TWO_UNTIL(remote_end(SOURCE) == 9)
    two_write(SOURCE, "ledger", "open", "1", &open);
    two_write(SOURCE, "ledger", "plain", "2", NULL);
    (void)kit_backup(SOURCE);

    ck_assert_uint_gt(kit_plan(TARGET, OPTIONS(0))->plan->inherited_bytes, 0);
    uint64_t id = kit_start(TARGET, OPTIONS(0), 1)->status->id;
    TWO_UNTIL(two_copy("ledger") != NULL)
    ck_assert_int_eq(remote_end(TARGET), 9);
    expect_only_tier_objects_inherited();
    ck_assert_uint_eq(kit_await(TARGET)->id, id);
    ck_assert_str_eq(two_read_committed(TARGET, "ledger"), expected);
    TWO_UNTIL(remote_end(TARGET) > 11) /* the tail with the seal's marker */
    fleet_run_for(3000);
    ck_assert_str_eq(two_read_committed(TARGET, "ledger"), expected);
    expect_new_transactions(expected);
    two_end();
}
END_TEST

static void compact(int node, int times)
{
    for (int i = 0; i < times; i++) {
        fleet_run_for(500);
        two_write(node, "state", "clock", "v", NULL);
    }
}

START_TEST(compacted__keeps_its_offsets_and_deletions)
{
    kit_begin(3, "");
    two_create_topic(SOURCE, "state", 1);
    two_set_config(SOURCE, "state", "cleanup.policy", "compact");
    two_set_config(SOURCE, "state", "delete.retention.ms", "100");
    two_set_config(SOURCE, "state", "min.cleanable.dirty.ratio", "0");
    two_set_config(SOURCE, "state", "segment.ms", "100");
    two_write(SOURCE, "state", "kept", "1", NULL);
    two_write(SOURCE, "state", "gone", "1", NULL);
    two_write(SOURCE, "state", "changed", "1", NULL);
    (void)kit_backup(SOURCE);
    two_write(SOURCE, "state", "gone", NULL, NULL);
    two_write(SOURCE, "state", "changed", "2", NULL);
    compact(SOURCE, 10);
    ck_assert_ptr_null(strstr(two_read_committed(SOURCE, "state"), "gone"));
    (void)kit_backup(SOURCE);
    kit_restore(TARGET, OPTIONS(0));
    const char *restored = two_read_committed(TARGET, "state");
    ck_assert_msg(strstr(restored, "0:kept=1 4:changed=2 ") == restored, "%s", restored);
    ck_assert_ptr_nonnull(strstr(restored, "14:clock=v "));

    two_write(TARGET, "state", "kept", "2", NULL);
    compact(TARGET, 6);
    restored = two_read_committed(TARGET, "state");
    ck_assert_msg(strstr(restored, "4:changed=2 ") == restored, "%s", restored);
    ck_assert_ptr_nonnull(strstr(restored, ":kept=2 "));
    two_end();
}
END_TEST

struct deletions {
    int tombstones, markers; /* with a delete horizon */
};

static struct deletions deletions_of(int node)
{
    struct deletions found = {0};
    const int64_t end = kit_fetch(node, "state", 0, 0)->high_watermark;
    for (int64_t offset = 0; offset < end;) {
        const struct kw_fetch_response_partition *p = kit_fetch(node, "state", 0, offset);
        struct kw_batch b;
        ck_assert_int_eq(kw_batch_parse(p->records.data, (size_t)p->records.size, &b),
                         KW_BATCH_WHOLE);
        if (b.record_count > 0 && kw_batch_is(&b, KW_BATCH_HORIZON))
            ++*(kw_batch_is(&b, KW_BATCH_CONTROL) ? &found.markers : &found.tombstones);
        offset = kw_batch_last_offset(&b) + 1;
    }
    return found;
}

static void expect_deletions(int node, int count)
{
    ck_assert_int_eq(deletions_of(node).tombstones, count);
    ck_assert_int_eq(deletions_of(node).markers, count);
}

START_TEST(compacted__keeps_expired_tombstones_and_markers_for_another_period)
{
    kit_begin(4, "");
    two_create_topic(SOURCE, "state", 1);
    two_set_config(SOURCE, "state", "cleanup.policy", "compact");
    two_set_config(SOURCE, "state", "delete.retention.ms", "10000");
    two_set_config(SOURCE, "state", "min.cleanable.dirty.ratio", "0");
    two_set_config(SOURCE, "state", "segment.ms", "100");
    struct two_producer p = two_producer(SOURCE, "first");
    two_write(SOURCE, "state", "aborted", "1", &p);
    two_end_txn(&p, false);
    two_write(SOURCE, "state", "committed", "1", &p);
    two_end_txn(&p, true);
    two_write(SOURCE, "state", "gone", NULL, NULL);
    compact(SOURCE, 10);
    (void)kit_backup(SOURCE);
    expect_deletions(SOURCE, 1);
    compact(SOURCE, 24);
    expect_deletions(SOURCE, 0);

    kit_restore(TARGET, OPTIONS(0));
    compact(TARGET, 12);
    expect_deletions(TARGET, 1);
    compact(TARGET, 14);
    expect_deletions(TARGET, 0);
    two_end();
}
END_TEST

UNIT_MAIN("restore_logs", transactions__keep_their_outcomes_and_open_ones_are_aborted,
          transactions__stay_aborted_in_and_above_inherited_objects,
          compacted__keeps_its_offsets_and_deletions,
          compacted__keeps_expired_tombstones_and_markers_for_another_period)
