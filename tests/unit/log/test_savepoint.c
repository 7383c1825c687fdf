/* A start after a crash continues from the savepoint, unless anything speaks against it. A flipped
 * bit in the first batch shows whether the part before it was read. */
#include "proto/base/err.h"
#include "replication/log/format/names.h"
#include "replication/log/ranges.h"
#include "replication/log/save.h"
#include "tests/unit/log/log_world.h"
#include "tests/unit/unit.h"

#define SEGMENT LW_DIR "/00000000000000000000.log"
#define SAVEPOINT LW_DIR "/" LOG_FILE_SAVEPOINT

enum { SAVED = 20, END = 25 };

static void append(struct lw *l, int32_t epoch, int64_t end)
{
    while (log_end_offset(l->log) < end)
        ck_assert_int_eq(lw_append(l, epoch, 1, 40, 1000 - log_end_offset(l->log)), 0);
    lw_run(l, 2000); /* the epoch is in its file */
}

static void save(struct lw *l)
{
    log_save(l->log);
    lw_run(l, 1000);
}

static void fill(struct lw *l)
{
    lw_init(l, 1);
    l->options.keep_ranges = l->options.remember_cut = true;
    l->options.config.index_interval_bytes = 300;
    lw_create(l, 0);
    append(l, 1, SAVED / 2);
    append(l, 2, SAVED);
    save(l);
    append(l, 3, END);
}

static void flip(struct lw *l)
{
    ck_assert_int_eq(sim_disk_flip_bit(sim_host_disk(l->host), SEGMENT, 70, 0), 0);
}

static void restart(struct lw *l)
{
    lw_power_cut(l, SIM_CRASH_DROP);
    lw_open(l, false, END);
    ck_assert_int_eq(l->open_result, 0);
    ck_assert_int_eq(l->found.end_offset, END);
}

static void truncate_to(struct lw *l, int64_t offset)
{
    log_truncate_to(l->log, offset, lw_on_done, l);
    ck_assert_int_eq(lw_wait_done(l), 0);
    lw_model_cut(l, offset);
}

static void on_scrubbed(struct log_scrub *s, int result)
{
    lw_on_done(NULL, s->user, result);
}

static int scrub(struct lw *l)
{
    struct log_scrub s = {.max_bytes = 500, .done = on_scrubbed, .user = l};
    int r = LOG_SCRUB_OK;
    while (r == LOG_SCRUB_OK && (r = log_scrub(l->log, &s)) == LOG_SCRUB_PENDING)
        r = lw_wait_done(l);
    return r;
}

START_TEST(start__leaves_saved_batches_to_readers_and_the_scrub)
{
    struct lw l;
    struct log_read read;
    fill(&l);
    flip(&l);
    restart(&l);
    ck_assert(!log_has_ranges(l.log));
    ck_assert_uint_eq(log_saved_bytes(l.log), l.batches[SAVED].position);
    ck_assert_int_eq(log_segment_info(l.log, 0).max_timestamp, 1000);
    for (int i = 0; i < END; i++)
        ck_assert_int_eq(log_epoch_at(l.log, i), l.batches[i].epoch);
    ck_assert_int_eq(lw_read(&l, &read, 0, END, 1000, true), -KB_ECORRUPT);
    kb_chain_release(&read.records);
    ck_assert_int_eq(scrub(&l), -KB_ECORRUPT);
    flip(&l);
    ck_assert_int_eq(scrub(&l), LOG_SCRUB_END);
    lw_check_all(&l);
    lw_release(&l);
}
END_TEST

START_TEST(start__reads_all_after_a_sign_of_damage)
{
    const char *markers[] = {LW_DIR "/" LOG_FILE_SUSPECT, LW_DIR "/" LOG_FILE_CUT_TAIL};
    for (int i = 0; i < 2; i++) {
        struct lw l;
        fill(&l);
        flip(&l);
        sim_disk_put(sim_host_disk(l.host), markers[i], "0\n", 2);
        restart(&l);
        ck_assert(log_has_ranges(l.log));
        lw_release(&l);
    }
}
END_TEST

START_TEST(start__ignores_a_corrupt_or_outdated_savepoint)
{
    struct lw l;
    struct kb_buf file = {0};
    fill(&l);
    struct sim_disk *disk = sim_host_disk(l.host);
    ck_assert_int_eq(sim_disk_read(disk, SAVEPOINT, &file), 0);
    for (size_t at = 0; at < file.size; at++) {
        sim_disk_put(disk, SAVEPOINT, file.data, file.size);
        ck_assert_int_eq(sim_disk_flip_bit(disk, SAVEPOINT, at, at % 8), 0);
        restart(&l);
        ck_assert_uint_eq(log_saved_bytes(l.log), 0);
    }
    truncate_to(&l, SAVED - 2);
    ck_assert_int_eq(lw_append(&l, 2, 1, 90, 5000), 0);
    append(&l, 2, END);
    sim_disk_put(disk, SAVEPOINT, file.data, file.size);
    restart(&l);
    ck_assert_uint_eq(log_saved_bytes(l.log), 0);
    lw_check_all(&l);
    kb_buf_release(&file);
    lw_release(&l);
}
END_TEST

