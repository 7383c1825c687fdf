#ifndef CLI_STATUS_H
#define CLI_STATUS_H

#include "broker/cli/report/cluster.h"

/* A new object with what `kvorum status -o json` prints. */
json_t *cli_status_json(const struct cli_cluster *c);

#endif
