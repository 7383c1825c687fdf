#ifndef CLI_CLIENT_REGISTRY_H
#define CLI_CLIENT_REGISTRY_H

#include "broker/admin/client/client.h"
#include "proto/cluster/registry.h"

/* Sends a request to the leader of _schemas, for which the user needs no ACL on that topic. It is
 * repeated until the client's deadline while the registry loads or has no leader. The pages of a
 * long list are joined; a dependency may then appear more than once. A deletion that may have run
 * is not repeated. Prints nothing, and may replace c->metadata.
 *
 * The response is in the arena and never NULL. Test only its `code`; unless that is 0, it has a
 * `message`. With KC_REGISTRY_UNAVAILABLE, `error` is a Kafka error or a negative errno, as from
 * cli_client_ask; -EPROTONOSUPPORT means that the cluster has no registry. `settings` is never
 * NULL. Without the topic, reads see an empty registry, and the first write creates it. */
const Kvorum__RegistryResponse *cli_registry_call(struct cli_client *c, struct kb_arena *arena,
                                                  Kvorum__RegistryRequest *request);

#endif
