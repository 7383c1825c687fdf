/* The socket, the event loop and the thread. */
#include <errno.h>
#include <event2/listener.h>
#include <netdb.h>
#include <netinet/tcp.h>
#include <openssl/ssl.h>
#include <sys/eventfd.h>
#include <sys/param.h>
#include <sys/resource.h>
#include <unistd.h>

#include "broker/http/listener/private.h"
#include "broker/node/request/visitor.h"
#include "broker/server/base/thread.h"
#include "broker/server/config/config_text.h"
#include "proto/base/assert.h"

static void copy_stores(struct http_stores *to, SSL_CTX *context, const char *trust)
{
    if (context != to->context) {
        (void)SSL_CTX_up_ref(context);
        SSL_CTX_free(to->context);
        to->context = context;
    }
    if (!kw_str_equal(kw_str_of(to->trust != NULL ? to->trust : ""),
                      kw_str_of(trust != NULL ? trust : ""))) {
        (void)kb_free(to->trust);
        to->trust = trust != NULL ? kb_strdup(trust) : NULL;
    }
}

static void release_stores(struct http_stores *stores)
{
    SSL_CTX_free(stores->context);
    (void)kb_free(stores->trust);
}

static void on_tick(evutil_socket_t fd, short what, void *arg)
{
    struct http_listener *l = arg;
    (void)pthread_mutex_lock(&l->lock);
    copy_stores(&l->stores, l->next_stores.context, l->next_stores.trust);
    (void)pthread_mutex_unlock(&l->lock);
    http_jobs_expire(l, cli_now_ms());
    http_lookups_expire(l->lookups, cli_now_ms());
    http_connections_trim(l);
    (void)evconnlistener_enable(l->acceptor);
}

/* Without descriptors, accepting would spin. The next tick tries again. */
static void on_accept_error(struct evconnlistener *acceptor, void *arg)
{
    (void)evconnlistener_disable(acceptor);
}

static void on_stop(evutil_socket_t fd, short what, void *arg)
{
    struct http_listener *l = arg;
    http_jobs_expire(l, UINT64_MAX);
    (void)event_base_loopbreak(l->base);
}

static void *run(void *arg)
{
    struct http_listener *l = arg;
    while (event_base_loop(l->base, EVLOOP_ONCE) == 0 && !event_base_got_break(l->base))
        http_lookups_next_round(l->lookups);
    return NULL;
}

/* A bound socket, or -1 with errno set. An IPv6 socket also takes IPv4, whatever the system's
 * default. */
static int bind_socket(const struct addrinfo *address, int backlog)
{
    int on = 1;
    int off = 0;
    int fd = socket(address->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return -1;
    (void)setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on));
    (void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
    if (address->ai_family == AF_INET6)
        (void)setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof(off));
    if (bind(fd, address->ai_addr, address->ai_addrlen) == 0 && listen(fd, backlog) == 0)
        return fd;
    int error = errno;
    (void)close(fd);
    errno = error;
    return -1;
}

/* Binds a name's first IPv4 address, or else its first. Returns NULL or a static error. */
static const char *listen_on(struct http_listener *l, const char *host)
{
    const struct addrinfo hints = {.ai_family = AF_UNSPEC, .ai_socktype = SOCK_STREAM};
    struct addrinfo *address = NULL;
    char port[8];
    (void)snprintf(port, sizeof(port), "%u", l->url->port);
    int r = getaddrinfo(host, port, &hints, &address);
    if (r != 0)
        return gai_strerror(r);
    const struct addrinfo *v4 = address;
    while (v4 != NULL && v4->ai_family != AF_INET)
        v4 = v4->ai_next;
    int fd = bind_socket(v4 != NULL ? v4 : address, (int)l->connections_max);
    int error = errno;
    freeaddrinfo(address);
    if (fd < 0)
        return strerror(error);
    l->acceptor = evconnlistener_new(l->base, NULL, NULL,
                                     LEV_OPT_CLOSE_ON_FREE | LEV_OPT_CLOSE_ON_EXEC, 0, fd);
    if (l->acceptor == NULL) {
        (void)close(fd);
        return strerror(ENOMEM);
    }
    evconnlistener_set_error_cb(l->acceptor, on_accept_error);
    return evhttp_bind_listener(l->http, l->acceptor) != NULL ? NULL : strerror(ENOMEM);
}

