#ifndef CLI_APPLY_H
#define CLI_APPLY_H

/* kvorum export and kvorum apply. Each prints its own errors and returns the exit code. */

#include "broker/admin/client/client.h"

int cli_export(struct cli_client *c, struct kb_arena *arena);
int cli_apply(struct cli_client *c, struct kb_arena *arena);

#endif
