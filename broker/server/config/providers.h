#ifndef SRV_PROVIDERS_H
#define SRV_PROVIDERS_H

#include "broker/server/config/config.h"

/* Kafka's three built-in config providers. They only serve the node's own file, variables and
 * flags: a value that came over the network must never reach them, or a client could read files. */

/* The parts of ${provider:path:key} or ${provider:key}. */
struct srv_reference {
    const char *provider;
    const char *path; /* "" if there is none */
    const char *key;
};

/* Whether config.providers lists the name. */
bool srv_provider_is_listed(const struct srv_config *c, const char *name);
/* Warns of listed providers that cannot work. That is no error until a setting refers to one. */
void srv_providers_check(struct srv_config *c);
/* The value from a listed provider, in a new string. Otherwise NULL, and *ret_why is a new string
 * that contains no secret. May block on the file system. */
char *srv_provider_get(const struct srv_config *c, const struct srv_reference *r, char **ret_why);

#endif
