/* coordinator/share without a broker. Ranges are written as "first-last:deliveries". */
#include <stdio.h>

#include "coordinator/share/dead_letter.h"
#include "coordinator/share/shard.h"
#include "proto/base/prng.h"
#include "proto/kafka/batch.h"
#include "proto/kafka/messages.h"
#include "tests/unit/unit.h"

enum { ANN = 1, BOB = 2, LOCK_MS = 100, BATCH = 8, BATCHES = 40, LOG_END = BATCH * BATCHES };

static struct share_partition p;
static struct share_rules rules;
static struct share_batch batches[BATCHES];
static struct share_ranges got;
static uint64_t now_ms;

static void begin(void)
{
    share_partition_release(&p);
    share_partition_init(&p, 0);
    rules = (struct share_rules){
        .delivery_limit = 5, .lock_ms = LOCK_MS, .locks_max = 100, .renewable = true};
    now_ms = 1;
    for (int64_t i = 0; i < BATCHES; i++)
        batches[i] = (struct share_batch){.first = i * BATCH, .last = i * BATCH + BATCH - 1};
}

static const char *text_of(const struct share_ranges *list)
{
    static char text[4096];
    int size = 0;
    text[0] = '\0';
    for (size_t i = 0; i < list->count; i++)
        size += snprintf(text + size, sizeof(text) - (size_t)size, "%s%d-%d:%d", i > 0 ? " " : "",
                         (int)list->items[i].first, (int)list->items[i].last,
                         list->items[i].deliveries);
    return text;
}

static const char *acquire(uint64_t owner, int32_t records_max, bool strict)
{
    struct share_acquisition a = {owner,   now_ms,    records_max,
                                  strict,  2 * BATCH, share_partition_next(&p, &rules),
                                  batches, BATCHES};
    got.count = 0;
    for (size_t i = 0; i < BATCHES; i++)
        batches[i].acquired = false;
    if (a.offset >= 0)
        (void)share_partition_acquire(&p, &rules, &a, &got);
    return text_of(&got);
}

/* One letter for all offsets or one for each: gap, accept, release, x for reject, n for renew. */
static enum kw_error ack(uint64_t owner, int64_t first, int64_t last, const char *letters)
{
    int8_t types[16];
    struct kw_share_fetch_request_acknowledgement_batch b = {
        .first_offset = first, .last_offset = last, .acknowledge_types = types};
    struct share_acks acks = {owner, now_ms, true, &b, 1};
    const char *why = NULL;
    for (; *letters != '\0'; letters++)
        types[b.acknowledge_types_count++] = (int8_t)strcspn("garxn", (char[]){*letters, '\0'});
    if (!share_acks_are_valid(&acks))
        return KW_INVALID_REQUEST;
    return share_partition_acknowledge(&p, &rules, &acks, &why);
}

static void fail_over(void)
{
    struct kb_buf bytes = {0};
    int32_t epoch = 0;
    share_snapshot_write(&p, rules.delivery_limit, 7, &bytes);
    share_partition_release(&p);
    ck_assert_int_eq(share_snapshot_read(kb_view_of(bytes.data, bytes.size), &p, &epoch), 0);
    ck_assert_int_eq(epoch, 7);
    kb_buf_release(&bytes);
}

START_TEST(acquire__follows_the_mode_and_the_lock_limit)
{
    begin();
    rules.locks_max = 36;
    ck_assert_str_eq(acquire(ANN, 20, false), "0-15:1 16-23:1");
    ck_assert(batches[2].acquired && !batches[3].acquired);
    ck_assert_str_eq(acquire(BOB, 3, true), "24-26:1");
    ck_assert_str_eq(acquire(BOB, 99, true), "27-35:1");
    ck_assert_str_eq(acquire(BOB, 99, false), "");
    ck_assert_int_eq(ack(BOB, 30, 30, "a"), KW_NONE);
    ck_assert_str_eq(acquire(BOB, 99, false), "36-39:1");
    ck_assert_int_eq(ack(ANN, 1, 3, "rar"), KW_NONE);
    ck_assert_str_eq(acquire(BOB, 99, false), "1-1:2 3-3:2");
}
END_TEST

