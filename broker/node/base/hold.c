/* The list of delayed operations. */
#include "broker/node/base/hold.h"

struct node_hold_table {
    TAILQ_HEAD(node_holds, node_hold) holds;
    struct kb_timer *timer; /* armed: they run in the next event */
};

static void run_one(struct node_hold *h)
{
    node_hold_remove(h);
    h->fn(h);
}

void node_hold_remove(struct node_hold *h)
{
    if (!h->registered)
        return;
    h->registered = false;
    TAILQ_REMOVE(&h->node->holds->holds, h, entries);
}

/* Each hold looks at the world again and may register anew: one round only. */
static void run_all(struct node *n, uint64_t now_ms)
{
    struct node_hold *h = NULL;
    struct node_holds due;
    struct node_hold *next = NULL;
    size_t count = 0;
    if (n->holds == NULL)
        return;
    TAILQ_INIT(&due);
    TAILQ_FOREACH_SAFE(h, &n->holds->holds, entries, next)
    {
        if (h->deadline_ms > now_ms)
            continue;
        TAILQ_REMOVE(&n->holds->holds, h, entries);
        TAILQ_INSERT_TAIL(&due, h, entries);
        count++;
    }
    /* In front of the others: thousands of clients may wait, and each would be passed each time. */
    TAILQ_CONCAT(&due, &n->holds->holds, entries);
    TAILQ_CONCAT(&n->holds->holds, &due, entries);
    while (count-- > 0) {
        TAILQ_FOREACH(h, &n->holds->holds, entries)
        {
            if (h->deadline_ms <= now_ms)
                break;
        }
        if (h == NULL)
            break;
        run_one(h);
    }
}

static void on_timer(void *arg)
{
    run_all(arg, UINT64_MAX);
}

void node_hold_add(struct node *n, struct node_hold *h)
{
    if (n->holds == NULL) {
        n->holds = kb_new(struct node_hold_table);
        TAILQ_INIT(&n->holds->holds);
        n->holds->timer = kb_timer_new(n->env, on_timer, n);
    }
    KB_ASSERT(!h->registered);
    h->node = n;
    h->registered = true;
    TAILQ_INSERT_TAIL(&n->holds->holds, h, entries);
}

/* Never at once: what moved may be one of many committed records that are replayed in a row. A
 * broker that was away would answer from the middle of them, as the coordinator that the next one
 * says it is not (simulator seed 16609). */
void node_holds_run(struct node *n)
{
    if (n->holds != NULL && !TAILQ_EMPTY(&n->holds->holds))
        kb_timer_arm(n->holds->timer, 0);
}

void node_holds_tick(struct node *n, uint64_t now_ms)
{
    run_all(n, now_ms);
}

void node_holds_free(struct node *n)
{
    run_all(n, UINT64_MAX); /* requests that outlived their connections free themselves */
    if (n->holds != NULL)
        (void)kb_timer_free(n->holds->timer);
    n->holds = kb_free(n->holds);
}
