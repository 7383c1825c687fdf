/* The state loop's half of a connection whose socket is on a network thread. It admits and delivers
 * frames with the ordinary code, and holds the references to all that the carrier uses. */
#include <sys/param.h>
#include <unistd.h>

#include "broker/server/net/relay_private.h"
#include "proto/base/assert.h"
#include "proto/base/mutant.h"

static struct srv_orders *begin_orders(struct srv_relay *r)
{
    (void)pthread_mutex_lock(&r->thread->lock);
    return &r->shared.orders;
}

static void end_orders(struct srv_relay *r)
{
    srv_relay_enqueue(r, SRV_TO_THREAD);
    (void)pthread_mutex_unlock(&r->thread->lock);
    r->thread->has_orders = true;
}

/* ---- moving to a thread ---- */

bool srv_conn_is_at_rest(const struct srv_conn *c)
{
    return c->state == SRV_CONN_OPEN && !c->ending && c->prefix_size == 0 && c->rest == NULL &&
           !c->writing_on && !c->write_wants_read && !c->waiting_disk && c->window == NULL &&
           srv_conn_buffer_bytes(c) == 0;
}

bool srv_proxy_try_start(struct srv_conn *c)
{
    if (c->net->threads == NULL || (c->options.control && !c->base.bulk) || !srv_conn_is_at_rest(c))
        return false;
    bool is_link = c->options.flow == NULL;
    struct srv_net_thread *thread = srv_net_threads_choose(c->net->threads, is_link);
    if (thread == NULL)
        return false;
    struct srv_relay *r = kb_new(struct srv_relay);
    r->proxy.conn = c;
    r->proxy.is_link = is_link;
    r->thread = r->proxy.placement.home = thread;
    r->thread->relays[r->proxy.is_link]++;
    r->transport = c->transport;
    r->of_client = !r->proxy.is_link;
    r->stream = c->stream;
    STAILQ_INIT(&r->shared.arrivals);
    STAILQ_INIT(&r->proxy.arrivals);
    c->relay = r;
    c->stream.fd = -1;
    srv_conn_drop_socket(c);
    (void)begin_orders(r);
    end_orders(r);
    return true;
}

/* The carrier has left its thread. The orders that wait make the next thread create another. */
static void change_thread(struct srv_relay *r)
{
    begin_orders(r)->leave = false;
    r->shared.report.left = false;
    srv_relay_dequeue(r, SRV_TO_THREAD);
    (void)pthread_mutex_unlock(&r->thread->lock);
    r->thread = r->proxy.placement.wanted;
    (void)begin_orders(r);
    end_orders(r);
}

/* ---- input ---- */

static void release_read_ahead(struct srv_relay *r, struct srv_arrival *a)
{
    if (a->ahead_bytes == 0)
        return;
    r->ahead_bytes -= a->ahead_bytes;
    r->thread->all->ahead_bytes -= a->ahead_bytes;
    a->ahead_bytes = 0;
}

static void drop_first_arrival(struct srv_relay *r)
{
    struct srv_arrival *a = STAILQ_FIRST(&r->proxy.arrivals);
    STAILQ_REMOVE_HEAD(&r->proxy.arrivals, link);
    release_read_ahead(r, a);
    (void)kb_block_unref(a->block);
    (void)kb_free(a);
}

struct kb_block *srv_proxy_frame_buffer(struct srv_conn *c, struct kb_budget *budget)
{
    struct srv_relay *r = c->relay;
    struct srv_arrival *a = STAILQ_FIRST(&r->proxy.arrivals);
    if (a->block != NULL) {
        if (budget != NULL && kb_budget_take(budget, a->block->capacity) < 0)
            return NULL;
        a->block->budget = budget;
        release_read_ahead(r, a);
    } else {
        a->block = kb_pool_take(c->net->pool, a->size, budget);
        if (a->block == NULL)
            return NULL;
        begin_orders(r)->buffer = a->block;
        end_orders(r);
    }
    return kb_block_ref(a->block);
}

uint32_t srv_proxy_frame_bytes(const struct srv_conn *c)
{
    return c->relay->proxy.whole_frames > 0 ? c->frame_size : c->relay->proxy.last.partial_bytes;
}

/* A callback may close the connection, which may free the relay. */
static void deliver_frames(struct srv_conn *c)
{
    while (srv_conn_deliverable(c)) {
        struct srv_relay *r = c->relay;
        const struct srv_arrival *a = STAILQ_FIRST(&r->proxy.arrivals);
        if (a == NULL || !srv_conn_admit_frame(c, a->size) || r->proxy.whole_frames == 0)
            break;
        r->proxy.whole_frames--;
        r->proxy.placement.excess_bytes += a->size;
        drop_first_arrival(r);
        srv_conn_deliver(c);
    }
}

/* ---- output ---- */

static void charge_buffers(struct srv_conn *c, size_t size)
{
    kb_flow_add_buffer(&c->base.output, size);
    kb_flow_remove_buffer(&c->base.output, c->relay->proxy.buffer_bytes);
    c->relay->proxy.buffer_bytes = size;
}

/* Copies of the slices that the carrier does not have yet, without references. */
static struct kb_chain lend_output(struct srv_conn *c)
{
    struct srv_relay *r = c->relay;
    struct kb_chain lent = {0};
    uint64_t file_bytes = 0;
    while (r->proxy.lent_bytes + lent.size < c->queued_bytes) {
        const struct kb_slice *s = &c->out.slices[c->out.count - ++lent.count];
        lent.size += s->size;
        file_bytes += s->file != NULL ? s->size : 0;
    }
    if (lent.count == 0)
        return lent;
    lent.capacity = lent.count;
    lent.slices = memcpy(kb_alloc(lent.count * sizeof(*lent.slices)),
                         c->out.slices + c->out.count - lent.count,
                         lent.count * sizeof(*lent.slices));
    r->proxy.lent_bytes = c->queued_bytes;
    /* In advance, or all carriers could fill their buffers before the first one reports. */
    size_t expected = MIN(file_bytes, srv_conn_buffer_bytes_expected(c));
    if (expected > r->proxy.buffer_bytes)
        charge_buffers(c, expected);
    return lent;
}

