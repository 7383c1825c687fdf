/* Security protocols of the listeners. Unlike Kafka, a plaintext setup needs no complete map, but
 * an unmapped listener that may be meant to be secured stops the start. */
#include <string.h>

#include "broker/server/config/config_steps.h"
#include "proto/base/mem.h"

#define MAP "listener.security.protocol.map"

enum { UNKNOWN = -1, PROTOCOLS = NODE_SASL_SSL + 1 };

struct map {
    bool has_listener[SRV_LISTENERS_MAX];
    bool maps_to_itself[PROTOCOLS]; /* an entry such as SSL:SSL */
    bool secures_other_name;        /* an entry such as EXTERNAL:SSL */
};

static int protocol_named(const char *name)
{
    for (int p = 0; p < PROTOCOLS; p++) {
        if (strcasecmp(name, node_protocol_name((enum node_protocol)p)) == 0)
            return p;
    }
    return UNKNOWN;
}

/* The last entry for a name wins, as in Kafka. */
static bool parse_entry(struct srv_config *c, const char *item, size_t size, struct map *map)
{
    const char *colon = memchr(item, ':', size);
    if (colon == NULL || colon == item)
        return false;
    char *name = srv_trimmed(item, (size_t)(colon - item));
    char *value = srv_trimmed(colon + 1, size - (size_t)(colon + 1 - item));
    int protocol = protocol_named(value);
    for (size_t i = 0; i < c->listeners_count && protocol != UNKNOWN; i++) {
        if (strcasecmp(c->listeners[i].name, name) != 0)
            continue;
        map->has_listener[i] = true;
        c->listeners[i].protocol = (enum node_protocol)protocol;
    }
    if (protocol != UNKNOWN && protocol == protocol_named(name))
        map->maps_to_itself[protocol] = true;
    else if (protocol != NODE_PLAINTEXT)
        map->secures_other_name = true;
    (void)kb_free(name);
    (void)kb_free(value);
    return protocol != UNKNOWN;
}

/* A variable turns the underscore of a listener's name into a dot. */
static bool is_security_key_of(const char *key, const char *listener)
{
    static const char prefix[] = "listener.name.";
    if (strncmp(key, prefix, strlen(prefix)) != 0)
        return false;
    for (key += strlen(prefix); *listener != '\0'; key++, listener++) {
        if (strncasecmp(key, listener, 1) != 0 && (*key != '.' || *listener != '_'))
            return false;
    }
    return *key == '.' && (strstr(key, ".ssl.") != NULL || strstr(key, ".sasl.") != NULL);
}

/* Why a listener that the map does not name cannot be assumed to be plaintext, or NULL. */
static const char *doubt(const struct srv_config *c, const struct map *map,
                         const struct srv_listener_setting *l)
{
    /* All three together are Kafka's default map, which says nothing about this setup. */
    int own = map->maps_to_itself[NODE_SSL] + map->maps_to_itself[NODE_SASL_PLAINTEXT] +
              map->maps_to_itself[NODE_SASL_SSL];
    if (!l->implicit && (map->secures_other_name || (own > 0 && own < 3 && !l->controller)))
        return "the map has secured entries";
    if (strncmp(l->name, "SSL", 3) == 0 || strncmp(l->name, "SASL", 4) == 0)
        return "its name suggests that it is secured";
    bool declared = l->controller || protocol_named(l->name) == NODE_PLAINTEXT;
    for (size_t i = 0; i < c->listeners_count && !declared; i++) {
        if (c->listeners[i].protocol != NODE_PLAINTEXT)
            return "another listener is secured";
    }
    for (size_t i = 0; i < c->others_count; i++) {
        if (is_security_key_of(c->others[i].key, l->name))
            return "it has TLS or SASL settings";
    }
    return NULL;
}

void srv_config_check_protocols(struct srv_config *c)
{
    struct map map = {0};
    const char *text = srv_config_text(c, MAP);
    const char *item = NULL;
    size_t size = 0;
    for (const char *at = text; srv_next_item(&at, &item, &size);) {
        if (!parse_entry(c, item, size, &map)) {
            srv_config_error(c, MAP ": \"%.*s\" is not NAME:PROTOCOL, as in INTERNAL:PLAINTEXT%s",
                             (int)size, item, srv_template_hint(text));
            return;
        }
    }
    for (size_t i = 0; i < c->listeners_count; i++) {
        int named = protocol_named(c->listeners[i].name);
        if (!map.has_listener[i] && named != UNKNOWN)
            c->listeners[i].protocol = (enum node_protocol)named;
    }
    for (size_t i = 0; i < c->listeners_count; i++) {
        const struct srv_listener_setting *l = &c->listeners[i];
        bool known = map.has_listener[i] || l->protocol != NODE_PLAINTEXT;
        const char *why = known ? NULL : doubt(c, &map, l);
        if (why != NULL)
            srv_config_error(c,
                             "listener %s is not in " MAP
                             ", and %s. Add it with its protocol, or add %s:PLAINTEXT to "
                             "serve it without encryption and authentication",
                             l->name, why, l->name);
    }
}
