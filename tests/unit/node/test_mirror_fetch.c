/* One node mirrors a scripted source that misbehaves in each way that must not leave a silent gap.
 */
#include "broker/features/mirror/fetch_window.h"
#include "broker/node/base/state.h"
#include "proto/cluster/mirror.pb-c.h"
#include "tests/sim/sim_disk.h"
#include "tests/sim/sim_net.h"
#include "tests/unit/node/scripted_source.h"
#include "tests/unit/unit.h"

static struct scripted_source s;

static struct mirror_progress progress(void)
{
    struct mirror_progress p = {.source_end = -1};
    if (scripted_copy(&s) != NULL)
        (void)node_mirror_progress(scripted_copy(&s), &p);
    return p;
}

static int64_t copy_end(void)
{
    return node_partition_log_end(scripted_copy(&s));
}

static bool is_caught_up(void *arg)
{
    return progress().activity == MIRROR_CAUGHT_UP &&
           node_partition_high_watermark(scripted_copy(&s)) == s.end;
}

static void expect_caught_up(void)
{
    bool done = sim_world_run_until(s.solo.world, is_caught_up, NULL, 60000);
    ck_assert_msg(done, "%s", progress().error != NULL ? progress().error : "no error");
    ck_assert_int_eq(copy_end(), s.end);
}

static bool is_halted(void *arg)
{
    return meta_mirror_halt(scripted_metadata(&s)) != NULL;
}

static void expect_halt(const char *reason, int64_t end)
{
    ck_assert(sim_world_run_until(s.solo.world, is_halted, NULL, 60000));
    ck_assert_str_eq(meta_mirror_halt(scripted_metadata(&s))->reason, reason);
    scripted_run_for(&s, 2000);
    ck_assert_int_eq(copy_end(), end);
    ck_assert_int_eq(progress().activity, MIRROR_STOPPED);
}

static void expect_error(const char *text)
{
    scripted_run_for(&s, 3000);
    const struct mirror_progress p = progress();
    const char *error = p.error != NULL ? p.error : "no error";
    ck_assert_int_eq(p.activity, MIRROR_RETRYING);
    ck_assert_msg(strstr(error, text) != NULL, "%s", error);
    ck_assert(!is_halted(NULL));
}

static void produce(int batches)
{
    for (int i = 0; i < batches; i++)
        scripted_produce(&s, 10, 10);
}

/* The copy has the offsets 0 to 29. */
static void begin(int16_t fetch_version, const char *delete_retention_ms)
{
    scripted_begin(&s, 1);
    s.fetch_version_max = fetch_version;
    produce(3);
    scripted_mirror(&s, 0, delete_retention_ms);
    expect_caught_up();
}

static void restart(void)
{
    sim_solo_kill(&s.solo);
    sim_solo_start(&s.solo);
    ck_assert(sim_solo_run_until(&s.solo, NODE_RUNNING, 60000));
}

static void pause_mirror(void)
{
    scripted_command(&s, KVORUM__MIRROR_REQUEST__ACTION_PAUSE);
    scripted_run_for(&s, 1000);
}

static void resume_mirror(void)
{
    scripted_command(&s, KVORUM__MIRROR_REQUEST__ACTION_RESUME);
}

START_TEST(copy__keeps_bytes_and_epochs_through_leader_changes_on_both_sides)
{
    for (int16_t version = 12; version <= 18; version += 6) {
        struct kb_view file;
        begin(version, NULL);
        for (int i = 0; i < 4; i++) {
            produce(1);
            s.leader_epoch += 2;
            produce(1);
            if (i % 2 == 0)
                restart();
            expect_caught_up();
            scripted_run_for(&s, 1000);
            ck_assert_int_eq(s.last_fetched_epoch, s.leader_epoch);
        }
        ck_assert_int_eq(sim_disk_view(sim_host_disk(s.solo.host),
                                       "/data/orders-0/00000000000000000000.log", false, &file),
                         0);
        for (size_t i = 0; i < s.batches_count; file.data += s.batches[i++]->size) {
            ck_assert_mem_eq(file.data, s.batches[i]->data, 12);
            ck_assert_mem_eq(file.data + 16, s.batches[i]->data + 16, s.batches[i]->size - 16);
        }
        scripted_end(&s);
    }
}
END_TEST

