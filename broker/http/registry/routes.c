/* The table of routes, and the steps that all of them share. */
#include <event2/http.h>

#include "broker/http/registry/private.h"
#include "broker/http/registry/registry.h"

enum { UNAUTHORIZED = 401 };

struct http_registry_request http_registry_request_of(const json_t *query)
{
    return (struct http_registry_request){cli_json_text(query, "method"),
                                          cli_json_text(query, "path"),
                                          json_object_get(query, "params"),
                                          cli_json_text(query, "body"),
                                          json_is_true(json_object_get(query, "from_java")),
                                          json_integer_value(json_object_get(query, "load_id"))};
}

static json_t *identify(struct cli_registry *r)
{
    Kvorum__RegistryRequest request = KVORUM__REGISTRY_REQUEST__INIT;
    request.kind_case = KVORUM__REGISTRY_REQUEST__KIND_IDENTIFY;
    const Kvorum__RegistryResponse *response = cli_registry_send(r, &request);
    if (response == NULL)
        return NULL;
    json_t *o = json_pack("{s:s, s:s}", "principal", response->principal, "roles",
                          response->roles != NULL ? response->roles : "");
    return o != NULL ? o : cli_registry_refuse(r, HTTP_BADREQUEST, "The principal is not UTF-8");
}

static json_t *cluster_id(struct http_rest *q)
{
    struct cli_client *c = q->registry->client;
    if (cli_client_refresh(c, NULL, 0) < 0)
        return cli_registry_refuse(q->registry, KC_REGISTRY_UNAVAILABLE,
                                   "The broker did not respond");
    return json_pack("{s:{s:[], s:{s:o, s:s}}, s:s}", "scope", "path", "clusters", "kafka-cluster",
                     cli_str_json(c->metadata->cluster_id), "schema-registry-cluster",
                     "schema-registry", "id", "");
}

static json_t *release(struct http_rest *q)
{
    return json_pack("{s:s}", "version", KVORUM_VERSION);
}

static const struct route {
    const char *method;
    const char *pattern;
    /* One of these. */
    http_rest_fn *run;
    http_rest_schema_fn *with_schema;
    const char *constant;
    /* Every instance of an application sends this request, and it has an http_registry_basis. */
    bool repeats;
} routes[] = {
    {"GET", "/", .constant = "{}"},
    {"GET", "/schemas", http_rest_schemas},
    {"GET", "/schemas/types", .constant = "[\"JSON\",\"PROTOBUF\",\"AVRO\"]"},
    {"GET", "/schemas/ids/N", http_rest_get, .repeats = true},
    {"GET", "/schemas/ids/N/schema", http_rest_get_text},
    {"GET", "/schemas/ids/N/subjects", http_rest_subjects},
    {"GET", "/schemas/ids/N/versions", http_rest_uses},
    {"GET", "/schemas/guids/G", http_rest_get},
    {"GET", "/subjects", http_rest_subjects},
    {"POST", "/subjects/S", .with_schema = http_rest_look_up, .repeats = true},
    {"DELETE", "/subjects/S", http_rest_delete},
    {"GET", "/subjects/S/versions", http_rest_versions},
    {"POST", "/subjects/S/versions", .with_schema = http_rest_register, .repeats = true},
    {"GET", "/subjects/S/versions/V", http_rest_get, .repeats = true},
    {"DELETE", "/subjects/S/versions/V", http_rest_delete},
    {"GET", "/subjects/S/versions/V/schema", http_rest_get_text},
    {"GET", "/subjects/S/versions/V/referencedby", http_rest_referrers},
    {"POST", "/compatibility/subjects/S/versions", .with_schema = http_rest_check},
    {"POST", "/compatibility/subjects/S/versions/V", .with_schema = http_rest_check},
    {"GET", "/config", http_rest_get_config},
    {"PUT", "/config", http_rest_put_config},
    {"DELETE", "/config", http_rest_delete_config},
    {"GET", "/config/S", http_rest_get_config, .repeats = true},
    {"PUT", "/config/S", http_rest_put_config},
    {"DELETE", "/config/S", http_rest_delete_config},
    {"GET", "/mode", http_rest_get_mode},
    {"PUT", "/mode", http_rest_put_mode},
    {"DELETE", "/mode", http_rest_delete_mode},
    {"GET", "/mode/S", http_rest_get_mode},
    {"PUT", "/mode/S", http_rest_put_mode},
    {"DELETE", "/mode/S", http_rest_delete_mode},
    {"GET", "/v1/metadata/id", cluster_id},
    {"GET", "/v1/metadata/version", release},
    /* Kvorum has neither contexts nor associations, but consoles and serializers ask for them. */
    {"GET", "/contexts", .constant = "[\".\"]"},
    {"GET", "/associations/resources/*", .constant = "[]"},
};

