/* Each response to a consumer breaks one invariant of tiering and backups, or none. */
#include "proto/kafka/error.h"
#include "tests/sim/tier/sim_tier_check.h"
#include "tests/unit/unit.h"

enum { NONE = SIM_CHECK_MAX_, RECORDS = 4, STEP_MS = 1000 };

static struct sim_checks checks;
static struct sim_tier_log history;

/* One record, whose timestamp rises with its offset. */
static void append(struct kb_buf *to, int64_t offset, const char *value)
{
    struct kw_batch_builder b;
    struct kb_block *block = NULL;
    kw_batch_builder_init(&b);
    ck_assert_int_eq(kw_batch_builder_add_headers(&b, offset * STEP_MS, kw_bytes_of("k", 1),
                                                  kw_bytes_of(value, 1), NULL, 0),
                     0);
    ck_assert_int_eq(kw_batch_builder_finish(&b, &block), 0);
    kw_batch_builder_release(&b);
    kw_batch_set_offset(block->data, offset, 0);
    kb_buf_append(to, block->data, block->size);
    (void)kb_block_unref(block);
}

static void begin(void)
{
    checks = (struct sim_checks){0};
    history = (struct sim_tier_log){.ledger.end = RECORDS};
    for (int64_t offset = 0; offset < RECORDS; offset++) {
        struct sim_entry entries[SIM_BATCH_RECORDS_MAX];
        struct kb_buf bytes = {0};
        struct kw_batch b;
        append(&bytes, offset, "v");
        ck_assert_int_eq(kw_batch_parse(bytes.data, bytes.size, &b), KW_BATCH_WHOLE);
        ck_assert_int_eq(sim_entries_of(&b, entries), 1);
        sim_ledger_add(&history.ledger, &entries[0]);
        kb_buf_release(&bytes);
    }
}

static void expect(int id)
{
    for (enum sim_check_id i = 0; i < SIM_CHECK_MAX_; i++)
        ck_assert_msg((checks.check[i].failures > 0) == ((int)i == id), "%s: %s", sim_check_name(i),
                      checks.check[i].first);
    sim_ledger_release(&history.ledger);
}

START_TEST(fetch__changes_and_skips_nothing)
{
    /* A letter is the value at the offset of its position. A dot leaves the offset out. */
    static const struct {
        const char *values;
        bool compacted, restored;
        int id;
    } cases[] = {
        {"vvvv", false, false, NONE},           {"v.v", true, false, NONE},
        {"v.v", false, false, SIM_CHECK_P49},   {"vw", false, false, SIM_CHECK_P49},
        {"vvvvv", false, false, SIM_CHECK_P49}, {"vvv", false, true, NONE},
        {".vv", false, true, SIM_CHECK_P50},    {"vvvv", false, true, SIM_CHECK_P50},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        const struct sim_tier_range range = {&history, cases[i].restored, 0, RECORDS - 1};
        struct kb_buf bytes = {0};
        int64_t end = 0;
        begin();
        history.compacted = cases[i].compacted;
        for (; cases[i].values[end] != '\0'; end++) {
            if (cases[i].values[end] != '.')
                append(&bytes, end, &cases[i].values[end]);
        }
        struct kw_fetch_response_partition rs = {.records = kw_bytes_of(bytes.data, bytes.size)};
        ck_assert_int_eq(sim_tier_check_fetch(&checks, &range, 0, true, &rs, 0), end);
        kb_buf_release(&bytes);
        expect(cases[i].id);
    }
}
END_TEST

START_TEST(fetch__is_out_of_range_only_for_what_may_be_gone)
{
    const struct kw_fetch_response_partition rs = {.error_code = KW_OFFSET_OUT_OF_RANGE};
    const struct sim_tier_range range = {.log = &history};
    for (int64_t from = 1; from <= 2; from++) {
        begin();
        history.retention_ms = STEP_MS;
        ck_assert_int_eq(sim_tier_check_fetch(&checks, &range, from, false, &rs, 2500), 2);
        expect(from < 2 ? NONE : SIM_CHECK_P49);
    }
}
END_TEST

START_TEST(search__finds_the_first_record)
{
    for (int64_t found = -1; found < RECORDS; found++) {
        begin();
        sim_tier_check_search(&checks, &history, STEP_MS, found, RECORDS, 0);
        expect(found == 1 ? NONE : SIM_CHECK_P49);
    }
}
END_TEST

UNIT_MAIN("sim_tier_check", fetch__changes_and_skips_nothing,
          fetch__is_out_of_range_only_for_what_may_be_gone, search__finds_the_first_record)
