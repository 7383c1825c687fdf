/* Responses, with the headers that keep other sites and injected markup out. */
#include <stdlib.h>

#include "broker/http/listener/private.h"

/* connect-src is open because the page learns the other nodes' URLs only after it has loaded. */
static const char policy[] = "default-src 'none'; script-src 'self'; style-src 'self'; "
                             "img-src 'self'; connect-src http: https:; base-uri 'none'; "
                             "form-action 'none'; frame-ancestors 'none'; "
                             "require-trusted-types-for 'script'";

void http_add_header(struct evhttp_request *rq, const char *name, const char *value)
{
    (void)evhttp_add_header(evhttp_request_get_output_headers(rq), name, value);
}

void http_reply(struct evhttp_request *rq, enum http_status status, const char *type)
{
    http_add_header(rq, "Content-Type", type);
    http_add_header(rq, "Cache-Control", "no-store");
    http_add_header(rq, "Content-Security-Policy", policy);
    http_add_header(rq, "Cross-Origin-Resource-Policy", "same-origin");
    http_add_header(rq, "X-Content-Type-Options", "nosniff");
    http_add_header(rq, "X-Frame-Options", "DENY");
    if (status == HTTP_STATUS_UNAUTHORIZED)
        http_add_header(rq, "WWW-Authenticate", "Basic realm=\"Kvorum\", charset=\"UTF-8\"");
    if (evhttp_request_get_command(rq) == EVHTTP_REQ_HEAD) /* evhttp would send the body */
        (void)evbuffer_drain(evhttp_request_get_output_buffer(rq), SIZE_MAX);
    evhttp_send_reply(rq, (int)status, NULL, NULL);
}

void http_reply_value(struct evhttp_request *rq, enum http_status status, const char *type,
                      json_t *taken)
{
    char *text = json_dumps(taken, JSON_COMPACT);
    if (text != NULL)
        (void)evbuffer_add_printf(evhttp_request_get_output_buffer(rq), "%s\n", text);
    free(text);
    json_decref(taken);
    http_reply(rq, status, type);
}

void http_reply_json(struct evhttp_request *rq, enum http_status status, json_t *taken)
{
    (void)json_object_set_new(taken, "schema_version", json_integer(CLI_SCHEMA_VERSION));
    http_reply_value(rq, status, "application/json", taken);
}

void http_reply_error(struct evhttp_request *rq, enum http_status status, const char *text)
{
    http_reply_json(rq, status, json_pack("{s:s}", "error", text));
}
