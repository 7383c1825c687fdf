/* The node's part of single sign-on. The settings that it reads do not change after the start. */
#include "broker/http/listener/guard.h"
#include "broker/http/listener/private.h"
#include "broker/http/query/grant.h"
#include "broker/node/base/sasl.h"
#include "broker/tls/jvm.h"

#define SECRET "kvorum.http.oidc.client.secret"

static bool has_secret(const struct srv_config *c)
{
    const char *secret = srv_config_text(c, SECRET);
    return secret != NULL && *secret != '\0';
}

static const char *token_name(const struct srv_config *c)
{
    return c->http.tokens->console_client != NULL ? "id_token" : "access_token";
}

json_t *http_sign_on_json(const struct srv_config *c)
{
    const struct ks_jwt_policy *t = c->http.tokens;
    if (c->http.oidc_client_id == NULL)
        return NULL;
    return json_pack("{s:s, s:s, s:s, s:s?, s:s, s:b, s:s, s:s?, s:s?}", "issuer", t->issuer,
                     "client_id", c->http.oidc_client_id, "scope", c->http.oidc_scope, "parameters",
                     srv_config_text(c, "kvorum.http.oidc.parameters"), "token", token_name(c),
                     "confidential", has_secret(c), "user_claim",
                     t->subject_claim != NULL ? t->subject_claim : "sub", "fallback_claim",
                     t->fallback_claim, "roles_claim", t->roles_claim);
}

/* The provider is reached with the same stores and proxy as its signing keys. */
static json_t *provider_json(const struct srv_config *c)
{
    const struct node_sasl_listener *l = c->sasl->listeners;
    json_t *tls = json_object();
    char *jvm_options = tls_jvm_options();
    while (&l->server.tokens != c->http.tokens)
        l = l->next;
    for (const struct node_sasl_option *o = l->keys_options; o != NULL; o = o->next) {
        if (json_object_get(tls, o->name) == NULL)
            (void)json_object_set_new(tls, o->name, json_string(o->value));
    }
    json_t *provider = json_pack("{s:s, s:s, s:s, s:s, s:o, s:s?}", "issuer",
                                 c->http.tokens->issuer, "client_id", c->http.oidc_client_id,
                                 "client_secret", srv_config_text(c, SECRET), "token",
                                 token_name(c), "tls", tls, "jvm_options", jvm_options);
    (void)kb_free(jvm_options);
    return provider;
}

/* A new object, or NULL. Anyone may send the form, so the secret must back only the grants that
 * need a user's login: with client_credentials, a visitor would get the console's own token. */
static json_t *grant_of(struct evbuffer *body)
{
    (void)evbuffer_add(body, "", 1);
    json_auto_t *form = http_parse_params((const char *)evbuffer_pullup(body, -1));
    const char *type = json_string_value(json_object_get(form, "grant_type"));
    json_t *grant = NULL;
    if (type != NULL && strcmp(type, "refresh_token") == 0)
        grant = json_pack("{s:s, s:O}", "grant_type", type, "refresh_token",
                          json_object_get(form, "refresh_token"));
    else if (type != NULL && strcmp(type, "authorization_code") == 0 &&
             json_string_length(json_object_get(form, "code_verifier")) > 0)
        grant = json_pack("{s:s, s:O, s:O, s:O}", "grant_type", type, "code",
                          json_object_get(form, "code"), "code_verifier",
                          json_object_get(form, "code_verifier"), "redirect_uri",
                          json_object_get(form, "redirect_uri"));
    return grant;
}

void http_sign_on_route(struct http_listener *l, struct evhttp_request *rq, const char *refusal)
{
    json_auto_t *grant = grant_of(evhttp_request_get_input_buffer(rq));
    if (refusal != NULL)
        http_reply_error(rq, HTTP_STATUS_FORBIDDEN, refusal);
    else if (l->config->http.oidc_client_id == NULL || !has_secret(l->config))
        http_reply_error(rq, HTTP_STATUS_NOT_FOUND, "this node has no " SECRET);
    else if (grant == NULL)
        http_reply_error(
            rq, HTTP_STATUS_BAD_REQUEST,
            "expected a form with the grant authorization_code and PKCE, or refresh_token");
    else
        http_job_submit(l, rq,
                        json_pack("{s:s, s:O, s:o?, s:I}", "path", HTTP_GRANT_PATH, "grant", grant,
                                  "provider", provider_json(l->config), "memory_bytes",
                                  (json_int_t)l->limits.memory_bytes));
}
