#include "proto/base/flow.h"

#include "proto/base/arena.h"
#include "proto/base/assert.h"
#include "proto/base/log.h"
#include "proto/base/mutant.h"

/* In parts of the response memory. Records stop well below the top, so slow consumers never stop
 * the requests of others. */
enum { PARTS = 24 };
static const uint8_t thresholds[] = {
    [KB_FLOW_PAUSE_UNREAD] = 3,      [KB_FLOW_SEND_FILES] = 6,     [KB_FLOW_SEND_SMALL] = 8,
    [KB_FLOW_SHRINK] = 12,           [KB_FLOW_DELAY_RECORDS] = 18, [KB_FLOW_CLOSE_UNREAD] = 21,
    [KB_FLOW_STOP_REQUESTS] = PARTS,
};

enum {
    SLICE_BYTES = 128,       /* the bookkeeping of each slice of output */
    SOCKET_BYTES = 64 << 10, /* a socket takes so much even if its client does not read */
    GRANT_PARTS = 6,         /* of the room that is left, so responses shrink before any waits */
    WAITING_PARTS = 16,      /* beyond half of `waiting`, a fetch may take this part of the rest */
};

/* For how long a client may read nothing. */
enum {
    UNREAD_MS = 1000,     /* with other responses than records */
    STALLED_MS = 2000,    /* if it never began to read, while others wait */
    SLOW_MS = 10000,      /* any consumer */
    ABANDONED_MS = 60000, /* the client has given up its request by then */
    BURST_MS = 500,       /* meanwhile, only the kernel's buffers may have taken the output */
};

void kb_flow_init(struct kb_flow *f, size_t response_limit_bytes)
{
    *f = (struct kb_flow){.responses_.limit_bytes = response_limit_bytes};
}

void kb_flow_release(const struct kb_flow *f)
{
    KB_ASSERT(LIST_EMPTY(&f->accounts_));
    KB_ASSERT(f->requests.used_bytes == 0);
    KB_ASSERT(f->reads.used_bytes == 0);
    KB_ASSERT(f->waiting.used_bytes == 0);
    KB_ASSERT(f->responses_.used_bytes == 0);
}

size_t kb_flow_threshold(const struct kb_flow *f, enum kb_flow_measure measure)
{
    return (size_t)((uint64_t)f->responses_.limit_bytes * thresholds[measure] / PARTS);
}

bool kb_flow_applies(const struct kb_flow *f, enum kb_flow_measure measure)
{
    return f->responses_.used_bytes > kb_flow_threshold(f, measure);
}

/* ---- requests in progress ---- */

void kb_flow_charge(struct kb_flow *f, size_t bytes)
{
    kb_budget_charge(&f->responses_, bytes);
}

void kb_flow_give(struct kb_flow *f, size_t bytes)
{
    kb_budget_give(&f->responses_, bytes);
}

void kb_flow_charge_arena(struct kb_flow *f, struct kb_arena *arena)
{
    KB_ASSERT(arena->used_bytes == 0);
    arena->budget = &f->responses_;
}

bool kb_flow_may_pipeline(const struct kb_flow *f, size_t pipelines_bytes)
{
    return pipelines_bytes <= kb_flow_threshold(f, KB_FLOW_SEND_FILES) &&
           !kb_flow_applies(f, KB_FLOW_DELAY_RECORDS);
}

bool kb_flow_begin_waiting(struct kb_flow *f, size_t request_bytes, size_t response_bytes)
{
    size_t bytes = request_bytes + response_bytes;
    if (f->waiting.used_bytes + bytes > f->waiting.limit_bytes / 2 &&
        f->waiting.used_bytes + bytes * WAITING_PARTS > f->waiting.limit_bytes)
        return false;
    kb_budget_give(&f->requests, request_bytes);
    kb_flow_give(f, response_bytes);
    kb_budget_charge(&f->waiting, bytes);
    return true;
}

void kb_flow_end_waiting(struct kb_flow *f, size_t request_bytes, size_t response_bytes)
{
    kb_budget_charge(&f->requests, request_bytes);
    kb_flow_charge(f, response_bytes);
    kb_budget_give(&f->waiting, request_bytes + response_bytes);
}

/* ---- records ---- */

