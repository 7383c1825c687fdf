/* An accepted loss removes only the range's records. Every transaction keeps its outcome, whichever
 * batches the range held, also after producer state is rebuilt from the segments alone. */
#include <stdio.h>

#include "proto/base/err.h"
#include "proto/base/prng.h"
#include "proto/kafka/batch.h"
#include "replication/log/format/producers.h"
#include "tests/unit/log/range_kit.h"
#include "tests/unit/unit.h"

#define SEGMENT LW_DIR "/00000000000000000000.log"
#define STRAY "/data/orders-0.00000000000000000000000000000001-stray"

enum { PRODUCERS = 3, OFFSETS = 40 };
enum kind { DATA, COMMIT, ABORT };

struct model {
    struct lw l;
    struct {
        int producer;
        enum kind kind;
        uint64_t position;
    } at[OFFSETS + 1];
    struct log_loss loss;
    bool lost[OFFSETS];
};

static void append(struct model *m, int64_t offset, int producer, enum kind kind)
{
    struct kb_block *block = NULL;
    struct log_appended done;
    if (kind == DATA) {
        struct kw_batch_builder b;
        kw_batch_builder_init(&b);
        b.attributes = KW_BATCH_TRANSACTIONAL;
        b.producer_id = producer;
        b.producer_epoch = 0;
        ck_assert_int_eq(kw_batch_builder_add(&b, 1000, kw_bytes_of("k", 1), kw_bytes_of("v", 1)),
                         0);
        ck_assert_int_eq(kw_batch_builder_finish(&b, &block), 0);
        kw_batch_builder_release(&b);
    } else {
        block = kw_batch_new_marker(kind == COMMIT ? KW_CONTROL_COMMIT : KW_CONTROL_ABORT, 0,
                                    producer, 0, 1000);
    }
    m->at[offset].producer = producer;
    m->at[offset].kind = kind;
    m->at[offset + 1].position = m->at[offset].position + block->size;
    ck_assert_int_eq(
        log_append_leader(m->l.log, block, 0, block->size, 1 + (int)offset / 15, &done), 0);
    (void)kb_block_unref(block);
}

static void flip(struct model *m, int64_t offset)
{
    rk_flip(&m->l, &(struct rk_place){.path = SEGMENT, .position = m->at[offset].position}, 65);
    m->lost[offset] = !m->lost[offset];
}

/* Random transactions that all end, and a range of one to six batches. */
static void start(struct model *m, uint64_t seed)
{
    struct kb_prng prng;
    kb_prng_init(&prng, seed);
    *m = (struct model){0};
    lw_init(&m->l, seed);
    m->l.options.keep_ranges = true;
    lw_create(&m->l, 0);
    for (int i = 0; i < OFFSETS; i++) {
        bool last = i >= OFFSETS - PRODUCERS;
        bool ends = last || kb_prng_below(&prng, 3) == 0;
        append(m, i, last ? i % PRODUCERS : (int)kb_prng_below(&prng, PRODUCERS),
               ends ? (enum kind)(1 + kb_prng_below(&prng, 2)) : DATA);
    }
    lw_settle(&m->l);
    lw_run(&m->l, 2000);
    m->loss.from = (int64_t)kb_prng_below(&prng, OFFSETS - 7);
    m->loss.to = m->loss.from + 1 + (int64_t)kb_prng_below(&prng, 6);
    for (int64_t o = m->loss.from; o < m->loss.to; o++)
        flip(m, o);
    sim_disk_set_crash_mode(sim_host_disk(m->l.host), SIM_CRASH_SEEDED);
}

static void reopen(struct model *m)
{
    if (!sim_env_is_down(m->l.env))
        sim_env_power_cut(m->l.env);
    lw_restart(&m->l);
    lw_open(&m->l, false, OFFSETS);
    ck_assert_int_eq(m->l.open_result, 0);
    ck_assert_int_eq(m->l.found.state, LOG_WHOLE);
    ck_assert_int_eq(m->l.found.end_offset, OFFSETS);
}

static int64_t marker_of(const struct model *m, int64_t offset)
{
    int64_t o = offset;
    while (m->at[o].producer != m->at[offset].producer || m->at[o].kind == DATA)
        o++;
    return o;
}

