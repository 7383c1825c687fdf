#include "broker/node/controller/update.h"

#include <stdckdint.h>

#include "broker/node/base/defaults.h"
#include "broker/node/base/feature.h"
#include "broker/node/base/image.h"
#include "broker/node/controller/private.h"
#include "broker/node/peer/rpc.h"
#include "broker/node/quorum/quorum.h"
#include "coordinator/metadata/trash.h"
#include "coordinator/metadata/update.h"

enum { UPDATE_TIMEOUT_MS = 10000, ARENA_BYTES = 64 << 20 };

/* ---- at the sender ---- */

struct node_update {
    struct node *node;
    node_update_fn *fn;
    void *arg;
    struct node_calls call;
    bool waiting;           /* for the image to show what the response says */
    struct kb_timer *timer; /* delivers the result, or the timeout */
    int32_t error;
    struct kb_buf response;
};

struct node_update *node_update_cancel(struct node_update *u)
{
    if (u == NULL)
        return NULL;
    if (u->waiting && u->node->quorum != NULL)
        node_quorum_forget(u->node, u);
    node_calls_cancel(&u->call);
    (void)kb_timer_free(u->timer);
    kb_buf_release(&u->response);
    return kb_free(u);
}

static void deliver(void *arg)
{
    struct node_update *u = arg;
    struct node_update done = *u;
    u->response = (struct kb_buf){0};
    (void)node_update_cancel(u);
    if (done.waiting || done.error == KW_NOT_CONTROLLER)
        done.fn(done.arg, KW_NOT_CONTROLLER, kb_view_of(NULL, 0));
    else
        done.fn(done.arg, done.error, kb_view_of(done.response.data, done.response.size));
    kb_buf_release(&done.response);
}

static void on_applied(void *arg, int result)
{
    struct node_update *u = arg;
    u->waiting = false;
    if (result < 0)
        u->error = KW_NOT_CONTROLLER;
    if (!u->node->freeing)
        kb_timer_arm(u->timer, 0);
}

static void on_response(void *arg, const Kvorum__PeerMessage *m, struct kb_block *frame,
                        struct kb_view payload)
{
    struct node_update *u = arg;
    /* mirror_update_response is the same member of the union. */
    const Kvorum__UpdateResponse *response = m != NULL ? m->update_response : NULL;
    if (u->node->freeing)
        return;
    if (response == NULL || response->error == KW_NOT_CONTROLLER) {
        kb_timer_arm(u->timer, 0);
        return;
    }
    u->error = response->error;
    u->waiting = true;
    kb_buf_append(&u->response, response->body.data, response->body.len);
    node_quorum_wait_applied(u->node, response->index, UPDATE_TIMEOUT_MS, on_applied, u);
}

static void call(struct node_update *u, enum node_update_kind kind, const struct kb_buf *body)
{
    struct node *n = u->node;
    bool mirror = kind == NODE_UPDATE_MIRROR;
    Kvorum__PeerMessage m = KVORUM__PEER_MESSAGE__INIT;
    Kvorum__UpdateRequest q = KVORUM__UPDATE_REQUEST__INIT;
    KC_SET(&q, node_id, n->config.node_id);
    KC_SET(&q, broker_epoch, n->broker_epoch);
    KC_SET(&q, body, (ProtobufCBinaryData){.len = body->size, .data = body->data});
    if (mirror) {
        m.body_case = KVORUM__PEER_MESSAGE__BODY_MIRROR_UPDATE_REQUEST;
        m.mirror_update_request = &q;
    } else {
        KC_SET(&q, kind, kind);
        KC_SET(&q, term, node_quorum_term(n));
        m.body_case = KVORUM__PEER_MESSAGE__BODY_UPDATE_REQUEST;
        m.update_request = &q;
    }
    (void)node_call_send(n, (struct node_call){.node_id = node_quorum_leader_id(n),
                                               .request = &m,
                                               .handle = &u->call,
                                               .done = on_response,
                                               .arg = u});
}

struct node_update *node_update_send(struct node *n, enum node_update_kind kind,
                                     const ProtobufCMessage *body, node_update_fn *fn, void *arg)
{
    struct node_update *u = kb_new(struct node_update);
    struct kb_buf packed = {0};
    *u = (struct node_update){.node = n, .fn = fn, .arg = arg, .error = KW_NOT_CONTROLLER};
    u->timer = kb_timer_new(n->env, deliver, u);
    if (kc_pack(&packed, body) > NODE_UPDATE_BYTES_MAX) {
        u->error = KW_MESSAGE_TOO_LARGE;
        kb_timer_arm(u->timer, 0);
    } else {
        kb_timer_arm(u->timer, UPDATE_TIMEOUT_MS);
        call(u, kind, &packed);
    }
    kb_buf_release(&packed);
    return u;
}

