#include "broker/server/certificates.h"

#include <openssl/ssl.h>

#include "broker/api/stores.h"
#include "broker/node/base/notices.h"
#include "broker/node/base/state.h"
#include "broker/server/net/tls.h"
#include "broker/server/store_load.h"
#include "broker/tls/certificate.h"
#include "coordinator/metadata/config/dynamic_config.h"
#include "proto/base/assert.h"
#include "proto/base/certificate.h"
#include "proto/base/log.h"
#include "proto/base/quote.h"

#define DAY_MS ((int64_t)86400000)

enum { CONFIGS_POLL_MS = 100 };

struct listener {
    struct kb_job reload;
    struct srv_certificates *owner;
    const struct srv_listener_setting *setting;
    struct srv_tls tls;
    struct kb_timer *timer;
    struct kb_log_rate expiry_rate;
    int64_t expiry_ms;
    char *warnings;                 /* about the stores in use; may be NULL */
    char *refusal;                  /* why the files are not in use; NULL if they are */
    struct srv_store_values values; /* the dynamic configs in the image */
    bool values_changed;            /* since the last load began */
    /* They were set before this node started. The stores of its own settings may be several
     * renewals older, so a comparison with them says nothing. Never for a controller: its values
     * may not have been tried, and its own stores must work for it to get this far. */
    bool restoring;
    bool loading;

    /* The job's while it runs. */
    uint64_t fingerprint; /* of the files as last tried */
    bool forced;
    struct srv_store_load load;
};

/* A trial of stores that an admin request wants to set. */
struct check {
    struct kb_job job;
    struct listener *listener;
    struct srv_store_load load;
    api_stores_checked_fn *fn; /* NULL: cancelled */
    void *arg;
    LIST_ENTRY(check) entries;
};

struct srv_certificates {
    struct kb_env *env;
    const struct srv_config *config;
    struct node *node; /* may be NULL */
    struct listener listeners[SRV_LISTENERS_MAX];
    size_t count;
    struct listener *controller; /* NULL if nodes talk in plaintext */
    bool dials_plaintext;
    struct kb_timer *configs_timer;
    bool caught_up; /* the image has all that was committed before the node started */
    LIST_HEAD(, check) checks;
};

/* ---- reloading ---- */

static int load_if_changed(struct kb_job *job, struct kb_fs *fs)
{
    struct listener *l = (struct listener *)job;
    uint64_t fingerprint = srv_store_load_fingerprint(&l->load);
    if (fingerprint != l->fingerprint || l->forced)
        srv_store_load_run(&l->load);
    l->fingerprint = fingerprint;
    return 0;
}

void srv_certificates_report_refusal(struct node *node, const char *listener, const char *why)
{
    char *key = kb_asprintf("reload:%s", listener);
    if (why != NULL)
        (void)node_notice_set(node, key, NODE_NOTICE_WARNING,
                              "listener %s keeps its previous certificates: %s. Correct the files "
                              "before this node restarts.",
                              listener, why);
    else
        (void)node_notice_clear(node, key);
    (void)kb_free(key);
}

static void report(const struct listener *l)
{
    struct node *node = l->owner->node;
    const char *name = l->setting->name;
    if (node == NULL)
        return;
    char *stores_key = kb_asprintf("stores:%s", name);
    if (l->warnings != NULL)
        (void)node_notice_set(node, stores_key, NODE_NOTICE_WARNING, "listener %s: %s", name,
                              l->warnings);
    else
        (void)node_notice_clear(node, stores_key);
    (void)kb_free(stores_key);
    srv_certificates_report_refusal(node, name, l->refusal);
}

static long long days_left(const struct listener *l)
{
    return (l->expiry_ms - kb_env_wall_ms(l->owner->env)) / DAY_MS;
}

