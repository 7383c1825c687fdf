/* A copy falls behind a source that compacts or deletes records, or behind its throttle. */
#include "broker/features/mirror/mirror.h"
#include "tests/unit/node/two_records.h"

static void act(Kvorum__MirrorRequest__ActionCase action)
{
    two_mirror((Kvorum__MirrorRequest){.action_case = action, .pause = true});
    fleet_run_for(1000);
}

static bool has(int node, const char *text)
{
    return strstr(two_read_committed(node, "a"), text) != NULL;
}

/* A new segment makes the cleaner run. */
static bool has_after_write(int node, const char *text)
{
    two_write(SOURCE, "a", "other", "x", NULL);
    fleet_run_for(500);
    return has(node, text);
}

/* The copy is paused with victim=old, which the source has replaced by a tombstone at offset 1. */
static void begin_with_tombstone(void)
{
    two_begin(1);
    two_create_topic(SOURCE, "a", 1);
    two_set_config(SOURCE, "", "log.cleaner.backoff.ms", "100");
    two_set_config(TARGET, "", "log.cleaner.backoff.ms", "100");
    two_set_config(SOURCE, "a", "cleanup.policy", "compact");
    two_set_config(SOURCE, "a", "segment.ms", "100");
    two_set_config(SOURCE, "a", "min.cleanable.dirty.ratio", "0");
    two_set_config(SOURCE, "a", "delete.retention.ms", "20000");
    two_write(SOURCE, "a", "victim", "old", NULL);
    two_create_mirror(NULL, NULL, false);
    TWO_UNTIL(two_copy("a") != NULL && has(TARGET, "victim=old"))
    act(KVORUM__MIRROR_REQUEST__ACTION_PAUSE);
    two_write(SOURCE, "a", "victim", NULL, NULL);
    fleet_run_for(500);
    two_write(SOURCE, "a", "next", "x", NULL);
    TWO_UNTIL(!has(SOURCE, "victim=old"))
}

START_TEST(tombstone__stays_for_a_whole_period_after_the_copy_has_dropped_its_value)
{
    begin_with_tombstone();
    fleet_run_for(30000);
    act(KVORUM__MIRROR_REQUEST__ACTION_RESUME);
    TWO_UNTIL(has(TARGET, "next=x"))
    TWO_UNTIL(!has_after_write(TARGET, "victim=old"))
    for (int i = 0; i < 20; i++)
        ck_assert(has_after_write(TARGET, "1:victim= "));
    TWO_UNTIL(!has_after_write(TARGET, "victim"))
    two_end();
}
END_TEST

static bool has_retention(const char *value)
{
    return strcmp(meta_configs_get(&two_copy("a")->configs, "delete.retention.ms"), value) == 0;
}

START_TEST(halt__although_the_retention_was_raised_before_the_gap_is_fetched)
{
    const struct kw_acl everything = {.resource = KW_ACL_TOPIC,
                                      .pattern = KW_ACL_LITERAL,
                                      .name = KW_STR("a"),
                                      .principal = KW_STR("User:*"),
                                      .host = KW_STR("*"),
                                      .operation = KW_ACL_ALL,
                                      .permission = KW_ACL_ALLOW};
    struct kw_acl no_reads = everything;
    no_reads.operation = KW_ACL_READ;
    no_reads.permission = KW_ACL_DENY;
    begin_with_tombstone();
    TWO_UNTIL(!has_after_write(SOURCE, "victim"))
    two_acl(SOURCE, true, everything);
    two_acl(SOURCE, true, no_reads);
    act(KVORUM__MIRROR_REQUEST__ACTION_RESUME);
    two_set_config(SOURCE, "a", "delete.retention.ms", "1000000");
    TWO_UNTIL(has_retention("1000000"))
    two_set_config(SOURCE, "a", "delete.retention.ms", "2000000");
    TWO_UNTIL(has_retention("2000000"))
    fleet_start("234");
    fleet_expect_cluster("234");
    two_acl(SOURCE, false, no_reads);
    TWO_UNTIL(meta_mirror_halt(two_copy("a")->partitions[0]) != NULL)
    ck_assert_str_eq(meta_mirror_halt(two_copy("a")->partitions[0])->reason, "tombstones_lost");
    two_end();
}
END_TEST

START_TEST(skip__ends_a_transaction_whose_marker_was_deleted)
{
    two_begin(1);
    two_create_topic(SOURCE, "a", 1);
    struct two_producer ended = two_producer(SOURCE, "ended");
    struct two_producer open = two_producer(SOURCE, "open");
    two_write(SOURCE, "a", "k", "0", &ended);
    two_write(SOURCE, "a", "k", "1", &open);
    two_create_mirror(NULL, NULL, false);
    fleet_run_for(TWO_POLLS_MS);
    act(KVORUM__MIRROR_REQUEST__ACTION_PAUSE);
    two_end_txn(&ended, true);
    fleet_run_for(500);
    two_write(SOURCE, "a", "k", "3", NULL);
    two_write(SOURCE, "a", "k", "4", &open);
    two_end_txn(&open, true);
    two_delete_records(SOURCE, "a", 4);
    two_mirror((Kvorum__MirrorRequest){.action_case = KVORUM__MIRROR_REQUEST__ACTION_RESUME,
                                       .resume = true,
                                       .resumed_topics = (char *[]){kc_str("a")},
                                       .n_resumed_topics = 1,
                                       .has_skip_deleted = true,
                                       .skip_deleted = true});
    TWO_UNTIL(strcmp(two_read_committed_from(TARGET, "a", 4), "4:k=4 ") == 0)
    two_end();
}
END_TEST

static uint64_t copied_bytes(void)
{
    uint64_t bytes = 0;
    for (int id = 2; id <= TARGET; id++)
        bytes += node_mirror_counters(fleet_node(id), "old").bytes;
    return bytes;
}

START_TEST(throttle__is_used_and_kept_by_any_number_of_busy_leaders)
{
    enum { RATE = 20000, SECONDS = 10 };
    Kvorum__MirrorRequest__Alter alter = KVORUM__MIRROR_REQUEST__ALTER__INIT;
    alter.has_throttle_bytes = true;
    alter.throttle_bytes = RATE;
    two_begin(1);
    two_create_topic(SOURCE, "a", 3);
    two_create_mirror(NULL, NULL, false);
    two_mirror((Kvorum__MirrorRequest){.action_case = KVORUM__MIRROR_REQUEST__ACTION_ALTER,
                                       .alter = &alter});
    for (int32_t partition = 0; partition < 3; partition++) {
        for (int i = 0; i < 150; i++)
            ck_assert_int_eq(two_produce(SOURCE, "a", partition, 300), KW_NONE);
        fleet_run_for(3000);
        uint64_t before = copied_bytes();
        fleet_run_for(SECONDS * UINT64_C(1000));
        ck_assert_uint_ge((copied_bytes() - before) / SECONDS, RATE * 85 / 100);
        ck_assert_uint_le((copied_bytes() - before) / SECONDS, RATE * 110 / 100);
    }
    two_end();
}
END_TEST

UNIT_MAIN("node_mirror_gaps",
          tombstone__stays_for_a_whole_period_after_the_copy_has_dropped_its_value,
          halt__although_the_retention_was_raised_before_the_gap_is_fetched,
          skip__ends_a_transaction_whose_marker_was_deleted,
          throttle__is_used_and_kept_by_any_number_of_busy_leaders)
