#ifndef CLI_SETUP_FIRST_USERS_H
#define CLI_SETUP_FIRST_USERS_H

/* The file first-users in a host's folder. A new cluster takes admin's password from it, so after
 * a restore only that password works. Its other lines may be the operator's. */

#include "broker/cli/setup/cluster.h"
#include "broker/cli/setup/output.h"

#define SETUP_FIRST_USERS "first-users"
#define SETUP_ADMIN_PASSWORD "admin.password"

/* Appends the content of first-users with this password for admin. The lines of other users are
 * taken from `text`, which may be NULL. */
void setup_first_users_format(const char *text, const char *password, struct kb_buf *to);
/* Whether the host's first-users does not match the password in admin.password. False if either
 * file is missing. */
bool setup_first_users_are_stale(const struct setup_cluster *s, size_t index);
/* Adds to the output a new first-users for the password in admin.password. Returns false, with a
 * message, if either file cannot be read. */
bool setup_first_users_renew(const struct setup_cluster *s, size_t index, struct setup_output *o);

#endif
