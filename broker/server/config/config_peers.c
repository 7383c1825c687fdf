/* Decides how the links between nodes are protected. */
#include <string.h>

#include "broker/server/config/sasl_private.h"

#define PEER_NAMES "kvorum.peer.certificate.names"
#define PEER_USERS "kvorum.peer.users"
#define TLS_MODE "kvorum.peer.tls.mode"
#define SASL_MODE "kvorum.peer.sasl.mode"

static struct srv_listener_setting *controller_listener(const struct srv_config *c)
{
    size_t i = 0;
    while (!c->listeners[i].controller)
        i++;
    return &c->listeners[i];
}

static bool runs_alone(const struct srv_config *c)
{
    bool joins = c->voters_count == 1 && c->voters[0].id >= 0 && c->voters[0].id != c->node_id;
    return !c->observer && !joins && c->voters_count <= 1;
}

static bool names_secure_protocol(const struct srv_config *c)
{
    const char *protocol = srv_config_text(c, "security.inter.broker.protocol");
    return *protocol != '\0' && strcasecmp(protocol, "PLAINTEXT") != 0;
}

/* The secured listener that the settings name for replication, or NULL. */
static const struct srv_listener_setting *named_inter_broker(const struct srv_config *c)
{
    bool by_name = srv_config_has(c, "inter.broker.listener.name");
    const char *protocol = srv_config_text(c, "security.inter.broker.protocol");
    const char *name = by_name ? srv_config_text(c, "inter.broker.listener.name") : protocol;
    const struct srv_listener_setting *found = NULL;
    for (size_t i = 0; i < c->listeners_count; i++) {
        const struct srv_listener_setting *l = &c->listeners[i];
        if (l->protocol == NODE_PLAINTEXT)
            continue;
        if ((by_name || names_secure_protocol(c)) && strcasecmp(l->name, name) == 0)
            return l;
        if (found == NULL && strcasecmp(node_protocol_name(l->protocol), protocol) == 0)
            found = l;
    }
    return found;
}

/* The listener whose protection replication needs, or NULL. */
static const struct srv_listener_setting *replication_listener(const struct srv_config *c)
{
    for (size_t i = 0; i < c->listeners_count && controller_listener(c)->unbound; i++) {
        if (c->listeners[i].inter_broker)
            return &c->listeners[i];
    }
    return named_inter_broker(c);
}

/* ---- TLS ---- */

static bool has_mutual_tls(const struct srv_listener_setting *l)
{
    return l != NULL && node_protocol_has_tls(l->protocol) && tls_settings_have_trust(&l->tls);
}

static void report_no_trust(struct srv_config *c, const struct srv_listener_setting *l)
{
    srv_config_error(c,
                     "listener %s asks for %s between nodes, which verify each other's "
                     "certificates. Set ssl.keystore.location and ssl.truststore.location",
                     l->name, node_protocol_name(l->protocol));
}

/* A bound controller listener carries replication too, so it takes on the inter-broker listener's
 * TLS. */
void srv_config_choose_peer_tls(struct srv_config *c, struct srv_listener_setting *controller)
{
    const struct srv_listener_setting *inter = named_inter_broker(c);
    if (inter == NULL && names_secure_protocol(c) && !c->controller_only)
        srv_config_error(c,
                         "security.inter.broker.protocol is %s, but no listener has that protocol. "
                         "Add one, or set it to PLAINTEXT",
                         srv_config_text(c, "security.inter.broker.protocol"));
    if (node_protocol_has_tls(controller->protocol)) {
        if (!has_mutual_tls(controller))
            report_no_trust(c, controller);
        return;
    }
    if (controller->unbound || inter == NULL || !node_protocol_has_tls(inter->protocol))
        return;
    if (!has_mutual_tls(inter)) {
        if (!runs_alone(c))
            report_no_trust(c, inter);
        return;
    }
    srv_config_warn(c,
                    "listener %s carries all traffic between nodes, so it uses mutual TLS with "
                    "the stores of listener %s instead of %s",
                    controller->name, inter->name, node_protocol_name(controller->protocol));
    controller->protocol = node_protocol_has_sasl(controller->protocol) ? NODE_SASL_SSL : NODE_SSL;
    controller->tls = inter->tls;
}

