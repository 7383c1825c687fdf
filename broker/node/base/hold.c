/* One queue of delayed operations for each reason to wake them. */
#include "broker/node/base/hold.h"

#include "broker/node/base/state.h"

enum { METADATA, MEMORY, TICK, TURN }; /* the bits of enum node_wake */
enum {
    TURNS_US = 1000,
    /* Thousands of fetches may wait for memory that suffices for one of them. */
    MEMORY_PAUSE_MS = 25,
};

struct queue {
    struct node *node;
    unsigned reason;
    TAILQ_HEAD(, node_hold) holds;
    size_t count;
    struct kb_timer *timer;
    uint64_t ran_ms;
};

struct node_hold_table {
    struct queue queues[NODE_WAKE_REASONS];
};

static void unregister(struct node_hold *h)
{
    for (unsigned i = 0; h->registered && i < NODE_WAKE_REASONS; i++) {
        struct queue *q = &h->node->holds->queues[i];
        if ((h->reasons >> i & 1) != 0) {
            TAILQ_REMOVE(&q->holds, h, entries_[i]);
            q->count--;
        }
    }
    h->registered = false;
}

void node_hold_remove(struct node_hold *h)
{
    unregister(h);
    h->timer_ = kb_timer_free(h->timer_);
}

static void run_one(void *arg)
{
    struct node_hold *h = arg;
    KB_ASSERT(h->registered);
    unregister(h);
    if (h->timer_ != NULL)
        kb_timer_cancel(h->timer_);
    h->fn(h);
}

static void run_in(struct node_hold *h, uint64_t delay_ms)
{
    if (h->timer_ == NULL)
        h->timer_ = kb_timer_new(h->node->env, run_one, h);
    kb_timer_arm(h->timer_, delay_ms);
}

static uint64_t ms_until(struct node *n, uint64_t time_ms)
{
    uint64_t now_ms = node_now(n);
    return time_ms > now_ms ? time_ms - now_ms : 0;
}

/* Never at once: what changed may be one of many committed records that are replayed in a row. A
 * broker that was away would respond from the middle of them, as the coordinator that the next one
 * says it is not. */
static void schedule(void *arg)
{
    struct queue *q = arg;
    if (q->count > 0 && !kb_timer_armed(q->timer))
        kb_timer_arm(q->timer,
                     q->reason == MEMORY ? ms_until(q->node, q->ran_ms + MEMORY_PAUSE_MS) : 0);
}

/* One round only, because a hold may add itself again. */
static void run_queue(void *arg)
{
    struct queue *q = arg;
    uint64_t start_us = kb_env_now_us(q->node->env);
    q->ran_ms = start_us / 1000;
    for (size_t left = q->count; left > 0 && q->count > 0; left--) {
        run_one(TAILQ_FIRST(&q->holds));
        if (q->reason == TURN && kb_env_now_us(q->node->env) >= start_us + TURNS_US) {
            schedule(q);
            break;
        }
    }
}

void node_holds_tick(struct node *n, uint64_t now_ms)
{
    struct queue *q = &n->holds->queues[TICK];
    for (size_t left = q->count; left > 0 && q->count > 0; left--) {
        struct node_hold *h = TAILQ_FIRST(&q->holds);
        TAILQ_REMOVE(&q->holds, h, entries_[TICK]);
        TAILQ_INSERT_TAIL(&q->holds, h, entries_[TICK]);
        if (h->deadline_ms <= now_ms)
            run_one(h);
    }
}

void node_hold_add(struct node *n, struct node_hold *h)
{
    struct queue *queues = n->holds->queues;
    KB_ASSERT(!h->registered);
    KB_ASSERT((h->reasons & NODE_WAKE_TURN) == 0 || h->reasons == NODE_WAKE_TURN);
    h->node = n;
    h->registered = true;
    for (unsigned i = 0; i < NODE_WAKE_REASONS; i++) {
        if ((h->reasons >> i & 1) != 0) {
            TAILQ_INSERT_TAIL(&queues[i].holds, h, entries_[i]);
            queues[i].count++;
        }
    }
    if (h->reasons == NODE_WAKE_TURN)
        schedule(&queues[TURN]);
    else if ((h->reasons & NODE_WAKE_TICK) == 0 && h->deadline_ms != NODE_NO_DEADLINE)
        run_in(h, ms_until(n, h->deadline_ms));
    /* The memory may have been freed while its request read other partitions. */
    if ((h->reasons & NODE_WAKE_MEMORY) != 0 && !kb_flow_is_awaited(&n->flow))
        schedule(&queues[MEMORY]);
}

void node_hold_wake(struct node_hold *h)
{
    if (h->registered && h->reasons != NODE_WAKE_TURN)
        run_in(h, 0);
}

void node_holds_run(struct node *n)
{
    schedule(&n->holds->queues[METADATA]);
}

bool node_holds_await_memory(const struct node *n)
{
    return n->holds->queues[MEMORY].count > 0;
}

void node_holds_init(struct node *n)
{
    n->holds = kb_new(struct node_hold_table);
    for (unsigned i = 0; i < NODE_WAKE_REASONS; i++) {
        struct queue *q = &n->holds->queues[i];
        *q = (struct queue){.node = n, .reason = i, .timer = kb_timer_new(n->env, run_queue, q)};
        TAILQ_INIT(&q->holds);
    }
    kb_flow_on_room(&n->flow, schedule, &n->holds->queues[MEMORY]);
}

void node_holds_free(struct node *n)
{
    kb_flow_on_room(&n->flow, NULL, NULL);
    for (unsigned i = 0; i < NODE_WAKE_REASONS; i++) {
        KB_ASSERT(n->holds->queues[i].count == 0);
        (void)kb_timer_free(n->holds->queues[i].timer);
    }
    n->holds = kb_free(n->holds);
}