START_TEST(copy__begins_at_the_start_of_the_source_and_follows_it)
{
    for (int batches = 0; batches < 2; batches++) {
        scripted_begin(&s, 1);
        s.start = s.end = INT64_C(5000000000);
        produce(batches);
        scripted_mirror(&s, 0, NULL);
        expect_caught_up();
        ck_assert_int_eq(log_start_offset(node_partition_log(scripted_copy(&s))), s.start);
        produce(2);
        expect_caught_up();
        s.start += 10;
        scripted_run_for(&s, 1000);
        ck_assert_int_eq(log_start_offset(node_partition_log(scripted_copy(&s))), s.start);
        scripted_end(&s);
    }
}
END_TEST

static bool has_moved(void *arg)
{
    return scripted_copy(&s) != NULL &&
           log_durable_offset(node_partition_log(scripted_copy(&s))) > 0;
}

START_TEST(copy__resumes_an_interrupted_move_to_the_start_of_the_source)
{
    scripted_begin(&s, 1);
    s.start = s.end = INT64_C(500000000000);
    produce(1);
    scripted_mirror(&s, 0, NULL);
    ck_assert(sim_world_run_until(s.solo.world, has_moved, NULL, 60000));
    ck_assert_int_lt(copy_end(), s.start);
    restart();
    expect_caught_up();
    ck_assert_int_eq(log_start_offset(node_partition_log(scripted_copy(&s))), s.start);
    scripted_end(&s);
}
END_TEST

START_TEST(copy__waits_for_a_new_leader_whose_high_watermark_lags)
{
    begin(17, NULL);
    s.leader_epoch++;
    s.high_watermark_lag = 20;
    scripted_run_for(&s, 20000);
    ck_assert(!is_halted(NULL));
    ck_assert_int_eq(progress().source_end, 30);
    s.high_watermark_lag = 0;
    produce(1);
    expect_caught_up();
    scripted_end(&s);
}
END_TEST

START_TEST(halt__when_the_source_has_rewritten_its_log)
{
    begin(17, NULL);
    sim_solo_kill(&s.solo);
    scripted_remove(&s, 20, 30);
    s.end = 20;
    s.leader_epoch++;
    produce(3);
    restart();
    expect_halt("diverged", 30);
    resume_mirror();
    expect_halt("diverged", 30);
    scripted_end(&s);
}
END_TEST

/* The source loses its batches from this offset on, and keeps its epoch. */
static void restore(int64_t offset, int new_batches)
{
    scripted_disconnect(&s);
    scripted_remove(&s, offset, s.end);
    s.end = offset;
    produce(new_batches);
}

START_TEST(halt__when_the_source_is_restored_between_two_fetches)
{
    scripted_begin(&s, 1);
    scripted_produce(&s, 10, 300);
    scripted_mirror(&s, 1000, NULL);
    expect_caught_up();
    restore(0, 2);
    expect_halt("diverged", 10);
    scripted_end(&s);
}
END_TEST

START_TEST(halt__when_the_source_lacks_only_the_last_record)
{
    begin(17, NULL);
    scripted_produce(&s, 1, 10);
    expect_caught_up();
    restore(30, 0);
    expect_halt("truncated", 31);
    scripted_end(&s);
}
END_TEST

