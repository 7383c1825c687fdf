/* Transactions in one log. A read_committed consumer is compared with a model of everything that
 * was appended, through restarts, truncation, deletion, compaction and lost files. */
#include "proto/base/err.h"
#include "proto/base/prng.h"
#include "proto/kafka/batch.h"
#include "replication/log/compact/compact.h"
#include "replication/log/format/names.h"
#include "replication/log/format/scan.h"
#include "replication/log/save.h"
#include "tests/unit/log/compact_run.h"
#include "tests/unit/log/log_world.h"
#include "tests/unit/unit.h"

#define INDEX_PATH LW_DIR "/" LOG_FILE_ABORTED

enum { PRODUCERS = 3, KEYS = 5, OFFSETS_MAX = 1500 };
enum kind { DATA, COMMIT, ABORT };

struct model {
    struct lw l;
    struct {
        int producer;
        enum kind kind;
    } at[OFFSETS_MAX]; /* a record's key is its offset modulo KEYS */
    int64_t first_dirty;
    int64_t committed; /* no truncation goes below it */
    size_t purged;
    uint64_t merged_bytes; /* 0: compaction keeps all segments, and so their snapshots */
};

static void start(struct model *m, uint64_t seed)
{
    *m = (struct model){0};
    lw_init(&m->l, seed);
    m->l.options.config.segment_bytes = 600;
    m->merged_bytes = seed % 2 == 0 ? 600 : 0;
    lw_create(&m->l, 0);
}

/* A log with writes in flight may be freed only after its process has ended. */
static void finish(struct model *m)
{
    lw_kill(&m->l);
    lw_release(&m->l);
}

static struct kb_block *batch_new(int producer, enum kind kind, uint8_t key)
{
    struct kw_batch_builder b;
    struct kb_block *block = NULL;
    if (kind != DATA)
        return kw_batch_new_marker(kind == COMMIT ? KW_CONTROL_COMMIT : KW_CONTROL_ABORT, 0,
                                   producer, 0, 1000);
    kw_batch_builder_init(&b);
    b.attributes = KW_BATCH_TRANSACTIONAL;
    b.producer_id = producer;
    b.producer_epoch = 0;
    ck_assert_int_eq(kw_batch_builder_add(&b, 1000, kw_bytes_of(&key, 1), kw_bytes_of("v", 1)), 0);
    ck_assert_int_eq(kw_batch_builder_finish(&b, &block), 0);
    kw_batch_builder_release(&b);
    return block;
}

/* Odd producers' batches arrive as on a follower. */
static void append(struct model *m, int producer, enum kind kind)
{
    int64_t offset = log_end_offset(m->l.log);
    struct kb_block *b = batch_new(producer, kind, (uint8_t)(offset % KEYS));
    struct log_appended done;
    int r = 0;
    ck_assert_int_lt(offset, OFFSETS_MAX);
    m->at[offset].producer = producer;
    m->at[offset].kind = kind;
    kw_batch_set_offset(b->data, offset, 1);
    while ((r = producer % 2 == 0
                    ? log_append_leader(m->l.log, b, 0, b->size, 1, &done)
                    : log_append_follower(m->l.log, b, 0, b->size, 1, 0, &done)) == LOG_APPEND_BUSY)
        lw_run(&m->l, 1);
    ck_assert_int_eq(r, LOG_APPEND_OK);
    (void)kb_block_unref(b);
}

/* The marker that ends the record's transaction; DATA while it is open. */
static enum kind outcome(const struct model *m, int64_t offset)
{
    for (int64_t o = offset; o < log_end_offset(m->l.log); o++) {
        if (m->at[o].producer == m->at[offset].producer && m->at[o].kind != DATA)
            return m->at[o].kind;
    }
    return DATA;
}

