/* Requests and responses. A call is pending for as long as the node's map has its id. Its link
 * keeps the id until the response arrives, because the peer owes that even for a cancelled call. */
#include "broker/node/peer/rpc.h"

#include "broker/node/base/feature.h"
#include "broker/node/peer/frame.h"
#include "broker/node/peer/private.h"

struct node_pending_call {
    struct node *node;
    uint64_t id;
    Kvorum__PeerMessage__BodyCase response_type;
    node_answer_fn *done;
    void *arg;
    struct node_calls *handle;
    struct kb_timer *timer;          /* ends the call; NULL until it is needed */
    struct kb_block *local_response; /* the packed message, followed by the payload */
    size_t payload_position;
    LIST_ENTRY(node_pending_call) entries;
};

void node_link_send(struct node_link *l, Kvorum__PeerMessage *m, struct kb_chain *payload)
{
    struct kb_chain chain = {0};
    if (l->conn == NULL || l->state == NODE_LINK_CLOSED || l->node->freeing) {
        if (payload != NULL)
            kb_chain_release(payload);
        return;
    }
    node_frame_write(&chain, m, payload);
    kb_conn_send(l->conn, &chain);
}

const struct node_message_type *node_message_type(const struct node_peer_handler *h, size_t body)
{
    if (body < h->types_count && h->types[body].serve != NULL)
        return &h->types[body];
    for (const struct node_feature *const *f = node_features; *f != NULL; f++) {
        if (body < (*f)->messages_count && (*f)->messages[body].serve != NULL)
            return &(*f)->messages[body];
    }
    return NULL;
}

/* ---- the end of a call ---- */

/* Completing and cancelling both pass here, so neither can follow the other or happen twice. */
static void call_free(struct node_pending_call *c)
{
    const void *pending = kb_map_remove(&c->node->network->calls, c->id);
    KB_ASSERT(pending == c);
    if (c->handle != NULL) {
        KB_ASSERT(c->handle->count > 0); /* or its owner has cleared it without cancelling */
        c->handle->count--;
        LIST_REMOVE(c, entries);
    }
    (void)kb_timer_free(c->timer);
    (void)kb_block_unref(c->local_response);
    (void)kb_free(c);
}

/* Does nothing if the call has ended. */
static void complete(struct node *n, uint64_t id, const Kvorum__PeerMessage *m,
                     struct kb_block *frame, struct kb_view payload)
{
    struct node_pending_call *c = kb_map_get(&n->network->calls, id);
    if (c == NULL)
        return;
    KB_ASSERT(n->network->sending == 0);
    const struct node_pending_call ended = *c;
    call_free(c);
    if (m != NULL && m->body_case == ended.response_type)
        ended.done(ended.arg, m, frame, payload);
    else
        ended.done(ended.arg, NULL, NULL, (struct kb_view){0});
}

static void fail(struct node *n, uint64_t id)
{
    complete(n, id, NULL, NULL, (struct kb_view){0});
}

static void on_timer(void *arg)
{
    const struct node_pending_call *c = arg;
    if (c->local_response == NULL) {
        fail(c->node, c->id);
        return;
    }
    struct kb_block *b = kb_block_ref(c->local_response);
    ProtobufCMessage *m = NULL;
    struct kb_arena arena;
    kb_arena_init(&arena, SIZE_MAX / 2);
    (void)kc_unpack(&kvorum__peer_message__descriptor, &arena,
                    kb_view_of(b->data, c->payload_position), b->size, &m);
    complete(c->node, c->id, (const Kvorum__PeerMessage *)m, b,
             kb_view_of(b->data + c->payload_position, b->size - c->payload_position));
    kb_arena_release(&arena);
    (void)kb_block_unref(b);
}

static void end_after(struct node_pending_call *c, uint64_t delay_ms)
{
    if (c->node->freeing)
        return;
    if (c->timer == NULL)
        c->timer = kb_timer_new(c->node->env, on_timer, c);
    kb_timer_arm(c->timer, delay_ms);
}

