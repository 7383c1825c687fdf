/* InitProducerId, AddPartitionsToTxn, verification and EndTxn, in both protocols. */
#include "coordinator/transactions/internal.h"
#include "proto/base/mutant.h"

/* One command in progress. */
struct run {
    struct txn_shard *shard;
    struct coord_now now;
    const struct txn_command *command;
    struct coord_effects *fx;
    struct txn *txn;          /* NULL: the id is unknown */
    struct txn_record record; /* a copy of its state, which the command changes and writes */
};

static struct txn_result undecided(enum txn_outcome outcome)
{
    return (struct txn_result){
        .outcome = outcome, .error = KW_CONCURRENT_TRANSACTIONS, .producer = TXN_NO_PRODUCER};
}

static struct txn_result failure(enum kw_error error)
{
    return (struct txn_result){.error = error, .producer = TXN_NO_PRODUCER};
}

static struct txn_result success(const struct run *r)
{
    return (struct txn_result){.producer = txn_successor(&r->record)};
}

static struct txn_result store(const struct run *r)
{
    txn_write(r->txn, r->record, r->now, r->fx);
    return success(r);
}

static void note_limit(const struct run *r, enum txn_limit limit, uint64_t value)
{
    r->fx->limit = (int)limit;
    r->fx->limit_value = value;
}

static bool is_sender(const struct run *r, struct txn_producer p)
{
    return p.id >= 0 && p.epoch <= TXN_EPOCH_MAX && p.id == r->command->producer.id &&
           (p.epoch == r->command->producer.epoch || KB_MUTANT("txn-epoch-unchecked"));
}

static enum kw_error check_sender(const struct run *r)
{
    struct txn_producer current = txn_successor(&r->record);
    int64_t id = r->command->producer.id;
    if (is_sender(r, current))
        return KW_NONE;
    bool known = id >= 0 && (id == current.id || id == r->record.previous.id);
    return known ? KW_PRODUCER_FENCED : KW_INVALID_PRODUCER_ID_MAPPING;
}

static bool is_ending(const struct run *r)
{
    return r->record.state == TXN_PREPARE_COMMIT || r->record.state == TXN_PREPARE_ABORT;
}

/* In protocol 1, only its connection tells a delayed request from one of the next transaction
 * (KAFKA-17754). */
static bool is_late(const struct run *r)
{
    const struct txn_command *c = r->command;
    return !c->v2 && c->connection != 0 && c->connection < r->txn->connection;
}

/* Take the next epoch or a new producer id. False: the command brought none. */
static bool bump_epoch(struct run *r)
{
    struct txn_producer *p = &r->record.producer;
    if (p->id >= 0 && (p->epoch < TXN_EPOCH_MAX || KB_MUTANT("txn-epoch-overflows"))) {
        if (!KB_MUTANT("txn-init-keeps-epoch"))
            p->epoch++;
        return true;
    }
    *p = (struct txn_producer){r->command->unused_id, 0};
    return r->command->has_unused_id;
}

/* ---- InitProducerId ---- */

static bool make_room_for_id(const struct run *r)
{
    const struct txn_command *c = r->command;
    size_t bytes = txn_bytes(&r->record);
    size_t total = r->shard->options.memory->used_bytes + bytes;
    if (total <= c->evict_above_bytes)
        return true;
    if (txn_evict(r->shard, r->now, bytes, r->fx)) {
        note_limit(r, TXN_LIMIT_IDLE_IDS, c->evict_above_bytes);
        return true;
    }
    if (total > c->refuse_above_bytes)
        note_limit(r, TXN_LIMIT_MEMORY, c->refuse_above_bytes);
    return total <= c->refuse_above_bytes;
}

