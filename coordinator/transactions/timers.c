/* What time does: timeouts, delayed Complete records, and the expiry of ids. */
#include "coordinator/transactions/internal.h"
#include "proto/base/loggers.h"
#include "proto/base/mutant.h"
#include "proto/base/quote.h"

enum {
    TICK_RECORDS_MAX = 1000,
    TIMEOUT_SCAN_MS = 100, /* the least time between scans of the open transactions */
};

static uint64_t earlier(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

uint64_t txn_elapsed_ms(int64_t then_ms, int64_t now_ms)
{
    return now_ms > then_ms ? (uint64_t)now_ms - (uint64_t)then_ms : 0;
}

void txn_set_timeout(struct txn_shard *s, struct txn *t, uint64_t deadline_ms)
{
    t->deadline_ms = deadline_ms;
    t->timed_out = false;
    s->next_timeout_ms = earlier(s->next_timeout_ms, deadline_ms);
}

void txn_shard_loaded(struct txn_shard *s, struct coord_now now)
{
    s->loaded = true;
    s->next_expiry_ms = now.mono_ms + s->options.expiry_interval_ms;
    for (struct txn *t = s->by_id; t != NULL; t = t->hh.next) {
        uint64_t timeout_ms = (uint64_t)t->record.timeout_ms;
        uint64_t used_ms = earlier(txn_elapsed_ms(t->record.start_ms, now.due_ms), timeout_ms);
        if (t->phase != TXN_IDLE)
            txn_set_timeout(s, t, now.mono_ms + timeout_ms - used_ms);
        if (t->phase == TXN_OPEN)
            t->connection = s->options.first_connection;
    }
}

uint64_t txn_shard_deadline(const struct txn_shard *s)
{
    const struct txn *t = TAILQ_FIRST(&s->phases[TXN_MARKED]);
    return earlier(earlier(s->next_timeout_ms, s->next_expiry_ms),
                   t != NULL ? t->deadline_ms : UINT64_MAX);
}

static void time_out(const struct txn *t, struct coord_now now, struct coord_effects *fx)
{
    kb_log_change("event=abort_transaction transactional_id=%s producer_id=%lld reason=timeout",
                  KB_QUOTE_BYTES(t->record.id.data, t->record.id.size),
                  (long long)t->record.producer.id);
    txn_write_fence(t, true, now, fx);
}

static void abort_timed_out(struct txn_shard *s, struct coord_now now, struct coord_effects *fx)
{
    struct txn *t = NULL;
    s->next_timeout_ms = UINT64_MAX;
    TAILQ_FOREACH(t, &s->phases[TXN_OPEN], entries)
    {
        t->timed_out = t->deadline_ms <= now.mono_ms && !KB_MUTANT("txn-never-times-out") &&
                       fx->records_count < TICK_RECORDS_MAX;
        if (t->timed_out)
            time_out(t, now, fx);
        else
            s->next_timeout_ms = earlier(s->next_timeout_ms, t->deadline_ms);
    }
    if (s->next_timeout_ms < now.mono_ms + TIMEOUT_SCAN_MS)
        s->next_timeout_ms = now.mono_ms + TIMEOUT_SCAN_MS;
}

void txn_shard_set_id_expiration(struct txn_shard *s, uint64_t expiration_ms)
{
    s->options.id_expiration_ms = expiration_ms;
}

static void expire_ids(struct txn_shard *s, struct coord_now now, struct coord_effects *fx)
{
    const struct txn *t = NULL;
    TAILQ_FOREACH(t, &s->phases[TXN_IDLE], entries)
    {
        if (fx->records_count >= TICK_RECORDS_MAX)
            return; /* still due, so the next tick continues */
        if (txn_elapsed_ms(t->record.update_ms, now.due_ms) >= s->options.id_expiration_ms)
            txn_add_tombstone(fx, t->record.id);
    }
    s->next_expiry_ms = now.mono_ms + s->options.expiry_interval_ms;
}

void txn_shard_tick(struct txn_shard *s, struct coord_now now, struct coord_effects *fx)
{
    const struct txn *t = NULL;
    if (s->next_timeout_ms <= now.mono_ms)
        abort_timed_out(s, now, fx);
    TAILQ_FOREACH(t, &s->phases[TXN_MARKED], entries)
    {
        if (t->deadline_ms > now.mono_ms || fx->records_count >= TICK_RECORDS_MAX)
            break;
        struct txn_record complete = txn_current(t);
        txn_add_record(fx, &complete);
    }
    if (s->next_expiry_ms <= now.mono_ms)
        expire_ids(s, now, fx);
}

const struct txn_record *txn_shard_most_overdue(const struct txn_shard *s, uint64_t mono_ms,
                                                uint64_t *ret_overdue_ms)
{
    const struct txn *oldest = NULL;
    const struct txn *t = NULL;
    for (int phase = TXN_OPEN; phase <= TXN_MARKING; phase++) {
        TAILQ_FOREACH(t, &s->phases[phase], entries)
        {
            if (t->record.partitions_count > 0 &&
                t->deadline_ms < (oldest != NULL ? oldest->deadline_ms : mono_ms))
                oldest = t;
        }
    }
    if (oldest == NULL)
        return NULL;
    *ret_overdue_ms = mono_ms - oldest->deadline_ms;
    return &oldest->record;
}

size_t txn_shard_unfinished(const struct txn_shard *s, int64_t *ret, size_t capacity)
{
    const struct txn *t = NULL;
    size_t count = 0;
    for (int phase = TXN_OPEN; phase <= TXN_MARKED; phase++) {
        TAILQ_FOREACH(t, &s->phases[phase], entries)
        {
            if (count < capacity)
                ret[count] = t->record.producer.id;
            count++;
        }
    }
    return count;
}