/* One batch, filtered as Kafka's clients do it. Returns the next offset. */
static int64_t fetch(struct model *m, int64_t offset, bool *delivered)
{
    struct log_read r;
    struct log_producer_batch b;
    size_t count = 0;
    ck_assert_int_eq(lw_read(&m->l, &r, offset, OFFSETS, 1, true), LOG_READ_OK);
    const struct kb_slice *s = &r.records.slices[0];
    ck_assert_int_eq(log_producer_batch_parse(s->block->data + s->position, s->size, &b), 0);
    struct log_aborted_txn *aborted = log_aborted_find(log_aborted(m->l.log), offset, r.next_offset,
                                                       &count);
    delivered[offset] = b.transactional && !b.control;
    for (size_t i = 0; i < count; i++) {
        if (aborted[i].producer_id == b.producer_id)
            delivered[offset] = false;
        if (aborted[i].marker_offset < r.next_offset)
            ck_assert_int_eq(b.marker, LOG_MARKER_ABORT);
    }
    (void)kb_free(aborted);
    kb_chain_release(&r.records);
    return r.next_offset;
}

/* What a read_committed consumer gets below the last stable offset, seeking past any range. */
static void check(struct model *m)
{
    bool delivered[OFFSETS] = {0};
    struct log_range range;
    int64_t stable = log_last_stable_offset(m->l.log, OFFSETS);
    if (!log_has_ranges(m->l.log))
        ck_assert_int_eq(stable, OFFSETS);
    for (int64_t o = 0; o < stable;)
        o = log_range_at(m->l.log, o, &range) ? range.to : fetch(m, o, delivered);
    for (int64_t o = 0; o < stable; o++) {
        bool committed = m->at[o].kind == DATA && m->at[marker_of(m, o)].kind == COMMIT;
        ck_assert_msg(delivered[o] == (committed && !m->lost[o]), "offset %lld", (long long)o);
    }
}

static int accept_loss(struct model *m, const char *stray_dir)
{
    m->loss.stray_dir = stray_dir;
    m->l.done = false;
    log_range_accept_loss(m->l.log, &m->loss, lw_on_done, &m->l);
    int r = lw_wait_done(&m->l);
    lw_run(&m->l, 100);
    return r;
}

static void check_after_restarts(struct model *m)
{
    char snapshot[80];
    check(m);
    reopen(m);
    check(m);
    (void)snprintf(snapshot, sizeof(snapshot), LW_DIR "/%020d.snapshot", OFFSETS);
    (void)sim_disk_remove(sim_host_disk(m->l.host), snapshot);
    reopen(m);
    ck_assert(!log_has_ranges(m->l.log));
    check(m);
    lw_release(&m->l);
}

START_TEST(loss__markers_are_rebuilt_from_producer_state)
{
    static struct model m;
    for (uint64_t seed = 0; seed < 300; seed++) {
        start(&m, seed);
        ck_assert_int_eq(rk_find(&m.l, 0), 0);
        if (seed % 2 == 0)
            reopen(&m);
        check(&m);
        ck_assert_int_eq(accept_loss(&m, NULL), 0);
        ck_assert(log_has_ranges(m.l.log));
        ck_assert_int_eq(accept_loss(&m, STRAY), 0);
        check_after_restarts(&m);
    }
}
END_TEST

START_TEST(loss__the_operator_decides_what_the_log_cannot_know)
{
    static struct model m;
    int asked = 0;
    for (uint64_t seed = 0; seed < 300; seed++) {
        start(&m, seed);
        reopen(&m);
        ck_assert(log_producers_are_incomplete(m.l.log));
        check(&m);
        int r = accept_loss(&m, STRAY);
        ck_assert_int_eq(r, m.loss.txn_count != 0 ? -KB_EINVAL : 0);
        for (size_t i = 0; i < m.loss.txn_count; i++) {
            struct log_lost_txn *t = &m.loss.txns[i];
            int64_t marker = marker_of(&m, t->first_offset);
            ck_assert_int_eq(t->outcome, LOG_TXN_UNKNOWN);
            t->outcome = marker >= m.loss.to           ? LOG_TXN_OPEN
                         : m.at[marker].kind == COMMIT ? LOG_TXN_COMMIT
                                                       : LOG_TXN_ABORT;
            asked++;
        }
        if (r != 0)
            ck_assert_int_eq(accept_loss(&m, STRAY), 0);
        check_after_restarts(&m);
    }
    ck_assert_int_gt(asked, 100);
}
END_TEST

