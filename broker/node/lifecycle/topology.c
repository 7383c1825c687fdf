#include "broker/node/lifecycle/topology.h"

#include "broker/node/base/notices.h"
#include "broker/node/lifecycle/lifecycle.h"
#include "broker/node/partition/partition.h"
#include "broker/node/peer/discovery.h"
#include "broker/node/peer/hello.h"
#include "broker/node/peer/route.h"
#include "broker/node/peer/shared_port.h"
#include "broker/node/quorum/freshness.h"
#include "broker/node/quorum/quorum.h"

enum { CHECK_EVERY_MS = 100, BROKERS_NAMED = 3 };

struct node_topology {
    struct node *node;
    uint64_t due_ms;
    /* Since when this node reaches a voter while no node reaches it; 0 = not so. */
    uint64_t undialled_since_ms;
};

struct node_topology *node_topology_new(struct node *n)
{
    struct node_topology *t = kb_new(struct node_topology);
    t->node = n;
    return t;
}

struct node_topology *node_topology_free(struct node_topology *t)
{
    return kb_free(t);
}

/* Sets and logs the notice of this event, or clears it if text is empty. Releases text. */
static void report(struct node *n, const char *event, enum node_notice_severity severity,
                   struct kb_buf *text)
{
    if (text->size == 0)
        (void)node_notice_clear(n, event);
    else if (node_notice_set(n, event, severity, "%s", (const char *)text->data))
        kb_log_warn("node", "event=%s node=%d why=\"%s\"", event, n->config.node_id,
                    (const char *)text->data);
    kb_buf_release(text);
}

static bool follows(const struct node *n, int32_t leader_id)
{
    for (const struct node_partition *p = node_partition_first(n); p != NULL;
         p = node_partition_next(p)) {
        const struct meta_partition *m = node_partition_metadata(p);
        if (node_partition_status(p).assigned && m != NULL && m->leader == leader_id)
            return true;
    }
    return false;
}

static bool is_live_broker(const struct meta_broker *b)
{
    return !b->fenced && !b->stopping && !b->controller_only;
}

/* route.c logs these failures. Without the controller, a broker that seems live may be down. */
static void check_replication_links(struct node *n)
{
    struct kb_buf text = {0};
    size_t count = 0;
    bool stalls = false;
    bool only_logins = true; /* whose failures name their own remedy */
    bool applies = !n->config.controller_only && node_image_is(n, NODE_IMAGE_LEASED);
    for (size_t i = 0; applies && i < meta_image_brokers_count(n->image); i++) {
        const struct meta_broker *b = meta_image_broker_at(n->image, i);
        const struct node_peer *p = is_live_broker(b) ? node_peer_find(n, b->id) : NULL;
        const char *failure = p != NULL ? node_route_failure(p, NODE_DATA) : NULL;
        if (failure == NULL)
            continue;
        stalls = stalls || follows(n, b->id);
        only_logins = only_logins && strstr(failure, "SASL login") != NULL;
        if (count++ < BROKERS_NAMED)
            kb_buf_printf(&text, "%snode %d (%s)", count > 1 ? ", " : "", b->id, failure);
    }
    if (count > BROKERS_NAMED)
        kb_buf_printf(&text, " and %zu more", count - BROKERS_NAMED);
    if (count == 0)
        (void)node_notice_clear(n, "peer_unreachable");
    else
        (void)node_notice_set(
            n, "peer_unreachable", stalls ? NODE_NOTICE_PROBLEM : NODE_NOTICE_WARNING,
            "it cannot replicate from %s.%s", (const char *)text.data,
            only_logins ? ""
                        : " Check advertised.listeners there, and the network between the nodes.");
    kb_buf_release(&text);
}

/* Other listeners may share an address on purpose, such as that of a load balancer. */
static void check_shared_address(struct node *n)
{
    const struct node_listener_config *own = node_inter_broker_listener(n);
    struct kb_buf text = {0};
    bool applies = own != NULL && !n->config.controller_only && !n->fenced;
    for (size_t i = 0; applies && i < meta_image_brokers_count(n->image); i++) {
        const struct meta_broker *b = meta_image_broker_at(n->image, i);
        for (size_t k = 0;
             b->id != n->config.node_id && is_live_broker(b) && k < b->endpoints_count; k++) {
            const struct meta_endpoint *e = &b->endpoints[k];
            if (text.size == 0 && e->port == own->advertised_port &&
                strcasecmp(e->host, own->advertised_host) == 0)
                kb_buf_printf(&text,
                              "listener %s advertises %s:%u, and so does node %d. Give each broker "
                              "its own address in advertised.listeners.",
                              own->name, e->host, e->port, b->id);
        }
    }
    report(n, "address_shared", NODE_NOTICE_WARNING, &text);
}