START_TEST(truncation__continues_from_the_savepoint_or_removes_it)
{
    struct lw l;
    struct kb_view file;
    fill(&l);
    restart(&l);
    for (int64_t offset = SAVED + 1; offset >= SAVED; offset--) {
        flip(&l);
        truncate_to(&l, offset);
        flip(&l);
        ck_assert(!log_has_ranges(l.log));
        ck_assert_uint_ne(log_saved_bytes(l.log), 0);
        ck_assert_int_eq(log_segment_info(l.log, 0).first_timestamp, 1000);
        lw_check_all(&l);
    }
    truncate_to(&l, SAVED - 1);
    ck_assert_uint_eq(log_saved_bytes(l.log), 0);
    ck_assert_int_eq(sim_disk_view(sim_host_disk(l.host), SAVEPOINT, true, &file), -KB_ENOENT);
    lw_release(&l);
}
END_TEST

START_TEST(save__covers_only_durable_appends_and_survives_a_full_disk)
{
    struct lw l;
    fill(&l);
    uint64_t before = log_saved_bytes(l.log);
    sim_disk_settings(sim_host_disk(l.host))->no_space_at = 2;
    save(&l);
    ck_assert_uint_eq(log_saved_bytes(l.log), before);
    ck_assert_int_eq(lw_append(&l, 3, 1, 40, 1), 0); /* still under way */
    save(&l);
    ck_assert_uint_eq(log_saved_bytes(l.log), l.bytes.size);
    l.options.config.flush_messages = 100;
    log_set_config(l.log, &l.options.config);
    append(&l, 3, END + 2);
    ck_assert(!log_save_status(l.log).possible);
    log_flush(l.log);
    lw_run(&l, 1000);
    sim_disk_settings(sim_host_disk(l.host))->sync_fail_next = 1;
    save(&l);
    ck_assert_int_eq(l.failure, -KB_EIO);
    lw_release(&l);
}
END_TEST

enum { OTHER_JOBS = 50 };

/* Another log's job in the files lane. */
struct other_job {
    struct kb_job job;
    unsigned *ended;
};

static int other_run(struct kb_job *job, struct kb_fs *fs)
{
    return kb_fs_sync_dir(fs, LW_DIR);
}

static void other_done(struct kb_job *job, int result)
{
    ++*((struct other_job *)job)->ended;
}

/* Other logs' jobs delay neither the roll itself, nor a savepoint that the roll must follow. */
START_TEST(roll__waits_for_no_jobs_of_other_logs)
{
    for (int saves = 0; saves < 2; saves++) {
        struct lw l;
        struct other_job others[OTHER_JOBS];
        unsigned ended = 0;
        fill(&l);
        sim_disk_settings(sim_host_disk(l.host))->sync_us_min = 10000;
        sim_disk_settings(sim_host_disk(l.host))->sync_us_max = 10000;
        for (size_t i = 0; i < OTHER_JOBS; i++) {
            others[i] = (struct other_job){{.run = other_run, .done = other_done}, &ended};
            kb_lane_job(sim_env_kb(l.env), kb_lane_of(0, KB_LANE_FILES), &others[i].job);
        }
        if (saves)
            log_save(l.log);
        lw_run(&l, 15);
        l.options.config.segment_bytes = l.bytes.size;
        log_set_config(l.log, &l.options.config);
        ck_assert_int_eq(lw_append(&l, 3, 1, 40, 1), 0);
        ck_assert_uint_eq(log_segment_count(l.log), 2);
        ck_assert_uint_le(ended, 4);
        lw_run(&l, 2000);
        ck_assert_uint_eq(ended, OTHER_JOBS);
        lw_check_all(&l);
        lw_release(&l);
    }
}
END_TEST

UNIT_MAIN("log_savepoint", start__leaves_saved_batches_to_readers_and_the_scrub,
          start__reads_all_after_a_sign_of_damage, start__ignores_a_corrupt_or_outdated_savepoint,
          truncation__continues_from_the_savepoint_or_removes_it,
          save__covers_only_durable_appends_and_survives_a_full_disk,
          roll__waits_for_no_jobs_of_other_logs)