static const struct route *find_route(struct cli_registry *r,
                                      const struct http_registry_request *request)
{
    int status = HTTP_NOTFOUND;
    for (size_t i = 0; i < sizeof(routes) / sizeof(routes[0]); i++) {
        if (!http_rest_matches(routes[i].pattern, request->path))
            continue;
        if (strcmp(routes[i].method, request->method) == 0)
            return &routes[i];
        status = HTTP_BADMETHOD;
    }
    return cli_registry_refuse(r, status, "This registry does not serve %s %s", request->method,
                               request->path);
}

/* Connects to the serving broker, so that nothing is parsed for a wrong password. */
static bool log_in(struct cli_registry *r)
{
    struct cli_request any = {.node_id = CLI_ANY_NODE, .api_key = KW_API_METADATA};
    cli_client_prepare(r->client, &any, 1);
    const char *refusal = cli_wire_refusal(r->client->wire);
    if (any.result < 0 && refusal != NULL)
        (void)cli_registry_refuse(r, UNAUTHORIZED, "Cannot log in at %s", refusal);
    else if (any.result < 0)
        (void)cli_registry_refuse(r, KC_REGISTRY_UNAVAILABLE,
                                  "Cannot reach this node's broker at %s",
                                  r->client->args->bootstrap);
    return any.result == 0;
}

struct http_registry_basis http_registry_basis(const struct http_registry_request *request,
                                               struct kb_arena *arena)
{
    struct cli_registry r = {.arena = arena};
    struct http_rest q = {.registry = &r, .params = request->params};
    const struct route *route = find_route(&r, request);
    if (route == NULL || (!route->repeats && route->constant == NULL) ||
        !http_rest_read_path(&q, route->pattern, request->path) || !http_rest_read_page(&q) ||
        http_rest_prefix(&q) != NULL)
        return (struct http_registry_basis){0};
    return (struct http_registry_basis){route->constant, q.id, q.subject,
                                        q.version != 0 ? q.version : KC_REGISTRY_LATEST};
}

/* Whether the schema refers to the latest version of a subject. The response then also depends on
 * that other subject, and cannot be shared. */
static bool refers_to_latest(const Kvorum__RegistrySchema *s)
{
    for (size_t i = 0; i < s->n_references; i++) {
        if (s->references[i]->version == KC_REGISTRY_LATEST)
            return true;
    }
    return false;
}

static json_t *run(const struct route *route, struct http_rest *q)
{
    struct cli_candidate c;
    if (route->with_schema == NULL)
        return route->run != NULL ? route->run(q) : json_string(route->constant);
    cli_candidate_init(&c);
    bool valid = http_rest_read_schema(q, &c);
    q->is_unique = refers_to_latest(&c.schema);
    json_t *response = valid ? route->with_schema(q, &c) : NULL;
    /* A response about unregistered references is not shared: the right to read a subject covers
     * the references of its versions, but no others. */
    q->is_unique |= c.added || (response == NULL && c.schema.n_references > 0);
    cli_candidate_release(&c);
    return response;
}

/* Decides how far a response may be reused. If it comes from another leader than the basis did
 * (load_id 0), it may be older than the basis, and is not remembered. */
static enum http_reuse reuse_of(const struct cli_registry *r, const json_t *response)
{
    if (response != NULL)
        return r->load_id != 0 ? HTTP_REUSE_LATER : HTTP_REUSE_NOW;
    return cli_registry_status(r) == HTTP_NOTFOUND || r->code == CLI_REGISTRY_INCOMPATIBLE
               ? HTTP_REUSE_NOW
               : HTTP_REUSE_NEVER;
}

json_t *http_registry_serve(struct cli_registry *r, const struct http_registry_request *request,
                            enum http_reuse *ret_reuse)
{
    struct http_rest q = {
        .registry = r, .params = request->params, .from_java = request->from_java};
    *ret_reuse = HTTP_REUSE_NEVER;
    r->load_id = request->load_id;
    if (strcmp(request->method, HTTP_REGISTRY_IDENTIFY) == 0)
        return log_in(r) ? identify(r) : NULL;
    const struct route *route = log_in(r) ? find_route(r, request) : NULL;
    if (route == NULL || !http_rest_read_path(&q, route->pattern, request->path) ||
        !http_rest_read_page(&q))
        return NULL;
    bool has_body = strcmp(route->method, "POST") == 0 || strcmp(route->method, "PUT") == 0;
    json_t *response = !has_body || http_rest_read_body(&q, request->body) ? run(route, &q) : NULL;
    if (route->repeats && !q.is_unique)
        *ret_reuse = reuse_of(r, response);
    json_decref(q.body);
    return response;
}