static struct txn_result init(struct run *r)
{
    const struct txn_command *c = r->command;
    int32_t timeout_max_ms = r->shard->options.timeout_max_ms;
    bool resumes = c->producer.id >= 0; /* KIP-360: the same instance wants a new epoch */
    bool bumped = is_sender(r, r->record.previous);
    if (c->timeout_ms > timeout_max_ms)
        note_limit(r, TXN_LIMIT_TIMEOUT, (uint64_t)timeout_max_ms);
    if (c->timeout_ms <= 0 || c->timeout_ms > timeout_max_ms)
        return failure(KW_INVALID_TRANSACTION_TIMEOUT);
    if (r->txn != NULL && resumes && !bumped && check_sender(r) != KW_NONE)
        return failure(KW_PRODUCER_FENCED);
    if (r->record.state == TXN_ONGOING)
        txn_write_fence(r->txn, resumes, r->now, r->fx);
    if (r->record.state == TXN_ONGOING || is_ending(r))
        return undecided(TXN_BLOCKED);
    if ((!bumped || r->record.producer.epoch > TXN_EPOCH_MAX) && !bump_epoch(r))
        return undecided(TXN_NEEDS_ID);
    if (r->txn == NULL && !make_room_for_id(r))
        return failure(KW_COORDINATOR_NOT_AVAILABLE);
    if (r->txn != NULL)
        r->txn->connection = 0; /* the new epoch fences every delayed request */
    r->record.state = TXN_EMPTY;
    r->record.previous = resumes && r->txn != NULL ? c->producer : TXN_NO_PRODUCER;
    r->record.timeout_ms = c->timeout_ms;
    r->record.start_ms = -1;
    return store(r);
}

/* ---- partitions ---- */

static bool has_all_partitions(const struct run *r)
{
    const struct txn_command *c = r->command;
    for (int32_t i = 0; i < c->partitions_count; i++) {
        if (!txn_has_partition(&r->record, &c->partitions[i]))
            return false;
    }
    return r->record.state == TXN_ONGOING;
}

/* A failover can load more than the budget, and the ids that moved must keep working. So each may
 * always have a small transaction. */
static bool has_room_for_partitions(const struct run *r)
{
    enum { GUARANTEED_BYTES = 512 };
    const struct kb_budget *memory = r->shard->options.memory;
    size_t others = memory->used_bytes - txn_bytes(&r->txn->record);
    if (txn_partitions_bytes(&r->record) <= GUARANTEED_BYTES ||
        others + txn_bytes(&r->record) <= memory->limit_bytes)
        return true;
    note_limit(r, TXN_LIMIT_MEMORY, memory->limit_bytes);
    return false;
}

static struct txn_result store_ongoing(struct run *r)
{
    if (!has_room_for_partitions(r))
        return failure(KW_COORDINATOR_NOT_AVAILABLE);
    if (r->record.state != TXN_ONGOING) {
        r->record.start_ms = r->now.wall_ms;
        txn_set_timeout(r->shard, r->txn, r->now.mono_ms + (uint64_t)r->record.timeout_ms);
    }
    r->record.state = TXN_ONGOING;
    r->record.previous = TXN_NO_PRODUCER;
    r->record.v2 = r->command->v2;
    return store(r);
}

static struct txn_result add(struct run *r)
{
    const struct txn_command *c = r->command;
    if (check_sender(r) != KW_NONE)
        return failure(check_sender(r));
    if (is_ending(r))
        return undecided(TXN_BLOCKED);
    if (has_all_partitions(r))
        return success(r);
    if (r->record.state != TXN_ONGOING && is_late(r))
        return undecided(TXN_LATE);
    int32_t known = r->record.partitions_count;
    int32_t count = known + c->partitions_count;
    struct txn_partition *all = kb_new_array(struct txn_partition, (size_t)count);
    for (int32_t i = 0; i < count; i++)
        all[i] = i < known ? r->record.partitions[i] : c->partitions[i - known];
    r->record.partitions = all;
    r->record.partitions_count = txn_partitions_sort(all, count);
    struct txn_result result = store_ongoing(r);
    (void)kb_free(all);
    return result;
}

static struct txn_result verify(const struct run *r)
{
    const struct txn_command *c = r->command;
    if (check_sender(r) != KW_NONE)
        return failure(check_sender(r));
    for (int32_t i = 0; i < c->partitions_count; i++)
        c->verified[i] = r->record.state == TXN_ONGOING &&
                         txn_has_partition(&r->record, &c->partitions[i]);
    return has_all_partitions(r) ? success(r) : failure(KW_TRANSACTION_ABORTABLE);
}

/* ---- EndTxn ---- */

static bool has_offsets(const struct txn_record *record)
{
    for (int32_t i = 0; i < record->partitions_count; i++) {
        if (kw_str_is(record->partitions[i].topic, "__consumer_offsets"))
            return true;
    }
    return false;
}

