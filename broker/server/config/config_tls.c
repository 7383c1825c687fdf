/* Loads the stores of the TLS listeners. */
#include <openssl/ssl.h>
#include <string.h>

#include "broker/server/config/config_steps.h"
#include "broker/tls/certificate.h"
#include "broker/tls/trial.h"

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
static char *check_for_links(const struct srv_listener_setting *l, SSL_CTX *context,
                             int32_t node_id, struct kb_buf *warnings)
{
    if (l->controller &&
        tls_certificate_binding(SSL_CTX_get0_certificate(context), node_id) == TLS_OTHER_NODE)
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
    /* As in Java, other brokers are then verified against the system's CAs. */
    if (context != NULL && l->inter_broker && !tls_settings_have_trust(&l->tls))
        (void)SSL_CTX_set_default_verify_dir(context);
    char *why = context != NULL && l->tls_for_links
                    ? check_for_links(l, context, node_id, &warnings)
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

/* A node with a controller listener has an inter-broker listener even if it names none. */
static bool is_for_links(const struct srv_config *c, const struct srv_listener_setting *l)
{
    bool used = srv_config_is_set(c, "inter.broker.listener.name") ||
                srv_config_is_set(c, "security.inter.broker.protocol");
    for (size_t i = 0; i < c->listeners_count; i++)
        used = used || c->listeners[i].unbound;
    return l->controller || (l->inter_broker && used);
}

/* Only a warning, because clients may skip the check, or reach a proxy with its own certificate. */
static void check_advertised_host(struct srv_config *c, const struct srv_listener_setting *l)
{
    if (l->tls_context == NULL || l->controller || l->advertised_host == NULL)
        return;
    X509 *certificate = SSL_CTX_get0_certificate(l->tls_context);
    if (certificate != NULL && !tls_certificate_has_name(certificate, l->advertised_host, false))
        srv_config_warn(c,
                        "listener %s: the certificate is not valid for the advertised host %s, so "
                        "clients that verify host names will refuse it",
                        l->name, l->advertised_host);
}

static void load_listener(struct srv_config *c, struct srv_listener_setting *l)
{
    char *why = NULL;
    check_class(c, l->name, "ssl.engine.factory.class",
                "org.apache.kafka.common.security.ssl.DefaultSslEngineFactory",
                "ssl.keystore.location");
    l->tls_for_links = is_for_links(c, l);
    l->tls_digests = tls_settings_digests(&l->tls);
    l->tls_context = srv_listener_load_tls(l, c->node_id, &l->tls_warnings, &why);
    if (l->tls_warnings != NULL) /* certificates.c shows them in status until the files change */
        srv_config_warn(c, "listener %s: %s", l->name, l->tls_warnings);
    check_advertised_host(c, l);
    if (why == NULL && l->protocol == NODE_SSL && !l->controller)
        l->principal_rules = tls_rules_parse(
            srv_config_listener_text(c, l->name, "ssl.principal.mapping.rules"), &why);
    if (tls_rules_warning(l->principal_rules) != NULL)
        srv_config_notice(c, "listener %s: %s", l->name, tls_rules_warning(l->principal_rules));
    if (why != NULL)
        srv_config_error(c, "listener %s: %s", l->name, why);
    why = kb_free(why);
    if (l->controller)
        l->principal_rules = tls_rules_parse(
            srv_config_listener_text(c, l->name, "ssl.principal.mapping.rules"), &why);
    if (why != NULL) /* most nodes are recognized without their principal */
        srv_config_notice(c, "listener %s: %s", l->name, why);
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
    srv_config_parse_peer_names(c);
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
            srv_config_choose_peer_tls(c, l);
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
