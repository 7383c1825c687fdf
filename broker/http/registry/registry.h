#ifndef HTTP_REGISTRY_H
#define HTTP_REGISTRY_H

/* The REST API of Confluent's schema registry. It runs in a query process. */

#include "broker/admin/registry/registry.h"

/* The listener's own method, for any path. Its response has the caller's "principal" and "roles".
 */
#define HTTP_REGISTRY_IDENTIFY "IDENTIFY"

struct http_registry_request {
    const char *method;
    const char *path;     /* still percent-encoded */
    const json_t *params; /* an object of strings */
    const char *body;
    bool from_java;
    int64_t load_id; /* from the leader's response about the request's basis; 0 without one */
};
/* Returns the registry request in a query (query/query.h). The result borrows from the query. */
struct http_registry_request http_registry_request_of(const json_t *query);

/* Whether other callers may get the same response. They must send an equal request and be allowed
 * to read what its http_registry_basis names, and that data must not have changed. */
enum http_reuse {
    HTTP_REUSE_NEVER = '-',
    HTTP_REUSE_NOW = '=', /* only the callers that are waiting for this response */
    HTTP_REUSE_LATER = '+',
};

/* Logs in, and returns the response as a new value. A string is the body itself, and any other
 * value is sent as JSON. After a failure it returns NULL, and r has the reason. */
json_t *http_registry_serve(struct cli_registry *r, const struct http_registry_request *request,
                            enum http_reuse *ret_reuse);

/* ---- the rest needs no query process ---- */

/* The data that a response depends on, besides the request. One of `constant`, `id` and `subject`
 * is set, or else all is zero. */
struct http_registry_basis {
    const char *constant; /* the body itself; static */
    int32_t id;
    const char *subject; /* in the arena; stands for the subject's versions and settings */
    int32_t version;     /* with a subject: the version that the caller must be allowed to read */
};
struct http_registry_basis http_registry_basis(const struct http_registry_request *request,
                                               struct kb_arena *arena);
/* The response to a lookup by id, as a new object. */
json_t *http_registry_id_json(const Kvorum__RegistrySchema *s);
/* Whether the parameters ask for another text than the stored one, which takes a parser. */
bool http_registry_reformats(const json_t *params, const Kvorum__RegistrySchema *s);

#endif
