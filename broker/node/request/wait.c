/* How a request waits, and how it is cancelled. */
#include "broker/node/request/private.h"
#include "broker/node/request/quota.h"

static void on_hold(struct node_hold *h)
{
    struct node_request *rq =
        (struct node_request *)((char *)h - offsetof(struct node_request, hold_));
    if (h->reasons == NODE_WAKE_TURN)
        node_quota_run(rq, rq->resume_);
    else
        rq->resume_(rq);
}

void node_request_wait(struct node_request *rq, unsigned reasons, uint64_t deadline_ms,
                       node_request_fn *resume)
{
    KB_ASSERT(!rq->hold_.registered);
    KB_ASSERT(!rq->answered_);
    rq->resume_ = resume;
    rq->hold_.fn = on_hold;
    rq->hold_.reasons = reasons;
    rq->hold_.deadline_ms = deadline_ms;
    node_hold_add(rq->node, &rq->hold_);
}

void node_request_detach(struct node_request *rq)
{
    node_hold_remove(&rq->hold_);
    node_request_attach(rq, NULL, NULL);
    rq->outlives_client = false;
}

void node_request_postpone(struct node_request *rq, uint64_t deadline_ms)
{
    node_request_detach(rq);
    node_request_wait(rq, NODE_WAKE_CLUSTER, deadline_ms, node_request_dispatch);
}

bool node_request_cancel(struct node_request *rq)
{
    if ((rq->outlives_client && !rq->node->freeing) ||
        (rq->cancel_ == NULL && !rq->hold_.registered))
        return false;
    if (rq->cancel_ != NULL)
        rq->cancel_(rq);
    node_request_free(rq);
    return true;
}

void node_requests_cancel(struct node *n)
{
    KB_ASSERT(n->freeing);
    struct node_request *rq = LIST_FIRST(&n->requests);
    while (rq != NULL) /* cancelling one may end others too */
        rq = node_request_cancel(rq) ? LIST_FIRST(&n->requests) : LIST_NEXT(rq, entries_);
}
