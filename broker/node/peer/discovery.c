#include "broker/node/peer/discovery.h"

#include <stdio.h>

#include "broker/node/peer/hello.h"
#include "broker/node/peer/private.h"
#include "broker/node/peer/probe.h"
#include "broker/node/peer/route.h"
#include "broker/node/peer/service_name.h"

enum {
    PROBE_RETRY_MS = 200,
    PROBE_RETRY_CONNECTED_MS = 1000,
    REFUSAL_KEPT_MS = 5000, /* outlasts the next probe */
    REPORT_EVERY_MS = 30000,
};

struct probe {
    struct node_discovery *discovery;
    struct node_voter_config *address; /* in node.config */
    struct kb_uuid directory;          /* of the node that responded */
    struct node_probe probe;
    uint64_t due_ms;     /* of the next attempt */
    const char *silence; /* why the last one got no response, or NULL */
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
    struct node_service_name *name; /* NULL unless count is 1 */
};

bool node_discovery_complete(const struct node *n)
{
    const struct node_discovery *d = n->network->discovery;
    if (d != NULL && d->name != NULL && n->config.voters[0].id == n->config.node_id)
        return node_service_name_allows_bootstrap(d->name);
    return node_configured_voter(n, -1) == NULL;
}

bool node_discovery_lists_self(const struct node *n)
{
    const struct node_discovery *d = n->network->discovery;
    return node_configured_voter(n, n->config.node_id) != NULL ||
           (d != NULL && d->name != NULL && node_service_name_includes_self(d->name));
}

static bool has_several_addresses(const struct node_discovery *d)
{
    return d->name != NULL && node_service_name_has_several(d->name);
}

const char *node_discovery_obstacle(const struct node *n, size_t index)
{
    const struct node_discovery *d = n->network->discovery;
    if (d == NULL)
        return NULL;
    return has_several_addresses(d) ? node_service_name_obstacle(d->name)
                                    : d->probes[index].silence;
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

static void take_hello(struct probe *p, const Kvorum__PeerHello *h, bool self)
{
    struct node_discovery *d = p->discovery;
    struct node *n = d->node;
    if (!self && id_is_taken(p, h)) {
        report_refused(p, "another listed node has the same node id");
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
    return !n->network->links_stopped && !has_several_addresses(p->discovery) &&
           (p->address->id < 0 ||
            (!p->discovery->connected && p->address->id != n->config.node_id));
}

static void report_waiting(struct probe *p, enum kb_close_reason reason)
{
    struct node *n = p->discovery->node;
    uint64_t now_ms = node_now(n);
    uint64_t suppressed = 0;
    p->silence = node_close_reason_text(reason);
    if (p->address->id < 0 && !p->discovery->connected &&
        now_ms - n->started_ms >= NODE_UNREACHABLE_MS &&
        kb_log_rate_allow(&p->unreachable_rate, now_ms, REPORT_EVERY_MS, &suppressed))
        kb_log_warn("link",
                    "event=bootstrap_waiting address=%s:%u closed=%s why=\"%s; a new cluster forms "
                    "when every node in controller.quorum.bootstrap.servers has responded\"",
                    p->address->host, p->address->port, kb_close_reason_name(reason), p->silence);
}

static void on_probed(void *arg, const struct node_probe_result *r)
{
    struct probe *p = arg;
    p->silence = NULL;
    if (!is_wanted(p))
        return;
    if (r->refusal != NULL)
        report_refused(p, r->refusal);
    else if (r->hello != NULL)
        take_hello(p, r->hello, r->self);
    else
        report_waiting(p, r->reason);
    p->due_ms = node_now(p->discovery->node) +
                (p->discovery->connected ? PROBE_RETRY_CONNECTED_MS : PROBE_RETRY_MS);
}

void node_discovery_tick(struct node *n, uint64_t now_ms)
{
    struct node_discovery *d = n->network->discovery;
    if (d == NULL)
        return;
    node_service_name_tick(d->name, now_ms);
    for (size_t i = 0; i < d->count; i++) {
        struct probe *p = &d->probes[i];
        if (!node_probe_tick(&p->probe, now_ms) && now_ms >= p->due_ms && is_wanted(p))
            node_probe_start(&p->probe, n, p->address->host, p->address->port, on_probed, p);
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
    if (d->count == 1)
        d->name = node_service_name_new(n, resolved);
    node_discovery_tick(n, node_now(n));
}

void node_discovery_stop(struct node *n)
{
    struct node_discovery *d = n->network->discovery;
    if (d == NULL)
        return;
    node_service_name_stop(d->name);
    for (size_t i = 0; i < d->count; i++)
        node_probe_stop(&d->probes[i].probe);
}

void node_discovery_free(struct node *n)
{
    if (n->network->discovery != NULL)
        (void)node_service_name_free(n->network->discovery->name);
    n->network->discovery = kb_free(n->network->discovery);
}

bool node_discovery_enabled(const struct node *n)
{
    return n->network->discovery != NULL;
}
