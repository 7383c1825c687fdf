/* Each short history of a source and its copy breaks one of the mirror's invariants, or none. */
#include "tests/sim/mirror/sim_mirror_check.h"
#include "tests/unit/unit.h"

enum { NONE = SIM_CHECK_MAX_, PRODUCER = 7, SEAL_EPOCH = 5 };

static const struct kb_uuid source_id = {{1}}, copy_id = {{2}};
static struct sim_checks checks;
static struct sim_mirror_check *c;
static struct sim_origin *origin;
static struct sim_copy *copy;
static struct kb_buf response;

static void begin(uint32_t partition)
{
    checks = (struct sim_checks){0};
    c = sim_mirror_check_new(&checks, false);
    origin = sim_mirror_origin(c, partition, &source_id, 0);
    copy = sim_mirror_copy(c, partition, &copy_id, &source_id);
}

static void expect(int id)
{
    for (enum sim_check_id i = 0; i < SIM_CHECK_MAX_; i++)
        ck_assert_msg((checks.check[i].failures > 0) == ((int)i == id), "%s: %s", sim_check_name(i),
                      checks.check[i].first);
    c = sim_mirror_check_free(c);
    kb_buf_release(&response);
}

/* All have the same key. v is a value, t a tombstone, x a transaction's value, and C and A are its
 * markers. */
static struct kb_block *batch_of(char kind, uint32_t serial)
{
    struct kw_batch_builder b;
    struct kb_block *block = NULL;
    uint8_t bytes[4];
    if (kind == 'C' || kind == 'A')
        return kw_batch_new_marker(kind == 'C' ? KW_CONTROL_COMMIT : KW_CONTROL_ABORT, 0, PRODUCER,
                                   0, 1);
    kb_put_be32(bytes, serial);
    struct kw_record_header header = {KW_STR("serial"), kw_bytes_of(bytes, sizeof(bytes))};
    kw_batch_builder_init(&b);
    b.attributes = kind == 'x' ? KW_BATCH_TRANSACTIONAL : 0;
    b.producer_id = kind == 'x' ? PRODUCER : -1;
    ck_assert_int_eq(kw_batch_builder_add_headers(&b, 1, kw_bytes_of("k", 1),
                                                  kind == 't' ? (struct kw_bytes){0} : header.value,
                                                  &header, 1),
                     0);
    ck_assert_int_eq(kw_batch_builder_finish(&b, &block), 0);
    kw_batch_builder_release(&b);
    return block;
}

/* One batch for each letter, at the offset of its position. A dot leaves the offset out. */
static void write_log(struct sim_origin *to, const char *kinds, uint32_t serial, int32_t epoch)
{
    for (int64_t offset = 0; kinds[offset] != '\0'; offset++) {
        struct kw_batch b;
        if (kinds[offset] == '.')
            continue;
        struct kb_block *block = batch_of(kinds[offset], serial + (uint32_t)offset);
        kw_batch_set_offset(block->data, offset, epoch);
        ck_assert_int_eq(kw_batch_parse(block->data, block->size, &b), KW_BATCH_WHOLE);
        if (to != NULL) {
            sim_mirror_check_origin_batch(c, to, &b);
        } else {
            sim_mirror_check_copy_batch(c, copy, &b);
            kb_buf_append(&response, block->data, block->size);
        }
        (void)kb_block_unref(block);
    }
}

static void mirror(uint32_t partition, const char *source, const char *copied)
{
    begin(partition);
    write_log(origin, source, 1, 0);
    write_log(NULL, copied, 1, 0);
}

static void seal(const char *markers, bool failed_over)
{
    copy->seal_epoch = SEAL_EPOCH;
    write_log(NULL, markers, 0, SEAL_EPOCH);
    sim_mirror_check_writable(c, copy, failed_over);
}

