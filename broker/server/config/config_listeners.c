/* The addresses that this node binds and advertises. */
#include <ctype.h>
#include <string.h>

#include "broker/server/config/config_steps.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"

/* NAME://host:port into *ret. */
static int parse_listener(const char *item, size_t size, struct srv_listener_setting *ret)
{
    size_t name_size = 0;
    while (name_size < size &&
           (isalnum((unsigned char)item[name_size]) || strchr("_-.", item[name_size]) != NULL))
        name_size++;
    if (name_size == 0 || size - name_size < 3 || strncmp(item + name_size, "://", 3) != 0)
        return -KB_EINVAL;
    struct srv_listener_setting l = {0};
    int r = srv_parse_host_port(item + name_size + 3, size - name_size - 3, &l.host, &l.port);
    if (r < 0)
        return r;
    l.name = kb_strndup(item, name_size);
    for (char *p = l.name; *p != '\0'; p++)
        *p = (char)toupper((unsigned char)*p);
    *ret = l;
    return 0;
}

static void listener_release(struct srv_listener_setting *l)
{
    l->name = kb_free(l->name);
    l->host = kb_free(l->host);
    l->advertised_host = kb_free(l->advertised_host);
}

static struct srv_listener_setting *find_listener(const struct srv_config *c, const char *name)
{
    for (size_t i = 0; i < c->listeners_count; i++) {
        if (strcasecmp(c->listeners[i].name, name) == 0)
            return &c->listeners[i];
    }
    return NULL;
}

/* Take ownership of l's strings. False when it does not fit; the reason is noted. */
static bool add_listener(struct srv_config *c, struct srv_listener_setting *l)
{
    const char *why = NULL;
    if (find_listener(c, l->name) != NULL)
        why = "is named twice";
    else if (c->listeners_count == SRV_LISTENERS_MAX)
        why = "exceeds the limit of 16 listeners";
    for (size_t i = 0; i < c->listeners_count && why == NULL; i++) {
        const struct srv_listener_setting *other = &c->listeners[i];
        if (l->port != 0 && l->port == other->port && strcmp(l->host, other->host) == 0)
            why = "has the same address as another one";
    }
    if (why != NULL) {
        srv_config_error(c, "listeners: %s %s", l->name, why);
        listener_release(l);
        return false;
    }
    c->listeners[c->listeners_count++] = *l;
    return true;
}

static void parse_listeners(struct srv_config *c, const char *key, const char *text,
                            bool host_dropped)
{
    const char *item = NULL;
    size_t size = 0;
    for (const char *at = text; srv_next_item(&at, &item, &size);) {
        struct srv_listener_setting l;
        if (parse_listener(item, size, &l) < 0) {
            srv_config_error(c, "%s: \"%.*s\" is not NAME://host:port (IPv6: NAME://[::1]:port)%s",
                             key, (int)size, item, srv_template_hint(text));
            return;
        }
        if (host_dropped)
            l.host[0] = '\0';
        if (!add_listener(c, &l))
            return;
    }
    if (c->listeners_count == 0)
        srv_config_error(c, "%s names no listener", key);
}

static void parse_advertised(struct srv_config *c)
{
    const char *at = srv_config_text(c, "advertised.listeners");
    const char *item = NULL;
    size_t size = 0;
    while (at != NULL && srv_next_item(&at, &item, &size)) {
        struct srv_listener_setting a;
        if (parse_listener(item, size, &a) < 0) {
            srv_config_error(c, "advertised.listeners: \"%.*s\" is not NAME://host:port%s",
                             (int)size, item, srv_template_hint(item));
            return;
        }
        struct srv_listener_setting *l = find_listener(c, a.name);
        if (l != NULL && l->unbound)
            srv_config_warn(
                c, "advertised.listeners: %s is ignored, because this broker has no such listener",
                a.name);
        else if (l == NULL || l->implicit)
            srv_config_error(c,
                             "advertised.listeners has %s, which is not in listeners. Add "
                             "%s://:%u there",
                             a.name, a.name, a.port);
        else if (a.host[0] != '\0' && srv_is_wildcard(a.host) && !l->controller)
            srv_config_error(c,
                             "advertised.listeners: %s has no address that a client could connect "
                             "to. Name a host",
                             a.name);
        else {
            if (l->advertised_host != NULL)
                srv_config_warn(c, "advertised.listeners names %s twice; the last address is used",
                                a.name);
            (void)kb_free(l->advertised_host);
            l->advertised_host = a.host;
            l->advertised_port = a.port;
            a.host = NULL;
        }
        listener_release(&a);
    }
}

/* ---- the controller listener ---- */

/* Whether clients are served on this host, or with NULL on all addresses. */
static bool clients_bind(const struct srv_config *c, const char *host)
{
    for (size_t i = 0; i < c->listeners_count; i++) {
        const char *bound = c->listeners[i].host;
        if (host != NULL ? strcasecmp(bound, host) == 0 : srv_is_wildcard(bound))
            return true;
    }
    return false;
}

