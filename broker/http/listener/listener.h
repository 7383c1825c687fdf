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

/* url, config and node outlive the listener. context and trust are as for http_listener_set_stores.
 * On failure, returns NULL and a sentence to be freed. */
struct http_listener *http_listener_open(const struct http_site *site, const struct srv_url *url,
                                         const struct srv_config *config, struct node *node,
                                         SSL_CTX *context, const char *trust, char **ret_why);
/* Returns, as a new string, the sentence that says that the listener cannot be served because of
 * `why`. */
char *http_listener_failure(const struct http_site *site, const struct srv_config *config,
                            const char *why);
/* Ends the thread and its queries. Accepts NULL; returns NULL. */
struct http_listener *http_listener_close(struct http_listener *l);
/* Takes peers, an array of {"node_id", "url"}. out_of_sync is NULL, or the static reason for which
 * /readyz/in-sync fails. /livez fails when these calls stop. */
void http_listener_publish(struct http_listener *l, enum node_state state, const char *out_of_sync,
                           bool refuses_stores, json_t *peers);
/* Borrows the results of srv_certificates_https and srv_certificates_query_trust, which apply
 * within a second. Does nothing if the HTTP thread is in the way, so call it regularly. */
void http_listener_set_stores(struct http_listener *l, SSL_CTX *context, const char *trust);

#endif
