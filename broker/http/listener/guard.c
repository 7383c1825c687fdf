#include "broker/http/listener/guard.h"

#include <event2/http.h>
#include <event2/keyvalq_struct.h>
#include <openssl/evp.h>
#include <string.h>

#include "broker/tls/certificate.h"
#include "proto/base/mem.h"
#include "proto/base/scoped.h"
#include "proto/sasl/jwt.h"

static bool parse(const char *text, struct srv_url *ret)
{
    return text != NULL && srv_url_parse(text, strlen(text), ret);
}

static bool is_localhost(const char *host)
{
    return strcasecmp(host, "localhost") == 0 || strcmp(host, "127.0.0.1") == 0;
}

bool http_host_allowed(const struct srv_config *c, const char *host)
{
    struct srv_url url;
    if (!parse(host, &url))
        return false;
    bool allowed = is_localhost(url.host) || tls_is_ip_address(url.host);
    for (size_t i = 0; i < c->http.urls_count; i++)
        allowed |= strcasecmp(url.host, c->http.urls[i].host) == 0;
    for (size_t i = 0; i < c->listeners_count; i++)
        allowed |= !c->listeners[i].controller &&
                   strcasecmp(url.host, c->listeners[i].advertised_host) == 0;
    return allowed;
}

static bool same_origin(const struct srv_url *a, const struct srv_url *b)
{
    return a->tls == b->tls && a->port == b->port &&
           (strcasecmp(a->host, b->host) == 0 || (is_localhost(a->host) && is_localhost(b->host)));
}

bool http_origin_allowed(const struct srv_config *c, const json_t *peers, const char *host,
                         const char *origin)
{
    struct srv_url from;
    struct srv_url url;
    if (strstr(origin, "://") == NULL || !parse(origin, &from))
        return false;
    char *own = kb_asprintf("%s://%s", c->http.listener.tls ? "https" : "http", host);
    bool allowed = parse(own, &url) && same_origin(&from, &url);
    (void)kb_free(own);
    for (size_t i = 0; i < c->http.urls_count; i++)
        allowed |= same_origin(&from, &c->http.urls[i]);
    for (size_t i = 0; i < json_array_size(peers); i++) {
        const json_t *text = json_object_get(json_array_get(peers, i), "url");
        allowed |= parse(json_string_value(text), &url) && same_origin(&from, &url);
    }
    return allowed;
}

static bool is_absent_or(const char *header, const char *value)
{
    return header == NULL || strcmp(header, value) == 0;
}

static bool is_json(const char *type)
{
    static const char json[] = "application/json";
    return type != NULL && strcspn(type, "; ") == strlen(json) &&
           strncasecmp(type, json, strlen(json)) == 0;
}

/* The checks overlap on purpose. Programs send no Origin, and browsers send no Fetch Metadata for
 * plain HTTP beyond localhost. Another origin could add the last two headers only after a
 * preflight, which always fails. */
const char *http_change_refusal(const struct srv_config *c, const struct http_sender *s)
{
    if (s->origin != NULL && !http_origin_allowed(c, NULL, s->host, s->origin))
        return "a change must come from this node's own console. Open the console at this node's "
               "URL";
    if (!is_absent_or(s->fetch_site, "same-origin") || !is_absent_or(s->fetch_dest, "empty"))
        return "the browser reports that another site or a form sent this change. Open the console "
               "at this node's URL";
    if (s->intent == NULL || strcmp(s->intent, "1") != 0 || !is_json(s->content_type))
        return "a change needs the headers " HTTP_CHANGE_HEADER
               ": 1 and Content-Type: application/json";
    return NULL;
}

static json_t *parse_basic(const char *base64)
{
    size_t size = strlen(base64);
    char *text = kb_alloc(size + 1);
    json_t *login = NULL;
    if (EVP_DecodeBlock((unsigned char *)text, (const unsigned char *)base64, (int)size) > 0) {
        const char *colon = strchr(text, ':');
        if (colon != NULL && colon != text && colon[1] != '\0')
            login = json_pack("{s:s%, s:s}", "user", text, (size_t)(colon - text), "password",
                              colon + 1);
    }
    (void)kb_free(text);
    return login;
}

json_t *http_parse_authorization(const char *header)
{
    if (header != NULL && strncasecmp(header, "Basic ", 6) == 0)
        return parse_basic(header + 6);
    if (header != NULL && strncasecmp(header, "Bearer ", 7) == 0 && header[7] != '\0')
        return json_pack("{s:s}", "token", header + 7);
    return NULL;
}

void http_login_take_name(json_t *login, const char *name)
{
    if (name != NULL && json_object_get(login, "user") != NULL)
        (void)json_object_set_new(login, "user", json_string(name));
}

char *http_login_user(const json_t *login, const struct ks_jwt_policy *tokens)
{
    const char *token = json_string_value(json_object_get(login, "token"));
    const char *user = json_string_value(json_object_get(login, "user"));
    struct kb_view rest = kb_view_str(token != NULL ? token : "");
    KB_SCOPED_BUF payload = {0};
    json_t *claims = NULL;
    (void)ks_next_field(&rest, '.');
    if (rest.size > 0 && kb_base64_decode(KB_BASE64_URL, ks_next_field(&rest, '.'), &payload))
        claims = json_loadb((const char *)payload.data, payload.size, JSON_DECODE_INT_AS_REAL,
                            NULL);
    if (user == NULL && tokens != NULL)
        user = json_string_value(json_object_get(claims, ks_jwt_user_claim(tokens, claims)));
    char *name = kb_strdup(user != NULL ? user : "");
    json_decref(claims);
    return name;
}

json_t *http_parse_params(const char *query)
{
    struct evkeyvalq list;
    if (query == NULL)
        return json_object();
    if (strstr(query, "%00") != NULL || evhttp_parse_query_str(query, &list) < 0)
        return NULL;
    json_t *params = json_object();
    for (const struct evkeyval *p = list.tqh_first; p != NULL && params != NULL;
         p = p->next.tqe_next) {
        if (json_object_set_new(params, p->key, json_string(p->value)) < 0) {
            json_decref(params);
            params = NULL;
        }
    }
    evhttp_clear_headers(&list);
    return params;
}
