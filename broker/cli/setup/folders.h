#ifndef CLI_SETUP_FOLDERS_H
#define CLI_SETUP_FOLDERS_H

/* Compares a running cluster with the directory of kvorum init that the command's login comes from.
 */

#include "broker/admin/report/cluster.h"

/* A new array of [what is wrong, the remedy], or NULL if there is no such directory. */
json_t *setup_folders_compare(const struct cli_args *args, const struct cli_cluster *c);

#endif