static void forward_output(struct srv_conn *c)
{
    struct srv_relay *r = c->relay;
    bool answers_short = kb_flow_sends_small(&c->base.output);
    struct kb_chain lent = lend_output(c);
    if (lent.count == 0 && c->ending == r->proxy.ending &&
        (c->queued_bytes == 0 || answers_short == r->proxy.answers_short))
        return;
    r->proxy.placement.excess_bytes += (int64_t)lent.size;
    r->proxy.placement.wanted = srv_relay_place(r);
    struct srv_orders *o = begin_orders(r);
    o->leave = r->proxy.placement.wanted != r->thread && !c->ending;
    kb_chain_move(&o->output, &lent);
    o->answers_short = r->proxy.answers_short = answers_short;
    o->awaits_sending = c->congested || answers_short || srv_conns_blocked(c->net);
    o->close_after_send = r->proxy.ending = c->ending;
    end_orders(r);
}

void srv_proxy_step(struct srv_conn *c)
{
    deliver_frames(c);
    if (c->state != SRV_CONN_OPEN)
        return;
    const struct srv_relay *r = c->relay;
    bool all_delivered = r->proxy.whole_frames == 0 || KB_MUTANT("end-overtakes-frames");
    c->reading_off = !srv_conn_deliverable(c) && !STAILQ_EMPTY(&r->proxy.arrivals);
    forward_output(c);
    if (r->proxy.last.closed || (r->proxy.last.input_ended && all_delivered && !c->ending))
        srv_conn_fail(c, r->proxy.last.reason);
    else
        srv_conn_note_drain(c);
}

/* ---- closing ---- */

/* Both halves have closed. */
static void retire(struct srv_conn *c)
{
    struct srv_relay *r = c->relay;
    (void)pthread_mutex_lock(&r->thread->lock);
    srv_relay_dequeue(r, SRV_TO_THREAD);
    srv_relay_dequeue(r, SRV_TO_LOOP);
    (void)pthread_mutex_unlock(&r->thread->lock);
    STAILQ_CONCAT(&r->proxy.arrivals, &r->shared.arrivals);
    while (!STAILQ_EMPTY(&r->proxy.arrivals))
        drop_first_arrival(r);
    kb_chain_release(&r->proxy.dropped);
    (void)kb_free(r->shared.orders.output.slices);
    r->proxy.placement.home->relays[r->proxy.is_link]--;
    c->relay = kb_free(r);
    srv_conn_drop_socket(c);
    TAILQ_INSERT_TAIL(&c->net->closing, c, closing_link);
}

void srv_proxy_close(struct srv_conn *c)
{
    struct srv_relay *r = c->relay;
    kb_chain_move(&r->proxy.dropped, &c->out);
    srv_conn_forget_output(c);
    if (r->proxy.last.closed) {
        retire(c);
        return;
    }
    struct srv_orders *o = begin_orders(r);
    o->close = true;
    o->resets = c->resets;
    end_orders(r);
}

void srv_proxy_abandon(struct srv_conn *c)
{
    if (c->relay->shared.report.left)
        (void)close(c->relay->stream.fd);
    c->relay->proxy.last.closed = true;
    if (c->state == SRV_CONN_CLOSED)
        retire(c);
    else
        srv_conn_fail(c, KB_CLOSE_LOCAL);
}

/* ---- reports ---- */

static void apply_report(struct srv_relay *r, const struct srv_report *report)
{
    struct srv_conn *c = r->proxy.conn;
    if (report->partial_bytes != r->proxy.last.partial_bytes || report->whole_frames > 0)
        c->progress_us = srv_now_us();
    r->proxy.last = *report;
    r->proxy.whole_frames += report->whole_frames;
    if (report->left)
        change_thread(r);
    if (report->cold != NULL)
        srv_disk_read(c->net->disk, report->cold);
    if (c->state == SRV_CONN_CLOSED) {
        if (report->closed)
            retire(c);
        return;
    }
    KB_ASSERT(report->sent_bytes <= r->proxy.lent_bytes);
    r->proxy.lent_bytes -= report->sent_bytes;
    if (report->sent_bytes > 0)
        srv_conn_consume(c, report->sent_bytes);
    charge_buffers(c, report->buffer_bytes);
    srv_conn_make_ready(c);
}

void srv_proxy_take_report(struct srv_net_thread *t)
{
    (void)pthread_mutex_lock(&t->lock);
    struct srv_relay *r = TAILQ_FIRST(&t->queues[SRV_TO_LOOP]);
    KB_ASSERT(r != NULL);
    struct srv_report report = r->shared.report;
    srv_relay_dequeue(r, SRV_TO_LOOP);
    r->shared.report.whole_frames = 0;
    r->shared.report.sent_bytes = 0;
    r->shared.report.cold = NULL;
    if (KB_MUTANT("frames-out-of-order"))
        STAILQ_CONCAT(&r->shared.arrivals, &r->proxy.arrivals);
    STAILQ_CONCAT(&r->proxy.arrivals, &r->shared.arrivals);
    (void)pthread_mutex_unlock(&t->lock);
    apply_report(r, &report);
}
