#include "broker/api/item_loop.h"

#include "proto/base/assert.h"

static void respond_if_complete(struct api_item_loop *loop)
{
    if (loop->pending > 0 || !loop->started_)
        return;
    node_request_respond(loop->rq, loop->response);
}

void api_item_loop_done(struct api_item_loop *loop)
{
    KB_ASSERT(loop->pending > 0);
    loop->pending--;
    respond_if_complete(loop);
}

static void cancel(struct node_request *rq)
{
    struct api_item_loop *loop = rq->op;
    for (size_t i = 0; i < loop->count; i++)
        loop->cancel(loop, i);
}

static void run_slice(struct node_request *rq)
{
    struct api_item_loop *loop = rq->op;
    for (int i = 0; i < NODE_SLICE_ITEMS && loop->next_ < loop->count; i++)
        loop->start(loop, loop->next_++);
    loop->started_ = loop->next_ == loop->count;
    if (loop->started_)
        respond_if_complete(loop);
    else
        node_request_yield(rq, run_slice);
}

void api_item_loop_run(struct api_item_loop *loop)
{
    node_request_attach(loop->rq, loop, cancel);
    run_slice(loop->rq);
}
