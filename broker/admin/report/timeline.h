#ifndef CLI_TIMELINE_H
#define CLI_TIMELINE_H

#include "broker/admin/report/cluster.h"

/* A new array of the failovers that any node remembers, newest first. Each has the keys of
 * cli_failover_json, and new_leaders, returned_ms and in_sync_ms. */
json_t *cli_timeline_json(const struct cli_cluster *c);

#endif
