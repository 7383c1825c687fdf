#include "broker/http/query/grant.h"

#include <stdlib.h>

#include "broker/http/query/private.h"
#include "broker/http/query/query.h"
#include "broker/tls/fetch.h"
#include "proto/base/scoped.h"

enum { BYTES_MAX = 256 << 10, TIMEOUT_S = 6 }; /* two requests fit into a query's time */

/* Static functions that return a char * return NULL or a new error message. */

static const char *find_option(const void *options, const char *name)
{
    return http_param(options, name);
}

/* *ret is the new body if that is JSON, also after a failure. */
static char *call(const json_t *provider, struct tls_fetch fetch, json_t **ret)
{
    KB_SCOPED_BUF body = {0};
    fetch.tls = tls_settings_of(find_option, json_object_get(provider, "tls"));
    fetch.bytes_max = BYTES_MAX;
    fetch.timeout_s = TIMEOUT_S;
    char *cause = tls_fetch(&fetch, &body);
    char *why = NULL;
    *ret = json_loadb((const char *)body.data, body.size, 0, NULL);
    if (cause != NULL || *ret == NULL)
        why = kb_asprintf("the node cannot use the identity provider at %s: %s", fetch.url,
                          cause != NULL ? cause : "the response is not JSON");
    (void)kb_free(cause);
    return why;
}

static bool starts_with(const char *text, const char *prefix)
{
    return strncmp(text, prefix, strlen(prefix)) == 0;
}

/* The page knows the endpoint too, but must not choose who gets the secret. */
static char *discover(const json_t *provider, json_t **ret)
{
    const char *issuer = cli_json_text(provider, "issuer");
    size_t size = strlen(issuer);
    char *url = kb_asprintf("%.*s/.well-known/openid-configuration",
                            (int)size - (size > 0 && issuer[size - 1] == '/'), issuer);
    char *why = call(provider, (struct tls_fetch){.url = url}, ret);
    const char *endpoint = cli_json_text(*ret, "token_endpoint");
    bool secure = starts_with(endpoint, "https://") ||
                  (starts_with(issuer, "http://") && starts_with(endpoint, "http://"));
    if (why == NULL && (!secure || strcmp(cli_json_text(*ret, "issuer"), issuer) != 0))
        why = kb_asprintf("the document at %s names another issuer, or no secure token endpoint",
                          url);
    (void)kb_free(url);
    return why;
}

static bool accepts_basic(const json_t *metadata)
{
    const json_t *methods = json_object_get(metadata, "token_endpoint_auth_methods_supported");
    for (size_t i = 0; i < json_array_size(methods); i++) {
        const char *method = json_string_value(json_array_get(methods, i));
        if (method != NULL && strcmp(method, "client_secret_basic") == 0)
            return true;
    }
    return methods == NULL;
}

static void add_field(struct kb_buf *form, const json_t *from, const char *name)
{
    kb_buf_printf(form, "%s%s=", form->size > 0 ? "&" : "", name);
    tls_fetch_encode(cli_json_text(from, name), form);
}

static char *redeem(const json_t *provider, const json_t *metadata, json_t *grant, json_t **ret)
{
    struct kb_buf form = {0};
    KB_SCOPED_BUF authorization = {0};
    long status = 0;
    for (void *at = json_object_iter(grant); at != NULL; at = json_object_iter_next(grant, at))
        add_field(&form, grant, json_object_iter_key(at));
    if (accepts_basic(metadata)) {
        tls_fetch_basic(cli_json_text(provider, "client_id"),
                        cli_json_text(provider, "client_secret"), true, &authorization);
    } else {
        add_field(&form, provider, "client_id");
        add_field(&form, provider, "client_secret");
    }
    const struct tls_fetch fetch = {.url = cli_json_text(metadata, "token_endpoint"),
                                    .form = (const char *)form.data,
                                    .authorization = (const char *)authorization.data,
                                    .ret_status = &status};
    char *why = call(provider, fetch, ret);
    kb_buf_release(&form);
    bool refused = status >= HTTP_STATUS_BAD_REQUEST && status <= HTTP_STATUS_FORBIDDEN &&
                   http_param(*ret, "error") != NULL;
    return refused ? kb_free(why) : why;
}

/* Only what the page needs. A provider's error may quote the request. */
static json_t *for_browser(const json_t *provider, const json_t *response)
{
    const char *const names[] = {cli_json_text(provider, "token"), "id_token", "refresh_token",
                                 "expires_in", "error"};
    const char *description = http_param(response, "error_description");
    json_t *body = json_object();
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++)
        (void)json_object_set(body, names[i], json_object_get(response, names[i]));
    if (strcmp(cli_json_text(response, "error"), "invalid_client") == 0)
        description = "check kvorum.http.oidc.client.id and kvorum.http.oidc.client.secret";
    else if (description != NULL &&
             strstr(description, cli_json_text(provider, "client_secret")) != NULL)
        description = NULL;
    (void)json_object_set_new(body, "error_description", json_string(description));
    return body;
}

void http_grant_respond(const json_t *request)
{
    const json_t *provider = json_object_get(request, "provider");
    json_t *metadata = NULL;
    json_t *response = NULL;
    (void)setenv("KAFKA_OPTS", cli_json_text(provider, "jvm_options"), 1); /* for tls_fetch */
    char *why = discover(provider, &metadata);
    if (why == NULL)
        why = redeem(provider, metadata, json_object_get(request, "grant"), &response);
    json_auto_t *body = why != NULL ? json_pack("{s:o}", "error", cli_text_json(why))
                                    : for_browser(provider, response);
    enum http_status status = http_param(body, "error") != NULL ? HTTP_STATUS_BAD_REQUEST
                                                                : HTTP_STATUS_OK;
    (void)printf("%d", why != NULL ? HTTP_STATUS_UNAVAILABLE : status);
    (void)json_dumpf(body, stdout, JSON_COMPACT);
    json_decref(response);
    json_decref(metadata);
    (void)kb_free(why);
}
