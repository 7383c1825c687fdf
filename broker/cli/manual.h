#ifndef CLI_MANUAL_H
#define CLI_MANUAL_H

/* Commands that print files for packages, generated from the command table. argv[0] is the
 * command's name. They write to stdout and return an exit code. */

int cli_man(int argc, char *const *argv);
int cli_completion(int argc, char *const *argv);

#endif
