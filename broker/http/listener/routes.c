/* Decides what a request gets: a probe, a refusal, a file of the console or a query. */
#include "broker/http/listener/assets.h"
#include "broker/http/listener/guard.h"
#include "broker/http/listener/private.h"
#include "broker/node/request/visitor.h"
#include "broker/server/config/config_text.h"

enum { STALLED_MS = 10000 };

static const char *header(struct evhttp_request *rq, const char *name)
{
    return evhttp_find_header(evhttp_request_get_input_headers(rq), name);
}

static bool is_probe(const char *path)
{
    return strcmp(path, "/livez") == 0 || strcmp(path, "/readyz") == 0 ||
           strcmp(path, "/readyz/in-sync") == 0;
}

static void reply_probe(struct evhttp_request *rq, const struct http_snapshot *s, const char *path)
{
    bool live = cli_now_ms() < s->at_ms + STALLED_MS;
    bool ok = live && (strcmp(path, "/livez") == 0 || s->state == NODE_RUNNING);
    const char *state = live ? node_state_name(s->state) : "stalled";
    if (ok && strcmp(path, "/readyz/in-sync") == 0 && s->replicas_catching_up > 0) {
        ok = false;
        state = "catching up";
    }
    http_reply_json(rq, ok ? HTTP_STATUS_OK : HTTP_STATUS_UNAVAILABLE,
                    json_pack("{s:b, s:s}", "ok", ok, "state", state));
}

/* The query gets the listener's trust store but never its key, which would identify the broker. */
static json_t *client_properties(const struct srv_config *c)
{
    const struct srv_listener_setting *l = c->http.client;
    const char *bound = srv_is_wildcard(l->host) ? "127.0.0.1" : l->host;
    /* A certificate is issued for the advertised name. */
    char *address = node_protocol_has_tls(l->protocol)
                        ? srv_format_host_port(l->advertised_host, l->advertised_port)
                        : srv_format_host_port(bound, l->port);
    const char *const pairs[][2] = {
        {"bootstrap.servers", address},
        {"security.protocol", node_protocol_name(l->protocol)},
        {"ssl.truststore.location", l->tls.truststore_location},
        {"ssl.truststore.password", l->tls.truststore_password},
        {"ssl.truststore.certificates", l->tls.truststore_certificates},
        {"ssl.endpoint.identification.algorithm", c->http.host_check},
    };
    json_t *o = json_object();
    for (size_t i = 0; i < sizeof(pairs) / sizeof(pairs[0]); i++) {
        if (pairs[i][1] != NULL)
            (void)json_object_set_new(o, pairs[i][0], json_string(pairs[i][1]));
    }
    (void)kb_free(address);
    return o;
}

/* Only the socket counts. A header such as X-Forwarded-For is the browser's own claim. */
static json_t *visitor_of(const struct http_listener *l, struct evhttp_request *rq)
{
    static const char mapped[] = "::ffff:";
    char signature[NODE_VISITOR_SIGNATURE_SIZE];
    char *peer = NULL;
    uint16_t port = 0;
    evhttp_connection_get_peer(evhttp_request_get_connection(rq), &peer, &port);
    /* As a Kafka listener writes it: without the prefix of a dual-stack socket, or a zone. */
    if (strncmp(peer, mapped, strlen(mapped)) == 0 && strchr(peer, '.') != NULL)
        peer += strlen(mapped);
    char *host = kb_strndup(peer, strcspn(peer, "%"));
    node_visitor_sign(l->visitor_key, host, signature);
    json_t *visitor = json_pack("{s:s, s:i, s:s}", "host", host, "node_id", l->config->node_id,
                                "signature", signature);
    (void)kb_free(host);
    return visitor;
}

