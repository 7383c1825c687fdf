/* One shard with a caller that replays and commits every record, and can load them again. */
#include <stdio.h>

#include "coordinator/transactions/internal.h"
#include "tests/unit/unit.h"

enum {
    TIMEOUT_MS = 1000,
    MINUTE_MS = 60000,
    HOUR_MS = 3600000,
    EXPIRY_MS = 10 * HOUR_MS,
    LOG_MAX = 400
};
#define ID KW_STR("id")

static struct txn_shard *shard;
static struct kb_budget memory;
static struct coord_now now;
static struct coord_effects stored[LOG_MAX];
static size_t stored_count;
static size_t uncommitted;
static int64_t next_id;
static size_t reserve_bytes;

static void replay(const struct coord_effects *fx)
{
    for (size_t i = 0; i < fx->records_count; i++) {
        struct kb_view key;
        struct kb_view value;
        coord_effects_record(fx, i, &key, &value);
        ck_assert_int_eq(txn_shard_replay(shard, key, value), 0);
    }
}

static void fail_over(void)
{
    shard = txn_shard_free(shard);
    ck_assert_uint_eq(memory.used_bytes, 0);
    shard = txn_shard_new(&(struct txn_options){.timeout_max_ms = 2 * EXPIRY_MS,
                                                .id_expiration_ms = EXPIRY_MS,
                                                .expiry_interval_ms = HOUR_MS,
                                                .evict_idle_ms = MINUTE_MS,
                                                .memory = &memory,
                                                .first_connection = 10});
    for (size_t i = 0; i < stored_count; i++)
        replay(&stored[i]);
    uncommitted = 0;
    txn_shard_loaded(shard, now);
}

static void begin(void)
{
    while (stored_count > 0)
        coord_effects_release(&stored[--stored_count]);
    memory.limit_bytes = 1 << 20;
    now = (struct coord_now){.mono_ms = 1, .wall_ms = 5000, .due_ms = 5000};
    next_id = 100;
    reserve_bytes = 0;
    fail_over();
}

static struct coord_effects *new_batch(void)
{
    ck_assert_uint_lt(stored_count, LOG_MAX);
    coord_effects_init(&stored[stored_count]);
    return &stored[stored_count++];
}

static const struct coord_effects *last_batch(void)
{
    return &stored[stored_count - 1];
}

static void append(void)
{
    replay(last_batch());
    uncommitted += last_batch()->records_count;
}

static void commit(void)
{
    txn_shard_committed(shard, uncommitted);
    uncommitted = 0;
}

static void pass(int64_t ms)
{
    now.mono_ms += (uint64_t)ms;
    now.due_ms = now.wall_ms += ms;
    while (txn_shard_deadline(shard) <= now.mono_ms) {
        txn_shard_tick(shard, now, new_batch());
        append();
    }
}

static struct txn_result run(struct txn_command c)
{
    c.id = c.id.data != NULL ? c.id : ID;
    c.evict_above_bytes = memory.limit_bytes / 8 * 7;
    c.refuse_above_bytes = c.evict_above_bytes + reserve_bytes;
    struct txn_result r = txn_shard_run(shard, now, &c, new_batch());
    if (r.outcome == TXN_NEEDS_ID) {
        c.has_unused_id = true;
        c.unused_id = next_id++;
        r = txn_shard_run(shard, now, &c, &stored[stored_count - 1]);
    }
    append();
    return r;
}

static struct txn_result init_named(struct kw_str id, int32_t timeout_ms)
{
    return run((struct txn_command){
        .kind = TXN_INIT, .id = id, .producer = TXN_NO_PRODUCER, .timeout_ms = timeout_ms});
}

static struct txn_result init(struct txn_producer p)
{
    return run((struct txn_command){.kind = TXN_INIT, .producer = p, .timeout_ms = TIMEOUT_MS});
}

static struct txn_result add(struct txn_producer p, const char *topic)
{
    struct txn_partition partition = {kw_str_of(topic), 0};
    return run((struct txn_command){
        .kind = TXN_ADD, .producer = p, .partitions = &partition, .partitions_count = 1});
}

static struct txn_result end(struct txn_producer p, bool commits, bool v2)
{
    return run((struct txn_command){.kind = TXN_END, .producer = p, .commit = commits, .v2 = v2});
}

