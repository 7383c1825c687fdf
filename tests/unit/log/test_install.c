/* Another replica's batches replace a corrupt range. A crash leaves the old or the new segment. */
#include "proto/base/err.h"
#include "proto/base/prng.h"
#include "replication/log/format/producers.h"
#include "replication/log/spool.h"
#include "tests/unit/log/range_kit.h"
#include "tests/unit/unit.h"

/* Batches 22 to 24 and batch 29 of one segment are corrupt. */
static void start(struct lw *l, uint64_t seed)
{
    rk_fill(l, seed);
    struct rk_place wide = rk_place(l, 22);
    struct rk_place narrow = rk_place(l, 29);
    ck_assert_int_eq(wide.segment_base, narrow.segment_base);
    rk_zero(l, &wide, l->batches[22].size + l->batches[23].size + 20);
    rk_flip(l, &narrow, 63);
    ck_assert_int_eq(rk_find(l, 0), 0);
    rk_expect_range(l, 22, 25);
    sim_disk_set_crash_mode(sim_host_disk(l->host), SIM_CRASH_SEEDED);
}

static void repair_rest(struct lw *l)
{
    for (size_t batch = 0; batch < l->batch_count; batch++)
        if (log_range_at(l->log, l->batches[batch].base_offset, NULL))
            ck_assert_int_eq(rk_install(l, batch, batch + 1), 0);
    ck_assert(!log_has_ranges(l->log));
    lw_check_all(l);
    rk_reopen(l, LOG_WHOLE);
    ck_assert(!log_has_ranges(l->log));
    lw_check_all(l);
}

static int install_bytes(struct lw *l, int64_t from, int64_t to, struct kb_block *block)
{
    log_range_install(l->log, from, to, block, 0, block != NULL ? block->size : 0, lw_on_done, l);
    (void)kb_block_unref(block);
    return lw_wait_done(l);
}

static struct kb_block *copy_of(const struct lw *l, size_t batch)
{
    return kb_block_copy(l->bytes.data + l->batches[batch].position, l->batches[batch].size);
}

START_TEST(install__a_crash_at_any_call_leaves_the_old_or_the_new_segment)
{
    bool crashed = true;
    for (uint64_t n = 2; crashed; n++) {
        struct lw l;
        size_t end = n % 2 == 0 ? 25 : 23;
        start(&l, n);
        sim_env_crash_after(l.env, n / 2, n % 3 != 0);
        int r = rk_install(&l, 22, end);
        crashed = sim_env_is_down(l.env) || n % 2 == 0;
        rk_reopen(&l, LOG_WHOLE);
        if (r != 0 && log_range_at(l.log, l.batches[22].base_offset, NULL))
            rk_expect_range(&l, 22, 25);
        else if (end < 25)
            rk_expect_range(&l, end, 25);
        else
            ck_assert_uint_eq(rk_range_count(&l), 1);
        rk_expect_range(&l, 29, 30);
        rk_check_reads(&l);
        repair_rest(&l);
        lw_release(&l);
    }
}
END_TEST

static int install_spooled(struct lw *l, size_t first, size_t end)
{
    uint64_t size = 0;
    for (size_t batch = first; batch < end; batch++) {
        struct kb_block *block = copy_of(l, batch);
        l->done = false;
        log_spool_append(l->log, size, block, lw_on_done, l);
        size += block->size;
        (void)kb_block_unref(block);
        int r = lw_wait_done(l);
        if (r != 0 || sim_env_is_down(l->env))
            return -KB_EIO;
    }
    l->done = false;
    log_spool_install(l->log, l->batches[first].base_offset, l->batches[end - 1].last_offset + 1,
                      size, lw_on_done, l);
    return lw_wait_done(l);
}

/* Three batches are corrupt, after `skip` intact ones of their segment. `count` are installed. */
static void crash_at_each_spool_call(size_t skip, size_t count)
{
    bool crashed = true;
    for (uint64_t n = 1; crashed; n++) {
        struct lw l;
        size_t first = 22;
        rk_fill(&l, n);
        while (rk_place(&l, first).position != 0)
            first--;
        first += skip;
        struct rk_place place = rk_place(&l, first);
        rk_zero(&l, &place, l.batches[first].size + l.batches[first + 1].size + 20);
        ck_assert_int_eq(rk_find(&l, 0), 0);
        sim_disk_set_crash_mode(sim_host_disk(l.host), SIM_CRASH_SEEDED);
        sim_env_crash_after(l.env, n, n % 3 != 0);
        int r = install_spooled(&l, first, first + count);
        crashed = sim_env_is_down(l.env);
        ck_assert(crashed || r == 0);
        rk_reopen(&l, LOG_WHOLE);
        ck_assert(r != 0 || !log_range_at(l.log, l.batches[first + count - 1].base_offset, NULL));
        rk_check_reads(&l);
        repair_rest(&l);
        lw_release(&l);
    }
}

