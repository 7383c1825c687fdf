#ifndef SRV_CERTIFICATES_H
#define SRV_CERTIFICATES_H

#include "broker/server/config/config.h"
#include "broker/server/net/transport.h"
#include "proto/base/env.h"

/* The TLS transports of a broker's listeners, whose stores it reloads when their files or configs
 * change. Called on the loop. NULL stands for a broker without TLS in all functions. */
struct srv_certificates;
struct node;

/* config must be finished without errors, and outlive the result. */
struct srv_certificates *srv_certificates_new(struct kb_env *env, const struct srv_config *config);
/* After the job threads have ended and all connections are freed. Returns NULL. */
struct srv_certificates *srv_certificates_free(struct srv_certificates *c);

/* Follows this node's dynamic configs of stores, tries new ones for it, and shows warnings and
 * refused reloads in its status. NULL ends that. */
void srv_certificates_attach(struct srv_certificates *c, struct node *node);
/* Whether any listener has refused new key or trust stores, and keeps its previous ones. Accepts
 * NULL. */
bool srv_certificates_any_refused(const struct srv_certificates *c);

enum srv_https_site { SRV_HTTPS_CONSOLE, SRV_HTTPS_REGISTRY, SRV_HTTPS_SITES };
/* Loads the stores of a site that uses TLS, and from then on reloads them with the others. Once per
 * site; it blocks. NULL, or a new error. */
char *srv_certificates_open_https(struct srv_certificates *c, enum srv_https_site which);
/* These two results are borrowed until the loop continues. NULL if the site is not open. */
SSL_CTX *srv_certificates_https(const struct srv_certificates *c, enum srv_https_site which);
/* The CAs in use on the listener that HTTP queries connect to, as PEM. NULL: read its settings. */
const char *srv_certificates_query_trust(const struct srv_certificates *c);

/* NULL means plaintext. listener may be NULL. */
const struct srv_transport *srv_certificates_transport(struct srv_certificates *c,
                                                       const char *listener, bool outgoing);
/* See kb_conn_certificate, kb_conn_certificate_names and kb_env_certificate_expiry_ms. */
void srv_certificates_describe(struct srv_certificates *c, const struct kb_conn *conn,
                               int32_t node_id, struct kb_certificate *ret);
bool srv_certificates_names(struct srv_certificates *c, const struct kb_conn *conn,
                            const char *host);
int64_t srv_certificates_expiry_ms(struct srv_certificates *c, const char *listener);

#endif