/* The records are too large for one response. */
START_TEST(proof__searches_below_what_the_source_has_compacted)
{
    for (int restored = 0; restored < 2; restored++) {
        scripted_begin(&s, 1);
        for (int i = 0; i < 50; i++)
            scripted_produce(&s, 10, 1000);
        scripted_mirror(&s, 100000, "86400000");
        expect_caught_up();
        restore(restored ? 300 : 500, 25);
        scripted_remove(&s, 310, 510);
        if (restored)
            expect_halt("diverged", 500);
        else
            expect_caught_up();
        scripted_end(&s);
    }
}
END_TEST

START_TEST(proof__passes_if_the_source_has_deleted_all_that_was_copied)
{
    begin(17, NULL);
    restore(30, 1);
    s.start = 30;
    expect_caught_up();
    scripted_end(&s);
}
END_TEST

START_TEST(proof__is_not_repeated_after_each_long_pause_of_the_throttle)
{
    scripted_begin(&s, 1);
    for (int i = 0; i < 3; i++)
        scripted_produce(&s, 1, 130000);
    scripted_mirror(&s, 1000, NULL);
    scripted_run_for(&s, 700000);
    ck_assert_int_eq(copy_end(), 3);
    scripted_end(&s);
}
END_TEST

START_TEST(halt__at_a_gap_by_the_configs_that_the_source_has_now)
{
    begin(17, "86400000");
    s.throttle_time_ms = 5000;
    scripted_run_for(&s, 1000);
    s.delete_retention_ms = "1000";
    produce(2);
    scripted_remove(&s, 30, 40);
    expect_halt("tombstones_lost", 30);
    scripted_end(&s);
}
END_TEST

START_TEST(retry__while_only_the_copy_is_compacted)
{
    begin(17, "86400000");
    s.delete_retention_ms = NULL;
    restore(30, 1);
    expect_error("no longer compacts");
    ck_assert_int_eq(copy_end(), 30);
    scripted_end(&s);
}
END_TEST

START_TEST(halt__when_the_source_ends_below_an_expired_copy)
{
    begin(17, NULL);
    s.start = 30;
    scripted_run_for(&s, 1000);
    scripted_remove(&s, 0, 30);
    s.start = s.end = 20;
    expect_halt("truncated", 30);
    scripted_end(&s);
}
END_TEST

START_TEST(halt__when_the_source_has_deleted_what_is_still_needed)
{
    begin(17, NULL);
    pause_mirror();
    produce(2);
    s.start = 40;
    scripted_run_for(&s, 1000);
    ck_assert_int_eq(copy_end(), 30);
    resume_mirror();
    expect_halt("records_deleted", 30);
    scripted_end(&s);
}
END_TEST

/* The new topic has the same epoch and a longer log, so only its id tells it apart. */
START_TEST(halt__when_the_topic_is_another_one_even_if_fetched_by_name)
{
    for (int16_t version = 12; version <= 13; version++) {
        begin(version, NULL);
        s.topic_id.bytes[0]++;
        produce(2);
        expect_halt("recreated", 30);
        scripted_end(&s);
    }
}
END_TEST

START_TEST(halt__when_the_topic_or_the_cluster_is_gone_but_not_for_a_moment)
{
    begin(17, NULL);
    s.topic_id.bytes[0] = 0;
    expect_error("no longer exists");
    s.topic_id.bytes[0] = 1;
    expect_caught_up();
    s.topic_id.bytes[0] = 0;
    expect_halt("deleted", 30);
    s.topic_id.bytes[0] = 1;
    s.cluster_id = "other";
    scripted_disconnect(&s);
    produce(1);
    resume_mirror();
    expect_halt("cluster_changed", 30);
    s.cluster_id = "source";
    resume_mirror();
    expect_caught_up();
    scripted_end(&s);
}
END_TEST

START_TEST(halt__at_the_old_record_format)
{
    begin(17, NULL);
    produce(2);
    s.batches[4]->data[16] = 1;
    expect_halt("old_format", 40);
    scripted_end(&s);
}
END_TEST

