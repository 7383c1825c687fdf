#ifndef CLI_EVENTS_H
#define CLI_EVENTS_H

/* The cluster's recent events. Each node keeps its own, and loses them when it restarts. */

#include "broker/admin/report/cluster.h"

/* A new object. */
json_t *cli_event_json(const Kvorum__StatusEvent *e, int32_t seen_by);

typedef void cli_event_fn(void *arg, const Kvorum__StatusEvent *e, int32_t seen_by);
/* Oldest first: the events of the best view, and for the time before its process started, those of
 * the node that has run longest. */
void cli_events_visit(const struct cli_cluster *c, cli_event_fn *fn, void *arg);
/* A new array of the same. */
json_t *cli_events_json(const struct cli_cluster *c);

#endif
