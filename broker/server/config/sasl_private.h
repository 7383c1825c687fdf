#ifndef SRV_CONFIG_SASL_PRIVATE_H
#define SRV_CONFIG_SASL_PRIVATE_H

#include "broker/node/base/sasl.h"
#include "broker/server/config/config_steps.h"
#include "proto/sasl/jaas.h"

/* One mechanism of one listener, while its settings are read. */
struct srv_sasl_scope {
    struct srv_config *config;
    struct node_sasl_listener *listener;
    enum ks_mechanism mechanism;
};

/* The first of listener.name.LISTENER.MECHANISM.KEY, listener.name.LISTENER.KEY and KEY. NULL if
 * that is empty or none is set. */
const char *srv_sasl_text(const struct srv_sasl_scope *s, const char *key);

/* config_jaas.c: take the mechanism's options from sasl.jaas.config or the JAAS file. */
void srv_sasl_read_jaas(const struct srv_sasl_scope *s);

/* config_kerberos.c: set the listener's acceptor, or report why not. protocol is for messages. */
void srv_sasl_finish_kerberos(const struct srv_sasl_scope *s, const char *protocol);

/* The JAAS configuration that applies to a scope. It may be empty. */
struct srv_jaas {
    struct ks_jaas parsed;
    char *section;
    char *where; /* the config key or file that it came from, for messages */
    char *error; /* NULL, or why it cannot be read */
};
/* Reports nothing. Release *ret in every case. */
void srv_jaas_open(const struct srv_sasl_scope *s, struct srv_jaas *ret);
/* The entry of its section that follows `after`, or with NULL the first. NULL at the end. */
const struct ks_jaas_entry *srv_jaas_next(const struct srv_jaas *j,
                                          const struct ks_jaas_entry *after);
void srv_jaas_release(struct srv_jaas *j);
/* Whether a value holds a ${...} that Java would have expanded. */
bool srv_jaas_has_placeholder(const char *value);

/* config_peer_login.c: set up a realm from the settings of a SASL listener. Returns NULL, or in a
 * new string why there are no credentials; the realm is then left empty. c->sasl->peers.principals
 * must be set. *ret_unexpanded: the reason is a placeholder in the password. */
char *srv_config_read_realm(struct srv_config *c, enum node_realm_id id, const char *listener,
                            bool *ret_unexpanded);

#endif
