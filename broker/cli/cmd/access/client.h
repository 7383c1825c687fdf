#ifndef CLI_CMD_CLIENT_H
#define CLI_CMD_CLIENT_H

#include "broker/admin/util/util.h"

/* The following functions print their errors and return the exit code. */

int cli_client_ls(const struct cli_args *args);
int cli_client_disconnect(const struct cli_args *args);

/* After a user's deletion: closes its connections until it has none. Sets *ret_closed also after a
 * failure. */
int cli_user_disconnect(const struct cli_args *args, const char *user, uint64_t *ret_closed);
/* Warns if the user has open connections, or may have. */
void cli_user_warn_if_connected(const struct cli_args *args, const char *user);

#endif
