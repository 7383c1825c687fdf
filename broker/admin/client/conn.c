/* Connections that carry frames. */
#include "broker/admin/client/conn.h"

#include <errno.h>
#include <netdb.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <netinet/tcp.h>
#include <unistd.h>

#include "broker/admin/client/tunnel.h"

enum { LOOKUP_POLL_MS = 5, SPARE_MS = 250, READ_BYTES = 256 << 10, READS_MAX = 8 };

/* A lookup outlives its connection: getaddrinfo_a writes to it until it is done. */
struct lookup {
    struct gaicb block;
    struct gaicb *list[1];
    char *host;
    char service[8];
};

/* Frames are being handed over; who frees the connection meanwhile leaves their bytes here. */
struct in_hand {
    bool alive;
    struct kb_buf in;
};

struct cli_conn {
    struct cli_loop *loop;
    const struct cli_conn_handler *handler;
    void *arg;
    struct lookup *lookup;
    struct addrinfo *address; /* the one being tried */
    bool numeric;             /* the host is an address: not looked up */
    bool begun;               /* addresses are known, and tried */
    struct cli_watch watch;
    struct cli_timer timer; /* the lookup is polled; then the limit of connecting */
    /* Linux repeats a lost SYN only after a second. So a second socket races with the first, and is
     * replaced until either connects. */
    struct cli_watch spare;
    struct cli_timer spare_timer;
    uint64_t begun_ms; /* until then, the time at which the lookup is given up */
    uint64_t timeout_ms;
    bool open;
    struct cli_tunnel *tunnel; /* NULL without TLS; `in` is decrypted, `out` encrypted */
    bool closed;               /* on_close ran */
    struct in_hand *hand;      /* while a frame is handed over */
    struct kb_buf in;
    size_t in_used;
    struct kb_buf out;
    size_t out_sent;
};

static void close_watch(struct cli_conn *c, struct cli_watch *w)
{
    cli_watch_remove(c->loop, w);
    if (w->fd >= 0)
        (void)close(w->fd);
    w->fd = -1;
}

static void drop_spare(struct cli_conn *c)
{
    close_watch(c, &c->spare);
    cli_timer_cancel(&c->spare_timer);
}

static void close_fd(struct cli_conn *c)
{
    close_watch(c, &c->watch);
    drop_spare(c);
}

static void fail(struct cli_conn *c, int result)
{
    close_fd(c);
    cli_timer_cancel(&c->timer);
    c->open = false;
    if (!c->closed) {
        c->closed = true;
        c->handler->on_close(c->arg, result); /* may free it */
    }
}

/* ---- connecting --------------------------------------------------------------------------------
 */

