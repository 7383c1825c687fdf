/* Kafka listeners and their connections. */
#include <stdio.h>

#include "broker/node/base/image.h"
#include "broker/node/base/timeouts.h"
#include "broker/node/partition/partition.h"
#include "broker/node/peer/liveness.h"
#include "broker/node/peer/shared_port.h"
#include "broker/node/quorum/freshness.h"
#include "broker/node/request/address_limits.h"
#include "broker/node/request/kerberos.h"
#include "broker/node/request/quota.h"
#include "broker/node/request/readiness.h"
#include "broker/node/request/session_private.h"
#include "broker/node/request/usage.h"

enum {
    SEND_HIGH_BYTES = 1 << 20,
    SPARE_FRAME_BYTES = 16 << 10, /* a hello with 45 voters of the longest names */
    EXPIRE_MAX = 64,              /* idle connections closed in one go */
};

void node_client_touch(struct node_client *c)
{
    struct node_client_table *t = c->node->clients;
    c->active_ms = node_now(c->node);
    TAILQ_REMOVE(&t->clients, c, entries);
    TAILQ_INSERT_TAIL(&t->clients, c, entries);
}

void node_request_note_no_leader(struct node_request *rq)
{
    struct node *n = rq->node;
    struct node_client *c = rq->client;
    uint64_t index = meta_image_last_index(n->image);
    if (c == NULL || c->send_away || node_image_is(n, NODE_IMAGE_FOLLOWING))
        return;
    if (c->leaderless_ms == 0 || c->leaderless_index != index) {
        c->leaderless_ms = node_now(n);
        c->leaderless_index = index;
    } else if (node_now(n) >= c->leaderless_ms + node_silence_ms(n) ||
               node_just_lost_all_peers(n)) {
        c->send_away = true;
        kb_log_rate_warn(&n->clients->rate, node_now(n), "client",
                         "event=sent_away host=%s why=\"this broker's metadata may be stale and "
                         "names no leader, so the client must ask another broker\"",
                         c->host);
    }
}

uint64_t node_clients_accepted(const struct node *n)
{
    return n->clients != NULL ? n->clients->accepted : 0;
}

uint64_t node_request_connection(const struct node_request *rq)
{
    return rq->client != NULL ? rq->client->number : 0;
}

struct node_client_info node_request_client_info(const struct node_request *rq)
{
    const struct node_client *c = rq->client;
    if (c == NULL || c->software_name == NULL)
        return (struct node_client_info){"unknown", "unknown", c != NULL ? c->port : 0};
    return (struct node_client_info){c->software_name, c->software_version, c->port};
}

static void keep_text(char **to, struct kw_str text)
{
    enum { BYTES_MAX = 64 };
    (void)kb_free(*to);
    *to = kb_strndup(text.data, text.size < BYTES_MAX ? (size_t)text.size : BYTES_MAX);
}

void node_request_note_software(struct node_request *rq, struct kw_str name, struct kw_str version)
{
    if (rq->client == NULL)
        return;
    node_usage_leave(rq->client);
    keep_text(&rq->client->software_name, name);
    keep_text(&rq->client->software_version, version);
    node_client_set_class(rq->client, rq, kw_client_of_software(rq->client->software_name));
}

void node_client_set_user(struct node_client *c, const char *name, const char *roles)
{
    char *principal = kb_asprintf("User:%s", name);
    node_usage_leave(c);
    (void)kb_block_unref(c->principal);
    c->principal = node_principal_new(principal, roles);
    (void)kb_free(principal);
}

static void client_free(struct node_client *c);

/* The first frame on a shared port says whether a client or a broker has connected. Returns false
 * for an admitted client. Otherwise c is closing or freed. */
