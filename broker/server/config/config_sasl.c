/* The mechanisms and limits of SASL listeners, and the first SCRAM users. */
#include <openssl/rand.h>

#include "broker/server/config/sasl_private.h"
#include "broker/tls/fetch.h"
#include "proto/base/assert.h"

#define MECHANISMS "sasl.enabled.mechanisms"
#define INITIAL_USER "kvorum.initial.user"
#define INITIAL_PASSWORD "kvorum.initial.password.file"
#define OAUTH "sasl.oauthbearer."
#define JWKS_URL OAUTH "jwks.endpoint.url"
#define ALLOW_UNSIGNED "kvorum.sasl.oauthbearer.allow.unsigned"
#define PACKAGE "org.apache.kafka.common.security."

const char *srv_sasl_text(const struct srv_sasl_scope *s, const char *key)
{
    char *prefixed = kb_asprintf("%s.%s", ks_mechanism_name(s->mechanism), key);
    const struct srv_config_value *v = srv_config_listener_value(s->config, s->listener->name,
                                                                 prefixed);
    const char *general = srv_config_listener_text(s->config, s->listener->name, key);
    const char *text = v != NULL ? v->text : general;
    (void)kb_free(prefixed);
    return text != NULL && *text != '\0' ? text : NULL;
}

static char *copy_of(const struct srv_sasl_scope *s, const char *key)
{
    const char *text = srv_sasl_text(s, key);
    return text != NULL ? kb_strdup(text) : NULL;
}

static bool is_true(const struct srv_sasl_scope *s, const char *key)
{
    const char *text = srv_sasl_text(s, key);
    return text != NULL && strcasecmp(text, "true") == 0;
}

static int64_t number_of(const struct srv_sasl_scope *s, const char *key)
{
    struct meta_key info = meta_setting(key);
    const char *text = srv_sasl_text(s, key);
    int64_t value = 0;
    if (text != NULL && srv_parse_int(text, &value) && value >= info.min && value <= info.max)
        return value;
    srv_config_error(s->config, "listener %s: %s must be a whole number from %lld to %lld",
                     s->listener->name, key, (long long)info.min, (long long)info.max);
    return info.min;
}

/* Ignoring a plug-in could admit users that it would refuse. */
static void check_class(const struct srv_sasl_scope *s, const char *key, const char *built_in)
{
    const char *name = srv_sasl_text(s, key);
    struct kb_view rest = kb_view_str(name != NULL ? name : "");
    if (name != NULL && (!ks_skip_prefix(&rest, PACKAGE) ||
                         !srv_is_choice(built_in, (const char *)rest.data, rest.size)))
        srv_config_error(s->config,
                         "listener %s: %s is %s, but Java classes cannot be loaded. Remove the "
                         "setting to use the built-in %s",
                         s->listener->name, key, name, ks_mechanism_name(s->mechanism));
}

/* ---- OAUTHBEARER ---- */

static char *audiences_of(const char *list)
{
    struct kb_buf joined = {0};
    const char *item = NULL;
    size_t size = 0;
    while (list != NULL && srv_next_item(&list, &item, &size))
        kb_buf_printf(&joined, "%.*s,", (int)size, item);
    return (char *)joined.data;
}

/* A provider may be down when the broker starts, but a file has to be right. */
static void check_keys_url(const struct srv_sasl_scope *s)
{
    struct kb_view url = kb_view_str(s->listener->keys_url);
    if (ks_skip_prefix(&url, "http://")) {
        srv_config_warn(s->config, JWKS_URL " is not encrypted, so whoever controls the network "
                                            "can forge tokens. Use https or a file");
    } else if (ks_skip_prefix(&url, "file:")) {
        struct kb_buf json = {0};
        int error = srv_host_read(s->config->host, (const char *)url.data, KS_JWKS_BYTES_MAX,
                                  &json);
        const char *why = strerror(error);
        if (error == 0)
            s->listener->server.tokens.keys = ks_jwks_parse(ks_view(&json), &why);
        if (ks_jwks_is_empty(s->listener->server.tokens.keys))
            srv_config_error(s->config, JWKS_URL ": cannot use %s: %s", s->listener->keys_url,
                             s->listener->server.tokens.keys != NULL ? KS_JWKS_EMPTY : why);
        kb_buf_release(&json);
    } else if (!ks_skip_prefix(&url, "https://")) {
        srv_config_error(s->config, JWKS_URL " must start with https://, http:// or file:");
    }
}

