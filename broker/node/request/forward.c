/* Sends admin requests to the active controller and relays its responses. */
#include "broker/node/controller/controller.h"
#include "broker/node/peer/rpc.h"
#include "broker/node/quorum/quorum.h"
#include "broker/node/request/authorize.h"
#include "broker/node/request/private.h"
#include "broker/node/request/quota.h"
#include "coordinator/common/holdings.h"
#include "proto/base/mutant.h"

enum {
    FORWARD_TIMEOUT_MS = 10000, /* of requests that carry none */
    FORWARD_CHECK_MS = 1500,    /* longer than the metadata log needs to get the reserve's space */
    FORWARD_RETRY_MS = 50,
    FORWARDS_MAX = 1000,
};

/* A request that belongs to the active controller, on its way there and back (rule 6.11). */
struct forward {
    struct node_request *rq;
    struct node *node;
    struct kb_block *answer; /* waits until its index is applied here */
    struct kb_view payload;
    struct node_calls call;
    uint64_t check_ms; /* when it may next give up; 0 at its start */
    uint64_t retry_ms; /* NODE_NO_DEADLINE during an attempt */
    uint32_t application;
};

uint64_t node_request_time_left_ms(struct node_request *rq)
{
    uint64_t now_ms = node_now(rq->node);
    uint64_t deadline_ms = rq->received_us / 1000 +
                           (uint64_t)(rq->timeout_ms_ > 0 ? rq->timeout_ms_ : FORWARD_TIMEOUT_MS);
    return deadline_ms > now_ms ? deadline_ms - now_ms : 0;
}

void node_request_note_attempt(struct node_request *rq)
{
    uint64_t applied = node_quorum_applied(rq->node);
    if (rq->first_attempt_index == 0)
        rq->first_attempt_index = applied > 0 ? applied : 1;
}

void node_request_time_out(struct node_request *rq)
{
    if (rq->api_->fail == NULL || rq->node->freeing)
        node_request_reject(rq, "no controller responded in time. See: kvorum status");
    else if (node_quorum_leader_id(rq->node) >= 0)
        node_request_fail(
            rq, KW_REQUEST_TIMED_OUT,
            "a majority of the controllers did not confirm the change within the request's "
            "timeout. It may still take effect");
    else
        node_request_fail(
            rq, KW_REQUEST_TIMED_OUT,
            "metadata changes are stopped: no majority of the controllers is up. See: "
            "kvorum status");
}

static void forward_free(struct forward *f)
{
    struct node_forwards *t = &f->node->clients->forwards;
    t->count--;
    coord_holdings_remove(&t->applications, f->application, 1);
    node_calls_cancel(&f->call);
    node_quorum_forget(f->node, f);
    (void)kb_block_unref(f->answer);
    (void)kb_free(f);
}

/* Frees f, and returns its request. */
static struct node_request *forward_end(struct forward *f)
{
    struct node_request *rq = f->rq;
    forward_free(f);
    node_request_detach(rq);
    return rq;
}

static void forward_cancel(struct node_request *rq)
{
    forward_free(rq->op);
}

/* The controller's answer is a whole response frame: only the correlation id is ours already. */
static void forward_deliver(void *arg, int result)
{
    struct forward *f = arg;
    struct node_request *rq = f->rq;
    struct kb_chain frame = {0};
    if (result == 0 && f->answer != NULL) {
        node_quota_relay(rq, f->payload);
        kb_chain_add_block(&frame, f->answer, (size_t)(f->payload.data - f->answer->data),
                           f->payload.size);
        node_request_send(forward_end(f), &frame);
        return;
    }
    node_request_time_out(forward_end(f));
}

/* A node without space for metadata could never apply the result (6.11), but another one can. */
static bool should_go_elsewhere(struct node *n)
{
    int32_t leader = node_quorum_leader_id(n);
    return node_quorum_is_full(n) && leader >= 0 && leader != n->config.node_id;
}

static void forward_try_later(struct forward *f)
{
    f->retry_ms = node_now(f->node) + FORWARD_RETRY_MS;
    node_request_wake(f->rq); /* to wait for that time instead */
}

