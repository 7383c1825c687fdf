/* A log whose appends go through the journal: every power loss and kill of small runs, then
 * corrupt journals, failed syncs, reused names and volumes without space. */
#include "proto/base/err.h"
#include "replication/log/impl.h"
#include "replication/log/journal/entry.h"
#include "tests/crash/crash_main.h"
#include "tests/crash/store.h"

#define SEGMENT LW_DIR "/00000000000000000000.log"
#define START_POINT STORE_ROOT "/" LOG_JOURNAL_FILE
#define FIRST_FILE START_POINT ".0"

enum { INTERVAL_MS = 5000, SMALL_FILE = 1024, LARGE_FILE = 8192, VALUE = 20 };

static const struct crash_limits limits = {.images = 40, .states = 100};

static struct sim_disk *disk(struct store *s)
{
    return sim_host_disk(s->lw.host);
}

static struct kb_view file(struct store *s, const char *path)
{
    struct kb_view bytes = {0};
    (void)sim_disk_view(disk(s), path, false, &bytes);
    return bytes;
}

static void append(struct store *s, int32_t epoch, int count, size_t value_size)
{
    for (int i = 0; i < count; i++)
        store_append(s, epoch, 1, value_size);
    store_settle(s);
}

/* Where a test that expects a failure of the directory gets it. If NULL, a failure ends the
 * test. */
static int *dir_failure;

static void on_dir_failed(void *arg, int result, const char *what)
{
    ck_assert_msg(dir_failure != NULL, "%s: %s", what, kb_err_name(result));
    *dir_failure = result;
}

static void prepare(struct store *s, size_t file_bytes)
{
    store_init(s, 1);
    s->dir_options.on_failed = on_dir_failed;
    s->dir_options.journal_file_bytes = file_bytes;
    s->dir_options.journal_interval_ms = INTERVAL_MS;
    store_open(s);
    store_create_log(s);
    lw_run(&s->lw, 100);
}

/* Leaves one record, synced in its segment, and an empty journal. */
static void begin(struct store *s, size_t file_bytes)
{
    prepare(s, file_bytes);
    append(s, 1, 1, VALUE);
    lw_run(&s->lw, 1100);
    ck_assert_uint_eq(file(s, FIRST_FILE).size, file_bytes);
}

static void lose_power(struct store *s)
{
    sim_disk_set_crash_mode(disk(s), SIM_CRASH_DROP);
    sim_env_power_cut(s->lw.env);
    s->dir = log_dir_free(s->dir);
    lw_restart(&s->lw);
}

static void recover(struct store *s, int64_t recovery_point)
{
    store_open(s);
    ck_assert_uint_eq(file(s, START_POINT).size + file(s, FIRST_FILE).size, 0);
    s->dir_log = log_dir_log_add(s->dir, "orders", 0);
    lw_open(&s->lw, false, recovery_point);
    ck_assert_int_eq(s->lw.open_result, 0);
}

static void expect_whole_after_power_loss(struct store *s, int64_t end)
{
    lose_power(s);
    recover(s, 0);
    ck_assert_int_eq(s->lw.found.state, LOG_WHOLE);
    ck_assert_int_eq(s->lw.found.end_offset, end);
    store_release(s);
}

START_TEST(append__survives_checkpoints_reuse_and_shutdown)
{
    struct store s;
    begin(&s, SMALL_FILE);
    for (int i = 0; i < 7; i++) {
        append(&s, 1, 2, VALUE);
        lw_run(&s.lw, 50);
    }
    ck_assert_uint_gt(kb_get_be64(file(&s, FIRST_FILE).data + 8), 0); /* the file was reused */
    store_checkpoint(&s);
    store_append(&s, 1, 1, 400); /* too large for an entry */
    append(&s, 1, 1, VALUE);
    append(&s, 1, 1, VALUE);
    log_dir_set_broker_epoch(s.dir, 1, store_on_answer, &s);
    store_wait(&s);
    s.now.broker_epoch = 1;
    store_close(&s);
    ck_assert_uint_eq(file(&s, START_POINT).size + file(&s, FIRST_FILE).size, 0);
    store_walk(&s, "journal: append", &limits);
    store_release(&s);
}
END_TEST

