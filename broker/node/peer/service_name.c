/* Two empty nodes must not both bootstrap. A node first claims the name, by putting its id into the
 * voter list that its hellos carry, and bootstraps only if a later round of probes meets no other
 * claim. Of two nodes that claim, at least one sees the other, and the higher id withdraws. */
#include "broker/node/peer/service_name.h"

#include <stdio.h>

#include "broker/node/peer/private.h"
#include "broker/node/peer/probe.h"
#include "broker/node/peer/route.h"

enum {
    ADDRESSES_MAX = 8,
    ROUND_MS = 200,
    ROUND_WITH_CLUSTER_MS = 1000,
    LOG_EVERY_MS = 30000,
};

enum finding {
    FOUND_NOTHING, /* no process, or one that never bootstraps before this one */
    FOUND_SELF,
    FOUND_SILENCE,
    FOUND_RIVAL,  /* a claim of a higher id: it withdraws, or has bootstrapped already */
    FOUND_SENIOR, /* a cluster, a node that comes first, or one that this node refuses */
};

struct address {
    struct node_service_name *name;
    char host[64];
    struct node_probe probe;
    enum finding finding;
    char why[256]; /* of the last three findings */
};

struct node_service_name {
    struct node *node;
    struct node_voter_config *server; /* in node.config */
    void (*may_bootstrap)(struct node *);
    bool advertised; /* this node advertises the name as its own */
    bool several;
    bool includes_self;
    bool allows_bootstrap;
    /* A round: the lookup, then the probes. */
    uint64_t due_ms;
    struct kb_lookup *lookup;
    bool claimed; /* before the round began */
    struct address addresses[ADDRESSES_MAX];
    size_t count; /* 0 between rounds */
    char obstacle[384];
    struct kb_log_rate rate;
};

static bool has_cluster(const struct node *n)
{
    return n->network->handler->quorum(n).has_cluster;
}

/* The registered address stays the first choice, because certificates are issued for it. */
static void link_to_member(struct address *a, int32_t id)
{
    struct node *n = a->name->node;
    node_peer_add_voter(n, id, a->host, a->name->server->port);
    struct node_peer *p = node_peer_find(n, id);
    if (p != NULL && p->host != NULL && node_peer_link(p, NODE_CONTROL) == NULL &&
        strcmp(p->host, a->host) != 0) {
        (void)kb_free(p->fallback_host);
        p->fallback_host = kb_strdup(a->host);
    }
}

static enum finding classify(const struct node *n, const Kvorum__PeerHello *h)
{
    if (h->cluster_id != NULL || h->founded)
        return FOUND_SENIOR;
    if (!h->voter)
        return FOUND_NOTHING;
    if (h->node_id < n->config.node_id || h->n_voters != 1)
        return FOUND_SENIOR;
    return h->voters[0]->node_id == h->node_id ? FOUND_RIVAL : FOUND_NOTHING;
}

static void on_probed(void *arg, const struct node_probe_result *r)
{
    struct address *a = arg;
    if (r->self) {
        a->finding = FOUND_SELF;
        a->name->includes_self = true;
    } else if (r->refusal != NULL) {
        a->finding = FOUND_SENIOR;
        (void)snprintf(a->why, sizeof(a->why), "%s", r->refusal);
    } else if (r->hello == NULL) {
        a->finding = r->reason == KB_CLOSE_REFUSED ? FOUND_NOTHING : FOUND_SILENCE;
        (void)snprintf(a->why, sizeof(a->why), "%s", node_close_reason_text(r->reason));
    } else {
        a->finding = classify(a->name->node, r->hello);
        (void)snprintf(a->why, sizeof(a->why), "node %d %s", r->hello->node_id,
                       r->hello->cluster_id != NULL ? "has a cluster"
                                                    : "will bootstrap the cluster");
        if (r->hello->cluster_id != NULL)
            link_to_member(a, r->hello->node_id);
    }
}

/* A name often has addresses of a family that the network does not route. */
static bool is_of_own_family(const struct node_service_name *s, const struct address *a)
{
    for (size_t i = 0; i < s->count; i++) {
        const struct address *own = &s->addresses[i];
        if (own->finding == FOUND_SELF &&
            (strchr(own->host, ':') == NULL) == (strchr(a->host, ':') == NULL))
            return true;
    }
    return false;
}

/* The address that weighs most against a bootstrap, or NULL. */
static const struct address *find_obstacle(const struct node_service_name *s)
{
    const struct address *worst = NULL;
    for (size_t i = 0; i < s->count; i++) {
        const struct address *a = &s->addresses[i];
        bool counts = a->finding > FOUND_SILENCE ||
                      (a->finding == FOUND_SILENCE && is_of_own_family(s, a));
        if (counts && (worst == NULL || a->finding > worst->finding))
            worst = a;
    }
    return worst;
}

