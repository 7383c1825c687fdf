#ifndef CLI_HELP_H
#define CLI_HELP_H

#include "broker/admin/util/args.h"

/* Help pages and the manual's reference, from the tables of commands and options. */

void cli_help_command(const struct cli_command *command, FILE *out);
/* One line for each verb of the noun. */
void cli_help_noun(const char *noun, FILE *out);
/* All commands with their options and examples, as Markdown. */
void cli_help_reference(FILE *out);
/* The summary as a sentence, followed by the description. A new string. */
char *cli_help_paragraph(const struct cli_command *command);

#endif
