/* The console and the schema registry: where they listen, and how they reach the cluster. */
#include <stdio.h>
#include <string.h>

#include "broker/node/base/sasl.h"
#include "broker/server/config/config_steps.h"

#define LISTENER "kvorum.http.listener"
#define REGISTRY "kvorum.registry.listener"
#define URLS "kvorum.http.advertised.urls"
#define CLIENT "kvorum.http.client.listener"
#define OIDC_CLIENT "kvorum.http.oidc.client.id"
#define OIDC_PARAMETERS "kvorum.http.oidc.parameters"

static bool asks_for_certificates(const struct srv_config *c, const struct srv_listener_setting *l)
{
    const char *mode = srv_config_listener_text(c, l->name, "ssl.client.auth");
    return l->protocol == NODE_SSL && mode != NULL && *mode != '\0' &&
           strcasecmp(mode, "none") != 0;
}

static bool is_secured(const struct srv_config *c)
{
    bool secured = srv_config_has(c, "authorizer.class.name");
    for (size_t i = 0; i < c->listeners_count; i++) {
        const struct srv_listener_setting *l = &c->listeners[i];
        secured |= !l->controller &&
                   (node_protocol_has_sasl(l->protocol) || asks_for_certificates(c, l));
    }
    return secured;
}

/* The console logs in with a password or a token. */
static bool has_only_kerberos(const struct srv_config *c, const struct srv_listener_setting *l)
{
    const char *list = srv_config_mechanisms(c, l->name);
    const char *item = NULL;
    size_t size = 0;
    while (srv_next_item(&list, &item, &size)) {
        if (!srv_is_choice("GSSAPI", item, size))
            return false;
    }
    return node_protocol_has_sasl(l->protocol);
}

/* The console connects to every broker at that listener's advertised address. In a container, an
 * address on localhost works only from outside. */
static int rank(const struct srv_config *c, const struct srv_listener_setting *l)
{
    const char *internal = srv_config_listener_text(c, l->name, "inter.broker.listener.name");
    if (l->controller)
        return 0;
    if (srv_config_has(c, CLIENT))
        return strcasecmp(l->name, srv_config_text(c, CLIENT)) == 0;
    if (is_secured(c) && !node_protocol_has_sasl(l->protocol))
        return 0;
    if (has_only_kerberos(c, l))
        return 1;
    if (internal != NULL && strcasecmp(l->name, internal) == 0)
        return 4;
    return srv_is_loopback(l->advertised_host) ? 2 : 3;
}

static void choose_client_listener(struct srv_config *c, const char *key)
{
    int best = 0;
    for (size_t i = 0; i < c->listeners_count; i++) {
        if (rank(c, &c->listeners[i]) > best) {
            c->http.client = &c->listeners[i];
            best = rank(c, c->http.client);
        }
    }
    if (best == 0 && srv_config_has(c, CLIENT))
        srv_config_error(c, CLIENT ": \"%s\" is not a client listener. Use a name from listeners",
                         srv_config_text(c, CLIENT));
    else if (c->listeners_count == 1)
        srv_config_error(
            c, "%s needs a client listener, also on a controller-only node. Add one to listeners",
            key);
    else if (best == 0)
        srv_config_error(
            c,
            "%s needs a login on a secured cluster, but no listener uses "
            "SASL. Add one, or name a listener that needs no client certificate in " CLIENT
            " to give every visitor the rights of User:ANONYMOUS",
            key);
    else if (c->http.client->port == 0)
        srv_config_error(c, "%s needs a fixed port for listener %s", key, c->http.client->name);
}

static void finish_urls(struct srv_config *c)
{
    struct srv_http_setting *h = &c->http;
    const char *at = srv_config_has(c, URLS) ? srv_config_text(c, URLS) : "";
    const char *item = NULL;
    size_t size = 0;
    while (srv_next_item(&at, &item, &size)) {
        struct srv_url *url = &h->urls[h->urls_count];
        if (h->urls_count == SRV_HTTP_URLS_MAX || !srv_url_parse(item, size, url) ||
            srv_is_wildcard(url->host)) {
            srv_config_error(c,
                             URLS ": cannot use \"%.*s\". List up to %d URLs without a path, such "
                                  "as http://localhost:8080",
                             (int)size, item, SRV_HTTP_URLS_MAX);
            return;
        }
        h->urls_count++;
    }
    if (h->urls_count > 0)
        return;
    h->urls[h->urls_count++] = h->listener;
    if (srv_is_wildcard(h->listener.host))
        (void)snprintf(h->urls[0].host, sizeof(h->urls[0].host), "%s", h->client->advertised_host);
}

static void finish_tls(struct srv_config *c, const char *key)
{
    c->http.tls = srv_config_tls(c, "HTTP");
    /* The plain key is meant for Kafka clients. Browsers and probes rarely have a certificate. */
    if (srv_config_listener_value(c, "HTTP", "ssl.client.auth") == NULL)
        c->http.tls.client_auth = "none";
    if (!tls_settings_have_key(&c->http.tls))
        srv_config_error(c,
                         "%s uses https, but there is no certificate. Set ssl.keystore.location or "
                         "listener.name.http.ssl.keystore.location",
                         key);
}