static struct txn_producer open_transaction(void)
{
    begin();
    struct txn_producer p = init(TXN_NO_PRODUCER).producer;
    ck_assert_int_eq(add(p, "a").error, KW_NONE);
    return p;
}

static void write_markers(enum txn_state state, int16_t epoch)
{
    commit();
    const struct txn_record *r = txn_shard_take_prepared(shard);
    ck_assert_ptr_nonnull(r);
    ck_assert_int_eq(r->state, state);
    ck_assert_int_eq(r->producer.epoch, epoch);
    ck_assert_ptr_null(txn_shard_take_prepared(shard));
    txn_shard_markers_done(shard, now, r->id);
}

static const char *state_of(struct kw_str id)
{
    struct txn_record r;
    return txn_shard_describe(shard, id, &r) ? txn_state_name(r.state) : "unknown";
}

static bool gives(struct txn_result r, int64_t id, int16_t epoch)
{
    return r.error == KW_NONE && r.producer.id == id && r.producer.epoch == epoch;
}

START_TEST(end__is_decided_once_and_marked_after_its_commit)
{
    struct txn_producer p = open_transaction();
    struct txn_result r = end(p, true, false);
    ck_assert(gives(r, 100, 0));
    ck_assert(!txn_shard_may_respond(shard, ID, &r));
    ck_assert_ptr_null(txn_shard_take_prepared(shard));
    commit();
    ck_assert(txn_shard_may_respond(shard, ID, &r));
    ck_assert_int_eq(end(p, false, false).error, KW_INVALID_TXN_STATE);
    ck_assert_int_eq(end(p, true, false).outcome, TXN_BLOCKED);
    ck_assert_int_eq(add(p, "a").outcome, TXN_BLOCKED);
    ck_assert_int_eq(init(TXN_NO_PRODUCER).outcome, TXN_BLOCKED);
    pass(TIMEOUT_MS + 7);
    uint64_t overdue_ms = 0;
    ck_assert_ptr_nonnull(txn_shard_most_overdue(shard, now.mono_ms, &overdue_ms));
    ck_assert_uint_eq(overdue_ms, 7);
    fail_over();
    ck_assert(txn_shard_is_ending(shard, ID));
    write_markers(TXN_PREPARE_COMMIT, 0);
    r = end(p, true, false);
    ck_assert_int_eq(r.error, KW_NONE);
    ck_assert_msg(!txn_shard_may_respond(shard, ID, &r), "the leadership is not confirmed");
    pass(100);
    fail_over();
    ck_assert_str_eq(state_of(ID), "CompleteCommit");
    ck_assert_ptr_null(txn_shard_most_overdue(shard, now.mono_ms, &overdue_ms));
}
END_TEST

START_TEST(end__with_offsets_waits_for_the_markers)
{
    struct txn_producer p = open_transaction();
    (void)add(p, "__consumer_offsets");
    struct txn_result r = end(p, true, false);
    commit();
    ck_assert(!txn_shard_may_respond(shard, ID, &r));
    write_markers(TXN_PREPARE_COMMIT, 0);
    ck_assert(txn_shard_may_respond(shard, ID, &r));
    (void)add(p, "b");
    ck_assert_uint_eq(last_batch()->records_count, 2); /* Complete shares the batch */
    ck_assert_int_eq(txn_find(shard, ID)->record.partitions_count, 1);
}
END_TEST

START_TEST(end__bumps_the_epoch_in_protocol_two)
{
    struct txn_producer old = open_transaction();
    struct txn_producer p = end(old, true, true).producer;
    ck_assert_int_eq(end(p, false, true).outcome, TXN_BLOCKED);
    fail_over();
    write_markers(TXN_PREPARE_COMMIT, 1);
    ck_assert(gives(end(old, true, true), 100, 1));
    ck_assert_int_eq(end(old, false, true).error, KW_INVALID_TXN_STATE);
    ck_assert_int_eq(add(old, "a").error, KW_PRODUCER_FENCED);
    ck_assert_int_eq(end(p, true, true).error, KW_INVALID_TXN_STATE);
    old = p;
    p = end(old, false, true).producer;
    write_markers(TXN_PREPARE_ABORT, 2);
    (void)add(p, "a");
    ck_assert_int_eq(end(old, false, true).error, KW_PRODUCER_FENCED);
    ck_assert_int_eq(init(old).error, KW_PRODUCER_FENCED);
    ck_assert_str_eq(state_of(ID), "Ongoing");
}
END_TEST

