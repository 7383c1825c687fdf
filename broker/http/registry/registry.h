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
};

/* Logs in, and returns the response as a new value. A string is the body itself, and any other
 * value is sent as JSON. After a failure it returns NULL, and r has the reason. */
json_t *http_registry_serve(struct cli_registry *r, const struct http_registry_request *request);

/* The next two need no query process. The response to a lookup by id, as a new object. */
json_t *http_registry_id_json(const Kvorum__RegistrySchema *s);
/* Whether the parameters ask for another text than the stored one, which takes a parser. */
bool http_registry_reformats(const json_t *params, const Kvorum__RegistrySchema *s);

#endif
