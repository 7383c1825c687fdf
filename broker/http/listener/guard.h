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

#define HTTP_CHANGE_HEADER "Kvorum-Change"
/* The headers that tell who sent a request. Each is NULL if absent, except for host, which has
 * passed the check above. */
struct http_sender {
    const char *host;
    const char *origin;
    const char *fetch_site; /* Sec-Fetch-Site */
    const char *fetch_dest; /* Sec-Fetch-Dest */
    const char *content_type;
    const char *intent; /* HTTP_CHANGE_HEADER */
};
/* NULL if a change comes from a script of this node's own console, or from a program that is not a
 * browser. Otherwise a static sentence. The consoles of peers are refused too. */
const char *http_change_refusal(const struct srv_config *c, const struct http_sender *s);

/* A new object with "user" and "password" for Basic, or "token" for Bearer. NULL if the header is
 * NULL or malformed. */
json_t *http_parse_authorization(const char *header);
/* HTTP Basic cannot carry a user name with a colon, so a request parameter `name` may replace the
 * name in `login`. Both may be NULL. */
void http_login_take_name(json_t *login, const char *name);
/* The user of such an object, in a new string: for a token, the claim that `tokens` names, or ""
 * without it. The token is not verified. */
char *http_login_user(const json_t *login, const struct ks_jwt_policy *tokens);
/* A new object of strings, or NULL if the query is malformed or not UTF-8. query may be NULL. */
json_t *http_parse_params(const char *query);

#endif