/* The range holds the last marker of two producers. */
START_TEST(range__deleted_before_its_repair_leaves_no_transaction_open)
{
    static struct model m;
    int held = 0;
    for (uint64_t seed = 0; seed < 20; seed++) {
        start(&m, seed);
        flip(&m, OFFSETS - 3);
        flip(&m, OFFSETS - 2);
        reopen(&m);
        held += log_last_stable_offset(m.l.log, OFFSETS) < OFFSETS;
        log_set_start_offset(m.l.log, OFFSETS - 1);
        ck_assert_int_eq(log_last_stable_offset(m.l.log, OFFSETS), OFFSETS);
        m.l.options.start_offset = OFFSETS - 1;
        reopen(&m);
        ck_assert_int_eq(log_last_stable_offset(m.l.log, OFFSETS), OFFSETS);
        lw_release(&m.l);
    }
    ck_assert_int_gt(held, 10);
}
END_TEST

/* Another replica has this batch of the range. */
static void install(struct model *m, int64_t offset)
{
    struct kb_view file;
    ck_assert_int_eq(sim_disk_view(sim_host_disk(m->l.host), SEGMENT, false, &file), 0);
    struct kb_block *block = kb_block_copy(file.data + m->at[offset].position,
                                           m->at[offset + 1].position - m->at[offset].position);
    block->data[65] ^= 1 << 65 % 8;
    m->lost[offset] = m->l.done = false;
    log_range_install(m->l.log, offset, offset + 1, block, 0, block->size, lw_on_done, &m->l);
    (void)kb_block_unref(block);
    ck_assert_int_eq(lw_wait_done(&m->l), 0);
    lw_run(&m->l, 100);
}

/* Gives up [from, to), with the true outcomes as decisions. */
static void decide_and_accept(struct model *m, int64_t from, int64_t to, const char *stray_dir)
{
    m->loss = (struct log_loss){.from = from, .to = to};
    (void)accept_loss(m, NULL);
    for (size_t i = 0; i < m->loss.txn_count; i++) {
        int64_t marker = marker_of(m, m->loss.txns[i].first_offset);
        m->loss.txns[i].outcome = marker >= to                   ? LOG_TXN_OPEN
                                  : m->at[marker].kind == COMMIT ? LOG_TXN_COMMIT
                                                                 : LOG_TXN_ABORT;
    }
    ck_assert_int_eq(accept_loss(m, stray_dir), 0);
}

START_TEST(loss__on_both_sides_of_a_repaired_batch_keeps_the_outcomes)
{
    static struct model m;
    for (uint64_t seed = 0; seed < 1500; seed++) {
        start(&m, seed);
        int64_t from = m.loss.from;
        int64_t to = m.loss.to;
        int64_t middle = (from + to) / 2;
        if (to - from < 3) {
            lw_release(&m.l);
            continue;
        }
        if (seed % 3 == 0)
            reopen(&m);
        ck_assert_int_eq(rk_find(&m.l, 0), 0);
        install(&m, middle);
        check(&m);
        m.loss = (struct log_loss){.from = middle + 1, .to = to};
        if (seed % 3 != 0) /* the plan shows all ranges before the first is given up */
            ck_assert_int_eq(accept_loss(&m, NULL), 0);
        decide_and_accept(&m, from, middle, STRAY);
        check(&m);
        decide_and_accept(&m, middle + 1, to, "/data/second-stray");
        check_after_restarts(&m);
    }
}
END_TEST

/* The transaction's first batch is lost, so a replay finds another first offset than the producer
 * state has. */
START_TEST(loss__a_second_range_does_not_end_an_open_transaction)
{
    static struct model m;
    lw_init(&m.l, 1);
    m.l.options.keep_ranges = true;
    lw_create(&m.l, 0);
    for (int i = 0; i < 5; i++)
        append(&m, i, i == 1 || i == 2 ? 1 : 0, DATA);
    lw_settle(&m.l);
    flip(&m, 1);
    flip(&m, 3);
    ck_assert_int_eq(rk_find(&m.l, 0), 0);
    for (int64_t offset = 1; offset < 4; offset += 2) {
        m.loss = (struct log_loss){.from = offset, .to = offset + 1};
        ck_assert_int_eq(accept_loss(&m, offset == 1 ? STRAY : "/data/second-stray"), 0);
        ck_assert_uint_eq(m.loss.txn_count, offset == 1 ? 1 : 2);
        for (size_t i = 0; i < m.loss.txn_count; i++)
            ck_assert_int_eq(m.loss.txns[i].outcome, LOG_TXN_OPEN);
    }
    lw_release(&m.l);
}
END_TEST

