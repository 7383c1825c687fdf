#include "tests/unit/log/range_kit.h"

#include <check.h>
#include <stdio.h>
#include <string.h>

#include "proto/base/err.h"

void rk_fill(struct lw *l, uint64_t seed)
{
    lw_init(l, seed);
    l->options.keep_ranges = true;
    l->options.config.segment_bytes = 2500;
    l->options.config.index_interval_bytes = 200;
    lw_create(l, 0);
    for (int i = 0; i < RK_BATCHES; i++)
        ck_assert_int_eq(lw_append(l, 1 + i / 20, 1 + i % 3, (size_t)(i * 7) % 90, 1000 + 10 * i),
                         0);
    lw_settle(l);
    lw_run(l, 2000); /* the epochs are in their file */
    ck_assert_int_lt(rk_place(l, RK_BATCHES - 1).segment_base,
                     l->batches[RK_BATCHES - 4].base_offset);
}

struct rk_place rk_place(const struct lw *l, size_t batch)
{
    struct rk_place place = {0};
    for (size_t i = 0; i < log_segment_count(l->log); i++)
        if (log_segment_info(l->log, i).base_offset <= l->batches[batch].base_offset)
            place.segment_base = log_segment_info(l->log, i).base_offset;
    for (size_t i = 0; i < batch; i++)
        if (l->batches[i].base_offset >= place.segment_base)
            place.position += l->batches[i].size;
    (void)snprintf(place.path, sizeof(place.path), LW_DIR "/%020lld.log",
                   (long long)place.segment_base);
    return place;
}

void rk_flip(struct lw *l, const struct rk_place *place, size_t byte)
{
    ck_assert_int_eq(
        sim_disk_flip_bit(sim_host_disk(l->host), place->path, place->position + byte, byte % 8),
        0);
}

void rk_zero(struct lw *l, const struct rk_place *place, size_t size)
{
    struct kb_buf bytes = {0};
    ck_assert_int_eq(sim_disk_read(sim_host_disk(l->host), place->path, &bytes), 0);
    ck_assert_uint_le(place->position + size, bytes.size);
    for (size_t at = place->position; at < place->position + size; at++)
        for (unsigned bit = 0; bit < 8; bit++)
            if ((bytes.data[at] >> bit & 1) != 0)
                (void)sim_disk_flip_bit(sim_host_disk(l->host), place->path, at, bit);
    kb_buf_release(&bytes);
}

int rk_find(struct lw *l, uint32_t flags)
{
    l->done = false;
    log_ranges_find(l->log, 0, INT64_MAX, flags, lw_on_done, l);
    int r = lw_wait_done(l);
    lw_run(l, 100); /* the marker file is written */
    return r;
}

void rk_install_start(struct lw *l, size_t first, size_t end)
{
    const struct lw_batch *a = &l->batches[first];
    const struct lw_batch *z = &l->batches[end - 1];
    size_t size = z->position + z->size - a->position;
    struct kb_block *block = kb_block_copy(l->bytes.data + a->position, size);
    l->done = false;
    log_range_install(l->log, a->base_offset, z->last_offset + 1, block, 0, size, lw_on_done, l);
    (void)kb_block_unref(block);
}

int rk_install(struct lw *l, size_t first, size_t end)
{
    rk_install_start(l, first, end);
    int r = lw_wait_done(l);
    lw_run(l, 100); /* producer state is rebuilt */
    return r;
}

void rk_reopen(struct lw *l, enum log_state state)
{
    int64_t end = l->batches[l->batch_count - 1].last_offset + 1;
    if (!sim_env_is_down(l->env))
        sim_env_power_cut(l->env);
    lw_restart(l);
    lw_open(l, false, end);
    ck_assert_int_eq(l->open_result, 0);
    ck_assert_int_eq(l->found.state, state);
    ck_assert_int_eq(l->found.end_offset, end);
    for (size_t i = 0; i < l->batch_count; i++)
        if (l->batches[i].base_offset >= l->found.start_offset)
            ck_assert_int_eq(log_epoch_at(l->log, l->batches[i].base_offset), l->batches[i].epoch);
}

size_t rk_range_count(const struct lw *l)
{
    struct log_range range = {0};
    size_t count = 0;
    while (log_range_next(l->log, range.to, &range))
        count++;
    return count;
}

void rk_expect_range(const struct lw *l, size_t first, size_t end)
{
    struct log_range range;
    ck_assert_msg(log_range_at(l->log, l->batches[first].base_offset, &range), "batch %zu", first);
    ck_assert_int_eq(range.from, l->batches[first].base_offset);
    ck_assert_int_eq(range.to, l->batches[end - 1].last_offset + 1);
}

void rk_check_reads(struct lw *l)
{
    int64_t end = log_end_offset(l->log);
    for (int64_t offset = log_start_offset(l->log); offset < end;) {
        struct log_range range = {.from = end, .to = end};
        struct log_read r;
        (void)log_range_next(l->log, offset, &range);
        if (offset < range.from) {
            lw_check_read(l, offset, range.from, 1 << 20);
            ck_assert_int_eq(lw_read(l, &r, range.from - 1, end, 1 << 20, true), LOG_READ_OK);
            ck_assert_int_eq(r.next_offset, range.from);
            kb_chain_release(&r.records);
        }
        for (offset = range.from; offset < range.to; offset++)
            ck_assert_int_eq(lw_read(l, &r, offset, end, 1 << 20, true), -KB_ECORRUPT);
    }
}