START_TEST(acquire__splits_a_huge_batch)
{
    begin();
    batches[0].last = 1000000;
    ck_assert_str_eq(acquire(ANN, 1, false), "0-32767:1");
    fail_over();
}
END_TEST

START_TEST(acquire__finishes_markers_and_compacted_offsets)
{
    begin();
    batches[0].first = 3;
    batches[1].skip = true;
    ck_assert_str_eq(acquire(ANN, 6, false), "3-7:1 16-23:1");
    ck_assert(!batches[1].acquired);
    ck_assert_int_eq(ack(ANN, 7, 9, "g"), KW_NONE);
    share_partition_unlock(&p, &rules, ANN, now_ms);
    batches[0].first = 6;
    ck_assert_str_eq(acquire(ANN, 1, false), "6-6:2");
    ck_assert_int_eq(share_partition_start(&p), 6);
}
END_TEST

START_TEST(acquire__isolates_a_record_that_keeps_failing)
{
    static const char *const attempts[] = {"0-7:1", "0-7:2", "0-7:3", "0-3:4", "0-0:5", "1-1:5"};
    begin();
    for (size_t i = 0; i < sizeof(attempts) / sizeof(attempts[0]); i++) {
        now_ms += LOCK_MS;
        share_partition_unlock(&p, &rules, 0, now_ms);
        ck_assert_str_eq(acquire(ANN, BATCH, false), attempts[i]);
    }
    fail_over();
    ck_assert_str_eq(acquire(BOB, BATCH, false), "1-1:5");
    share_partition_undo(&p, &got);
    ck_assert_str_eq(text_of(&p.ranges), "1-3:4 4-7:3");
}
END_TEST

START_TEST(acknowledge__is_all_or_nothing)
{
    begin();
    ck_assert_int_eq(ack(ANN, 0, 0, "a"), KW_INVALID_RECORD_STATE);
    (void)acquire(ANN, 4, true);
    (void)acquire(BOB, 4, true);
    ck_assert_int_eq(ack(ANN, 0, 4, "a"), KW_INVALID_RECORD_STATE);
    ck_assert_int_eq(ack(BOB, 4, INT64_MAX, "a"), KW_INVALID_REQUEST);
    ck_assert_int_eq(ack(ANN, 1, 0, "a"), KW_INVALID_REQUEST);
    ck_assert_int_eq(ack(ANN, -1, 0, "a"), KW_INVALID_REQUEST);
    ck_assert_int_eq(ack(ANN, 0, 2, "aa"), KW_INVALID_REQUEST);
    ck_assert_int_eq(ack(ANN, 0, 0, ""), KW_INVALID_REQUEST);
    ck_assert_int_eq(ack(ANN, 0, 0, "?"), KW_INVALID_REQUEST);
    rules.renewable = false;
    ck_assert_int_eq(ack(ANN, 0, 1, "an"), KW_INVALID_RECORD_STATE);
    ck_assert_int_eq(p.unfinished, 8);
    ck_assert_int_eq(ack(ANN, 0, 2, "arx"), KW_NONE);
    ck_assert_int_eq(ack(ANN, 0, 0, "a"), KW_NONE); /* below the start offset */
    ck_assert_int_eq(ack(ANN, 1, 1, "a"), KW_INVALID_RECORD_STATE);
    ck_assert_int_eq(ack(ANN, 2, 3, "a"), KW_INVALID_RECORD_STATE);
}
END_TEST

START_TEST(log_bounds__keep_locks_and_dead_letters)
{
    begin();
    rules.dead_letters = true;
    (void)acquire(ANN, 4, true);
    ck_assert_int_eq(ack(ANN, 0, 2, "rxx"), KW_NONE);
    share_partition_skip_to(&p, 10);
    ck_assert_str_eq(text_of(&p.ranges), "1-2:1 3-3:1");
    ck_assert_str_eq(acquire(BOB, 1, false), "10-15:1");
    got.count = 0;
    share_partition_dead_letters(&p, 99, &got);
    share_partition_archive(&p, &got, 1);
    share_partition_truncate(&p, 12);
    ck_assert_str_eq(text_of(&p.ranges), "2-2:1 3-3:1 10-11:1");
    ck_assert_int_eq(p.end_offset, 12);
}
END_TEST