/* Between the two steps of a replacement a node has no vote, and the controller gives it back. */
static bool has_retired_directory(const struct node *n, int32_t id)
{
    const struct meta_voter *retired = NULL;
    size_t count = meta_image_retired(n->image, &retired);
    for (size_t i = 0; i < count; i++) {
        if (retired[i].id == id)
            return true;
    }
    return false;
}

void node_topology_check_replacements(struct node *n)
{
    static const char key[] = "voter_replacement";
    for (size_t i = 0; i < meta_image_brokers_count(n->image); i++) {
        int32_t id = meta_image_broker_at(n->image, i)->id;
        if (meta_image_is_voter(n->image, id) || !has_retired_directory(n, id))
            continue;
        (void)node_notice_set(
            n, key, NODE_NOTICE_PROBLEM,
            "voter %d has a new data directory, and has no vote until it runs and has caught up.",
            id);
        return;
    }
    (void)node_notice_clear(n, key);
}

/* Bootstrap servers need not be voters, but a controller that lists itself is meant to be one. */
static bool is_meant_to_vote(const struct node *n, int32_t id)
{
    if (!node_discovery_enabled(n))
        return node_configured_voter(n, id) != NULL;
    return id == n->config.node_id && !n->config.observer && node_discovery_lists_self(n);
}

/* Whether the config may name more voters than the quorum has. A list that is no longer than the
 * quorum only names different voters, as during a replacement, which needs no notice. */
static bool lists_more_voters(const struct node *n)
{
    const struct meta_voter *voters = NULL;
    return node_discovery_enabled(n) ||
           n->config.voters_count > meta_image_voters(n->image, &voters);
}

static void check_listed_voters(struct node *n)
{
    struct kb_buf ids = {0};
    struct kb_buf text = {0};
    const bool applies = n->state == NODE_RUNNING && lists_more_voters(n);
    for (size_t i = 0; applies && i < meta_image_brokers_count(n->image); i++) {
        int32_t id = meta_image_broker_at(n->image, i)->id;
        if (is_meant_to_vote(n, id) && !meta_image_is_voter(n->image, id) &&
            !has_retired_directory(n, id))
            kb_buf_printf(&ids, "%s %d", ids.size == 0 ? "kvorum quorum add" : "", id);
    }
    if (ids.size > 0)
        kb_buf_printf(&text,
                      "controller.quorum.%s names nodes that do not vote, because the list adds no "
                      "voter to an existing cluster. "
                      "To give them a vote: %s",
                      node_discovery_enabled(n) ? "bootstrap.servers" : "voters",
                      (const char *)ids.data);
    kb_buf_release(&ids);
    report(n, "listed_without_vote", NODE_NOTICE_WARNING, &text);
}

/* Voters connect to each other in both directions. */
static bool is_undialled(struct node *n)
{
    size_t cursor = 0;
    const struct node_peer *p = NULL;
    bool reaches = false;
    while ((p = node_peer_next(n, &cursor)) != NULL) {
        const struct node_link *own = p->dialled[NODE_CONTROL];
        if (p->accepted[NODE_CONTROL] != NULL || p->accepted[NODE_DATA] != NULL)
            return false;
        reaches = reaches || (own != NULL && own->state == NODE_LINK_OPEN);
    }
    return reaches;
}

/* The two addresses may differ on purpose, behind a NAT, so only the silence shows a mistake. */
static void check_own_address(struct node_topology *t, uint64_t now_ms)
{
    struct node *n = t->node;
    const struct node_listener_config *l = n->controller_listener;
    struct kb_buf text = {0};
    bool votes = meta_image_is_voter(n->image, n->config.node_id) ||
                 node_configured_voter(n, n->config.node_id) != NULL;
    if (!votes || !is_undialled(n))
        t->undialled_since_ms = 0;
    else if (t->undialled_since_ms == 0)
        t->undialled_since_ms = now_ms;
    if (t->undialled_since_ms != 0 && now_ms >= t->undialled_since_ms + NODE_UNREACHABLE_MS)
        kb_buf_printf(
            &text,
            "no other node connects to it. It listens on %s:%u and advertises %s:%u. If it has "
            "moved, change its own entry in "
            "controller.quorum.voters, or its %s entry in advertised.listeners, and restart it.",
            l->host, l->port, l->advertised_host, l->advertised_port, l->name);
    report(n, "address_unreachable",
           node_quorum_leader_id(n) < 0 ? NODE_NOTICE_PROBLEM : NODE_NOTICE_WARNING, &text);
}

void node_topology_tick(struct node_topology *t, uint64_t now_ms)
{
    if (now_ms < t->due_ms || t->node->state == NODE_STOPPING)
        return;
    t->due_ms = now_ms + CHECK_EVERY_MS;
    check_replication_links(t->node);
    check_shared_address(t->node);
    check_listed_voters(t->node);
    check_own_address(t, now_ms);
    node_check_recorded_durability(t->node);
}
