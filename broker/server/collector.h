#ifndef SRV_COLLECTOR_H
#define SRV_COLLECTOR_H

/* Sends the metrics that clients push to kvorum.telemetry.collector.url, on a thread of its own.
 * What the collector does not take within 10 s is dropped. Called on the loop. */

#include "broker/server/config/config.h"

struct node;
struct srv_collector;

/* NULL if no collector is configured. config outlives the result. */
struct srv_collector *srv_collector_new(struct node *node, const struct srv_config *config);
/* Before the node is freed. Waits up to a second for the thread. Accepts NULL and returns NULL. */
struct srv_collector *srv_collector_free(struct srv_collector *c);

#endif
