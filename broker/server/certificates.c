#include "broker/server/certificates.h"

#include <openssl/ssl.h>

#include "broker/api/stores.h"
#include "broker/node/base/expiries.h"
#include "broker/node/base/notices.h"
#include "broker/node/base/state.h"
#include "broker/server/net/tls.h"
#include "broker/server/renewal.h"
#include "broker/tls/certificate.h"
#include "coordinator/metadata/config/dynamic_config.h"
#include "proto/base/assert.h"
#include "proto/base/certificate.h"
#include "proto/base/log.h"
#include "proto/base/quote.h"

constexpr int64_t DAY_MS = 86400000;

enum {
    CONFIGS_POLL_MS = 100,
    UNSTABLE_RETRY_MS = 100,
    LISTENERS_MAX = SRV_LISTENERS_MAX + SRV_HTTPS_SITES,
    QUERY_CAS_MAX = 16, /* few, because the CAs are sent with each query of the console */
};

struct listener {
    struct srv_certificates *owner;
    const struct srv_listener_setting *setting;
    const char *const *hosts;   /* as in srv_store_load */
    struct srv_tls tls;         /* for HTTPS, only its context */
    struct tls_digests digests; /* of the files in use */
    struct kb_log_rate expiry_rate;
    int64_t expiry_ms;
    char *warnings;                 /* about the stores in use; may be NULL */
    char *refusal;                  /* why the files are not in use; NULL if they are */
    struct srv_store_values values; /* the dynamic configs in the image */
    bool values_changed;            /* since the last load began */
    /* The values were set before this node started. The stores in the node's own settings may be
     * several renewals older, so a comparison with them says nothing. Never true for a controller:
     * its values may not have been tried, and its own stores must work for it to get this far. */
    bool restoring;
};

struct https_site {
    struct srv_listener_setting setting;
    const char *hosts[SRV_HTTP_URLS_MAX + 1];
    struct listener *listener; /* NULL until it is opened */
};

/* The job's while it runs. */
struct reload {
    struct kb_job job;
    struct srv_certificates *owner;
    struct srv_renewal parts[LISTENERS_MAX]; /* in the order of the listeners */
    size_t count;                            /* 0 while it does not run */
    bool stable;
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
    struct listener listeners[LISTENERS_MAX];
    size_t count;     /* of Kafka's protocol, which come first */
    size_t all_count; /* with those of HTTPS */
    struct https_site sites[SRV_HTTPS_SITES];
    char *query_trust; /* see srv_certificates_query_trust */
    struct reload reload;
    struct kb_timer *reload_timer;
    struct listener *controller; /* NULL if nodes talk in plaintext */
    bool dials_plaintext;
    struct kb_timer *configs_timer;
    bool caught_up; /* the image has all that was committed before the node started */
    LIST_HEAD(, check) checks;
};

/* ---- reloading ---- */

static void report(const struct listener *l)
{
    struct node *node = l->owner->node;
    const char *name = l->setting->name;
    if (node == NULL)
        return;
    char *stores_key = kb_asprintf("stores:%s", name);
    char *refusal_key = kb_asprintf(TLS_REFUSAL_NOTICE "%s", name);
    if (l->warnings != NULL)
        (void)node_notice_set(node, stores_key, NODE_NOTICE_WARNING, "listener %s: %s", name,
                              l->warnings);
    else
        (void)node_notice_clear(node, stores_key);
    if (l->refusal != NULL)
        (void)node_notice_set(node, refusal_key, NODE_NOTICE_WARNING,
                              "listener %s keeps its previous certificates: %s. Correct the files "
                              "before this node restarts.",
                              name, l->refusal);
    else
        (void)node_notice_clear(node, refusal_key);
    if (l >= &l->owner->listeners[l->owner->count])
        node_expiry_set(node, node->config.node_id, name, l->expiry_ms);
    (void)kb_free(stores_key);
    (void)kb_free(refusal_key);
}

static long long days_left(const struct listener *l)
{
    return (l->expiry_ms - kb_env_wall_ms(l->owner->env)) / DAY_MS;
}

