#include "broker/server/net/private.h"
#include "proto/base/assert.h"
#include "proto/base/log.h"
#include "proto/base/mem.h"
#include "proto/base/queue.h"

/* Memory is short: readers that do not read and senders that do not go on make room for the
 * others. Output in memory is charged to the budget of answers when it is queued, whatever that
 * budget says; above its limit no more requests are taken, and shortly before that those who keep
 * it are closed. Records stay below that point (response_room.h), so consumers get longer. */

#define SHED_CHECK_MS 200
#define UNREAD_LIMIT_US (1 * 1000000ull) /* the other side took nothing for so long */
#define OWING_LIMIT_US (10 * 1000000ull) /* it takes some, but has kept memory for so long */
#define ABANDONED_US (60 * 1000000ull)   /* consumers have given up their request by then */
#define PASSES_MAX 8

void srv_conns_watch_memory(struct srv_net *net)
{
    if (!kb_timer_armed(net->stall_timer))
        kb_timer_arm(net->stall_timer, SHED_CHECK_MS);
}

void srv_conn_charge(struct srv_conn *c, uint64_t size)
{
    if (c->options.answers == NULL || size == 0)
        return;
    kb_budget_charge(c->options.answers, (size_t)size);
    if (c->charged_bytes == 0) {
        c->owing_us = c->drained_us = srv_now_us();
        TAILQ_INSERT_TAIL(&c->net->owing, c, owing_link);
    }
    c->charged_bytes += size;
    c->was_short = srv_conn_answers_short(c);
    if (c->was_short)
        srv_conns_watch_memory(c->net);
}

void srv_conn_discharge(struct srv_conn *c, uint64_t size)
{
    if (c->options.answers == NULL || size == 0)
        return;
    KB_ASSERT(size <= c->charged_bytes);
    kb_budget_give(c->options.answers, (size_t)size);
    c->charged_bytes -= size;
    if (c->charged_bytes > 0)
        return;
    c->was_short = false;
    TAILQ_REMOVE(&c->net->owing, c, owing_link);
}

bool srv_conn_answers_short(const struct srv_conn *c)
{
    if (srv_conn_is_carrier(c))
        return srv_carrier_answers_short(c);
    return c->was_short || (c->options.answers != NULL && kb_budget_above(c->options.answers, 3));
}

bool srv_conn_answers_spent(const struct srv_conn *c)
{
    return c->options.answers != NULL && kb_budget_above(c->options.answers, 1);
}

static bool keeps_memory(const struct srv_conn *c, uint64_t now_us)
{
    const struct kb_budget *b = c->options.answers;
    uint64_t unread_us = now_us - c->drained_us;
    if (unread_us >= ABANDONED_US)
        return kb_budget_above(b, 2);
    if (c->base.bulk) /* from here on, other consumers may be waiting for room */
        return b->used_bytes >= b->limit_bytes / 8 * 6 && unread_us >= OWING_LIMIT_US;
    return b->used_bytes > b->limit_bytes / 8 * 7 &&
           (unread_us >= UNREAD_LIMIT_US || now_us - c->owing_us >= OWING_LIMIT_US);
}

/* Those above the mean of all who keep memory go first. */
static size_t shed_pass(struct srv_net *net, uint64_t now_us, uint64_t *bytes)
{
    struct srv_conn *c = NULL;
    struct srv_conn *next = NULL;
    uint64_t sum = 0;
    size_t count = 0;
    size_t closed = 0;
    TAILQ_FOREACH(c, &net->owing, owing_link)
    {
        if (!keeps_memory(c, now_us))
            continue;
        sum += c->charged_bytes;
        count++;
    }
    TAILQ_FOREACH_SAFE(c, &net->owing, owing_link, next)
    {
        if (!keeps_memory(c, now_us) || c->charged_bytes * count < sum)
            continue;
        *bytes += c->charged_bytes;
        closed++;
        srv_conn_fail(c, KB_CLOSE_LOCAL);
    }
    return closed;
}

/* ---- the clock ---- */

void srv_conns_shed(void *arg)
{
    struct srv_net *net = arg;
    uint64_t now_us = srv_now_us();
    uint64_t bytes = 0;
    size_t closed = 0;
    size_t more = 1;
    bool is_short = false;
    struct srv_conn *c = NULL;
    for (int i = 0; i < PASSES_MAX && more > 0; i++) {
        more = shed_pass(net, now_us, &bytes);
        closed += more;
    }
    if (closed > 0)
        kb_log_warn("server",
                    "event=readers_closed count=%zu bytes=%llu why=\"these clients do not read "
                    "their responses, and memory is short\"",
                    closed, (unsigned long long)bytes);
    if (srv_conns_blocked(net))
        srv_conns_evict_stalled(net, now_us);
    TAILQ_FOREACH(c, &net->owing, owing_link)
    {
        is_short = is_short || srv_conn_answers_short(c);
    }
    if (is_short || srv_conns_blocked(net))
        srv_conns_watch_memory(net);
}