void node_calls_cancel(struct node_calls *handle)
{
    struct node_pending_call *next = NULL;
    for (struct node_pending_call *c = LIST_FIRST(&handle->list_); c != NULL; c = next) {
        KB_ASSERT(c->handle == handle);
        next = LIST_NEXT(c, entries);
        call_free(c);
    }
    KB_ASSERT(handle->count == 0);
}

void node_calls_expire(struct node_calls *handle)
{
    struct node_pending_call *c = LIST_FIRST(&handle->list_);
    for (; c != NULL; c = LIST_NEXT(c, entries))
        end_after(c, 0);
}

void node_link_take_answer(struct node_link *l, const Kvorum__PeerMessage *m,
                           struct kb_block *frame, struct kb_view payload)
{
    l->owed_since_ms = l->heard_ms;
    if (kb_map_remove(&l->calls, m->response_to) != NULL)
        complete(l->node, m->response_to, m, frame, payload);
}

void node_link_fail_calls(struct node_link *l)
{
    uint64_t id = 0;
    KB_ASSERT(l->state == NODE_LINK_CLOSED); /* so no callback adds to the map */
    for (size_t cursor = 0; kb_map_next(&l->calls, &cursor, &id) != NULL;)
        fail(l->node, id);
}

void node_links_fail_calls(struct node *n)
{
    uint64_t id = 0;
    KB_ASSERT(n->freeing);
    while (kb_map_next(&n->network->calls, &(size_t){0}, &id) != NULL)
        fail(n, id);
}

/* ---- sending a request ---- */

static void serve_locally(struct node *n, const struct node_message_type *type,
                          const struct node_call *call, uint64_t id)
{
    struct node_message msg = {.m = call->request,
                               .request_id = id,
                               .reply = {.peer_id = call->node_id, .request_id = id},
                               .frame = call->payload};
    if (call->payload != NULL)
        msg.payload = kb_view_of(call->payload->data, call->payload->size);
    type->serve(n, &msg);
}

static bool send_to_peer(struct node *n, const struct node_message_type *type,
                         const struct node_call *call, uint64_t id)
{
    struct node_peer *p = node_peer_find(n, call->node_id);
    struct kb_chain payload = {0};
    if (p == NULL)
        return false;
    struct node_link *l = type->link == NODE_ON_SENDERS_DATA ? p->dialled[NODE_DATA]
                                                             : node_peer_link(p, NODE_CONTROL);
    if (l == NULL || l->state != NODE_LINK_OPEN)
        return false;
    if (l->calls.count >= NODE_PEER_RPCS_MAX)
        node_limit_hit(n, NODE_LIMIT_PEER_REQUESTS, NODE_PEER_RPCS_MAX, NULL);
    if (l->calls.count >= type->calls_max)
        return false;
    if (l->calls.count == 0)
        l->owed_since_ms = node_now(n);
    (void)kb_map_put(&l->calls, id, l);
    n->network->data_calls += l->purpose == NODE_DATA;
    KC_SET(call->request, request_id, id);
    if (call->payload != NULL)
        kb_chain_add_block(&payload, call->payload, 0, call->payload->size);
    node_link_send(l, call->request, &payload);
    return true;
}

static struct node_pending_call *call_new(struct node *n, const struct node_message_type *type,
                                          const struct node_call *call, uint64_t id)
{
    struct node_pending_call *c = kb_new(struct node_pending_call);
    *c = (struct node_pending_call){.node = n,
                                    .id = id,
                                    .response_type = type->response,
                                    .done = call->done,
                                    .arg = call->arg,
                                    .handle = call->handle};
    (void)kb_map_put(&n->network->calls, id, c);
    if (c->handle != NULL) {
        LIST_INSERT_HEAD(&c->handle->list_, c, entries);
        c->handle->count++;
    }
    if (call->timeout_ms > 0)
        end_after(c, call->timeout_ms);
    return c;
}

