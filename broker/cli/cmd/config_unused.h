#ifndef CLI_CONFIG_UNUSED_H
#define CLI_CONFIG_UNUSED_H

#include "broker/cli/cmd/cleanup_change.h"

/* After a `config set` has succeeded: warns of each broker or group key that Kvorum ignores, and of
 * each new default that a running broker overrides. */
void cli_config_warn_if_unused(struct cli_client *c, struct kb_arena *arena,
                               const struct cli_config_change *change);

#endif
