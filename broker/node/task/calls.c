#include "broker/node/task/calls.h"

struct call {
    struct node_wait wait;
    /* One of these three. */
    struct node_calls peer;
    struct node_update *update;
    struct kb_bucket_call *bucket;
    struct callback {
        node_answer_fn *peer;
        node_update_fn *update;
        kb_bucket_fn *bucket;
        void *arg;
    } done;
};

static void cancel(void *arg)
{
    struct call *c = arg;
    node_calls_cancel(&c->peer);
    (void)node_update_cancel(c->update);
    (void)kb_bucket_cancel(c->bucket);
    (void)kb_free(c);
}

static struct call *call_new(struct node_task *t, struct callback done)
{
    struct call *c = kb_new(struct call);
    c->done = done;
    node_wait_begin(&c->wait, t, cancel, c);
    return c;
}

static struct callback call_end(struct call *c)
{
    const struct callback done = c->done;
    node_wait_end(&c->wait);
    (void)kb_free(c);
    return done;
}

static void on_response(void *arg, const Kvorum__PeerMessage *response, struct kb_block *frame,
                        struct kb_view payload)
{
    const struct callback done = call_end(arg);
    done.peer(done.arg, response, frame, payload);
}

void node_task_call(struct node_task *t, struct node_call call)
{
    KB_ASSERT(call.handle == NULL);
    KB_ASSERT(call.done != NULL);
    struct call *c = call_new(t, (struct callback){.peer = call.done, .arg = call.arg});
    call.handle = &c->peer;
    call.done = on_response;
    call.arg = c;
    (void)node_call_send(t->node, call);
}

static void on_updated(void *arg, int32_t error, struct kb_view response)
{
    const struct callback done = call_end(arg);
    if (done.update != NULL)
        done.update(done.arg, error, response);
}

void node_task_update(struct node_task *t, enum node_update_kind kind, const ProtobufCMessage *body,
                      node_update_fn *fn, void *arg)
{
    struct call *c = call_new(t, (struct callback){.update = fn, .arg = arg});
    c->update = node_update_send(t->node, kind, body, on_updated, c);
}

static void on_result(void *arg, const struct kb_bucket_result *result)
{
    const struct callback done = call_end(arg);
    done.bucket(done.arg, result);
}

void node_task_put(struct node_task *t, const char *key, struct kb_chain *chain, kb_bucket_fn *fn,
                   void *arg)
{
    struct call *c = call_new(t, (struct callback){.bucket = fn, .arg = arg});
    c->bucket = kb_bucket_put(t->node->env, key, chain, on_result, c);
}

void node_task_get(struct node_task *t, const char *key, uint64_t position, uint32_t size,
                   kb_bucket_fn *fn, void *arg)
{
    struct call *c = call_new(t, (struct callback){.bucket = fn, .arg = arg});
    c->bucket = kb_bucket_get(t->node->env, key, position, size, on_result, c);
}

void node_task_get_for_client(struct node_task *t, const char *key, uint64_t position,
                              uint32_t size, kb_bucket_fn *fn, void *arg)
{
    struct call *c = call_new(t, (struct callback){.bucket = fn, .arg = arg});
    c->bucket = kb_bucket_get_for_client(t->node->env, key, position, size, on_result, c);
}

void node_task_list(struct node_task *t, const char *prefix, bool folders, const char *token,
                    kb_bucket_fn *fn, void *arg)
{
    struct call *c = call_new(t, (struct callback){.bucket = fn, .arg = arg});
    c->bucket = kb_bucket_list(t->node->env, prefix, folders, token, on_result, c);
}

void node_task_delete(struct node_task *t, const char *key, kb_bucket_fn *fn, void *arg)
{
    struct call *c = call_new(t, (struct callback){.bucket = fn, .arg = arg});
    c->bucket = kb_bucket_delete(t->node->env, key, on_result, c);
}