static void warn_of_expiry(struct listener *l)
{
    uint64_t suppressed = 0;
    if (days_left(l) < TLS_EXPIRY_WARNING_DAYS &&
        kb_log_rate_allow(&l->expiry_rate, kb_env_now_ms(l->owner->env), DAY_MS, &suppressed))
        kb_log_warn("server", "event=certificate_expiring listener=%s days_left=%lld",
                    l->setting->name, days_left(l));
}

/* Before any connection has the listener's context. */
static void keep_query_trust(const struct listener *l, const struct srv_store_values *values)
{
    struct srv_certificates *c = l->owner;
    if (l->setting != c->config->http.client)
        return;
    c->query_trust = kb_free(c->query_trust);
    if (!srv_store_values_have_trust(values))
        c->query_trust = tls_context_trusted_pem(l->tls.context, QUERY_CAS_MAX);
}

static void take_stores(struct listener *l, struct srv_renewal *part)
{
    SSL_CTX_free(l->tls.context);
    l->tls.context = part->load.loaded;
    l->digests = part->tried;
    l->expiry_ms = part->load.expiry_ms;
    (void)kb_free(l->warnings);
    l->warnings = part->load.warnings;
    part->load.loaded = NULL;
    part->load.warnings = NULL;
}

static void take_result(struct listener *l, struct srv_renewal *part)
{
    const char *error = part->load.error;
    if (part->load.loaded != NULL) {
        take_stores(l, part);
        keep_query_trust(l, &part->load.values);
        l->restoring &= l->values_changed;
        kb_log_info("server", "event=certificate_reloaded listener=%s days_left=%lld",
                    l->setting->name, days_left(l));
        if (l->warnings != NULL)
            kb_log_warn("server", "event=certificate_warning listener=%s why=%s", l->setting->name,
                        KB_QUOTE(l->warnings));
    } else if (error != NULL && (l->refusal == NULL || strcmp(error, l->refusal) != 0)) {
        kb_log_warn("server",
                    "event=certificate_reload_failed listener=%s why=%s hint=\"the previous stores "
                    "remain in use\"",
                    l->setting->name, KB_QUOTE(error));
    }
    (void)kb_free(l->refusal);
    l->refusal = part->load.error;
    part->load.error = NULL;
    report(l);
    warn_of_expiry(l);
}

static uint64_t reload_interval_ms(const struct srv_certificates *c)
{
    return (uint64_t)srv_config_int(c->config, "kvorum.ssl.reload.interval.ms");
}

static int run_reload(struct kb_job *job, struct kb_fs *fs)
{
    struct reload *r = (struct reload *)job;
    r->stable = srv_renewal_run(r->parts, r->count);
    return 0;
}

static void on_reloaded(struct kb_job *job, int result)
{
    struct reload *r = (struct reload *)job;
    struct srv_certificates *c = r->owner;
    uint64_t wait_ms = reload_interval_ms(c);
    for (size_t i = 0; i < r->count; i++) {
        struct listener *l = &c->listeners[i];
        if (r->stable)
            take_result(l, &r->parts[i]);
        else
            l->values_changed |= r->parts[i].forced;
        wait_ms = l->values_changed ? 0 : wait_ms;
        srv_store_load_release(&r->parts[i].load);
    }
    r->count = 0;
    kb_timer_arm(c->reload_timer, r->stable ? wait_ms : UNSTABLE_RETRY_MS);
}

static void start_reload(void *arg)
{
    struct srv_certificates *c = arg;
    struct reload *r = &c->reload;
    KB_ASSERT(r->count == 0);
    for (; r->count < c->all_count; r->count++) {
        struct listener *l = &c->listeners[r->count];
        struct srv_renewal *part = &r->parts[r->count];
        struct meta_store_values values;
        for (int i = 0; i < META_STORE_KEYS; i++)
            values.of[i] = l->values.of[i];
        /* Refused files are tried again, because the result also depends on the time. */
        *part = (struct srv_renewal){.in_use = l->digests,
                                     .forced = l->values_changed || l->refusal != NULL,
                                     .independent = l->restoring};
        srv_store_load_init(&part->load, c->config, l->setting, &values,
                            l->restoring ? NULL : l->tls.context);
        part->load.hosts = l->hosts;
        l->values_changed = false;
    }
    r->job = (struct kb_job){.run = run_reload, .done = on_reloaded};
    if (r->count > 0)
        kb_env_job(c->env, &r->job);
    else
        kb_timer_arm(c->reload_timer, reload_interval_ms(c));
}

