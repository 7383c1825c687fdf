/* The epoch file proves the epochs of batches below the durable mark: it must not say there what
 * the log does not. */

#include "proto/base/err.h"
#include "proto/kafka/batch.h"
#include "replication/log/format/epochs.h"
#include "replication/log/format/head.h"
#include "tests/unit/log/log_world.h"
#include "tests/unit/unit.h"

/* Copy one batch of a leader, and release it; waits while the log is busy. */
static void copy_batch(struct lw *l, struct kb_block *b, int64_t base, int32_t epoch)
{
    struct log_appended a;
    int r = LOG_APPEND_BUSY;
    kw_batch_set_offset(b->data, base, epoch);
    for (int i = 0; i < 1000 && r == LOG_APPEND_BUSY; i++) {
        r = log_append_follower(l->log, b, 0, b->size, 99, LOG_APPEND_CHECK_CRC | LOG_APPEND_GAPS,
                                &a);
        lw_run(l, 1);
    }
    ck_assert_int_eq(r, LOG_APPEND_OK);
    (void)kb_block_unref(b);
    lw_settle(l);
}

static void copy(struct lw *l, int64_t base, int records, int32_t epoch)
{
    copy_batch(l, lw_make_batch(records, 10, 3), base, epoch);
}

static struct kb_block *compacted_batch(int64_t base)
{
    struct kb_block *b = lw_make_batch(1, 10, 3);
    log_head_set_digit(b->data, b->size, log_head_digit(base));
    return b;
}

/* It led without a record, and follows one who has records of an epoch before. */
START_TEST(epoch_file__forgets_an_epoch_that_was_led_without_a_record)
{
    for (int restart = 0; restart < 3; restart++) {
        struct lw l;
        lw_init(&l, 1);
        lw_create(&l, 0);
        copy(&l, 0, 10, 4);
        log_epoch_assign(l.log, 5);
        lw_run(&l, 5000); /* the file follows */
        ck_assert_int_eq(log_durable_mark(l.log), 10);
        if (restart == 1)
            lw_close(&l);
        else if (restart == 2)
            lw_kill(&l);
        if (restart != 0)
            lw_open(&l, restart == 1, 10);
        copy(&l, 10, 5, 4);
        int64_t mark = log_durable_mark(l.log);
        lw_kill(&l);
        lw_open(&l, false, mark);
        ck_assert_int_eq(l.found.state, LOG_WHOLE);
        ck_assert_int_eq(l.found.end_offset, 15);
        lw_run(&l, 5000);
        ck_assert_int_eq(log_durable_mark(l.log), 15);
        lw_kill(&l);
        lw_open(&l, false, 15);
        ck_assert_int_eq(l.found.state, LOG_WHOLE);
        lw_release(&l);
    }
}
END_TEST

static bool has_copy(const struct lw *l)
{
    struct kb_view v;
    return sim_disk_view(sim_host_disk(l->host), LW_DIR "/leader-epoch-copy", false, &v) == 0;
}

/* The batches of a whole log tell its epochs: it needs no second file, nor the sync of one. */
START_TEST(epoch_file__has_a_copy_where_offsets_are_missing)
{
    struct lw l;
    lw_init(&l, 1);
    lw_create(&l, 0);
    copy(&l, 0, 10, 4);
    lw_run(&l, 5000);
    ck_assert(!has_copy(&l));
    copy(&l, 20, 10, 5);
    lw_run(&l, 5000);
    ck_assert(has_copy(&l));
    lw_release(&l);
}
END_TEST