START_TEST(spool__a_crash_at_any_call_leaves_the_old_or_the_new_segment)
{
    for (size_t skip = 0; skip < 2; skip++) {
        crash_at_each_spool_call(skip, 2);
        crash_at_each_spool_call(skip, 3);
    }
}
END_TEST

START_TEST(install__a_full_disk_changes_nothing)
{
    int refused = 0;
    for (uint32_t n = 1; n < 40; n++) {
        struct lw l;
        start(&l, n);
        struct sim_disk_settings *disk = sim_disk_settings(sim_host_disk(l.host));
        disk->no_space_at = n;
        int r = rk_install(&l, 22, 25);
        disk->no_space_at = 0;
        refused += r == -KB_ENOSPC;
        if (l.failures == 0) {
            ck_assert_uint_eq(rk_range_count(&l), r == 0 ? 1 : 2);
            rk_check_reads(&l);
        } else {
            rk_reopen(&l, LOG_WHOLE);
        }
        repair_rest(&l);
        lw_release(&l);
    }
    ck_assert_int_gt(refused, 1);
}
END_TEST

/* Rule 9.3 (seed 913001263). */
START_TEST(install__a_failed_write_or_sync_fails_the_log)
{
    for (int kind = 0; kind < 4; kind++) {
        struct lw l;
        start(&l, 1);
        lw_run(&l, 5000);
        struct sim_disk_settings *disk = sim_disk_settings(sim_host_disk(l.host));
        *(kind % 2 == 0 ? &disk->write_fail_next : &disk->sync_fail_next) = 1;
        ck_assert_int_lt(kind < 2 ? rk_install(&l, 22, 25) : install_spooled(&l, 22, 25), 0);
        ck_assert_int_eq(l.failures, 1);
        rk_reopen(&l, LOG_WHOLE);
        repair_rest(&l);
        lw_release(&l);
    }
}
END_TEST

START_TEST(install__refuses_batches_of_another_history)
{
    struct lw l;
    start(&l, 1);
    int64_t from = l.batches[22].base_offset;
    int64_t to = l.batches[23].base_offset;
    size_t bytes[] = {15, 62}; /* the epoch, and a record */
    for (size_t i = 0; i < 2; i++) {
        struct kb_block *block = copy_of(&l, 22);
        block->data[bytes[i]] ^= 1;
        ck_assert_int_eq(install_bytes(&l, from, to, block), -KB_ECORRUPT);
    }
    ck_assert_int_eq(install_bytes(&l, from, to, copy_of(&l, 21)), -KB_ECORRUPT);
    ck_assert_int_eq(install_bytes(&l, from, to, copy_of(&l, 23)), -KB_ECORRUPT);
    ck_assert_int_eq(install_bytes(&l, to, l.batches[24].base_offset, copy_of(&l, 22)),
                     -KB_ECORRUPT);
    ck_assert_int_eq(rk_install(&l, 21, 24), -KB_EAGAIN);
    ck_assert_int_eq(rk_install(&l, 22, 26), -KB_EAGAIN);
    rk_expect_range(&l, 22, 25);
    repair_rest(&l);
    lw_release(&l);
}
END_TEST

static int64_t first_offset_from(struct lw *l, int64_t offset)
{
    struct log_read r;
    ck_assert_int_eq(lw_read(l, &r, offset, INT64_MAX, 1, true), LOG_READ_OK);
    kb_chain_release(&r.records);
    return r.first_offset;
}

START_TEST(install__takes_the_gaps_of_a_compacted_source)
{
    struct lw l;
    start(&l, 1);
    int64_t from = l.batches[22].base_offset;
    int64_t middle = l.batches[23].base_offset;
    int64_t to = l.batches[25].base_offset;
    ck_assert_int_eq(install_bytes(&l, from, middle, NULL), 0);
    rk_reopen(&l, LOG_WHOLE);
    rk_expect_range(&l, 23, 25);
    ck_assert_int_eq(install_bytes(&l, middle, to, copy_of(&l, 23)), 0);
    rk_reopen(&l, LOG_WHOLE);
    ck_assert_uint_eq(rk_range_count(&l), 1);
    rk_expect_range(&l, 29, 30);
    ck_assert_int_eq(first_offset_from(&l, from), middle - 1); /* an empty batch */
    ck_assert_int_eq(first_offset_from(&l, middle), middle);
    ck_assert_int_eq(first_offset_from(&l, l.batches[24].base_offset), to);
    lw_release(&l);
}
END_TEST

