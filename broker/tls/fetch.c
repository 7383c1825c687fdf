#include "broker/tls/fetch.h"

#include <errno.h>
#include <event2/buffer.h>
#include <event2/bufferevent_ssl.h>
#include <event2/event.h>
#include <event2/http.h>
#include <netdb.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <stdio.h>

#include "proto/base/assert.h"

enum { HEADER_BYTES_MAX = 64 << 10, READ_BYTES = 4096 };

struct transfer {
    const struct tls_fetch *fetch;
    struct evhttp_uri *uri;
    char *host;       /* without brackets */
    SSL_CTX *context; /* NULL for http */
    struct event_base *events;
    struct kb_buf *body;
    int status;          /* 0 = no response */
    const char *problem; /* static; why there is none */
};

static char *read_file(const char *path, size_t bytes_max, struct kb_buf *to)
{
    FILE *file = fopen(path, "re");
    if (file == NULL)
        return kb_strdup(strerror(errno));
    while (!feof(file) && !ferror(file) && to->size <= bytes_max) {
        kb_buf_reserve(to, READ_BYTES);
        to->size += fread(to->data + to->size, 1, READ_BYTES, file);
    }
    int error = ferror(file) ? errno : 0;
    (void)fclose(file);
    if (to->size > bytes_max)
        return kb_asprintf("it is larger than %zu bytes", bytes_max);
    return error != 0 ? kb_strdup(strerror(error)) : NULL;
}

static void on_response(struct evhttp_request *request, void *arg)
{
    struct transfer *t = arg;
    t->status = request != NULL ? evhttp_request_get_response_code(request) : 0;
    t->problem = "the connection failed, or the response is invalid or too large";
    if (t->status == HTTP_OK) {
        struct evbuffer *in = evhttp_request_get_input_buffer(request);
        kb_buf_append(t->body, evbuffer_pullup(in, -1), evbuffer_get_length(in));
    }
    (void)event_base_loopbreak(t->events);
}

static void on_timeout(evutil_socket_t fd, short what, void *arg)
{
    struct transfer *t = arg;
    t->problem = "the server did not respond in time";
    (void)event_base_loopbreak(t->events);
}

static bool send_request(struct transfer *t, struct evhttp_connection *connection)
{
    const struct tls_fetch *f = t->fetch;
    const char *path = evhttp_uri_get_path(t->uri);
    const char *query = evhttp_uri_get_query(t->uri);
    struct kb_buf host = {0};
    struct evhttp_request *request = evhttp_request_new(on_response, t);
    KB_ASSERT(request != NULL);
    struct evkeyvalq *headers = evhttp_request_get_output_headers(request);
    kb_buf_printf(&host, "%s", evhttp_uri_get_host(t->uri));
    if (evhttp_uri_get_port(t->uri) > 0)
        kb_buf_printf(&host, ":%d", evhttp_uri_get_port(t->uri));
    (void)evhttp_add_header(headers, "Host", (const char *)host.data);
    (void)evhttp_add_header(headers, "Accept", "application/json, application/jwk-set+json");
    (void)evhttp_add_header(headers, "User-Agent", "kvorum");
    if (f->authorization != NULL)
        (void)evhttp_add_header(headers, "Authorization", f->authorization);
    if (f->form != NULL) {
        (void)evhttp_add_header(headers, "Content-Type", "application/x-www-form-urlencoded");
        (void)evbuffer_add(evhttp_request_get_output_buffer(request), f->form, strlen(f->form));
    }
    char *target = kb_asprintf("%s%s%s", *path != '\0' ? path : "/", query != NULL ? "?" : "",
                               query != NULL ? query : "");
    int r = evhttp_make_request(connection, request,
                                f->form != NULL ? EVHTTP_REQ_POST : EVHTTP_REQ_GET, target);
    (void)kb_free(target);
    kb_buf_release(&host);
    return r == 0;
}