static void allow_bootstrap(struct node_service_name *s)
{
    const struct node_listener_config *own = s->node->controller_listener;
    if (s->several && !own->advertises_default) { /* the log needs the address of this node alone */
        (void)kb_free(s->server->host);
        s->server->host = kb_strdup(own->advertised_host);
        s->server->port = own->advertised_port;
    }
    s->allows_bootstrap = true;
    s->may_bootstrap(s->node);
}

static void finish_round(struct node_service_name *s, uint64_t now_ms)
{
    struct node *n = s->node;
    const struct address *obstacle = find_obstacle(s);
    bool candidate = !n->config.observer && (s->includes_self || s->advertised);
    uint64_t suppressed = 0;
    s->count = 0;
    s->obstacle[0] = '\0';
    if (has_cluster(n))
        return;
    if (obstacle != NULL)
        (void)snprintf(s->obstacle, sizeof(s->obstacle), "at %s, %s", obstacle->host,
                       obstacle->why);
    else if (!candidate)
        (void)snprintf(s->obstacle, sizeof(s->obstacle), "none of its addresses has a cluster yet");
    bool claims = candidate && (obstacle == NULL || obstacle->finding == FOUND_RIVAL);
    s->server->id = claims ? n->config.node_id : -1;
    if (claims && obstacle == NULL && s->claimed)
        allow_bootstrap(s);
    else if (s->obstacle[0] != '\0' && now_ms >= n->started_ms + NODE_UNREACHABLE_MS &&
             kb_log_rate_allow(&s->rate, now_ms, LOG_EVERY_MS, &suppressed))
        kb_log_warn("link", "event=bootstrap_waiting address=%s:%u why=\"%s\"", s->server->host,
                    s->server->port, s->obstacle);
}

static void on_resolved(void *arg, const char *const *hosts, size_t count)
{
    struct node_service_name *s = arg;
    s->lookup = NULL;
    if (count > 1 && !s->several) {
        s->several = true;
        s->server->id = -1; /* the id belonged to whichever node responded first */
        s->claimed = false;
    }
    if (!s->several) {
        if (s->claimed && !has_cluster(s->node))
            allow_bootstrap(s);
        return;
    }
    s->count = count < ADDRESSES_MAX ? count : ADDRESSES_MAX;
    for (size_t i = 0; i < s->count; i++) {
        struct address *a = &s->addresses[i];
        a->name = s;
        (void)snprintf(a->host, sizeof(a->host), "%s", hosts[i]);
        node_probe_start(&a->probe, s->node, a->host, s->server->port, on_probed, a);
    }
}

void node_service_name_tick(struct node_service_name *s, uint64_t now_ms)
{
    bool probing = false;
    if (s == NULL || s->lookup != NULL || s->allows_bootstrap || node_links_stopped(s->node))
        return;
    struct node *n = s->node;
    for (size_t i = 0; i < s->count; i++)
        probing = node_probe_tick(&s->addresses[i].probe, now_ms) || probing;
    if (probing)
        return;
    if (s->count > 0) {
        finish_round(s, now_ms);
        return;
    }
    bool claimed = s->server->id == n->config.node_id;
    if ((now_ms < s->due_ms && claimed == s->claimed) ||
        n->network->handler->quorum(n).leader_id >= 0)
        return;
    s->due_ms = now_ms + (has_cluster(n) ? ROUND_WITH_CLUSTER_MS : ROUND_MS);
    s->claimed = claimed;
    s->lookup = kb_env_lookup(n->env, s->server->host, on_resolved, s);
}

struct node_service_name *node_service_name_new(struct node *n,
                                                void (*may_bootstrap)(struct node *))
{
    KB_ASSERT(n->config.voters_count == 1);
    struct node_service_name *s = kb_new(struct node_service_name);
    s->node = n;
    s->server = &n->config.voters[0];
    s->may_bootstrap = may_bootstrap;
    s->advertised = s->server->id == n->config.node_id;
    return s;
}

void node_service_name_stop(struct node_service_name *s)
{
    if (s == NULL)
        return;
    s->lookup = kb_lookup_cancel(s->lookup);
    for (size_t i = 0; i < s->count; i++)
        node_probe_stop(&s->addresses[i].probe);
}

struct node_service_name *node_service_name_free(struct node_service_name *s)
{
    if (s != NULL)
        (void)kb_lookup_cancel(s->lookup);
    return kb_free(s);
}

bool node_service_name_has_several(const struct node_service_name *s)
{
    return s->several;
}

bool node_service_name_includes_self(const struct node_service_name *s)
{
    return s->includes_self;
}

bool node_service_name_allows_bootstrap(const struct node_service_name *s)
{
    return s->allows_bootstrap;
}

const char *node_service_name_obstacle(const struct node_service_name *s)
{
    return s->obstacle[0] != '\0' ? s->obstacle : NULL;
}
