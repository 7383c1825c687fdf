/* What a backup takes from logs that are truncated, compacted, tiered or in a transaction, and what
 * it reuses of the previous one. */
#include <stdio.h>

#include "broker/node/partition/remote.h"
#include "proto/cluster/restore.pb-c.h"
#include "tests/sim/sim_net.h"
#include "tests/unit/node/backup_kit.h"

static void delete_topic(const char *name)
{
    struct kw_str names[] = {kw_str_of(name)};
    const struct kw_delete_topics_response *r =
        two_call(TARGET, KW_API_DELETE_TOPICS, 5,
                 &(struct kw_delete_topics_request){NULL, 0, names, 1, 9000});
    ck_assert_int_eq(r->responses[0].error_code, KW_NONE);
}

static void delete_records(const char *topic, int64_t offset)
{
    struct kw_delete_records_request_partition p = {0, offset};
    struct kw_delete_records_request_topic t = {kw_str_of(topic), &p, 1};
    const struct kw_delete_records_response *r =
        two_call(node_partition_node(kit_leader(topic))->config.node_id, KW_API_DELETE_RECORDS, 2,
                 &(struct kw_delete_records_request){&t, 1, 30000});
    ck_assert_int_eq(r->topics[0].partitions[0].error_code, KW_NONE);
}

START_TEST(chain__is_extended_and_stays_short)
{
    kit_begin(1);
    kit_topic("orders", "342");
    kit_fill("orders", 140, "v");
    const Kvorum__BackupSummary *b = kit_backup();
    uint64_t first_bytes = b->data_bytes;
    size_t objects = kit_count("/backup/");
    const Kvorum__BackupSummary *idle = kit_backup();
    ck_assert_uint_eq(idle->uploaded_bytes, 0);
    ck_assert_uint_eq(kit_count("/backup/"), objects);
    kit_remove(idle);
    for (int i = 0; i < 24; i++) {
        const Kvorum__BackupSummary *older = b;
        kit_fill("orders", 1, "w");
        b = kit_backup();
        ck_assert_uint_lt(b->uploaded_bytes, first_bytes / 8);
        kit_remove(older);
    }
    ck_assert_uint_le(kit_count("/backup/"), objects + 10);
    ck_assert_str_eq(kit_records(b, "orders"),
                     kit_join(kit_repeat(140, "k=v "), kit_repeat(24, "k=w ")));
    delete_records("orders", 138);
    const Kvorum__BackupSummary *last = kit_backup();
    kit_remove(b);
    ck_assert_str_eq(kit_records(last, "orders"), kit_join("k=v k=v ", kit_repeat(24, "k=w ")));
    ck_assert_uint_le(kit_count("/backup/"), 12);
    kit_end();
}
END_TEST

START_TEST(chain__is_not_reused_after_an_unclean_election)
{
    kit_begin(2);
    kit_topic("orders", "32");
    two_set_config(TARGET, "orders", "unclean.leader.election.enable", "true");
    kit_fill("orders", 2, "both");
    fleet_kill("2");
    kit_fill("orders", 2, "lost");
    const Kvorum__BackupSummary *before = kit_backup();
    fleet_kill("3");
    fleet_start("2");
    kit_fill("orders", 3, "new");
    const Kvorum__BackupSummary *after = kit_backup();
    ck_assert_str_eq(kit_records(after, "orders"), "k=both k=both k=new k=new k=new ");
    ck_assert_str_eq(kit_records(before, "orders"), "k=both k=both k=lost k=lost ");
    kit_end();
}
END_TEST

/* After so many deletions, a new topic of an earlier name begins at leader epoch 0 again. */
static void delete_many_topics(void)
{
    enum { COUNT = 1024 };
    static struct kw_create_topics_request_topic topics[COUNT];
    static struct kw_str names[COUNT];
    static char texts[COUNT][8];
    for (int i = 0; i < COUNT; i++) {
        (void)snprintf(texts[i], sizeof(texts[i]), "t%d", i);
        names[i] = kw_str_of(texts[i]);
        topics[i] = (struct kw_create_topics_request_topic){names[i], 1, 1};
    }
    (void)two_call(TARGET, KW_API_CREATE_TOPICS, 7,
                   &(struct kw_create_topics_request){topics, COUNT, 30000});
    (void)two_call(TARGET, KW_API_DELETE_TOPICS, 5,
                   &(struct kw_delete_topics_request){NULL, 0, names, COUNT, 30000});
}

