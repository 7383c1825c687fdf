/* A probe is a hello addressed to no node. Every release refuses it with its own hello, which names
 * its node id, incarnation and cluster, and keeps no state for it. */
#include "broker/node/peer/discovery.h"

#include <stdio.h>

#include "broker/node/peer/frame.h"
#include "broker/node/peer/hello.h"
#include "broker/node/peer/private.h"

enum {
    PROBE_TIMEOUT_MS = 2000,
    PROBE_RETRY_MS = 200,
    PROBE_RETRY_CONNECTED_MS = 1000,
    PROBE_BYTES_MAX = 1 << 20,
    REPORT_AFTER_MS = 3000, /* nodes that start together need no warning */
    REFUSAL_KEPT_MS = 5000, /* outlasts the next probe */
    REPORT_EVERY_MS = 30000,
};

struct probe {
    struct node_discovery *discovery;
    struct node_voter_config *address; /* in node.config */
    struct kb_uuid directory;          /* of the node that responded */
    struct kb_conn *conn;
    uint64_t due_ms; /* with conn: its timeout; without: the next attempt */
    char refusal[NODE_HELLO_REFUSAL_SIZE];
    uint64_t refused_until_ms;
    struct kb_log_rate unreachable_rate;
    struct kb_log_rate refused_rate;
};

struct node_discovery {
    struct node *node;
    void (*resolved)(struct node *);
    bool connected;
    struct probe probes[NODE_VOTERS_MAX];
    size_t count;
};

bool node_discovery_complete(const struct node *n)
{
    return node_configured_voter(n, -1) == NULL;
}

const char *node_discovery_refusal(struct node *n, size_t index)
{
    const struct probe *p = n->network->discovery != NULL ? &n->network->discovery->probes[index]
                                                          : NULL;
    return p != NULL && node_now(n) < p->refused_until_ms ? p->refusal : NULL;
}

void node_discovery_connect(struct node *n)
{
    if (n->network->discovery == NULL)
        return;
    n->network->discovery->connected = true;
    for (size_t i = 0; i < n->config.voters_count; i++) {
        const struct node_voter_config *v = &n->config.voters[i];
        node_peer_add_voter(n, v->id, v->host, v->port);
    }
}

void node_discovery_hello(struct node *n, const Kvorum__PeerHello *h)
{
    if (n->network->discovery == NULL || h->cluster_id == NULL)
        return;
    /* The first release sends only its configured list. */
    Kvorum__PeerVoter **voters = h->n_known_voters > 0 ? h->known_voters : h->voters;
    size_t count = h->n_known_voters > 0 ? h->n_known_voters : h->n_voters;
    for (size_t i = 0; i < count && i < NODE_HELLO_KNOWN_MAX; i++)
        node_peer_add_voter(n, voters[i]->node_id, voters[i]->host, (uint16_t)voters[i]->port);
}

/* The listed address is known to reach this node, unlike the host name that is advertised by
 * default. A list of one is exempt: it is usually "localhost". */
static void advertise(struct node *n, const struct node_voter_config *own)
{
    for (size_t i = 0; i < n->config.listeners_count && n->config.voters_count > 1; i++) {
        struct node_listener_config *l = &n->config.listeners[i];
        if (!l->controller)
            continue;
        (void)kb_free(l->advertised_host);
        l->advertised_host = kb_strdup(own->host);
        l->advertised_port = own->port;
        l->advertises_default = false;
    }
}

static bool id_is_taken(const struct probe *p, const Kvorum__PeerHello *h)
{
    for (size_t i = 0; i < p->discovery->count; i++) {
        const struct probe *other = &p->discovery->probes[i];
        if (other != p && other->address->id == h->node_id &&
            memcmp(other->directory.bytes, h->directory_id.data, h->directory_id.len) != 0)
            return true;
    }
    return false;
}

static void report_refused(struct probe *p, const char *why)
{
    uint64_t suppressed = 0;
    (void)snprintf(p->refusal, sizeof(p->refusal), "%s", why);
    p->refused_until_ms = node_now(p->discovery->node) + REFUSAL_KEPT_MS;
    if (kb_log_rate_allow(&p->refused_rate, node_now(p->discovery->node), REPORT_EVERY_MS,
                          &suppressed))
        kb_log_warn(
            "link",
            "event=bootstrap_server_refused address=%s:%u why=\"%s\" hint=\"each address in "
            "controller.quorum.bootstrap.servers must be the controller listener of a node "
            "of this cluster, with a node.id of its own\"",
            p->address->host, p->address->port, why);
}

static void take_hello(struct probe *p, const Kvorum__PeerHello *h)
{
    struct node_discovery *d = p->discovery;
    struct node *n = d->node;
    char text[NODE_HELLO_REFUSAL_SIZE];
    bool self = h->node_id == n->config.node_id && h->incarnation == n->process_id;
    const char *why = self ? NULL : node_hello_refusal(n, h, text);
    if (why == NULL)
        why = node_hello_impostor(n, p->conn, h, text);
    if (why == NULL && !self && id_is_taken(p, h))
        why = "another listed node has the same node id";
    if (why != NULL) {
        report_refused(p, why);
        return;
    }
    if (p->address->id != h->node_id)
        kb_log_info("link", "event=bootstrap_server address=%s:%u node=%d", p->address->host,
                    p->address->port, h->node_id);
    p->address->id = h->node_id;
    if (self)
        advertise(n, p->address);
    else
        memcpy(p->directory.bytes, h->directory_id.data, sizeof(p->directory.bytes));
    if (d->connected || h->cluster_id != NULL || node_discovery_complete(n))
        node_discovery_connect(n);
    if (node_discovery_complete(n))
        d->resolved(n);
}