/* One fetch, filtered as Kafka's clients do it. Returns the next offset. */
static int64_t fetch(struct model *m, int64_t offset, int64_t stable, size_t max_bytes,
                     bool *delivered)
{
    struct log_read r;
    struct kw_batches it;
    struct kw_batch b;
    bool skipping[PRODUCERS] = {0};
    size_t count = 0;
    size_t next = 0;
    ck_assert_int_eq(lw_read(&m->l, &r, offset, stable, max_bytes, true), LOG_READ_OK);
    struct log_aborted_txn *aborted = log_aborted_find(log_aborted(m->l.log), offset, r.next_offset,
                                                       &count);
    for (size_t i = 0; i < r.records.count; i++) {
        const struct kb_slice *s = &r.records.slices[i];
        kw_batches_init(&it, s->block->data + s->position, s->size);
        while (kw_batches_next(&it, &b) == KW_BATCHES_ONE) {
            while (next < count && aborted[next].first_offset <= b.base_offset)
                skipping[aborted[next++].producer_id] = true;
            if (b.record_count > 0 && m->at[b.base_offset].kind == ABORT)
                skipping[b.producer_id] = false;
            if (b.record_count > 0 && m->at[b.base_offset].kind == DATA)
                delivered[b.base_offset] = !skipping[b.producer_id];
        }
    }
    int64_t end = r.records.size > 0 ? r.next_offset : stable;
    (void)kb_free(aborted);
    kb_chain_release(&r.records);
    return end;
}

static void check(struct model *m, size_t fetch_bytes)
{
    bool delivered[OFFSETS_MAX] = {0};
    bool superseded[KEYS] = {0};
    int64_t first = log_start_offset(m->l.log);
    int64_t end = log_end_offset(m->l.log);
    int64_t stable = first;
    lw_settle(&m->l);
    while (stable < end && outcome(m, stable) != DATA)
        stable++;
    ck_assert_int_eq(log_last_stable_offset(m->l.log, end), stable);
    for (int64_t o = first; o < stable;)
        o = fetch(m, o, stable, fetch_bytes, delivered);
    for (int64_t o = stable - 1; o >= first; o--) {
        bool committed = m->at[o].kind == DATA && outcome(m, o) == COMMIT;
        bool optional = committed && o < m->first_dirty && superseded[o % KEYS];
        if (!optional && delivered[o] != committed)
            ck_abort_msg("offset %lld: committed %d, delivered %d", (long long)o, committed,
                         delivered[o]);
        superseded[o % KEYS] |= committed;
    }
}

static void compact(struct model *m)
{
    struct log *log = m->l.log;
    struct log_compact_segment segments[OFFSETS_MAX];
    struct log_compact_result result;
    int64_t bases[OFFSETS_MAX];
    size_t count = log_segment_count(log) - 1;
    for (size_t i = 0; i < count; i++) {
        struct log_segment_info s = log_segment_info(log, i);
        segments[i] = (struct log_compact_segment){s.base_offset, s.size_bytes, -1, -1};
        bases[i] = s.base_offset;
    }
    const struct log_compact_input in = {
        .dir = LW_DIR,
        .segments = segments,
        .segment_count = count,
        .first_dirty = m->first_dirty,
        .end_offset = log_segment_info(log, count).base_offset,
        .replicated_offset = INT64_MAX,
        .config = {.segment_bytes = m->merged_bytes,
                   .index_interval_bytes = 200,
                   .map_bytes = 4096,
                   .batch_bytes_max = 4096},
        .now_wall_ms = 2000,
    };
    ck_assert_int_eq(compact_run_all(sim_env_fs(m->l.env), &in, &result), 0);
    log_forget_aborted(log, result.purged_aborts, result.purged_aborts_count);
    for (size_t g = 0; g < result.group_count; g++) {
        log_replace_segments(log, bases + result.groups[g].first, result.groups[g].count,
                             lw_on_done, &m->l);
        ck_assert_int_eq(lw_wait_done(&m->l), LOG_REPLACE_OK);
    }
    m->purged += result.purged_aborts_count;
    m->first_dirty = result.first_dirty;
    m->committed = log_end_offset(log);
    log_compact_result_release(&result);
}

static void truncate_to(struct model *m, int64_t offset)
{
    log_truncate_to(m->l.log, offset, lw_on_done, &m->l);
    ck_assert_int_eq(lw_wait_done(&m->l), 0);
}

