#include <event2/event.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <unistd.h>

#include "broker/server/net/private.h"
#include "proto/base/assert.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"

#define END_LIMIT_MS 5000    /* close_after_send: the other side must take the rest by then */
#define LINGER_LIMIT_MS 1000 /* and close its own side by then */

void srv_conn_set_state(struct srv_conn *c, enum srv_conn_state state)
{
    static const unsigned next[] = {
        [SRV_CONN_NEW] = 1u << SRV_CONN_RESOLVING | 1u << SRV_CONN_HANDSHAKE | 1u << SRV_CONN_OPEN |
                         1u << SRV_CONN_CLOSED,
        [SRV_CONN_RESOLVING] = 1u << SRV_CONN_CONNECTING | 1u << SRV_CONN_CLOSED,
        [SRV_CONN_CONNECTING] = 1u << SRV_CONN_CONNECTING | 1u << SRV_CONN_HANDSHAKE |
                                1u << SRV_CONN_OPEN | 1u << SRV_CONN_CLOSED,
        [SRV_CONN_HANDSHAKE] = 1u << SRV_CONN_OPEN | 1u << SRV_CONN_CLOSED,
        [SRV_CONN_OPEN] = 1u << SRV_CONN_LINGERING | 1u << SRV_CONN_CLOSED,
        [SRV_CONN_LINGERING] = 1u << SRV_CONN_CLOSED,
        [SRV_CONN_CLOSED] = 0,
    };
    KB_ASSERT((next[c->state] & 1u << state) != 0);
    KB_ASSERT(state != SRV_CONN_OPEN || c->stream.fd >= 0);
    KB_ASSERT(state != SRV_CONN_LINGERING || c->queued_bytes == 0);
    c->state = state;
}

/* ---- birth ---- */

struct srv_conn *srv_conn_new(struct srv_net *net, const struct kb_conn_options *options,
                              const struct srv_transport *transport)
{
    struct srv_conn *c = kb_new(struct srv_conn);
    c->base.env = net->owner;
    c->net = net;
    c->stream.fd = -1;
    c->stream.spare = &net->spare;
    c->transport = transport;
    if (!srv_conn_is_carrier(c) && transport->ref != NULL)
        transport->ref(transport);
    c->options = *options;
    c->base.output.flow = options->flow;
    c->reading_off = true;
    TAILQ_INSERT_TAIL(&net->conns, c, all);
    net->n_conns++;
    return c;
}

static void socket_options(int fd)
{
    int one = 1;
    int idle_s = 60;
    int interval_s = 10;
    /* Best effort: a socket without them still works. */
    (void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &one, sizeof(one));
    (void)setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &one, sizeof(one));
    (void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &idle_s, sizeof(idle_s));
    (void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &interval_s, sizeof(interval_s));
}

/* What other brokers send in bulk waits with the clients. */
static enum srv_priority priority_of(const struct srv_conn *c)
{
    return c->options.control ? SRV_PRIORITY_OWN : SRV_PRIORITY_CLIENTS;
}

void srv_conn_count_slice(struct srv_conn *c)
{
    if (priority_of(c) == SRV_PRIORITY_CLIENTS && srv_loop_slice_over(c->net->loop))
        (void)event_base_loopbreak(c->net->loop->events); /* after this one */
}

int srv_conn_attach(struct srv_conn *c, int fd)
{
    socket_options(fd);
    c->read_event = event_new(c->net->loop->events, fd, EV_READ | EV_PERSIST, srv_conn_on_readable,
                              c);
    c->write_event = event_new(c->net->loop->events, fd, EV_WRITE | EV_PERSIST,
                               srv_conn_on_writable, c);
    c->stream.fd = fd;
    if (c->read_event == NULL || c->write_event == NULL)
        return -KB_ENOMEM;
    (void)event_priority_set(c->read_event, priority_of(c));
    (void)event_priority_set(c->write_event, priority_of(c));
    return 0;
}

bool srv_conn_open(struct srv_conn *c)
{
    if (c->transport->open != NULL && c->transport->open(c->transport, &c->stream, c->host) < 0) {
        srv_conn_fail(c, KB_CLOSE_ERROR);
        return false;
    }
    srv_conn_set_state(c, SRV_CONN_OPEN);
    if (!srv_proxy_try_start(c))
        srv_conn_reading(c, true);
    return true;
}