static void parse_listener(struct srv_config *c, const char *key, int example, struct srv_url *ret)
{
    const char *text = srv_config_text(c, key);
    if (srv_config_has(c, key) &&
        (strchr(text, ':') == NULL || !srv_url_parse(text, strlen(text), ret)))
        srv_config_error(c,
                         "%s: \"%s\" is not HOST:PORT or https://HOST:PORT, as in 127.0.0.1:%d%s",
                         key, text, example, srv_template_hint(text));
}

static void check_logins(struct srv_config *c, const char *site, const char *key,
                         const struct srv_url *url)
{
    if (url->port == 0 || c->http.mechanisms == NULL)
        return;
    if (!url->tls && !srv_is_loopback(url->host))
        srv_config_warn(c, "the %s receives passwords without encryption. Set %s=https://HOST:PORT",
                        site, key);
    if (has_only_kerberos(c, c->http.client))
        srv_config_warn(c,
                        "nobody can sign in to the %s, because listener %s has only Kerberos. "
                        "Add a mechanism such as SCRAM-SHA-512 to sasl.enabled.mechanisms",
                        site, c->http.client->name);
}

static const struct ks_jwt_policy *token_policy(const struct srv_config *c)
{
    const struct node_sasl_listener *l = c->sasl != NULL ? c->sasl->listeners : NULL;
    while (l != NULL && strcasecmp(l->name, c->http.client->name) != 0)
        l = l->next;
    return l != NULL && l->server.enabled[KS_OAUTHBEARER] ? &l->server.tokens : NULL;
}

/* Every visitor can read them, and the page's own parameters protect the flow. */
static void check_oidc_parameters(struct srv_config *c)
{
    static const char reserved[] = "client_id|client_secret|code_challenge|code_challenge_method|"
                                   "nonce|redirect_uri|response_mode|response_type|scope|state";
    struct kb_view rest = kb_view_str(srv_config_text(c, OIDC_PARAMETERS));
    while (rest.size > 0) {
        struct kb_view value = ks_next_field(&rest, '&');
        struct kb_view name = ks_next_field(&value, '=');
        if (name.size == 0 || value.data == NULL || memchr(value.data, '=', value.size) != NULL ||
            strcspn((const char *)name.data, " ?\"'") < name.size)
            srv_config_error(c, OIDC_PARAMETERS
                             " must be URL-encoded NAME=VALUE pairs with & between them");
        else if (srv_is_choice(reserved, (const char *)name.data, name.size))
            srv_config_error(c, OIDC_PARAMETERS " cannot set %.*s, which the console manages",
                             (int)name.size, (const char *)name.data);
    }
}

static void finish_single_sign_on(struct srv_config *c)
{
    struct srv_http_setting *h = &c->http;
    if (h->tokens == NULL) {
        srv_config_error(c,
                         OIDC_CLIENT " needs OAUTHBEARER, but listener %s does not enable it. Add "
                                     "it to sasl.enabled.mechanisms, or set " CLIENT,
                         h->client->name);
        return;
    }
    struct kb_view issuer = kb_view_str(h->tokens->issuer != NULL ? h->tokens->issuer : "");
    if (!ks_skip_prefix(&issuer, "https://") && !ks_skip_prefix(&issuer, "http://"))
        srv_config_error(c, OIDC_CLIENT
                         " needs the provider's URL in sasl.oauthbearer.expected.issuer");
    h->oidc_client_id = srv_config_text(c, OIDC_CLIENT);
    h->oidc_scope = srv_config_text(c, "kvorum.http.oidc.scope");
    if (h->tokens->console_client != NULL && strstr(h->oidc_scope, "openid") == NULL)
        srv_config_error(c, "kvorum.http.oidc.token=id needs openid in kvorum.http.oidc.scope");
    if (srv_config_has(c, OIDC_PARAMETERS))
        check_oidc_parameters(c);
}

void srv_config_finish_http(struct srv_config *c)
{
    struct srv_http_setting *h = &c->http;
    parse_listener(c, LISTENER, 8080, &h->listener);
    if (!c->controller_only) /* which may share its settings with the brokers */
        parse_listener(c, REGISTRY, 8081, &h->registry);
    if (h->listener.port != 0 || h->registry.port != 0)
        choose_client_listener(c, h->listener.port != 0 ? LISTENER : REGISTRY);
    if (h->client == NULL)
        return;
    if (h->listener.port != 0)
        finish_urls(c);
    h->host_check = srv_config_listener_text(c, h->client->name,
                                             "ssl.endpoint.identification.algorithm");
    if (node_protocol_has_sasl(h->client->protocol))
        h->mechanisms = srv_config_mechanisms(c, h->client->name);
    h->tokens = token_policy(c);
    if (h->listener.port != 0 && srv_config_has(c, OIDC_CLIENT))
        finish_single_sign_on(c);
    check_logins(c, "console", LISTENER, &h->listener);
    check_logins(c, "schema registry", REGISTRY, &h->registry);
    if (h->listener.tls || h->registry.tls)
        finish_tls(c, h->listener.tls ? LISTENER : REGISTRY);
}