/* The listener's other mechanisms work without libcurl, so the broker starts. */
static void check_http_client(const struct srv_sasl_scope *s)
{
    const char *why = tls_fetch_unavailable(s->listener->keys_url);
    if (why != NULL)
        srv_config_warn(s->config, JWKS_URL " cannot be read: %s", why);
}

/* Kafka refuses to start without either. Without an audience, tokens that have one are refused, so
 * that opens nothing. */
static void check_expected_claims(const struct srv_sasl_scope *s)
{
    const struct ks_jwt_policy *tokens = &s->listener->server.tokens;
    if (tokens->issuer == NULL && !is_true(s, OAUTH "allow.unverified.issuer"))
        srv_config_error(
            s->config,
            "listener %s would accept tokens of any issuer that shares its signing keys. "
            "Set " OAUTH "expected.issuer, or " OAUTH "allow.unverified.issuer=true",
            s->listener->name);
    if (tokens->audiences == NULL && !tokens->any_audience)
        srv_config_notice(s->config,
                          "listener %s accepts only tokens without an audience. Set " OAUTH
                          "expected.audience, or " OAUTH "allow.unverified.audience=true",
                          s->listener->name);
}

static void finish_oauthbearer(const struct srv_sasl_scope *s)
{
    struct node_sasl_listener *l = s->listener;
    bool id_tokens = strcasecmp(srv_config_text(s->config, "kvorum.http.oidc.token"), "id") == 0;
    l->server.tokens = (struct ks_jwt_policy){
        .issuer = copy_of(s, OAUTH "expected.issuer"),
        .audiences = audiences_of(srv_sasl_text(s, OAUTH "expected.audience")),
        .subject_claim = copy_of(s, OAUTH "sub.claim.name"),
        .fallback_claim = copy_of(s, "kvorum." OAUTH "fallback.claim"),
        .console_client = id_tokens ? copy_of(s, "kvorum.http.oidc.client.id") : NULL,
        .allow_id_tokens = is_true(s, "kvorum." OAUTH "allow.id.tokens"),
        .allow_unverified_email = is_true(s, "kvorum." OAUTH "allow.unverified.email"),
        .roles_claim = copy_of(s, "kvorum." OAUTH "roles.claim"),
        .clock_skew_ms = number_of(s, OAUTH "clock.skew.seconds") * 1000,
        .any_audience = is_true(s, OAUTH "allow.unverified.audience"),
    };
    l->keys_refresh_ms = (uint64_t)number_of(s, OAUTH "jwks.endpoint.refresh.ms");
    l->keys_url = copy_of(s, JWKS_URL);
    check_class(s, OAUTH "jwt.validator.class",
                "oauthbearer.DefaultJwtValidator|oauthbearer.BrokerJwtValidator");
    if (l->keys_url != NULL) {
        check_keys_url(s);
        check_http_client(s);
        check_expected_claims(s);
    } else if (is_true(s, ALLOW_UNSIGNED)) {
        l->server.tokens.allow_unsigned = true;
        srv_config_warn(s->config,
                        "listener %s accepts unsigned tokens: anyone can log in as any user",
                        l->name);
    } else {
        srv_config_error(s->config,
                         "listener %s enables OAUTHBEARER without signing keys. Set " JWKS_URL
                         ", or for tests " ALLOW_UNSIGNED "=true",
                         l->name);
    }
}

/* ---- users ---- */

static void add_initial_user(struct srv_config *c, const char *key, const char *name,
                             const char *password)
{
    uint8_t random[2 * KS_RANDOM_BYTES];
    int done = RAND_bytes(random, sizeof(random));
    KB_ASSERT(done == 1);
    if (!node_sasl_add_initial_user(c->sasl, name, password, random))
        srv_config_error(c, "%s: " KS_NAME_RULE, key);
}

static void finish_initial_user(struct srv_config *c)
{
    if (srv_config_has(c, INITIAL_USER) != srv_config_has(c, INITIAL_PASSWORD)) {
        srv_config_error(c, "set both " INITIAL_USER " and " INITIAL_PASSWORD ", or neither");
    } else if (srv_config_has(c, INITIAL_USER)) {
        char *password = srv_config_read_secret(c, INITIAL_PASSWORD,
                                                srv_config_text(c, INITIAL_PASSWORD));
        /* The password is stored only once, so an unnoticed space would lock the operator out. */
        if (password != NULL && strchr(" \t", password[strlen(password) - 1]) != NULL)
            srv_config_error(c, INITIAL_PASSWORD ": the password ends with white space. Remove it");
        else if (password != NULL)
            add_initial_user(c, INITIAL_USER, srv_config_text(c, INITIAL_USER), password);
        (void)kb_free(password);
    }
}