static void on_retry(int fd, short what, void *arg)
{
    struct srv_conn *c = arg;
    c->read_due |= (what & EV_WRITE) != 0;
    srv_conn_make_ready(c);
}

bool srv_conn_retry(struct srv_conn *c, enum srv_io_result want)
{
    struct event **retry = want == SRV_IO_WANT_WRITE ? &c->read_retry : &c->write_retry;
    short what = want == SRV_IO_WANT_WRITE ? EV_WRITE : EV_READ;
    if (*retry == NULL)
        *retry = event_new(c->net->loop->events, c->stream.fd, what, on_retry, c);
    if (*retry == NULL || event_add(*retry, NULL) < 0) {
        srv_conn_fail(c, KB_CLOSE_ERROR);
        return false;
    }
    (void)event_priority_set(*retry, priority_of(c));
    return true;
}

/* ---- death ---- */

static void on_deadline(void *arg)
{
    struct srv_conn *c = arg;
    bool dialling = c->state == SRV_CONN_RESOLVING || c->state == SRV_CONN_CONNECTING;
    if (c->state == SRV_CONN_CONNECTING && c->next_address < c->addresses.count) {
        srv_conn_dial_next(c, KB_CLOSE_TIMEOUT);
        return;
    }
    if (dialling)
        srv_resolver_doubt(c->net->resolver, c->host);
    if (c->state == SRV_CONN_RESOLVING)
        srv_conn_fail(c, KB_CLOSE_UNRESOLVED);
    else
        srv_conn_fail(c, dialling ? KB_CLOSE_TIMEOUT : KB_CLOSE_LOCAL);
}

void srv_conn_set_timeout(struct srv_conn *c, uint64_t delay_ms)
{
    if (c->deadline == NULL)
        c->deadline = srv_timer_new(&c->net->loop->timers, c->net->owner, on_deadline, c);
    kb_timer_arm(c->deadline, delay_ms);
}

void srv_conn_drop_socket(struct srv_conn *c)
{
    if (c->handshake != NULL)
        srv_handshake_abandon(c);
    if (c->read_event != NULL)
        event_free(c->read_event);
    if (c->write_event != NULL)
        event_free(c->write_event);
    if (c->read_retry != NULL)
        event_free(c->read_retry);
    if (c->write_retry != NULL)
        event_free(c->write_retry);
    c->read_event = c->write_event = c->read_retry = c->write_retry = NULL;
    if (c->stream.state != NULL && c->relay == NULL) {
        c->transport->release(&c->stream);
        c->stream.state = NULL;
    }
    c->writing_on = false;
    c->reading_off = true;
    if (c->stream.fd >= 0 && c->resets)
        (void)setsockopt(c->stream.fd, SOL_SOCKET, SO_LINGER, &(struct linger){.l_onoff = 1},
                         sizeof(struct linger));
    if (c->stream.fd >= 0)
        (void)close(c->stream.fd);
    c->stream.fd = -1;
}

void srv_conn_fail(struct srv_conn *c, enum kb_close_reason reason)
{
    if (c->state == SRV_CONN_CLOSED)
        return;
    srv_conn_set_state(c, SRV_CONN_CLOSED);
    c->reason = c->ending && reason == KB_CLOSE_PEER ? KB_CLOSE_LOCAL : reason;
    if (c->lookup != NULL)
        srv_lookup_cancel(c->lookup);
    c->lookup = NULL;
    c->deadline = kb_timer_free(c->deadline);
    srv_conn_drop_socket(c);
    srv_conn_forget_input(c);
    if (srv_conn_is_proxy(c)) {
        srv_proxy_close(c);
        return;
    }
    srv_conn_forget_output(c);
    TAILQ_INSERT_TAIL(&c->net->closing, c, closing_link);
}