/* Begins to connect to the address at hand. 0 or a negative errno. */
static int start_socket(struct cli_conn *c, struct cli_watch *w)
{
    int on = 1;
    cli_timer_arm(c->loop, &c->spare_timer, SPARE_MS);
    w->fd = socket(c->address->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (w->fd < 0)
        return -errno;
    (void)setsockopt(w->fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
    if (connect(w->fd, c->address->ai_addr, c->address->ai_addrlen) < 0 && errno != EINPROGRESS) {
        const int result = -errno;
        close_watch(c, w);
        return result;
    }
    w->events = POLLOUT;
    cli_watch_add(c->loop, w);
    return 0;
}

static void on_spare_timer(void *arg)
{
    struct cli_conn *c = arg;
    close_watch(c, &c->spare);
    (void)start_socket(c, &c->spare);
}

/* Begin to connect to the address at hand or one behind it; failure is the last one's. */
static void try_addresses(struct cli_conn *c, int result)
{
    for (; c->address != NULL; c->address = c->address->ai_next) {
        result = start_socket(c, &c->watch);
        if (result == 0)
            return;
    }
    fail(c, result);
}

uint64_t cli_conn_deadline_ms(const struct cli_conn *c, uint64_t timeout_ms)
{
    return c->begun_ms + timeout_ms;
}

/* When the address at hand has had its time: all that is left, if it is the last one or the TLS
 * handshake has begun. */
static void arm_limit(struct cli_conn *c)
{
    uint64_t now_ms = cli_now_ms();
    uint64_t deadline_ms = cli_conn_deadline_ms(c, c->timeout_ms);
    uint64_t left_ms = deadline_ms > now_ms ? deadline_ms - now_ms : 0;
    bool last = c->open || c->address == NULL || c->address->ai_next == NULL;
    cli_timer_arm(c->loop, &c->timer, last || left_ms < CLI_ADDRESS_MS ? left_ms : CLI_ADDRESS_MS);
}

static void on_timer(void *arg)
{
    struct cli_conn *c = arg;
    if (!c->begun) {
        int r = c->numeric ? 0 : gai_error(&c->lookup->block);
        if (r != EAI_INPROGRESS) {
            c->begun = true;
            c->begun_ms = cli_now_ms();
            c->address = r == 0 ? c->lookup->block.ar_result : NULL;
            arm_limit(c);
            try_addresses(c, -ENOENT);
        } else if (cli_now_ms() >= c->begun_ms) {
            fail(c, CLI_LOOKUP_TIMED_OUT);
        } else {
            cli_timer_arm(c->loop, &c->timer, LOOKUP_POLL_MS);
        }
    } else if (c->open || cli_now_ms() >= cli_conn_deadline_ms(c, c->timeout_ms)) {
        fail(c, -ETIMEDOUT);
    } else if (c->address->ai_next == NULL) {
        arm_limit(c); /* the one before failed by itself */
    } else {
        close_fd(c);
        c->address = c->address->ai_next;
        arm_limit(c);
        try_addresses(c, -ETIMEDOUT);
    }
}

/* Pass on `size` received bytes, which lie behind the end of c->in. False: the connection failed.
 */
static bool decrypt(struct cli_conn *c, size_t size)
{
    bool established = cli_tunnel_is_established(c->tunnel);
    struct kb_view received = kb_view_of(size > 0 ? c->in.data + c->in.size : NULL, size);
    if (!cli_tunnel_receive(c->tunnel, received, &c->in, &c->out)) {
        /* The alert tells the broker's log why. Without it, the client seems to have just left. */
        if (c->out.size > c->out_sent)
            (void)send(c->watch.fd, c->out.data + c->out_sent, c->out.size - c->out_sent,
                       MSG_NOSIGNAL);
        fail(c, CLI_REFUSED);
        return false;
    }
    if (c->out.size > 0)
        c->watch.events = POLLIN | POLLOUT;
    if (!established && cli_tunnel_is_established(c->tunnel)) {
        cli_timer_cancel(&c->timer);
        c->handler->on_open(c->arg);
    }
    return true;
}

static void on_connected(struct cli_conn *c)
{
    int error = 0;
    socklen_t size = sizeof(error);
    if (getsockopt(c->watch.fd, SOL_SOCKET, SO_ERROR, &error, &size) < 0)
        error = errno;
    if (error != 0) {
        close_fd(c);
        c->address = c->address->ai_next;
        try_addresses(c, -error);
        return;
    }
    cli_timer_cancel(&c->timer);
    drop_spare(c);
    c->open = true;
    c->watch.events = POLLIN;
    if (c->tunnel == NULL) {
        c->handler->on_open(c->arg);
        return;
    }
    arm_limit(c);
    (void)decrypt(c, 0);
}

static void on_spare_ready(void *arg, short revents)
{
    struct cli_conn *c = arg;
    const int fd = c->spare.fd;
    (void)revents;
    c->spare.fd = -1;
    close_fd(c);
    c->watch.fd = fd;
    cli_watch_add(c->loop, &c->watch);
    on_connected(c);
}

/* ---- bytes -------------------------------------------------------------------------------------
 */

static bool write_some(struct cli_conn *c)
{
    while (c->out_sent < c->out.size) {
        ssize_t n = send(c->watch.fd, c->out.data + c->out_sent, c->out.size - c->out_sent,
                         MSG_NOSIGNAL);
        if (n < 0 && (errno == EAGAIN || errno == EINTR))
            break;
        if (n < 0) {
            fail(c, -errno);
            return false;
        }
        c->out_sent += (size_t)n;
    }
    if (c->out_sent == c->out.size)
        c->out_sent = c->out.size = 0;
    c->watch.events = c->out.size > 0 ? POLLIN | POLLOUT : POLLIN;
    return true;
}

/* Hand over whole frames. False: the connection failed or is gone. */
static bool take_frames(struct cli_conn *c, const struct in_hand *hand)
{
    while (c->in.size - c->in_used >= 4) {
        const uint8_t *at = c->in.data + c->in_used;
        size_t size = kb_get_be32(at);
        if (size > CLI_ANSWER_BYTES_MAX) {
            fail(c, -EPROTO);
            return false;
        }
        if (c->in.size - c->in_used < 4 + size)
            break;
        c->in_used += 4 + size;
        c->handler->on_frame(c->arg, at + 4, size);
        if (!hand->alive || c->closed)
            return false;
    }
    if (c->in_used > 0) {
        memmove(c->in.data, c->in.data + c->in_used, c->in.size - c->in_used);
        c->in.size -= c->in_used;
        c->in_used = 0;
    }
    return true;
}

static void read_some(struct cli_conn *c)
{
    for (int i = 0; i < READS_MAX; i++) {
        kb_buf_reserve(&c->in, READ_BYTES);
        ssize_t n = recv(c->watch.fd, c->in.data + c->in.size, READ_BYTES, 0);
        if (n < 0 && (errno == EAGAIN || errno == EINTR))
            return;
        if (n <= 0) {
            int result = n == 0 ? -ECONNRESET : -errno;
            bool in_handshake = c->tunnel != NULL && !cli_tunnel_is_established(c->tunnel);
            fail(c, in_handshake ? -ENOKEY : result);
            return;
        }
        if (c->tunnel == NULL)
            c->in.size += (size_t)n;
        else if (!decrypt(c, (size_t)n))
            return;
        struct in_hand hand = {.alive = true};
        c->hand = &hand;
        bool goes_on = take_frames(c, &hand);
        if (!hand.alive) {
            kb_buf_release(&hand.in);
            return;
        }
        c->hand = NULL;
        if (!goes_on || n < READ_BYTES)
            return;
    }
}

static void on_ready(void *arg, short revents)
{
    struct cli_conn *c = arg;
    if (!c->open) {
        on_connected(c);
        return;
    }
    if ((revents & POLLOUT) != 0 && !write_some(c))
        return;
    if ((revents & (POLLIN | POLLERR | POLLHUP)) != 0)
        read_some(c);
}

/* ---- life --------------------------------------------------------------------------------------
 */

struct cli_conn *cli_conn_new(struct cli_loop *l, const char *host, uint16_t port,
                              uint64_t connect_timeout_ms, const struct cli_conn_handler *handler,
                              void *arg)
{
    static const struct addrinfo hints = {.ai_socktype = SOCK_STREAM};
    static const struct addrinfo numeric = {.ai_socktype = SOCK_STREAM,
                                            .ai_flags = AI_NUMERICHOST | AI_NUMERICSERV};
    struct cli_conn *c = kb_new(struct cli_conn);
    struct lookup *k = kb_new(struct lookup);
    c->loop = l;
    c->handler = handler;
    c->arg = arg;
    c->lookup = k;
    c->watch = (struct cli_watch){.fd = -1, .fn = on_ready, .arg = c};
    c->timer = (struct cli_timer){.fn = on_timer, .arg = c};
    c->spare = (struct cli_watch){.fd = -1, .fn = on_spare_ready, .arg = c};
    c->spare_timer = (struct cli_timer){.fn = on_spare_timer, .arg = c};
    c->begun_ms = cli_now_ms() + CLI_LOOKUP_MS;
    c->timeout_ms = connect_timeout_ms;
    k->host = kb_strdup(host);
    (void)snprintf(k->service, sizeof(k->service), "%u", port);
    k->block = (struct gaicb){.ar_name = k->host, .ar_service = k->service, .ar_request = &hints};
    k->list[0] = &k->block;
    /* Numbers need no lookup, and no thread for it (which a forked process would lack). What cannot
     * even be begun shows as a failed lookup when the timer looks at it. */
    c->numeric = getaddrinfo(host, k->service, &numeric, &c->address) == 0;
    if (c->numeric)
        k->block.ar_result = c->address;
    else
        (void)getaddrinfo_a(GAI_NOWAIT, k->list, 1, NULL);
    cli_timer_arm(l, &c->timer, 0);
    return c;
}

void cli_conn_secure(struct cli_conn *c, const struct cli_security *security, const char *name)
{
    c->tunnel = cli_tunnel_new(security, name);
}

bool cli_conn_other_address(const struct cli_conn *c, size_t index, char ret[CLI_ADDRESS_BYTES])
{
    /* Those before the one in use have failed. */
    for (const struct addrinfo *a = c->open ? c->address->ai_next : NULL; a != NULL;
         a = a->ai_next) {
        if (a->ai_family == c->address->ai_family && index-- == 0)
            return getnameinfo(a->ai_addr, a->ai_addrlen, ret, CLI_ADDRESS_BYTES, NULL, 0,
                               NI_NUMERICHOST) == 0;
    }
    return false;
}

const char *cli_conn_tls_failure(const struct cli_conn *c)
{
    return cli_tunnel_failure(c->tunnel);
}

static void lookup_free(struct lookup *k, bool numeric)
{
    if (!numeric && gai_error(&k->block) == EAI_INPROGRESS &&
        gai_cancel(&k->block) == EAI_NOTCANCELED)
        return; /* it still writes to its block: that stays until the process ends */
    if (k->block.ar_result != NULL)
        freeaddrinfo(k->block.ar_result);
    (void)kb_free(k->host);
    (void)kb_free(k);
}

struct cli_conn *cli_conn_free(struct cli_conn *c)
{
    if (c == NULL)
        return NULL;
    if (c->hand != NULL) { /* whoever reads the frame in hand goes on reading it */
        *c->hand = (struct in_hand){.in = c->in};
        c->in = (struct kb_buf){0};
    }
    close_fd(c);
    cli_timer_cancel(&c->timer);
    lookup_free(c->lookup, c->numeric);
    (void)cli_tunnel_free(c->tunnel);
    kb_buf_release(&c->in);
    kb_buf_release(&c->out);
    return kb_free(c);
}

void cli_conn_send(struct cli_conn *c, struct kb_chain *chain)
{
    for (size_t i = 0; i < chain->count; i++) {
        const struct kb_slice *s = &chain->slices[i];
        struct kb_view bytes = kb_view_of(s->block->data + s->position, s->size);
        if (c->tunnel != NULL)
            cli_tunnel_send(c->tunnel, bytes, &c->out);
        else
            kb_buf_append(&c->out, bytes.data, bytes.size);
    }
    kb_chain_release(chain);
    /* A failure to write shows as an event. */
    if (c->open)
        c->watch.events = POLLIN | POLLOUT;
}

size_t cli_conn_unsent(const struct cli_conn *c)
{
    return c->out.size - c->out_sent;
}

const char *cli_result_text(int result)
{
    switch (-result) {
    case 0:
        return "ok";
    case ECONNREFUSED:
        return "refused";
    case ETIMEDOUT:
        return "timed out";
    case ECANCELED:
        return "not used";
    case ENOENT:
        return "unknown host";
    case -CLI_LOOKUP_TIMED_OUT:
        return "name lookup timed out";
    case EADDRINUSE:
        return "another node responds there";
    case ENOTCONN:
        return "no client address known";
    case ECONNRESET:
        return "closed the connection";
    case ENOKEY:
        return "closed the connection in the TLS handshake (is it a TLS listener?)";
    case -CLI_REFUSED:
        return "authentication failed";
    default:
        return strerror(-result);
    }
}