START_TEST(truncate__voids_entries_also_across_a_roll)
{
    struct store s;
    begin(&s, 2 * (size_t)SMALL_FILE);
    append(&s, 1, 3, VALUE);
    store_checkpoint(&s);
    store_cut(&s, 2);
    append(&s, 2, 2, VALUE + 1);
    s.lw.done = false;
    log_roll(s.lw.log, lw_on_done, &s.lw);
    ck_assert_int_eq(lw_wait_done(&s.lw), 0);
    append(&s, 2, 1, VALUE);
    store_cut(&s, 3);
    append(&s, 3, 1, VALUE);
    store_walk(&s, "journal: truncate, roll", &limits);
    store_release(&s);
}
END_TEST

/* A truncation after a checkpoint writes no fence. */
START_TEST(replay__does_not_follow_an_older_start_point)
{
    struct store s;
    uint8_t older[LOG_JOURNAL_POINT_BYTES];
    begin(&s, LARGE_FILE);
    struct log_journal_point start = {0};
    ck_assert(log_journal_point_parse(file(&s, START_POINT), &start));
    log_journal_point_format(start, older);
    append(&s, 1, 3, VALUE);
    lw_run(&s.lw, INTERVAL_MS + 1000);
    store_cut(&s, 2);
    sim_env_kill(s.lw.env);
    s.dir = log_dir_free(s.dir);
    lw_restart(&s.lw);
    sim_disk_put(disk(&s), START_POINT, older, sizeof(older));
    recover(&s, 0);
    ck_assert_int_eq(s.lw.found.end_offset, 2);
    store_release(&s);
}
END_TEST

static void on_other_created(struct log *log, void *user, int result, const struct log_found *found)
{
    ck_assert_int_eq(result, 0);
}

enum { LOGS = 8 };

static void create_others(struct store *s, struct log *logs[LOGS])
{
    static const struct log_handler silent = {0};
    for (int i = 0; i < LOGS; i++) {
        struct log_options options = s->lw.options;
        options.dir = log_dir_log_path(log_dir_log_add(s->dir, "other", i));
        options.handler = &silent;
        logs[i] = log_create(sim_env_kb(s->lw.env), &options, on_other_created, NULL);
    }
    lw_run(&s->lw, 500);
}

static void append_to_others(struct log *logs[LOGS], size_t value_size)
{
    for (int i = 0; i < LOGS; i++) {
        struct kb_block *b = lw_make_batch(1, value_size, 1000);
        struct log_appended appended;
        ck_assert_int_eq(log_append_leader(logs[i], b, 0, b->size, 1, &appended), 0);
        (void)kb_block_unref(b);
    }
}

START_TEST(append__many_logs_share_one_sync)
{
    struct store s;
    struct log *logs[LOGS];
    begin(&s, LARGE_FILE);
    create_others(&s, logs);
    uint64_t syncs = sim_disk_sync_count(disk(&s));
    append_to_others(logs, VALUE);
    lw_run(&s.lw, 40);
    ck_assert_uint_eq(sim_disk_sync_count(disk(&s)), syncs + 1);
    for (int i = 0; i < LOGS; i++) {
        ck_assert_int_eq(log_durable_offset(logs[i]), 1);
        (void)log_free(logs[i]);
    }
    store_release(&s);
}
END_TEST

enum { GROWING_FILE = 64 << 10 };

static void count_files_of_zeros(void *arg, const struct sim_disk_change *change)
{
    *(int *)arg += change->kind == SIM_CHANGE_WRITE && change->size == GROWING_FILE;
}

static bool third_file_has_entries(struct store *s)
{
    struct kb_view third = file(s, START_POINT ".2");
    return third.size == GROWING_FILE && kb_get_be64(third.data) != 0;
}

START_TEST(growth__in_large_rounds_writes_zeros_only_if_it_cannot_allocate)
{
    for (int can_allocate = 0; can_allocate <= 1; can_allocate++) {
        struct store s;
        int zeroed = 1;
        int64_t end = 1;
        begin(&s, GROWING_FILE);
        sim_disk_settings(disk(&s))->no_allocate = !can_allocate;
        sim_disk_settings(disk(&s))->sync_delay_us = 5000; /* so that checkpoints fall behind */
        sim_disk_set_witness(disk(&s), count_files_of_zeros, &zeroed);
        for (; !third_file_has_entries(&s); end += 12) {
            ck_assert_int_lt(end, 400);
            for (int i = 0; i < 12; i++)
                store_append(&s, 1, 1, GROWING_FILE / 16);
            lw_run(&s.lw, 10);
        }
        ck_assert(can_allocate ? zeroed == 2 : zeroed >= 3);
        store_settle(&s);
        expect_whole_after_power_loss(&s, end);
    }
}
END_TEST

