/* Handshakes. The loop waits for the socket, and a worker thread computes each step. Clients and
 * nodes have separate pools, so clients cannot delay a link between nodes.
 *
 *   SILENT --first bytes--> QUEUED --free slot--> OPENING --> WAITING <--> COMPUTING
 *
 * A worker has the handshake in OPENING, the first and most costly step, and in COMPUTING.
 * Only a handshake with a slot holds the transport's memory. Outgoing ones need no free slot.
 *
 * Clients give up after a timeout, kafkajs after 1 s. If the oldest went first, an overloaded
 * broker would work only for those that are about to leave. So the newest is admitted first, and
 * only while the workers have little to do, which lets an admitted handshake finish quickly. */
#include <event2/event.h>
#include <poll.h>
#include <unistd.h>
#include <uthash.h>

#include "broker/server/base/thread.h"
#include "broker/server/net/private.h"
#include "proto/base/assert.h"
#include "proto/base/log.h"
#include "proto/base/queue.h"
#include "proto/base/quote.h"

enum {
    SWEEP_MS = 250,
    CONTENDED_LIMIT_MS = 2000, /* for holding a slot that another handshake waits for */
    STEPS_PER_THREAD = 4,      /* enough to keep a worker busy while the loop does other work */
    PEERS_PER_ADDRESS_MAX = 128,
    THREADS_MAX = 16,
};

enum phase { SILENT, QUEUED, OPENING, COMPUTING, WAITING, PHASES };

struct address {
    char *host;
    size_t counts[PHASES];
    size_t total;
    UT_hash_handle hh;
};

struct srv_handshake {
    struct srv_handshakes *pool;
    /* NULL if the connection closed during a worker's step; the handshake then owns stream.fd. */
    struct srv_conn *conn;
    const struct srv_transport *transport;
    struct srv_stream stream;      /* owned by the worker during a step */
    struct srv_listener *listener; /* NULL for an outgoing connection */
    struct address *address;
    uint16_t port;
    enum phase phase;
    struct event *event;
    uint64_t phase_ms;         /* when the handshake entered its phase */
    uint64_t spent_ms[PHASES]; /* time spent in each phase before phase_ms */
    TAILQ_ENTRY(srv_handshake) phase_link;
    TAILQ_ENTRY(srv_handshake) work_link;
};
TAILQ_HEAD(handshake_list, srv_handshake);

struct srv_handshakes {
    struct srv_net *net;
    struct handshake_list phases[PHASES];
    size_t counts[PHASES];
    struct address *addresses;
    size_t per_address_max;
    struct kb_timer *sweep_timer;
    struct kb_timer *admit_timer;
    struct kb_log_rate failure_rate;
    struct kb_log_rate limit_rate;

    pthread_t threads[THREADS_MAX];
    size_t threads_count;
    pthread_mutex_t lock;
    pthread_cond_t wake;
    struct handshake_list work; /* under lock */
    bool stopping;              /* under lock */
};

static uint64_t now_ms(void)
{
    return srv_now_us() / 1000;
}

static size_t slots_used(const size_t counts[PHASES])
{
    return counts[OPENING] + counts[COMPUTING] + counts[WAITING];
}

static void leave_phase(struct srv_handshake *h)
{
    TAILQ_REMOVE(&h->pool->phases[h->phase], h, phase_link);
    h->pool->counts[h->phase]--;
    h->address->counts[h->phase]--;
    h->spent_ms[h->phase] += now_ms() - h->phase_ms;
}

static void enter_phase(struct srv_handshake *h, enum phase phase)
{
    h->phase = phase;
    h->phase_ms = now_ms();
    TAILQ_INSERT_TAIL(&h->pool->phases[phase], h, phase_link);
    h->pool->counts[phase]++;
    h->address->counts[phase]++;
}

static void set_phase(struct srv_handshake *h, enum phase phase)
{
    leave_phase(h);
    enter_phase(h, phase);
}

static void handshake_free(struct srv_handshake *h)
{
    struct srv_handshakes *pool = h->pool;
    leave_phase(h);
    if (--h->address->total == 0) {
        HASH_DEL(pool->addresses, h->address);
        (void)kb_free(h->address->host);
        (void)kb_free(h->address);
    }
    if (h->event != NULL)
        event_free(h->event);
    if (h->stream.state != NULL)
        h->transport->release(&h->stream);
    if (h->transport->unref != NULL)
        h->transport->unref(h->transport);
    if (h->conn != NULL)
        h->conn->handshake = NULL;
    else
        (void)close(h->stream.fd);
    (void)kb_free(h);
    if (pool->counts[QUEUED] > 0)
        kb_timer_arm(pool->admit_timer, 0);
}

