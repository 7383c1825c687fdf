/* What only a large log shows: answers of many thousand batches, batches larger than a budget. */
#include <time.h>

#include "proto/base/err.h"
#include "replication/log/format/head.h"
#include "tests/unit/slowdown.h"
#include "tests/unit/log/log_world.h"
#include "tests/unit/unit.h"

/* What compaction leaves of small batches: each behind a gap. */
static struct kb_block *compacted_batches(size_t size, int64_t *ret_end)
{
    struct kb_block *one = lw_make_batch(1, 4, 999);
    struct kb_block *all = kb_block_new(size);
    int64_t base = 0;
    for (; all->size + one->size <= size; all->size += one->size) {
        uint8_t *p = all->data + all->size;
        base += 3;
        memcpy(p, one->data, one->size);
        kb_put_be64(p, (uint64_t)base);
        kb_put_be32(p + LOG_HEAD_BEFORE_LENGTH, 1);
        log_head_set_digit(p, one->size, log_head_digit(base));
    }
    (void)kb_block_unref(one);
    *ret_end = base + 1;
    return all;
}

/* Each gap cost a walk through the whole answer: the state loop stood still for longer than a
 * session while a follower copied a compacted log. */
START_TEST(append__gaps_cost_no_walk_through_all_batches)
{
    struct lw f;
    int64_t end = 0;
    struct kb_block *block = compacted_batches(1 << 20, &end);
    lw_init(&f, 1);
    lw_create(&f, 0);
    clock_t start = clock();
    for (size_t at = 0; at < block->size;) {
        struct log_appended a;
        int r = log_append_follower(f.log, block, at, block->size - at, 1,
                                    LOG_APPEND_CHECK_CRC | LOG_APPEND_GAPS, &a);
        ck_assert(r == LOG_APPEND_BUSY || r == LOG_APPEND_OK);
        at += r == LOG_APPEND_OK ? a.size_taken : 0;
        lw_run(&f, 5);
    }
    ck_assert_int_lt((clock() - start) / (CLOCKS_PER_SEC / 1000), SLOWDOWN(250));
    ck_assert_int_eq(log_end_offset(f.log), end);
    ck_assert_int_ge(log_gaps_below(f.log), end);
    (void)kb_block_unref(block);
    lw_release(&f);
}
END_TEST

/* The block that had shown how large the batch is was still charged when the larger one was asked
 * for: no consumer ever got beyond such a batch, once it was not known to be sound and resident. */
START_TEST(read__a_batch_larger_than_the_budget_comes_from_the_disk)
{
    struct lw l;
    struct kb_budget budget = {.limit_bytes = 200000};
    struct kb_pool *pool = kb_pool_new(0);
    lw_init(&l, 2);
    l.options.read_pool = pool;
    l.options.read_budget = &budget;
    l.options.config.segment_bytes = 700000;
    lw_create(&l, 0);
    for (int i = 0; i < 3; i++)
        ck_assert_int_eq(lw_append(&l, 1, 1, 300000, 1000), 0);
    lw_close(&l);
    lw_open(&l, true, 3);
    lw_check_read(&l, 1, 2, 1000); /* inside of a closed segment: by a job */
    lw_check_read(&l, 2, 3, 1000); /* by a reader thread */
    ck_assert_uint_eq(budget.used_bytes, 0);
    lw_release(&l);
    (void)kb_pool_free(pool);
}
END_TEST

/* A slow consumer may keep its part of the budget for hours. */
START_TEST(read__a_large_batch_needs_only_the_room_of_one_block)
{
    enum { HELD_BYTES = 300000, BATCH_BYTES = 3 << 20 };
    struct lw l;
    struct kb_budget budget = {.limit_bytes = HELD_BYTES + LOG_READ_BLOCK_MAX};
    struct kb_pool *pool = kb_pool_new(0);
    struct log_read first = {.bound_offset = 1, .min_one = true, .parsed = true};
    struct log_read second = first;
    lw_init(&l, 2);
    l.options.cache = NULL;
    l.options.read_pool = pool;
    l.options.read_budget = &budget;
    l.options.config.segment_bytes = 2 * BATCH_BYTES;
    lw_create(&l, 0);
    ck_assert_int_eq(lw_append(&l, 1, 1, BATCH_BYTES, 1000), 0);
    lw_settle(&l);
    kb_budget_charge(&budget, HELD_BYTES);
    ck_assert_int_eq(log_read(l.log, &first), LOG_READ_OK);
    ck_assert_uint_gt(kb_chain_memory_bytes(&first.records), BATCH_BYTES);
    ck_assert_int_eq(log_read(l.log, &second), -KB_ELIMIT);
    kb_chain_release(&first.records);
    ck_assert_uint_eq(budget.used_bytes, HELD_BYTES);
    lw_release(&l);
    (void)kb_pool_free(pool);
}
END_TEST

/* A range waits for a slow reader while its topic is deleted. It knows its file by the path, where
 * the next topic of that name has other records. */
START_TEST(free__makes_ranges_void)
{
    struct lw l;
    struct log_read r;
    lw_init(&l, 5);
    l.options.cache = NULL;
    lw_create(&l, 0);
    for (int i = 0; i < 20; i++)
        ck_assert_int_eq(lw_append(&l, 1, 1, 100000, 1000), LOG_APPEND_OK);
    lw_settle(&l);
    ck_assert_int_eq(lw_read(&l, &r, 0, 20, 4 << 20, true), LOG_READ_OK);
    const struct kb_slice *range = &r.records.slices[0];
    ck_assert_ptr_nonnull(range->file);
    log_close(l.log, lw_on_done, &l);
    ck_assert_int_eq(lw_wait_done(&l), 0);
    ck_assert_uint_eq(kb_file_generation(range->file), range->file_generation); /* a stop */
    l.log = log_free(l.log);
    ck_assert_uint_ne(kb_file_generation(range->file), range->file_generation);
    kb_chain_release(&r.records);
    lw_release(&l);
}
END_TEST

UNIT_MAIN("large", append__gaps_cost_no_walk_through_all_batches,
          read__a_batch_larger_than_the_budget_comes_from_the_disk,
          read__a_large_batch_needs_only_the_room_of_one_block, free__makes_ranges_void)
