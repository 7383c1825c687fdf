/* The log of a mirror's leader: gaps, huge offsets, bad input, crashes, corruption and the seal. */
#include "proto/base/err.h"
#include "proto/base/prng.h"
#include "replication/log/compact/compact.h"
#include "replication/log/format/mirrored.h"
#include "replication/log/format/scan.h"
#include "replication/log/mirror.h"
#include "replication/log/recover.h"
#include "tests/unit/log/compact_run.h"
#include "tests/unit/log/log_world.h"
#include "tests/unit/log/mirror_kit.h"
#include "tests/unit/unit.h"

#define BILLION INT64_C(1000000000)
enum { PRODUCERS = 3, SEGMENTS_MAX = 64 };

static struct lw l;
static struct mk_source source;
static int32_t epoch;
static int64_t first_dirty;

static void lead(void)
{
    log_epoch_assign(l.log, ++epoch);
}

static void start(uint64_t seed)
{
    epoch = 0;
    first_dirty = 0;
    lw_init(&l, seed);
    l.options.config.segment_bytes = 2000;
    lw_create(&l, 0);
    lead();
}

static void finish(void)
{
    lw_kill(&l);
    lw_release(&l);
    mk_release(&source);
}

static void restart(bool clean, enum sim_crash_mode mode)
{
    int64_t mark = log_durable_mark(l.log);
    int64_t durable = log_durable_offset(l.log);
    if (clean)
        lw_close(&l);
    else
        lw_power_cut(&l, mode);
    lw_open(&l, clean, mark);
    ck_assert_int_eq(l.open_result, 0);
    ck_assert_int_ne(l.found.state, LOG_DAMAGED);
    ck_assert_int_ge(log_end_offset(l.log), durable);
    lead();
}

/* Takes the input's block. Gives up after so many events of the world. */
static struct log_mirror_append append_for(struct log_mirror_input in, uint64_t events)
{
    struct log_mirror_append a;
    in.leader_epoch = epoch;
    in.size = in.size == 0 && in.block != NULL ? in.block->size : in.size;
    log_mirror_append_init(&a, l.log, &in);
    (void)kb_block_unref(in.block);
    int r = 0;
    while ((r = log_mirror_append_run(&a, l.log)) == LOG_APPEND_BUSY && events-- > 0)
        ck_assert(sim_world_step(l.world));
    ck_assert(r == LOG_APPEND_OK || r == LOG_APPEND_BUSY);
    log_mirror_append_release(&a);
    return a;
}

static struct log_mirror_append append(struct log_mirror_input in)
{
    struct log_mirror_append a = append_for(in, UINT64_MAX);
    lw_settle(&l);
    return a;
}

static struct log_mirror_input fetch(size_t batches)
{
    return (struct log_mirror_input){.block = mk_fetch(&source, log_end_offset(l.log), batches)};
}

static void copy_all(void)
{
    ck_assert_int_eq(append(fetch(SIZE_MAX)).verdict, LOG_MIRROR_GOOD);
    ck_assert_int_eq(log_end_offset(l.log), source.end_offset);
}

static void expect_copy(void)
{
    lw_settle(&l);
    for (int64_t offset = log_start_offset(l.log); offset < log_end_offset(l.log);) {
        struct log_read r;
        ck_assert_int_eq(lw_read(&l, &r, offset, INT64_MAX, 700, true), LOG_READ_OK);
        ck_assert_uint_eq(r.records.count, 1);
        const struct kb_slice *s = &r.records.slices[0];
        mk_expect_copy(&source, s->block->data + s->position, s->size, &offset);
        kb_chain_release(&r.records);
    }
}