static uint64_t start_sequence(struct store *s)
{
    return kb_get_be64(file(s, START_POINT).data + 8);
}

/* Returns when the first checkpoint has just begun, idle_ms after the last append. */
static void begin_checkpoint(struct store *s, struct log *logs[LOGS], uint64_t idle_ms)
{
    begin(s, LARGE_FILE);
    create_others(s, logs);
    append_to_others(logs, VALUE);
    lw_run(&s->lw, INTERVAL_MS - idle_ms);
    append_to_others(logs, VALUE);
    lw_run(&s->lw, idle_ms + 1);
}

static void free_others(struct log *logs[LOGS])
{
    for (int i = 0; i < LOGS; i++)
        (void)log_free(logs[i]);
}

START_TEST(checkpoint__pauses_unless_the_journal_is_idle_or_fills_quickly)
{
    enum { CALM, BUSY, IDLE };
    for (int load = CALM; load <= IDLE; load++) {
        struct store s;
        struct log *logs[LOGS];
        begin_checkpoint(&s, logs, load == IDLE ? 2500 : 500);
        if (load == BUSY)
            append_to_others(logs, LARGE_FILE / 2 / LOGS);
        lw_run(&s.lw, 200);
        ck_assert((start_sequence(&s) == 0) == (load == CALM));
        lw_run(&s.lw, 800);
        ck_assert_uint_ge(start_sequence(&s), 2 * (uint64_t)LOGS);
        free_others(logs);
        store_release(&s);
    }
}
END_TEST

/* A sync after a failed write-back would succeed, although the kernel has dropped the pages. */
START_TEST(checkpoint__keeps_the_journal_if_a_write_back_fails)
{
    struct store s;
    struct log *logs[LOGS];
    int failure = 0;
    begin_checkpoint(&s, logs, 500);
    lw_run(&s.lw, 50);
    dir_failure = &failure;
    uint64_t syncs = sim_disk_sync_count(disk(&s));
    sim_disk_settings(disk(&s))->sync_fail_next = 1;
    lw_run(&s.lw, 200);
    ck_assert_int_eq(failure, -KB_EIO);
    ck_assert_uint_eq(sim_disk_sync_count(disk(&s)), syncs);
    lw_run(&s.lw, 2 * (uint64_t)INTERVAL_MS);
    ck_assert_uint_eq(start_sequence(&s), 0);
    dir_failure = NULL;
    free_others(logs);
    store_release(&s);
}
END_TEST

START_TEST(checkpoint__is_repeated_if_a_file_has_filled_meanwhile)
{
    struct store s;
    struct log *logs[LOGS];
    begin_checkpoint(&s, logs, 500);
    append_to_others(logs, LARGE_FILE / LOGS);
    lw_run(&s.lw, 1000);
    ck_assert_uint_gt(start_sequence(&s), 2 * (uint64_t)LOGS);
    free_others(logs);
    store_release(&s);
}
END_TEST

START_TEST(append__large_batch_is_written_once)
{
    struct store s;
    begin(&s, 1 << 20);
    append(&s, 1, 1, 300000);
    ck_assert_uint_eq(kb_get_be64(file(&s, FIRST_FILE).data), 0);
    expect_whole_after_power_loss(&s, 2);
}
END_TEST

static uint64_t entries(struct store *s)
{
    struct log_journal_debt debt = log_journal_debt(log_dir_journal(s->dir), LW_DIR);
    (void)kb_free(debt.segment);
    return debt.fence.sequence;
}

/* Every crash point lies before, at or after a switch from the journal to segment syncs and back.
 */
