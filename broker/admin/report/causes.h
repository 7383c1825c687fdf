#ifndef CLI_CAUSES_H
#define CLI_CAUSES_H

#include "broker/admin/util/args.h"

/* After a message that a producer or consumer waits or has given up: asks the nodes, and prints the
 * cluster's first problems and a failing bucket on stderr. It blocks like cli_cluster_gather, and
 * prints nothing for Apache Kafka or for a user who may not describe the cluster. */
void cli_print_causes(const struct cli_args *args);

/* Why a replica left the ISR, for people. The result is static or `reason` itself. */
const char *cli_left_reason_text(const char *reason);

#endif
