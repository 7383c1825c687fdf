/* Histories that break one rule of transactions each, which the checker must name alone. */
#include "tests/sim/txn/sim_txn_check_private.h"
#include "tests/sim/txn/sim_txn_wire.h"
#include "tests/unit/sim/expect.h"

enum { PRODUCER = 7 };

static struct sim_checks checks;
static struct sim_txn_check *c;
static struct sim_txn txn;
static struct kb_buf kept; /* the log of SIM_TXN_KEPT */

static void append(uint32_t topic, struct kb_block *block)
{
    struct kw_batch b;
    kw_batch_set_offset(block->data, sim_txn_check_end(c, topic), 0);
    ck_assert_int_eq(kw_batch_parse(block->data, block->size, &b), KW_BATCH_WHOLE);
    sim_txn_check_append(c, topic, &b);
    if (topic == SIM_TXN_KEPT)
        kb_buf_append(&kept, block->data, block->size);
    (void)kb_block_unref(block);
}

static void state(enum txn_status status, int16_t epoch)
{
    struct kw_transaction_log_value_topic topic = {.topic = KW_STR("kept")};
    struct kw_transaction_log_value value = {.producer_id = PRODUCER,
                                             .producer_epoch = epoch,
                                             .transaction_status = (int8_t)status,
                                             .transaction_partitions = &topic,
                                             .transaction_partitions_count = 1};
    struct kw_batch_builder builder;
    struct kb_block *block = NULL;
    struct kb_chain chain = {0};
    struct kb_buf bytes = {0};
    struct kw_writer w;
    kw_writer_init(&w, &chain);
    kw_put_int16(&w, 1);
    kw_transaction_log_value_write(&w, 1, &value);
    ck_assert_int_eq(kw_writer_finish(&w), 0);
    for (const struct kb_slice *s = chain.slices; s < chain.slices + chain.count; s++)
        kb_buf_append(&bytes, s->block->data + s->position, s->size);
    kw_batch_builder_init(&builder);
    (void)kw_batch_builder_add(&builder, 0, kw_bytes_of("\0\0\0\1x", 5),
                               kw_bytes_of(bytes.data, bytes.size));
    ck_assert_int_eq(kw_batch_builder_finish(&builder, &block), 0);
    append(SIM_TXN_STATE, block);
    kw_batch_builder_release(&builder);
    kb_chain_release(&chain);
    kb_buf_release(&bytes);
}

/* An open transaction with one record, at offset 0. */
static void begin(bool commit)
{
    checks = (struct sim_checks){0};
    c = sim_txn_check_new(&checks);
    txn = (struct sim_txn){.producer_id = PRODUCER,
                           .commit = commit,
                           .writes = {{.topic = SIM_TXN_KEPT, .input = -1}},
                           .writes_count = 1,
                           .next_input = -1};
    state(STATUS_EMPTY, 0);
    sim_txn_check_initialized(c, PRODUCER, 0);
    sim_txn_check_begin(c, &txn);
    state(STATUS_ONGOING, 0);
    append(SIM_TXN_KEPT, sim_txn_batch(&txn, 0, 0));
    sim_txn_check_ending(c, &txn);
}

static void marker(bool commit, int32_t coordinator_epoch)
{
    append(SIM_TXN_KEPT, kw_batch_new_marker(commit ? KW_CONTROL_COMMIT : KW_CONTROL_ABORT,
                                             coordinator_epoch, PRODUCER, 0, 0));
}

static void end(bool commit)
{
    state(commit ? STATUS_PREPARE_COMMIT : STATUS_PREPARE_ABORT, 0);
    marker(commit, 1);
    state(commit ? STATUS_COMPLETE_COMMIT : STATUS_COMPLETE_ABORT, 0);
}

static void expect(int only)
{
    expect_only(&checks, only);
    c = sim_txn_check_free(c);
    kb_buf_release(&kept);
}