/* lost: a file to remove meanwhile, or NULL. */
static void restart(struct model *m, bool clean, const char *lost)
{
    if (clean)
        lw_close(&m->l);
    else
        lw_power_cut(&m->l, SIM_CRASH_DROP);
    if (lost != NULL)
        (void)kb_fs_unlink(sim_env_fs(m->l.env), lost);
    lw_open(&m->l, clean, 0);
    ck_assert_int_eq(m->l.open_result, 0);
    ck_assert_int_ne(m->l.found.state, LOG_DAMAGED);
}

static void disturb(struct model *m, struct kb_prng *prng)
{
    struct log *log = m->l.log;
    int64_t end = log_end_offset(log);
    bool clean = kb_prng_below(prng, 2) == 0;
    char *snapshot = log_segment_path(
        LW_DIR, log_segment_info(log, log_segment_count(log) - 1).base_offset, ".snapshot");
    const char *lost[] = {NULL, INDEX_PATH, snapshot};
    uint64_t choice = kb_prng_below(prng, 9);
    lw_settle(&m->l);
    if (choice < 3) {
        restart(m, clean, lost[choice]);
    } else if (choice < 5) {
        truncate_to(m, end - (int64_t)kb_prng_below(prng, (uint64_t)(end - m->committed) + 1));
    } else if (choice == 5) {
        log_set_start_offset(log, log_last_stable_offset(log, end) / 3);
        m->committed = end;
    } else {
        compact(m);
    }
    (void)kb_free(snapshot);
}

START_TEST(consumer__sees_exactly_the_committed_records)
{
    const char *wanted = getenv("KVORUM_SEEDS");
    uint64_t seeds = wanted != NULL ? strtoull(wanted, NULL, 10) : 25;
    size_t purged = 0;
    for (uint64_t seed = 1; seed <= seeds; seed++) {
        static const enum kind kinds[] = {DATA, DATA, DATA, COMMIT, ABORT};
        struct model m;
        struct kb_prng prng;
        kb_prng_init(&prng, seed);
        start(&m, seed);
        for (int round = 0; round < 30; round++) {
            for (uint64_t i = kb_prng_below(&prng, 16); i > 0; i--) {
                int producer = (int)kb_prng_below(&prng, PRODUCERS);
                append(&m, producer, kinds[kb_prng_below(&prng, 5)]);
                if (i % 4 == 2 && seed % 2 == 0 && log_save_status(m.l.log).possible) {
                    log_save(m.l.log);
                    lw_run(&m.l, 100);
                }
            }
            disturb(&m, &prng);
            check(&m, 1 + kb_prng_below(&prng, 900));
        }
        purged += m.purged;
        finish(&m);
    }
    ck_assert_uint_gt(purged, seeds);
}
END_TEST

static void roll(struct model *m)
{
    log_roll(m->l.log, lw_on_done, &m->l);
    ck_assert_int_eq(lw_wait_done(&m->l), 0);
}

START_TEST(purged_marker__neither_its_entry_nor_its_transaction_returns)
{
    struct model m;
    start(&m, 1);
    append(&m, 0, DATA);
    append(&m, 1, DATA);
    append(&m, 1, COMMIT);
    roll(&m); /* this snapshot has the open transaction */
    append(&m, 0, ABORT);
    for (int run = 0; run < 3; run++) {
        append(&m, 1, DATA);
        append(&m, 1, COMMIT);
        roll(&m);
        compact(&m);
    }
    ck_assert_uint_eq(m.purged, 1);
    restart(&m, false, NULL);
    ck_assert_uint_eq(log_aborted(m.l.log)->count, 0);
    restart(&m, false, INDEX_PATH);
    check(&m, 1000);
    finish(&m);
}
END_TEST

START_TEST(purged_marker__does_not_return_with_an_older_index)
{
    for (uint64_t seed = 1; seed <= 2; seed++) {
        struct model m;
        struct kb_buf older = {0};
        start(&m, seed);
        append(&m, 0, DATA);
        append(&m, 0, ABORT);
        for (int run = 0; run < 2; run++) {
            append(&m, 0, DATA);
            append(&m, 0, COMMIT);
            roll(&m);
            compact(&m);
        }
        append(&m, 1, DATA);
        append(&m, 1, ABORT); /* later snapshots need the file for this one */
        roll(&m);
        ck_assert_int_eq(kb_fs_read_all(sim_env_fs(m.l.env), INDEX_PATH, 100, &older), 0);
        ck_assert_uint_eq(m.purged, 0);
        compact(&m);
        ck_assert_uint_eq(m.purged, 1);
        lw_close(&m.l);
        ck_assert_int_eq(kb_fs_replace(sim_env_fs(m.l.env), INDEX_PATH, older.data, older.size), 0);
        lw_open(&m.l, true, 0);
        check(&m, 1000);
        kb_buf_release(&older);
        finish(&m);
    }
}
END_TEST