void srv_handshake_abandon(struct srv_conn *c)
{
    struct srv_handshake *h = c->handshake;
    if (h->phase != OPENING && h->phase != COMPUTING) {
        handshake_free(h);
        return;
    }
    h->conn = NULL;
    c->handshake = NULL;
    c->stream.fd = -1;
}

static void fail(struct srv_handshake *h, struct kb_log_rate *rate, const char *why)
{
    kb_log_rate_warn(rate, now_ms(), "server",
                     "event=tls_handshake_failed listener=%s %s=%s why=%s", h->transport->name,
                     h->listener != NULL ? "from" : "to", h->address->host, KB_QUOTE(why));
    h->pool->net->failed_handshakes += h->listener != NULL;
    h->conn->base.failure = kb_strdup(why);
    srv_conn_fail(h->conn, KB_CLOSE_HANDSHAKE);
}

uint64_t srv_net_failed_handshakes(const struct srv_net *net)
{
    return net->failed_handshakes;
}

/* ---- steps ---- */

static void compute(struct srv_handshake *h)
{
    struct srv_handshakes *pool = h->pool;
    set_phase(h, h->phase == WAITING ? COMPUTING : OPENING);
    (void)pthread_mutex_lock(&pool->lock);
    TAILQ_INSERT_TAIL(&pool->work, h, work_link);
    (void)pthread_cond_signal(&pool->wake);
    (void)pthread_mutex_unlock(&pool->lock);
}

static bool socket_has(const struct srv_handshake *h, short events)
{
    return poll(&(struct pollfd){h->stream.fd, events}, 1, 0) > 0;
}

/* Drops a queued handshake whose client has closed its side, because a client cannot finish without
 * a response to its first bytes. That does not hold in later phases, where a client may send its
 * last bytes and close. A handshake that has just arrived is not checked, so that a wrong protocol
 * is still logged or accepted. */
static bool drop_if_abandoned(struct srv_handshake *h, uint64_t now)
{
    KB_ASSERT(h->phase == QUEUED);
    if (now < h->phase_ms + SWEEP_MS || !socket_has(h, POLLRDHUP))
        return false;
    srv_conn_fail(h->conn, KB_CLOSE_PEER);
    return true;
}

static void admit(struct srv_handshake *h)
{
    if (h->transport->open(h->transport, &h->stream, h->conn->host) < 0)
        srv_conn_fail(h->conn, KB_CLOSE_ERROR);
    else
        compute(h);
}

/* Admits queued handshakes, the newest first. One address gets at most half of the slots, and half
 * of the workers' queue. */
static void admit_queued(void *arg)
{
    struct srv_handshakes *pool = arg;
    size_t slots = pool->net->options.handshakes.slots;
    size_t steps = STEPS_PER_THREAD * pool->threads_count;
    uint64_t now = now_ms();
    struct srv_handshake *h = TAILQ_LAST(&pool->phases[QUEUED], handshake_list);
    while (h != NULL && slots_used(pool->counts) < slots && pool->counts[OPENING] < steps) {
        struct srv_handshake *older = TAILQ_PREV(h, handshake_list, phase_link);
        const size_t *own = h->address->counts;
        if (2 * slots_used(own) < slots && 2 * own[OPENING] < steps && !drop_if_abandoned(h, now))
            admit(h);
        h = older;
    }
}

static void on_socket(int fd, short what, void *arg)
{
    struct srv_handshake *h = arg;
    srv_conn_count_slice(h->conn);
    if (h->phase == WAITING) {
        compute(h);
        return;
    }
    set_phase(h, QUEUED);
    kb_timer_arm(h->pool->admit_timer, 0);
}

static void await_socket(struct srv_handshake *h, short what)
{
    if (h->event != NULL)
        event_free(h->event);
    h->event = event_new(h->pool->net->loop->events, h->stream.fd, what, on_socket, h);
    if (h->event == NULL ||
        event_priority_set(h->event, event_get_priority(h->conn->read_event)) < 0 ||
        event_add(h->event, NULL) < 0)
        srv_conn_fail(h->conn, KB_CLOSE_ERROR);
}

static void complete(struct srv_handshake *h, bool plaintext)
{
    struct srv_conn *c = h->conn;
    struct srv_listener *listener = h->listener;
    char *host = kb_strdup(h->address->host);
    uint16_t port = h->port;
    if (plaintext) {
        c->transport = &srv_transport_plaintext;
    } else {
        c->stream = h->stream;
        c->base.principal = h->stream.principal != NULL ? kb_strdup(h->stream.principal) : NULL;
        c->base.client_only = h->stream.client_only;
        h->stream.state = NULL;
    }
    handshake_free(h);
    srv_conn_set_state(c, SRV_CONN_OPEN);
    if (!srv_proxy_try_start(c))
        srv_conn_reading(c, true);
    srv_conn_make_ready(c); /* for queued output, and input that came with the handshake */
    if (listener != NULL)
        srv_listener_announce(listener, c, host, port);
    (void)kb_free(host);
}

