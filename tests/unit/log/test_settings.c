/* Topic settings that decide when a segment rolls, how much space it takes and when it goes. */
#include "tests/unit/log/log_world.h"
#include "tests/unit/unit.h"

static int retain(struct lw *l)
{
    int removed = log_clean_by_retention(l->log, kb_env_wall_ms(sim_env_kb(l->env)), INT64_MAX);
    lw_run(l, 100);
    return removed;
}

START_TEST(retention_ms__without_timestamps_counts_from_the_last_write)
{
    struct lw l;
    lw_init(&l, 1);
    l.options.config.retention_ms = 10000;
    lw_create(&l, 0);
    for (int i = 0; i < 30; i++) {
        ck_assert_int_eq(lw_append(&l, 1, 1, 10, -1), 0);
        lw_run(&l, 900);
        ck_assert_int_eq(retain(&l), 0);
    }
    lw_run(&l, 5000);
    lw_kill(&l); /* a restart neither shortens nor renews the time */
    lw_open(&l, false, 0);
    ck_assert_int_eq(retain(&l) + retain(&l), 0);
    lw_run(&l, 5000);
    ck_assert_int_eq(retain(&l) + retain(&l), 1);
    ck_assert_int_eq(log_start_offset(l.log), 30);
    lw_release(&l);
}
END_TEST

START_TEST(retention_bytes__zero_removes_the_active_segment)
{
    for (int bytes = 0; bytes < 2; bytes++) {
        struct lw l;
        lw_init(&l, 2);
        l.options.config.retention_ms = -1;
        l.options.config.retention_bytes = bytes;
        lw_create(&l, 0);
        ck_assert_int_eq(lw_append(&l, 1, 1, 10, 1000), 0);
        lw_settle(&l);
        ck_assert_int_eq(retain(&l) + retain(&l) + retain(&l), bytes == 0);
        ck_assert_int_eq(log_start_offset(l.log), bytes == 0);
        ck_assert_int_eq(log_end_offset(l.log), 1);
        lw_release(&l);
    }
}
END_TEST

START_TEST(segment_index_bytes__rolls_when_either_index_is_full)
{
    static const char *const full[] = {LW_DIR "/00000000000000000000.index",
                                       LW_DIR "/00000000000000000000.timeindex"};
    for (int rising = 0; rising < 2; rising++) {
        struct lw l;
        struct kb_view index;
        lw_init(&l, 3);
        l.options.config.index_interval_bytes = 1;
        l.options.config.segment_index_bytes = 120;
        lw_create(&l, 0);
        for (int i = 0; i < 40; i++)
            ck_assert_int_eq(lw_append(&l, 1, 1, 10, 1000 + i * rising), 0);
        lw_settle(&l);
        ck_assert_uint_eq(log_segment_count(l.log), rising ? 4 : 3);
        ck_assert_int_eq(sim_disk_view(sim_host_disk(l.host), full[rising], false, &index), 0);
        ck_assert_uint_eq(index.size, rising ? 108 : 120);
        lw_check_all(&l);
        lw_release(&l);
    }
}
END_TEST

START_TEST(preallocate__reserves_the_segment_unless_space_is_short)
{
    enum { SEGMENT = 1 << 20 };
    for (int roomy = 0; roomy < 2; roomy++) {
        struct lw l;
        lw_init(&l, 4);
        struct sim_disk *disk = sim_host_disk(l.host);
        sim_disk_settings(disk)->capacity_bytes = (uint64_t)SEGMENT * (roomy ? 100 : 2);
        l.options.config.segment_bytes = SEGMENT;
        l.options.config.preallocate = true;
        lw_create(&l, 0);
        for (int segment = 0; segment < 2; segment++) {
            ck_assert_int_eq(lw_append(&l, 1, 1, 10, 1000), 0);
            lw_run(&l, 100);
            ck_assert_uint_eq(sim_disk_used_bytes(disk) / SEGMENT, roomy);
            log_roll(l.log, lw_on_done, &l);
            ck_assert_int_eq(lw_wait_done(&l), 0);
            ck_assert_uint_lt(sim_disk_used_bytes(disk), SEGMENT);
        }
        lw_check_all(&l);
        lw_release(&l);
    }
}
END_TEST

UNIT_MAIN("log_settings", retention_ms__without_timestamps_counts_from_the_last_write,
          retention_bytes__zero_removes_the_active_segment,
          segment_index_bytes__rolls_when_either_index_is_full,
          preallocate__reserves_the_segment_unless_space_is_short)