/* The batch that holds this offset, or the next. The caller releases r->records. */
static struct kw_batch read_batch(int64_t offset, struct log_read *r)
{
    struct kw_batch b;
    ck_assert_int_eq(lw_read(&l, r, offset, INT64_MAX, 1, true), LOG_READ_OK);
    const struct kb_slice *s = &r->records.slices[0];
    ck_assert_int_eq(kw_batch_parse(s->block->data + s->position, s->size, &b), KW_BATCH_WHOLE);
    ck_assert(kw_batch_crc_ok(&b));
    return b;
}

static void add(enum mk_kind kind, int64_t producer_id, int64_t gap)
{
    mk_add(&source,
           (struct mk_batch){.kind = kind, .producer_id = producer_id, .gap = gap, .records = 2});
}

static void roll(void)
{
    log_roll(l.log, lw_on_done, &l);
    ck_assert_int_eq(lw_wait_done(&l), 0);
}

static void truncate_to(int64_t offset)
{
    log_truncate_to(l.log, offset, lw_on_done, &l);
    ck_assert_int_eq(lw_wait_done(&l), 0);
    lead();
}

static void seal(void)
{
    int r = 0;
    while ((r = log_mirror_seal(l.log, epoch)) == LOG_APPEND_BUSY)
        lw_run(&l, 1);
    ck_assert_int_eq(r, LOG_APPEND_OK);
    lw_settle(&l);
}

static size_t producers(void)
{
    return log_producers_count(log_producers(l.log));
}

static int64_t last_stable(void)
{
    return log_last_stable_offset(l.log, log_end_offset(l.log));
}

/* ---- appends ---- */

START_TEST(append__without_gaps_changes_only_the_leader_epoch)
{
    struct log_read r;
    start(1);
    source.end_offset = 5 * BILLION;
    mk_add(&source, (struct mk_batch){.producer_id = 4, .sequence = 99, .records = 3});
    mk_add(&source, (struct mk_batch){.producer_id = -1, .attributes = KW_BATCH_APPEND_TIME});
    mk_add(&source, (struct mk_batch){.producer_id = -1, .codec = KW_CODEC_GZIP, .records = 9});
    mk_add(&source, (struct mk_batch){.producer_id = 4, .value_bytes = 5000}); /* above a segment */
    mk_add(&source, (struct mk_batch){.producer_id = -1, .attributes = KW_BATCH_HORIZON});
    struct log_mirror_input in = fetch(SIZE_MAX);
    in.deleted_below = 5 * BILLION + 1; /* inside the first batch */
    struct log_mirror_append a = append(in);
    ck_assert_uint_eq(a.bytes, source.bytes.size);
    ck_assert_uint_eq(a.records, 15);
    ck_assert_int_eq(log_gaps_below(l.log), 0);
    restart(false, SIM_CRASH_DROP);
    for (size_t i = 0; i < source.count; i++) {
        struct kw_batch b = read_batch(source.batches[i].base_offset, &r);
        ck_assert_int_eq(b.base_offset, source.batches[i].base_offset);
        ck_assert_int_eq(b.leader_epoch, 1);
        ck_assert_mem_eq(b.data + 16, source.bytes.data + source.batches[i].position + 16,
                         b.size - 16);
        kb_chain_release(&r.records);
    }
    finish();
}
END_TEST

START_TEST(append__moves_an_empty_log_and_holds_no_records_on_the_way)
{
    start(1);
    (void)append((struct log_mirror_input){.deleted_below = 5 * BILLION});
    restart(false, SIM_CRASH_DROP);
    ck_assert_int_eq(log_end_offset(l.log), 5 * BILLION);
    ck_assert(!log_mirror_holds_records(l.log));
    seal();
    ck_assert_int_eq(log_end_offset(l.log), 5 * BILLION);
    source.end_offset = 5 * BILLION;
    add(MK_DATA, -1, 0);
    struct log_mirror_input in = fetch(1);
    in.empty_until = 8 * BILLION;
    (void)append(in);
    ck_assert_int_eq(log_end_offset(l.log), 8 * BILLION);
    ck_assert(log_mirror_holds_records(l.log));
    expect_copy();
    finish();
}
END_TEST

