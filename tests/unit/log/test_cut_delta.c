/* Truncation past a batch whose offset delta is corrupt. */
#include "proto/base/err.h"
#include "proto/base/prng.h"
#include "replication/log/format/producers.h"
#include "tests/unit/log/log_world.h"
#include "tests/unit/unit.h"

static void start(struct lw *l, uint32_t segment_bytes)
{
    lw_init(l, 11);
    l->options.config.segment_bytes = segment_bytes;
    l->options.config.index_interval_bytes = 200;
    l->options.config.file_delete_delay_ms = 1000;
    lw_create(l, 0);
}

static int cut(struct lw *l, int64_t offset)
{
    l->done = false;
    log_truncate_to(l->log, offset, lw_on_done, l);
    ck_assert(!l->done);
    return lw_wait_done(l);
}

START_TEST(truncate__refuses_a_corrupt_batch_that_claims_to_end_at_the_offset)
{
    enum { DELTA_LOW_BYTE = 26 };
    struct lw l;
    start(&l, 100000);
    for (int i = 0; i < 8; i++)
        ck_assert_int_eq(lw_append(&l, 1, 1, 60, 1000 + i), 0);
    lw_run(&l, 5000);
    /* The batch of offset 2 now claims offsets 2 to 6. */
    ck_assert_int_eq(sim_disk_flip_bit(sim_host_disk(l.host), LW_DIR "/00000000000000000000.log",
                                       l.batches[2].position + DELTA_LOW_BYTE, 2),
                     0);
    ck_assert_int_eq(cut(&l, 7), -KB_ECORRUPT);
    lw_release(&l);
}
END_TEST

UNIT_MAIN("log_cut_delta", truncate__refuses_a_corrupt_batch_that_claims_to_end_at_the_offset)
