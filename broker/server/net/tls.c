/* OpenSSL's socket BIO makes one system call per 16 KiB record. Ours collects the records of a
 * write and sends them together. What the socket does not take waits in the connection's backlog,
 * and as many plaintext bytes are reported as unsent, so they stay charged to their budget. */
#include "broker/server/net/tls.h"

#include <errno.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <sys/socket.h>

#include "broker/server/net/private.h"
#include "broker/tls/certificate.h"
#include "broker/tls/context.h"
#include "broker/tls/trust.h"
#include "proto/base/assert.h"
#include "proto/base/err.h"

enum {
    RECORD_BYTES = SSL3_RT_MAX_PLAIN_LENGTH,
    SEND_BYTES = 16 * RECORD_BYTES, /* of plaintext per system call */
    SENDS_PER_WRITE = 4,
    BACKLOG_BYTES_MAX = 2 * SEND_BYTES, /* only alerts that the peer provokes can exceed it */
    READ_AHEAD_CLIENT_BYTES = 34 * 1024,
    READ_AHEAD_NODE_BYTES = 100 * 1024,
    RECEIVES_PER_CALL = 16, /* OpenSSL would go on for as long as records without data arrive */
    KEY_UPDATES_PER_CALL = 32,
    CHAIN_BYTES_MAX = 32 * 1024, /* as in Java */
};

struct session {
    struct srv_tls *tls;
    SSL *ssl;
    struct srv_stream socket;
    struct kb_buf *sink; /* where OpenSSL's output goes: backlog, or stream->spare during a write */
    struct kb_buf backlog;
    size_t backlog_sent;
    size_t unreported; /* plaintext bytes that were encrypted, but not yet reported as written */
    unsigned receives_left;
    unsigned key_updates;
    bool recognized; /* the other side is known to speak TLS */
    bool starved;    /* OpenSSL holds at most part of a record */
    ssize_t end;     /* 0, SRV_IO_CLOSED or SRV_IO_ERROR: what all further reads return */
    bool client_only;
    X509 *peer; /* a session ticket would replace the object in which OpenSSL keeps it */
    char *principal;
    char *failure;
};

/* ---- the BIO ---- */

static int bio_read(BIO *bio, char *data, int size)
{
    struct session *s = BIO_get_data(bio);
    struct iovec iov = {data, (size_t)size};
    ssize_t n = SRV_IO_WANT_READ;
    BIO_clear_retry_flags(bio);
    if (s->key_updates > KEY_UPDATES_PER_CALL) {
        n = SRV_IO_ERROR;
    } else if (s->receives_left > 0) {
        n = srv_transport_plaintext.read(&s->socket, &iov, 1);
        s->receives_left = n == size ? s->receives_left - 1 : 0; /* a short read emptied it */
    }
    if (n == SRV_IO_WANT_READ)
        BIO_set_retry_read(bio);
    else if (n < 0)
        s->end = n;
    return n > 0 ? (int)n : -1;
}

static int bio_write(BIO *bio, const char *data, int size)
{
    struct session *s = BIO_get_data(bio);
    if (s->sink->size > BACKLOG_BYTES_MAX)
        return -1;
    kb_buf_append(s->sink, data, (size_t)size);
    return size;
}

static long bio_control(BIO *bio, int command, long number, void *pointer)
{
    return command == BIO_CTRL_FLUSH;
}

/* A KeyUpdate costs the sender 27 bytes and the loop a key derivation, so floods are cut off. */
static void count_key_updates(int sent, int version, int type, const void *message, size_t size,
                              SSL *ssl, void *arg)
{
    struct session *s = arg;
    s->key_updates += type == SSL3_RT_HANDSHAKE && *(const uint8_t *)message == SSL3_MT_KEY_UPDATE;
}

/* Precedes each series of calls that may read. */
static void begin_reading(struct session *s)
{
    if (ERR_peek_error() != 0) /* another user of this thread's queue would confuse SSL_get_error */
        ERR_clear_error();
    s->receives_left = RECEIVES_PER_CALL;
    s->key_updates = 0;
    s->starved = false;
}

/* ---- output ---- */