static void watch(struct listener *l)
{
    const struct srv_config *config = l->owner->config;
    uint64_t suppressed = 0;
    if (days_left(l) < TLS_EXPIRY_WARNING_DAYS &&
        kb_log_rate_allow(&l->expiry_rate, kb_env_now_ms(l->owner->env), DAY_MS, &suppressed))
        kb_log_warn("server", "event=certificate_expiring listener=%s days_left=%lld",
                    l->setting->name, days_left(l));
    kb_timer_arm(l->timer, l->values_changed
                               ? 0
                               : (uint64_t)srv_config_int(config, "kvorum.ssl.reload.interval.ms"));
}

static void on_loaded(struct kb_job *job, int result)
{
    struct listener *l = (struct listener *)job;
    if (l->load.loaded != NULL) {
        SSL_CTX_free(l->tls.context);
        l->tls.context = l->load.loaded;
        l->expiry_ms = l->load.expiry_ms;
        l->load.loaded = NULL;
        l->restoring &= l->values_changed;
        kb_log_info("server", "event=certificate_reloaded listener=%s days_left=%lld",
                    l->setting->name, days_left(l));
        (void)kb_free(l->warnings);
        l->warnings = l->load.warnings;
        l->load.warnings = NULL;
        if (l->warnings != NULL)
            kb_log_warn("server", "event=certificate_warning listener=%s why=%s", l->setting->name,
                        KB_QUOTE(l->warnings));
    } else if (l->load.error != NULL &&
               (l->refusal == NULL || strcmp(l->load.error, l->refusal) != 0)) {
        kb_log_warn("server",
                    "event=certificate_reload_failed listener=%s why=%s hint=\"the previous stores "
                    "remain in use\"",
                    l->setting->name, KB_QUOTE(l->load.error));
    }
    (void)kb_free(l->refusal);
    l->refusal = l->load.error;
    l->load.error = NULL;
    srv_store_load_release(&l->load);
    l->loading = false;
    report(l);
    watch(l);
}

static void start_reload(void *arg)
{
    struct listener *l = arg;
    struct meta_store_values values;
    for (int i = 0; i < META_STORE_KEYS; i++)
        values.of[i] = l->values.of[i];
    srv_store_load_init(&l->load, l->owner->config, l->setting, &values,
                        l->restoring ? NULL : l->tls.context);
    /* Refused files are tried again, because the result also depends on the time. */
    l->forced = l->values_changed || l->refusal != NULL;
    l->values_changed = false;
    l->loading = true;
    l->reload = (struct kb_job){.run = load_if_changed, .done = on_loaded};
    kb_env_job(l->owner->env, &l->reload);
}

static void reload_soon(struct listener *l)
{
    if (!l->loading)
        kb_timer_arm(l->timer, 0);
}

/* ---- dynamic configs ---- */

static struct listener *find(struct srv_certificates *c, const char *name)
{
    for (size_t i = 0; c != NULL && name != NULL && i < c->count; i++) {
        if (strcmp(c->listeners[i].setting->name, name) == 0)
            return &c->listeners[i];
    }
    return NULL;
}

static void follow_configs(void *arg)
{
    struct srv_certificates *c = arg;
    const struct node *n = c->node;
    const struct meta_configs *configs = n->image != NULL
                                             ? meta_broker_configs(n->image, n->config.node_id)
                                             : NULL;
    for (size_t i = 0; i < c->count; i++) {
        struct listener *l = &c->listeners[i];
        const struct meta_store_values values = meta_store_values(configs, l->setting->name);
        if (!srv_store_values_set(&l->values, &values))
            continue;
        l->values_changed = true;
        l->restoring = !c->caught_up && !l->setting->controller && !c->config->controller_only;
        reload_soon(l);
    }
    c->caught_up |= n->broker_epoch != 0;
    kb_timer_arm(c->configs_timer, CONFIGS_POLL_MS);
}

static void check_free(struct check *k)
{
    LIST_REMOVE(k, entries);
    srv_store_load_release(&k->load);
    (void)kb_free(k);
}

static int run_check(struct kb_job *job, struct kb_fs *fs)
{
    srv_store_load_run(&((struct check *)job)->load);
    return 0;
}

/* Scripts for Kafka set an unchanged location to make the broker read the file again. */
static void on_checked(struct kb_job *job, int result)
{
    struct check *k = (struct check *)job;
    if (k->fn != NULL) {
        reload_soon(k->listener);
        k->fn(k->arg, k->load.error);
    }
    check_free(k);
}

