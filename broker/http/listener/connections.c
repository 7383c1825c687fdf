/* The limits that evhttp 2.1 lacks: the number of connections, a deadline that a trickle of bytes
 * does not extend, and the memory of their buffers. */
#include <event2/bufferevent_ssl.h>
#include <openssl/ssl.h>
#include <sys/param.h>
#include <sys/socket.h>

#include "broker/http/listener/private.h"
#include "proto/base/assert.h"

enum { SMALL_REQUEST_BYTES = 16 << 10 }; /* is never closed for its memory */
enum { ERROR_PAGE_BYTES_MAX = 1024 };

struct http_connection {
    struct http_listener *listener;
    struct bufferevent *stream;
    struct event *adopt; /* while it is set, we hold a reference to stream */
    uint64_t deadline_ms;
    size_t received_bytes; /* of the next request */
    bool closing;
    TAILQ_ENTRY(http_connection) entries;
};

/* evhttp sees the socket fail and frees the connection in its own time. */
static void shut_down(struct bufferevent *stream)
{
    (void)shutdown(bufferevent_getfd(stream), SHUT_RDWR);
}

/* evhttp keeps reading, without a limit, while it sends a response. */
static void on_input(struct evbuffer *input, const struct evbuffer_cb_info *info, void *arg)
{
    struct http_connection *c = arg;
    if (info->n_added == 0)
        return;
    size_t before = c->received_bytes;
    c->received_bytes += info->n_added;
    if (evbuffer_get_length(input) >
        c->listener->site->body_bytes_max + (size_t)2 * HTTP_HEADER_BYTES_MAX)
        shut_down(c->stream);
    else if (before / SMALL_REQUEST_BYTES != c->received_bytes / SMALL_REQUEST_BYTES)
        http_connections_trim(c->listener);
}

static bool has_text_at(struct evbuffer *b, size_t position, const char *text)
{
    return evbuffer_search(b, text, strlen(text), NULL).pos == (ev_ssize_t)position;
}

/* evhttp 2.1 refuses a large body without a callback, so we replace its page before it is sent. */
static void on_output(struct evbuffer *output, const struct evbuffer_cb_info *info, void *arg)
{
    const struct http_listener *l = arg;
    size_t size = evbuffer_get_length(output);
    if (info->n_added == 0 || size > ERROR_PAGE_BYTES_MAX ||
        !has_text_at(output, strlen("HTTP/1.1"), " 413 ") ||
        !has_text_at(output, size - strlen("</HTML>\n"), "</HTML>\n"))
        return;
    (void)evbuffer_unfreeze(output, 1); /* a socket's next write freezes it again */
    (void)evbuffer_drain(output, size);
    (void)evbuffer_add_printf(output,
                              "HTTP/1.1 413 Content Too Large\r\nConnection: close\r\n"
                              "Content-Type: %s\r\nContent-Length: %zu\r\n\r\n%s",
                              l->site->content_type, strlen(l->site->body_refusal),
                              l->site->body_refusal);
}

static void on_close(struct evhttp_connection *connection, void *arg)
{
    struct http_connection *c = arg;
    if (connection != NULL)
        (void)evbuffer_remove_cb(bufferevent_get_input(c->stream), on_input, c);
    TAILQ_REMOVE(&c->listener->connections, c, entries);
    (void)kb_free(c);
}

/* evhttp has no callback for a new connection. It creates one around our stream, and makes it the
 * argument of the stream's callbacks until it frees it. */
static void on_adopt(evutil_socket_t fd, short what, void *arg)
{
    struct http_connection *c = arg;
    void *connection = NULL;
    event_free(c->adopt);
    c->adopt = NULL;
    bufferevent_getcb(c->stream, NULL, NULL, NULL, &connection);
    (void)bufferevent_decref(c->stream);
    if (connection == NULL) {
        on_close(NULL, c);
        return;
    }
    evhttp_connection_set_closecb(connection, on_close, c);
    http_connections_trim(c->listener);
}

