/* What may happen between the steps of a compaction: swaps, deletions and a cancellation. */
#include "tests/unit/log/compact_bench.h"

/* Each of 40 segments has ten new keys, and one value that the next segment replaces. */
static void write_mostly_live(struct bench *b, uint64_t map_bytes)
{
    char key[16];
    bench_init(b, 50);
    b->no_producers = true;
    b->config.segment_bytes = 1000;
    b->config.map_bytes = map_bytes;
    for (int i = 0; i < 400; i++) {
        (void)snprintf(key, sizeof(key), "k%d", i);
        kit_write_record(&b->writer, key, "value");
        if (i % 10 == 9) {
            kit_write_record(&b->writer, "same", key);
            kit_roll(&b->writer);
        }
    }
}

START_TEST(pass__needs_the_space_of_one_group)
{
    struct bench b;
    struct kit_log before;
    struct log_compact_input in;
    struct log_compact_result result;
    write_mostly_live(&b, 1 << 20);
    kit_read(b.disk, &before);
    input_of(&b, &before, &in);
    uint64_t used = sim_disk_used_bytes(b.disk);
    sim_disk_settings(b.disk)->capacity_bytes = used + used / 5;
    ck_assert_int_eq(compact_run_all(b.fs, &in, &result), -KB_ENOSPC);
    struct log_compact_pass *pass = log_compact_pass_new(&in, &result);
    ck_assert_int_eq(run_and_swap(b.fs, pass, &in, &result), 0);
    ck_assert_uint_eq(result.records_kept, 401);
    ck_assert_uint_eq(litter(&b), 0);
    (void)log_compact_pass_free(pass);
    log_compact_result_release(&result);
    kit_release(&before);
    bench_release(&b);
}
END_TEST

START_TEST(pass__skips_the_segments_that_retention_has_deleted)
{
    for (int spills = 0; spills < 2; spills++) {
        struct bench b;
        struct kit_log before;
        struct log_compact_input in;
        struct log_compact_result result;
        write_mostly_live(&b, spills ? 600 : 1 << 20);
        kit_read(b.disk, &before);
        input_of(&b, &before, &in);
        struct log_compact_pass *pass = log_compact_pass_new(&in, &result);
        ck_assert_int_eq(log_compact_step(b.fs, pass, KC_SPACE_CLEANUP), LOG_COMPACT_MORE);
        ck_assert_int_eq(result.bytes_spilled > 0, spills);
        for (size_t i = 0; i < 5; i++) {
            char path[80];
            (void)snprintf(path, sizeof(path), KIT_DIR "/%020lld.log",
                           (long long)in.segments[i].base_offset);
            ck_assert_int_eq(sim_disk_remove(b.disk, path), 0);
        }
        ck_assert(log_compact_skip_to(pass, in.segments[5].base_offset));
        ck_assert_int_eq(run_and_swap(b.fs, pass, &in, &result), 0);
        ck_assert_uint_eq(result.records_kept, 351);
        ck_assert_int_eq(result.first_dirty, in.end_offset);
        (void)log_compact_pass_free(pass);
        log_compact_result_release(&result);
        kit_release(&before);
        bench_release(&b);
    }
}
END_TEST

/* The rest of a trimmed segment could keep a value whose tombstone a later group purges. */
START_TEST(pass__cannot_skip_into_a_segment_and_is_cancelled_without_litter)
{
    struct bench b;
    struct kit_log before;
    struct log_compact_input in;
    struct log_compact_result result;
    write_mostly_live(&b, 600);
    kit_read(b.disk, &before);
    input_of(&b, &before, &in);
    struct log_compact_pass *pass = log_compact_pass_new(&in, &result);
    ck_assert_int_eq(log_compact_step(b.fs, pass, KC_SPACE_CLEANUP), LOG_COMPACT_MORE);
    ck_assert_int_eq(log_compact_step(b.fs, pass, KC_SPACE_CLEANUP), LOG_COMPACT_SWAP);
    ck_assert(!log_compact_skip_to(pass, in.segments[5].base_offset + 1));
    ck_assert_uint_gt(litter(&b), 0);
    ck_assert_int_eq(log_compact_cancel(b.fs, pass), 0);
    ck_assert_uint_eq(litter(&b), 0);
    (void)log_compact_pass_free(pass);
    log_compact_result_release(&result);
    kit_release(&before);
    bench_release(&b);
}
END_TEST

UNIT_MAIN("compact_steps", pass__needs_the_space_of_one_group,
          pass__skips_the_segments_that_retention_has_deleted,
          pass__cannot_skip_into_a_segment_and_is_cancelled_without_litter)