/* The Bitnami image's two lists. They become users of this server or, without one, SCRAM users. */
static void add_listed_users(struct srv_config *c, struct ks_server *plain)
{
    const char *names = srv_config_text(c, "client.users");
    const char *passwords = srv_config_text(c, "client.passwords");
    const char *item = NULL;
    size_t size = 0;
    bool paired = true;
    while (paired && names != NULL && srv_next_item(&names, &item, &size)) {
        char *name = kb_strndup(item, size);
        paired = passwords != NULL && srv_next_item(&passwords, &item, &size);
        char *password = paired ? kb_strndup(item, size) : NULL;
        if (paired && plain != NULL)
            ks_server_add_user(plain, name, password);
        else if (paired)
            add_initial_user(c, "client.users", name, password);
        (void)kb_free(name);
        (void)kb_free(password);
    }
    if (!paired || (passwords != NULL && srv_next_item(&passwords, &item, &size)))
        srv_config_error(c, "client.passwords must list one password for each of client.users");
}

/* ---- listeners ---- */

static void finish_mechanism(const struct srv_sasl_scope *s, enum node_protocol protocol)
{
    struct node_sasl_listener *l = s->listener;
    size_t errors = s->config->errors_count;
    l->server.enabled[s->mechanism] = true;
    l->session_ms[s->mechanism] = (uint64_t)number_of(s, "connections.max.reauth.ms");
    check_class(s, "sasl.server.callback.handler.class",
                "authenticator.SaslServerCallbackHandler|"
                "plain.internals.PlainServerCallbackHandler|"
                "scram.internals.ScramServerCallbackHandler|"
                "oauthbearer.OAuthBearerValidatorCallbackHandler|"
                "oauthbearer.secured.OAuthBearerValidatorCallbackHandler|"
                "oauthbearer.internals.unsecured.OAuthBearerUnsecuredValidatorCallbackHandler");
    srv_sasl_read_jaas(s);
    if (s->mechanism == KS_OAUTHBEARER || s->mechanism == KS_GSSAPI)
        l->token_bytes_max = (uint32_t)number_of(s, "sasl.server.max.receive.size");
    if (s->mechanism == KS_GSSAPI && s->config->errors_count == errors)
        srv_sasl_finish_kerberos(s, node_protocol_name(protocol));
    if (s->mechanism == KS_OAUTHBEARER)
        finish_oauthbearer(s);
    if (s->mechanism == KS_PLAIN && l->server.users_count == 0)
        add_listed_users(s->config, &l->server);
    if (s->mechanism == KS_PLAIN && l->server.users_count == 0 && s->config->errors_count == errors)
        srv_config_error(
            s->config,
            "listener %s enables PLAIN but has no users. Set "
            "listener.name.%s.plain.sasl.jaas.config=%s required user_NAME=\"PASSWORD\"; "
            "or put that into the section KafkaServer of a JAAS file",
            l->name, l->name, ks_mechanism_login_module(KS_PLAIN));
}

const char *srv_config_mechanisms(const struct srv_config *c, const char *listener)
{
    const char *list = srv_config_listener_text(c, listener, MECHANISMS);
    if (list != NULL)
        return list;
    if (srv_config_has(c, "client.users"))
        return "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512";
    return srv_config_has(c, INITIAL_USER) || srv_config_has(c, "kvorum.initial.users.file")
               ? "SCRAM-SHA-256,SCRAM-SHA-512"
               : "GSSAPI";
}