START_TEST(append__drops_the_records_below_the_log_end)
{
    static const int codecs[] = {KW_CODEC_NONE, KW_CODEC_ZSTD};
    for (size_t i = 0; i < 2; i++) {
        struct log_read r;
        struct kw_records *it = NULL;
        struct kw_record record;
        start(1);
        add(MK_DATA, -1, 0);
        mk_add(&source, (struct mk_batch){.producer_id = 1,
                                          .sequence = INT32_MAX,
                                          .records = 5,
                                          .value_bytes = 1,
                                          .codec = codecs[i]});
        add(MK_DATA, -1, 3);
        (void)append((struct log_mirror_input){.deleted_below = 4});
        struct log_mirror_input in = {.block = mk_fetch(&source, 0, SIZE_MAX)};
        ck_assert_uint_eq(append(in).records, 5);
        ck_assert_int_eq(log_end_offset(l.log), 12);
        struct kw_batch b = read_batch(4, &r);
        ck_assert_int_eq(b.base_offset, 4);
        ck_assert_int_eq(b.base_sequence, 1);
        ck_assert_int_eq(kw_records_open(&b, 1000, &it), 0);
        for (int64_t offset = 4; offset < 7; offset++) {
            ck_assert_int_eq(kw_records_next(it, &record), 1);
            ck_assert_int_eq(record.offset, offset);
            ck_assert_int_eq(record.timestamp, MK_TIMESTAMP + offset);
            ck_assert_int_eq(record.value.data[0], offset);
        }
        ck_assert_int_eq(kw_records_next(it, &record), 0);
        (void)kw_records_close(it);
        kb_chain_release(&r.records);
        finish();
    }
}
END_TEST

START_TEST(append__stops_before_a_bad_batch)
{
    static const struct {
        size_t batch, byte;
        uint8_t value;
        enum log_mirror_verdict verdict;
        int64_t end;
    } cases[] = {
        {1, 62, 0xff, LOG_MIRROR_CORRUPT, 2}, /* under the CRC */
        {1, 8, 0x80, LOG_MIRROR_CORRUPT, 2},  /* a negative length */
        {0, 9, 0x01, LOG_MIRROR_CORRUPT, 0},  /* the first batch seems partial */
        {1, 7, 1, LOG_MIRROR_CORRUPT, 2},     /* overlaps the first batch */
        {1, 7, 9, LOG_MIRROR_CORRUPT, 2},     /* the third contradicts its gap */
        {2, 6, 1, LOG_MIRROR_CORRUPT, 4},     /* above the source's high watermark */
        {1, 16, 1, LOG_MIRROR_OLD_FORMAT, 2}, /* the magic byte */
        {0, 16, 0, LOG_MIRROR_OLD_FORMAT, 0}, /* likewise */
        {2, 16, 3, LOG_MIRROR_CORRUPT, 4},    /* likewise */
        {2, 11, 0xff, LOG_MIRROR_GOOD, 4},    /* a partial last batch */
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        start(1);
        for (int k = 0; k < 3; k++)
            add(MK_DATA, -1, 0);
        struct log_mirror_input in = fetch(3);
        in.empty_until = in.source_end = 100;
        in.block->data[source.batches[cases[i].batch].position + cases[i].byte] = cases[i].value;
        struct log_mirror_append a = append(in);
        ck_assert_msg(a.verdict == cases[i].verdict, "case %zu: verdict %d", i, (int)a.verdict);
        ck_assert_int_eq(a.bad_offset, a.verdict == LOG_MIRROR_GOOD ? -1 : cases[i].end);
        ck_assert_int_eq(log_end_offset(l.log), cases[i].end);
        copy_all();
        expect_copy();
        finish();
    }
}
END_TEST