START_TEST(halt__at_a_gap_only_after_lagging_beyond_the_retention_of_tombstones)
{
    begin(17, "20000");
    scripted_run_for(&s, 60000);
    sim_solo_kill(&s.solo);
    produce(3);
    scripted_remove(&s, 30, 40);
    restart();
    expect_caught_up();
    pause_mirror();
    produce(1);
    scripted_run_for(&s, 30000);
    resume_mirror();
    expect_caught_up();
    pause_mirror();
    produce(2);
    scripted_remove(&s, 70, 80);
    scripted_run_for(&s, 30000);
    resume_mirror();
    expect_halt("tombstones_lost", 70);
    scripted_end(&s);
}
END_TEST

START_TEST(copy__reaches_the_end_of_a_log_whose_last_batch_was_compacted_away)
{
    begin(12, "86400000");
    s.leader_epoch++;
    produce(1);
    scripted_remove(&s, 30, 40);
    s.leader_epoch++;
    expect_caught_up();
    restart();
    produce(1);
    expect_caught_up();
    scripted_end(&s);
}
END_TEST

START_TEST(retry__names_the_obstacle_until_it_is_gone)
{
    begin(17, NULL);
    s.fetch_error = KW_TOPIC_AUTHORIZATION_FAILED;
    expect_error("Read and Describe");
    ck_assert_int_ge(progress().lag_ms, 2000);
    s.fetch_error = KW_NONE;
    produce(1);
    s.batches[3]->data[70] ^= 1;
    uint32_t fetches = s.fetches;
    expect_error("batch at offset 30 is corrupt");
    ck_assert_uint_le(s.fetches - fetches, 10);
    ck_assert_int_eq(progress().lag_records, 10);
    s.batches[3]->data[70] ^= 1;
    expect_caught_up();
    ck_assert_int_eq(progress().lag_ms, 0);
    ck_assert_uint_eq(node_mirror_counters(s.solo.node, "old").records, 40);
    scripted_end(&s);
}
END_TEST

START_TEST(copy__follows_the_start_of_the_source_while_its_disk_is_full)
{
    begin(17, NULL);
    struct sim_disk *disk = sim_host_disk(s.solo.host);
    sim_disk_settings(disk)->capacity_bytes = sim_disk_used_bytes(disk);
    scripted_produce(&s, 10, 50000);
    expect_error("disk is full");
    uint32_t fetches = s.fetches;
    uint32_t sessions_asked = s.sessions_asked;
    s.start = 20;
    produce(1);
    scripted_run_for(&s, 10000);
    ck_assert_int_eq(log_start_offset(node_partition_log(scripted_copy(&s))), 20);
    ck_assert_int_eq(progress().lag_records, 20);
    ck_assert_uint_le(s.fetches - fetches, 11);
    /* The deletion frees a little space, so one fetch is for the proof and one for records. */
    ck_assert_uint_le(s.sessions_asked - sessions_asked, 2);
    sim_disk_settings(disk)->capacity_bytes = 0;
    expect_caught_up();
    scripted_end(&s);
}
END_TEST

START_TEST(copy__takes_a_batch_that_is_larger_than_a_fetch)
{
    begin(17, NULL);
    produce(1);
    scripted_produce(&s, 1, 6 << 20);
    produce(1);
    expect_caught_up();
    scripted_end(&s);
}
END_TEST

START_TEST(throttles__of_both_sides_are_honoured)
{
    scripted_begin(&s, 1);
    for (int i = 0; i < 200; i++)
        scripted_produce(&s, 1, 10000);
    scripted_mirror(&s, 100000, NULL);
    scripted_run_for(&s, 10000);
    ck_assert_int_ge(copy_end(), 60);
    ck_assert_int_le(copy_end(), 105);
    ck_assert_int_ge(progress().lag_ms, 8000);
    expect_caught_up();
    s.throttle_time_ms = 2000;
    uint32_t fetches = s.fetches;
    scripted_run_for(&s, 10000);
    ck_assert_uint_le(s.fetches - fetches, 6);
    scripted_end(&s);
}
END_TEST