START_TEST(loss__the_old_segment_survives_a_crash_at_any_call)
{
    static struct model m;
    bool crashed = true;
    for (uint64_t n = 1; crashed; n++) {
        struct kb_buf old = {0};
        struct kb_view kept;
        start(&m, n);
        struct sim_disk *disk = sim_host_disk(m.l.host);
        ck_assert_int_eq(rk_find(&m.l, 0), 0);
        ck_assert_int_eq(sim_disk_read(disk, SEGMENT, &old), 0);
        sim_env_crash_after(m.l.env, n, true);
        (void)accept_loss(&m, STRAY);
        crashed = sim_env_is_down(m.l.env);
        reopen(&m);
        check(&m);
        const char *path = STRAY "/00000000000000000000.log";
        if (log_has_ranges(m.l.log)) {
            ck_assert_int_eq(accept_loss(&m, "/data/second-stray"), 0);
            path = "/data/second-stray/00000000000000000000.log";
        }
        ck_assert_int_eq(sim_disk_view(disk, path, true, &kept), 0);
        ck_assert_uint_eq(kept.size, old.size);
        ck_assert_mem_eq(kept.data, old.data, old.size);
        kb_buf_release(&old);
        check_after_restarts(&m);
    }
}
END_TEST

START_TEST(loss__a_batch_with_only_a_corrupt_header_is_restored)
{
    static struct log_loss loss;
    for (size_t byte = 0; byte < 17; byte++) {
        struct lw l;
        rk_fill(&l, byte);
        struct rk_place place = rk_place(&l, 22);
        rk_flip(&l, &place, byte);
        ck_assert_int_eq(rk_find(&l, 0), 0);
        loss = (struct log_loss){
            .from = l.batches[22].base_offset, .to = l.batches[23].base_offset, .stray_dir = STRAY};
        log_range_accept_loss(l.log, &loss, lw_on_done, &l);
        ck_assert_int_eq(lw_wait_done(&l), 0);
        ck_assert(loss.restored);
        rk_reopen(&l, LOG_WHOLE);
        lw_check_all(&l);
        lw_release(&l);
    }
}
END_TEST

START_TEST(loss__incomplete_state_does_not_overwrite_the_aborted_index)
{
    static struct model m;
    for (uint64_t seed = 0; seed < 30; seed++) {
        struct kb_buf before = {0};
        struct kb_view after = {0};
        start(&m, seed);
        struct sim_disk *disk = sim_host_disk(m.l.host);
        lw_close(&m.l);
        ck_assert_int_eq(sim_disk_read(disk, LW_DIR "/aborted-transactions", &before), 0);
        lw_open(&m.l, false, OFFSETS);
        ck_assert(log_producers_are_incomplete(m.l.log));
        ck_assert_int_eq(rk_find(&m.l, 0), 0); /* the log rolls */
        ck_assert_int_eq(sim_disk_view(disk, LW_DIR "/aborted-transactions", false, &after), 0);
        ck_assert(kb_view_equal(after, kb_view_of(before.data, before.size)));
        reopen(&m);
        check(&m);
        kb_buf_release(&before);
        lw_release(&m.l);
    }
}
END_TEST

UNIT_MAIN("log_loss", loss__incomplete_state_does_not_overwrite_the_aborted_index,
          range__deleted_before_its_repair_leaves_no_transaction_open,
          loss__markers_are_rebuilt_from_producer_state,
          loss__the_operator_decides_what_the_log_cannot_know,
          loss__on_both_sides_of_a_repaired_batch_keeps_the_outcomes,
          loss__a_second_range_does_not_end_an_open_transaction,
          loss__the_old_segment_survives_a_crash_at_any_call,
          loss__a_batch_with_only_a_corrupt_header_is_restored)