static ssize_t send_from(struct session *s, const struct kb_buf *b, size_t position)
{
    struct iovec iov = {b->data + position, b->size - position};
    ssize_t n = srv_transport_plaintext.write(&s->socket, &iov, 1);
    return n == SRV_IO_WANT_WRITE ? 0 : n;
}

/* 0 once the backlog is empty, else a negative srv_io_result. */
static ssize_t send_backlog(struct session *s)
{
    if (s->backlog.size == 0)
        return 0;
    ssize_t n = send_from(s, &s->backlog, s->backlog_sent);
    if (n < 0)
        return n;
    s->backlog_sent += (size_t)n;
    if (s->backlog_sent < s->backlog.size)
        return SRV_IO_WANT_WRITE;
    kb_buf_release(&s->backlog);
    s->backlog_sent = 0;
    return 0;
}

struct cursor {
    const struct iovec *iov;
    int count;
    size_t position; /* in iov[0] */
};

static void advance(struct cursor *c, size_t size)
{
    for (c->position += size; c->count > 0 && c->position >= c->iov->iov_len; c->count--)
        c->position -= c->iov++->iov_len;
}

/* The plaintext of the next record. Short pieces are joined in spare, so that records are full. */
static struct kb_view next_record(struct cursor *c, uint8_t *spare)
{
    size_t size = 0;
    while (c->count > 0 && size < RECORD_BYTES) {
        const uint8_t *data = (const uint8_t *)c->iov->iov_base + c->position;
        size_t left = c->iov->iov_len - c->position;
        size_t part = left < RECORD_BYTES - size ? left : RECORD_BYTES - size;
        advance(c, part);
        if (size == 0 && (part == RECORD_BYTES || c->count == 0))
            return kb_view_of(data, part);
        memcpy(spare + size, data, part);
        size += part;
    }
    return kb_view_of(spare, size);
}

/* Needs an empty backlog. Returns as send_backlog does. */
static ssize_t encrypt_and_send(struct session *s, struct cursor *c, struct kb_buf *records)
{
    uint8_t spare[RECORD_BYTES];
    bool ok = true;
    records->size = 0;
    s->sink = records;
    for (size_t size = 0; ok && c->count > 0 && size < SEND_BYTES; size += RECORD_BYTES) {
        struct kb_view record = next_record(c, spare);
        ok = SSL_write(s->ssl, record.data, (int)record.size) == (int)record.size;
        s->unreported += record.size;
    }
    s->sink = &s->backlog;
    if (!ok)
        return s->end != 0 ? s->end : SRV_IO_ERROR;
    ssize_t n = send_from(s, records, 0);
    if (n < 0)
        return n;
    if ((size_t)n == records->size)
        return 0;
    kb_buf_append(&s->backlog, records->data + n, records->size - (size_t)n);
    return SRV_IO_WANT_WRITE;
}

static ssize_t tls_write(struct srv_stream *stream, const struct iovec *iov, int count)
{
    struct session *s = stream->state;
    struct cursor c = {iov, count, 0};
    advance(&c, s->unreported);
    /* The caller must have offered all unreported bytes again. */
    KB_ASSERT(c.count > 0 || c.position == 0);
    s->receives_left = 0;
    ssize_t r = send_backlog(s);
    for (int i = 0; r == 0 && c.count > 0 && i < SENDS_PER_WRITE; i++)
        r = encrypt_and_send(s, &c, stream->spare);
    size_t waiting = s->backlog.size - s->backlog_sent;
    if ((r < 0 && r != SRV_IO_WANT_WRITE) || s->unreported <= waiting)
        return r;
    size_t written = s->unreported - waiting;
    s->unreported = waiting;
    return (ssize_t)written;
}

static void tls_shutdown(struct srv_stream *stream)
{
    struct session *s = stream->state;
    if (s->end == 0)
        (void)SSL_shutdown(s->ssl);
    (void)send_backlog(s);
    srv_transport_plaintext.shutdown(stream);
}

/* ---- input ---- */

/* Why a call that returned r made no progress. */
static ssize_t read_result(struct session *s, int r)
{
    int error = SSL_get_error(s->ssl, r);
    s->starved = error == SSL_ERROR_WANT_READ;
    if (s->end == 0 && s->key_updates > KEY_UPDATES_PER_CALL)
        s->end = SRV_IO_ERROR;
    if (s->end == 0 && !s->starved)
        s->end = error == SSL_ERROR_ZERO_RETURN ? SRV_IO_CLOSED : SRV_IO_ERROR;
    if (s->unreported == 0)
        (void)send_backlog(s); /* an alert */
    return s->end != 0 ? s->end : SRV_IO_WANT_READ;
}