START_TEST(append__is_written_once_while_the_disk_is_saturated)
{
    struct store s;
    begin(&s, LARGE_FILE);
    sim_disk_settings(disk(&s))->bytes_per_s = 1500;
    uint64_t journaled = 0;
    for (int i = 0; i < 40 && (i == 0 || entries(&s) > journaled); i++) {
        journaled = entries(&s);
        append(&s, 1, 1, VALUE);
    }
    ck_assert_uint_gt(journaled, 0);
    append(&s, 1, 3, VALUE);
    ck_assert_uint_eq(entries(&s), journaled);
    sim_disk_settings(disk(&s))->bytes_per_s = 0;
    lw_run(&s.lw, 2100);
    append(&s, 1, 1, VALUE); /* shows that the disk was idle */
    journaled = entries(&s);
    append(&s, 1, 1, VALUE);
    ck_assert_uint_gt(entries(&s), journaled);
    store_walk(&s, "journal: saturation", &(struct crash_limits){.images = 8, .states = 100});
    store_release(&s);
}
END_TEST

START_TEST(append__covers_earlier_unsynced_appends)
{
    struct store s;
    begin(&s, LARGE_FILE);
    struct log_config config = *log_get_config(s.lw.log);
    config.flush_messages = 2;
    log_set_config(s.lw.log, &config);
    append(&s, 1, 2, VALUE);
    expect_whole_after_power_loss(&s, 3);
}
END_TEST

START_TEST(append__small_volume_gets_no_journal)
{
    struct store s;
    prepare(&s, LARGE_FILE);
    sim_disk_settings(disk(&s))->capacity_bytes = 10 * (uint64_t)LARGE_FILE;
    append(&s, 1, 1, VALUE);
    lw_run(&s.lw, 100);
    append(&s, 1, 1, VALUE);
    ck_assert_uint_eq(file(&s, FIRST_FILE).size, 0);
    expect_whole_after_power_loss(&s, 2);
}
END_TEST

START_TEST(enable__raises_both_versions)
{
    struct store s;
    begin(&s, SMALL_FILE);
    struct kb_view meta = file(&s, STORE_ROOT "/" DIR_FILE_META);
    ck_assert_ptr_nonnull(memmem(meta.data, meta.size, "\nversion=2\nversion: 1\n", 22));
    ck_assert_mem_eq(file(&s, STORE_ROOT "/" DIR_FILE_STATE).data, "version=2\n", 10);
    store_release(&s);
}
END_TEST

START_TEST(replay__skips_entries_of_a_deleted_log_with_the_same_name)
{
    struct store s;
    begin(&s, LARGE_FILE);
    append(&s, 1, 3, VALUE);
    s.lw.done = false;
    log_close_to_delete(s.lw.log, lw_on_done, &s.lw);
    ck_assert_int_eq(lw_wait_done(&s.lw), 0);
    s.lw.log = log_free(s.lw.log);
    log_dir_delete(s.dir, s.dir_log, store_on_answer, &s);
    store_wait(&s);
    lw_model_cut(&s.lw, 0);
    store_create_log(&s);
    append(&s, 1, 1, VALUE);
    expect_whole_after_power_loss(&s, 1);
}
END_TEST

START_TEST(replay__skips_entries_from_before_a_reset)
{
    struct store s;
    begin(&s, LARGE_FILE);
    append(&s, 1, 3, VALUE);
    s.lw.done = false;
    log_reset(s.lw.log, 0, kb_view_of(NULL, 0), lw_on_done, &s.lw);
    ck_assert_int_eq(lw_wait_done(&s.lw), 0);
    expect_whole_after_power_loss(&s, 0);
}
END_TEST

START_TEST(replay__restores_what_a_failed_segment_sync_dropped)
{
    struct store s;
    begin(&s, LARGE_FILE);
    append(&s, 1, 3, VALUE);
    sim_disk_settings(disk(&s))->sync_fail_next = 1;
    store_append(&s, 1, 1, LARGE_FILE);
    lw_run(&s.lw, 2 * (uint64_t)INTERVAL_MS);
    ck_assert_int_eq(log_failure(s.lw.log), -KB_EIO);
    expect_whole_after_power_loss(&s, 4);
}
END_TEST

/* Two records exist only in the journal. Returns the size of an entry. */
static size_t lose_two_appends(struct store *s)
{
    begin(s, SMALL_FILE);
    size_t batch = file(s, SEGMENT).size;
    append(s, 1, 2, VALUE);
    lose_power(s);
    ck_assert_uint_eq(file(s, SEGMENT).size, batch);
    return batch + 2 * log_journal_header_size(strlen("orders-0"));
}