/* ---- against a reference with one entry per offset ---- */

static struct share_range model[LOG_END];

static void model_unlock(struct share_range *m, enum share_state state)
{
    bool exhausted = state == SHARE_AVAILABLE && m->deliveries >= rules.delivery_limit;
    *m = (struct share_range){.state = exhausted ? SHARE_EXHAUSTED : state,
                              .deliveries = m->deliveries};
}

static void model_acquire(struct kb_prng *prng, uint64_t owner)
{
    (void)acquire(owner, 1 + (int32_t)kb_prng_below(prng, 20), kb_prng_below(prng, 2) == 0);
    if (kb_prng_below(prng, 8) == 0) {
        share_partition_undo(&p, &got);
        return;
    }
    for (size_t i = 0; i < got.count; i++) {
        for (int64_t o = got.items[i].first; o <= got.items[i].last; o++) {
            ck_assert(model[o].state == SHARE_AVAILABLE && batches[o / BATCH].acquired &&
                      got.items[i].deliveries == model[o].deliveries + 1);
            model[o] = (struct share_range){
                o, o, owner, now_ms + LOCK_MS, got.items[i].deliveries, SHARE_ACQUIRED};
        }
    }
}

static void model_ack(struct kb_prng *prng, uint64_t owner)
{
    const struct share_range *r = &p.ranges.items[kb_prng_below(prng, p.ranges.count)];
    int64_t first = r->first + (int64_t)kb_prng_below(prng, (uint64_t)(r->last - r->first + 1));
    int64_t last = first + (int64_t)kb_prng_below(prng, 4);
    char letters[5] = "";
    bool held = true;
    for (int64_t o = first; o <= last; o++) {
        held = held && o < LOG_END && model[o].owner == owner;
        letters[o - first] = "arxn"[kb_prng_below(prng, 4)];
    }
    ck_assert_int_eq(ack(owner, first, last, letters) == KW_NONE, held);
    for (int64_t o = first; held && o <= last; o++) {
        char type = letters[o - first];
        if (type == 'n')
            model[o].deadline_ms = now_ms + LOCK_MS;
        else if (type == 'r')
            model_unlock(&model[o], SHARE_AVAILABLE);
        else
            model_unlock(&model[o], type == 'a' ? SHARE_FINISHED : SHARE_REJECTED);
    }
}

static void model_pass_time(bool fails_over)
{
    int64_t letters = 3;
    now_ms += 10;
    got.count = 0;
    share_partition_dead_letters(&p, letters, &got);
    share_partition_archive(&p, &got, INT64_MAX);
    if (fails_over)
        fail_over();
    share_partition_unlock(&p, &rules, 0, now_ms);
    for (struct share_range *m = model; m < model + LOG_END; m++) {
        if ((m->state == SHARE_REJECTED || m->state == SHARE_EXHAUSTED) && letters-- > 0)
            m->state = SHARE_FINISHED;
        if (m->state != SHARE_ACQUIRED || !(fails_over || m->deadline_ms <= now_ms))
            continue;
        if (fails_over && m->deliveries == rules.delivery_limit)
            m->deliveries--;
        model_unlock(m, SHARE_AVAILABLE);
    }
}

static bool matches_model(void)
{
    size_t next = 0;
    for (int64_t o = 0; o < p.end_offset; o++) {
        const struct share_range *m = &model[o];
        const struct share_range *r = next < p.ranges.count ? &p.ranges.items[next] : NULL;
        if (r == NULL || o < r->first) {
            if (m->state != SHARE_FINISHED)
                return false;
            continue;
        }
        if (r->state != m->state || r->owner != m->owner || r->deliveries != m->deliveries ||
            r->deadline_ms != m->deadline_ms)
            return false;
        next += o == r->last;
    }
    return true;
}

