/* The small files beside a log's segments: no changed bit passes a checksum, and recovery deletes
 * nothing on the word of a file that the others contradict. */
#include "proto/base/err.h"
#include "replication/log/clean.h"
#include "replication/log/dir/dir_text.h"
#include "replication/log/ranges.h"
#include "replication/log/recover.h"
#include "tests/unit/log/log_world.h"
#include "tests/unit/unit.h"

static const struct log_offsets offsets = {.topic_id = {.bytes = {1}},
                                           .directory_id = {.bytes = {2}}};
static struct lw l;
static int64_t bases[3]; /* of the first segments */
static int64_t end;

enum kind { CHECKPOINT, OFFSETS, METADATA, CUT_LIMIT, SET_ASIDE, KINDS };

static void make_file(enum kind kind, struct kb_buf *ret)
{
    if (kind == CHECKPOINT) {
        dir_checkpoint_begin(ret, 1);
        dir_checkpoint_line(ret, "t", 0, 100);
        dir_checkpoint_end(
            ret, &(struct dir_checkpoint_label){kb_view_str("f"), offsets.directory_id, 1});
    } else if (kind == OFFSETS) {
        log_offsets_format(&offsets, ret);
    } else if (kind == METADATA) {
        log_metadata_format(&offsets.topic_id, 100, ret);
    } else if (kind == SET_ASIDE) {
        dir_aside_format(&(struct dir_aside){0}, ret);
    } else {
        lw_init(&l, 1);
        lw_create(&l, 0);
        ck_assert_int_eq(log_cut_limit_save(sim_env_fs(l.env), LW_DIR, LOG_CUT_RESET, 100), 0);
        ck_assert_int_eq(sim_disk_read(sim_host_disk(l.host), LW_DIR "/cut-limit", ret), 0);
        lw_release(&l);
    }
}

static bool is_believed(enum kind kind, struct kb_view text)
{
    struct log_metadata m;
    if (kind == CHECKPOINT)
        return dir_checkpoint_verify(text, &(struct dir_checkpoint_label){0}) == 0;
    if (kind == OFFSETS)
        return log_offsets_parse(text, &(struct log_offsets){0}) == 0;
    if (kind == METADATA)
        return log_metadata_parse(text, &m) == 0 && m.gaps_below != INT64_MAX;
    if (kind == SET_ASIDE)
        return dir_aside_parse(text, &(struct dir_aside){0}) == 0;
    return log_cut_limit_parse(text, &(struct log_cut_limit){0}) == 0;
}

static void check_parse(int variant)
{
    enum kind kind = (enum kind)variant;
    struct kb_buf text = {0};
    make_file(kind, &text);
    ck_assert(is_believed(kind, kb_view_of(text.data, text.size)));
    for (size_t at = 0; at < text.size; at++) {
        ck_assert(!is_believed(kind, kb_view_of(text.data, at)));
        for (int bit = 0; bit < 8; bit++) {
            text.data[at] ^= (uint8_t)(1 << bit);
            ck_assert_msg(!is_believed(kind, kb_view_of(text.data, text.size)), "byte %zu", at);
            text.data[at] ^= (uint8_t)(1 << bit);
        }
    }
    kb_buf_release(&text);
}

START_TEST(parse__rejects_every_flipped_bit_and_every_prefix)
{
    for (int i = 0; i < KINDS; i++)
        check_parse(i);
}
END_TEST

static void fill(void)
{
    lw_init(&l, 1);
    l.options.keep_ranges = true;
    l.options.config.segment_bytes = 4096;
    l.options.config.index_interval_bytes = 512;
    lw_create(&l, 0);
    for (int i = 0; log_segment_count(l.log) < 4; i++)
        ck_assert_int_eq(lw_append(&l, 1, 2, 100, 1000 + 10 * i), LOG_APPEND_OK);
    lw_settle(&l);
    for (size_t i = 0; i < 3; i++)
        bases[i] = log_segment_info(l.log, i).base_offset;
    end = log_end_offset(l.log);
    ck_assert_int_eq(log_offsets_save(sim_env_fs(l.env), LW_DIR, &offsets, true), 0);
}

