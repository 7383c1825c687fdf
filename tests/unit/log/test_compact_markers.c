/* Which transaction markers compaction keeps for a live producer. */
#include "tests/unit/log/compact_bench.h"

START_TEST(run__keeps_only_the_last_abort_of_a_live_producer)
{
    struct bench b;
    struct kit_log l;
    bench_init(&b, 34);
    b.config.segment_bytes = 1 << 20;
    for (int i = 0; i <= 100; i++) {
        kit_write_txn_record(&b.writer, 0, "a", "old");
        kit_write_marker(&b.writer, 0, i % 10 != 0);
    }
    int64_t last_abort = b.writer.next_offset - 1;
    for (int i = 0; i < 3; i++) { /* the records go, the horizons are set, the markers go */
        struct log_compact_input in;
        struct log_compact_result result;
        kit_write_record(&b.writer, "a", "new");
        kit_roll(&b.writer);
        kit_read(b.disk, &l);
        input_of(&b, &l, &in);
        ((struct log_producer_last *)in.producers)->aborted = true;
        ck_assert_int_eq(compact_run_all(b.fs, &in, &result), 0);
        swap_all(&b, &l, &result);
        ck_assert_uint_eq(result.purged_aborts_count, i == 2 ? 10 : 0);
        b.first_dirty = result.first_dirty;
        b.now_ms += 1000;
        kb_free((void *)in.producers);
        log_compact_result_release(&result);
        kit_release(&l);
    }
    kit_read(b.disk, &l);
    ck_assert_uint_eq(l.count, 2);
    ck_assert_int_eq(l.batches[0].head.base_offset, last_abort);
    ck_assert_int_eq(l.batches[0].marker, LOG_MARKER_ABORT);
    kit_release(&l);
    bench_release(&b);
}
END_TEST

UNIT_MAIN("compact_markers", run__keeps_only_the_last_abort_of_a_live_producer)