/* Returns whether it has SCRAM. */
static bool finish_listener(struct srv_config *c, const struct srv_listener_setting *setting)
{
    struct srv_sasl_scope s = {c, node_sasl_add_listener(c->sasl, setting->name)};
    const bool *enabled = s.listener->server.enabled;
    const char *list = srv_config_mechanisms(c, setting->name);
    const char *item = NULL;
    size_t size = 0;
    size_t count = 0;
    for (; srv_next_item(&list, &item, &size); count++) {
        s.mechanism = ks_mechanism_find(kb_view_of(item, size));
        if (s.mechanism == KS_MECHANISMS)
            srv_config_error(c, MECHANISMS ": %.*s is not supported. Use " KS_MECHANISM_NAMES,
                             (int)size, item);
        else if (!enabled[s.mechanism])
            finish_mechanism(&s, setting->protocol);
    }
    if (count == 0)
        srv_config_error(c,
                         "listener %s has security protocol %s, but no mechanism. Set " MECHANISMS
                         " to " KS_MECHANISM_NAMES,
                         setting->name, node_protocol_name(setting->protocol));
    if (!node_protocol_has_tls(setting->protocol) && (enabled[KS_PLAIN] || enabled[KS_OAUTHBEARER]))
        srv_config_warn(c, "listener %s receives passwords or tokens unencrypted. Use SASL_SSL",
                        setting->name);
    return enabled[KS_SCRAM_SHA_256] || enabled[KS_SCRAM_SHA_512];
}

static void drop_messages(char **messages, size_t *count, size_t keep)
{
    while (*count > keep)
        (void)kb_free(messages[--*count]);
}

/* For Kafka's tools. Nodes log in by other settings, so the node must also start if these are
 * missing or wrong. The listener then offers no mechanism. */
static void finish_controller_listener(struct srv_config *c,
                                       const struct srv_listener_setting *setting)
{
    size_t warnings = c->warnings_count;
    size_t notices = c->notices_count;
    KB_ASSERT(c->errors_count == 0);
    (void)finish_listener(c, setting);
    struct node_sasl_listener *l = c->sasl->listeners;
    if (c->errors_count > 0) {
        memset(l->server.enabled, 0, sizeof(l->server.enabled));
        l->keys_url = kb_free(l->keys_url);
    }
    drop_messages(c->errors, &c->errors_count, 0);
    drop_messages(c->warnings, &c->warnings_count, warnings);
    drop_messages(c->notices, &c->notices_count, notices);
}

static void refuse_delegation_tokens(struct srv_config *c, const char *key)
{
    const struct srv_config_value *v = srv_config_other(c, key);
    if (v != NULL && v->text[0] != '\0' && c->sasl->listeners != NULL)
        srv_config_error(c, "%s: %s is set. %s", v->where, key, srv_refused_key_find(key)->remedy);
}

static size_t count_items(const char *list)
{
    const char *item = NULL;
    size_t size = 0;
    size_t count = 0;
    while (list != NULL && srv_next_item(&list, &item, &size))
        count++;
    return count;
}

/* Only a controller creates users, and one that is no broker has no client listener to go by. */
static bool creates_users_for_brokers(const struct srv_config *c)
{
    return c->controller_only && strstr(srv_config_mechanisms(c, ""), "SCRAM") != NULL &&
           count_items(srv_config_text(c, "client.users")) ==
               count_items(srv_config_text(c, "client.passwords"));
}

void srv_config_finish_sasl(struct srv_config *c)
{
    bool scram = creates_users_for_brokers(c);
    c->sasl = node_sasl_new();
    c->sasl->login_timeout_ms = (uint32_t)srv_config_int(c, "kvorum.sasl.login.timeout.ms");
    c->sasl->failure_delay_ms =
        (uint32_t)srv_config_int(c, "connection.failed.authentication.delay.ms");
    c->sasl->logins_per_address_max =
        (uint32_t)srv_config_int(c, "kvorum.sasl.max.logins.per.address");
    srv_config_load_initial_users(c);
    finish_initial_user(c);
    for (size_t i = 0; i < c->listeners_count; i++) {
        if (!c->listeners[i].controller && node_protocol_has_sasl(c->listeners[i].protocol))
            scram |= finish_listener(c, &c->listeners[i]);
    }
    if (scram && c->errors_count == 0)
        add_listed_users(c, NULL);
    if (c->errors_count == 0)
        srv_config_finish_peers(c);
    refuse_delegation_tokens(c, "delegation.token.secret.key");
    refuse_delegation_tokens(c, "delegation.token.master.key");
    for (size_t i = 0; i < c->listeners_count && c->errors_count == 0; i++) {
        const struct srv_listener_setting *l = &c->listeners[i];
        if (l->controller && !l->unbound && node_protocol_has_sasl(l->protocol))
            finish_controller_listener(c, l);
    }
}