START_TEST(end__on_an_older_connection_is_late)
{
    struct txn_command c = {.kind = TXN_ADD, .producer = open_transaction(), .connection = 5};
    ck_assert_int_eq(run(c).error, KW_NONE);
    c.kind = TXN_END;
    c.connection = 4;
    ck_assert_int_eq(run(c).outcome, TXN_LATE);
    fail_over();
    c.connection = 9;
    ck_assert_int_eq(run(c).outcome, TXN_LATE);
    c.connection = 10;
    ck_assert_int_eq(run(c).error, KW_NONE);
    write_markers(TXN_PREPARE_ABORT, 0);
    c.kind = TXN_ADD;
    c.connection = 9;
    ck_assert_int_eq(run(c).outcome, TXN_LATE);
}
END_TEST

START_TEST(init__fences_the_previous_instance)
{
    struct txn_producer zombie = open_transaction();
    ck_assert_int_eq(init(TXN_NO_PRODUCER).outcome, TXN_BLOCKED);
    write_markers(TXN_PREPARE_ABORT, 1);
    ck_assert_int_eq(end(zombie, false, true).error, KW_PRODUCER_FENCED);
    ck_assert_int_eq(init(zombie).error, KW_PRODUCER_FENCED);
    struct txn_producer p = init(TXN_NO_PRODUCER).producer;
    ck_assert(gives(init(p), 100, 3));
    fail_over();
    ck_assert(gives(init(p), 100, 3)); /* a retry */
}
END_TEST

START_TEST(commands__refuse_bad_input)
{
    static const char long_id[INT16_MAX + 1] = "x";
    begin();
    ck_assert_int_eq(init_named(KW_STR(""), 1).error, KW_INVALID_REQUEST);
    ck_assert_int_eq(init_named((struct kw_str){long_id, sizeof(long_id)}, 1).error,
                     KW_INVALID_REQUEST);
    ck_assert_int_eq(init_named(ID, 0).error, KW_INVALID_TRANSACTION_TIMEOUT);
    ck_assert_int_eq(init_named(ID, 2 * EXPIRY_MS + 1).error, KW_INVALID_TRANSACTION_TIMEOUT);
    ck_assert_int_eq(last_batch()->limit, TXN_LIMIT_TIMEOUT);
    ck_assert_int_eq(add(TXN_NO_PRODUCER, "a").error, KW_INVALID_PRODUCER_ID_MAPPING);
    ck_assert_uint_eq(memory.used_bytes, 0);
    struct txn_producer p = init(TXN_NO_PRODUCER).producer;
    ck_assert_int_eq(end(p, false, false).error, KW_INVALID_TXN_STATE);
    ck_assert_int_eq(end(TXN_NO_PRODUCER, false, true).error, KW_INVALID_PRODUCER_ID_MAPPING);
    ck_assert_int_eq(add((struct txn_producer){p.id, 1}, "a").error, KW_PRODUCER_FENCED);
    ck_assert_str_eq(state_of(ID), "Empty");
}
END_TEST

START_TEST(verify__checks_each_partition_and_writes_nothing)
{
    struct txn_partition list[] = {{KW_STR("ab"), 2}, {KW_STR("a"), 0}, {KW_STR("ab"), 1}};
    bool verified[3];
    struct txn_command c = {.kind = TXN_VERIFY,
                            .producer = open_transaction(),
                            .partitions = list,
                            .partitions_count = 3,
                            .verified = verified};
    struct txn_result r = run(c);
    ck_assert_int_eq(txn_partition_error(&c, &r, 0), KW_TRANSACTION_ABORTABLE);
    ck_assert_int_eq(txn_partition_error(&c, &r, 1), KW_NONE);
    commit();
    c.kind = TXN_ADD;
    (void)run(c);
    ck_assert_int_eq(txn_find(shard, ID)->record.partitions_count, 3);
    c.kind = TXN_VERIFY;
    r = run(c);
    ck_assert_int_eq(r.error, KW_NONE);
    ck_assert_uint_eq(last_batch()->records_count, 0);
    ck_assert(!txn_shard_may_respond(shard, ID, &r));
    (void)end(c.producer, true, false);
    r = run(c);
    ck_assert_int_eq(txn_partition_error(&c, &r, 1), KW_TRANSACTION_ABORTABLE);
}
END_TEST

