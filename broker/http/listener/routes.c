/* Decides what a request gets: a probe, a refusal, a file of the console, a query or a change. */
#include "broker/http/listener/assets.h"
#include "broker/http/listener/guard.h"
#include "broker/http/listener/private.h"
#include "broker/http/query/change.h"
#include "broker/http/query/grant.h"

enum { STALLED_MS = 10000 };

bool http_is_probe(const char *path)
{
    return strcmp(path, "/livez") == 0 || strcmp(path, "/readyz") == 0 ||
           strcmp(path, "/readyz/in-sync") == 0;
}

void http_reply_probe(struct evhttp_request *rq, const struct http_snapshot *s, const char *path)
{
    bool live = cli_now_ms() < s->at_ms + STALLED_MS;
    bool ok = live && (strcmp(path, "/livez") == 0 || s->state == NODE_RUNNING);
    const char *state = live ? node_state_name(s->state) : "stalled";
    if (ok && strcmp(path, "/readyz/in-sync") == 0 && s->out_of_sync != NULL) {
        ok = false;
        state = s->out_of_sync;
    }
    http_reply_json(rq, ok ? HTTP_STATUS_OK : HTTP_STATUS_UNAVAILABLE,
                    json_pack("{s:b, s:s}", "ok", ok, "state", state));
}

/* Serves the metric kvorum_certificate_refused without a login. After a change of the CA,
 * Prometheus cannot verify a node that has refused the new CA, and must not send that node a
 * password. */
static void reply_refusal(const struct http_listener *l, struct evhttp_request *rq,
                          const struct http_snapshot *s)
{
    if (s->refuses_stores)
        (void)evbuffer_add_printf(evhttp_request_get_output_buffer(rq),
                                  "kvorum_certificate_refused{node_id=\"%d\"} 1\n",
                                  l->config->node_id);
    http_reply(rq, HTTP_STATUS_OK, "text/plain; version=0.0.4; charset=utf-8");
}

static void submit_query(struct http_listener *l, struct evhttp_request *rq, const char *path)
{
    json_t *query = http_query_new(l, rq, path);
    if (query != NULL)
        http_job_submit(l, rq, query);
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
    const char *host = http_header(rq, "Host");
    const char *origin = http_header(rq, "Origin");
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
    if (strcmp(path, HTTP_CHANGE_PATH) == 0 && method == EVHTTP_REQ_POST) {
        http_change_route(l, rq, refusal);
    } else if (strcmp(path, HTTP_CHANGE_PATH) == 0) { /* which also fails every preflight */
        http_add_header(rq, "Allow", "POST");
        http_reply_error(rq, HTTP_STATUS_BAD_METHOD, "a change needs the method POST");
    } else if (strcmp(path, HTTP_GRANT_PATH) == 0 && method == EVHTTP_REQ_POST) {
        http_sign_on_route(l, rq, refusal);
    } else if ((method & (EVHTTP_REQ_GET | EVHTTP_REQ_HEAD | EVHTTP_REQ_OPTIONS)) == 0) {
        http_add_header(rq, "Allow", "GET, HEAD, OPTIONS");
        http_reply_error(rq, HTTP_STATUS_BAD_METHOD,
                         "this path needs the method GET. Changes go to " HTTP_CHANGE_PATH);
    } else if (http_is_probe(path)) {
        http_reply_probe(rq, s, path); /* load balancers send any Host */
    } else if (refusal != NULL) {
        http_reply_error(rq, HTTP_STATUS_FORBIDDEN, refusal);
    } else if (method == EVHTTP_REQ_OPTIONS) {
        http_add_header(rq, "Access-Control-Allow-Headers", "Authorization");
        http_add_header(rq, "Access-Control-Max-Age", "600");
        http_reply(rq, HTTP_STATUS_NO_CONTENT, "text/plain");
    } else if (strcmp(path, "/api/v1/node") == 0) {
        http_reply_json(rq, HTTP_STATUS_OK,
                        json_pack("{s:i, s:s?, s:b, s:O, s:o?}", "node_id", l->config->node_id,
                                  "mechanisms", l->config->http.mechanisms, "changes",
                                  l->changes.enabled, "peers", s->peers, "oidc",
                                  http_sign_on_json(l->config)));
    } else if (strcmp(path, "/metrics/certificates") == 0) {
        reply_refusal(l, rq, s);
    } else if (!l->serves_records && http_query_reads_records(path)) {
        http_reply_error(rq, HTTP_STATUS_FORBIDDEN,
                         "this node serves no records over HTTP, because " HTTP_RECORDS_KEY
                         " is false. Use: kvorum consume");
    } else if (http_query_exists(path)) {
        submit_query(l, rq, path);
    } else {
        reply_asset(rq, strcmp(path, "/") == 0 ? "/index.html" : path);
    }
}

const struct http_site http_console_site = {
    .name = "http",
    .key = "kvorum.http.listener",
    .content_type = "application/json",
    .too_large = "the response exceeds 64 MiB. Use the admin command, or /metrics?partitions=false",
    .connections_max = HTTP_CONNECTIONS_MAX,
    .body_bytes_max = HTTP_CHANGE_BYTES_MAX,
    .route = route,
    .refuse = http_reply_error,
};

void http_route(struct evhttp_request *rq, void *listener)
{
    struct http_listener *l = listener;
    const char *path = evhttp_uri_get_path(evhttp_request_get_evhttp_uri(rq));
    (void)pthread_mutex_lock(&l->lock);
    struct http_snapshot s = l->snapshot;
    s.peers = json_deep_copy(s.peers);
    (void)pthread_mutex_unlock(&l->lock);
    http_connection_touch(l, rq);
    l->site->route(l, rq, path != NULL ? path : "", &s);
    json_decref(s.peers);
}