static const char *start(struct http_listener *l, struct node *node)
{
    const struct timeval second = {.tv_sec = 1};
    const char *host = l->url->host;
    l->base = event_base_new();
    if (l->base == NULL || l->stop_fd < 0)
        return strerror(EMFILE);
    l->http = evhttp_new(l->base);
    l->stop = event_new(l->base, l->stop_fd, EV_READ, on_stop, l);
    l->tick = event_new(l->base, -1, EV_PERSIST, on_tick, l);
    if (l->http == NULL || l->stop == NULL || l->tick == NULL || event_add(l->stop, NULL) < 0 ||
        event_add(l->tick, &second) < 0)
        return strerror(ENOMEM);
    if (l->site == &http_registry_site && !http_lookups_open(l, node))
        return strerror(EMFILE);
    evhttp_set_max_headers_size(l->http, HTTP_HEADER_BYTES_MAX);
    evhttp_set_max_body_size(l->http, (ev_ssize_t)l->site->body_bytes_max);
    evhttp_set_allowed_methods(l->http, EVHTTP_REQ_GET | EVHTTP_REQ_HEAD | EVHTTP_REQ_OPTIONS |
                                            EVHTTP_REQ_POST | EVHTTP_REQ_PUT | EVHTTP_REQ_DELETE);
    evhttp_set_timeout(l->http, HTTP_EXCHANGE_MS / 1000);
    evhttp_set_bevcb(l->http, http_connection_new, l);
    evhttp_set_gencb(l->http, http_route, l);
    /* As for Kafka listeners, a wildcard means both families, or IPv4 where IPv6 cannot be bound.
     */
    const char *why = listen_on(l, srv_is_wildcard(host) ? "::" : host);
    if (why != NULL && srv_is_wildcard(host))
        why = listen_on(l, "0.0.0.0");
    if (why != NULL)
        return why;
    l->running = srv_thread_start(l->site->name, run, l, &l->thread) == 0;
    return l->running ? NULL : "cannot start a thread";
}

/* The broker leaves an eighth of the descriptors in reserve. A site takes up to half of that. */
static size_t connections_max(const struct http_site *site)
{
    struct rlimit files = {0};
    (void)getrlimit(RLIMIT_NOFILE, &files);
    return MIN(site->connections_max, MAX(files.rlim_cur / 16, HTTP_CONNECTIONS_MAX));
}

char *http_listener_failure(const struct http_site *site, const struct srv_config *config,
                            const char *why)
{
    return kb_asprintf("cannot serve HTTP on %s: %s. Correct this, or change %s",
                       srv_config_text(config, site->key), why, site->key);
}

struct http_listener *http_listener_open(const struct http_site *site, const struct srv_url *url,
                                         const struct srv_config *config, struct node *node,
                                         SSL_CTX *context, const char *trust, char **ret_why)
{
    struct http_listener *l = kb_new(struct http_listener);
    json_object_seed(0); /* before a second thread uses jansson */
    l->site = site;
    l->url = url;
    l->connections_max = connections_max(site);
    l->config = config;
    l->limits = http_query_limits(config);
    l->visitor_key = node_visitor_key(node);
    l->serves_records = srv_config_bool(config, HTTP_RECORDS_KEY);
    l->changes.enabled = srv_config_bool(config, HTTP_CHANGES_KEY);
    l->changes.ids = json_array();
    l->stop_fd = eventfd(0, EFD_CLOEXEC);
    TAILQ_INIT(&l->spares);
    TAILQ_INIT(&l->connections);
    TAILQ_INIT(&l->jobs);
    (void)pthread_mutex_init(&l->lock, NULL);
    http_listener_publish(l, NODE_STARTING, NULL, false, json_array());
    KB_ASSERT(url->tls == (context != NULL));
    copy_stores(&l->stores, context, trust);
    copy_stores(&l->next_stores, context, trust);
    const char *why = start(l, node);
    if (why == NULL)
        return l;
    *ret_why = http_listener_failure(site, config, why);
    return http_listener_close(l);
}

struct http_listener *http_listener_close(struct http_listener *l)
{
    if (l == NULL)
        return NULL;
    if (l->running) {
        (void)eventfd_write(l->stop_fd, 1);
        (void)pthread_join(l->thread, NULL);
    }
    l->lookups = http_lookups_close(l->lookups);
    if (l->http != NULL)
        evhttp_free(l->http);
    http_connections_free(l);
    if (l->stop != NULL)
        event_free(l->stop);
    if (l->tick != NULL)
        event_free(l->tick);
    if (l->base != NULL) {
        (void)event_base_loop(l->base, EVLOOP_NONBLOCK); /* deferred callbacks hold references */
        event_base_free(l->base);
    }
    if (l->stop_fd >= 0)
        (void)close(l->stop_fd);
    release_stores(&l->stores);
    release_stores(&l->next_stores);
    json_decref(l->snapshot.peers);
    json_decref(l->changes.ids);
    (void)pthread_mutex_destroy(&l->lock);
    return kb_free(l);
}

void http_listener_publish(struct http_listener *l, enum node_state state, const char *out_of_sync,
                           bool refuses_stores, json_t *peers)
{
    /* The state thread never waits for this one. The next call makes up for a skipped one. */
    if (pthread_mutex_trylock(&l->lock) != 0) {
        json_decref(peers);
        return;
    }
    json_decref(l->snapshot.peers);
    l->snapshot = (struct http_snapshot){state, out_of_sync, refuses_stores, peers, cli_now_ms()};
    (void)pthread_mutex_unlock(&l->lock);
}

void http_listener_set_stores(struct http_listener *l, SSL_CTX *context, const char *trust)
{
    if (pthread_mutex_trylock(&l->lock) != 0)
        return;
    copy_stores(&l->next_stores, context, trust);
    (void)pthread_mutex_unlock(&l->lock);
}
