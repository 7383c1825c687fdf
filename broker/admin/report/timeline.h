#ifndef CLI_TIMELINE_H
#define CLI_TIMELINE_H

/* The recent failovers, merged from the events of all nodes, because a restart empties a node's. */

#include "broker/admin/report/failover.h"

/* The one that ended last. False if there was none. */
bool cli_failover_of_cluster(const struct cli_cluster *c, struct cli_failover *ret);
/* Its line, if there was one, and a line for each loss that no running node has seen. */
void cli_failover_print(const struct cli_args *args, const struct cli_cluster *c);
json_t *cli_last_failover_json(const struct cli_cluster *c); /* or null */

/* A new array, newest first. Each is a cli_failover_json with new_leaders, returned_ms, in_sync_ms,
 * removed, and outage_ms, which is null while the cluster waits for the node. */
json_t *cli_timeline_json(const struct cli_cluster *c);
/* The same for the nodes that are down without such an entry: no controller has fenced them, or no
 * running node has seen that. */
json_t *cli_pending_failovers_json(const struct cli_cluster *c);

#endif
