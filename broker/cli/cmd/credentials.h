#ifndef CLI_CREDENTIALS_H
#define CLI_CREDENTIALS_H

/* Builds args->security from flags, the environment and a properties file. */

#include "broker/cli/client/security.h"
#include "broker/cli/util/util.h"

/* properties: those of a Kafka tool, or NULL. Returns CLI_OK, or CLI_USAGE after printing why. In
 * both cases the caller frees args->security, which may also own args->bootstrap. */
int cli_credentials_load(struct cli_args *args, json_t *properties);

#endif
