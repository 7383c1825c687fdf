/* The table of transactional ids, and the phases that each goes through. */
#include "coordinator/transactions/internal.h"
#include "proto/base/mutant.h"

enum {
    OVERHEAD_BYTES = 48, /* of two allocations and a hash bucket */
    COMPLETE_DELAY_MS = 50,
};

static const struct {
    const char *name;
    enum txn_phase phase;
} states[TXN_STATE_COUNT_] = {
    [TXN_EMPTY] = {"Empty", TXN_IDLE},
    [TXN_ONGOING] = {"Ongoing", TXN_OPEN},
    [TXN_PREPARE_COMMIT] = {"PrepareCommit", TXN_PREPARING},
    [TXN_PREPARE_ABORT] = {"PrepareAbort", TXN_PREPARING},
    [TXN_COMPLETE_COMMIT] = {"CompleteCommit", TXN_IDLE},
    [TXN_COMPLETE_ABORT] = {"CompleteAbort", TXN_IDLE},
};

const char *txn_state_name(enum txn_state state)
{
    return states[state].name;
}

struct txn_shard *txn_shard_new(const struct txn_options *options)
{
    struct txn_shard *s = kb_new(struct txn_shard);
    s->options = *options;
    s->next_timeout_ms = UINT64_MAX;
    for (int phase = 0; phase < TXN_PHASE_COUNT_; phase++)
        TAILQ_INIT(&s->phases[phase]);
    return s;
}

struct txn_shard *txn_shard_free(struct txn_shard *s)
{
    while (s != NULL && s->by_id != NULL)
        txn_remove(s, s->by_id);
    return kb_free(s);
}

struct txn *txn_find(const struct txn_shard *s, struct kw_str id)
{
    struct txn *t = NULL;
    if (id.size > 0)
        HASH_FIND(hh, s->by_id, id.data, (size_t)id.size, t);
    return t;
}

size_t txn_bytes(const struct txn_record *r)
{
    return sizeof(struct txn) + OVERHEAD_BYTES + (size_t)r->id.size + txn_partitions_bytes(r);
}

static void set_phase(struct txn_shard *s, struct txn *t, enum txn_phase phase)
{
    TAILQ_REMOVE(&s->phases[t->phase], t, entries);
    t->phase = phase;
    TAILQ_INSERT_TAIL(&s->phases[phase], t, entries);
}

static void release_record(struct txn_shard *s, struct txn *t)
{
    kb_budget_give(s->options.memory, txn_bytes(&t->record));
    (void)kb_free((void *)t->record.partitions);
}

void txn_put(struct txn_shard *s, const struct txn_record *r)
{
    struct txn *t = txn_find(s, r->id);
    if (t != NULL) {
        release_record(s, t);
    } else {
        t = kb_alloc(sizeof(*t) + (size_t)r->id.size);
        memcpy(t->id, r->id.data, (size_t)r->id.size);
        t->family = txn_family(r->id);
        HASH_ADD_KEYPTR(hh, s->by_id, t->id, (size_t)r->id.size, t);
        TAILQ_INSERT_TAIL(&s->phases[t->phase], t, entries);
    }
    t->record = *r;
    t->record.id.data = t->id;
    t->record.partitions = txn_partitions_copy(r);
    t->sequence = s->replayed;
    kb_budget_charge(s->options.memory, txn_bytes(r));
    set_phase(s, t, states[r->state].phase);
}

void txn_remove(struct txn_shard *s, struct txn *t)
{
    release_record(s, t);
    TAILQ_REMOVE(&s->phases[t->phase], t, entries);
    HASH_DEL(s->by_id, t);
    (void)kb_free(t);
}

struct txn_producer txn_successor(const struct txn_record *r)
{
    return r->next_producer_id >= 0 ? (struct txn_producer){r->next_producer_id, 0} : r->producer;
}

struct txn_record txn_current(const struct txn *t)
{
    struct txn_record r = t->record;
    if (t->phase != TXN_MARKED)
        return r;
    r.state = r.state == TXN_PREPARE_COMMIT && !KB_MUTANT("txn-commit-completes-as-abort")
                  ? TXN_COMPLETE_COMMIT
                  : TXN_COMPLETE_ABORT;
    r.producer = txn_successor(&r);
    r.next_producer_id = -1;
    r.partitions_count = 0;
    return r;
}

/* ---- commits and markers ---- */

void txn_shard_committed(struct txn_shard *s, size_t records)
{
    s->committed += records;
    KB_ASSERT(s->committed <= s->replayed);
}

bool txn_shard_is_ending(const struct txn_shard *s, struct kw_str id)
{
    const struct txn *t = txn_find(s, id);
    return t != NULL && (t->phase == TXN_PREPARING || t->phase == TXN_MARKING);
}

bool txn_shard_may_respond(const struct txn_shard *s, struct kw_str id, const struct txn_result *r)
{
    if (r->sequence > s->committed && !KB_MUTANT("txn-responds-before-commit"))
        return false;
    const struct txn *t = r->after_markers ? txn_find(s, id) : NULL;
    return t == NULL || t->sequence != r->sequence || t->phase == TXN_MARKED;
}

const struct txn_record *txn_shard_take_prepared(struct txn_shard *s)
{
    struct txn *t = TAILQ_FIRST(&s->phases[TXN_PREPARING]);
    if (t == NULL || (t->sequence > s->committed && !KB_MUTANT("txn-markers-before-decision")))
        return NULL;
    set_phase(s, t, TXN_MARKING);
    return &t->record;
}

void txn_shard_markers_done(struct txn_shard *s, struct coord_now now, struct kw_str id)
{
    struct txn *t = txn_find(s, id);
    KB_ASSERT(t != NULL);
    KB_ASSERT(t->phase == TXN_MARKING);
    t->deadline_ms = now.mono_ms + COMPLETE_DELAY_MS;
    set_phase(s, t, TXN_MARKED);
}

/* ---- listings ---- */

bool txn_shard_describe(const struct txn_shard *s, struct kw_str id, struct txn_record *ret)
{
    const struct txn *t = txn_find(s, id);
    if (t != NULL)
        *ret = txn_current(t);
    return t != NULL;
}

bool txn_shard_next(const struct txn_shard *s, const void **cursor, struct txn_record *ret)
{
    const struct txn *t = *cursor;
    t = t != NULL ? t->hh.next : s->by_id;
    if (t != NULL)
        *ret = txn_current(t);
    *cursor = t;
    return t != NULL;
}
