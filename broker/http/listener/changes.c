/* Admits the requests that change the cluster, and logs their outcome. */
#include "broker/http/listener/guard.h"
#include "broker/http/listener/private.h"
#include "broker/http/query/change.h"
#include "proto/base/quote.h"

enum { IDS_MAX = 256 };

/* NULL, or why the request is refused. The caller has checked its Host. */
static const char *check_sender(const struct http_listener *l, struct evhttp_request *rq)
{
    const struct http_sender sender = {
        .host = http_header(rq, "Host"),
        .origin = http_header(rq, "Origin"),
        .fetch_site = http_header(rq, "Sec-Fetch-Site"),
        .fetch_dest = http_header(rq, "Sec-Fetch-Dest"),
        .content_type = http_header(rq, "Content-Type"),
        .intent = http_header(rq, HTTP_CHANGE_HEADER),
    };
    if (!l->changes.enabled)
        return "changes from the console are off on this node. Set " HTTP_CHANGES_KEY
               "=true and restart it";
    return http_change_refusal(l->config, &sender);
}

/* Browsers and proxies send a request again if its connection closes before the response. */
static bool is_repeat(struct http_changes *c, json_t *id)
{
    for (size_t i = 0; i < json_array_size(c->ids); i++) {
        if (json_equal(json_array_get(c->ids, i), id))
            return true;
    }
    if (id != NULL)
        (void)json_array_append(c->ids, id);
    if (json_array_size(c->ids) > IDS_MAX)
        (void)json_array_remove(c->ids, 0);
    return false;
}

static void submit(struct http_listener *l, struct evhttp_request *rq, json_t *query)
{
    struct evbuffer *body = evhttp_request_get_input_buffer(rq);
    size_t size = evbuffer_get_length(body);
    const char *text = (const char *)evbuffer_pullup(body, -1);
    char *why = NULL;
    json_auto_t *change = http_change_parse(text, size, &why);
    if (change == NULL) {
        http_reply_error(rq, HTTP_STATUS_BAD_REQUEST, why);
    } else if (is_repeat(&l->changes, json_object_get(change, "id"))) {
        http_reply_error(rq, HTTP_STATUS_CONFLICT,
                         "this node has received this change before and does not repeat it. Check "
                         "whether it was made");
    } else {
        (void)json_object_set(query, "change", change);
        http_job_submit(l, rq, json_incref(query));
    }
    (void)kb_free(why);
}

void http_change_route(struct http_listener *l, struct evhttp_request *rq, const char *refusal)
{
    if (refusal == NULL)
        refusal = check_sender(l, rq);
    if (refusal != NULL) {
        const char *origin = http_header(rq, "Origin");
        char *host = http_peer_address(rq);
        uint64_t suppressed = 0;
        if (kb_log_burst_allow(&l->refusals, cli_now_ms(), &suppressed))
            kb_log_warn("audit",
                        "event=http_change_refused host=%s origin=%s why=%s suppressed=%llu", host,
                        KB_QUOTE(origin != NULL ? origin : ""), KB_QUOTE(refusal),
                        (unsigned long long)suppressed);
        (void)kb_free(host);
        http_reply_error(rq, HTTP_STATUS_FORBIDDEN, refusal);
        return;
    }
    json_auto_t *query = http_query_new(l, rq, HTTP_CHANGE_PATH);
    if (query != NULL)
        submit(l, rq, query);
}

static bool is_partial(struct evbuffer *body)
{
    size_t size = body != NULL ? evbuffer_get_length(body) : 0;
    json_auto_t *response = size > 0 ? json_loadb((const char *)evbuffer_pullup(body, -1), size,
                                                  JSON_ALLOW_NUL, NULL)
                                     : NULL;
    return json_object_get(response, "partial") != NULL;
}

void http_change_log(const struct http_listener *l, const json_t *query, enum http_status status,
                     struct evbuffer *body)
{
    /* With these, nothing was changed, and the user's name may be a mere claim. */
    if (status == HTTP_STATUS_BAD_REQUEST || status == HTTP_STATUS_UNAUTHORIZED ||
        status == HTTP_STATUS_NO_BROKER)
        return;
    const json_t *login = json_object_get(query, "login");
    char *user = login != NULL ? http_login_user(login, l->config->http.tokens)
                               : kb_strdup("ANONYMOUS");
    char *summary = http_change_summary(json_object_get(query, "change"));
    kb_log_change("event=http_change user=%s host=%s status=%d %s%s", KB_QUOTE(user),
                  json_string_value(json_object_get(json_object_get(query, "visitor"), "host")),
                  (int)status, summary,
                  status == HTTP_STATUS_FAILED && is_partial(body) ? " partial=true" : "");
    (void)kb_free(summary);
    (void)kb_free(user);
}
