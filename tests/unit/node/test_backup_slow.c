/* Backups, sweeps and uploads on a bucket that is slow, distant or away for a while. */
#include "broker/features/tier/findings.h"
#include "broker/features/tier/tier.h"
#include "broker/node/partition/remote.h"
#include "tests/unit/node/backup_kit.h"

/* Writes records that are so large that each becomes an object. */
static void fill_objects(const char *topic, int count)
{
    kit_fill(topic, count, kit_repeat(1000, "v"));
}

static void tier(const char *topic)
{
    two_set_config(TARGET, topic, "segment.ms", "500");
    two_set_config(TARGET, topic, "remote.storage.enable", "true");
}

static uint64_t now_ms(void)
{
    return sim_world_now_us(fleet[1].solo.world) / 1000;
}

static void restart_with(struct node_backup_config schedule)
{
    kit_schedule = schedule;
    fleet_start("234");
    fleet_expect_cluster("234");
}

/* ---- outages ---- */

/* Makes a backup during which the bucket has an outage. Eight partitions of one broker take two
 * minutes each. */
static void back_up_through_outage(uint64_t outage_ms)
{
    kit_begin(1);
    for (char name[] = "a"; name[0] < 'i'; name[0]++) {
        kit_topic(name, "3");
        fill_objects(name, 120);
    }
    kit_slow_bucket(500);
    struct sim_bucket_settings *faults = sim_bucket_settings(kit_bucket);
    (void)kit_create(1, false);
    TWO_UNTIL(kit_count(".object") >= 8)
    faults->outage = KB_BUCKET_FAILED;
    fleet_run_for(outage_ms);
    ck_assert_ptr_nonnull(KIT_ASK(2, STATUS, .status = true)->progress->obstacle);
    faults->outage = KB_BUCKET_OK;
    fleet_run_for(150000);
    const Kvorum__BackupSummary *b = kit_await(1);
    ck_assert_msg(b->state == META_BACKUP_DONE, "%s", b->error);
    ck_assert_uint_eq(b->uploaded_bytes, b->data_bytes);
    kit_end();
}

/* Several lengths are tried, because an outage's length decides which partitions have failed
 * last. */
START_TEST(outage__that_is_short_fails_no_long_backup)
{
    for (uint64_t ms = 2000; ms <= 4000; ms += 500)
        back_up_through_outage(ms);
}
END_TEST

START_TEST(outage__is_forgiven_while_one_upload_takes_minutes)
{
    kit_begin(2);
    kit_topic("orders", "3");
    fill_objects("orders", 10);
    kit_slow_bucket(100);
    struct sim_bucket_settings *faults = sim_bucket_settings(kit_bucket);
    (void)kit_create(1, false);
    TWO_UNTIL(kit_count(".object") >= 2)
    sim_host_cut_bucket(fleet[3].solo.host, true);
    fleet_run_for(1000);
    faults->put_bytes_per_s = 10;
    sim_host_cut_bucket(fleet[3].solo.host, false);
    fleet_run_for(5000);
    faults->put_bytes_per_s = 0;
    const Kvorum__BackupSummary *b = kit_await(1);
    ck_assert_msg(b->state == META_BACKUP_DONE, "%s", b->error);
    ck_assert_int_gt(b->finished_ms - b->started_ms, 100000);
    kit_end();
}
END_TEST

START_TEST(outage__that_is_short_costs_no_reused_object)
{
    kit_begin(13);
    restart_with((struct node_backup_config){.check_bytes = 1 << 20});
    kit_topic("orders", "3");
    fill_objects("orders", 40);
    (void)kit_backup();
    kit_slow_bucket(100);
    (void)kit_create(1, false);
    fleet_run_for(8000);
    sim_bucket_settings(kit_bucket)->outage = KB_BUCKET_FAILED;
    fleet_run_for(10000);
    sim_bucket_heal(kit_bucket);
    ck_assert_uint_eq(kit_await(2)->state, META_BACKUP_DONE);
    ck_assert_uint_eq(kit_await(2)->uploaded_bytes, 0);
    kit_end();
}
END_TEST

START_TEST(outage__fails_a_backup_90_s_after_its_last_progress)
{
    kit_begin(3);
    kit_topic("cut", "3");
    kit_topic("slow", "4");
    fill_objects("cut", 10);
    fill_objects("slow", 120);
    kit_slow_bucket(500);
    sim_host_cut_bucket(fleet[3].solo.host, true);
    (void)kit_create(1, false);
    fleet_run_for(100000);
    ck_assert_ptr_nonnull(meta_backup_active(fleet_node(TARGET)->image));
    TWO_UNTIL(kit_count(".manifest") == 1)
    uint64_t progress_ms = now_ms();
    ck_assert_ptr_nonnull(strstr(kit_await(1)->error, "broker 3 cannot store cut-0"));
    ck_assert_uint_ge(now_ms() - progress_ms, 90000);
    ck_assert_uint_le(now_ms() - progress_ms, 95000);
    kit_end();
}
END_TEST

