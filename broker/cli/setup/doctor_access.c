/* kvorum doctor: who can reach the cluster, and what they can do. */
#include "broker/cli/cmd/access/acl_requests.h"
#include "broker/cli/setup/doctor_private.h"
#include "broker/tls/certificate.h"

constexpr int64_t DAY_MS = 86400000;

static enum setup_result worse(enum setup_result a, enum setup_result b)
{
    return a == SETUP_FAILED || b == SETUP_OK ? a : b;
}

/* Whether an item of the list is this name, or NAME:VALUE. *ret gets what follows the colon. */
static bool find_item(struct kw_str list, const char *name, char ret[32])
{
    char *text = kb_strndup(list.data, list.data != NULL ? (size_t)list.size : 0);
    bool found = false;
    for (char *rest = text, *item = NULL; !found && (item = strsep(&rest, ",")) != NULL;) {
        item += strspn(item, " \t");
        size_t size = strcspn(item, ": \t");
        found = size == strlen(name) && strncasecmp(item, name, size) == 0;
        if (found)
            (void)snprintf(ret, 32, "%s", item + size + strspn(item + size, ": \t"));
    }
    (void)kb_free(text);
    return found;
}

static bool is_controller(const struct doctor_node *n, const char *listener)
{
    struct kw_str names = doctor_config(n->configs, "controller.listener.names");
    return find_item(names.size > 0 ? names : kw_str_of("CONTROLLER"), listener, (char[32]){0});
}

static enum setup_result has_sasl(const struct doctor_node *n, const char *listener)
{
    char protocol[32];
    struct kw_str map = doctor_config(n->configs, "listener.security.protocol.map");
    if (map.data == NULL)
        return SETUP_UNKNOWN;
    const char *name = find_item(map, listener, protocol) ? protocol : listener;
    return strncasecmp(name, "SASL_", strlen("SASL_")) == 0 ? SETUP_OK : SETUP_FAILED;
}

static enum setup_result judge_tls(const struct doctor_node *n)
{
    if (n->status == NULL || n->status->n_listeners == 0)
        return SETUP_UNKNOWN;
    for (size_t i = 0; i < n->status->n_listeners; i++) {
        if (!n->status->listeners[i]->has_certificate_left_ms)
            return SETUP_FAILED;
    }
    return SETUP_OK;
}

static enum setup_result judge_login(const struct doctor_node *n, const Kvorum__StatusListener *l)
{
    enum setup_result sasl = has_sasl(n, l->name);
    /* listener.name.NAME.ssl.client.auth decides, and a node does not describe such keys. */
    return sasl == SETUP_FAILED && l->has_certificate_left_ms ? SETUP_UNKNOWN : sasl;
}

static enum setup_result judge_logins(const struct doctor_node *n)
{
    if (n->admits_anonymous)
        return SETUP_FAILED;
    if (n->configs == NULL || n->status->n_listeners == 0)
        return SETUP_UNKNOWN;
    enum setup_result result = doctor_config_is(n, "kvorum.sasl.oauthbearer.allow.unsigned",
                                                "false");
    for (size_t i = 0; i < n->status->n_listeners; i++) {
        const Kvorum__StatusListener *l = n->status->listeners[i];
        if (l->name != NULL && !is_controller(n, l->name))
            result = worse(result, judge_login(n, l));
    }
    return result;
}

static enum setup_result judge_peers(const struct doctor_node *n)
{
    if (n->configs == NULL)
        return SETUP_UNKNOWN;
    enum setup_result result = SETUP_OK;
    for (size_t i = 0; i < n->status->n_listeners; i++) {
        const Kvorum__StatusListener *l = n->status->listeners[i];
        if (l->exposed)
            return SETUP_FAILED;
        if (l->name != NULL && is_controller(n, l->name) && !l->has_certificate_left_ms)
            result = worse(result, has_sasl(n, l->name));
    }
    return result;
}

static enum setup_result judge_acls(const struct doctor_node *n)
{
    enum setup_result unset = doctor_config_is(n, "authorizer.class.name", "");
    if (unset != SETUP_FAILED)
        return unset == SETUP_OK ? SETUP_FAILED : SETUP_UNKNOWN;
    return doctor_config_is(n, "allow.everyone.if.no.acl.found", "false");
}

static enum setup_result judge_certificates(const struct doctor_node *n)
{
    if (n->status == NULL)
        return SETUP_UNKNOWN;
    for (size_t i = 0; i < n->status->n_listeners; i++) {
        const Kvorum__StatusListener *l = n->status->listeners[i];
        if (l->has_certificate_left_ms && l->certificate_left_ms < TLS_EXPIRY_WARNING_DAYS * DAY_MS)
            return SETUP_FAILED;
    }
    for (size_t i = 0; i < n->status->n_notices; i++) {
        const char *key = n->status->notices[i]->key;
        if (key != NULL && strncmp(key, TLS_REFUSAL_NOTICE, strlen(TLS_REFUSAL_NOTICE)) == 0)
            return SETUP_FAILED;
    }
    return SETUP_OK;
}

static enum setup_result judge_metrics(const struct doctor_node *n)
{
    return n->metrics;
}

