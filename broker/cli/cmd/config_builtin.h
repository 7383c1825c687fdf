#ifndef CLI_CONFIG_BUILTIN_H
#define CLI_CONFIG_BUILTIN_H

#include "broker/cli/util/args.h"

/* Explain a key from this program's own tables, without a cluster.
 * Returns CLI_OK, or CLI_NOT_FOUND after a suggestion on stderr. */
int cli_config_explain_builtin(const struct cli_args *args, const char *name);

#endif