/* ---- at the active controller ---- */

struct service {
    struct node *node;
    struct node_reply reply;
    bool mirror;
    int16_t error;
    struct kb_buf response;
};

static void respond(void *arg, int result, uint64_t index)
{
    struct service *s = arg;
    Kvorum__PeerMessage m = KVORUM__PEER_MESSAGE__INIT;
    Kvorum__UpdateResponse response = KVORUM__UPDATE_RESPONSE__INIT;
    KC_SET(&response, error, result < 0 ? KW_NOT_CONTROLLER : s->error);
    KC_SET(&response, index, index);
    response.has_body = result == 0;
    response.body = (ProtobufCBinaryData){.len = s->response.size, .data = s->response.data};
    if (s->mirror) {
        m.body_case = KVORUM__PEER_MESSAGE__BODY_MIRROR_UPDATE_RESPONSE;
        m.mirror_update_response = &response;
    } else {
        m.body_case = KVORUM__PEER_MESSAGE__BODY_UPDATE_RESPONSE;
        m.update_response = &response;
    }
    node_reply_send(s->node, &s->reply, &m, NULL);
    kb_buf_release(&s->response);
    (void)kb_free(s);
}

static struct meta_trash_period trash_period(struct node *n)
{
    struct meta_trash_period p = {.deleted_ms = node_latest_ms(n)};
    uint64_t ms = node_trash_retention_ms(n);
    if (ckd_add(&p.expires_ms, p.deleted_ms, ms))
        p.expires_ms = INT64_MAX;
    return p;
}

static int16_t ask_feature(struct node *n, uint32_t kind, const struct meta_update *u)
{
    for (size_t i = 0; kind < NODE_UPDATE_KINDS_MAX && node_features[i] != NULL; i++) {
        if (node_features[i]->decide[kind] != NULL)
            return node_features[i]->decide[kind](n->control->c, u);
    }
    return KW_INVALID_REQUEST;
}

/* Within one term a broker's updates arrive in their order (rule 1.4), so a delayed one cannot undo
 * a later one. */
static int16_t decide(struct node *n, const Kvorum__UpdateRequest *q, const struct meta_update *u)
{
    const struct node_control *ctl = n->control;
    const struct meta_image *image = meta_controller_image(ctl->c);
    const struct meta_broker *b = meta_image_broker(image, q->node_id);
    if (q->term != ctl->term)
        return KW_NOT_CONTROLLER;
    if (b == NULL || b->epoch != q->broker_epoch)
        return KW_STALE_BROKER_EPOCH;
    if (q->kind == NODE_UPDATE_DIRECTORY)
        return meta_controller_directory_update(ctl->c, node_now(n), u);
    if (q->kind == NODE_UPDATE_MIRROR) /* a mirror's update has a message of its own */
        return KW_INVALID_REQUEST;
    return ask_feature(n, q->kind, u);
}

void node_update_serve(struct node *n, const struct node_message *msg)
{
    struct service *s = kb_new(struct service);
    struct meta_result result = {0};
    struct kb_arena arena;
    KB_ASSERT(n->control != NULL);
    s->node = n;
    s->reply = msg->reply;
    s->mirror = msg->m->body_case == KVORUM__PEER_MESSAGE__BODY_MIRROR_UPDATE_REQUEST;
    const Kvorum__UpdateRequest *q = s->mirror ? msg->m->mirror_update_request
                                               : msg->m->update_request;
    const struct meta_trash_period trash = trash_period(n);
    const struct meta_update u = {.broker_id = q->node_id,
                                  .broker_epoch = q->broker_epoch,
                                  .controller_term = n->control->term,
                                  .trash = &trash,
                                  .wall_ms = node_wall_ms(n),
                                  .body = kc_view(&q->body),
                                  .arena = &arena,
                                  .result = &result,
                                  .response = &s->response};
    kb_arena_init(&arena, ARENA_BYTES);
    if (s->mirror)
        s->error = ask_feature(n, NODE_UPDATE_MIRROR, &u);
    else
        s->error = decide(n, q, &u);
    kb_arena_release(&arena);
    KB_ASSERT(s->error == KW_NONE || result.records.count == 0);
    int r = s->error != KW_NOT_CONTROLLER ? node_controller_command(n, &result, respond, s)
                                          : -KB_EPERM;
    if (r < 0)
        respond(s, r, 0);
}
