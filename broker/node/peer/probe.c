#include "broker/node/peer/probe.h"

#include "broker/node/peer/frame.h"
#include "broker/node/peer/hello.h"
#include "broker/node/peer/transport.h"

enum {
    CONNECT_TIMEOUT_MS = 1000,
    FRAME_BYTES_MAX = 1 << 20,
};

static void report(struct node_probe *p, const struct node_probe_result *result)
{
    node_probe_fn *fn = p->fn;
    p->fn = NULL;
    if (fn != NULL)
        fn(p->arg, result);
}

static void on_open(struct kb_conn *conn, void *user)
{
    struct node_probe *p = user;
    struct node_hello h;
    struct kb_chain chain = {0};
    node_hello_fill(p->node, NODE_CONTROL, &h);
    h.body.incarnation = p->node->process_id;
    KC_SET(&h.body, to_node_id, NODE_HELLO_PROBE);
    node_frame_write(&chain, &h.message, NULL);
    kb_conn_send(conn, &chain);
}

static void take_hello(struct node_probe *p, const Kvorum__PeerHello *h)
{
    struct node *n = p->node;
    char text[NODE_HELLO_REFUSAL_SIZE];
    bool self = h->node_id == n->config.node_id && h->incarnation == n->process_id;
    const char *why = self ? NULL : node_hello_refusal(n, h, text);
    if (why == NULL)
        why = node_hello_impostor(n, p->conn, h, text);
    report(p, &(struct node_probe_result){
                  .hello = why == NULL ? h : NULL, .refusal = why, .self = self});
}

static void on_frame(struct kb_conn *conn, void *user, struct kb_block *frame)
{
    struct node_probe *p = user;
    struct kb_arena arena;
    Kvorum__PeerMessage *m = NULL;
    struct kb_view payload = {0};
    kb_arena_init(&arena, FRAME_BYTES_MAX);
    int r = node_frame_read(kb_view_of(frame->data, frame->size), &arena, &m, &payload);
    if (r < 0 || m->body_case != KVORUM__PEER_MESSAGE__BODY_HELLO)
        report(p, &(struct node_probe_result){
                      .refusal = "it does not use the protocol of Kvorum nodes"});
    else
        take_hello(p, m->hello);
    kb_arena_release(&arena);
    kb_conn_close(conn);
}

static void on_close(struct kb_conn *conn, void *user, enum kb_close_reason reason)
{
    struct node_probe *p = user;
    p->conn = NULL;
    if (p->fn != NULL)
        node_transport_failed(p->node, p->listener, reason);
    report(p, &(struct node_probe_result){.reason = reason});
}

void node_probe_start(struct node_probe *p, struct node *n, const char *host, uint16_t port,
                      node_probe_fn *fn, void *arg)
{
    static const struct kb_conn_handler handler = {
        .on_open = on_open, .on_frame = on_frame, .on_close = on_close};
    const struct kb_conn_options options = {.frame_bytes_max = FRAME_BYTES_MAX,
                                            .send_high_bytes = FRAME_BYTES_MAX,
                                            .control = true,
                                            .listener = node_transport_listener(n)};
    KB_ASSERT(p->conn == NULL);
    *p = (struct node_probe){.node = n,
                             .listener = options.listener,
                             .deadline_ms = node_now(n) +
                                            node_transport_hello_timeout_ms(n, options.listener),
                             .fn = fn,
                             .arg = arg};
    p->conn = kb_env_connect(n->env, host, port, CONNECT_TIMEOUT_MS, &options, &handler, p);
}

bool node_probe_tick(struct node_probe *p, uint64_t now_ms)
{
    if (p->conn != NULL && now_ms >= p->deadline_ms)
        kb_conn_close(p->conn);
    return p->conn != NULL;
}

void node_probe_stop(struct node_probe *p)
{
    p->fn = NULL;
    if (p->conn != NULL)
        kb_conn_close(p->conn);
}