START_TEST(last_stable__waits_for_the_marker_to_commit)
{
    struct model m;
    start(&m, 1);
    append(&m, 0, DATA);
    append(&m, 1, DATA);
    append(&m, 0, COMMIT);
    ck_assert_int_eq(log_last_stable_offset(m.l.log, 2), 0);
    ck_assert_int_eq(log_last_stable_offset(m.l.log, 3), 1);
    log_set_start_offset(m.l.log, 2);
    ck_assert_int_eq(log_last_stable_offset(m.l.log, 3), 2);
    append(&m, 1, ABORT);
    ck_assert_int_eq(log_last_stable_offset(m.l.log, 4), 4);
    finish(&m);
}
END_TEST

START_TEST(index__exists_only_after_an_abort_and_survives_every_bit_flip)
{
    struct model m;
    struct kb_buf bytes = {0};
    start(&m, 1);
    append(&m, 0, DATA);
    append(&m, 0, COMMIT);
    restart(&m, true, NULL);
    ck_assert_int_eq(kb_fs_read_all(sim_env_fs(m.l.env), INDEX_PATH, 100, &bytes), -KB_ENOENT);
    append(&m, 0, DATA);
    append(&m, 0, ABORT);
    restart(&m, true, NULL);
    ck_assert_int_eq(kb_fs_read_all(sim_env_fs(m.l.env), INDEX_PATH, 100, &bytes), 0);
    for (size_t bit = 0; bit < bytes.size * 8; bit++) {
        lw_close(&m.l);
        bytes.data[bit / 8] ^= 1U << bit % 8;
        ck_assert_int_eq(kb_fs_replace(sim_env_fs(m.l.env), INDEX_PATH, bytes.data, bytes.size), 0);
        bytes.data[bit / 8] ^= 1U << bit % 8;
        lw_open(&m.l, true, 0);
        check(&m, 1000);
    }
    /* An intact file from an earlier time is no better. */
    append(&m, 0, DATA);
    append(&m, 0, ABORT);
    lw_close(&m.l);
    ck_assert_int_eq(kb_fs_replace(sim_env_fs(m.l.env), INDEX_PATH, bytes.data, bytes.size), 0);
    lw_open(&m.l, true, 0);
    check(&m, 1000);
    kb_buf_release(&bytes);
    finish(&m);
}
END_TEST

START_TEST(reset__drops_the_aborts_of_the_old_log)
{
    struct model m;
    start(&m, 1);
    append(&m, 0, DATA);
    append(&m, 0, ABORT);
    restart(&m, true, NULL);
    log_reset(m.l.log, 0, kb_view_of(NULL, 0), lw_on_done, &m.l);
    ck_assert_int_eq(lw_wait_done(&m.l), 0);
    append(&m, 0, DATA);
    append(&m, 0, COMMIT);
    check(&m, 1000);
    restart(&m, true, NULL);
    check(&m, 1000);
    finish(&m);
}
END_TEST

START_TEST(weak_log__reports_a_marker_only_after_its_sync)
{
    for (int producer = 0; producer < 2; producer++) {
        struct model m;
        start(&m, 1);
        m.l.options.config.flush_messages = LOG_FLUSH_NEVER;
        log_set_config(m.l.log, &m.l.options.config);
        append(&m, producer, DATA);
        append(&m, producer, COMMIT);
        append(&m, producer, DATA);
        while (m.l.written < 3) {
            ck_assert(sim_world_step(m.l.world));
            ck_assert(m.l.written < 2 || m.l.durable == 2);
        }
        restart(&m, false, NULL);
        ck_assert_int_ge(log_end_offset(m.l.log), 2);
        finish(&m);
    }
}
END_TEST