static ssize_t tls_read(struct srv_stream *stream, const struct iovec *iov, int count)
{
    struct session *s = stream->state;
    struct cursor c = {iov, count, 0};
    size_t total = 0;
    ssize_t result = s->end;
    begin_reading(s);
    advance(&c, 0);
    while (result == 0 && c.count > 0 && (s->receives_left > 0 || SSL_has_pending(s->ssl))) {
        size_t n = 0;
        if (SSL_read_ex(s->ssl, (uint8_t *)c.iov->iov_base + c.position,
                        c.iov->iov_len - c.position, &n) != 1) {
            result = read_result(s, 0);
            break;
        }
        advance(&c, n);
        total += n;
    }
    if (s->key_updates > KEY_UPDATES_PER_CALL)
        s->end = SRV_IO_ERROR;
    return total > 0 ? (ssize_t)total : result;
}

static ssize_t tls_peek(struct srv_stream *stream)
{
    struct session *s = stream->state;
    uint8_t byte = 0;
    if (s->end != 0)
        return s->end;
    begin_reading(s);
    int r = SSL_peek(s->ssl, &byte, 1);
    return r > 0 ? 1 : read_result(s, r);
}

static bool tls_pending(const struct srv_stream *stream)
{
    const struct session *s = stream->state;
    return s->end != 0 || (!s->starved && SSL_has_pending(s->ssl));
}

/* ---- the handshake, on a worker thread ---- */

/* Takes why. */
static int reject(struct srv_stream *stream, char *why)
{
    struct session *s = stream->state;
    stream->failure = s->failure = why;
    return SRV_IO_ERROR;
}

/* Looks at the first byte of an accepted connection, and leaves it in the socket. */
static int recognize(struct srv_stream *stream)
{
    struct session *s = stream->state;
    uint8_t byte = 0;
    ssize_t n = recv(stream->fd, &byte, 1, MSG_PEEK | MSG_DONTWAIT);
    if (n <= 0) /* port probes end here, without a log line */
        return n < 0 && errno == EAGAIN ? SRV_IO_WANT_READ : SRV_IO_CLOSED;
    s->recognized = byte == SSL3_RT_HANDSHAKE;
    if (s->recognized)
        return 0;
    if (s->tls->accepts_plaintext)
        return SRV_HANDSHAKE_PLAINTEXT;
    return reject(stream,
                  kb_strdup(s->tls->between_nodes ? "it does not speak TLS. To move a running "
                                                    "cluster to TLS, see kvorum.peer.tls.mode"
                                                  : "it does not speak TLS. Set the client's "
                                                    "security.protocol to that of this listener"));
}

static int map_principal(struct srv_stream *stream)
{
    struct session *s = stream->state;
    const X509 *certificate = s->peer = SSL_get1_peer_certificate(s->ssl);
    int r = SRV_HANDSHAKE_DONE;
    stream->client_only = s->client_only;
    if (certificate == NULL || s->tls->rules == NULL || !SSL_is_server(s->ssl))
        return r;
    char *subject = tls_certificate_subject(certificate);
    stream->principal = s->principal = tls_rules_apply(s->tls->rules, subject);
    if (s->principal == NULL && !s->tls->between_nodes) /* a node needs none */
        r = reject(stream,
                   kb_asprintf("ssl.principal.mapping.rules gives no name of 1 to %d bytes for %s",
                               TLS_PRINCIPAL_SIZE_MAX, subject));
    (void)kb_free(subject);
    return r;
}

/* A client that tries several addresses at once drops the slower ones. That is no failure: a client
 * that rejects the handshake sends an alert. */
static bool is_abandoned(const struct session *s)
{
    return SSL_is_server(s->ssl) && ERR_peek_last_error() == 0 &&
           s->key_updates <= KEY_UPDATES_PER_CALL && SSL_get_verify_result(s->ssl) == X509_V_OK;
}

