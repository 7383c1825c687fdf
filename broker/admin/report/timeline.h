#ifndef CLI_TIMELINE_H
#define CLI_TIMELINE_H

/* The recent failovers. They are merged from the events of all nodes, because a node loses its own
 * events when it restarts. */

#include "broker/admin/report/failover.h"

/* Sets *ret to the failover that ended last. Returns false if there was none. */
bool cli_failover_of_cluster(const struct cli_cluster *c, struct cli_failover *ret);
/* Prints a line for the last failover, if there was one, and a line for each lost node whose loss
 * no running node has seen. */
void cli_failover_print(const struct cli_args *args, const struct cli_cluster *c);
json_t *cli_last_failover_json(const struct cli_cluster *c); /* JSON null without one */

/* Returns a new array of the failovers, newest first. Each is a cli_failover_json with new_leaders,
 * returned_ms, in_sync_ms, removed, and outage_ms, which is null while the cluster waits for the
 * node. */
json_t *cli_timeline_json(const struct cli_cluster *c);
/* Like cli_timeline_json, for the nodes that are down but have no entry in the timeline: no
 * controller has fenced them, or no running node has seen the fencing. */
json_t *cli_pending_failovers_json(const struct cli_cluster *c);

#endif