START_TEST(replay__a_bit_flip_is_repaired_or_reported)
{
    size_t header = log_journal_header_size(strlen("orders-0"));
    for (size_t at = 0, entry = 1; at < 2 * entry; at++) {
        struct store s;
        entry = lose_two_appends(&s);
        ck_assert_int_eq(sim_disk_flip_bit(disk(&s), FIRST_FILE, at, at % 8), 0);
        ck_assert_int_eq(sim_disk_flip_bit(disk(&s), START_POINT, at % LOG_JOURNAL_POINT_BYTES, 1),
                         0);
        recover(&s, 0);
        bool in_data = at % entry >= header && at % entry < entry - header;
        ck_assert_int_eq(s.lw.found.state, in_data ? LOG_CUT : LOG_WHOLE);
        ck_assert_int_eq(s.lw.found.end_offset, in_data ? 1 + at / entry : 3);
        store_release(&s);
    }
}
END_TEST

START_TEST(replay__a_missing_entry_marks_every_log)
{
    struct store s;
    size_t entry = lose_two_appends(&s);
    uint8_t bytes[SMALL_FILE];
    memcpy(bytes, file(&s, FIRST_FILE).data, sizeof(bytes));
    memset(bytes, 0, entry);
    sim_disk_put(disk(&s), FIRST_FILE, bytes, sizeof(bytes));
    sim_disk_put(disk(&s), STORE_ROOT "/other-0/00000000000000000000.log", "", 0);
    recover(&s, 0);
    ck_assert_int_eq(s.lw.found.state, LOG_CUT);
    ck_assert_uint_gt(file(&s, STORE_ROOT "/other-0/cut-tail").size, 0);
    store_release(&s);
}
END_TEST

/* Leaves the start point in the second file. */
static void make_first_file_obsolete(struct store *s)
{
    begin(s, LARGE_FILE);
    while (start_sequence(s) == 0) {
        append(s, 1, 1, VALUE);
        lw_run(&s->lw, 20);
    }
}

START_TEST(replay__skips_obsolete_files)
{
    struct store s;
    make_first_file_obsolete(&s);
    append(&s, 1, 2, VALUE);
    ck_assert_int_eq(sim_disk_spoil(disk(&s), FIRST_FILE, LARGE_FILE - 1), 0);
    expect_whole_after_power_loss(&s, log_end_offset(s.lw.log));
}
END_TEST

START_TEST(replay__reads_a_reused_file_that_has_its_old_first_header)
{
    struct store s;
    uint8_t bytes[LARGE_FILE];
    size_t header = log_journal_header_size(strlen("orders-0"));
    make_first_file_obsolete(&s);
    memcpy(bytes, file(&s, FIRST_FILE).data, header);
    while (memcmp(bytes, file(&s, FIRST_FILE).data, header) == 0)
        append(&s, 1, 1, VALUE);
    append(&s, 1, 8, VALUE);
    lw_run(&s.lw, 2 * (uint64_t)INTERVAL_MS); /* the start point passes the file's head */
    append(&s, 1, 1, VALUE);
    int64_t end = log_end_offset(s.lw.log);
    lose_power(&s);
    memcpy(bytes + header, file(&s, FIRST_FILE).data + header, sizeof(bytes) - header);
    sim_disk_put(disk(&s), FIRST_FILE, bytes, sizeof(bytes));
    recover(&s, 0);
    ck_assert_int_eq(s.lw.found.state, LOG_WHOLE);
    ck_assert_int_eq(s.lw.found.end_offset, end);
    store_release(&s);
}
END_TEST

START_TEST(replay__lost_files_are_reported)
{
    static const char *const garbled[] = {START_POINT, LW_DIR "/journal-fence"};
    struct store s;
    for (size_t i = 0; i < 2; i++) {
        (void)lose_two_appends(&s);
        sim_disk_put(disk(&s), garbled[i], "garbage", 7);
        recover(&s, 0);
        ck_assert_int_eq(s.lw.found.state, LOG_CUT);
        store_release(&s);
    }
    (void)lose_two_appends(&s);
    ck_assert_int_eq(sim_disk_remove(disk(&s), FIRST_FILE), 0);
    recover(&s, 3);
    ck_assert_int_eq(s.lw.found.state, LOG_DAMAGED);
    store_release(&s);
}
END_TEST

