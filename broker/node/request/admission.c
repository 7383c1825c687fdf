/* The limits on client connections: their count, their memory and the process's descriptors. At a
 * limit, an address with few connections displaces the longest idle ones of an address that has a
 * large part of all, so that one address cannot lock out the others. */
#include <uthash.h>

#include "broker/node/base/image.h"
#include "broker/node/base/shares.h"
#include "broker/node/request/address_limits.h"
#include "broker/node/base/limit_holder.h"
#include "broker/node/request/private.h"
#include "broker/node/request/quota.h"

enum {
    DOMINANT_PARTS = 4, /* only an address with a quarter of all connections gives way */
    SEARCH_INTERVAL_MS = 100,
};

struct node_host {
    char name[sizeof(((struct node_client *)NULL)->host)];
    size_t connections;
    UT_hash_handle hh;
};

struct node_admission {
    struct node_host *hosts;
    struct node_host *largest; /* as of search_ms; may be NULL */
    uint64_t search_ms;
    size_t connections;
    uint64_t bytes;
};

struct node_admission *node_admission_new(void)
{
    return kb_new(struct node_admission);
}

struct node_admission *node_admission_free(struct node_admission *a)
{
    KB_ASSERT(a == NULL || a->hosts == NULL);
    return kb_free(a);
}

static uint64_t connection_bytes(const struct node_listener *l)
{
    return node_protocol_has_tls(l->config->protocol) ? NODE_TLS_CONNECTION_BYTES
                                                      : NODE_CONNECTION_BYTES;
}

static struct node_host *find_host(const struct node_admission *a, const char *name)
{
    struct node_host *h = NULL;
    HASH_FIND_STR(a->hosts, name, h);
    return h;
}

size_t node_admission_connections(const struct node_admission *a)
{
    return a->connections;
}

void node_admission_add(struct node_client *c)
{
    struct node_admission *a = c->node->clients->admission;
    struct node_host *h = find_host(a, c->host);
    if (h == NULL) {
        h = kb_new(struct node_host);
        memcpy(h->name, c->host, sizeof(h->name));
        HASH_ADD_STR(a->hosts, name, h);
    }
    h->connections++;
    if (a->largest == NULL || h->connections > a->largest->connections)
        a->largest = h;
    a->connections++;
    a->bytes += connection_bytes(c->listener);
    c->counted_at = h;
}

void node_admission_remove(struct node_client *c)
{
    struct node_admission *a = c->node->clients->admission;
    struct node_host *h = c->counted_at;
    if (h == NULL)
        return;
    c->counted_at = NULL;
    a->connections--;
    a->bytes -= connection_bytes(c->listener);
    if (--h->connections > 0)
        return;
    if (a->largest == h)
        a->largest = NULL;
    HASH_DEL(a->hosts, h);
    (void)kb_free(h);
}

/* Refused clients reconnect at once, so the search is not repeated for each of them. */
static const struct node_host *largest_host(struct node_admission *a, uint64_t now_ms)
{
    if (now_ms < a->search_ms + SEARCH_INTERVAL_MS)
        return a->largest;
    a->search_ms = now_ms;
    for (struct node_host *h = a->hosts; h != NULL; h = h->hh.next) {
        if (a->largest == NULL || h->connections > a->largest->connections)
            a->largest = h;
    }
    return a->largest;
}

bool node_admission_displace(struct node *n, enum node_limit limit, uint64_t value,
                             const char *host)
{
    struct node_client_table *t = n->clients;
    const struct node_host *largest = largest_host(t->admission, node_now(n));
    const struct node_host *own = find_host(t->admission, host);
    size_t wanted = own != NULL ? own->connections + 1 : 1;
    if (largest == NULL || largest->connections * DOMINANT_PARTS < t->admission->connections) {
        node_limit_hit(n, limit, value, host);
        return false;
    }
    node_limit_hit_named(n, limit, value, "host", kw_str_of(largest->name));
    if (largest->connections <= 2 * wanted)
        return false;
    struct node_client *c = TAILQ_FIRST(&t->clients);
    while (c->counted_at != largest)
        c = TAILQ_NEXT(c, entries);
    kb_log_rate_warn(&t->rate, node_now(n), "client",
                     "event=connection_displaced host=%s open=%zu for=%s", c->host,
                     largest->connections, host);
    node_admission_remove(c);
    c->closing = true;
    kb_conn_close(c->conn);
    return true;
}

static bool address_may_connect(struct node *n, const char *host)
{
    const struct node_host *h = find_host(n->clients->admission, host);
    uint64_t count_max = node_address_limit(n->clients->address_limits, host);
    if ((h != NULL ? h->connections : 0) < count_max)
        return node_quota_admit_connection(n, host);
    node_limit_hit(n, NODE_LIMIT_ADDRESS_CONNECTIONS, count_max, host);
    return false;
}

/* A limit that was lowered closes no connection, so one is enough for the count. */
bool node_admission_check(struct node_listener *l, const char *host)
{
    struct node *n = l->node;
    const struct node_admission *a = n->clients->admission;
    uint64_t count_max = node_dynamic_config(n, "max.connections", n->config.connections_max);
    uint64_t bytes_max = n->config.connection_memory_bytes;
    bool admitted = address_may_connect(n, host);
    if (admitted && a->connections >= count_max)
        admitted = node_admission_displace(n, NODE_LIMIT_CONNECTIONS, count_max, host);
    while (admitted && a->bytes + connection_bytes(l) > bytes_max)
        admitted = node_admission_displace(n, NODE_LIMIT_CONNECTION_MEMORY, bytes_max, host);
    if (!admitted)
        kb_log_rate_warn(&n->clients->rate, node_now(n), "client",
                         "event=connection_refused host=%s open=%zu", host, a->connections);
    return admitted;
}
