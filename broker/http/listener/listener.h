#ifndef HTTP_LISTENER_H
#define HTTP_LISTENER_H

#include <jansson.h>

#include "broker/server/config/config.h"

struct node;

/* What a listener serves. */
struct http_site;
extern const struct http_site http_console_site, http_registry_site;

/* An HTTP listener and its thread. The broker's state thread calls these functions. */
struct http_listener;

/* url, config and node outlive the listener. On failure, returns NULL and a sentence to be freed.
 */
struct http_listener *http_listener_open(const struct http_site *site, const struct srv_url *url,
                                         const struct srv_config *config, struct node *node,
                                         char **ret_why);
/* Ends the thread and its queries. Accepts NULL; returns NULL. */
struct http_listener *http_listener_close(struct http_listener *l);
/* Takes peers, an array of {"node_id", "url"}. /livez fails when these calls stop. */
void http_listener_publish(struct http_listener *l, enum node_state state,
                           uint32_t replicas_catching_up, json_t *peers);
/* Why changed stores are not in use, in a new string, or NULL. Never waits: returns false, without
 * a result, if the HTTP thread is in the way. */
bool http_listener_refusal(struct http_listener *l, char **ret_why);
/* When the certificate chain in use expires, in ms since 1970. 0 without TLS. */
int64_t http_listener_expiry_ms(const struct http_listener *l);

#endif