static void *start_check(void *owner, const char *listener, const struct meta_store_values *values,
                         api_stores_checked_fn *fn, void *arg)
{
    struct srv_certificates *c = owner;
    struct listener *l = find(c, listener);
    KB_ASSERT(l != NULL);
    struct check *k = kb_new(struct check);
    *k = (struct check){
        .job = {.run = run_check, .done = on_checked}, .listener = l, .fn = fn, .arg = arg};
    srv_store_load_init(&k->load, c->config, l->setting, values, l->tls.context);
    LIST_INSERT_HEAD(&c->checks, k, entries);
    kb_env_job(c->env, &k->job);
    return k;
}

static void cancel_check(void *check)
{
    ((struct check *)check)->fn = NULL;
}

void srv_certificates_attach(struct srv_certificates *c, struct node *node)
{
    if (c == NULL)
        return;
    c->node = node;
    c->configs_timer = kb_timer_free(c->configs_timer);
    if (node == NULL)
        return;
    api_stores_attach(node, &(struct api_store_checker){start_check, cancel_check, c});
    c->configs_timer = kb_timer_new(c->env, follow_configs, c);
    kb_timer_arm(c->configs_timer, CONFIGS_POLL_MS);
    for (size_t i = 0; i < c->count; i++)
        report(&c->listeners[i]);
}

/* ---- listeners ---- */

static void add_listener(struct srv_certificates *c, const struct srv_listener_setting *setting)
{
    struct listener *l = &c->listeners[c->count++];
    const char *mode = srv_config_text(c->config, "kvorum.peer.tls.mode");
    l->owner = c;
    l->setting = setting;
    l->fingerprint = setting->tls_fingerprint;
    l->warnings = setting->tls_warnings != NULL ? kb_strdup(setting->tls_warnings) : NULL;
    l->expiry_ms = tls_context_expiry_ms(setting->tls_context);
    l->timer = kb_timer_new(c->env, start_reload, l);
    (void)SSL_CTX_up_ref(setting->tls_context);
    l->tls.context = setting->tls_context;
    l->tls.rules = setting->protocol == NODE_SSL ? setting->principal_rules : NULL;
    if (setting->controller) {
        c->controller = l;
        c->dials_plaintext = strcmp(mode, "accept") == 0;
        l->tls.between_nodes = true;
        l->tls.accepts_plaintext = strcmp(mode, "require") != 0;
    }
    srv_tls_init(&l->tls, setting->name);
    watch(l);
}

struct srv_certificates *srv_certificates_new(struct kb_env *env, const struct srv_config *config)
{
    struct srv_certificates *c = kb_new(struct srv_certificates);
    KB_ASSERT(config->errors_count == 0);
    c->env = env;
    c->config = config;
    for (size_t i = 0; i < config->listeners_count; i++) {
        if (node_protocol_has_tls(config->listeners[i].protocol))
            add_listener(c, &config->listeners[i]);
    }
    return c->count > 0 ? c : kb_free(c);
}

struct srv_certificates *srv_certificates_free(struct srv_certificates *c)
{
    for (size_t i = 0; c != NULL && i < c->count; i++) {
        struct listener *l = &c->listeners[i];
        srv_tls_release(&l->tls);
        srv_store_load_release(&l->load);
        srv_store_values_release(&l->values);
        (void)kb_free(l->warnings);
        (void)kb_free(l->refusal);
        (void)kb_timer_free(l->timer);
    }
    for (struct check *k = c != NULL ? LIST_FIRST(&c->checks) : NULL, *next = NULL; k != NULL;
         k = next) {
        next = LIST_NEXT(k, entries);
        check_free(k);
    }
    return kb_free(c);
}

const struct srv_transport *srv_certificates_transport(struct srv_certificates *c,
                                                       const char *listener, bool outgoing)
{
    struct listener *l = find(c, listener);
    return l == NULL || (outgoing && l == c->controller && c->dials_plaintext) ? NULL
                                                                               : &l->tls.transport;
}