bool kb_flow_may_buffer(const struct kb_flow *f, size_t bytes)
{
    return f->responses_.used_bytes + bytes <= kb_flow_threshold(f, KB_FLOW_SEND_FILES) ||
           KB_MUTANT("flow-buffers-all-records");
}

/* A block that a cache shares with responses is charged for each of them, because any one can keep
 * it after the cache has let go. */
static size_t uncharged_bytes(const struct kb_flow *f, const struct kb_slice *s, size_t bytes)
{
    return s->block != NULL && s->block->budget != &f->responses_ ? bytes : 0;
}

static bool is_from_read(const struct kb_flow *f, const struct kb_slice *s)
{
    return s->block != NULL && s->block->budget == &f->reads;
}

size_t kb_flow_cost(const struct kb_flow *f, const struct kb_chain *records)
{
    size_t bytes = 0;
    for (size_t i = 0; i < records->count; i++) {
        const struct kb_slice *s = &records->slices[i];
        bytes += is_from_read(f, s) ? s->block->capacity : uncharged_bytes(f, s, (size_t)s->size);
    }
    return bytes;
}

size_t kb_flow_hold(struct kb_flow *f, const struct kb_chain *records)
{
    size_t bytes = 0;
    for (size_t i = 0; i < records->count; i++) {
        const struct kb_slice *s = &records->slices[i];
        if (is_from_read(f, s) && !KB_MUTANT("flow-responses-keep-read-memory"))
            kb_block_charge(s->block, &f->responses_);
        bytes += uncharged_bytes(f, s, (size_t)s->size);
    }
    kb_flow_charge(f, bytes);
    return bytes;
}

size_t kb_flow_grant(struct kb_flow *f, bool is_first)
{
    struct kb_budget *b = &f->responses_;
    size_t top = kb_flow_threshold(f, KB_FLOW_DELAY_RECORDS);
    if (!is_first && kb_flow_applies(f, KB_FLOW_SEND_SMALL))
        return 0;
    if (b->used_bytes > top && !KB_MUTANT("flow-grants-without-room")) {
        if (b->wake_below_bytes == 0)
            f->refused_ms_ = f->now_ms_;
        b->wake_below_bytes = top + 1;
        return 0;
    }
    size_t bytes = (top - b->used_bytes) / GRANT_PARTS + 1;
    return bytes > SOCKET_BYTES && kb_flow_applies(f, KB_FLOW_SHRINK) ? SOCKET_BYTES : bytes;
}

void kb_flow_await_read(struct kb_flow *f)
{
    f->reads.wake_below_bytes = SIZE_MAX; /* any block may make the room that the reader lacks */
}

void kb_flow_on_room(struct kb_flow *f, void (*fn)(void *arg), void *arg)
{
    if (KB_MUTANT("flow-wakes-nobody") && fn != NULL)
        return;
    f->reads.wake = f->responses_.wake = fn;
    f->reads.wake_arg = f->responses_.wake_arg = arg;
}

bool kb_flow_is_awaited(const struct kb_flow *f)
{
    return f->reads.wake_below_bytes != 0 || f->responses_.wake_below_bytes != 0;
}

/* ---- connections ---- */

static void account_add(struct kb_flow_account *a, size_t bytes, size_t charged_bytes)
{
    if (a->flow == NULL || bytes == 0)
        return;
    if (a->bytes == 0) {
        a->queued_ms_ = a->sent_ms_ = a->flow->now_ms_;
        LIST_INSERT_HEAD(&a->flow->accounts_, a, link_);
    }
    a->bytes += bytes;
    a->charged_bytes_ += charged_bytes;
    kb_flow_charge(a->flow, charged_bytes);
    a->small_ = kb_flow_sends_small(a);
}

static void account_remove(struct kb_flow_account *a, size_t bytes, size_t charged_bytes)
{
    if (a->flow == NULL || bytes == 0)
        return;
    KB_ASSERT(bytes <= a->bytes);
    KB_ASSERT(charged_bytes <= a->charged_bytes_);
    a->bytes -= bytes;
    a->charged_bytes_ -= charged_bytes;
    kb_flow_give(a->flow, charged_bytes);
    if (a->bytes > 0)
        return;
    KB_ASSERT(a->charged_bytes_ == 0);
    a->small_ = false;
    LIST_REMOVE(a, link_);
}