void srv_config_parse_peer_names(struct srv_config *c)
{
    const char *at = srv_config_text(c, PEER_NAMES);
    const char *item = NULL;
    size_t size = 0;
    size_t capacity = 0;
    while (at != NULL && srv_next_item(&at, &item, &size)) {
        char *entry = kb_strndup(item, size);
        char *name = entry;
        const char *id_text = strsep(&name, "@");
        int64_t id = -1;
        bool has_id = strcmp(id_text, "*") == 0 ||
                      (srv_parse_int(id_text, &id) && id >= 0 && id <= INT32_MAX);
        if (has_id && name != NULL && *name != '\0') {
            kb_array_reserve(c->peer_names, c->peer_names_count, capacity);
            c->peer_names[c->peer_names_count++] = (struct srv_peer_name){(int32_t)id,
                                                                          kb_strdup(name)};
        } else {
            srv_config_error(c, PEER_NAMES ": \"%.*s\" is not id@name or *@name", (int)size, item);
        }
        (void)kb_free(entry);
    }
}

static bool has_mode(const struct srv_config *c, const char *key, const char *mode)
{
    return srv_config_has(c, key) && strcasecmp(srv_config_text(c, key), mode) == 0;
}

static bool skips_host_check(const struct srv_config *c, const struct srv_listener_setting *l)
{
    const char *algorithm =
        l != NULL ? srv_config_listener_text(c, l->name, "ssl.endpoint.identification.algorithm")
                  : NULL;
    return algorithm != NULL && algorithm[0] == '\0';
}

/* Returns whether links to the controllers can have TLS. */
static bool finish_tls(struct srv_config *c, const struct srv_listener_setting *controller)
{
    const struct srv_listener_setting *inter = replication_listener(c);
    bool own = node_protocol_has_tls(controller->protocol);
    bool borrowed = !own && controller->unbound && has_mutual_tls(inter);
    c->sasl->peers.voters_may_use_tls = borrowed && !has_mode(c, TLS_MODE, "accept");
    c->sasl->peers.skips_host_check = skips_host_check(c, controller) || skips_host_check(c, inter);
    if (own && !srv_config_has(c, TLS_MODE))
        srv_config_derive(c, TLS_MODE, "require");
    if (!own && !borrowed && (srv_config_is_set(c, TLS_MODE) || c->peer_names_count > 0))
        srv_config_error(c,
                         "%s is set, but listener %s has no TLS. Map it to SSL in "
                         "listener.security.protocol.map",
                         c->peer_names_count > 0 ? PEER_NAMES : TLS_MODE, controller->name);
    return own || borrowed;
}

/* ---- SASL ---- */

static void read_principals(struct srv_config *c)
{
    const char *list = srv_config_text(c, PEER_USERS);
    if (srv_config_has(c, PEER_USERS) && strstr(list, "User:") == NULL)
        srv_config_error(c, PEER_USERS " must list principals, as in User:node-1;User:node-2");
    if (srv_config_has(c, PEER_USERS))
        c->sasl->peers.principals = kb_strdup(list);
    else if (srv_config_has(c, "authorizer.class.name") && srv_config_has(c, "super.users"))
        c->sasl->peers.principals = kb_strdup(srv_config_text(c, "super.users"));
}

static void report_no_login(struct srv_config *c, const struct srv_listener_setting *l,
                            const char *why)
{
    srv_config_error(c, "listener %s asks for %s between nodes, but %s", l->name,
                     node_protocol_name(l->protocol), why);
}

/* A placeholder shows that a login was intended. Only a node that has already run without that
 * login may go on without it. */
static bool may_omit_login(const struct srv_config *c, bool unexpanded)
{
    return !unexpanded || runs_alone(c) ||
           (c->log_dir != NULL && srv_directory_has_data(c->host, c->log_dir));
}

static void finish_controller_login(struct srv_config *c, struct srv_listener_setting *l,
                                    bool has_tls)
{
    bool unexpanded = false;
    char *why = srv_config_read_realm(c, NODE_REALM_CONTROLLER, l->name, &unexpanded);
    if (why == NULL)
        return;
    if (has_tls && !has_mode(c, SASL_MODE, "require") && may_omit_login(c, unexpanded)) {
        srv_config_notice(c, "listener %s has no SASL login, so it uses mutual TLS alone: %s",
                          l->name, why);
        l->protocol = node_protocol_has_tls(l->protocol) ? NODE_SSL : l->protocol;
    } else if (!runs_alone(c)) {
        report_no_login(c, l, why);
    } else {
        srv_config_warn(c, "listener %s admits no other node, because %s", l->name, why);
    }
    /* A realm without a user refuses every link that has no certificate in its place. */
    if (l->protocol != NODE_SSL)
        c->sasl->peers.realms[NODE_REALM_CONTROLLER].listener = kb_strdup(l->name);
    (void)kb_free(why);
}

static bool has_kerberos(const struct srv_config *c, const struct srv_listener_setting *l)
{
    const struct node_sasl_listener *s = c->sasl->listeners;
    while (s != NULL && strcmp(s->name, l->name) != 0)
        s = s->next;
    return s != NULL && s->kerberos != NULL;
}