START_TEST(chain__is_not_reused_for_a_new_topic_of_the_same_name)
{
    kit_begin(10);
    kit_topic("again", "4");
    kit_fill("again", 2, "old");
    const int32_t epoch = kit_partition(kit_backup(), "again")->last_epoch;
    delete_topic("again");
    delete_many_topics();
    kit_topic("again", "4");
    kit_fill("again", 3, "new");
    const Kvorum__BackupSummary *b = kit_backup();
    ck_assert_int_eq(kit_partition(b, "again")->last_epoch, epoch);
    ck_assert_str_eq(kit_records(b, "again"), "k=new k=new k=new ");
    kit_end();
}
END_TEST

static void begin_compacted(uint64_t seed)
{
    kit_begin(seed);
    kit_topic("state", "3");
    two_set_config(TARGET, "state", "cleanup.policy", "compact");
    two_set_config(TARGET, "state", "delete.retention.ms", "100");
    two_set_config(TARGET, "state", "min.cleanable.dirty.ratio", "0");
    two_write(TARGET, "state", "gone", "v", NULL);
    for (int i = 1; i <= 60; i++)
        two_write(TARGET, "state", kit_repeat(i, "x"), "v", NULL);
}

static void roll_and_compact(int times)
{
    two_set_config(TARGET, "state", "segment.ms", "100");
    for (int i = 0; i < times; i++) {
        fleet_run_for(500);
        kit_fill("state", 1, "v");
    }
}

START_TEST(compacted__is_uploaded_again_only_after_a_compaction)
{
    begin_compacted(3);
    uint64_t first_bytes = kit_backup()->data_bytes;
    kit_fill("state", 1, "old");
    ck_assert_uint_lt(kit_backup()->uploaded_bytes, first_bytes / 8);
    roll_and_compact(4);
    ck_assert_ptr_null(strstr(kit_records(kit_backup(), "state"), "k=old"));
    two_write(TARGET, "state", "gone", NULL, NULL);
    roll_and_compact(8);
    ck_assert_int_gt(node_partition_purged_below(kit_leader("state")), 0);
    const char *records = kit_records(kit_backup(), "state");
    ck_assert_ptr_null(strstr(records, "gone="));
    ck_assert_ptr_nonnull(strstr(records, "x=v xx=v "));
    kit_end();
}
END_TEST

START_TEST(compacted__stays_in_one_state_while_it_is_uploaded)
{
    begin_compacted(4);
    two_write(TARGET, "state", "gone", NULL, NULL);
    kit_slow_bucket(2000);
    (void)kit_create(1, false);
    TWO_UNTIL(kit_count(".object") > 0)
    roll_and_compact(8);
    const char *records = kit_records(kit_await(1), "state");
    ck_assert_ptr_nonnull(strstr(records, "gone=v "));
    ck_assert_ptr_nonnull(strstr(records, "gone= "));
    roll_and_compact(8);
    ck_assert_int_gt(node_partition_purged_below(kit_leader("state")), 0);
    kit_end();
}
END_TEST

START_TEST(transactions__that_are_open_hide_no_later_record)
{
    kit_begin(5);
    kit_topic("orders", "342");
    struct two_producer producer = two_producer(TARGET, "txn");
    two_write(TARGET, "orders", "in", "txn", &producer);
    kit_fill("orders", 1, "v");
    const Kvorum__BackupSummary *b = kit_backup();
    ck_assert_str_eq(kit_records(b, "orders"), "in=txn k=v ");
    ck_assert_int_gt(kit_index(b)->next_producer_id, producer.id);
    two_end_txn(&producer, true);
    ck_assert_str_eq(kit_records(kit_backup(), "orders"), "in=txn k=v | ");
    kit_end();
}
END_TEST

static void set_cut(void (*change)(struct sim_host *from, struct sim_host *to))
{
    change(fleet[3].solo.host, fleet[4].solo.host);
    change(fleet[4].solo.host, fleet[3].solo.host);
}

static const char *id_at_broker_3(size_t *next)
{
    static const char *const ids[] = {"a", "b", "c", "d", "e", "f", "g"};
    struct two_producer p = {.node = TARGET};
    do {
        ck_assert_uint_lt(*next, sizeof(ids) / sizeof(ids[0]));
        p.transactional_id = ids[(*next)++];
    } while (two_txn_coordinator(&p) != 3);
    return p.transactional_id;
}

/* Broker 3 coordinates the transaction and cannot reach broker 4, which has its record. */
static void commit_without_marker(uint64_t seed)
{
    size_t next = 0;
    kit_begin(seed);
    kit_topic("orders", "4");
    (void)two_producer(TARGET, "creates the topic");
    struct two_producer producer = two_producer(TARGET, id_at_broker_3(&next));
    two_write(TARGET, "orders", "in", "txn", &producer);
    set_cut(sim_net_cut);
    (void)two_producer(TARGET, id_at_broker_3(&next)); /* waits until the ISR has shrunk */
    two_end_txn(&producer, true);
    (void)kit_create(1, false);
}

