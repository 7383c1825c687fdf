#include "broker/node/mirror/sync_task.h"

#include <stdarg.h>
#include <stdio.h>

#include "broker/node/mirror/sync_serve.h"
#include "broker/node/peer/rpc.h"

enum { STEP_TIMEOUT_MS = 2 * MIRROR_CALL_TIMEOUT_MS };

struct sync_call {
    struct sync_task *task;
    struct node_calls peer_call;
    struct mirror_call call;
    sync_source_fn *source_fn;
    sync_broker_fn *broker_fn;
    void *arg;
    LIST_ENTRY(sync_call) entries;
};

static bool is_waiting(const struct sync_task *t)
{
    return !LIST_EMPTY(&t->calls_) || t->held_ > 0;
}

static void cancel_calls(struct sync_task *t)
{
    struct sync_call *c = LIST_FIRST(&t->calls_);
    while (c != NULL) {
        struct sync_call *next = LIST_NEXT(c, entries);
        node_calls_cancel(&c->peer_call);
        if (c->source_fn != NULL)
            mirror_call_cancel(&c->call);
        (void)kb_free(c);
        c = next;
    }
    LIST_INIT(&t->calls_);
}

static void charge(struct sync_task *t)
{
    kb_budget_give(&t->node->answer_budget, t->charged_bytes_);
    t->charged_bytes_ = t->arena.used_bytes + t->scratch.used_bytes;
    kb_budget_charge(&t->node->answer_budget, t->charged_bytes_);
}

static void on_timer(void *arg)
{
    struct sync_task *t = arg;
    sync_step_fn *next = t->next_;
    t->next_ = NULL;
    charge(t);
    if (is_waiting(t)) {
        sync_error(t, "a node did not respond within %d s", STEP_TIMEOUT_MS / 1000);
        cancel_calls(t);
        next = t->failed;
    } else if (t->charged_bytes_ > t->node->answer_budget.limit_bytes / 2) {
        t->error[0] = '\0';
        sync_error(t,
                   "the source has too many topics, groups or ACLs for the memory of broker %d. "
                   "Raise kvorum.memory.max.bytes, or select fewer with --topics and --groups",
                   t->node->config.node_id);
        next = t->failed;
    }
    next(t);
}

void sync_task_init(struct sync_task *t, struct node *n, struct mirror_source *source,
                    sync_step_fn *failed)
{
    *t = (struct sync_task){.node = n, .source = source, .failed = failed};
    kb_arena_init(&t->arena, SIZE_MAX / 2);
    kb_arena_init(&t->scratch, SIZE_MAX / 2);
    t->timer_ = kb_timer_new(n->env, on_timer, t);
}

void sync_task_release(struct sync_task *t)
{
    if (t->node == NULL)
        return;
    cancel_calls(t);
    (void)kb_timer_free(t->timer_);
    kb_arena_release(&t->arena);
    kb_arena_release(&t->scratch);
    kb_budget_give(&t->node->answer_budget, t->charged_bytes_);
    *t = (struct sync_task){0};
}

void sync_error(struct sync_task *t, const char *format, ...)
{
    va_list args;
    if (sync_has_error(t))
        return;
    va_start(args, format);
    (void)vsnprintf(t->error, sizeof(t->error), format, args);
    va_end(args);
}

/* The timeout counts from the last call that ended. */
static void schedule(struct sync_task *t)
{
    if (t->next_ != NULL)
        kb_timer_arm(t->timer_, is_waiting(t) ? STEP_TIMEOUT_MS : 0);
}

void sync_then(struct sync_task *t, sync_step_fn *next)
{
    KB_ASSERT(t->next_ == NULL);
    t->next_ = next;
    schedule(t);
}

void sync_after(struct sync_task *t, uint64_t delay_ms, sync_step_fn *next)
{
    KB_ASSERT(t->next_ == NULL);
    KB_ASSERT(!is_waiting(t));
    t->next_ = next;
    kb_timer_arm(t->timer_, delay_ms);
}

void sync_hold(struct sync_task *t)
{
    t->held_++;
}

void sync_unhold(struct sync_task *t)
{
    KB_ASSERT(t->held_ > 0);
    t->held_--;
    schedule(t);
}

