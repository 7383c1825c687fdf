#ifndef HTTP_GUARD_H
#define HTTP_GUARD_H

#include <jansson.h>

#include "broker/server/config/config.h"

/* Checks and parsers for the untrusted parts of a request. */

/* Whether a Host header names this node. DNS rebinding needs a name that the other site controls,
 * so every IP address passes. */
bool http_host_allowed(const struct srv_config *c, const char *host);
/* Whether an Origin header is that of this console or of a peer's. host has passed the check above.
 * peers is an array of objects with a "url". */
bool http_origin_allowed(const struct srv_config *c, const json_t *peers, const char *host,
                         const char *origin);
/* A new object with "user" and "password" for Basic, or "token" for Bearer. NULL if the header is
 * NULL or malformed. */
json_t *http_parse_authorization(const char *header);
/* A new object of strings, or NULL if the query is malformed or not UTF-8. query may be NULL. */
json_t *http_parse_params(const char *query);

#endif
