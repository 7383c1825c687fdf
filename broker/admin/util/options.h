#ifndef CLI_OPTIONS_H
#define CLI_OPTIONS_H

#include "broker/admin/util/args.h"

/* The descriptions of options, for the parser, the help pages and shell completion. */

enum cli_option_kind {
    CLI_SWITCH,
    CLI_TEXT,
    CLI_ANY_TEXT, /* may be empty */
    CLI_NUMBER,   /* within min and max */
    CLI_MILLIS,
    CLI_BYTES,
    CLI_OUTPUT,
    CLI_ISOLATION,
    CLI_PARTITIONS, /* a list; the letter works in both cases */
    CLI_OFFSET,     /* beginning, end, a number, or -N: the last N */
    CLI_ACKS,       /* all, or a number */
    CLI_CONFIGS,    /* NAME=VALUE, repeated */
    CLI_HEADERS,    /* the same */
    CLI_TXNS,       /* the same */
    CLI_TOPICS,     /* text, repeated */
};

struct cli_option {
    char letter; /* 0: only the long name. The same letter may mean another thing elsewhere. */
    const char *name;
    const char *value; /* placeholder; NULL: a switch */
    enum cli_option_kind kind;
    size_t at; /* CLI_AT of the member that it sets */
    const char *doc;
    int64_t min, max;
};
/* Defines an option. After the member come its doc and, for CLI_NUMBER, its min and max. */
#define CLI_OPTION(id, letter, name, value, kind, member, ...)                                     \
    const struct cli_option id = {(letter), (name), (value), (kind), CLI_AT(member), __VA_ARGS__}

/* The options of several families. The others are defined beside their commands, in table/. */
extern const struct cli_option cli_opt_bootstrap, cli_opt_quiet, cli_opt_local, cli_opt_watch,
    cli_opt_yes, cli_opt_config, cli_opt_as, cli_opt_all, cli_opt_node, cli_opt_force,
    cli_opt_accept_loss, cli_opt_interval, cli_opt_dry_run, cli_opt_throttle, cli_opt_cancel;

/* The common options and then the command's own, without the login options. NULL after the last. */
const struct cli_option *cli_option_at(const struct cli_command *command, size_t index);
bool cli_command_takes(const struct cli_command *command, const struct cli_option *option);
/* How many of cli_login_options it takes: all or none. */
size_t cli_login_options_of(const struct cli_command *command);

enum cli_option_scope { CLI_SCOPE_ALWAYS, CLI_SCOPE_ONLINE, CLI_SCOPE_OWN };
/* An option as one command presents it. The strings are static. */
struct cli_option_info {
    char letter; /* 0: none */
    const char *name;
    const char *value; /* placeholder; NULL: a switch */
    const char *doc;
    const char *variable; /* of the environment, with the same effect; may be NULL */
    enum cli_option_scope scope;
};
/* Iterates over a command's options. Start with *cursor = 0; false after the last. */
bool cli_option_next(const struct cli_command *command, size_t *cursor,
                     struct cli_option_info *ret);

#endif