/* A copy of a compacted log whose epochs 5 and 6 have no batch any more. */
START_TEST(epochs_told__outlive_a_crash)
{
    static struct log_epoch_entry entries[] = {{5, 10}, {6, 20}, {7, 30}};
    const struct log_epochs told = {.entries = entries, .count = 3};
    struct lw l;
    lw_init(&l, 1);
    lw_create(&l, 0);
    copy(&l, 0, 10, 4);
    while (!log_epochs_told(l.log, &told))
        lw_run(&l, 10);
    copy(&l, 35, 5, 7);
    for (int life = 0; life < 3; life++) {
        ck_assert_int_eq(log_epoch_end_offset(l.log, 4).end_offset, 10);
        ck_assert_int_eq(log_epoch_end_offset(l.log, 5).epoch, 5);
        ck_assert_int_eq(log_epoch_end_offset(l.log, 5).end_offset, 20);
        ck_assert_int_eq(log_epoch_end_offset(l.log, 6).end_offset, 30);
        int64_t mark = log_durable_mark(l.log);
        lw_kill(&l);
        lw_open(&l, false, mark);
        ck_assert_int_eq(l.found.state, LOG_WHOLE);
    }
    lw_release(&l);
}
END_TEST

/* It led 5 from offset 10 on without a record, and copies a compacted log in which epoch 4 went on
 * to 30. */
START_TEST(epoch__led_without_a_record_does_not_fill_a_gap)
{
    struct lw l;
    lw_init(&l, 1);
    lw_create(&l, 0);
    copy(&l, 0, 10, 4);
    log_epoch_assign(l.log, 5);
    copy(&l, 30, 5, 7);
    ck_assert_int_eq(log_epoch_end_offset(l.log, 4).end_offset, 30);
    ck_assert_int_eq(log_epoch_end_offset(l.log, 5).epoch, 4);
    lw_release(&l);
}
END_TEST

/* The same with its epoch in the file, and a crash just behind the copy. */
START_TEST(epoch__led_without_a_record_fills_no_gap_after_a_crash)
{
    for (int restart = 0; restart < 4; restart++) {
        struct lw l;
        lw_init(&l, 1);
        lw_create(&l, 0);
        copy(&l, 0, 10, 4);
        log_epoch_assign(l.log, 5);
        lw_run(&l, 5000); /* the file follows */
        if (restart == 1)
            lw_close(&l);
        else if (restart == 2)
            lw_kill(&l);
        if (restart == 1 || restart == 2)
            lw_open(&l, restart == 1, 10);
        if (restart == 3)
            copy(&l, 10, 2, 4);
        copy(&l, 30, 5, 7);
        int64_t mark = log_durable_mark(l.log);
        lw_kill(&l);
        lw_open(&l, false, mark);
        ck_assert_int_eq(l.found.state, LOG_WHOLE);
        ck_assert_int_eq(log_epoch_end_offset(l.log, 4).end_offset, 30);
        ck_assert_int_eq(log_epoch_end_offset(l.log, 5).epoch, 4);
        lw_release(&l);
    }
}
END_TEST

static void cut_to(struct lw *l, int64_t offset, int wanted)
{
    l->done = false;
    log_truncate_to(l->log, offset, lw_on_done, l);
    ck_assert_int_eq(lw_wait_done(l), wanted);
}

static void flip(struct lw *l, const char *path, size_t bit)
{
    ck_assert_int_eq(sim_disk_flip_bit(sim_host_disk(l->host), path, bit / 8, bit % 8), 0);
}

/* Each bit of the base offset of the file's first batch, in turn: a start finds it. */
static void check_each_bit(struct lw *l, const char *path)
{
    for (size_t bit = 0; bit < 64; bit++) {
        lw_kill(l);
        flip(l, path, bit);
        lw_open(l, false, 200);
        ck_assert_msg(l->found.state == LOG_DAMAGED, "%s, bit %zu", path, bit);
        flip(l, path, bit);
    }
}

/* Seed 55514. The batch at 0 was copied before its leader compacted. */
START_TEST(base_offset__is_proved_on_both_sides_of_a_gap)
{
    for (int cut = 0; cut < 2; cut++) {
        struct lw l;
        lw_init(&l, 1);
        lw_create(&l, 0);
        copy(&l, 0, 1, 4);
        if (cut) {
            copy_batch(&l, compacted_batch(1), 1, 4);
            cut_to(&l, 1, 0);
        }
        copy_batch(&l, compacted_batch(63), 63, 4);
        copy_batch(&l, compacted_batch(199), 199, 4);
        lw_run(&l, 5000);
        check_each_bit(&l, LW_DIR "/00000000000000000000.log");
        check_each_bit(&l, LW_DIR "/00000000000000000001.log");
        lw_kill(&l);
        lw_open(&l, false, 200);
        ck_assert_int_eq(l.found.state, LOG_WHOLE);
        ck_assert_uint_eq(log_segment_count(l.log), 2);
        lw_release(&l);
    }
}
END_TEST