START_TEST(timeout__survives_a_failover_and_lets_the_producer_resume)
{
    struct txn_producer p = open_transaction();
    pass(TIMEOUT_MS / 2);
    (void)add(p, "b");
    fail_over();
    pass(TIMEOUT_MS / 2 - 1);
    ck_assert_str_eq(state_of(ID), "Ongoing");
    pass(1);
    write_markers(TXN_PREPARE_ABORT, 1);
    ck_assert_int_eq(end(p, true, false).error, KW_PRODUCER_FENCED);
    ck_assert_int_eq(end(p, true, true).error, KW_PRODUCER_FENCED);
    ck_assert(gives(end(p, false, true), 100, 1));
    ck_assert(gives(init(p), 100, 1));
}
END_TEST

START_TEST(timeout__is_not_extended_by_a_clock_that_went_back)
{
    (void)open_transaction();
    now.due_ms = now.wall_ms -= HOUR_MS;
    fail_over();
    pass(TIMEOUT_MS);
    ck_assert_str_eq(state_of(ID), "PrepareAbort");
}
END_TEST

static struct txn_producer open_in_last_epoch(void)
{
    (void)open_transaction();
    struct txn_record r = txn_find(shard, ID)->record;
    r.producer.epoch = TXN_EPOCH_MAX;
    txn_add_record(new_batch(), &r);
    append();
    return r.producer;
}

START_TEST(epoch_exhaustion__gives_a_new_producer_id)
{
    struct txn_producer p = open_in_last_epoch();
    struct txn_result r = end(p, true, true);
    ck_assert(gives(r, 101, 0));
    fail_over();
    ck_assert_int_eq(add(r.producer, "a").outcome, TXN_BLOCKED);
    ck_assert_int_eq(txn_find(shard, ID)->record.producer.id, 100); /* of the markers */
    write_markers(TXN_PREPARE_COMMIT, INT16_MAX);
    pass(100);
    ck_assert(gives(end(p, true, true), 101, 0));
    ck_assert_int_eq(add(p, "a").error, KW_PRODUCER_FENCED);
    ck_assert_int_eq(add(r.producer, "a").error, KW_NONE);
    for (int by_init = 0; by_init < 2; by_init++) {
        p = open_in_last_epoch();
        pass(TIMEOUT_MS);
        write_markers(TXN_PREPARE_ABORT, INT16_MAX);
        ck_assert_int_eq(add((struct txn_producer){100, INT16_MAX}, "a").error, KW_PRODUCER_FENCED);
        for (int attempt = 0; attempt < 2; attempt++)
            ck_assert(gives(by_init ? init(p) : end(p, false, true), 101, 0));
    }
}
END_TEST

START_TEST(expiry__removes_only_idle_ids)
{
    const void *cursor = NULL;
    struct txn_record r;
    begin();
    (void)init_named(KW_STR("idle"), 1);
    (void)add(init_named(ID, 2 * EXPIRY_MS).producer, "a");
    pass(EXPIRY_MS - 1);
    ck_assert_str_eq(state_of(KW_STR("idle")), "Empty");
    pass(HOUR_MS);
    fail_over();
    ck_assert(txn_shard_next(shard, &cursor, &r));
    ck_assert_int_eq(r.state, TXN_ONGOING);
    ck_assert(!txn_shard_next(shard, &cursor, &r));
}
END_TEST

START_TEST(memory__refuses_new_ids_until_old_ones_are_idle)
{
    char name[2000] = {0};
    int count = 0;
    begin();
    memory.limit_bytes = 8000;
    (void)init_named(KW_STR("the oldest"), 1);
    struct txn_producer p = init(TXN_NO_PRODUCER).producer;
    do { /* names of different families */
        (void)snprintf(name, sizeof(name), "%c%c", 'g' + count % 20, 'g' + count / 20);
        count++;
    } while (init_named(kw_str_of(name), 1).error == KW_NONE);
    ck_assert_int_eq(last_batch()->limit, TXN_LIMIT_MEMORY);
    ck_assert_int_ge(count, 7000 / 270); /* deploy/docs/memory.md states the size of an id */
    ck_assert_uint_le(memory.used_bytes, 7000);
    pass(HOUR_MS - 1000);
    ck_assert_int_eq(init_named(kw_str_of(name), 1).error, KW_COORDINATOR_NOT_AVAILABLE);
    pass(1000);
    ck_assert_int_eq(init_named(kw_str_of(name), 1).error, KW_NONE);
    ck_assert_int_eq(last_batch()->limit, TXN_LIMIT_IDLE_IDS);
    ck_assert_str_eq(state_of(KW_STR("the oldest")), "unknown");
    memset(name, 'x', sizeof(name) - 1);
    ck_assert_int_eq(add(p, name).error, KW_COORDINATOR_NOT_AVAILABLE);
    memory.limit_bytes = 1; /* as after taking over another broker's ids */
    ck_assert_int_eq(add(p, "a").error, KW_NONE);
    ck_assert_int_eq(end(p, true, false).error, KW_NONE);
}
END_TEST

