#ifndef SRV_CONTROLLER_EXPIRY_H
#define SRV_CONTROLLER_EXPIRY_H

/* `kvorum status` cannot ask a controller that has no client listener. So one broker warns, in its
 * own notices, when the certificate of such a controller is about to expire. Called on the loop. */

#include <stdint.h>

struct node;
struct srv_controller_expiry;

/* Looks at the certificates once per interval. node is borrowed. */
struct srv_controller_expiry *srv_controller_expiry_new(struct node *node, uint64_t interval_ms);
/* After node_free, because probes may still run. Accepts NULL; returns NULL. */
struct srv_controller_expiry *srv_controller_expiry_free(struct srv_controller_expiry *e);

#endif