int64_t srv_certificates_expiry_ms(struct srv_certificates *c, const char *listener)
{
    const struct listener *l = find(c, listener);
    return l != NULL ? l->expiry_ms : 0;
}

/* ---- certificates of nodes ---- */

static const struct listener *listener_of(const struct srv_certificates *c,
                                          const struct kb_conn *conn)
{
    for (size_t i = 0; c != NULL && i < c->count; i++) {
        if (srv_tls_carries(&c->listeners[i].tls, conn))
            return &c->listeners[i];
    }
    return NULL;
}

static enum kb_certificate_owner owner_of(const struct srv_config *config, X509 *certificate,
                                          const X509 *own, int32_t node_id)
{
    enum tls_binding binding = tls_certificate_binding(certificate, node_id);
    if (binding != TLS_UNBOUND)
        return binding == TLS_THIS_NODE ? KB_CERTIFICATE_NODE : KB_CERTIFICATE_OTHER;
    if (config->peer_names_count > 0)
        return srv_certificate_is_listed(config, certificate, node_id) ? KB_CERTIFICATE_NODE
                                                                       : KB_CERTIFICATE_OTHER;
    /* Where nodes carry ids, a certificate without one belongs to no node. */
    if (tls_certificate_binding(own, node_id) != TLS_UNBOUND)
        return KB_CERTIFICATE_OTHER;
    /* A shared certificate, which may have been renewed on one side only. */
    return tls_certificate_same_subject(certificate, own) &&
                   tls_certificate_same_alternative_names(certificate, own)
               ? KB_CERTIFICATE_NODE
               : KB_CERTIFICATE_UNKNOWN;
}

static int64_t chain_expiry_ms(const SSL *session, const X509 *certificate)
{
    const STACK_OF(X509) *chain = SSL_get0_verified_chain(session);
    int64_t earliest_ms = tls_certificate_expiry_ms(certificate);
    for (int i = 0; i < sk_X509_num(chain); i++) {
        int64_t expiry_ms = tls_certificate_expiry_ms(sk_X509_value(chain, i));
        earliest_ms = expiry_ms < earliest_ms ? expiry_ms : earliest_ms;
    }
    return earliest_ms;
}

void srv_certificates_describe(struct srv_certificates *c, const struct kb_conn *conn,
                               int32_t node_id, struct kb_certificate *ret)
{
    const struct listener *l = listener_of(c, conn);
    const SSL *session = l != NULL ? srv_tls_session(&l->tls, conn) : NULL;
    X509 *certificate = session != NULL ? srv_tls_peer_certificate(conn) : NULL;
    ret->owner = l == NULL ? KB_CERTIFICATE_NO_TLS : KB_CERTIFICATE_OTHER;
    if (certificate == NULL)
        return;
    const X509 *own = SSL_get_certificate(session);
    ret->expiry_ms = chain_expiry_ms(session, certificate);
    ret->owner = owner_of(c->config, certificate, own, node_id);
    if (ret->owner != KB_CERTIFICATE_UNKNOWN)
        return;
    int done = X509_digest(certificate, EVP_sha256(), ret->digest, NULL);
    KB_ASSERT(done == 1);
    char *subject = tls_certificate_subject(certificate);
    ret->has_own_subject = subject[0] != '\0' && tls_certificate_same_subject(certificate, own);
    char *principal = srv_certificate_principal(l->setting, certificate);
    (void)snprintf(ret->principal, sizeof(ret->principal), "%s",
                   principal != NULL ? principal : "");
    (void)kb_free(principal);
    (void)kb_free(subject);
}

bool srv_certificates_names(struct srv_certificates *c, const struct kb_conn *conn,
                            const char *host)
{
    const struct listener *l = listener_of(c, conn);
    const SSL *session = l != NULL ? srv_tls_session(&l->tls, conn) : NULL;
    X509 *certificate = session != NULL ? srv_tls_peer_certificate(conn) : NULL;
    return certificate != NULL && tls_certificate_has_name(certificate, host, false);
}