START_TEST(replay__survives_a_power_loss_at_each_of_its_calls)
{
    bool finished = false;
    for (uint32_t call = 1; !finished; call++) {
        struct store s;
        (void)lose_two_appends(&s);
        sim_env_crash_after(s.lw.env, call, true);
        finished = store_try_open(&s);
        expect_whole_after_power_loss(&s, 3);
    }
}
END_TEST

/* ---- overlapped rolls ---- */

#define NEXT_SEGMENT LW_DIR "/00000000000000000003.log"

static const struct crash_limits roll_limits = {.images = 12, .states = 100};

static size_t other_jobs; /* still in the lane of rolls */

static int hold_run(struct kb_job *job, struct kb_fs *fs)
{
    return kb_fs_sync_dir(fs, "/");
}

static void hold_done(struct kb_job *job, int result)
{
    other_jobs--;
}

static void occupy_lane_of_rolls(struct store *s)
{
    static struct kb_job other_work[40];
    other_jobs = sizeof(other_work) / sizeof(other_work[0]);
    for (size_t i = 0; i < other_jobs; i++) {
        other_work[i] = (struct kb_job){.run = hold_run, .done = hold_done};
        kb_lane_job(sim_env_kb(s->lw.env), kb_lane_of(0, KB_LANE_FILES), &other_work[i]);
    }
}

/* Fills the first segment with three records, two of them only in the journal. Other work then
 * keeps the lane of rolls busy, so that appends overtake the next one. */
static void fill_segment(struct store *s)
{
    begin(s, 2 * (size_t)SMALL_FILE);
    log_journal_overlap_rolls(log_dir_journal(s->dir));
    struct log_config config = *log_get_config(s->lw.log);
    config.segment_bytes = 3 * file(s, SEGMENT).size;
    log_set_config(s->lw.log, &config);
    append(s, 1, 2, VALUE);
    occupy_lane_of_rolls(s);
}

static void append_during_roll(struct store *s)
{
    store_append(s, 1, 1, VALUE);
    while (log_durable_offset(s->lw.log) < log_end_offset(s->lw.log))
        ck_assert(sim_world_step(s->lw.world));
    ck_assert_uint_gt(file(s, NEXT_SEGMENT).size, 0);
    ck_assert_uint_eq(file(s, LW_DIR "/00000000000000000003.snapshot").size, 0);
}

START_TEST(roll__holds_up_no_append)
{
    struct store s;
    fill_segment(&s);
    append_during_roll(&s);
    store_checkpoint(&s);
    append(&s, 1, 3, VALUE); /* the next roll */
    lw_run(&s.lw, 2 * (uint64_t)INTERVAL_MS);
    store_walk(&s, "journal: overlapped roll", &roll_limits);
    store_release(&s);
}
END_TEST

START_TEST(roll__is_overtaken_by_an_append_without_an_entry)
{
    struct store s;
    fill_segment(&s);
    log_journal_pause(log_dir_journal(s.dir));
    append_during_roll(&s);
    expect_whole_after_power_loss(&s, 4);
}
END_TEST

START_TEST(roll__is_truncated_before_it_ends)
{
    struct store s;
    fill_segment(&s);
    append_during_roll(&s);
    store_cut(&s, 2);
    append(&s, 2, 2, VALUE - 1); /* with an unsaved epoch, this roll is not overlapped */
    store_walk(&s, "journal: overlapped roll, truncate", &roll_limits);
    store_release(&s);
}
END_TEST

START_TEST(roll__keeps_the_journal_if_its_sync_fails)
{
    struct store s;
    fill_segment(&s);
    append_during_roll(&s);
    while (log_failure(s.lw.log) == 0) {
        sim_disk_settings(disk(&s))->sync_fail_next = 1;
        ck_assert(sim_world_step(s.lw.world));
    }
    sim_disk_settings(disk(&s))->sync_fail_next = 0;
    lw_run(&s.lw, 2 * (uint64_t)INTERVAL_MS);
    expect_whole_after_power_loss(&s, 4);
}
END_TEST