static void conn_free(struct srv_conn *c)
{
    struct srv_net *net = c->net;
    KB_ASSERT(c->state == SRV_CONN_CLOSED);
    KB_ASSERT(!c->blocked);
    KB_ASSERT(c->base.output.bytes == 0);
    if (c->ready)
        TAILQ_REMOVE(&net->ready[priority_of(c)], c, ready_link);
    TAILQ_REMOVE(&net->conns, c, all);
    net->n_conns--;
    if (c->incoming && c->options.control)
        net->n_controls--;
    else if (c->incoming)
        net->n_clients--;
    KB_ASSERT(net->n_clients + net->n_controls <= net->n_conns);
    if (!srv_conn_is_carrier(c) && c->transport->unref != NULL)
        c->transport->unref(c->transport);
    (void)kb_free((char *)c->base.principal);
    (void)kb_free((char *)c->base.failure);
    (void)kb_free(c->host);
    (void)kb_free(c);
}

void srv_conns_free_all(struct srv_net *net)
{
    struct srv_conn *c = NULL;
    while ((c = TAILQ_FIRST(&net->conns)) != NULL) {
        srv_conn_fail(c, KB_CLOSE_LOCAL);
        TAILQ_REMOVE(&net->closing, c, closing_link);
        conn_free(c);
    }
}

/* ---- the end of a round ---- */

void srv_conn_make_ready(struct srv_conn *c)
{
    if (c->ready || c->state == SRV_CONN_CLOSED)
        return;
    c->ready = true;
    TAILQ_INSERT_TAIL(&c->net->ready[priority_of(c)], c, ready_link);
}

static void step_one(struct srv_conn *c)
{
    c->ready = false;
    if (srv_conn_is_proxy(c) || srv_proxy_try_start(c)) {
        srv_proxy_step(c);
        return;
    }
    if (c->state == SRV_CONN_OPEN && !c->paused && c->reading_off)
        srv_conn_continue(c);
    if (srv_conn_input_pending(c))
        srv_conn_read(c);
    if (c->state == SRV_CONN_OPEN && !c->writing_on)
        srv_conn_flush(c);
}

/* Serves the connections of this priority that are ready now. Clients that do not fit into this
 * time slice come first in the next. At least one is always served, or clients would wait for ever
 * if the work before them takes the whole slice. */
static bool step_ready(struct srv_net *net, enum srv_priority priority)
{
    struct srv_conn_list ready = TAILQ_HEAD_INITIALIZER(ready);
    struct srv_conn *c = NULL;
    bool moved = false;
    TAILQ_CONCAT(&ready, &net->ready[priority], ready_link);
    while ((c = TAILQ_FIRST(&ready)) != NULL) {
        if (priority == SRV_PRIORITY_CLIENTS && moved && srv_loop_slice_over(net->loop))
            break;
        moved = true;
        TAILQ_REMOVE(&ready, c, ready_link);
        step_one(c);
    }
    TAILQ_CONCAT(&ready, &net->ready[priority], ready_link);
    TAILQ_CONCAT(&net->ready[priority], &ready, ready_link);
    return moved;
}

bool srv_net_step(struct srv_net *net)
{
    struct srv_conn *c = NULL;
    bool moved = srv_conns_unblock(net);
    moved = step_ready(net, SRV_PRIORITY_OWN) || moved;
    moved = step_ready(net, SRV_PRIORITY_CLIENTS) || moved;
    while ((c = TAILQ_FIRST(&net->closing)) != NULL) {
        moved = true;
        TAILQ_REMOVE(&net->closing, c, closing_link);
        if (c->handler != NULL)
            c->handler->on_close(&c->base, c->user, c->reason);
        conn_free(c);
    }
    return moved;
}

void srv_net_receive(struct srv_net *net)
{
    if (net->threads == NULL)
        return;
    srv_net_threads_collect(net->threads);
    (void)srv_net_step(net);
}

bool srv_net_end_round(struct srv_net *net, bool busy)
{
    return net->threads != NULL ? srv_net_threads_notify(net->threads, busy) : busy;
}

/* ---- the calls of env.h ---- */

static struct srv_conn *conn_of(struct kb_conn *kc)
{
    return (struct srv_conn *)kc;
}

void srv_conn_set_handler(struct kb_conn *kc, const struct kb_conn_handler *handler, void *user)
{
    struct srv_conn *c = conn_of(kc);
    c->handler = handler;
    c->user = user;
}