/* The peer port has no authentication, so it is exposed no further than the other settings ask
 * for. A voter's address cannot always be bound: it may belong to a NAT or a Kubernetes service. */
static const char *implicit_host(struct srv_config *c, const struct srv_voter_setting *self)
{
    size_t loopbacks = 0;
    if (c->voters_count == 0)
        return "localhost";
    for (size_t i = 0; i < c->voters_count; i++)
        loopbacks += srv_is_loopback(c->voters[i].host);
    if (loopbacks == c->voters_count)
        return self != NULL ? self->host : c->voters[0].host;
    if (clients_bind(c, NULL))
        return "";
    if (self != NULL && !srv_is_loopback(self->host) &&
        (clients_bind(c, self->host) || srv_host_has_address(c->host, self->host)))
        return self->host;
    srv_config_warn(c, "listeners has no controller listener, so the port for other nodes is open "
                       "on all addresses. Add CONTROLLER://host:port to listeners to restrict it");
    return "";
}

static bool is_free_for_controller(struct srv_config *c, const char *host, uint16_t port)
{
    for (size_t i = 0; port != 0 && i < c->listeners_count; i++) {
        const struct srv_listener_setting *l = &c->listeners[i];
        if (l->port != port ||
            !(srv_is_wildcard(l->host) || srv_is_wildcard(host) || strcasecmp(l->host, host) == 0))
            continue;
        srv_config_error(c,
                         "%s gives this node the port %u for other nodes, but listener %s has it. "
                         "Choose a port that no listener has, and change the list on all nodes",
                         srv_config_quorum_key(c), port, l->name);
        return false;
    }
    return true;
}

/* A voter binds the port that the other voters dial. A broker without the controller role binds
 * none: as in Kafka, other brokers reach it through its inter-broker listener. */
static struct srv_listener_setting *add_implicit(struct srv_config *c, const char *name)
{
    const struct srv_voter_setting *self = srv_config_voter(c, c->node_id);
    if (self == NULL && !c->observer && c->voters_count > 0 && c->voters[0].id >= 0) {
        srv_config_error(
            c,
            "process.roles has controller, but node %d is not in %s. To join as a new "
            "controller, add %s://host:port to listeners. Otherwise use process.roles=broker",
            (int)c->node_id, srv_config_quorum_key(c), name);
        return NULL;
    }
    if (self == NULL && !c->observer && c->voters_count > 1) {
        srv_config_error(c,
                         "controller.quorum.bootstrap.servers does not say which address is this "
                         "node's. Add %s://host:port to listeners",
                         name);
        return NULL;
    }
    if (self == NULL && !c->observer && c->voters_count == 1)
        self = &c->voters[0];
    const char *host = c->observer ? "localhost" : implicit_host(c, self);
    if (self != NULL && !c->observer && !is_free_for_controller(c, host, self->port))
        return NULL;
    struct srv_listener_setting made = {.name = kb_strdup(name),
                                        .host = kb_strdup(host),
                                        .port = self != NULL ? self->port : 0,
                                        .implicit = true,
                                        .unbound = c->observer};
    return add_listener(c, &made) ? &c->listeners[c->listeners_count - 1] : NULL;
}

static void finish_controller(struct srv_config *c)
{
    const char *names = srv_config_text(c, "controller.listener.names");
    const char *at = names;
    const char *item = NULL;
    size_t size = 0;
    if (!srv_next_item(&at, &item, &size)) {
        srv_config_error(c, "controller.listener.names is empty. Leave it unset for CONTROLLER");
        return;
    }
    char *name = kb_strndup(item, size);
    const char *second = NULL;
    if (srv_next_item(&at, &second, &size))
        srv_config_warn(c, "controller.listener.names has several names; %s is used", name);
    struct srv_listener_setting *l = find_listener(c, name);
    if (l == NULL)
        l = add_implicit(c, name);
    (void)kb_free(name);
    if (l == NULL)
        return;
    l->controller = true;
    if (c->listeners_count == 1 && !c->controller_only)
        srv_config_error(c,
                         "listeners has only the controller's listener %s. Add one for clients, "
                         "such as PLAINTEXT://:9092",
                         l->name);
}

/* Kafka's sample file names the node itself as the only bootstrap server: nothing to discover.
 * Any other name may have the addresses of several nodes. */
static bool is_only_bootstrap_server(const struct srv_config *c,
                                     const struct srv_listener_setting *l)
{
    if (c->observer || c->voters_count != 1 || c->voters[0].id >= 0 || c->voters[0].port != l->port)
        return false;
    const char *host = c->voters[0].host;
    return srv_is_loopback(host) && (strcasecmp(host, l->host) == 0 || srv_is_wildcard(l->host));
}

/* ---- advertised addresses ---- */

static void advertise(struct srv_listener_setting *l, const char *host, uint16_t port)
{
    char *copy = kb_strdup(host);
    (void)kb_free(l->advertised_host);
    l->advertised_host = copy;
    l->advertised_port = port;
}

