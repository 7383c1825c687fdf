#ifndef CLI_STATUS_H
#define CLI_STATUS_H

#include "broker/admin/report/cluster.h"

/* One line of advice for each node whose address refuses connections. Prints nothing if the
 * cluster has problems, because those come with their own remedy. */
void cli_status_print_stopped(const struct cli_cluster *c, const char *indent, FILE *out);

#endif
