#ifndef SRV_STORE_LOAD_H
#define SRV_STORE_LOAD_H

/* Loads a listener's stores in a job, and decides whether they may replace those in use. */

#include "broker/server/config/config.h"
#include "coordinator/metadata/config/store_configs.h"

/* Owned copies of a listener's dynamic configs, which take the place of its settings. */
struct srv_store_values {
    char *of[META_STORE_KEYS];
};
/* Returns whether a value has changed. */
bool srv_store_values_set(struct srv_store_values *v, const struct meta_store_values *next);
bool srv_store_values_have_trust(const struct srv_store_values *v);
void srv_store_values_release(struct srv_store_values *v);

struct srv_store_load {
    const struct srv_config *config; /* these two are borrowed */
    const struct srv_listener_setting *setting;
    const char *const
        *hosts; /* borrowed; further names that it serves, up to a NULL; may be NULL */
    struct srv_store_values values;
    SSL_CTX *current; /* a reference; NULL: any stores that can be loaded will do */

    /* Results: a context or an error. The caller may take them, and leaves NULL. */
    SSL_CTX *loaded;
    int64_t expiry_ms;
    char *warnings;
    char *error;
};
/* Copies values and references current. */
void srv_store_load_init(struct srv_store_load *l, const struct srv_config *config,
                         const struct srv_listener_setting *setting,
                         const struct meta_store_values *values, SSL_CTX *current);
/* Accepts a zeroed struct, and leaves one. */
void srv_store_load_release(struct srv_store_load *l);
/* These two read files. */
struct tls_digests srv_store_load_digests(const struct srv_store_load *l);
void srv_store_load_run(struct srv_store_load *l);
/* Drops the context and its warnings. */
void srv_store_load_discard(struct srv_store_load *l);

/* Whether kvorum.peer.certificate.names binds the certificate to this node. */
bool srv_certificate_is_listed(const struct srv_config *config, X509 *certificate, int32_t node_id);
/* In a new string. NULL if the listener's rules give none. */
char *srv_certificate_principal(const struct srv_listener_setting *setting,
                                const X509 *certificate);

#endif