START_TEST(append__refuses_a_gap_above_the_limit)
{
    start(1);
    struct log_mirror_input in = {.deleted_below = LOG_MIRROR_GAP_MAX + 1};
    ck_assert_int_eq(append(in).verdict, LOG_MIRROR_TOO_LARGE);
    add(MK_DATA, -1, 0);
    add(MK_DATA, -1, INT64_MAX - 10);
    ck_assert_int_eq(append(fetch(2)).verdict, LOG_MIRROR_TOO_LARGE);
    ck_assert_int_eq(log_end_offset(l.log), 2);
    finish();
}
END_TEST

/* Kafka stores whatever a producer puts into unused attribute bits. */
START_TEST(append__accepts_foreign_bits_where_the_digit_lies)
{
    start(1);
    mk_add(&source, (struct mk_batch){.producer_id = -1, .attributes = LOG_DIGIT_MASK});
    copy_all();
    expect_copy();
    finish();
}
END_TEST

/* Otherwise a former leader's uncommitted batch at offset 2 would pass for part of this log. */
START_TEST(append__an_epoch_that_begins_with_a_gap_survives_a_crash)
{
    start(1);
    add(MK_DATA, -1, 0);
    add(MK_DATA, -1, 1);
    copy_all();
    lw_run(&l, 2000);
    lead();
    add(MK_DATA, -1, 10);
    copy_all();
    restart(false, SIM_CRASH_DROP);
    ck_assert_int_eq(log_end_offset(l.log), 17);
    ck_assert_int_eq(log_epoch_end_offset(l.log, 1).end_offset, 5);
    finish();
}
END_TEST

/* ---- against a model ---- */

static void grow(struct kb_prng *prng)
{
    static const enum mk_kind kinds[] = {MK_DATA,          MK_EMPTY,  MK_TRANSACTIONAL,
                                         MK_TRANSACTIONAL, MK_COMMIT, MK_ABORT};
    static const int64_t gaps[] = {0, 0, 0, 0, 1, 7, 20000, INT32_MAX - 2, 3 * BILLION};
    for (uint64_t i = kb_prng_below(prng, 8); i > 0; i--) {
        uint64_t gap = kb_prng_below(prng, kb_prng_below(prng, 4) == 0 ? 9 : 6);
        mk_add(&source, (struct mk_batch){.kind = kinds[kb_prng_below(prng, 6)],
                                          .gap = gaps[gap],
                                          .producer_id = (int64_t)kb_prng_below(prng, PRODUCERS),
                                          .producer_epoch = (int16_t)kb_prng_below(prng, 3),
                                          .sequence = (int32_t)kb_prng_below(prng, 100),
                                          .records = (int32_t)kb_prng_below(prng, 4),
                                          .value_bytes = (size_t)kb_prng_below(prng, 100)});
    }
}

/* As a consumer sees them: by producer id alone, whatever epochs and sequences say. */
static void expect_transactions(void)
{
    const struct log_aborted *aborted = log_aborted(l.log);
    int64_t stable = log_end_offset(l.log);
    int64_t open[PRODUCERS] = {-1, -1, -1};
    size_t count = 0;
    for (size_t i = 0; i < mk_find(&source, log_end_offset(l.log)); i++) {
        const struct mk_batch *b = &source.batches[i];
        if (b->kind == MK_TRANSACTIONAL && open[b->producer_id] < 0)
            open[b->producer_id] = b->base_offset;
        if (b->kind == MK_ABORT && open[b->producer_id] >= 0) {
            ck_assert_uint_lt(count, aborted->count);
            ck_assert_int_eq(aborted->entries[count].first_offset, open[b->producer_id]);
            ck_assert_int_eq(aborted->entries[count++].marker_offset, b->base_offset);
        }
        if (b->kind == MK_ABORT || b->kind == MK_COMMIT)
            open[b->producer_id] = -1;
    }
    for (size_t i = 0; i < PRODUCERS; i++)
        stable = open[i] >= 0 && open[i] < stable ? open[i] : stable;
    ck_assert_uint_eq(aborted->count, count);
    ck_assert_int_eq(last_stable(), stable);
}