START_TEST(lost_first_segments__are_a_corrupt_range)
{
    struct log_range range;
    fill();
    lw_close(&l);
    for (size_t i = 0; i < 2; i++) {
        char *path = log_segment_path(LW_DIR, bases[i], ".log");
        ck_assert_int_eq(sim_disk_remove(sim_host_disk(l.host), path), 0);
        free(path);
    }
    for (int life = 0; life < 2; life++) {
        lw_open(&l, life == 0, end);
        ck_assert_int_eq(l.found.start_offset, 0);
        ck_assert_int_eq(l.found.end_offset, end);
        ck_assert(log_range_at(l.log, 0, &range));
        ck_assert_int_eq(range.to, bases[2]);
        lw_kill(&l);
    }
    lw_release(&l);
}
END_TEST

static void check_deleted_first_segments(int variant)
{
    fill();
    if (variant == 0)
        log_set_start_offset(l.log, bases[2]);
    else
        log_reset(l.log, bases[2], kb_view_of(NULL, 0), NULL, NULL);
    lw_run(&l, 1000);
    lw_kill(&l);
    lw_open(&l, false, 0);
    ck_assert_int_eq(l.found.start_offset, bases[2]);
    ck_assert(!log_has_ranges(l.log));
    lw_release(&l);
}

START_TEST(deleted_first_segments__are_no_loss_without_a_checkpoint)
{
    for (int i = 0; i < 2; i++)
        check_deleted_first_segments(i);
}
END_TEST

static void check_stale_reset_or_trim_marker(int variant)
{
    fill();
    lw_close(&l);
    char *marker = log_segment_path(LW_DIR, bases[2], ".trim");
    if (variant == 0)
        sim_disk_put(sim_host_disk(l.host), marker, "", 0);
    else
        ck_assert_int_eq(log_cut_limit_save(sim_env_fs(l.env), LW_DIR, LOG_CUT_RESET, 0), 0);
    lw_open(&l, true, end);
    ck_assert_int_eq(l.found.start_offset, 0);
    ck_assert_int_eq(l.found.end_offset, end);
    lw_check_all(&l);
    free(marker);
    lw_release(&l);
}

START_TEST(stale_reset_or_trim_marker__deletes_nothing)
{
    for (int i = 0; i < 2; i++)
        check_stale_reset_or_trim_marker(i);
}
END_TEST

START_TEST(recovery__leaves_a_write_of_log_offsets_alone)
{
    fill();
    lw_close(&l);
    sim_disk_put(sim_host_disk(l.host), LW_DIR "/log-offsets.tmp", "", 0);
    lw_open(&l, true, end);
    ck_assert_int_eq(
        kb_fs_rename(sim_env_fs(l.env), LW_DIR "/log-offsets.tmp", LW_DIR "/log-offsets"), 0);
    lw_release(&l);
}
END_TEST

START_TEST(truncated_swap__replaces_no_segment)
{
    fill();
    lw_close(&l);
    sim_disk_put(sim_host_disk(l.host), LW_DIR "/00000000000000000000.log.swap", l.bytes.data,
                 l.batches[0].size);
    lw_open(&l, true, end);
    ck_assert(!log_has_ranges(l.log));
    lw_check_all(&l);
    lw_release(&l);
}
END_TEST

START_TEST(truncated_time_index__does_not_age_its_segment)
{
    static const char path[] = LW_DIR "/00000000000000000000.timeindex";
    struct kb_buf index = {0};
    fill();
    int64_t newest = log_segment_info(l.log, 0).max_timestamp;
    lw_close(&l);
    ck_assert_int_eq(sim_disk_read(sim_host_disk(l.host), path, &index), 0);
    sim_disk_put(sim_host_disk(l.host), path, index.data, LOG_INDEX_TIME_SIZE);
    lw_open(&l, true, end);
    ck_assert_int_eq(log_segment_info(l.log, 0).max_timestamp, newest);
    kb_buf_release(&index);
    lw_release(&l);
}
END_TEST