START_TEST(partition__matches_the_reference)
{
    for (uint64_t seed = 1; seed <= 10; seed++) {
        struct kb_prng prng;
        kb_prng_init(&prng, seed);
        begin();
        rules.dead_letters = true;
        memset(model, 0, sizeof(model));
        while (share_partition_start(&p) < LOG_END) {
            uint64_t step = kb_prng_below(&prng, 100);
            if (step < 20)
                model_pass_time(step == 0);
            else if (step < 50 || p.ranges.count == 0)
                model_acquire(&prng, ANN + step % 2);
            else
                model_ack(&prng, ANN + step % 2);
            ck_assert(matches_model());
        }
    }
}
END_TEST

/* ---- the shard ---- */

static size_t replay_all(struct share_shard *s, struct coord_effects *fx)
{
    size_t count = fx->records_count;
    for (size_t i = 0; i < count; i++) {
        struct kb_view key;
        struct kb_view value;
        coord_effects_record(fx, i, &key, &value);
        ck_assert_int_eq(share_shard_replay(s, kb_view_of(key.data, key.size - 1), value, 0),
                         -KB_ECORRUPT);
        ck_assert_int_eq(share_shard_replay(s, key, kb_view_str("newer"), 0), 1);
        ck_assert_int_eq(share_shard_replay(s, key, value, 0), 0);
    }
    coord_effects_clear(fx);
    return count;
}

START_TEST(shard__fences_earlier_writers)
{
    const struct kw_str group = KW_STR("g");
    const struct kb_view snapshot = kb_view_of("\x02\x0a", 2);
    struct kb_budget memory = {0};
    struct coord_holdings families = {0};
    struct share_shard *s = share_shard_new(&memory, &families);
    struct share_stored old = {.leader_epoch = 1};
    struct share_stored next = {.leader_epoch = 2};
    struct coord_effects fx;
    coord_effects_init(&fx);
    ck_assert_int_eq(share_shard_load(s, group, &old, &fx), KW_COORDINATOR_NOT_AVAILABLE);
    ck_assert_int_eq(share_shard_reset(s, group, &old.key, 3, &fx), KW_COORDINATOR_NOT_AVAILABLE);
    memory.limit_bytes = 10000;
    ck_assert_int_eq(share_shard_load(s, group, &old, &fx), KW_NONE);
    ck_assert_uint_eq(replay_all(s, &fx), 1);
    old.snapshot = kb_view_of("\x02\x0a\x00\x0c\x00", 5); /* a range beyond the end offset */
    ck_assert_int_eq(share_shard_write(s, group, &old, &fx), KW_INVALID_REQUEST);
    old.snapshot = snapshot;
    for (old.version = 2; old.version > 0; old.version--) {
        ck_assert_int_eq(share_shard_write(s, group, &old, &fx), KW_NONE);
        ck_assert_uint_eq(replay_all(s, &fx), old.version == 2);
    }
    ck_assert_int_eq(share_shard_load(s, group, &next, &fx), KW_NONE);
    ck_assert(kb_view_equal(next.snapshot, snapshot));
    next.snapshot = snapshot;
    ck_assert_uint_eq(replay_all(s, &fx), 1);
    ck_assert_int_eq(share_shard_write(s, group, &old, &fx), KW_FENCED_STATE_EPOCH);
    ck_assert_int_eq(share_shard_load(s, group, &old, &fx), KW_FENCED_LEADER_EPOCH);
    ck_assert_int_eq(share_shard_reset(s, group, &old.key, INT64_MAX, &fx), KW_NONE);
    ck_assert_uint_eq(replay_all(s, &fx), 1);
    ck_assert_int_eq(share_shard_write(s, group, &next, &fx), KW_FENCED_STATE_EPOCH);
    share_shard_delete(s, KW_STR("other"), NULL, NULL, &fx);
    share_shard_delete(s, group, NULL, NULL, &fx);
    ck_assert_uint_eq(replay_all(s, &fx), 1);
    ck_assert_int_eq(share_shard_write(s, group, &next, &fx), KW_FENCED_STATE_EPOCH);
    ck_assert_uint_eq(memory.used_bytes, 0);
    coord_effects_release(&fx);
    (void)share_shard_free(s);
}
END_TEST