static enum kw_error init_checkpoint(int number)
{
    char name[32];
    (void)snprintf(name, sizeof(name), "sink-%04x", number);
    return init_named(kw_str_of(name), 2 * EXPIRY_MS).error;
}

START_TEST(memory__evicts_the_dominant_family_first)
{
    int count = 0;
    begin();
    memory.limit_bytes = 8000;
    (void)init_named(KW_STR("billing"), 1);
    struct txn_producer p = init_named(KW_STR("sink-aaaa"), 2 * EXPIRY_MS).producer;
    (void)run((struct txn_command){.kind = TXN_ADD,
                                   .id = KW_STR("sink-aaaa"),
                                   .producer = p,
                                   .partitions = &(struct txn_partition){KW_STR("a"), 0},
                                   .partitions_count = 1});
    pass(2 * (int64_t)HOUR_MS);
    while (init_checkpoint(count) == KW_NONE)
        count++;
    reserve_bytes = 500; /* as for a client that adds few ids */
    ck_assert_int_eq(init_named(KW_STR("shipping"), 1).error, KW_NONE);
    reserve_bytes = 0;
    fail_over();
    for (int i = 0; i < 3 * count; i++) {
        pass(MINUTE_MS);
        ck_assert_int_eq(init_checkpoint(count + i), KW_NONE);
        ck_assert_int_eq(last_batch()->limit, TXN_LIMIT_IDLE_IDS);
    }
    ck_assert_uint_le(memory.used_bytes, 7500);
    ck_assert_str_eq(state_of(KW_STR("sink-0000")), "unknown");
    ck_assert_str_eq(state_of(KW_STR("sink-aaaa")), "Ongoing");
    ck_assert_str_eq(state_of(KW_STR("billing")), "Empty");
    ck_assert_str_eq(state_of(KW_STR("shipping")), "Empty");
}
END_TEST

START_TEST(replay__skips_unknown_and_corrupt_records)
{
    struct kb_view key;
    struct kb_view value;
    (void)open_transaction();
    struct txn_record r = txn_find(shard, ID)->record;
    r.state = TXN_STATE_COUNT_;
    txn_add_record(new_batch(), &r);
    coord_effects_record(last_batch(), 0, &key, &value);
    for (size_t size = 0; size <= value.size; size++)
        ck_assert_int_lt(txn_shard_replay(shard, key, kb_view_of(value.data, size)), 0);
    ck_assert_int_lt(txn_shard_replay(shard, kb_view_of(key.data, 3), value), 0);
    ck_assert_int_eq(txn_shard_replay(shard, kb_view_of("\0\7", 2), value), 1);
    ck_assert_int_eq(txn_shard_replay(shard, key, kb_view_of("\0\7", 2)), 1);
    ck_assert_str_eq(state_of(ID), "Ongoing");
}
END_TEST

UNIT_MAIN("transactions_shard", end__is_decided_once_and_marked_after_its_commit,
          end__with_offsets_waits_for_the_markers, end__bumps_the_epoch_in_protocol_two,
          end__on_an_older_connection_is_late, init__fences_the_previous_instance,
          commands__refuse_bad_input, verify__checks_each_partition_and_writes_nothing,
          timeout__survives_a_failover_and_lets_the_producer_resume,
          timeout__is_not_extended_by_a_clock_that_went_back,
          epoch_exhaustion__gives_a_new_producer_id, expiry__removes_only_idle_ids,
          memory__refuses_new_ids_until_old_ones_are_idle, memory__evicts_the_dominant_family_first,
          replay__skips_unknown_and_corrupt_records)
