#include "broker/node/request/pressure.h"

#include "broker/node/request/private.h"

enum {
    PAUSE_MS_MAX = 500 - NODE_TICK_MS,
    ARENA_FREE_BYTES = 1024, /* an arena's first chunk is charged to no budget */
    UNREAD_BYTES = 16 << 10, /* more than the responses of a full Produce pipeline */
};

static uint64_t least(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

/* ---- waiting fetches ---- */

bool node_waiting_admit(struct node_waiting *w, struct node_request *rq, size_t extra_bytes,
                        uint64_t deadline_ms)
{
    struct node *n = rq->node;
    struct node_pressure *all = &n->clients->pressure;
    size_t request_bytes = rq->frame->budget == &n->flow.requests ? rq->frame->size : 0;
    size_t response_bytes = rq->arena.used_bytes - least(rq->arena.used_bytes, ARENA_FREE_BYTES) +
                            extra_bytes;
    if (w->rq != NULL && w->response_bytes == response_bytes)
        return true;
    node_waiting_end(w);
    if (!kb_flow_begin_waiting(&n->flow, request_bytes, response_bytes)) {
        all->refused = true;
        if (rq->client != NULL)
            rq->client->pressure.paused_until_ms = least(deadline_ms, node_now(n) + PAUSE_MS_MAX);
        return false;
    }
    *w = (struct node_waiting){
        .rq = rq, .request_bytes = request_bytes, .response_bytes = response_bytes};
    LIST_INSERT_HEAD(&all->waiting, w, entries);
    return true;
}

void node_waiting_end(struct node_waiting *w)
{
    if (w->rq == NULL)
        return;
    kb_flow_end_waiting(&w->rq->node->flow, w->request_bytes, w->response_bytes);
    LIST_REMOVE(w, entries);
    w->rq = NULL;
}

void node_request_note_left_out(struct node_request *rq, bool left_out)
{
    if (rq->client != NULL)
        rq->client->pressure.left_out_us = left_out ? kb_env_now_us(rq->node->env) : 0;
}

uint64_t node_request_left_out_ms(const struct node_request *rq)
{
    uint64_t at_us = rq->client != NULL ? rq->client->pressure.left_out_us : 0;
    return at_us != 0 && rq->received_us > at_us ? (rq->received_us - at_us) / 1000 : 0;
}

/* ---- naming the client ---- */

static void report_waiting(struct node *n)
{
    struct node_tally tally = {0};
    const struct node_waiting *w = NULL;
    LIST_FOREACH(w, &n->clients->pressure.waiting, entries)
    {
        const struct node_sender sender = node_request_sender(w->rq, kw_str_null());
        node_tally_add(&tally, &sender, w->request_bytes + w->response_bytes);
    }
    node_limit_hit_by(n, NODE_LIMIT_WAITING_FETCH_MEMORY, n->flow.waiting.limit_bytes,
                      node_tally_top(&tally));
}

static uint64_t held_bytes(const struct node_client *c, bool of_requests)
{
    const struct node_request *rq = NULL;
    uint32_t announced = 0;
    if (of_requests)
        (void)kb_conn_partial_frame(c->conn, &announced);
    uint64_t bytes = of_requests ? announced : c->conn->output.bytes;
    TAILQ_FOREACH(rq, &c->requests, slot_.entries)
    {
        /* A fetch that lasts has moved to its own share. */
        if (rq->header.api_key != KW_API_FETCH && rq->header.api_key != KW_API_SHARE_FETCH)
            bytes += of_requests ? rq->frame->size : rq->arena.used_bytes;
    }
    return bytes;
}

void node_pressure_report(struct node *n, enum node_limit limit, uint64_t value)
{
    struct node_tally tally = {0};
    const struct node_client *c = NULL;
    uint64_t total = 0;
    TAILQ_FOREACH(c, &n->clients->clients, entries)
    {
        const struct node_sender sender = {.principal = c->principal != NULL
                                                            ? (const char *)c->principal->data
                                                            : NODE_PRINCIPAL_ANONYMOUS,
                                           .host = c->host,
                                           .client_id = kw_str_of(c->pressure.client_id)};
        uint64_t bytes = held_bytes(c, limit == NODE_LIMIT_REQUEST_MEMORY);
        node_tally_add(&tally, &sender, bytes);
        total += bytes;
    }
    /* Mirrors and restores use the request memory too, and no client is to blame for them. */
    node_limit_hit_by(n, limit, value, total >= value / 4 ? node_tally_top(&tally) : NULL);
}

/* ---- holding connections back ---- */

void node_pressure_note_request(struct node_client *c, const struct node_request *rq)
{
    const struct kw_str id = rq->header.client_id;
    size_t size = id.size > 0 ? least((size_t)id.size, sizeof(c->pressure.client_id) - 1) : 0;
    if (size > 0)
        memcpy(c->pressure.client_id, id.data, size);
    c->pressure.client_id[size] = 0;
    c->pressure.unread = kb_conn_queued_bytes(c->conn) > UNREAD_BYTES;
    /* A consumer may send other requests behind its fetch, but waits before it fetches again. */
    if (rq->header.api_key == KW_API_FETCH || rq->header.api_key == KW_API_SHARE_FETCH)
        c->conn->output.consumes = !c->pressure.unread;
    else if (!c->pressure.unread)
        c->conn->output.consumes = false;
}

/* A connection may queue 1 MiB, so a few dozen that ask without reading would fill the response
 * memory. That would stop all requests until they are closed, and again when they reconnect. */
bool node_pressure_holds(struct node_client *c)
{
    struct node *n = c->node;
    struct node_client_pressure *p = &c->pressure;
    if (p->paused_until_ms != 0 && node_now(n) >= p->paused_until_ms)
        p->paused_until_ms = 0;
    p->held = p->paused_until_ms != 0 ||
              (p->unread && kb_flow_applies(&n->flow, KB_FLOW_PAUSE_UNREAD) &&
               kb_conn_queued_bytes(c->conn) > UNREAD_BYTES);
    n->clients->pressure.any_held |= p->held;
    return p->held;
}

void node_pressure_tick(struct node *n)
{
    struct node_pressure *all = &n->clients->pressure;
    struct node_client *c = NULL;
    if (all->refused)
        report_waiting(n);
    all->refused = false;
    if (!all->any_held)
        return;
    all->any_held = false;
    TAILQ_FOREACH(c, &n->clients->clients, entries)
    {
        if (c->pressure.held && !node_pressure_holds(c))
            node_pipeline_resume(c);
    }
}