/* ---- many backups ---- */

static uint64_t requests(void)
{
    uint64_t sum = 0;
    for (int op = 0; op < KB_BUCKET_OP_MAX_; op++)
        sum += sim_bucket_counts(kit_bucket)->calls[op];
    return sum;
}

static uint64_t last_sequence(void)
{
    return meta_backup_last_sequence(fleet_node(TARGET)->image);
}

/* Runs scheduled backups, and returns the bucket requests per removed backup. With keep = 120,
 * reading all pins takes several intervals. */
static uint64_t run_schedule(uint32_t keep)
{
    enum { REMOVALS = 60 };
    const struct meta_backup *all = NULL;
    kit_begin(4);
    sim_bucket_settings(kit_bucket)->page_entries = 1000;
    restart_with((struct node_backup_config){.interval_ms = 500, .keep = keep});
    kit_topic("orders", "342");
    while (last_sequence() <= keep)
        fleet_run_for(500);
    kit_slow_bucket(25);
    uint64_t before = requests();
    for (uint64_t end = last_sequence() + REMOVALS; last_sequence() < end;) {
        kit_fill("orders", 1, "v");
        fleet_run_for(1000);
        size_t kept = meta_image_backups(fleet_node(TARGET)->image, &all);
        ck_assert_uint_le(kept, keep + 3);
        ck_assert_uint_le(kit_count(".index"), kept + 3 + keep / 10);
    }
    uint64_t each = (requests() - before) / REMOVALS;
    ck_assert_str_eq(kit_verify(TARGET, kit_await(last_sequence())), "");
    kit_end();
    return each;
}

START_TEST(sweep__keeps_up_with_many_backups_at_a_linear_cost)
{
    uint64_t few = run_schedule(12);
    uint64_t many = run_schedule(120);
    ck_assert_uint_le(many, 10 * few);
}
END_TEST

START_TEST(sweep__keeps_what_only_the_newest_backup_needs)
{
    kit_begin(5);
    kit_topic("orders", "342");
    const Kvorum__BackupSummary *first = kit_backup();
    (void)kit_backup();
    fill_objects("orders", 3);
    kit_slow_bucket(200);
    ck_assert_int_eq(KIT_ASK(TARGET, REMOVE, .id = first->id)->error, KW_NONE);
    const Kvorum__BackupSummary *newest = kit_backup();
    fleet_run_for(40000);
    ck_assert_uint_eq(kit_count(".index"), 2);
    ck_assert_str_eq(kit_verify(TARGET, newest), "");
    kit_end();
}
END_TEST

/* The pause between these backups is too short for one deletion. */
START_TEST(sweep__of_a_tier_goes_on_during_later_backups)
{
    kit_begin(6);
    kit_topic("history", "3");
    tier("history");
    fill_objects("history", 40);
    TWO_UNTIL(node_partition_remote_end(kit_leader("history")) == 40)
    kit_slow_bucket(200);
    restart_with((struct node_backup_config){.interval_ms = 1, .keep = 1});
    TWO_UNTIL(last_sequence() > 1)
    two_delete_records(TARGET, "history", 40);
    fleet_run_for(60000);
    TWO_UNTIL(kit_count(".object") + kit_count(".index") <= 3)
    kit_end();
}
END_TEST

/* ---- checks ---- */

static const char *last_object(void)
{
    size_t i = sim_bucket_count(kit_bucket);
    while (strstr(sim_bucket_at(kit_bucket, --i)->key, ".object") == NULL)
        continue;
    return sim_bucket_at(kit_bucket, i)->key;
}

START_TEST(reuse__verifies_every_object_in_turn)
{
    kit_begin(7);
    restart_with((struct node_backup_config){.check_bytes = 24000});
    kit_topic("orders", "3");
    fill_objects("orders", 70);
    (void)kit_backup();
    fill_objects("orders", 1);
    (void)kit_backup();
    ck_assert_int_eq(sim_bucket_flip_bit(kit_bucket, last_object(), 100, 0), 0);
    const Kvorum__BackupSummary *b = NULL;
    for (int i = 0; i < 8; i++) {
        uint64_t before = kb_bucket_stats(fleet_node(3)->env)->got_bytes;
        bool was_damaged = node_finding_counts(fleet_node(TARGET)).objects > 0;
        b = kit_backup();
        ck_assert(was_damaged || kb_bucket_stats(fleet_node(3)->env)->got_bytes - before < 48000);
    }
    ck_assert_str_eq(kit_verify(TARGET, b), "");
    kit_end();
}
END_TEST

START_TEST(scrub__passes_a_partition_that_grows_faster_than_it_is_read)
{
    kit_begin(8);
    restart_with((struct node_backup_config){.interval_ms = 5000, .keep = 1});
    fleet_node(2)->config.tier.scrub_requests_per_hour = 36000;
    fleet_node(2)->config.tier.scrub_interval_ms = 10000;
    kit_topic("orders", "3");
    for (int seconds = 0; node_findings(fleet_node(2))->cursor.finished_ms == 0; seconds++) {
        ck_assert_int_lt(seconds, 120);
        fill_objects("orders", 10);
        fleet_run_for(1000);
    }
    kit_end();
}
END_TEST