static void on_computed(void *owner, void *ptr, int64_t result)
{
    struct srv_handshake *h = ptr;
    set_phase(h, WAITING);
    if (h->pool->counts[QUEUED] > 0)
        kb_timer_arm(h->pool->admit_timer, 0);
    if (h->conn == NULL)
        handshake_free(h);
    else if (result >= 0)
        complete(h, result == SRV_HANDSHAKE_PLAINTEXT);
    else if (result == SRV_IO_WANT_READ || result == SRV_IO_WANT_WRITE)
        await_socket(h, result == SRV_IO_WANT_READ ? EV_READ : EV_WRITE);
    else if (h->stream.failure != NULL)
        fail(h, &h->pool->failure_rate, h->stream.failure);
    else
        srv_conn_fail(h->conn, KB_CLOSE_PEER);
}

static void *work(void *arg)
{
    struct srv_handshakes *pool = arg;
    (void)pthread_mutex_lock(&pool->lock);
    while (!pool->stopping) {
        struct srv_handshake *h = TAILQ_FIRST(&pool->work);
        if (h == NULL) {
            (void)pthread_cond_wait(&pool->wake, &pool->lock);
            continue;
        }
        TAILQ_REMOVE(&pool->work, h, work_link);
        (void)pthread_mutex_unlock(&pool->lock);
        struct srv_post post = {on_computed, pool, h, h->transport->handshake(&h->stream)};
        srv_mailbox_post(&pool->net->loop->mailbox, &post, 1);
        (void)pthread_mutex_lock(&pool->lock);
    }
    (void)pthread_mutex_unlock(&pool->lock);
    return NULL;
}

/* ---- deadlines ---- */

/* Whether a queued handshake lacks a slot, in the whole pool or within this address's half. The
 * workers' queue is short, so the cause is other clients that hold slots, and not a shortage of
 * CPU. */
static bool is_contended(const struct srv_handshake *h)
{
    const struct srv_handshakes *pool = h->pool;
    const size_t slots = pool->net->options.handshakes.slots;
    const size_t *own = h->address->counts;
    return (pool->counts[QUEUED] > 0 && slots_used(pool->counts) >= slots) ||
           (own[QUEUED] > 0 && 2 * slots_used(own) >= slots);
}

/* A handshake that gets no slot times out in the queue. Otherwise thousands that stall would take
 * the slots one after the other, and keep them full for minutes. */
static void check_queued(struct srv_handshake *h, uint64_t now)
{
    if (!drop_if_abandoned(h, now) && is_contended(h) &&
        now >= h->phase_ms + h->pool->net->options.handshakes.timeout_ms)
        fail(h, &h->pool->limit_rate, "it got no slot within kvorum.ssl.handshake.timeout.ms");
}

/* Fails a handshake that has timed out. Only the time in which the other side had to act counts,
 * not the time in the broker's queues. */
static void check_deadline(struct srv_handshake *h, uint64_t now)
{
    struct srv_handshakes *pool = h->pool;
    const struct srv_handshake_limits *limits = &pool->net->options.handshakes;
    uint64_t waited_ms = h->spent_ms[WAITING] + now - h->phase_ms;
    const char *why = NULL;
    if (h->spent_ms[SILENT] + waited_ms >= limits->timeout_ms)
        why = "it took longer than kvorum.ssl.handshake.timeout.ms";
    else if (h->phase == WAITING && is_contended(h) && waited_ms >= CONTENDED_LIMIT_MS)
        why = "it stalled while other handshakes were waiting";
    /* The socket is polled first, because the loop may not have seen its event yet. */
    if (why != NULL && !socket_has(h, event_get_events(h->event) & EV_READ ? POLLIN : POLLOUT))
        fail(h, &pool->limit_rate, why);
}

static void sweep(void *arg)
{
    struct srv_handshakes *pool = arg;
    uint64_t now = now_ms();
    for (enum phase phase = SILENT; phase < PHASES; phase++) {
        struct srv_handshake *h = NULL;
        struct srv_handshake *next = NULL;
        TAILQ_FOREACH_SAFE(h, &pool->phases[phase], phase_link, next)
        {
            if (phase == QUEUED)
                check_queued(h, now);
            else if (phase == SILENT || phase == WAITING)
                check_deadline(h, now);
        }
    }
    if (pool->addresses != NULL)
        kb_timer_arm(pool->sweep_timer, SWEEP_MS);
}

/* ---- pools ---- */

static size_t smaller(size_t a, size_t b)
{
    return a < b ? a : b;
}

