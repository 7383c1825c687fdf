#ifndef CLI_PROFILE_STORE_H
#define CLI_PROFILE_STORE_H

/* The files of connection profiles, under $XDG_CONFIG_HOME/kvorum or ~/.config/kvorum:
 *
 *   profiles/NAME.properties   connection options by their long names, and perhaps `password`
 *   current-profile            the name that `kvorum profile use` has chosen
 *
 * Functions that return an int print their error, which never contains a value of a profile, and
 * return the exit code. */

#include "broker/admin/util/util.h"

/* The values that follow those of enum cli_login_option. */
enum { CLI_PROFILE_BOOTSTRAP = CLI_LOGIN_OPTIONS, CLI_PROFILE_PASSWORD, CLI_PROFILE_VALUES };

/* Owns its strings. Zero-initialise, and release also after a failure. */
struct cli_profile {
    char *name;                       /* NULL: no profile */
    char *values[CLI_PROFILE_VALUES]; /* NULL: not set */
};
void cli_profile_release(struct cli_profile *p);
/* The key of a value in the file. */
const char *cli_profile_key(size_t value);
bool cli_profile_is_path(size_t value);
/* CLI_USAGE if the values are incomplete or contradict each other. `where` starts the message. */
int cli_profile_check(const struct cli_profile *p, const char *where);

/* Whether the name is valid, and there is a home directory for it. Prints nothing. */
bool cli_profile_can_have(const char *name);
/* CLI_NOT_FOUND if there is no such profile; CLI_USAGE for a bad name or file. */
int cli_profile_read(const char *name, struct cli_profile *ret);
/* Atomically, with mode 0600. A dry run of these two only checks. */
int cli_profile_write(const struct cli_profile *p, bool replace, bool dry_run);
int cli_profile_remove(const char *name, bool dry_run);
/* A new, sorted array of names. */
json_t *cli_profile_names(void);

/* *ret_name is a new string, or NULL if no profile is current. */
int cli_profile_current(char **ret_name);
/* NULL: none. */
int cli_profile_set_current(const char *name);

#endif