static struct sync_call *call_new(struct sync_task *t, void *arg)
{
    struct sync_call *c = kb_new(struct sync_call);
    c->task = t;
    c->arg = arg;
    LIST_INSERT_HEAD(&t->calls_, c, entries);
    return c;
}

static void call_end(struct sync_call *c)
{
    LIST_REMOVE(c, entries);
    schedule(c->task);
    (void)kb_free(c);
}

/* ---- the source ---- */

static void on_source_response(struct mirror_call *call, struct mirror_response *r)
{
    struct sync_call *c = call->arg;
    c->source_fn(c->task, c->arg, r);
    call_end(c);
}

void sync_ask_source(struct sync_task *t, struct sync_request request, sync_source_fn *fn,
                     void *arg)
{
    struct sync_call *c = call_new(t, arg);
    c->source_fn = fn;
    c->call = (struct mirror_call){
        .target = request.broker_id == SYNC_ANY_BROKER ? MIRROR_TO_ANY : MIRROR_TO_BROKER,
        .broker_id = request.broker_id,
        .api_key = request.api_key,
        .version_min = request.version_min,
        .version_max = request.version_max,
        .request = request.message,
        .timeout_ms = t->call_timeout_ms,
        .done = on_source_response,
        .arg = c,
    };
    mirror_call_send(t->source, &c->call);
}

const void *sync_message(struct sync_task *t, const struct mirror_response *r)
{
    if (r->result != MIRROR_OK)
        sync_error(t, "%s", r->error);
    return r->message;
}

enum kw_error sync_failure_code(enum mirror_result result)
{
    switch (result) {
    case MIRROR_BAD_SETTINGS:
        return KW_INVALID_CONFIG;
    case MIRROR_REFUSED:
        return KW_SASL_AUTHENTICATION_FAILED;
    case MIRROR_UNSUPPORTED:
        return KW_UNSUPPORTED_VERSION;
    case MIRROR_OTHER_CLUSTER:
        return KW_INCONSISTENT_CLUSTER_ID;
    default:
        return KW_NETWORK_EXCEPTION;
    }
}

/* ---- our brokers ---- */

static void pass_to_broker_fn(struct sync_call *c, const Kvorum__PeerMessage *m)
{
    struct kb_arena arena;
    ProtobufCMessage *response = NULL;
    kb_arena_init(&arena, SYNC_DECODED_BYTES_MAX);
    if (m == NULL || kc_unpack(&kvorum__mirror_peer_response__descriptor, &arena,
                               kc_view(&m->mirror_result->body), KC_FRAME_BYTES_MAX, &response) < 0)
        response = NULL;
    c->broker_fn(c->task, c->arg, (const Kvorum__MirrorPeerResponse *)response);
    kb_arena_release(&arena);
}

static void on_broker_response(void *arg, const Kvorum__PeerMessage *m, struct kb_block *frame,
                               struct kb_view payload)
{
    struct sync_call *c = arg;
    pass_to_broker_fn(c, m);
    call_end(c);
}

void sync_ask_broker(struct sync_task *t, int32_t broker_id, const Kvorum__MirrorPeerRequest *q,
                     sync_broker_fn *fn, void *arg)
{
    struct node *n = t->node;
    struct sync_call *c = call_new(t, arg);
    Kvorum__PeerMessage m = KVORUM__PEER_MESSAGE__INIT;
    Kvorum__MirrorCall call = KVORUM__MIRROR_CALL__INIT;
    struct kb_buf body = {0};
    c->broker_fn = fn;
    (void)kc_pack(&body, &q->base);
    call.has_body = true;
    call.body = (ProtobufCBinaryData){body.size, body.data};
    m.body_case = KVORUM__PEER_MESSAGE__BODY_MIRROR_CALL;
    m.mirror_call = &call;
    (void)node_call_send(n, (struct node_call){.node_id = broker_id,
                                               .request = &m,
                                               .handle = &c->peer_call,
                                               .done = on_broker_response,
                                               .arg = c});
    kb_buf_release(&body);
}

void *sync_grow_(struct kb_arena *arena, void *array, size_t count, size_t element_bytes)
{
    if ((count & (count - 1)) != 0)
        return array;
    void *grown = kb_arena_calloc(arena, count > 0 ? 2 * count : 1, element_bytes);
    KB_ASSERT(grown != NULL);
    if (count > 0)
        memcpy(grown, array, count * element_bytes);
    return grown;
}