/* Before links exist, known nodes are asked again: they may have joined a cluster meanwhile. */
static bool is_wanted(const struct probe *p)
{
    const struct node *n = p->discovery->node;
    return !n->network->links_stopped &&
           (p->address->id < 0 ||
            (!p->discovery->connected && p->address->id != n->config.node_id));
}

static void on_open(struct kb_conn *conn, void *user)
{
    struct probe *p = user;
    struct node_hello h;
    struct kb_chain chain = {0};
    node_hello_fill(p->discovery->node, NODE_CONTROL, &h);
    h.body.incarnation = p->discovery->node->process_id;
    h.body.has_to_node_id = 1;
    h.body.to_node_id = NODE_HELLO_PROBE;
    node_frame_write(&chain, &h.message, NULL);
    kb_conn_send(conn, &chain);
}

static void on_frame(struct kb_conn *conn, void *user, struct kb_block *frame)
{
    struct probe *p = user;
    struct kb_arena arena;
    Kvorum__PeerMessage *m = NULL;
    struct kb_view payload = {0};
    kb_arena_init(&arena, PROBE_BYTES_MAX);
    int r = node_frame_read(kb_view_of(frame->data, frame->size), &arena, &m, &payload);
    if (r < 0 || m->body_case != KVORUM__PEER_MESSAGE__BODY_HELLO)
        report_refused(p, "it does not speak the peer protocol");
    else if (is_wanted(p))
        take_hello(p, m->hello);
    kb_arena_release(&arena);
    kb_conn_close(conn);
}

static void on_close(struct kb_conn *conn, void *user, enum kb_close_reason reason)
{
    struct probe *p = user;
    struct node *n = p->discovery->node;
    uint64_t now_ms = node_now(n);
    uint64_t suppressed = 0;
    p->conn = NULL;
    p->due_ms = now_ms + (p->discovery->connected ? PROBE_RETRY_CONNECTED_MS : PROBE_RETRY_MS);
    if (p->address->id < 0 && !p->discovery->connected &&
        now_ms - n->started_ms >= REPORT_AFTER_MS &&
        kb_log_rate_allow(&p->unreachable_rate, now_ms, REPORT_EVERY_MS, &suppressed))
        kb_log_warn("link",
                    "event=bootstrap_waiting address=%s:%u closed=%s why=\"a new cluster forms "
                    "when every node in controller.quorum.bootstrap.servers has responded\"",
                    p->address->host, p->address->port, kb_close_reason_name(reason));
}

void node_discovery_tick(struct node *n, uint64_t now_ms)
{
    static const struct kb_conn_handler handler = {
        .on_open = on_open, .on_frame = on_frame, .on_close = on_close};
    const struct kb_conn_options options = {.frame_bytes_max = PROBE_BYTES_MAX,
                                            .send_high_bytes = PROBE_BYTES_MAX,
                                            .control = true,
                                            .listener = n->controller_listener->name};
    for (size_t i = 0; n->network->discovery != NULL && i < n->network->discovery->count; i++) {
        struct probe *p = &n->network->discovery->probes[i];
        if (now_ms < p->due_ms)
            continue;
        p->due_ms = now_ms + PROBE_TIMEOUT_MS;
        if (p->conn != NULL)
            kb_conn_close(p->conn);
        else if (is_wanted(p))
            p->conn = kb_env_connect(n->env, p->address->host, p->address->port,
                                     PROBE_TIMEOUT_MS / 2, &options, &handler, p);
    }
}

void node_discovery_start(struct node *n, void (*resolved)(struct node *))
{
    const struct node_listener_config *own = n->controller_listener;
    if (node_discovery_complete(n))
        return;
    KB_ASSERT(n->config.voters_count <= NODE_VOTERS_MAX);
    struct node_discovery *d = kb_new(struct node_discovery);
    *d = (struct node_discovery){.node = n, .resolved = resolved, .count = n->config.voters_count};
    n->network->discovery = d;
    for (size_t i = 0; i < d->count; i++) {
        struct node_voter_config *v = &n->config.voters[i];
        d->probes[i] = (struct probe){.discovery = d, .address = v};
        /* Behind NAT a node may be unable to reach its own address. */
        if (v->port == own->advertised_port && strcmp(v->host, own->advertised_host) == 0)
            v->id = n->config.node_id;
    }
    node_discovery_tick(n, node_now(n));
}

void node_discovery_stop(struct node *n)
{
    for (size_t i = 0; n->network->discovery != NULL && i < n->network->discovery->count; i++) {
        if (n->network->discovery->probes[i].conn != NULL)
            kb_conn_close(n->network->discovery->probes[i].conn);
    }
}

void node_discovery_free(struct node *n)
{
    n->network->discovery = kb_free(n->network->discovery);
}

bool node_discovery_enabled(const struct node *n)
{
    return n->network->discovery != NULL;
}
