#ifndef CLI_SCALE_H
#define CLI_SCALE_H

#include "broker/admin/util/args.h"

/* The commands that grow and shrink a cluster. Each prints its errors and returns the exit code. */

int cli_rebalance(const struct cli_args *args);
/* topic alter with -r or --cancel. */
int cli_topic_set_factor(const struct cli_args *args);
int cli_dir_move(const struct cli_args *args);
int cli_dir_cordon(const struct cli_args *args);
int cli_dir_uncordon(const struct cli_args *args);
int cli_node_drain(const struct cli_args *args);
int cli_node_remove(const struct cli_args *args);
int cli_node_can_stop(const struct cli_args *args);
int cli_quorum_add(const struct cli_args *args);
int cli_quorum_remove(const struct cli_args *args);

/* Before `dir remove`: warns or refuses if the node's other directories lack room for the replicas
 * of the offline directory. `replicas` is their number. */
int cli_dir_check_removal(const struct cli_args *args, int32_t node_id, size_t replicas);

#endif