bool node_call_send(struct node *n, struct node_call call)
{
    const struct node_message_type *type = node_message_type(n->network->handler,
                                                             call.request->body_case);
    KB_ASSERT(type != NULL);
    KB_ASSERT(type->calls_max > 0);
    uint64_t id = ++n->network->call_id;
    struct node_pending_call *c = call.done != NULL ? call_new(n, type, &call, id) : NULL;
    bool sent = !n->freeing;
    n->network->sending++;
    if (sent && call.node_id == n->config.node_id)
        serve_locally(n, type, &call, id);
    else if (sent)
        sent = send_to_peer(n, type, &call, id);
    n->network->sending--;
    if (!sent && c != NULL)
        end_after(c, 0);
    return sent;
}

/* ---- at the receiver ---- */

static bool is_on_its_link(const struct node_message_type *type, const struct node_message *msg)
{
    const struct node_link *l = msg->link;
    switch (type->link) {
    case NODE_ON_CONTROL:
        return l->purpose == NODE_CONTROL;
    case NODE_ON_SENDERS_DATA:
        return l->purpose == NODE_DATA && !l->dialled && !l->from_controller;
    case NODE_ON_RECEIVERS_DATA:
        return l == msg->peer->dialled[NODE_DATA];
    case NODE_ON_ANY:
        return true;
    }
    KB_UNREACHABLE();
}

static bool is_of_its_sender(const struct node_message_type *type, const struct node_message *msg)
{
    const struct node_link *l = msg->link;
    const char *body = (const char *)msg->m->hello; /* all bodies share one union */
    return (type->node_id_at == 0 ||
            memcmp(body + type->node_id_at, &l->peer_id, sizeof(int32_t)) == 0) &&
           (type->incarnation_at == 0 ||
            memcmp(body + type->incarnation_at, &l->peer_incarnation, sizeof(uint64_t)) == 0);
}

static void refuse_message(struct node *n, const struct node_message *msg, const char *why)
{
    kb_log_rate_warn(&n->link_rate, node_now(n), "link", "event=%s peer=%d body=%d", why,
                     msg->peer->id, (int)msg->m->body_case);
    kb_conn_close(msg->link->conn);
}

void node_message_dispatch(struct node *n, const struct node_message *msg)
{
    const struct node_message_type *type = node_message_type(n->network->handler,
                                                             msg->m->body_case);
    if (type == NULL)
        refuse_message(n, msg, "unexpected_message");
    else if (!is_on_its_link(type, msg))
        refuse_message(n, msg, "message_on_wrong_link");
    else if (!is_of_its_sender(type, msg))
        refuse_message(n, msg, "message_of_another_node");
    else
        type->serve(n, msg);
}

void node_link_answer(struct node_link *l, uint64_t request_id, Kvorum__PeerMessage *m,
                      struct kb_chain *payload)
{
    KC_SET(m, response_to, request_id);
    node_link_send(l, m, payload);
}

static void respond_locally(struct node_pending_call *c, const Kvorum__PeerMessage *m,
                            const struct kb_chain *payload)
{
    KB_ASSERT(c->local_response == NULL);
    c->payload_position = kvorum__peer_message__get_packed_size(m);
    struct kb_block *b = kb_block_new(c->payload_position + (payload != NULL ? payload->size : 0));
    b->size = (uint32_t)kvorum__peer_message__pack(m, b->data);
    for (size_t i = 0; payload != NULL && i < payload->count; i++) {
        const struct kb_slice *s = &payload->slices[i];
        KB_ASSERT(s->block != NULL);
        memcpy(b->data + b->size, s->block->data + s->position, (size_t)s->size);
        b->size += (uint32_t)s->size;
    }
    c->local_response = b;
    end_after(c, 0);
}

void node_reply_send(struct node *n, const struct node_reply *to, Kvorum__PeerMessage *m,
                     struct kb_chain *payload)
{
    struct node_peer *p = node_peer_find(n, to->peer_id);
    struct node_link *l = p != NULL ? node_peer_link_by_serial(p, to->link_serial) : NULL;
    if (l != NULL && to->request_id != 0) {
        node_link_answer(l, to->request_id, m, payload);
        return;
    }
    struct node_pending_call *c = kb_map_get(&n->network->calls, to->request_id);
    if (to->link_serial == 0 && c != NULL)
        respond_locally(c, m, payload);
    if (payload != NULL)
        kb_chain_release(payload);
}
