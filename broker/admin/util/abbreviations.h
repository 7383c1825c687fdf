#ifndef CLI_ABBREVIATIONS_H
#define CLI_ABBREVIATIONS_H

#include <getopt.h>

#include "broker/admin/util/args.h"

/* getopt_long accepts any unique prefix of an option, so a new option can make a command line of an
 * earlier release ambiguous. Such prefixes are kept here, with their old meaning. */

enum { CLI_ABBREVIATIONS_MAX = 16 };

/* Appends the command's kept prefixes to its `count` options, which must have room for
 * CLI_ABBREVIATIONS_MAX more. */
void cli_abbreviations_add(const struct cli_command *command, struct option *longs, size_t count);

#endif
