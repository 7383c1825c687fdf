#ifndef NODE_SERVICE_NAME_H
#define NODE_SERVICE_NAME_H

/* The only bootstrap server may be a name with several addresses, such as a headless service in
 * Kubernetes. A node that knows no controller then asks every address. It links to the nodes that
 * have a cluster. If none has, the one with the lowest id bootstraps it alone. For discovery.c. */

#include "broker/node/base/state.h"

struct node_service_name;

/* For node_config.voters[0]. may_bootstrap runs when node_service_name_allows_bootstrap turns true.
 */
struct node_service_name *node_service_name_new(struct node *n,
                                                void (*may_bootstrap)(struct node *));
/* These three accept NULL. */
void node_service_name_tick(struct node_service_name *s, uint64_t now_ms);
void node_service_name_stop(struct node_service_name *s);
struct node_service_name *node_service_name_free(struct node_service_name *s);

/* The name has had several addresses. From then on this module owns the id of voters[0]. */
bool node_service_name_has_several(const struct node_service_name *s);
/* One of those addresses is this node's. */
bool node_service_name_includes_self(const struct node_service_name *s);
/* No other node behind the name has a cluster or is about to bootstrap one. */
bool node_service_name_allows_bootstrap(const struct node_service_name *s);
/* Why this node does not bootstrap, as the last round of probes found, or NULL. */
const char *node_service_name_obstacle(const struct node_service_name *s);

#endif
