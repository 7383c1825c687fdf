#ifndef CLI_CONFIG_BUILTIN_H
#define CLI_CONFIG_BUILTIN_H

#include <jansson.h>

#include "broker/admin/util/args.h"

/* Explain a key from this program's own tables, without a cluster.
 * Returns CLI_OK, or CLI_NOT_FOUND after a suggestion on stderr. */
int cli_config_explain_builtin(const struct cli_args *args, const char *name);
/* The built-in default of a key as a new JSON string, or JSON null. */
json_t *cli_config_builtin_default(const char *name);

#endif