static void try_address(struct transfer *t, const char *address, struct timeval timeout)
{
    struct bufferevent *stream = NULL;
    int port = evhttp_uri_get_port(t->uri);
    SSL *ssl = t->context != NULL ? SSL_new(t->context) : NULL;
    if (t->context != NULL) {
        if (ssl == NULL || !tls_expect_host(ssl, t->host, true)) {
            SSL_free(ssl);
            return;
        }
        stream = bufferevent_openssl_socket_new(t->events, -1, ssl, BUFFEREVENT_SSL_CONNECTING,
                                                BEV_OPT_CLOSE_ON_FREE | BEV_OPT_DEFER_CALLBACKS);
        KB_ASSERT(stream != NULL);
    }
    if (port <= 0)
        port = ssl != NULL ? 443 : 80;
    struct evhttp_connection *connection =
        evhttp_connection_base_bufferevent_new(t->events, NULL, stream, address, (uint16_t)port);
    struct event *timer = evtimer_new(t->events, on_timeout, t);
    KB_ASSERT(connection != NULL && timer != NULL);
    evhttp_connection_set_max_headers_size(connection, HEADER_BYTES_MAX);
    evhttp_connection_set_max_body_size(connection, (ev_ssize_t)t->fetch->bytes_max);
    t->problem = NULL;
    if (send_request(t, connection) && t->problem == NULL && evtimer_add(timer, &timeout) == 0)
        (void)event_base_dispatch(t->events);
    if (ssl != NULL && SSL_get_verify_result(ssl) != X509_V_OK)
        t->problem = X509_verify_cert_error_string(SSL_get_verify_result(ssl));
    event_free(timer);
    evhttp_connection_free(connection);
    (void)event_base_loop(t->events, EVLOOP_NONBLOCK); /* deferred callbacks hold references */
}

/* libevent would only try the first address of a name. */
static char *try_addresses(struct transfer *t)
{
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM};
    struct addrinfo *list = NULL;
    int r = getaddrinfo(t->host, NULL, &hints, &list);
    if (r != 0)
        return kb_strdup(gai_strerror(r));
    for (const struct addrinfo *a = list; a != NULL && t->status == 0; a = a->ai_next) {
        char address[NI_MAXHOST];
        if (getnameinfo(a->ai_addr, a->ai_addrlen, address, sizeof(address), NULL, 0,
                        NI_NUMERICHOST) == 0)
            try_address(t, address, (struct timeval){.tv_sec = t->fetch->timeout_s});
    }
    freeaddrinfo(list);
    if (t->status == 0)
        return kb_strdup(t->problem != NULL ? t->problem : "the connection failed");
    return t->status == HTTP_OK ? NULL : kb_asprintf("the server sent HTTP status %d", t->status);
}

static char *run(struct transfer *t)
{
    const char *scheme = t->uri != NULL ? evhttp_uri_get_scheme(t->uri) : NULL;
    const char *host = scheme != NULL ? evhttp_uri_get_host(t->uri) : NULL;
    char *why = NULL;
    if (host == NULL || (strcmp(scheme, "http") != 0 && strcmp(scheme, "https") != 0))
        return kb_strdup("it is not a valid https, http or file URL");
    host += *host == '[';
    t->host = kb_strndup(host, strcspn(host, "]"));
    if (strcmp(scheme, "https") == 0) {
        t->context = tls_context_new(&t->fetch->tls, TLS_CLIENT, &why);
        if (t->context == NULL)
            return why;
        SSL_CTX_set_read_ahead(t->context, 0); /* libevent does not see what is read ahead */
    }
    t->events = event_base_new();
    if (t->events == NULL)
        return kb_strdup("the process is out of file descriptors");
    why = try_addresses(t);
    event_base_free(t->events);
    return why;
}

char *tls_fetch(const struct tls_fetch *f, struct kb_buf *body)
{
    if (strncmp(f->url, "file:", strlen("file:")) == 0)
        return read_file(f->url + strlen("file:"), f->bytes_max, body);
    struct transfer t = {.fetch = f, .uri = evhttp_uri_parse(f->url), .body = body};
    char *why = run(&t);
    if (t.uri != NULL)
        evhttp_uri_free(t.uri);
    SSL_CTX_free(t.context);
    (void)kb_free(t.host);
    ERR_clear_error();
    return why;
}

void tls_fetch_encode(const char *text, struct kb_buf *to)
{
    char *encoded = evhttp_encode_uri(text);
    KB_ASSERT(encoded != NULL);
    kb_buf_printf(to, "%s", encoded);
    (void)kb_free(encoded);
}