START_TEST(history__that_breaks_a_rule_is_named)
{
    begin(false);
    end(true);
    expect(SIM_CHECK_T1);

    begin(true);
    append(SIM_TXN_COMPACTED, sim_txn_batch(&txn, 0, 0));
    expect(SIM_CHECK_T6);

    begin(true);
    state(STATUS_PREPARE_COMMIT, 0);
    state(STATUS_PREPARE_ABORT, 1);
    expect(SIM_CHECK_T8);

    begin(true);
    marker(true, 1);
    expect(SIM_CHECK_T9);

    begin(true);
    state(STATUS_PREPARE_COMMIT, 0);
    state(STATUS_COMPLETE_COMMIT, 0);
    expect(SIM_CHECK_T9);

    begin(true);
    end(true);
    marker(true, 0);
    expect(SIM_CHECK_T9);

    begin(true);
    end(true);
    sim_txn_check_final(c);
    expect(SIM_CHECK_T13);
}
END_TEST

START_TEST(response__that_contradicts_the_history_is_named)
{
    const struct kw_end_txn_response rs = {0};
    begin(true);
    sim_txn_check_ended(c, &txn, true, &rs);
    expect(SIM_CHECK_T3);

    begin(true);
    end(true);
    sim_txn_check_ended(c, &txn, false, &rs);
    expect(SIM_CHECK_T4);

    for (int16_t epoch = 0; epoch <= 1; epoch++) {
        begin(true);
        state(STATUS_PREPARE_ABORT, epoch);
        sim_txn_check_refused(c, &txn, KW_API_END_TXN, KW_PRODUCER_FENCED);
        expect(epoch == 0 ? SIM_CHECK_T4 : -1);
    }

    begin(true);
    sim_txn_check_initialized(c, PRODUCER, 0);
    expect(SIM_CHECK_T5);

    begin(true);
    struct sim_txn_offset_query query = sim_txn_check_offset_query(c, false);
    sim_txn_check_offset(c, &query, 5, KW_STR("1"));
    expect(SIM_CHECK_G9);
}
END_TEST

START_TEST(read__must_show_exactly_the_committed_records)
{
    static const struct {
        bool commit, listed, from_disk;
        int stable, violation;
    } cases[] = {
        {true, false, false, 2, -1},           {false, true, false, 2, -1},
        {true, true, false, 2, SIM_CHECK_T1},  {false, false, false, 2, SIM_CHECK_T2},
        {true, false, false, 0, SIM_CHECK_T7}, {false, false, true, 2, SIM_CHECK_T10},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        begin(cases[i].commit);
        end(cases[i].commit);
        struct kw_fetch_response_aborted_transaction aborted = {.producer_id = PRODUCER};
        struct kw_fetch_response_partition rs = {
            .high_watermark = 2,
            .last_stable_offset = cases[i].stable,
            .aborted_transactions = &aborted,
            .aborted_transactions_count = cases[i].listed,
            .records = kw_bytes_of(kept.data, cases[i].stable > 0 ? kept.size : 0)};
        struct sim_txn_read read = {.response = &rs, .from_disk = cases[i].from_disk};
        sim_txn_check_read(c, &read);
        expect(cases[i].violation);
    }
}
END_TEST

START_TEST(producer_state__must_have_exactly_the_open_transactions)
{
    const struct kw_describe_producers_response_producer open = {.producer_id = PRODUCER};
    for (size_t i = 0; i < 4; i++) {
        size_t ended = i / 2, listed = i % 2;
        begin(true);
        if (ended == 1)
            end(true);
        struct sim_txn_replica replica = {.end = sim_txn_check_end(c, SIM_TXN_KEPT),
                                          .producers = &open,
                                          .producers_count = listed};
        sim_txn_check_producers(c, SIM_CHECK_T11, &replica);
        expect(ended == listed ? SIM_CHECK_T11 : -1);
    }
}
END_TEST

UNIT_MAIN("sim_txn_check", history__that_breaks_a_rule_is_named,
          response__that_contradicts_the_history_is_named,
          read__must_show_exactly_the_committed_records,
          producer_state__must_have_exactly_the_open_transactions)
