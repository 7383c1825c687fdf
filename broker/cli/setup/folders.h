#ifndef CLI_SETUP_FOLDERS_H
#define CLI_SETUP_FOLDERS_H

/* Compares a running cluster with the directory of kvorum init that the command's login comes from.
 */

#include "broker/admin/report/cluster.h"

/* Returns a new array of pairs [what is wrong, the remedy], or NULL if the login does not come from
 * this cluster's directory. */
json_t *setup_folders_compare(const struct cli_args *args, const struct cli_cluster *c);

#endif