START_TEST(roll__is_finished_by_a_replay_that_loses_power_at_each_call)
{
    bool finished = false;
    for (uint32_t call = 1; !finished; call++) {
        struct store s;
        fill_segment(&s);
        append_during_roll(&s);
        lose_power(&s);
        ck_assert_int_eq(sim_disk_remove(disk(&s), NEXT_SEGMENT), 0);
        sim_env_crash_after(s.lw.env, call, true);
        finished = store_try_open(&s);
        expect_whole_after_power_loss(&s, 4);
    }
}
END_TEST

/* The first attempt may leave its snapshot, which tells a replay that the roll has finished. */
START_TEST(roll__is_repeated_after_a_full_disk_at_each_call)
{
    bool finished = false;
    for (uint32_t call = 1; !finished; call++) {
        struct store s;
        fill_segment(&s);
        lw_run(&s.lw, 1000);
        sim_disk_settings(disk(&s))->no_space_at = call;
        s.lw.done = false;
        log_roll(s.lw.log, lw_on_done, &s.lw);
        bool rolled = lw_wait_done(&s.lw) == 0;
        finished = sim_disk_settings(disk(&s))->no_space_at != 0;
        sim_disk_settings(disk(&s))->no_space_at = 0;
        if (log_failure(s.lw.log) != 0) { /* the segment's sync has failed */
            expect_whole_after_power_loss(&s, 3);
            continue;
        }
        lw_run(&s.lw, 2 * (uint64_t)INTERVAL_MS);
        occupy_lane_of_rolls(&s);
        store_append(&s, 1, 1, VALUE);
        while (log_durable_offset(s.lw.log) < 4)
            ck_assert(sim_world_step(s.lw.world));
        if (!rolled && s.lw.log->name_unsynced) {
            lose_power(&s);
            ck_assert_int_eq(sim_disk_remove(disk(&s), NEXT_SEGMENT), 0);
            store_open(&s);
        }
        expect_whole_after_power_loss(&s, 4);
    }
}
END_TEST

/* An earlier release may have rewritten a closed segment without a fence. */
START_TEST(replay__of_an_earlier_release_leaves_closed_segments_alone)
{
    struct store s;
    uint8_t point[LOG_JOURNAL_POINT_BYTES];
    fill_segment(&s);
    append_during_roll(&s);
    lose_power(&s);
    size_t size = file(&s, SEGMENT).size;
    ck_assert_uint_lt(size, 2 * s.lw.batches[0].size);
    memcpy(point, file(&s, START_POINT).data, sizeof(point));
    sim_disk_put(disk(&s), START_POINT, point, sizeof(point));
    store_open(&s);
    ck_assert_uint_eq(file(&s, SEGMENT).size, size);
    store_release(&s);
}
END_TEST

CRASH_MAIN("crash_journal", roll__holds_up_no_append,
           roll__is_overtaken_by_an_append_without_an_entry, roll__is_truncated_before_it_ends,
           roll__keeps_the_journal_if_its_sync_fails,
           roll__is_repeated_after_a_full_disk_at_each_call,
           roll__is_finished_by_a_replay_that_loses_power_at_each_call,
           replay__of_an_earlier_release_leaves_closed_segments_alone,
           append__survives_checkpoints_reuse_and_shutdown,
           truncate__voids_entries_also_across_a_roll, replay__does_not_follow_an_older_start_point,
           append__many_logs_share_one_sync,
           growth__in_large_rounds_writes_zeros_only_if_it_cannot_allocate,
           checkpoint__pauses_unless_the_journal_is_idle_or_fills_quickly,
           checkpoint__keeps_the_journal_if_a_write_back_fails,
           checkpoint__is_repeated_if_a_file_has_filled_meanwhile,
           append__large_batch_is_written_once, append__is_written_once_while_the_disk_is_saturated,
           append__covers_earlier_unsynced_appends, append__small_volume_gets_no_journal,
           enable__raises_both_versions, replay__skips_entries_of_a_deleted_log_with_the_same_name,
           replay__skips_entries_from_before_a_reset,
           replay__restores_what_a_failed_segment_sync_dropped,
           replay__a_bit_flip_is_repaired_or_reported, replay__a_missing_entry_marks_every_log,
           replay__skips_obsolete_files, replay__reads_a_reused_file_that_has_its_old_first_header,
           replay__lost_files_are_reported, replay__survives_a_power_loss_at_each_of_its_calls)
