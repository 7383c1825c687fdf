#include "broker/server/store_load.h"

#include <openssl/ssl.h>

#include "broker/node/base/sasl.h"
#include "broker/tls/certificate.h"
#include "broker/tls/chain.h"
#include "broker/tls/trial.h"

/* ---- the names of a node ---- */

bool srv_certificate_is_listed(const struct srv_config *config, X509 *certificate, int32_t node_id)
{
    for (size_t i = 0; i < config->peer_names_count; i++) {
        const struct srv_peer_name *entry = &config->peer_names[i];
        if ((entry->node_id < 0 || entry->node_id == node_id) &&
            tls_certificate_has_name(certificate, entry->name, true))
            return true;
    }
    return false;
}

/* The host that the certificate should be valid for, as in this node's hello. May be NULL. */
static const char *host_of(const struct srv_store_load *l)
{
    const struct srv_config *config = l->config;
    const struct srv_listener_setting *own = l->setting;
    bool borrows = own->controller && (own->unbound || own->advertises_default);
    for (size_t i = 0; borrows && i < config->listeners_count; i++) {
        if (config->listeners[i].inter_broker)
            return config->listeners[i].advertised_host;
    }
    return own->advertised_host;
}

char *srv_certificate_principal(const struct srv_listener_setting *setting, const X509 *certificate)
{
    const struct tls_rules *rules = setting->principal_rules;
    char *subject = tls_certificate_subject(certificate);
    char *principal = rules != NULL ? tls_rules_apply(rules, subject) : NULL;
    (void)kb_free(subject);
    return principal;
}

/* Whether other nodes admit this one by its principal: see node/peer/certificates.c. A login or a
 * voter's host would do in its place. */
static bool needs_principal(const struct srv_store_load *l, X509 *current, X509 *next)
{
    const struct srv_config *config = l->config;
    const struct node_peer_security *peers = &config->sasl->peers;
    const char *host = host_of(l);
    if (!l->setting->controller || host == NULL ||
        peers->realms[NODE_REALM_CONTROLLER].listener != NULL ||
        (!config->observer && tls_certificate_has_name(next, host, false)))
        return false;
    return peers->skips_host_check || tls_certificate_has_name(current, host, false);
}

static char *lost_principal(const struct srv_store_load *l, const X509 *current, const X509 *next)
{
    const struct node_peer_security *peers = &l->config->sasl->peers;
    char *used = srv_certificate_principal(l->setting, current);
    char *offered = srv_certificate_principal(l->setting, next);
    char *lost = NULL;
    if (used != NULL && node_peer_security_lists(peers, used) &&
        (offered == NULL || !node_peer_security_lists(peers, offered)))
        lost = kb_asprintf("the principal User:%s (or another one in %s)", used,
                           srv_config_is_set(l->config, "kvorum.peer.users") ? "kvorum.peer.users"
                                                                             : "super.users");
    (void)kb_free(used);
    (void)kb_free(offered);
    return lost;
}

/* The name by which other nodes know this one, in a new string, if the next certificate lacks it.
 */
static char *lost_name(const struct srv_store_load *l, X509 *current, X509 *next)
{
    const struct srv_config *config = l->config;
    const char *host = host_of(l);
    int32_t id = config->node_id;
    if (tls_certificate_binding(next, id) == TLS_THIS_NODE ||
        srv_certificate_is_listed(config, next, id))
        return NULL;
    if (l->setting->controller && tls_certificate_binding(current, id) == TLS_THIS_NODE)
        return kb_asprintf("the name URI:" TLS_NODE_URI "%d", id);
    if (l->setting->controller && srv_certificate_is_listed(config, current, id))
        return kb_strdup("a name from kvorum.peer.certificate.names");
    if (host != NULL && tls_certificate_has_name(current, host, false) &&
        !tls_certificate_has_name(next, host, false))
        return kb_asprintf("the name %s", host);
    return needs_principal(l, current, next) ? lost_principal(l, current, next) : NULL;
}

/* NULL, or a new sentence on why the loaded stores would break the links between nodes. */
static char *check_links(const struct srv_store_load *l)
{
    X509 *current = SSL_CTX_get0_certificate(l->current);
    char *why = tls_trial_replacement(l->current, l->loaded);
    if (why != NULL || !tls_is_current(current))
        return why;
    char *name = lost_name(l, current, SSL_CTX_get0_certificate(l->loaded));
    if (name != NULL)
        why = kb_asprintf("the new certificate lacks %s, by which other nodes recognize this one",
                          name);
    (void)kb_free(name);
    return why;
}