static void advertise_controller(struct srv_config *c, struct srv_listener_setting *l)
{
    if (is_only_bootstrap_server(c, l))
        c->voters[0].id = c->node_id;
    const struct srv_voter_setting *self = srv_config_voter(c, c->node_id);
    if (self != NULL && (l->advertised_host == NULL || srv_is_wildcard(l->advertised_host)))
        advertise(l, self->host, self->port);
}

/* The address in a pair of keys from before Kafka had listeners. What is not set stays as it is. */
static void apply_old_keys(struct srv_config *c, const char *host_key, const char *port_key,
                           char **host, uint16_t *port)
{
    const char *name = srv_config_has(c, host_key) ? srv_config_text(c, host_key) : *host;
    char *address = kb_address_format(
        name, srv_config_has(c, port_key) ? (uint16_t)srv_config_int(c, port_key) : *port);
    char *parsed = NULL;
    bool has_port = strchr(name, ':') != NULL && strchr(name, ':') == strrchr(name, ':');
    if (has_port || srv_parse_host_port(address, strlen(address), &parsed, port) < 0) {
        srv_config_error(c, "%s must be a host name or an IP address, not \"%s\"%s", host_key, name,
                         srv_template_hint(name));
    } else {
        (void)kb_free(*host);
        *host = parsed;
    }
    (void)kb_free(address);
}

/* A container without listener settings is reached through a published port. The brokers of a
 * cluster cannot all be localhost:9092, and an upgraded one keeps the name that its clients use. */
static char *default_advertised_host(const struct srv_config *c)
{
    bool published = c->container && c->voters_count <= 1 && !c->observer && !c->v1_directory &&
                     !srv_config_is_set(c, "listeners") &&
                     !srv_config_has(c, "advertised.listeners") && srv_config_voter(c, -1) == NULL;
    return published ? kb_strdup("localhost") : srv_host_name(c->host);
}

static void finish_advertised(struct srv_config *c)
{
    char *own_name = NULL;
    bool old_keys = !srv_config_has(c, "advertised.listeners");
    for (size_t i = 0; i < c->listeners_count; i++) {
        if (c->listeners[i].controller)
            advertise_controller(c, &c->listeners[i]);
    }
    for (size_t i = 0; i < c->listeners_count; i++) {
        struct srv_listener_setting *l = &c->listeners[i];
        if (l->advertised_host == NULL)
            advertise(l, l->host, l->port);
        if (old_keys && !l->controller) {
            apply_old_keys(c, "advertised.host.name", "advertised.port", &l->advertised_host,
                           &l->advertised_port);
            old_keys = false; /* the old keys describe only one listener */
        }
        if (!srv_is_wildcard(l->advertised_host))
            continue;
        if (own_name == NULL)
            own_name = default_advertised_host(c);
        advertise(l, own_name, l->advertised_port);
        l->advertises_default = true;
    }
    (void)kb_free(own_name);
}

/* Kafka takes the listener that is named by either key. Where it would refuse to start, the first
 * listener of that protocol is a better guess than the first of all, and a local address is the
 * worst. */
static int inter_broker_rank(const struct srv_config *c, const struct srv_listener_setting *l)
{
    const char *protocol = srv_config_text(c, "security.inter.broker.protocol");
    if (l->controller)
        return 0;
    if (srv_config_has(c, "inter.broker.listener.name") &&
        strcasecmp(l->name, srv_config_text(c, "inter.broker.listener.name")) == 0)
        return 6;
    if (strcasecmp(l->name, protocol) == 0)
        return 5;
    return 1 + 2 * (strcasecmp(node_protocol_name(l->protocol), protocol) == 0) +
           !srv_is_loopback(l->advertised_host);
}

void srv_config_choose_inter_broker(struct srv_config *c)
{
    struct srv_listener_setting *chosen = NULL;
    int best = 0;
    for (size_t i = 0; i < c->listeners_count; i++) {
        int rank = inter_broker_rank(c, &c->listeners[i]);
        if (rank > best) {
            chosen = &c->listeners[i];
            best = rank;
        }
    }
    if (chosen != NULL)
        chosen->inter_broker = true;
}

void srv_config_finish_listeners(struct srv_config *c)
{
    size_t errors = c->errors_count;
    c->listeners = kb_new_array(struct srv_listener_setting, SRV_LISTENERS_MAX + 1);
    if (srv_config_is_set(c, "listeners")) {
        parse_listeners(c, "listeners", srv_config_text(c, "listeners"), false);
    } else if (srv_config_has(c, "advertised.listeners")) {
        /* As Kafka's image: the same ports on all addresses. */
        parse_listeners(c, "advertised.listeners", srv_config_text(c, "advertised.listeners"),
                        true);
    } else {
        parse_listeners(c, "listeners", "PLAINTEXT://localhost:9092",
                        c->anything_set || c->container);
        apply_old_keys(c, "host.name", "port", &c->listeners[0].host, &c->listeners[0].port);
    }
    if (c->errors_count == errors)
        finish_controller(c);
    if (c->errors_count == errors)
        parse_advertised(c);
    if (c->errors_count == errors)
        finish_advertised(c);
}