static void on_scrubbed(struct log_scrub *s, int result)
{
    lw_on_done(l.log, &l, result);
}

/* 0, or the error that the scrub met. */
static int scrub(void)
{
    struct log_scrub s = {.max_bytes = 1000, .done = on_scrubbed};
    int r = LOG_SCRUB_OK;
    while (r == LOG_SCRUB_OK) {
        r = log_scrub(l.log, &s);
        r = r == LOG_SCRUB_PENDING ? lw_wait_done(&l) : r;
    }
    return r == LOG_SCRUB_END ? 0 : r;
}

START_TEST(copy__stays_a_prefix_of_its_source_through_crashes)
{
    static const enum sim_crash_mode modes[] = {SIM_CRASH_DROP, SIM_CRASH_SEEDED};
    const char *wanted = getenv("KVORUM_SEEDS");
    uint64_t seeds = wanted != NULL ? strtoull(wanted, NULL, 10) : 20;
    for (uint64_t seed = 1; seed <= seeds; seed++) {
        struct kb_prng prng;
        kb_prng_init(&prng, seed);
        start(seed);
        for (int round = 0; round < 25; round++) {
            uint64_t choice = kb_prng_below(&prng, 6);
            grow(&prng);
            (void)append_for(fetch(1 + kb_prng_below(&prng, 12)), kb_prng_below(&prng, 60));
            if (choice < 3) {
                restart(choice == 2, modes[choice % 2]);
            } else if (choice == 3 && source.count > 3) {
                lw_run(&l, 100);
                truncate_to(source.batches[source.count - 3].base_offset - 1); /* often in a gap */
            }
            expect_copy();
            expect_transactions();
        }
        copy_all();
        roll();
        ck_assert_int_eq(scrub(), 0);
        finish();
    }
}
END_TEST

START_TEST(scrub__finds_every_flipped_bit_of_a_base_offset_next_to_a_gap)
{
    start(1);
    for (int i = 0; i < 6; i++) {
        add(MK_DATA, -1, i < 2 || i == 4 ? 0 : 300);
        copy_all();
    }
    roll();
    lw_run(&l, 2000);
    ck_assert_int_eq(scrub(), 0);
    for (size_t i = 0; i < source.count; i++) {
        size_t first = i < 2 ? 0 : 2; /* the first gap begins a segment */
        char *path = log_segment_path(LW_DIR, i < 2 ? 0 : 4, ".log");
        uint64_t position = source.batches[i].position - source.batches[first].position;
        for (unsigned bit = 0; bit < 64; bit++) {
            struct sim_disk *disk = sim_host_disk(l.host);
            ck_assert_int_eq(sim_disk_flip_bit(disk, path, position + bit / 8, bit % 8), 0);
            ck_assert_int_eq(scrub(), -KB_ECORRUPT);
            ck_assert_int_eq(sim_disk_flip_bit(disk, path, position + bit / 8, bit % 8), 0);
        }
        (void)kb_free(path);
    }
    finish();
}
END_TEST

/* ---- the seal ---- */

/* Producer 0 has an open transaction at offset 2, and producer 1 a sequence that ends at 1. */
static void copy_producers(void)
{
    add(MK_DATA, 1, 0);
    mk_add(&source, (struct mk_batch){.kind = MK_TRANSACTIONAL, .producer_epoch = 9});
    add(MK_TRANSACTIONAL, 2, 0);
    add(MK_COMMIT, 2, 0);
    copy_all();
}

