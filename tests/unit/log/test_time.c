/* A lookup by time gives what a plain search does, whatever its index files say. */
#include <string.h>

#include "proto/base/prng.h"
#include "replication/log/format/index.h"
#include "tests/unit/log/log_world.h"
#include "tests/unit/unit.h"

static void start(struct lw *l, uint32_t segment_bytes)
{
    lw_init(l, 11);
    l->options.config.segment_bytes = segment_bytes;
    l->options.config.index_interval_bytes = 200;
    lw_create(l, 0);
}

struct asking {
    bool done;
    int result;
};

static void time_done(struct log_time_query *q, int result)
{
    struct asking *a = q->user;
    a->done = true;
    a->result = result;
}

static struct log_time_offset ask(struct lw *l, int64_t timestamp, int64_t bound)
{
    struct asking a = {false, 0};
    struct log_time_query q = {
        .timestamp = timestamp, .bound_offset = bound, .done = time_done, .user = &a};
    log_offset_for_time(l->log, &q);
    ck_assert(!a.done);
    ck_assert(sim_world_run_until_flag(l->world, &a.done, 10000));
    ck_assert_int_eq(a.result, 0);
    return q.found;
}

/* Records of the model: batch timestamps rise by 1 per record up to max_timestamp. */
static struct log_time_offset plain_time(struct lw *l, int64_t timestamp, int64_t bound)
{
    struct log_time_offset best = {-1, -1, -1};
    for (size_t i = 0; i < l->batch_count; i++) {
        const struct lw_batch *b = &l->batches[i];
        for (int64_t o = b->base_offset; o <= b->last_offset && o < bound; o++) {
            int64_t t = b->max_timestamp - (b->last_offset - o);
            if (o < log_start_offset(l->log))
                continue;
            if (timestamp == LOG_TIME_MAX ? t > best.timestamp : t >= timestamp) {
                best = (struct log_time_offset){t, o, b->epoch};
                if (timestamp != LOG_TIME_MAX)
                    return best;
            }
        }
    }
    return best;
}

static void check_time(struct lw *l, int64_t timestamp, int64_t bound)
{
    struct log_time_offset a = ask(l, timestamp, bound);
    struct log_time_offset b = plain_time(l, timestamp, bound);
    ck_assert_int_eq(a.offset, b.offset);
    ck_assert_int_eq(a.timestamp, b.timestamp);
    ck_assert_int_eq(a.leader_epoch, b.leader_epoch);
}

START_TEST(offset_for_time__agrees_with_a_plain_search)
{
    struct lw l;
    start(&l, 1200);
    struct kb_prng p;
    kb_prng_init(&p, 4);
    check_time(&l, 5, 100);
    check_time(&l, LOG_TIME_MAX, 100);
    int64_t timestamp = 1000;
    for (int i = 0; i < 60; i++) {
        timestamp += (int64_t)kb_prng_below(&p, 40) - 12; /* producers' clocks go back, too */
        ck_assert_int_eq(lw_append(&l, i / 20, 1 + i % 4, 50, timestamp), 0);
    }
    lw_settle(&l);
    for (int round = 0; round < 2; round++) {
        int64_t end = log_end_offset(l.log);
        for (int64_t t = 950; t < timestamp + 60; t += 17)
            check_time(&l, t, end);
        for (int64_t bound = 0; bound <= end; bound += 5) {
            check_time(&l, 1150, bound);
            check_time(&l, LOG_TIME_MAX, bound);
        }
        if (round == 0) {
            lw_kill(&l);
            lw_open(&l, false, end);
        }
        log_set_start_offset(l.log, 20);
    }
    ck_assert_int_eq(lw_append(&l, 3, 1, 50, INT64_MAX), 0); /* none is larger by one */
    ck_assert_int_eq(lw_append(&l, 3, 1, 50, timestamp), 0);
    lw_settle(&l);
    check_time(&l, LOG_TIME_MAX, log_end_offset(l.log));
    lw_release(&l);
}
END_TEST

static struct kb_buf read_file(struct lw *l, const char *path)
{
    struct kb_buf b = {0};
    ck_assert_int_eq(sim_disk_read(sim_host_disk(l->host), path, &b), 0);
    return b;
}

