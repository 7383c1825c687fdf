#include <fnmatch.h>
#include <openssl/ssl.h>

#include "broker/admin/client/conn.h"
#include "broker/admin/client/security_private.h"
#include "proto/client/keys.h"

enum { SECURED_NODE_TIMEOUT_MS = 4000 };

struct cli_security *cli_security_new(void)
{
    struct cli_security *s = kb_new(struct cli_security);
    kcl_settings_init(&s->settings);
    return s;
}

struct cli_security *cli_security_free(struct cli_security *s)
{
    if (s == NULL)
        return NULL;
    kcl_settings_release(&s->settings);
    kb_buf_release(&s->introduction);
    SSL_CTX_free(s->tls);
    return kb_free(s);
}

bool cli_security_owns(const char *key)
{
    return kcl_key_without_prefix(key) == key;
}

void cli_security_set(struct cli_security *s, const char *key, const char *value)
{
    kcl_settings_set(&s->settings, key, value);
}

void cli_security_set_introduction(struct cli_security *s, struct kb_view request)
{
    s->introduction.size = 0;
    kb_buf_append(&s->introduction, request.data, request.size);
}

const char *cli_security_get(const struct cli_security *s, const char *key)
{
    return kcl_settings_get(&s->settings, key);
}

bool cli_security_has_tls(const struct cli_security *s)
{
    return s != NULL && kcl_settings_have_tls(&s->settings);
}

bool cli_security_has_sasl(const struct cli_security *s)
{
    return s != NULL && kcl_settings_have_sasl(&s->settings);
}

const char *cli_security_user(const struct cli_security *s)
{
    return cli_security_has_sasl(s) ? kcl_settings_user(&s->settings) : NULL;
}

uint64_t cli_security_node_timeout_ms(const struct cli_security *s)
{
    bool secured = cli_security_has_tls(s) || cli_security_has_sasl(s);
    return secured ? SECURED_NODE_TIMEOUT_MS : CLI_NODE_TIMEOUT_MS;
}

static char *check_key(const char *key, const char *value)
{
    struct cli_nearest near = {.word = key};
    if (kcl_key_is_known(key, value))
        return NULL;
    if (fnmatch("*.class", key, 0) == 0)
        return kb_asprintf("%s names a Java class, which cannot be loaded. Remove it", key);
    for (const char *const *known = kcl_keys; *known != NULL; known++)
        cli_nearest_offer(&near, *known);
    return kb_asprintf("property \"%s\" is not supported.%s", key, cli_nearest_text(&near));
}

static char *check_keys(const struct cli_security *s)
{
    json_t *all = s->settings.properties;
    char *why = NULL;
    for (void *it = json_object_iter(all); it != NULL && why == NULL;
         it = json_object_iter_next(all, it)) {
        const char *key = json_object_iter_key(it);
        if (cli_security_owns(key) && cli_security_get(s, key) != NULL)
            why = check_key(key, cli_security_get(s, key));
    }
    return why;
}

static char *take_login_module(struct cli_security *s, const struct ks_jaas_entry *e)
{
    if (e == NULL || cli_security_take_kerberos(s, e))
        return NULL;
    for (enum ks_mechanism m = 0; m < KS_MECHANISMS; m++) {
        if (strcmp(e->module, ks_mechanism_login_module(m)) == 0)
            return NULL;
    }
    return kb_asprintf("sasl.jaas.config: the login module %.100s is not supported. Use that "
                       "of " KS_MECHANISM_NAMES,
                       e->module);
}

static char *finish_sasl(struct cli_security *s)
{
    const char *name = cli_security_get(s, "sasl.mechanism");
    bool token = cli_security_get(s, KCL_TOKEN_KEY) != NULL ||
                 cli_security_get(s, KCL_TOKEN_URL_KEY) != NULL;
    if (name != NULL && ks_mechanism_find(kb_view_str(name)) == KS_MECHANISMS)
        return kb_asprintf("the SASL mechanism \"%.40s\" is not supported. Use " KS_MECHANISM_NAMES,
                           name);
    char *why = kcl_settings_read_sasl(&s->settings);
    if (why == NULL)
        why = take_login_module(s, s->settings.jaas.entries);
    if (why != NULL)
        return why;
    if (s->settings.mechanism == KS_MECHANISMS && cli_security_suggests_kerberos(s))
        s->settings.mechanism = KS_GSSAPI;
    if (s->settings.mechanism == KS_GSSAPI)
        return cli_security_check_kerberos(s);
    if (s->settings.mechanism == KS_OAUTHBEARER)
        return token
                   ? cli_security_renew_token(s)
                   : kb_strdup(
                         "OAUTHBEARER needs a token. Use --token-file, or set " KCL_TOKEN_URL_KEY);
    if (kcl_settings_user(&s->settings) == NULL || kcl_settings_secret(&s->settings) == NULL)
        return kb_strdup("SASL needs a user name and a password. Use --user and --password-file, "
                         "or set username and password in sasl.jaas.config. For Kerberos, set the "
                         "mechanism to GSSAPI");
    return NULL;
}

char *cli_security_finish(struct cli_security *s)
{
    char *why = check_keys(s);
    if (why != NULL)
        return why;
    why = kcl_settings_check_protocol(&s->settings);
    if (why == NULL && cli_security_has_tls(s))
        s->tls = tls_client_context_new(kcl_settings_lookup, &s->settings, &s->verify_host, &why);
    if (why == NULL && cli_security_has_sasl(s))
        why = finish_sasl(s);
    return kcl_settings_add_ignored(&s->settings, kcl_settings_respell(&s->settings, why));
}

const char *cli_security_prefixed_protocol(const struct cli_security *s)
{
    json_t *all = cli_security_get(s, "security.protocol") == NULL ? s->settings.properties : NULL;
    for (void *it = json_object_iter(all); it != NULL; it = json_object_iter_next(all, it)) {
        const char *key = json_object_iter_key(it);
        const char *value = cli_security_get(s, key);
        if (fnmatch("*.security.protocol", key, 0) == 0 && value != NULL &&
            strcasecmp(value, "PLAINTEXT") != 0)
            return key;
    }
    return NULL;
}
