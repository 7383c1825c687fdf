#include "broker/node/partition/throttle.h"

#include <stdio.h>

#include "coordinator/metadata/config/dynamic_config.h"

enum {
    GRANT_MS = 100, /* one reservation is this much of the rate; also the longest sleep */
    BURST_MS = 250, /* unused time that is saved, to make up for late timers */
};
static const int64_t RATE_UNLIMITED = INT64_C(1) << 40;

struct node_throttle {
    struct node *node;
    const char *rate_key;
    int64_t rate;    /* bytes per second */
    int64_t balance; /* thousandths of a byte; negative while in debt */
    uint64_t refilled_ms;
    struct kb_timer *timer;
    TAILQ_HEAD(, node_throttle_ticket) queue;
};

static void refill(struct node_throttle *t)
{
    struct node *n = t->node;
    uint64_t now_ms = node_now(n);
    int64_t elapsed_ms = (int64_t)(now_ms - t->refilled_ms);
    int64_t rate = meta_broker_config_long(n->image, n->config.node_id, t->rate_key,
                                           RATE_UNLIMITED);
    t->rate = rate < 1 ? 1 : rate < RATE_UNLIMITED ? rate : RATE_UNLIMITED;
    t->refilled_ms = now_ms;
    int64_t full = t->rate * BURST_MS;
    t->balance = elapsed_ms > (full - t->balance) / t->rate ? full
                                                            : t->balance + elapsed_ms * t->rate;
}

static void reserve(struct node_throttle *t, struct node_throttle_ticket *ticket)
{
    int64_t bytes = t->rate * GRANT_MS / 1000 + 1;
    if (bytes > NODE_FETCH_PARTITION_BYTES)
        bytes = NODE_FETCH_PARTITION_BYTES;
    ticket->reserved_bytes = (size_t)bytes;
    t->balance -= bytes * 1000;
}

static void schedule(struct node_throttle *t)
{
    int64_t wait_ms = t->balance < 0 ? -t->balance / t->rate + 1 : 0;
    if (!TAILQ_EMPTY(&t->queue))
        kb_timer_arm(t->timer, wait_ms < GRANT_MS ? (uint64_t)wait_ms : GRANT_MS);
}

static void dequeue(struct node_throttle_ticket *ticket)
{
    if (ticket->waiting)
        TAILQ_REMOVE(&ticket->throttle->queue, ticket, entries);
    ticket->waiting = false;
}

static void on_timer(void *arg)
{
    struct node_throttle *t = arg;
    struct node_throttle_ticket *ticket = NULL;
    refill(t);
    while (t->balance >= 0 && (ticket = TAILQ_FIRST(&t->queue)) != NULL) {
        dequeue(ticket);
        reserve(t, ticket);
        ticket->granted(ticket->arg);
    }
    schedule(t);
}

struct node_throttle *node_throttle_new(struct node *n, const char *rate_key)
{
    struct node_throttle *t = kb_new(struct node_throttle);
    t->node = n;
    t->rate_key = rate_key;
    t->timer = kb_timer_new(n->env, on_timer, t);
    TAILQ_INIT(&t->queue);
    return t;
}

struct node_throttle *node_throttle_free(struct node_throttle *t)
{
    KB_ASSERT(TAILQ_EMPTY(&t->queue));
    (void)kb_timer_free(t->timer);
    return kb_free(t);
}

size_t node_throttle_acquire(struct node_throttle *t, struct node_throttle_ticket *ticket)
{
    if (t != NULL && !ticket->waiting)
        refill(t);
    if (t == NULL || t->rate == RATE_UNLIMITED) {
        node_throttle_release(ticket);
        return SIZE_MAX;
    }
    ticket->throttle = t;
    if (ticket->waiting || ticket->reserved_bytes > 0)
        return ticket->reserved_bytes;
    if (ticket->caught_up)
        return SIZE_MAX;
    if (t->balance >= 0 && TAILQ_EMPTY(&t->queue)) {
        reserve(t, ticket);
    } else {
        ticket->waiting = true;
        TAILQ_INSERT_TAIL(&t->queue, ticket, entries);
        schedule(t);
    }
    return ticket->reserved_bytes;
}

void node_throttle_charge(struct node_throttle_ticket *ticket, size_t bytes, bool caught_up)
{
    struct node_throttle *t = ticket->throttle;
    if (t == NULL)
        return;
    refill(t);
    t->balance += ((int64_t)ticket->reserved_bytes - (int64_t)bytes) * 1000;
    ticket->reserved_bytes = 0;
    ticket->caught_up = caught_up;
    schedule(t);
}

void node_throttle_release(struct node_throttle_ticket *ticket)
{
    if (ticket->throttle == NULL)
        return;
    dequeue(ticket);
    ticket->throttle->balance += (int64_t)ticket->reserved_bytes * 1000;
    *ticket = (struct node_throttle_ticket){.granted = ticket->granted, .arg = ticket->arg};
}

bool node_throttle_applies(const struct meta_partition *p, enum meta_topic_key key,
                           int32_t follower)
{
    char pair[32];
    int position = meta_partition_replica(p, follower);
    if (position < 0 || meta_partition_in_isr(p, follower))
        return false;
    const char *list = meta_configs_get(&p->topic->configs, meta_topic_key_info(key)->name);
    if (list == NULL || *list == '\0')
        return meta_replica_adding(p, (size_t)position);
    int size = snprintf(pair, sizeof(pair), "%d:%d", p->index,
                        key == META_LEADER_THROTTLED ? p->leader : follower);
    for (const char *at = strstr(list, pair); at != NULL; at = strstr(at + 1, pair)) {
        if ((at == list || at[-1] == ',' || at[-1] == ' ') &&
            (at[size] == '\0' || at[size] == ',' || at[size] == ' '))
            return true;
    }
    return strcmp(list, "*") == 0;
}