/* Start cleanly with one bit turned; afterwards the file is as before, whoever repaired it. */
static void look_with_turned_bit(struct lw *l, const char *path, uint64_t position, unsigned bit)
{
    struct sim_disk *disk = sim_host_disk(l->host);
    struct kb_buf before = read_file(l, path);
    ck_assert_int_eq(sim_disk_flip_bit(disk, path, position, bit), 0);
    int64_t end = l->batches[l->batch_count - 1].last_offset + 1;
    lw_open(l, true, end);
    ck_assert_int_eq(log_end_offset(l->log), end);
    for (int64_t t = 990; t < 2900; t += 43)
        check_time(l, t, end);
    check_time(l, LOG_TIME_MAX, end);
    lw_close(l);
    struct kb_buf after = read_file(l, path);
    ck_assert_uint_eq(after.size, before.size);
    if (memcmp(after.data, before.data, after.size) != 0)
        ck_assert_int_eq(sim_disk_flip_bit(disk, path, position, bit), 0);
    kb_buf_release(&before);
    kb_buf_release(&after);
}

START_TEST(time_index__turned_bits_change_no_answer)
{
    static const char *const paths[] = {LW_DIR "/00000000000000000000.timeindex",
                                        LW_DIR "/00000000000000000000.index"};
    struct lw l;
    start(&l, 3000);
    for (int i = 0; i < 40; i++) /* clocks that go back, too */
        ck_assert_int_eq(lw_append(&l, 0, 1 + i % 3, 60, 1023 + 45L * i - i % 4 * 50L), 0);
    lw_settle(&l);
    ck_assert_uint_gt(log_segment_count(l.log), 1);
    lw_close(&l);
    for (size_t f = 0; f < 2; f++) {
        struct kb_buf whole = read_file(&l, paths[f]);
        uint64_t bits = whole.size * 8;
        ck_assert_uint_gt(bits, 200);
        for (uint64_t i = 0; i < bits; i++)
            look_with_turned_bit(&l, paths[f], i / 8, i % 8);
        kb_buf_release(&whole);
    }
    lw_release(&l);
}
END_TEST

START_TEST(time_index__is_not_confirmed_by_a_later_batch_with_its_timestamp)
{
    static const char path[] = LW_DIR "/00000000000000000000.timeindex";
    struct lw l;
    lw_init(&l, 11);
    l.options.config.segment_bytes = 4500;
    l.options.config.index_interval_bytes = 1000;
    lw_create(&l, 0);
    for (int i = 0; i < 40; i++)
        ck_assert_int_eq(lw_append(&l, 0, 1, 60,
                                   i < 12   ? 1000
                                   : i < 14 ? 1033
                                            : 1076 + 43L * (i / 20)),
                         0);
    lw_settle(&l);
    ck_assert_uint_gt(log_segment_count(l.log), 1);
    lw_close(&l);
    struct kb_buf index = read_file(&l, path);
    ck_assert_uint_gt(index.size, (size_t)2 * LOG_INDEX_TIME_SIZE);
    ck_assert_uint_eq(kb_get_be32(index.data + LOG_INDEX_TIME_SIZE + 8), 14);
    look_with_turned_bit(&l, path, (2 * LOG_INDEX_TIME_SIZE) - 1, 0);
    kb_buf_release(&index);
    lw_release(&l);
}
END_TEST

/* What a start could not write for want of space is no index of the next one (seed 85848). */
START_TEST(time_index__made_on_a_full_disk_is_not_believed)
{
    struct lw l;
    start(&l, 1200);
    l.options.config.index_interval_bytes = 4096; /* offset indexes stay empty */
    for (int i = 0; i < 30; i++)
        ck_assert_int_eq(lw_append(&l, i / 8, 1 + i % 3, 60, 1000 + 10L * i), 0);
    lw_settle(&l);
    lw_run(&l, 5000); /* the epoch file follows */
    ck_assert_uint_gt(log_segment_count(l.log), 2);
    int64_t end = log_end_offset(l.log);
    lw_kill(&l);
    sim_disk_settings(sim_host_disk(l.host))->capacity_bytes = 1;
    lw_open(&l, false, 1);
    ck_assert_int_eq(log_end_offset(l.log), end);
    lw_kill(&l);
    sim_disk_settings(sim_host_disk(l.host))->capacity_bytes = 0;
    lw_open(&l, false, end);
    for (int64_t t = 900; t < 1400; t += 31)
        check_time(&l, t, end);
    lw_release(&l);
}
END_TEST

UNIT_MAIN("log_time", offset_for_time__agrees_with_a_plain_search,
          time_index__turned_bits_change_no_answer,
          time_index__is_not_confirmed_by_a_later_batch_with_its_timestamp,
          time_index__made_on_a_full_disk_is_not_believed)