START_TEST(install__a_range_may_begin_below_the_log_start)
{
    struct lw l;
    start(&l, 1);
    int64_t from = l.batches[23].base_offset + 1;
    log_set_start_offset(l.log, from);
    ck_assert_int_eq(install_bytes(&l, from, l.batches[24].base_offset, copy_of(&l, 23)), 0);
    l.options.start_offset = from;
    lw_run(&l, 100);
    rk_reopen(&l, LOG_WHOLE);
    rk_expect_range(&l, 24, 25);
    ck_assert_int_eq(first_offset_from(&l, from), from - 1);
    lw_release(&l);
}
END_TEST

START_TEST(install__keeps_intact_batches_that_the_range_hid)
{
    struct lw l;
    lw_init(&l, 1);
    l.options.keep_ranges = true;
    lw_create(&l, 0);
    for (int i = 0; i < 12; i++)
        ck_assert_int_eq(lw_append(&l, 1, 2, 10, 1000 + i), 0);
    lw_settle(&l);
    for (size_t batch = 2; batch < 7; batch += 4) {
        struct rk_place place = rk_place(&l, batch);
        rk_zero(&l, &place, 61);
    }
    ck_assert_int_eq(rk_find(&l, 0), 0);
    rk_expect_range(&l, 2, 7);
    ck_assert_int_eq(rk_install(&l, 2, 3), 0);
    rk_expect_range(&l, 6, 7);
    repair_rest(&l);
    lw_release(&l);
}
END_TEST

/* No CRC covers the base offset, so the old batch 2 could pass for batch 3. */
START_TEST(install__a_replaced_batch_cannot_stand_in_for_the_rest_of_the_range)
{
    struct lw l;
    lw_init(&l, 1);
    l.options.keep_ranges = true;
    lw_create(&l, 0);
    for (int i = 0; i < 12; i++)
        ck_assert_int_eq(lw_append(&l, 1, 1, 10, 1000 + i), 0);
    lw_settle(&l);
    struct rk_place first = rk_place(&l, 2);
    struct rk_place second = rk_place(&l, 3);
    ck_assert_int_eq(sim_disk_flip_bit(sim_host_disk(l.host), first.path, first.position + 7, 0),
                     0);
    rk_flip(&l, &second, 63);
    ck_assert_int_eq(rk_find(&l, 0), 0);
    rk_expect_range(&l, 2, 4);
    ck_assert_int_eq(rk_install(&l, 2, 3), 0);
    rk_reopen(&l, LOG_WHOLE);
    rk_expect_range(&l, 3, 4);
    rk_check_reads(&l);
    repair_rest(&l);
    lw_release(&l);
}
END_TEST

/* ---- later parts of a range ---- */

enum { ROW = 12 };

/* One segment of equal batches with almost no index entries. */
static void start_row(struct lw *l, uint64_t seed, int records)
{
    lw_init(l, seed);
    l->options.keep_ranges = true;
    lw_create(l, 0);
    for (int i = 0; i < ROW; i++)
        ck_assert_int_eq(lw_append(l, 1, records, 10, 1000 + i), 0);
    lw_settle(l);
    lw_run(l, 2000);
}

static void zero_header(struct lw *l, size_t batch)
{
    struct rk_place place = rk_place(l, batch);
    rk_zero(l, &place, 61);
}

/* One bit for each batch that is in a range. */
static unsigned corrupt_batches(const struct lw *l)
{
    unsigned bits = 0;
    for (size_t i = 0; i < ROW; i++)
        bits |= (unsigned)log_range_at(l->log, l->batches[i].base_offset, NULL) << i;
    return bits;
}