static bool hand_to_peer_layer(struct node_client *c, struct kb_block *frame)
{
    struct node *n = c->node;
    struct kb_conn *conn = c->conn;
    struct kb_view bytes = kb_view_of(frame->data, frame->size);
    c->may_be_broker = false;
    bool is_hello = node_shared_port_is_hello(bytes);
    if (!is_hello && c->spare == NULL)
        return false;
    if (is_hello && node_shared_port_admits(n, bytes, c->host)) {
        node_links_adopt(n, conn, c->host, frame);
        client_free(c);
    } else {
        c->closing = true;
        kb_conn_close(conn);
    }
    return true;
}

static void on_frame(struct kb_conn *conn, void *user, struct kb_block *frame)
{
    struct node_client *c = user;
    (void)conn;
    if (c->may_be_broker && hand_to_peer_layer(c, frame))
        return;
    node_client_touch(c);
    struct node_request *rq = node_request_new(c->node, frame, kb_view_of(frame->data, frame->size),
                                               c->visitor_host != NULL ? c->visitor_host : c->host,
                                               c->listener->config->name);
    rq->listener = c->listener;
    node_pressure_note_request(c, rq);
    if (c->principal != NULL)
        node_request_set_principal(rq, kb_block_ref(c->principal));
    if (rq->header.api_key != KW_API_METADATA && rq->header.api_key != KW_API_FIND_COORDINATOR)
        c->leaderless_ms = 0;
    if (c->class == KW_CLIENT_UNKNOWN && rq->header.api_key >= 0)
        node_client_set_class(c, rq,
                              kw_client_of_request(rq->header.api_key, rq->header.api_version));
    const char *refusal = c->session != NULL ? node_session_admit(c, rq) : NULL;
    node_usage_note_request(c, rq);
    if (refusal != NULL)
        node_pipeline_reject(c, rq, refusal);
    else
        node_pipeline_add(c, rq);
}

void node_close_watch_add(struct node_client *c, struct node_close_watch *w)
{
    KB_ASSERT(!w->registered);
    w->registered = true;
    LIST_INSERT_HEAD(&c->watches, w, entries);
}

void node_close_watch_remove(struct node_close_watch *w)
{
    if (w->registered)
        LIST_REMOVE(w, entries);
    w->registered = false;
}

static void client_free(struct node_client *c)
{
    node_pipeline_cancel(c);
    while (!LIST_EMPTY(&c->watches)) {
        struct node_close_watch *w = LIST_FIRST(&c->watches);
        node_close_watch_remove(w);
        w->fn(w);
    }
    node_session_close(c);
    node_quota_close(c);
    node_usage_leave(c);
    TAILQ_REMOVE(&c->node->clients->clients, c, entries);
    c->node->clients->admins -= c->listener->config->controller;
    node_admission_remove(c);
    if (c->spare != NULL && *c->spare == c)
        *c->spare = NULL;
    (void)kb_block_unref(c->principal);
    (void)kb_free(c->visitor_host);
    (void)kb_free(c->software_name);
    (void)kb_free(c->software_version);
    (void)kb_free(c);
}

static void report_bad_frame(const struct node_client *c, const struct kb_conn *conn)
{
    struct node *n = c->node;
    uint32_t size = 0;
    (void)kb_conn_partial_frame(conn, &size);
    const char *protocol = kb_foreign_protocol(size);
    n->counters.requests_rejected++;
    if (protocol != NULL) {
        kb_log_rate_warn(&n->clients->rate, node_now(n), "client",
                         "event=bad_frame host=%s listener=%s why=\"the client speaks %s, but this "
                         "port expects a Kafka client with security.protocol=%s\"",
                         c->host, c->listener->config->name, protocol,
                         node_protocol_name(c->listener->config->protocol));
        return;
    }
    if (c->session != NULL && (c->session->login != NULL || !node_session_has_user(c->session))) {
        node_session_log_failure(c, "A request before login exceeds 8 KiB, or a token exceeds "
                                    "sasl.server.max.receive.size");
        return;
    }
    kb_log_rate_warn(&n->clients->rate, node_now(n), "client",
                     "event=bad_frame host=%s why=\"size out of bounds\" size=%d", c->host,
                     (int32_t)size);
    if (size <= n->config.request_bytes_max)
        node_limit_hit(n, NODE_LIMIT_SINGLE_REQUEST_MEMORY, n->flow.requests.limit_bytes, c->host);
    else if (size <= INT32_MAX)
        node_limit_hit(n, NODE_LIMIT_REQUEST_SIZE, n->config.request_bytes_max, c->host);
}