START_TEST(check_digit__of_another_log_is_cleared)
{
    struct lw l;
    struct log_appended a;
    struct kb_block *b = compacted_batch(3);
    lw_init(&l, 1);
    lw_create(&l, 0);
    ck_assert_int_eq(log_append_leader(l.log, b, 0, b->size, 1, &a), LOG_APPEND_OK);
    lw_run(&l, 5000);
    lw_kill(&l);
    lw_open(&l, false, 1);
    ck_assert_int_eq(l.found.state, LOG_WHOLE);
    (void)kb_block_unref(b);
    lw_release(&l);
}
END_TEST

/* Without a snapshot a cut learns its producers from earlier segments, too. */
START_TEST(cut__notices_that_an_earlier_segment_is_short)
{
    struct lw l;
    struct kb_fd *fd = NULL;
    lw_init(&l, 1);
    l.options.config.segment_bytes = 1000;
    lw_create(&l, 0);
    for (int i = 0; i < 4; i++)
        ck_assert_int_eq(lw_append(&l, 1, 1, 400, 1000), 0);
    lw_close(&l);
    lw_open(&l, true, 4);
    struct kb_fs *fs = sim_env_fs(l.env);
    ck_assert_int_eq(kb_fs_unlink(fs, LW_DIR "/00000000000000000002.snapshot"), 0);
    ck_assert_int_eq(kb_fs_open(fs, LW_DIR "/00000000000000000000.log", KB_FS_WRITE, &fd), 0);
    ck_assert_int_eq(kb_fs_truncate(fs, fd, l.batches[0].size), 0);
    (void)kb_fs_close(fs, fd);
    cut_to(&l, 3, -KB_ECORRUPT);
    lw_release(&l);
}
END_TEST

/* The file waits for its turn behind a roll when a cut is asked for. Former marks hold until the
 * cut says otherwise, and so long the file has to know the epochs below them. */
START_TEST(epoch_file__is_not_cut_before_the_log)
{
    bool done = false;
    for (uint64_t n = 1; !done; n++) {
        struct lw l;
        lw_init(&l, 1);
        lw_create(&l, 0);
        copy(&l, 0, 10, 4);
        copy(&l, 10, 10, 5);
        lw_run(&l, 2000); /* the file follows */
        int64_t mark = log_durable_mark(l.log);
        ck_assert_int_eq(mark, 20);
        copy(&l, 20, 10, 6);
        sim_disk_stall(sim_host_disk(l.host), 1500);
        log_roll(l.log, NULL, NULL);
        lw_run(&l, 1200);
        log_truncate_to(l.log, 10, lw_on_done, &l);
        sim_env_crash_after(l.env, n, false);
        lw_run(&l, 2000);
        done = l.done;
        lw_kill(&l);
        lw_open(&l, false, mark);
        ck_assert_msg(l.found.state == LOG_WHOLE, "call %d", (int)n);
        ck_assert_int_ge(l.found.end_offset, 10);
        lw_release(&l);
    }
}
END_TEST

UNIT_MAIN("log_proof", base_offset__is_proved_on_both_sides_of_a_gap,
          check_digit__of_another_log_is_cleared, cut__notices_that_an_earlier_segment_is_short,
          epoch_file__has_a_copy_where_offsets_are_missing,
          epoch_file__forgets_an_epoch_that_was_led_without_a_record,
          epoch__led_without_a_record_does_not_fill_a_gap,
          epoch__led_without_a_record_fills_no_gap_after_a_crash, epochs_told__outlive_a_crash,
          epoch_file__is_not_cut_before_the_log)