static void expect_sealed(void)
{
    const struct log_producer_batch data = {.producer_id = 1, .last_offset_delta = 1};
    const struct log_producer_batch marker = {
        .producer_id = 2, .control = true, .marker = LOG_MARKER_COMMIT};
    struct log_producers_original original;
    ck_assert_int_eq(log_end_offset(l.log), 8);
    ck_assert_int_eq(last_stable(), 8);
    ck_assert_uint_eq(log_aborted(l.log)->count, 1);
    ck_assert_int_eq(log_aborted(l.log)->entries[0].first_offset, 2);
    ck_assert_uint_eq(producers(), 0);
    ck_assert_int_eq(log_producers_check(log_producers(l.log), &data, NULL, &original),
                     LOG_PRODUCERS_OK);
    ck_assert_int_eq(log_producers_check(log_producers(l.log), &marker, NULL, &original),
                     LOG_PRODUCERS_OK);
}

START_TEST(seal__clears_producers_once_and_for_every_restart)
{
    start(1);
    copy_producers();
    for (int i = 0; i < 5; i++) {
        seal();
        expect_sealed();
        if (i == 2)
            roll();
        restart(i % 2 == 1, SIM_CRASH_DROP);
        expect_sealed();
    }
    finish();
}
END_TEST

START_TEST(seal__is_undone_by_a_truncation)
{
    start(1);
    copy_producers();
    lead();
    int32_t seal_epoch = epoch;
    ck_assert(log_mirror_lacks_seal(l.log, seal_epoch));
    seal();
    ck_assert(!log_mirror_lacks_seal(l.log, seal_epoch));
    for (int64_t end = 7; end >= 6; end--) { /* with the abort marker, and without */
        truncate_to(end);
        ck_assert_uint_eq(producers(), 3);
        ck_assert_int_eq(last_stable(), end == 7 ? 7 : 2);
        ck_assert(log_mirror_lacks_seal(l.log, seal_epoch));
        seal();
        expect_sealed();
    }
    source.end_offset = 8;
    add(MK_TRANSACTIONAL, 0, 0);
    add(MK_ABORT, 0, 0);
    copy_all();
    ck_assert(!log_mirror_lacks_seal(l.log, seal_epoch));
    finish();
}
END_TEST

START_TEST(seal__is_left_out_only_if_no_replica_can_know_a_producer)
{
    for (int kind = 0; kind < 4; kind++) {
        start(1);
        add(MK_DATA, -1, 0);
        add(MK_DATA, kind == 1 || kind == 3 ? 1 : -1, kind == 2 ? 5 : 0);
        copy_all();
        (void)log_producers_evict(log_producers(l.log), UINT64_MAX, 0, 0, 0);
        if (kind == 3)
            truncate_to(2);
        restart(true, SIM_CRASH_DROP);
        int64_t end = log_end_offset(l.log);
        seal();
        ck_assert_int_eq(log_end_offset(l.log), end + (kind == 1 || kind == 2));
        finish();
    }
}
END_TEST

START_TEST(seal__of_a_source_clears_its_earlier_producers)
{
    struct log_producer_info info;
    start(1);
    mk_add(&source, (struct mk_batch){.producer_id = 1, .producer_epoch = 5});
    copy_all();
    struct log_mirror_input in = {.block = log_seal_new()};
    kw_batch_set_offset(in.block->data, source.end_offset++, MK_SOURCE_EPOCH);
    ck_assert_int_eq(append(in).verdict, LOG_MIRROR_GOOD);
    ck_assert_uint_eq(producers(), 0);
    add(MK_TRANSACTIONAL, 1, 0);
    copy_all();
    ck_assert(log_producers_get(log_producers(l.log), 1, &info));
    ck_assert_int_eq(info.epoch, 0);
    add(MK_COMMIT, LOG_SEAL_PRODUCER_ID, 0); /* as WriteTxnMarkers could make it */
    copy_all();
    ck_assert_int_eq(last_stable(), 2);
    seal();
    ck_assert_uint_eq(producers(), 0);
    finish();
}
END_TEST