static void on_close(struct kb_conn *conn, void *user, enum kb_close_reason reason)
{
    struct node_client *c = user;
    if (reason == KB_CLOSE_BAD_FRAME)
        report_bad_frame(c, conn);
    client_free(c);
}

static void on_drain(struct kb_conn *conn, void *user)
{
    (void)conn;
    node_pipeline_resume(user);
}

static const struct kb_conn_handler client_handler = {
    .on_frame = on_frame,
    .on_drain = on_drain,
    .on_close = on_close,
};

static bool on_full(void *arg, size_t conns_max, const char *peer_host)
{
    const struct node_listener *l = arg;
    return node_admission_displace(l->node, NODE_LIMIT_DESCRIPTORS, conns_max, peer_host);
}

/* Clients that fill the limits must not stop replication. */
static void take_spare(struct node_client *c)
{
    struct node_client_table *t = c->node->clients;
    size_t i = 0;
    while (i < NODE_SPARE_CONNECTIONS && t->spares[i] != NULL)
        i++;
    if (i == NODE_SPARE_CONNECTIONS) {
        i = t->next_spare++ % NODE_SPARE_CONNECTIONS;
        t->spares[i]->closing = true;
        kb_conn_close(t->spares[i]->conn);
    }
    c->spare = &t->spares[i];
    *c->spare = c;
    kb_conn_set_limits(c->conn, SPARE_FRAME_BYTES, NULL);
}

static struct node_client *client_new(struct node_listener *l, struct kb_conn *conn,
                                      const char *host)
{
    struct node_client_table *t = l->node->clients;
    struct node_client *c = kb_new(struct node_client);
    c->node = l->node;
    c->listener = l;
    c->conn = conn;
    TAILQ_INIT(&c->requests);
    c->number = ++t->accepted;
    (void)snprintf(c->host, sizeof(c->host), "%s", host);
    if (kb_conn_principal(conn) != NULL)
        node_client_set_user(c, kb_conn_principal(conn), NULL);
    c->active_ms = node_now(l->node);
    TAILQ_INSERT_TAIL(&t->clients, c, entries);
    t->admins += l->config->controller;
    kb_conn_set_handler(conn, &client_handler, c);
    return c;
}

static struct kb_conn_options conn_options(struct node *n,
                                           const struct node_listener_config *config)
{
    return (struct kb_conn_options){
        .frame_bytes_max = n->config.request_bytes_max,
        .send_high_bytes = SEND_HIGH_BYTES,
        .budget = &n->flow.requests,
        .flow = &n->flow,
        .on_full = on_full,
        .listener = config->name,
    };
}

void node_client_adopt(struct node_listener *l, struct kb_conn *conn, const char *host,
                       struct kb_block *frame)
{
    struct node_client *c = client_new(l, conn, host);
    const struct kb_conn_options options = conn_options(l->node, l->config);
    kb_conn_make_client(conn, &options);
    if (frame != NULL && node_session_open(c)) {
        on_frame(conn, c, frame);
        return;
    }
    c->closing = true;
    kb_conn_pause(conn);
    kb_conn_close(conn);
}

static void on_accept(struct kb_conn *conn, const char *peer_host, uint16_t peer_port, void *arg)
{
    struct node_listener *l = arg;
    struct node_client_table *t = l->node->clients;
    bool shared = l->config == node_shared_port_listener(l->node);
    bool admitted = !t->stopped && node_admission_check(l, peer_host);
    if (t->stopped || (!admitted && !shared)) {
        kb_conn_close(conn);
        return;
    }
    struct node_client *c = client_new(l, conn, peer_host);
    c->port = peer_port;
    c->may_be_broker = shared;
    if (!admitted) {
        take_spare(c);
        return;
    }
    node_admission_add(c);
    if (!node_session_open(c))
        kb_conn_close(conn);
}