/* Batches 2 to 8 are corrupt in random ways, and are installed in random order. */
START_TEST(install__any_part_of_a_range_stays_repaired)
{
    for (uint64_t seed = 0; seed < 300; seed++) {
        struct lw l;
        struct kb_prng prng;
        kb_prng_init(&prng, seed);
        start_row(&l, seed, 2);
        for (size_t batch = 2; batch < 9; batch++) {
            struct rk_place place = rk_place(&l, batch);
            uint64_t how = kb_prng_below(&prng, 3);
            if (how == 0)
                rk_zero(&l, &place, l.batches[batch].size);
            else
                rk_flip(&l, &place, how == 1 ? 63 : 8 + kb_prng_below(&prng, 53));
        }
        ck_assert_int_eq(rk_find(&l, 0), 0);
        for (unsigned corrupt = 0x1fc; corrupt != 0;) {
            size_t first = 2 + kb_prng_below(&prng, 7);
            size_t count = corrupt >> (first + 1) & kb_prng_below(&prng, 2) ? 2 : 1;
            if ((corrupt >> first & 1) == 0)
                continue;
            ck_assert_int_eq(rk_install(&l, first, first + count), 0);
            corrupt &= ~(((1U << count) - 1) << first);
            ck_assert_uint_eq(corrupt_batches(&l), corrupt);
            rk_check_reads(&l);
            if (seed % 2 == 0)
                rk_reopen(&l, LOG_WHOLE);
            else
                ck_assert_int_eq(rk_find(&l, seed % 4 == 1 ? LOG_FIND_SALVAGE : 0), 0);
            ck_assert_uint_eq(corrupt_batches(&l), corrupt);
            rk_check_reads(&l);
        }
        repair_rest(&l);
        lw_release(&l);
    }
}
END_TEST

/* Without its index, the new segment may hide the batch. It is then installed again. */
START_TEST(install__a_crash_in_the_middle_of_a_range_loses_nothing)
{
    bool crashed = true;
    for (uint64_t n = 1; crashed; n++) {
        struct lw l;
        start(&l, n);
        sim_env_crash_after(l.env, n, n % 3 != 0);
        (void)rk_install(&l, 23, 24);
        crashed = sim_env_is_down(l.env);
        rk_reopen(&l, LOG_WHOLE);
        rk_check_reads(&l);
        if (crashed && log_range_at(l.log, l.batches[23].base_offset, NULL)) {
            rk_expect_range(&l, 22, 25);
            ck_assert_int_eq(rk_install(&l, 23, 24), 0);
        }
        rk_expect_range(&l, 22, 23);
        rk_expect_range(&l, 24, 25);
        repair_rest(&l);
        lw_release(&l);
    }
}
END_TEST

/* The gaps of the source let a scan accept any gap, but the offsets beside them are still missing.
 */
START_TEST(install__the_rest_of_a_range_does_not_become_a_gap)
{
    for (int with_batch = 0; with_batch < 2; with_batch++) {
        struct lw l;
        start_row(&l, 1, 2);
        for (size_t batch = 2; batch < 11; batch++)
            if (batch != 9)
                zero_header(&l, batch);
        ck_assert_int_eq(rk_find(&l, 0), 0);
        int64_t from = l.batches[4].base_offset;
        ck_assert_int_eq(
            install_bytes(&l, l.batches[10].base_offset, l.batches[11].base_offset, NULL), 0);
        ck_assert_int_eq(
            install_bytes(&l, from, l.batches[7].base_offset, with_batch ? copy_of(&l, 5) : NULL),
            0);
        rk_reopen(&l, LOG_WHOLE);
        rk_expect_range(&l, 2, 4);
        ck_assert_uint_eq(corrupt_batches(&l) & 0x1ff, 0x18c);
        ck_assert_int_eq(first_offset_from(&l, from), from); /* an empty batch */
        ck_assert_int_eq(first_offset_from(&l, from + 1),
                         with_batch ? l.batches[5].base_offset : l.batches[7].base_offset - 1);
        lw_release(&l);
    }
}
END_TEST

START_TEST(install__gaps_hide_no_batch_between_two_corrupt_ones)
{
    struct lw l;
    start_row(&l, 1, 2);
    zero_header(&l, 5);
    ck_assert_int_eq(rk_find(&l, 0), 0);
    ck_assert_int_eq(install_bytes(&l, l.batches[5].base_offset, l.batches[6].base_offset, NULL),
                     0);
    zero_header(&l, 2);
    ck_assert_int_eq(rk_find(&l, 0), 0);
    ck_assert_int_eq(install_bytes(&l, l.batches[2].base_offset, l.batches[3].base_offset, NULL),
                     0);
    for (size_t slot = 2; slot <= 4; slot += 2) { /* batches 3 and 6 have moved there */
        struct rk_place place = rk_place(&l, slot);
        rk_flip(&l, &place, 65);
    }
    ck_assert_int_eq(rk_find(&l, 0), 0);
    rk_expect_range(&l, 2, 4);
    rk_expect_range(&l, 5, 7);
    ck_assert_int_eq(first_offset_from(&l, l.batches[4].base_offset), l.batches[4].base_offset);
    lw_release(&l);
}
END_TEST

