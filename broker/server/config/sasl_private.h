#ifndef SRV_CONFIG_SASL_PRIVATE_H
#define SRV_CONFIG_SASL_PRIVATE_H

#include "broker/node/base/sasl.h"
#include "broker/server/config/config_steps.h"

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

#endif
