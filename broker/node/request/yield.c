/* Requests that do their work in slices. In each round of the loop they take turns for a
 * millisecond, so heartbeats and other clients wait for that and one slice at most (rule 7.7). */
#include "broker/node/base/state.h"
#include "broker/node/request/quota.h"

enum { TURNS_US = 1000 };

struct node_yields {
    struct kb_env *env;
    size_t count;
    TAILQ_HEAD(, node_request) waiting;
    struct kb_timer *timer;
};

static void on_turn(void *arg)
{
    struct node_yields *t = arg;
    uint64_t end_us = kb_env_now_us(t->env) + TURNS_US;
    for (size_t left = t->count; left > 0 && t->count > 0; left--) {
        struct node_request *rq = TAILQ_FIRST(&t->waiting);
        void (*resume)(struct node_request *) = rq->resume_;
        node_yields_forget(rq);
        node_quota_run(rq, resume);
        if (kb_env_now_us(t->env) >= end_us)
            break;
    }
    if (!TAILQ_EMPTY(&t->waiting))
        kb_timer_arm(t->timer, 0);
}

void node_request_yield(struct node_request *rq, void (*resume)(struct node_request *rq))
{
    struct node *n = rq->node;
    KB_ASSERT(rq->resume_ == NULL);
    if (n->yields == NULL) {
        n->yields = kb_new(struct node_yields);
        n->yields->env = n->env;
        TAILQ_INIT(&n->yields->waiting);
        n->yields->timer = kb_timer_new(n->env, on_turn, n->yields);
    }
    rq->resume_ = resume;
    n->yields->count++;
    TAILQ_INSERT_TAIL(&n->yields->waiting, rq, yielded_);
    if (!kb_timer_armed(n->yields->timer))
        kb_timer_arm(n->yields->timer, 0);
}

void node_yields_forget(struct node_request *rq)
{
    if (rq->resume_ == NULL)
        return;
    rq->node->yields->count--;
    TAILQ_REMOVE(&rq->node->yields->waiting, rq, yielded_);
    rq->resume_ = NULL;
}

void node_yields_free(struct node *n)
{
    if (n->yields == NULL)
        return;
    while (!TAILQ_EMPTY(&n->yields->waiting))
        node_request_free(TAILQ_FIRST(&n->yields->waiting));
    (void)kb_timer_free(n->yields->timer);
    n->yields = kb_free(n->yields);
}
