#ifndef CLI_CREDENTIALS_H
#define CLI_CREDENTIALS_H

/* Builds args->security from flags, the environment or a profile, and a properties file. */

#include "broker/admin/client/security.h"
#include "broker/cli/cmd/profile_store.h"

/* properties: those of a Kafka tool, or NULL. Returns CLI_OK, or CLI_USAGE after printing why. In
 * both cases the caller frees args->security, which may also own args->bootstrap. */
int cli_credentials_load(struct cli_args *args, json_t *properties);
/* The same with a profile in place of the environment. It must outlive args. */
int cli_credentials_load_profile(struct cli_args *args, const struct cli_profile *profile);

/* The value of an environment variable; NULL if it is not set or empty. */
const char *cli_variable(const char *name);

#endif