/* For 20 MB on a disk of 20 MB/s. */
static uint64_t copy_time_ms(bool clients_write)
{
    uint64_t ms = 0;
    begin(17, NULL);
    sim_disk_settings(sim_host_disk(s.solo.host))->bytes_per_s = 20000000;
    for (int i = 0; i < 200; i++)
        scripted_produce(&s, 1, 100000);
    for (; !is_caught_up(NULL) && ms < 60000; ms += 100) {
        s.solo.node->counters.client_appends += clients_write;
        scripted_run_for(&s, 100);
    }
    scripted_end(&s);
    return ms;
}

START_TEST(pace__leaves_the_disk_to_clients_however_slowly_they_write)
{
    ck_assert_uint_le(copy_time_ms(false), 2000);
    uint64_t ms = copy_time_ms(true);
    ck_assert_uint_ge(ms, 4000);
    ck_assert_uint_le(ms, 10000);
}
END_TEST

/* Returns the time to copy a backlog in batches of this size. The copy must not download much more
 * than it keeps. */
static uint64_t copy_over_link_ms(uint32_t bytes_per_s, uint32_t round_trip_ms, int batches,
                                  size_t batch_bytes)
{
    uint64_t ms = 0;
    scripted_begin(&s, 1);
    *sim_net_link(s.host, s.solo.host) = (struct sim_link_settings){
        round_trip_ms * 1000, round_trip_ms * 1000, .bytes_per_s = bytes_per_s};
    for (int i = 0; i < batches; i++) {
        s.leader_epoch += i % 40 == 39;
        scripted_produce(&s, 1, batch_bytes);
    }
    scripted_mirror(&s, 0, NULL);
    for (; (scripted_copy(&s) == NULL || copy_end() < s.end) && ms < 400000; ms += 100)
        scripted_run_for(&s, 100);
    ck_assert_int_eq(copy_end(), s.end);
    ck_assert_uint_le(s.sent_bytes, (size_t)batches * batch_bytes * 5 / 4);
    scripted_end(&s);
    return ms;
}

START_TEST(window__fits_slow_links_large_batches_and_long_round_trips)
{
    ck_assert_uint_le(copy_over_link_ms(125000, 40, 250, 16000), 42000);   /* 32 s of transfer */
    ck_assert_uint_le(copy_over_link_ms(125000, 40, 30, 200000), 65000);   /* 48 s */
    ck_assert_uint_le(copy_over_link_ms(125000, 40, 2, 12000000), 200000); /* 192 s */
    /* The simulated TCP has 256 KiB in flight. Fetches of a fixed 4 MiB take 152 s. */
    ck_assert_uint_le(copy_over_link_ms(0, 300, 250, 400000), 152000);
}
END_TEST

START_TEST(window__wastes_little_on_batches_of_mixed_sizes)
{
    uint64_t size_bytes = 0;
    scripted_begin(&s, 1);
    *sim_net_link(s.host, s.solo.host) = (struct sim_link_settings){40000, 40000,
                                                                    .bytes_per_s = 220000};
    for (size_t i = 1; i <= 60; i++) {
        size_t batch_bytes = 10000 * (1 + i * i * 37 % 97);
        scripted_produce(&s, 1, batch_bytes);
        size_bytes += batch_bytes;
    }
    scripted_mirror(&s, 0, NULL);
    scripted_run_for(&s, size_bytes * 5 / 4 / 220);
    ck_assert_int_eq(copy_end(), s.end);
    ck_assert_uint_le(s.sent_bytes, size_bytes * 115 / 100);
    scripted_end(&s);
}
END_TEST

