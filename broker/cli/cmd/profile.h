#ifndef CLI_PROFILE_H
#define CLI_PROFILE_H

#include "broker/cli/cmd/profile_store.h"

/* Reads the profile that the command line, KVORUM_PROFILE or `kvorum profile use` chooses.
 * ret->name stays NULL if none applies. CLI_OK, or CLI_USAGE after printing why.
 * Only cli_main and completion call this, so that the Kafka front ends and the console never use a
 * profile. */
int cli_profile_select(const struct cli_args *args, struct cli_profile *ret);

/* The commands. Each prints its own errors and returns the exit code. */
int cli_profile_create(const struct cli_args *args);
int cli_profile_ls(const struct cli_args *args);
int cli_profile_use(const struct cli_args *args);
int cli_profile_rm(const struct cli_args *args);

#endif