void srv_conn_send(struct kb_conn *kc, struct kb_chain *chain)
{
    struct srv_conn *c = conn_of(kc);
    if (c->state == SRV_CONN_CLOSED || c->state == SRV_CONN_LINGERING || c->ending) {
        kb_chain_release(chain);
        return;
    }
    c->queued_bytes += chain->size;
    kb_flow_queued(&c->base.output, chain);
    kb_chain_move(&c->out, chain);
    if (c->queued_bytes > c->options.send_high_bytes)
        c->congested = true;
    srv_conn_make_ready(c);
}

uint64_t srv_conn_queued_bytes(const struct kb_conn *kc)
{
    return ((const struct srv_conn *)kc)->queued_bytes;
}

struct kb_view srv_conn_partial_frame(const struct kb_conn *kc, uint32_t *ret_size)
{
    const struct srv_conn *c = (const struct srv_conn *)kc;
    *ret_size = c->frame != NULL || c->reason == KB_CLOSE_BAD_FRAME ? c->frame_size : 0;
    return c->frame != NULL ? kb_view_of(c->frame->data, srv_conn_frame_bytes(c))
                            : (struct kb_view){0};
}

bool srv_conn_congested(const struct kb_conn *kc)
{
    const struct srv_conn *c = (const struct srv_conn *)kc;
    return c->queued_bytes > c->options.send_high_bytes;
}

void srv_conn_pause(struct kb_conn *kc)
{
    conn_of(kc)->paused = true;
}

void srv_conn_resume(struct kb_conn *kc)
{
    struct srv_conn *c = conn_of(kc);
    c->paused = false;
    /* Mostly nothing came meanwhile and the read event is still there. */
    if (c->reading_off || c->rest != NULL) {
        c->reading_off = true;
        srv_conn_make_ready(c);
    }
}

void srv_conn_set_limits(struct kb_conn *kc, uint32_t frame_bytes_max, struct kb_budget *budget)
{
    conn_of(kc)->options.frame_bytes_max = frame_bytes_max;
    conn_of(kc)->options.budget = budget;
}

void srv_conn_make_link(struct kb_conn *kc, uint32_t frame_bytes_max, uint32_t send_high_bytes)
{
    struct srv_conn *c = conn_of(kc);
    KB_ASSERT(c->incoming);
    KB_ASSERT(c->base.output.bytes == 0);
    c->options.frame_bytes_max = frame_bytes_max;
    c->options.send_high_bytes = send_high_bytes;
    c->options.budget = NULL;
    c->base.output.flow = c->options.flow = NULL;
}

void srv_conn_make_client(struct kb_conn *kc, const struct kb_conn_options *options)
{
    struct srv_conn *c = conn_of(kc);
    KB_ASSERT(c->incoming);
    KB_ASSERT(c->queued_bytes == 0);
    c->options.frame_bytes_max = options->frame_bytes_max;
    c->options.send_high_bytes = options->send_high_bytes;
    c->options.budget = options->budget;
    c->base.output.flow = c->options.flow = options->flow;
}

void srv_conn_close(struct kb_conn *kc, bool after_send)
{
    struct srv_conn *c = conn_of(kc);
    if (c->state == SRV_CONN_CLOSED || c->state == SRV_CONN_LINGERING)
        return;
    if (after_send && srv_conn_is_proxy(c)) { /* the carrier lingers, and has the deadlines */
        c->ending = true;
        srv_conn_forget_input(c);
        srv_conn_make_ready(c);
        return;
    }
    if (!after_send || c->queued_bytes == 0) {
        if (after_send && c->state == SRV_CONN_OPEN)
            srv_conn_linger(c);
        else
            srv_conn_fail(c, KB_CLOSE_LOCAL);
        return;
    }
    c->ending = true;
    srv_conn_forget_input(c);
    srv_conn_set_timeout(c, END_LIMIT_MS);
}

void srv_conn_reset(struct kb_conn *kc)
{
    conn_of(kc)->resets = true;
    srv_conn_close(kc, false);
}

/* Closing at once with unread input would send a reset, which can overtake the last answer. */
void srv_conn_linger(struct srv_conn *c)
{
    srv_conn_set_state(c, SRV_CONN_LINGERING);
    c->ending = true;
    srv_conn_forget_input(c);
    c->transport->shutdown(&c->stream);
    srv_conn_reading(c, true);
    srv_conn_set_timeout(c, LINGER_LIMIT_MS);
}
