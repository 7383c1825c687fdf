#ifndef CLI_SETUP_H
#define CLI_SETUP_H

/* The commands that set up a secured cluster. Each prints its errors and returns the exit code. */

#include "broker/admin/client/client.h"

int cli_init(const struct cli_args *args);
int cli_install(const struct cli_args *args);
int cli_cert_check(const struct cli_args *args);
int cli_cert_renew(const struct cli_args *args);
int cli_cert_issue(const struct cli_args *args);
int cli_doctor(struct cli_client *c, struct kb_arena *arena);
/* Run kvorum rebalance and kvorum node remove, and then say which changes the directory of kvorum
 * init still needs. */
int cli_rebalance_hosts(const struct cli_args *args);
int cli_node_remove_hosts(const struct cli_args *args);

#endif
