#ifndef HTTP_QUERY_GRANT_H
#define HTTP_QUERY_GRANT_H

/* Redeems a visitor's OAuth grant at the identity provider, with the client secret that browsers
 * must not see. The request of the query process (query.h) is
 *
 *   {"grant": {the form's fields}, "provider": {"issuer": …, "client_id": …, "client_secret": …,
 *    "token": "id_token" or "access_token", "tls": {ssl.* settings}, "jvm_options": …}} */

#include <jansson.h>

#define HTTP_GRANT_PATH "/api/v1/token"

/* Prints the response: 200 with the tokens, 400 with the provider's refusal, or 503. */
void http_grant_respond(const json_t *request);

#endif
