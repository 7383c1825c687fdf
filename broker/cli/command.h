#ifndef CLI_COMMAND_H
#define CLI_COMMAND_H

#include "broker/cli/table/table.h"

/* In the order of the help page, followed by NULL. */
extern const struct cli_section *const cli_sections[];
/* The commands of all sections; NULL after the last. */
const struct cli_command *cli_command_at(size_t index);
/* The command that the words name; NULL when there is none. *ret_words: how many words name it. */
const struct cli_command *cli_command_find(int argc, char *const *argv, int *ret_words);
/* The names of the commands that broker/main.c runs itself, followed by NULL. */
extern const char *const cli_main_commands[];
/* Runs it with parsed arguments and loaded credentials, and returns its exit code. */
int cli_command_run(const struct cli_command *c, const struct cli_args *args);
/* The same, but it first chooses the profile and loads the credentials. */
int cli_command_run_online(const struct cli_command *c, struct cli_args *args);
/* Replaces each --config that has a unit by a plain number, in the arena. */
void cli_command_convert_units(const struct cli_command *c, struct cli_args *args,
                               struct kb_arena *arena);

#endif
