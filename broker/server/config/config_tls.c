/* Loads the stores of the TLS listeners, and decides how traffic between nodes is protected. */
#include <openssl/ssl.h>
#include <string.h>

#include "broker/server/config/config_steps.h"
#include "broker/tls/certificate.h"
#include "broker/tls/trial.h"

#define PEER_NAMES "kvorum.peer.certificate.names"
#define PEER_MODE "kvorum.peer.tls.mode"

struct scope {
    const struct srv_config *config;
    const char *listener;
};

static const char *lookup(const void *arg, const char *key)
{
    const struct scope *scope = arg;
    return srv_config_listener_text(scope->config, scope->listener, key);
}

struct tls_settings srv_config_tls(const struct srv_config *c, const char *listener)
{
    return tls_settings_of(lookup, &(struct scope){c, listener});
}

/* Returns NULL or a new error. A failed trial is only a warning, because nodes may trust each other
 * without trusting themselves, and a single node needs no links. */
static char *check_for_nodes(SSL_CTX *context, int32_t node_id, struct kb_buf *warnings)
{
    if (tls_certificate_binding(SSL_CTX_get0_certificate(context), node_id) == TLS_OTHER_NODE)
        return kb_asprintf("the certificate belongs to another node. Set ssl.keystore.location to "
                           "one with the name URI:" TLS_NODE_URI "%d",
                           node_id);
    char *failure = tls_trial_alone(context);
    if (failure != NULL)
        kb_buf_printf(warnings, " Links between nodes may fail: %s.", failure);
    return kb_free(failure);
}

SSL_CTX *srv_listener_load_tls(const struct srv_listener_setting *l, int32_t node_id,
                               char **ret_warnings, char **ret_why)
{
    struct kb_buf warnings = {0};
    SSL_CTX *context = tls_context_load(&l->tls, l->controller ? TLS_PEER : TLS_SERVER, &warnings,
                                        ret_why);
    char *why = context != NULL && l->controller ? check_for_nodes(context, node_id, &warnings)
                                                 : NULL;
    if (why != NULL) {
        SSL_CTX_free(context);
        context = NULL;
        *ret_why = why;
    }
    if (context != NULL)
        *ret_warnings = warnings.size > 0 ? kb_strdup((const char *)warnings.data + 1) : NULL;
    kb_buf_release(&warnings);
    return context;
}

/* ---- between nodes ---- */

/* The secured listener that Kafka would replicate through, or NULL. */
static const struct srv_listener_setting *inter_broker_listener(struct srv_config *c)
{
    bool by_name = srv_config_has(c, "inter.broker.listener.name");
    const char *protocol = srv_config_text(c, "security.inter.broker.protocol");
    const char *name = by_name ? srv_config_text(c, "inter.broker.listener.name") : protocol;
    bool by_protocol = *protocol != '\0' && strcasecmp(protocol, "PLAINTEXT") != 0;
    const struct srv_listener_setting *found = NULL;
    for (size_t i = 0; i < c->listeners_count; i++) {
        const struct srv_listener_setting *l = &c->listeners[i];
        if (l->protocol == NODE_PLAINTEXT)
            continue;
        if ((by_name || by_protocol) && strcasecmp(l->name, name) == 0)
            return l;
        if (found == NULL && strcasecmp(node_protocol_name(l->protocol), protocol) == 0)
            found = l;
    }
    if (found == NULL && by_protocol)
        srv_config_error(c,
                         "security.inter.broker.protocol is %s, but no listener has that protocol. "
                         "Map the controller listener to SSL in listener.security.protocol.map and "
                         "remove this setting, or set it to PLAINTEXT",
                         protocol);
    return found;
}

/* All traffic between nodes uses the controller listener, so that listener takes on the protection
 * that Kafka would give to either kind. The only protection is mutual TLS. */
static void secure_controller(struct srv_config *c, struct srv_listener_setting *l)
{
    const struct srv_listener_setting *inter = inter_broker_listener(c);
    bool demanded = l->protocol != NODE_PLAINTEXT;
    const struct srv_listener_setting *source = demanded ? l : inter;
    if (source == NULL)
        return;
    if (inter != NULL && !node_protocol_has_tls(l->protocol) &&
        node_protocol_has_tls(inter->protocol))
        source = inter;
    if (!node_protocol_has_tls(source->protocol) || !tls_settings_have_trust(&source->tls)) {
        bool joins = c->voters_count == 1 && c->voters[0].id >= 0 && c->voters[0].id != c->node_id;
        if (demanded || c->observer || joins || c->voters_count > 1) /* else it runs alone */
            srv_config_error(
                c,
                "listener %s asks for %s between nodes, but nodes authenticate each other only by "
                "mutual TLS. Map %s to SSL in listener.security.protocol.map, and set "
                "ssl.keystore.location and ssl.truststore.location",
                source->name, node_protocol_name(source->protocol), l->name);
        l->protocol = NODE_PLAINTEXT;
        return;
    }
    if (l->protocol != NODE_SSL)
        srv_config_warn(c,
                        "listener %s carries all traffic between nodes, so it uses mutual TLS with "
                        "the stores of listener %s instead of %s",
                        l->name, source->name, node_protocol_name(l->protocol));
    l->protocol = NODE_SSL;
    l->tls = source->tls;
}