void kb_flow_queued(struct kb_flow_account *a, const struct kb_chain *output)
{
    for (size_t i = 0; a->flow != NULL && i < output->count; i++) {
        const struct kb_slice *s = &output->slices[i];
        size_t bytes = s->block != NULL ? (size_t)s->size : 0;
        account_add(a, SLICE_BYTES + bytes, SLICE_BYTES + uncharged_bytes(a->flow, s, bytes));
    }
}

void kb_flow_sent(struct kb_flow_account *a, const struct kb_slice *s, size_t bytes, bool is_last)
{
    if (a->flow == NULL)
        return;
    size_t own_bytes = is_last ? SLICE_BYTES : 0;
    if (!KB_MUTANT("flow-ignores-progress"))
        a->sent_ms_ = a->flow->now_ms_;
    account_remove(a, own_bytes + (s->block != NULL ? bytes : 0),
                   own_bytes + uncharged_bytes(a->flow, s, bytes));
}

void kb_flow_add_buffer(struct kb_flow_account *a, size_t bytes)
{
    account_add(a, bytes, bytes);
}

void kb_flow_remove_buffer(struct kb_flow_account *a, size_t bytes)
{
    account_remove(a, bytes, bytes);
}

void kb_flow_dropped(struct kb_flow_account *a)
{
    account_remove(a, a->bytes, a->charged_bytes_);
}

bool kb_flow_sends_small(const struct kb_flow_account *a)
{
    return a->small_ || (a->flow != NULL && kb_flow_applies(a->flow, KB_FLOW_SEND_SMALL));
}

/* ---- eviction ---- */

/* Whether its client must give way while so much is used. */
static bool is_evictable(const struct kb_flow_account *a, size_t used_bytes, bool others_wait)
{
    const struct kb_flow *f = a->flow;
    uint64_t unread_ms = f->now_ms_ - a->sent_ms_;
    bool is_stalled = unread_ms >= STALLED_MS && a->sent_ms_ < a->queued_ms_ + BURST_MS;
    if (unread_ms >= ABANDONED_MS || (is_stalled && others_wait && a->bytes > SOCKET_BYTES))
        return true;
    if (a->consumes)
        return used_bytes > kb_flow_threshold(f, KB_FLOW_DELAY_RECORDS) && unread_ms >= SLOW_MS;
    return used_bytes > kb_flow_threshold(f, KB_FLOW_CLOSE_UNREAD) &&
           (unread_ms >= UNREAD_MS || f->now_ms_ - a->queued_ms_ >= SLOW_MS);
}

void kb_flow_tick(struct kb_flow *f, uint64_t elapsed_ms, bool readers_wait,
                  void (*evict)(struct kb_flow_account *a))
{
    f->now_ms_ += elapsed_ms;
    /* Consumers that pause between polls free memory now and then, and so just take turns. */
    bool others_wait = readers_wait && f->responses_.wake_below_bytes != 0 &&
                       f->now_ms_ >= f->refused_ms_ + STALLED_MS &&
                       !KB_MUTANT("flow-keeps-stalled-consumers");
    /* Counted here, because a network thread lets go of the blocks only a moment later. */
    size_t used_bytes = f->responses_.used_bytes;
    size_t freed_bytes = 0;
    size_t count = 0;
    while (used_bytes > freed_bytes + kb_flow_threshold(f, KB_FLOW_SHRINK)) {
        struct kb_flow_account *victim = NULL;
        struct kb_flow_account *a = NULL;
        LIST_FOREACH(a, &f->accounts_, link_)
        {
            if ((victim == NULL || a->bytes > victim->bytes) &&
                is_evictable(a, used_bytes - freed_bytes, others_wait))
                victim = a;
        }
        if (victim == NULL)
            break;
        freed_bytes += victim->bytes;
        count++;
        evict(victim);
        KB_ASSERT(victim->bytes == 0);
    }
    if (count > 0)
        kb_log_warn("server",
                    "event=readers_closed count=%zu bytes=%zu why=\"these clients do not read "
                    "their responses, and memory is short\"",
                    count, freed_bytes);
}
