#ifndef CLI_EVENTS_H
#define CLI_EVENTS_H

/* The cluster's recent events. Each node keeps its own, and loses them when it restarts. */

#include "broker/admin/report/cluster.h"

/* Returns the event as a new JSON object, which the caller owns. */
json_t *cli_event_json(const Kvorum__StatusEvent *e, int32_t seen_by);

typedef void cli_event_fn(void *arg, const Kvorum__StatusEvent *e, int32_t seen_by);
/* Calls fn for each event, oldest first. The events are those of the best view (c->best), and for
 * the time before that node's process started, those of the node that has run longest. */
void cli_events_visit(const struct cli_cluster *c, cli_event_fn *fn, void *arg);
/* Returns the events of cli_events_visit as a new JSON array, which the caller owns. */
json_t *cli_events_json(const struct cli_cluster *c);

#endif
