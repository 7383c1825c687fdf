/* OAUTHBEARER tokens from a file, or by the client credentials grant (RFC 6749 section 4.4). */
#include "broker/admin/client/security_private.h"
#include "broker/tls/fetch.h"
#include "proto/base/scoped.h"

#define CLIENT_KEY "sasl.oauthbearer.client.credentials.client."

enum { TOKEN_BYTES_MAX = 1 << 20, TIMEOUT_S = 20, LIFETIME_S_MAX = 86400 };

static char *take_grant(struct cli_security *s, const struct kb_buf *body)
{
    json_auto_t *grant = json_loadb((const char *)body->data, body->size, 0, NULL);
    const char *token = json_string_value(json_object_get(grant, "access_token"));
    json_int_t lifetime_s = json_integer_value(json_object_get(grant, "expires_in"));
    char *why = token != NULL ? kcl_settings_set_token(&s->settings, kb_view_str(token))
                              : kb_strdup("the response has no access_token");
    if (why == NULL && lifetime_s > 0)
        s->token_renew_ms = cli_now_ms() +
                            (uint64_t)(lifetime_s < LIFETIME_S_MAX ? lifetime_s : LIFETIME_S_MAX) *
                                1000 / 2;
    return why;
}

static const char *jaas_option(const void *entry, const char *name)
{
    return entry != NULL ? ks_jaas_option(entry, name) : NULL;
}

static char *request_grant(const struct cli_security *s, struct tls_fetch fetch,
                           struct kb_buf *body)
{
    const char *id = kcl_settings_option(&s->settings, CLIENT_KEY "id", "clientId");
    const char *secret = kcl_settings_option(&s->settings, CLIENT_KEY "secret", "clientSecret");
    const char *scope = kcl_settings_option(&s->settings, "sasl.oauthbearer.scope", "scope");
    const char *encode = cli_security_get(s, "sasl.oauthbearer.header.urlencode");
    KB_SCOPED_BUF form = {0};
    KB_SCOPED_BUF authorization = {0};
    if (id == NULL || secret == NULL)
        return kb_strdup("set " CLIENT_KEY "id and " CLIENT_KEY "secret");
    tls_fetch_basic(id, secret, encode != NULL && strcasecmp(encode, "true") == 0, &authorization);
    kb_buf_printf(&form, "grant_type=client_credentials%s", scope != NULL ? "&scope=" : "");
    if (scope != NULL)
        tls_fetch_encode(scope, &form);
    fetch.tls = tls_settings_of(jaas_option,
                                s->settings.jaas.entries); /* where Kafka's client looks */
    fetch.form = (const char *)form.data;
    fetch.authorization = (const char *)authorization.data;
    return tls_fetch(&fetch, body);
}

void cli_security_authorization(const struct cli_security *s, struct kb_buf *to)
{
    const char *secret = cli_security_has_sasl(s) ? kcl_settings_secret(&s->settings) : NULL;
    if (secret != NULL && s->settings.mechanism == KS_OAUTHBEARER)
        kb_buf_printf(to, "Bearer %s", secret);
    else if (secret != NULL && cli_security_user(s) != NULL)
        tls_fetch_basic(cli_security_user(s), secret, false, to);
}

char *cli_security_renew_token(struct cli_security *s)
{
    const struct tls_fetch fetch = {.url = cli_security_get(s, KCL_TOKEN_URL_KEY),
                                    .bytes_max = TOKEN_BYTES_MAX,
                                    .timeout_s = TIMEOUT_S};
    KB_SCOPED_BUF body = {0};
    if (fetch.url == NULL || cli_now_ms() < s->token_renew_ms)
        return NULL;
    bool file = strncmp(fetch.url, "file:", strlen("file:")) == 0;
    char *cause = file ? tls_fetch(&fetch, &body) : request_grant(s, fetch, &body);
    if (cause == NULL)
        cause = file ? kcl_settings_set_token(&s->settings, ks_view(&body)) : take_grant(s, &body);
    char *why = cause != NULL ? kb_asprintf("cannot get a token from %s: %s",
                                            file ? fetch.url : KCL_TOKEN_URL_KEY, cause)
                              : NULL;
    (void)kb_free(cause);
    return why;
}
