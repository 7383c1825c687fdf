/* Connections over a transport that has no sendfile, buffers its input and makes reads and writes
 * wait for the opposite direction. It is OpenSSL with a pre-shared key; one loop runs both ends. */
#include <openssl/err.h>
#include <openssl/ssl.h>

#include "broker/server/net/transport.h"
#include "tests/unit/server/world.h"
#include "tests/unit/unit.h"

enum { READ_BYTES_MAX = 1000, FILE_BYTES = 700001, FRAMES = 100, FRAME_BYTES = 96, KEY_BYTES = 32 };

static struct {
    SSL_CTX *context;
    int streams;
    unsigned reads;
    bool hold_writes; /* act as if the socket were full */
    bool write_held;
    struct iovec offered; /* by the write that was held */
} tls;

static unsigned server_key(SSL *ssl, const char *identity, unsigned char *key, unsigned size)
{
    memset(key, 7, KEY_BYTES);
    return KEY_BYTES;
}

static unsigned client_key(SSL *ssl, const char *hint, char *identity, unsigned identity_size,
                           unsigned char *key, unsigned size)
{
    (void)snprintf(identity, identity_size, "test");
    return server_key(ssl, identity, key, size);
}

static int tls_open(const struct srv_transport *transport, struct srv_stream *s, const char *host)
{
    s->state = SSL_new(tls.context);
    ck_assert_int_eq(SSL_set_fd(s->state, s->fd), 1);
    if (host != NULL)
        SSL_set_connect_state(s->state);
    else
        SSL_set_accept_state(s->state);
    tls.streams++;
    return 0;
}

static void tls_release(struct srv_stream *s)
{
    SSL_free(s->state);
    ERR_clear_error();
    tls.streams--;
}

static ssize_t result_of(const struct srv_stream *s, int n)
{
    switch (SSL_get_error(s->state, n)) {
    case SSL_ERROR_NONE:
        return n;
    case SSL_ERROR_WANT_READ:
        return SRV_IO_WANT_READ;
    case SSL_ERROR_WANT_WRITE:
        return SRV_IO_WANT_WRITE;
    case SSL_ERROR_ZERO_RETURN:
        return SRV_IO_CLOSED;
    default:
        return SRV_IO_ERROR;
    }
}

/* Short reads leave most of each record in OpenSSL's buffer. */
static ssize_t tls_read(struct srv_stream *s, const struct iovec *iov, int count)
{
    int size = iov->iov_len < READ_BYTES_MAX ? (int)iov->iov_len : READ_BYTES_MAX;
    if (++tls.reads % 5 == 0)
        return SRV_IO_WANT_WRITE;
    return result_of(s, SSL_read(s->state, iov->iov_base, size));
}

static ssize_t tls_peek(struct srv_stream *s)
{
    uint8_t byte;
    return result_of(s, SSL_peek(s->state, &byte, 1));
}

static bool tls_pending(const struct srv_stream *s)
{
    return SSL_pending(s->state) > 0;
}

static ssize_t tls_write(struct srv_stream *s, const struct iovec *iov, int count)
{
    if (tls.write_held) {
        ck_assert_ptr_eq(iov->iov_base, tls.offered.iov_base);
        ck_assert_uint_eq(iov->iov_len, tls.offered.iov_len);
    }
    tls.offered = *iov;
    tls.write_held = tls.hold_writes && iov->iov_len > 4; /* lets a size prefix through */
    if (tls.write_held)
        return SRV_IO_WANT_WRITE;
    return result_of(s, SSL_write(s->state, iov->iov_base, (int)iov->iov_len));
}

static void tls_shutdown(struct srv_stream *s)
{
    (void)SSL_shutdown(s->state); /* no FIN, so only close_notify tells the peer */
}

static const struct srv_transport transport = {
    .open = tls_open,
    .release = tls_release,
    .read = tls_read,
    .peek = tls_peek,
    .pending = tls_pending,
    .write = tls_write,
    .shutdown = tls_shutdown,
};

/* ---- the two ends ---- */

struct end {
    struct kb_conn *conn;
    size_t received; /* payload bytes; together they must follow world_byte */
    size_t expected;
    bool complete;
    bool pause; /* after each frame */
    bool closed;
    enum kb_close_reason reason;
};

static struct world world;
static struct end client, server;
static struct kb_flow flow;
static struct kb_file *file;

static void on_frame(struct kb_conn *conn, void *user, struct kb_block *frame)
{
    struct end *e = user;
    size_t wrong = 0;
    for (size_t i = 0; i < frame->size; i++)
        wrong += frame->data[i] != world_byte(e->received++);
    ck_assert_uint_eq(wrong, 0);
    e->complete = e->received >= e->expected;
    if (e->pause)
        kb_conn_pause(conn);
}

static void on_close(struct kb_conn *conn, void *user, enum kb_close_reason reason)
{
    struct end *e = user;
    e->closed = true;
    e->reason = reason;
}

static const struct kb_conn_handler handler = {.on_frame = on_frame, .on_close = on_close};

static void on_accept(struct kb_conn *conn, const char *host, uint16_t port, void *arg)
{
    server.conn = conn;
    kb_conn_set_handler(conn, &handler, &server);
}

static void expect(struct end *e, size_t bytes)
{
    e->expected = bytes;
    e->complete = false;
    world_until(&world, &e->complete);
    ck_assert_uint_eq(e->received, bytes);
}