/* connections.max.idle.ms. Who waits for an answer, or still reads one, is not idle. */
static void close_idle(struct node *n, uint64_t now_ms)
{
    struct node_client_table *t = n->clients;
    struct node_client *c = NULL;
    for (int i = 0; n->config.connections_idle_ms > 0 && i < EXPIRE_MAX; i++) {
        c = TAILQ_FIRST(&t->clients);
        if (c == NULL || now_ms < c->active_ms + n->config.connections_idle_ms)
            return;
        uint64_t queued = c->conn != NULL ? kb_conn_queued_bytes(c->conn) : 0;
        bool reads = queued > 0 && queued != c->queued_bytes;
        c->queued_bytes = queued;
        node_client_touch(c);
        if (c->requests_count == 0 && !reads && c->conn != NULL)
            kb_conn_close(c->conn);
    }
}

void node_clients_tick(struct node *n, uint64_t now_ms)
{
    if (n->clients == NULL)
        return;
    node_address_limits_refresh(n->clients->address_limits);
    close_idle(n, now_ms);
    node_pressure_tick(n);
    node_usage_tick(n->clients->usage, now_ms);
    node_logins_tick(n);
}

int node_clients_start(struct node *n, char **ret_reason)
{
    struct node_client_table *t = kb_new(struct node_client_table);
    t->node = n;
    TAILQ_INIT(&t->clients);
    n->clients = t;
    t->admission = node_admission_new();
    t->address_limits = node_address_limits_new(n);
    t->usage = node_usage_new(n);
    t->controller = (struct node_listener){.node = n, .config = n->controller_listener};
    t->listeners = kb_new_array(struct node_listener, n->config.listeners_count);
    for (size_t i = 0; i < n->config.listeners_count; i++) {
        const struct node_listener_config *config = &n->config.listeners[i];
        const struct kb_conn_options options = conn_options(n, config);
        if (config->controller)
            continue;
        struct node_listener *l = &t->listeners[t->listeners_count++];
        l->node = n;
        l->config = config;
        int r = kb_env_listen(n->env, config->host, config->port, &options, on_accept, l,
                              &l->listener);
        if (r < 0) {
            *ret_reason = kb_asprintf("cannot listen on %s:%u for %s: %s", config->host,
                                      config->port, config->name, kb_err_text(r));
            return r;
        }
        node_listener_bound(n, config, l->listener);
    }
    return 0;
}

void node_clients_stop(struct node *n)
{
    struct node_client_table *t = n->clients;
    struct node_client *c = NULL;
    t->stopped = true;
    for (size_t i = 0; i < t->listeners_count; i++)
        t->listeners[i].listener = kb_listener_close(t->listeners[i].listener);
    TAILQ_FOREACH(c, &t->clients, entries)
    {
        if (c->conn != NULL)
            kb_conn_close_after_send(c->conn);
    }
}

void node_clients_free(struct node *n)
{
    struct node_client_table *t = n->clients;
    struct node_client *c = NULL;
    if (t == NULL)
        return;
    while ((c = TAILQ_FIRST(&t->clients)) != NULL)
        client_free(c);
    node_requests_cancel(n);
    (void)node_usage_free(t->usage);
    (void)node_address_limits_free(t->address_limits);
    (void)node_admission_free(t->admission);
    KB_ASSERT(t->forwards.count == 0);
    (void)node_kerberos_free(t->kerberos);
    node_quotas_free(n);
    for (size_t i = 0; i < t->listeners_count; i++)
        (void)kb_listener_close(t->listeners[i].listener);
    (void)kb_free(t->listeners);
    kb_buf_release(&t->errors);
    n->clients = kb_free(t);
}