static int tls_handshake(struct srv_stream *stream)
{
    struct session *s = stream->state;
    int r = s->recognized ? 0 : recognize(stream);
    if (r != 0)
        return r;
    begin_reading(s);
    r = SSL_do_handshake(s->ssl);
    if (r != 1 && read_result(s, r) != SRV_IO_WANT_READ)
        return is_abandoned(s) ? SRV_IO_CLOSED : reject(stream, tls_failure(s->ssl));
    ssize_t sent = send_backlog(s);
    if (sent < 0)
        return (int)sent;
    return r == 1 ? map_principal(stream) : SRV_IO_WANT_READ;
}

/* ---- sessions ---- */

static int tls_open(const struct srv_transport *transport, struct srv_stream *stream,
                    const char *host)
{
    struct session *s = kb_new(struct session);
    stream->state = s;
    s->tls = (struct srv_tls *)transport;
    s->socket.fd = stream->fd;
    s->sink = &s->backlog;
    s->recognized = host != NULL;
    s->ssl = SSL_new(s->tls->context);
    BIO *bio = s->ssl != NULL ? BIO_new(s->tls->socket_method) : NULL;
    if (bio == NULL)
        return -KB_ENOMEM;
    BIO_set_data(bio, s);
    BIO_set_init(bio, 1);
    SSL_set_bio(s->ssl, bio, bio);
    SSL_set_read_ahead(s->ssl, 1);
    SSL_set_default_read_buffer_len(s->ssl,
                                    host != NULL ? READ_AHEAD_NODE_BYTES : READ_AHEAD_CLIENT_BYTES);
    (void)SSL_set_max_cert_list(s->ssl, CHAIN_BYTES_MAX);
    SSL_set_msg_callback(s->ssl, count_key_updates);
    (void)SSL_set_msg_callback_arg(s->ssl, s);
    if (host == NULL) {
        SSL_set_accept_state(s->ssl);
        if (s->tls->between_nodes)
            tls_trust_clients_too(s->ssl, &s->client_only);
        return 0;
    }
    SSL_set_connect_state(s->ssl);
    /* The chain is verified whatever ssl.client.auth says. A node's name is checked when it has
     * said who it is: see kb_conn_certificate. */
    SSL_set_verify(s->ssl, SSL_VERIFY_PEER, NULL);
    return tls_expect_host(s->ssl, host, s->tls->verifies_host) ? 0 : -KB_EINVAL;
}

static void tls_release(struct srv_stream *stream)
{
    struct session *s = stream->state;
    SSL_free(s->ssl);
    X509_free(s->peer);
    kb_buf_release(&s->backlog);
    (void)kb_free(s->principal);
    (void)kb_free(s->failure);
    (void)kb_free(s);
}

void srv_tls_init(struct srv_tls *t, const char *name)
{
    t->transport = (struct srv_transport){
        .name = name,
        .open = tls_open,
        .handshake = tls_handshake,
        .release = tls_release,
        .read = tls_read,
        .peek = tls_peek,
        .pending = tls_pending,
        .write = tls_write,
        .shutdown = tls_shutdown,
    };
    t->socket_method = BIO_meth_new(BIO_TYPE_SOURCE_SINK, "kvorum");
    KB_ASSERT(t->socket_method != NULL);
    (void)BIO_meth_set_read(t->socket_method, bio_read);
    (void)BIO_meth_set_write(t->socket_method, bio_write);
    (void)BIO_meth_set_ctrl(t->socket_method, bio_control);
}

void srv_tls_release(struct srv_tls *t)
{
    SSL_CTX_free(t->context);
    BIO_meth_free(t->socket_method);
}

bool srv_tls_carries(const struct srv_tls *t, const struct kb_conn *conn)
{
    return ((const struct srv_conn *)conn)->transport == &t->transport;
}

const SSL *srv_tls_session(const struct srv_tls *t, const struct kb_conn *conn)
{
    const struct srv_conn *c = (const struct srv_conn *)conn;
    const struct session *s = srv_tls_carries(t, conn) ? c->stream.state : NULL;
    return s != NULL ? s->ssl : NULL;
}

X509 *srv_tls_peer_certificate(const struct kb_conn *conn)
{
    const struct session *s = ((const struct srv_conn *)conn)->stream.state;
    return s->peer;
}
