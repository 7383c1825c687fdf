#ifndef HTTP_QUERY_H
#define HTTP_QUERY_H

/* The process that produces one HTTP response, as a Kafka client of the cluster. It reads one JSON
 * object from stdin:
 *
 *   {"path": "/api/v1/topic", "params": {"name": "orders"}, "client": {Kafka client properties},
 *    "login": {"user": …, "password": …} or {"token": …},
 *    "visitor": {"host": the browser's address, "node_id": …, "signature": …}, "memory_bytes": …,
 *    "controller_only": whether the serving node is no broker, "id_tokens": whether they count}
 *
 * in which a change also has "change" (change.h), and a request to the schema registry has the
 * members of http_registry_request. It writes the three digits of the HTTP status, then the body,
 * to stdout. For the registry, it may add an enum http_reuse (registry/registry.h) as one byte, and
 * a NUL, instead of exiting. It then reads another request, and serves it with the login and
 * address of the first. */

#define HTTP_QUERY_COMMAND "http-query"

enum http_status {
    HTTP_STATUS_OK = 200,
    HTTP_STATUS_NO_CONTENT = 204,
    HTTP_STATUS_BAD_REQUEST = 400,
    HTTP_STATUS_UNAUTHORIZED = 401,
    HTTP_STATUS_FORBIDDEN = 403,
    HTTP_STATUS_NOT_FOUND = 404,
    HTTP_STATUS_BAD_METHOD = 405,
    HTTP_STATUS_CONFLICT = 409,
    HTTP_STATUS_FAILED = 422,
    HTTP_STATUS_NO_BROKER = 502, /* of a change that could not begin */
    HTTP_STATUS_UNAVAILABLE = 503,
};

bool http_query_exists(const char *path);
bool http_query_reads_records(const char *path);
/* Returns the exit code, which is 0 if the whole response was written. */
int http_query_main(void);

#endif
