/* A connection's half on a network thread. It reads and writes with the ordinary code, but leaves
 * every decision about limits, budgets and pauses to its proxy. */
#include <stdatomic.h>

#include "broker/server/net/relay_private.h"
#include "proto/base/mutant.h"

/* Of one connection's frames that are read before the proxy has admitted them. */
#define AHEAD_BYTES_MAX ((size_t)512 * 1024)

static struct srv_report *begin_report(struct srv_relay *r)
{
    (void)pthread_mutex_lock(&r->thread->lock);
    return &r->shared.report;
}

static void end_report(struct srv_relay *r, bool urgent)
{
    struct srv_net_thread *t = r->thread;
    srv_relay_enqueue(r, SRV_TO_LOOP);
    (void)pthread_mutex_unlock(&t->lock);
    t->has_urgent_report |= urgent;
}

/* ---- input ---- */

static bool reserve_read_ahead(struct srv_relay *r, size_t size)
{
    struct srv_net_threads *all = r->thread->all;
    if (r->ahead_bytes + size > AHEAD_BYTES_MAX)
        return false;
    if (atomic_fetch_add(&all->ahead_bytes, size) + size > SRV_READ_AHEAD_BYTES / 2) {
        all->ahead_bytes -= size;
        return false;
    }
    r->ahead_bytes += size;
    return true;
}

bool srv_carrier_take_frame(struct srv_conn *c)
{
    struct srv_relay *r = c->relay;
    struct srv_arrival *a = kb_new(struct srv_arrival);
    size_t cost = kb_pool_cost(c->frame_size);
    a->size = c->frame_size;
    c->paused = !reserve_read_ahead(r, cost);
    if (!c->paused) {
        a->ahead_bytes = cost;
        a->block = c->frame = kb_block_new(cost);
    }
    (void)begin_report(r);
    STAILQ_INSERT_TAIL(&r->shared.arrivals, a, link);
    end_report(r, c->paused);
    return !c->paused;
}

void srv_carrier_frame_grew(struct srv_conn *c)
{
    begin_report(c->relay)->partial_bytes = c->frame->size;
    end_report(c->relay, false);
}

void srv_carrier_frame_is_whole(struct srv_conn *c)
{
    struct srv_report *report = begin_report(c->relay);
    report->whole_frames++;
    report->partial_bytes = 0;
    end_report(c->relay, true);
}

/* The socket stays open: the frames before the end may still get responses. */
void srv_carrier_input_ended(struct srv_conn *c, enum kb_close_reason reason)
{
    c->paused = true;
    srv_conn_reading(c, false);
    struct srv_report *report = begin_report(c->relay);
    report->input_ended = true;
    report->reason = reason;
    end_report(c->relay, true);
}

/* ---- output ---- */

bool srv_carrier_answers_short(const struct srv_conn *c)
{
    return c->relay->carrier.answers_short;
}

void srv_carrier_sent(struct srv_conn *c, uint64_t size, size_t buffer_bytes)
{
    struct srv_report *report = begin_report(c->relay);
    report->sent_bytes += size;
    report->buffer_bytes = buffer_bytes;
    end_report(c->relay, size > 0 && c->relay->carrier.awaits_sending);
}

void srv_carrier_read_cold(struct srv_conn *c, struct kb_read *read)
{
    begin_report(c->relay)->cold = read;
    end_report(c->relay, true);
}

/* ---- orders ---- */

static void on_close(struct kb_conn *conn, void *user, enum kb_close_reason reason)
{
    struct srv_report *report = begin_report(user);
    report->closed = true;
    report->reason = reason;
    end_report(user, true);
}

static struct srv_conn *carrier_new(struct srv_relay *r)
{
    static const struct kb_conn_handler handler = {.on_close = on_close};
    static const struct kb_conn_options options = {.send_high_bytes = UINT32_MAX};
    struct srv_conn *c = srv_conn_new(r->thread->net, &options, r->transport);
    c->relay = r;
    c->carries_client = r->of_client;
    c->stream.state = r->stream.state;
    srv_conn_set_handler(&c->base, &handler, r);
    if (srv_conn_attach(c, r->stream.fd) < 0) {
        srv_conn_fail(c, KB_CLOSE_ERROR);
        return c;
    }
    srv_conn_set_state(c, SRV_CONN_OPEN);
    srv_conn_reading(c, true);
    return c;
}

static void obey(struct srv_conn *c, struct srv_orders *o)
{
    c->relay->carrier.answers_short = o->answers_short;
    c->relay->carrier.awaits_sending = o->awaits_sending;
    if (c->state == SRV_CONN_OPEN && !c->ending) {
        if (o->buffer != NULL) {
            c->frame = o->buffer;
            c->paused = false;
            c->reading_off = true; /* so that the next step continues with the frame */
        }
        srv_conn_send(&c->base, &o->output);
        if (o->close_after_send)
            srv_conn_close(&c->base, true);
    }
    if (!o->close)
        return;
    /* Without threads, the output of earlier rounds would already be in the socket. */
    if (c->state == SRV_CONN_OPEN && !KB_MUTANT("close-overtakes-output"))
        srv_conn_flush(c);
    c->resets = o->resets;
    srv_conn_fail(c, KB_CLOSE_LOCAL);
}

static bool can_leave(const struct srv_conn *c)
{
    return c != NULL && srv_conn_is_at_rest(c) && c->queued_bytes == 0 && !c->paused &&
           !c->reading_off && !srv_conn_input_pending(c);
}

/* Ends the carrier, but neither its socket nor its TLS session. */
static void leave(struct srv_relay *r)
{
    struct srv_conn *c = r->carrier.conn;
    c->handler = NULL;
    c->stream.fd = -1;
    srv_conn_fail(c, KB_CLOSE_LOCAL);
    r->carrier.conn = NULL;
    begin_report(r)->left = true;
    end_report(r, true);
}

void srv_carrier_take_orders(struct srv_net_thread *t)
{
    struct srv_orders orders = {0};
    (void)pthread_mutex_lock(&t->lock);
    struct srv_relay *r = TAILQ_FIRST(&t->queues[SRV_TO_THREAD]);
    bool open = r != NULL && !r->shared.report.closed && !r->shared.report.left;
    bool leaves = open && r->shared.orders.leave && !t->stopping && can_leave(r->carrier.conn);
    if (r != NULL)
        srv_relay_dequeue(r, SRV_TO_THREAD);
    if (open && !leaves) {
        orders = r->shared.orders;
        r->shared.orders.output = (struct kb_chain){0};
        r->shared.orders.buffer = NULL;
    }
    (void)pthread_mutex_unlock(&t->lock);
    if (leaves) {
        leave(r);
        return;
    }
    if (open && r->carrier.conn == NULL)
        r->carrier.conn = carrier_new(r);
    if (open)
        obey(r->carrier.conn, &orders);
    (void)kb_free(orders.output.slices);
}