static struct txn_result prepare(struct run *r)
{
    const struct txn_command *c = r->command;
    if (is_late(r))
        return undecided(TXN_LATE);
    if (c->v2 && r->record.producer.epoch == TXN_EPOCH_MAX) {
        if (!c->has_unused_id)
            return undecided(TXN_NEEDS_ID);
        r->record.next_producer_id = c->unused_id;
    }
    if (c->v2 && !KB_MUTANT("txn-end-keeps-epoch")) {
        r->record.previous = r->record.producer;
        r->record.producer.epoch++;
    }
    if (r->record.state != TXN_ONGOING) /* an empty transaction starts with its abort */
        r->record.start_ms = r->now.wall_ms;
    r->record.state = c->commit ? TXN_PREPARE_COMMIT : TXN_PREPARE_ABORT;
    r->record.v2 = c->v2;
    struct txn_result result = store(r);
    /* An OffsetFetch after the response must see the outcome, even without require_stable. */
    result.after_markers = has_offsets(&r->record) && !KB_MUTANT("txn-end-before-offset-marker");
    return result;
}

/* The sender's transaction is decided already. */
static struct txn_result end_again(struct run *r)
{
    enum txn_state state = r->record.state;
    bool committed = state == TXN_PREPARE_COMMIT || state == TXN_COMPLETE_COMMIT;
    if (state == TXN_EMPTY || committed != r->command->commit ||
        KB_MUTANT("txn-repeated-end-fails"))
        return failure(KW_INVALID_TXN_STATE);
    if (is_ending(r))
        return undecided(TXN_BLOCKED);
    if (r->record.producer.epoch <= TXN_EPOCH_MAX)
        return success(r);
    /* A timeout took the last epoch. */
    return bump_epoch(r) ? store(r) : undecided(TXN_NEEDS_ID);
}

static struct txn_result end(struct run *r)
{
    const struct txn_command *c = r->command;
    if (c->v2 && r->record.state != TXN_EMPTY && is_sender(r, r->record.previous))
        return c->commit && r->txn->timed_out ? failure(KW_PRODUCER_FENCED) : end_again(r);
    if (check_sender(r) != KW_NONE)
        return failure(check_sender(r));
    if (r->record.state == TXN_ONGOING)
        return prepare(r);
    if (!c->v2)
        return end_again(r);
    if (is_ending(r))
        return undecided(TXN_BLOCKED);
    /* The producer cannot know whether a write arrived. The new epoch fences one that is late. */
    return c->commit ? failure(KW_INVALID_TXN_STATE) : prepare(r);
}

/* ---- all commands ---- */

static struct txn_result dispatch(struct run *r)
{
    const struct txn_command *c = r->command;
    if (c->id.size == 0 || c->id.size > INT16_MAX)
        return failure(KW_INVALID_REQUEST);
    if (c->kind == TXN_INIT)
        return init(r);
    if (r->txn == NULL)
        return failure(KW_INVALID_PRODUCER_ID_MAPPING);
    if (c->kind == TXN_END)
        return end(r);
    return c->kind == TXN_ADD ? add(r) : verify(r);
}

struct txn_result txn_shard_run(struct txn_shard *s, struct coord_now now,
                                const struct txn_command *c, struct coord_effects *fx)
{
    struct txn *t = txn_find(s, c->id);
    struct txn_record unknown = {.id = c->id,
                                 .producer = TXN_NO_PRODUCER,
                                 .previous = TXN_NO_PRODUCER,
                                 .next_producer_id = -1};
    struct run r = {s, now, c, fx, t, t != NULL ? txn_current(t) : unknown};
    KB_ASSERT(s->loaded);
    KB_ASSERT(fx->records_count == 0);
    struct txn_result result = dispatch(&r);
    if (result.outcome != TXN_DECIDED)
        return result;
    bool accepted = t != NULL && result.error == KW_NONE;
    if (accepted && c->connection > t->connection)
        t->connection = c->connection;
    /* A deposed coordinator must not respond, so every response waits for a new record. A partition
     * leader needs none for a success, because it checks the coordinator's epoch (rule 13.4). */
    bool for_leader = c->kind == TXN_VERIFY || (c->kind == TXN_ADD && c->v2);
    if (fx->records_count == 0 && accepted && for_leader) {
        result.sequence = t->sequence;
        return result;
    }
    if (fx->records_count == 0)
        txn_add_no_op(fx);
    result.sequence = s->replayed + fx->records_count;
    return result;
}
