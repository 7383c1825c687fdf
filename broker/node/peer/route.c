/* A peer may have several addresses, which are tried in turn until one works. Its hint
 * (address_hint.h) is tried after each of them. */
#include "broker/node/peer/route.h"

#include <stdio.h>

#include "broker/node/peer/hello.h"
#include "broker/node/peer/private.h"

enum {
    ADDRESSES_MAX = 3,
    LOG_EVERY_MS = 30000,
};

static size_t list_addresses(const struct node_peer *p, struct node_dial_address ret[ADDRESSES_MAX])
{
    const struct node_voter_config *v = node_configured_voter(p->node, p->id);
    size_t count = 0;
    KB_ASSERT(p->host != NULL);
    ret[count++] = (struct node_dial_address){p->host, p->port};
    /* All voters may have moved at once, so that nobody could tell the log (rule 11.2). */
    if (v != NULL && (strcmp(v->host, p->host) != 0 || v->port != p->port))
        ret[count++] = (struct node_dial_address){v->host, v->port};
    if (p->fallback_host != NULL)
        ret[count++] = (struct node_dial_address){p->fallback_host, p->port};
    return count;
}

struct node_dial_address node_route_address(const struct node_peer *p, enum node_purpose purpose)
{
    struct node_dial_address addresses[ADDRESSES_MAX];
    if (p->routes[purpose].hint != NODE_HINT_UNUSED)
        return (struct node_dial_address){p->hint.address, p->port};
    size_t count = list_addresses(p, addresses);
    return addresses[p->routes[purpose].address % count];
}

bool node_route_is_guess(const struct node_peer *p, enum node_purpose purpose)
{
    return p->routes[purpose].hint != NODE_HINT_WORKED &&
           node_route_address(p, purpose).host != p->host;
}

void node_route_drop_hint(struct node_peer *p)
{
    p->hint = (struct node_address_hint){0};
    for (int purpose = 0; purpose < NODE_PURPOSE_COUNT_; purpose++)
        p->routes[purpose].hint = NODE_HINT_UNUSED;
}

const char *node_close_reason_text(enum kb_close_reason reason)
{
    switch (reason) {
    case KB_CLOSE_REFUSED:
        return "connection refused";
    case KB_CLOSE_UNRESOLVED:
        return "the host name does not resolve";
    case KB_CLOSE_UNREACHABLE:
        return "no route to the host";
    case KB_CLOSE_TIMEOUT:
        return "the connection timed out";
    case KB_CLOSE_HANDSHAKE:
        return "the TLS handshake failed";
    case KB_CLOSE_BAD_FRAME:
        return "the other side uses another protocol";
    case KB_CLOSE_PEER:
        return "the other side closed the connection without a handshake";
    case KB_CLOSE_LOCAL:
        return "no response to the handshake";
    default:
        return "the connection failed";
    }
}

const char *node_route_failure(const struct node_peer *p, enum node_purpose purpose)
{
    const struct node_route *r = &p->routes[purpose];
    bool lasts = r->failing_since_ms != 0 &&
                 node_now(p->node) >= r->failing_since_ms + NODE_UNREACHABLE_MS;
    return lasts ? r->failure : NULL;
}

static const char *purpose_name(enum node_purpose purpose)
{
    return purpose == NODE_CONTROL ? "control" : "data";
}

void node_route_failed(struct node_peer *p, enum node_purpose purpose, enum kb_close_reason reason)
{
    struct node_route *r = &p->routes[purpose];
    uint64_t now_ms = node_now(p->node);
    /* A fenced broker is known to be down. Its time counts from its return. */
    bool wanted = purpose == NODE_CONTROL ? p->voter
                                          : meta_image_broker_live(p->node->image, p->id);
    if (p->host == NULL || p->node->network->links_stopped)
        return;
    struct node_dial_address a = node_route_address(p, purpose);
    bool refused = reason == KB_CLOSE_LOCAL && p->refusal_ms != 0 &&
                   p->refusal_ms >= p->dialled[purpose]->opened_ms;
    const char *why = refused ? p->refusal : node_close_reason_text(reason);
    bool was_hint = r->hint != NODE_HINT_UNUSED;
    r->address += !was_hint;
    r->hint = !was_hint && now_ms < p->hint.valid_until_ms ? NODE_HINT_TRIED : NODE_HINT_UNUSED;
    if (!wanted) {
        node_route_forget(p, purpose);
        return;
    }
    if (r->failing_since_ms == 0)
        r->failing_since_ms = now_ms;
    else if (a.host != p->host)
        return; /* the report is about the address that the peer advertises */
    bool ipv6 = strchr(a.host, ':') != NULL;
    (void)snprintf(r->failure, sizeof(r->failure), ipv6 ? "[%s]:%u: %s" : "%s:%u: %s", a.host,
                   a.port, why);
    if (node_route_failure(p, purpose) == NULL ||
        (r->logged_ms != 0 && now_ms < r->logged_ms + LOG_EVERY_MS))
        return;
    r->logged_ms = now_ms;
    kb_log_warn("link", "event=peer_unreachable peer=%d link=%s address=%s:%u why=\"%s\"", p->id,
                purpose_name(purpose), a.host, a.port, why);
}

void node_route_opened(struct node_peer *p, enum node_purpose purpose)
{
    if (p->routes[purpose].hint == NODE_HINT_TRIED) {
        p->routes[purpose].hint = NODE_HINT_WORKED;
        kb_log_info("link", "event=peer_found peer=%d link=%s host=%s address=%s", p->id,
                    purpose_name(purpose), p->host, p->hint.address);
    }
    if (!p->dialled[purpose]->elsewhere)
        p->hint.host_proven = true;
    if (p->routes[purpose].logged_ms != 0)
        kb_log_info("link", "event=peer_reachable peer=%d link=%s", p->id, purpose_name(purpose));
    node_route_forget(p, purpose);
}

void node_route_forget(struct node_peer *p, enum node_purpose purpose)
{
    p->routes[purpose].failing_since_ms = 0;
    p->routes[purpose].logged_ms = 0;
}