static struct srv_handshakes *pool_new(struct srv_net *net, bool peers)
{
    const struct srv_net_options *o = &net->options;
    struct srv_handshakes *pool = kb_new(struct srv_handshakes);
    pool->net = net;
    pool->per_address_max = peers ? smaller(PEERS_PER_ADDRESS_MAX, o->controls_max / 2)
                                  : smaller(o->handshakes.per_address_max, o->conns_max / 2);
    for (enum phase phase = SILENT; phase < PHASES; phase++)
        TAILQ_INIT(&pool->phases[phase]);
    TAILQ_INIT(&pool->work);
    pool->sweep_timer = kb_timer_new(net->owner, sweep, pool);
    pool->admit_timer = kb_timer_new(net->owner, admit_queued, pool);
    (void)pthread_mutex_init(&pool->lock, NULL);
    (void)pthread_cond_init(&pool->wake, NULL);
    return pool;
}

/* Created on first use, so that a plaintext broker has no such threads. More threads start when
 * the handshakes of clients overlap. */
static struct srv_handshakes *pool_of(const struct srv_conn *c)
{
    bool peers = !c->incoming || c->options.control;
    if (c->net->handshakes[peers] == NULL)
        c->net->handshakes[peers] = pool_new(c->net, peers);
    struct srv_handshakes *pool = c->net->handshakes[peers];
    size_t threads_max = peers ? 1 : smaller(c->net->options.handshakes.threads, THREADS_MAX);
    size_t unfinished = pool->counts[SILENT] + pool->counts[QUEUED] + slots_used(pool->counts);
    if (pool->threads_count == 0 || pool->threads_count < smaller(threads_max, unfinished + 1))
        pool->threads_count += srv_thread_start(peers ? "kv-tls-peers" : "kv-tls-clients", work,
                                                pool, &pool->threads[pool->threads_count]) == 0;
    return pool;
}

static struct address *address_of(struct srv_handshakes *pool, const char *host)
{
    struct address *a = NULL;
    HASH_FIND_STR(pool->addresses, host, a);
    if (a == NULL) {
        a = kb_new(struct address);
        a->host = kb_strdup(host);
        HASH_ADD_KEYPTR(hh, pool->addresses, a->host, strlen(a->host), a);
    }
    return a;
}

void srv_handshake_start(struct srv_conn *c, struct srv_listener *listener, const char *host,
                         uint16_t port)
{
    struct srv_handshakes *pool = pool_of(c);
    struct srv_handshake *h = kb_new(struct srv_handshake);
    *h = (struct srv_handshake){.pool = pool,
                                .conn = c,
                                .transport = c->transport,
                                .stream = c->stream,
                                .listener = listener,
                                .address = address_of(pool, host),
                                .port = port};
    if (h->transport->ref != NULL)
        h->transport->ref(h->transport);
    h->address->total++;
    enter_phase(h, SILENT);
    c->handshake = h;
    srv_conn_set_state(c, SRV_CONN_HANDSHAKE);
    if (!kb_timer_armed(pool->sweep_timer))
        kb_timer_arm(pool->sweep_timer, SWEEP_MS);
    if (pool->threads_count == 0)
        fail(h, &pool->limit_rate, "a thread cannot be started");
    else if (listener == NULL)
        admit(h);
    else if (h->address->total > pool->per_address_max)
        fail(h, &pool->limit_rate,
             c->options.control ? "this address has too many unfinished handshakes"
                                : "this address has too many unfinished handshakes; see "
                                  "kvorum.ssl.handshakes.per.ip.max");
    else
        await_socket(h, EV_READ);
}

void srv_handshakes_close_listener(struct srv_net *net, const struct srv_listener *listener)
{
    struct srv_conn *c = NULL;
    TAILQ_FOREACH(c, &net->conns, all)
    {
        if (c->handshake != NULL && c->handshake->listener == listener)
            srv_conn_fail(c, KB_CLOSE_LOCAL);
    }
}

struct srv_handshakes *srv_handshakes_free(struct srv_handshakes *pool)
{
    struct srv_handshake *h = NULL;
    struct srv_handshake *next = NULL;
    if (pool == NULL)
        return NULL;
    (void)pthread_mutex_lock(&pool->lock);
    pool->stopping = true;
    (void)pthread_cond_broadcast(&pool->wake);
    (void)pthread_mutex_unlock(&pool->lock);
    for (size_t i = 0; i < pool->threads_count; i++)
        (void)pthread_join(pool->threads[i], NULL);
    for (enum phase phase = OPENING; phase <= COMPUTING; phase++) {
        TAILQ_FOREACH_SAFE(h, &pool->phases[phase], phase_link, next)
        {
            handshake_free(h);
        }
    }
    (void)kb_timer_free(pool->sweep_timer);
    (void)kb_timer_free(pool->admit_timer);
    (void)pthread_cond_destroy(&pool->wake);
    (void)pthread_mutex_destroy(&pool->lock);
    return kb_free(pool);
}
