/* A consumer's read that skips headers by the index returns what the walk does. */
#include "proto/base/crc32c.h"
#include "proto/base/prng.h"
#include "replication/log/cache.h"
#include "replication/log/format/head.h"
#include "tests/unit/log/log_world.h"
#include "tests/unit/unit.h"

enum { SEGMENT_BYTES = 1500000, BATCHES = 1600, LONG_BYTES = 300000 };
#define FIRST_SEGMENT LW_DIR "/00000000000000000000"

static struct lw l;
static struct kb_prng prng;

static void on_read(struct log_read *r, int result)
{
    ck_assert_int_eq(result, LOG_READ_OK);
    *(bool *)r->user = true;
}

/* The result has no records, but `file_position` is moved to their end. */
static struct log_read read_range(int64_t offset, int64_t bound, size_t max_bytes, bool may_skip)
{
    bool done = false;
    struct log_read r = {.offset = offset,
                         .bound_offset = bound,
                         .max_bytes = max_bytes,
                         .may_skip = may_skip,
                         .done = on_read,
                         .user = &done};
    int result = log_read(l.log, &r);
    ck_assert(result == LOG_READ_OK || sim_world_run_until_flag(l.world, &done, 60000));
    r.file_position += r.records.size;
    kb_chain_release(&r.records);
    lw_run(&l, 50); /* the index of a closed segment is loaded meanwhile */
    return r;
}

static void fill(void)
{
    lw_init(&l, 1);
    kb_prng_init(&prng, 1);
    l.options.config.segment_bytes = SEGMENT_BYTES;
    lw_create(&l, 0);
    for (int i = 0; i < BATCHES; i++)
        ck_assert_int_eq(lw_append(&l, i / 300, (int)kb_prng_range(&prng, 1, 4),
                                   kb_prng_range(&prng, 0, 2000), 1000),
                         0);
    lw_settle(&l);
    ck_assert_uint_ge(log_segment_count(l.log), 3);
}

/* Reads on from random offsets, as consumers do. */
static void compare_with_the_walk(void)
{
    const int64_t end = log_end_offset(l.log);
    for (int i = 0; i < 30; i++) {
        int64_t offset = i % 3 == 0 ? 0 : (int64_t)kb_prng_range(&prng, 0, (uint64_t)end - 1);
        const int64_t bound = i % 2 == 0 ? end : offset + (int64_t)kb_prng_range(&prng, 0, 900);
        for (int k = 0; k < 4; k++) {
            const size_t max_bytes = kb_prng_range(&prng, LONG_BYTES, 2ULL * LONG_BYTES);
            const struct log_read walked = read_range(offset, bound, max_bytes, false);
            const struct log_read skipped = read_range(offset, bound, max_bytes, true);
            ck_assert_int_eq(skipped.first_offset, walked.first_offset);
            ck_assert_int_eq(skipped.next_offset, walked.next_offset);
            ck_assert_uint_eq(skipped.file_position, walked.file_position);
            offset = walked.next_offset;
        }
        lw_run(&l, 1000);
    }
}

START_TEST(ranges__are_those_of_the_walk_also_with_a_corrupt_index)
{
    fill();
    compare_with_the_walk();
    for (uint64_t entry = 0; entry < 200;
         entry++) /* the positions move a little, and still ascend */
        ck_assert_int_eq(
            sim_disk_flip_bit(sim_host_disk(l.host), FIRST_SEGMENT ".index", 8 * entry + 7, 2), 0);
    lw_run(&l, 20000);
    compare_with_the_walk();
    lw_release(&l);
}
END_TEST

START_TEST(headers__are_still_checked_for_other_readers)
{
    fill();
    (void)read_range(0, INT64_MAX, LONG_BYTES, true);
    const struct lw_batch *spoiled = &l.batches[20];
    ck_assert_int_eq(
        sim_disk_flip_bit(sim_host_disk(l.host), FIRST_SEGMENT ".log", spoiled->position + 5, 0),
        0);
    ck_assert_int_gt(read_range(0, INT64_MAX, LONG_BYTES, true).next_offset, spoiled->last_offset);
    ck_assert_int_le(read_range(0, INT64_MAX, LONG_BYTES, false).next_offset, spoiled->base_offset);
    lw_release(&l);
}
END_TEST

/* Some clients crash on such a batch, so the broker must know of it. */
START_TEST(empty_batch__is_never_skipped)
{
    struct log_appended appended;
    lw_init(&l, 1);
    lw_create(&l, 0);
    for (int i = 0; i < 40; i++) {
        struct kb_block *b = lw_make_batch(1, 20000, 1000);
        kb_put_be64(b->data, (uint64_t)i);
        kb_put_be32(b->data + LOG_HEAD_BEFORE_LENGTH, 1);
        if (i == 5) { /* as a follower gets it from a leader that has compacted it */
            b->size = LOG_HEAD_SIZE;
            kb_put_be32(b->data + 8, LOG_HEAD_SIZE - LOG_HEAD_BEFORE_LENGTH);
            kb_put_be32(b->data + LOG_HEAD_SIZE - 4, 0);
            kb_put_be32(b->data + 17, kb_crc32c(0, b->data + 21, LOG_HEAD_SIZE - 21));
        }
        while (log_append_follower(l.log, b, 0, b->size, 1, LOG_APPEND_CHECK_CRC, &appended) ==
               LOG_APPEND_BUSY)
            lw_run(&l, 5);
        (void)kb_block_unref(b);
    }
    lw_settle(&l);
    ck_assert_int_eq(log_end_offset(l.log), 40);
    for (int life = 0; life < 2; life++) {
        for (int pass = 0; pass < 2; pass++)
            ck_assert(read_range(0, INT64_MAX, LONG_BYTES, true).has_empty);
        lw_close(&l);
        lw_open(&l, true, 40);
    }
    lw_release(&l);
}
END_TEST

START_TEST(tail_cache__serves_a_long_read_while_the_memory_for_reads_is_full)
{
    struct kb_budget budget = {.limit_bytes = 1 << 20};
    struct kb_pool *pool = kb_pool_new(0);
    struct log_read r = {.bound_offset = INT64_MAX, .max_bytes = LONG_BYTES, .may_skip = true};
    lw_init(&l, 1);
    l.cache = log_cache_new(64 << 20);
    l.options.read_pool = pool;
    l.options.read_budget = &budget;
    l.options.config.segment_bytes = SEGMENT_BYTES;
    lw_create(&l, 0);
    for (int i = 0; i < 400; i++)
        ck_assert_int_eq(lw_append(&l, 0, 1, 1000, 1000), 0);
    lw_settle(&l);
    sim_disk_settings(sim_host_disk(l.host))->cold_ppm = 1000000;
    kb_budget_charge(&budget, budget.limit_bytes);
    ck_assert_int_eq(log_read(l.log, &r), LOG_READ_OK);
    ck_assert_uint_gt(r.records.size, LONG_BYTES - 2000);
    kb_chain_release(&r.records);
    kb_budget_give(&budget, budget.limit_bytes);
    ck_assert_ptr_nonnull(read_range(0, INT64_MAX, LONG_BYTES, true).file);
    lw_release(&l);
    (void)kb_pool_free(pool);
}
END_TEST

UNIT_MAIN("skip", tail_cache__serves_a_long_read_while_the_memory_for_reads_is_full,
          ranges__are_those_of_the_walk_also_with_a_corrupt_index,
          headers__are_still_checked_for_other_readers, empty_batch__is_never_skipped)
