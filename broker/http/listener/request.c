/* Turns a request into the input of a query process. */
#include "broker/http/listener/guard.h"
#include "broker/http/listener/private.h"
#include "broker/node/request/visitor.h"
#include "broker/server/config/config_text.h"

const char *http_header(struct evhttp_request *rq, const char *name)
{
    return evhttp_find_header(evhttp_request_get_input_headers(rq), name);
}

/* The query gets the listener's trust store but never its key, which would identify the broker.
 * It gets the CAs that are in use, because the file may hold others that the node has refused. */
static json_t *client_properties(const struct srv_config *c, const char *trust)
{
    const struct srv_listener_setting *l = c->http.client;
    const char *bound = srv_is_wildcard(l->host) ? "127.0.0.1" : l->host;
    /* A certificate is issued for the advertised name. */
    char *address = node_protocol_has_tls(l->protocol)
                        ? kb_address_format(l->advertised_host, l->advertised_port)
                        : kb_address_format(bound, l->port);
    const char *const pairs[][2] = {
        {"bootstrap.servers", address},
        {"security.protocol", node_protocol_name(l->protocol)},
        {"ssl.truststore.location", trust == NULL ? l->tls.truststore_location : NULL},
        {"ssl.truststore.password", trust == NULL ? l->tls.truststore_password : NULL},
        {"ssl.truststore.certificates", trust == NULL ? l->tls.truststore_certificates : trust},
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
char *http_peer_address(struct evhttp_request *rq)
{
    static const char mapped[] = "::ffff:";
    char *peer = NULL;
    uint16_t port = 0;
    evhttp_connection_get_peer(evhttp_request_get_connection(rq), &peer, &port);
    /* As a Kafka listener writes it: without the prefix of a dual-stack socket, or a zone. */
    if (strncmp(peer, mapped, strlen(mapped)) == 0 && strchr(peer, '.') != NULL)
        peer += strlen(mapped);
    return kb_strndup(peer, strcspn(peer, "%"));
}

static json_t *visitor_of(const struct http_listener *l, struct evhttp_request *rq)
{
    char signature[NODE_VISITOR_SIGNATURE_SIZE];
    char *host = http_peer_address(rq);
    node_visitor_sign(l->visitor_key, host, signature);
    json_t *visitor = json_pack("{s:s, s:i, s:s}", "host", host, "node_id", l->config->node_id,
                                "signature", signature);
    (void)kb_free(host);
    return visitor;
}

json_t *http_query_new(const struct http_listener *l, struct evhttp_request *rq, const char *path)
{
    const char *offered = l->config->http.mechanisms;
    json_auto_t *params =
        http_parse_params(evhttp_uri_get_query(evhttp_request_get_evhttp_uri(rq)));
    json_auto_t *login = offered != NULL
                             ? http_parse_authorization(http_header(rq, "Authorization"))
                             : NULL;
    json_auto_t *text = json_string(path);
    if (l->site == &http_console_site)
        http_login_take_name(login, json_string_value(json_object_get(params, "login_name")));
    json_t *query = NULL;
    if (offered != NULL && login == NULL)
        l->site->refuse(rq, HTTP_STATUS_UNAUTHORIZED,
                        "sign in with a Kafka user's password or token");
    else if (params == NULL)
        l->site->refuse(rq, HTTP_STATUS_BAD_REQUEST,
                        "parameters must be NAME=VALUE pairs in UTF-8");
    else if (text == NULL)
        l->site->refuse(rq, HTTP_STATUS_BAD_REQUEST, "the path must be in UTF-8");
    else
        query = json_pack("{s:O, s:O, s:o, s:O*, s:o, s:I, s:b}", "path", text, "params", params,
                          "client", client_properties(l->config, l->stores.trust), "login", login,
                          "visitor", visitor_of(l, rq), "memory_bytes",
                          (json_int_t)l->limits.memory_bytes, "controller_only",
                          l->config->controller_only);
    if (query != NULL && l->site == &http_console_site)
        (void)json_object_set_new(query, "id_tokens", json_true());
    return query;
}
