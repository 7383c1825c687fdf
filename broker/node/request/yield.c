/* Requests that do their work in slices. One slice runs per round of the loop, in turn, so
 * heartbeats and other clients wait for one slice at most (rule 7.7). */
#include "broker/node/base/state.h"
#include "broker/node/request/quota.h"

struct node_yields {
    TAILQ_HEAD(, node_request) waiting;
    struct kb_timer *timer;
};

static void on_turn(void *arg)
{
    struct node_yields *t = arg;
    struct node_request *rq = TAILQ_FIRST(&t->waiting);
    if (rq != NULL) {
        void (*resume)(struct node_request *) = rq->resume_;
        node_yields_forget(rq);
        node_quota_run(rq, resume);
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
        TAILQ_INIT(&n->yields->waiting);
        n->yields->timer = kb_timer_new(n->env, on_turn, n->yields);
    }
    rq->resume_ = resume;
    TAILQ_INSERT_TAIL(&n->yields->waiting, rq, yielded_);
    if (!kb_timer_armed(n->yields->timer))
        kb_timer_arm(n->yields->timer, 0);
}

void node_yields_forget(struct node_request *rq)
{
    if (rq->resume_ != NULL)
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
