#include "broker/node/peer/address_hint.h"

#include <stdio.h>

#include "broker/node/peer/address_check.h"
#include "broker/node/peer/route.h"

enum {
    VALID_MS = 1000,       /* a link that is silent for longer may come from the former address */
    ABORT_EVERY_MS = 3000, /* hints that disagree must leave time for a whole attempt by name */
};

static bool is_numeric(const char *host)
{
    return strchr(host, ':') != NULL || host[strspn(host, "0123456789.")] == '\0';
}

static bool is_connecting(const struct node_peer *p, enum node_purpose purpose)
{
    const struct node_link *l = p->dialled[purpose];
    return l != NULL ? l->state != NODE_LINK_OPEN : kb_timer_armed(p->redial[purpose]);
}

static bool needs_hint(const struct node_peer *p)
{
    return (is_connecting(p, NODE_CONTROL) || is_connecting(p, NODE_DATA)) && p->host != NULL &&
           !is_numeric(p->host);
}

/* Where the peer connects from, or NULL. A loopback address would be that of a proxy, or mean
 * another machine to the receiver. */
static char *origin_of(const struct node_peer *p)
{
    for (int purpose = 0; purpose < NODE_PURPOSE_COUNT_; purpose++) {
        struct node_link *l = p->accepted[purpose];
        if (l != NULL && node_now(p->node) <= l->heard_ms + VALID_MS &&
            is_numeric(l->remote_host) && !node_address_is_loopback(l->remote_host))
            return l->remote_host;
    }
    return NULL;
}

/* An attempt at the former address takes longer than a new controller waits (rule 7.4). */
static void abort_attempts(struct node_peer *p)
{
    for (int purpose = 0; purpose < NODE_PURPOSE_COUNT_; purpose++) {
        struct node_link *l = p->dialled[purpose];
        if (l != NULL && l->state == NODE_LINK_CONNECTING) {
            p->redial_ms[purpose] = 0;
            kb_conn_close(l->conn);
        } else if (l == NULL && kb_timer_armed(p->redial[purpose])) {
            p->routes[purpose].hint = NODE_HINT_TRIED;
            kb_timer_arm(p->redial[purpose], 0);
        }
    }
}

/* A host name that has never worked is a wrong setting, which a hint would only hide. */
static void take(struct node_peer *p, const char *address)
{
    struct node_address_hint *h = &p->hint;
    uint64_t now_ms = node_now(p->node);
    if (!h->host_proven || address == NULL || address[0] == '\0' || !is_numeric(address) ||
        strlen(address) >= sizeof(h->address))
        return;
    h->valid_until_ms = now_ms + VALID_MS;
    if (strcmp(h->address, address) == 0)
        return;
    (void)snprintf(h->address, sizeof(h->address), "%s", address);
    for (int purpose = 0; purpose < NODE_PURPOSE_COUNT_; purpose++)
        p->routes[purpose].hint = NODE_HINT_UNUSED;
    if (now_ms >= h->abort_after_ms) {
        h->abort_after_ms = now_ms + ABORT_EVERY_MS;
        abort_attempts(p);
    }
}

void node_hint_refresh(struct node_peer *p)
{
    if (needs_hint(p))
        take(p, origin_of(p));
}

bool node_hint_is_pending(const struct node_peer *p)
{
    const struct node_link *l = p->accepted[NODE_CONTROL];
    return l != NULL && l->opened_ms > p->closed_ms &&
           node_now(p->node) < l->opened_ms + NODE_UNREACHABLE_MS && p->hint.host_proven &&
           needs_hint(p) && origin_of(p) != NULL;
}

void node_hints_request(struct node *n, struct node_ping_hints *memory, Kvorum__Ping *ping)
{
    size_t cursor = 0;
    const struct node_peer *p = NULL;
    ping->unreachable = memory->unreachable;
    while ((p = node_peer_next(n, &cursor)) != NULL && ping->n_unreachable < NODE_BROKERS_MAX) {
        if (needs_hint(p))
            ping->unreachable[ping->n_unreachable++] = p->id;
    }
}

void node_hints_respond(struct node *n, const Kvorum__Ping *request, struct node_ping_hints *memory,
                        Kvorum__Ping *ping)
{
    ping->hints = memory->list;
    for (size_t i = 0; i < request->n_unreachable && ping->n_hints < NODE_HINTS_MAX; i++) {
        const struct node_peer *p = node_peer_find(n, request->unreachable[i]);
        char *address = p != NULL ? origin_of(p) : NULL;
        if (address == NULL)
            continue;
        Kvorum__AddressHint *hint = &memory->items[ping->n_hints];
        kvorum__address_hint__init(hint);
        KC_SET(hint, node_id, p->id);
        hint->address = address;
        hint->proven_host = p->hint.host_proven ? p->host : NULL;
        ping->hints[ping->n_hints++] = hint;
    }
}

void node_hints_take(struct node *n, const Kvorum__Ping *ping)
{
    for (size_t i = 0; i < ping->n_hints && i < NODE_HINTS_MAX; i++) {
        const Kvorum__AddressHint *hint = ping->hints[i];
        struct node_peer *p = node_peer_find(n, hint->node_id);
        if (p == NULL || !needs_hint(p))
            continue;
        if (hint->proven_host != NULL && strcmp(hint->proven_host, p->host) == 0)
            p->hint.host_proven = true;
        const char *origin = origin_of(p);
        take(p, origin != NULL ? origin : hint->address);
    }
}
