#ifndef CLI_CMD_CLIENT_H
#define CLI_CMD_CLIENT_H

#include "broker/admin/report/clients.h"

/* The following functions print their errors and return the exit code. */

int cli_client_ls(const struct cli_args *args);
int cli_client_disconnect(const struct cli_args *args);

/* After a user's deletion: closes its connections until it has none. Sets *ret_closed also after a
 * failure. */
int cli_user_disconnect(const struct cli_args *args, const char *user, uint64_t *ret_closed);
/* Warns if the user has open connections, or may have. */
void cli_user_warn_if_connected(const struct cli_args *args, const char *user);

/* Lists the clients of all nodes that respond, and prints nothing. Call it before a password
 * changes, because that may be the command's own. Release *ret afterwards. */
void cli_user_list_connections(const struct cli_args *args, struct cli_client_nodes *ret);
/* The number of the user's connections in that list, without those of this command. Appends the
 * first few of their clients to `names`, unless that is NULL. */
uint64_t cli_user_count_connections(const struct cli_client_nodes *nodes, const char *user,
                                    struct kb_buf *names);
/* Warns of them, after the user's password has changed. */
void cli_user_warn_of_old_password(const struct cli_client_nodes *nodes, const char *user);

#endif
