#ifndef SRV_PROBE_H
#define SRV_PROBE_H

/* A health check that needs no credentials. For each secured listener, the broker has an abstract
 * Unix socket, which only its network namespace can reach. It writes the node's id, its state and
 * whether its replicas are in sync there, from the state loop, and reads nothing. */

#include "broker/node/base/config.h"

struct event_base;
struct srv_probes;

/* n must outlive the result. A socket that cannot be opened is logged and left out. */
struct srv_probes *srv_probes_new(struct event_base *loop, const struct node *n);
struct srv_probes *srv_probes_free(struct srv_probes *p);

/* The state of the local broker with this listener, as a static string. NULL if it has no such
 * socket or does not respond. Blocks. */
const char *srv_probe_ask(const char *host, uint16_t port, int32_t *ret_node_id, bool *ret_in_sync,
                          bool *ret_awaits_keys);

#endif