/* Every delete horizon expires at once. */
static void compact(void)
{
    struct log_compact_segment segments[SEGMENTS_MAX];
    struct log_compact_result result;
    int64_t bases[SEGMENTS_MAX];
    struct log_compact_input in = {
        .dir = LW_DIR,
        .segments = segments,
        .first_dirty = first_dirty,
        .replicated_offset = INT64_MAX,
        .config = {.segment_bytes = 2000, .map_bytes = 4096, .batch_bytes_max = 4096},
        .now_wall_ms = 5000,
    };
    roll();
    in.segment_count = log_segment_count(l.log) - 1;
    in.end_offset = log_end_offset(l.log);
    for (size_t i = 0; i < in.segment_count; i++) {
        struct log_segment_info s = log_segment_info(l.log, i);
        segments[i] = (struct log_compact_segment){s.base_offset, s.size_bytes, -1, -1};
        bases[i] = s.base_offset;
    }
    ck_assert_int_eq(compact_run_all(sim_env_fs(l.env), &in, &result), 0);
    log_forget_aborted(l.log, result.purged_aborts, result.purged_aborts_count);
    for (size_t g = 0; g < result.group_count; g++) {
        log_replace_segments(l.log, bases + result.groups[g].first, result.groups[g].count,
                             lw_on_done, &l);
        ck_assert_int_eq(lw_wait_done(&l), LOG_REPLACE_OK);
    }
    first_dirty = result.first_dirty;
    log_compact_result_release(&result);
}

static int32_t records_at(int64_t offset)
{
    struct log_read r;
    struct kw_batch b = read_batch(offset, &r);
    kb_chain_release(&r.records);
    return b.base_offset <= offset ? b.record_count : 0;
}

START_TEST(seal__outlives_compaction_and_parts_the_transactions_of_one_id)
{
    const int64_t first = 3 * BILLION;
    start(1);
    mk_add(&source, (struct mk_batch){.producer_id = 1, .producer_epoch = 4});      /* key 0 */
    mk_add(&source, (struct mk_batch){.kind = MK_TRANSACTIONAL, .gap = first - 1}); /* key 0 */
    copy_all();
    seal();
    source.end_offset = first + 3;
    mk_add(&source, (struct mk_batch){.kind = MK_TRANSACTIONAL}); /* key 3 */
    for (int run = 0; run < 4; run++) {
        add(MK_COMMIT, 0, 0);
        copy_all();
        compact();
    }
    ck_assert_int_eq(records_at(0), 1);
    ck_assert_int_eq(records_at(first), 0);     /* aborted by the seal */
    ck_assert_int_eq(records_at(first + 1), 0); /* the marker is purged */
    ck_assert_int_eq(records_at(first + 2), 1); /* the seal */
    ck_assert_int_eq(records_at(first + 3), 1);
    lw_close(&l);
    ck_assert_int_eq(log_snapshots_unlink_above(sim_env_fs(l.env), LW_DIR, 0), 0);
    lw_open(&l, false, 0);
    ck_assert_uint_eq(producers(), 1);
    ck_assert_uint_eq(log_aborted(l.log)->count, 0);
    ck_assert_int_eq(last_stable(), log_end_offset(l.log));
    finish();
}
END_TEST

UNIT_MAIN("log_mirror", append__without_gaps_changes_only_the_leader_epoch,
          append__moves_an_empty_log_and_holds_no_records_on_the_way,
          append__drops_the_records_below_the_log_end, append__stops_before_a_bad_batch,
          append__refuses_a_gap_above_the_limit, append__accepts_foreign_bits_where_the_digit_lies,
          append__an_epoch_that_begins_with_a_gap_survives_a_crash,
          copy__stays_a_prefix_of_its_source_through_crashes,
          scrub__finds_every_flipped_bit_of_a_base_offset_next_to_a_gap,
          seal__clears_producers_once_and_for_every_restart, seal__is_undone_by_a_truncation,
          seal__is_left_out_only_if_no_replica_can_know_a_producer,
          seal__of_a_source_clears_its_earlier_producers,
          seal__outlives_compaction_and_parts_the_transactions_of_one_id)