/* ---- producer state ---- */

static enum log_producers_verdict offer(struct log_producers *p, int16_t epoch, int32_t sequence,
                                        enum log_marker marker)
{
    const struct log_producers_rules v2 = {.zero_when_unknown = true, .marker_above = true};
    const struct log_producer_batch b = {.producer_epoch = epoch,
                                         .base_sequence = sequence,
                                         .base_offset = log_producers_end_offset(p),
                                         .transactional = true,
                                         .control = marker != LOG_MARKER_NONE,
                                         .marker = marker};
    struct log_producers_original original;
    enum log_producers_verdict v = log_producers_check(p, &b, &v2, &original);
    if (v == LOG_PRODUCERS_OK)
        (void)log_producers_update(p, &b, 0, NULL);
    return v;
}

START_TEST(protocol_2__a_late_marker_does_not_touch_the_next_transaction)
{
    struct log_producers *p = log_producers_new(&(struct log_producers_config){0});
    ck_assert_int_eq(offer(p, 0, 0, LOG_MARKER_NONE), LOG_PRODUCERS_OK);
    ck_assert_int_eq(offer(p, 1, -1, LOG_MARKER_ABORT), LOG_PRODUCERS_OK);
    ck_assert_int_eq(offer(p, 1, -1, LOG_MARKER_ABORT), LOG_PRODUCERS_OK);
    ck_assert_int_eq(offer(p, 1, 1, LOG_MARKER_NONE), LOG_PRODUCERS_OUT_OF_ORDER);
    ck_assert_int_eq(offer(p, 1, 0, LOG_MARKER_NONE), LOG_PRODUCERS_OK);
    ck_assert_int_eq(offer(p, 1, -1, LOG_MARKER_ABORT), LOG_PRODUCERS_STALE_EPOCH);
    ck_assert_int_eq(offer(p, 2, -1, LOG_MARKER_COMMIT), LOG_PRODUCERS_OK);
    ck_assert_int_eq(offer(p, INT16_MAX, 0, LOG_MARKER_NONE), LOG_PRODUCERS_OK);
    ck_assert_int_eq(offer(p, INT16_MAX, -1, LOG_MARKER_COMMIT), LOG_PRODUCERS_OK);
    ck_assert_uint_eq(log_producers_aborted(p)->count, 1);
    (void)log_producers_free(p);
}
END_TEST

START_TEST(reset__keeps_an_epoch_only_if_its_marker_is_deleted)
{
    struct log_producers *p = log_producers_new(&(struct log_producers_config){0});
    struct kb_buf below = {0};
    ck_assert_int_eq(offer(p, 0, 0, LOG_MARKER_NONE), LOG_PRODUCERS_OK);
    ck_assert_int_eq(offer(p, 0, 1, LOG_MARKER_NONE), LOG_PRODUCERS_OK);
    ck_assert_int_eq(offer(p, 1, -1, LOG_MARKER_ABORT), LOG_PRODUCERS_OK);
    ck_assert_uint_eq(log_producers_serialize_below(p, 1, SIZE_MAX, &below), 0);
    ck_assert_uint_eq(log_producers_serialize_below(p, 3, SIZE_MAX, &below), 1);
    ck_assert_int_eq(log_producers_load(p, below.data, below.size, 3, 0), 0);
    ck_assert_int_eq(offer(p, 0, 0, LOG_MARKER_NONE), LOG_PRODUCERS_STALE_EPOCH);
    kb_buf_release(&below);
    (void)log_producers_free(p);
}
END_TEST

UNIT_MAIN("log_transactions", consumer__sees_exactly_the_committed_records,
          purged_marker__neither_its_entry_nor_its_transaction_returns,
          purged_marker__does_not_return_with_an_older_index,
          last_stable__waits_for_the_marker_to_commit,
          index__exists_only_after_an_abort_and_survives_every_bit_flip,
          reset__drops_the_aborts_of_the_old_log, weak_log__reports_a_marker_only_after_its_sync,
          protocol_2__a_late_marker_does_not_touch_the_next_transaction,
          reset__keeps_an_epoch_only_if_its_marker_is_deleted)