static void submit_query(struct http_listener *l, struct evhttp_request *rq, const char *path)
{
    const char *offered = l->config->http.mechanisms;
    json_t *params = http_parse_params(evhttp_uri_get_query(evhttp_request_get_evhttp_uri(rq)));
    json_t *login = offered != NULL ? http_parse_authorization(header(rq, "Authorization")) : NULL;
    if (offered != NULL && login == NULL)
        http_reply_error(rq, HTTP_STATUS_UNAUTHORIZED,
                         "sign in with a Kafka user's password or token");
    else if (params == NULL)
        http_reply_error(rq, HTTP_STATUS_BAD_REQUEST,
                         "parameters must be NAME=VALUE pairs in UTF-8");
    else
        http_job_submit(l, rq,
                        json_pack("{s:s, s:O, s:o, s:O*, s:o, s:I}", "path", path, "params", params,
                                  "client", client_properties(l->config), "login", login, "visitor",
                                  visitor_of(l, rq), "memory_bytes",
                                  (json_int_t)l->limits.memory_bytes));
    json_decref(params);
    json_decref(login);
}

static void reply_asset(struct evhttp_request *rq, const char *path)
{
    for (const struct http_asset *a = http_assets; a->path != NULL; a++) {
        if (strcmp(a->path, path) == 0) {
            (void)evbuffer_add_reference(evhttp_request_get_output_buffer(rq), a->data, a->size,
                                         NULL, NULL);
            http_reply(rq, HTTP_STATUS_OK, a->type);
            return;
        }
    }
    http_reply_error(rq, HTTP_STATUS_NOT_FOUND,
                     "no such path. The console is at /, and metrics are at /metrics");
}

/* Why the request may come from another web site, or NULL. */
static const char *check_site(const struct http_listener *l, struct evhttp_request *rq,
                              const struct http_snapshot *s)
{
    const char *host = header(rq, "Host");
    const char *origin = header(rq, "Origin");
    if (!http_host_allowed(l->config, host))
        return "this host name is not allowed. Add its URL to kvorum.http.advertised.urls";
    if (origin == NULL)
        return NULL;
    if (!http_origin_allowed(l->config, s->peers, host, origin))
        return "this origin is not allowed. Add it to kvorum.http.advertised.urls";
    http_add_header(rq, "Access-Control-Allow-Origin", origin);
    return NULL;
}

static void route(struct http_listener *l, struct evhttp_request *rq, const char *path,
                  const struct http_snapshot *s)
{
    enum evhttp_cmd_type method = evhttp_request_get_command(rq);
    const char *refusal = check_site(l, rq, s);
    if ((method & (EVHTTP_REQ_GET | EVHTTP_REQ_HEAD | EVHTTP_REQ_OPTIONS)) == 0) {
        http_add_header(rq, "Allow", "GET, HEAD, OPTIONS");
        http_reply_error(rq, HTTP_STATUS_BAD_METHOD, "the console is read-only. Use GET");
    } else if (is_probe(path)) {
        reply_probe(rq, s, path); /* load balancers send any Host */
    } else if (refusal != NULL) {
        http_reply_error(rq, HTTP_STATUS_FORBIDDEN, refusal);
    } else if (method == EVHTTP_REQ_OPTIONS) {
        http_add_header(rq, "Access-Control-Allow-Headers", "Authorization");
        http_add_header(rq, "Access-Control-Max-Age", "600");
        http_reply(rq, HTTP_STATUS_NO_CONTENT, "text/plain");
    } else if (strcmp(path, "/api/v1/node") == 0) {
        http_reply_json(rq, HTTP_STATUS_OK,
                        json_pack("{s:i, s:s?, s:O}", "node_id", l->config->node_id, "mechanisms",
                                  l->config->http.mechanisms, "peers", s->peers));
    } else if (http_query_exists(path)) {
        submit_query(l, rq, path);
    } else {
        reply_asset(rq, strcmp(path, "/") == 0 ? "/index.html" : path);
    }
}

void http_route(struct evhttp_request *rq, void *listener)
{
    struct http_listener *l = listener;
    const char *path = evhttp_uri_get_path(evhttp_request_get_evhttp_uri(rq));
    (void)pthread_mutex_lock(&l->lock);
    struct http_snapshot s = l->snapshot;
    s.peers = json_deep_copy(s.peers);
    (void)pthread_mutex_unlock(&l->lock);
    http_connection_touch(l, rq);
    route(l, rq, path != NULL ? path : "", &s);
    json_decref(s.peers);
}
