/* The first byte selects a pattern of ListTransactions (odd), or the value of a record of
 * __transaction_state (even). Either has a 16-bit length. What follows is a text to match, or one
 * command per byte. */
#include "coordinator/transactions/shard.h"
#include "proto/base/assert.h"
#include "proto/base/regex.h"
#include "tests/fuzz/input.h"

#define ID KW_STR("t")

static void match(struct kb_view pattern, struct kb_view text)
{
    struct kb_regex *re = NULL;
    struct kb_regex_error error = {0};
    uint64_t steps = 100000;
    if (kb_regex_compile((const char *)pattern.data, pattern.size, &re, &error) < 0) {
        KB_ASSERT(error.text[0] != 0);
        return;
    }
    int first = kb_regex_match(re, (const char *)text.data, text.size, &steps);
    int second = kb_regex_match(re, (const char *)text.data, text.size, &steps);
    KB_ASSERT(second == first || second == -KB_ELIMIT);
    (void)kb_regex_free(re);
}

static void commit(struct txn_shard *s, struct coord_effects *fx)
{
    for (size_t i = 0; i < fx->records_count; i++) {
        struct kb_view key;
        struct kb_view value;
        coord_effects_record(fx, i, &key, &value);
        int r = txn_shard_replay(s, key, value);
        KB_ASSERT(r == 0);
    }
    txn_shard_committed(s, fx->records_count);
    coord_effects_clear(fx);
}

static void step(struct txn_shard *s, struct coord_now now, uint8_t bits, struct coord_effects *fx)
{
    struct txn_record r = {0};
    struct txn_partition partition = {KW_STR("a"), bits >> 6};
    bool verified = false;
    (void)txn_shard_describe(s, ID, &r);
    struct txn_command c = {.kind = (enum txn_command_kind)(bits & 3),
                            .id = ID,
                            .producer = bits & 4 ? r.previous : r.producer,
                            .v2 = bits & 8,
                            .commit = bits & 16,
                            .timeout_ms = 100,
                            .partitions = &partition,
                            .partitions_count = 1,
                            .verified = &verified,
                            .evict_above_bytes = 2048,
                            .refuse_above_bytes = 3072,
                            .has_unused_id = true,
                            .unused_id = now.wall_ms};
    (void)txn_shard_run(s, now, &c, fx);
    commit(s, fx);
    if ((bits & 32) != 0 && txn_shard_take_prepared(s) != NULL)
        txn_shard_markers_done(s, now, ID);
    txn_shard_tick(s, now, fx);
    commit(s, fx);
}

static void load(struct kb_view value, struct kb_view commands)
{
    struct kb_budget memory = {.limit_bytes = 4096};
    struct coord_now now = {0};
    struct coord_effects fx;
    struct txn_shard *s = txn_shard_new(&(struct txn_options){.timeout_max_ms = 100,
                                                              .id_expiration_ms = 300,
                                                              .expiry_interval_ms = 100,
                                                              .memory = &memory});
    coord_effects_init(&fx);
    (void)txn_shard_replay(s, kb_view_of("\0\0\0\1t", 5), value);
    txn_shard_loaded(s, now);
    while (commands.size > 0) {
        now.mono_ms += 30;
        now.wall_ms = now.due_ms = (int64_t)now.mono_ms;
        step(s, now, fuzz_take_byte(&commands), &fx);
    }
    coord_effects_release(&fx);
    (void)txn_shard_free(s);
    KB_ASSERT(memory.used_bytes == 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct kb_view in = kb_view_of(data, size);
    bool is_pattern = fuzz_take_byte(&in) % 2 == 1;
    struct kb_view head = fuzz_take_bytes(&in, fuzz_take_be16(&in));
    if (is_pattern)
        match(head, in);
    else
        load(head, in);
    return 0;
}