START_TEST(install__keeps_hidden_batches_on_both_sides)
{
    struct lw l;
    start_row(&l, 1, 2);
    static const size_t zeroed[] = {2, 4, 5, 6, 8};
    for (size_t i = 0; i < 5; i++)
        zero_header(&l, zeroed[i]);
    ck_assert_int_eq(rk_find(&l, 0), 0);
    rk_expect_range(&l, 2, 9);
    ck_assert_int_eq(rk_install(&l, 5, 7), 0);
    ck_assert_int_eq(rk_find(&l, LOG_FIND_SALVAGE), 0);
    ck_assert_uint_eq(corrupt_batches(&l), 1 << 2 | 1 << 4 | 1 << 8);
    repair_rest(&l);
    lw_release(&l);
}
END_TEST

/* Batch 2 claims the offset of batch 3. Its bytes must stay whole, or it cannot be restored. */
START_TEST(install__leaves_a_restorable_batch_before_it)
{
    static struct log_loss loss = {.from = 2, .to = 3, .stray_dir = "/data/stray"};
    struct lw l;
    start_row(&l, 1, 1);
    struct rk_place first = rk_place(&l, 2);
    struct rk_place second = rk_place(&l, 3);
    ck_assert_int_eq(sim_disk_flip_bit(sim_host_disk(l.host), first.path, first.position + 7, 0),
                     0);
    rk_flip(&l, &second, 63);
    ck_assert_int_eq(rk_find(&l, 0), 0);
    ck_assert_int_eq(rk_install(&l, 3, 4), 0);
    rk_reopen(&l, LOG_WHOLE);
    log_range_accept_loss(l.log, &loss, lw_on_done, &l);
    ck_assert_int_eq(lw_wait_done(&l), 0);
    ck_assert(loss.restored);
    repair_rest(&l);
    lw_release(&l);
}
END_TEST

START_TEST(install__the_log_of_the_source_may_start_inside_a_batch)
{
    struct lw l;
    start(&l, 1);
    ck_assert_int_eq(
        install_bytes(&l, l.batches[23].last_offset, l.batches[24].base_offset, copy_of(&l, 23)),
        0);
    rk_expect_range(&l, 22, 23);
    repair_rest(&l);
    lw_release(&l);
}
END_TEST

/* ---- truncation and producer state ---- */

static void on_other(struct log *log, void *user, int result)
{
    ck_assert_int_eq(result, 0);
    *(bool *)user = true;
}

START_TEST(install__a_truncation_or_a_close_may_come_at_any_moment)
{
    for (int steps = 0; steps < 60; steps++) {
        struct lw l;
        bool done = false;
        start(&l, (uint64_t)steps);
        rk_install_start(&l, 22, 23);
        for (int i = 0; i < steps / 3 && !l.done; i++)
            (void)sim_world_step(l.world);
        if (steps % 3 == 0) {
            log_close(l.log, on_other, &done);
        } else {
            int64_t offset = l.batches[steps % 3 == 1 ? 24 : 10].base_offset;
            log_truncate_to(l.log, offset, on_other, &done);
            lw_model_cut(&l, offset);
        }
        ck_assert(sim_world_run_until_flag(l.world, &done, 60000));
        ck_assert(l.done || steps % 3 != 0);
        int r = lw_wait_done(&l);
        ck_assert_msg(r == 0 || r == -KB_EAGAIN || r == -KB_ECLOSED, "%s", kb_err_name(r));
        if (steps % 3 == 0)
            rk_reopen(&l, LOG_WHOLE);
        rk_check_reads(&l);
        repair_rest(&l);
        lw_release(&l);
    }
}
END_TEST