static void on_forward_answer(void *arg, const Kvorum__PeerMessage *answer, struct kb_block *frame,
                              struct kb_view payload)
{
    struct forward *f = arg;
    struct node *n = f->node;
    if (n->freeing)
        return;
    if (answer != NULL && answer->forward_response->error == KW_INVALID_REQUEST) {
        node_request_reject(forward_end(f), "the controller rejected the forwarded request");
        return;
    }
    if (answer == NULL || answer->forward_response->error != KW_NONE || payload.size <= 4) {
        forward_try_later(f);
        return;
    }
    f->answer = kb_block_ref(frame);
    f->payload = payload;
    node_quorum_wait_applied(n, answer->forward_response->index, node_request_time_left_ms(f->rq),
                             forward_deliver, f);
}

Kvorum__ForwardRequest node_request_origin(const struct node_request *rq)
{
    Kvorum__ForwardRequest origin = KVORUM__FORWARD_REQUEST__INIT;
    origin.client_host = kc_str(rq->client_host);
    origin.listener = kc_str(rq->listener_name);
    origin.principal = kc_str(rq->principal);
    origin.roles = kc_str(rq->roles);
    origin.has_acl_mode = rq->acl_mode != NODE_ACL_UNRESTRICTED;
    origin.acl_mode = rq->acl_mode;
    return origin;
}

static void forward_try(struct forward *f)
{
    struct node *n = f->node;
    Kvorum__PeerMessage m = KVORUM__PEER_MESSAGE__INIT;
    Kvorum__ForwardRequest q = node_request_origin(f->rq);
    if (node_quorum_is_leader(n) && node_controller_get(n) != NULL) {
        node_request_dispatch(forward_end(f));
        return;
    }
    m.body_case = KVORUM__PEER_MESSAGE__BODY_FORWARD_REQUEST;
    m.forward_request = &q;
    q.has_first_attempt_index = f->rq->first_attempt_index != 0;
    q.first_attempt_index = f->rq->first_attempt_index;
    if (node_quorum_leader_id(n) == n->config.node_id)
        forward_try_later(f);
    else if (node_call_send(n, (struct node_call){.node_id = node_quorum_leader_id(n),
                                                  .request = &m,
                                                  .payload = f->rq->frame,
                                                  .handle = &f->call,
                                                  .done = on_forward_answer,
                                                  .arg = f}))
        node_request_note_attempt(f->rq);
}

static void resume(struct node_request *rq)
{
    struct forward *f = rq->op;
    uint64_t now_ms = node_now(rq->node);
    uint64_t left_ms = node_request_time_left_ms(rq);
    if (now_ms >= f->check_ms) {
        if (f->check_ms != 0 && left_ms == 0) {
            node_request_time_out(forward_end(f));
            return;
        }
        if (f->check_ms != 0 && should_go_elsewhere(rq->node)) {
            node_request_reject(forward_end(f),
                                "the disk is too full to apply metadata; use another broker");
            return;
        }
        f->check_ms = now_ms + (left_ms < FORWARD_CHECK_MS ? left_ms : FORWARD_CHECK_MS);
    }
    bool tries = now_ms >= f->retry_ms;
    if (tries)
        f->retry_ms = NODE_NO_DEADLINE;
    node_request_wait(rq, 0, f->retry_ms < f->check_ms ? f->retry_ms : f->check_ms, resume);
    if (tries)
        forward_try(f);
}

void node_forward_start(struct node_request *rq)
{
    struct node *n = rq->node;
    struct node_forwards *t = &n->clients->forwards;
    struct node_sender sender = node_request_sender(rq, kw_str_null());
    uint32_t application = node_sender_application(&sender);
    bool hoards = coord_holdings_hoards(&t->applications, application, t->count, FORWARDS_MAX);
    if (hoards || t->count >= FORWARDS_MAX) {
        node_limit_hit_by(n, NODE_LIMIT_ADMIN_REQUESTS, FORWARDS_MAX, hoards ? &sender : NULL);
        node_request_reject(rq, "too many requests are waiting for the controller. Try again");
        return;
    }
    struct forward *f = kb_new(struct forward);
    f->node = n;
    f->rq = rq;
    node_request_attach(rq, f, forward_cancel);
    t->count++;
    f->application = application;
    coord_holdings_add(&t->applications, application, 1);
    /* Our own controller has just refused it: in transfer, or too much is uncommitted. */
    if (node_quorum_is_leader(n) && node_controller_get(n) != NULL)
        forward_try_later(f);
    resume(rq);
}