/* ---- loading ---- */

bool srv_store_values_set(struct srv_store_values *v, const struct meta_store_values *next)
{
    bool changed = false;
    for (int i = 0; i < META_STORE_KEYS; i++) {
        const char *text = next->of[i];
        if (v->of[i] != NULL && text != NULL ? strcmp(v->of[i], text) == 0 : v->of[i] == text)
            continue;
        (void)kb_free(v->of[i]);
        v->of[i] = text != NULL ? kb_strdup(text) : NULL;
        changed = true;
    }
    return changed;
}

void srv_store_values_release(struct srv_store_values *v)
{
    (void)srv_store_values_set(v, &(struct meta_store_values){0});
}

void srv_store_load_init(struct srv_store_load *l, const struct srv_config *config,
                         const struct srv_listener_setting *setting,
                         const struct meta_store_values *values, SSL_CTX *current)
{
    *l = (struct srv_store_load){.config = config, .setting = setting, .current = current};
    (void)srv_store_values_set(&l->values, values);
    if (current != NULL)
        (void)SSL_CTX_up_ref(current);
}

void srv_store_load_release(struct srv_store_load *l)
{
    srv_store_values_release(&l->values);
    SSL_CTX_free(l->current);
    SSL_CTX_free(l->loaded);
    (void)kb_free(l->warnings);
    (void)kb_free(l->error);
    *l = (struct srv_store_load){0};
}

static const char *dynamic_value(const void *values, const char *key)
{
    for (int i = 0; i < META_STORE_KEYS; i++) {
        if (strcmp(meta_store_key(i)->info.name, key) == 0)
            return ((const struct srv_store_values *)values)->of[i];
    }
    return NULL;
}

bool srv_store_values_have_trust(const struct srv_store_values *v)
{
    const struct tls_settings dynamic = tls_settings_of(dynamic_value, v);
    return tls_settings_have_trust(&dynamic);
}

static void override(const char **setting, const char *dynamic)
{
    if (dynamic != NULL)
        *setting = dynamic;
}

static struct tls_settings settings_of(const struct srv_store_load *l)
{
    const struct tls_settings dynamic = tls_settings_of(dynamic_value, &l->values);
    struct tls_settings s = l->setting->tls;
    override(&s.keystore_location, dynamic.keystore_location);
    override(&s.keystore_password, dynamic.keystore_password);
    override(&s.key_password, dynamic.key_password);
    override(&s.key_location, dynamic.key_location);
    override(&s.keystore_key, dynamic.keystore_key);
    override(&s.keystore_chain, dynamic.keystore_chain);
    override(&s.truststore_location, dynamic.truststore_location);
    override(&s.truststore_password, dynamic.truststore_password);
    override(&s.truststore_certificates, dynamic.truststore_certificates);
    return s;
}

struct tls_digests srv_store_load_digests(const struct srv_store_load *l)
{
    const struct tls_settings settings = settings_of(l);
    return tls_settings_digests(&settings);
}

/* NULL, or a new sentence on why the loaded stores must not replace the current ones. */
static char *check_replacement(const struct srv_store_load *l)
{
    /* On the controller listener a node id may take the host's place, so check_links decides. */
    char *why = tls_trial_certificate(l->current, l->loaded,
                                      l->setting->controller ? NULL : l->setting->advertised_host);
    for (size_t i = 0; why == NULL && l->hosts != NULL && l->hosts[i] != NULL; i++)
        why = tls_trial_certificate(l->current, l->loaded, l->hosts[i]);
    return why == NULL && l->setting->tls_for_links ? check_links(l) : why;
}

void srv_store_load_run(struct srv_store_load *l)
{
    struct srv_listener_setting next = *l->setting;
    next.tls = settings_of(l);
    l->loaded = srv_listener_load_tls(&next, l->config->node_id, &l->warnings, &l->error);
    if (l->loaded != NULL && l->current != NULL)
        l->error = check_replacement(l);
    if (l->error == NULL) {
        l->expiry_ms = tls_context_expiry_ms(l->loaded);
        return;
    }
    srv_store_load_discard(l);
}

void srv_store_load_discard(struct srv_store_load *l)
{
    SSL_CTX_free(l->loaded);
    l->loaded = NULL;
    l->warnings = kb_free(l->warnings);
}