static void reload_soon(struct listener *l)
{
    if (l->owner->reload.count == 0)
        kb_timer_arm(l->owner->reload_timer, 0);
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
    for (size_t i = 0; i < c->all_count; i++)
        report(&c->listeners[i]);
}

/* ---- listeners ---- */

static void add_listener(struct srv_certificates *c, const struct srv_listener_setting *setting)
{
    struct listener *l = &c->listeners[c->count++];
    const char *mode = srv_config_text(c->config, "kvorum.peer.tls.mode");
    l->owner = c;
    l->setting = setting;
    l->digests = setting->tls_digests;
    l->warnings = setting->tls_warnings != NULL ? kb_strdup(setting->tls_warnings) : NULL;
    l->expiry_ms = tls_context_expiry_ms(setting->tls_context);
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
    keep_query_trust(l, &l->values);
    warn_of_expiry(l);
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
    if (c->count == 0 && !config->http.listener.tls && !config->http.registry.tls)
        return kb_free(c);
    c->all_count = c->count;
    c->reload.owner = c;
    c->reload_timer = kb_timer_new(env, start_reload, c);
    kb_timer_arm(c->reload_timer, reload_interval_ms(c));
    return c;
}

struct srv_certificates *srv_certificates_free(struct srv_certificates *c)
{
    if (c == NULL)
        return NULL;
    for (size_t i = 0; i < c->all_count; i++) {
        struct listener *l = &c->listeners[i];
        if (i < c->count)
            srv_tls_release(&l->tls);
        else
            SSL_CTX_free(l->tls.context);
        srv_store_load_release(&c->reload.parts[i].load);
        srv_store_values_release(&l->values);
        (void)kb_free(l->warnings);
        (void)kb_free(l->refusal);
    }
    for (size_t i = 0; i < SRV_HTTPS_SITES; i++)
        (void)kb_free(c->sites[i].setting.name);
    (void)kb_free(c->query_trust);
    (void)kb_timer_free(c->reload_timer);
    for (struct check *k = LIST_FIRST(&c->checks), *next = NULL; k != NULL; k = next) {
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

bool srv_certificates_any_refused(const struct srv_certificates *c)
{
    for (size_t i = 0; c != NULL && i < c->all_count; i++) {
        if (c->listeners[i].refusal != NULL)
            return true;
    }
    return false;
}

/* ---- HTTPS ---- */

char *srv_certificates_open_https(struct srv_certificates *c, enum srv_https_site which)
{
    const struct srv_http_setting *http = &c->config->http;
    struct https_site *site = &c->sites[which];
    struct srv_renewal first = {.forced = true};
    KB_ASSERT(site->setting.name == NULL);
    site->setting = (struct srv_listener_setting){
        .name = kb_strdup(which == SRV_HTTPS_CONSOLE ? "HTTP" : "REGISTRY"),
        .advertised_host = which == SRV_HTTPS_REGISTRY ? http->client->advertised_host : NULL,
        .tls = http->tls};
    for (size_t i = 0; i < http->urls_count; i++)
        site->hosts[i] = http->urls[i].host;
    srv_store_load_init(&first.load, c->config, &site->setting, &(struct meta_store_values){0},
                        NULL);
    (void)srv_renewal_run(&first, 1); /* the next reload notices a change meanwhile */
    char *why = first.load.error != NULL ? kb_strdup(first.load.error) : NULL;
    if (why == NULL) {
        site->listener = &c->listeners[c->all_count++];
        *site->listener =
            (struct listener){.owner = c, .setting = &site->setting, .hosts = site->hosts};
        take_stores(site->listener, &first);
        report(site->listener);
    }
    srv_store_load_release(&first.load);
    return why;
}

SSL_CTX *srv_certificates_https(const struct srv_certificates *c, enum srv_https_site which)
{
    const struct listener *l = c != NULL ? c->sites[which].listener : NULL;
    return l != NULL ? l->tls.context : NULL;
}

const char *srv_certificates_query_trust(const struct srv_certificates *c)
{
    return c != NULL ? c->query_trust : NULL;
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