START_TEST(dead_letters__fit_the_topic_and_stop_where_the_read_ends)
{
    static const uint8_t value[2000];
    static const struct {
        int64_t first, last;
        int32_t uncopied;
    } expected[] = {{0, 1, 1}, {2, 3, 1}}; /* 0 is deleted, 2 is too large, 4 was not read */
    struct kw_batch_builder builder;
    struct kb_block *block = NULL;
    struct kb_chain source = {0};
    kw_batch_builder_init(&builder);
    builder.codec = KW_CODEC_GZIP;
    builder.base_offset = 1;
    for (int offset = 1; offset <= 3; offset++)
        (void)kw_batch_builder_add(&builder, 0, kw_bytes_of("k", 1),
                                   kw_bytes_of(value, offset == 2 ? sizeof(value) : 9));
    ck_assert_int_eq(kw_batch_builder_finish(&builder, &block), 0);
    kb_chain_add_block(&source, block, 0, block->size);
    for (size_t i = 0; i < 2; i++) {
        struct share_range range = {.first = expected[i].first, .last = 4};
        struct share_dead_letters d = {.group = KW_STR("g"),
                                       .topic = "t",
                                       .offsets = {&range, 1, 1},
                                       .source = &source,
                                       .bytes_max = 1000};
        share_dead_letters_build(&d);
        ck_assert_int_eq(d.last_offset, expected[i].last);
        ck_assert_int_eq(d.uncopied, expected[i].uncopied);
        ck_assert_uint_le(d.batch->size, d.bytes_max);
        (void)kb_block_unref(d.batch);
    }
    kb_chain_release(&source);
    (void)kb_block_unref(block);
    kw_batch_builder_release(&builder);
}
END_TEST

static const char *acquire_at(uint64_t at_ms)
{
    now_ms = at_ms;
    share_partition_unlock(&p, &rules, 0, now_ms);
    return acquire(ANN, 2, true);
}

START_TEST(backoff__doubles_up_to_its_limit_and_ends_with_the_leader)
{
    const uint64_t minute = 60000;
    begin();
    rules = (struct share_rules){.delivery_limit = 5,
                                 .lock_ms = LOCK_MS,
                                 .locks_max = 2,
                                 .backoff_ms = 5 * 60000,
                                 .dead_letters = true};
    ck_assert_str_eq(acquire_at(0), "0-1:1");
    ck_assert_int_eq(ack(ANN, 0, 0, "r"), KW_NONE);
    ck_assert_int_eq(ack(ANN, 0, 0, "a"), KW_INVALID_RECORD_STATE);
    ck_assert_str_eq(acquire_at(minute), ""); /* the other lock expires */
    ck_assert_str_eq(acquire_at(5 * minute - 1), "");
    ck_assert_str_eq(acquire_at(5 * minute), "0-0:2");
    share_partition_unlock(&p, &rules, ANN, now_ms);
    ck_assert_str_eq(acquire_at(6 * minute), "1-1:2");
    ck_assert_int_eq(ack(ANN, 1, 1, "a"), KW_NONE);
    rules.locks_max = 1;
    ck_assert_str_eq(acquire_at(15 * minute - 1), "");
    ck_assert_str_eq(acquire_at(15 * minute), "0-0:3");
    ck_assert_int_eq(ack(ANN, 0, 0, "r"), KW_NONE);
    ck_assert_str_eq(acquire_at(30 * minute - 1), "");
    ck_assert_str_eq(acquire_at(30 * minute), "0-0:4");
    ck_assert_int_eq(ack(ANN, 0, 0, "r"), KW_NONE);
    fail_over();
    ck_assert_str_eq(acquire_at(30 * minute), "0-0:5");
    ck_assert_int_eq(ack(ANN, 0, 0, "r"), KW_NONE);
    ck_assert(p.has_dead_letters);
}
END_TEST

UNIT_MAIN("share_state", backoff__doubles_up_to_its_limit_and_ends_with_the_leader,
          acquire__follows_the_mode_and_the_lock_limit, acquire__splits_a_huge_batch,
          acquire__finishes_markers_and_compacted_offsets,
          acquire__isolates_a_record_that_keeps_failing, acknowledge__is_all_or_nothing,
          log_bounds__keep_locks_and_dead_letters, partition__matches_the_reference,
          shard__fences_earlier_writers, dead_letters__fit_the_topic_and_stop_where_the_read_ends)
