#include "broker/node/request/address_limits.h"

#include "broker/node/base/image.h"
#include "coordinator/metadata/address.h"
#include "coordinator/metadata/config/dynamic_config.h"

enum { LOOKUP_INTERVAL_MS = 30000, LOOKUP_RETRY_MS = 2000, NAME_ADDRESSES_MAX = 16 };

struct override {
    struct meta_address_limit limit;
    /* Of a name. */
    struct kb_lookup *lookup; /* NULL unless one is in progress */
    uint64_t lookup_ms;       /* when the last one began; 0 = never */
    bool warned;
    char *addresses[NAME_ADDRESSES_MAX];
    size_t addresses_count;
};

struct node_address_limits {
    struct node *node;
    char *text; /* from which the overrides were read */
    struct override *overrides;
    size_t count;
};

struct node_address_limits *node_address_limits_new(struct node *n)
{
    struct node_address_limits *t = kb_new(struct node_address_limits);
    t->node = n;
    t->text = kb_strdup("");
    node_address_limits_refresh(t);
    return t;
}

static void forget_addresses(struct override *o)
{
    while (o->addresses_count > 0)
        (void)kb_free(o->addresses[--o->addresses_count]);
}

static void free_overrides(struct override *overrides, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        (void)kb_lookup_cancel(overrides[i].lookup);
        forget_addresses(&overrides[i]);
    }
    (void)kb_free(overrides);
}

struct node_address_limits *node_address_limits_free(struct node_address_limits *t)
{
    if (t == NULL)
        return NULL;
    free_overrides(t->overrides, t->count);
    (void)kb_free(t->text);
    return kb_free(t);
}

/* After a failure the previous addresses stay, so that an outage of DNS locks nobody out. */
static void on_lookup(void *arg, const char *const *addresses, size_t count)
{
    struct override *o = arg;
    o->lookup = NULL;
    if (count == 0 && !o->warned)
        kb_log_warn("client", "event=override_unresolved key=" META_PER_IP_OVERRIDES " host=%s",
                    o->limit.host);
    o->warned = count == 0;
    if (count > 0)
        forget_addresses(o);
    for (size_t i = 0; i < count && i < NAME_ADDRESSES_MAX; i++)
        o->addresses[o->addresses_count++] = kb_strdup(addresses[i]);
}

/* A name that stays in the list keeps its addresses, so that its clients are not refused meanwhile.
 */
static void inherit_addresses(const struct node_address_limits *t, struct override *o)
{
    for (size_t i = 0; i < t->count && o->addresses_count == 0; i++) {
        const struct override *old = &t->overrides[i];
        if (old->addresses_count == 0 || strcmp(old->limit.host, o->limit.host) != 0)
            continue;
        for (size_t k = 0; k < old->addresses_count; k++)
            o->addresses[o->addresses_count++] = kb_strdup(old->addresses[k]);
    }
}

static void read_overrides(struct node_address_limits *t)
{
    const struct node *n = t->node;
    const char *text = n->image != NULL
                           ? meta_broker_config(n->image, n->config.node_id, META_PER_IP_OVERRIDES)
                           : NULL;
    if (text == NULL)
        text = n->config.connections_overrides != NULL ? n->config.connections_overrides : "";
    if (strcmp(text, t->text) == 0)
        return;
    struct meta_address_limit limit;
    size_t count = 0;
    for (const char *at = text; meta_address_limit_next(&at, &limit) > 0;)
        count++;
    struct override *overrides = kb_new_array(struct override, count);
    const char *at = text;
    for (size_t i = 0; i < count; i++) {
        (void)meta_address_limit_next(&at, &overrides[i].limit);
        if (overrides[i].limit.is_name)
            inherit_addresses(t, &overrides[i]);
    }
    free_overrides(t->overrides, t->count);
    (void)kb_free(t->text);
    t->text = kb_strdup(text);
    t->overrides = overrides;
    t->count = count;
}

void node_address_limits_refresh(struct node_address_limits *t)
{
    read_overrides(t);
    for (size_t i = 0; i < t->count; i++) {
        struct override *o = &t->overrides[i];
        if (!o->limit.is_name || o->lookup != NULL)
            continue;
        uint64_t now_ms = node_now(t->node);
        uint64_t interval_ms = o->addresses_count > 0 ? LOOKUP_INTERVAL_MS : LOOKUP_RETRY_MS;
        if (o->lookup_ms != 0 && now_ms < o->lookup_ms + interval_ms)
            continue;
        o->lookup_ms = now_ms;
        o->lookup = kb_env_lookup(t->node->env, o->limit.host, on_lookup, o);
    }
}

static bool covers(const struct override *o, const char *address)
{
    for (size_t i = 0; i < o->addresses_count; i++) {
        if (strcmp(o->addresses[i], address) == 0)
            return true;
    }
    return !o->limit.is_name && strcmp(o->limit.host, address) == 0;
}

/* As in Kafka, the last entry for an address counts. */
uint64_t node_address_limit(struct node_address_limits *t, const char *address)
{
    read_overrides(t);
    for (size_t i = t->count; i > 0; i--) {
        if (covers(&t->overrides[i - 1], address))
            return t->overrides[i - 1].limit.connections;
    }
    return node_dynamic_config(t->node, META_PER_IP, t->node->config.connections_per_address_max);
}
