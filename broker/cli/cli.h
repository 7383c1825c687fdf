#ifndef CLI_H
#define CLI_H

#include <stdio.h>

#include "broker/cli/util/exit.h"

/* The admin command: `kvorum NOUN VERB`. It knows clusters only through their wire protocol. */

/* argv[0] is the noun. Returns the exit code; an unknown noun is told on stderr. */
int cli_main(int argc, char *const *argv);
/* One line per sub-command, for `kvorum help`. */
void cli_print_commands(FILE *out);

#endif
