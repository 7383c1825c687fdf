#ifndef CLI_H
#define CLI_H

#include <stdio.h>

#include "broker/admin/util/exit.h"

/* The admin command: `kvorum NOUN VERB`. It knows clusters only through their wire protocol. */

/* argv[0] is the noun. Returns the exit code; an unknown noun is reported on stderr. */
int cli_main(int argc, char *const *argv);
/* `kvorum help NOUN [VERB]`; argv[0] is the noun. Returns the exit code. */
int cli_help(int argc, char *const *argv);
/* One line per command under the titles of the sections, for `kvorum help`. */
void cli_print_commands(FILE *out);
/* One screen: the first commands that a newcomer needs, and the names of the others. Returns 0. */
int cli_print_overview(FILE *out);

#endif