static void send_bytes(const void *data, size_t size)
{
    struct kb_chain chain = {0};
    kb_chain_add_copy(&chain, data, size);
    kb_conn_send(client.conn, &chain);
}

static void start(bool cold)
{
    struct kb_conn_options options = {.frame_bytes_max = 1 << 20, .send_high_bytes = 1 << 20};
    struct kb_conn_options accepted = options;
    struct kb_listener *listener = NULL;
    (void)unsetenv("KVORUM_TEST_THREADS"); /* this transport's two ends share their state */
    memset(&tls, 0, sizeof(tls));
    client = server = (struct end){0};
    kb_flow_init(&flow, 1 << 20);
    accepted.flow = &flow;
    tls.context = SSL_CTX_new(TLS_method());
    SSL_CTX_set_mode(tls.context, SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_RELEASE_BUFFERS);
    SSL_CTX_set_psk_client_callback(tls.context, client_key);
    SSL_CTX_set_psk_server_callback(tls.context, server_key);
    world_open(&world, &(struct srv_env_options){.transport = &transport, .never_read_now = cold});
    char *path = world_file(&world, "segment", FILE_BYTES);
    file = kb_file_new(world.env, 0, path);
    (void)kb_free(path);
    ck_assert_int_eq(
        kb_env_listen(world.env, "127.0.0.1", 0, &accepted, on_accept, NULL, &listener), 0);
    client.conn = kb_env_connect(world.env, "127.0.0.1", kb_listener_port(listener), 10000,
                                 &options, &handler, &client);
    /* The first write must complete the handshake even though nobody reads. */
    kb_conn_pause(client.conn);
    send_bytes("\0\0\0\0", 4);
    expect(&server, 0);
    kb_conn_resume(client.conn);
}

static void finish(void)
{
    file = kb_file_unref(file);
    world_close(&world);
    SSL_CTX_free(tls.context);
    ck_assert_int_eq(tls.streams, 0);
    ck_assert_uint_eq(flow.responses_.used_bytes, 0);
}

/* ---- input ---- */

/* The frames fit into one TLS record, so the socket is empty after the first read. */
static void send_frames(void)
{
    uint8_t frames[FRAMES][4 + FRAME_BYTES];
    for (size_t i = 0; i < FRAMES; i++) {
        kb_put_be32(frames[i], FRAME_BYTES);
        for (size_t k = 0; k < FRAME_BYTES; k++)
            frames[i][4 + k] = world_byte(i * FRAME_BYTES + k);
    }
    send_bytes(frames, sizeof(frames));
}

START_TEST(read__drains_buffered_input)
{
    start(false);
    send_frames();
    expect(&server, (size_t)FRAMES * FRAME_BYTES);
    finish();
}
END_TEST

START_TEST(resume__drains_buffered_input)
{
    start(false);
    server.pause = true;
    send_frames();
    for (size_t i = 1; i <= FRAMES; i++) {
        expect(&server, i * FRAME_BYTES);
        kb_conn_resume(server.conn);
    }
    finish();
}
END_TEST

START_TEST(peek__sees_close_notify_while_paused)
{
    start(false);
    kb_conn_pause(server.conn);
    kb_conn_close_after_send(client.conn);
    world_until(&world, &server.closed);
    ck_assert_int_eq(server.reason, KB_CLOSE_PEER);
    finish();
}
END_TEST

/* ---- output ---- */

static void send_file(void)
{
    struct kb_chain chain = {0};
    uint8_t prefix[4];
    kb_put_be32(prefix, FILE_BYTES);
    kb_chain_add_copy(&chain, prefix, sizeof(prefix));
    kb_chain_add_file(&chain, file, 0, FILE_BYTES);
    kb_conn_send(server.conn, &chain);
}

static void send_file_until_held(void)
{
    tls.hold_writes = true;
    send_file();
    world_until(&world, &tls.write_held);
    tls.hold_writes = false;
}

START_TEST(file__goes_through_a_charged_window)
{
    for (int i = 0; i < 4; i++) {
        bool memory_short = i >= 2;
        size_t others = memory_short ? 600000 : 0;
        size_t window = memory_short ? 0 : 131072; /* the small one is part of the connection */
        start(i % 2 == 1);
        kb_flow_charge(&flow, others);
        send_file_until_held();
        kb_flow_give(&flow, others);
        ck_assert_uint_ge(flow.responses_.used_bytes, window);
        ck_assert_uint_lt(flow.responses_.used_bytes, window + 1024);
        expect(&client, FILE_BYTES);
        ck_assert_uint_eq(flow.responses_.used_bytes, 0);
        finish();
    }
}
END_TEST

START_TEST(file__truncated_behind_the_window_closes)
{
    start(false);
    send_file_until_held();
    kb_file_bump(file);
    world_until(&world, &server.closed);
    ck_assert_int_eq(server.reason, KB_CLOSE_STALE_RANGE);
    ck_assert(tls.write_held);
    finish();
}
END_TEST

/* The buffer pool asserts that no block is left. */
START_TEST(halt__frees_a_window_that_is_being_read)
{
    start(true);
    send_file();
    srv_env_round(world.srv, 0);
    finish();
}
END_TEST

UNIT_MAIN("transport", read__drains_buffered_input, resume__drains_buffered_input,
          peek__sees_close_notify_while_paused, file__goes_through_a_charged_window,
          file__truncated_behind_the_window_closes, halt__frees_a_window_that_is_being_read)