START_TEST(copy__lacks_only_what_compaction_may_remove)
{
    static const struct {
        const char *source, *copied;
        uint32_t partition;
        int violated;
    } cases[] = {
        {"vxCv", "vxCv", SIM_MIRROR_EVENTS, NONE},
        {"vvv", "v.v", SIM_MIRROR_EVENTS, SIM_CHECK_P32},
        {"xC", "xA", SIM_MIRROR_EVENTS, SIM_CHECK_P32},
        {"v", "vv", SIM_MIRROR_EVENTS, SIM_CHECK_P32},
        {"vvv", "v.v", SIM_MIRROR_KEYED, NONE},
        {"vtx", "..x", SIM_MIRROR_KEYED, NONE},
        {"vtx", "v.x", SIM_MIRROR_KEYED, SIM_CHECK_P32},
        {"xAv", "x.v", SIM_MIRROR_KEYED, SIM_CHECK_P32},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        mirror(cases[i].partition, cases[i].source, cases[i].copied);
        expect(cases[i].violated);
    }
}
END_TEST

START_TEST(read_committed__needs_the_aborted_transactions)
{
    struct kw_fetch_response_aborted_transaction aborted = {.producer_id = PRODUCER};
    for (int32_t listed = 0; listed < 2; listed++) {
        mirror(SIM_MIRROR_EVENTS, "xAxC", "xAxC");
        struct kw_fetch_response_partition rs = {
            .high_watermark = 4,
            .last_stable_offset = 4,
            .aborted_transactions = &aborted,
            .aborted_transactions_count = listed,
            .records = kw_bytes_of(response.data, response.size)};
        ck_assert_int_eq(sim_mirror_check_read(c, copy, 0, true, &rs), 4);
        expect(listed == 1 ? NONE : SIM_CHECK_P33);
    }
}
END_TEST

START_TEST(writers__take_turns)
{
    mirror(SIM_MIRROR_EVENTS, "vv", "v");
    write_log(NULL, ".v", SIM_SERIAL_LOCAL, 0);
    expect(SIM_CHECK_P34);
    mirror(SIM_MIRROR_EVENTS, "vv", "v");
    seal("", true);
    write_log(NULL, ".v", 1, SEAL_EPOCH);
    expect(SIM_CHECK_P34);
}
END_TEST

START_TEST(promote__keeps_what_failover_may_lose)
{
    for (int failover = 0; failover < 2; failover++) {
        mirror(SIM_MIRROR_EVENTS, "vv", "v");
        origin->promised = 2;
        seal("", failover);
        expect(failover ? NONE : SIM_CHECK_P35);
        mirror(SIM_MIRROR_EVENTS, "x", "x");
        origin->promised = 1;
        seal(".A", failover);
        expect(failover ? NONE : SIM_CHECK_P35);
    }
}
END_TEST

START_TEST(seal__ends_transactions_and_forgets_producers)
{
    mirror(SIM_MIRROR_EVENTS, "x", "x");
    seal("", true);
    expect(SIM_CHECK_P36);
    mirror(SIM_MIRROR_EVENTS, "v", "v");
    seal("", true);
    sim_mirror_check_acked(c, copy, 0, SIM_SERIAL_LOCAL);
    expect(SIM_CHECK_P36);
}
END_TEST

START_TEST(halt__comes_exactly_with_divergence)
{
    mirror(SIM_MIRROR_LATE, "vv", "vv");
    sim_mirror_check_halted(c, copy, "diverged");
    expect(SIM_CHECK_P38);
    for (int goes_on = 0; goes_on < 2; goes_on++) {
        mirror(SIM_MIRROR_LATE, "vv", "vv");
        sim_mirror_check_diverged(c, SIM_MIRROR_LATE, 1);
        write_log(sim_mirror_current(c, SIM_MIRROR_LATE), "vtv", 1, 1);
        ck_assert(!sim_mirror_is_current(c, copy));
        if (goes_on)
            write_log(NULL, "..v", 1, 0);
        else
            sim_mirror_check_halted(c, copy, "diverged");
        expect(goes_on ? SIM_CHECK_P38 : NONE);
    }
}
END_TEST

UNIT_MAIN("sim_mirror_check", copy__lacks_only_what_compaction_may_remove,
          read_committed__needs_the_aborted_transactions, writers__take_turns,
          promote__keeps_what_failover_may_lose, seal__ends_transactions_and_forgets_producers,
          halt__comes_exactly_with_divergence)