/* ---- a tier that is behind ---- */

static uint64_t lag_ms(const char *topic)
{
    struct node_tier_progress progress;
    ck_assert(node_tier_progress(kit_leader(topic), &progress));
    return progress.lag_ms;
}

START_TEST(lag__is_the_age_of_the_oldest_due_segment)
{
    uint64_t written_ms[300];
    kit_begin(9);
    kit_topic("history", "34");
    tier("history");
    sim_bucket_settings(kit_bucket)->put_bytes_per_s = 4000;
    for (size_t i = 0; i < 300; i++) {
        fill_objects("history", 1);
        written_ms[i] = now_ms();
        fleet_run_for(200);
    }
    for (int round = 0; round < 2; round++) {
        uint64_t age_ms = now_ms() - written_ms[node_partition_remote_end(kit_leader("history"))];
        ck_assert_uint_gt(age_ms, 30000);
        ck_assert_uint_le(lag_ms("history"), age_ms + 100);
        ck_assert_uint_ge(lag_ms("history"), age_ms - 1500);
        fleet_kill("3"); /* the next leader must report the lag too */
        TWO_UNTIL(kit_leader("history") != NULL)
        fleet_run_for(1000);
    }
    sim_bucket_settings(kit_bucket)->put_bytes_per_s = 0;
    fleet_run_for(60000);
    TWO_UNTIL(lag_ms("history") == 0)
    kit_end();
}
END_TEST

START_TEST(lag__of_old_records_begins_when_tiering_is_turned_on)
{
    kit_begin(10);
    kit_topic("history", "3");
    fill_objects("history", 40);
    fleet_run_for(60000);
    kit_slow_bucket(200);
    tier("history");
    fleet_run_for(10000);
    ck_assert_uint_ge(lag_ms("history"), 9000);
    ck_assert_uint_le(lag_ms("history"), 11000);
    kit_end();
}
END_TEST

START_TEST(backlog__is_not_uploaded_again_by_each_backup)
{
    kit_begin(11);
    kit_topic("history", "3");
    const char *value = kit_repeat(200, "v");
    for (int i = 0; i < 10; i++) { /* so that the tier's objects end elsewhere */
        kit_fill("history", 31, value);
        (void)kit_backup();
    }
    kit_slow_bucket(200);
    tier("history");
    for (int i = 1; i <= 5; i++) {
        TWO_UNTIL(node_partition_remote_end(kit_leader("history")) > 40)
        kit_fill("history", 1, value);
        const Kvorum__BackupSummary *b = kit_backup();
        ck_assert_int_lt(kit_partition(b, "history")->tiered_end, 250);
        ck_assert_uint_lt(b->uploaded_bytes, 4000);
        ck_assert(strcmp(kit_records(b, "history"),
                         kit_repeat(310 + i, kit_join(kit_join("k=", value), " "))) == 0);
    }
    kit_end();
}
END_TEST

/* Returns the distant broker's uploads in one minute, while the given brokers each have a topic. */
static uint64_t uploads_of_distant_broker(const char *brokers)
{
    kit_begin(12);
    for (const char *id = brokers; *id != '\0'; id++) {
        const char name[] = {*id, '\0'};
        kit_topic(name, name);
        fill_objects(name, *id == '4' ? 30 : 250);
        sim_host_set_bucket_distance(fleet[*id - '0'].solo.host, *id == '4' ? 300 : 5);
    }
    for (const char *id = brokers; *id != '\0'; id++)
        tier((const char[]){*id, '\0'});
    fleet_run_for(60000);
    uint64_t count = node_tier_stats(fleet_node(4)).uploaded_objects;
    kit_end();
    return count;
}

START_TEST(claim__of_a_distant_broker_ends_among_busy_ones)
{
    uint64_t alone = uploads_of_distant_broker("4");
    uint64_t among_others = uploads_of_distant_broker("234");
    ck_assert_uint_ge(alone, 10);
    ck_assert_uint_ge(among_others, alone / 2);
}
END_TEST

UNIT_MAIN("backup_slow", outage__that_is_short_fails_no_long_backup,
          outage__is_forgiven_while_one_upload_takes_minutes,
          outage__that_is_short_costs_no_reused_object,
          outage__fails_a_backup_90_s_after_its_last_progress,
          sweep__keeps_up_with_many_backups_at_a_linear_cost,
          sweep__keeps_what_only_the_newest_backup_needs,
          sweep__of_a_tier_goes_on_during_later_backups, reuse__verifies_every_object_in_turn,
          scrub__passes_a_partition_that_grows_faster_than_it_is_read,
          lag__is_the_age_of_the_oldest_due_segment,
          lag__of_old_records_begins_when_tiering_is_turned_on,
          backlog__is_not_uploaded_again_by_each_backup,
          claim__of_a_distant_broker_ends_among_busy_ones)
