#ifndef TESTS_UNIT_SERVER_SERVICE_H
#define TESTS_UNIT_SERVER_SERVICE_H

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include "tests/unit/server/world.h"
#include "tests/unit/unit.h"

/* A listener of the environment, whose connections echo, pause or keep frames, and plain sockets of
 * the test that talk to it. */

struct service {
    struct world *w;
    struct kb_listener *listener;
    struct kb_conn *last;
    size_t n_accepted;
    size_t n_frames;
    size_t n_closed;
    uint64_t bytes;
    bool echo;
    bool hold;  /* keep a reference to every frame */
    bool pause; /* pause after each frame */
    struct kb_block *held[64];
    size_t n_held;
    enum kb_close_reason reason;
    size_t n_drained;
};

static inline void send_frame(struct kb_conn *conn, const void *data, size_t size)
{
    struct kb_chain chain = {0};
    uint8_t prefix[4];
    kb_put_be32(prefix, (uint32_t)size);
    kb_chain_add_copy(&chain, prefix, 4);
    kb_chain_add_copy(&chain, data, size);
    kb_conn_send(conn, &chain);
    ck_assert_uint_eq(chain.count, 0);
}

static inline void on_frame(struct kb_conn *conn, void *user, struct kb_block *frame)
{
    struct service *s = user;
    s->n_frames++;
    s->bytes += frame->size;
    if (s->pause)
        kb_conn_pause(conn);
    if (s->echo)
        send_frame(conn, frame->data, frame->size);
    if (s->hold)
        s->held[s->n_held++] = kb_block_ref(frame);
}

static inline void on_close(struct kb_conn *conn, void *user, enum kb_close_reason reason)
{
    struct service *s = user;
    s->n_closed++;
    s->reason = reason;
    if (s->last == conn)
        s->last = NULL;
}

static inline void on_drain(struct kb_conn *conn, void *user)
{
    struct service *s = user;
    (void)conn;
    s->n_drained++;
}

static const struct kb_conn_handler handler = {
    .on_frame = on_frame, .on_drain = on_drain, .on_close = on_close};

static inline void on_accept(struct kb_conn *conn, const char *host, uint16_t port, void *arg)
{
    struct service *s = arg;
    ck_assert_str_eq(host, "127.0.0.1");
    ck_assert_uint_ne(port, 0);
    s->n_accepted++;
    s->last = conn;
    kb_conn_set_handler(conn, &handler, s);
}

static inline void service_open(struct service *s, struct world *w,
                                const struct kb_conn_options *options)
{
    memset(s, 0, sizeof(*s));
    s->w = w;
    s->echo = true;
    ck_assert_int_eq(kb_env_listen(w->env, "127.0.0.1", 0, options, on_accept, s, &s->listener), 0);
    ck_assert_uint_ne(kb_listener_port(s->listener), 0);
}

static inline void service_close(struct service *s)
{
    for (size_t i = 0; i < s->n_held; i++)
        s->held[i] = kb_block_unref(s->held[i]);
    s->listener = kb_listener_close(s->listener);
}

static const struct kb_conn_options plain = {.frame_bytes_max = 1 << 20,
                                             .send_high_bytes = 1 << 20};

static inline int client_open(struct service *s)
{
    int one = 1;
    struct sockaddr_in a = {.sin_family = AF_INET,
                            .sin_port = htons(kb_listener_port(s->listener)),
                            .sin_addr = {htonl(INADDR_LOOPBACK)}};
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    ck_assert_int_ge(fd, 0);
    (void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &one, sizeof(one));
    ck_assert_int_eq(connect(fd, (struct sockaddr *)&a, sizeof(a)), 0);
    (void)fcntl(fd, F_SETFL, O_NONBLOCK);
    return fd;
}

static inline void client_write(struct service *s, int fd, const void *data, size_t size)
{
    size_t done = 0;
    while (done < size) {
        ssize_t n = send(fd, (const uint8_t *)data + done, size - done, MSG_NOSIGNAL);
        if (n > 0)
            done += (size_t)n;
        else
            ck_assert(n < 0 && errno == EAGAIN);
        srv_env_round(s->w->srv, 0);
    }
}

/* Bytes read: size, or fewer at the end of the stream. Fails after 10 s without a byte. */
static inline size_t client_read(struct service *s, int fd, void *ret, size_t size)
{
    size_t done = 0;
    uint64_t end_ms = kb_env_now_ms(s->w->env) + 10000;
    while (done < size) {
        srv_env_round(s->w->srv, 1);
        ssize_t n = recv(fd, (uint8_t *)ret + done, size - done, 0);
        if (n == 0 || (n < 0 && errno != EAGAIN))
            break;
        if (n > 0) {
            done += (size_t)n;
            end_ms = kb_env_now_ms(s->w->env) + 10000;
        }
        ck_assert_uint_lt(kb_env_now_ms(s->w->env), end_ms);
    }
    return done;
}

static inline void rounds(struct service *s, int n)
{
    for (int i = 0; i < n; i++)
        srv_env_round(s->w->srv, 1);
}

static inline void until_frames(struct service *s, size_t n)
{
    uint64_t end_ms = kb_env_now_ms(s->w->env) + 10000;
    while (s->n_frames < n) {
        ck_assert_uint_lt(kb_env_now_ms(s->w->env), end_ms);
        srv_env_round(s->w->srv, 10);
    }
}

static inline void until_closed(struct service *s, size_t n)
{
    uint64_t end_ms = kb_env_now_ms(s->w->env) + 10000;
    while (s->n_closed < n) {
        ck_assert_uint_lt(kb_env_now_ms(s->w->env), end_ms);
        srv_env_round(s->w->srv, 10);
    }
}

static inline size_t make_frame(uint8_t *to, const char *text)
{
    size_t size = strlen(text);
    kb_put_be32(to, (uint32_t)size);
    memcpy(to + 4, text, size); /* NOLINT(bugprone-not-null-terminated-result): a frame */
    return size + 4;
}

#endif