static void parse_peer_names(struct srv_config *c)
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

static void check_exposure(struct srv_config *c, struct srv_listener_setting *l, bool secured)
{
    bool has_tls = l->protocol == NODE_SSL;
    if (has_tls && !srv_config_has(c, PEER_MODE))
        srv_config_derive(c, PEER_MODE, "require");
    const char *mode = srv_config_text(c, PEER_MODE);
    if (!has_tls && (srv_config_is_set(c, PEER_MODE) || c->peer_names_count > 0))
        srv_config_error(c,
                         "%s is set, but listener %s has no TLS. Map it to SSL in "
                         "listener.security.protocol.map",
                         c->peer_names_count > 0 ? PEER_NAMES : PEER_MODE, l->name);
    l->exposed = !l->unbound && (has_tls ? strcmp(mode, "require") != 0 : secured);
    if (l->exposed)
        srv_config_warn(
            c,
            "listener %s admits nodes without authentication: whoever reaches it can read and "
            "change all data. %s",
            l->name,
            has_tls ? "Finish the move to " PEER_MODE "=require"
                    : "Map it to SSL in listener.security.protocol.map, or firewall its port");
}

/* ---- listeners ---- */

static void check_class(struct srv_config *c, const char *listener, const char *key,
                        const char *built_in, const char *instead)
{
    const char *name = srv_config_listener_text(c, listener, key);
    if (name != NULL && *name != '\0' && strcmp(name, built_in) != 0)
        srv_config_error(
            c, "listener %s: %s is %s, but Java classes cannot be loaded. Remove it and use %s",
            listener, key, name, instead);
}

static void load_listener(struct srv_config *c, struct srv_listener_setting *l)
{
    char *why = NULL;
    check_class(c, l->name, "ssl.engine.factory.class",
                "org.apache.kafka.common.security.ssl.DefaultSslEngineFactory",
                "ssl.keystore.location");
    l->tls_fingerprint = tls_settings_fingerprint(&l->tls);
    l->tls_context = srv_listener_load_tls(l, c->node_id, &l->tls_warnings, &why);
    if (l->tls_warnings != NULL) /* certificates.c shows them in status until the files change */
        srv_config_warn(c, "listener %s: %s", l->name, l->tls_warnings);
    if (why == NULL && l->protocol == NODE_SSL && !l->controller)
        l->principal_rules = tls_rules_parse(
            srv_config_listener_text(c, l->name, "ssl.principal.mapping.rules"), &why);
    if (tls_rules_warning(l->principal_rules) != NULL)
        srv_config_notice(c, "listener %s: %s", l->name, tls_rules_warning(l->principal_rules));
    if (why != NULL)
        srv_config_error(c, "listener %s: %s", l->name, why);
    (void)kb_free(why);
}

static void read_settings(struct srv_config *c, struct srv_listener_setting *l)
{
    check_class(c, l->name, "principal.builder.class",
                "org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder",
                "ssl.principal.mapping.rules");
    l->tls = srv_config_tls(c, l->name);
    /* With SASL, only the listener's own key asks for certificates (KIP-684). */
    if (l->protocol == NODE_SASL_SSL &&
        srv_config_listener_value(c, l->name, "ssl.client.auth") == NULL)
        l->tls.client_auth = NULL;
}

/* The prefixes of ignored keys would hide a typo that leaves a listener open to everyone. */
static void check_client_auth_keys(struct srv_config *c)
{
    for (size_t i = 0; i < c->others_count; i++) {
        const struct srv_other_setting *other = &c->others[i];
        const char *tail = strstr(other->key, "ssl.c");
        const char *nearest = tail != NULL && !other->used ? srv_key_nearest(tail) : NULL;
        if (nearest != NULL && strcmp(nearest, "ssl.client.auth") == 0)
            srv_config_warn(
                c,
                "%s: %s applies to no listener, so it requires no certificates. Check its spelling",
                other->value.where, other->key);
    }
}

void srv_config_finish_tls(struct srv_config *c)
{
    size_t errors = c->errors_count;
    bool secured = srv_config_has(c, "authorizer.class.name");
    srv_config_find_stores(c);
    parse_peer_names(c);
    for (size_t i = 0; i < c->listeners_count; i++) {
        if (c->listeners[i].protocol == NODE_PLAINTEXT)
            continue;
        secured = true;
        read_settings(c, &c->listeners[i]);
    }
    if (secured)
        check_client_auth_keys(c);
    for (size_t i = 0; i < c->listeners_count && c->errors_count == errors; i++) {
        struct srv_listener_setting *l = &c->listeners[i];
        if (l->controller)
            secure_controller(c, l);
        if (l->controller && c->errors_count == errors)
            check_exposure(c, l, secured);
        if (node_protocol_has_tls(l->protocol))
            load_listener(c, l);
    }
}

void srv_config_release_tls(struct srv_config *c)
{
    for (size_t i = 0; i < c->listeners_count; i++) {
        SSL_CTX_free(c->listeners[i].tls_context);
        (void)kb_free(c->listeners[i].tls_warnings);
        (void)tls_rules_free(c->listeners[i].principal_rules);
    }
    for (size_t i = 0; i < c->peer_names_count; i++)
        (void)kb_free(c->peer_names[i].name);
    (void)kb_free(c->peer_names);
}