static bool starts_with(struct kw_str text, const char *start)
{
    return (size_t)text.size >= strlen(start) && strncasecmp(text.data, start, strlen(start)) == 0;
}

static enum setup_result judge_site(const struct doctor_node *n, const char *key)
{
    static const char *const safe[] = {"https://", "127.", "localhost:", "[::1]:"};
    struct kw_str listener = doctor_config(n->configs, key);
    if (listener.data == NULL)
        return SETUP_UNKNOWN;
    if (starts_with(listener, "http://"))
        listener = (struct kw_str){.data = listener.data + strlen("http://"),
                                   .size = listener.size - (int32_t)strlen("http://")};
    for (size_t i = 0; i < sizeof(safe) / sizeof(safe[0]); i++) {
        if (listener.size == 0 || starts_with(listener, safe[i]))
            return SETUP_OK;
    }
    return SETUP_FAILED;
}

static enum setup_result judge_sites(const struct doctor_node *n)
{
    return worse(judge_site(n, "kvorum.http.listener"), judge_site(n, "kvorum.registry.listener"));
}

static bool has_any_certificate(const struct doctor *d)
{
    for (size_t i = 0; i < d->nodes_count; i++) {
        const Kvorum__StatusResponse *s = d->nodes[i].status;
        for (size_t k = 0; s != NULL && k < s->n_listeners; k++) {
            if (s->listeners[k]->has_certificate_left_ms)
                return true;
        }
    }
    return false;
}

static bool opens_everything(const struct kw_acl *a)
{
    return a->operation != KW_ACL_DESCRIBE && a->operation != KW_ACL_DESCRIBE_CONFIGS &&
           a->operation != KW_ACL_IDEMPOTENT_WRITE &&
           (a->resource == KW_ACL_CLUSTER || kw_str_is(a->name, "*"));
}

static void check_grants(struct doctor *d)
{
    const struct kw_acl filter = {.resource = KW_ACL_ANY,
                                  .pattern = KW_ACL_ANY,
                                  .operation = KW_ACL_ANY,
                                  .permission = KW_ACL_ALLOW,
                                  .principal = kw_str_of("User:*")};
    struct cli_acl_list acls = {0};
    size_t count = 0;
    cli_client_renew(d->client);
    if (cli_acls_are_disabled(d->client, d->arena))
        return;
    cli_client_renew(d->client);
    if (cli_acls_describe(d->client, d->arena, &filter, &acls) != CLI_OK)
        setup_finding_add(d->findings, "acls", SETUP_UNKNOWN,
                          "Use a user with Describe on the cluster.",
                          "whether an ACL grants access to all users");
    for (size_t i = 0; i < acls.count; i++)
        count += opens_everything(&acls.items[i]);
    if (count > 0)
        setup_finding_add(d->findings, "acls", SETUP_WARNING,
                          "Give each application its own ACLs. See: kvorum acl ls",
                          "User:* has %zu ACL%s on the cluster or on all resources of a type",
                          count, CLI_PLURAL(count));
    (void)kb_free(acls.items);
}

void doctor_check_access(struct doctor *d)
{
    static const struct doctor_rule rules[] = {
        {"tls", judge_tls, false, "all listeners use TLS", "a listener has no TLS",
         "Map each listener to SSL or SASL_SSL. For a new cluster, see: kvorum init --help"},
        {"logins", judge_logins, true, "every client must prove who it is",
         "clients need not prove who they are",
         "Map each client listener to SASL_SSL, or test that it refuses a client without a "
         "certificate (ssl.client.auth=required). Accept no unsigned tokens."},
        {"nodes", judge_peers, false, "only authenticated nodes can join",
         "the controller listener admits anyone as a node",
         "Map it to SSL. See \"Securing a running cluster\" in node-security.md."},
        {"acls", judge_acls, false, "ACLs deny what they do not allow",
         "a client needs no ACL to read or change data",
         "Set authorizer.class.name, and leave allow.everyone.if.no.acl.found false. See "
         "authorization.md."},
        {"metrics", judge_metrics, true, "every broker serves metrics",
         "metrics are off, or a request for them fails,",
         "Set kvorum.http.listener, and check that a request for /metrics succeeds from where "
         "Prometheus runs. See metrics.md."},
        {"console", judge_sites, false, "HTTP is served only with TLS or on loopback",
         "the console or the registry is on the network without TLS",
         "Set its listener to https://HOST:PORT."},
    };
    static const struct doctor_rule certificates = {
        "certificates",
        judge_certificates,
        false,
        "the listeners' certificates are valid for 21 days or more",
        "a certificate expires within 21 days, or a new one was refused,",
        "Run kvorum cert renew, and install the hosts' folders. For a refusal, see: kvorum status"};
    for (size_t i = 0; i < d->nodes_count; i++) {
        if (!d->nodes[i].node->controller_only)
            d->nodes[i].metrics = doctor_scrape(d, &d->nodes[i]);
    }
    for (size_t i = 0; i < sizeof(rules) / sizeof(rules[0]); i++)
        doctor_apply(d, &rules[i]);
    check_grants(d);
    if (has_any_certificate(d))
        doctor_apply(d, &certificates);
}