START_TEST(transactions__that_are_committed_are_awaited)
{
    commit_without_marker(8);
    fleet_run_for(20000);
    const Kvorum__BackupProgress *progress = KIT_ASK(2, STATUS, .status = true)->progress;
    ck_assert_ptr_nonnull(progress);
    ck_assert_ptr_nonnull(strstr(progress->obstacle, "have no marker yet"));
    set_cut(sim_net_heal);
    const Kvorum__BackupSummary *b = kit_await(1);
    ck_assert_uint_eq(b->missing, 0);
    ck_assert_str_eq(kit_records(b, "orders"), "in=txn | ");
    kit_end();
}
END_TEST

START_TEST(transactions__whose_markers_stay_away_make_it_incomplete)
{
    Kvorum__RestoreRequest request = KVORUM__RESTORE_REQUEST__INIT;
    Kvorum__RestoreOptions options = KVORUM__RESTORE_OPTIONS__INIT;
    commit_without_marker(9);
    const Kvorum__BackupSummary *b = kit_await(1);
    ck_assert_uint_eq(b->missing, 1);
    ck_assert_str_eq(kit_index(b)->missing[0]->topic, "__transaction_state");
    ck_assert_ptr_nonnull(strstr(kit_index(b)->missing[0]->reason, "a restore would abort it"));
    request.action_case = KVORUM__RESTORE_REQUEST__ACTION_PLAN;
    options.backup = b->id;
    request.plan = &options;
    const Kvorum__RestoreResponse *r = two_call_private(
        SOURCE, KW_API_KVORUM_RESTORE, &request.base, &kvorum__restore_response__descriptor);
    ck_assert_uint_eq(r->plan->n_findings, 1);
    ck_assert_str_eq(r->plan->findings[0]->kind, "transactions");
    kit_end();
}
END_TEST

static void begin_tiered(uint64_t seed)
{
    kit_begin(seed);
    kit_topic("history", "342");
    two_set_config(TARGET, "history", "remote.storage.enable", "true");
    two_set_config(TARGET, "history", "segment.ms", "500");
    two_set_config(TARGET, "history", "local.retention.ms", "500");
}

/* With more objects than the manifest holds without a page. */
START_TEST(tiered__objects_are_shared_and_outlive_their_records)
{
    enum { RECORDS = 60 };
    begin_tiered(6);
    const char *large = kit_repeat(1000, "v");
    const char *all = kit_join(kit_repeat(RECORDS, kit_join(kit_join("k=", large), " ")), "k=w ");
    kit_fill("history", RECORDS, large);
    TWO_UNTIL(node_partition_remote_end(kit_leader("history")) == RECORDS)
    ck_assert_uint_gt(kit_count(".page"), 0);
    two_set_config(TARGET, "history", "local.retention.ms", "600000");
    two_set_config(TARGET, "history", "segment.ms", "600000");
    kit_fill("history", 1, "w");
    const Kvorum__BackupSummary *b = kit_backup();
    ck_assert_int_eq(kit_partition(b, "history")->tiered_end, RECORDS);
    ck_assert_uint_gt(kit_partition(b, "history")->n_tiered_epochs, 0);
    ck_assert_uint_lt(b->uploaded_bytes, 100);
    delete_records("history", RECORDS + 1);
    fleet_run_for(30000);
    ck_assert(strcmp(kit_records(b, "history"), all) == 0);
    ck_assert_str_eq(kit_verify(SOURCE, b), "");
    kit_remove(b);
    TWO_UNTIL(kit_count(".object") + kit_count(".page") == 0)
    kit_end();
}
END_TEST

START_TEST(tiered__objects_are_kept_while_a_backup_runs)
{
    begin_tiered(7);
    kit_topic("offline", "2");
    kit_fill("history", 40, "v");
    TWO_UNTIL(node_partition_remote_end(kit_leader("history")) == 40)
    fleet_kill("2"); /* so that the backup takes long */
    (void)kit_create(1, false);
    TWO_UNTIL(kit_count("/backup/") > 0)
    delete_records("history", 40);
    ck_assert_str_eq(kit_records(kit_await(1), "history"), kit_repeat(40, "k=v "));
    kit_end();
}
END_TEST

UNIT_MAIN("backup_logs", chain__is_extended_and_stays_short,
          chain__is_not_reused_after_an_unclean_election,
          chain__is_not_reused_for_a_new_topic_of_the_same_name,
          compacted__is_uploaded_again_only_after_a_compaction,
          compacted__stays_in_one_state_while_it_is_uploaded,
          transactions__that_are_open_hide_no_later_record,
          transactions__that_are_committed_are_awaited,
          transactions__whose_markers_stay_away_make_it_incomplete,
          tiered__objects_are_shared_and_outlive_their_records,
          tiered__objects_are_kept_while_a_backup_runs)
