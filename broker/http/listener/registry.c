/* The schema registry's site. It passes bodies on unparsed. */
#include "broker/http/listener/private.h"
#include "proto/cluster/registry.h"

#define CONTENT_TYPE "application/vnd.schemaregistry.v1+json"

static void refuse(struct evhttp_request *rq, enum http_status status, const char *text)
{
    int code = status == HTTP_STATUS_UNAVAILABLE ? KC_REGISTRY_UNAVAILABLE : (int)status;
    http_reply_value(rq, status, CONTENT_TYPE,
                     json_pack("{s:i, s:s}", "error_code", code, "message", text));
}

static const char *method_of(struct evhttp_request *rq)
{
    enum evhttp_cmd_type method = evhttp_request_get_command(rq);
    return method == EVHTTP_REQ_POST      ? "POST"
           : method == EVHTTP_REQ_PUT     ? "PUT"
           : method == EVHTTP_REQ_DELETE  ? "DELETE"
           : method == EVHTTP_REQ_OPTIONS ? "OPTIONS"
                                          : "GET";
}

/* A new string, or NULL if the body is not text. */
static json_t *take_body(struct evhttp_request *rq)
{
    struct evbuffer *buffer = evhttp_request_get_input_buffer(rq);
    size_t size = evbuffer_get_length(buffer);
    const char *text = size > 0 ? (const char *)evbuffer_pullup(buffer, -1) : "";
    json_t *body = text != NULL && memchr(text, 0, size) == NULL ? json_stringn(text, size) : NULL;
    (void)evbuffer_drain(buffer, size);
    return body;
}

/* Older versions of the client send only the JDK's User-Agent. */
static bool is_from_java(struct evhttp_request *rq)
{
    const char *client = http_header(rq, "Confluent-Client-Version");
    if (client == NULL)
        client = http_header(rq, "User-Agent");
    return client != NULL && strncasecmp(client, "java/", strlen("java/")) == 0;
}

static void submit(struct http_listener *l, struct evhttp_request *rq, const char *path,
                   enum node_state state)
{
    /* A base URL that ends with a slash gives "//subjects/S", in which evhttp sees a host. */
    const char *target = evhttp_request_get_uri(rq);
    char *whole = *target == '/' ? kb_strndup(target, strcspn(target, "?#")) : kb_strdup(path);
    json_t *query = http_query_new(l, rq, whole);
    (void)kb_free(whole);
    if (query == NULL)
        return;
    (void)json_object_set_new(query, "method", json_string(method_of(rq)));
    (void)json_object_set_new(query, "from_java", json_boolean(is_from_java(rq)));
    if (json_object_set_new(query, "body", take_body(rq)) < 0)
        refuse(rq, HTTP_STATUS_BAD_REQUEST, "the body must be JSON in UTF-8");
    else if (state == NODE_RUNNING)
        http_lookups_submit(l->lookups, rq, json_incref(query));
    else /* a constant response would wrongly show that the registry is up */
        http_job_submit(l, rq, json_incref(query));
    json_decref(query);
}

/* Applications reach a registry under any name, so Host is not checked. A browser sends Origin with
 * every request that could change something. */
static void route(struct http_listener *l, struct evhttp_request *rq, const char *path,
                  const struct http_snapshot *s)
{
    if (http_is_probe(path))
        http_reply_probe(rq, s, path);
    else if (http_header(rq, "Origin") != NULL)
        refuse(rq, HTTP_STATUS_FORBIDDEN, "web pages may not use the registry. Send no Origin");
    else
        submit(l, rq, path, s->state);
}

const struct http_site http_registry_site = {
    .name = "registry",
    .key = "kvorum.registry.listener",
    .content_type = CONTENT_TYPE,
    .too_large = "the response exceeds 64 MiB. Use subjectPrefix, or offset and limit",
    .connections_max = 1024,
    .body_bytes_max = (size_t)4 * KC_REGISTRY_SCHEMA_BYTES_MAX, /* with room for JSON's escapes */
    .body_refusal = "{\"error_code\":413,\"message\":\"the body exceeds 4 MiB\"}\n",
    .route = route,
    .refuse = refuse,
};