struct bufferevent *http_connection_new(struct event_base *base, void *listener)
{
    struct http_listener *l = listener;
    struct http_connection *c = kb_new(struct http_connection);
    c->listener = l;
    c->deadline_ms = cli_now_ms() + HTTP_EXCHANGE_MS;
    if (l->stores.context != NULL) {
        SSL *session = SSL_new(l->stores.context);
        KB_ASSERT(session != NULL);
        SSL_set_read_ahead(session, 0); /* libevent does not see records that are read ahead */
        c->stream = bufferevent_openssl_socket_new(base, -1, session, BUFFEREVENT_SSL_ACCEPTING,
                                                   BEV_OPT_CLOSE_ON_FREE);
    } else {
        c->stream = bufferevent_socket_new(base, -1, BEV_OPT_CLOSE_ON_FREE);
    }
    c->adopt = event_new(base, -1, 0, on_adopt, c);
    KB_ASSERT(c->stream != NULL); /* evhttp would fall back to plaintext */
    KB_ASSERT(c->adopt != NULL);
    (void)evbuffer_add_cb(bufferevent_get_input(c->stream), on_input, c);
    if (l->site->body_refusal != NULL)
        (void)evbuffer_add_cb(bufferevent_get_output(c->stream), on_output, l);
    bufferevent_incref(c->stream);
    event_active(c->adopt, 0, 0);
    TAILQ_INSERT_TAIL(&l->connections, c, entries);
    return c->stream;
}

void http_connection_touch(struct http_listener *l, struct evhttp_request *rq)
{
    const struct bufferevent *stream =
        evhttp_connection_get_bufferevent(evhttp_request_get_connection(rq));
    struct http_connection *c = TAILQ_FIRST(&l->connections);
    while (c != NULL && c->stream != stream)
        c = TAILQ_NEXT(c, entries);
    if (c == NULL)
        return;
    c->deadline_ms = cli_now_ms() + HTTP_EXCHANGE_MS;
    c->received_bytes = evbuffer_get_length(bufferevent_get_input(c->stream));
    TAILQ_REMOVE(&l->connections, c, entries);
    TAILQ_INSERT_TAIL(&l->connections, c, entries);
}

static size_t unsent_bytes(const struct http_connection *c)
{
    return evbuffer_get_length(bufferevent_get_output(c->stream));
}

/* The least recently used go first, so stalled clients cannot lock out a probe. */
void http_connections_trim(struct http_listener *l)
{
    size_t bytes_max = (size_t)MIN(l->limits.memory_bytes, HTTP_RESPONSE_BYTES_MAX);
    uint64_t now_ms = cli_now_ms();
    struct http_connection *c = NULL;
    size_t count = 0;
    size_t bytes = 0;
    size_t received = 0;
    TAILQ_FOREACH(c, &l->connections, entries)
    {
        count += !c->closing;
        bytes += c->closing ? 0 : unsent_bytes(c);
        received += c->closing ? 0 : c->received_bytes;
    }
    TAILQ_FOREACH(c, &l->connections, entries)
    {
        bool excess = count > l->connections_max || (bytes > bytes_max && unsent_bytes(c) > 0) ||
                      (received > HTTP_REQUESTS_BYTES_MAX &&
                       c->received_bytes >= SMALL_REQUEST_BYTES);
        if (c->closing || c->adopt != NULL || (!excess && now_ms < c->deadline_ms))
            continue;
        if (excess)
            kb_log_rate_warn(&l->rate, now_ms, "http",
                             "event=http_connection_dropped open=%zu unsent_bytes=%zu", count,
                             bytes);
        count--;
        bytes -= unsent_bytes(c);
        received -= c->received_bytes;
        c->closing = true;
        shut_down(c->stream);
    }
}

void http_connections_free(struct http_listener *l)
{
    struct http_connection *next = NULL;
    for (struct http_connection *c = TAILQ_FIRST(&l->connections); c != NULL; c = next) {
        next = TAILQ_NEXT(c, entries);
        event_free(c->adopt); /* evhttp_free has closed the adopted ones */
        (void)bufferevent_decref(c->stream);
        (void)kb_free(c);
    }
}