static void finish_inter_broker_login(struct srv_config *c, const struct srv_listener_setting *l,
                                      const struct srv_listener_setting *controller)
{
    bool unexpanded = false;
    char *why = srv_config_read_realm(c, NODE_REALM_INTER_BROKER, l->name, &unexpanded);
    if (why == NULL || runs_alone(c)) {
        (void)kb_free(why);
        return;
    }
    /* Without a login, anyone could pass as a broker where Kafka would demand Kerberos. */
    if (has_kerberos(c, l))
        srv_config_error(c,
                         "listener %s is the inter-broker listener, but nodes cannot use Kerberos "
                         "with each other. Name a listener with SSL in inter.broker.listener.name, "
                         "or give the nodes a password: %s",
                         l->name, why);
    else if ((controller->unbound || controller->protocol != NODE_PLAINTEXT) &&
             may_omit_login(c, unexpanded))
        srv_config_notice(c, "brokers replicate without the login of listener %s, because %s",
                          l->name, why);
    else
        report_no_login(c, l, why);
    (void)kb_free(why);
}

/* ---- the result ---- */

/* Kafka demands ClusterAction of a node, which an anonymous one has only with these settings. */
static bool denies_anonymous(const struct srv_config *c)
{
    if (!srv_config_has(c, "authorizer.class.name") ||
        srv_config_bool(c, "allow.everyone.if.no.acl.found"))
        return false;
    const char *list = srv_config_text(c, "super.users");
    for (struct kb_view item; (item = node_principals_next(&list)).size > 0;) {
        if (kb_view_equal(item, kb_view_str("User:ANONYMOUS")))
            return false;
    }
    return true;
}

static void check_exposure(struct srv_config *c, struct srv_listener_setting *l)
{
    bool secured = srv_config_has(c, "authorizer.class.name");
    for (size_t i = 0; i < c->listeners_count; i++)
        secured = secured || c->listeners[i].protocol != NODE_PLAINTEXT;
    bool has_tls = node_protocol_has_tls(l->protocol);
    bool has_sasl = node_protocol_has_sasl(l->protocol);
    l->exposed = !l->unbound && secured && !(has_tls && has_mode(c, TLS_MODE, "require")) &&
                 !(has_sasl && c->sasl->peers.mode != NODE_LOGIN_OPTIONAL);
    const char *remedy = "Map it to SSL or SASL_SSL in listener.security.protocol.map, or firewall "
                         "its port";
    if (has_tls || has_sasl)
        remedy = has_tls ? "Finish the move to " TLS_MODE "=require"
                         : "Remove " SASL_MODE " once all nodes log in";
    /* A node without a list of voters listens for others only on a random port of localhost. */
    bool is_private = l->implicit && c->voters_count == 0;
    if (l->exposed && !has_tls && !has_sasl && !is_private && denies_anonymous(c))
        srv_config_error(c,
                         "ACLs are on, but listener %s admits nodes without authentication, and a "
                         "node may read and change all data. Map it to SSL or SASL_SSL in "
                         "listener.security.protocol.map. See node-security.md in the manual",
                         l->name);
    else if (l->exposed)
        srv_config_warn(c,
                        "listener %s admits nodes without authentication: whoever reaches it can "
                        "read and change all data. %s",
                        l->name, remedy);
}

void srv_config_finish_peers(struct srv_config *c)
{
    struct srv_listener_setting *controller = controller_listener(c);
    const struct srv_listener_setting *inter = replication_listener(c);
    struct node_peer_security *s = &c->sasl->peers;
    bool has_tls = finish_tls(c, controller);
    read_principals(c);
    if (srv_config_has(c, SASL_MODE))
        s->mode = has_mode(c, SASL_MODE, "accept") ? NODE_LOGIN_OPTIONAL : NODE_LOGIN_REQUIRED;
    if (node_protocol_has_sasl(controller->protocol))
        finish_controller_login(c, controller, has_tls);
    if (inter != NULL && inter != controller && node_protocol_has_sasl(inter->protocol))
        finish_inter_broker_login(c, inter, controller);
    if (s->mode == NODE_LOGIN_REQUIRED && s->realms[NODE_REALM_CONTROLLER].listener == NULL &&
        s->realms[NODE_REALM_INTER_BROKER].listener == NULL)
        srv_config_error(c,
                         SASL_MODE " is require, but listener %s has no SASL. Map it to SASL_SSL "
                                   "or SASL_PLAINTEXT in listener.security.protocol.map",
                         controller->name);
    if (c->errors_count == 0)
        check_exposure(c, controller);
}