START_TEST(window__of_a_fast_link_is_the_largest_whatever_its_round_trip)
{
    enum { BYTES_PER_MS = 12500, WAIT_MS = 500 }; /* 100 Mbit/s */
    for (uint64_t round_trip_ms = 0; round_trip_ms <= 1000; round_trip_ms += 50) {
        struct mirror_window w = {0};
        for (int fetches = 1; fetches <= 20; fetches++) {
            uint64_t bytes = mirror_window_bytes(&w);
            ck_assert(fetches <= 5 || bytes == MIRROR_WINDOW_BYTES_MAX);
            mirror_window_fetched(&w, bytes, bytes, round_trip_ms + bytes / BYTES_PER_MS, WAIT_MS);
        }
    }
}
END_TEST

START_TEST(epochs__of_one_response_are_committed_without_fetching_it_again)
{
    begin(17, NULL);
    uint64_t sent_bytes = s.sent_bytes;
    for (int i = 0; i < 12; i++) {
        s.leader_epoch++;
        scripted_produce(&s, 1, 2000);
    }
    expect_caught_up();
    ck_assert_uint_le(s.sent_bytes - sent_bytes, (uint64_t)13 * 2100);
    scripted_end(&s);
}
END_TEST

static bool is_writable(void *arg)
{
    return !meta_topic_is_read_only(scripted_metadata(&s)->topic);
}

START_TEST(failover__seals_without_the_source_and_records_the_lag)
{
    begin(17, NULL);
    produce(2);
    s.batches[3]->data[70] ^= 1;
    scripted_run_for(&s, 500);
    s.silent = true;
    scripted_command(&s, KVORUM__MIRROR_REQUEST__ACTION_FAILOVER);
    ck_assert(sim_world_run_until(s.solo.world, is_writable, NULL, 5000));
    ck_assert_int_eq(meta_mirrored_partition(scripted_metadata(&s))->lag_records, 20);
    scripted_run_for(&s, 100);
    ck_assert(!node_mirror_progress(scripted_copy(&s), &(struct mirror_progress){0}));
    scripted_end(&s);
}
END_TEST

UNIT_MAIN("node_mirror_fetch", copy__keeps_bytes_and_epochs_through_leader_changes_on_both_sides,
          copy__begins_at_the_start_of_the_source_and_follows_it,
          copy__resumes_an_interrupted_move_to_the_start_of_the_source,
          copy__waits_for_a_new_leader_whose_high_watermark_lags,
          halt__when_the_source_has_rewritten_its_log,
          halt__when_the_source_is_restored_between_two_fetches,
          halt__when_the_source_lacks_only_the_last_record,
          proof__searches_below_what_the_source_has_compacted,
          proof__passes_if_the_source_has_deleted_all_that_was_copied,
          proof__is_not_repeated_after_each_long_pause_of_the_throttle,
          halt__at_a_gap_by_the_configs_that_the_source_has_now,
          retry__while_only_the_copy_is_compacted, halt__when_the_source_ends_below_an_expired_copy,
          halt__when_the_source_has_deleted_what_is_still_needed,
          halt__when_the_topic_is_another_one_even_if_fetched_by_name,
          halt__when_the_topic_or_the_cluster_is_gone_but_not_for_a_moment,
          halt__at_the_old_record_format,
          halt__at_a_gap_only_after_lagging_beyond_the_retention_of_tombstones,
          copy__reaches_the_end_of_a_log_whose_last_batch_was_compacted_away,
          retry__names_the_obstacle_until_it_is_gone,
          copy__follows_the_start_of_the_source_while_its_disk_is_full,
          copy__takes_a_batch_that_is_larger_than_a_fetch, throttles__of_both_sides_are_honoured,
          pace__leaves_the_disk_to_clients_however_slowly_they_write,
          window__fits_slow_links_large_batches_and_long_round_trips,
          window__wastes_little_on_batches_of_mixed_sizes,
          window__of_a_fast_link_is_the_largest_whatever_its_round_trip,
          epochs__of_one_response_are_committed_without_fetching_it_again,
          failover__seals_without_the_source_and_records_the_lag)