START_TEST(install__rebuilds_producer_state_that_lacked_the_range)
{
    struct lw l;
    struct kb_buf before = {0};
    struct kb_buf after = {0};
    rk_fill(&l, 1);
    log_producers_serialize(log_producers(l.log), &before);
    struct rk_place place = rk_place(&l, RK_BATCHES - 2);
    rk_flip(&l, &place, 62);
    rk_reopen(&l, LOG_WHOLE);
    ck_assert(log_producers_are_incomplete(l.log));
    lw_close(&l);
    lw_open(&l, true, l.batches[RK_BATCHES - 1].last_offset + 1);
    ck_assert_int_eq(rk_find(&l, 0), 0); /* the log rolls */
    rk_reopen(&l, LOG_WHOLE);
    ck_assert(log_producers_are_incomplete(l.log));
    ck_assert_int_eq(rk_install(&l, RK_BATCHES - 2, RK_BATCHES - 1), 0);
    ck_assert(!log_producers_are_incomplete(l.log));
    log_producers_serialize(log_producers(l.log), &after);
    ck_assert_uint_eq(after.size, before.size);
    ck_assert_mem_eq(after.data, before.data, before.size);
    kb_buf_release(&before);
    kb_buf_release(&after);
    lw_release(&l);
}
END_TEST

START_TEST(install__saves_the_snapshot_that_a_roll_skipped)
{
    struct lw l;
    rk_fill(&l, 1);
    struct rk_place place = rk_place(&l, RK_BATCHES - 2);
    rk_flip(&l, &place, 62);
    rk_reopen(&l, LOG_WHOLE);
    ck_assert_int_eq(rk_install(&l, RK_BATCHES - 2, RK_BATCHES - 1), 0);
    log_set_start_offset(l.log, log_end_offset(l.log));
    l.options.start_offset = log_start_offset(l.log); /* as the broker's checkpoint has it */
    lw_run(&l, 100);
    rk_reopen(&l, LOG_WHOLE);
    ck_assert_uint_eq(log_segment_count(l.log), 1);
    ck_assert_uint_eq(log_producers_count(log_producers(l.log)), 2);
    lw_release(&l);
}
END_TEST

/* Only the first batch has a producer. The log starts inside the range's first or second batch. */
START_TEST(install__across_the_log_start_keeps_earlier_producers)
{
    for (size_t last = 2; last <= 3; last++) {
        struct lw l;
        lw_init(&l, 1);
        l.options.keep_ranges = true;
        lw_create(&l, 0);
        for (int i = 0; i < 8; i++)
            ck_assert_int_eq(lw_append(&l, 1, 3, 10, i == 0 ? 1000 : 1002), 0);
        lw_settle(&l);
        lw_run(&l, 2000);
        for (size_t batch = 2; batch <= last; batch++) {
            struct rk_place place = rk_place(&l, batch);
            rk_flip(&l, &place, 62);
        }
        int64_t from = l.options.start_offset = l.batches[last].last_offset;
        rk_reopen(&l, LOG_WHOLE);
        ck_assert(log_producers_are_incomplete(l.log));
        ck_assert_int_eq(install_bytes(&l, from, from + 1, copy_of(&l, last)), 0);
        ck_assert_uint_eq(log_producers_count(log_producers(l.log)), 1);
        rk_reopen(&l, LOG_WHOLE);
        ck_assert(!log_has_ranges(l.log));
        ck_assert_uint_eq(log_producers_count(log_producers(l.log)), 1);
        lw_release(&l);
    }
}
END_TEST

UNIT_MAIN("log_install", install__any_part_of_a_range_stays_repaired,
          install__a_crash_in_the_middle_of_a_range_loses_nothing,
          install__the_rest_of_a_range_does_not_become_a_gap,
          install__gaps_hide_no_batch_between_two_corrupt_ones,
          install__keeps_hidden_batches_on_both_sides, install__leaves_a_restorable_batch_before_it,
          install__the_log_of_the_source_may_start_inside_a_batch,
          install__saves_the_snapshot_that_a_roll_skipped,
          install__a_crash_at_any_call_leaves_the_old_or_the_new_segment,
          spool__a_crash_at_any_call_leaves_the_old_or_the_new_segment,
          install__a_full_disk_changes_nothing, install__a_failed_write_or_sync_fails_the_log,
          install__refuses_batches_of_another_history,
          install__takes_the_gaps_of_a_compacted_source,
          install__a_range_may_begin_below_the_log_start,
          install__keeps_intact_batches_that_the_range_hid,
          install__a_replaced_batch_cannot_stand_in_for_the_rest_of_the_range,
          install__a_truncation_or_a_close_may_come_at_any_moment,
          install__rebuilds_producer_state_that_lacked_the_range,
          install__across_the_log_start_keeps_earlier_producers)