static int expire_before(int64_t wall_ms)
{
    const struct log_retention limits = {.ms = 0, .bytes = -1, .bound = INT64_MAX};
    int removed = log_clean_by_limits(l.log, wall_ms, limits);
    lw_run(&l, 1000);
    return removed + log_clean_by_limits(l.log, wall_ms, limits);
}

static void roll(void)
{
    log_roll(l.log, lw_on_done, &l);
    ck_assert_int_eq(lw_wait_done(&l), 0);
}

static void check_newest_batch_in_the_middle(size_t value_size, bool active)
{
    static const char path[] = LW_DIR "/00000000000000000000.timeindex";
    static const int64_t timestamps[] = {10, 20, 10, 10, 10, 10, 10, 10, 90, 10, 10};
    struct kb_buf index = {0};
    lw_init(&l, 1);
    l.options.config.index_interval_bytes = 1;
    l.options.config.segment_bytes = 16 << 20;
    lw_create(&l, 0);
    for (end = 0; end < 11; end++)
        ck_assert_int_eq(lw_append(&l, 1, 1, value_size, timestamps[end]), LOG_APPEND_OK);
    if (!active)
        roll();
    lw_close(&l);
    ck_assert_int_eq(sim_disk_read(sim_host_disk(l.host), path, &index), 0);
    sim_disk_put(sim_host_disk(l.host), path, index.data, LOG_INDEX_TIME_SIZE);
    lw_open(&l, true, end);
    if (active) {
        ck_assert_int_eq(lw_append(&l, 1, 1, 100, 30), LOG_APPEND_OK);
        roll();
        lw_close(&l);
        lw_open(&l, true, ++end);
    }
    ck_assert_int_eq(expire_before(90), 0);
    ck_assert_int_gt(expire_before(91), 0);
    ck_assert_int_eq(log_start_offset(l.log), end);
    kb_buf_release(&index);
    lw_release(&l);
}

START_TEST(truncated_time_index__deletes_nothing_when_timestamps_are_out_of_order)
{
    for (int active = 0; active < 2; active++) {
        check_newest_batch_in_the_middle(100, active);
        check_newest_batch_in_the_middle(800 << 10, active);
    }
}
END_TEST

START_TEST(truncated_segment__does_not_expire_by_its_remaining_batches)
{
    fill();
    lw_close(&l);
    sim_disk_put(sim_host_disk(l.host), LW_DIR "/00000000000000000000.log", l.bytes.data,
                 l.batches[0].size);
    lw_open(&l, true, end);
    ck_assert_int_eq(expire_before(1005), 0);
    ck_assert_int_gt(expire_before(kb_env_wall_ms(sim_env_kb(l.env)) + 1), 0);
    lw_release(&l);
}
END_TEST

/* The first segment returns as a .swap file after its records were replaced or deleted. */
static void check_earlier_swap(bool deleted)
{
    struct kb_buf earlier = {0};
    fill();
    ck_assert_int_eq(
        sim_disk_read(sim_host_disk(l.host), LW_DIR "/00000000000000000000.log", &earlier), 0);
    if (deleted) {
        log_set_start_offset(l.log, bases[2]);
    } else {
        log_truncate_to(l.log, 2, lw_on_done, &l);
        ck_assert_int_eq(lw_wait_done(&l), 0);
        lw_model_cut(&l, 2);
        while (log_end_offset(l.log) < end)
            ck_assert_int_eq(lw_append(&l, 2, 2, 100, 5000), LOG_APPEND_OK);
        ck_assert_int_eq(log_segment_info(l.log, 1).base_offset, bases[1]);
    }
    lw_close(&l);
    sim_disk_put(sim_host_disk(l.host), LW_DIR "/00000000000000000000.log.swap", earlier.data,
                 earlier.size);
    lw_open(&l, true, end);
    ck_assert_int_eq(l.found.start_offset, deleted ? bases[2] : 0);
    lw_check_all(&l);
    kb_buf_release(&earlier);
    lw_release(&l);
}

