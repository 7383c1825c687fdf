#ifndef SIM_LOGINS_H
#define SIM_LOGINS_H

/* SASL between simulated nodes. */

#include "broker/node/base/config.h"
#include "broker/node/base/peer_security.h"

/* Give the node this user and password for a realm. Returns its settings, which config owns. */
struct node_peer_security *sim_logins_set(struct node_config *config, enum node_realm_id realm,
                                          const char *user, const char *password);
/* In some runs, links to the controllers need a login, or data links do, or both. */
void sim_logins_configure(struct node_config *config, uint64_t seed);

#endif