START_TEST(earlier_swap__brings_nothing_back)
{
    check_earlier_swap(false);
    check_earlier_swap(true);
}
END_TEST

static void check_older_epoch_file(int epoch_step)
{
    static const char path[] = LW_DIR "/leader-epoch-checkpoint";
    struct kb_buf older = {0};
    fill();
    ck_assert_int_eq(sim_disk_read(sim_host_disk(l.host), path, &older), 0);
    for (int i = 0; i < 3; i++)
        ck_assert_int_eq(lw_append(&l, 2 + i * epoch_step, 1, 10, 5000), LOG_APPEND_OK);
    lw_close(&l);
    sim_disk_put(sim_host_disk(l.host), path, older.data, older.size);
    lw_open(&l, true, end + 3);
    ck_assert_int_eq(log_epoch_at(l.log, end), 2);
    lw_check_all(&l);
    kb_buf_release(&older);
    lw_release(&l);
}

START_TEST(older_epoch_file__is_rebuilt_after_a_clean_shutdown)
{
    check_older_epoch_file(0);
}
END_TEST

START_TEST(older_epoch_file__is_rebuilt_if_each_new_epoch_has_one_batch)
{
    check_older_epoch_file(1);
}
END_TEST

START_TEST(lost_epoch_file__confirms_no_epoch_of_a_single_last_batch)
{
    fill();
    ck_assert_int_eq(lw_append(&l, 2, 1, 10, 5000), LOG_APPEND_OK);
    lw_close(&l);
    lw_open(&l, false, end + 1);
    ck_assert_int_eq(l.found.lone_from, 0);
    lw_close(&l);
    sim_disk_put(sim_host_disk(l.host), LW_DIR "/leader-epoch-checkpoint", "0\n", 2);
    lw_open(&l, false, end + 1);
    ck_assert_int_eq(l.found.lone_from, end);
    lw_release(&l);
}
END_TEST

/* Without partition.metadata, recovery does not compare the last segment with the epoch file. */
START_TEST(lost_metadata_file__confirms_no_epoch_of_a_single_last_batch)
{
    fill();
    ck_assert_int_eq(lw_append(&l, 2, 1, 10, 5000), LOG_APPEND_OK);
    lw_close(&l);
    ck_assert_int_eq(sim_disk_remove(sim_host_disk(l.host), LW_DIR "/partition.metadata"), 0);
    lw_open(&l, false, end + 1);
    ck_assert_int_eq(l.found.lone_from, end);
    lw_release(&l);
}
END_TEST

UNIT_MAIN("log_side_files", lost_epoch_file__confirms_no_epoch_of_a_single_last_batch,
          lost_metadata_file__confirms_no_epoch_of_a_single_last_batch,
          parse__rejects_every_flipped_bit_and_every_prefix,
          lost_first_segments__are_a_corrupt_range,
          deleted_first_segments__are_no_loss_without_a_checkpoint,
          stale_reset_or_trim_marker__deletes_nothing,
          truncated_time_index__does_not_age_its_segment, truncated_swap__replaces_no_segment,
          truncated_time_index__deletes_nothing_when_timestamps_are_out_of_order,
          truncated_segment__does_not_expire_by_its_remaining_batches,
          earlier_swap__brings_nothing_back, recovery__leaves_a_write_of_log_offsets_alone,
          older_epoch_file__is_rebuilt_if_each_new_epoch_has_one_batch,
          older_epoch_file__is_rebuilt_after_a_clean_shutdown)
